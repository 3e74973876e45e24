// Keeps a widget alive when its notebook's tab is closed and opened again. JupyterLab then gives it the model of the
// closed tab, whose connection to the kernel is gone, so the widget opens one of its own.

/**
 * @typedef {import("./hosts.js").Model} Model
 * @typedef {import("./hosts.js").Listener} Listener
 * @typedef {{ comm_id?: string, data?: { method?: string, content?: unknown } }} CommContent
 * @typedef {object} Kernel The part of JupyterLab's `IKernelConnection` that is used here.
 * @property {boolean} isDisposed
 * @property {string} clientId
 * @property {(options: { handleComms: boolean }) => Kernel} clone
 * @property {(message: object) => void} sendShellMessage
 * @property {{ connect: (slot: (kernel: Kernel, message: { content: CommContent }) => void) => void }} iopubMessage
 * @property {() => void} dispose
 * @typedef {Model & { widget_manager?: { kernel?: Kernel | null } }} WidgetModel
 */

/** @type {WeakMap<object, Kernel>} */
const kernels = new WeakMap();

/**
 * Remembers a new widget's kernel, which its manager no longer knows once the tab is closed.
 * @param {WidgetModel} model
 */
export function rememberKernel({ widget_manager: manager }) {
  if (manager?.kernel) kernels.set(manager, manager.kernel);
}

/**
 * Returns a model that reaches the kernel, and a function to call when its view is gone.
 * @param {WidgetModel} model
 * @returns {[Model, () => void]}
 */
export function connected(model) {
  const kernel = model.widget_manager && kernels.get(model.widget_manager);
  if (!kernel) return [model, () => {}];
  if (!kernel.isDisposed) {
    return [{ ...model, send: (message) => (kernel.isDisposed ? undefined : model.send(message)) }, () => {}];
  }
  const own = kernel.clone({ handleComms: false }); // else it would close the comms of widgets that it does not know
  const comm = model.get("comm_id");
  /** @type {Set<Listener>} */
  const listeners = new Set();
  own.iopubMessage.connect((_, { content }) => {
    if (content.comm_id !== comm || content.data?.method !== "custom") return;
    for (const listener of listeners) listener(content.data.content);
  });
  /** @type {Model} */
  const reconnected = {
    get: (name) => model.get(name),
    send: (message) => own.sendShellMessage(commMessage(own, comm, message)),
    on: (event, listener) => event === "msg:custom" && listeners.add(listener),
    off: (_, listener) => listeners.delete(listener),
  };
  return [reconnected, () => own.dispose()];
}

/**
 * @param {Kernel} kernel
 * @param {unknown} comm
 * @param {object} content
 */
function commMessage(kernel, comm, content) {
  const header = {
    msg_id: crypto.getRandomValues(new Uint32Array(4)).join("-"), // `randomUUID` needs HTTPS
    msg_type: "comm_msg",
    session: kernel.clientId,
    username: "",
    date: new Date().toISOString(),
    version: "5.3",
  };
  const data = { method: "custom", content };
  return { channel: "shell", header, parent_header: {}, metadata: {}, content: { comm_id: comm, data }, buffers: [] };
}
