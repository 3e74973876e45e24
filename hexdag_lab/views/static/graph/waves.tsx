// The waves behind the boxes, and the same boxes as a list by wave.

import type { RefObject } from "preact";
import { useEffect, useState } from "preact/hooks";
import { pixels } from "../pixels.ts";
import { BoxView, type Stage, usePainter } from "./boxes.tsx";
import { GAP, TOP } from "./layout.ts";

const MIN_BAND = 80; // pixels; a narrower wave shares its heading with the next
const MIN_SEEN = 20; // pixels; less of a box and its spacing shows no text

type Band = { columns: number[]; first: number; last: number };

function nameOf({ columns, first, last }: Band): string {
  if (!last) return columns.length > 1 ? `${columns.length} new waves` : "New wave";
  return first === last ? `Wave ${first}` : `Waves ${first}–${last}`;
}

/** Returns the names of a band's boxes if all are scrolled out of sight, because it would look empty. */
function namesAbove({ scene, sheet }: Stage, { columns }: Band, scrollTop: number): string {
  if (!scrollTop || columns.some((column) => (sheet.floors[column] ?? 0) > scrollTop + TOP + MIN_SEEN)) return "";
  const boxes = [...sheet.boxes.values()].filter(({ first, last }) => columns.some((k) => first <= k && k <= last));
  const names = boxes.map(({ box: { head, table, chips } }) => {
    const [chip] = chips;
    return head?.title ?? table?.columns.join(", ") ?? chip?.label ?? scene.title(chip?.nodes[0] ?? 0);
  });
  return names.join(", ");
}

function useScrollTop(view: RefObject<HTMLElement | null>): number {
  const [scrollTop, setScrollTop] = useState(0);
  useEffect(() => {
    const element = view.current;
    const read = () => setScrollTop(element?.scrollTop ?? 0);
    read();
    element?.addEventListener("scroll", read, { passive: true });
    return () => element?.removeEventListener("scroll", read);
  }, []);
  return scrollTop;
}

export function Bands({ stage, view }: { stage: Stage; view: RefObject<HTMLElement | null> }) {
  const { scene, sheet } = stage;
  const scrollTop = useScrollTop(view);
  usePainter(stage, "waves");
  const edge = (column: number) => Math.max(0, (sheet.lefts[column] ?? 0) - GAP / 2);
  const widthOf = ({ columns }: Band) => edge((columns.at(-1) ?? 0) + 1) - edge(columns[0] ?? 0);
  const bands: Band[] = [];
  scene.picture.waves.forEach(([first, last], column) => {
    const previous = bands.at(-1);
    const isOfOneKind = previous && !previous.last === !last;
    const isNarrow = (band: Band) => widthOf(band) < MIN_BAND - (band.first === band.last ? 24 : 0);
    const band = { columns: [column], first, last };
    if (!isOfOneKind || (last && !isNarrow(previous) && !isNarrow(band))) bands.push(band);
    else Object.assign(previous, { columns: [...previous.columns, column], last: Math.max(last, previous.last) });
  });
  return (
    <div aria-hidden="true">
      {bands.map((band) => {
        const isRunning = band.columns.some((column) => scene.has(column, "running"));
        const look = [!band.last && "is-new", isRunning && "is-running"].filter(Boolean).join(" ");
        const above = namesAbove(stage, band, scrollTop);
        return (
          <div class={`box-wave ${look}`} style={pixels({ left: edge(band.columns[0] ?? 0), width: widthOf(band) })}>
            <span>
              {nameOf(band)}
              {above && <small title={above}>↑ {above}</small>}
            </span>
          </div>
        );
      })}
    </div>
  );
}

export function WaveList({ stage }: { stage: Stage }) {
  const byColumn = Map.groupBy(stage.sheet.boxes.values(), (placed) => placed.first);
  return (
    <ol class="box-list">
      {stage.scene.picture.waves.map(([first, last], column) => {
        const boxes = byColumn.get(column) ?? [];
        if (!boxes.length) return null;
        return (
          <li>
            <small>{nameOf({ columns: [column], first, last })}</small>
            <div>
              {boxes.map((placed) => (
                <BoxView key={placed.box.key} stage={stage} placed={placed} />
              ))}
            </div>
          </li>
        );
      })}
    </ol>
  );
}
