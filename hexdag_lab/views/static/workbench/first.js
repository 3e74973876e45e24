// The served page shows the workbench before it loads Panel, which takes a second: the page brings the first messages along.
// What the user does until the page is connected waits here, and then goes to the server.

import { watchConnection } from "./connection.ts";
import { followHistory } from "./history.ts";
import { render, say } from "./workbench.js";

const { key, messages } = JSON.parse(document.getElementById("first").textContent);
let connection = null, hear = () => {}, connected = () => {}, waiting = [];
const addresses = followHistory((message) => (connection ? say(connection, message) : waiting.push(message)));
const receive = (packed) => {
  const message = packed.json ? JSON.parse(packed.json) : packed; // see views/component.py
  hear(message);
  addresses.heard(message);
};

render({
  el: document.body.appendChild(document.createElement("div")),
  model: {
    get: () => undefined,
    on: (kind, fn) => { if (kind === "msg:custom") hear = fn; else if (kind === "connection") connected = fn; },
    off: () => {},
    send(message) {
      addresses.said(message);
      if (connection) return say(connection, message);
      const answers = { hello: messages.filter((each) => each.t === "show"), graph: messages.filter((each) => each.t !== "show") }[message.t];
      const isPlain = !message.proposal && !message.as_svg; // the first messages answer nothing else
      return isPlain && answers?.length ? answers.forEach(receive) : waiting.push(message);
    },
  },
});

// Panel's view of the workbench is there, see views/web/pane.py.
window.connectWorkbench = (model) => {
  model.on("msg:custom", receive);
  if (!connection) watchConnection(Bokeh.documents[0], connected);
  if (connection) waiting = [{ t: "hello" }, { t: "graph" }]; // it was connected before, and may have missed something
  else if (messages.length) waiting.unshift({ t: "hello", known: key });
  connection = model;
  say(model, ...waiting.splice(0));
};

// Loads Panel: its scripts run in their order, and those of the page after them.
async function loadPanel() {
  const loading = [], last = [];
  for (const node of [...document.getElementById("panel").content.children]) {
    if (!node.matches("script:not([type]), script[type='text/javascript']")) document.body.append(node);
    else if (!node.src) last.push(Object.assign(document.createElement("script"), { text: node.text }));
    else {
      const script = Object.assign(document.createElement("script"), { src: node.src, async: false });
      loading.push(new Promise((done) => { script.onload = script.onerror = done; }));
      document.body.append(script);
    }
  }
  await Promise.all(loading);
  document.body.append(...last);
}
if (document.hidden) loadPanel(); // such a page gets no frames
else afterFrames(4, loadPanel); // a page fills over its first frames, and Panel's scripts would hold that up
function afterFrames(count, then) {
  if (count) requestAnimationFrame(() => afterFrames(count - 1, then));
  else setTimeout(then);
}
