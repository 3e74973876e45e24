// What a voter must not miss. Every form of a card begins with these.

import { TriangleAlert } from "lucide-preact";
import type { CardData } from "../messages.d.ts";

export const Alerts = ({ card }: { card: CardData }) => (
  <>
    {card.alerts.map(({ kind, tone, headline, details }) => (
      <section key={kind} class={`card-alert is-${tone}`} data-alert={kind}>
        <TriangleAlert size={16} aria-hidden="true" />
        <div>
          <b>{headline}</b>
          {details.map((detail) => (
            <p key={detail}>{detail}</p>
          ))}
        </div>
      </section>
    ))}
  </>
);
