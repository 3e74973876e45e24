// One box of the graph: its head, its table, and its chips. In a list by wave, the style sheet places them.

import { useReducer } from "preact/hooks";
import type { Box, BoxHead, Chip } from "../messages.d.ts";
import { pixels } from "../pixels.ts";
import { cellText, HEADING_HEIGHT, heightOf, linesOf, moreRows, ROW_HEIGHT, type ShownTable } from "./content.ts";
import { bylineWidth, changesOf, stackKey, TABLE_ROWS, type Tile, total, type Wishes, wordsOf } from "./content.ts";
import { contentTop, hasFrame, type Placed, type Sheet, spanIn, tableLefts } from "./layout.ts";
import { count, type Scene, staleText } from "./scene.ts";
import { Sign } from "./states.tsx";

const MORE_ROWS = 50; // for each click
const MAX_PARTS = 12; // that a folded box or a stack lists

/** What all boxes of a graph share. */
export type Stage = {
  scene: Scene;
  sheet: Sheet;
  wishes: Wishes;
  isList: boolean;
  proposal: string;
  /** The function that draws each box again, so that one node's change leaves the other boxes alone. */
  painters: Map<Box | "waves", () => void>;
  /** Places all boxes anew. */
  again: () => void;
  isLeftOut: (node: number) => boolean;
  select: (node: number) => void;
  toggle: (placed: Placed) => void;
  showRows: (key: string, rows: number, stack?: Chip) => void;
};
type Props = { stage: Stage; placed: Placed };

const classes = (...names: (string | false | undefined)[]) => names.filter(Boolean).join(" ");
const bylineOf = (head: BoxHead, isFolded: boolean) =>
  [head.by, head.version > 1 && `v${head.version}`, changesOf(head, isFolded)].filter(Boolean).join(" · ");
const staleSuffix = (nodes: number) => nodes > 0 && <span class="box-stale">{` · ${staleText(nodes)}`}</span>;

/** Returns "7 succeeded, 1 failed, 4 stale". */
function statesOf(scene: Scene, group: Box | Chip): string {
  const states = scene.counts(group).map(([shape, nodes]) => `${count(nodes)} ${shape === "plain" ? "nodes" : shape}`);
  return [...states, staleText(scene.countStale(group))].filter(Boolean).join(", ");
}

/** Lets the stage draw this component again by itself. */
export function usePainter(stage: Stage, part: Box | "waves"): void {
  const [, paint] = useReducer((paints: number) => paints + 1, 0);
  stage.painters.set(part, () => paint(undefined));
}

export function BoxView({ stage, placed }: Props) {
  const { scene, isList, proposal } = stage;
  const { box, content, isFolded } = placed;
  usePainter(stage, box);
  const tiles = content.tiles.map((tile) => {
    const { left, width } = spanIn(stage.sheet, placed, tile.column);
    const [x, y] = hasFrame(box) ? [left - placed.x, contentTop(box)] : [left, placed.y];
    const style = isList ? undefined : pixels({ left: x, top: y + tile.y, width, height: tile.height });
    const key = tile.node === undefined ? stackKey(scene, tile.chip) : scene.name(tile.node);
    if (tile.node === undefined) return <Stack key={key} stage={stage} tile={tile} style={style} />;
    return <NodeChip key={key} stage={stage} node={tile.node} chip={tile.chip} style={style} />;
  });
  if (!hasFrame(box)) return <>{tiles}</>;
  const isSelected = Boolean(proposal) && box.head?.proposal === proposal;
  return (
    <div
      role="group"
      class={classes("box", `as-${scene.look(box)}`, isSelected && "is-selected")}
      aria-label={box.head?.title ?? `By ${box.table?.parameter}`}
      data-box={box.key}
      style={isList ? undefined : pixels({ left: placed.x, top: placed.y, width: placed.width, height: placed.height })}
    >
      {box.head && <Head stage={stage} placed={placed} head={box.head} />}
      {!isFolded && content.table && <Table stage={stage} placed={placed} table={content.table} />}
      {!isFolded && tiles}
    </div>
  );
}

