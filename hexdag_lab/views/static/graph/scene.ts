// A picture from views/model/boxes, with what its nodes are doing now. A change costs the same in a graph of any size.

import type { Box, Chip, DeltaMessage, GraphMessage, LabelsMessage, GraphPicture } from "../messages.d.ts";
import { BY_URGENCY, MARKS, type Shape, STATES, WOULD_ADD } from "./states.tsx";

type Progress = { done: number; failed: number; total: number };
/** A box, a stack, or the number of a column. */
type Group = Box | Chip | number;

export const count = (value: number) => value.toLocaleString("en");
export const staleText = (nodes: number) => (nodes ? `${count(nodes)} stale` : "");

export class Scene {
  readonly boxOf: Box[] = [];
  readonly numbers = new Map<string, number>();
  readonly letters: Map<number, string>;
  readonly labels = new Map<number, string>();
  /** The name of the metric that each label shows. */
  readonly metrics = new Map<number, string>();
  readonly progress = new Map<number, Progress>();
  readonly seconds: number[];
  stale = new Set<number>();
  /** The nodes that have changed since they were drawn, and a function that is called when one is added. */
  readonly changedNodes = new Set<number>();
  changed: () => unknown = () => {};
  private readonly titles: Map<number, string>;
  private readonly codes: number[];
  readonly chipOf: Chip[] = [];
  private readonly calls = new Map<number, string[]>();
  private readonly tallies = new Map<Group, Map<Shape, number>>();
  private staleCounts = new Map<Box | Chip, number>();
  private isInterrupted = false;
  private held = new Map<string, string>();
  private stages = new Map<string, string[]>();

  constructor(readonly picture: GraphPicture & Partial<GraphMessage>) {
    this.codes = [...picture.codes];
    this.seconds = [...(picture.seconds ?? [])];
    this.titles = new Map(picture.titles);
    this.letters = new Map(picture.letters);
    for (const box of picture.boxes) {
      for (const node of box.table?.cells.flat() ?? []) if (node >= 0) this.boxOf[node] = box;
      for (const chip of box.chips) {
        for (const node of chip.nodes) [this.boxOf[node], this.chipOf[node]] = [box, chip];
      }
    }
    picture.names.forEach((name, node) => {
      if (picture.marks[node] !== WOULD_ADD) this.numbers.set(name, node);
      this.tally(node, 1);
    });
    this.readCounts(picture);
  }

  name = (node: number) => this.picture.names[node] ?? "";
  title = (node: number) => this.titles.get(node) ?? this.name(node);
  column = (node: number) => this.picture.columns[node] ?? 0;
  mark = (node: number) => MARKS[this.picture.marks[node] ?? 0] ?? { word: "", look: "" };
  isHeld = (node: number) => this.held.has(this.name(node)) && this.isInRun(node);
  isInRun = (node: number) => this.numbers.get(this.name(node)) === node;

  shape(node: number): Shape {
    return this.state(node) ?? this.mark(node).shape ?? "plain";
  }

  private state(node: number): Shape | undefined {
    const state = STATES[this.codes[node] ?? -1];
    return state === "running" && this.isInterrupted ? "interrupted" : state;
  }

  /** Without a leader, the journal still has the nodes that were running. */
  setInterrupted(isInterrupted: boolean): void {
    if (isInterrupted === this.isInterrupted) return;
    const nodes = [...this.codes.keys()].filter((node) => STATES[this.codes[node] ?? -1] === "running");
    for (const node of nodes) this.tally(node, -1);
    this.isInterrupted = isInterrupted;
    for (const node of nodes) this.tally(node, 1);
    this.touch(nodes);
  }

  /** Returns how many nodes of a group have each shape, the most urgent first. */
  counts(group: Group): [Shape, number][] {
    const tally = this.tallies.get(group);
    return BY_URGENCY.flatMap((shape) => (tally?.get(shape) ? [[shape, tally.get(shape)] as [Shape, number]] : []));
  }

