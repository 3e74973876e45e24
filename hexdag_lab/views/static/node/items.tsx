// The items of a map, one page at a time. The server orders them, failed ones first.

import { useState } from "preact/hooks";
import { Failure } from "../workbench/parts.js";
import type { ItemData, ItemPage, MapProgress } from "./data.d.ts";

/** Asks for the page that starts at `first`, with the item at position `opened`. */
type Turn = (first: number, opened: number | null) => void;

const SIGNS = { waiting: "○", running: "▶", done: "✓", rescued: "↩", failed: "✕" };
const count = (value: number) => value.toLocaleString("en");

export function Progress({ of: { total, done, failed, summary } }: { of: MapProgress }) {
  if (total === null) return null;
  const width = (part: number) => ({ width: total ? `${(100 * part) / total}%` : "0" });
  return (
    <div class="map-progress">
      <div role="progressbar" aria-label="Items" aria-valuemax={total} aria-valuenow={done} aria-valuetext={summary}>
        <i class="done" style={width(done)} />
        {failed > 0 && <i class="failed" style={width(failed)} />}
      </div>
      <b>{summary}</b>
    </div>
  );
}

export function Items({ page, turn }: { page: ItemPage; turn: Turn }) {
  return (
    <>
      {page.unreadable && <p class="warn">{page.unreadable}</p>}
      {page.total > page.size && <Pager page={page} turn={turn} />}
      <ol class="items" aria-label={`Items of ${page.node}`}>
        {page.rows.map((row) => (
          <Item key={row.position} row={row} toggle={() => turn(page.first, row.is_opened ? null : row.position)} />
        ))}
      </ol>
    </>
  );
}

/** The first page in a report, which has no server to ask for more. */
export function SavedItems({ page }: { page: ItemPage }) {
  const [opened, open] = useState<number | null>(null);
  const rows = page.rows.map((row) =>
    row.position === opened ? { ...row, is_opened: true } : { ...row, failure: null },
  );
  const more = page.total - rows.length;
  return (
    <>
      <h2>Items of {page.node}</h2>
      <Items page={{ ...page, rows, total: rows.length }} turn={(_, position) => open(position)} />
      {more > 0 && (
        <p class="dim">
          and {count(more)} more: see the dashboard, or run.items("{page.node}")
        </p>
      )}
    </>
  );
}

function Pager({ page: { first, size, total, rows }, turn }: { page: ItemPage; turn: Turn }) {
  const last = Math.floor((total - 1) / size) * size;
  const button = (label: string, sign: string, to: number) => (
    <button
      type="button"
      aria-label={label}
      title={label}
      disabled={to === first || to < 0 || to > last}
      onClick={() => turn(to, null)}
    >
      {sign}
    </button>
  );
  return (
    <div class="item-pager" role="group" aria-label="Pages of items">
      <span class="dim">
        {count(first + 1)} to {count(first + rows.length)} of {count(total)}
      </span>
      {button("First page", "«", 0)}
      {button("Previous page", "‹", first - size)}
      {button("Next page", "›", first + size)}
      {button("Last page", "»", last)}
    </div>
  );
}

function Item({ row, toggle }: { row: ItemData; toggle: () => void }) {
  return (
    <li class={row.state}>
      <button type="button" aria-expanded={row.is_opened} onClick={toggle}>
        <b>{row.key}</b>
        <span class="item">{row.item}</span>
        <span class="state">
          <span aria-hidden="true">{SIGNS[row.state]}</span> {row.state}
        </span>
        {row.result && <span class="outcome dim">{row.result}</span>}
        {row.error && !row.failure && <span class="outcome bad">{row.error}</span>}
      </button>
      {row.failure && <Failure {...row.failure} />}
    </li>
  );
}
