// A graph as boxes in waves. Names never shrink: boxes fold. views/model/boxes decides what is in each box.

import type { RefObject } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Chip, GraphPicture } from "../messages.d.ts";
import { pixels } from "../pixels.ts";
import { useSize } from "../review/hooks.ts";
import { BoxView, type Stage } from "./boxes.tsx";
import { type Content, contentOf, headWidth, type Wishes } from "./content.ts";
import { focus, isArrow, reveal, step } from "./focus.ts";
import { foldRankOf, layOut, type Placed, wantedBoxes } from "./layout.ts";
import { InnerLines, OuterLines } from "./lines.tsx";
import { Scene } from "./scene.ts";
import { find } from "./search.ts";
import { Sign } from "./states.tsx";
import { Bands, WaveList } from "./waves.tsx";

const LIST_BELOW = 700; // pixels
const FITTING_HEIGHT = 405; // the most that a graph takes if its page gives it no height
const HINT =
  "Part of a name, a state (failed), or a comparison (score>0.9). +name adds all upstream nodes, name+ all downstream.";

export type GraphProps = {
  scene: Scene;
  /** The name of the selected node, and the id of the selected proposal. */
  node?: string;
  proposal?: string;
  /** Whether it is only as tall as it needs to be. Otherwise it fills its parent. */
  fits?: boolean;
  /** The steps of a proposal that a voter has unticked. */
  leftOut?: { proposal: string; names: string[] };
  /** The text of the search; undefined while that is closed. */
  query: string | undefined;
  onQuery: (text: string | undefined) => void;
  onNode: (name: string) => void;
  onStack?: (stack: Chip) => void;
  onProposal?: (id: string) => void;
};

/** The picture of a change, which does not follow a run. */
export function ChangeGraph({ picture, leftOut }: { picture: GraphPicture } & Pick<GraphProps, "leftOut">) {
  const scene = useMemo(() => new Scene(picture), [picture]);
  const [node, setNode] = useState("");
  const [query, setQuery] = useState<string>();
  return <GraphView {...{ scene, node, query, leftOut }} onNode={setNode} onQuery={setQuery} fits />;
}

export function GraphView(props: GraphProps) {
  const { scene, node = "", proposal = "", fits = false, query, onQuery, onNode, onProposal } = props;
  const frame = useRef<HTMLDivElement>(null);
  const view = useRef<HTMLDivElement>(null);
  const size = useSize(frame);
  const stage = useStage(props, size?.width ?? 0, fits ? FITTING_HEIGHT : (size?.height ?? 0));
  const drawing = useMemo(() => stage && <Drawing stage={stage} view={view} />, [stage]);
  useEffect(() => {
    const selected =
      view.current?.querySelector("[aria-pressed=true]") ?? view.current?.querySelector(".box.is-selected");
    if (view.current && selected) reveal(view.current, selected);
  }, [node, proposal, Boolean(stage)]);

  const onKeyDown = (event: KeyboardEvent) => {
    if (event.ctrlKey || event.metaKey || event.altKey || !view.current) return;
    if (event.key === "Enter" || event.key === " ") return event.stopPropagation(); // the button takes it
    if (isArrow(event.key)) step(view.current, event.target as Element, event.key);
    else if (event.key === "/") onQuery(query ?? "");
    else if (event.key === "Escape" && node) onNode("");
    else return;
    if (event.key === "/") frame.current?.querySelector("input")?.focus();
    event.preventDefault();
    event.stopPropagation(); // or a notebook would use its own shortcuts
  };
  return (
    <div ref={frame} class={fits ? "boxes fits" : "boxes"}>
      <div
        ref={view}
        class="box-view"
        role="group"
        aria-label="Nodes by wave"
        onKeyDown={onKeyDown}
        {...useTabStop(view)}
      >
        {drawing}
      </div>
      {scene.picture.clashes.map((head) => (
        <button type="button" class="box-clash" key={head.proposal} onClick={() => onProposal?.(head.proposal ?? "")}>
          <i class="box-letter">{head.letter}</i> {head.title} clashes with another proposal. {onProposal && "Show it"}
        </button>
      ))}
      <Search {...props} found={stage?.wishes.found} leave={() => view.current?.focus()} />
    </div>
  );
}

