// The items of a map, one page at a time. The server orders them, failed ones first.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Failure } from "../workbench/parts.js";
import type { ItemData, ItemPage, MapProgress } from "./data.d.ts";
import { count, Pager } from "./pager.tsx";
import { useRevealed } from "./reveal.ts";

/** Asks for the page that starts at `first`, with the item at position `opened`. */
type Turn = (first: number, opened: number | null) => void;

const SIGNS = { waiting: "○", asking: "◔", running: "▶", done: "✓", rescued: "↩", failed: "✕" };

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

/** The `children` stand in the opened item, above its traceback. */
export function Items({ page, turn, children }: { page: ItemPage; turn: Turn; children?: ComponentChildren }) {
  return (
    <>
      {page.unreadable && <p class="warn">{page.unreadable}</p>}
      <Pager page={page} of="items" turn={(first) => turn(first, null)} />
      <ol class="items" aria-label={`Items of ${page.node}`}>
        {page.rows.map((row) => (
          <Item key={row.position} row={row} toggle={() => turn(page.first, row.is_opened ? null : row.position)}>
            {row.is_opened && children}
          </Item>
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

function Item({ row, toggle, children }: { row: ItemData; toggle: () => void; children: ComponentChildren }) {
  const revealed = useRevealed(Boolean(children));
  return (
    <li class={row.state} ref={revealed}>
      <button type="button" aria-expanded={row.is_opened} onClick={toggle}>
        <b>{row.key}</b>
        <span class="item">{row.item}</span>
        <span class="state">
          <span aria-hidden="true">{SIGNS[row.state]}</span> {row.state}
        </span>
        {row.result && <span class="outcome dim">{row.result}</span>}
        {row.error && (!row.failure || children) && <span class="outcome bad">{row.error}</span>}
      </button>
      {children}
      {row.failure && <Failure {...row.failure} />}
    </li>
  );
}
