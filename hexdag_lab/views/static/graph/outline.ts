// What the page needs to know of a graph: its size, and a few nodes in words.

import type { GraphMessage } from "../messages.d.ts";
import { STATE_SIGNS } from "../workbench/parts.js";
import { COLUMN, MARGIN, ROW, type Scene, TOP } from "./scene.js";
import { MARKS, PROPOSED, STATES } from "./theme.js";

export type OutlineNode = { name: string; sign: string; state: string; facts: string[] };
/** `waves` has all nodes of a small graph, and else the selected one with its neighbours. Sizes are pixels. */
export type Outline = { isSmall: boolean; width: number; height: number; waves: OutlineNode[][]; hadFocus: boolean };

const MAX_NODES = 12; // of a small graph
const MAX_NEIGHBOURS = 3; // on each side

export const NO_OUTLINE: Outline = { isSmall: false, width: 0, height: 0, waves: [], hadFocus: false };

export function outlineOf(scene: Scene, selected: number | undefined, hadFocus: boolean): Outline {
  const graph = scene.graph as GraphMessage;
  const describe = (n: number) => describeNode(scene, n);
  if (graph.names.length > MAX_NODES) {
    if (selected === undefined || !scene.progress?.has(selected)) return NO_OUTLINE;
    const near = (forward: boolean) => (scene.near(selected, forward) as number[]).slice(0, MAX_NEIGHBOURS);
    const waves = [near(false), [selected], near(true)].filter((wave) => wave.length > 0);
    return { ...NO_OUTLINE, waves: waves.map((wave) => wave.map(describe)), hadFocus };
  }
  const columns = [...new Set(graph.columns)].sort((a, b) => a - b);
  const nodes = [...graph.names.keys()];
  return {
    isSmall: true,
    width: columns.length * COLUMN,
    height: TOP + 2 * MARGIN + (Math.max(0, ...graph.rows) + 1) * ROW,
    waves: columns.map((column) => nodes.filter((n) => graph.columns[n] === column).map(describe)),
    hadFocus,
  };
}

function describeNode(scene: Scene, n: number): OutlineNode {
  const { names, codes, marks } = scene.graph as GraphMessage;
  const name = names[n] ?? "";
  const code = codes[n] ?? 0;
  const mark = marks[n] ?? 0;
  if (mark === PROPOSED) return { name, sign: "?", state: "proposed", facts: [] };
  const facts: unknown[] = [
    ...scene.progressWords(n),
    scene.labels?.get(n),
    (scene.callWords(n) as string[]).at(-1),
    scene.stale?.has(n) && "stale",
    mark > PROPOSED && MARKS[mark]?.word,
  ];
  const sign = Object.values(STATE_SIGNS)[code] ?? "";
  return { name, sign, state: STATES[code]?.word ?? "", facts: facts.filter(Boolean).map(String) };
}
