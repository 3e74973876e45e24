// The widgets that show one part of a run. Their data comes from views/session/run_parts.py.

import { html } from "htm/preact";
import { useEffect, useState } from "preact/hooks";
import { Conversation } from "../conversation/conversation.tsx";
import { FileHistory } from "../file/history.tsx";
import { FileWaves } from "../file/page.tsx";
import { FindingsWidget } from "../findings/findings.tsx";
import { LiveHealth } from "../health/health.tsx";
import { Trial } from "../items/changed.tsx";
import { Items as ItemTable } from "../items/items.tsx";
import { Compare } from "../pages/compare.js";
import { QuestionCell } from "../question/cell.tsx";
import { Questions } from "../review/question.tsx";
import { Decisions } from "../run/decisions.js";
import { Header } from "../run/header.tsx";
import { Team } from "../run/team.tsx";
import { Review } from "../review/review.tsx";
import { Board } from "../study/board.tsx";
import { StudyCell } from "../study/cell.tsx";
import { RunCalls } from "../node/calls.tsx";
import { CallsOfNode, NodePanel } from "../node/panel.tsx";
import { Empty } from "../workbench/parts.js";
import { Graph } from "../graph/live_graph.tsx";

/**
 * @typedef {import("../study/cell_bench.d.ts").CellBench} Bench
 * @typedef {{ bench: Bench, parts: import("../messages.js").ShownParts }} Props
 */

/**
 * Sets the widget's parameter `result_id`.
 * @param {Props} props
 */
function useResultId({ bench, parts: { result_id } }) {
  useEffect(() => {
    if (result_id !== undefined) bench.go({ result_id });
  }, [result_id]);
}

/** @param {Props} props */
function Waves({ bench, parts }) {
  useResultId({ bench, parts });
  const { run, place, me, members = [] } = parts;
  if (!run) return null;
  const selected = place?.node ?? "";
  return html`<section class="run" aria-label=${`Waves of ${run.run}`}>
    <${Header} run=${run} me=${me} bench=${bench} />
    ${members.length > 0 && html`<${Team} members=${members} isLive=${run["status"] === "RUNNING"} />`}
    <div class="picture"><${Graph} bench=${bench} node=${selected} groups=${false} /></div>
  </section>`;
}

/** @param {Props} props */
function NodeResult({ bench, parts }) {
  useResultId({ bench, parts });
  const [tab, setTab] = useState("Result");
  if (!parts.node) return parts.notice ? null : html`<${Empty}>Select a node to see its result.<//>`;
  /** @type {Bench["go"]} */
  const go = (change) => {
    if (change.tab) setTab(change.tab);
    bench.go(change);
  };
  return html`<${NodePanel} node=${parts.node} more=${parts.more ?? {}} parts=${parts} tab=${tab} go=${go} />`;
}

/** @param {Props} props */
function Calls({ bench, parts }) {
  const [node, go] = [parts.place?.node, bench.go.bind(bench)];
  if (parts.notice) return null;
  const list = node
    ? html`<${CallsOfNode} node=${{ node }} parts=${parts} go=${go} />`
    : html`<${RunCalls} parts=${parts} go=${go} />`;
  return html`<section>
    <h3>Calls of ${node || "models"}</h3>
    ${list}
  </section>`;
}

/** @param {Props} props */
function CellItems({ bench, parts }) {
  const acts = parts.me?.name ? bench.acts.bind(bench) : undefined;
  return html`<${ItemTable} parts=${parts} go=${bench.go.bind(bench)} acts=${acts} />`;
}

/** @param {Props} props */
function Items({ bench, parts }) {
  if (parts.notice && !parts.item_table) return null;
  return html`<section>
    <h3>${parts.item_table?.is_queue ? `Cases of ${parts.item_table.run}` : `Items of ${parts.place?.node}`}</h3>
    ${parts.item_table ? html`<${CellItems} bench=${bench} parts=${parts} />` : html`<${Empty}>There are none to show.<//>`}
  </section>`;
}

/** @param {Props} props */
function Health({ bench, parts }) {
  const acts = parts.me?.name ? bench.acts.bind(bench) : undefined;
  return html`<section>
    <h3>Health of ${parts.health?.run}</h3>
    <${LiveHealth} parts=${parts} go=${bench.go.bind(bench)} acts=${acts} />
  </section>`;
}

/** @param {Props} props */
function VersionDiff({ bench, parts }) {
  if (!parts.compare) return null;
  return html`<${Compare} data=${parts.compare} run=${parts.run} nav=${{ runs: [] }} go=${bench.go.bind(bench)} />`;
}

/** @param {Props} props */
function StudyBoard({ bench, parts }) {
  const selects = (/** @type {string} */ experiment) => bench.go({ experiment });
  const follows = (/** @type {string} */ best) => bench.go({ best });
  return html`<${Board} channel=${bench} shown=${parts.place?.experiment} selects=${selects} follows=${follows} />`;
}

/** @param {Props} props */
function ProposalCard({ bench, parts }) {
  if (!parts.review) return null;
  const acts = bench.acts.bind(bench);
  return html`<${Review} data=${parts.review} acts=${acts} go=${bench.go.bind(bench)} pages=${["Review"]} />`;
}

/** @param {Props} props */
function Requests({ bench, parts: { questions = [], decisions = [] } }) {
  const acts = bench.acts.bind(bench);
  return html`<${Questions} all=${questions} acts=${acts} /><${Decisions} cards=${decisions} acts=${acts} />`;
}

/** @param {Props} props */
function History({ bench, parts }) {
  if (!parts.file_history) return null;
  return html`<h3>History of ${parts.file_history.name}</h3>
    <${FileHistory} of=${parts.file_history} bench=${bench} />`;
}

/** @param {Props} props */
const CellWaves = ({ parts }) => (parts.file_waves ? html`<${FileWaves} of=${parts.file_waves} hasName />` : null);

/** @param {Props} props */
function OneConversation({ parts: { conversation } }) {
  if (!conversation?.node) return html`<${Empty}>Select a node to see its conversation.<//>`;
  return html`<${Conversation} ...${conversation} hasTitle />`;
}

/** @type {Record<string, (props: never) => unknown>} */
export const VIEWS = {
  Waves,
  NodeResult,
  Findings: FindingsWidget,
  Calls,
  Conversation: OneConversation,
  Rewind: OneConversation,
  Items,
  CellItems,
  Health,
  Trial,
  VersionDiff,
  StudyBoard,
  StudyCell,
  ProposalCard,
  Requests,
  Question: QuestionCell,
  History,
  CellWaves,
};
