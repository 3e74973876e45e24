// The conversation of a node or an item. After a rewind, it shows both conversations from where they part.

import { useContext, useEffect, useRef, useState } from "preact/hooks";
import type { ConversationAsked, ConversationData, RewindData, ThreadData, TurnData } from "../messages.d.ts";
import { Link } from "../review/controls.tsx";
import { Channel, type ConversationBench, useConversation } from "./channel.ts";
import { useGoToTurn, type WantedTurn } from "./go_to_turn.ts";
import { Lanes } from "./lanes.tsx";
import { useLatestInSight } from "./latest_in_sight.ts";
import { Fold, onlyAsksFor, Row, Turn, type TurnHost } from "./turn.tsx";

/** `decidedAbove` is the id of a call whose buttons are already on the card around the conversation. */
type Props = Pick<ConversationAsked, "run" | "node" | "item" | "call" | "trial" | "version"> & {
  decidedAbove?: string;
  hasTitle?: boolean;
  shownAbove?: string[];
  /** Given if the lanes of the whole case stand above it. */
  inCase?: { wanted: WantedTurn | undefined };
};
export type Host = TurnHost & { turns: Record<string, TurnData>; showMore: () => void };

export function Conversation(props: Props) {
  const bench = useContext(Channel);
  if (!bench) return <p class="dim">A saved page has no conversations.</p>;
  return (
    <Followed
      key={JSON.stringify([props.run, props.node, props.item, props.call, props.version])}
      bench={bench}
      {...props}
    />
  );
}

function Followed({
  bench,
  decidedAbove = "",
  hasTitle = false,
  shownAbove = [],
  inCase,
  ...subject
}: Props & { bench: ConversationBench }) {
  const [trial, setTrial] = useState(subject.trial ?? "");
  const [pages, setPages] = useState(1);
  const [whole, setWhole] = useState<string[]>([]);
  const message = useConversation({ ...subject, trial, pages, whole });
  const heading = useRef<HTMLElement>(null);
  const hasMoved = useRef(false);
  const shown = message?.shown;
  const talk = useRef<HTMLElement>(null);
  const [wanted, setWanted] = useState<WantedTurn>();
  useGoToTurn(talk, inCase?.wanted ?? wanted, shown?.thread, () => setPages(pages * 2));
  // Above the conversation of a node that has ended stands its result, and beside a rewind the start matters.
  const isOver = Boolean(shown?.thread.result || shown?.thread.error);
  // After a note, the reader stays at the note, because the new pass begins by replaying the old answer.
  const wasOver = useRef(false);
  wasOver.current ||= isOver;
  useLatestInSight(talk, shown?.rewind === null && !inCase && (hasTitle || Boolean(subject.call) || !wasOver.current));
  // The button that had the focus is gone, and may have been far down.
  useEffect(() => void (hasMoved.current && heading.current?.focus()), [shown?.rewind?.id]);
  if (!shown) return <p class="empty">{message ? `No conversation: ${message.error}` : "Loading …"}</p>;
  const showRewind = (id: string) => {
    hasMoved.current = true;
    setTrial(id);
  };
  const host: Host = {
    shown,
    turns: message.turns,
    acts: bench.acts.bind(bench),
    decidedAbove,
    shownAbove,
    whole,
    showWhole: (id) => setWhole([...whole, id]),
    showMore: () => setPages(pages + 1),
    showRewind,
  };
  return (
    <section
      ref={talk}
      class={`hx-part talk${subject.call ? " on-card" : ""}`}
      tabIndex={subject.call ? 0 : undefined}
      aria-label={`Conversation: ${shown.title}`}
    >
      <div class="talk-heading">
        <b ref={heading} tabIndex={-1}>
          {hasTitle ? shown.title : "Conversation"}
          {subject.version && ` in v${subject.version}`}
        </b>
        {!shown.rewind && <span class="dim">{shown.thread.summary}</span>}
        <Shortcuts host={host} />
        <Rewinds shown={shown} pick={showRewind} />
      </div>
      {Boolean(bench.parts.run?.past) && <p class="warn">This is the conversation as it is now.</p>}
      {message.lanes && !inCase && !shown.rewind && (
        <Lanes of={message.lanes} goTo={({ turn }) => setWanted({ turn })} />
      )}
      {shown.rewind ? <Parted rewind={shown.rewind} host={host} /> : <Thread of={shown.thread} host={host} />}
      {!shown.rewind && !shown.thread.first.length && !shown.thread.writing.length && (
        <p class="dim">No call of a model or a tool is recorded.</p>
      )}
    </section>
  );
}

