// A change as steps in words, and the diff of its code. It is whole and in the flow of the page: nothing is folded, cut or scrolled sideways.

import type { ComponentChildren } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import type { DiffData, WordedStepData } from "../messages.d.ts";
import { Choice } from "./controls.tsx";
import { useSeen, useSize } from "./hooks.ts";
import { counted } from "./numbers.ts";
import { changedWords, type Hunk, type Line, rowsOf, type Section, sectionsOf } from "./patch.ts";
import { tokensOf } from "./syntax.ts";
import { type StepControls, WordedSteps } from "./worded_steps.tsx";

type Layout = "split" | "unified";
type Row = (Line | undefined)[];

const LONG = 60; // lines; a longer diff has a button that skips it
const CHUNK = 40; // rows that are highlighted together, when they come into sight
const SPLIT_POSSIBLE = 640; // pixels
const SPLIT_BY_DEFAULT = 900;
const KINDS = { "+": "added", "-": "removed", " ": "same" };

/** `nameSide` says what the reader calls a side, such as "baseline". */
type Props = {
  of: Pick<DiffData, "source" | "unseen" | "steps">;
  nameSide?: (side: string) => string;
  controls?: StepControls;
};

export function Diff({ of: { source, unseen, steps = [] }, nameSide = (side) => side, controls }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const width = useSize(box)?.width;
  const [chosen, choose] = useState<Layout>();
  const text = useMemo(() => source?.join("\n"), [source]); // updates of a card bring equal lines in a new array
  const withNames = (section: Section): Section => {
    const [before, after] = section.sides;
    return { ...section, sides: [nameSide(before), nameSide(after)] };
  };
  const sections = useMemo(() => sectionsOf(source ?? []).map(withNames), [text]);
  const maySplit = (width ?? 0) >= SPLIT_POSSIBLE && sections.some(hasTwoSides);
  const layout = maySplit ? (chosen ?? ((width ?? 0) >= SPLIT_BY_DEFAULT ? "split" : "unified")) : "unified";
  const drawn = useMemo(
    () =>
      width !== undefined &&
      sections.map((section, k) => <File key={k} section={section} layout={layout} isFirst={k === 0} />),
    [sections, layout, width === undefined],
  );
  const drawnIf = (isWanted: (name: string) => boolean) =>
    drawn && drawn.filter((_, k) => isWanted(sections[k]?.name ?? ""));
  const stepNames = new Set(steps.map(({ name }) => name));
  const codeOf = (group: WordedStepData[]) => drawnIf((name) => group.some((step) => step.name === name));
  const isLong = source !== null && source.length > LONG;
  const skip = () =>
    [...(box.current?.querySelectorAll(".diff-row") ?? [])].at(-1)?.scrollIntoView({ block: "center" });
  return (
    <div class="hx-part diff" ref={box} role="group" aria-label="Diff">
      {source === null && (
        <p class="bad" role="alert">
          The diff has not arrived. Reload the page.
        </p>
      )}
      {(maySplit || isLong) && (
        <div class="diff-bar">
          <span class="dim">
            {listPlaces(sections.slice(0, 5).map(({ name }) => name))}
            {sections.length > 5 && ` and ${sections.length - 5} more`}
          </span>
          {isLong && (
            <button type="button" class="link" onClick={skip}>
              {counted(source.length, "line")}: go to the end
            </button>
          )}
          {maySplit && <Choice<Layout> label="Layout of the diff" options={LAYOUTS} value={layout} pick={choose} />}
        </div>
      )}
      <WordedSteps steps={steps} controls={controls} codeOf={codeOf} />
      {drawnIf((name) => !stepNames.has(name))}
      {unseen.map((sentence) => (
        <p class="bad unseen" key={sentence}>
          {sentence}
        </p>
      ))}
    </div>
  );
}

/** The lines of one hunk, without a heading. */
export function Lines({ of: hunk }: { of: Hunk }) {
  useMemo(() => rowsOf(hunk.lines), [hunk]); // it finds each line's partner
  return (
    <div class="hx-part diff diff-file unified" dir="ltr">
      <Chunks rows={hunk.lines.map((line) => [line])} hunk={hunk} isFirst />
    </div>
  );
}

