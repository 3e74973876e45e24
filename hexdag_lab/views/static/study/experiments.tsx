// The ledger as a table that sorts and filters.

import { useMemo, useRef, useState } from "preact/hooks";
import type { StudyHead } from "../messages.d.ts";
import { Choice, Figure } from "../review/controls.tsx";
import { useSize } from "../review/hooks.ts";
import { score, toneOf } from "../review/numbers.ts";
import { type Column, Table } from "../table/table.tsx";
import type { Entry, Outcome } from "./ledger.ts";
import { OutcomeMark, OUTCOMES } from "./outcome.tsx";

type Filter = Exclude<Outcome, "best"> | "all";
type Props = {
  entries: Entry[];
  head: StudyHead;
  selected: string;
  select: (id: string) => void;
};

const FILTERS: Exclude<Filter, "all">[] = ["kept", "dropped", "aside", "discarded", "stopped", "failed", "running"];

const WITHOUT_METRICS = 530; // pixels that the other columns need
const METRIC_WIDTH = 76;
const MOST_METRICS = 4;

const passes = (filter: Filter) => (entry: Entry) =>
  entry.number > 0 && (filter === "all" || filter === (entry.outcome === "best" ? "kept" : entry.outcome));

export function Experiments({ entries, head, selected, select }: Props) {
  const box = useRef<HTMLElement>(null);
  const width = useSize(box)?.width ?? 0; // the height of the rows depends on it, too
  const [filter, setFilter] = useState<Filter>("all");
  const rows = useMemo(() => entries.filter(passes(filter)), [entries, filter]);
  const filters = useMemo(() => filtersOf(entries, filter), [entries, filter]);
  const scoreHead = `${head.is_validation ? "Validation" : "Score"} ${head.figures?.spread ?? ""}`.trim();
  const widths = useMemo(() => widthsOf(entries, scoreHead), [entries, scoreHead]);
  const metrics = metricsOf(entries, head.best, width);
  const hasOneAuthor = entries.every(({ number, by }) => number === 0 || by === entries[1]?.by);
  const columns = columnsOf(head.direction, scoreHead, metrics).filter(
    (column) => !(column.head === "By" && hasOneAuthor && metrics.length > 0),
  );
  return (
    <section class="panel ledger" ref={box} style={widths}>
      <div class="title-row">
        <h3>Experiments</h3>
        <Choice label="Show experiments" options={filters} value={filter} pick={setFilter} />
      </div>
      <Table
        {...{ rows, selected, select }}
        label="Experiments"
        columns={columns}
        order={{ column: 0, descending: true }}
        idOf={({ id }) => id}
        rowHeight={matchMedia("(pointer: coarse), (max-width: 700px)").matches ? 45 : 29}
      />
      {rows.length === 0 && <p class="dim">{entries.length > 1 ? "None of this kind." : "No experiment yet."}</p>}
    </section>
  );
}

function filtersOf(entries: Entry[], chosen: Filter): [Filter, string][] {
  const counts = FILTERS.map((filter) => ({
    filter,
    count: entries.filter(passes(filter)).length,
  }));
  return [
    ["all", `All ${entries.length - 1}`],
    ...counts
      .filter(({ filter, count }) => count > 0 || filter === chosen)
      .map(({ filter, count }): [Filter, string] => [filter, `${OUTCOMES[filter].word} ${count}`]),
  ];
}

const scoreText = (entry: Entry) => entry.figures?.score ?? (entry.score === null ? "" : score(entry.score));

/** The widths of the columns of scores and changes, so that no number is cut off. */
function widthsOf(entries: Entry[], scoreHead: string) {
  const longest = (textOf: (entry: Entry) => string, least: number) =>
    `${entries.slice(1).reduce((most, entry) => Math.max(most, textOf(entry).length), least)}ch`;
  return {
    "--score": longest(scoreText, scoreHead.length + 1),
    "--change": longest(({ figures }) => (figures ? `${figures.change} ${figures.noise}` : ""), 8),
    "--metric": longest(
      ({ figures }) => figures?.metrics.reduce((a, { text }) => (text.length > a.length ? text : a), "") ?? "",
      7,
    ),
  };
}

/** The names of the other numbers that there is room for. The selected experiment shows the rest. */
function metricsOf(entries: Entry[], best: string, width: number): string[] {
  const room = Math.min(MOST_METRICS, Math.max(0, Math.floor((width - WITHOUT_METRICS) / METRIC_WIDTH)));
  const metrics = entries.find(({ id }) => id === best)?.figures?.metrics ?? [];
  return metrics.slice(0, room).map(({ name }) => name);
}

function metricColumn(name: string): Column<Entry> {
  const metricOf = (entry: Entry) => entry.figures?.metrics.find((metric) => metric.name === name);
  return {
    head: name,
    kind: "of-metric number",
    value: (entry) => metricOf(entry)?.value ?? null,
    cell: (entry) => {
      const metric = metricOf(entry);
      if (!metric?.is_much_worse) return <Figure text={metric?.text ?? ""} tone="dim" />;
      return (
        <b title="Much worse than with your code">
          <Figure text={metric.text} tone="bad" />
        </b>
      );
    },
  };
}

function columnsOf(direction: "min" | "max", scoreHead: string, metrics: string[]): Column<Entry>[] {
  const column = (
    field: Exclude<keyof Entry, "figures" | "workers" | "is_set_aside">,
    head: string,
    cell: Column<Entry>["cell"],
  ): Column<Entry> => ({
    head,
    cell,
    kind: `of-${field}${["score", "change", "seconds"].includes(field) ? " number" : ""}`,
    value: (entry) => entry[field],
    descending: (field === "score" || field === "change") && direction === "max", // the best comes first
  });
  return [
    column("number", "Id", ({ id }) => <button type="button">{id}</button>),
    column("outcome", "Outcome", ({ outcome }) => <OutcomeMark of={outcome} />),
    column("reason", "Idea", ({ error, reason, state, workers, same_as: original }) => (
      <span title={error || reason}>
        {original && <span class="dim">same as {original} · </span>}
        {state === "running" && workers && <span class="dim">on {workers} · </span>}
        {state === "failed" && <span class="bad">{error} · </span>}
        {reason}
      </span>
    )),
    column("by", "By", ({ by }) => <span class="dim">{by}</span>),
    column("score", scoreHead, (entry) => <Figure text={scoreText(entry)} />),
    column("change", "Change", ({ change, figures }) => {
      if (!figures) return null;
      const isGain = figures.is_clear && toneOf(change ?? 0, direction) === "ok";
      return (
        <>
          <Figure text={figures.change} tone={isGain ? "ok" : "dim"} /> <Figure text={figures.noise} tone="dim" />
        </>
      );
    }),
    ...metrics.map(metricColumn),
    column("seconds", "Time", ({ figures }) => <Figure text={figures?.time ?? ""} tone="dim" />),
  ];
}
