// Lets the cell of `hx.improve()` or of a question write approved code into the notebook that it stands in.

import type { JupyterFrontEnd } from "@jupyterlab/application";
import type { ICodeCellModel } from "@jupyterlab/cells";
import type { NotebookPanel } from "@jupyterlab/notebook";
import type {
  EditState,
  NotebookRequest,
  OpenNotebook,
  TextEdit,
} from "../../../hexdag_lab/views/static/study/notebook.d.ts";

export function answerCells(app: JupyterFrontEnd, panel: NotebookPanel): void {
  const notebook = openNotebook(app, panel);
  panel.node.addEventListener("hexdag-lab:notebook", (event) => {
    (event as CustomEvent<NotebookRequest>).detail.notebook = notebook;
  });
}

async function revealLine({ content }: NotebookPanel, index: number, line: number | null): Promise<void> {
  content.activeCellIndex = index;
  content.deselectAll();
  await content.scrollToItem(index, "center");
  const editor = content.widgets[index]?.editor;
  if (!editor || line === null || line > editor.lineCount) return;
  const start = { line: line - 1, column: 0 };
  editor.setSelection({ start, end: { ...start, column: editor.getLine(start.line)?.length ?? 0 } });
  editor.revealPosition(start);
}

const hasText = (cell: ICodeCellModel, text: string) => cell.sharedModel.getSource().trimEnd() === text.trimEnd();

function openNotebook(app: JupyterFrontEnd, panel: NotebookPanel): OpenNotebook {
  const { model } = panel.context;
  const written = new Map<string, ICodeCellModel>(); // by the text that they got
  const codeCells = () => [...model.cells].filter((cell) => cell.type === "code") as ICodeCellModel[];
  /** A cell is known by its text, because she may have added or moved cells. Of two alike, neither is guessed. */
  const cellWith = (text: string) => {
    const same = codeCells().filter((cell) => hasText(cell, text));
    return same.length === 1 ? same[0] : same.find((cell) => cell === written.get(text));
  };
  /** A rename may touch one of two cells that are alike. It is the one that still stands in its place. */
  const cellOf = (edit: TextEdit) => {
    const inPlace = codeCells().find((cell) => cell === [...model.cells][(edit.position ?? 0) - 1]);
    if (inPlace && (hasText(inPlace, edit.old) || hasText(inPlace, edit.new))) return inPlace;
    return cellWith(edit.old) ?? cellWith(edit.new);
  };
  const stateOf = (edit: TextEdit): EditState => {
    const cell = cellOf(edit);
    if (!cell) return "edited";
    return hasText(cell, edit.old) ? "before" : "after";
  };
  return {
    texts: () => codeCells().map((cell) => cell.sharedModel.getSource()),
    cellsAround: (element) =>
      panel.content.widgets
        .map(({ model: cell, node }, index) => ({ cell, position: index + 1, is_own: node.contains(element) }))
        .filter(({ cell }) => cell.type === "code")
        .map(({ cell, ...place }) => ({ text: cell.sharedModel.getSource(), ...place })),
    stateOf,
    promptOf: (edit) => cellOf(edit)?.executionCount ?? null,
    replace(edits) {
      if (edits.some((edit) => stateOf(edit) === "edited")) return false;
      const steps = edits
        .filter((edit) => stateOf(edit) === "before")
        .map((edit) => ({ cell: cellOf(edit), text: edit.new }));
      for (const { cell, text } of steps) {
        cell?.sharedModel.setSource(text);
        if (cell) written.set(text, cell);
      }
      return true;
    },
    reveal(edit) {
      const index = [...model.cells].findIndex((cell) => cell === cellOf(edit));
      panel.content.activeCellIndex = index;
      void panel.content.scrollToItem(index, "center");
    },
    revealFinding({ cell: position, line, source }) {
      const known = [...model.cells].findIndex((cell) => source !== undefined && cell === cellWith(source));
      void revealLine(panel, known < 0 ? (position ?? 1) - 1 : known, line ?? null);
    },
    keepPicture({ css_class: name, html, text }) {
      for (const { outputs } of codeCells()) {
        for (let index = 0; index < outputs.length; index++) {
          const old = [outputs.get(index).data["text/html"] ?? ""].flat().join("");
          if (!old.startsWith(`<div class="${name}">`) || old === html) continue;
          const data = { "text/html": html, "text/plain": text };
          outputs.set(index, { output_type: "display_data", data, metadata: {} });
        }
      }
    },
    save: () => panel.context.save().catch(() => undefined), // JupyterLab tells her why it has not saved
    async restartAndRunAll() {
      await panel.context.save(); // this also brings in the cells of a restore, if the editor lacks them yet
      app.shell.activateById(panel.id);
      await app.commands.execute("notebook:restart-run-all");
    },
    observe(changed) {
      model.contentChanged.connect(changed);
      return () => model.contentChanged.disconnect(changed);
    },
  };
}
