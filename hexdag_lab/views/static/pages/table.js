// The table of all pages. On a narrow screen each row is a block, with the column's head before each cell. Some browsers
// then no longer tell screen readers that it is a table, so the roles are written out.

import { html } from "htm/preact";

/** @typedef {string | import("../messages").TableCell | import("preact").VNode} Cell */

/** @param {Cell} cell */
function content(cell) {
  if (typeof cell === "string" || !("text" in cell)) return cell;
  const { text, tone, note, details } = cell;
  const lines = details?.map((line) => html`<div class=${line.tone}>${line.text}</div>`);
  return [
    lines
      ? html`<details>
          <summary class=${tone}>${text}</summary>
          ${lines}
        </details>`
      : html`<span class=${tone}>${text}</span>`,
    note && html`<div class=${`note ${note.tone}`}>${note.text}</div>`,
  ];
}

/**
 * The first cell of a row names it. A table without rows is not drawn.
 * @param {{ label: string, heads: string[], rows: Cell[][], numbers?: string[] }} props
 */
export function Table({ label, heads, rows, numbers = [] }) {
  if (rows.length === 0) return null;
  const kinds = heads.map((head) => (numbers.includes(head) ? "number" : undefined));
  /** @type {(cell: Cell, k: number) => unknown} */
  const drawn = (cell, k) =>
    k === 0
      ? html`<th role="rowheader" scope="row">${content(cell)}</th>`
      : html`<td role="cell" class=${kinds[k]} data-head=${heads[k]}>${cell === "" ? null : content(cell)}</td>`;
  return html`<div class="wide sheet" tabindex="0">
    <table class="rows" role="table" aria-label=${label}>
      <thead role="rowgroup">
        <tr role="row">
          ${heads.map((head, k) => html`<th role="columnheader" scope="col" class=${kinds[k]}>${head}</th>`)}
        </tr>
      </thead>
      <tbody role="rowgroup">
        ${rows.map(
          (row) =>
            html`<tr role="row">
              ${row.map(drawn)}
            </tr>`,
        )}
      </tbody>
    </table>
  </div>`;
}
