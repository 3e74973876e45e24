// The line above a run: what it is, how far it has come, and the buttons that steer it.

import { Ellipsis, Maximize2, Minimize2 } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Acts } from "../pages/actions.d.ts";
import { download } from "../workbench/download.ts";
import { duration, now } from "../workbench/format.js";
import { Chip, Twice, useClock } from "../workbench/parts.js";
import { type Nav, Subject } from "../workbench/subject.tsx";
import type { RunBench, RunHead, Viewer } from "./data.d.ts";

type Props = {
  run: RunHead;
  me: Viewer;
  bench: RunBench;
  nav?: Nav | undefined;
  /** The tabs of the page. A widget without any has no menu either. */
  children?: ComponentChildren;
  /** Shows the graph, and opens its search. */
  find?: (text: string) => void;
  showHealth?: () => void;
  /** A review in the cell. While it is open, its link back replaces the run's figures, so that it has more room. */
  review?: { back: ComponentChildren; isOpen: boolean };
};

export const mayChange = (run: RunHead, me: Viewer) =>
  Boolean(me.name) && !run.is_observer && !run.past && !run.finished;

export function Header(props: Props) {
  const { run, nav, me, bench, children, find = (text) => bench.find(text), showHealth, review } = props;
  const [said, say] = useState("");
  useClock(Boolean(run.queue));
  const isSending = useRef(false);
  // The second half of a double click would repeat the action, or meet the button that has taken its place.
  const once = (act: () => Promise<void>) => async (event?: MouseEvent) => {
    if (isSending.current || (event?.detail ?? 0) > 1) return;
    isSending.current = true;
    await act().finally(() => (isSending.current = false));
  };
  const send = (action: Parameters<Acts>[0]) => once(async () => say(await bench.acts(action)));
  const may = mayChange(run, me);
  const maySteer = may && run.may_steer && !run.resting;
  const hasTools = Boolean(children) && !run.queue;
  const cancel = send({ act: "steer", verb: "cancel" });
  const isGoalUnmet = run.status === "SUCCEEDED" && run.goal_check?.tone === "bad";
  const tone = run.word.endsWith(" for you") || isGoalUnmet ? "needs" : run.status.toLowerCase();
  const facts = !review?.isOpen && (
    <span class="facts">{factsOf(run, hasTools).map((fact, k) => [k > 0 && " · ", fact])}</span>
  );
  // A goal needs most of a row, and tasks bring more tabs and buttons, so the tabs and the figures get a second one.
  const hasTwoRows = hasTools && (Boolean(run.goal) || run.has_tasks);
  const mayRetry = may && run.resting && run.failed > 0;
  const repairs = may ? run.failed_answers : [];
  const isRetryInMenu = hasTools && repairs.length === run.failed;
  const retry = (
    <button type="button" onClick={send({ act: "retry" })}>
      Retry failed nodes
    </button>
  );
  // A widget without tools must not give away more of the run than its app shows.
  const saveReport = hasTools && <SaveReport run={run.run} bench={bench} say={say} />;
  async function askForRepairs() {
    const refusals = await Promise.all(repairs.map((note) => bench.acts({ act: "send_note", ...note })));
    say(refusals.filter(Boolean).join("; "));
  }
  return (
    <header class={`top ${run.goal ? "has-goal" : ""} ${hasTwoRows ? "two-rows" : ""}`}>
      <div class="about">
        {run.goal && (
          <h2 class="run-goal" dir="auto" title={run.goal}>
            {run.goal}
          </h2>
        )}
        <Subject run={run.run} nav={nav} go={(change) => bench.go(change)} />
        <span class="dim">
          {run.queue && "queue · "}v{run.version}
        </span>
        <Chip tone={tone} text={run.past ? "Earlier" : run.word} />
        {run.queue?.worse && <Chip tone="failed" text={run.queue.worse} onClick={showHealth} />}
        {run.chips.map(({ text, tone, search }) => (
          <Chip key={text} tone={tone} text={text} title="Find them" onClick={() => find(search)} />
        ))}
        {review?.back}
        {!hasTwoRows && facts}
      </div>
      <div class="acts">
        {!hasTwoRows && children}
        {maySteer && (
          <button type="button" onClick={send({ act: "steer", verb: run.paused ? "resume" : "pause" })}>
            {run.paused ? "Resume" : "Pause"}
          </button>
        )}
        {maySteer && run.queue && (
          <Twice label="End the queue" again="End the queue and all its open cases?" act={cancel} />
        )}
        {repairs.length > 0 && (
          <button
            type="button"
            class="primary"
            title={repairs.map(({ node, text }) => `Sends ${node} the note: ${text}`).join("\n")}
            onClick={once(askForRepairs)}
          >
            {repairs.length === 1 ? "Ask for a repair" : `Ask for ${repairs.length} repairs`}
          </button>
        )}
        {mayRetry && !isRetryInMenu && retry}
        {may && run.stale > 0 && (
          <button type="button" onClick={send({ act: "stale" })}>
            Run stale again
          </button>
        )}
        {run.resting && saveReport}
        {hasTools && <FillWindow box={bench.box} />}
        {hasTools && (
          <Menu>
            {mayRetry && isRetryInMenu && retry}
            {!run.resting && saveReport}
            <button type="button" onClick={() => bench.svg?.()}>
              Download as SVG
            </button>
            {maySteer && <Twice label="Cancel" again="Cancel the run?" act={cancel} />}
          </Menu>
        )}
      </div>
      {hasTwoRows && (
        <div class="views">
          {children}
          {facts}
        </div>
      )}
      {said && (
        <p role="status" class="run-trouble bad">
          {said}
        </p>
      )}
      {run.goal_check && (
        <p class="run-check">
          <span class="dim">The goal is</span> <span class={run.goal_check.tone}>{run.goal_check.text}</span>
        </p>
      )}
      {run.dry_run && <p class="dry-run">{run.dry_run}</p>}
      {run.queue?.warnings.map((text) => (
        <p key={text} class="warn queue-warning">
          {text}
        </p>
      ))}
      {run.troubles.map((text) => (
        <p key={text} class="run-trouble bad">
          {text}
        </p>
      ))}
    </header>
  );
}

