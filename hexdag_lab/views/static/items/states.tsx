// The states of an item, each with a sign and a word.

export const STATES: Record<string, { sign: string; word: string }> = {
  asking: { sign: "◔", word: "Waits for a decision" },
  listening: { sign: "◌", word: "Listening" },
  failed: { sign: "✕", word: "Failed" },
  rescued: { sign: "↩", word: "Rescued" },
  running: { sign: "▶", word: "Running" },
  waiting: { sign: "○", word: "Not started" },
  "would listen": { sign: "◌", word: "Would listen" },
  done: { sign: "✓", word: "Done" },
  skipped: { sign: "–", word: "Skipped" },
  cancelled: { sign: "⊘", word: "Cancelled" },
};

export function StateSign({ state }: { state: string }) {
  const { sign, word } = STATES[state] ?? { sign: "?", word: state };
  return (
    <span class={`item-state ${state}`} role="img" aria-label={word} title={word}>
      {sign}
    </span>
  );
}
