// Calls of a tool as a table: a row has the arguments, the item that it is for, and its age.

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { ArgumentData, FieldData, ToolCallRow } from "../messages.d.ts";
import { WordDiff } from "../text/word_diff.tsx";
import { duration, now } from "../workbench/format.js";
import { useClock } from "../workbench/parts.js";
import { Link } from "./controls.tsx";
import { useSeen, useSize } from "./hooks.ts";

export const FIRST_ROWS = 10;
const MAX_UNFOLDED = { characters: 600, lines: 12 };
export const MAX_FOLDED_FIELDS = { count: 6, characters: 160 };
const COLUMN_WIDTH = 110; // pixels; with less for each, rows become blocks
const OTHER_COLUMNS = 3; // the item, the age and the links
const MINUTE = 60;

export type InboxRow = Pick<ToolCallRow, "id" | "item" | "noun" | "item_fields" | "arguments" | "injected" | "at"> & {
  /** Tells it from the other calls of its card, if it has no item. */
  name?: string;
};
export type RowSet = ReturnType<typeof useRowSet>;

export function useRowSet() {
  const [ids, setIds] = useState<string[]>([]);
  const set = (rows: InboxRow[], on: boolean) => {
    const changed = rows.map(({ id }) => id);
    setIds((old) => [...old.filter((id) => !changed.includes(id)), ...(on ? changed : [])]);
  };
  return { has: ({ id }: InboxRow) => ids.includes(id), set };
}

const beginningOf = (text: string) => text.slice(0, MAX_UNFOLDED.characters).split("\n", MAX_UNFOLDED.lines).join("\n");
export const isLong = ({ text, before }: ArgumentData) => before === undefined && beginningOf(text) !== text;

/** A key names its item by itself, but a position does not. */
export const nameOf = ({ item, noun, id, name = id }: InboxRow) =>
  /^\d+$/.test(item) ? `${noun} ${item}` : item || name;

type TableProps = {
  rows: InboxRow[];
  isSingle: boolean;
  /** The arguments that the card names once. */
  without?: string[] | undefined;
  children: (columns: string[]) => ComponentChildren;
};

/** The roles are written out, because rows become blocks. */
export function CallTable({ rows, isSingle, without = [], children }: TableProps) {
  const box = useRef<HTMLDivElement>(null);
  const width = useSize(box)?.width ?? 0;
  const all = rows.flatMap((row) => row.arguments ?? []);
  const columns = [...new Set(all.map(({ name }) => name))].filter((name) => !without.includes(name));
  const isNumber = (name: string) => all.every((one) => one.name !== name || one.is_number);
  const isStacked = isSingle || width < (columns.length + OTHER_COLUMNS) * COLUMN_WIDTH;
  return (
    <div ref={box} class={isStacked ? "call-rows stacked" : "call-rows"}>
      <table role="table" aria-label="Calls">
        <thead role="rowgroup">
          <tr role="row">
            <th role="columnheader" class="which">
              {rows[0]?.item ? rows[0].noun : "call"}
            </th>
            {columns.map((name) => (
              <th role="columnheader" key={name} class={isNumber(name) ? "number" : ""}>
                {name}
              </th>
            ))}
            <th role="columnheader" class="age">
              age
            </th>
            <td role="cell" />
          </tr>
        </thead>
        {children(columns)}
      </table>
    </div>
  );
}

type RowProps = {
  row: InboxRow;
  columns: string[];
  /** Without it, long arguments are whole from the start. */
  unfolded?: RowSet;
  name?: string;
  ticked?: RowSet | undefined;
  /** Gets the row once it has been on screen to its end. */
  seen?: RowSet | undefined;
  links: ComponentChildren;
  children: ComponentChildren;
};

