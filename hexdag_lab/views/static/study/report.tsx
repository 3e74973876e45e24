// The report of `hx.check` in a cell: the answer, the findings with their buttons, the cells, and the folds.

import type { ComponentChildren } from "preact";
import { useContext, useState } from "preact/hooks";
import type { CellNodeData, CellWavesData, EditData, FindingData, ReportData } from "../messages.d.ts";
import { Prose, Said } from "../review/controls.tsx";
import { Diff } from "../review/diff.tsx";
import { FindingsInSight, FoldedFindings } from "../review/findings.tsx";
import { Host } from "../review/host.ts";
import { VerdictCard } from "../review/verdict_card.tsx";
import { CellWaves } from "../waves/cell_waves.tsx";

/** `fix` proposes the fixes of some findings, and returns why that has failed. Without it, there are no buttons. */
type Props = { of: ReportData; fix?: ((findings: number[], unconfined: boolean) => Promise<string>) | undefined };

/** After an edit, the card of its verdict. Else, and if the score is untrue, one line about the score. */
export function Answer({ of }: { of: ReportData }) {
  const { edit } = of;
  if (edit?.card) return <VerdictCard of={edit.card} />;
  return (
    <header class="answer">
      <p class="headline">
        <b>
          <Prose text={of.headline} />
        </b>
      </p>
      <p class="dim about">
        <span>
          <Prose text={of.subject} />
        </span>
        {edit && <span>{edit.against}</span>}
      </p>
      <Sentences of={[of.cost, ...of.notes].filter(Boolean)} />
      {of.price_advice && <p class="dim">{of.price_advice}</p>}
    </header>
  );
}

const Sentences = ({ of }: { of: readonly string[] }) => (
  <>
    {of.map((text) => (
      <p key={text}>
        <Prose text={text} />
      </p>
    ))}
  </>
);

/** All that a report has besides its answer and its problems. */
export const ReportFolds = ({ of, waves }: { of: ReportData; waves: CellWavesData | undefined }) => (
  <>
    <FoldedFindings of={of.findings} counts={of.counts} isBrief />
    {Boolean(of.edit?.diff.source?.length) && of.edit && (
      <LazyFold title="Diff" kind="edit-diff">
        <Diff of={of.edit.diff} />
      </LazyFold>
    )}
    {waves && (
      <LazyFold title="Cells" kind="cells-fold">
        <UserCells of={waves} />
      </LazyFold>
    )}
    {Boolean(of.edit?.method.length) && (
      <details class="method">
        <summary>How it was measured</summary>
        <Sentences of={of.edit?.method ?? []} />
      </details>
    )}
  </>
);

/** Without a sandbox, the base runs only if the user agrees. */
export function AskToCompare({ of, compare }: { of: EditData | null; compare: () => unknown }) {
  if (!of?.obstacle) return null;
  return (
    <div class="progress-row">
      <p role="status">
        For a verdict, {of.base} has to run, and there is no sandbox here: {of.obstacle}
      </p>
      <button type="button" onClick={compare}>
        Run {of.base} without a sandbox
      </button>
    </div>
  );
}

/** The picture of the user's cells. In the notebook, a node leads to its cell. */
export function UserCells({ of }: { of: CellWavesData | undefined }) {
  const { reveal } = useContext(Host);
  const revealNode = ({ position, source }: CellNodeData) => reveal?.({ cell: position, line: null, source });
  return of ? <CellWaves of={of} reveal={reveal && revealNode} /> : null;
}

/** A diff and the waves measure their width, so they are drawn once their fold is open. */
function LazyFold({ title, kind, children }: { title: string; kind: string; children: ComponentChildren }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <details class={kind} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>{title}</summary>
      {isOpen && children}
    </details>
  );
}

/** Then its fix is the card's main button. */
export const hasFixForFailure = (of: ReportData) =>
  of.findings.some(({ state, fixable }) => state === "failed" && fixable !== undefined);

export function ReportFindings({ of, fix }: Props) {
  const [busy, setBusy] = useState("");
  const [said, say] = useState("");
  const [asked, ask] = useState<number[]>();
  const fixable = fix ? of.findings.flatMap((finding) => finding.fixable ?? []) : [];
  const button = (label: string, findings: number[], isAgreed = false) => {
    const onClick = async () => {
      say("");
      const needsYes = Boolean(of.obstacle) && !isAgreed;
      ask(needsYes ? findings : undefined);
      if (needsYes) return;
      setBusy(findings.join());
      say((await fix?.(findings, isAgreed)) ?? "");
      setBusy("");
    };
    const isMain = hasFixForFailure(of) && findings.length === fixable.length && (isAgreed || !asked);
    return (
      <button type="button" class={isMain ? "leading" : ""} disabled={Boolean(busy)} onClick={onClick}>
        {busy === findings.join() ? "Trying the fix …" : label}
      </button>
    );
  };
  const action = ({ fixable: index }: FindingData) => fix && index !== undefined && button("Fix it", [index]);
  return (
    <>
      <FindingsInSight of={of.findings} action={action} isBrief />
      {fixable.length > 1 && <p class="fix-all">{button(`Fix all ${fixable.length}`, fixable)}</p>}
      {asked && (
        <div class="progress-row">
          <p role="status">The fixed file has to run, and there is no sandbox here: {of.obstacle}</p>
          {button("Run it without a sandbox", asked, true)}
        </div>
      )}
      <Said text={said} />
    </>
  );
}

/** Python has drawn the pictures, and has escaped the names and values in them. */
export function ModelErrors({ html }: { html: string | undefined }) {
  if (!html) return null;
  return (
    <details class="model-errors">
      <summary>Where the model is wrong</summary>
      <div dangerouslySetInnerHTML={{ __html: html }} />
    </details>
  );
}
