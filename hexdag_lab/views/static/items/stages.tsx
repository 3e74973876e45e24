// An opened case: its stages in order, which read as one conversation.

import { useState } from "preact/hooks";
import { useConversation } from "../conversation/channel.ts";
import { Conversation } from "../conversation/conversation.tsx";
import { Lanes } from "../conversation/lanes.tsx";
import type { DoCase, LaneMark, OpenedCase } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Said } from "../review/controls.tsx";
import { useAction } from "../review/hooks.ts";
import { Twice } from "../workbench/parts.js";
import { Fields } from "./fields.tsx";
import { StateSign } from "./states.tsx";

type Props = { of: OpenedCase; run: string; hasSteps: boolean; shownAbove: string[] };

export function Stages({ of, run, hasSteps, shownAbove }: Props) {
  const lanes = useConversation({ run, item: of.key, lanes_only: true })?.lanes;
  const [wanted, setWanted] = useState<LaneMark>();
  const inCase = (stage: string) => ({ wanted: wanted?.node === stage ? wanted : undefined });
  return (
    <>
      {lanes && <Lanes of={lanes} goTo={(mark) => setWanted({ ...mark })} />}
      <ol class="case-stages" aria-label="Stages">
        {of.stages.map(({ name, state, result, warning, has_steps }) => (
          <li key={name}>
            <StateSign state={state} /> <b>{name}</b>
            {hasSteps && has_steps && (
              <Conversation run={run} node={name} item={of.key} shownAbove={shownAbove} inCase={inCase(name)} />
            )}
            {warning && <p class="warn">{warning}</p>}
            {has_steps && result.length > 0 && <h4>Result</h4>}
            <Fields of={result} />
          </li>
        ))}
      </ol>
    </>
  );
}

export function CaseButtons({ of, state, acts }: { of: OpenedCase; state: string; acts: Acts }) {
  const { said, send } = useAction(acts);
  const steer = (verb: DoCase["verb"]) => void send({ act: "case", verb, key: of.key });
  const hasEnded = state === "done" || state === "cancelled";
  if (hasEnded && !of.can_retry) return null;
  return (
    <div class="case-buttons">
      {of.can_retry && (
        <button type="button" onClick={() => steer("retry")}>
          Retry on the newest version
        </button>
      )}
      {!hasEnded && (
        <Twice key={of.key} label="Cancel this case" again="Cancel it for good?" act={() => steer("cancel")} />
      )}
      <Said text={said} />
    </div>
  );
}
