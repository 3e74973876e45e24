// An opened case: its stages in order, which read as one conversation.

import { Conversation } from "../conversation/conversation.tsx";
import type { OpenedCase } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Said } from "../review/controls.tsx";
import { useAction } from "../review/hooks.ts";
import { Fields } from "./fields.tsx";
import { StateSign } from "./states.tsx";

type Props = { of: OpenedCase; run: string; hasSteps: boolean; shownAbove: string[] };

export function Stages({ of, run, hasSteps, shownAbove }: Props) {
  return (
    <ol class="case-stages" aria-label="Stages">
      {of.stages.map(({ name, state, result, warning, has_steps }) => (
        <li key={name}>
          <StateSign state={state} /> <b>{name}</b>
          {hasSteps && has_steps && <Conversation run={run} node={name} item={of.key} shownAbove={shownAbove} />}
          {warning && <p class="warn">{warning}</p>}
          {has_steps && result.length > 0 && <h4>Result</h4>}
          <Fields of={result} />
        </li>
      ))}
    </ol>
  );
}

export function RetryCase({ of, acts }: { of: OpenedCase; acts: Acts }) {
  const { said, send } = useAction(acts);
  return (
    <div>
      <button type="button" onClick={() => void send({ act: "retry", case: of.key })}>
        Retry on the newest version
      </button>
      <Said text={said} />
    </div>
  );
}
