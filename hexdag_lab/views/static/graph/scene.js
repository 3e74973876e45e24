// The model of the drawing: the graph from the host, the collapsed groups, and the position of each item.
//
// An item is a node or a collapsed group. The host assigns columns and rows, so that nodes stay in place in new versions.
// When groups are collapsed, the gaps in a column are closed. The layout "time" places nodes by their start time.

import { PROPOSED, STATES } from "./theme.js";

export const COLUMN = 200, ROW = 52, WIDTH = 152, HEIGHT = 40, MARGIN = 24, TOP = 22;
const COLLAPSED_FROM = 120; // nodes of a graph whose groups are collapsed at first
const LEGIBLE = .5; // the least zoom at which names can be read; below it, too, groups are collapsed at first
const FEWEST_ROWS = 6; // of a wave that takes several columns
const LANE = 46, SECONDS_WIDE = 1100, LEAST = 22; // of the time layout

export class Scene {
  constructor() {
    this.graph = null;
    this.seq = 0;
    this.layout = "waves";
    this.collapsed = new Set(); // labels of groups
    this.items = []; // {key, node | group, x, y, w}
    this.at = []; // node -> its item
    this.bands = []; // {number, x, w} of each wave; none in the layout "time"
    this.bounds = { w: 1, h: 1 };
    this.room = null; // the size of a view whose height is given; tall waves then take several columns
    this.rows = Infinity; // nodes of a wave in one column
    this.fresh = true; // whether nobody has seen this run yet
  }

  get size() { return this.graph ? this.graph.names.length : 0; }

  // Applies a message. Returns what has changed: "all" or a list of nodes; or null if a message was missed.
  take(message) {
    if (message.t === "labels") return this.label(message);
    if (message.t === "graph") {
      if (this.graph?.head.run !== message.head.run) {
        this.collapsed.clear();
        Object.assign(this, { rows: Infinity, fresh: true });
        if (message.names.length >= COLLAPSED_FROM) message.groups.forEach((label) => this.collapsed.add(label));
      }
      this.graph = message;
      this.labels = new Map(); // node -> the metric that stands on it, or its error
      this.stale = new Set(); // nodes whose results are older than their code or inputs
      this.progress = new Map(); // node -> the counts of its items, for a map that has started
      this.calls = new Map(); // node -> its calls of models and their dollars, in words
      this.count(message);
      this.seq = message.seq;
      this.number = new Map(message.names.map((name, n) => [name, n]));
      this.place();
      return "all";
    }
    if (!this.graph || message.seq !== this.seq + 1) return null;
    this.seq = message.seq;
    this.graph.head = message.head;
    for (const [n, code, began, seconds] of message.nodes) {
      this.graph.codes[n] = code;
      this.graph.began[n] = began;
      this.graph.seconds[n] = seconds;
    }
    this.count(message);
    return message.nodes.map(([n]) => n);
  }

  count({ items = [], head }) {
    this.stages = new Map(Object.entries(head?.stages ?? {}));
    for (const [n, done, failed, total] of items) {
      if (total === null) this.progress.delete(n);
      else this.progress.set(n, { done, failed, total });
    }
  }

  // The progress of a map in words: ["42 of 50", "2 failed"]. Empty for other nodes.
  progressWords(n) {
    const items = this.progress.get(n), count = (value) => value.toLocaleString("en");
    if (!items) return this.stages?.get(this.graph.names[n]) ?? [];
    return [`${count(items.done)} of ${count(items.total)}`, ...(items.failed ? [`${count(items.failed)} failed`] : [])];
  }

  label({ labels, stale = [], calls = {} }) {
    const before = this.stale, known = (names) => names.map((name) => this.number?.get(name)).filter((n) => n !== undefined);
    this.stale = new Set(known(stale));
    const changed = [...this.stale].filter((n) => !before.has(n)).concat([...before].filter((n) => !this.stale.has(n)));
    for (const [name, text] of Object.entries(labels)) {
      const n = this.number?.get(name);
      if (n === undefined) continue;
      this.labels.set(n, text);
      changed.push(n);
    }
    for (const [name, words] of Object.entries(calls)) {
      const n = this.number?.get(name);
      if (n === undefined) continue;
      this.calls.set(n, words.filter(Boolean));
      changed.push(n);
    }
    return changed;
  }

  // The calls of a node in words: ["54 calls", "$0.38"]. Empty if it has made none.
  callWords(n) { return this.calls.get(n) ?? []; }

  groupOf(n) { const g = this.graph.member[n]; return g < 0 ? null : this.graph.groups[g]; }

  toggle(label) {
    if (!this.collapsed.delete(label)) this.collapsed.add(label);
    this.place();
  }

  toggleAll() {
    if (this.collapsed.size) this.collapsed.clear();
    else this.graph.groups.forEach((label) => this.collapsed.add(label));
    this.place();
  }

