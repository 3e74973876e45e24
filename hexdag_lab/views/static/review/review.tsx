// One proposal at full width, as the page Review or in a cell. Its buttons have a row of their own below the part that scrolls.

import { useContext, useEffect, useRef, useState } from "preact/hooks";
import type { CardData, EvidenceData, RemarkData, ReviewData, RivalData, StepData } from "../messages.d.ts";
import { ChangeGraph } from "../graph/graph.tsx";
import type { Acts, Go } from "../pages/actions.d.ts";
import { ago, countdown } from "../workbench/format.js";
import { Alerts } from "./alerts.tsx";
import { isObjection } from "./call_list.tsx";
import { AnswerReview } from "./answer_card.tsx";
import { Tested } from "./case_test.tsx";
import { Choices } from "./choices.tsx";
import { Badge, Doubts, Figure, Link, Said } from "./controls.tsx";
import { Buttons, isDecided, Limit, mayProposeAgain, ProposeAgain, summaryOf, useDeciding } from "./deciding.tsx";
import { Terms } from "./evidence.tsx";
import { Action, Advice, Change, Checks, Facts, Goal, Letter, Notes, Objective } from "./facts.tsx";
import { outcomeOf, Relations, Scores, Since, Vote, Votes, Waits } from "./facts.tsx";
import { useSeen, useSize } from "./hooks.ts";
import { Host } from "./host.ts";
import { counted } from "./numbers.ts";
import { Sharing } from "./sharing.tsx";
import { ToolCalls } from "./tool_calls.tsx";
import { Needs, VoteBar } from "./vote_bar.tsx";

/** `pages`: the only pages that the host has, if it lacks some. */
type Props = { data: ReviewData; acts: Acts; go: Go; pages?: string[] | null };
type ProposalProps = Pick<Props, "data" | "acts"> & { card: CardData; to: To };
/** Returns the action of a link; undefined if the host lacks its page. */
type To = (change: Parameters<Go>[0] & { page: string }) => (() => void) | undefined;

const MOST_STEPS = 15; // until all are asked for
const MIN_WIDTH_FOR_BAR = 900; // pixels; in a narrower footer, the vote would take too many rows

export function Review({ data, acts, go, pages }: Props) {
  const to: To = (change) => (!pages || pages.includes(change.page) ? () => go(change) : undefined);
  if (data.card?.calls) {
    return (
      <main class="page">
        <ToolCalls key={data.card.id} card={data.card} calls={data.card.calls} acts={acts} />
      </main>
    );
  }
  if (data.card?.answer) {
    const next = data.next ? to({ page: "Review", proposal: data.next }) : undefined;
    const links = { next, toDecide: to({ page: "Decide" }) };
    return (
      <AnswerReview key={data.card.id} card={data.card} answer={data.card.answer} data={data} acts={acts} {...links} />
    );
  }
  if (data.card) return <Proposal key={data.card.id} card={data.card} data={data} acts={acts} to={to} />;
  return (
    <main class="hx-part review">
      <header class="heading">
        <h2>Review</h2>
        <p>
          {data.error} <Link act={() => go({ page: "Decide" })}>Open Decide</Link>
        </p>
      </header>
    </main>
  );
}

