// The line and the card of each thing that waits in the dock: a change, an answer, the calls of a tool, or a question.

import type { ComponentChildren } from "preact";
import type { CardData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Alerts } from "../review/alerts.tsx";
import { isObjection, Objectors, objectorsTo } from "../review/call_list.tsx";
import { Card, named } from "../review/card.tsx";
import { Barred, Said } from "../review/controls.tsx";
import { Answer, Approve, isDecided, mayVote, Reject, useDeciding, Why, Withdraw } from "../review/deciding.tsx";
import { doubtHeading } from "../review/doubts.tsx";
import { Action, Letter, Lost, Relations } from "../review/facts.tsx";
import { type Asked, Question } from "../review/question.tsx";
import { headingOf, keyOf } from "../review/tool_calls.tsx";
import { Needs, VoteBar } from "../review/vote_bar.tsx";
import { countdown } from "../workbench/format.js";
import type { Decision } from "./decision_list.tsx";

export type ProposalsProps = {
  selected: string;
  select: (id: string) => void;
  review: (id: string) => void;
  /** Whether the graph is in sight. */
  hasGraph: boolean;
  /** The proposals that the graph leaves out until they are selected. */
  clashes: string[];
  /** Whether the list is of several runs and has no graph, so that a change has the card with its diff. */
  isInbox?: boolean;
};

/** The owner's cancel comes first, then what waits for the viewer. Among those, nodes that wait come before changes. */
export function decisionsOf(cards: CardData[], questions: Asked[], props: ProposalsProps): Decision[] {
  const open = cards.filter((card) => !isDecided(card)).toSorted((a, b) => a.at - b.at);
  const ranked = [
    ...[...Map.groupBy(questions, ({ card }) => card).values()].map((alike) => ({
      decision: ofQuestions(alike as [Asked, ...Asked[]]),
      rank: alike[0]?.barred ? 3 : 1,
    })),
    ...open.map((card) => ({ decision: ofProposal(card, props), rank: rankOf(card) })),
  ];
  return ranked.toSorted((a, b) => a.rank - b.rank).map(({ decision }) => decision);
}

function rankOf(card: CardData): number {
  if (card.comes_first) return 0;
  if (!card.may_decide) return 3;
  return card.calls ? 1 : 2;
}

function ofQuestions(all: [Asked, ...Asked[]]): Decision {
  const [asked, ...others] = all;
  const needs = asked.barred ? asked.to.join(" or ") : "you";
  return {
    key: asked.card,
    line: (
      <Line title={asked.calls.length ? doubtHeading(all) : asked.text} about={`${asked.asker} asks`}>
        {needs && ["needs ", <b>{needs}</b>]}
      </Line>
    ),
    card: (acts) => <Question asked={asked} others={others} acts={acts} />,
  };
}

function ofProposal(card: CardData, { select, review, hasGraph, clashes, isInbox }: ProposalsProps): Decision {
  const { id, calls, vote } = card;
  const needs = calls?.needs ?? vote?.needs;
  const objectors = calls ? objectorsTo(calls.rows) : objectionsTo(card).map(({ voter }) => voter);
  const about = [!calls && `by ${card.by}`, isInbox && `in ${card.file || card.run_label}`].filter(Boolean).join(" ");
  const line = (
    <>
      {!calls && <Letter card={card} />}
      <Line title={calls ? headingOf(calls) : card.heading} about={about} objectors={objectors}>
        {!calls && vote?.scale && <span class="standing">{vote.scale.standing} · </span>}
        {needs ? ["needs ", <b>{needs}</b>] : card.waits}
      </Line>
    </>
  );
  const open = () => review(id);
  if (calls || card.answer || isInbox) {
    return {
      key: keyOf(card),
      line,
      card: (acts) => <Card card={card} acts={acts} open={open} compact={Boolean(isInbox)} />,
    };
  }
  const isDrawn = hasGraph && !clashes.includes(id);
  return {
    key: id,
    proposal: id,
    line,
    card: (acts) => <Brief card={card} acts={acts} isDrawn={isDrawn} select={() => select(id)} review={open} />,
  };
}

/** The no that goes with an edit is none. */
const objectionsTo = ({ ballots, is_suspended: isSuspended }: CardData) =>
  isSuspended ? [] : ballots.filter(isObjection);

type LineProps = { title: string; about: string; objectors?: string[]; children: ComponentChildren };

/** Who wants what, who objects, and whose vote is missing. */
const Line = ({ title, about, objectors = [], children }: LineProps) => (
  <>
    <span class="wish" title={title}>
      <b dir="auto">{title}</b> <span class="dim">{about}</span>
    </span>
    <Objectors names={objectors} />
    <span class="missing">{children}</span>
  </>
);

type BriefProps = { card: CardData; acts: Acts; isDrawn: boolean; select: () => void; review: () => void };

/** It has Approve only if the graph and these few lines show all that a yes covers. */
function Brief({ card, acts, isDrawn, select, review }: BriefProps) {
  const deciding = useDeciding(card, acts);
  const mayApprove = mayVote(card) && card.is_drawn_whole;
  const attributes = named(card);
  return (
    <article {...attributes} class={`${attributes.class} brief`}>
      <div class="told" onClick={select}>
        <header>
          <Letter card={card} /> <h3 title={card.heading}>{card.heading}</h3> <span class="dim">{card.summary}</span>
        </header>
        <Action card={card} />
        <Relations card={card} />
        <Words card={card} />
        <Alerts card={card} />
        {card.lost && (
          <p>
            Work thrown away: <Lost card={card} />
          </p>
        )}
        {!card.is_suspended && <VoteBar card={card} />}
      </div>
      <footer>
        <div class="standing">
          <Objectors names={objectionsTo(card).map(({ voter }) => voter)} />
          {card.vote ? <Needs card={card} /> : <p>{card.standing[0] ?? card.tally}</p>}
          {/* A row of its own would move the buttons. */}
          {!deciding.failed && <Said text={deciding.said} failed={false} />}
          {countdown(card) && <small class="dim">{countdown(card)}</small>}
        </div>
        {mayVote(card) && <Why deciding={deciding} />}
        {mayApprove && !isDrawn && (
          <button type="button" onClick={select}>
            Show in the graph
          </button>
        )}
        <button
          type="button"
          class={mayVote(card) && !card.is_drawn_whole && !card.is_suspended ? "leading" : "link"}
          onClick={review}
        >
          Review
        </button>
        <Withdraw card={card} deciding={deciding} />
        {mayVote(card) && <Reject deciding={deciding} />}
        {/* It keeps its room, so that it never appears where Reject was. */}
        {mayApprove && (
          <span style={{ visibility: isDrawn ? "inherit" : "hidden" }}>
            <Approve card={card} deciding={deciding} />
          </span>
        )}
        {card.live && card.barred && <Barred why={card.barred} />}
        {deciding.failed && <Answer card={card} deciding={deciding} />}
      </footer>
    </article>
  );
}

/** The proposer's reason, and the objections. */
function Words({ card }: { card: CardData }) {
  const { by, reason } = card;
  return (
    <>
      <p class="quote" title={reason}>
        <b>{by}</b> <span class="dim">{reason ? "proposes:" : "proposes this"}</span> {reason}
      </p>
      {objectionsTo(card)
        .filter((ballot) => ballot.reason)
        .map((ballot) => (
          <p key={ballot.voter} class="quote" title={ballot.reason}>
            <b>{ballot.voter}</b> <span class="bad">objects:</span> {ballot.reason}
          </p>
        ))}
    </>
  );
}
