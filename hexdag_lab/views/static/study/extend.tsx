// Asks for more experiments and more time.

import { useState } from "preact/hooks";

type Props = {
  /** The proposal to extend the study that waits for its vote, if there is one. */
  waiting: string;
  busy: boolean;
  extend: (experiments: number, seconds: number) => unknown;
};

export function Extend({ waiting, busy, extend }: Props) {
  const [experiments, setExperiments] = useState("50");
  const [hours, setHours] = useState("1");
  if (waiting) return <p class="dim">The extension {waiting} waits for its vote.</p>;
  return (
    <details class="extend">
      <summary>More experiments or time</summary>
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
      <button type="button" disabled={busy} onClick={() => extend(Number(experiments), 3600 * Number(hours))}>
        Extend
      </button>
    </details>
  );
}