function Proposal({ card, data, acts, to }: ProposalProps) {
  const deciding = useDeciding(card, acts);
  const leftOut = isDecided(card) ? undefined : { proposal: card.id, names: deciding.left };
  const graph = data.picture && <ChangeGraph picture={data.picture} leftOut={leftOut} />;
  const { alternative } = useContext(Host);
  const end = useRef<HTMLDivElement>(null);
  const hasSeenEnd = useSeen(end, !(card.source?.length || card.steps?.length));
  const objections = data.notes.filter((note) => note.is_objection);
  const notes = data.notes.filter((note) => !note.is_objection);
  // A plan is long, so what speaks against it comes first.
  const isPlan = card.steps?.some(({ agent }) => agent);
  const against = card.ballots.filter((ballot) => isPlan && isObjection(ballot) && !ballot.is_edit);
  const otherBallots = card.ballots.filter((ballot) => !against.includes(ballot));
  const isOpen = !isDecided(card) || card.renewable;
  const page = useRef<HTMLElement>(null);
  const isWide = (useSize(page)?.width ?? 0) >= MIN_WIDTH_FOR_BAR;
  const hasBarBelow = isOpen && isWide && !card.is_suspended && Boolean(card.vote?.scale);
  const toDecide = to({ page: "Decide" });
  const review = (proposal: string) => to({ page: "Review", proposal });
  const [hasChosen, setChosen] = useState(false);
  const actAndFollow: Acts = (action) => {
    setChosen(true);
    return acts(action);
  };
  // The smaller proposal that the user has asked for takes this one's place on the screen too.
  useEffect(() => {
    if (hasChosen && data.next) review(data.next)?.();
  }, [hasChosen, data.next]);
  // So does the user's edit, but not one that was made before this page was opened.
  const earlierEdit = useRef(data.next).current;
  useEffect(() => {
    if (deciding.isEditProposed && data.next && data.next !== earlierEdit) review(data.next)?.();
  }, [deciding.isEditProposed, data.next]);
  return (
    <main class="hx-part review" data-proposal={card.id} tabIndex={-1} ref={page}>
      <div class="reading" tabIndex={0} role="region" aria-label={`Proposal ${card.id}`}>
        <Heading card={card} data={data} to={to} />
        <div class="panels">
          <Alerts card={card} acts={acts} />
          {against.length > 0 && (
            <section class="panel votes" aria-label="Objections">
              {against.map((ballot) => (
                <Vote key={ballot.voter} of={ballot} isWeighed={!ballot.person} />
              ))}
            </section>
          )}
          {!card.evidence && graph}
          <Scores card={card} />
          {data.choices && <Choices of={data.choices} proposal={card.id} acts={actAndFollow} />}
          <Advice card={card} />
          <Doubts texts={objections.map(({ by, text }) => `${by} ${text}`)} />
          {alternative}
          {card.terms && <Terms of={card.terms} title="What an approval allows" />}
          {card.evidence ? <Notes texts={card.standing} tone="" /> : <Doubts texts={card.standing} />}
          <div class={data.rivals.length ? "columns with-rival" : "columns"}>
            <div class="stack">
              <Tested card={card} acts={acts} />
              <section class={card.evidence || card.fix ? "stack" : "panel"}>
                {card.summary && !card.evidence && (
                  <div class="title-row">
                    <h3>This change</h3>
                    <span class="dim summary">{summaryOf(card, deciding)}</span>
                  </div>
                )}
                {!card.fix && <Objective card={card} />}
                <Since card={card} />
                <Change card={card} deciding={deciding} />
                <div class="end" ref={end} />
                {!card.evidence && !card.fix && isOpen && (
                  <>
                    <Facts card={card} />
                    <Limit card={card} deciding={deciding} />
                  </>
                )}
              </section>
              {/* A study's first screen belongs to its verdict and its code. */}
              {card.evidence && graph}
            </div>
            <div class="stack beside">
              {data.rivals.map((rival) => (
                <Rival key={rival.card.id} of={rival} open={review(rival.card.id)} />
              ))}
              {hasVotesToShow(card) && (
                <section class="panel">
                  <h3>{data.rivals.length ? `Votes on ${card.letter}` : "Votes"}</h3>
                  <Votes card={{ ...card, ballots: otherBallots }} hasBar={!hasBarBelow} />
                  {isOpen && card.evidence && <Facts card={card} />}
                  <Checks card={card} />
                </section>
              )}
              {notes.length > 0 && (
                <section class="panel">
                  <h3>Notes, in their authors' words</h3>
                  {notes.map(({ by, text }) => (
                    <p key={by + text}>
                      <b>{by}</b> <q>{text}</q>
                    </p>
                  ))}
                </section>
              )}
              {data.thread.length > 0 && (
                <section class="panel">
                  <h3>Earlier revisions</h3>
                  {data.thread.map((remark) => (
                    <Remark of={remark} open={review(remark.proposal)} />
                  ))}
                </section>
              )}
              {card.evidence && (
                <section class="panel">
                  <Steps steps={data.steps} evidence={card.evidence} to={to} />
                </section>
              )}
            </div>
          </div>
        </div>
      </div>
      <footer>
        {isOpen ? (
          <>
            <div class="standing">
              {hasBarBelow && <VoteBar card={card} />}
              <div>
                {hasBarBelow && <Needs card={card} />}
                <Action card={card.summary ? { ...card, action: card.action || card.heading } : card} />
                <Relations card={card} />
                {data.next && !isDecided(card) && <Link act={review(data.next)}>Open your edit</Link>}
              </div>
            </div>
            <p class="outlook dim">
              {hasSeenEnd ? (
                outlookOf(card, deciding.said)
              ) : (
                <Link act={() => readOn(end.current)}>↓ Read the rest of the diff</Link>
              )}
            </p>
            <Buttons card={card} deciding={deciding} />
          </>
        ) : (
          <>
            <p class="outlook" role="status">
              <Outcome card={card} pull={data.pull} />{" "}
              {data.next && ["Continued in ", <Link act={review(data.next)}>{data.next}</Link>]}
            </p>
            {mayProposeAgain(card) && !data.next && <ProposeAgain card={card} deciding={deciding} />}
            {toDecide && (
              <button type="button" onClick={toDecide}>
                Back to Decide
              </button>
            )}
            {(deciding.failed || deciding.hasProposedAgain) && <Said text={deciding.said} failed={deciding.failed} />}
          </>
        )}
        <Sharing card={card} data={data} acts={acts} />
      </footer>
    </main>
  );
}

