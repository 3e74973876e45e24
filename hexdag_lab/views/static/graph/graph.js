// The live graph, for two hosts: the workbench, and reports without a server.
//
// The host sends messages (see views/model/graph.py): {t: "graph", seq, head, names, codes, …} has everything, {t: "delta",
// seq, head, nodes: [[number, code, began, seconds], …]} only the changes. At its start, and after a gap in seq, the view
// sends {t: "hello"} and gets everything. Changes are drawn at most once per animation frame.

import { Controls } from "./controls.js";
import { outlineOf } from "./outline.ts";
import { element, RUNNING } from "./theme.js";
import { Scene } from "./scene.js";
import { Screen } from "./screen.js";

const FOLLOW_EVERY = 600, TIME_EVERY = 500; // milliseconds

export function render({ model, el, outlined = /** @type {unknown} */ (undefined) }) {
  const say = (message) => model.send(message);
  const fills = model.get("theme")?.fills ? ";height:100%;display:flex;flex-direction:column" : "";
  const box = element("div", el, {}, "position:relative;width:100%;font:13px system-ui,sans-serif" + fills);
  const scene = new Scene();
  const acts = { layout, follow, groups, search, next, fit, select, zoom };
  const controls = new Controls(box, scene, acts);
  const screen = new Screen(box, scene, model.get("theme"));
  controls.screen = screen;
  controls.below(box);
  const { canvas } = screen;
  canvas.setAttribute("role", "application");
  canvas.setAttribute("aria-label", "Graph of the run. Arrow keys follow edges; plus, minus and 0 zoom; slash searches; g groups, t places nodes by time, f follows running nodes. The Table button shows the nodes as text.");
  const live = element("div", box, {}, "position:absolute;width:1px;height:1px;overflow:hidden;clip-path:inset(50%)");
  live.setAttribute("aria-live", "polite");
  box.hexdag = screen.stats; // for tests and benchmarks
  Object.defineProperty(screen.stats, "screen", { value: screen });
  screen.painted = () => controls.refresh();

  let selected = null, following = false, hit = -1; // selected: a node's name
  const chosen = () => (selected === null ? undefined : scene.number?.get(selected));
  const outline = () => { if (scene.graph) outlined?.(outlineOf(scene, chosen(), box.matches(":focus-within"))); };

  function receive(message) {
    message = message.data ?? message;
    if (message.t !== "graph" && message.t !== "delta" && message.t !== "labels") return;
    if (message.t === "labels" && !scene.graph) return;
    const fresh = message.t === "graph" && scene.graph?.head.run !== message.head.run;
    const changed = scene.take(message);
    if (changed === null) return say({ t: "hello" });
    screen.stats.seq = scene.seq;
    if (changed === "all") {
      if (fresh) screen.moved = false;
      if (screen.found) screen.found = scene.find(controls.search.value);
      arrange(fresh);
    } else {
      screen.stats.deltas += 1;
      screen.touch(changed);
    }
    outline();
  }

  // Updates the view after positions have changed.
  function arrange(fresh = false) {
    const n = chosen();
    screen.chosen = n === undefined ? null : scene.at[n];
    screen.dirty.clear();
    screen.grow(fresh);
    if (!screen.moved) screen.fit();
    screen.all();
  }

  function layout() {
    if (!scene.graph) return;
    scene.layout = scene.layout === "waves" ? "time" : "waves";
    controls.press(controls.time, scene.layout === "time");
    screen.moved = false;
    scene.place();
    arrange();
  }
  function groups() {
    if (!scene.graph) return;
    scene.toggleAll();
    controls.press(controls.groups, scene.collapsed.size > 0);
    arrange();
  }
  function group(label) {
    if (label === null || scene.layout === "time") return;
    scene.toggle(label);
    controls.press(controls.groups, scene.collapsed.size > 0);
    arrange();
  }
  function follow(on = !following) {
    following = on;
    controls.press(controls.follow, following);
    if (following) showRunning();
  }
  function showRunning() {
    if (!scene.graph) return;
    const running = scene.graph.codes.findIndex((code) => code === RUNNING);
    if (running >= 0) screen.reveal(scene.at[running], .6);
  }
  function zoom(factor) { screen.zoomAt(factor, screen.box.clientWidth / 2, screen.box.clientHeight / 2); }
  function fit() { screen.moved = false; screen.fit(); screen.all(); }
  function search(text) {
    screen.found = scene.find(text);
    hit = -1;
    controls.hits.textContent = screen.found ? `${screen.found.size} found` : "";
    controls.tableFilled = -Infinity;
    say({ t: "search", text });
    screen.all();
  }
  function next() {
    if (!screen.found?.size) return;
    const found = [...screen.found];
    hit = (hit + 1) % found.length;
    select(found[hit]);
    screen.reveal(scene.at[found[hit]], .6, true);
  }

  function select(n) {
    selected = n === null || n < 0 ? null : scene.graph.names[n];
    screen.chosen = selected === null ? null : scene.at[n];
    if (selected !== null) {
      live.textContent = scene.words(n);
      screen.reveal(screen.chosen);
    }
    say({ t: "select", node: selected });
    outline();
    screen.all();
  }

  // A collapsed group is shown by the host, if it can; a second click expands it.
  function choose(item) {
    if (screen.chosen === item || !model.get("groups")) return group(item.group);
    selected = null;
    screen.chosen = item;
    say({ t: "group", nodes: item.nodes.map((n) => scene.graph.names[n]), name: item.group });
    return screen.all();
  }

  function walk(key) {
    const g = scene.graph, n = chosen();
    if (!g || !g.names.length) return;
    if (n === undefined) return select(g.columns.indexOf(0));
    let ends = [];
    if (key === "ArrowRight" || key === "ArrowLeft") {
      ends = scene.near(n, key === "ArrowRight");
      ends.sort((a, b) => Math.abs(g.rows[a] - g.rows[n]) - Math.abs(g.rows[b] - g.rows[n]));
    } else {
      const sign = key === "ArrowUp" ? -1 : 1;
      g.columns.forEach((column, m) => {
        if (column === g.columns[n] && (g.rows[m] - g.rows[n]) * sign > 0) ends.push(m);
      });
      ends.sort((a, b) => (g.rows[a] - g.rows[b]) * sign);
    }
    if (ends.length) select(ends[0]);
  }

  // -- mouse, touch and keyboard

  const pick = (event) => (scene.graph ? scene.itemAt(...screen.toScene(event)) : null);
  let drag = null;
  canvas.addEventListener("pointerdown", (event) => {
    drag = { x: event.clientX, y: event.clientY, far: false };
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!drag) return void (canvas.style.cursor = pick(event) ? "pointer" : "grab");
    const dx = event.clientX - drag.x, dy = event.clientY - drag.y;
    if (!drag.far && Math.hypot(dx, dy) < 4) return;
    Object.assign(drag, { x: event.clientX, y: event.clientY, far: true });
    if (following) follow(false);
    screen.pan(dx, dy);
  });
  canvas.addEventListener("pointerup", (event) => {
    if (drag && !drag.far) {
      const item = pick(event);
      if (item?.nodes) choose(item);
      else select(item ? item.node : null);
    }
    drag = null;
  });
  canvas.addEventListener("pointercancel", () => { drag = null; });
  canvas.addEventListener("dblclick", (event) => { const item = pick(event); if (item && !item.nodes) group(scene.groupOf(item.node)); });
  // The wheel scrolls the page. It zooms only with Ctrl or Cmd, or while the graph has the focus.
  canvas.addEventListener("wheel", (event) => {
    if (!event.ctrlKey && !event.metaKey && canvas.getRootNode().activeElement !== canvas) return;
    event.preventDefault();
    const size = canvas.getBoundingClientRect();
    screen.zoomAt(Math.exp(-event.deltaY / 400), event.clientX - size.left, event.clientY - size.top);
  }, { passive: false });
  const keys = {
    "+": () => zoom(1.2), "=": () => zoom(1.2), "-": () => zoom(1 / 1.2), "0": fit, f: () => follow(), t: layout,
    g: () => (chosen() === undefined ? groups() : group(scene.groupOf(chosen()))), "/": () => controls.search.focus(),
    Escape: () => select(null),
  };
  canvas.addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.key.startsWith("Arrow")) walk(event.key);
    else if (scene.graph && keys[event.key]) keys[event.key]();
    else return;
    event.preventDefault();
    event.stopPropagation(); // otherwise a notebook would use its own shortcuts
  });

  const ticking = setInterval(() => { if (following && !document.hidden) showRunning(); }, FOLLOW_EVERY);
  const timing = setInterval(() => {
    if (scene.layout !== "time" || document.hidden || !scene.graph?.codes.includes(RUNNING)) return;
    scene.place();
    arrange();
  }, TIME_EVERY);

  // No event reports a new theme, so watch the attributes of the page and the system's setting.
  const repaint = () => {
    screen.themeChecked = -Infinity;
    screen.draw();
    if (!controls.table.hidden && scene.graph) controls.fillTable();
  };
  const themes = new MutationObserver(repaint);
  for (const root of [document.documentElement, document.body]) themes.observe(root, { attributes: true });
  const system = matchMedia("(prefers-color-scheme: dark)");
  const restyled = () => { repaint(); setTimeout(repaint, 500); }; // the page may take a moment to follow the system
  system.addEventListener("change", restyled);

  // Another part of the page selects a node, or searches.
  const told = (message) => {
    if (message.search !== undefined) {
      controls.search.value = message.search;
      search(message.search);
      if (screen.found?.size === 1) next();
    }
    const n = scene.number?.get(message.node);
    if (message.node !== undefined && message.node !== selected) {
      selected = message.node || null;
      screen.chosen = n === undefined ? null : scene.at[n];
      if (n !== undefined && box.clientWidth) screen.reveal(screen.chosen);
      outline();
      screen.all();
    }
  };
  model.on("msg:host", told);
  model.on("msg:custom", receive);
  say({ t: "hello" });
  return () => {
    screen.stop();
    clearTimeout(controls.tableTimer);
    clearInterval(ticking);
    clearInterval(timing);
    themes.disconnect();
    system.removeEventListener("change", restyled);
    model.off("msg:custom", receive);
  };
}
