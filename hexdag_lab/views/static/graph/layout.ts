// Places boxes in waves. If room is short, boxes fold, then stand side by side, and then the graph scrolls.
// views/render/svg.py places them alike.

import type { Box } from "../messages.d.ts";
import { type Content, contentOf, headWidth, largest, PADDING, TITLE_HEIGHT, total, type Wishes } from "./content.ts";
import type { Scene } from "./scene.ts";
import type { Shape } from "./states.tsx";

export const GAP = 22; // between two waves
export const SPACING = 8; // between two boxes
export const MARGIN = 10;
export const TOP = 28; // below the names of the waves
const FOLDED_HEIGHT = 42;
const MIN_COLUMN = 4;
const MAX_PER_ROW = 6;
const SEAT_WIDTHS = [Infinity, 380, 300]; // the most for a folded box in a row; a long title may lose its end
const NEVER_FOLDED: Shape[] = ["failed", "suspended", "running", "proposed", "added", "changed", "removed"];

export type Room = { width: number; height: number };
export type Placed = {
  box: Box;
  content: Content;
  first: number;
  last: number;
  isFolded: boolean;
  /** 1 if it has finished, 2 if it waits, and 0 if it must stay open. */
  foldRank: number;
  x: number;
  y: number;
  width: number;
  height: number;
};
export type Sheet = { boxes: Map<Box, Placed>; lefts: number[]; widths: number[]; floors: number[] } & Room;

export function foldRankOf(scene: Scene, box: Box, isWanted: boolean): number {
  if (!box.head || isWanted || NEVER_FOLDED.some((shape) => scene.has(box, shape))) return 0;
  return scene.has(box, "waiting") || scene.has(box, "ready") ? 2 : 1;
}

/** Returns the boxes with a node that is selected, found, or marked by a proposal. */
export function wantedBoxes(scene: Scene, { selected, found, isOpen }: Wishes): Set<Box | undefined> {
  const nodes = [selected ?? -1, ...(found ?? []), ...scene.letters.keys()];
  const opened = scene.picture.boxes.filter((box) => isOpen.get(box.key));
  return new Set([...nodes.map((node) => scene.boxOf[node]), ...opened]);
}

export function layOut(scene: Scene, wishes: Wishes, room: Room, isList: boolean): Sheet {
  const wanted = wantedBoxes(scene, wishes);
  const boxes = scene.picture.boxes.map((box): Placed => {
    const content = contentOf(scene, box, wishes);
    const columns = [...content.widths.keys()];
    const foldRank = foldRankOf(scene, box, wanted.has(box));
    const isFolded = wishes.isOpen.get(box.key) === false;
    const [first, last] = [Math.min(...columns), Math.max(...columns)];
    return { box, content, first, last, isFolded, foldRank, x: 0, y: 0, width: 0, height: 0 };
  });
  for (;;) {
    const sheet = place(scene, boxes);
    const listHeight = total(boxes.map((each) => each.height + 3 * SPACING));
    const isInTheWay = ({ first, last }: Placed) => {
      if (isList) return listHeight > room.height;
      return sheet.width > room.width || sheet.floors.slice(first, last + 1).some((y) => y > room.height);
    };
    const foldable = boxes.filter((each) => each.foldRank && !each.isFolded && isInTheWay(each));
    if (!foldable.length) return isList ? sheet : widened(scene, boxes, room, sheet);
    // Many fold at once if there are many, so that a hundred boxes need few passes.
    const batch = foldable.toSorted((a, b) => a.foldRank - b.foldRank).slice(0, Math.ceil(foldable.length / 8));
    for (const each of batch) each.isFolded = true;
  }
}

/** Uses spare width for rows of folded boxes, with as few in a row as the height allows. */
function widened(scene: Scene, boxes: Placed[], room: Room, narrowest: Sheet): Sheet {
  let sheet = narrowest;
  for (let perRow = 2; perRow <= MAX_PER_ROW && sheet.height > room.height; perRow++) {
    const sheets = SEAT_WIDTHS.map((seatWidth) =>
      place(
        scene,
        boxes.map((each) => ({ ...each })),
        perRow,
        seatWidth,
      ),
    );
    const wider = sheets.find(({ width }) => width <= room.width);
    if (!wider) break;
    if (wider.height < sheet.height) sheet = wider;
  }
  return sheet;
}

