// The page of a run: the header, the team, the graph or another tab at full width, and the dock.

import { useEffect, useRef, useState } from "preact/hooks";
import { Findings, SearchField, useFindings } from "../findings/findings.tsx";
import { RunCalls } from "../node/calls.tsx";
import { Moments } from "../pages/moments.js";
import { Link } from "../review/controls.tsx";
import { Review } from "../review/review.tsx";
import { Empty, Tabs } from "../workbench/parts.js";
import { AddStep } from "./add_step.tsx";
import type { PageProps } from "./data.d.ts";
import { isOpen } from "./decisions.js";
import { Dock } from "./dock.tsx";
import { Header } from "./header.tsx";
import { Pane } from "./pane.tsx";
import { controlsOf, WholeDiscussion } from "./sections.tsx";
import { Team } from "./team.tsx";

const MAX_SMALL = 12; // nodes, with the proposed ones, of a graph that leaves its room to the dock
const TIME_TABS = ["Timeline", "History"];

export function RunPage({ bench, parts, graph, Frame = "main" }: PageProps) {
  const { run, me, pane, node, members = [], decisions = [], step_choices: choices } = parts;
  const { go, changes } = controlsOf({ bench, parts });
  const [tab, setTab] = useState(run.has_tasks && run.has_rested && !node ? "Findings" : "Graph");
  const reader = useFindings(bench, parts, tab === "Findings");
  const hasShownGraph = useRef(false);
  hasShownGraph.current ||= tab === "Graph";
  const [proposal, setProposal] = useState("");
  const [clashes, setClashes] = useState<string[]>([]);
  const [height, setHeight] = useState(0); // of the tab's content, once the viewer has dragged its edge
  const [isAdding, setAdding] = useState(false);
  // A cell has no page Review, so the review takes the place of the tabs' content.
  const [reviewed, setReviewed] = useState("");
  useEffect(() => setTab((open) => (node && open === "Discussion" ? "Graph" : open)), [node?.node]);
  // A narrow dock shows either a node or a proposal: the one that the viewer has selected, or made, last.
  const own = decisions.filter((card) => card.by === me.name && isOpen(card)).toSorted((a, b) => b.at - a.at)[0]?.id;
  useEffect(() => setProposal((old) => own ?? old), [own]);
  useEffect(() => setProposal((old) => (node ? "" : old)), [node?.node]);
  const review = (id: string) => {
    if (me.cell) setReviewed(id);
    go(me.cell ? { proposal: id } : { page: "Review", proposal: id });
  };
  const pick = (name: string) => {
    setTab(name);
    if (reviewed) review("");
    if (me.panes.includes(name)) go({ pane: name });
    if (me.cell && name === "Graph") go({ pane: "Log" }); // the dock of a cell shows what nodes print
  };
  const find = (text: string) => {
    pick("Graph");
    requestAnimationFrame(() => bench.find(text)); // a hidden field cannot get the focus
  };
  const showProposal = (id: string) => {
    setProposal(id);
    if (tab !== "Graph") pick("Graph");
  };
  const addStep = () => {
    pick("Graph");
    setAdding(true);
    go({ adds_step: true });
  };
  const tabs = ["Graph", "Discussion", ...me.panes, ...(run.calls > 0 ? ["Calls"] : [])];
  if (run.has_tasks || tab === "Findings") tabs.unshift("Findings");
  const shown = reviewed ? "Review" : tab;
  const proposed = decisions
    .filter(isOpen)
    .flatMap((card) => card.added?.rows.filter(({ sign }) => sign === "+") ?? []);
  const fits = run.nodes + proposed.length <= MAX_SMALL && !height;
  const form = isAdding && changes && choices && (
    <AddStep key="form" choices={choices} selected={node?.node ?? ""} acts={changes} close={() => setAdding(false)} />
  );
  const back = <Link act={() => review("")}>← Back to the run</Link>;
  const isReviewOpen = decisions.some((card) => card.id === reviewed && isOpen(card));
  const inReview = reviewed ? { back, isOpen: isReviewOpen } : undefined;
  return (
    <Frame class={fits ? "run of-graph fits" : "run of-graph"} data-tab={shown}>
      <Header run={run} nav={parts.nav} me={me} bench={bench} find={find} review={inReview}>
        <Tabs names={tabs.map((name) => [name])} open={tab} pick={pick} label="Views of the run" />
        {shown === "Findings" && run.goal && <SearchField parts={parts} reader={reader} />}
      </Header>
      {!reviewed && (members.length > 0 || changes) && (
        <Team members={members} isLive={!run.past && run.status === "RUNNING"}>
          {changes && <Link act={addStep}>Add a node</Link>}
        </Team>
      )}
      {(TIME_TABS.includes(shown) || run.past) && <Moments run={run} go={go} />}
      <div class={height ? "stage is-dragged" : "stage"} style={{ "--dragged": `${height}px` }}>
        <section class="picture" aria-label="Graph" hidden={shown !== "Graph"}>
          {graph({
            fits,
            proposal,
            onProposal: setProposal,
            onClashes: setClashes,
            isDeferred: !hasShownGraph.current,
          })}
        </section>
        {shown === "Findings" && (
          <Findings
            parts={parts}
            reader={reader}
            hasField={!run.goal}
            acts={changes}
            go={go}
            isPast={Boolean(run.past)}
          />
        )}
        {shown === "Review" && <ReviewInCell bench={bench} parts={parts} id={reviewed} review={review} />}
        {shown === "Discussion" && (
          <div class="side discussion">
            <WholeDiscussion bench={bench} parts={parts} review={review} />
          </div>
        )}
        {shown === "Calls" && (
          <div class="side">
            <RunCalls parts={parts} go={go} />
          </div>
        )}
        {me.panes.includes(shown) && (
          <div class="side pane">
            {pane?.name === shown && <Pane pane={pane} run={run} node={node?.node} go={go} acts={changes} />}
          </div>
        )}
        {shown !== "Discussion" && shown !== "Review" && (
          <Dock
            bench={bench}
            parts={parts}
            form={form}
            resize={setHeight}
            selected={proposal}
            select={showProposal}
            review={review}
            clashes={clashes}
            hasGraph={shown === "Graph"}
          />
        )}
      </div>
    </Frame>
  );
}

type ReviewProps = Pick<PageProps, "bench" | "parts"> & { id: string; review: (id: string) => void };

function ReviewInCell({ bench, parts, id, review }: ReviewProps) {
  const { acts } = controlsOf({ bench, parts });
  const data = parts.place?.["proposal"] === id ? parts.review : undefined;
  if (!data) return <Empty>Loading …</Empty>;
  return <Review data={data} acts={acts} go={({ proposal = "" }) => review(proposal)} pages={["Review"]} />;
}