/** What waits is at the end, which may be many screens down. */
function Shortcuts({ host: { shown, turns } }: { host: Host }) {
  const ids = [...shown.thread.first, ...shown.thread.last];
  if (!ids.some((id) => turns[id]?.vote ?? turns[id]?.question)) return null;
  const jump = (from: Element) => from.closest(".talk")?.querySelector<HTMLElement>(".step.waits")?.focus();
  return (
    <button type="button" class="link" onClick={(event) => jump(event.currentTarget)}>
      Go to what waits
    </button>
  );
}

function Rewinds({ shown, pick }: { shown: ConversationData; pick: (id: string) => void }) {
  if (!shown.rewinds.length) return null;
  return (
    <select aria-label="Rewinds" value={shown.rewind?.id ?? ""} onInput={(event) => pick(event.currentTarget.value)}>
      <option value="">The run alone</option>
      {shown.rewinds.map((id, k) => (
        <option key={id} value={id}>
          Beside rewind {k + 1}
        </option>
      ))}
    </select>
  );
}

type PartedProps = { rewind: RewindData; host: Host; names?: [string, string] };

export function Parted({ rewind, host, names = ["In the run", "After the rewind"] }: PartedProps) {
  const { thread } = host.shown;
  return (
    <>
      {rewind.shared.first.length > 0 && (
        <Fold label="The steps that both share">
          <Thread of={rewind.shared} host={host} />
        </Fold>
      )}
      <div class="parted">
        <div role="group" aria-label={names[0]}>
          <p class="side-name">
            <b>{names[0]}</b> <span class="dim">{thread.summary}</span>
          </p>
          <Thread of={thread} host={host} />
        </div>
        <div role="group" aria-label={names[1]}>
          <p class="side-name">
            <b>{names[1]}</b> <span class="dim">{rewind.is_over ? rewind.thread.summary : "running …"}</span>
          </p>
          <Thread of={rewind.thread} host={host} />
        </div>
      </div>
    </>
  );
}

function Thread({ of, host }: { of: ThreadData; host: Host }) {
  const draw = (id: string, at: number, ids: string[]) => {
    const [before, turn, next] = [at - 1, at, at + 1].map((k) => host.turns[ids[k] ?? ""]);
    if (!turn || onlyAsksFor(turn, next)) return null;
    const asker = onlyAsksFor(before, turn) ? before : undefined;
    return <Turn key={turn.step_id || id} id={id} turn={turn} asker={asker} host={host} />;
  };
  return (
    <>
      {of.notes.map((note) => (
        <p key={note} class="warn">
          {note}
        </p>
      ))}
      <ol class="turns">
        {of.first.map(draw)}
        {of.hidden > 0 && (
          <Row label="…">
            <Link act={host.showMore}>Show more of the {of.hidden.toLocaleString("en")} turns in between</Link>
          </Row>
        )}
        {of.last.map(draw)}
        {of.writing.map((text, k) => (
          <Row key={k} label="model">
            <div class="verbatim">
              {text} <span class="dim">writing …</span>
            </div>
          </Row>
        ))}
        {of.error && (
          <Row label="error">
            <div class="verbatim bad">{of.error}</div>
          </Row>
        )}
        {of.result && host.shown.rewind && (
          <Row label="result">
            <div class="verbatim">{of.result}</div>
          </Row>
        )}
      </ol>
    </>
  );
}