function Head({ stage: { scene, toggle, isList }, placed, head }: Props & { head: BoxHead }) {
  const { box, isFolded } = placed;
  const counts = scene.counts(box);
  const size = total(counts.map(([, nodes]) => nodes));
  const parts = [...(box.table?.rows ?? []), ...box.chips.map((chip) => chip.label ?? scene.title(chip.nodes[0] ?? 0))];
  const byline = bylineOf(head, isFolded);
  const subtitle = [byline, isFolded && parts.slice(0, MAX_PARTS).join(", ")].filter(Boolean).join(" · ");
  return (
    <button
      type="button"
      tabIndex={-1}
      class="box-head"
      aria-expanded={head.letter ? undefined : !isFolded}
      aria-label={[head.letter && `Proposal ${head.letter}`, head.title, byline, statesOf(scene, box)]
        .filter(Boolean)
        .join(", ")}
      title={`${head.title}\n${subtitle}`.trim()}
      data-count={isFolded ? size : undefined}
      onClick={() => toggle(placed)}
    >
      <span class="box-line">
        {head.letter ? <i class="box-letter">{head.letter}</i> : <Sign shape={isFolded ? "folded" : "open"} />}
        <b dir="auto">{head.title}</b>
        {isFolded ? (
          <small>
            <Sign shape={scene.look(box)} />
            {`${count(size)} ${size === 1 ? "node" : "nodes"}`}
            {staleSuffix(scene.countStale(box))}
          </small>
        ) : (
          <small style={isList ? undefined : pixels({ maxWidth: bylineWidth(head, false) })}>{byline}</small>
        )}
      </span>
      {isFolded && <small>{subtitle}</small>}
    </button>
  );
}

/** The attributes that make an element the button of a node. */
function nodeButton({ scene, wishes, select, isLeftOut }: Stage, node: number, kind: string) {
  const isDimmed = wishes.found && !wishes.found.has(node);
  const look = scene.isHeld(node) ? "held" : scene.shape(node);
  return {
    type: "button" as const,
    tabIndex: -1,
    class: classes(
      kind,
      `as-${look}`,
      scene.mark(node).look,
      isDimmed && "is-dimmed",
      isLeftOut(node) && "is-left-out",
    ),
    "data-node": scene.name(node),
    "aria-label": scene.words(node) + (isLeftOut(node) ? ", left out" : ""),
    "aria-pressed": node === wishes.selected,
    title: [scene.words(node), scene.picture.notes[node]].filter(Boolean).join("\n"),
    onClick: () => select(node),
  };
}

type Style = Record<string, string> | undefined;

function NodeChip({ stage, node, chip, style }: { stage: Stage; node: number; chip: Chip; style: Style }) {
  const { scene } = stage;
  const { facts, about, changed } = linesOf(scene, node, chip);
  const items = scene.progress.get(node);
  return (
    <button {...nodeButton(stage, node, "box-chip")} style={style}>
      <span class="box-line">
        <Sign shape={scene.isHeld(node) ? "held" : scene.shape(node)} />
        <span class="box-name" dir="auto">
          {wordsOf(scene.title(node)).flatMap((word) => [word, <wbr />])}
        </span>
        {scene.labels.get(node) && <b>{scene.labels.get(node)}</b>}
        {scene.letters.has(node) && <i class="box-letter">{scene.letters.get(node)}</i>}
      </span>
      {facts && <small class="box-facts">{facts}</small>}
      {about && <small>{about}</small>}
      {changed && <small>{changed}</small>}
      {items && items.done < items.total && <u style={{ width: `${(100 * items.done) / items.total}%` }} />}
    </button>
  );
}

