// The card of an agent's answer: its question, words and result, its whole code, its reviews, and its buttons.

import type { ComponentChildren } from "preact";
import { useContext, useMemo, useRef, useState } from "preact/hooks";
import { Assumptions } from "../finding/assumptions.tsx";
import { checksOf, Remarks, Reviews } from "../finding/finding.tsx";
import { Result } from "../finding/result.tsx";
import { Toggle } from "../finding/toggle.tsx";
import type { AnswerFacts, CardData, ReviewData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Markdown } from "../text/markdown.tsx";
import { ago, countdown } from "../workbench/format.js";
import { Alerts } from "./alerts.tsx";
import { useButtonsInSight } from "./buttons_in_sight.ts";
import { Barred, Link } from "./controls.tsx";
import { Answer, Approve, AskForChanges, type Deciding, isDecided, mayVote, Reject, useDeciding } from "./deciding.tsx";
import { DecidingButton } from "./deciding_button.tsx";
import { Lines } from "./diff.tsx";
import { Letter, Notes, outcomeOf, Vote, Waits } from "./facts.tsx";
import { useSeen } from "./hooks.ts";
import { Host } from "./host.ts";
import { sectionsOf } from "./patch.ts";
import { Sharing } from "./sharing.tsx";
import { Conversations } from "./tool_calls.tsx";
import { Needs, VoteBar } from "./vote_bar.tsx";

type Props = { card: CardData; answer: AnswerFacts };
type Open = (() => void) | undefined;
type FormProps = Props & { deciding: Deciding; open?: Open; children?: ComponentChildren };

const JUDGEMENTS = ["approve", "reject", "request_changes"];

/** The buttons stay in sight. Until the end of the code has been, they say that there is more. */
export function AnswerCard({ card, answer, deciding, open, children }: FormProps) {
  const frame = useButtonsInSight();
  const end = useRef<HTMLDivElement>(null);
  const hasSeenEnd = useSeen(end);
  const { finding } = card;
  const isOpen = !isDecided(card);
  const { namesRuns } = useContext(Host);
  const alertTexts = card.alerts.flatMap(({ headline, details }) => [headline, ...details]);
  return (
    <article
      ref={frame}
      class={`hx-part card answer-card ${isOpen ? card.risk : "is-decided"}`}
      data-proposal={card.id}
      tabIndex={-1}
      aria-label={`Proposal ${card.id}: ${card.heading}`}
    >
      <header>
        <h3>
          <Letter card={card} /> <bdi>{answer.question}</bdi>
        </h3>
        <p class="dim">
          {answer.place}, by <b>{answer.agent}</b> · <code>{answer.node}</code>
          {namesRuns && [" in ", <b>{card.run_label}</b>]}
          {isOpen && finding?.cost && ` · ${finding.cost} so far`}
          {open && [" · ", <Link act={open}>Review</Link>]}
        </p>
      </header>
      {!isOpen && <Outcome card={card} />}
      {answer.why_asked && <p class="warn">{answer.why_asked}</p>}
      <Alerts card={card} />
      <Words card={card} answer={answer} />
      {finding && !answer.read_it && (
        <Result
          parts={finding.result}
          name={answer.node}
          sides={answer.since ? [`answer ${answer.number}`, answer.since] : undefined}
        />
      )}
      {finding && <Assumptions of={finding} />}
      {finding && <Remarks all={finding.remarks.filter((remark) => !alertTexts.includes(remark))} />}
      {finding && <Remarks all={finding.cautions} />}
      <div class="answer-columns">
        <div>
          <Code card={card} answer={answer} />
          <div class="answer-end" ref={end} />
        </div>
        <Folds card={card} answer={answer}>
          <AllReviews card={card} />
        </Folds>
      </div>
      {isOpen && <Standing card={card} answer={answer} />}
      {isOpen && card.live && (
        <footer>
          <Buttons card={card} answer={answer} deciding={deciding} />
          {!hasSeenEnd && answer.code.length > 0 && (
            <p class="read-on">
              <Link act={() => end.current?.scrollIntoView({ block: "center" })}>↓ Read the rest of the code</Link>
            </p>
          )}
        </footer>
      )}
      {children}
    </article>
  );
}

function Words({ card, answer }: Props) {
  if (!answer.read_it) {
    return (
      <div class="finding-words">
        <Markdown text={answer.words} unsupported={card.finding?.unsupported} />
      </div>
    );
  }
  return (
    <p>
      Its words and its result are not shown here, because of <code>preview=False</code>. Read them in Python, as{" "}
      <code>.words</code> and <code>.result</code> of <code>{answer.read_it}</code>.
    </p>
  );
}

function Code({ card, answer }: Props) {
  const [section] = useMemo(() => sectionsOf(answer.code), [answer.code.join("\n")]);
  const hunk = section?.hunks[0];
  if (!section || !hunk) return null;
  const { added, removed } = section;
  return (
    <section aria-label="Code">
      <p class="answer-label">
        <b>Code</b>
        {added > 0 && <span class="ok">+{added}</span>}
        {removed > 0 && <span class="bad">−{removed}</span>}
        <span class="dim">
          {answer.since && `${added + removed ? "since" : "the same as in"} ${answer.since} · `}the whole function
        </span>
        <small class="dim">{answer.is_sandboxed ? "runs in the sandbox" : "runs without a sandbox"}</small>
      </p>
      <Lines of={hunk} />
      <Notes texts={card.unseen} tone="bad" />
    </section>
  );
}

