// SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
// The services, with their backends, their last hour and their changes.
// ---- outcomes: what clients got in the last minute, and in each minute of the last hour
let hours = new Map();
const percent = (n, o) => `${Math.floor(1000 * n / o.flows) / 10} %`;
const replyTime = us => us < 10000 ? `${+(us / 1000).toPrecision(2)} ms` : span(us / 1000);
const shareWords = o => o?.flows ? [`${percent(o.answered, o)} answered`, ` of ${plural(o.flows, 'new flow')}${o.refused ? `, ${percent(o.refused, o)} refused` : ''}${o.dropped ? `, ${percent(o.dropped, o)} dropped by edges` : ''}`] : ['', 'no new flows'];
const timeWords = o => o?.p50_us ? [`${replyTime(o.p50_us)} median`, ` reply time, p99 ${replyTime(o.p99_us)}`] : ['', 'no reply time'];
const outcomeText = o => `${shareWords(o).join('')}; ${timeWords(o).join('')}`;

// ---- changes: each service's marks, newest first. Those under the name '' concern every service.
let marks = new Map();
function takeChanges({changes, has_more}) {
	marks = new Map();
	for (const change of changes) for (const o of change.objects) {
		if (!marks.has(o.service)) marks.set(o.service, {list: [], change: new Set(), ban: new Set()});
		const m = marks.get(o.service), isBan = !o.what;
		if (m.list.at(-1)?.id !== change.id) m.list.push({...change, isBan, objects: []});
		m.list.at(-1).objects.push(o);
		m[isBan ? 'ban' : 'change'].add(change.minutes_ago);
	}
	show(by('unmarked'), has_more);
}
const marksOf = (service, part) => [service, ''].flatMap(name => [...marks.get(name)?.[part] || []]);
const changesOf = service => marksOf(service, 'list').sort((a, b) => a.isBan - b.isBan || b.unix_ms - a.unix_ms);
const changeHead = c => `${clock(c.unix_ms)} ${c.user} on ${c.node}${c.message && ': ' + c.message}`;
function changeText(c) {
	const value = (o, was, is) => was == null ? '(hidden)' : o.action === 'changed' ? `${was || '(default)'} → ${is || '(default)'}` : was || is;
	const lines = c.objects.map(o => [`${o.action} ${o.what || 'a ban'}`, ...o.fields.map(([name, was, is]) => `${name} ${value(o, was, is)}`)].join(', '));
	return `${lines.join('\n')}${c.left_out ? `\nand ${plural(c.left_out, 'more object')}` : ''} (${c.type} ${c.id})`;
}
function drawChanges(ol, service) {
	const list = changesOf(service);
	show(ol, list.length > 0);
	sync(ol, list, c => c.id, c => el('li', '', el('b'), changeText(c)), (li, c) => put(li.firstChild, `${c.isBan ? '–' : '▼'} ${c.minutes_ago} min ago, ${changeHead(c)}`));
}

// Each minute is a stacked bar. `layers` maps each class to the top of its layer, from 0 to 1.
function chart(service, minutes, scale, layers) {
	const s = svg('svg', {viewBox: `0 0 ${minutes.length} 1`, preserveAspectRatio: 'none', role: 'img', 'aria-label': `The last hour: ${scale}`});
	let below = () => 0;
	for (const [name, top] of Object.entries(layers)) {
		const bar = (o, i) => o && top(o) > below(o) ? `M${i} ${1 - below(o)}V${1 - top(o)}h.8V${1 - below(o)}Z` : '';
		s.append(svg('path', {class: name, d: minutes.map(bar).join('')}));
		below = top;
	}
	for (const [name, shape] of [['ban', '-.05m-.3 0h.6'], ['change', '1V-.05l-.45 -.14h.9l-.45 .14']]) {
		const d = marksOf(service, name).map(ago => `M${minutes.length - ago - .6} ${shape}`).join('');
		if (d) s.append(svg('path', {class: name, d}));
	}
	const figure = el('span', '', el('b'), el('span'), s, el('small', '', el('span', '', '1 h ago'), el('span', '', scale), el('span', '', 'now')));
	s.addEventListener('pointermove', e => {
		const box = s.getBoundingClientRect(), i = Math.floor(minutes.length * (e.clientX - box.left) / box.width);
		const ago = minutes.length - 1 - i, near = changesOf(service).filter(c => c.minutes_ago === ago);
		const texts = near.slice(0, TIP_CHANGES + 1).map((c, k) => k < TIP_CHANGES ? `${changeHead(c)}\n${changeText(c)}` : 'Open the service to see more.');
		figure.title = [`${ago} min ago: ${outcomeText(minutes[i])}`, ...texts].join('\n\n');
	});
	return figure;
}
function drawHour(e, s) {
	const minutes = hours.get(s.name) || (s.outcomes && [...Array(59), s.outcomes]);
	show(e, !!minutes);
	if (!minutes) return;
	if (kept.get(e) !== minutes) {
		const slowest = Math.max(0, ...minutes.map(o => o?.p99_us || 0)), height = us => Math.log1p(us / 20) / Math.log1p(slowest / 20);
		e.replaceChildren(
			chart(s.name, minutes, 'share of flows', {answered: o => o.answered / o.flows, refused: o => (o.answered + o.refused) / o.flows, unanswered: () => 1}),
			chart(s.name, minutes, slowest ? `up to ${replyTime(slowest)}, log scale` : '', {median: o => height(o.p50_us), p99: o => height(o.p99_us)}));
		show(e.lastChild, slowest > 0);
		kept.set(e, minutes);
	}
	[shareWords, timeWords].forEach((words, i) => words(s.outcomes).forEach((text, k) => put(e.children[i].children[k], text)));
}