/** Each box goes below the earlier boxes of its waves, so a new one moves no other past another. */
function place(scene: Scene, boxes: Placed[], perRow = 1, seatWidth = Infinity): Sheet {
  const wavesOf = ({ first, last }: Placed) => `${first} ${last}`;
  const folded = Map.groupBy(
    boxes.filter(({ isFolded }) => isFolded),
    wavesOf,
  );
  /** The boxes with which one may share a row. */
  const peersOf = (each: Placed) => (each.isFolded && folded.get(wavesOf(each))) || [each];
  const seatsOf = (each: Placed) => Math.min(perRow, peersOf(each).length);
  const widths = scene.picture.waves.map(() => MIN_COLUMN);
  for (const each of boxes.filter(({ isFolded }) => !isFolded)) {
    for (const [column, width] of each.content.widths) {
      widths[column] = Math.max(widths[column] ?? 0, width + total(insets(each, column)));
    }
  }
  const framed = boxes.filter(({ box }) => box.head).sort((a, b) => a.last - a.first - (b.last - b.first));
  for (const each of framed) {
    const { box, first, last, isFolded } = each;
    const ownWidth = Math.min(headWidth(scene, box, isFolded), seatsOf(each) > 1 ? seatWidth : Infinity);
    const rowWidth = seatsOf(each) * (ownWidth + SPACING) - SPACING;
    const lack = rowWidth - total(widths.slice(first, last + 1)) - GAP * (last - first);
    const share = Math.ceil(Math.max(0, lack) / (last - first + 1));
    for (let column = first; column <= last; column++) widths[column] = (widths[column] ?? 0) + share;
  }
  const lefts = [MARGIN];
  for (const width of widths) lefts.push((lefts.at(-1) ?? 0) + width + GAP);

  const floors = widths.map(() => TOP);
  for (const each of boxes) {
    const left = lefts[each.first] ?? 0;
    const pitch = ((lefts[each.last + 1] ?? 0) - GAP - left + SPACING) / seatsOf(each);
    const number = peersOf(each).indexOf(each);
    const seat = number % perRow;
    each.x = left + seat * pitch;
    each.width = pitch - SPACING;
    each.height = heightOf(each);
    if (seat > 0) {
      each.y = peersOf(each)[number - 1]?.y ?? 0;
      continue;
    }
    each.y = largest(floors.slice(each.first, each.last + 1));
    floors.fill(each.y + each.height + SPACING, each.first, each.last + 1);
  }
  const width = (lefts.at(-1) ?? 0) - GAP + MARGIN;
  return {
    boxes: new Map(boxes.map((each) => [each.box, each])),
    lefts,
    widths,
    floors,
    width,
    height: largest(floors),
  };
}

function heightOf({ box, content, isFolded }: Placed): number {
  if (isFolded) return FOLDED_HEIGHT;
  return contentTop(box) + content.height + (hasFrame(box) ? 6 : 0);
}

export const hasFrame = (box: Box) => Boolean(box.head ?? box.table);

export function contentTop(box: Box): number {
  if (box.head) return TITLE_HEIGHT;
  return box.table ? 4 : 0;
}

function insets({ box, first, last }: Placed, column: number): [number, number] {
  const inset = hasFrame(box) ? PADDING : 0;
  return [column === first ? inset : 0, column === last ? inset : 0];
}

/** Returns where a box's content may stand in a column, from the left of the sheet. */
export function spanIn(sheet: Sheet, placed: Placed, column: number): { left: number; width: number } {
  const [left, right] = insets(placed, column);
  return { left: (sheet.lefts[column] ?? 0) + left, width: (sheet.widths[column] ?? 0) - left - right };
}

/** Returns the left edge of each column of a table. Those of one wave share the room that it has to spare. */
export function tableLefts(sheet: Sheet, placed: Placed): number[] {
  const { table } = placed.content;
  if (!table) return [];
  return table.data.waves.map((wave, k) => {
    const { left, width } = spanIn(sheet, placed, wave);
    const label = wave === table.data.waves[0] ? table.labelWidth : 0;
    const [start, end] = [table.data.waves.indexOf(wave), table.data.waves.lastIndexOf(wave) + 1];
    const spare = width - label - total(table.widths.slice(start, end));
    return left + label + total(table.widths.slice(start, k)) + (spare * (k - start + 0.5)) / (end - start);
  });
}