/** Makes the whole graph one stop of the Tab key, which returns to the button that had the focus. */
function useTabStop(view: RefObject<HTMLElement | null>) {
  const [hasFocus, setHasFocus] = useState(false);
  const last = useRef<HTMLElement>(undefined);
  const onFocusIn = ({ target }: FocusEvent) => {
    setHasFocus(true);
    if (target !== view.current) last.current = target as HTMLElement;
    else if (view.current?.matches(":focus-visible")) {
      focus(view.current, last.current?.isConnected ? last.current : view.current.querySelector("button"));
    }
  };
  return { tabIndex: hasFocus ? -1 : 0, onFocusIn, onFocusOut: () => setHasFocus(false) };
}

/** Returns the placed boxes and what a click on them does; undefined while the graph is out of sight. */
function useStage(props: GraphProps, width: number, height: number): Stage | undefined {
  const { scene, node = "", proposal = "", query = "", leftOut } = props;
  const latest = useRef(props);
  latest.current = props;
  const [isOpen, setOpen] = useState<Wishes["isOpen"]>(new Map());
  const [rows, setRows] = useState<Wishes["rows"]>(new Map());
  const [proposedNode, setProposedNode] = useState<{ scene: Scene; node: number }>();
  const [layouts, setLayouts] = useState(0);
  const selected = proposedNode?.scene === scene ? proposedNode.node : scene.numbers.get(node);
  useEffect(() => setProposedNode((old) => (node ? undefined : old)), [node]);

  const select = (number: number) => {
    const { onNode, onProposal } = latest.current;
    const id = scene.boxOf[number]?.head?.proposal;
    const isDeselected = number === selected;
    setProposedNode(scene.isInRun(number) || isDeselected ? undefined : { scene, node: number });
    if (scene.isInRun(number)) onNode(isDeselected ? "" : scene.name(number));
    else if (id) onProposal?.(id);
  };
  const toggle = ({ box, isFolded }: Placed) => {
    if (box.head?.proposal) latest.current.onProposal?.(box.head.proposal);
    else setOpen(new Map(isOpen).set(box.key, isFolded));
  };
  const showRows = (key: string, count: number, stack?: Chip) => {
    setRows(new Map(rows).set(key, count));
    if (stack && count && scene.isInRun(stack.nodes[0] ?? 0)) latest.current.onStack?.(stack);
  };
  return useMemo(() => {
    if (!width) return undefined;
    const wishes = { isOpen, rows, selected, found: find(scene, query) };
    const isList = width < LIST_BELOW;
    const sheet = layOut(scene, wishes, { width, height }, isList);
    const again = () => setLayouts((count) => count + 1);
    const isLeftOut = (number: number) => {
      const owner = scene.boxOf[number]?.head?.proposal ?? leftOut?.proposal; // a rival may add the same name
      return owner === leftOut?.proposal && Boolean(leftOut?.names.includes(scene.name(number)));
    };
    return { scene, sheet, wishes, isList, proposal, painters: new Map(), select, toggle, showRows, again, isLeftOut };
  }, [scene, width, height, isOpen, rows, selected, query, proposal, layouts, leftOut?.names]);
}

function Drawing({ stage, view }: { stage: Stage; view: RefObject<HTMLElement | null> }) {
  const { scene, sheet, wishes, isList } = stage;
  useChanges(stage, view);
  if (isList) return <WaveList stage={stage} />;
  return (
    <div class="box-sheet" style={pixels({ width: sheet.width, height: sheet.height })}>
      <Bands stage={stage} view={view} />
      <OuterLines scene={scene} sheet={sheet} />
      {[...sheet.boxes.values()].map((placed) => (
        <BoxView key={placed.box.key} stage={stage} placed={placed} />
      ))}
      <InnerLines scene={scene} sheet={sheet} selected={wishes.selected} />
    </div>
  );
}

