// The buttons that decide on a proposal, and the edits that can go with them.

import { useContext, useRef, useState } from "preact/hooks";
import type { BallotData, CardData, DoVote } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { Twice, useClock } from "../workbench/parts.js";
import { Barred, Said } from "./controls.tsx";
import { DecidingButton } from "./deciding_button.tsx";
import { useAction } from "./hooks.ts";
import { Host } from "./host.ts";
import { useReason } from "./reasons.ts";

export type Deciding = ReturnType<typeof useDeciding>;
type Props = { card: CardData; deciding: Deciding };

/** What the tuner gets in place of a request for changes. */
const MORE_TIME = { experiments: 20, seconds: 180 };
const RECORDED: Record<DoVote["choice"], string> = {
  approve: "You have approved it.",
  reject: "You have rejected it.",
  request_changes: "You have asked for changes.",
  abstain: "You have abstained.",
};

export const isDecided = (card: CardData) => !["DRAFT", "CHECKING", "OPEN", "APPROVED"].includes(card.state);
/** Whether the viewer gets buttons. */
export const mayAct = (card: CardData) => Boolean(card.live) && !card.barred;
/** A proposer's vote counts for nothing, unless the policy asks for it. */
export const mayVote = (card: CardData) => mayAct(card) && (!card.is_own || card.may_decide);
export const mayProposeAgain = (card: CardData) =>
  mayAct(card) && ["REJECTED", "EXPIRED", "WITHDRAWN"].includes(card.state);

/** The card's line of facts is that of the whole proposal, so it gives way when nodes are left out. */
export function summaryOf({ summary, added }: CardData, { left }: Deciding): string {
  const nodes = (added?.rows.length ?? 0) + (added?.more ?? 0);
  return added && left.length ? `your edit keeps ${nodes - left.length} of ${nodes} nodes` : summary;
}

/** What the user has typed into a card, and the answer to the last action. It outlasts a change of the card's form. */
export function useDeciding(card: CardData, acts: Acts) {
  useClock(Boolean(card.live) && (card.deadline !== null || Boolean(card.lost?.since.length)));
  const action = useAction(acts);
  const [reason, setReason] = useReason(card.id);
  const [limit, setLimit] = useState("");
  const [left, setLeft] = useState<string[]>([]);
  const [values, setValues] = useState<[node: string, key: string, text: string][]>([]);
  const [proposedEdit, setProposedEdit] = useState("");
  const [unread, setUnread] = useState<string>(); // a request for changes that no agent would read
  /** The text is in the field again if the action fails, and else signs no later vote. */
  const sendWithReason = async (message: Parameters<Acts>[0], text: string, success: string) => {
    setUnread(undefined);
    const error = await action.send(message, success);
    setReason(error ? text : "");
    return error;
  };
  const vote = (choice: DoVote["choice"], text: string) => {
    const limits = choice === "approve" && limit !== "" ? { most_lost: limit } : {};
    const { id: proposal, seen, renewable: renew } = card;
    const ballot = { act: "vote", proposal, choice, reason: text, seen, renew, ...limits } as const;
    return sendWithReason(ballot, text, RECORDED[choice]);
  };
  const decide = (choice: DoVote["choice"]) => {
    if (choice !== "request_changes") return vote(choice, reason);
    if (!card.cannot_read) {
      return reason.trim() ? vote(choice, reason) : action.say("Say in the text field what should change.");
    }
    action.say("");
    setUnread(reason.trim() || (unread ?? ""));
    return setReason("");
  };
  const giveTime = (study: string) =>
    sendWithReason({ act: "extend_study", study, ...MORE_TIME }, unread ?? "", "You have asked for more time.");
  const [hasProposedAgain, setProposedAgain] = useState(false);
  const proposeAgain = async () => setProposedAgain(!(await action.send({ act: "again", proposal: card.id })));
  const edit = JSON.stringify([left, values]);
  const proposeEdit = async () => {
    const kept = (card.added?.rows ?? []).map(({ node }) => node).filter((node) => !left.includes(node));
    const message = { act: "edit", proposal: card.id, reason, kept, values } as const;
    if (!(await sendWithReason(message, reason, "Your edit is proposed."))) setProposedEdit(edit);
  };
  return {
    ...action,
    /** What its buttons decide. A revision is seen anew. */
    about: `${card.id} ${card.seen} ${card.renewable}`,
    reason,
    setReason,
    limit,
    setLimit,
    left,
    setLeft,
    values,
    setValues,
    isEdited: left.length > 0 || values.length > 0,
    isEditProposed: edit === proposedEdit,
    unread,
    vote,
    decide,
    giveTime,
    proposeEdit,
    proposeAgain,
    hasProposedAgain,
  };
}

