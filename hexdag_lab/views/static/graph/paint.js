// Draws a scene on a 2D canvas context, or on an `SvgContext`, which has the same methods.

import { FAILED, FONT, GLYPHS, MARKS, PROPOSED, STATES } from "./theme.js";
import { COLUMN, HEIGHT, MARGIN, ROW, WIDTH } from "./scene.js";

export const SMALL = .35; // below this zoom, text is left out

// The background: a band for each wave, or a time axis if nodes are placed by time.
export function paintGround(c, scene, colours, area) {
  for (const { number, x, w } of scene.bands) {
    c.fillStyle = colours.bands[number % 2];
    c.fillRect(x, area.y, w, area.h);
  }
  if (scene.layout === "time") paintSeconds(c, scene, colours, area);
}

const ROUND = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 10800, 21600, 43200]; // seconds

// The marks of a time axis, at most about `most`: [seconds, words]. They stand at round times, so no two have the same words.
export function timeMarks(span, most) {
  const least = span / most, [unit, name] = least < .1 ? [.001, "ms"] : least < 30 ? [1, "s"] : least < 1800 ? [60, "min"] : least < 43200 ? [3600, "h"] : [86400, "days"];
  const power = 10 ** Math.floor(Math.log10(least / unit));
  const step = (least >= 1 && ROUND.find((each) => each >= least)) || unit * power * [1, 2, 5, 10].find((f) => f * power * unit >= least);
  return Array.from({ length: Math.floor(span / step) + 1 }, (_, k) => [k * step, `${Number((k * step / unit).toFixed(1))} ${name}`]);
}

function paintSeconds(c, scene, colours, area) {
  const { first, last, wide } = scene.scale, span = last - first;
  c.font = `11px ${FONT}`;
  for (const [at, words] of timeMarks(span, 8)) {
    const x = MARGIN + at / span * wide;
    c.fillStyle = colours.bands[1];
    c.fillRect(x, area.y, 1, area.h);
    c.fillStyle = colours.dim;
    c.fillText(words, x + 2, 16);
  }
  c.fillText("not started", MARGIN + wide + 50, 16);
}

export function paintEdges(c, scene, colours, chosen) {
  const g = scene.graph, solid = g.edges.length / 2 - g.dashed, drawn = new Set();
  c.strokeStyle = colours.edge;
  c.lineWidth = 1;
  c.setLineDash([]);
  c.beginPath();
  for (let k = 0; k < g.edges.length / 2; k++) {
    if (k === solid) { c.stroke(); c.beginPath(); c.setLineDash([5, 3]); c.strokeStyle = MARKS[3].colour; }
    const a = scene.at[g.edges[2 * k]], b = scene.at[g.edges[2 * k + 1]];
    if (a === b) continue;
    if (scene.collapsed.size) { // draw only one line between two groups
      const key = a.key + "\n" + b.key;
      if (drawn.has(key)) continue;
      drawn.add(key);
    }
    curve(c, a, b);
  }
  c.stroke();
  c.setLineDash([]);
  if (!chosen) return;
  c.strokeStyle = colours.ink;
  c.lineWidth = 2;
  c.beginPath();
  for (let k = 0; k < g.edges.length; k += 2) {
    const a = scene.at[g.edges[k]], b = scene.at[g.edges[k + 1]];
    if ((a === chosen || b === chosen) && a !== b) curve(c, a, b);
  }
  c.stroke();
}

// An edge that passes other waves runs between two rows of them, so that it does not look like one of theirs.
function curve(c, a, b) {
  const x1 = a.x + a.w, y1 = a.y + HEIGHT / 2, y2 = b.y + HEIGHT / 2;
  c.moveTo(x1, y1);
  if (a.column === undefined || b.column - a.column < 2) return bend(c, x1, y1, b.x, y2);
  const lane = y1 + (y2 >= y1 ? 1 : -1) * ROW / 2, from = x1 + COLUMN - WIDTH, to = b.x - (COLUMN - WIDTH);
  bend(c, x1, y1, from, lane);
  c.lineTo(to, lane);
  return bend(c, to, lane, b.x, y2);
}

