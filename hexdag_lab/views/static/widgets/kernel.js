// Connects a widget to its kernel directly, because its model can lose that connection for good, in two ways:
// - anywidget drops every message to a widget whose script took more than two seconds to start, as on a busy machine.
// - When a notebook's tab is closed and opened again, JupyterLab gives the widget the model of the closed tab.

/**
 * @typedef {(message: unknown) => void} Listener
 * @typedef {object} Model The part of anywidget's model that the workbench uses.
 * @property {(name: string) => unknown} get
 * @property {(message: object) => void} send
 * @property {(event: string, listener: Listener) => void} on
 * @property {(event: string, listener: Listener) => void} off
 * @typedef {{ comm_id?: string, data?: { method?: string, content?: unknown } }} CommContent
 * @typedef {(kernel: Kernel, event: { direction: string, msg: { content: CommContent } }) => void} Slot
 * @typedef {{ connect: (slot: () => void) => void, disconnect: (slot: () => void) => void }} Signal
 * @typedef {object} Kernel The part of JupyterLab's `IKernelConnection` that is used here.
 * @property {boolean} isDisposed
 * @property {string} clientId
 * @property {(options: { handleComms: boolean }) => Kernel} clone
 * @property {(message: object) => void} sendShellMessage
 * @property {{ connect: (slot: Slot) => void, disconnect: (slot: Slot) => void }} anyMessage
 * @property {string} status
 * @property {Signal} statusChanged
 * @property {Signal} disposed
 * @property {() => void} dispose
 * @typedef {Model & { widget_manager?: { kernel?: Kernel | null } }} WidgetModel
 */

/** @type {WeakMap<object, Kernel>} */
const kernels = new WeakMap();
const ENDS = ["dead", "restarting", "autorestarting"];

/**
 * Remembers a new widget's kernel, which its manager no longer knows once the tab is closed.
 * @param {WidgetModel} model
 */
export function rememberKernel({ widget_manager: manager }) {
  if (manager?.kernel?.anyMessage) kernels.set(manager, manager.kernel);
}

/**
 * Returns a model that reaches the kernel, and a function to call when its view is gone.
 * @param {WidgetModel} model
 * @returns {[Model, () => void]}
 */
export function connected(model) {
  const original = model.widget_manager && kernels.get(model.widget_manager);
  if (!original) return [model, () => {}];
  // With `handleComms`, a clone would close the comms of widgets that it does not know.
  const kernel = original.isDisposed ? original.clone({ handleComms: false }) : original;
  const comm = model.get("comm_id");
  /** @type {Set<Listener>} */
  const listeners = new Set();
  /** @type {Slot} */
  const receive = (_, { direction, msg: { content } }) => {
    if (direction !== "recv" || content.comm_id !== comm || content.data?.method !== "custom") return;
    for (const listener of listeners) listener(content.data.content);
  };
  kernel.anyMessage.connect(receive); // `iopubMessage` lacks those that anywidget has refused
  // The model tells only of a restart in its own tab, and of no shutdown.
  /** @type {Set<Listener>} */
  const endListeners = new Set();
  const tellIfEnded = () => {
    if (!kernel.isDisposed && !ENDS.includes(kernel.status)) return;
    for (const listener of endListeners) listener(undefined);
  };
  kernel.statusChanged.connect(tellIfEnded);
  kernel.disposed.connect(tellIfEnded);
  /** @type {Model} */
  const direct = {
    get: (name) => model.get(name),
    send(message) {
      if (kernel.isDisposed) return;
      if (kernel === original) model.send(message);
      else kernel.sendShellMessage(commMessage(kernel, comm, message));
    },
    on(event, listener) {
      if (event === "comm_live_update") endListeners.add(listener);
      if (event === "msg:custom") listeners.add(listener);
      else model.on(event, listener);
    },
    off: (event, listener) => (event === "msg:custom" ? listeners.delete(listener) : model.off(event, listener)),
  };
  const disconnect = () => {
    kernel.anyMessage.disconnect(receive);
    kernel.statusChanged.disconnect(tellIfEnded);
    kernel.disposed.disconnect(tellIfEnded);
    if (kernel !== original) kernel.dispose();
  };
  return [direct, disconnect];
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
