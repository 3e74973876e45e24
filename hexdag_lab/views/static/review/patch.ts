// Reads a unified diff into sections, hunks and numbered lines. No line is ever dropped or changed.

import { diffArrays } from "diff";

export type Line = { sign: "+" | "-" | " "; text: string; before?: number; after?: number; partner?: Line };
export type Hunk = { lines: Line[]; skipped: number };
export type Section = { name: string; sides: [string, string]; hunks: Hunk[]; added: number; removed: number };
export type Span = [start: number, end: number];

const HUNK = /^@@ -(\d+)(?:,(\d+))? \+(\d+)(?:,(\d+))? @@/;
const WORD = /\\[nt]|\d+\.\d+|[\p{L}\p{N}_]+|\s+|./gsu;
const MOST_COMPARED = 10_000; // pairs of removed and added lines in one block
const BLANKS = /^(?:\s|\\[nt])+$/;
const WORD_OF_BLOCK = /(?:\s|\\[nt])+|\d+\.\d+|[\p{L}\p{N}_]+|./gsu;
const LONGEST_MARKED = 50_000; // characters of a line whose changed words are looked for; a prompt may be one line
const MOST_EDITS = 1000; // words; of more, the line is as good as new

/** Changed lines whose words have moved to their neighbours, as when a prompt is broken into other lines. */
type Block = { removed: Line[]; added: Line[]; marks?: Map<Line, Span[]> };
const rewrapped = new WeakMap<Line, Block>();

/** The counts in a hunk's header say where it ends, so that code which looks like a header stays code. */
export function sectionsOf(source: readonly string[]): Section[] {
  const sections: Section[] = [];
  const open = (name: string, sides: [string, string]) => {
    const section: Section = { name, sides, hunks: [], added: 0, removed: 0 };
    sections.push(section);
    return section;
  };
  const at = { before: 1, after: 1, beforeEnd: 0, afterEnd: 0 };
  for (let k = 0; k < source.length; k++) {
    const text = source[k] ?? "";
    const inHunk = at.before < at.beforeEnd || at.after < at.afterEnd;
    if (!inHunk && text.startsWith("--- ") && source[k + 1]?.startsWith("+++ ")) {
      const [one, two] = [pathOf(text), pathOf(source[++k] ?? "")];
      open(two.name || one.name, [one.side, two.side]);
      Object.assign(at, { before: 1, after: 1, beforeEnd: 0, afterEnd: 0 });
      continue;
    }
    const section = sections.at(-1) ?? open("", ["", ""]);
    const header = inHunk ? null : HUNK.exec(text);
    if (header) {
      const [before, after] = [Number(header[1]), Number(header[3])];
      section.hunks.push({ lines: [], skipped: Math.max(0, before - at.before) });
      const ends = { beforeEnd: before + Number(header[2] ?? 1), afterEnd: after + Number(header[4] ?? 1) };
      Object.assign(at, { before, after, ...ends });
      continue;
    }
    const sign = text[0] === "+" || text[0] === "-" ? text[0] : " ";
    const line: Line = { sign, text: text[0] === sign ? text.slice(1) : text };
    if (sign !== "+") line.before = at.before++;
    if (sign !== "-") line.after = at.after++;
    if (sign === "+") section.added++;
    if (sign === "-") section.removed++;
    if (!section.hunks.length) section.hunks.push({ lines: [], skipped: 0 });
    section.hunks.at(-1)?.lines.push(line);
  }
  return sections;
}

/** "--- v1/model" has the side "v1" and the name "model". */
function pathOf(header: string): { side: string; name: string } {
  const [side = "", ...name] = header.slice(4).split("/");
  return header.slice(4) === "/dev/null" ? { side: "", name: "" } : { side, name: name.join("/") };
}

/** Returns the rows of a split view. A removed and an added line that are alike become each other's `partner`. */
export function rowsOf(lines: readonly Line[]): [Line | undefined, Line | undefined][] {
  const rows: [Line | undefined, Line | undefined][] = [];
  const beside = (left: Line[], right: Line[]) => {
    for (let k = 0; k < Math.max(left.length, right.length); k++) rows.push([left[k], right[k]]);
  };
  let removed: Line[] = [];
  let added: Line[] = [];
  const endBlock = () => {
    let [i, j] = [0, 0];
    for (const [one, two] of partners(removed, added)) {
      beside(removed.slice(i, one), added.slice(j, two));
      const [left, right] = [removed[one], added[two]];
      if (left && right) [left.partner, right.partner] = [right, left];
      rows.push([left, right]);
      [i, j] = [one + 1, two + 1];
    }
    beside(removed.slice(i), added.slice(j));
    if (hasMovedWords(removed, added) || hasMovedWords(added, removed)) {
      const block = { removed, added };
      for (const line of [...removed, ...added]) rewrapped.set(line, block);
    }
    [removed, added] = [[], []];
  };
  for (const line of lines) {
    if (line.sign === " ") {
      endBlock();
      rows.push([line, line]);
    } else (line.sign === "-" ? removed : added).push(line);
  }
  endBlock();
  return rows;
}

