// SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
// Draws the paths between the two halves of the regions' table. The width of a ribbon is its packet rate. All lengths are CSS pixels.
const POST_WIDTH = 5, RIBBON_MIN = 1.5;
const ROW_FILL = .66, WIDTH_FILL = .16; // of the thickest ribbon; a thicker one would fold over itself in its curves
const MARK_DROP = 14; // a fault's mark stays this close to the row in which its arc begins
const LABEL_ROOM = 200; // a narrower picture does not name the relays

function measure(regions) {
	const plot = by('ribbons').getBoundingClientRect(), channel = by('channel').getBoundingClientRect();
	const boxes = [...by('map-rows').children].map(tr => tr.getBoundingClientRect());
	return {
		left: channel.left - plot.left + POST_WIDTH, right: channel.right - plot.left - POST_WIDTH,
		thickest: Math.min(WIDTH_FILL * channel.width, ...boxes.map(box => ROW_FILL * box.height)),
		middle: new Map(regions.map((r, i) => [r.name, (boxes[i].top + boxes[i].bottom) / 2 - plot.top])),
	};
}

// Stacks the ribbons at one end of each region in the order of their other ends, so that they do not cross there. Returns the posts' heights.
function stack(ribbons, frame, end, otherEnd) {
	const heights = new Map();
	for (const [name, middle] of frame.middle) {
		const own = ribbons.filter(r => r[end] === name).sort((a, b) => (a.viaY ?? frame.middle.get(a[otherEnd])) - (b.viaY ?? frame.middle.get(b[otherEnd])));
		const wanted = own.reduce((sum, r) => sum + r.width, 0), height = Math.min(wanted, frame.thickest * 1.25);
		let top = middle - height / 2;
		for (const r of own) {
			r[end + 'Y'] = top + r.width * height / wanted / 2;
			top += r.width * height / wanted;
		}
		heights.set(name, height);
	}
	return heights;
}

// A curve through the points, which is level at each of them.
function curve(points) {
	return points.map(([x, y], i) => {
		const [x0, y0] = points[i - 1] || [], half = (x0 + x) / 2;
		return i ? `C${half} ${y0} ${half} ${y} ${x} ${y}` : `M${x} ${y}`;
	}).join('');
}
function shape(tag, classes, attrs, text) {
	const e = svg(tag, {...attrs, class: classes.filter(Boolean).join(' ')});
	if (text) e.textContent = text;
	return e;
}

function ribbonShape(r, frame) {
	const via = r.viaY == null ? [] : [[(frame.left + frame.right) / 2, r.viaY]];
	const d = curve([[frame.left, r.fromY], ...via, [frame.right, r.toY]]);
	const e = shape('path', ['ribbon', isAbroad(r) && 'abroad', r.relay && 'bypass', !touchesChosen(r) && 'faint'], {d, 'stroke-width': r.width});
	e.append(shape('title', [], {}, `${r.from} → ${r.to}${r.relay ? ` through ${r.relay}` : ''}: ${packetRate(r.packets_per_s)} packets/s`));
	return e;
}

// A dashed arc with a mark. It avoids the centre, where it would seem to pass through a relay.
function faultShape(pair, paths, frame) {
	const rate = (from, to) => paths.find(p => p.from === from && p.to === to)?.packets_per_s || 0;
	const isReversed = chosenRegion ? pair.to === chosenRegion : rate(pair.to, pair.from) > rate(pair.from, pair.to);
	const [y0, y1] = (isReversed ? [pair.to, pair.from] : [pair.from, pair.to]).map(name => frame.middle.get(name));
	const width = frame.right - frame.left, bend = frame.left + .9 * width;
	const t = Math.min(.5, Math.sqrt(MARK_DROP / Math.abs(y1 - y0))); // where on the arc the mark is
	const x = frame.left + (1.8 * t * (1 - t) + t * t) * width, y = y0 + t * t * (y1 - y0), isLossy = pair.fault === 'lossy';
	const g = shape('g', ['fault', isLossy ? 'warn' : 'bad', !touchesChosen(pair) && 'faint'], {});
	g.append(shape('path', ['arc'], {d: `M${frame.left} ${y0}Q${bend} ${y0} ${frame.right} ${y1}`}), svg('circle', {cx: x, cy: y, r: 8}),
		svg('path', {d: isLossy ? `M${x} ${y - 4}v4m0 3.5v.5` : `M${x - 3} ${y - 3}l6 6m0 -6l-6 6`}));
	return g;
}

function relayShapes(ribbons, frame) {
	const x = (frame.left + frame.right) / 2, bypasses = ribbons.filter(r => r.viaY != null && touchesChosen(r));
	return [...new Set(bypasses.map(r => r.viaY))].flatMap(y => {
		const names = [...new Set(bypasses.filter(r => r.viaY === y).map(r => r.relay))];
		const label = shape('text', [], {x, y: y + 21, 'text-anchor': 'middle'}, `via ${names[0]}${names.length > 1 ? ` +${names.length - 1}` : ''}`);
		return [shape('circle', ['relay'], {cx: x, cy: y, r: 5.5}), ...frame.right - frame.left < LABEL_ROOM ? [] : [label]];
	});
}

function drawRibbons(v, regions) {
	const frame = measure(regions), paths = v.overview.paths.filter(p => frame.middle.has(p.from) && frame.middle.has(p.to));
	const sumAt = (end, name) => paths.reduce((sum, p) => sum + (p[end] === name ? p.packets_per_s : 0), 0);
	const busiest = Math.max(1, ...regions.flatMap(r => [sumAt('from', r.name), sumAt('to', r.name)]));
	// An idle bypass is drawn too, but only once.
	const hasOpposite = p => paths.some(x => x.from === p.to && x.to === p.from && x.relay && (x.packets_per_s || x.from < p.from));
	const ribbons = paths.filter(p => p.packets_per_s || (p.relay && isAbroad(p) && !hasOpposite(p))).map(p => ({
		...p, width: Math.max(RIBBON_MIN, frame.thickest * p.packets_per_s / busiest),
		viaY: isAbroad(p) ? frame.middle.get(v.nodes.find(n => n.name === p.relay)?.region) : undefined,
	})).sort((a, b) => isAbroad(a) - isAbroad(b) || b.width - a.width);
	const posts = [[frame.left - POST_WIDTH, stack(ribbons, frame, 'from', 'to')], [frame.right, stack(ribbons, frame, 'to', 'from')]];
	by('ribbons').replaceChildren(
		...[...frame.middle.values()].map(y => shape('line', ['guide'], {x1: frame.left, x2: frame.right, y1: y, y2: y})),
		...ribbons.map(r => ribbonShape(r, frame)),
		...posts.flatMap(([x, heights]) => [...heights].map(([name, height]) => shape('rect', ['post', !height && 'idle'],
			{x, y: frame.middle.get(name) - Math.max(height, POST_WIDTH) / 2, width: POST_WIDTH, height: Math.max(height, POST_WIDTH), rx: 1.5}))),
		...brokenPairs(paths).map(pair => faultShape(pair, paths, frame)),
		...relayShapes(ribbons, frame));
}
