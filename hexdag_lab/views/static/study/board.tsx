// The board of a study: its limits, the best so far, the ledger, and the selected experiment.
// The server's side is views/session/board.py.

import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import type {
  BestFigures,
  BoardMessage,
  BoardRequest,
  ExperimentData,
  ExperimentRequest,
  StudyHead,
} from "../messages.d.ts";
import type { Acts, Go } from "../pages/actions.d.ts";
import { Badge, Doubts, Figure, Link, Said } from "../review/controls.tsx";
import { Findings } from "../review/findings.tsx";
import { Terms } from "../review/evidence.tsx";
import { Verdict } from "../review/verdict_card.tsx";
import { useAction } from "../review/hooks.ts";
import { counted, whichIsBetter } from "../review/numbers.ts";
import { ago, duration, now } from "../workbench/format.js";
import { INTERRUPTED } from "../workbench/interrupted.ts";
import { Twice, useClock } from "../workbench/parts.js";
import { Chart } from "./chart.tsx";
import { Control } from "./control.tsx";
import { Experiment, type Tab } from "./experiment.tsx";
import { Experiments } from "./experiments.tsx";
import { Extend } from "./extend.tsx";
import { EMPTY, entriesOf, type Entry, interrupted, type Ledger, received } from "./ledger.ts";
import { Team } from "./team.tsx";

/** The board's connection to its session. `listen` returns a function that ends the listening. */
export type BoardChannel = {
  say(message: BoardRequest | ExperimentRequest): void;
  listen(hear: (message: BoardMessage) => void): () => void;
  acts: Acts;
  /** Why Python no longer answers. */
  gone?: string;
};
type Props = {
  channel: BoardChannel;
  /** Its id, if the session has several. */
  study?: string;
  /** Opens other pages, if the host has them. */
  go?: Go;
  /** Opens the review of its proposal, if the host has no other pages. */
  review?: (() => void) | undefined;
  /** The experiment that the host selects; "" for the best. */
  shown?: string | undefined;
  /** Called when the user selects an experiment. */
  selects?: ((id: string) => void) | undefined;
  /** Called with each best experiment while none is chosen. */
  follows?: (id: string) => void;
};

const STATUS = {
  waiting: ["Waits for its vote", "warn"],
  refused: ["Not opened", ""],
  open: ["Running", "running"],
  proposing: ["Measuring the test score", "running"],
  interrupted: [INTERRUPTED, "warn"],
  ended: ["Ended", ""],
};

/** The time that the search still has, or had when it ended. */
export function secondsLeft(head: StudyHead): number {
  if (head.deadline === null) return head.most_seconds;
  return Math.min(head.most_seconds, Math.max(0, head.deadline - (head.ended_at ?? now())));
}

/** What the study does instead of searching, as the start of a sentence. */
export function waitOf({ waits_for: text }: StudyHead): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

export function useLedger(channel: BoardChannel, study: string | undefined): Ledger {
  const [ledger, setLedger] = useState(EMPTY);
  useLayoutEffect(() => {
    let known: Ledger | undefined;
    const ask = () => channel.say(study ? { t: "board", study } : { t: "board" });
    const end = channel.listen((message) => {
      if ((study && message.study !== study) || (!known && message.seq !== 0)) return;
      known = received(known ?? EMPTY, message);
      if (known) setLedger(known);
      else ask();
    });
    ask();
    return end;
  }, []);
  const isInterrupted = Boolean(channel.gone) || ledger.isOrphaned;
  return useMemo(() => (isInterrupted ? interrupted(ledger) : ledger), [ledger, isInterrupted]);
}

