// The picture of a revision. It runs from top to bottom, so that a long chain fits a phone.

import type { SketchData } from "../messages.d.ts";

const [WIDTH, HEIGHT, COLUMN, ROW, MARGIN] = [112, 22, 120, 36, 14];
const MAX_LABEL = 16; // characters
const SIGNS = { "": "", added: "+ ", changed: "~ ", removed: "− " };

type Point = { x: number; y: number };

/** An edge that skips a wave goes round the side, or it would hide behind the nodes between. */
function pathOf(up: Point, down: Point, width: number): string {
  if (down.y - up.y <= ROW) return `M${up.x} ${up.y + HEIGHT}L${down.x} ${down.y}`;
  const side = up.x + down.x < width ? 2 : width - 2;
  const gap = (ROW - HEIGHT) / 2;
  const shift = Math.sign(side - up.x) * (WIDTH / 3);
  return `M${up.x + shift} ${up.y + HEIGHT}v${gap}H${side}V${down.y - gap}H${down.x + shift}v${gap}`;
}

const shortened = (text: string) => (text.length > MAX_LABEL ? `${text.slice(0, MAX_LABEL - 1)}…` : text);

export function Sketch({ of: { waves, edges, more } }: { of: SketchData }) {
  if (!waves.length) return null;
  const width = Math.max(...waves.map((wave) => wave.length)) * COLUMN + MARGIN;
  const height = waves.length * ROW - 8;
  const nodes = waves.flatMap((wave, row) =>
    wave.map((node, k) => ({ ...node, x: width / 2 + (k - (wave.length - 1) / 2) * COLUMN, y: row * ROW + 1 })),
  );
  const named = new Map(nodes.map((node) => [node.name, node]));
  const label = waves.map((wave) => wave.map((node) => node.name).join(" and ")).join(", then ");
  return (
    <figure class="sketch">
      <svg role="img" aria-label={label} width={width} viewBox={`0 0 ${width} ${height}`}>
        {edges.map(([from, to]) => {
          const [up, down] = [named.get(from), named.get(to)];
          return up && down && <path key={`${from} ${to}`} d={pathOf(up, down, width)} />;
        })}
        {nodes.map(({ name, mark, is_map, x, y }) => (
          <g key={name} data-mark={mark} transform={`translate(${x - WIDTH / 2} ${y})`}>
            <title>{name}</title>
            {is_map && <rect x={3} y={3} width={WIDTH} height={HEIGHT} rx={5} />}
            <rect width={WIDTH} height={HEIGHT} rx={5} />
            <text x={WIDTH / 2} y={15}>
              {shortened(SIGNS[mark] + name)}
            </text>
          </g>
        ))}
      </svg>
      {more > 0 && <figcaption class="dim">and {more} more</figcaption>}
    </figure>
  );
}