/** The finding has the whole reasons, also those on earlier answers. It lacks voters who have said neither yes nor no. */
function AllReviews({ card: { finding, ballots } }: Pick<Props, "card">) {
  const others = ballots.filter(({ choice }) => !finding || !JUDGEMENTS.includes(choice));
  return (
    <section aria-label="Reviews">
      <p class="answer-label">
        <b>Reviews</b>
      </p>
      {finding && finding.reviews.length > 0 && <Reviews all={finding.reviews} />}
      {others.map((ballot) => (
        <Vote key={ballot.voter} of={ballot} isWeighed={false} />
      ))}
      {!finding?.reviews.length && !others.length && <p class="dim">Nobody has reviewed it.</p>}
    </section>
  );
}

/** The toggles stand below the `children`. An opened fold takes the whole width, below the code. */
function Folds({ card, answer, children }: Props & { children: ComponentChildren }) {
  const [opened, setOpened] = useState("");
  const conversations = useContext(Conversations);
  // A node has only its latest conversation, which need not be that of a decided answer.
  const tries = conversations && !isDecided(card) && card.finding?.tries;
  const folds: [label: string, content: ComponentChildren][] = [];
  if (answer.earlier_words) folds.push([`Words of ${answer.since}`, <Markdown text={answer.earlier_words} />]);
  if (tries) folds.push([tries === 1 ? "1 try" : `${tries} tries`, conversations.draw(card.id)]);
  const checks = checksOf(card.finding?.reviews ?? []);
  if (checks) folds.push(checks);
  if (answer.inputs) folds.push(["Inputs", <pre tabIndex={0}>{answer.inputs}</pre>]);
  const content = folds.find(([label]) => label === opened)?.[1];
  return (
    <>
      <div>
        {children}
        <p class="finding-row">
          {folds.map(([label]) => (
            <Toggle key={label} label={label} isOpen={label === opened} set={(isOn) => setOpened(isOn ? label : "")} />
          ))}
        </p>
      </div>
      {content && <div class="answer-folded">{content}</div>}
    </>
  );
}

function Standing({ card, answer }: Props) {
  return (
    <div class="answer-standing">
      <VoteBar card={card} />
      <div>
        {card.vote ? <Needs card={card} /> : <Waits card={card} />}
        <Notes texts={answer.notes} tone="warn" />
        <p class="dim">After a yes, {card.action}.</p>
        {card.live && answer.caveat && <p class="dim">{answer.caveat}</p>}
        {countdown(card) && <p class="warn">{countdown(card)}</p>}
      </div>
    </div>
  );
}

function Buttons({ card, answer, deciding }: FormProps) {
  if (!mayVote(card)) return card.barred ? <Barred why={card.barred} /> : null;
  return (
    <>
      <input
        class="reason"
        placeholder={`What should ${answer.agent} change?`}
        aria-label="Reason"
        value={deciding.reason}
        onInput={(event) => deciding.setReason(event.currentTarget.value)}
      />
      {answer.may_ask_again && <AskAgain card={card} deciding={deciding} />}
      <AskForChanges deciding={deciding} />
      <Reject deciding={deciding} label="Reject and end the task" />
      <Approve card={card} deciding={deciding} />
      <Answer card={card} deciding={deciding} />
    </>
  );
}

/** It has no text for a success, which would still stand there after the next failure. The card shows who is asked. */
const AskAgain = ({ card, deciding: { about, busy, send } }: Pick<FormProps, "card" | "deciding">) => (
  <DecidingButton
    about={about}
    data-act="ask_again"
    title="Ask the reviewer that has failed once more"
    disabled={busy}
    onClick={() => send({ act: "ask_again", proposal: card.id }, "")}
  >
    Ask again
  </DecidingButton>
);

const toneOf = ({ state, ballots }: CardData) =>
  state === "APPLIED" && ballots.some(({ choice }) => choice === "approve") ? "ok" : "dim";

/** If no vote has ended it, such as after a note, the lab's reason says what has. */
const Outcome = ({ card }: Pick<Props, "card">) => (
  <p role="status">
    <b class={toneOf(card)}>{outcomeOf(card)}</b>
    {card.version !== null && <span class="dim"> · v{card.version}</span>}
    {!card.answer?.outcome && <span class="dim"> · {card.why}</span>}
  </p>
);

/** In a list, a decided answer is folded to its outcome. */
export function DecidedAnswer({ card, answer, open }: FormProps) {
  const [isOpened, setOpened] = useState(false);
  return (
    <details class="hx-part decided" data-proposal={card.id} onToggle={(event) => setOpened(event.currentTarget.open)}>
      <summary>
        <b class={toneOf(card)}>{outcomeOf(card)}</b> · <span>{card.heading}</span>
        <small class="dim"> in {card.run_label}</small>
        <span class="dim sides">
          Answer {answer.number} by {answer.agent} · {ago(card.at)}
          {!answer.outcome && ` · ${card.why}`}
        </span>
      </summary>
      {isOpened && (
        <>
          <Alerts card={card} />
          <Words card={card} answer={answer} />
          {open && <Link act={open}>Review it with its result</Link>}
          <Code card={card} answer={answer} />
          <AllReviews card={card} />
        </>
      )}
    </details>
  );
}

type ReviewProps = Props & { data: ReviewData; acts: Acts; next: Open; toDecide: Open };

/** The page Review, on which a decided answer stays whole. */
export function AnswerReview({ card, answer, data, acts, next, toDecide }: ReviewProps) {
  const deciding = useDeciding(card, acts);
  return (
    <main class="page">
      <AnswerCard card={card} answer={answer} deciding={deciding}>
        <div class="answer-links">
          {next && (
            <button type="button" class="leading" onClick={next}>
              Go to answer {answer.number + 1}
            </button>
          )}
          {toDecide && <Link act={toDecide}>All decisions</Link>}
          <Sharing card={card} data={data} acts={acts} />
        </div>
      </AnswerCard>
    </main>
  );
}