const opposes = ({ choice }: BallotData) => choice === "reject" || choice === "request_changes";
/** Reviewers count too. A card that an earlier release has saved has no advice. */
const isOpposed = ({ ballots, advice = [] }: CardData) => [...ballots, ...advice].some(opposes);

/** The buttons stay in sight, while the votes may be below a long diff. */
function Opponents({ card }: Pick<Props, "card">) {
  const names = card.ballots.filter(opposes).map(({ voter }) => voter);
  return names.length ? <p class="opponents bad">Against: {names.join(", ")}</p> : null;
}

/** A button that says yes needs the diff. It stands out only while it is the obvious next step. */
export function Approve({ card, deciding, primary = true }: Props & { primary?: boolean }) {
  const edited = deciding.isEdited;
  const { approve } = useContext(Host);
  const isInDoubt = card.test && (card.test.status !== "ended" || ["warn", "bad"].includes(card.test.tone));
  // It does not turn into Approve again, which a second click would hit.
  const editLabel = deciding.isEditProposed ? "Edit proposed" : "Propose this edit";
  const isNextStep = edited ? !deciding.isEditProposed : !(card.has_voted || isOpposed(card) || isInDoubt);
  return (
    <DecidingButton
      about={`${deciding.about} ${edited}`}
      class={primary && isNextStep ? "primary" : ""}
      data-act="approve"
      disabled={deciding.busy || !card.source || deciding.isEditProposed}
      onClick={() => (edited ? deciding.proposeEdit() : deciding.decide("approve"))}
    >
      {edited ? editLabel : card.renewable ? "Renew and approve" : (approve ?? "Approve")}
    </DecidingButton>
  );
}

export const Reject = ({ deciding, label = "Reject" }: Pick<Props, "deciding"> & { label?: string }) => (
  <DecidingButton
    about={deciding.about}
    data-act="reject"
    disabled={deciding.busy}
    onClick={() => deciding.decide("reject")}
  >
    {label}
  </DecidingButton>
);

/** The field for a reason on a short card. */
export const Why = ({ deciding: { reason, setReason } }: Pick<Props, "deciding">) => (
  <input
    class="reason"
    placeholder="why?"
    aria-label="Why"
    value={reason}
    onInput={(event) => setReason(event.currentTarget.value)}
  />
);

export const AskForChanges = ({ deciding: { about, busy, decide } }: Pick<Props, "deciding">) => (
  <DecidingButton about={about} data-act="request_changes" disabled={busy} onClick={() => decide("request_changes")}>
    Ask for changes
  </DecidingButton>
);

export function Withdraw({ card, deciding: { about, busy, reason, send } }: Props) {
  if (!card.is_own || !mayAct(card) || isDecided(card)) return null;
  const withdraw = () => send({ act: "withdraw", proposal: card.id, reason }, "You have withdrawn it.");
  return (
    <DecidingButton about={about} data-act="withdraw" disabled={busy} onClick={withdraw}>
      Withdraw
    </DecidingButton>
  );
}

