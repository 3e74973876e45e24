// The word, shape and colour of each outcome of an experiment.

import { Ban, Check, Flag, LoaderCircle, Minus, Square, Star, X } from "lucide-preact";
import type { Outcome } from "./ledger.ts";

export const OUTCOMES = {
  best: { Icon: Star, word: "Best", tone: "ok" },
  kept: { Icon: Check, word: "Kept", tone: "ok" },
  dropped: { Icon: Minus, word: "Dropped", tone: "dim" },
  aside: { Icon: Flag, word: "Set aside", tone: "warn" },
  discarded: { Icon: Ban, word: "Discarded", tone: "warn" },
  stopped: { Icon: Square, word: "Cut short", tone: "dim" },
  failed: { Icon: X, word: "Failed", tone: "bad" },
  running: { Icon: LoaderCircle, word: "Running", tone: "running" },
};

export function OutcomeMark({ of, pill = false }: { of: Outcome; pill?: boolean }) {
  const { Icon, word, tone } = OUTCOMES[of];
  return (
    <span class={`outcome ${tone}${pill ? " pill" : ""}`}>
      <Icon size={13} aria-hidden="true" />
      <span>{word}</span>
    </span>
  );
}
