// The plugin for *Check this notebook* and *Improve this notebook*, and what lets a change reach an open notebook.
// It needs no extension of the server.

import type { JupyterFrontEnd, JupyterFrontEndPlugin } from "@jupyterlab/application";
import { ICommandPalette } from "@jupyterlab/apputils";
import { INotebookTracker, NotebookActions, type NotebookPanel } from "@jupyterlab/notebook";
import { CommandToolbarButton } from "@jupyterlab/ui-components";
import { calls, mayBeJudged, type VerbName } from "./judged_code.ts";
import { answerCells } from "./open_notebook.ts";
import { PulledCells } from "./pulled_cells.ts";
import { markSavedLines } from "./saved_lines.ts";
import { restoreViews } from "./saved_views.ts";

type Verb = { name: VerbName; label: string; purpose: string };

const VERBS: Verb[] = [
  { name: "check", label: "Check this notebook", purpose: "is its score true?" },
  {
    name: "improve",
    label: "Improve this notebook",
    purpose: "search for a better model.",
  },
];

const LOOK_AFTER = 500; // milliseconds after the last edit until the buttons follow it

const commandOf = ({ name }: Verb) => `hexdag-lab:${name}`;

export const improvePlugin: JupyterFrontEndPlugin<void> = {
  id: "hexdag-lab:improve",
  description: "Check and improve this notebook.",
  autoStart: true,
  requires: [INotebookTracker],
  optional: [ICommandPalette],
  activate(app: JupyterFrontEnd, notebooks: INotebookTracker, palette: ICommandPalette | null) {
    for (const verb of VERBS) {
      app.commands.addCommand(commandOf(verb), {
        label: verb.label,
        caption: `${verb.label}: ${verb.purpose} Your cells change only if you approve.`,
        isEnabled: () => isPython(notebooks.currentWidget),
        execute: () => notebooks.currentWidget && runVerb(notebooks.currentWidget, verb),
      });
      palette?.addItem({ command: commandOf(verb), category: "hexdag-lab" });
    }
    const refresh = () => VERBS.forEach((verb) => app.commands.notifyCommandChanged(commandOf(verb)));
    notebooks.currentChanged.connect(refresh);
    const files = new WeakMap<object, PulledCells>(); // two views of a notebook share their context
    notebooks.widgetAdded.connect((_, panel) => {
      addButtons(app, panel);
      panel.context.model.metadataChanged.connect(refresh);
      answerCells(app, panel);
      void restoreViews(panel);
      if (files.has(panel.context)) return;
      void markSavedLines(panel);
      const file = new PulledCells(panel.context, app.serviceManager.contents);
      files.set(panel.context, file);
      void file.follow();
    });
    NotebookActions.executionScheduled.connect((_, { notebook, cell }) => {
      const context = notebooks.find((panel) => panel.content === notebook)?.context;
      const isEdited = context && files.get(context)?.isEdited;
      const code = cell.model.sharedModel.getSource();
      // Both read the saved notebook.
      if (isEdited && VERBS.some((verb) => calls(code, verb.name))) context.save().catch(() => undefined);
    });
  },
};

/** The buttons show only where they apply. The command palette has both commands for every notebook. */
function addButtons({ commands }: JupyterFrontEnd, panel: NotebookPanel): void {
  const { model, ready } = panel.context;
  let neighbour = "cellType";
  const buttons = VERBS.map((verb) => {
    const button = new CommandToolbarButton({ commands, id: commandOf(verb) });
    button.node.style.display = "none"; // the button undoes `hide()`, since its command is visible
    if (!panel.toolbar.insertAfter(neighbour, verb.name, button)) panel.toolbar.addItem(verb.name, button);
    neighbour = verb.name;
    return button;
  });
  const update = () => {
    if (panel.isDisposed) return;
    const cells = [...model.cells].filter((cell) => cell.type === "code");
    const code = cells.map((cell) => cell.sharedModel.getSource()).join("\n");
    const applies = isPython(panel) && mayBeJudged(code);
    for (const button of buttons) button.node.style.display = applies ? "" : "none";
  };
  let timer: ReturnType<typeof setTimeout> | undefined;
  const updateSoon = () => {
    clearTimeout(timer);
    timer = setTimeout(update, LOOK_AFTER);
  };
  model.contentChanged.connect(updateSoon, panel);
  void ready.then(update);
}

function isPython(panel: NotebookPanel | null): boolean {
  return panel !== null && /python|^$/i.test(panel.context.model.defaultKernelLanguage);
}

/** Adds the cell at the end, unless the notebook has it already. Then it saves, and runs the cell. */
async function runVerb({ content, context, sessionContext }: NotebookPanel, verb: Verb): Promise<void> {
  const { cells, sharedModel } = context.model;
  let index = [...cells].findIndex((cell) => cell.type === "code" && calls(cell.sharedModel.getSource(), verb.name));
  if (index < 0) {
    index = [...cells].findLastIndex((cell) => cell.sharedModel.getSource().trim()) + 1;
    const source = `import hexdag_lab as hx\n\nhx.${verb.name}()`;
    sharedModel.insertCell(index, { cell_type: "code", source, metadata: { trusted: true } });
  }
  content.activeCellIndex = index;
  content.deselectAll();
  await context.save();
  await content.scrollToItem(index, "start");
  const cell = content.widgets[index];
  if (cell) await NotebookActions.runCells(content, [cell], sessionContext);
}
