// A check or a study in a notebook's cell. A file goes from its report to its experiments to their review by itself.
// The server's side is judge/views/session/study_cell.py.

import type { ComponentChildren } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import { EditButtons } from "../file/edit_buttons.tsx";
import { HistoryFold, Restored } from "../file/history.tsx";
import type { PlanData, RestoredData, ReviewData, ShownParts, StudyCellData } from "../messages.d.ts";
import { Link, Prose, Said } from "../review/controls.tsx";
import { DecidingButton } from "../review/deciding_button.tsx";
import { Findings } from "../review/findings.tsx";
import { Host } from "../review/host.ts";
import { Review } from "../review/review.tsx";
import { Board } from "./board.tsx";
import type { CellBench } from "./cell_bench.d.ts";
import {
  Answer,
  AskToCompare,
  hasFixForFailure,
  UserCells,
  ModelErrors,
  ReportFindings,
  ReportFolds,
} from "./report.tsx";
import { Story } from "./story.tsx";
import { NewText, type Update, UpdateOutcome, useUpdate } from "./update.tsx";

type Props = { bench: CellBench; parts: ShownParts };
type StudyProps = Props & { data: StudyCellData };
type Start = (ask: "search" | "search_again" | "add_features" | "check_again" | "compare") => Promise<void>;
type PhaseProps = StudyProps & { update: Update; start: Start };
type ReviewProps = Omit<PhaseProps, "parts" | "start"> & { review: ReviewData; alternative?: ComponentChildren };

const MIN_TOP = 100; // pixels; the menus and toolbars of the host are above that
const NO_CHANGE = {
  proposal: "",
  is_applied: false,
  edits: [],
  modules: [],
  are_files_written: false,
  prose: [],
  pull_notes: [],
};

export function StudyCell({ bench, parts }: Props) {
  const data = parts.study_cell;
  if (!data) return null;
  return (
    <div class="hx-part study-cell" inert={Boolean(bench.gone)}>
      {data.file ? <OfFile {...{ bench, parts, data }} /> : <OfGraph {...{ bench, parts, data }} />}
    </div>
  );
}

function OfGraph({ bench, parts, data }: StudyProps) {
  const [isReviewing, setReviewing] = useState(false);
  if (!isReviewing || !parts.review) return <Board channel={bench} review={() => setReviewing(true)} />;
  return (
    <>
      <p class="under-review">
        <Link act={() => setReviewing(false)}>← The experiments of {data.study}</Link>
      </p>
      <Review data={parts.review} acts={bench.acts.bind(bench)} go={bench.go.bind(bench)} pages={["Review"]} />
    </>
  );
}

function OfFile({ bench, parts, data }: StudyProps) {
  const update = useUpdate(bench, data);
  const [said, say] = useState("");
  const start: Start = async (ask) => {
    say("");
    await update.notebook()?.save(); // Python reads the file
    say(await bench.acts({ t: "cell", ask }));
  };
  const fixData = { ...data, ...(data.fix ?? NO_CHANGE), is_earlier: false };
  const fixUpdate = useUpdate(bench, fixData, (ask) => {
    if (ask === "pull" && !data.is_check && !data.study) void start("search_again");
    // A search on the fixed code is of no use once the fix is undone.
    if (ask === "undo" && data.step) void bench.acts({ t: "cell", ask: "stop" });
    if (ask === "undo" && data.study && !data.is_over) void bench.acts({ act: "stop_study", study: data.study });
  });
  const reveal = data.is_here ? update.notebook()?.revealFinding : undefined;
  const addFeatures = data.study && data.may_start ? () => start("add_features") : undefined;
  return (
    <Host.Provider value={{ reveal, addFeatures }}>
      {data.study ? (
        <OfStudy {...{ bench, parts, data, update, start, say }}>
          {data.fix && <ApprovedFix update={fixUpdate} data={fixData} />}
        </OfStudy>
      ) : (
        <BeforeStudy {...{ bench, parts, start }} data={fixData} update={fixUpdate} />
      )}
      <Said text={said} />
    </Host.Provider>
  );
}

