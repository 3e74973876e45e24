// What the control has found: whether the unchanged code gives the run's results in an experiment.

import type { ControlData, ExperimentData } from "../messages.d.ts";
import { Badge, Prose } from "../review/controls.tsx";
import { Outputs, WentWrong } from "./experiment.tsx";

const OUTCOMES = {
  running: ["Checking your code", "running"],
  stopped: ["Not checked", ""],
  faithful: ["Reproducible", ""],
  random: ["Random code", "warn"],
  changed: ["Not reproducible", "bad"],
} as const;

export function Control({ of, details }: { of: ControlData; details: ExperimentData | undefined }) {
  const [word, tone] = OUTCOMES[of.outcome];
  const finding = of.text.replace(/^\w+: (.)/, (_, first: string) => first.toUpperCase());
  return (
    <div class="control" role="group" aria-label="Check of the unchanged code">
      <p>
        <Badge tone={tone}>{word}</Badge>{" "}
        <span class={of.outcome === "changed" ? "" : "dim"}>
          <Prose text={of.outcome === "running" ? "The unchanged code runs in an experiment first." : finding} />
        </span>
      </p>
      {details && (
        <details>
          <summary>{details.error ? "Its error and output" : "Its output"}</summary>
          <WentWrong of={details} />
          <Outputs of={details} running={false} />
        </details>
      )}
    </div>
  );
}
