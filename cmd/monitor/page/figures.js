// SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
// This node's packet rates.
// ---- rates: differences of counters between two answers
let last = null;
const rates = {backends: new Map(), packets: null, bytes: null, drops: null};
const past = {packets: [], bytes: [], drops: []};
function total(stats) {
	const t = {backends: new Map(), packets: 0, bytes: 0, drops: 0, now_ms: stats.now_ms};
	for (const s of stats.services || []) {
		t.packets += s.packets;
		t.bytes += s.bytes;
	}
	for (const b of stats.backends || []) t.backends.set(b.spec, b.packets);
	for (const r of stats.reasons || []) if (r.is_drop) t.drops += r.packets;
	return t;
}
function count(stats) {
	if (!stats.is_forwarding) { last = null; return; } // no counters: the next ones are compared with nothing
	const now = total(stats), s = last ? (now.now_ms - last.now_ms) / 1000 : 0;
	if (last && s <= 0 && now.now_ms === last.now_ms) return;
	if (s > 0) {
		for (const k of ['packets', 'bytes', 'drops']) {
			rates[k] = Math.max(0, now[k] - last[k]) / s;
			past[k].push(rates[k]);
			if (past[k].length > POINTS) past[k].shift();
		}
		now.backends.forEach((n, spec) => rates.backends.set(spec, Math.max(0, n - (last.backends.get(spec) ?? n)) / s));
	}
	last = now;
}

function drawFigures(v) {
	const items = v.stats.is_forwarding ? [
		['packets', 'packets/s', rates.packets, short],
		['bytes', 'bits/s', rates.bytes == null ? null : rates.bytes * 8, short],
		['drops', 'packets dropped/s', rates.drops, short]] : [];
	show(by('figures-title'), items.length > 0);
	sync(by('figures'), items, i => i[0], () => {
		const f = el('div', 'figure card', el('b'), el('span', 'soft'));
		const s = svg('svg', {viewBox: `0 0 ${POINTS - 1} 30`, preserveAspectRatio: 'none', 'aria-hidden': 'true'});
		s.append(svg('path', {class: 'area'}), svg('path', {}));
		f.append(s);
		return f;
	}, (f, [key, label, value, text]) => {
		const points = past[key], top = Math.max(1, ...points), step = (POINTS - 1) / (Math.max(2, points.length) - 1);
		const from = (POINTS - 1 - step * (points.length - 1)).toFixed(2);
		const line = points.map((p, i) => `${i ? 'L' : 'M'}${(+from + i * step).toFixed(2)} ${(28.5 - 26 * p / top).toFixed(2)}`).join('');
		put(f.children[0], value == null ? '…' : text(value));
		put(f.children[1], label);
		f.querySelector('path:last-child').setAttribute('d', line);
		f.querySelector('.area').setAttribute('d', line ? `${line}L${POINTS - 1} 30L${from} 30Z` : '');
	});
}
