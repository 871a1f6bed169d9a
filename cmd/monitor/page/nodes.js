// SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
// The nodes, their connectivity, and the state of this node.
let chosen = null; // the node whose details are open
function stateText(n) { return `${n.state}${n.since_ms ? ' for ' + span(n.since_ms) : ''}${n.is_removed ? ', removed' : ''}`; }
function nodeTone(n) {
	return n.is_removed ? '' : STATE[n.state] === 'good' && (n.is_drained || n.is_behind) ? 'warn' : STATE[n.state] ?? '';
}
function drawNodes(v) {
	const regions = new Map();
	for (const n of v.nodes) {
		if (!regions.has(n.region)) regions.set(n.region, []);
		regions.get(n.region).push(n);
	}
	const list = [...regions].sort(([a], [b]) => (b === v.region) - (a === v.region) || a.localeCompare(b, 'en', {numeric: true}));
	by('nodes-part').classList.toggle('many', v.nodes.length > MANY);
	put(by('nodes-sum'), `${v.node_sum.alive} of ${v.node_sum.count} alive`);
	sync(by('regions'), list.filter(([r, nodes]) => nodes.some(n => matches(n.name, r))), ([r]) => r,
		([r]) => el('div', 'region', el('h3', '', el('span', '', r), el('small')), el('ul', 'nodes')),
		(div, [r, nodes]) => {
			const shown = nodes.filter(n => matches(n.name, r)).sort((a, b) => a.name.localeCompare(b.name, 'en', {numeric: true}));
			const all = nodes.filter(n => !n.is_removed).length, up = nodes.filter(n => n.state === 'alive' && !n.is_removed).length;
			put(div.firstChild.lastChild, up === all ? plural(up, 'node') : `${up} of ${all} alive`);
			const open = shown.findIndex(n => n.name === chosen), items = [...shown];
			if (open >= 0) items.splice(open + 1, 0, {about: shown[open], name: shown[open].name + '?'});
			sync(div.lastChild, items, n => n.name, makeNode, updateNode);
		});
}
function makeNode(n) {
	if (n.about) return el('li', 'about card', el('dl'));
	const b = el('button', '', mark(''), el('span', 'id'), el('span', 'rtt'), el('span', 'role'));
	b.addEventListener('click', () => { chosen = chosen === n.name ? null : n.name; drawNodes(view); });
	return el('li', '', b);
}
function updateNode(li, n) {
	if (n.about) return drawAbout(li.firstChild, n.about);
	const b = li.firstChild, tone = nodeTone(n), c = b.children;
	const roles = [n.is_edge && 'edge', n.is_worker && 'worker'].filter(Boolean).join(' + ') || 'neither edge nor worker';
	b.className = tone === 'good' ? '' : tone;
	b.setAttribute('aria-expanded', String(chosen === n.name));
	b.title = `${n.name}: ${n.state}`;
	remark(c[0], tone);
	put(c[1], n.name);
	put(c[2], n.is_self ? 'this node' : n.rtt_us && n.state === 'alive' ? span(n.rtt_us / 1000).replace(/^0 ms$/, '< 1 ms') : '');
	const otherVersion = n.version && n.version !== view.version && `version ${n.version}`;
	put(c[3], n.state !== 'alive' || n.is_removed ? stateText(n) : [roles, n.is_drained && 'drained', otherVersion].filter(Boolean).join(', '));
}
function drawAbout(dl, n) {
	const own = view.backends.filter(b => b.node === n.name);
	const rows = [
		['state', `${stateText(n)}${n.is_drained ? ', drained' : ''}${n.is_behind ? ', out of sync with this node' : ''}`],
		['address', n.addr], ['version', n.version], ['last contact', n.is_self ? 'this node' : n.is_summary ? 'none; known only from its region’s summary' : n.heard_ms == null ? 'none since edged started' : n.heard_ms < 1000 ? 'just now' : `${span(n.heard_ms)} ago`],
		['round-trip time', n.rtt_us && `${(n.rtt_us / 1000).toFixed(1)} ms`],
		['backends', own.length && own.map(b => `${b.service} ${b.addr} (${b.health})`).join(', ')]].filter(r => r[1]);
	sync(dl, rows.flatMap(([k, t]) => [{tag: 'dt', k: k + ':', t: k}, {tag: 'dd', k, t}]), i => i.k, i => el(i.tag), (e, i) => put(e, i.t));
}

function drawReach(v) {
	const r = v.reach || {}, names = [...(r.regions || [])].sort((a, b) => a.localeCompare(b, 'en', {numeric: true}));
	const path = new Map((r.paths || []).map(p => [p.from + ' ' + p.to, p]));
	const seen = names.length > 1 && path.size > 0, words = r.words || [];
	show(by('reach-part'), seen || words.length > 0);
	show(by('matrix'), seen);
	sync(by('reach-head'), ['from \\ to', ...names], n => n, n => el('th', '', n));
	sync(by('reach'), names, n => n, from => el('tr', '', el('th', '', from)), (tr, from) => {
		while (tr.children.length < names.length + 1) tr.append(el('td'));
		while (tr.children.length > names.length + 1) tr.lastChild.remove();
		names.forEach((to, i) => {
			const p = path.get(from + ' ' + to), td = tr.children[i + 1], lossy = p && p.is_lossy;
			put(td, !p ? (from === to ? '·' : '–') : (p.rtt_below_ms ? `< ${p.rtt_below_ms} ms` : 'high latency') + (lossy ? `, ${p.loss} lost` : ''));
			td.className = lossy ? (p.loss === '1 to 5 %' ? 'warn' : 'bad') : from === to || !p ? 'own' : '';
		});
	});
	sync(by('words'), words.slice(0, 20), w => `${w.node} ${w.of} ${w.cause}`, () => el('li', '', mark('warn'), ' ', el('span')),
		(li, w) => put(li.lastChild, `${w.node} has reported a problem with ${w.of} for ${span(w.for_ms)}: ${w.cause}`));
}

function drawHere(v) {
	const f = v.forwarder || {}, s = v.store || {}, l = v.loop || {};
	const lines = [
		`edged ${v.version}; longest event loop delay in the last 10 s: ${l.lag_ms || 0} ms`,
		`forwarder: ${f.text || 'none'}${f.is_ready ? ', BPF maps ready' : ''}${f.version && f.version !== v.version ? ', version ' + f.version : ''}`,
		f.routes_ms != null && `routes computed ${span(f.routes_ms)} ago in ${((f.compute_us || 0) / 1000).toFixed(1)} ms`,
		`database: ${s.is_broken ? 'cannot be written, ' + s.text : 'healthy'}; ${plural(s.queued || 0, 'write')} queued`,
		`gossip: ${bytes(l.bytes_in_s || 0)} in, ${bytes(l.bytes_out_s || 0)} out`,
		Object.keys(v.more || {}).length && 'not shown, because of the page’s size limit: ' + Object.entries(v.more).map(([k, n]) => `${n} ${k}`).join(', ')].filter(Boolean);
	sync(by('here'), lines, (_, i) => i, () => el('li'), put);
	if (!by('here').nextSibling) {
		const a = el('a', '', '/metrics');
		a.href = '/metrics';
		by('here').after(el('p', 'here', 'Prometheus metrics: ', a));
	}
}
