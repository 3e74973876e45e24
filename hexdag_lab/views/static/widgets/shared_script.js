// The script of a widget that takes the workbench from another model, so that a page gets and compiles it only once.

/**
 * @typedef {{ get: (name: string) => string, widget_manager: { get_model: (id: string) => Promise<Model> } }} Model
 * @typedef {{ model: Model }} Host
 * @typedef {{ default: { initialize: (host: Host) => void, render: (host: Host) => () => void } }} Workbench
 */

const page = /** @type {{ hexdagScripts?: Map<string, Promise<Workbench>> }} */ (globalThis);
const scripts = (page.hexdagScripts ??= new Map());

/** @param {string} text */
function compile(text) {
  const url = URL.createObjectURL(new Blob([text], { type: "text/javascript" }));
  return import(url).finally(() => URL.revokeObjectURL(url));
}

/** @param {Host} host */
async function render(host) {
  const id = host.model.get("script");
  const carrier = await host.model.widget_manager.get_model(id);
  if (!scripts.has(id)) scripts.set(id, compile(carrier.get("text")));
  const { default: workbench } = await scripts.get(id);
  workbench.initialize(host);
  return workbench.render(host);
}

export default { render };
