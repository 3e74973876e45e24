// A reason belongs to what it was typed for. It follows a proposal to its review, and never passes to other calls.

import { createContext } from "preact";
import { useContext, useReducer, useRef } from "preact/hooks";

/** The reasons that are typed and not yet sent, by proposal. */
export const Reasons = createContext<Map<string, string> | null>(null);

type CallReason = {
  text: string;
  /** The calls that were chosen when it was typed. */
  calls: string[];
  /** The call that was answered by itself, if any. */
  alone: string;
};

function useRedraw(): () => void {
  const [, redraw] = useReducer((count: number) => count + 1, 0);
  return () => redraw(undefined);
}

export function useReason(proposal: string): [string, (text: string) => void] {
  const ownReasons = useRef(new Map<string, string>()).current;
  const reasons = useContext(Reasons) ?? ownReasons;
  const redraw = useRedraw();
  const setReason = (text: string) => {
    reasons.set(proposal, text);
    redraw();
  };
  return [reasons.get(proposal) ?? "", setReason];
}

function isFor(reason: CallReason, chosen: string[], alone: string): boolean {
  if (reason.alone) return reason.alone === alone;
  if (!reason.calls.length || !chosen.length) return true;
  return reason.calls.some((id) => chosen.includes(id));
}

/** The reason for the chosen calls. `fieldKey` changes when it gives way, so that no sentence goes on in another's field. */
export function useCallReason(chosen: string[], alone: string) {
  const state = useRef({
    reasons: [] as CallReason[],
    shown: undefined as CallReason | undefined,
    fieldKey: 0,
  }).current;
  const redraw = useRedraw();
  if (state.shown && !isFor(state.shown, chosen, alone)) state.fieldKey += 1;
  const candidates = state.reasons.filter((each) => isFor(each, chosen, alone));
  const shown = candidates.find((each) => each.alone) ?? candidates[0];
  state.shown = shown;
  // People also type first, and then say which calls they mean.
  if (shown && !shown.calls.length) shown.calls = chosen;
  if (shown) shown.alone = alone;
  const setReason = (text: string) => {
    const calls = chosen.length ? chosen : (shown?.calls ?? []);
    state.reasons = state.reasons.filter((each) => each !== shown);
    if (text) state.reasons.unshift({ text, calls, alone });
    redraw();
  };
  return { reason: shown?.text ?? "", setReason, fieldKey: state.fieldKey };
}
