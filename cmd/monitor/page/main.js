// SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
// The headline and the problems; polling and the keyboard.
function drawHead(v) {
	const problems = v.problem_list || v.problems.map(text => ({text})); // an older edged sends only texts
	const n = problems.length, worst = problems.some(isBad) ? 'bad' : n ? 'warn' : 'good';
	put(by('headline'), n ? plural(n, 'problem') : 'No problems');
	by('lamp').className = 'lamp ' + worst;
	document.title = `${n ? plural(n, 'problem') : 'healthy'} – ${v.cluster || 'edge'}`;
	const color = {good: '%232b7d60', warn: '%23d9992b', bad: '%23c9453c'}[worst];
	const icon = `data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 8 8'><circle cx='4' cy='4' r='3.4' fill='${color}'/></svg>`;
	if (by('icon').getAttribute('href') !== icon) by('icon').href = icon;
	put(by('who'), `${v.cluster || 'edge'}, as seen from ${v.self} (${v.region})`);
	const regions = v.overview?.regions.length ?? new Set(v.nodes.map(x => x.region)).size;
	put(by('sum'), `${plural(v.node_sum.count, 'node')} in ${plural(regions, 'region')}, ${plural(v.services.length + (v.more.services || 0), 'service')}, ${plural(v.backends.length + (v.more.backends || 0), 'backend')}`);
	show(by('problems'), n > 0);
	const few = all ? problems : problems.slice(0, n > PROBLEMS + 4 ? PROBLEMS : n);
	show(by('all-problems'), few.length < n);
	put(by('all-problems'), `Show all ${n}`);
	sync(by('problems'), few, p => p.id || '', makeProblem, (li, p) => {
		put(li.firstChild, p.text);
		li.className = isBad(p) ? 'bad' : 'warn-line';
	});
}
// A fix has its commands in backquotes.
function makeProblem(p) {
	const fix = (p.fix || '').split('`').map((part, i) => i % 2 ? el('code', '', part) : part);
	return el('li', '', el('div'), el('div', 'fix', ...fix));
}
let all = false; // problems, however many
const isBad = p => p.severity === 'critical';

function draw() {
	if (!view) return;
	drawHead(view);
	drawMap(view);
	drawFigures(view);
	drawServices(view);
	drawNodes(view);
	drawReach(view);
	drawHere(view);
	show(by('columns'), true);
}

// ---- asking
let heard = 0, error = '';
async function get(path) {
	const r = await fetch(path, {cache: 'no-store', signal: AbortSignal.timeout(15000)});
	if (!r.ok) throw new Error((await r.text()).trim().slice(0, 300));
	return r.json();
}
function drawFresh() {
	const s = Math.round((Date.now() - heard) / 1000), is_stale = !!error || (heard && s > 20);
	document.body.classList.toggle('stale', !!is_stale);
	put(by('fresh'), error ? (heard ? `last update ${clock(heard)}` : 'no data yet') : heard ? (s < 4 ? 'live' : `${s} s ago`) : 'loading …');
	if (!error) return;
	put(by('headline'), 'This node is not responding');
	put(by('sum'), error);
	by('lamp').className = 'lamp bad';
	document.title = 'not responding – edge';
}
async function every(ms, ask) {
	for (;;) {
		if (!document.hidden) await ask();
		await new Promise(done => {
			const t = setTimeout(end, ms);
			function end() { clearTimeout(t); document.removeEventListener('visibilitychange', end); done(); }
			document.addEventListener('visibilitychange', end);
		});
	}
}
every(POLL_MS, async () => {
	try {
		view = await get('/status.json');
		error = '';
		heard = Date.now();
	} catch (e) {
		error = e instanceof TypeError ? 'Cannot reach the server of this page. Check that edged is running and that your connection to the node is up.' : e.message;
		drawFresh();
		return;
	}
	count(view.stats);
	draw();
	drawFresh();
});
every(EVENTS_MS, async () => {
	try { events = (await get('/events.json')).events; } catch { return; } // the other one says it
	drawEvents();
});
every(HISTORY_MS, async () => {
	await get('/changes.json').then(takeChanges, () => {}); // the graphs work without marks
	try { hours = new Map(Object.entries(await get('/history.json'))); } catch { return; } // the status poll reports errors
	if (view) drawServices(view);
});
setInterval(drawFresh, 1000);
addEventListener('resize', () => { if (view) drawMap(view); drawEvents(); });
by('all-problems').addEventListener('click', () => { all = true; draw(); });
by('more').addEventListener('click', () => { many = true; drawEvents(); });
by('find').addEventListener('input', e => { filter = e.target.value.trim().toLowerCase(); draw(); drawEvents(); });
addEventListener('keydown', e => {
	if (e.key === '/' && document.activeElement !== by('find')) { e.preventDefault(); by('find').focus(); }
	if (e.key !== 'Escape') return;
	by('find').value = filter = '';
	chosen = chosenRegion = null;
	draw();
	drawEvents();
});
