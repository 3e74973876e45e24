// What a voter can do to single steps: leave one out, edit a value, or remark on it.

import { useEffect, useRef, useState } from "preact/hooks";
import type { CardData } from "../messages.d.ts";
import { type Deciding, mayAct } from "./deciding.tsx";
import { DecidingButton } from "./deciding_button.tsx";
import type { StepControls } from "./worded_steps.tsx";

/** The remarks that are not sent yet, by step. */
type Drafts = ReadonlyMap<string, string>;

/** Without `deciding`, the steps only show their remarks. */
export function useStepControls(card: CardData, deciding?: Deciding): StepControls {
  const [drafts, setDrafts] = useState<Drafts>(new Map());
  const toggleDraft = (name: string) => {
    const next = new Map(drafts);
    if (!next.delete(name)) next.set(name, "");
    setDrafts(next);
  };
  const editing = mayAct(card) && card.editable ? deciding : undefined;
  const rows = new Map(card.added?.rows.map((row) => [row.node, row]));
  return {
    tick: ({ name }) => editing && rows.size > 1 && rows.has(name) && <Tick node={name} deciding={editing} />,
    field: ({ name, settings }, parameter) => {
      const literal = rows.get(name)?.params[parameter];
      const isSecret = settings.some((setting) => setting.name === parameter && setting.value.includes("<hidden>"));
      if (!editing || literal === undefined || isSecret) return null;
      return <Field node={name} parameter={parameter} literal={literal} deciding={editing} />;
    },
    button: ({ name }) =>
      editing &&
      card.may_vote && (
        <button
          type="button"
          class="link"
          aria-label={`Remark on ${name}`}
          aria-expanded={drafts.has(name)}
          onClick={() => toggleDraft(name)}
        >
          Remark
        </button>
      ),
    remarks: (steps) => {
      const names = steps.map(({ name }) => name);
      // A card that an earlier release has saved has no remarks.
      const { remarks: all = [] } = card;
      const remarks = all.filter(({ nodes }) => nodes.some((node) => names.includes(node)));
      return (
        <>
          {remarks.map(({ by, text, nodes }) => (
            <p class="step-remark" key={by + text}>
              <b>{by}</b> {names.length > 1 && <span class="dim">on {nodes.join(", ")}: </span>}
              {text}
            </p>
          ))}
          {editing &&
            names
              .filter((name) => drafts.has(name))
              .map((node) => <RemarkForm key={node} deciding={editing} {...{ node, card, drafts, setDrafts }} />)}
        </>
      );
    },
  };
}

type Props = { node: string; deciding: Deciding };

function Tick({ node, deciding: { left, setLeft } }: Props) {
  const others = left.filter((name) => name !== node);
  return (
    <input
      type="checkbox"
      title="Untick to leave this node out"
      checked={!left.includes(node)}
      onChange={(event) => setLeft(event.currentTarget.checked ? others : [...others, node])}
    />
  );
}

function Field({ node, parameter, literal, deciding }: Props & { parameter: string; literal: string }) {
  const { values, setValues } = deciding;
  const edit = values.find((value) => value[0] === node && value[1] === parameter);
  const others = values.filter((value) => value !== edit);
  const change = (text: string) => setValues(text === literal ? others : [...others, [node, parameter, text]]);
  const text = edit?.[2] ?? literal;
  // A text area wraps, where an input would cut a value off.
  return (
    <span class="step-field">
      <span aria-hidden="true">{text} </span>
      <textarea
        rows={1}
        cols={1}
        aria-label={`${node}: ${parameter}`}
        value={text}
        onInput={(event) => change(event.currentTarget.value)}
      />
    </span>
  );
}

type RemarkProps = Props & { card: CardData; drafts: Drafts; setDrafts: (drafts: Drafts) => void };

/** A request can end the vote, so the button sends the remarks on all steps at once. */
function RemarkForm({ node, card, deciding, drafts, setDrafts }: RemarkProps) {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => input.current?.focus(), []);
  const remarks = [...drafts].filter(([, text]) => text.trim());
  const send = async () => {
    // A voter has one ballot, so a further request has to repeat the earlier one.
    const earlier = card.remarks.filter(({ is_own }) => is_own);
    const nodes = [...new Set([...earlier.flatMap((remark) => remark.nodes), ...remarks.map(([name]) => name)])];
    const texts = remarks.map(([name, text]) => (nodes.length > 1 ? `${name}: ${text}` : text));
    const reason = [...earlier.map(({ text }) => text), ...texts].join(" · ");
    const ballot = { act: "vote", proposal: card.id, choice: "request_changes", seen: card.seen } as const;
    const error = await deciding.send({ ...ballot, reason, nodes }, "You have asked for changes.");
    if (!error) setDrafts(new Map());
  };
  return (
    <div class="step-remark is-draft">
      <input
        ref={input}
        aria-label={`What should change in ${node}`}
        placeholder={`What should change in ${node}?`}
        value={drafts.get(node)}
        onInput={(event) => setDrafts(new Map(drafts).set(node, event.currentTarget.value))}
      />
      <DecidingButton about={deciding.about} disabled={deciding.busy || !remarks.length} onClick={send}>
        Ask {card.by} for {remarks.length > 1 ? `these ${remarks.length} changes` : "this change"}
      </DecidingButton>
    </div>
  );
}
