// The parts of a proposal that the card and the page Review both show.

import { Bot, User } from "lucide-preact";
import { MovesOfCard } from "../finding/moves.tsx";
import type { BallotData, CardData, FindingData } from "../messages.d.ts";
import { duration, now } from "../workbench/format.js";
import { Badge } from "./controls.tsx";
import type { Deciding } from "./deciding.tsx";
import { Diff } from "./diff.tsx";
import { Evidence, FixScores } from "./evidence.tsx";
import { counted } from "./numbers.ts";
import { useStepControls } from "./step_controls.tsx";
import { Needs, VoteBar } from "./vote_bar.tsx";

type Props = { card: CardData };

const TONES: Record<string, string> = { "+": "ok", "-": "bad", "~": "warn" };
const OUTCOMES: Record<string, string> = {
  APPLIED: "✓ Applied",
  REJECTED: "✕ Rejected",
  EXPIRED: "✕ Refused: no decision in time",
  WITHDRAWN: "– Withdrawn",
  CONFLICTED: "✕ In conflict with another change",
  SUPERSEDED: "– Superseded",
  APPROVED: "✓ Approved",
};
const CHOICES: Record<string, [words: string, tone: string]> = {
  approve: ["✓ approves", "ok"],
  reject: ["✕ rejects", "bad"],
  request_changes: ["asks for changes", "warn"],
  edit: ["has edited it", "dim"],
  abstain: ["abstains", "dim"],
  absent: ["did not answer", "dim"],
  reviewing: ["is reviewing …", "dim"],
  sealed: ["has voted (sealed)", "dim"],
};

/** "✓ Applied by dana". */
export function outcomeOf({ state, decided_by: by, answer, ballots }: CardData): string {
  if (answer?.outcome) return answer.outcome;
  const askers = ballots.filter(({ choice }) => choice === "request_changes").map(({ voter }) => voter);
  const isRefused = by === "checks" || ballots.some(({ choice }) => choice === "reject");
  if (state === "REJECTED" && askers.length && !isRefused) return `↩ Sent back by ${askers.join(", ")}`;
  return (OUTCOMES[state] ?? "Open") + (by && by !== "checks" && state !== "EXPIRED" ? ` by ${by}` : "");
}

export const Waits = ({ card }: Props) =>
  card.waits ? <Badge tone={card.needs_you && card.is_due ? "warn" : ""}>{card.waits}</Badge> : null;

/** The work that an approval throws away. That of running nodes grows. */
export function Lost({ card: { lost, live } }: Props) {
  if (!lost) return <span>none</span>;
  const seconds = lost.since.reduce((sum, at) => sum + Math.max(0, now() - at), lost.seconds);
  const grows = live && lost.since.length > 0;
  return (
    <>
      <b class={grows || seconds >= 1 ? "bad" : ""}>
        {duration(seconds)}
        {grows && ", growing"}
      </b>{" "}
      <span class="dim">{lost.nodes.join(", ")}</span>
    </>
  );
}

/** What an approval costs and loses. A study's opening changes nothing of the run, and a file's run is the lab's own. */
export const Facts = ({ card }: Props) =>
  card.terms || card.file ? null : (
    <div class="effects">
      {card.handover && <p>{card.handover}</p>}
      <dl class="consequences">
        {!card.is_of_queue && (
          <div>
            <dt>Work thrown away</dt>
            <dd>
              <Lost card={card} />
            </dd>
          </div>
        )}
        {card.facts.map(({ label, text, tone }) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd class={tone}>{text}</dd>
          </div>
        ))}
      </dl>
    </div>
  );

/** A study's evidence. A warning about the objective is one more doubt of it. */
export function Scores({ card: { evidence, objective, fix } }: Props) {
  if (fix) return <FixScores of={fix} />;
  if (!evidence) return null;
  if (!objective?.warns) return <Evidence of={evidence} />;
  const warning: FindingData = {
    check: "objective",
    state: "warned",
    text: objective.text,
    place: "",
    fix: "",
    is_routine: false,
  };
  return <Evidence of={{ ...evidence, findings: [warning, ...evidence.findings] }} />;
}

/** What a proposal without evidence does to the objective. */
export const Objective = ({ card: { objective, evidence } }: Props) =>
  objective && !evidence ? <p class={objective.warns ? "bad objective" : "dim"}>{objective.text}</p> : null;

export const Notes = ({ texts, tone }: { texts: readonly string[]; tone: string }) => (
  <>
    {texts.map((text) => (
      <p class={tone}>{text}</p>
    ))}
  </>
);

export const Since = ({ card }: Props) =>
  card.since.length || card.steps_since?.length ? (
    <details>
      <summary>Changes since the last revision</summary>
      <Diff of={{ source: card.since, unseen: [], steps: card.steps_since }} />
    </details>
  ) : null;