function bend(c, x1, y1, x2, y2) {
  const middle = Math.max(12, Math.abs(x2 - x1) / 2);
  c.bezierCurveTo(x1 + middle, y1, x2 - middle, y2, x2, y2);
}

// Draws one item. `small`: without text; `faint`: it does not match the search.
export function paintItem(c, scene, item, colours, small, chosen, faint) {
  if (faint) c.globalAlpha = .25;
  if (item.nodes) paintGroup(c, scene, item, colours, small, chosen);
  else paintNode(c, scene, item, colours, small, chosen);
  if (faint) c.globalAlpha = 1;
}

function paintNode(c, scene, item, colours, small, chosen) {
  const g = scene.graph, n = item.node, state = STATES[g.codes[n]], mark = MARKS[g.marks[n]];
  if (small) { // only a coloured box, which is fast
    c.fillStyle = mark && mark.dash.length ? mark.colour : state.colour;
    c.fillRect(item.x, item.y, item.w, HEIGHT);
    if (chosen) frame(c, item, colours);
    return;
  }
  const dashed = Boolean(mark?.dash.length);
  box(c, item, colours, state.calm && !dashed ? "" : dashed ? mark.colour : state.colour, mark && (dashed || state.calm) ? mark.colour : state.colour, mark ? 1.5 : 1, mark ? mark.dash : []);
  if (chosen) frame(c, item, colours);
  c.save();
  c.translate(item.x + 13, item.y + 14);
  c.beginPath();
  c.strokeStyle = c.fillStyle = colours.dark ? "#ffffff" : state.colour;
  c.lineWidth = 2;
  GLYPHS[state.shape](c, 5);
  if (state.shape === "play" || state.shape === "square") c.fill(); else c.stroke();
  c.restore();
  const items = scene.progress.get(n), [progress, failures] = scene.progressWords(n);
  const told = scene.labels.get(n) ?? "", label = failures ?? (g.codes[n] === FAILED ? "" : told), wide = label && label.length * 7.5 + 6;
  if (label) {
    c.font = `600 13px ${FONT}`;
    c.fillStyle = failures ? (colours.dark ? "#ffa094" : "#b42318") : colours.ink;
    c.fillText(label, item.x + item.w - 7 - c.measureText(label).width, item.y + 18);
  }
  text(c, (mark ? mark.sign + " " : "") + g.names[n], { ...item, w: item.w - wide }, colours);
  const [calls, money] = scene.callWords(n), nameEnd = 26 + (calls ? c.measureText(`${mark ? mark.sign + " " : ""}${g.names[n]}`).width : 0);
  const isCounted = calls && !label && rightAligned(c, calls, item, 18, colours.dim, item.w - nameEnd - 11) > 0;
  const moneyWidth = money ? rightAligned(c, money, item, 32, colours.ink, item.w) : 0;
  const below = (g.codes[n] === FAILED && told) || (scene.stale.has(n) && STALE) || g.notes?.[n] || (!isCounted && calls) || (g.seconds[n] ? `${g.seconds[n] < 10 ? g.seconds[n].toFixed(1) : Math.round(g.seconds[n])} s` : state.word);
  const saysMore = scene.stale.has(n) || (g.codes[n] === FAILED && told && !failures);
  secondLine(c, progress && !saysMore ? progress : below, { ...item, w: item.w - moneyWidth }, colours);
  if (items) progressBar(c, items, item);
}

// Draws small words at the right end of a line, if they fit into `room`. Returns the width that they take.
function rightAligned(c, words, item, down, colour, room) {
  c.font = `11px ${FONT}`;
  const wide = c.measureText(words).width;
  if (wide > room) return 0;
  c.fillStyle = colour;
  c.fillText(words, item.x + item.w - 7 - wide, item.y + down);
  return wide + 8;
}

const DONE = STATES.find((state) => state.word === "succeeded");

// The shares of a map's items that are done and that have failed. Even one failure among many is visible.
function progressBar(c, { done, failed, total }, item) {
  const room = item.w - 16, x = item.x + 8, y = item.y + HEIGHT - 5, share = (count) => room * Math.min(1, total ? count / total : 1);
  const red = failed ? Math.max(3, share(failed)) : 0, green = Math.min(room - red, share(done));
  for (const [colour, from, w] of [["#9aa0a655", 0, room], [DONE.colour, 0, green], [STATES[FAILED].colour, green, red]]) {
    c.fillStyle = colour;
    if (w > 0) c.fillRect(x + from, y, w, 3);
  }
}

