// Asks our JupyterLab extension for the notebook in which a view stands.

import type { SavedPicture } from "../messages.d.ts";
import type { NotebookRequest, OpenNotebook } from "./notebook.d.ts";

/** Returns the notebook around an element; undefined in other hosts, and while the element is not in the page. */
export function findNotebook(element: HTMLElement): OpenNotebook | undefined {
  const request: NotebookRequest = {};
  element.dispatchEvent(new CustomEvent("hexdag-lab:notebook", { detail: request, bubbles: true, composed: true }));
  return request.notebook;
}

/**
 * Replaces the output that stands for a view in the saved notebook. A cell out of sight is not in the page, and cannot
 * find its notebook. So each open notebook is asked, and only the one that has this output changes.
 */
export function keepPicture(picture: SavedPicture): void {
  for (const panel of document.querySelectorAll<HTMLElement>(".jp-NotebookPanel")) {
    findNotebook(panel)?.keepPicture(picture);
  }
}
