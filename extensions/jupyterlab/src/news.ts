// What waits for the user in all labs: how much, and what has not been announced yet.

import type { CardData } from "../../../hexdag_lab/views/static/messages.d.ts";
import { doubtHeading } from "../../../hexdag_lab/views/static/review/doubts.tsx";
import type { Asked } from "../../../hexdag_lab/views/static/review/question.tsx";
import { headingOf, keyOf } from "../../../hexdag_lab/views/static/review/tool_calls.tsx";

type Lab = { id: string; runs: { led: boolean; status: string }[]; inbox: CardData[]; questions: Asked[] };
/** `key` is unique among all labs, also if a store is made anew. Several decisions may share a `card`. */
type Decision = { id: string; key: string; card: string; text: string };

const ANNOUNCED = "hexdag-lab:announced"; // in the tab's storage, which outlasts a reload
const MAX_REMEMBERED = 2000;

export class News {
  labs: Lab[] = [];
  running = 0;
  private decisions: Decision[] = [];

  get waiting(): number {
    return this.decisions.length;
  }

  waits({ card }: Decision): boolean {
    return this.decisions.some((decision) => decision.card === card);
  }

  /** Returns a decision for each new card. A lab is gone while its kernel restarts, and its cards are not new then. */
  take({ labs }: { labs: Lab[] }): Decision[] {
    const decisions = labs.flatMap(decisionsOf);
    const announced = new Set<string>(JSON.parse(sessionStorage.getItem(ANNOUNCED) ?? "[]"));
    const fresh = decisions.filter((decision) => !announced.has(decision.key) && !this.waits(decision));
    const keys = new Set([...announced, ...decisions.map(({ key }) => key)]);
    sessionStorage.setItem(ANNOUNCED, JSON.stringify([...keys].slice(-MAX_REMEMBERED)));
    this.labs = labs;
    this.decisions = decisions;
    this.running = labs.flatMap((lab) => lab.runs).filter((run) => run.led && run.status === "RUNNING").length;
    return [...new Map(fresh.map((decision) => [decision.card, decision])).values()];
  }
}

export function titleOf({ calls, answer, heading }: CardData): string {
  if (calls) return headingOf(calls);
  return answer ? `${answer.agent}'s answer to: ${answer.question}` : heading;
}

function decisionsOf(lab: Lab): Decision[] {
  const decision = ({ id, at }: CardData | Asked, card: string, text: string) => ({
    id,
    key: `${lab.id} ${id} ${at}`,
    card: `${lab.id} ${card}`,
    text,
  });
  const ofCard = (card: CardData) => decision(card, keyOf(card), `${card.file || card.run_label}: ${titleOf(card)}`);
  const ofQuestion = (asked: Asked) =>
    decision(asked, asked.card, `${asked.run_label}: ${asked.calls.length ? doubtHeading([asked]) : asked.text}`);
  const cards = lab.inbox.filter((card) => card.is_due ?? card.may_decide);
  return [...cards.map(ofCard), ...lab.questions.filter((asked) => !asked.barred).map(ofQuestion)];
}
