// The table of all screens. Browsers may hide a table from screen readers once its rows are blocks, so the roles are
// written out.

import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { useSize } from "../review/hooks.ts";
import { type Sortable, sorted } from "./order.ts";

export type Column<Row> = {
  head: string;
  cell: (row: Row) => ComponentChildren;
  /** Stands below the head. */
  note?: ComponentChildren;
  /** The class of its cells: "number" aligns them to the right, and "line" keeps them on one line. */
  kind?: string;
  /** The value to sort by. Without it, the head is no button. */
  value?: (row: Row) => Sortable;
  /** Whether the first click on the head puts the largest value first. */
  descending?: boolean;
};
type Order = { column: number; descending: boolean };
type Props<Row> = {
  label: string;
  columns: Column<Row>[];
  rows: readonly Row[];
  caption?: ComponentChildren;
  /** Further classes: "sheet" has a frame, "stacks" makes blocks of rows on a phone, "headless" hides the heads. */
  look?: string;
  /** The number of columns that name a row. */
  names?: number;
  order?: Order;
  idOf?: (row: Row) => string;
  /** The id of the row that is marked. */
  selected?: string | undefined;
  /** Called when the user selects a row, with a click or the arrow keys. */
  select?: (id: string) => void;
  /** If all rows have this height in pixels, only those in sight are drawn. */
  rowHeight?: number;
};

const SPARE = 8; // rows that are drawn above and below those in sight

export function Table<Row>(props: Props<Row>) {
  const { label, columns, caption, look = "", names = 1, idOf, selected, select, rowHeight } = props;
  const box = useRef<HTMLDivElement>(null);
  const height = useSize(box)?.height ?? 0;
  const [top, setTop] = useState(0);
  const [order, setOrder] = useState(props.order);
  const rows = useMemo(() => {
    const value = order && columns[order.column]?.value;
    return value ? sorted(props.rows, value, order.descending) : props.rows;
  }, [props.rows, order]);
  const first = rowHeight ? Math.max(0, Math.min(Math.floor(top / rowHeight), rows.length - 1) - SPARE) : 0;
  const shown = rowHeight ? rows.slice(first, first + Math.ceil(height / rowHeight) + 2 * SPARE) : rows;
  const at = idOf ? rows.findIndex((row) => idOf(row) === selected) : -1;
  useEffect(() => {
    const element = box.current;
    if (!element || !rowHeight || at < 0) return;
    const lowest = (at + 2) * rowHeight - element.clientHeight; // the head takes a row
    element.scrollTop = Math.min(at * rowHeight, Math.max(element.scrollTop, lowest));
  }, [selected]);
  const sort = (column: number) => {
    const descending = order?.column === column ? !order.descending : Boolean(columns[column]?.descending);
    setOrder({ column, descending });
    box.current?.scrollTo({ top: 0 });
  };
  const move = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step || !select || !idOf) return;
    event.preventDefault();
    box.current?.focus(); // the row with the focus may soon be out of sight, and gone
    const next = rows[at + step];
    if (next) select(idOf(next));
  };
  const gap = (count: number) => rowHeight && <tr aria-hidden="true" style={{ height: `${count * rowHeight}px` }} />;
  return (
    <div
      class={`hx-table ${look}${rowHeight ? " even" : ""}${select ? " selects" : ""}`}
      ref={box}
      tabIndex={0}
      role="group"
      aria-label={select ? `${label}; the arrow keys select one` : undefined}
      style={rowHeight ? { "--row": `${rowHeight}px` } : undefined}
      onScroll={rowHeight ? (event) => setTop(event.currentTarget.scrollTop) : undefined}
      onKeyDown={move}
    >
      <table role="table" aria-label={label} aria-rowcount={rows.length + 1}>
        {caption && <caption>{caption}</caption>}
        <thead role="rowgroup">
          <tr role="row" aria-rowindex={1}>
            {columns.map((column, k) => (
              <Head of={column} order={order?.column === k ? order : undefined} sort={() => sort(k)} />
            ))}
          </tr>
        </thead>
        <tbody role="rowgroup">
          {gap(first)}
          {shown.map((row, k) => (
            <tr
              key={idOf?.(row)}
              role="row"
              aria-rowindex={first + k + 2}
              aria-current={first + k === at || undefined}
              onClick={select && idOf && (() => select(idOf(row)))}
            >
              {columns.map((column, place) => (
                <Cell of={column} row={row} isName={place < names} />
              ))}
            </tr>
          ))}
          {gap(rows.length - first - shown.length)}
        </tbody>
      </table>
    </div>
  );
}

function Head<Row>({ of, order, sort }: { of: Column<Row>; order: Order | undefined; sort: () => void }) {
  if (!of.head && !of.note) return <td role="cell" />;
  const way = order ? (order.descending ? "descending" : "ascending") : "none";
  return (
    <th role="columnheader" scope="col" class={of.kind} aria-sort={of.value && way}>
      {of.value ? (
        <button type="button" onClick={sort}>
          {of.head}
        </button>
      ) : (
        of.head
      )}
      {of.note && <small>{of.note}</small>}
    </th>
  );
}

function Cell<Row>({ of: { head, kind, cell }, row, isName }: { of: Column<Row>; row: Row; isName: boolean }) {
  const content = cell(row);
  return isName ? (
    <th role="rowheader" scope="row" class={kind}>
      {content}
    </th>
  ) : (
    <td role="cell" class={kind} data-head={head}>
      {content === "" ? null : content}
    </td>
  );
}

type Pair = [name: ComponentChildren, value: ComponentChildren];

/** Names with their values. */
export function Pairs({ label, rows, kind, titled }: { label: string; rows: Pair[]; kind?: string; titled?: boolean }) {
  const columns: Column<Pair>[] = [
    { head: "name", cell: ([name]) => name },
    { head: "value", cell: ([, value]) => value, kind },
  ];
  return rows.length ? <Table {...{ label, columns, rows }} caption={titled && label} look="headless" /> : null;
}