export function Row({ row, columns, unfolded, name = nameOf(row), ticked, seen, links, children }: RowProps) {
  const start = useRef<HTMLTableRowElement>(null);
  const end = useRef<HTMLDivElement>(null);
  const hasSeenStart = useSeen(start);
  const hasSeenEnd = useSeen(end);
  useEffect(() => void (hasSeenStart && hasSeenEnd && seen?.set([row], true)), [hasSeenStart, hasSeenEnd]);
  const unfold = !unfolded || unfolded.has(row) ? undefined : () => unfolded.set([row], true);
  const isRepeated = (field: FieldData) =>
    field.text === row.item || row.arguments?.some((one) => one.name === field.name && one.text === field.text);
  return (
    <tbody role="rowgroup" data-call={row.id} class={ticked?.has(row) ? "ticked" : ""}>
      <tr role="row" ref={start}>
        <th role="rowheader" class="which">
          {ticked ? <Tick rows={[row]} ticked={ticked} label={name} /> : name}
        </th>
        {columns.map((head) => (
          <Argument key={head} of={row.arguments?.find((one) => one.name === head)} unfold={unfold} />
        ))}
        <td role="cell" class="age dim">
          <Age at={row.at} />
        </td>
        <td role="cell" class="way-in">
          {links}
        </td>
      </tr>
      <tr role="row">
        <td role="cell" colSpan={columns.length + OTHER_COLUMNS} class="below">
          <div>
            {!row.arguments && <p class="dim">Its arguments are hidden from you.</p>}
            <Fields label="The tool also gets" fields={row.injected} />
            <Fields
              label={row.noun === "case" ? "Case" : "Item"}
              fields={row.item_fields?.filter((field) => !isRepeated(field)) ?? []}
            />
            {children}
            <div ref={end} class="row-end" />
          </div>
        </td>
      </tr>
    </tbody>
  );
}

export const Tick = ({ rows, ticked, label }: { rows: InboxRow[]; ticked: RowSet; label: string }) => (
  <label class="tick">
    <input
      type="checkbox"
      aria-label={`Select ${label}`}
      disabled={!rows.length}
      checked={rows.length > 0 && rows.every(ticked.has)}
      onChange={(event) => ticked.set(rows, event.currentTarget.checked)}
    />
    {label}
  </label>
);

export function Age({ at }: { at: number }) {
  useClock(true);
  const seconds = now() - at;
  const date = new Date(at * 1000);
  return (
    <time dateTime={date.toISOString()} title={`Asked ${date.toLocaleString()}`}>
      {seconds < MINUTE ? "< 1 min" : duration(seconds)}
    </time>
  );
}

function Argument({ of, unfold }: { of: ArgumentData | undefined; unfold: (() => void) | undefined }) {
  if (!of) return <td role="cell" />;
  const isFolded = unfold && isLong(of);
  const text = isFolded ? `${beginningOf(of.text)}… ` : of.text;
  return (
    <td role="cell" class={of.is_number ? "argument number" : "argument"} data-head={of.name}>
      <div>
        <bdi dir="ltr">{of.before === undefined ? text : <WordDiff before={of.before} after={of.text} />}</bdi>
        {isFolded && <Link act={unfold}>Read all {of.text.length.toLocaleString("en")} characters</Link>}
      </div>
    </td>
  );
}

export function Fields({ label, fields }: { label: string; fields: FieldData[] }) {
  const [isOpen, setOpen] = useState(false);
  if (!fields.length) return null;
  const { count, characters } = MAX_FOLDED_FIELDS;
  const hasMore = fields.length > count || fields.some(({ text }) => text.length > characters);
  const shortened = (text: string) => (isOpen || text.length <= characters ? text : `${text.slice(0, characters)}…`);
  return (
    <div class={isOpen ? "call-fields open" : "call-fields"} role="group" aria-label={label}>
      {(isOpen ? fields : fields.slice(0, count)).map(({ name, text }) => (
        <span key={name}>
          <b>{name || label.toLowerCase()}</b> <bdi>{shortened(text)}</bdi>
        </span>
      ))}
      {hasMore && <Link act={() => setOpen(!isOpen)}>{isOpen ? "Show less" : "Show all"}</Link>}
    </div>
  );
}
