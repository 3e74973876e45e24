// A try or another call of a tool: its code or its arguments, and what has come of it. All of it stays text.

import type { ComponentChildren } from "preact";
import type { ShownStep } from "../messages.d.ts";
import { PythonCode } from "../text/code.tsx";

/** `remark` follows how it ran, and `children` stand at the end of its heading. */
type Props = { of: ShownStep; remark?: string; children?: ComponentChildren };

export function Step({ of: step, remark = "", children }: Props) {
  const hasOutput = step.output || step.value || step.error || step.plots.length > 0;
  return (
    <div class="hx-part shown-step" role="group" aria-label={step.title}>
      <div class="shown-step-head">
        <b>{step.title}</b>
        <span class="dim">{[step.about, remark].filter(Boolean).join(" · ")}</span>
        {children && <span class="shown-step-end">{children}</span>}
      </div>
      {step.code && <PythonCode code={step.code} />}
      {step.arguments.map(([name, text]) => (
        <pre key={name} class="shown-step-argument">
          <span class="dim">{name}</span> <bdi>{text}</bdi>
        </pre>
      ))}
      {hasOutput && (
        <div class="shown-step-output" tabIndex={0} role="group" aria-label="Output">
          {step.output && <pre class={step.code ? "aligned" : ""}>{step.output}</pre>}
          {step.value && <small class="dim">The function returns</small>}
          {step.value && <pre class="aligned">{step.value}</pre>}
          {step.error && <pre class="bad">✕ {step.error}</pre>}
          {step.plots.map((plot, k) => (
            <img key={k} src={plot} alt={`Plot ${k + 1}`} />
          ))}
        </div>
      )}
    </div>
  );
}
