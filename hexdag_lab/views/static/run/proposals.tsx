// The open proposals below the graph: a small card for each, in a row.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { CardData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Alerts } from "../review/alerts.tsx";
import { Card, named } from "../review/card.tsx";
import { Barred, Said } from "../review/controls.tsx";
import { Answer, Approve, isDecided, mayVote, Reject, useDeciding, Withdraw } from "../review/deciding.tsx";
import { Action, Letter, Lost, Relations } from "../review/facts.tsx";
import { useSize } from "../review/hooks.ts";
import { Needs, VoteBar } from "../review/vote_bar.tsx";
import { countdown } from "../workbench/format.js";

const CARD_WIDTH = 380; // pixels, at least
const DECIDED_CARD_MS = 2000; // for which a decided card may keep an open one out of sight

export type ProposalsProps = {
  /** All changes, also the decided ones. */
  cards: CardData[];
  acts: Acts;
  selected: string;
  select: (id: string) => void;
  review: (id: string) => void;
  /** Whether the graph is in sight. */
  hasGraph: boolean;
  /** The proposals that the graph leaves out until they are selected. */
  clashes: string[];
};

const byUrgency = (a: CardData, b: CardData) => Number(b.comes_first) - Number(a.comes_first) || a.at - b.at;

export function Proposals({ cards, acts, selected, select, review, hasGraph, clashes }: ProposalsProps) {
  const row = useRef<HTMLDivElement>(null);
  // While the pointer is on the row, decided cards keep their places, so that a click does not hit another button.
  const [pinned, setPinned] = useState<string[]>([]);
  const open = cards.filter((card) => !isDecided(card)).toSorted(byUrgency);
  const shown = cards.filter((card) => open.includes(card) || pinned.includes(card.id)).toSorted(byUrgency);
  const columns = Math.max(1, Math.floor((useSize(row)?.width ?? 0) / CARD_WIDTH));
  const pinShownCards = () => setPinned(shown.map(({ id }) => id));
  const hidesOpenCard = shown.length > Math.max(columns, open.length);
  useEffect(() => {
    if (!hidesOpenCard) return undefined;
    const timer = setTimeout(() => setPinned(open.map(({ id }) => id)), DECIDED_CARD_MS);
    return () => clearTimeout(timer);
  }, [hidesOpenCard, open.length]);
  useLayoutEffect(() => {
    // `scrollIntoView` would also move the notebook.
    const slot = row.current?.querySelector<HTMLElement>(".is-selected");
    if (!row.current || !slot) return;
    const leftmost = slot.offsetLeft + slot.offsetWidth - row.current.clientWidth;
    row.current.scrollLeft = Math.min(slot.offsetLeft, Math.max(leftmost, row.current.scrollLeft));
  }, [selected]);
  return (
    <section class="proposals" aria-label="Open proposals">
      {open.length > columns && <Letters cards={open} selected={selected} select={select} />}
      <div
        class="row"
        ref={row}
        style={{ "--columns": Math.min(columns, shown.length) }}
        onPointerEnter={pinShownCards}
        onPointerDown={pinShownCards}
        onPointerLeave={({ pointerType }) => pointerType !== "touch" && setPinned([])}
      >
        {shown.map((card) => (
          <div key={card.id} class={card.id === selected ? "slot is-selected" : "slot"}>
            {isDecided(card) ? (
              <Card card={card} acts={acts} open={() => review(card.id)} folded />
            ) : (
              <Brief
                card={card}
                acts={acts}
                isDrawn={hasGraph && !clashes.includes(card.id)}
                select={() => select(card.id)}
                review={() => review(card.id)}
              />
            )}
          </div>
        ))}
      </div>
    </section>
  );
}

const Letters = ({ cards, selected, select }: Pick<ProposalsProps, "cards" | "selected" | "select">) => (
  <div class="letters" role="group" aria-label="Go to a proposal">
    <span class="dim">{cards.length} open</span>
    {cards.map(({ id, letter, heading, needs_you: isNeeded, is_due: isDue }) => (
      <button
        type="button"
        key={id}
        class={isNeeded && isDue ? "is-due" : ""}
        title={heading}
        aria-label={`Proposal ${letter}`}
        aria-pressed={id === selected}
        onClick={() => select(id)}
      >
        {letter}
      </button>
    ))}
  </div>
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
          {card.vote ? <Needs card={card} /> : <p>{card.standing[0] ?? card.tally}</p>}
          {/* A row of its own would move the buttons. */}
          {!deciding.failed && <Said text={deciding.said} failed={false} />}
          {countdown(card) && <small class="dim">{countdown(card)}</small>}
        </div>
        {mayApprove && !isDrawn && (
          <button type="button" onClick={select}>
            Show in the graph
          </button>
        )}
        <button
          type="button"
          class={mayVote(card) && !card.is_drawn_whole && !card.is_suspended ? "leading" : "link"}
          data-act="open"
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

/** The proposer's reason, and the first objection. The no that goes with an edit is none. */
function Words({ card: { by, reason, ballots, is_suspended: isSuspended } }: { card: CardData }) {
  const objection = ballots.find((ballot) => ballot.reason && ["reject", "request_changes"].includes(ballot.choice));
  return (
    <>
      <p class="quote" title={reason}>
        <b>{by}</b> <span class="dim">{reason ? "proposes:" : "proposes this"}</span> {reason}
      </p>
      {objection && !isSuspended && (
        <p class="quote" title={objection.reason}>
          <b>{objection.voter}</b> <span class="bad">objects:</span> {objection.reason}
        </p>
      )}
    </>
  );
}
