// What an answer assumes, and what the other readings give. A click on one shows what a decision would move.

import { useContext, useEffect, useState } from "preact/hooks";
import { Channel } from "../conversation/channel.ts";
import type { NodeFinding, ShownAssumption, ShownDecision, ShownReading } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Said } from "../review/controls.tsx";
import { DecidingButton } from "../review/deciding_button.tsx";
import { useAction } from "../review/hooks.ts";
import { Moves } from "./moves.tsx";
import { Toggle } from "./toggle.tsx";

/** Without `acts`, nothing can be clicked. */
type Props = { of: NodeFinding; acts?: Acts | undefined };
type Choice = { name: string; option: string };
type LineProps = Props & {
  assumption: ShownAssumption;
  chosen: string | undefined;
  choose: (option?: string) => void;
  action: ReturnType<typeof useAction>;
};

const OUTCOMES = { missing: "", pending: "running …", same: "the same on this data", failed: "fails", changed: "" };
const ASK_AGAIN_AFTER = 400; // milliseconds, while a preview is under way

export function Assumptions({ of, acts }: Props) {
  const bench = useContext(Channel);
  const [isOpen, setOpen] = useState(false);
  const [choice, setChoice] = useState<Choice>();
  const [obstacle, setObstacle] = useState("");
  const action = useAction(acts ?? (() => Promise.resolve("")));
  const box = of.assumptions;
  // The page asks only now, so the readings never delay the answer.
  useEffect(() => {
    if (box?.is_due) void bench?.acts({ t: "readings", run: of.run, node: of.node }).then(setObstacle);
  }, [box?.is_due, box?.result_id]);
  useEffect(() => setChoice(undefined), [box?.result_id]);
  if (!box) return null;

  const line = (assumption: ShownAssumption) => {
    const { name } = assumption;
    const choose = (option?: string) => {
      action.say("");
      setChoice(option === undefined ? undefined : { name, option });
    };
    const chosen = choice?.name === name ? choice.option : undefined;
    return <Line key={name} acts={box.may_decide ? acts : undefined} {...{ of, assumption, chosen, choose, action }} />;
  };
  // One list with keys, so that a line keeps its preview and the focus when its readings arrive.
  const isInSight = ({ is_folded, name }: ShownAssumption) => !is_folded || isOpen || name === choice?.name;
  return (
    <section class="hx-part assumptions" aria-label="Assumptions">
      <div class="assumption assumptions-head">
        <b>It assumes</b>
        {box.all.some(isInSight) && <span class="dim">otherwise</span>}
      </div>
      {[
        ...box.all.filter(({ is_folded }) => !is_folded).map(line),
        box.fold && (
          <div key=" fold" class="assumptions-fold">
            <Toggle label={box.fold} isOpen={isOpen} set={setOpen} />
          </div>
        ),
        ...box.all.filter((assumption) => assumption.is_folded && isInSight(assumption)).map(line),
      ]}
      {box.is_due && obstacle && <p class="said dim">{obstacle}</p>}
      <Said text={action.said} failed={action.failed} />
    </section>
  );
}

function Line(props: LineProps) {
  const { of, acts, assumption, chosen, choose, action } = props;
  const { name, question, option, standing, others, remark } = assumption;
  const follow = () => void action.send({ act: "decide", name, option: null, only: of.node });
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== "Escape" || chosen === undefined) return;
    event.stopPropagation();
    (event.currentTarget as HTMLElement).querySelector<HTMLElement>("[aria-expanded=true]")?.focus();
    choose();
  };
  return (
    <div role="group" aria-label={question} onKeyDown={onKeyDown}>
      <div class="assumption">
        <bdi>{question}</bdi>
        <span>
          <b dir="auto">{option}</b> {standing && <small class="dim">{standing}</small>}
        </span>
        <span class="readings">
          {others.map((reading) => (
            <Reading key={reading.option} reading={reading} {...props} />
          ))}
        </span>
        {others.map(
          (other) => other.state === "failed" && <small class="bad">{`“${other.option}” fails: ${other.text}`}</small>,
        )}
        {remark && <small class="warn">{remark}</small>}
        {acts && assumption.is_own && (
          <small>
            <DecidingButton about={`${of.node} ${name}`} class="link" disabled={action.busy} onClick={follow}>
              Follow the other answers again
            </DecidingButton>
          </small>
        )}
      </div>
      {acts && chosen !== undefined && <Preview key={chosen} {...props} chosen={chosen} />}
    </div>
  );
}

function Reading({ reading, acts, chosen, choose }: LineProps & { reading: ShownReading }) {
  const { option, state, text, then } = reading;
  const hint = acts && state === "missing" ? "see what it gives" : OUTCOMES[state];
  const content = [
    <bdi>{option}</bdi>,
    " ",
    state === "changed" ? (
      <span>{then && text.endsWith(then) ? [text.slice(0, -then.length), <b>{then}</b>] : text}</span>
    ) : (
      <span class={state === "failed" ? "bad" : "dim"}>{hint}</span>
    ),
  ];
  if (!acts) return <span class="reading-of">{content}</span>;
  const isChosen = option === chosen;
  return (
    <button
      type="button"
      class="reading-of"
      aria-expanded={isChosen}
      onClick={() => choose(isChosen ? undefined : option)}
    >
      {content}
    </button>
  );
}

function Preview({ of, assumption, chosen, choose, action }: LineProps & { chosen: string }) {
  const bench = useContext(Channel);
  const [preview, setPreview] = useState<ShownDecision | string>(); // a text is a refusal
  const [pointsAtKeep, setPointsAtKeep] = useState(false);
  const { name, option } = assumption;
  useEffect(() => {
    if (typeof preview === "string" || preview?.is_over) return undefined;
    const ask = () => bench?.acts({ t: "preview", run: of.run, node: of.node, name, option: chosen }).then(setPreview);
    const timer = setTimeout(ask, preview ? ASK_AGAIN_AFTER : 0);
    return () => clearTimeout(timer);
  }, [preview]);
  const decide = async (choice: { option: string; only?: string }) => {
    if (await action.send({ act: "decide", name, ...choice })) return;
    choose();
  };
  const decision = typeof preview === "object" ? preview : undefined;
  const keep = chosen === option ? undefined : decision?.keep;
  const about = `${of.node} ${name} ${chosen}`;
  const point = (isOn: boolean) => () => setPointsAtKeep(isOn);
  return (
    <div class="assumption-preview" aria-live="polite">
      {preview === undefined && <p class="dim">Loading …</p>}
      {typeof preview === "string" && <p class="bad">{preview}</p>}
      {decision && <Moves of={keep && pointsAtKeep ? { ...decision, line: keep.line } : decision} />}
      <div class="finding-row">
        {decision && (
          <DecidingButton
            about={about}
            class="primary"
            disabled={action.busy}
            onClick={() => void decide({ option: chosen })}
          >
            Decide for all
          </DecidingButton>
        )}
        {preview !== undefined && (
          <DecidingButton
            about={about}
            disabled={action.busy}
            onClick={() => void decide({ option: chosen, only: of.node })}
          >
            Only this answer
          </DecidingButton>
        )}
        {keep && (
          <DecidingButton
            about={about}
            class="link"
            disabled={action.busy}
            onPointerEnter={point(true)}
            onPointerLeave={point(false)}
            onFocus={point(true)}
            onBlur={point(false)}
            onClick={() => (keep.moves_others ? choose(option) : void decide({ option }))}
          >
            Keep “<bdi>{option}</bdi>” for all{keep.moves_others && " …"}
          </DecidingButton>
        )}
      </div>
    </div>
  );
}
