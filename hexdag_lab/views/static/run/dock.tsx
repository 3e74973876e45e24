// The room below the graph: what waits for the viewer on the left, and the selected node on the right.

import { X } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { useButtonsInSight } from "../review/buttons_in_sight.ts";
import { Card } from "../review/card.tsx";
import { useSize } from "../review/hooks.ts";
import { Empty } from "../workbench/parts.js";
import type { RunBench, RunParts } from "./data.d.ts";
import { type Decision, DecisionList, useDecisionList } from "./decision_list.tsx";
import { Decisions, isOpen } from "./decisions.js";
import { FinalResults } from "./final_results.tsx";
import { Grip } from "./grip.tsx";
import { Log } from "./pane.tsx";
import { decisionsOf, type ProposalsProps } from "./proposals.tsx";
import { controlsOf, Failures, Selection, selectionOf } from "./sections.tsx";

const MIN_WIDTH_FOR_TWO = 700; // pixels

type Props = ProposalsProps & {
  bench: RunBench;
  parts: RunParts;
  /** Takes the place of the selected node. */
  form: ComponentChildren;
  /** Sets the height of what is above the dock. */
  resize: (height: number) => void;
};

/** A table of calls or of a map's items needs the whole width, and more height than a card. */
function hasTable({ node, decisions = [], questions = [] }: RunParts): boolean {
  const asksOfCalls = questions.some(({ calls }) => calls.length > 0);
  return Boolean(node?.map) || asksOfCalls || decisions.some((card) => card.calls?.rows[0]?.item && isOpen(card));
}

export function Dock({ bench, parts, form, resize, ...proposals }: Props) {
  const frame = useButtonsInSight();
  const { run, me, pane, decisions = [], questions = [], final_results: results = [] } = parts;
  const { acts, go } = controlsOf({ bench, parts });
  const deselect = () => go({ node: "", group: [] });
  const list = useDecisionList(decisionsOf(decisions, questions, proposals));
  const hasDecisions = list.state.listed.length > 0;
  const hasSelection = Boolean(selectionOf({ bench, parts }));
  const isIdle = proposals.hasGraph && !hasDecisions && !hasSelection && !form;
  // A narrow dock has room for one thing, and that is what the viewer has opened last.
  const isNarrow = (useSize(frame)?.width || MIN_WIDTH_FOR_TWO) < MIN_WIDTH_FOR_TWO;
  const makeRoom = () => isNarrow && hasSelection && deselect();
  const onOpen = ({ proposal = "" }: Decision) => {
    if (proposals.hasGraph) proposals.select(proposal);
    makeRoom();
  };
  const selected = list.find(proposals.selected)?.key;
  useEffect(() => {
    if (!selected) return;
    if (selected !== list.state.openKey) list.open(selected, false);
    makeRoom();
  }, [selected]);
  const outcomeOf = ({ key }: Decision) => {
    const card = decisions.find(({ id }) => id === key);
    if (!card) return <p>This no longer waits for a decision.</p>;
    return <Card card={card} acts={acts} open={() => proposals.review(key)} folded />;
  };
  const latest = [...decisions.filter((card) => !card.calls).slice(0, 1), ...decisions.filter((card) => card.calls)];
  const hasFailures = proposals.hasGraph && run.failures.length > 0 && !hasSelection;
  const log = isIdle && pane?.name === "Log" && (pane.lines.length > 0 || hasFailures) && pane;
  const looks = ["dock", hasTable(parts) && "has-table", isIdle && "is-idle", hasDecisions && "has-decisions"];
  return (
    <aside class={looks.filter(Boolean).join(" ")} aria-label="Decisions and the selected node" ref={frame}>
      <Grip resize={resize} />
      {hasFailures && <Failures of={run} go={go} />}
      <div class="halves">
        {isIdle && (
          <div class="side requests" key="requests">
            {results.length > 0 && <FinalResults all={results} go={go} />}
            {log && <Log lines={log.lines} failures={run.failures} />}
            <Decisions cards={latest} viewer={me.name} acts={acts} review={proposals.review} />
            <Empty>Nothing waits for a decision. Select a node to see its result.</Empty>
          </div>
        )}
        {hasDecisions && (
          <DecisionList
            key="decisions"
            isFolded={isNarrow && (hasSelection || Boolean(form))}
            hasKeys={bench.keys}
            {...{ list, acts, onOpen, outcomeOf }}
          />
        )}
        {form}
        {hasSelection && !form && (
          <div class="side selection" key="selection">
            <div class="close">
              <button type="button" class="tool" aria-label="Close the node" onClick={deselect}>
                <X size={16} />
              </button>
            </div>
            <Selection bench={bench} parts={parts} />
          </div>
        )}
      </div>
    </aside>
  );
}
