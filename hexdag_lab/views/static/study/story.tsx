// The search of a file as its owner follows it: who tries what, and how the best score moves. The board is in a fold.

import { useMemo, useState } from "preact/hooks";
import type { StudyCellData, StudyHead } from "../messages.d.ts";
import { Doubts, Figure, Link, Prose, Said } from "../review/controls.tsx";
import { useAction } from "../review/hooks.ts";
import { counted, whichIsBetter } from "../review/numbers.ts";
import { duration, now } from "../workbench/format.js";
import { useClock } from "../workbench/parts.js";
import { BestOverTime } from "./best_over_time.tsx";
import { Board, type BoardChannel, secondsLeft, useLedger, waitOf } from "./board.tsx";
import { entriesOf, type Entry } from "./ledger.ts";

type Props = { channel: BoardChannel; data: StudyCellData; hasReview: boolean };

const MAX_ROWS = 8; // besides the user's code, and the steps to the best
const REMARKS: Partial<Record<Entry["outcome"], [text: string, tone: string]>> = {
  best: ["best", "ok"],
  running: ["running …", "running"],
  stopped: ["cut short", "dim"],
  aside: ["set aside", "dim"],
  discarded: ["discarded", "dim"],
  failed: ["failed", "bad"],
};

export function Story({ channel, data, hasReview }: Props) {
  const { head, rows, error } = useLedger(channel, data.study);
  const entries = useMemo(() => entriesOf(rows, head?.best ?? ""), [rows, head?.best]);
  const [isBoardShown, showBoard] = useState(false);
  useClock(head?.status === "open");
  if (!head) return <p class="dim">{error}</p>;
  const elapsed = Math.max(0, (head.ended_at ?? now()) - (head.opened_at ?? now()));
  const details = (
    <>
      {!isBoardShown && (
        <div class="story">
          <Tried entries={entries} head={head} />
          <BestOverTime entries={entries} head={head} elapsed={elapsed} />
        </div>
      )}
      {!isBoardShown && <LatestNotes head={head} />}
      <p>
        <Link act={() => showBoard(!isBoardShown)}>
          {isBoardShown ? "Hide the details" : "All experiments in detail"}
        </Link>
      </p>
      {isBoardShown && (
        <div class="details">
          <Board channel={channel} study={data.study} />
        </div>
      )}
    </>
  );
  const withoutGain = data.without_gain.map((text) => (
    <p key={text} class="without-gain">
      <Prose text={text} />
    </p>
  ));
  if (hasReview) {
    const tried = entries.filter((entry) => !entry.same_as).length - 1; // without the user's code
    return (
      <>
        {withoutGain}
        <details class="search">
          <summary>What was tried ({counted(tried, "experiment")})</summary>
          {details}
        </details>
      </>
    );
  }
  return (
    <>
      <Progress channel={channel} head={head} left={secondsLeft(head)} />
      {withoutGain}
      <Doubts texts={[error, ...head.errors].filter(Boolean)} />
      {details}
    </>
  );
}

function Progress({ channel, head, left }: { channel: BoardChannel; head: StudyHead; left: number }) {
  const { said, busy, send } = useAction((action) => channel.acts(action));
  const hasBest = head.best !== "baseline";
  const review = () => send({ act: "propose_experiment", study: head.id, experiment: head.best });
  return (
    <>
      <div class="progress-row">
        <p role="status">{statusOf(head, left)}</p>
        {head.may_propose && hasBest && (
          <button type="button" disabled={busy} onClick={review}>
            {head.status === "open" ? "Review the best now" : "Review the best"}
          </button>
        )}
        {head.may_stop && (
          <button type="button" disabled={busy} onClick={() => send({ act: "stop_study", study: head.id })}>
            Stop
          </button>
        )}
      </div>
      {head.status === "open" && (
        <div class="time">
          <i style={{ width: `${100 * (1 - left / head.most_seconds)}%` }} />
        </div>
      )}
      <Said text={said} />
    </>
  );
}

function statusOf(head: StudyHead, left: number): string {
  switch (head.status) {
    case "waiting":
      return `The search starts once ${head.opening} is approved.`;
    case "refused":
      return `The search has not started: ${head.why}.`;
    case "open":
      if (head.idle) return `Waiting for experiments. ${head.idle}`;
      return `Searching for up to ${limitsOf(head)} · ${head.waits_for || `${duration(left)} left`}`;
    case "proposing":
      return `The search has ended. ${waitOf(head)} …`;
    case "interrupted":
      return "The search is interrupted.";
    case "ended":
      return `The search has ended: ${head.why}. ${head.best === "baseline" ? "No experiment beat your code." : ""}`;
  }
}

function limitsOf({ most_seconds: seconds, most_experiments: experiments }: StudyHead): string {
  return experiments ? `${duration(seconds)} or ${counted(experiments, "experiment")}` : duration(seconds);
}

/** The last note of each member. The details have them all. */
function LatestNotes({ head }: { head: StudyHead }) {
  const lanes = head.team?.lanes.filter(({ notes }) => notes.length > 0) ?? [];
  return (
    <>
      {lanes.map(({ name, notes }) => (
        <p key={name}>
          <span class="dim">{name} notes</span> <q>{notes.at(-1)}</q>
        </p>
      ))}
    </>
  );
}

function flagsOn(id: string, head: StudyHead): string[] {
  return (head.team?.lanes ?? []).flatMap(({ name, flags }) =>
    flags
      .filter((flag) => flag.experiment === id && !flag.is_overruled)
      .map(({ reason }) => `flagged by ${name}: ${reason}`),
  );
}

function Tried({ entries, head }: { entries: Entry[]; head: StudyHead }) {
  const isShown = ({ number, outcome }: Entry) =>
    number >= entries.length - MAX_ROWS || number === 0 || outcome === "kept" || outcome === "best";
  const shown = entries.filter(isShown);
  const hidden = entries.length - shown.length;
  return (
    <table class="tried">
      <thead>
        <tr>
          <th>Who</th>
          <th colSpan={2}>Experiment</th>
          <th colSpan={2} title={`Measured on parts of the training rows; ${whichIsBetter(head.direction)}`}>
            Validation score
          </th>
        </tr>
      </thead>
      <tbody>
        {shown.map((entry) => (
          <Row key={entry.id} entry={entry} flags={flagsOn(entry.id, head)} />
        ))}
      </tbody>
      {hidden > 0 && <caption class="dim">and {counted(hidden, "earlier experiment")}</caption>}
    </table>
  );
}

function Row({ entry, flags }: { entry: Entry; flags: string[] }) {
  const isBaseline = entry.number === 0;
  const [remark, tone] = REMARKS[entry.outcome] ?? [entry.same_as && "a repeat", "dim"];
  return (
    <tr class={entry.outcome === "best" ? "is-best" : ""}>
      <td class="dim">{isBaseline ? "you" : entry.by}</td>
      <td class="dim">{!isBaseline && entry.id}</td>
      <td>
        {isBaseline ? "Your code as it is" : entry.reason || "No reason given"}
        {entry.state === "running" && entry.workers && <span class="dim"> · on {entry.workers}</span>}
        {(entry.state === "failed" || entry.state === "stopped") && <div class="dim">{entry.error}</div>}
        {flags.map((text) => (
          <div key={text} class="warn">
            {text}
          </div>
        ))}
        {flags.length === 0 && entry.discarded && <div class="dim">{entry.discarded}</div>}
      </td>
      <td class="score">
        <Figure text={entry.figures?.score ?? ""} />
      </td>
      <td class={`remark-word ${tone}`}>{!isBaseline && remark}</td>
    </tr>
  );
}
