// The script of a report: it sends the messages that views/render/report.py has recorded to the graph component.

import { render } from "./graph/graph.js";

const data = JSON.parse(document.getElementById("data").textContent);
const { pieces, events, lines } = data;
const packed = new Blob([Uint8Array.from(atob(data.frames), (letter) => letter.charCodeAt(0))]);
let frames = [];
const joined = (numbers) => numbers.map((number) => pieces[number]).join("");
const byId = (id) => document.getElementById(id);
const MOST = 300; // lines of a list
let frame = 0, node = null, playing = 0, sent = 0, tell = () => {};

// The graph at a frame: the latest full message until then, with all later changes applied.
function graphAt(number) {
  let first = number;
  while (first > 0 && !frames[first].graph.some((m) => m.t === "graph")) first--;
  const graph = structuredClone(frames[first].graph.find((m) => m.t === "graph"));
  for (let k = first; k <= number; k++) {
    for (const message of frames[k].graph) {
      if (message.t !== "delta") continue;
      graph.head = message.head;
      for (const [n, code, began, seconds] of message.nodes) {
        graph.codes[n] = code;
        graph.began[n] = began;
        graph.seconds[n] = seconds;
      }
    }
  }
  return { ...graph, seq: ++sent };
}

function last(key, number) {
  while (number > 0 && frames[number][key] === undefined) number--;
  return frames[number][key];
}

function show(number) {
  frame = number;
  const { seq, at, head } = frames[frame];
  byId("slider").value = frame;
  byId("head").innerHTML = joined(head);
  const cards = joined(last("cards", frame));
  if (byId("cards").innerHTML !== cards) byId("cards").innerHTML = cards;
  byId("when").textContent = `event ${seq}, ${new Date(at * 1000).toLocaleTimeString()}`;
  const [from, to] = data.time;
  const ticks = document.querySelector(".ticks");
  if (ticks && to > from) {
    const left = ticks.getBoundingClientRect(), outer = byId("cursor").parentElement.getBoundingClientRect();
    byId("cursor").style.left = `${left.left - outer.left + Math.min(1, Math.max(0, (at - from) / (to - from))) * left.width}px`;
  }
  read(seq, at);
  tell(graphAt(frame));
}

function read(seq, at) {
  const seen = events.filter((e) => e[0] <= seq && (node === null || e[2] === node)).slice(-MOST).reverse();
  byId("events").textContent = seen.map(([n, text]) => `${String(n).padStart(5)} ${text}`).join("\n");
  const said = lines.filter((l) => l[0] <= at && (node === null || l[1] === node)).slice(-MOST);
  byId("lines").textContent = said.map(([, name, text]) => `${name} | ${text}`).join("\n");
  byId("of").textContent = node === null ? "Events" : `Events of ${node}`;
  results();
}

// The previews at this frame: of the selected node, or of all nodes in the order in which they first had one.
function results() {
  const numbers = new Map(frames.slice(0, frame + 1).flatMap((each) => Object.entries(each.results ?? {})));
  const previews = byId("previews").children;
  const found = [...numbers].filter(([name, number]) => number !== null && previews[number].content.hasChildNodes() && (node === null || name === node));
  const made = (tag, properties) => Object.assign(document.createElement(tag), properties);
  const shown = found.slice(0, MOST).map(([name, number]) => {
    const section = made("section"), body = made("div", { className: "wide", tabIndex: 0 });
    body.append(previews[number].content.cloneNode(true));
    section.append(made("h3", { textContent: name }), body);
    return section;
  });
  if (found.length > MOST) shown.push(made("p", { textContent: `and ${found.length - MOST} more: select a node in the graph to see its result` }));
  byId("results").replaceChildren(...(shown.length ? shown : ["No results yet."]));
  byId("results-of").textContent = node === null ? "Results" : `Result of ${node}`;
}

const model = {
  get: () => undefined,
  on: (kind, heard) => { if (kind === "msg:custom") tell = heard; },
  off: () => {},
  send: (message) => {
    if (message.t !== "select") return;
    node = message.node;
    read(frames[frame].seq, frames[frame].at);
  },
};
new Response(packed.stream().pipeThrough(new DecompressionStream("gzip"))).json().then((unpacked) => {
  frames = unpacked;
  render({ model, el: byId("graph") });
  byId("slider").max = frames.length - 1;
  byId("slider").addEventListener("input", (event) => show(Number(event.target.value)));
  byId("play").addEventListener("click", () => {
    if (playing) { clearInterval(playing); playing = 0; byId("play").textContent = "Play"; return; }
    if (frame === frames.length - 1) frame = -1;
    byId("play").textContent = "Stop";
    playing = setInterval(() => (frame < frames.length - 1 ? show(frame + 1) : byId("play").click()), 120);
  });
  addEventListener("resize", () => show(frame));
  show(frames.length - 1);
});
