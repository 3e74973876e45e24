// The pane History: the versions, the proposals that were not applied, and the latest events.

import { useEffect, useRef, useState } from "preact/hooks";
import type { DiffData } from "../messages.d.ts";
import type { Acts, Go } from "../pages/actions.d.ts";
import { VersionGraph, type VersionPair } from "../pages/versions.js";
import { Link, Said } from "../review/controls.tsx";
import { Diff } from "../review/diff.tsx";
import { useAction } from "../review/hooks.ts";
import { type Column, Table } from "../table/table.tsx";
import { clock } from "../workbench/format.js";
import { Twice } from "../workbench/parts.js";

type Change = { at: number; by: string; change: string; reason: string; votes: string };
type Version = Change & { number: number; score: string };
type Unapplied = Change & { id: string; state: string; why: string };
type Row = Version | Unapplied;
/** As `history` of views/model/run_panel.py makes it, with the two versions that are compared. */
export type HistoryData = {
  versions: Version[];
  refused: Unapplied[];
  events: { seq: number; at: number; text: string }[];
  is_cut: boolean;
  objective: string;
  compared: [number, number];
  diff?: VersionPair | null;
  code: DiffData;
};
/** Without `acts`, nobody can go back to a version. */
type Props = { pane: HistoryData; current: number; go: Go; acts: Acts | undefined };

const FEW_EVENTS = 12;

const idOf = (row: Row) => ("number" in row ? `v${row.number}` : row.id);

export function History({ pane, current, go, acts }: Props) {
  const { said, failed, send } = useAction(acts ?? (async () => ""));
  const [old, young] = pane.compared;
  const comparison = useRef<HTMLElement>(null);
  // It stands below the table, which may be long.
  useEffect(() => {
    comparison.current?.scrollIntoView({ block: "nearest" });
  }, [old, young]);
  const buttons = ({ number }: Version) => (
    <div class="acts">
      {number > 1 && (
        <button
          type="button"
          aria-expanded={number === young}
          onClick={() => go({ compared: number === young ? [0, 0] : [number - 1, number] })}
        >
          Changes
        </button>
      )}
      {acts && number < current && (
        <Twice
          class="go-back"
          label="Go back to it"
          again={`Propose to go back to v${number}?`}
          act={() => send({ act: "revert", to: number })}
        />
      )}
    </div>
  );
  const outcome = ({ votes, state, why }: Unapplied) => (
    <>
      {votes && <div>{votes}</div>}
      <span class="dim">{why ? `${state}: ${why}` : state}</span>
    </>
  );
  const score: Column<Row> = { head: pane.objective, kind: "line", cell: (row) => "number" in row && row.score };
  const columns: Column<Row>[] = [
    { head: "version", cell: (row) => ("number" in row ? idOf(row) : "–") },
    { head: "time", kind: "line", cell: ({ at }) => clock(at) },
    { head: "by", cell: ({ by }) => by },
    { head: "change", cell: ({ change }) => change },
    { head: "reason", cell: ({ reason }) => reason },
    { head: "votes", cell: (row) => ("number" in row ? row.votes : outcome(row)) },
    ...(pane.objective ? [score] : []),
    { head: "", kind: "line", cell: (row) => "number" in row && buttons(row) },
  ];
  const rows = [...pane.versions, ...pane.refused];
  return (
    <div class="history">
      <Table {...{ columns, rows, idOf }} label="Versions" look="stacks" selected={`v${young}`} />
      <Said text={said} failed={failed} />
      {pane.diff && (
        <section ref={comparison}>
          <h4>
            v{old} → v{young}
          </h4>
          <VersionGraph pair={pane.diff} />
          <Diff of={pane.code} />
        </section>
      )}
      <Events events={pane.events} go={go} />
      {pane.is_cut && <p class="dim">Only the latest events are shown.</p>}
    </div>
  );
}

function Events({ events, go }: { events: HistoryData["events"]; go: Go }) {
  const [all, setAll] = useState(false);
  return (
    <>
      <h4>
        Events {events.length > FEW_EVENTS && <Link act={() => setAll(!all)}>{all ? "show fewer" : "show all"}</Link>}
      </h4>
      <ol class="events">
        {events.slice(0, all ? undefined : FEW_EVENTS).map(({ seq, at, text }) => (
          <li key={seq}>
            <button type="button" class="link" title="Look at this moment" onClick={() => go({ past: at })}>
              {clock(at)}
            </button>{" "}
            {text}
          </li>
        ))}
      </ol>
    </>
  );
}