/** It asks first, because the proposal of somebody who decides alone is applied without a vote. */
export const ProposeAgain = ({ card, deciding }: Props) => (
  <>
    {" "}
    <Twice
      about={deciding.about}
      label="Propose again"
      again="Propose it as your own? It may apply at once"
      disabled={deciding.busy || !card.source || deciding.hasProposedAgain}
      act={deciding.proposeAgain}
    />
    {!card.file && !card.is_of_queue && (
      <small class="dim"> Nodes that have finished without it would run again.</small>
    )}
  </>
);

/** The field for a reason, and all buttons of an open proposal. */
export function Buttons({ card, deciding }: Props) {
  const { busy, send } = deciding;
  const isTriable = card.runs.length > 0 && !card.tried && !card.is_of_queue && !card.evidence && !card.fix;
  // If the button went after a vote or a trial, Approve would slide under the pointer.
  const offersTrial = useRef(false);
  offersTrial.current ||= isTriable && (card.needs_you || (card.may_vote && mayVote(card)));
  if (card.barred) return <Barred why={card.barred} />;
  const hasNoReader = card.evidence || card.fix || card.is_own || card.no_revision;
  const isAsking = deciding.reason || card.ballots.some(({ choice }) => choice === "request_changes");
  return (
    <>
      <Opponents card={card} />
      {isAsking && card.no_revision && <p class="no-revision warn">{card.no_revision}</p>}
      <input
        class="reason"
        placeholder={hasNoReader ? "reason (optional)" : `reason (goes to ${card.by})`}
        aria-label="Reason"
        value={deciding.reason}
        onInput={(event) => deciding.setReason(event.currentTarget.value)}
      />
      {(mayVote(card) || deciding.isEdited) && <Approve card={card} deciding={deciding} />}
      {mayVote(card) && <Reject deciding={deciding} />}
      <Withdraw card={card} deciding={deciding} />
      {mayVote(card) && !card.fix && <AskForChanges deciding={deciding} />}
      {offersTrial.current && (
        <DecidingButton
          about={deciding.about}
          disabled={busy || !card.source || !isTriable}
          title="Run the proposed nodes once before you decide; the results are used if it is approved"
          onClick={() => send({ act: "try", proposal: card.id, seen: card.seen }, "The trial has started.")}
        >
          Try it
        </DecidingButton>
      )}
      <Unread card={card} deciding={deciding} />
      <Answer card={card} deciding={deciding} />
    </>
  );
}

/** The answer to the last button. If the proposal still waits, it says for whom. */
export function Answer({ card, deciding: { said, failed } }: Props) {
  if (failed) return <Said text={said} />;
  const waits = card.waits && !card.needs_you ? ` ${card.waits}.` : "";
  return <Said text={said && said + waits} failed={false} />;
}

/** Offers more time in place of a request for changes that no agent of the study would read. */
function Unread({ card, deciding: { about, unread, busy, vote, giveTime } }: Props) {
  const study = card.evidence?.study;
  if (unread === undefined || !study) return null;
  return (
    <div class="unread" role="status">
      <p>
        <b>{card.cannot_read}</b> cannot read {unread ? <q>{unread}</q> : "a request"}. It can only search longer.
      </p>
      <DecidingButton about={about} class="leading" disabled={busy} onClick={() => void giveTime(study)}>
        Give it more time
      </DecidingButton>
      {unread && (
        <DecidingButton about={about} disabled={busy} onClick={() => void vote("request_changes", unread)}>
          Send it anyway
        </DecidingButton>
      )}
    </div>
  );
}

/** A limit for a yes on the work that it discards. */
export const Limit = ({ card, deciding }: Props) =>
  mayAct(card) && card.lost && !card.evidence ? (
    <label class="limit dim">
      Approve only if at most{" "}
      <input
        type="number"
        min="0"
        value={deciding.limit}
        onInput={(event) => deciding.setLimit(event.currentTarget.value)}
      />{" "}
      s of work are thrown away
    </label>
  ) : null;
