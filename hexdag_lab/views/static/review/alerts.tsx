// What a voter must not miss. Every form of a card begins with these.

import { TriangleAlert } from "lucide-preact";
import type { CardData } from "../messages.d.ts";
import type { CardActs } from "../pages/actions.d.ts";
import { Said } from "./controls.tsx";
import { useAction } from "./hooks.ts";

type Props = { card: CardData; acts?: CardActs | undefined };

function RetryListening({ card, acts }: { card: CardData; acts: CardActs }) {
  const { said, send } = useAction(acts);
  return (
    <p>
      <button type="button" onClick={() => void send({ act: "retry_listening", proposal: card.id })}>
        Retry on the newest version
      </button>
      <Said text={said} />
    </p>
  );
}

export function ProposeRevert({ proposal, acts }: { proposal: string; acts: CardActs }) {
  const { said, failed, busy, send } = useAction(acts);
  const propose = () => void send({ act: "propose_revert", proposal }, "Proposed. Its card is with the decisions.");
  return (
    <>
      <button type="button" disabled={busy} onClick={propose}>
        Propose the revert
      </button>
      <Said text={said} failed={failed} />
    </>
  );
}

export const Alerts = ({ card, acts }: Props) => (
  <>
    {card.alerts.map(({ kind, tone, headline, details }) => (
      <section key={kind} class={`card-alert is-${tone}`} data-alert={kind}>
        <TriangleAlert size={16} aria-hidden="true" />
        <div>
          <b>{headline}</b>
          {details.map((detail) => (
            <p key={detail}>{detail}</p>
          ))}
          {kind === "listening" && acts && <RetryListening card={card} acts={acts} />}
          {kind === "worse" && acts && card.can_revert && <ProposeRevert proposal={card.id} acts={acts} />}
        </div>
      </section>
    ))}
  </>
);
