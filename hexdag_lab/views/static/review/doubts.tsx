// One card for the questions about actions that have one cause. It takes one answer for all, or one for a row.

import { useState } from "preact/hooks";
import type { Acts } from "../pages/actions.d.ts";
import { useButtonsInSight } from "./buttons_in_sight.ts";
import { type InboxRow, CallTable, FIRST_ROWS, nameOf, Row } from "./call_rows.tsx";
import { Barred, Link, Said } from "./controls.tsx";
import { DecidingButton } from "./deciding_button.tsx";
import { Notes } from "./facts.tsx";
import { useDecision } from "./notices.tsx";

/** As views/model/questions.py makes it. `more` calls wait for it without a row. */
export type Doubt = {
  id: string;
  run_label: string;
  node: string;
  options: string[];
  notes: string[];
  seen: number;
  barred: string;
  result_with: string;
  doubt: string;
  covers_all: boolean;
  is_about_done: boolean;
  calls: (InboxRow & { tool: string })[];
  more: number;
};

const callsIn = (all: Doubt[]) => all.reduce((sum, { calls, more }) => sum + calls.length + more, 0);

const toolsIn = (all: Doubt[]) => [...new Set(all.flatMap(({ calls }) => calls.map(({ tool }) => tool)))];

export function doubtHeading(all: Doubt[]): string {
  const [total, tools] = [callsIn(all), toolsIn(all).join(", ")];
  if (all[0]?.is_about_done) {
    const subject = total > 1 ? `${total} calls of ${tools} are` : `${tools} is`;
    return `${subject} already done. Keep it, or do it again?`;
  }
  return total > 1 ? `Were ${total} calls of ${tools} done?` : `Was ${tools} done?`;
}

export function DoubtCard({ all, acts }: { all: [Doubt, ...Doubt[]]; acts: Acts }) {
  const [showsAll, setShowsAll] = useState(false);
  const [opened, open] = useState("");
  const frame = useButtonsInSight();
  const [first] = all;
  const calls = all.flatMap((asked) => asked.calls.map((call) => ({ ...call, asked })));
  const rows = showsAll ? calls : calls.slice(0, FIRST_ROWS);
  const total = callsIn(all);
  const tools = toolsIn(all);
  const heading = doubtHeading(all);
  const nodes = [...new Set(all.map(({ node }) => node))];
  const nameWithoutItem = (row: (typeof rows)[number]) => (nodes.length > 1 ? row.asked.node : row.tool);
  const draw = (row: (typeof rows)[number], columns: string[]) => (
    <Row
      key={row.id}
      row={row}
      name={row.item ? nameOf(row) : nameWithoutItem(row)}
      columns={columns}
      links={
        all.length > 1 &&
        !first.barred && <Link act={() => open(opened === row.id ? "" : row.id)}>Answer this one</Link>
      }
    >
      {opened === row.id && all.length > 1 && <Answers all={[row.asked]} acts={acts} />}
    </Row>
  );
  return (
    <article
      ref={frame}
      class="hx-part card question tool-calls"
      data-question={first.id}
      tabIndex={-1}
      aria-label={heading}
    >
      <h3>
        {heading}{" "}
        <small class="dim">
          {nodes.join(", ")} in {first.run_label}
        </small>
      </h3>
      <p class="warn">
        {total > 1 && "For each: "}
        {first.doubt}
      </p>
      {first.covers_all && (
        <p class="dim">Your answer also covers later calls of {nodes.join(", ")} with this cause.</p>
      )}
      <Notes texts={first.notes} tone="warn" />
      {[...new Set(rows.map(({ tool }) => tool))].map((tool) => {
        const ofTool = rows.filter((row) => row.tool === tool);
        return (
          <div key={tool}>
            {tools.length > 1 && <h4>{tool}</h4>}
            <CallTable rows={ofTool} isSingle={total === 1}>
              {(columns) => ofTool.map((row) => draw(row, columns))}
            </CallTable>
          </div>
        );
      })}
      {rows.length < calls.length ? (
        <p>
          <Link act={() => setShowsAll(true)}>Show {calls.length - rows.length} more</Link>
        </p>
      ) : (
        total > calls.length && <p class="dim">{total - calls.length} more are not listed.</p>
      )}
      {first.barred ? <Barred why={first.barred} /> : <Answers key={first.id} all={all} acts={acts} />}
    </article>
  );
}

function Answers({ all, acts }: { all: [Doubt, ...Doubt[]]; acts: Acts }) {
  const { said, busy, send } = useDecision(acts);
  const [typed, type] = useState("");
  const [first] = all;
  const total = callsIn(all);
  const about = `${all.map(({ id, seen }) => `${id} ${seen}`).join()} ${total}`;
  const takesResult = total === 1 && !first.covers_all; // no call may get the receipt of another
  const answer = (value: string) => {
    const others = all.slice(1).map(({ id, seen }): [string, number] => [id, seen]);
    const result = takesResult && value === first.result_with ? typed : "";
    return send({ act: "answer", question: first.id, seen: first.seen, value, result, others });
  };
  return (
    <footer>
      <Said text={said} />
      {total > 1 && <b>For all {total}:</b>}
      {takesResult && (
        <input
          class="reason"
          placeholder={`with “${first.result_with}”: its result, as JSON or text`}
          aria-label="Result"
          value={typed}
          onInput={(event) => type(event.currentTarget.value)}
        />
      )}
      <div class="call-choices">
        {first.options.map((option) => (
          <DecidingButton about={about} key={option} disabled={busy} onClick={() => answer(option)}>
            {option}
          </DecidingButton>
        ))}
      </div>
    </footer>
  );
}
