// Gives the workbench its element and its connection, in a notebook's widget or in a Panel component.

import { watchConnection } from "../workbench/connection.ts";
import { render as renderWorkbench } from "../workbench/workbench.js";
import { connected, rememberKernel } from "./kernel.js";
import { VIEWS } from "./views.js";
import QUESTION from "../question/cell.css";
import STYLE from "./widgets.css";

/** @import { Listener, Model } from "./kernel.js" */
/**
 * @typedef {object} PanelModel
 * @property {{ kind: string }} esm_constants
 * @property {(message: object) => void} send_msg
 * @property {(event: string, listener: (packed: { json?: string }) => void) => void} on
 * @property {(event: string, listener: (packed: { json?: string }) => void) => void} off
 * @typedef {{ model: { document: Parameters<typeof watchConnection>[0] } }} PanelView
 */

/**
 * Draws the widget that the model names as its `kind`; without one, the workbench. Returns a function that removes it.
 * @param {Model} model
 * @param {HTMLElement} el
 */
function draw(model, el) {
  const kind = String(model.get("kind") ?? "");
  const remove = renderWorkbench({ model, el, View: VIEWS[kind] });
  if (kind) {
    el.shadowRoot?.querySelector(".wb")?.setAttribute("data-widget", kind);
    el.shadowRoot?.append(Object.assign(document.createElement("style"), { textContent: STYLE + QUESTION }));
  }
  if (model.get("hides")) hideWhenLive(model, el);
  return remove;
}

/**
 * Hides the picture that stands for the widget in a saved notebook, as soon as Python answers.
 * @param {Model} model
 * @param {HTMLElement} el
 */
function hideWhenLive(model, el) {
  const hide = () => {
    const rule = `.${CSS.escape(String(model.get("hides")))} { display: none }`;
    el.append(Object.assign(document.createElement("style"), { textContent: rule }));
    model.off("msg:custom", hide);
    if (["StudyCell", "Question"].includes(String(model.get("kind")))) {
      keepEmpty(el, `.${CSS.escape(String(model.get("hides")))}`);
    }
  };
  model.on("msg:custom", hide);
}

/**
 * Empties a hidden picture each time it is drawn, so that a search in the page finds each text once.
 * @param {HTMLElement} el
 * @param {string} selector
 */
function keepEmpty(el, selector) {
  const outputs = el.closest(".jp-OutputArea");
  const empty = () => outputs?.querySelector(`${selector}:not(:empty)`)?.replaceChildren();
  if (outputs) new MutationObserver(empty).observe(outputs, { childList: true, subtree: true });
  empty();
}

/** A Panel app without a template has no such tag, so a phone would shrink it to less than half its size. */
function fitToPhones() {
  if (document.querySelector("meta[name=viewport]")) return;
  const attributes = { name: "viewport", content: "width=device-width, initial-scale=1" };
  document.head.append(Object.assign(document.createElement("meta"), attributes));
}

/** @type {WeakMap<object, () => void>} */
const drawn = new WeakMap();

/**
 * @param {PanelModel} panel
 * @param {HTMLElement} container
 * @param {PanelView} view Panel may render it again, without saying that the last rendering is gone.
 */
function drawInPanel(panel, container, view) {
  drawn.get(view)?.();
  fitToPhones();
  /** @type {Listener | undefined} */
  let listener;
  /** @param {{ json?: string }} packed see views/component.py */
  const receive = (packed) => listener?.(packed.json ? JSON.parse(packed.json) : packed);
  panel.on("msg:custom", receive);
  /** @type {Model} */
  const model = {
    get: (name) => ({ kind: panel.esm_constants.kind, cell: true })[name],
    send: (message) => panel.send_msg(message),
    on(event, added) {
      if (event === "msg:custom") listener = added;
      if (event === "connection") watchConnection(view.model.document, added);
    },
    off: () => panel.off("msg:custom", receive),
  };
  // The size is that of Panel's element, which follows the component's parameters.
  Object.assign(container.style, { width: "100%", height: "100%", minHeight: "inherit", maxHeight: "inherit" });
  const el = container.appendChild(document.createElement("div"));
  Object.assign(el.style, { height: "100%", maxHeight: "inherit" });
  const remove = draw(model, el);
  drawn.set(view, remove);
  panel.on("remove", remove);
}

/** @param {{ model: Model, el: HTMLElement, view?: undefined } | { model: PanelModel, el: HTMLElement, view: PanelView }} host */
function render(host) {
  if (host.view) return drawInPanel(host.model, host.el, host.view);
  const [model, disconnect] = connected(host.model);
  const remove = draw(model, host.el);
  return () => {
    remove();
    disconnect();
  };
}

/** @param {{ model: Model }} host */
const initialize = ({ model }) => rememberKernel(model);

export default { initialize, render };

// For a page that carries the data itself.
export { cards, diff } from "../review/mount.tsx";
export { board } from "../study/mount.tsx";