// The addresses that clients connect to. A placeholder stands for the shared addresses of its family.
function addresses(s) {
	return (s.vips || []).flatMap(vip => {
		if (!vip.startsWith('shared')) return vip;
		const shared = (s.shared_addresses || []).filter(a => a.address.includes(':') === (vip === 'shared6'));
		return shared.length ? shared.map(a => a.behind ? `${a.address} (behind ${a.behind})` : a.address) : `${vip} (no address)`;
	});
}
function drawServices(v) {
	const backends = new Map(), meshRates = new Map(Object.entries(v.overview?.services || {})), isPartial = v.overview?.regions.some(r => r.gap);
	for (const b of v.backends) {
		if (!backends.has(b.service)) backends.set(b.service, []);
		backends.get(b.service).push(b);
	}
	const list = v.services.filter(s => matches(s.name, ...addresses(s), ...(backends.get(s.name) || []).flatMap(b => [b.spec, b.container])));
	list.sort((a, b) => !!a.usable - !!b.usable || a.name.localeCompare(b.name, 'en', {numeric: true}));
	show(by('services-part'), v.services.length > 0);
	show(by('services'), list.length > 0);
	show(by('legend'), list.some(s => s.outcomes || hours.has(s.name)));
	put(by('services-sum'), list.length < v.services.length ? `${list.length} of ${v.services.length}` : '');
	sync(by('services'), list, s => s.name, s => {
		const bar = el('span', 'bar', el('i'));
		bar.setAttribute('aria-hidden', 'true');
		const changes = Object.assign(el('ol', 'changes'), {tabIndex: 0, ariaLabel: 'Changes in the last hour'});
		const d = el('details', '', el('summary', '', el('span', 'name', s.name), el('span', 'where'), el('span', 'use', bar, el('span')), el('span', 'rate'), el('span', 'hour')), changes, el('ul', 'backends'), el('p', 'backends soft'));
		d.addEventListener('toggle', () => view && drawServices(view));
		return el('li', '', d);
	}, (li, s) => {
		const d = li.firstChild, [, where, use, rate, hour] = d.firstChild.children;
		const usable = s.usable || 0, all = s.backends || 0, r = meshRates.get(s.name) || 0;
		put(where, `${addresses(s).join(', ')}  ${(s.ports || []).join(', ')}`);
		use.firstChild.className = 'bar ' + (usable === 0 ? 'bad' : usable < all ? 'warn' : '');
		use.firstChild.firstChild.style.width = all ? `${100 * usable / all}%` : '0';
		put(use.lastChild, `${usable} of ${all}`);
		use.lastChild.className = usable ? '' : 'bad';
		use.title = 'usable backends, out of all backends of the service';
		put(rate, v.overview ? `${packetRate(r)}${isPartial ? '+' : ''} pkt/s` : '');
		rate.title = 'packets from clients that reach the backends, in the whole mesh';
		drawHour(hour, s);
		const listed = backends.get(s.name) || [];
		if (d.open) drawChanges(d.children[1], s.name);
		if (d.open) drawBackends(d.children[2], listed);
		show(d.lastChild, listed.length < all);
		put(d.lastChild, listed.length < all ? `${plural(all - listed.length, 'backend')} not shown: run edgectl backend list ${s.name}` : '');
	});
}
function backendTone(b) {
	return b.health === 'failing' ? 'bad' : b.health === 'warning' || !b.is_usable ? 'warn' : 'good';
}
function shareText(b) {
	const why = b.share.text === 'used' ? '' : `, ${b.share.text}`;
	return `${b.share.permille / 10}\u00a0% of new flows: weight ${b.weight}${why}`;
}
function drawBackends(ul, list) {
	const sorted = [...list].sort((a, b) => (a.region + a.node).localeCompare(b.region + b.node, 'en', {numeric: true}));
	sync(ul, sorted, b => b.spec, () => el('li', '', mark(''), el('span'), el('span', 'soft'), el('span', 'rate soft'), el('span', 'rate soft'), el('span', 'got'), el('span', 'got')), (li, b) => {
		const r = rates.backends.get(b.spec), c = li.children, container = b.container || b.tied_to;
		remark(c[0], backendTone(b));
		put(c[1], `${b.node}  ${b.addr}${container ? ` (container\u00a0${container})` : ''}`);
		put(c[2], b.health === 'passing' && b.is_usable ? `${b.region}` : `${b.region}: ${b.health}${b.why ? ', ' + b.why : ''}${b.changed_ms ? ' for ' + span(b.changed_ms) : ''}${b.health === 'passing' && b.use ? ', ' + b.use : ''}`);
		put(c[3], b.flows == null ? 'flows unknown' : plural(b.flows, 'flow'));
		put(c[4], r == null ? '' : `${short(r)} pkt/s`);
		c[4].title = 'through this node';
		put(c[5], b.outcomes ? outcomeText(b.outcomes) : '');
		put(c[6], b.is_usable && b.share ? shareText(b) : '');
	});
}