/** The indexes of removed and added lines that are alike, in order. */
function partners(removed: Line[], added: Line[]): [number, number][] {
  if (!removed.length || !added.length) return [];
  const [left = [], right = []] = [removed, added].map((side) => side.map((line) => wordsOf(line.text)));
  if (left.length * right.length > MOST_COMPARED) {
    return left.flatMap((words, k): [number, number][] => (areAlike(words, right[k] ?? new Set()) ? [[k, k]] : []));
  }
  // The closest lines pair up first. Else a prompt may be paired with an older one in a comment above it.
  const found: [number, number][] = [];
  let [i, j] = [0, 0];
  const pairUpTo = (one: number, two: number) => {
    for (const [a, b] of pairsOf(left.slice(i, one), right.slice(j, two), areAlike)) found.push([i + a, j + b]);
    [i, j] = [one + 1, two + 1];
  };
  for (const [one, two] of pairsOf(left, right, areClose)) {
    pairUpTo(one, two);
    found.push([one, two]);
  }
  pairUpTo(left.length, right.length);
  return found;
}

function pairsOf(left: Set<string>[], right: Set<string>[], comparator: typeof areAlike): [number, number][] {
  const found: [number, number][] = [];
  let [i, j] = [0, 0];
  for (const change of diffArrays(left, right, { comparator })) {
    if (change.removed) i += change.count;
    else if (change.added) j += change.count;
    else for (let n = 0; n < change.count; n++) found.push([i++, j++]);
  }
  return found;
}

/** Whether most of the words that some lines' partners lack are in other lines of that side. */
function hasMovedWords(lines: Line[], others: Line[]): boolean {
  const lacking = lines.flatMap(({ text, partner }) => {
    const kept = wordsOf(partner?.text ?? "");
    return partner ? [...wordsOf(text)].filter((word) => !kept.has(word)) : [];
  });
  const elsewhere = wordsOf(lacking.length ? textOf(others) : "");
  const moved = lacking.filter((word) => elsewhere.has(word)).length;
  return moved >= 2 && 2 * moved > lacking.length;
}

const textOf = (lines: Line[]) => lines.map(({ text }) => text).join("\n");
const wordsOf = (text: string) => new Set(text.replace(/\\[nt]/g, " ").match(/[\p{L}\p{N}_]+/gu));

const countShared = (one: Set<string>, two: Set<string>) => [...one].filter((word) => two.has(word)).length;

const areClose = (one: Set<string>, two: Set<string>) =>
  areAlike(one, two) && 5 * countShared(one, two) >= 4 * Math.min(one.size, two.size);

function areAlike(one: Set<string>, two: Set<string>): boolean {
  const shared = countShared(one, two);
  return shared > 0 && 2 * shared >= Math.min(one.size, two.size) && 5 * shared >= Math.max(one.size, two.size);
}

/** Returns the parts of a line that its partner lacks, or in a rewrapped block, that the other side lacks. */
export function changedWords(line: Line): Span[] {
  const block = rewrapped.get(line);
  if (!block) return line.partner ? lackingIn(line.partner.text, line.text, line.sign, WORD) : [];
  block.marks ??= new Map([...marksOf(block.removed, block.added), ...marksOf(block.added, block.removed)]);
  return block.marks.get(line) ?? [];
}

function marksOf(lines: Line[], others: Line[]): [Line, Span[]][] {
  const spans = lackingIn(textOf(others), textOf(lines), lines[0]?.sign ?? " ", WORD_OF_BLOCK);
  let next = 0;
  return lines.map((line) => {
    const start = next;
    next += line.text.length + 1;
    const own = spans.map(([from, to]): Span => [Math.max(0, from - start), Math.min(line.text.length, to - start)]);
    return [line, own.filter(([from, to]) => from < to)];
  });
}

/** Returns the parts of `text` that `otherText` lacks. In a block, a line break is like any other blank. */
function lackingIn(otherText: string, text: string, sign: Line["sign"], word: RegExp): Span[] {
  if (Math.max(text.length, otherText.length) > LONGEST_MARKED) return [];
  const [own = [], other = []] = [text, otherText].map((each) => [...(each.match(word) ?? [])]);
  const keyOf = (each: string) => (word === WORD_OF_BLOCK && BLANKS.test(each) ? " " : each);
  const [before, after] = sign === "-" ? [own, other] : [other, own];
  const changes = diffArrays(before.map(keyOf), after.map(keyOf), { maxEditLength: MOST_EDITS }) ?? [];
  const spans: Span[] = [];
  let [at, index] = [0, 0];
  for (const { count, added, removed } of changes) {
    if (sign === "-" ? added : removed) continue;
    const end = at + own.slice(index, index + count).join("").length;
    const last = spans.at(-1);
    if ((added || removed) && last && /^\W{0,2}$/.test(text.slice(last[1], at))) last[1] = end;
    else if (added || removed) spans.push([at, end]);
    [at, index] = [end, index + count];
  }
  return spans;
}
