// The plugin for *Improve this notebook*: the way in, and what lets a change reach an open notebook.
// It needs no extension of the server.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from "@jupyterlab/application";
import { ICommandPalette } from "@jupyterlab/apputils";
import { INotebookTracker, NotebookActions, type NotebookPanel } from "@jupyterlab/notebook";
import { CommandToolbarButton } from "@jupyterlab/ui-components";
import { answerCells } from "./open_notebook.ts";
import { PulledCells } from "./pulled_cells.ts";
import { restoreViews } from "./saved_views.ts";

const IMPROVE = "hexdag-lab:improve";
const CELL = "import hexdag_lab as hx\n\nhx.improve()";
/** A call without a file, at the start of a line or of an assignment. */
const CALL = /^(\w+\s*=\s*)?(hx|hexdag_lab)\.improve\(\s*(\)|(?!file\b)\w+\s*=)/m;

export const improvePlugin: JupyterFrontEndPlugin<void> = {
  id: "hexdag-lab:improve",
  description: "Improve this notebook.",
  autoStart: true,
  requires: [INotebookTracker],
  optional: [ICommandPalette],
  activate(app: JupyterFrontEnd, notebooks: INotebookTracker, palette: ICommandPalette | null) {
    app.commands.addCommand(IMPROVE, {
      label: "Improve this notebook",
      caption: "Improve this notebook: search for a better model. Your cells change only if you approve.",
      isEnabled: () => isPython(notebooks.currentWidget),
      execute: () => notebooks.currentWidget && improve(notebooks.currentWidget),
    });
    palette?.addItem({ command: IMPROVE, category: "hexdag-lab" });
    notebooks.currentChanged.connect(() => app.commands.notifyCommandChanged(IMPROVE));
    const files = new WeakMap<object, PulledCells>(); // two views of a notebook share their context
    notebooks.widgetAdded.connect((_, panel) => {
      const button = new CommandToolbarButton({ commands: app.commands, id: IMPROVE });
      if (!panel.toolbar.insertAfter("cellType", "improve", button)) panel.toolbar.addItem("improve", button);
      panel.context.model.metadataChanged.connect(() => app.commands.notifyCommandChanged(IMPROVE));
      answerCells(panel);
      void restoreViews(panel);
      if (files.has(panel.context)) return;
      const file = new PulledCells(panel.context, app.serviceManager.contents);
      files.set(panel.context, file);
      void file.follow();
    });
    NotebookActions.executionScheduled.connect((_, { notebook, cell }) => {
      const context = notebooks.find((panel) => panel.content === notebook)?.context;
      const isEdited = context && files.get(context)?.isEdited;
      // The search reads the saved notebook.
      if (isEdited && CALL.test(cell.model.sharedModel.getSource())) context.save().catch(() => undefined);
    });
  },
};

function isPython(panel: NotebookPanel | null): boolean {
  return panel !== null && /python|^$/i.test(panel.context.model.defaultKernelLanguage);
}

/** Adds the cell at the end, unless the notebook has it already. Then it saves, and runs the cell. */
async function improve({ content, context, sessionContext }: NotebookPanel): Promise<void> {
  const { cells, sharedModel } = context.model;
  let index = [...cells].findIndex((cell) => cell.type === "code" && CALL.test(cell.sharedModel.getSource()));
  if (index < 0) {
    index = [...cells].findLastIndex((cell) => cell.sharedModel.getSource().trim()) + 1;
    sharedModel.insertCell(index, { cell_type: "code", source: CELL, metadata: { trusted: true } });
  }
  content.activeCellIndex = index;
  content.deselectAll();
  await context.save();
  await content.scrollToItem(index, "start");
  const cell = content.widgets[index];
  if (cell) await NotebookActions.runCells(content, [cell], sessionContext);
}
