// How the cell of `hx.improve()` reaches the notebook around it. Our JupyterLab extension answers; other hosts do not.

import type { EditorCell, FindingData, SavedPicture } from "../messages.d.ts";

/** A cell is known by its `source` if the notebook still has that, and else by its position. */
export type CellPlace = Pick<FindingData, "cell" | "line" | "source">;

export type TextEdit = { old: string; new: string; position?: number };

/** "before" and "after": the cell has that text of the edit. "edited": no cell has either. */
export type EditState = "before" | "after" | "edited";

export type OpenNotebook = {
  /** The text of each code cell, saved or not. */
  texts(): string[];
  /** The code cells, and which of them has an element in its output. An older extension lacks it. */
  cellsAround?: (element: Element) => EditorCell[];
  stateOf(edit: TextEdit): EditState;
  /** The number that the notebook shows beside the cell of an edit; null if it has not been run. */
  promptOf(edit: TextEdit): number | null;
  /** Makes all edits, or none if a cell was edited. Returns whether it has made them. */
  replace(edits: readonly TextEdit[]): boolean;
  /** Scrolls to the cell of an edit. */
  reveal(edit: TextEdit): void;
  /** Scrolls to the cell of a finding, and selects its line. An older extension lacks it. */
  revealFinding?: (place: CellPlace) => void;
  /** Replaces the output that stands for the view. After a reload, the kernel's own updates no longer reach it. */
  keepPicture(picture: SavedPicture): void;
  save(): Promise<void>;
  /** Asks first, as JupyterLab's own command does. An older extension lacks it. */
  restartAndRunAll?: () => Promise<void>;
  /** Calls a function after each change of the notebook. Returns a function that ends this. */
  observe(changed: () => void): () => void;
};

/** The detail of the event "hexdag-lab:notebook", which bubbles from a cell's output. */
export type NotebookRequest = { notebook?: OpenNotebook };
