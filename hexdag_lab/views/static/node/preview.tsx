// A node's result, as its worker has pictured it: numbers, tables, pictures, charts and texts.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Link } from "../review/controls.tsx";
import { type Column, Pairs, Table } from "../table/table.tsx";
import { Markdown } from "../text/markdown.tsx";
import { short } from "../workbench/format.js";
import { Empty } from "../workbench/parts.js";
import { Chart, Curve } from "./charts.tsx";
import type { FrameData, Metric, Peers, Pictured, Shown, Value } from "./data.d.ts";

type Props = { shown: Shown; peers?: Peers | null; children?: ComponentChildren };

const NUMERIC = /^(u?int|float|double|decimal)(?!erval)/i;
const SUFFIXES: Record<number, string> = { 1: "st", 2: "nd", 3: "rd" };

const ordinal = (n: number) => `${n}${SUFFIXES[n % 100 > 10 && n % 100 < 14 ? 0 : n % 10] ?? "th"}`;

export function Preview({ shown, peers, children }: Props) {
  const isNumber = shown.kind === "number";
  const numbers = Object.entries(shown.metrics ?? {}).filter(([name]) => !(isNumber && name === "value"));
  const first = numbers.find(([name]) => name === peers?.metric) ?? (isNumber ? undefined : numbers[0]);
  // A part that is a metric stands only in their table, with all its digits.
  const parts = shown.kind === "parts" ? shown.data.parts : [];
  const listed = parts.filter(
    ({ kind, name }) => numbers.length > 1 && kind === "number" && name in (shown.metrics ?? {}),
  );
  const textOf = (name: string, value: Metric) => listed.find((part) => part.name === name)?.text ?? short(value);
  const rest =
    shown.kind === "parts"
      ? { ...shown, data: { ...shown.data, parts: parts.filter((part) => !listed.includes(part)) } }
      : shown;
  return (
    <div class="preview">
      {isNumber && <p class="figure">{short(shown.data)}</p>}
      {first && (
        <p class="figure">
          {short(first[1])}{" "}
          <small>
            {first[0]}
            {peers && ` · ${ordinal(peers.rank)} of ${peers.of}`}
          </small>
        </p>
      )}
      {children}
      {Object.entries(shown.curves ?? {}).map(([name, points]) => (
        <Curve key={name} name={name} points={points} />
      ))}
      {numbers.length > 1 && (
        <Pairs label="Metrics" kind="number" rows={numbers.map(([name, value]) => [name, textOf(name, value)])} />
      )}
      <Picture of={rest} />
    </div>
  );
}

function Picture({ of }: { of: Pictured }) {
  switch (of.kind) {
    case "table":
      return <Frame text={of.text} data={of.data} />;
    case "parts":
      return (
        <>
          {of.data.parts.map((part) => (
            <div class="part">
              <b>{part.name}</b>
              <Picture of={part.kind === "number" ? { kind: "text", text: part.text } : part} />
            </div>
          ))}
          {of.data.more > 0 && <p class="dim">and {short(of.data.more)} more</p>}
        </>
      );
    case "image":
      return <img alt={of.text} src={`data:${of.data.type};base64,${of.data.base64}`} />;
    case "chart":
      return <Chart text={of.text} chart={of.data} />;
    case "markdown":
      return <Prose text={of.text} />;
    case "text":
      return <Text text={of.text} />;
    default: {
      const isRepeated = of.kind === "number" && of.text === short(of.data); // the figure above says it all
      return of.text && !isRepeated ? <Empty>{of.text}</Empty> : null;
    }
  }
}

function Prose({ text }: { text: string }) {
  const [isPlain, setPlain] = useState(false);
  return (
    <div class="prose">
      {isPlain ? <Text text={text} /> : <Markdown text={text} />}
      <Link act={() => setPlain(!isPlain)}>{isPlain ? "Show as Markdown" : "Show as plain text"}</Link>
    </div>
  );
}

export const Text = ({ text }: { text: string }) => (
  <pre class="value" tabIndex={0}>
    {text}
  </pre>
);

/** Integers are shown in full, since they may be years or ids; other numbers with six decimals, as in pandas. */
function cellText(cell: Value | undefined): string {
  if (typeof cell === "number") return String(Number(Math.abs(cell) >= 0.1 ? cell.toFixed(6) : cell.toPrecision(6)));
  if (typeof cell === "boolean") return cell ? "True" : "False";
  return cell === null ? "None" : (cell ?? "");
}

function Frame({ text, data: { index, columns, rows } }: { text: string; data: FrameData }) {
  const labels = (index?.names ?? []).map((name, level): Column<number> => ({
    head: name ?? "",
    cell: (k) => cellText(index?.rows[k]?.[level]),
  }));
  const isRecords = columns.every(({ type }) => !type);
  const kindOf = (place: number) => {
    if (!isRecords) return NUMERIC.test((columns[place] ?? columns[0])?.type ?? "") ? "number" : "line";
    return rows.every((row) => !row[place] || typeof row[place] === "number") ? "number" : undefined;
  };
  // An array has one description for all its columns.
  const values = Array.from({ length: Math.max(columns.length, rows[0]?.length ?? 0) }, (_, place): Column<number> => {
    const column = columns[place];
    const range = column?.min === undefined ? undefined : `${column.min} to ${column.max}`;
    return {
      head: String(column?.name ?? ""),
      note: column?.type && (
        <span title={range}>
          {column.type}
          {column.missing ? <small>{short(column.missing)} missing</small> : null}
        </span>
      ),
      kind: kindOf(place),
      cell: (k) => cellText(rows[k]?.[place]),
    };
  });
  return (
    <>
      <p class="dim">{text}</p>
      <Table
        look={isRecords ? "records" : ""}
        label={text}
        columns={[...labels, ...values]}
        rows={[...rows.keys()]}
        names={labels.length}
      />
    </>
  );
}