  // Computes the positions of all items.
  place(now = Date.now() / 1000) {
    if (!this.graph) return;
    if (this.layout === "time") this.placeInTime(now);
    else this.placeInWaves();
    this.bands = this.layout === "time" ? [] : this.bandsOfWaves();
    let w = WIDTH, h = HEIGHT;
    for (const item of this.items) { w = Math.max(w, item.x + item.w); h = Math.max(h, item.y + HEIGHT); }
    this.bounds = { w: w + MARGIN, h: h + MARGIN };
  }

  placeInWaves() {
    const g = this.graph, groups = new Map();
    this.items = [];
    this.at = new Array(this.size);
    for (let n = 0; n < this.size; n++) {
      const label = this.groupOf(n);
      let item = label !== null && this.collapsed.has(label) ? groups.get(label) : null;
      if (!item) {
        const grouped = label !== null && this.collapsed.has(label);
        item = { key: grouped ? "group " + label : g.names[n], column: g.columns[n], row: g.rows[n], w: WIDTH };
        if (grouped) groups.set(label, Object.assign(item, { group: label, nodes: [] }));
        else item.node = n;
        this.items.push(item);
      }
      if (item.nodes) { item.nodes.push(n); item.row = Math.min(item.row, g.rows[n]); }
      this.at[n] = item;
    }
    if (groups.size) this.closeGaps();
    const zoom = this.fold();
    if (this.fresh && this.room) {
      this.fresh = false;
      if (zoom < LEGIBLE && !groups.size && g.groups.length) return this.toggleAll();
    }
    for (const item of this.items) {
      item.x = MARGIN + item.column * COLUMN;
      item.y = TOP + MARGIN + item.row * ROW;
    }
  }

  bandsOfWaves() {
    const spans = new Map(); // a tall wave may take several columns
    this.at.forEach(({ x }, n) => {
      const wave = this.graph.columns[n];
      const [first, last] = spans.get(wave) ?? [x, x];
      spans.set(wave, [Math.min(first, x), Math.max(last, x)]);
    });
    const bands = [...spans].map(([wave, [first, last]]) => ({ number: wave + 1, x: first - MARGIN, w: last - first + COLUMN }));
    return bands.sort((a, b) => a.number - b.number);
  }

  closeGaps() {
    const columns = new Map();
    for (const item of this.items) {
      if (!columns.has(item.column)) columns.set(item.column, []);
      columns.get(item.column).push(item);
    }
    let most = 0;
    for (const items of columns.values()) most = Math.max(most, items.length);
    for (const items of columns.values()) {
      const middle = Math.floor((most - items.length) / 2);
      items.sort((a, b) => a.row - b.row).forEach((item, row) => { item.row = row + middle; });
    }
  }

  // Lets tall waves take several columns, if the graph can be drawn larger in that way, and returns how large. What fits stays as
  // it is, and new nodes come after the old ones, so nodes keep their places.
  fold() {
    if (!this.room) return 1;
    const waves = new Map(); // column -> [first row, rows]
    for (const { column, row } of this.items) {
      const [first, rows] = waves.get(column) ?? [row, 0];
      const start = Math.min(first, row);
      waves.set(column, [start, Math.max(first + rows, row + 1) - start]);
    }
    const tallest = Math.max(1, ...[...waves.values()].map(([, rows]) => rows));
    const columns = (rows) => [...waves.values()].reduce((sum, [, wave]) => sum + Math.ceil(wave / rows), 0);
    const zoom = (rows) => Math.min(1, this.room.width / (columns(rows) * COLUMN), this.room.height / (TOP + 2 * MARGIN + Math.min(rows, tallest) * ROW));
    let best = tallest;
    for (let rows = tallest; rows >= FEWEST_ROWS; rows = Math.floor(rows * .9)) if (zoom(rows) > zoom(best) * 1.2) best = rows;
    if (zoom(this.rows) * 1.2 < zoom(best)) this.rows = best;
    const found = zoom(this.rows);
    if (this.rows >= tallest) return found;
    const starts = new Map();
    let next = 0;
    for (const column of [...waves.keys()].sort((a, b) => a - b)) { starts.set(column, next); next += Math.ceil(waves.get(column)[1] / this.rows); }
    for (const item of this.items) {
      const [first, rows] = waves.get(item.column), at = item.row - first, short = Math.max(0, Math.floor((this.rows - rows) / 2));
      item.column = starts.get(item.column) + Math.floor(at / this.rows);
      item.row = at % this.rows + short;
    }
    return found;
  }

