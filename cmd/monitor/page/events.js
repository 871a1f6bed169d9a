// SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
// The timeline and the list of events.
const LANES = ['nodes', 'health', 'changes', 'problems'];
const LANE = {member: 0, tunnel: 0, region: 0, health: 1, verdict: 1, problem: 3, maps: 3};
const SPANS = [600e3, 3600e3, 6 * 3600e3, 24 * 3600e3, 7 * 24 * 3600e3, 30 * 24 * 3600e3];
let events = [], many = false;
const eventTone = e => ['good', 'warn', 'bad'].includes(e.tone) ? e.tone : '';
function drawStrip(list) {
	const s = by('strip'), now = Date.now(), w = s.clientWidth || 400, left = 62, lane = 18;
	const reach = list.length ? now - list[Math.min(list.length, 60) - 1].unix_ms : 0;
	const range = SPANS.find(r => r >= reach) || SPANS[SPANS.length - 1];
	put(by('span'), `in the last ${span(range).replace('.0', '')}`);
	s.setAttribute('viewBox', `0 0 ${w} 90`);
	s.replaceChildren();
	LANES.forEach((name, i) => {
		const y = 10 + i * lane, t = svg('text', {x: 0, y: y + 4});
		t.textContent = name;
		s.append(t, svg('line', {x1: left, x2: w, y1: y, y2: y}));
	});
	for (const e of [...list].reverse()) {
		const age = now - e.unix_ms, x = w - 3 - (w - left - 6) * age / range;
		if (age > range) continue;
		const r = svg('rect', {x: (x - 1.5).toFixed(1), y: 4 + (LANE[e.kind] ?? 2) * lane, width: 3, height: 12, rx: 1.5, class: eventTone(e)});
		const title = svg('title', {});
		title.textContent = `${clock(e.unix_ms)} ${e.what} ${e.text}`;
		r.append(title);
		s.append(r);
	}
	for (const [x, label, anchor] of [[left, clock(now - range).slice(0, -3), 'start'], [w, 'now', 'end']]) {
		const t = svg('text', {x, y: 88, 'text-anchor': anchor});
		t.textContent = label;
		s.append(t);
	}
}
// What many said at once is one line: newest first, as the list is.
function group(list) {
	const groups = [];
	for (const e of list) {
		const g = groups[groups.length - 1];
		if (g && g.what && g.kind === e.kind && g.text === e.text && g.unix_ms - e.unix_ms < 10000) g.others.push(e.what);
		else groups.push({...e, others: []});
	}
	return groups;
}
// A node said again who it is, maps were written, as ever.
const isRoutine = e => e.kind === 'reach' || e.kind === 'seed' || e.tone === 'routine';
const isPlain = e => ['service', 'backend', 'filter'].includes(e.kind); // whose text does not say what it is about
const KIND_NAME = {none: '', member: 'node state', verdict: 'health', maps: 'forwarding tables'};
// Another container may have had the address before, so only events since the last removal get the present name.
function subject(e) {
	const b = view?.backends.find(b => b.spec === `${e.who}/${e.what}`), container = b && (b.container || b.tied_to);
	const isFormer = () => events.some(x => x.seq >= e.seq && x.who === e.who && x.what === e.what && x.text === 'removed');
	return container && !isFormer() ? `${e.what} (container\u00a0${container})` : e.what;
}
function drawEvents() {
	const list = events.filter(e => !isRoutine(e)).reverse();
	const found = group(list.filter(e => matches(subject(e), e.text, e.who))), shown = found.slice(0, many ? 300 : SHOWN);
	drawStrip(list);
	show(by('more'), !many && found.length > SHOWN);
	sync(by('events'), shown.length ? shown : [{seq: 0, kind: 'none', text: 'No events.', what: ''}], e => e.seq,
		() => el('li', '', el('time'), mark(''), el('div', '', el('span'), el('small'))),
		(li, e) => {
			const c = li.children, r = e.reach;
			put(c[0], e.unix_ms ? clock(e.unix_ms) : '');
			remark(c[1], eventTone(e));
			const others = (e.others || []).length, what = (isPlain(e) ? e.kind + ' ' : '') + subject(e) + (others ? ` and ${others} more` : '');
			li.title = (e.others || []).join('\n');
			put(c[2].firstChild, `${e.kind === 'problem' || !e.what ? '' : what + ': '}${e.text === 'set' ? 'added or changed' : e.text.replace(/: $/, '')}`);
			put(c[2].lastChild, [KIND_NAME[e.kind] ?? e.kind, e.who && !others && `reported by ${e.who}`,
				r && `applied on ${plural(r.edges, 'edge')} within ${(r.most_us / 1000).toFixed(1)} ms`].filter(Boolean).join(', '));
		});
}
