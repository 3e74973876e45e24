// One page of a map's items. TanStack Table keeps the columns and their order of sorting; the server sorts the rows.

import { type Column, constructTable, functionalUpdate, type Table } from "@tanstack/table-core";
import { columnVisibilityFeature, rowSortingFeature, tableFeatures } from "@tanstack/table-core";
import { storeReactivityBindings } from "@tanstack/table-core/store-reactivity-bindings";
import { useEffect, useRef } from "preact/hooks";
import type { ItemColumn, ItemQuery, ItemTablePage, ItemTableRow } from "../messages.d.ts";
import { count } from "../node/pager.tsx";
import { duration, now } from "../workbench/format.js";
import { useClock } from "../workbench/parts.js";
import { Change } from "./fields.tsx";
import { STATES, StateSign } from "./states.tsx";

const features = tableFeatures({
  coreReactivityFeature: storeReactivityBindings(),
  columnVisibilityFeature,
  rowSortingFeature,
});

type ItemTable = Table<typeof features, ItemTableRow>;
export type Ask = (change: Partial<ItemQuery>) => void;
export type GridProps = { page: ItemTablePage; query: ItemQuery; ask: Ask; table: ItemTable };

const MIN_CHARACTERS = 12; // of a long text that stay in sight, however many columns there are

export const nounOf = (page: ItemTablePage) => (page.is_queue ? "case" : "item");

export function tableOf(page: ItemTablePage, query: ItemQuery, ask: Ask): ItemTable {
  const sorting = query.sort ? [{ id: query.sort, desc: Boolean(query.descending) }] : [];
  const sent = Object.fromEntries(page.columns.map(({ id, is_shown }) => [id, is_shown]));
  return constructTable({
    features,
    data: page.rows,
    columns: [
      { accessorKey: "key", enableHiding: false, sortDescFirst: false },
      ...page.columns.map(({ id, part }) => ({
        id,
        accessorFn: (row: ItemTableRow) => row.cells[id],
        sortDescFirst: part === "steps" || part === "review",
      })),
    ],
    manualSorting: true,
    onSortingChange(update) {
      const [order] = functionalUpdate(update, sorting);
      ask({ sort: order?.id ?? "", descending: order?.desc ?? false, first: 0 });
    },
    onColumnVisibilityChange: (update) => ask({ columns: functionalUpdate(update, query.columns ?? {}) }),
    state: { sorting, columnVisibility: { ...sent, ...query.columns } },
  });
}

const placeOf = ({ first, query: { search, only, tool, sort, descending } }: ItemTablePage) =>
  [first, search, only, tool, sort, descending ? "down" : ""].join("\n");

/** Returns a function that opens the next row or the one before, also on another page. */
export function useStep({ page, query, ask }: GridProps) {
  const turnedBy = useRef(0); // the step that has turned the page
  useEffect(() => {
    if (turnedBy.current) ask({ opened: page.rows.at(turnedBy.current > 0 ? 0 : -1)?.position ?? null });
    turnedBy.current = 0;
  }, [placeOf(page)]);
  return (step: number) => {
    const at = page.rows.findIndex((row) => row.position === query.opened);
    const next = page.rows[at < 0 ? 0 : at + step];
    const first = page.first + step * page.size;
    if (next) {
      ask({ opened: next.position });
    } else if (first >= 0 && first < page.total) {
      turnedBy.current = step;
      ask({ first });
    }
  };
}

