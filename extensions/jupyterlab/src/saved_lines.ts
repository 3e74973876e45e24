// Marks the line below a node's cell once it no longer follows the run. JupyterLab updates only the outputs of cells
// that have run since it opened the notebook, in the present kernel. The lines come from views/notebook/node_outputs.py.

import type { ICodeCellModel } from "@jupyterlab/cells";
import type { IMimeBundle } from "@jupyterlab/nbformat";
import type { NotebookPanel } from "@jupyterlab/notebook";

const NOTE = "Saved output, which no longer follows the run. Run this cell to update it.";
const LINE = /(<div class="hexdag-state[^>]*>)(.*?)(<\/div>)/s;
const ENDS = ["dead", "restarting", "autorestarting"];

export async function markSavedLines({ context, sessionContext }: NotebookPanel): Promise<void> {
  const markAll = () => {
    const { dirty } = context.model;
    for (const cell of context.model.cells) if (cell.type === "code") markCell(cell as ICodeCellModel);
    context.model.dirty = dirty; // the user's content has not changed
  };
  await context.ready;
  markAll();
  sessionContext.statusChanged.connect((_, status) => ENDS.includes(status) && markAll());
  sessionContext.kernelChanged.connect((_, { oldValue }) => oldValue && !context.isDisposed && markAll());
}

function markCell({ outputs }: ICodeCellModel): void {
  for (let index = 0; index < outputs.length; index++) {
    const output = outputs.get(index);
    const { "text/html": html, "text/plain": text } = output.data;
    if (typeof html !== "string" || typeof text !== "string" || !LINE.test(html) || html.includes(NOTE)) continue;
    const data: IMimeBundle = {
      "text/plain": `${inThePast(text)}\n${NOTE}`,
      "text/html": html.replace(LINE, (_, start, line: string, end) => `${start}${inThePast(line)}<br>${NOTE}${end}`),
    };
    outputs.set(index, { ...output.toJSON(), data });
  }
}

const inThePast = (line: string) =>
  line.replaceAll(/is up to date \(took ([^)]*)\)/g, "ran in $1").replaceAll(" is running", " was running");