export function Board({ channel, study, go, review, shown, selects, follows }: Props) {
  const { head, rows, selected: details, control, error } = useLedger(channel, study);
  const entries = useMemo(() => entriesOf(rows, head?.best ?? ""), [rows, head?.best]);
  const [chosen, choose] = useState("");
  useEffect(() => choose(shown ?? ""), [shown]);
  const [tab, turn] = useState<Tab>("parent");
  const { said, busy, send } = useAction((action) => channel.acts(action));
  const selected = chosen || (head?.best ?? ""); // it follows the best until the user chooses
  useEffect(() => {
    if (head && !chosen && !shown) follows?.(head.best);
  }, [head?.best, chosen, shown]);
  const entry = entries.find(({ id }) => id === selected);
  useEffect(() => {
    if (entry)
      channel.say({
        t: "experiment",
        id: selected,
        against_baseline: tab === "baseline",
      });
  }, [entry?.id, tab === "baseline"]);
  if (!head) return <p class="hx-part board-note">{error || "Loading …"}</p>;
  const select = (id: string) => {
    choose(id);
    selects?.(id);
  };
  const propose = (experiment: string, label: string, kind: string) => {
    const act = () => send({ act: "propose_experiment", study: head.id, experiment });
    const again = head.status === "open" ? `End the study and propose ${experiment}?` : `Propose ${experiment}?`;
    return <Twice key={experiment} class={kind} label={label} again={again} act={act} disabled={busy} />;
  };
  const stop = () => send({ act: "stop_study", study: head.id });
  const mayPropose =
    head.may_propose && entry?.state === "succeeded" && entry.number > 0 && entry.id !== head.best && !entry.discarded;
  const isSimpler = head.simplest !== head.best;
  const intervene = (act: "stop_experiment" | "discard_experiment", label: string, again: string) => (
    <Twice
      key={act + selected}
      {...{ label, again }}
      act={() => send({ act, study: head.id, experiment: selected })}
      disabled={busy}
    />
  );
  const extend = (experiments: number, seconds: number, cost: number) =>
    send({ act: "extend_study", study: head.id, experiments, seconds, cost });
  const isUnconfirmed = head.verdict ? head.verdict !== "better" : head.control?.outcome === "changed";
  return (
    <div class={isUnconfirmed ? "hx-part board unconfirmed" : "hx-part board"}>
      <header>
        <Title head={head} go={go} />
        <div class="board-buttons">
          {head.may_stop && <Twice label="Stop" again="Stop without a proposal?" act={stop} disabled={busy} />}
          {head.may_propose && head.best !== "baseline" && propose(head.best, `Propose best (${head.best})`, "leading")}
          <Decision head={head} go={go ?? (head.proposal ? review : undefined)} />
        </div>
      </header>
      <Said text={said} />
      <Doubts
        texts={[
          error,
          head.idle && `Idle, because no agent can work. ${head.idle}`,
          ...(head.idle ? [] : head.errors),
        ].filter(Boolean)}
      />
      {entry ? (
        <>
          <Limits head={head} entries={entries} control={control} />
          {isSimpler && (
            <p class="dim">
              The simplest experiment within the noise of the best is{" "}
              <Link act={() => select(head.simplest)}>{head.simplest}</Link>.
            </p>
          )}
          {head.may_extend && (
            <Extend waiting={head.extension} hasCalls={Boolean(head.calls)} busy={busy} extend={extend} />
          )}
          {head.team && <Team team={head.team} {...{ head, entries, selected, busy, select, send }} />}
          <div class="board-columns">
            <div>
              <section class="panel">
                <div class="title-row">
                  <h3>Best so far</h3>
                  <span class="dim">{whichIsBetter(head.direction)}</span>
                  <span class="legend dim">
                    <i class="ok">●</i> kept <i>○</i> dropped <i class="bad">○</i> failed
                    {Boolean(head.control?.spread) && [<i class="spread" />, " spread"]}
                  </span>
                </div>
                <Chart head={head} entries={entries} selected={selected} select={select} />
              </section>
              <Experiments entries={entries} head={head} selected={selected} select={select} />
            </div>
            <Experiment
              {...{ entry, entries, tab, turn, select }}
              details={details?.id === selected ? details : undefined}
              head={head}
            >
              {mayPropose && propose(selected, `Propose ${selected}`, "")}
              {head.may_discard &&
                entry.state === "running" &&
                intervene("stop_experiment", `Cut ${selected} short`, `Stop ${selected}?`)}
              {head.may_discard &&
                entry.state === "succeeded" &&
                entry.number > 0 &&
                !entry.discarded &&
                intervene(
                  "discard_experiment",
                  `Discard ${selected}`,
                  `Discard ${selected} and all that builds on it?`,
                )}
            </Experiment>
          </div>
        </>
      ) : (
        <Terms of={head.terms} title="What its opening allows" />
      )}
    </div>
  );
}

