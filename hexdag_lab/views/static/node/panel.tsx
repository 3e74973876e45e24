// The panel of a selected node, its result first.

import { Conversation } from "../conversation/conversation.tsx";
import { Finding } from "../finding/finding.tsx";
import { type ItemParts, Items } from "../items/items.tsx";
import type { Acts, Go } from "../pages/actions.d.ts";
import { Link } from "../review/controls.tsx";
import { Pairs } from "../table/table.tsx";
import { PythonCode } from "../text/code.tsx";
import { duration, now } from "../workbench/format.js";
import { Empty, Failure, Lines, STATE_WORDS, StateChip, Tabs, useClock } from "../workbench/parts.js";
import { Actions } from "./actions.tsx";
import { type CallParts, Calls, UnderWay } from "./calls.tsx";
import { Bars } from "./charts.tsx";
import type { NodeData, NodeDetails } from "./data.d.ts";
import { Progress } from "./items.tsx";
import { Notes } from "./notes.tsx";
import { Preview, Text } from "./preview.tsx";

/** Without `acts`, the panel only shows. */
type TabProps = { node: NodeData; more: NodeDetails; parts: CallParts & ItemParts; go: Go; acts?: Acts | undefined };
type Props = TabProps & { tab: string };

const TABS = { Result, Calls: CallsOfNode, Log, Code, Inputs, Story };

export function NodePanel({ node, more, parts, tab, go, acts }: Props) {
  useClock(node.began !== null);
  const hidden = [!parts.calls?.node && "Calls", node.task && !node.finding?.code && "Code"];
  const shown = Object.keys(TABS).filter((name) => !hidden.includes(name));
  const names = shown.map((name) => [name, name === "Log" ? `Log ${node.log.length || ""}` : name]);
  const open = shown.includes(tab) ? tab : "Result";
  const isInFinding = node.finding && !["done", "proposed"].includes(node.finding.state);
  const Tab = TABS[open as keyof typeof TABS];
  return (
    <section class="node" aria-label={`Node ${node.node}`}>
      <header>
        <h3>{node.task?.title || node.node}</h3> <StateChip state={node.state} /> <span class="dim">{about(node)}</span>
        {node.map && <Progress of={node.map} />}
      </header>
      {node.why && node.state !== "FAILED" && !isInFinding && <p class="dim">{node.why}</p>}
      {node.stale && !node.finding && <p class="warn">Stale: {node.stale}</p>}
      {node.set_by && !node.finding && <p class="warn">Set by {node.set_by}, not by the function</p>}
      <Notes key={`notes of ${node.node}`} node={node} acts={acts} />
      <Tabs names={names} open={open} pick={(name: string) => go({ tab: name })} label="Node" />
      <div class="body">
        <Tab node={node} more={more} parts={parts} go={go} acts={acts} />
      </div>
      {acts && <Actions key={node.node} node={node} acts={acts} />}
    </section>
  );
}

function about({ node, task, began, seconds, worker, attempt, version, map }: NodeData): string {
  const took = began === null ? seconds > 0 && duration(seconds) : `for ${duration(now() - began)}`;
  const where = took && worker ? `${took} on ${worker}` : took;
  const each = map && `for each item of ${map.each}`;
  const taker = task && `task for ${task.agent} · ${node}`;
  const code = !task && `code of v${version}`;
  return [taker, each, where, attempt > 1 && `attempt ${attempt}`, code].filter(Boolean).join(" · ");
}

function Result({
  node: { node, state, result, peers, failure, map, task, finding },
  more,
  parts,
  go,
  acts,
}: TabProps) {
  const isEmpty = result.kind === "none" && !result.text && Object.keys(result.metrics ?? {}).length === 0;
  const preview = (
    <Preview shown={result} peers={peers}>
      {peers && <Bars peers={peers} chosen={node} pick={(name) => go({ node: name })} />}
    </Preview>
  );
  if (parts.item_table?.query.node === node) {
    return (
      <>
        {failure && !map?.failed && <Failure {...failure} />}
        <Items parts={parts} go={go} acts={acts} />
        {!isEmpty && (
          <details open={parts.item_table.notes.length > 0}>
            <summary class="dim">Preview of the node's result</summary>
            {preview}
          </details>
        )}
      </>
    );
  }
  const sendNote = acts && ((text: string) => acts({ act: "send_note", node, text }));
  const hasMetrics = peers !== null || Object.keys(result.curves ?? {}).length > 0;
  return (
    <>
      {task && <blockquote class="task-text">{task.text}</blockquote>}
      {failure && <Failure {...failure} />}
      {finding && (
        <Finding
          key={node}
          of={failure && state === "FAILED" ? { ...finding, error: "It has no result." } : finding}
          sendNote={sendNote}
        />
      )}
      {(!finding || hasMetrics) && preview}
      {isEmpty && !failure && !finding && (
        <Empty>{state === "SUCCEEDED" ? "Nothing of this result is shown." : "There is no result yet."}</Empty>
      )}
      {more.has_steps && !map && <Conversation run="" node={node} item={null} />}
    </>
  );
}

export function CallsOfNode({ node, parts, go }: { node: { node: string }; parts: CallParts; go: Go }) {
  const page = parts.calls?.node;
  return (
    <>
      <UnderWay of={parts.calls_under_way} />
      {page ? (
        <Calls page={page} label={`Calls of ${node.node}`} parts={parts} go={go} />
      ) : (
        <Empty>No call of {node.node} has ended yet.</Empty>
      )}
    </>
  );
}

function Log({ node }: TabProps) {
  return node.log.length ? <Lines lines={node.log} names={false} /> : <Empty>The node has printed nothing.</Empty>;
}

function Code({ node, more }: TabProps) {
  const code = node.finding?.code || node.finding?.earlier?.finding.code;
  if (code) return <PythonCode code={code} />;
  return (
    <>
      <p class="dim">
        {node.function} {node.digest}
        {node.ran && `; its last attempt ran older code, ${node.ran}`}
      </p>
      {more.code ? <Text text={more.code} /> : <Empty>{more.error ?? "The text of this function is not known."}</Empty>}
    </>
  );
}

function Inputs({ node: { params, inputs, below }, go }: TabProps) {
  return (
    <>
      <Pairs label="Parameters" titled rows={Object.entries(params)} />
      <Pairs
        label="Results that it gets"
        titled
        rows={inputs.map(({ node, state, text }) => [
          <Link act={() => go({ node, tab: "Result" })}>{node}</Link>,
          text || STATE_WORDS[state],
        ])}
      />
      {below.length > 0 && (
        <p class="dim">
          Goes to {below.map((node, k) => [k > 0 && ", ", <Link act={() => go({ node })}>{node}</Link>])}
        </p>
      )}
    </>
  );
}

function Story({ more }: TabProps) {
  return <Text text={(more.story ?? []).join("\n")} />;
}
