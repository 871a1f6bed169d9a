// SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
// The picture of the regions, as a table and its notes. They have all facts as text; ribbons.js only draws between the columns.
const ROOMY_REGIONS = 6; // more regions get one line each
const NOTED_PATHS = 6; // of each kind, unless a region is chosen
const REGION_TONE = {up: 'good', degraded: 'warn', drained: 'warn', down: 'bad'};
const FAULT_WORDS = {cut: 'The path is broken', tunnel: 'A tunnel is broken', lossy: 'A tunnel loses packets'};
const GAP_WORDS = {
	unheard: names => `nodes in ${names} are unheard`,
	older_release: names => `nodes in ${names} run an older release`,
	unlisted: () => 'other regions report only to edges and to nodes with backends',
	starting: () => 'edged has only just started on this node',
};
let chosenRegion = null; // its paths stand out, and round trips are measured from it

const byName = (a, b) => a.localeCompare(b, 'en', {numeric: true});
const isAbroad = p => p.from !== p.to;
const touchesChosen = p => !chosenRegion || p.from === chosenRegion || p.to === chosenRegion;
const packetRate = n => n < 10 ? String(+n.toFixed(1)) : short(n);
const partialRate = (n, gap) => !gap ? packetRate(n) : n ? `${packetRate(n)}+` : '?';

// This node's own measurement, or else the band that the nodes of either region have published. Null: nobody knows.
function roundTrip(v, from, to) {
	const ends = [from, to].map(name => v.overview.regions.find(r => r.name === name));
	if (from === to || ends.some(r => !r?.alive)) return null;
	if (ends[0].is_own && ends[1].rtt_us) {
		const ms = ends[1].rtt_us / 1000;
		return {ms, text: `${ms < 9.95 ? ms.toFixed(1) : Math.round(ms)}\u00a0ms`};
	}
	const between = (a, b) => v.reach.paths?.find(p => p.from === a && p.to === b), band = between(from, to) || between(to, from);
	if (!band) return null;
	return band.rtt_below_ms ? {ms: band.rtt_below_ms, text: `<\u00a0${band.rtt_below_ms}\u00a0ms`} : {ms: 450, text: 'far'};
}

// ---- the table. A fact is a pair of a text and its tone.
function stateFact(r) {
	if (r.state === 'drained') return [r.drained_part ? `${r.drained_part} drained` : 'drained', 'warn'];
	if (r.state !== 'up' && r.state !== 'degraded') return [r.state, REGION_TONE[r.state]];
	return r.drained && [`${r.drained} drained`, 'warn'];
}
function bgpFact({bgp, edges}) {
	return bgp && [`BGP ${bgp.announcing}/${edges}${bgp.down ? `, ${plural(bgp.down, 'peer')} down` : ''}`, bgp.has_fault && 'bad'];
}
const nodeFact = r => r.alive < r.nodes ? [`${r.alive}/${r.nodes} nodes`, r.alive ? 'warn' : 'bad'] : r.nodes && [plural(r.nodes, 'node')];
function backendFact(r) {
	if (!r.backends) return ['no backends'];
	if (r.usable === r.backends) return [plural(r.backends, 'backend')];
	return [`${r.usable}${r.unlisted ? '+' : ''}/${r.backends} backends`, r.usable + r.unlisted < r.backends && (r.usable || r.drained ? 'warn' : 'bad')];
}
function drawFacts(parent, facts) {
	sync(parent, facts.filter(Boolean), (_, i) => i, () => el('span'), (e, [text, tone]) => {
		put(e, `${text} `);
		e.className = tone || '';
	});
}
function makeRegion({name}) {
	const button = el('button', '', mark(''), el('span', 'region-name', name), el('span', 'unseen'), el('small', 'facts'));
	const head = el('th', '', button), bar = el('i');
	head.scope = 'row';
	button.addEventListener('click', () => { chosenRegion = chosenRegion === name ? null : name; drawMap(view); });
	return el('tr', '', head, el('td', 'amount'), el('td', '', el('span', 'unseen')), el('td', 'amount'),
		el('td', 'wide', el('div', 'end', el('span', 'region-name', name), el('small', 'facts'))),
		el('td', 'trip', el('span'), el('span', 'length', bar)));
}
function updateRegion(tr, r, paths, trip, longestMs) {
	const [head, entering, channel, served, end, tripCell] = tr.children, [glyph, , state, facts] = head.firstChild.children;
	const sent = paths.filter(p => p.from === r.name && p.packets_per_s);
	head.firstChild.setAttribute('aria-pressed', String(chosenRegion === r.name));
	head.firstChild.title = `${r.name}: ${r.state}`;
	tr.className = chosenRegion === r.name ? 'chosen' : '';
	remark(glyph, REGION_TONE[r.state]);
	put(state, ` ${r.state}, `);
	const backends = backendFact(r), isNews = backends[1] && r.state === 'degraded'; // a phone lacks the backends' own column
	drawFacts(facts, [stateFact(r), nodeFact(r), bgpFact(r), isNews && [backends[0], `${backends[1]} narrow`]]);
	drawFacts(end.firstChild.lastChild, [backends]);
	for (const [cell, rate] of [[entering, r.entering_per_s], [served, r.served_per_s]]) {
		put(cell, partialRate(rate, r.gap));
		cell.classList.toggle('soft', !rate);
	}
	put(channel.firstChild, sent.map(p => `${p.to}: ${packetRate(p.packets_per_s)}`).join(', '));
	put(tripCell.firstChild, trip.text);
	tripCell.className = `trip ${trip.tone || ''}`;
	tripCell.lastChild.firstChild.style.width = `${trip.ms ? Math.max(3, 100 * trip.ms / longestMs) : 0}%`;
}
function tripCellOf(v, from, to) {
	if (from === to) return {text: ''};
	if (v.overview.paths.some(p => p.from === from && p.to === to && p.fault === 'cut')) return {text: 'broken', tone: 'bad'};
	return roundTrip(v, from, to) || {text: '–', tone: 'soft'};
}

