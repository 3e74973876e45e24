// The progress of a map, and its first items in a report, which has no server to ask for more.

import { StateSign } from "../items/states.tsx";
import { type Column, Table } from "../table/table.tsx";
import { Failure } from "../workbench/parts.js";
import type { ItemData, ItemPage, MapProgress, SavedCasePage } from "./data.d.ts";
import { count } from "./pager.tsx";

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

const COLUMNS: Column<ItemData>[] = [
  { head: "#", cell: ({ state, key }) => [<StateSign state={state} />, key] },
  { head: "item", cell: ({ item }) => item },
  { head: "result", cell: (row) => <Outcome {...row} /> },
];

function Outcome({ result, failure }: ItemData) {
  if (!failure) return <>{result}</>;
  return (
    <>
      {result}
      <details>
        <summary class="bad">{failure.error.split("\n")[0]}</summary>
        <Failure {...failure} />
      </details>
    </>
  );
}

const CASE_COLUMNS: Column<SavedCasePage["rows"][number]>[] = [
  { head: "case", cell: ({ key }) => key },
  { head: "stage", cell: ({ state, stage }) => <span data-case={state}>{stage}</span> },
  { head: "value", cell: ({ item }) => item },
  { head: "last result", cell: (row) => <Outcome {...row} /> },
  { head: "rating and tests", cell: ({ review }) => review.map((line) => <div>{line}</div>) },
];

export function SavedCases({ total, rows }: SavedCasePage) {
  const more = total - rows.length;
  if (total === 0) return null;
  const columns = rows.some(({ review }) => review.length) ? CASE_COLUMNS : CASE_COLUMNS.slice(0, -1);
  return (
    <>
      <h2>Cases</h2>
      <Table label="Cases" columns={columns} rows={rows} look="stacks saved-items" />
      {more > 0 && <p class="dim">and {count(more)} older: see the dashboard, or hexdag-lab cases</p>}
    </>
  );
}

export function SavedItems({ page: { node, total, rows, unreadable } }: { page: ItemPage }) {
  const more = total - rows.length;
  return (
    <>
      <h2>Items of {node}</h2>
      {unreadable && <p class="warn">{unreadable}</p>}
      <Table label={`Items of ${node}`} columns={COLUMNS} rows={rows} look="stacks saved-items" />
      {more > 0 && (
        <p class="dim">
          and {count(more)} more: see the dashboard, or run.items("{node}")
        </p>
      )}
    </>
  );
}
