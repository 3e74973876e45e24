// The cases behind a count of a proposal's test, one at a time, with both sides next to each other.

import { useContext, useEffect, useRef, useState } from "preact/hooks";
import { Fields } from "../items/fields.tsx";
import type { ChangedAction, ComparedStage, ItemField } from "../messages.d.ts";
import type { CasesProps } from "../review/case_test.tsx";
import { Choice, Link } from "../review/controls.tsx";
import { WordDiff } from "../text/word_diff.tsx";
import { Channel, useConversation } from "./channel.ts";
import { type Host, Parted } from "./conversation.tsx";
import { Fold } from "./turn.tsx";

export function ComparedCases({ title, keys, proposal, current, close }: CasesProps) {
  const [at, moveTo] = useState(0);
  const box = useRef<HTMLElement>(null);
  useEffect(() => box.current?.focus(), []);
  return (
    <section ref={box} class="compared-cases talk" aria-label={title} tabIndex={-1}>
      <div class="title-row">
        <select aria-label="Case" value={at} onInput={(event) => moveTo(Number(event.currentTarget.value))}>
          {keys.map((key, index) => (
            <option value={index}>{key}</option>
          ))}
        </select>
        <button type="button" disabled={at + 1 === keys.length} onClick={() => moveTo(at + 1)}>
          Next case
        </button>
        <span class="dim">
          {at + 1} of {keys.length} · {title}
        </span>
        <Link act={close}>Close</Link>
      </div>
      <Case key={at} test={proposal} item={keys[at] ?? ""} names={[current, "proposed"]} />
    </section>
  );
}

function Case({ test, item, names }: { test: string; item: string; names: [string, string] }) {
  const bench = useContext(Channel);
  const [pair, setPair] = useState("0");
  const [pages, setPages] = useState(1);
  const [whole, setWhole] = useState<string[]>([]);
  const message = useConversation({ test, item, pair: Number(pair), pages, whole });
  if (!bench || !message?.compared) return <p class="dim">{message?.error ?? "Loading …"}</p>;
  const { finding, rating, value, pairs, faults, actions, stages } = message.compared;
  const runs = Array.from({ length: pairs }, (_, index): [string, string] => [String(index), `Run ${index + 1}`]);
  const hostOf = ({ conversations }: ComparedStage): Host => ({
    shown: conversations,
    turns: message.turns,
    acts: bench.acts.bind(bench),
    decidedAbove: "",
    shownAbove: [],
    whole,
    showWhole: (id) => setWhole([...whole, id]),
    showMore: () => setPages(pages + 1),
    showRewind: () => undefined,
  });
  return (
    <>
      <p>
        <b>{finding}</b> {rating}
      </p>
      <Fields of={value} />
      {pairs > 1 && <Choice label="Runs of this case" options={runs} value={pair} pick={setPair} />}
      <div class="parted">
        {names.map((name, side) => (
          <div>
            <p class="side-name">
              <b>{name}</b>
            </p>
            {faults[side] && <p class="bad">✕ {faults[side]}</p>}
          </div>
        ))}
      </div>
      {actions.map((action) => (
        <Action {...action} />
      ))}
      {stages.map((stage) => (
        <Result key={stage.name} {...stage} />
      ))}
      {stages.map((stage) => (
        <Stage key={stage.name} host={hostOf(stage)} names={names} />
      ))}
    </>
  );
}

function Action({ tool, change, fields }: ChangedAction) {
  return (
    <>
      <h4>
        {tool} <span class={`action-change ${change}`}>{change === "text" ? "reworded" : change}</span>
      </h4>
      {change === "added" || change === "dropped" ? (
        <div class="parted">
          {["dropped", "added"].map((side) => (side === change ? <Fields of={fields} /> : <i class="dim">no call</i>))}
        </div>
      ) : (
        <Sides fields={fields} />
      )}
    </>
  );
}

function Result({ name, result }: ComparedStage) {
  const same = result.filter(({ before }) => before === null);
  const differs = same.length < result.length;
  return (
    <>
      {differs && [<h4>Result of {name}</h4>, <Sides fields={result} />]}
      {same.length > 0 && (
        <Fold label={differs ? "Its other fields are the same" : `The result of ${name} is the same`}>
          <Fields of={same} />
        </Fold>
      )}
    </>
  );
}

/** Each side has its whole text, with the words marked that the other lacks. */
function Sides({ fields }: { fields: ItemField[] }) {
  const changed = fields.filter(({ before }) => before !== null);
  return (
    <div class="parted">
      {changed.map(({ name, text, before }) =>
        (["before", "after"] as const).map((side) => (
          <div>
            <span class="dim">{name}</span> <WordDiff before={before ?? ""} after={text} only={side} />
          </div>
        )),
      )}
    </div>
  );
}

function Stage({ host, names }: { host: Host; names: [string, string] }) {
  const { node, thread, rewind } = host.shown;
  if (!rewind) return null;
  const differs = [thread, rewind.thread].some((side) => side.first.length || side.error);
  if (!differs && !rewind.shared.first.length) return null;
  return (
    <details open={differs}>
      <summary>
        <b>Conversations in {node}</b>{" "}
        <span class="dim">{differs ? "from where they part" : "show no difference"}</span>
      </summary>
      <Parted rewind={rewind} host={host} names={names} />
    </details>
  );
}