  // Places started nodes on a time axis in as few lanes as possible, and all others to the right of it.
  placeInTime(now) {
    const g = this.graph, begun = [], rest = [];
    for (let n = 0; n < this.size; n++) (g.began[n] > 0 ? begun : rest).push(n);
    const end = (n) => (g.codes[n] === 2 ? Math.max(now, g.began[n]) : g.began[n] + g.seconds[n]);
    begun.sort((a, b) => g.began[a] - g.began[b] || a - b);
    const first = begun.length ? g.began[begun[0]] : 0;
    const last = begun.reduce((most, n) => Math.max(most, end(n)), first + .01);
    this.scale = { first, last, wide: SECONDS_WIDE };
    const per = SECONDS_WIDE / (last - first), lanes = [];
    this.items = [];
    this.at = new Array(this.size);
    const put = (n, x, lane, w) => {
      this.at[n] = { key: g.names[n], node: n, x, y: TOP + MARGIN + lane * LANE, w };
      this.items.push(this.at[n]);
    };
    for (const n of begun) {
      const x = MARGIN + (g.began[n] - first) * per, w = Math.max(LEAST, (end(n) - g.began[n]) * per);
      let lane = lanes.findIndex((edge) => edge <= x);
      if (lane < 0) lane = lanes.push(0) - 1;
      lanes[lane] = x + w + 3;
      put(n, x, lane, w);
    }
    rest.sort((a, b) => g.columns[a] - g.columns[b] || g.rows[a] - g.rows[b]);
    rest.forEach((n, k) => put(n, MARGIN + SECONDS_WIDE + 50, k, WIDTH));
  }

  counts(nodes) {
    const found = new Array(STATES.length).fill(0), { codes, marks } = this.graph;
    const count = (n) => { if (marks[n] !== PROPOSED) found[codes[n]]++; }; // a proposed node has no state yet
    if (nodes) nodes.forEach(count);
    else codes.forEach((_, n) => count(n));
    return found;
  }

  // The direct neighbours of a node, downstream (forward) or upstream.
  near(n, forward) {
    const found = [], edges = this.graph.edges;
    for (let k = 0; k < edges.length; k += 2) {
      if (edges[k + (forward ? 0 : 1)] === n) found.push(edges[k + (forward ? 1 : 0)]);
    }
    return found;
  }

  // The nodes that match all words of a search: part of a name or of a parameter, a state ("failed" or "state:failed"), or a
  // comparison ("score>0.9", "seconds>10"). "+name" adds all upstream nodes, "name+" all downstream nodes.
  find(text) {
    const words = text.trim().toLowerCase();
    if (!words || !this.graph) return null;
    const tests = words.replace(/^\+|\+$/g, "").split(/\s+/).map((word) => this.test(word)), found = new Set();
    this.graph.names.forEach((_, k) => { if (tests.every((test) => test(k))) found.add(k); });
    if (words.startsWith("+")) this.spread(found, false);
    if (words.endsWith("+")) this.spread(found, true);
    return found;
  }

  // A function that says whether a node matches a word of a search.
  test(word) {
    const g = this.graph, state = STATES.findIndex((s) => s.word === word.replace(/^state:/, ""));
    if (state >= 0) return (k) => g.codes[k] === state;
    if (word === "state:stale") return (k) => this.stale.has(k);
    const [, name, sign, number] = word.match(/^([\w.]+)([<>=])(-?[\d.]+(?:e-?\d+)?)$/) || [];
    if (!sign) return (k) => g.names[k].toLowerCase().includes(word) || (g.notes?.[k] ?? "").toLowerCase().includes(word);
    const value = name === "seconds" ? (k) => g.seconds[k] : (k) => parseFloat((this.labels.get(k) ?? "").replaceAll(",", ""));
    return (k) => (sign === ">" ? value(k) > number : sign === "<" ? value(k) < number : value(k) === Number(number));
  }

  spread(found, forward) {
    const next = new Map(), edges = this.graph.edges;
    for (let k = 0; k < edges.length; k += 2) {
      const [from, to] = forward ? [edges[k], edges[k + 1]] : [edges[k + 1], edges[k]];
      next.set(from, [...(next.get(from) || []), to]);
    }
    const todo = [...found];
    while (todo.length) for (const n of next.get(todo.pop()) || []) if (!found.has(n)) { found.add(n); todo.push(n); }
  }

  itemAt(x, y) {
    return this.items.find((i) => x >= i.x && x <= i.x + i.w && y >= i.y && y <= i.y + HEIGHT) || null;
  }

  words(n) {
    const g = this.graph, mark = MARK_WORDS[g.marks[n]];
    return `${g.names[n]}: ${[STATES[g.codes[n]].word, ...this.progressWords(n), ...this.callWords(n)].join(", ")}${mark ? ", " + mark : ""}${this.stale.has(n) ? ", stale" : ""}, wave ${g.columns[n] + 1}`;
  }
}

const MARK_WORDS = ["", "added", "changed", "proposed", "would be removed", "would change"];
