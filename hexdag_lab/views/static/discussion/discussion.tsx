// A run's discussion, laid out like a pull request: the thread, what waits for a decision, and a box to answer.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { CardData, DiscussionData, PostData } from "../messages.d.ts";
import { NoteRisks } from "../node/notes.tsx";
import type { Acts } from "../pages/actions.d.ts";
import { Card } from "../review/card.tsx";
import { isDecided } from "../review/deciding.tsx";
import { Changes } from "../review/facts.tsx";
import { Markdown } from "../text/markdown.tsx";
import { ago } from "../workbench/format.js";
import { useClock } from "../workbench/parts.js";
import { ChangeGraph } from "../graph/graph.tsx";

type Props = {
  of?: DiscussionData | null;
  cards: CardData[];
  acts: Acts;
  isPast: boolean;
  /** Draws the cards that have no place in the thread. */
  below: (cards: CardData[]) => ComponentChildren;
};

/** The thread has the reasons already. */
function withoutWords(card: CardData): CardData {
  const ballots = card.ballots.map((ballot) => ({ ...ballot, reason: "" }));
  return { ...card, reason: "", thread: [], ballots };
}

export function Discussion({ of, cards, acts, isPast, below }: Props) {
  const posted = new Set(of?.posts.map((post) => post.key));
  const withoutRepeats = (card: CardData) => (posted.has(card.id) ? withoutWords(card) : card);
  const inThread = (card: CardData) => posted.has(card.id) && isDecided(card);
  const outcomes = cards.filter(inThread).map(withoutRepeats);
  const open = cards.filter((card) => !isDecided(card));
  const lastPostAt = of?.posts.at(-1)?.at ?? 0;
  // A finished thread goes below a newer card, which it would push out of sight.
  const isOld = open.some((card) => card.at > lastPostAt) && !open.some((card) => posted.has(card.id));
  const thread = of && <Thread of={of} outcomes={outcomes} isOld={isOld} acts={acts} />;
  return (
    <>
      {!isOld && thread}
      {below(cards.filter((card) => !inThread(card)).map(withoutRepeats))}
      {isOld && thread}
      {of && of.to.length > 0 && !isPast && <MessageBox of={of} acts={acts} />}
    </>
  );
}

type ThreadProps = { of: DiscussionData; outcomes: CardData[]; isOld: boolean; acts: Acts };

function Thread({ of, outcomes, isOld, acts }: ThreadProps) {
  const list = useRef<HTMLOListElement>(null);
  const latest = of.posts.findLast((post) => !post.is_review)?.key;
  useLayoutEffect(() => {
    // Only the pane scrolls. `scrollIntoView` would also move the notebook around it.
    const pane = list.current?.parentElement;
    const post = list.current?.querySelector(".latest");
    if (!pane || !post || pane.querySelector("textarea:focus:not(:placeholder-shown)")) return;
    if (isOld) pane.scrollTop = 0;
    else pane.scrollTop += post.getBoundingClientRect().top - pane.getBoundingClientRect().top - 8;
  }, [latest, isOld]);
  if (!of.posts.length && !of.thinking.length) return null;
  return (
    <ol class="posts" aria-label="Discussion" ref={list}>
      {of.earlier > 0 && <li class="dim">{of.earlier} earlier posts are left out.</li>}
      {of.posts.map((post) => {
        const outcome = outcomes.find((card) => card.id === post.key);
        return (
          <Post key={post.key} of={post} isLatest={post.key === latest}>
            {outcome && <Card card={outcome} acts={acts} folded />}
          </Post>
        );
      })}
      {of.thinking.map((text) => (
        <li key={text} class="is-thinking">
          <span role="status">{text} …</span>
        </li>
      ))}
    </ol>
  );
}

/** It has its own clock, so that a tick does not draw the whole post again. */
function Age({ at }: { at: number }) {
  useClock(true);
  return <span class="dim">· {ago(at)}</span>;
}

function Post({ of, isLatest, children }: { of: PostData; isLatest: boolean; children: ComponentChildren }) {
  const { revision } = of;
  return (
    <li class={isLatest ? "post latest" : "post"} data-tone={of.tone}>
      <i class={of.is_person ? "initial of-person" : "initial"} aria-hidden="true">
        {[...of.by][0]}
      </i>
      <p class="post-head">
        <b>{of.by}</b> <span class={of.tone}>{of.did}</span> <Age at={of.at} />
      </p>
      {(of.text || revision || children) && (
        <div class="post-body">
          {of.text && <Markdown text={of.text} />}
          {revision && (
            <div class="post-change">
              {revision.picture && <ChangeGraph picture={revision.picture} />}
              <div>
                {revision.since && (
                  <span class="dim">
                    {revision.changes.length ? "Changes" : "No changes"} since {revision.since}
                  </span>
                )}
                <Changes lines={revision.changes} />
              </div>
            </div>
          )}
          {children}
        </div>
      )}
    </li>
  );
}

function MessageBox({ of: { to, unfinished, note_risks }, acts }: { of: DiscussionData; acts: Acts }) {
  const [text, setText] = useState("");
  const [chosen, setChosen] = useState("");
  const [error, setError] = useState("");
  const [isSending, setSending] = useState(false);
  const agent = to.includes(chosen) ? chosen : (to[0] ?? "");
  const maySend = !isSending && text.trim() !== "";
  const nodes = unfinished[agent] ?? [];
  async function send(action: Parameters<Acts>[0] = { act: "tell", agent, text }) {
    if (!maySend) return;
    setSending(true);
    const refusal = await acts(action);
    setSending(false);
    setError(refusal);
    if (!refusal) setText("");
  }
  return (
    <div class="message-box">
      <textarea
        rows={2}
        aria-label={`Message to ${agent}`}
        placeholder={`Tell ${agent} what to change, or ask a question`}
        value={text}
        readOnly={isSending}
        onInput={(event) => setText(event.currentTarget.value)}
        onKeyDown={(event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && void send()}
      />
      {error && (
        <p role="alert" class="bad">
          {error}
        </p>
      )}
      {to.length > 1 && (
        <select aria-label="Recipient" value={agent} onChange={(event) => setChosen(event.currentTarget.value)}>
          {to.map((name) => (
            <option key={name} value={name}>
              to {name}
            </option>
          ))}
        </select>
      )}
      <button type="button" disabled={!maySend} onClick={() => void send()}>
        Send
      </button>
      {nodes.length > 0 && (
        <p class="dim">
          A message does not reach the work of {agent}. Send it as a note to{" "}
          {nodes.map((node) => (
            <button
              key={node}
              type="button"
              disabled={!maySend}
              onClick={() => void send({ act: "send_note", node, text })}
            >
              {node}
            </button>
          ))}
        </p>
      )}
      {maySend && <NoteRisks risks={nodes.flatMap((node) => note_risks[node] ?? [])} />}
    </div>
  );
}