const sizeOf = ({ widths, height, tiles }: Content) => [...widths.values(), height, ...tiles.map(({ y }) => y)].join();

/** Draws the boxes with changed nodes again, once in a frame. Only a box that needs other room places them all anew. */
function useChanges(stage: Stage, view: RefObject<HTMLElement | null>) {
  const { scene, sheet, wishes, painters, again } = stage;
  const follow = useFollowing(view);
  useLayoutEffect(() => {
    const wanted = wantedBoxes(scene, wishes);
    let frame = 0;
    const paint = () => {
      const boxes = new Set([...scene.changedNodes].map((node) => scene.boxOf[node]));
      scene.changedNodes.clear();
      frame = 0;
      if (wishes.found) return again();
      for (const box of boxes) {
        const placed = box && sheet.boxes.get(box);
        if (!placed) continue;
        const content = contentOf(scene, box, wishes);
        const hasGrown = placed.isFolded
          ? headWidth(scene, box, true) > placed.width
          : sizeOf(content) !== sizeOf(placed.content);
        if (hasGrown || foldRankOf(scene, box, wanted.has(box)) !== placed.foldRank) return again();
        placed.content = content;
        painters.get(box)?.();
      }
      painters.get("waves")?.();
      queueMicrotask(follow);
    };
    scene.changed = () => (frame ||= requestAnimationFrame(paint));
    if (scene.changedNodes.size) scene.changed();
    follow();
    return () => {
      cancelAnimationFrame(frame);
      scene.changed = () => {};
    };
  }, [stage]);
}

/** Returns a function that keeps something that runs, has failed or is proposed in view, until the person scrolls. */
function useFollowing(view: RefObject<HTMLElement | null>): () => void {
  const state = useRef<{ isSteered: boolean; followed?: Element | null }>({ isSteered: false }).current;
  useEffect(() => {
    for (const kind of ["wheel", "pointerdown", "keydown"]) {
      view.current?.addEventListener(kind, () => (state.isSteered = true), { passive: true });
    }
  }, []);
  const ACTIVE = "button:is(.as-running, .as-failed, .as-suspended, .as-proposed, .as-added, .as-changed, .as-removed)";
  return () => {
    if (state.isSteered || !view.current) return;
    const isStillActive = state.followed?.isConnected && state.followed.matches(ACTIVE);
    // A proposal comes first, because its buttons are in sight.
    const next =
      view.current.querySelector(".box.as-proposed") ?? (isStillActive ? null : view.current.querySelector(ACTIVE));
    if (!next) return;
    state.followed = next;
    reveal(view.current, next);
  };
}

type SearchProps = GraphProps & { found: ReadonlySet<number> | undefined; leave: () => void };

function Search({ scene, node, query, onQuery, onNode, found, leave }: SearchProps) {
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => input.current?.focus({ preventScroll: true }), [query === undefined]);
  if (query === undefined) {
    return (
      <button
        type="button"
        class="box-search"
        tabIndex={-1}
        aria-label="Search nodes"
        title="Search nodes (/)"
        onClick={() => onQuery("")}
      >
        <Sign shape="search" />
      </button>
    );
  }
  const names = [...(found ?? [])].filter(scene.isInRun).map(scene.name);
  const onKeyDown = (event: KeyboardEvent) => {
    event.stopPropagation();
    if (event.key === "Enter") onNode(names[(names.indexOf(node ?? "") + 1) % names.length] ?? "");
    if (event.key !== "Escape") return;
    onQuery(undefined);
    leave();
  };
  return (
    <div class="box-search">
      <span role="status">{found && `${found.size} found`}</span>
      <input
        ref={input}
        type="search"
        aria-label="Search nodes"
        placeholder="Search"
        title={HINT}
        value={query}
        onInput={(event) => onQuery(event.currentTarget.value)}
        onBlur={() => query || onQuery(undefined)}
        onKeyDown={onKeyDown}
      />
    </div>
  );
}
