// The ledger as a table that sorts and filters.

import { useMemo, useRef, useState } from "preact/hooks";
import { Choice } from "../review/controls.tsx";
import { useSize } from "../review/hooks.ts";
import { score, signed, toneOf } from "../review/numbers.ts";
import { type Column, Table } from "../table/table.tsx";
import { duration } from "../workbench/format.js";
import type { Entry, Outcome } from "./ledger.ts";
import { OutcomeMark, OUTCOMES } from "./outcome.tsx";

type Filter = Exclude<Outcome, "best"> | "all";
type Props = { entries: Entry[]; direction: "min" | "max"; selected: string; select: (id: string) => void };

const FILTERS: Exclude<Filter, "all">[] = ["kept", "dropped", "failed", "running"];

const passes = (filter: Filter) => (entry: Entry) =>
  entry.number > 0 && (filter === "all" || filter === (entry.outcome === "best" ? "kept" : entry.outcome));

export function Experiments({ entries, direction, selected, select }: Props) {
  const box = useRef<HTMLElement>(null);
  useSize(box); // the height of the rows depends on the width of the window
  const [filter, setFilter] = useState<Filter>("all");
  const rows = useMemo(() => entries.filter(passes(filter)), [entries, filter]);
  const filters = useMemo(() => filtersOf(entries, filter), [entries, filter]);
  return (
    <section class="panel ledger" ref={box}>
      <div class="title-row">
        <h3>Experiments</h3>
        <Choice label="Show experiments" options={filters} value={filter} pick={setFilter} />
      </div>
      <Table
        {...{ rows, selected, select }}
        label="Experiments"
        columns={columnsOf(direction)}
        order={{ column: 0, descending: true }}
        idOf={({ id }) => id}
        rowHeight={matchMedia("(pointer: coarse), (max-width: 700px)").matches ? 45 : 29}
      />
      {rows.length === 0 && <p class="dim">{entries.length > 1 ? "None of this kind." : "No experiment yet."}</p>}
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

function columnsOf(direction: "min" | "max"): Column<Entry>[] {
  const column = (field: keyof Entry, head: string, cell: Column<Entry>["cell"]): Column<Entry> => ({
    head,
    cell,
    kind: `of-${field}${["score", "change", "seconds"].includes(field) ? " number" : ""}`,
    value: (entry) => entry[field],
    descending: (field === "score" || field === "change") && direction === "max", // the best comes first
  });
  return [
    column("number", "Id", ({ id }) => <button type="button">{id}</button>),
    column("outcome", "Outcome", ({ outcome }) => <OutcomeMark of={outcome} />),
    column("reason", "Idea", ({ error, reason }) => (
      <span title={error || reason}>
        {error && <span class="bad">{error} · </span>}
        {reason}
      </span>
    )),
    column("by", "By", ({ by }) => <span class="dim">{by}</span>),
    column("score", "Score", (entry) => entry.score !== null && score(entry.score)),
    column("change", "Change", ({ change, score: after }) => (
      <span class={toneOf(change ?? 0, direction) === "ok" ? "ok" : "dim"}>
        {change !== null && signed(change, after ?? 0)}
      </span>
    )),
    column("seconds", "Time", ({ state, seconds }) => (
      <span class="dim">{state !== "running" && duration(seconds)}</span>
    )),
  ];
}
