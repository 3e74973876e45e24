// What a card still has to say when it is gone. A request can be withdrawn just as somebody answers it.

import { type ComponentChildren, createContext } from "preact";
import { useContext, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { CardActs } from "../pages/actions.d.ts";
import { useAction } from "./hooks.ts";

const Notices = createContext<{ texts: string[]; add(text: string): void; clear(): void }>({
  texts: [],
  add() {},
  clear() {},
});

export function WithNotices({ children }: { children: ComponentChildren }) {
  const [texts, setTexts] = useState<string[]>([]);
  const add = (text: string) => setTexts((old) => [...new Set([...old, text])]);
  return <Notices.Provider value={{ texts, add, clear: () => setTexts([]) }}>{children}</Notices.Provider>;
}

export function NoticeBar() {
  const { texts, clear } = useContext(Notices);
  if (!texts.length) return null;
  return (
    <div class="hx-part notice-bar" role="alert">
      <p>{texts.join("\n\n")}</p>
      <button type="button" onClick={clear}>
        Dismiss
      </button>
    </div>
  );
}

/** As `useAction`. If the component goes, its last refusal and the text `unsent` move to the `NoticeBar`. */
export function useDecision(acts: CardActs, unsent = "") {
  const { add } = useContext(Notices);
  const state = useRef({ refusal: "", unsent, isSettled: false, isGone: false }).current;
  state.unsent = unsent;
  const handOver = () => {
    const text = [state.refusal, state.unsent].filter(Boolean).join("\n");
    if (state.isGone && !state.isSettled && text) add(text);
  };
  useLayoutEffect(
    () => () => {
      state.isGone = true;
      handOver();
    },
    [],
  );
  const settle = () => {
    state.isSettled = true;
  };
  const action = useAction(async (message) => {
    settle(); // a vote that works can remove its card before the answer arrives
    const answer = await acts(message);
    state.refusal = typeof answer === "string" ? answer : "";
    state.isSettled = !state.refusal;
    handOver();
    return answer;
  });
  return { ...action, settle };
}
