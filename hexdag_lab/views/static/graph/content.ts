// What an open box shows, and how much room that needs. Text is never scaled, so every size follows from a text's width.

import type { Box, BoxHead, BoxTable, Chip } from "../messages.d.ts";
import { count, type Scene, staleText } from "./scene.ts";

export const PADDING = 8; // between a frame and what is in it
export const TITLE_HEIGHT = 26;
export const HEADING_HEIGHT = 16; // of a table
export const ROW_HEIGHT = 20;
export const TABLE_ROWS = 8; // unless somebody asks for more
const CHIP_HEIGHT = 26;
const LINE_HEIGHT = 15;
const CHIP_SPACING = 4;
const SIGN_WIDTH = 33; // with a chip's padding
const MAX_NAME_WIDTH = 230; // a longer name takes more lines
const MAX_NOTE_WIDTH = 170;
const MIN_NOTE_WIDTH = 110; // that a long byline leaves to the parameters
const MAX_TITLE_WIDTH = 300;
const MAX_FAILED = 3; // nodes that a closed stack names
const MAX_FOUND = 20; // nodes that a closed stack shows for a search

/** What the person at the screen has asked to see. */
export type Wishes = {
  /** Whether a box was opened or folded by hand, by its key. */
  isOpen: ReadonlyMap<string, boolean>;
  /** How many rows a table or a stack shows, by its key. */
  rows: ReadonlyMap<string, number>;
  selected: number | undefined;
  found: ReadonlySet<number> | undefined;
};

/** A node, or the head of a stack, in which `hidden` nodes are only counted. `y` is from the top of the content. */
export type Tile = { chip: Chip; node?: number; hidden: number; column: number; y: number; height: number };
export type ShownTable = {
  data: BoxTable;
  rows: number[];
  hidden: number;
  hiddenStale: number;
  labelWidth: number;
  widths: number[];
};
export type Content = {
  tiles: Tile[];
  table?: ShownTable;
  /** The width that it needs in each column. */
  widths: Map<number, number>;
  height: number;
};

const pen = document.createElement("canvas").getContext("2d");
const measured = new Map<string, number>();

export function textWidth(text: string, font = "500 12px"): number {
  const key = `${font} ${text}`;
  if (pen && !measured.has(key)) {
    pen.font = `${font} system-ui, sans-serif`;
    measured.set(key, Math.ceil(pen.measureText(text).width) + 1);
  }
  return measured.get(key) ?? 0;
}

const smallWidth = (text: string) => textWidth(text, "11px");
const suffixWidth = (text?: string) => (text ? smallWidth(` · ${text}`) : 0);
export const largest = (values: Iterable<number>) => [...values].reduce((a, b) => Math.max(a, b), 0);
export const total = (values: number[]) => values.reduce((a, b) => a + b, 0);
export const stackKey = (scene: Scene, chip: Chip) => `stack ${scene.name(chip.nodes[0] ?? 0)}`;

/** Returns the lines below a node's name: what is happening to it, what it is, and who has changed it. */
export function linesOf(scene: Scene, node: number, chip: Chip): Record<"facts" | "about" | "changed", string> {
  const mark = scene.mark(node).word;
  const byline = chip.nodes.length === 1 && chip.byline;
  const about = [mark !== "proposed" && mark, byline, scene.picture.notes[node]];
  const changed = chip.nodes.length === 1 ? (chip.changed ?? "") : "";
  return { facts: scene.facts(node).join(" · "), about: about.filter(Boolean).join(" · "), changed };
}

/** Returns the width that the head of a box needs, so that its title and its author can be read. */
export function headWidth(scene: Scene, box: Box, isFolded: boolean): number {
  const { head } = box;
  if (!head) return 0;
  const title = Math.min(textWidth(head.title, "600 12px"), MAX_TITLE_WIDTH) + 44;
  const byline = bylineWidth(head, isFolded);
  if (!isFolded) return title + byline + 8;
  return Math.max(title + 70 + suffixWidth(staleText(scene.countStale(box))), byline + 44);
}

/** An open box leaves the changes of its chips to them. */
export const changesOf = (head: BoxHead, isFolded: boolean) => (isFolded ? head.all_changed : head.changed);

export function bylineWidth(head: BoxHead, isFolded: boolean): number {
  const author = Math.min(smallWidth(`${head.by} · v${head.version}`), MAX_NOTE_WIDTH);
  return author + suffixWidth(changesOf(head, isFolded));
}

export function contentOf(scene: Scene, box: Box, wishes: Wishes): Content {
  const widths = new Map<number, number>();
  const floors = new Map<number, number>();
  const table = box.table && shownTable(scene, box.table, wishes.rows.get(box.key) ?? TABLE_ROWS, wishes);
  const tableHeight = table ? heightOf(table) : 0;
  table?.data.waves.forEach((column, k) => {
    widths.set(column, (widths.get(column) ?? (k ? 0 : table.labelWidth)) + (table.widths[k] ?? 0));
  });
  const [tableStart = 0, tableEnd = -1] = [table?.data.waves[0], table?.data.waves.at(-1)];

  const tiles: Tile[] = [];
  const add = (tile: Pick<Tile, "chip" | "node" | "hidden">, [width, height]: [number, number]) => {
    const column = scene.column(tile.chip.nodes[0] ?? 0);
    const y = floors.get(column) ?? (tableStart <= column && column <= tableEnd ? tableHeight + CHIP_SPACING : 0);
    tiles.push({ ...tile, column, y, height });
    floors.set(column, y + height + CHIP_SPACING);
    widths.set(column, Math.max(widths.get(column) ?? 0, width));
  };
  for (const chip of box.chips) {
    const isStack = chip.nodes.length > 1;
    const nodes = isStack ? shownInStack(scene, chip, wishes) : chip.nodes;
    if (isStack) add({ chip, hidden: chip.nodes.length - nodes.length }, stackSize(scene, chip));
    for (const node of nodes) add({ chip, node, hidden: 0 }, nodeSize(scene, node, chip));
  }
  return { tiles, table, widths, height: Math.max(tableHeight, largest(floors.values()) - CHIP_SPACING) };
}

