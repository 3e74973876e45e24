// The ledger as a table that sorts and filters. Only the rows in sight are drawn.

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { Choice } from "../review/controls.tsx";
import { useSize } from "../review/hooks.ts";
import { score, signed, toneOf } from "../review/numbers.ts";
import { duration } from "../workbench/format.js";
import { type Entry, type Outcome, sorted } from "./ledger.ts";
import { OutcomeMark, OUTCOMES } from "./outcome.tsx";

type Filter = Exclude<Outcome, "best"> | "all";
type Props = { entries: Entry[]; direction: "min" | "max"; selected: string; select: (id: string) => void };

const SPARE = 8; // rows that are drawn above and below those in sight
const FILTERS: Exclude<Filter, "all">[] = ["kept", "dropped", "failed", "running"];
const COLUMNS: [keyof Entry, string][] = [
  ["number", "Id"],
  ["outcome", "Outcome"],
  ["reason", "Idea"],
  ["by", "By"],
  ["score", "Score"],
  ["change", "Change"],
  ["seconds", "Time"],
];

const passes = (filter: Filter) => (entry: Entry) =>
  entry.number > 0 && (filter === "all" || filter === (entry.outcome === "best" ? "kept" : entry.outcome));

export function Table({ entries, direction, selected, select }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const height = useSize(box)?.height ?? 0;
  const [top, setTop] = useState(0);
  const [filter, setFilter] = useState<Filter>("all");
  const [order, setOrder] = useState<{ column: keyof Entry; descending: boolean }>({
    column: "number",
    descending: true,
  });
  const rows = useMemo(
    () => sorted(entries.filter(passes(filter)), order.column, order.descending),
    [entries, filter, order],
  );
  const filters = useMemo(() => filtersOf(entries, filter), [entries, filter]);
  const rowHeight = matchMedia("(pointer: coarse), (max-width: 700px)").matches ? 45 : 29;
  const first = Math.max(0, Math.min(Math.floor(top / rowHeight), rows.length - 1) - SPARE);
  const shown = rows.slice(first, first + Math.ceil(height / rowHeight) + 2 * SPARE);
  const at = rows.findIndex(({ id }) => id === selected);
  useEffect(() => {
    const element = box.current;
    if (!element || at < 0) return;
    const lowest = (at + 2) * rowHeight - element.clientHeight; // the head takes a row
    element.scrollTop = Math.min(at * rowHeight, Math.max(element.scrollTop, lowest));
  }, [selected]);
  const sort = (column: keyof Entry) => {
    const bestFirst = (column === "score" || column === "change") && direction === "max";
    setOrder({ column, descending: order.column === column ? !order.descending : bestFirst });
    box.current?.scrollTo({ top: 0 });
  };
  const move = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step) return;
    event.preventDefault();
    box.current?.focus(); // the row with the focus may soon be out of sight, and gone
    const next = rows[at + step];
    if (next) select(next.id);
  };
  return (
    <section class="panel ledger">
      <div class="title-row">
        <h3>Experiments</h3>
        <Choice label="Show experiments" options={filters} value={filter} pick={setFilter} />
      </div>
      <div
        class="ledger-rows"
        ref={box}
        tabIndex={0}
        role="group"
        aria-label="Experiments; the arrow keys select one"
        onScroll={(event) => setTop(event.currentTarget.scrollTop)}
        onKeyDown={move}
      >
        <table aria-rowcount={rows.length + 1} style={{ "--row": `${rowHeight}px` }}>
          <thead>
            <tr aria-rowindex={1}>
              {COLUMNS.map(([column, title]) => {
                const way = order.column !== column ? "none" : order.descending ? "descending" : "ascending";
                return (
                  <th scope="col" class={`of-${column}`} aria-sort={way}>
                    <button type="button" onClick={() => sort(column)}>
                      {title}
                    </button>
                  </th>
                );
              })}
            </tr>
          </thead>
          <tbody>
            <tr aria-hidden="true" style={{ height: first * rowHeight }} />
            {shown.map((entry, k) => (
              <tr
                key={entry.id}
                aria-rowindex={first + k + 2}
                aria-current={entry.id === selected}
                onClick={() => select(entry.id)}
              >
                <Cells of={entry} direction={direction} />
              </tr>
            ))}
            <tr aria-hidden="true" style={{ height: (rows.length - first - shown.length) * rowHeight }} />
          </tbody>
        </table>
        {rows.length === 0 && <p class="dim">{entries.length > 1 ? "None of this kind." : "No experiment yet."}</p>}
      </div>
    </section>
  );
}

function filtersOf(entries: Entry[], chosen: Filter): [Filter, string][] {
  const counts = FILTERS.map((filter) => ({ filter, count: entries.filter(passes(filter)).length }));
  return [
    ["all", `All ${entries.length - 1}`],
    ...counts
      .filter(({ filter, count }) => count > 0 || filter === chosen)
      .map(({ filter, count }): [Filter, string] => [filter, `${OUTCOMES[filter].word} ${count}`]),
  ];
}

const Cells = ({ of, direction }: { of: Entry; direction: "min" | "max" }) => (
  <>
    <td class="of-number">
      <button type="button">{of.id}</button>
    </td>
    <td class="of-outcome">
      <OutcomeMark of={of.outcome} />
    </td>
    <td class="of-reason" title={of.error || of.reason}>
      {of.error && <span class="bad">{of.error} · </span>}
      {of.reason}
    </td>
    <td class="of-by dim">{of.by}</td>
    <td class="of-score">{of.score !== null && score(of.score)}</td>
    <td class={`of-change ${toneOf(of.change ?? 0, direction) === "ok" ? "ok" : "dim"}`}>
      {of.change !== null && signed(of.change, of.score ?? 0)}
    </td>
    <td class="of-seconds dim">{of.state !== "running" && duration(of.seconds)}</td>
  </>
);