// ---- the notes, each a pair of a tone and a text
// The paths that have a fault or a bypass, once for both directions.
function brokenPairs(paths) {
	const pairs = new Map();
	for (const p of paths.filter(p => p.fault || p.relay)) {
		const ends = [p.from, p.to].sort(byName), key = ends.join(' ');
		if (!pairs.has(key)) pairs.set(key, {from: ends[0], to: ends[1], fault: p.fault || 'tunnel', relays: new Set()});
		if (p.relay) pairs.get(key).relays.add(p.relay);
	}
	return [...pairs.values()];
}
function faultNote({from, to, fault, relays}) {
	const where = from === to ? `inside ${from}` : `between ${from} and ${to}`;
	return [fault === 'lossy' ? 'warn' : 'bad', `${FAULT_WORDS[fault]} ${where}.${relays.size ? ` Traffic goes through ${[...relays].join(' and ')}.` : ''}`];
}
function trafficNote(v, p) {
	const all = v.overview.paths.reduce((sum, x) => sum + (x.from === p.from ? x.packets_per_s : 0), 0), share = 100 * p.packets_per_s / all;
	const trip = !p.fault && !p.relay && roundTrip(v, p.from, p.to);
	return ['flow', `${p.from} sends ${share < 1 ? 'under 1' : Math.round(share)}\u00a0% of its traffic to ${p.to}: ${packetRate(p.packets_per_s)} packets/s${trip ? `, round trip ${trip.text}` : ''}.`];
}
function gapNotes(regions) {
	return Object.entries(GAP_WORDS).flatMap(([gap, words]) => {
		const names = regions.filter(r => r.gap === gap).map(r => r.name);
		return names.length ? [['', `Figures with + or ? are incomplete: ${words(names.join(', '))}.`]] : [];
	});
}
function limited(notes) {
	if (chosenRegion || notes.length <= NOTED_PATHS + 1) return notes;
	return [...notes.slice(0, NOTED_PATHS), ['', `Choose a region to see the other ${notes.length - NOTED_PATHS}.`]];
}
function drawNotes(v, regions) {
	const paths = v.overview.paths.filter(touchesChosen);
	const abroad = paths.filter(p => isAbroad(p) && p.packets_per_s).sort((a, b) => b.packets_per_s - a.packets_per_s);
	const notes = [...limited(brokenPairs(paths).map(faultNote)), ...limited(abroad.map(p => trafficNote(v, p))), ...gapNotes(regions)];
	show(by('map-notes'), notes.length > 0);
	sync(by('map-notes'), notes, (_, i) => i, () => el('li', '', mark(''), el('span')), (li, [tone, text]) => {
		li.firstChild.className = tone || 'soft';
		put(li.firstChild, tone === 'flow' ? '→' : GLYPH[tone]);
		put(li.lastChild, text);
	});
}

function drawMap(v) {
	show(by('map-part'), !!v.overview); // an older edged has none
	if (!v.overview) return;
	const regions = [...v.overview.regions].sort((a, b) => byName(a.name, b.name)), paths = v.overview.paths;
	if (!regions.some(r => r.name === chosenRegion)) chosenRegion = null;
	const origin = chosenRegion || v.region, trips = new Map(regions.map(r => [r.name, tripCellOf(v, origin, r.name)]));
	const longestMs = Math.max(...[...trips.values()].map(t => t.ms || 0));
	const total = regions.reduce((sum, r) => sum + r.entering_per_s, 0), isPartial = regions.some(r => r.gap);
	const amount = total ? `${isPartial ? 'at least ' : ''}${packetRate(total)} packets/s from clients` : isPartial ? 'no known traffic' : 'no traffic';
	put(by('map-sum'), `${amount}${regions.length > 1 ? '; choose a region to see its paths' : ''}`);
	put(by('origin'), origin);
	by('map').classList.toggle('dense', regions.length > ROOMY_REGIONS);
	by('map').classList.toggle('alone', regions.length === 1);
	sync(by('map-rows'), regions, r => r.name, makeRegion, (tr, r) => updateRegion(tr, r, paths, trips.get(r.name), longestMs));
	drawNotes(v, regions);
	drawRibbons(v, regions);
}
