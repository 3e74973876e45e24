// What a decision moves, below an answer before it is proposed, and on its card.

import { useContext, useEffect, useState } from "preact/hooks";
import { Channel } from "../conversation/channel.ts";
import type { CardData, MovedAnswer, ShownDecision } from "../messages.d.ts";
import { Result } from "./result.tsx";
import { Toggle } from "./toggle.tsx";

/** A decision from Python has had no click, so its card asks for the preview. */
export function MovesOfCard({ card, of }: { card: CardData; of: ShownDecision }) {
  const bench = useContext(Channel);
  const [obstacle, setObstacle] = useState("");
  useEffect(() => {
    if (of.is_due) void bench?.acts({ t: "readings", run: card.run, proposal: card.id }).then(setObstacle);
  }, [of.is_due, card.seen]);
  const headline = bench ? obstacle : "Open it in the dashboard to see which answers would move.";
  return <Moves of={of.is_due && headline ? { ...of, headline } : of} />;
}

export function Moves({ of }: { of: ShownDecision }) {
  return (
    <section class="moves" aria-label="What the decision moves">
      {of.headline && (
        <p>
          <b>{of.headline}</b>
        </p>
      )}
      {of.answers.length > 0 && (
        <table>
          <thead>
            <tr>
              <th>answer</th>
              <th>value</th>
              <th>now</th>
              <th>then</th>
            </tr>
          </thead>
          {of.answers.map((answer) => (
            <Moved key={answer.node} of={answer} />
          ))}
        </table>
      )}
      {of.remarks.map((remark) => (
        <p key={remark}>{remark}</p>
      ))}
      {of.line && [<p class="dim">{of.about_line}</p>, <pre>{of.line}</pre>]}
    </section>
  );
}

function Moved({ of: { node, label, now, then, error, result } }: { of: MovedAnswer }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <tbody>
      <tr>
        <th scope="row">{node}</th>
        {error ? (
          <td colSpan={3} class="bad">
            fails: <bdi>{error}</bdi>
          </td>
        ) : (
          <>
            <td dir="auto">{label}</td>
            <td dir="auto">{now}</td>
            <td>
              <b dir="auto">{then}</b>
              {result.length > 0 && <Toggle label="show" isOpen={isOpen} set={setOpen} />}
            </td>
          </>
        )}
      </tr>
      {isOpen && (
        <tr>
          <td colSpan={4} class="moved-result">
            <Result parts={result} name={node} sides={["with this option", "now"]} isPreview />
          </td>
        </tr>
      )}
    </tbody>
  );
}
