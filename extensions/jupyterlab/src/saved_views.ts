// Repairs the live views of a notebook that has just been opened, where JupyterLab would show an error in their place.

import type { CodeCell } from "@jupyterlab/cells";
import type { IMimeBundle } from "@jupyterlab/nbformat";
import type { NotebookPanel } from "@jupyterlab/notebook";
import type { IOutputModel, IRenderMime } from "@jupyterlab/rendermime";

const VIEW = "application/vnd.jupyter.widget-view+json";
const PICTURE = "image/svg+xml";
const NOT_FOUND = "Error displaying widget: model not found";

export async function restoreViews({ content, context, sessionContext }: NotebookPanel): Promise<void> {
  await Promise.all([context.ready, sessionContext.ready]);
  const reply = await sessionContext.session?.kernel?.requestCommInfo({ target_name: "jupyter.widget" });
  const live = reply?.content.status === "ok" ? reply.content.comms : {};
  const { dirty } = context.model;
  for (const cell of content.widgets) {
    if (cell.model.type === "code") restoreCell(cell as CodeCell, live);
  }
  context.model.dirty = dirty; // the user's content has not changed
}

/** A view whose kernel is gone gives way to its saved picture. `live` has the kernel's widgets, by id. */
function restoreCell({ model, outputArea }: CodeCell, live: object): void {
  for (let index = 0; index < model.outputs.length; index++) {
    const output = model.outputs.get(index);
    const { [VIEW]: view, ...others } = output.data as IMimeBundle;
    if (!view) continue;
    if ((view as { model_id: string }).model_id in live) {
      const renderer = [...(outputArea.widgets[index]?.children() ?? [])].at(-1);
      if (renderer) retryIfNotFound(renderer as IRenderMime.IRenderer, output);
    } else if (others[PICTURE]) {
      model.outputs.set(index, { ...output.toJSON(), data: others });
    }
  }
}

/** ipywidgets polls for a model for two seconds, and gives up for good if it arrives after the last look. */
function retryIfNotFound(renderer: IRenderMime.IRenderer, output: IOutputModel): void {
  const retry = () => {
    if (renderer.node.textContent !== NOT_FOUND) return;
    observer.disconnect();
    renderer.removeClass("jupyter-widgets"); // the style of its error
    void renderer.renderModel(output);
  };
  const observer = new MutationObserver(retry);
  observer.observe(renderer.node, { childList: true });
  retry();
}
