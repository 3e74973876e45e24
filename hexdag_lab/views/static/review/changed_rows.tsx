// The rows that a change of a prompt has mended and broken. The data is views/model/changed_rows.py.

import { useState } from "preact/hooks";
import type { ChangedRowsData, ShownRow } from "../messages.d.ts";
import { Prose } from "./controls.tsx";
import { counted } from "./numbers.ts";

const SHORT_TEXT = 24; // characters; a label of that length is never broken
const LONG_TEXT = 120; // characters; a longer one may be cut until the rows are unfolded

/** A page that may be passed on has no texts, and only names the rows by their numbers. */
export function ChangedRows({ of: { count, limits, numbers, rows, rest } }: { of: ChangedRowsData }) {
  const [isOpen, setOpen] = useState(false);
  const hasMore = rows.some((row) => !row.is_in_view);
  const mayBeCut = rows.some(({ row, label, before, after }) => [row, label, before, after].some(isLong));
  const unfold = hasMore ? `${rest ? "Show" : "Show all"} ${counted(rows.length, "row")}` : "Show the long texts";
  return (
    <section class={isOpen ? "changed-rows" : "changed-rows is-folded"} aria-label="Changed rows">
      <p>
        <b>{count}.</b> {limits.join(" ")}
      </p>
      {rows.length > 0 ? (
        <RowTable rows={isOpen ? rows : rows.filter((row) => row.is_in_view)} />
      ) : (
        <p class="dim">{numbers.join(" · ")}</p>
      )}
      {(hasMore || mayBeCut) && (
        <p class="dim">
          <button type="button" class="link" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {isOpen ? "Show fewer" : unfold}
          </button>{" "}
          {isOpen && <Prose text={rest} />}
        </p>
      )}
    </section>
  );
}

const isLong = (text: string) => text.length > LONG_TEXT;

function sizeOf(text: string): string {
  if (text.length <= SHORT_TEXT) return "is-short";
  return isLong(text) ? "is-long" : "";
}

function RowTable({ rows }: { rows: readonly ShownRow[] }) {
  const hasLabels = rows.some((row) => row.label);
  const hasAnswers = rows.some((row) => row.after);
  return (
    <table>
      <thead>
        <tr>
          <th>Row</th>
          <th>Input</th>
          {hasLabels && <th>Label</th>}
          {hasAnswers && [<th>Before</th>, <th>After</th>]}
        </tr>
      </thead>
      <tbody>
        {rows.map(({ number, is_mended: isMended, row, label, before, after }) => (
          <tr key={number} class={isMended ? "is-mended" : "is-broken"}>
            <th scope="row">
              <span class={isMended ? "ok" : "bad"}>{isMended ? "✓ mended" : "✕ broken"}</span> #{number}
            </th>
            <UserText name="Input" text={row} />
            {hasLabels && <UserText name="Label" text={label} />}
            {hasAnswers && <UserText name="Before" text={before} tone={isMended ? "bad" : ""} />}
            {hasAnswers && <UserText name="After" text={after} tone={isMended ? "" : "bad"} />}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** It is never `Prose`, in which backticks have a meaning. */
const UserText = ({ name, text, tone = "" }: { name: string; text: string; tone?: string }) => (
  <td data-name={name} class={tone}>
    <bdi class={sizeOf(text)}>{text}</bdi>
  </td>
);
