// What the checks have found: problems and remarks in sight, and those that simply passed behind a fold.

import { Check, Info, Minus, TriangleAlert, X } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useContext } from "preact/hooks";
import type { FindingData } from "../messages.d.ts";
import { Link, Prose } from "./controls.tsx";
import { Host } from "./host.ts";
import { counted } from "./numbers.ts";

type Action = (finding: FindingData) => ComponentChildren;
type Props = {
  /** A card that an earlier release has saved has none. */
  of?: readonly FindingData[];
  /** Returns the button of a finding. */
  action?: Action;
  /** The heading of the fold, if Python has counted. */
  counts?: string;
  /** Whether the notes and the checks that did not run are behind the fold too. */
  isBrief?: boolean;
};

const MARKS = {
  failed: { Icon: X, label: "failed" },
  warned: { Icon: TriangleAlert, label: "warning" },
  not_run: { Icon: Minus, label: "not checked" },
  passed: { Icon: Info, label: "note" },
};
const PASSED = { Icon: Check, label: "passed" };

export const isProblem = ({ state }: FindingData) => state === "failed" || state === "warned";

export const Findings = (props: Props) => (
  <>
    <FindingsInSight {...props} />
    <FoldedFindings {...props} />
  </>
);

/** A note that has a button stays in sight. */
function useFolded({ of = [], isBrief = false }: Props): FindingData[] {
  const { addFeatures } = useContext(Host);
  const others = of.filter((finding) => !isProblem(finding) && !(addFeatures && finding.if_inputs_change));
  return others.filter((finding) => isBrief || finding.is_routine);
}

export function FindingsInSight(props: Props) {
  const { of = [], action } = props;
  const folded = useFolded(props);
  return (
    <>
      <List of={of.filter(isProblem)} kind="doubts" action={action} />
      <List of={of.filter((finding) => !isProblem(finding) && !folded.includes(finding))} kind="remarks" />
    </>
  );
}

export function FoldedFindings(props: Props) {
  const folded = useFolded(props);
  if (!folded.length && !props.counts) return null;
  return (
    <details class="passed">
      <summary>{props.counts ?? <Counts of={folded} />}</summary>
      <List of={folded} kind="remarks" />
    </details>
  );
}

function Counts({ of }: { of: readonly FindingData[] }) {
  const passed = of.filter((finding) => finding.is_routine).length;
  const unchecked = of.filter((finding) => finding.state === "not_run").length;
  const notes = of.length - passed - unchecked;
  const counts = [
    passed > 0 && `${counted(passed, "check")} passed`,
    unchecked > 0 && `${unchecked} could not run`,
    notes > 0 && counted(notes, "note"),
  ];
  return (
    <>
      {passed > 0 && <Check size={15} class="ok" aria-hidden="true" />} {counts.filter(Boolean).join(" · ")}
    </>
  );
}

function List({ of, kind, action }: { of: readonly FindingData[]; kind: string; action?: Action | undefined }) {
  if (!of.length) return null;
  return (
    <ul class={`findings ${kind}`}>
      {of.map((finding) => (
        <Line key={finding.check + finding.text + finding.place} of={finding} button={action?.(finding)} />
      ))}
    </ul>
  );
}

function Line({ of, button }: { of: FindingData; button: ComponentChildren }) {
  const { check, state, text, place } = of;
  const { Icon, label } = of.is_routine ? PASSED : MARKS[state];
  const { reveal, addFeatures } = useContext(Host);
  const offer = addFeatures && of.if_inputs_change;
  const fix = offer ?? of.fix;
  return (
    <li data-state={state} data-check={check}>
      <Icon size={15} role="img" aria-label={label} />
      <span>
        <Prose text={text} />
        {place && " · "}
        {place && (
          <span class="place">
            <Link act={reveal && of.cell ? () => reveal(of) : undefined}>{place}</Link>
          </span>
        )}
        {fix && (
          <span class="fix">
            {" "}
            <Prose text={fix} />
          </span>
        )}
      </span>
      {button}
      {offer && (
        <button type="button" onClick={addFeatures}>
          Let them add features
        </button>
      )}
    </li>
  );
}
