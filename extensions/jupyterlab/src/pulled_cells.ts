// Brings a pull into a notebook that is open. Otherwise her next save would overwrite it, or a reload her own edits.

import { Notification } from "@jupyterlab/apputils";
import type { ICellModel } from "@jupyterlab/cells";
import type { INotebookContent } from "@jupyterlab/nbformat";
import type { NotebookPanel } from "@jupyterlab/notebook";
import type { Contents } from "@jupyterlab/services";
import { diffArrays } from "diff";

/** A cell as the file has it. `id` is that of the open cell which stands for it. */
type SavedCell = { id: string; type: string; text: string };
/** A cell of the file before and after somebody else has written it. An added one stands below the cell `below`. */
type Change = { old?: SavedCell; new?: SavedCell; below?: SavedCell };

const POLL_INTERVAL = 3000; // milliseconds

/** Follows the file of one open notebook. */
export class PulledCells {
  private saved: SavedCell[] = [];
  private seen = ""; // the time of the last change of the file that was looked at
  private merging = Promise.resolve();

  constructor(
    private readonly context: NotebookPanel["context"],
    private readonly contents: Contents.IManager,
  ) {}

  async follow(): Promise<void> {
    const { context } = this;
    await context.ready;
    if (context.model.collaborative) return; // the server merges for all who have it open
    this.saved = this.openCells();
    let beingSaved = this.saved;
    context.saveState.connect((_, state) => {
      if (state === "started") beingSaved = this.openCells();
      if (state === "completed") this.saved = beingSaved;
    });
    const [save, revert] = [context.save.bind(context), context.revert.bind(context)];
    context.save = () => this.inTurn(() => this.merge().then(save));
    // It does not wait for its turn, because a save calls it if she answers "File Changed" with Revert.
    context.revert = async () => {
      await revert();
      this.saved = beingSaved = this.openCells();
    };
    const timer = setInterval(() => !document.hidden && this.inTurn(() => this.merge()), POLL_INTERVAL);
    context.disposed.connect(() => clearInterval(timer));
  }

  /** Whether the text of a cell differs from the file's. Outputs do not count. */
  get isEdited(): boolean {
    const texts = (cells: SavedCell[]) => JSON.stringify(cells.map(({ text }) => text));
    return texts(this.saved) !== texts(this.openCells());
  }

  /** A look at the file during a save would take her own text for a pull. */
  private inTurn(step: () => Promise<void>): Promise<void> {
    const done = this.merging.then(step);
    this.merging = done.catch(() => undefined);
    return done;
  }

  private openCells(): SavedCell[] {
    return [...this.context.model.cells].map((cell) => ({
      id: cell.id,
      type: cell.type,
      text: cell.sharedModel.getSource(),
    }));
  }

  private async merge(): Promise<void> {
    const file = await this.changedFile().catch(() => undefined); // JupyterLab reports a file that is gone
    if (!file) return;
    const cells = (file.content as INotebookContent).cells.map((cell) => ({
      id: "",
      type: cell.cell_type,
      text: [cell.source].flat().join(""),
    }));
    const changes = changesOf(this.saved, cells);
    // A pull changes only code. Anything else, such as a checkout, is left to JupyterLab's own question.
    if (changes.length === 0 || !changes.every(isOfCode)) return;
    const conflicts = changes.filter((change) => !this.apply(change)).length;
    this.saved = cells;
    // JupyterLab has no public way to say that the open notebook has the file's changes. Without it, it asks.
    const context = this.context as unknown as { _updateContentsModel?: (file: Contents.IModel) => void };
    context._updateContentsModel?.({ ...file, content: null });
    tell(file.name, conflicts);
  }

  private async changedFile(): Promise<Contents.IModel | undefined> {
    const { path, contentsModel } = this.context;
    const { last_modified: modified } = await this.contents.get(path, { content: false });
    if (modified === contentsModel?.last_modified || modified === this.seen) return undefined;
    const file = await this.contents.get(path, { type: "notebook", content: true, hash: true });
    this.seen = modified;
    return file;
  }

  /** Makes one change in the open notebook. Returns false if she has edited that cell, too. */
  private apply(change: Change): boolean {
    const { cells, sharedModel } = this.context.model;
    const indexOf = (id: string | undefined) => [...cells].findIndex((cell) => cell.id === id);
    const index = indexOf(change.old?.id);
    const cell: ICellModel | undefined = index < 0 ? undefined : cells.get(index);
    const text = cell?.sharedModel.getSource();
    if (!change.new) {
      if (text === change.old?.text) sharedModel.deleteCell(index);
      return !cell || text === change.old?.text;
    }
    if (text === change.old?.text) cell?.sharedModel.setSource(change.new.text);
    if (cell && (text === change.old?.text || text === change.new.text)) return true;
    // A raw cell keeps the text without running it.
    const place = (cell ? index : indexOf(change.below?.id)) + 1;
    const added = sharedModel.insertCell(place, { cell_type: change.old ? "raw" : "code", source: change.new.text });
    if (!change.old) change.new.id = added.getId();
    return !change.old;
  }
}

const isOfCode = (change: Change) => [change.old, change.new].every((cell) => !cell || cell.type === "code");

/** Returns how the cells of a file have changed, and gives each of `after` the id of the cell that it replaces. */
function changesOf(before: SavedCell[], after: SavedCell[]): Change[] {
  const comparator = (a: SavedCell, b: SavedCell) => a.type === b.type && a.text === b.text;
  const [old, fresh] = [[...before], [...after]];
  const changes: Change[] = [];
  let removed: SavedCell[] = [];
  let last: SavedCell | undefined;
  const flush = () => changes.push(...removed.splice(0).map((cell) => ({ old: cell })));
  for (const part of diffArrays(before, after, { comparator })) {
    if (part.removed) {
      removed = old.splice(0, part.count);
      continue;
    }
    for (const cell of fresh.splice(0, part.count)) {
      const was = part.added ? removed.shift() : old.shift();
      cell.id = was?.id ?? "";
      if (part.added) changes.push({ old: was, new: cell, below: last });
      last = cell;
    }
    flush();
  }
  flush();
  return changes;
}

function tell(name: string, conflicts: number): void {
  if (conflicts === 0) {
    Notification.success(`${name} was changed outside JupyterLab. Its cells here have that change.`, {
      autoClose: 10_000,
    });
    return;
  }
  const text = `${name} was changed outside JupyterLab, in a cell that you edited. The other text is in a raw cell below yours.`;
  Notification.warning(text, { autoClose: false });
}