/** The report, its fix, and the way on. `data` and `update` are those of the fix. */
function BeforeStudy({ bench, parts, data, update, start }: PhaseProps) {
  const { report, fix, step } = data;
  const review = fix?.is_of_report && parts.review?.card?.id === fix.proposal && parts.review;
  useFixInSight(bench.box, review ? fix.proposal : "");
  const isFixed = Boolean(fix?.is_of_report && fix.is_applied && !update.hasOldCode);
  const hasOtherCode = !fix?.is_of_report && hasLaterVersion(parts, report);
  const isRestored = !step && hasOtherCode;
  const isOutdated = isFixed || isRestored;
  const mayFix = !step && !isRestored && !(fix?.is_of_report && fix.is_applied);
  const proposeFix = (findings: number[], unconfined: boolean) =>
    bench.acts({ t: "cell", ask: "fix", findings, unconfined });
  const [restored, setRestored] = useState<RestoredData>();
  useEffect(() => setRestored(undefined), [report?.version]);
  const wentBack = hasOtherCode ? restored : undefined; // by the card's own button, so the card has done its job
  const hasStaleOutputs = report?.findings.some((finding) => finding.fix.startsWith("Restart the kernel"));
  const runAll = isRestored || hasStaleOutputs ? update.notebook()?.restartAndRunAll : undefined;
  const shownReport = wentBack ? null : report;
  return (
    <>
      {wentBack && <Restored of={wentBack} />}
      {report && !wentBack && (
        <div class={isOutdated ? "report is-outdated" : "report"}>
          {isFixed && <p>Before the fix:</p>}
          {isRestored && <p>Your code has changed since this report:</p>}
          <Answer of={report} />
          <ReportFindings of={report} fix={mayFix ? proposeFix : undefined} />
          {data.is_check && !step && !isOutdated && <AskToCompare of={report.edit} compare={() => start("compare")} />}
        </div>
      )}
      <FirstAnswer text={data.first_answer} />
      <Findings of={data.findings} isBrief />
      {review && <CellReview {...{ bench, data, update, review }} />}
      {review ? <NewText update={update} data={data} /> : fix && <ApprovedFix update={update} data={data} />}
      {step && <Starting step={step} stop={data.is_check ? undefined : () => bench.acts({ t: "cell", ask: "stop" })} />}
      {!review && (step || !report) && <UserCells of={data.waves} />}
      <div class="folds">
        {shownReport && <ReportFolds of={shownReport} waves={step ? undefined : data.waves} />}
        {shownReport && <ModelErrors html={data.errors_html} />}
        {!step && <HistoryFold of={parts.file_history} bench={bench} />}
        {!step && <NextSteps {...{ bench, parts, data, start, isOutdated, runAll }} onRestored={setRestored} />}
      </div>
      {!step && !isOutdated && <WhyNoSearch of={data} />}
    </>
  );
}

type NextProps = StudyProps & {
  start: Start;
  isOutdated: boolean;
  runAll: (() => unknown) | undefined;
  onRestored: (restored: RestoredData) => void;
};

/** The card has one main button: to run or check again, to fix, to go back, or else to search. */
function NextSteps({ bench, parts, data, start, isOutdated, runAll, onRestored }: NextProps) {
  const { report } = data;
  const edit = isOutdated ? null : report?.edit;
  const mustCheck = data.is_check && (isOutdated || !report);
  const mustFix = Boolean(report && !isOutdated && hasFixForFailure(report));
  const mustDecide = Boolean(edit?.accept);
  const maySearch = data.may_search && (isOutdated || !report?.refusal) && !(data.is_check && mustDecide);
  const isSearchMain = !runAll && !mustCheck && !mustFix && !mustDecide && !(data.is_in_doubt && !isOutdated);
  const button = (label: string, ask: Parameters<Start>[0], isMain: boolean) => (
    <button type="button" class={isMain ? "leading" : ""} onClick={() => start(ask)}>
      {label}
    </button>
  );
  return (
    <div class="next">
      {edit && (
        <EditButtons
          of={edit}
          history={parts.file_history}
          isMain={mustDecide && !mustFix}
          {...{ bench, onRestored }}
        />
      )}
      {maySearch && button(searchLabel(data, isOutdated), "search", isSearchMain)}
      {mustCheck && button("Check again", "check_again", !runAll)}
      {runAll && (
        <button type="button" class={mustFix || mustDecide ? "" : "leading"} onClick={runAll}>
          Restart and run all
        </button>
      )}
    </div>
  );
}

function FirstAnswer({ text }: { text?: string }) {
  return text ? (
    <p class="first-answer">
      <b>{text}</b>
    </p>
  ) : null;
}

/** The card of a fix opens below the findings. When it closes, the cell shrinks, and may leave the window. */
function useFixInSight(view: HTMLElement, proposal: string) {
  useEffect(() => {
    if (!proposal || !isInSight(view)) return undefined;
    view.querySelector(".review")?.scrollIntoView({ block: "nearest" });
    const reviewHeight = view.querySelector(".review")?.clientHeight ?? 0;
    return () => {
      const { top, bottom } = view.getBoundingClientRect();
      if (top < MIN_TOP && bottom > -reviewHeight) view.scrollIntoView({ block: "center" });
    };
  }, [proposal]);
}

function isInSight(view: HTMLElement): boolean {
  const { top, bottom } = view.getBoundingClientRect();
  return bottom > 0 && top < innerHeight;
}

/** As after a Restore in the fold below the report. */
function hasLaterVersion({ file_history: history }: ShownParts, report: StudyCellData["report"]): boolean {
  const latest = history?.versions.at(-1)?.number ?? 0;
  return latest > (report?.version ?? Infinity);
}

