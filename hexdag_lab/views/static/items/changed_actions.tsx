// How the actions of a node differ from those of another version or run.

import type { ChangedAction, ChangedActions } from "../messages.d.ts";
import { count } from "../node/pager.tsx";
import { type Column, Table } from "../table/table.tsx";
import { Fields } from "./fields.tsx";

const Kind = ({ change }: ChangedAction) => <span class={`action-change ${change}`}>{change}</span>;

export function ActionSummary({ of }: { of: ChangedActions }) {
  return (
    <div class="action-summary">
      <b>
        {of.node}: {of.headline}
      </b>{" "}
      <span class="dim">· {[`compared with ${of.since}`, ...of.details].join(" · ")}</span>
      {of.gaps.map((gap) => (
        <p class="warn">{gap}</p>
      ))}
    </div>
  );
}

export function ChangedActionList({ of }: { of: ChangedActions }) {
  const columns: Column<ChangedAction>[] = [
    { head: "tool", cell: (row) => row.tool },
    { head: "change", cell: (row) => <Kind {...row} /> },
    { head: "arguments", cell: (row) => <Fields of={row.fields} /> },
  ];
  if (of.rows.some((row) => row.key)) columns.unshift({ head: "#", cell: (row) => row.key });
  return (
    <section class="changed-items">
      <ActionSummary of={of} />
      {of.rows.length > 0 && (
        <Table label={`Changed actions of ${of.node}`} columns={columns} rows={of.rows} look="sheet stacks" />
      )}
      {of.more > 0 && <p class="dim">and {count(of.more)} more: see .changed_actions()</p>}
    </section>
  );
}

export function ActionOfItem(action: ChangedAction) {
  return (
    <div class="item-action">
      <code>{action.tool}</code> <Kind {...action} />
      <Fields of={action.fields} />
    </div>
  );
}
