// A table whose cells are ready, as views/model/tables.py makes them.

import type { VNode } from "preact";
import type { TableCell } from "../messages.d.ts";
import { Table } from "./table.tsx";

type Cell = string | TableCell | VNode;
type Props = { label: string; heads: string[]; rows: Cell[][]; numbers?: string[] };

const FEW_COLUMNS = 5; // so many fit on a phone

function content(cell: Cell = "") {
  if (typeof cell === "string" || !("text" in cell)) return cell;
  const { text, tone, note, details } = cell;
  return [
    details ? (
      <details>
        <summary class={tone}>{text}</summary>
        {details.map((line) => (
          <div class={line.tone}>{line.text}</div>
        ))}
      </details>
    ) : (
      <span class={tone}>{text}</span>
    ),
    note && <div class={`note ${note.tone}`}>{note.text}</div>,
  ];
}

/** The first cell of a row names it. A sheet without rows is not drawn. */
export function Sheet({ label, heads, rows, numbers = [] }: Props) {
  const columns = heads.map((head, k) => ({
    head,
    kind: numbers.includes(head) ? "number" : undefined,
    cell: (row: Cell[]) => content(row[k]),
  }));
  return rows.length ? (
    <Table {...{ label, columns, rows }} look={heads.length > FEW_COLUMNS ? "sheet stacks" : "sheet"} />
  ) : null;
}