function WhyNoSearch({ of: { report, is_check: isCheck, is_in_doubt: isInDoubt } }: { of: StudyCellData }) {
  const doubt = isInDoubt && "The agents wait, because a search is wasted if the score is untrue or already perfect.";
  const text = doubt || (isCheck && report?.refusal && `Agents cannot improve it: ${report.refusal}`);
  return text ? <p class="dim why-no-search">{text}</p> : null;
}

const searchLabel = (data: StudyCellData, isOutdated: boolean) =>
  data.is_in_doubt && !isOutdated ? "Search anyway" : "Let agents improve it";

function OfStudy(props: PhaseProps & { say: (text: string) => void; children: ComponentChildren }) {
  const { bench, parts, data, update, start, say, children } = props;
  const review = data.proposal && data.is_over && parts.review?.card?.evidence?.study === data.study && parts.review;
  const reviewSimpler = async () => {
    const { proposal, study, simpler: experiment } = data;
    const seen = parts.review?.card?.seen ?? "";
    const reason = `${experiment} is simpler`;
    const error = await update.acts({ act: "vote", proposal, choice: "reject", reason, seen, renew: false });
    say(error || (await bench.acts({ act: "propose_experiment", study, experiment })));
  };
  const alternative = data.simpler && (
    <p>
      <DecidingButton about={`${data.proposal} ${data.simpler}`} class="link" onClick={reviewSimpler}>
        Reject this, and review the simpler experiment {data.simpler}
      </DecidingButton>
    </p>
  );
  return (
    <>
      <LaterEdit {...{ bench, parts, data }} />
      {!review && <PlanLine plan={data.plan} />}
      <Findings of={data.findings} isBrief />
      {!review && <ModelErrors html={data.errors_html} />}
      {!review && children}
      {review && <CellReview {...{ bench, data, update, review, alternative }} />}
      <NewText update={update} data={data} />
      <Story key={data.study} channel={bench} data={data} hasReview={Boolean(review)} />
      <div class="folds">
        <HistoryFold of={parts.file_history} bench={bench} />
        {data.is_over && data.may_search && (
          <div class="next">
            <button type="button" onClick={() => start("search_again")}>
              Search again
            </button>
          </div>
        )}
      </div>
    </>
  );
}

/** The report of an edit that was made while the search below it was unfinished. */
function LaterEdit({ bench, parts, data: { report, waves } }: StudyProps) {
  const [restored, onRestored] = useState<RestoredData>();
  if (!report) return null;
  const isOutdated = hasLaterVersion(parts, report);
  if (isOutdated && restored) return <Restored of={restored} />;
  return (
    <div class="report of-later-edit">
      <Answer of={report} />
      <ReportFindings of={report} />
      <div class="folds">
        <ReportFolds of={report} waves={waves} />
        {report.edit && !isOutdated && (
          <div class="next">
            <EditButtons of={report.edit} history={parts.file_history} isMain={false} {...{ bench, onRestored }} />
          </div>
        )}
      </div>
    </div>
  );
}

function CellReview({ bench, data, update, review, alternative }: ReviewProps) {
  const overrides = {
    ...useContext(Host),
    alternative,
    approve: data.is_here ? "Approve and update my cells" : `Approve and update ${data.file}`,
    applied: <UpdateOutcome update={update} data={data} />,
    isUndone: update.isUndone,
  };
  return (
    <Host.Provider value={overrides}>
      <Review data={review} acts={update.acts} go={bench.go.bind(bench)} pages={["Review"]} />
    </Host.Provider>
  );
}

/** What remains of a fix once the file has run again: one line, with its Undo. */
function ApprovedFix({ update, data }: { update: Update; data: StudyCellData }) {
  if (!data.is_applied) return null;
  return (
    <>
      <p class="approved-fix">
        The fix: <UpdateOutcome update={update} data={data} />
      </p>
      <NewText update={update} data={data} />
    </>
  );
}

function PlanLine({ plan }: { plan: PlanData | null }) {
  if (!plan) return null;
  return (
    <details class="plan">
      <summary>
        {plan.headline && [<Prose text={plan.headline} />, " · "]}
        <b>{plan.score}</b> · {plan.may_change}
      </summary>
      <dl>
        {plan.rows.map(([heading, text]) => [<dt>{heading}</dt>, <dd>{text}</dd>])}
        {plan.cells.length > 1 && [<dt>Cells</dt>, <dd>{plan.cells.join("\n")}</dd>]}
      </dl>
    </details>
  );
}

function Starting({ step, stop }: { step: string; stop: (() => unknown) | undefined }) {
  const [isStopped, setStopped] = useState(false);
  const onClick = () => {
    setStopped(true);
    stop?.();
  };
  return (
    <div class="progress-row">
      <p role="status">{step} …</p>
      {stop && (
        <button type="button" disabled={isStopped} onClick={onClick}>
          {isStopped ? "Stopping …" : "Stop"}
        </button>
      )}
    </div>
  );
}
