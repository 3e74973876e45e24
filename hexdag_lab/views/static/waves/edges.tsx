// The lines between the cells. The browser lays the waves out, so the lines are drawn from where it has put the nodes.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { CellEdgeData, CellNodeData, CellWavesData } from "../messages.d.ts";

type Props = { of: CellWavesData; active: CellNodeData | undefined; isBrief: (node: CellNodeData) => boolean };
type Box = { left: number; right: number; y: number };

const STUB = 6; // pixels of a line that goes on elsewhere
const MIN_BEND = 9;

/** Neighbouring waves are joined. A longer edge would cross other cells, so it shows only its ends until it is active. */
export function Edges({ of, active, isBrief }: Props) {
  const svg = useRef<SVGSVGElement>(null);
  const [boxes, setBoxes] = useState(new Map<number, Box>());
  useLayoutEffect(() => {
    const picture = svg.current?.parentElement;
    if (!picture) return undefined;
    const observer = new ResizeObserver(() => setBoxes(measure(picture)));
    observer.observe(picture); // it reports at once, and again when a fold opens or the window changes
    return () => observer.disconnect();
  }, [of]);
  const nodes = new Map(of.nodes.map((node) => [node.position, node]));

  const line = (edge: CellEdgeData) => {
    const [source, target] = [nodes.get(edge.source), nodes.get(edge.target)];
    const [from, to] = [boxes.get(edge.source), boxes.get(edge.target)];
    if (!source || !target || !from || !to) return null;
    const isActive = source === active || target === active;
    if (!isActive && (isBrief(source) || isBrief(target))) return null;
    const isNext = target.wave === source.wave + 1 && to.left > from.right;
    const kind = isActive ? "is-active" : target.leads_to_score ? "" : "is-dimmed";
    return (
      <path
        key={`${edge.source}-${edge.target}`}
        class={kind}
        d={isActive || isNext ? curve(from, to) : ends(from, to)}
      >
        <title>{edge.variables.join(", ")}</title>
      </path>
    );
  };
  return (
    <svg ref={svg} aria-hidden="true">
      {of.edges.map(line)}
    </svg>
  );
}

function measure(picture: HTMLElement): Map<number, Box> {
  const boxes = new Map<number, Box>();
  for (const node of picture.querySelectorAll<HTMLElement>("[data-position]")) {
    const { offsetLeft: left, offsetTop: top, offsetWidth: width, offsetHeight: height } = node;
    boxes.set(Number(node.dataset.position), { left, right: left + width, y: top + height / 2 });
  }
  return boxes;
}

function curve(from: Box, to: Box): string {
  const bend = Math.max(MIN_BEND, Math.min(40, Math.abs(to.left - from.right) / 2));
  return `M${from.right} ${from.y}C${from.right + bend} ${from.y} ${to.left - bend} ${to.y} ${to.left} ${to.y}`;
}

const ends = (from: Box, to: Box) => `M${from.right} ${from.y}h${STUB}M${to.left} ${to.y}h${-STUB}`;
