// Brings a pull into a notebook that is open. Otherwise her next save would overwrite it, or a reload her own edits.

import { Notification } from "@jupyterlab/apputils";
import type { NotebookPanel } from "@jupyterlab/notebook";
import type { Contents } from "@jupyterlab/services";
import {
  applyChange,
  cellsOfFile,
  cellsOfModel,
  type Change,
  changesOf,
  markAsSeen,
  type SavedCell,
} from "./cell_changes.ts";
import { UnsavedEdits } from "./unsaved_edits.ts";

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
    if (context.model.collaborative) {
      new UnsavedEdits(context, this.contents, (conflicts) =>
        tell(context.contentsModel?.name ?? "", conflicts),
      ).guard();
      return;
    }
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
    return cellsOfModel(this.context.model);
  }

  private async merge(): Promise<void> {
    const file = await this.changedFile().catch(() => undefined); // JupyterLab reports a file that is gone
    if (!file) return;
    const cells = cellsOfFile(file);
    const changes = changesOf(this.saved, cells);
    // A pull changes only code. Anything else, such as a checkout, is left to JupyterLab's own question.
    if (changes.length === 0 || !changes.every(isOfCode)) return;
    const conflicts = changes.filter((change) => !applyChange(this.context.model, change)).length;
    this.saved = cells;
    markAsSeen(this.context, file);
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
}

const isOfCode = (change: Change) => [change.old, change.new].every((cell) => !cell || cell.type === "code");

function tell(name: string, conflicts: number): void {
  if (conflicts === 0) {
    Notification.success(`${name} has changed on disk. Its cells here have that change.`, {
      autoClose: 10_000,
    });
    return;
  }
  const text = `${name} has changed on disk, in a cell that you edited. Both texts are kept, one in a raw cell.`;
  Notification.warning(text, { autoClose: false });
}