/** A rival has no buttons here: a vote belongs to its own review. */
function Rival({ of: { card, why }, open }: { of: RivalData; open: ReturnType<To> }) {
  return (
    <section class="panel rival" aria-label={`Its rival ${card.letter}`}>
      <div class="title-row">
        <Letter card={card} />
        <h3>Its rival</h3>
        <span class="dim">by {card.by}</span>
        <span class="dim summary">{card.summary}</span>
      </div>
      <p>
        <b>{card.heading}</b> {card.reason && <q>{card.reason}</q>}
      </p>
      <Change card={card} />
      <p class="only-one">
        <b>Only one can pass:</b> {why}.
      </p>
      <Votes card={card} />
      {open && <Link act={open}>Review {card.letter} instead</Link>}
    </section>
  );
}

/** For a file that only waits for its owner, the panel would repeat the heading. */
function hasVotesToShow({ file, ballots, share, checks, whole }: CardData): boolean {
  return Boolean(!file || ballots.length || share || whole || checks.some(({ ok }) => !ok));
}

/** The `answer` to a vote says already whom the proposal waits for. */
function outlookOf(card: CardData, answer: string): string {
  if (!answer && card.may_vote && card.waits && !card.needs_you)
    return `${card.waits}. Your vote alone does not decide it.`;
  return countdown(card) || "Nothing changes until it is decided.";
}

function readOn(end: Element | null) {
  const reading = end?.closest(".reading");
  reading?.scrollBy({ top: 0.85 * reading.clientHeight });
}