function Stack({ stage, tile: { chip, hidden }, style }: { stage: Stage; tile: Tile; style: Style }) {
  const { scene, wishes, showRows } = stage;
  const key = stackKey(scene, chip);
  const rows = wishes.rows.get(key) ?? 0;
  const counts = scene.counts(chip);
  const words = statesOf(scene, chip);
  const mark = scene.mark(chip.nodes[0] ?? 0);
  const letters = scene.letters.get(chip.nodes[0] ?? 0);
  const leftOut = chip.nodes.filter(stage.isLeftOut).length;
  const names = leftOut ? `${leftOut} left out` : chip.nodes.slice(0, MAX_PARTS).map(scene.title).join(", ");
  return (
    <button
      type="button"
      tabIndex={-1}
      class={classes("box-chip box-stack", `as-${scene.look(chip)}`, mark.look)}
      style={style}
      data-count={hidden || undefined}
      aria-expanded={rows > 0}
      aria-label={[`${chip.label}: ${words}`, letters && `${mark.word} by ${letters}`].filter(Boolean).join(", ")}
      title={`${words}\n${names}`}
      onClick={() => showRows(key, rows < chip.nodes.length ? rows + MORE_ROWS : 0, chip)}
    >
      <span class="box-line">
        <Sign shape={scene.look(chip)} />
        <span class="box-label">{chip.label}</span>
        {letters ? <i class="box-letter">{letters}</i> : <Sign shape={rows ? "open" : "folded"} />}
      </span>
      <small>
        {counts.length > 1 ? counts.map(([shape, nodes]) => [<Sign shape={shape} />, count(nodes)]) : names}
      </small>
      {scene.countStale(chip) > 0 && <small class="box-stale">{staleText(scene.countStale(chip))}</small>}
      {chip.byline && <small>{chip.byline}</small>}
      {chip.changed && <small>{chip.changed}</small>}
    </button>
  );
}

function Table({ stage, placed, table }: Props & { table: ShownTable }) {
  const { scene, sheet, isList, showRows } = stage;
  const { data, rows, hidden, labelWidth, widths } = table;
  const start = spanIn(sheet, placed, data.waves[0] ?? 0).left;
  const packed = widths.map((_, k) => labelWidth + total(widths.slice(0, k)));
  const lefts = isList ? packed : tableLefts(sheet, placed).map((left) => left - start);
  const width = (lefts.at(-1) ?? 0) + (widths.at(-1) ?? 0);
  const cellStyle = (k: number) => pixels({ left: lefts[k], width: widths[k] });
  const place = { left: start - placed.x, top: contentTop(placed.box), height: heightOf(table) };
  return (
    <div class="box-table" style={isList ? undefined : pixels(place)}>
      <div class="box-row box-headings" aria-hidden="true" style={pixels({ width, height: HEADING_HEIGHT })}>
        {data.parameter}
        {data.columns.map((heading, k) => (
          <span style={cellStyle(k)}>{heading}</span>
        ))}
      </div>
      {rows.map((row) => (
        <div key={row} class="box-row" style={pixels({ width, height: ROW_HEIGHT })}>
          <bdi>{data.rows[row]}</bdi>
          {data.cells[row]?.map(
            (node, k) =>
              node >= 0 && (
                <button {...nodeButton(stage, node, "box-cell")} style={cellStyle(k)}>
                  <Sign shape={scene.isHeld(node) ? "held" : scene.shape(node)} />
                  {cellText(scene, node)}
                </button>
              ),
          )}
        </div>
      ))}
      {hidden > 0 && (
        <button
          type="button"
          tabIndex={-1}
          class="box-row box-more"
          style={pixels({ width, height: ROW_HEIGHT })}
          data-count={hidden}
          onClick={() => showRows(placed.box.key, Math.max(rows.length, TABLE_ROWS) + MORE_ROWS)}
        >
          <bdi>
            {moreRows(data, rows)}
            {staleSuffix(table.hiddenStale)}
          </bdi>
        </button>
      )}
    </div>
  );
}
