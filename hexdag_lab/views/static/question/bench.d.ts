// What the parts of a question's cell get from their host.

import type { EditorCell, TakenCode } from "../messages.d.ts";
import type { Acts } from "../pages/actions.d.ts";

export type QuestionBench = {
  box: HTMLElement;
  /** Set once its kernel has stopped. */
  gone?: string;
  acts: ((request: { t: "question"; ask: "take"; cells: EditorCell[] }) => Promise<TakenCode | string>) &
    ((request: { t: "question"; ask: "tries" | "spend" }) => Promise<string>) &
    Acts;
};