function Title({ head, go }: { head: StudyHead; go: Go | undefined }) {
  const [word, tone] = STATUS[head.status];
  return (
    <div>
      <div class="title-row">
        <h2>{head.title}</h2>
        <Badge tone={tone}>{word}</Badge>
        {head.verdict && <Verdict of={head.verdict} prefix="Verdict: " />}
      </div>
      <p class="dim">
        A study of{" "}
        <Link act={go && (() => go({ page: "Run", run: head.run }))}>
          {head.file || `${head.run} v${head.version}`}
        </Link>
        {head.opened_at !== null && `, opened by ${head.opener} ${ago(head.opened_at)}`}.{" "}
        {head.status === "open" && "At a limit it ends, and proposes its best."}
        {head.status === "interrupted" && `No process works on it. To go on: ${howToGoOn(head)}.`}
        {head.why && `${head.status === "refused" ? "Not opened" : "Ended"}: ${head.why}.`}
        {head.waits_for && ` ${waitOf(head)} …`}
      </p>
    </div>
  );
}

const howToGoOn = ({ file, run }: StudyHead) =>
  file ? "run its cell or its command again" : `hexdag-lab attach ${run}`;

/** The proposal that the study waits for or has made. */
function Decision({ head, go }: { head: StudyHead; go: Go | undefined }) {
  const proposal = head.status === "waiting" ? head.opening : head.proposal;
  const isOpen = head.status === "waiting" || head.proposal_state === "OPEN";
  if (!proposal) return null;
  const text = `${proposal} is ${isOpen ? "open to votes" : head.proposal_state.toLowerCase()}`;
  if (!go) return <Badge tone={isOpen ? "warn" : ""}>{text}</Badge>;
  return (
    <button type="button" class={isOpen ? "leading" : ""} onClick={() => go({ page: "Review", proposal })}>
      {isOpen ? `Review ${proposal}` : text}
    </button>
  );
}

function Limits({
  head,
  entries,
  control,
}: {
  head: StudyHead;
  entries: Entry[];
  control: ExperimentData | undefined;
}) {
  useClock(head.status === "open");
  const tried = entries.filter((entry) => !entry.same_as).length - 1;
  const scored = entries.filter((entry) => entry.number > 0 && !entry.same_as && entry.score !== null).length;
  const running = entries.filter(({ state }) => state === "running").length;
  const seconds = head.most_seconds - secondsLeft(head);
  const warnings = head.terms.findings.filter(({ state }) => state !== "passed");
  const passed = head.terms.findings.filter(({ state }) => state === "passed");
  const remarks = passed.filter((finding) => !finding.is_routine);
  return (
    <div class="limits">
      <div class="gauges">
        <div>
          <p class="dim">
            {head.objective}
            {head.is_validation && " (validation)"} · {scored ? `best of ${scored.toLocaleString("en")}` : "your code"}
          </p>
          {head.figures && <Best of={head.figures} />}
        </div>
        <Gauge
          label="Experiments"
          share={tried / (head.most_experiments ?? Infinity)}
          used={tried.toLocaleString("en")}
        >
          {`${head.most_experiments ? `of ${head.most_experiments.toLocaleString("en")}` : "so far"}${running ? ` · ${running} running` : ""}`}
        </Gauge>
        <Gauge label="Time" share={seconds / head.most_seconds} used={duration(seconds)}>
          {`of ${duration(head.most_seconds)}`}
        </Gauge>
        {head.calls && (
          <Gauge label="Calls of models" share={head.calls.share} used={head.calls.money}>
            {`of ${head.calls.limit} · ${head.calls.count}`}
          </Gauge>
        )}
      </div>
      {head.control && <Control of={head.control} details={control} />}
      <Findings of={warnings} />
      <details>
        <summary>
          May change {head.may_change.join(", ")}
          {remarks.length > 0 && <span class="dim"> · {counted(remarks.length, "remark")}</span>}
        </summary>
        <Terms of={{ ...head.terms, findings: passed }} />
      </details>
    </div>
  );
}

const Best = ({ of }: { of: BestFigures }) => (
  <p>
    <strong>
      <Figure text={of.after} />
    </strong>{" "}
    <Figure text={of.spread} />{" "}
    {(of.share || of.before !== of.after) && (
      <span class="dim">
        from <Figure text={of.before} />
      </span>
    )}{" "}
    {of.before !== of.after && (
      <b>
        <Figure text={of.share} tone={of.is_clear ? "ok" : "dim"} />
      </b>
    )}
  </p>
);

const Gauge = ({ label, used, share, children }: { label: string; used: string; share: number; children: string }) => (
  <div>
    <p class="dim">{label}</p>
    <p>
      <b>{used}</b> <span class="dim">{children}</span>
    </p>
    <div class="gauge">
      <i style={{ width: `${100 * Math.min(1, share)}%` }} />
    </div>
  </div>
);
