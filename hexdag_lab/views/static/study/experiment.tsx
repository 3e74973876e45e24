// The selected experiment. Its words and outputs come from unapproved code, so they are only ever text or an image.

import type { ComponentChildren } from "preact";
import type { ExperimentData, OutputData } from "../messages.d.ts";
import { Choice, Link } from "../review/controls.tsx";
import { Diff } from "../review/diff.tsx";
import { score, signed, toneOf } from "../review/numbers.ts";
import { duration } from "../workbench/format.js";
import type { Entry } from "./ledger.ts";
import { OutcomeMark } from "./outcome.tsx";

export type Tab = "parent" | "baseline" | "output";
type Props = {
  entry: Entry;
  entries: Entry[];
  /** Undefined while they are on their way. */
  details: ExperimentData | undefined;
  direction: "min" | "max";
  tab: Tab;
  turn: (tab: Tab) => void;
  select: (id: string) => void;
  children: ComponentChildren;
};

const MOST_LINKED = 8;

export function Experiment({ entry, entries, details, direction, tab, turn, select, children }: Props) {
  const link = (id: string) => <Link act={() => select(id)}>{id}</Link>;
  const next = entries.filter(({ parent }) => parent === entry.id);
  const tabs: [Tab, string][] = [["parent", `Diff against ${entry.parent}`]];
  if (entry.parent !== "baseline") tabs.push(["baseline", "Against baseline"]);
  tabs.push(["output", "Output"]);
  const reason = details?.reason ?? entry.reason;
  return (
    <section class="panel experiment" aria-label={`Experiment ${entry.id}`}>
      <div class="title-row">
        <h3>{entry.number ? `Experiment ${entry.id}` : "Baseline"}</h3>
        <OutcomeMark of={entry.outcome} pill />
        {children}
      </div>
      <p class="dim">
        {entry.parent ? [`By ${entry.by}, built on `, link(entry.parent), ". "] : "The run as the study found it. "}
        {next.length > 0 && [
          "Led to ",
          next.slice(0, MOST_LINKED).map(({ id }, k) => [k > 0 && ", ", link(id)]),
          next.length > MOST_LINKED ? ` and ${next.length - MOST_LINKED} more.` : ".",
        ]}
      </p>
      {reason && <blockquote tabIndex={0}>{reason}</blockquote>}
      <Figures entry={entry} entries={entries} direction={direction} />
      {details?.error && (
        <div class="went-wrong">
          <b class="bad">{details.error}</b>
          {details.traceback && (
            <details>
              <summary>Traceback</summary>
              <pre tabIndex={0}>{details.traceback}</pre>
            </details>
          )}
        </div>
      )}
      {entry.parent && (
        <>
          <Choice
            label="Show of this experiment"
            options={tabs}
            value={tabs.some(([name]) => name === tab) ? tab : "parent"}
            pick={turn}
          />
          {details ? (
            <Details of={details} tab={tab} running={entry.state === "running"} />
          ) : (
            <p class="dim">Loading …</p>
          )}
        </>
      )}
    </section>
  );
}

function Figures({ entry, entries, direction }: Pick<Props, "entry" | "entries" | "direction">) {
  const own = entry.score;
  const scores = entries.slice(1).flatMap((other) => other.score ?? []);
  const better = own === null ? 0 : scores.filter((other) => toneOf(other - own, direction) === "ok").length;
  const figures = [
    own !== null && ["Score", score(own), ""],
    entry.change !== null && [
      `Against ${entry.parent}`,
      signed(entry.change, own ?? 0),
      toneOf(entry.change, direction),
    ],
    own !== null && entry.number > 0 && ["Rank", `${better + 1} of ${scores.length}`, ""],
    entry.parent !== "" && entry.state !== "running" && ["Time", duration(entry.seconds), ""],
  ].filter((figure) => figure !== false);
  return (
    <dl class="figures">
      {figures.map(([label, text, tone]) => (
        <div>
          <dt class="dim">{label}</dt>
          <dd class={tone}>{text}</dd>
        </div>
      ))}
    </dl>
  );
}

function Details({ of, tab, running }: { of: ExperimentData; tab: Tab; running: boolean }) {
  if (tab !== "output") {
    return of.diff.source?.length || of.diff.unseen.length ? (
      <Diff of={of.diff} />
    ) : (
      <p class="dim">Its code and parameters are those of {of.against}.</p>
    );
  }
  if (!of.outputs.length)
    return <p class="dim">{running ? "Its output comes when it ends." : "It printed nothing."}</p>;
  return (
    <div class="outputs">
      {of.outputs.map((output, k) => [
        output.node !== of.outputs[k - 1]?.node && <p class="dim">{output.node}</p>,
        <Output of={output} />,
      ])}
    </div>
  );
}

const Output = ({ of }: { of: OutputData }) =>
  of.image ? (
    <img src={of.image} alt={of.text} />
  ) : (
    <pre class={of.stream === "stderr" ? "warn" : ""} tabIndex={0}>
      {of.text}
    </pre>
  );
