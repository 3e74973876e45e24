// Finds nodes by part of a name, a parameter or a label, by a state ("failed" or "state:failed"), or by a comparison
// ("score>0.9", "seconds>10"). "+name" adds all upstream nodes, and "name+" all downstream nodes.

import type { Scene } from "./scene.ts";
import { STATES } from "./states.tsx";

const COMPARISON = /^([\w.]+)([<>=])(-?[\d.,]+(?:e-?\d+)?)$/;
const ANY_METRIC = ["score", "value"];

const numberIn = (text = "") => parseFloat(text.replaceAll(",", ""));

/** Returns the nodes that match all words; undefined if there is no word. */
export function find(scene: Scene, text: string): Set<number> | undefined {
  const query = text.trim().toLowerCase();
  if (!query) return undefined;
  const words = query.replace(/^\+|\+$/g, "").split(/\s+/);
  const tests = words.map((word) => testFor(scene, word));
  const matches = [...scene.picture.names.keys()].filter((node) => tests.every((test) => test(node)));
  const edges = scene.edges();
  const reversed = edges.map(([up, down]): [number, number] => [down, up]);
  const above = query.startsWith("+") ? reachable(matches, reversed) : [];
  const below = query.endsWith("+") ? reachable(matches, edges) : [];
  return new Set([...matches, ...above, ...below]);
}

function testFor(scene: Scene, word: string): (node: number) => boolean {
  const state = STATES.find((each) => each === word.replace(/^state:/, ""));
  if (state) return (node) => scene.shape(node) === state;
  if (word === "state:stale") return (node) => scene.stale.has(node);
  const [, name = "", sign, limit] = COMPARISON.exec(word) ?? [];
  const texts = (node: number) => [
    scene.name(node),
    scene.title(node),
    scene.picture.notes[node],
    scene.labels.get(node),
  ];
  if (!sign) return (node) => texts(node).join(" ").toLowerCase().includes(word);
  const names = (node: number) => [...ANY_METRIC, scene.name(node), scene.metrics.get(node) ?? ""];
  const isNamed = (node: number) => names(node).some((each) => each.toLowerCase() === name);
  const metric = (node: number) => (isNamed(node) ? numberIn(scene.labels.get(node)) : NaN);
  const value = (node: number) => (name === "seconds" ? (scene.seconds[node] ?? 0) : metric(node));
  return (node) => Math.sign(value(node) - numberIn(limit)) === "<=>".indexOf(sign) - 1;
}

function reachable(starts: number[], edges: [number, number][]): Set<number> {
  const leaving = Map.groupBy(edges, ([from]) => from);
  const reached = new Set(starts);
  for (const node of reached) for (const [, to] of leaving.get(node) ?? []) reached.add(to);
  return reached;
}
