// Asks for more experiments, more time, and more money for calls of models.

import { useState } from "preact/hooks";

type Props = {
  /** The proposal to extend the study that waits for its vote, if there is one. */
  waiting: string;
  hasCalls: boolean;
  busy: boolean;
  extend: (experiments: number, seconds: number, cost: number) => unknown;
};

export function Extend({ waiting, hasCalls, busy, extend }: Props) {
  const [experiments, setExperiments] = useState("50");
  const [hours, setHours] = useState("1");
  const [dollars, setDollars] = useState("0");
  if (waiting) return <p class="dim">The extension {waiting} waits for its vote.</p>;
  return (
    <details class="extend">
      <summary>{hasCalls ? "More experiments, time or money" : "More experiments or time"}</summary>
      <label>
        <input
          type="number"
          min="0"
          value={experiments}
          onInput={(event) => setExperiments(event.currentTarget.value)}
        />{" "}
        experiments
      </label>
      <label>
        <input
          type="number"
          min="0"
          step="any"
          value={hours}
          onInput={(event) => setHours(event.currentTarget.value)}
        />{" "}
        hours
      </label>
      {hasCalls && (
        <label>
          <input
            type="number"
            min="0"
            step="any"
            value={dollars}
            onInput={(event) => setDollars(event.currentTarget.value)}
          />{" "}
          dollars
        </label>
      )}
      <button
        type="button"
        disabled={busy}
        onClick={() => extend(Number(experiments), 3600 * Number(hours), Number(dollars))}
      >
        Extend
      </button>
    </details>
  );
}
