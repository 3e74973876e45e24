// The nodes of one function, as a grid over the two parameters that differ most.

import type { Go } from "../pages/actions.d.ts";
import { sorted } from "../table/order.ts";
import { type Column, Table } from "../table/table.tsx";
import { short } from "../workbench/format.js";
import { STATE_SIGNS, STATE_WORDS } from "../workbench/parts.js";
import type { GroupCell, GroupData } from "./data.d.ts";

export function GroupPanel({ group, name, go }: { group: GroupData; name: string; go: Go }) {
  const { axes, cells, failed, count, metric } = group;
  const valuesOf = (axis: 3 | 4) => sorted([...new Set(cells.map((cell) => cell[axis]))], String, false);
  const [down, across] = [valuesOf(3), valuesOf(4)];
  const isGrid = axes.length === 2 && down.length * across.length <= 2 * cells.length;
  const button = ([node, state, value]: GroupCell) => (
    <button
      type="button"
      class={`cell ${state.toLowerCase()}`}
      title={`${node}: ${STATE_WORDS[state]}`}
      aria-label={`${node}: ${STATE_WORDS[state]}`}
      onClick={() => go({ node, group: [] })}
    >
      {value === null ? STATE_SIGNS[state] : short(value)}
    </button>
  );
  const placed = Map.groupBy(cells, (cell) => JSON.stringify(cell.slice(3)));
  const columns: Column<string>[] = [
    { head: "", cell: String },
    ...across.map((head) => ({ head, cell: (row: string) => placed.get(JSON.stringify([row, head]))?.map(button) })),
  ];
  const title = axes.join(" by ");
  return (
    <section class="node" aria-label={`Group ${name}`}>
      <header>
        <h3>
          {name} × {count}
        </h3>
        {metric && <span class="dim">{metric}</span>}
      </header>
      <div class="body">
        {failed.map(({ node, error }) => (
          <p key={node}>
            <button type="button" class="link bad" onClick={() => go({ node, group: [] })}>
              ✕ {node}
            </button>{" "}
            {error}
          </p>
        ))}
        {isGrid ? (
          <Table label={title} caption={title} columns={columns} rows={down} look="grid" />
        ) : (
          <div class="cells">{cells.map(button)}</div>
        )}
      </div>
    </section>
  );
}