  countStale = (group: Box | Chip) => this.staleCounts.get(group) ?? 0;
  has = (group: Group, shape: Shape) => Boolean(this.tallies.get(group)?.get(shape));
  look = (group: Group): Shape => BY_URGENCY.find((shape) => this.has(group, shape)) ?? "plain";

  /** Returns what is known about a node beside its state: ["42 of 50", "2 failed", "$0.38"]. */
  facts(node: number): string[] {
    if (!this.isInRun(node)) return [];
    const items = this.progress.get(node);
    return [
      this.isHeld(node) && `waits for ${this.held.get(this.name(node))}`,
      items && `${count(items.done)} of ${count(items.total)}`,
      items?.failed && `${count(items.failed)} failed`,
      ...(this.stages.get(this.name(node)) ?? []),
      ...(this.calls.get(node) ?? []),
      this.stale.has(node) && "stale",
    ].filter((fact): fact is string => Boolean(fact));
  }

  /** Returns what a screen reader says about a node. */
  words(node: number): string {
    const mark = [this.mark(node).word, this.letters.has(node) && `by ${this.letters.get(node)}`];
    const [wave] = this.picture.waves[this.column(node)] ?? [];
    const state = [this.state(node), this.labels.get(node), ...this.facts(node)];
    const words = [...state, mark.filter(Boolean).join(" "), wave ? `wave ${wave}` : "new wave"];
    return `${this.title(node)}: ${words.filter(Boolean).join(", ")}`;
  }

  /** Returns each edge as its two nodes. */
  edges(): [number, number][] {
    const ends = this.picture.edges;
    return Array.from({ length: ends.length / 2 }, (_, k) => [ends[2 * k] ?? 0, ends[2 * k + 1] ?? 0]);
  }

  takeDelta(message: DeltaMessage): void {
    for (const [node, code, seconds] of message.nodes) {
      this.tally(node, -1);
      this.codes[node] = code;
      this.seconds[node] = seconds;
      this.tally(node, 1);
    }
    const wereHeld = [...this.held.keys()];
    this.readCounts(message);
    const named = this.known([...wereHeld, ...this.held.keys(), ...this.stages.keys()]);
    this.touch([...message.nodes.map(([node]) => node), ...named]);
  }

  takeLabels({ labels, stale, metrics = {}, calls = {} }: LabelsMessage): void {
    const wereStale = this.stale;
    this.stale = new Set(this.known(stale));
    this.staleCounts = new Map();
    for (const group of [...this.stale].flatMap((node) => [this.boxOf[node], this.chipOf[node]])) {
      if (group) this.staleCounts.set(group, this.countStale(group) + 1);
    }
    for (const [name, text] of Object.entries(labels)) this.labels.set(this.numbers.get(name) ?? -1, text);
    for (const [name, metric] of Object.entries(metrics)) this.metrics.set(this.numbers.get(name) ?? -1, metric);
    for (const [name, words] of Object.entries(calls)) this.calls.set(this.numbers.get(name) ?? -1, words);
    this.touch([...wereStale, ...this.stale, ...this.known([...Object.keys(labels), ...Object.keys(calls)])]);
  }

  private touch(nodes: number[]): void {
    for (const node of nodes) this.changedNodes.add(node);
    this.changed();
  }

  private known(names: string[]): number[] {
    return names.flatMap((name) => this.numbers.get(name) ?? []);
  }

  private readCounts({ head, items = [] }: Partial<Pick<GraphMessage, "head" | "items">>): void {
    this.held = new Map(Object.entries(head?.held ?? {}));
    this.stages = new Map(Object.entries(head?.stages ?? {}));
    for (const [node, done, failed, total] of items) {
      if (total === null) this.progress.delete(node);
      else this.progress.set(node, { done, failed, total });
    }
  }

  private tally(node: number, step: number): void {
    const shape = this.shape(node);
    for (const group of [this.boxOf[node], this.chipOf[node], this.column(node)]) {
      if (group === undefined) continue;
      const tally = this.tallies.get(group) ?? new Map<Shape, number>();
      this.tallies.set(group, tally.set(shape, (tally.get(shape) ?? 0) + step));
    }
  }
}