export function Grid({ page, query, ask, table, stepBy }: GridProps & { stepBy: (step: number) => void }) {
  const box = useRef<HTMLDivElement>(null);
  useClock(Boolean(page.is_queue));
  const columns = page.columns.filter(({ id }) => table.getColumn(id)?.getIsVisible());
  useEffect(() => {
    box.current?.scrollTo({ top: 0 });
  }, [placeOf(page)]);
  useEffect(() => revealOpened(box.current), [query.opened]);

  const move = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step) return;
    event.preventDefault();
    stepBy(step);
  };
  const isEmptyQueue = page.is_queue && Object.keys(page.states).length === 0;
  const isAmbiguous = (head: string) => columns.filter((other) => other.head === head).length > 1;
  return (
    <div
      class="hx-table selects item-grid"
      ref={box}
      tabIndex={0}
      role="group"
      aria-label="The arrow keys open an item"
      onKeyDown={move}
    >
      <table aria-label={page.is_queue ? `Cases of ${page.run}` : `Items of ${query.node}`}>
        <thead>
          <tr>
            <Head column={table.getColumn("key")} text={page.is_queue ? "case" : "#"} kind="key" />
            {columns.map(({ id, head, is_number, empty }) => (
              <Head
                column={table.getColumn(id)}
                text={isAmbiguous(head) ? id : head}
                empty={empty ?? 0}
                kind={is_number ? "number" : ""}
              />
            ))}
          </tr>
        </thead>
        <tbody>
          {page.rows.map((row) => (
            <tr
              key={row.position}
              aria-current={row.position === query.opened || undefined}
              onClick={() => ask({ opened: row.position })}
            >
              <Cells row={row} columns={columns} />
            </tr>
          ))}
        </tbody>
      </table>
      {page.total === 0 && (
        <p class="empty">{isEmptyQueue ? "No case has arrived yet." : `No ${nounOf(page)} matches.`}</p>
      )}
    </div>
  );
}

/** Not `scrollIntoView`, which would move the user's notebook too. */
function revealOpened(box: HTMLElement | null) {
  const row = box?.querySelector<HTMLElement>("[aria-current]");
  if (!box || !row) return;
  const highest = row.offsetTop - (box.querySelector("thead")?.offsetHeight ?? 0);
  const lowest = row.offsetTop + row.offsetHeight - box.clientHeight;
  box.scrollTop = Math.min(highest, Math.max(box.scrollTop, lowest));
}

type HeadProps = {
  column: Column<typeof features, ItemTableRow> | undefined;
  text: string;
  kind: string;
  empty?: number;
};

function Head({ column, text, kind, empty = 0 }: HeadProps) {
  const way = column?.getIsSorted();
  return (
    <th scope="col" class={kind} aria-sort={way ? (`${way}ending` as const) : "none"}>
      <button type="button" title={`Sort by ${column?.id}`} onClick={() => column?.toggleSorting()}>
        {text}
      </button>
      {empty > 0 && <small> {count(empty)} empty</small>}
    </th>
  );
}

function Cells({ row, columns }: { row: ItemTableRow; columns: ItemColumn[] }) {
  const of = (part: ItemColumn["part"]) => columns.filter((column) => column.part === part);
  const texts = { ...row.cells };
  if (row.added_at) texts.age = duration(Math.max(1, now() - row.added_at));
  const cell = ({ id, is_number, part }: ItemColumn) => (
    <td class={is_number ? "number" : ""} data-old={part === "result" ? row.old_version : null}>
      <Clipped text={texts[id] ?? ""} before={row.before[id]} isWhole={is_number} />
    </td>
  );
  const results = of("result");
  const hasResult = row.state === "done" || row.state === "rescued" || (row.old_version !== null && !row.error);
  return (
    <>
      <th scope="row" class="key" title={row.key}>
        <StateSign state={row.state} /> {row.key}
      </th>
      {of("change").map(({ id }) => (
        <td class={id === "refused" ? "warn" : ""} data-case={id === "stage" ? row.state : null}>
          {row.cells[id]}
        </td>
      ))}
      {of("item").map(cell)}
      {hasResult || results.length === 0 ? (
        results.map(cell)
      ) : (
        <td colSpan={results.length} class={row.error ? "bad" : "dim"} data-old={row.old_version}>
          <Clipped text={row.error || (STATES[row.state]?.word.toLowerCase() ?? "")} />
        </td>
      )}
      {of("steps").map(cell)}
      {of("review").map(({ id }) => (
        <td data-mark={id === "note" ? null : texts[id]?.[0]}>
          <Clipped text={texts[id] ?? ""} />
        </td>
      ))}
    </>
  );
}

function Clipped({ text, before, isWhole }: { text: string; before?: string | undefined; isWhole?: boolean }) {
  if (isWhole && before === undefined) return <>{text}</>;
  const width = (part = "") => part.length && Math.min(part.length + 1, MIN_CHARACTERS);
  const title = before === undefined ? text : `${before} → ${text}`;
  return (
    <div class="clipped" title={title} style={{ minWidth: `${width(text) + width(before)}ch` }}>
      <Change text={text} before={before} />
    </div>
  );
}
