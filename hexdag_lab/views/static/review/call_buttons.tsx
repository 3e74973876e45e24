// The buttons that decide the chosen calls of a card.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { DoVoteAll, ToolCallRow, ToolCallsData } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";
import { isLong, nameOf, type RowSet } from "./call_rows.tsx";
import { Link, Said } from "./controls.tsx";
import { DecidingButton } from "./deciding_button.tsx";
import { useSize } from "./hooks.ts";
import { useDecision } from "./notices.tsx";
import { useCallReason } from "./reasons.ts";

type Choice = NonNullable<DoVoteAll["choice"]>;
type Props = {
  chosen: ToolCallRow[];
  unfolded: RowSet;
  /** Whether a call's texts are behind its line in a list. */
  isUnopened?: (row: ToolCallRow) => boolean;
  onRead?: () => void;
  ticked?: RowSet | undefined;
  offersDone: boolean;
  acts: Acts;
  /** Whether they stand in a conversation, and not at the foot of a card. */
  isInner?: boolean;
  /** Repeats the chosen calls, which may be out of sight. */
  reminder?: string;
  /** Follows the verb of each button if they decide a whole list: "all 6". */
  scope?: string;
  /** The call of that list which the viewer has picked to read. A request for changes is about this one. */
  picked?: ToolCallRow | undefined;
  /** The id of the call of that list which gets an answer of its own. */
  alone?: string;
  onVoted?: () => void;
  children?: ComponentChildren;
};

const WAS_DONE = "it was done";
const ballotsOn = (rows: { id: string }[]) => rows.map(({ id }): [string, string] => [id, ""]);

export function CallButtons(props: Props) {
  const { chosen, ticked, unfolded, offersDone, acts, isInner = false, reminder, scope, picked, children } = props;
  const chosenIds = chosen.map(({ id }) => id);
  const { reason, setReason, fieldKey } = useCallReason(chosenIds, props.alone ?? "");
  const { said, failed, say, busy, send } = useDecision(acts, reason && `Your reason was not sent: ${reason}`);
  const footer = useRef<HTMLElement>(null);
  const height = useSize(footer)?.height ?? 0;
  useLayoutEffect(() => footer.current?.parentElement?.style.setProperty("--footer", `${height}px`), [height]);
  const isFolded = (row: ToolCallRow) => row.arguments?.some(isLong) && !unfolded.has(row);
  const unread = chosen.filter((row) => isFolded(row) || props.isUnopened?.(row));
  const read = () => {
    unfolded.set(unread, true);
    props.onRead?.();
  };
  const withMessages = chosen.filter((row) => row.group?.count);
  const messages = withMessages.reduce((sum, row) => sum + (row.group?.count ?? 0), 0);
  const vote = async (choice: Choice, rows: ToolCallRow[]) => {
    if (choice === "request_changes" && !reason.trim()) return say("Say in the text field what should change.");
    if (await send({ act: "vote_all", proposals: ballotsOn(rows), choice, reason })) return undefined;
    ticked?.set(rows, false);
    props.onVoted?.();
    return setReason("");
  };
  const button = (choice: Choice, label: string, isPossible = true, rows = chosen) => (
    <DecidingButton
      about={`${rows.map(({ id }) => id).join()} ${messages}`}
      class={choice === "approve" && !offersDone ? "primary" : ""}
      data-act={isInner ? undefined : choice}
      disabled={busy || !chosen.length || !isPossible}
      onClick={() => vote(choice, rows)}
    >
      {label}
    </DecidingButton>
  );
  const target = ticked && chosen.length ? `${chosen.length} selected` : scope;
  const withTarget = (verb: string, joint = " ") => (target ? `${verb}${joint}${target}` : verb);
  const advised = chosen.filter((row) => row.advice).length;
  const areRepeats = chosen.every((row) => row.is_repeat);
  return (
    <footer ref={footer}>
      {unread.length > 0 && (
        <p class="read-on">
          <Link act={read}>Read the long arguments before you approve</Link>
        </p>
      )}
      {advised > 0 && advised < chosen.length && (
        <p class="read-on warn">
          Your vote counts for {chosen.length - advised} of the selected calls, and is advice on {advised}.
        </p>
      )}
      {messages > 0 && (
        <p class="read-on warn">
          Read the {messages > 1 ? `${messages.toLocaleString("en")} messages` : "message"} above before you approve.
        </p>
      )}
      <Said text={said} failed={failed} />
      {children}
      <input
        key={fieldKey}
        class={isInner ? "" : "reason"}
        placeholder={chosen.length && chosen.every((row) => row.tells_model) ? "reason, for the model" : "reason"}
        aria-label="Reason"
        value={reason}
        onInput={(event) => setReason(event.currentTarget.value)}
      />
      <div class="call-choices">
        {offersDone && button(WAS_DONE, "It was done", areRepeats)}
        {button("approve", ticked && !target ? "Approve selected" : withTarget("Approve"), !unread.length)}
        {button("reject", withTarget("Reject"))}
        {picked
          ? button("request_changes", `Ask for changes to ${nameOf(picked)}`, true, [picked])
          : button("request_changes", withTarget("Ask for changes", " to "))}
      </div>
      {reminder && (
        <p class="reminder">
          <bdi>{reminder}</bdi>
        </p>
      )}
    </footer>
  );
}

/** One answer for all calls that only reword what was done. It runs nothing, so it also covers rows out of sight. */
export function Repeats({ calls: { tool, reworded }, acts }: { calls: ToolCallsData; acts: Acts }) {
  const { said, failed, busy, send } = useDecision(acts);
  const [first = ""] = reworded;
  const keepAll = () =>
    send({ act: "vote_all", proposals: [[first, ""]], choice: WAS_DONE, reason: "", for_all: true });
  const subject = reworded.length > 1 ? `${reworded.length} calls differ` : "1 call differs";
  return (
    <div class="repeats">
      <p>
        <b>{subject} from what was done, but only in text.</b> Approving runs {tool} again. “All were done” runs nothing
        and keeps the earlier results, also for such calls that are still to come.
      </p>
      <DecidingButton about={first} class="leading" disabled={busy} onClick={keepAll}>
        All were done
      </DecidingButton>
      <Said text={said} failed={failed} />
    </div>
  );
}