const LAYOUTS: [Layout, string][] = [
  ["split", "Split"],
  ["unified", "Unified"],
];

const hasTwoSides = ({ sides }: Section) => sides.every(Boolean);

function File({ section, layout, isFirst }: { section: Section; layout: Layout; isFirst: boolean }) {
  const { name, sides, hunks, added, removed } = section;
  const split = layout === "split" && hasTwoSides(section);
  return (
    <div class={`diff-file ${split ? "split" : "unified"}`}>
      <div class="diff-head">
        <b>{name}</b>
        {added > 0 && <span class="ok">+{added}</span>}
        {removed > 0 && <span class="bad">−{removed}</span>}
        <span class="dim">{hasTwoSides(section) ? sides.join(" → ") : sides[0] ? "removed" : sides[1] && "new"}</span>
      </div>
      {hunks.map((hunk, k) => {
        const paired = rowsOf(hunk.lines); // both layouts need the partners
        const rows: Row[] = split ? paired : hunk.lines.map((line) => [line]);
        return [
          hunk.skipped > 0 && <div class="diff-gap">{counted(hunk.skipped, "unchanged line")}</div>,
          <Chunks key={k} rows={rows} hunk={hunk} isFirst={isFirst && k === 0} />,
        ];
      })}
    </div>
  );
}

type ChunkProps = { rows: Row[]; hunk: Hunk; isFirst: boolean };

function Chunks({ rows, hunk, isFirst }: ChunkProps) {
  const starts = Array.from({ length: Math.ceil(rows.length / CHUNK) }, (_, n) => n * CHUNK);
  return (
    <>
      {starts.map((start) => (
        <Chunk key={start} rows={rows.slice(start, start + CHUNK)} hunk={hunk} isFirst={isFirst && start === 0} />
      ))}
    </>
  );
}

/** The first chunk is highlighted at once, because a served page is busy with loading Panel right after its first frame. */
function Chunk({ rows, hunk, isFirst }: ChunkProps) {
  const box = useRef<HTMLDivElement>(null);
  const seen = useSeen(box, isFirst);
  return (
    <div class="diff-chunk" ref={box}>
      {rows.map((row) => (
        <div class="diff-row">
          {row.map((line, side) =>
            line ? (
              <div
                class={`diff-line ${KINDS[line.sign]}`}
                data-number={row.length === 2 && side === 0 ? line.before : (line.after ?? line.before)}
              >
                <i>{line.sign}</i>
                <code style={{ "--indent": indentOf(line) }}>{seen ? coloured(line, hunk) : line.text}</code>
              </div>
            ) : (
              <div class="diff-line none" />
            ),
          )}
        </div>
      ))}
    </div>
  );
}

/** The further rows of a wrapped line start to the right of its first word. */
const indentOf = ({ text }: Line) => `${Math.min(12, Math.max(0, text.search(/\S/))) + 2}ch`;

/** The text of a line, cut wherever its colour or its mark changes. */
function coloured(line: Line, hunk: Hunk): ComponentChildren {
  const tokens = tokensOf(line, hunk);
  const marks = changedWords(line);
  const edges = new Set([0, line.text.length, ...marks.flat(), ...tokens.flatMap(({ span }) => span)]);
  const cuts = [...edges].sort((a, b) => a - b);
  return cuts.slice(0, -1).map((start, k) => {
    const text = line.text.slice(start, cuts[k + 1]);
    const kind = tokens.find(({ span }) => span[0] <= start && start < span[1])?.kind;
    if (marks.some(([from, to]) => from <= start && start < to)) return <mark>{text}</mark>;
    return kind ? <span class={`py-${kind}`}>{text}</span> : text;
  });
}

/** "churn.ipynb, cell [2], cell [8]": a file is named once. */
function listPlaces(names: string[]): string {
  const fileOf = (name = "") => name.slice(0, name.lastIndexOf(", ") + 1);
  const shorten = (name: string, index: number) =>
    fileOf(name) === fileOf(names[index - 1]) ? name.slice(fileOf(name).length).trim() : name;
  return names.map(shorten).join(", ");
}
