// Lets the saved outputs below a node's cell follow their run again, or marks them if their kernel is gone. JupyterLab
// itself updates only the outputs of cells that have run since it opened the notebook. See views/notebook/node_displays.py.

import type { ICodeCellModel } from "@jupyterlab/cells";
import type { IMimeBundle, OutputMetadata } from "@jupyterlab/nbformat";
import type { NotebookPanel } from "@jupyterlab/notebook";

const NOTE = "Saved output, which no longer follows the run. Run this cell to update it.";
const LINE = /(<div class="hexdag-state[^>]*>)(.*?)(<\/div>)/s;
const ENDS = ["dead", "restarting", "autorestarting"];
const REOPENED = "hexdag_lab.reopened";
const WIDGET = "application/vnd.jupyter.widget-view+json";
const UPDATES = ["update_display_data", "display_data"];

type Display = { data: IMimeBundle; metadata: OutputMetadata };
type Address = { execution: string; place: number };

export async function markSavedLines({ context, sessionContext }: NotebookPanel): Promise<void> {
  const codeCells = () => [...context.model.cells].filter((cell) => cell.type === "code") as ICodeCellModel[];
  const changeAll = (change: (cell: ICodeCellModel) => void) => {
    const { dirty } = context.model;
    codeCells().forEach(change);
    context.model.dirty = dirty; // the user's content has not changed
  };
  const markAll = () => changeAll(markCell);
  await context.ready;
  markAll();
  sessionContext.statusChanged.connect((_, status) => ENDS.includes(status) && markAll());
  sessionContext.kernelChanged.connect((_, { oldValue }) => oldValue && !context.isDisposed && markAll());

  const saved = new Set(codeCells().flatMap((cell) => addressesIn(cell).flatMap((one) => one?.execution ?? [])));
  if (saved.size === 0) return;
  sessionContext.iopubMessage.connect((_, { header, content }) => {
    const address = UPDATES.includes(header.msg_type) ? addressOf((content as Display).metadata) : undefined;
    if (address && saved.has(address.execution)) changeAll((cell) => update(cell, address, content as Display));
  });
  await sessionContext.ready;
  const kernel = sessionContext.session?.kernel;
  // The run may have gone on since the notebook was saved.
  if (kernel?.handleComms) kernel.createComm(REOPENED).open({});
}

const addressOf = (metadata: Readonly<Record<string, unknown>>) => metadata["hexdag_lab"] as Address | undefined;

const addressesIn = ({ outputs }: ICodeCellModel) =>
  Array.from({ length: outputs.length }, (_, index) => addressOf(outputs.get(index).metadata));

/** Replaces the output that has this address, or adds it to the others of its execution. */
function update(cell: ICodeCellModel, { execution, place }: Address, { data, metadata }: Display): void {
  const addresses = addressesIn(cell);
  if (!addresses.some((one) => one?.execution === execution)) return;
  const index = addresses.findIndex((one) => one?.execution === execution && one.place === place);
  const output = { output_type: "display_data" as const, data, metadata };
  if (index < 0) cell.outputs.add(output);
  else if (!isSameWidget(cell.outputs.get(index).data, data)) cell.outputs.set(index, output);
}

/** A widget that is drawn anew would lose what has been typed into it. */
function isSameWidget(...both: Readonly<Record<string, unknown>>[]): boolean {
  const [old, now] = both.map((data) => (data[WIDGET] as { model_id: string } | undefined)?.model_id);
  return old !== undefined && old === now;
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
