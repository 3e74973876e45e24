// The items of a map whose results differ between the two sides of a comparison.

import type { ChangedItemRow, ChangedItems, ShownParts } from "../messages.d.ts";
import { count } from "../node/pager.tsx";
import { type Column, Table } from "../table/table.tsx";
import { Fields } from "./fields.tsx";

export function Trial({ parts: { trial } }: { parts: ShownParts }) {
  return (
    <section>
      <p class="dim">{trial?.title}</p>
      {trial?.maps.map((map) => (
        <ChangedItemList key={map.node} of={map} names={["run", "trial"]} />
      ))}
    </section>
  );
}

export function ChangedItemList({ of: { node, summary, rows, more }, names }: { of: ChangedItems; names: string[] }) {
  const columns: Column<ChangedItemRow>[] = [{ head: "#", cell: (row) => row.key }];
  if (rows.some((row) => row.item)) columns.push({ head: "item", cell: (row) => row.item });
  if (rows.some((row) => row.fields.length)) {
    columns.push({ head: names.join(" → "), cell: (row) => <Fields of={row.fields} /> });
  }
  return (
    <section class="changed-items">
      <h4>
        {node}: {summary}
      </h4>
      {rows.length > 0 && (
        <Table label={`Changed items of ${node}`} columns={columns} rows={rows} look="sheet stacks" />
      )}
      {more > 0 && (
        <p class="dim">
          and {count(more)} more: see the table of {node}, or .changed_items("{node}")
        </p>
      )}
    </section>
  );
}
