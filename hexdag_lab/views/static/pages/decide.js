// The page Decide: the proposals and questions of all runs that wait for a decision.

import { html } from "htm/preact";
import { useRef, useState } from "preact/hooks";
import { AllDecidedCalls } from "../conversation/decided_calls.tsx";
import { Card } from "../review/card.tsx";
import { DecidingButton } from "../review/deciding_button.tsx";
import { Questions } from "../review/question.tsx";
import { keyOf } from "../review/tool_calls.tsx";
import { DecisionList, useDecisionList } from "../run/decision_list.tsx";
import { decisionsOf } from "../run/proposals.tsx";
import { ago } from "../workbench/format.js";
import { Empty } from "../workbench/parts.js";

/** @import { Acts, Go } from "./actions" */
/** @typedef {import("../messages").CardData} Listed */
/**
 * @typedef {object} DecidePage
 * @property {number} own How many decisions the viewer can make.
 * @property {number} others How many only others can.
 * @property {string[]} places The runs or files of the viewer's decisions.
 * @property {number} oldest When the first of them began to wait.
 * @property {string[]} of_others The cards and questions that have none for the viewer.
 * @property {import("../review/question.tsx").Asked[]} questions
 * @property {Listed[]} cards
 * @property {string[]} alike The proposals that can be approved together.
 * @property {Listed[]} expired
 * @property {Listed[]} decided
 */

const MIN_LINES = 3; // fewer decisions are whole cards

/** @type {(card: Listed) => boolean} */
const isOfQueue = (card) => Boolean(card.is_of_queue) || card.calls?.rows[0]?.noun === "case";

/**
 * Many decisions become a list, which stays one until it is empty. No card that is in use turns into a line.
 * @param {DecidePage} data
 * @param {(id: string) => void} review
 */
function useInbox({ cards, questions }, review) {
  const page = useRef(/** @type {HTMLElement | null} */ (null));
  const isList = useRef(false);
  const props = { selected: "", select: review, review, hasGraph: false, clashes: [], isInbox: true };
  const hasQueue = cards.some(isOfQueue) || questions.some(({ noun, item }) => item && noun === "case");
  const waiting = decisionsOf(cards, questions, props);
  const fields = /** @type {HTMLInputElement[]} */ ([...(page.current?.querySelectorAll(".card .reason") ?? [])]);
  const isInUse = page.current?.querySelector(".card:is(:hover, :focus-within)") || fields.some(({ value }) => value);
  if (!isInUse) isList.current = !hasQueue && (isList.current || waiting.length >= MIN_LINES);
  const list = useDecisionList(isList.current ? waiting : [], true);
  isList.current = list.state.listed.length > 0;
  return { page, list, isList: isList.current };
}

/** @param {{ data: DecidePage, acts: Acts, go: Go, hasKeys: boolean }} props */
export function Decide({ data, acts, go, hasKeys }) {
  const { own: count, others, alike, expired, decided } = data;
  const inbox = useInbox(data, (proposal) => go({ page: "Review", proposal }));
  /** @type {(entry: { id: string }) => boolean} */
  const isOwn = ({ id }) => !data.of_others.includes(id);
  /** @type {(card: Listed) => boolean} */
  const isFirst = (card) => Boolean(card.comes_first);
  const cards = data.cards.filter(isOwn);
  const othersBelow = others - data.cards.filter((card) => isFirst(card) && !isOwn(card)).length;
  const [said, say] = useState("");
  const together = cards.filter((card) => alike.includes(card.id));
  /** @type {[string, string][]} */
  const ballots = together.map((card) => [card.id, card.seen]);
  const approveAll = async () => say(await acts({ act: "vote_all", proposals: ballots }));
  // The vote of a requested reviewer is wanted although others decide.
  const unreviewed = data.cards.filter((card) => !card.calls && card.may_vote && !card.has_voted && !card.is_own);
  const review = `${unreviewed.length} ${unreviewed.length === 1 ? "proposal is" : "proposals are"} open to your review`;
  const nothing = others ? "Nothing waits for your decision" : "Nothing waits for a decision";
  const idle = unreviewed.length ? review : nothing;
  /** @type {(card: Listed, form?: { compact?: boolean, folded?: boolean }) => unknown} */
  const drawn = (card, form) =>
    html`<${Card}
      key=${keyOf(card)}
      card=${card}
      acts=${acts}
      ...${form}
      open=${() => go({ page: "Review", proposal: card.id })}
    />`;
  /** @type {(decision: { key: string }) => unknown} */
  const outcomeOf = ({ key }) => {
    const card = decided.find(({ id }) => id === key);
    return card ? drawn(card) : html`<p>This no longer waits for a decision.</p>`;
  };
  const lines = html`<${DecisionList} key="lines" list=${inbox.list} ...${{ acts, hasKeys, outcomeOf }} />`;
  const stack = [
    ...data.cards.filter(isFirst).map((card) => drawn(card, { compact: true })),
    html`<${Questions} key="own questions" all=${data.questions.filter(isOwn)} acts=${acts} />`,
    ...cards.filter((card) => !isFirst(card)).map((card) => drawn(card, { compact: true })),
    othersBelow > 0 && html`<h3 key="others">${othersBelow} ${othersBelow === 1 ? "waits" : "wait"} for others</h3>`,
    html`<${Questions} key="questions" all=${data.questions.filter((asked) => !isOwn(asked))} acts=${acts} />`,
    ...data.cards.filter((card) => !isOwn(card) && !isFirst(card)).map((card) => drawn(card, { compact: true })),
  ];
  // One list, so that a card which is decided keeps what it says.
  const list = [
    ...(inbox.isList ? [lines] : stack),
    expired.length > 0 && html`<h3 key="expired">Expired, and still possible</h3>`,
    ...expired.map((card) => drawn(card, { compact: true, folded: !card.may_vote })),
    decided.length > 0 && html`<h3 key="decided">Decided today</h3>`,
    html`<${AllDecidedCalls} key="calls" cards=${decided} />`,
    ...decided.map((card) => drawn(card)),
  ];
  const all = `Approve all ${together.length} that only add nodes from the catalog, and that nobody opposes`;
  return html`<main class="page" ref=${inbox.page}>
    <header>
      <h2 tabindex="-1">${count ? `${count} ${count === 1 ? "decision waits" : "decisions wait"}` : idle}</h2>
      ${count > 0 && html`<span class="dim">in ${data.places.join(", ")} · oldest ${ago(data.oldest)}</span>`}
      ${together.length > 1 && html`<${DecidingButton} about=${ballots.join()} onClick=${approveAll}>${all}<//>`}
    </header>
    ${said && html`<p role="status" class="bad">${said}</p>`}
    ${count + others === 0 && html`<${Empty}>Proposals that need a vote, and questions of nodes, appear here.<//>`}
    ${list}
  </main>`;
}
