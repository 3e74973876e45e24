// The graph of a run, kept up to date by the messages of views/model/graph.py.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Chip, GoMessage, ToPage, ToServer } from "../messages.d.ts";
import { download } from "../workbench/download.ts";
import { GraphView } from "./graph.tsx";
import { Scene } from "./scene.ts";
import { find } from "./search.ts";

const SEARCH_AFTER = 250; // milliseconds after the last key until the server searches its log and results as well

/** What the graph needs of its page. It sets the last four itself. */
export type GraphBench = {
  say: (message: ToServer) => void;
  go: (change: Omit<GoMessage, "t">) => void;
  isInterrupted?: boolean;
  graph?: ((message: ToPage) => void)[];
  groupName?: string;
  find?: (text: string) => void;
  svg?: () => void;
};
type Props = {
  bench: GraphBench;
  node: string;
  proposal?: string;
  onProposal?: (id: string) => void;
  /** Gets the ids of the open proposals that are not drawn. */
  onClashes?: (ids: string[]) => void;
  fits?: boolean;
  /** Whether the page can show the nodes of a stack together. */
  groups?: boolean;
  /** Whether nobody has looked at it yet. It is then not asked for, since it grows with the run. */
  isDeferred?: boolean;
};

export function Graph(props: Props) {
  const { bench, node, proposal = "", onProposal, onClashes, fits, groups = true, isDeferred = false } = props;
  const [clashing, setClashing] = useState("");
  const scene = useScene(bench, clashing, isDeferred);
  useEffect(() => scene?.setInterrupted(Boolean(bench.isInterrupted)), [scene, bench.isInterrupted]);
  const [query, setQuery] = useState<string>();
  const searching = useRef<ReturnType<typeof setTimeout>>(undefined);
  const showProposal = (id: string) => scene?.picture.clashes.some((head) => head.proposal === id) && setClashing(id);
  useEffect(() => void showProposal(proposal), [proposal, Boolean(scene)]);
  useLayoutEffect(() => onClashes?.(scene?.picture.clashes.map((head) => head.proposal ?? "") ?? []), [scene]);

  const onNode = (name: string) => bench.go({ node: name, group: [] });
  const onQuery = (text: string | undefined) => {
    setQuery(text);
    clearTimeout(searching.current);
    searching.current = setTimeout(() => bench.go({ search: text ?? "" }), SEARCH_AFTER);
  };
  bench.svg = () => bench.say({ t: "graph", as_svg: true });
  bench.find = (text) => {
    onQuery(text);
    if (!scene) return;
    const [first, ...others] = find(scene, text) ?? [];
    if (first !== undefined && !others.length) onNode(scene.name(first));
  };
  useEffect(() => void (query && bench.find?.(query)), [Boolean(scene)]); // a search may come before the graph
  if (!scene) return <div class="boxes" />;
  const onStack = (stack: Chip) => {
    bench.groupName = stack.label;
    bench.go({ group: stack.nodes.map(scene.name), node: "" });
  };
  const selectProposal = (id: string) => {
    showProposal(id);
    onProposal?.(id);
  };
  return (
    <GraphView
      key={scene.picture.head?.run}
      {...{ scene, node, proposal, fits, query, onQuery, onNode }}
      onStack={groups ? onStack : undefined}
      onProposal={selectProposal}
    />
  );
}

/** Asks for the graph, and again after a gap in the numbers of the messages. `proposal` is drawn even if it clashes. */
function useScene(bench: GraphBench, proposal: string, isDeferred: boolean): Scene | undefined {
  const [scene, setScene] = useState<Scene>();
  useLayoutEffect(() => {
    let current: Scene | undefined;
    let seq = 0;
    const ask = () => bench.say(proposal ? { t: "graph", proposal } : { t: "graph" });
    const receive = (message: ToPage) => {
      if (message.t === "graph") {
        [current, seq] = [new Scene(message), message.seq];
        setScene(current);
      } else if (message.t === "delta") {
        if (!current || message.seq !== seq + 1) return ask();
        seq = message.seq;
        current.takeDelta(message);
      } else if (message.t === "labels") current?.takeLabels(message);
      else if (message.t === "svg") download(new Blob([message.svg], { type: "image/svg+xml" }), message.name);
    };
    bench.graph = [receive];
    if (!isDeferred) ask();
    return () => void (bench.graph = []);
  }, [proposal, isDeferred]);
  return scene;
}
