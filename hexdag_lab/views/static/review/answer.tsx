// The answer of an agent that computes. A model has written its words, so they stay plain text.

import type { AnswerData, CardData } from "../messages.d.ts";
import type { Shown } from "../node/data.d.ts";
import { Preview } from "../node/preview.tsx";

export const Words = ({ of: { words, stale, remarks } }: { of: AnswerData }) => (
  <>
    {words && <p class="answer-words">{words}</p>}
    {stale && <p class="warn">{stale}</p>}
    {remarks.map((remark) => (
      <p key={remark} class="warn">
        {remark}
      </p>
    ))}
  </>
);

/** Its question, words and result. The card's diff has the code. */
export function ProposedAnswer({ card: { answer, answer_result: result, heading } }: { card: CardData }) {
  if (!answer) return null;
  return (
    <section class="proposed-answer" aria-label="Answer">
      {answer.question !== heading && <blockquote>{answer.question}</blockquote>}
      <Words of={answer} />
      {result && <Preview shown={result as Shown} />}
    </section>
  );
}