function Heading({ card, data, to }: Pick<ProposalProps, "card" | "data" | "to">) {
  // A host that writes the change says itself whether the cells have it.
  const { applied, isUndone } = useContext(Host);
  const approval = isUndone ? "Undone" : "✓ Approved";
  const outcome = applied && card.state === "APPLIED" ? approval : outcomeOf(card);
  const tone = card.state === "APPLIED" && !isUndone ? "ok" : "";
  const authors = new Intl.ListFormat("en").format(new Set(data.steps.map(({ by }) => by)));
  const toDecide = to({ page: "Decide" });
  const study = card.evidence?.study ?? (card.state === "APPLIED" ? card.terms?.study : "");
  return (
    <header class="heading">
      <div class="title-row">
        <Letter card={card} />
        <h2>{card.heading}</h2>
        {card.waits ? <Waits card={card} /> : <Badge tone={tone}>{outcome}</Badge>}
        {!isDecided(card) && card.risk === "high" && !card.evidence && !card.fix && (
          <Badge tone="bad">{card.risk_why}</Badge>
        )}
        {toDecide && <Link act={toDecide}>All decisions</Link>}
      </div>
      <Goal card={card} />
      {isDecided(card) && <Action card={card} />}
      <p class="dim">
        <b>{(card.file && authors) || card.by}</b> proposed this {ago(card.at)} for{" "}
        <Link act={to({ page: "Run", run: card.run })}>{card.file || `${card.run_label} v${data.base}`}</Link>
        {study && !card.file && [" · study ", <Link act={to({ page: "Studies", study })}>{study}</Link>]}
        {data.colleague && card.may_vote && [" · you review it as ", <b>{data.colleague}</b>]}
        {countdown(card) && <b class="warn"> · {countdown(card)}</b>}
      </p>
      {card.reason && !card.fix && !repeatsChange(card) && <p>{card.evidence ? card.reason : <q>{card.reason}</q>}</p>}
    </header>
  );
}

/** A note is its own reason, and a revert has its title as one. */
function repeatsChange({ reason, heading, steps = [] }: CardData): boolean {
  const texts = steps.flatMap(({ settings }) => settings.filter(({ kind }) => kind === "text"));
  return reason.toLowerCase() === heading.toLowerCase() || texts.some(({ value }) => value.trim() === reason);
}

function Outcome({ card, pull }: { card: CardData; pull: string | undefined }) {
  const { applied } = useContext(Host);
  if (applied && card.state === "APPLIED") return <>{applied}</>;
  return (
    <>
      <b class={card.state === "APPLIED" ? "ok" : ""}>
        {outcomeOf(card)}
        {/* The versions of a file have the numbers of its history, and not those of our run. */}
        {card.version !== null && !card.file && ` as v${card.version}`}.
      </b>{" "}
      <span class="dim">{card.receipt || card.why}</span>
      {pull && (
        <span class="pull">
          To write it into your file: <code>{pull}</code>
        </span>
      )}
    </>
  );
}

function Steps({ steps, evidence, to }: { steps: StepData[]; evidence: EvidenceData; to: To }) {
  const [all, showAll] = useState(false);
  const toStudy = to({ page: "Studies", study: evidence.study });
  const largest = steps.reduce((most, { gain }) => Math.max(most, Math.abs(gain ?? 0)), 0) || 1;
  const gainTone = evidence.verdict === "better" ? "ok" : "dim";
  return (
    <>
      <div class="title-row">
        <h3>How it got there</h3>
        {toStudy && <Link act={toStudy}>All experiments</Link>}
      </div>
      <p class="dim">{counted(steps.length, "change")}, each with its effect on the validation score</p>
      <ol class="steps">
        {steps.slice(0, all ? undefined : MOST_STEPS).map(({ experiment, by, reason, gain, change, noise }) => (
          <li key={experiment}>
            <span class="dim">{experiment}</span>
            <b>{by}</b>
            <span class="gain">
              {gain !== null && (
                <i class={gain < 0 ? "bad" : gainTone} style={{ width: `${(100 * Math.abs(gain)) / largest}%` }} />
              )}
            </span>
            <span class="figure-cell">
              <Figure text={change} /> <Figure text={noise} tone="dim" />
            </span>
            <span class="idea">{reason}</span>
          </li>
        ))}
      </ol>
      {!all && steps.length > MOST_STEPS && <Link act={() => showAll(true)}>Show all {steps.length}</Link>}
    </>
  );
}

const Remark = ({ of, open }: { of: RemarkData; open: ReturnType<To> }) => (
  <div class={`remark ${of.kind}`}>
    <p>
      <b>{of.by}</b> {of.kind === "request" ? <span class="warn">asked for changes to</span> : "proposed"}{" "}
      <Link act={open}>{of.proposal}</Link> <span class="dim">{ago(of.at)}</span>
    </p>
    <p>{of.text || <span class="dim">no reason given</span>}</p>
  </div>
);