export const heightOf = (table: ShownTable) =>
  HEADING_HEIGHT + (table.rows.length + Number(table.hidden > 0)) * ROW_HEIGHT;

function nodeSize(scene: Scene, node: number, chip: Chip): [number, number] {
  const name = textWidth(scene.title(node));
  const extras = [scene.labels.get(node), scene.letters.get(node)].map((text) => (text ? textWidth(text) + 12 : 0));
  const { facts, about, changed } = linesOf(scene, node, chip);
  // Counts change all the time, so their room grows in steps.
  const factsWidth = Math.ceil(smallWidth(facts) / 24) * 24;
  const width = Math.max(
    Math.min(name, MAX_NAME_WIDTH) + total(extras),
    facts ? Math.min(factsWidth, 2 * MAX_NAME_WIDTH) : 0,
    Math.min(smallWidth(about), Math.max(MAX_NOTE_WIDTH, smallWidth(chip.byline ?? "") + MIN_NOTE_WIDTH)),
    changed ? smallWidth(changed) : 0,
  );
  const nameLines = name > MAX_NAME_WIDTH ? linesFor(wordsOf(scene.title(node))) : 1;
  const moreLines = nameLines - 1 + [facts, about, changed].filter(Boolean).length;
  return [width + SIGN_WIDTH, CHIP_HEIGHT + moreLines * LINE_HEIGHT];
}

/** Returns the parts of a name between which its lines may end. */
export const wordsOf = (name: string) => name.split(/(?<=[ _])/);

function linesFor(words: string[]): number {
  const lineWidth = MAX_NAME_WIDTH - 14; // a word that is cut ends its line between two letters
  let [lines, room] = [0, 0];
  for (const width of words.map((word) => textWidth(word))) {
    if (width > room) {
      lines += Math.ceil(width / lineWidth);
      room = Math.ceil(width / lineWidth) * lineWidth;
    }
    room -= width;
  }
  return lines;
}

function stackSize(scene: Scene, chip: Chip): [number, number] {
  const label = Math.min(textWidth(chip.label ?? ""), 2 * MAX_NAME_WIDTH);
  const lines = [staleText(scene.countStale(chip)), chip.byline ?? "", chip.changed ?? ""].filter(Boolean);
  const width = Math.max(label + 22, 116, ...lines.map(smallWidth));
  return [width + SIGN_WIDTH, CHIP_HEIGHT + (1 + lines.length) * LINE_HEIGHT];
}

function shownInStack(scene: Scene, chip: Chip, { rows, selected, found }: Wishes): number[] {
  const first = chip.nodes.slice(0, rows.get(stackKey(scene, chip)) ?? 0);
  const failed = scene.has(chip, "failed") ? chip.nodes.filter((node) => scene.shape(node) === "failed") : [];
  const matches = found ? chip.nodes.filter((node) => found.has(node)) : [];
  const chosen = selected !== undefined && chip.nodes.includes(selected) ? [selected] : [];
  const shown = new Set([...first, ...failed.slice(0, MAX_FAILED), ...matches.slice(0, MAX_FOUND), ...chosen]);
  return [...shown].sort((a, b) => a - b);
}

/** Chooses `limit` rows, and among them those that somebody looks for, that have failed, or that run. */
function shownTable(scene: Scene, data: BoxTable, limit: number, { selected, found }: Wishes): ShownTable {
  const nodesIn = (row: number) => (data.cells[row] ?? []).filter((node) => node >= 0);
  const tests = [
    (node: number) => node === selected,
    (node: number) => found?.has(node),
    (node: number) => scene.shape(node) === "failed",
    (node: number) => ["running", "suspended"].includes(scene.shape(node)),
    (node: number) => scene.letters.has(node) || scene.shape(node) === "changed",
    () => true,
  ];
  const chosen = new Set<number>();
  for (const test of tests) {
    for (let row = 0; row < data.rows.length && chosen.size < limit; row++)
      if (nodesIn(row).some(test)) chosen.add(row);
  }
  const rows = [...chosen].sort((a, b) => a - b);
  const hiddenNodes = data.rows.flatMap((_, row) => (chosen.has(row) ? [] : nodesIn(row)));
  const hidden = hiddenNodes.length;
  const hiddenStale = hiddenNodes.filter((node) => scene.stale.has(node)).length;
  const lastRow = [moreRows(data, rows), staleText(hiddenStale)].filter(Boolean).join(" · ");
  const labels = [data.parameter, ...rows.map((row) => data.rows[row] ?? ""), hidden ? lastRow : ""];
  const widths = data.columns.map((heading, k) => {
    const texts = rows.map((row) => cellText(scene, data.cells[row]?.[k] ?? -1));
    return Math.max(smallWidth(heading) + 10, ...texts.map((text) => textWidth(text) + 28));
  });
  return { data, rows, hidden, hiddenStale, labelWidth: largest(labels.map((label) => textWidth(label))) + 8, widths };
}

export const moreRows = (data: BoxTable, rows: number[]) => `${count(data.rows.length - rows.length)} more`;

export function cellText(scene: Scene, node: number): string {
  // Without the dot, the value 3 would read as the count "3 stale".
  const result = [scene.labels.get(node), scene.stale.has(node) && "stale"].filter(Boolean).join(" · ");
  return [result, scene.letters.get(node)].filter(Boolean).join(" ");
}