/** A proposer can write any title, so the lab says below it what the change does. */
export const Action = ({ card }: Props) =>
  card.action ? (
    <p data-part="action">
      <span class="dim">Change:</span> {card.action}
    </p>
  ) : null;

/** A plan is judged by its goal, which only the page of its run has in the header. */
export const Goal = ({ card }: Props) =>
  card.goal ? (
    <p data-part="goal">
      <span class="dim">Goal:</span> <bdi>{card.goal}</bdi>
    </p>
  ) : null;

/** Its original, its edits and its rivals. A card that an earlier release has saved has none. */
export const Relations = ({ card: { relations = [] } }: Props) => <Notes texts={relations} tone="warn relation" />;

/** The letter by which the graph and other cards name a proposal. */
export const Letter = ({ card }: Props) =>
  card.summary ? (
    <span class="letter" role="img" aria-label={`Proposal ${card.letter}`}>
      {card.letter}
    </span>
  ) : null;

/** The steps and their code. A change of a file's cells has no steps, but names what it changes. */
export function Change({ card, deciding }: Props & { deciding?: Deciding }) {
  const controls = useStepControls(card, deciding);
  const isListed = !card.steps?.length && (card.action || card.source?.length === 0);
  return (
    <>
      {card.moves && <MovesOfCard card={card} of={card.moves} />}
      {isListed && <Changes lines={card.changes} />}
      <Diff of={card} controls={controls} />
    </>
  );
}

/** Lines such as "+ fit (depth=3)". */
export const Changes = ({ lines }: { lines: readonly string[] }) =>
  lines.length ? (
    <pre class="hx-part changes" tabIndex={0}>
      {lines.map((line) => (
        <div class={TONES[line.charAt(0)] ?? ""}>{line}</div>
      ))}
    </pre>
  ) : null;

/** Without `hasBar`, the host shows the `VoteBar` elsewhere. */
export function Votes({ card, hasBar = true }: Props & { hasBar?: boolean }) {
  const { share } = card;
  return (
    <div class="votes">
      {card.ballots.map((ballot) => (
        <Vote key={ballot.voter} of={ballot} isWeighed={!card.file || Boolean(share) || !ballot.person} />
      ))}
      {card.vote ? (
        hasBar && [<VoteBar card={card} />, <Needs card={card} />]
      ) : (
        <p class="dim">
          <Waits card={card} /> {(!card.file || share) && card.progress}
        </p>
      )}
    </div>
  );
}

/** What reviewers and the study's other agents think. A card that an earlier release has saved has none. */
export const Advice = ({ card: { advice = [] } }: Props) =>
  advice.length ? (
    <section class="advice" aria-label="Advice">
      {advice.map(({ voter, choice, trust, reason }) => {
        const [words, tone] = CHOICES[choice] ?? [choice, "dim"];
        return (
          <p key={voter}>
            <Bot size={15} class="dim" role="img" aria-label="agent" /> <b>{voter}</b> <span class={tone}>{words}</span>{" "}
            {reason} <span class="dim">(advice, weight {trust})</span>
          </p>
        );
      })}
    </section>
  ) : null;

export function Vote({ of, isWeighed }: { of: BallotData; isWeighed: boolean }) {
  const { voter, person, choice, trust, reason, limits } = of;
  const [words, tone] = CHOICES[of.is_edit ? "edit" : choice] ?? [choice, "dim"];
  const Icon = person ? User : Bot;
  const weight = trust === null ? !person && "advice" : `trust ${trust.toFixed(2)}`;
  return (
    <div class="vote">
      <Icon size={16} role="img" aria-label={person ? "person" : "agent"} />
      <span>
        <b>{voter}</b> <span class={tone}>{words}</span>
        {limits && <span class="dim">, {limits}</span>}
      </span>
      <span class="dim">{isWeighed && weight}</span>
      {reason && <p>{reason}</p>}
    </div>
  );
}

/** The checks of the graph, and the texts that had to be shortened. The graph of a file is not the user's. */
export function Checks({ card: { checks, whole, file } }: Props) {
  const passed = checks.filter(({ ok }) => ok && !file).map(({ text }) => `✓ ${text}`);
  return (
    <>
      <Notes texts={checks.filter(({ ok }) => !ok).map(({ text }) => `✕ ${text}`)} tone="bad" />
      {passed.length > 0 && (
        <details>
          <summary>✓ {counted(passed.length, "check")} passed</summary>
          <Notes texts={passed} tone="" />
        </details>
      )}
      {whole && (
        <details>
          <summary>Show full text ({counted(whole.length, "character")})</summary>
          <pre class="whole" tabIndex={0}>
            {whole}
          </pre>
        </details>
      )}
    </>
  );
}
