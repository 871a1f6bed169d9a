// SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
// What all parts of the page use: elements, words and the latest answer.
'use strict';
const POLL_MS = 2000, EVENTS_MS = 5000, HISTORY_MS = 15000, POINTS = 90, MANY = 40, SHOWN = 25, PROBLEMS = 8, TIP_CHANGES = 4;
const by = id => document.getElementById(id);

// ---- elements: text only, no markup
function el(tag, cls, ...kids) {
	const e = document.createElement(tag);
	if (cls) e.className = cls;
	e.append(...kids);
	return e;
}
function svg(tag, attrs) {
	const e = document.createElementNS('http://www.w3.org/2000/svg', tag);
	for (const k in attrs) e.setAttribute(k, attrs[k]);
	return e;
}
function put(e, text) { if (e.textContent !== text) e.textContent = text; }
function show(e, is) { if (e.hidden === is) e.hidden = !is; }

// The children of `parent` become those of `items`; what is still there stays, with its focus and what is open.
const kept = new WeakMap();
function sync(parent, items, key, make, update) {
	const had = kept.get(parent) || new Map(), rows = new Map();
	items.forEach((item, i) => {
		let k = key(item, i);
		while (rows.has(k)) k += '+';
		const row = had.get(k) || make(item);
		rows.set(k, row);
		had.delete(k);
		if (parent.children[i] !== row) parent.insertBefore(row, parent.children[i] || null);
		if (update) update(row, item);
	});
	had.forEach(row => row.remove());
	kept.set(parent, rows);
}

// ---- words
const plural = (n, one, many) => `${n.toLocaleString('en')} ${n === 1 ? one : many || one + 's'}`;
function span(ms) {
	if (ms == null) return '–';
	const s = ms / 1000;
	if (s < 1) return `${Math.round(ms)} ms`;
	if (s < 60) return `${s < 10 ? s.toFixed(1) : Math.round(s)} s`;
	if (s < 3600) return `${Math.round(s / 60)} min`;
	if (s < 172800) return `${(s / 3600).toFixed(s < 36000 ? 1 : 0)} h`;
	return `${Math.round(s / 86400)} d`;
}
function short(n) {
	if (n < 10) return n ? n.toFixed(n < 1 ? 2 : 1).replace(/\.0+$/, '') : '0';
	for (const unit of ['', ' k', ' M', ' G', ' T']) {
		if (n < 1000) return (n < 10 ? n.toFixed(1) : String(Math.round(n))) + unit;
		n /= 1000;
	}
	return '> 999 T';
}
const bytes = n => short(n).replace(/(\d)$/, '$1 ') + 'B/s';
function clock(unix_ms) {
	const d = new Date(unix_ms), two = n => String(n).padStart(2, '0');
	const time = `${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}`;
	return d.toDateString() === new Date().toDateString() ? time : `${two(d.getDate())}.${two(d.getMonth() + 1)}. ${time.slice(0, 5)}`;
}
const GLYPH = {good: '●', warn: '◐', bad: '✕', '': '·'};
const STATE = {alive: 'good', headless: 'warn', suspect: 'warn', dead: 'bad', left: ''};
function mark(tone) { const e = el('span', tone || 'soft', GLYPH[tone || '']); e.setAttribute('aria-hidden', 'true'); return e; }
function remark(e, tone) { e.className = tone || 'soft'; put(e, GLYPH[tone || '']); }

let view = null, filter = '';
const matches = (...texts) => !filter || texts.some(t => t && String(t).toLowerCase().includes(filter));
