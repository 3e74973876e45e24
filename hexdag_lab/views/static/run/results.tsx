// The pane Results: each node with its state, parameters and metrics.

import type { Metric, NodeState } from "../node/data.d.ts";
import type { Go } from "../pages/actions.d.ts";
import { Link } from "../review/controls.tsx";
import { type Column, Table } from "../table/table.tsx";
import { short } from "../workbench/format.js";
import { STATE_SIGNS, STATE_WORDS } from "../workbench/parts.js";

type Row = [node: string, state: NodeState, seconds: number, ...values: (Metric | null)[]];
/** As `results` of views/model/run_panel.py makes it. */
export type ResultsData = { heads: string[]; metrics: number; rows: Row[]; more: number; stale: string[] };

const NUMBER = /^$|^nan$|^-?inf$|^-?[\d.,]+(e[-+]?\d+)?$/;

export function Results({ pane, chosen, go }: { pane: ResultsData; chosen: string | undefined; go: Go }) {
  const { heads, metrics, rows, more, stale } = pane;
  const name = ([node]: Row) => <Link act={() => go({ node })}>{node}</Link>;
  const state = ([node, found]: Row) => (
    <span class={found === "FAILED" || found === "BLOCKED" ? "bad" : ""}>
      {STATE_SIGNS[found]} {STATE_WORDS[found]} {stale.includes(node) && <span class="chip stale">stale</span>}
    </span>
  );
  const seconds = (row: Row) => short(row[2] || "");
  const columns = heads.map((head, k): Column<Row> => {
    const isNumber = k > 1 && rows.every((row) => typeof row[k] !== "string" || NUMBER.test(row[k]));
    return {
      head,
      kind: isNumber ? "number" : "line",
      cell: [name, state, seconds][k] ?? ((row) => short(row[k])),
      value: (row) => (row[k] === "" ? null : (row[k] ?? null)),
    };
  });
  columns.splice(3, 0, ...columns.splice(heads.length - metrics)); // the metrics stand before the parameters
  return (
    <>
      <Table label="Results" columns={columns} rows={rows} idOf={([node]) => node} selected={chosen} />
      {more > 0 && <p class="dim">and {short(more)} more; the search finds them</p>}
    </>
  );
}