/** `hasTeam`: the line below says already what the agents do. */
function factsOf(run: RunHead, hasTeam: boolean): ComponentChildren[] {
  const { queue, best } = run;
  const isToday = queue && (run.past || now() < queue.day_ends_at); // midnight brings no event
  const today = queue && (isToday ? queue.today : "0 cases");
  const polledAt = !run.past && queue?.polled_at;
  const done = (run.nodes > 0 || !run.goal) && `${run.done} of ${run.nodes} done`;
  const facts = [
    ...(hasTeam ? [] : run.thinking.slice(0, 2)),
    ...(queue ? [queue.counts] : [done, run.running > 0 && `${run.running} running`]),
    best && [`best ${best.metric === "value" ? "" : best.metric} `, <b>{best.text}</b>],
    run.spent,
    today && <span title="Since midnight UTC">{`${run.past ? "that day" : "today"}: ${today}`}</span>,
    run.left && run.left > 0 && `about ${duration(run.left)} left`,
    run.starting && "workers are starting",
    run.lost,
    polledAt && `polled ${duration(Math.max(1, now() - polledAt))} ago`,
  ];
  return facts.filter(Boolean);
}

function SaveReport({ run, bench, say }: { run: string; bench: RunBench; say: (error: string) => void }) {
  const [isBusy, setBusy] = useState(false);
  async function save() {
    if (isBusy) return;
    setBusy(true);
    const answer = await bench.acts({ t: "report" });
    setBusy(false);
    if (typeof answer === "string") return say(answer);
    say("");
    download(new Blob([answer.remark], { type: "text/html" }), `${run}-report.html`);
  }
  // It is not `disabled` meanwhile, because it would lose the keyboard's focus.
  return (
    <button type="button" aria-busy={isBusy} onClick={() => void save()}>
      Save report
    </button>
  );
}

const Tool = ({ label, act, icon }: { label: string; act: () => void; icon: ComponentChildren }) => (
  <button type="button" class="tool" aria-label={label} title={label} onClick={act}>
    {icon}
  </button>
);

/** A popover leaves JupyterLab's panels, which hold `position: fixed` inside. */
function FillWindow({ box }: { box: HTMLElement }) {
  const [fills, setFills] = useState(false);
  useEffect(() => {
    if (!fills) return undefined;
    const host = (box.getRootNode() as ShadowRoot).host as HTMLElement;
    const leave = (event: KeyboardEvent) => event.key === "Escape" && !event.defaultPrevented && setFills(false);
    host.style.minHeight = `${host.offsetHeight}px`; // so that the notebook behind it stays where it is
    box.popover = "manual";
    box.showPopover();
    box.addEventListener("keydown", leave);
    return () => {
      box.removeEventListener("keydown", leave);
      box.popover = null;
      host.style.minHeight = "";
    };
  }, [fills]);
  const icon = fills ? <Minimize2 size={16} /> : <Maximize2 size={16} />;
  return <Tool label={fills ? "Leave the full window" : "Fill the window"} act={() => setFills(!fills)} icon={icon} />;
}

function Menu({ children }: { children: ComponentChildren }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <div
      class="menu"
      onKeyDown={(event) => event.key === "Escape" && setOpen(false)}
      onFocusOut={({ currentTarget, relatedTarget }) => currentTarget.contains(relatedTarget as Node) || setOpen(false)}
    >
      <button type="button" class="tool" aria-label="More" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <Ellipsis size={16} />
      </button>
      {/* Safari gives a clicked button no focus, so the menu would close before the click. */}
      {isOpen && <div onMouseDown={(event) => event.preventDefault()}>{children}</div>}
    </div>
  );
}
