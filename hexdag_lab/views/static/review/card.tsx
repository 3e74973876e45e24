// The card of a proposal: what would be done, why, what it costs and loses, and the buttons that decide.
// The dashboard, widgets, cells and JupyterLab's side bar use the same one.

import { useContext, useRef, useState } from "preact/hooks";
import { ChangeGraph } from "../graph/graph.tsx";
import type { CardData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { ago, countdown } from "../workbench/format.js";
import { Alerts } from "./alerts.tsx";
import { AnswerCard, DecidedAnswer } from "./answer_card.tsx";
import { useButtonsInSight } from "./buttons_in_sight.ts";
import { isObjection } from "./call_list.tsx";
import { Tested } from "./case_test.tsx";
import { Barred, Link } from "./controls.tsx";
import { Answer, Approve, Buttons, type Deciding, isDecided, Limit, mayProposeAgain, mayVote } from "./deciding.tsx";
import { ProposeAgain, Reject, summaryOf, useDeciding, Why, Withdraw } from "./deciding.tsx";
import { Terms } from "./evidence.tsx";
import { Action, Advice, Change, Checks, Facts, Goal, Letter, Lost, Notes } from "./facts.tsx";
import { Objective, outcomeOf, Scores, Since, Vote, Votes, Waits } from "./facts.tsx";
import { useSeen } from "./hooks.ts";
import { Host } from "./host.ts";
import { DecidedCall, ToolCalls } from "./tool_calls.tsx";
import { VoteBar } from "./vote_bar.tsx";

export type CardProps = {
  card: CardData;
  acts: Acts;
  /** The short form, for a list of all that waits. */
  compact?: boolean;
  /** Whether an expired proposal that can be renewed takes one line, like a decided one. */
  folded?: boolean;
  /** Opens the page Review, if the host has one. */
  open?: () => void;
};
type FormProps = { card: CardData; acts: Acts; deciding: Deciding; open: CardProps["open"] };

const SIDES = { approve: "for", reject: "against", request_changes: "asked for changes" };

export function Card({ card, acts, compact = false, folded = false, open }: CardProps) {
  const deciding = useDeciding(card, acts);
  if (card.calls && isDecided(card)) return <DecidedCall card={card} calls={card.calls} />;
  if (card.calls) return <ToolCalls card={card} calls={card.calls} acts={acts} />;
  if (card.answer) {
    const AnswerForm = isDecided(card) ? DecidedAnswer : AnswerCard;
    return <AnswerForm card={card} answer={card.answer} deciding={deciding} open={open} />;
  }
  const Form = isDecided(card) && (folded || !card.renewable) ? Decided : compact ? Compact : Whole;
  return <Form card={card} acts={acts} deciding={deciding} open={open} />;
}

export const named = (card: CardData) => ({
  class: `hx-part card ${card.risk}${card.routine ? " routine" : ""}`,
  "data-proposal": card.id,
  tabIndex: -1,
  "aria-label": `Proposal ${card.id}: ${card.heading}`,
});

const OfStudy = ({ card }: { card: CardData }) => (
  <>
    <Scores card={card} />
    <Advice card={card} />
    {card.terms && <Terms of={card.terms} title="What an approval allows" />}
  </>
);

/** The buttons stay in sight from below the alerts. Until the end of the diff has been, they say that there is more. */
function Whole({ card, acts, deciding, open }: FormProps) {
  const frame = useButtonsInSight();
  const end = useRef<HTMLDivElement>(null);
  const hasSeenEnd = useSeen(end, card.routine || !(card.source?.length || card.steps?.length));
  const readOn = () => end.current?.scrollIntoView({ block: "center" });
  const { namesRuns } = useContext(Host);
  return (
    <article ref={frame} {...named(card)}>
      <h3>{card.heading}</h3>
      <p class="dim about">
        <Letter card={card} /> {card.by}
        {namesRuns && [" in ", <b>{card.file || card.run_label}</b>]} · {ago(card.at)}
        {card.summary && ` · ${summaryOf(card, deciding)}`}
        {countdown(card) && [" · ", <b class="warn">{countdown(card)}</b>]}
        {card.renewable && " · expired"}
        {open && [" · ", <Link act={open}>Review</Link>]}
      </p>
      <Goal card={card} />
      {!card.live && <Action card={card} />}
      <Alerts card={card} />
      <div class="under">
        <Tested card={card} acts={acts} />
        <OfStudy card={card} />
        <Notes texts={card.thread} tone="dim" />
        <Since card={card} />
        {card.reason && <blockquote>{card.reason}</blockquote>}
        <Objective card={card} />
        <Notes texts={card.standing} tone={card.evidence ? "" : "warn"} />
        <Votes card={card} />
        <Facts card={card} />
        <Change card={card} deciding={deciding} />
        <div ref={end} />
        <Checks card={card} />
        <Limit card={card} deciding={deciding} />
        {card.live && (
          <footer>
            {!hasSeenEnd && (
              <p class="read-on">
                <Link act={readOn}>↓ Read the rest of the diff</Link>
              </p>
            )}
            <Action card={card} />
            <Buttons card={card} deciding={deciding} />
          </footer>
        )}
      </div>
    </article>
  );
}

/** A study's proposal leads to its review instead. It has no Approve here, because it shows no diff. */
function Compact({ card, acts, deciding, open }: FormProps) {
  const leadsOn = Boolean(card.evidence && open);
  return (
    <article {...named(card)}>
      <div class={leadsOn ? "compact leads-on" : "compact"}>
        <div class="what">
          <h3>{card.heading}</h3>
          <Goal card={card} />
          <Action card={card} />
          <p class="dim">
            <Letter card={card} /> {card.by}
            {card.reason && `: “${card.reason}”`} · {card.file || card.run_label}
            {card.summary && ` · ${card.summary}`} <Waits card={card} />
          </p>
          <Alerts card={card} />
          <Objective card={card} />
          <OfStudy card={card} />
        </div>
        {!card.test && <Facts card={card} />}
        <div class="body">
          <Tested card={card} acts={acts} />
          {card.ballots.length > 0 && (
            <div class="votes">
              {card.ballots.map((ballot) => (
                <Vote key={ballot.voter} of={ballot} isWeighed={!ballot.person} />
              ))}
            </div>
          )}
          {card.picture && <ChangeGraph picture={card.picture} />}
          <VoteBar card={card} />
          {card.vote?.note && <p class="dim">{card.vote.note}</p>}
          <Notes texts={card.thread} tone="dim" />
          <Notes texts={card.standing} tone={card.evidence ? "" : "warn"} />
          {!leadsOn && [<Since card={card} />, <Change card={card} />]}
        </div>
        <div class="deciding">
          <div class="buttons">
            {mayVote(card) && !leadsOn && <Approve card={card} deciding={deciding} primary={card.risk === "low"} />}
            {mayVote(card) && !leadsOn && <Reject deciding={deciding} />}
            <Withdraw card={card} deciding={deciding} />
            {open && (
              <button type="button" class={leadsOn ? "leading" : ""} onClick={open}>
                Review
              </button>
            )}
          </div>
          {mayVote(card) && !leadsOn && <Why deciding={deciding} />}
          <p class="dim">{card.renewable ? `expired, proposed ${ago(card.at)}` : countdown(card)}</p>
        </div>
      </div>
      {card.live && card.barred && <Barred why={card.barred} />}
      <Answer card={card} deciding={deciding} />
    </article>
  );
}

/** "Proposed by scout · for: planner, dana · against: critic". */
function Sides({ card: { by, ballots } }: { card: CardData }) {
  const sides = Object.entries(SIDES).flatMap(([choice, side]) => {
    const cast = ballots.filter((ballot) => ballot.choice === choice);
    const names = cast.map(({ voter, person, trust }) => (trust === null && !person ? `${voter} (advice)` : voter));
    return names.length ? [`${side}: ${names.join(", ")}`] : [];
  });
  return <span class="dim sides">{[`Proposed by ${by}`, ...sides].join(" · ")}</span>;
}

/** A proposal that has failed for want of votes must not look as if it was judged. */
function Unjudged({ card: { state, ballots, decided_by: by, why } }: { card: CardData }) {
  if (state !== "REJECTED" && state !== "EXPIRED") return null;
  const absent = ballots.filter(({ choice }) => choice === "absent");
  const lines = absent.map(({ voter, reason }) => [`${voter} did not answer`, reason].filter(Boolean).join(": "));
  return (
    <>
      {(by === "checks" ? [why] : lines).map((line) => (
        <span class="warn sides" key={line}>
          {line}
        </span>
      ))}
    </>
  );
}

/** Why a proposal has failed, in its voters' words. */
function Objections({ card: { state, ballots, no_revision: noRevision } }: { card: CardData }) {
  if (state !== "REJECTED") return null;
  const objections = ballots.filter((ballot) => isObjection(ballot) && ballot.reason);
  const isSentBack = ballots.some(({ choice }) => choice === "request_changes");
  return (
    <>
      {objections.map(({ voter, reason }) => (
        <span class="dim sides" key={voter}>
          {voter}: <q dir="auto">{reason}</q>
        </span>
      ))}
      {isSentBack && noRevision && <span class="warn sides">{noRevision}</span>}
    </>
  );
}

/** A decided proposal is folded to its outcome, its proposer and its votes. */
function Decided({ card, acts, deciding, open }: FormProps) {
  const [opened, setOpened] = useState(false);
  const mayRenew = card.renewable && card.may_vote;
  return (
    <details class="hx-part decided" data-proposal={card.id} onToggle={(event) => setOpened(event.currentTarget.open)}>
      <summary>
        <b class={card.state === "APPLIED" ? "ok" : "dim"}>{outcomeOf(card)}</b> · <span>{card.heading}</span>
        <small class="dim"> in {card.file || card.run_label}</small>
        {card.receipt && <small class="dim"> {card.receipt}</small>}
        {card.alerts.map(({ kind, headline }) => kind === "listening" && <small class="warn"> {headline}</small>)}
        {card.alerts.map(({ kind, headline }) => kind === "worse" && <b class="bad sides">{headline}</b>)}
        {card.moves?.is_unwritten && <span class="warn sides">{card.moves.about_line}</span>}
        <Sides card={card} />
        <Unjudged card={card} />
        {!opened && <Objections card={card} />}
        <Answer card={card} deciding={deciding} />
      </summary>
      <p class="dim">
        {ago(card.at)}
        {card.why && card.decided_by !== "checks" && ` · ${card.why}`}
        {open && opened && [" · ", <Link act={open}>Review</Link>]}
      </p>
      <Alerts card={card} acts={acts} />
      {opened && <Tested card={card} acts={acts} />}
      <OfStudy card={card} />
      <Notes texts={card.thread} tone="dim" />
      {opened && <Since card={card} />}
      {card.reason && <blockquote>{card.reason}</blockquote>}
      <Objective card={card} />
      {opened && <Change card={card} />}
      <Votes card={card} />
      {opened && card.live && mayRenew && (
        <>
          <p>
            Work thrown away: <Lost card={card} />
          </p>
          <Approve card={card} deciding={deciding} />
        </>
      )}
      {opened && !mayRenew && mayProposeAgain(card) && <ProposeAgain card={card} deciding={deciding} />}
    </details>
  );
}