// As much of a text as has room.
function cut(c, words, room) {
  if (words.length * 10 < room) return words; // surely
  const wide = c.measureText(words).width;
  return wide <= room ? words : words.slice(0, Math.max(1, Math.floor(words.length * room / wide) - 1)) + "…";
}

const STALE = "↻ stale";

// The second line of an item.
function secondLine(c, words, item, colours) {
  c.font = `${words === STALE ? "600 " : ""}11px ${FONT}`;
  c.fillStyle = words === STALE ? colours.warn : colours.dim;
  c.fillText(cut(c, words, item.w - 32), item.x + 26, item.y + 32);
}

// A collapsed group: its size, what needs attention, and a bar with the share of each state.
function paintGroup(c, scene, item, colours, small, chosen) {
  const counts = scene.counts(item.nodes), whole = item.nodes.length, failed = counts[FAILED];
  const colour = failed ? STATES[FAILED].colour : colours.dim;
  box(c, { ...item, x: item.x + 4, y: item.y + 4 }, colours, "", "#9aa0a6", 1, []); // looks like a stack
  box(c, item, colours, failed ? colour : "", failed ? colour : "#9aa0a6", 1, []);
  let x = item.x + 8;
  counts.forEach((count, code) => {
    const w = count / whole * (item.w - 16);
    c.fillStyle = STATES[code].colour;
    if (count) c.fillRect(x, item.y + HEIGHT - 5, Math.max(2, w), 3);
    x += w;
  });
  if (chosen) frame(c, item, colours);
  if (small) return;
  text(c, `${item.group} × ${whole}`, item, colours, 8);
  secondLine(c, inWords(scene, item, counts), { ...item, x: item.x - 18, w: item.w + 18 }, colours);
}

function inWords(scene, item, counts) {
  if (counts[FAILED]) {
    const first = item.nodes.find((n) => scene.graph.codes[n] === FAILED);
    return `✕ ${counts[FAILED]} failed: ${scene.graph.names[first]}`;
  }
  const proposed = item.nodes.filter((n) => scene.graph.marks[n] === PROPOSED).length;
  const present = [...STATES.map((state, code) => [counts[code], state.word]), [proposed, "proposed"]].filter(([count]) => count);
  return present.length === 1 ? `all ${present[0][1]}` : present.map(([count, word]) => `${count} ${word}`).join(", ");
}

function box(c, item, colours, fill, stroke, width, dash) {
  c.beginPath();
  c.roundRect(item.x, item.y, item.w, HEIGHT, 5);
  c.fillStyle = colours.box; // hides the edges behind the node
  c.fill();
  if (fill) { // only what needs attention is tinted
    c.fillStyle = fill + (colours.dark ? "44" : "18");
    c.fill();
  }
  c.strokeStyle = stroke;
  c.lineWidth = width;
  c.setLineDash(dash);
  c.stroke();
  c.setLineDash([]);
}

function frame(c, item, colours) {
  c.strokeStyle = colours.dark ? "#8ab4f8" : "#0b57d0";
  c.lineWidth = 2;
  c.beginPath();
  c.roundRect(item.x - 3, item.y - 3, item.w + 6, HEIGHT + 6, 8);
  c.stroke();
}

function text(c, words, item, colours, left = 26, down = 18) {
  if (item.w - left < 18) return;
  c.fillStyle = colours.ink;
  c.font = `13px ${FONT}`;
  c.fillText(cut(c, words, item.w - left - 4), item.x + left, item.y + down);
}

export function paintAll(c, scene, colours, chosen, area) {
  paintGround(c, scene, colours, area);
  c.font = `12px ${FONT}`;
  c.fillStyle = colours.dim;
  for (const { number, x } of scene.bands) c.fillText(`Wave ${number}`, x + MARGIN, MARGIN);
  paintEdges(c, scene, colours, chosen);
  for (const item of scene.items) paintItem(c, scene, item, colours, false, item === chosen, false);
}
