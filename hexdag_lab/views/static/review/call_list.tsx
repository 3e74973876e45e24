// Calls that are not a map's items, such as those of several tasks. One answer covers all that are listed.

import type { ComponentChildren } from "preact";
import { useRef, useState } from "preact/hooks";
import type { ArgumentData, ToolCallRow } from "../messages.d.ts";
import { Fields, FIRST_ROWS, MAX_FOLDED_FIELDS, nameOf } from "./call_rows.tsx";
import { counted } from "./numbers.ts";

export type CallList = ReturnType<typeof useCallList>;
type Props = { rows: ToolCallRow[] };

const TOGETHER = 5; // seconds from the first call, within which others count as arriving with it
const MAX_SHORT = 80; // characters of an argument that fits into a line of the list

const idsOf = (rows: ToolCallRow[]) => rows.map(({ id }) => id);
const isText = ({ text }: ArgumentData) => text.length > MAX_SHORT || text.includes("\n");

/**
 * Lists the calls that wait when the card is first drawn, and those that come with them, unless the card `isInUse`.
 * Later ones wait for `showAll`, or until these are gone.
 */
export function useCallList(waiting: ToolCallRow[], isInUse: boolean) {
  const state = useRef({ ids: idsOf(waiting.slice(0, FIRST_ROWS)) }).current;
  const opened = useRef(new Set<string>()).current;
  const [, setShown] = useState<string[]>();
  const [picked, setPicked] = useState("");
  const [alone, setAlone] = useState("");
  if (waiting.length && !waiting.some(({ id }) => state.ids.includes(id))) {
    state.ids = idsOf(waiting.slice(0, FIRST_ROWS));
  }
  const firstAt = waiting.find(({ id }) => state.ids.includes(id))?.at ?? 0;
  const together = waiting.filter(({ id, at }) => !state.ids.includes(id) && at - firstAt <= TOGETHER);
  if (together.length && state.ids.length < FIRST_ROWS && !isInUse) {
    state.ids = [...state.ids, ...idsOf(together)].slice(0, FIRST_ROWS);
  }
  const listed = state.ids.flatMap((id) => waiting.filter((row) => row.id === id));
  const rows = listed.map((row) => {
    const hasNamesake = listed.some((other) => other !== row && other.title === row.title);
    return { ...row, name: hasNamesake ? `${row.title}, ${row.id}` : row.title };
  });
  const pickedRow = rows.find(({ id }) => id === picked) ?? rows[0];
  if (pickedRow) opened.add(pickedRow.id);
  return {
    rows,
    picked: pickedRow ? [pickedRow] : [],
    /** Whether the viewer has picked a call. Until then, the first one is shown. */
    hasPicked: Boolean(picked),
    wasPicked: (row: ToolCallRow) => opened.has(row.id),
    /** The call that gets an answer of its own. If a colleague decides it, the buttons do not turn to all. */
    alone,
    /** To turn a no into a yes, the viewer answers that call alone. */
    covers: (row: ToolCallRow) => (alone ? row.id === alone : rows.length < 2 || !row.has_voted),
    answerAlone: setAlone,
    pick(id: string) {
      setPicked(id);
      if (alone) setAlone(id);
    },
    showAll() {
      state.ids = [...new Set([...state.ids, ...idsOf(waiting)])];
      setShown(state.ids);
    },
  };
}

/** What the card's line of equal arguments would fold away is left with the calls. */
export function equalArguments(rows: ToolCallRow[]): ArgumentData[] {
  const isIn = (row: ToolCallRow, { name, text, is_number: isNumber }: ArgumentData) =>
    row.arguments?.some((one) => one.name === name && one.text === text && one.is_number === isNumber);
  const equal = rows[0]?.arguments?.filter((argument) => rows.every((row) => isIn(row, argument))) ?? [];
  return equal.filter(({ text }) => text.length <= MAX_FOLDED_FIELDS.characters).slice(0, MAX_FOLDED_FIELDS.count);
}

function ownArguments(row: ToolCallRow, rows: ToolCallRow[]): ArgumentData[] {
  const equal = equalArguments(rows).map(({ name }) => name);
  return row.arguments?.filter(({ name }) => !equal.includes(name)) ?? [];
}

/** Whether the calls differ in texts, which are too long for a table. */
export const hasTexts = (rows: ToolCallRow[]) => rows.some((row) => ownArguments(row, rows).some(isText));

/** The equal arguments, and each warning, which must be in sight whichever call is being read. */
export function SaidOnce({ rows }: Props) {
  const warned = Map.groupBy(
    rows.filter((row) => row.why_person),
    (row) => row.why_person,
  );
  const equal = equalArguments(rows);
  return (
    <>
      {[...warned].map(([warning, alike]) => (
        <p key={warning} class="warn">
          {alike.length < rows.length && <b>{alike.map(nameOf).join(", ")}: </b>}
          {warning}.
        </p>
      ))}
      {equal.length > 0 && (
        <div class="call-fields">
          In all {rows.length}: <Fields label="Equal arguments" fields={equal} />
        </div>
      )}
    </>
  );
}

/** A line for each call, beside the one that is picked. */
export function CallPicker({ list, children }: { list: CallList; children: ComponentChildren }) {
  const gistOf = (one: ArgumentData) => (isText(one) ? counted(one.text.split(/\s+/).length, "word") : one.text);
  return (
    <div class="call-picker">
      <div role="group" aria-label="Listed calls">
        {list.rows.map((row) => (
          <button type="button" key={row.id} aria-pressed={list.picked.includes(row)} onClick={() => list.pick(row.id)}>
            <b dir="auto">{row.name}</b>
            <bdi class="dim">{ownArguments(row, list.rows).map(gistOf).join(" · ")}</bdi>
            <Objectors names={objectorsTo([row])} />
          </button>
        ))}
      </div>
      {children}
    </div>
  );
}

export const isObjection = ({ choice }: { choice: string }) => choice === "reject" || choice === "request_changes";
export const objectorsTo = (rows: readonly ToolCallRow[]) =>
  rows.flatMap(({ votes }) => votes.filter(isObjection).map(({ voter }) => voter));

/** "legal and treasurer object". */
export function Objectors({ names }: { names: string[] }) {
  const voters = new Set(names);
  if (!voters.size) return null;
  return (
    <span class="bad">
      {new Intl.ListFormat("en-GB").format(voters)} {voters.size > 1 ? "object" : "objects"}
    </span>
  );
}
