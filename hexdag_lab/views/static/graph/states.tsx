// The states and marks of nodes. Each has a shape and a word, so that colour alone never tells them apart.

const CIRCLE = "M12.5 8a4.5 4.5 0 1 1-9 0a4.5 4.5 0 0 1 9 0";
const SHAPES = {
  waiting: CIRCLE,
  ready: `${CIRCLE}M8 8h.01`,
  running: "M5 3.5v9l7.5-4.5z",
  suspended: "M6 4v8M10 4v8",
  interrupted: "M6 4v8M10 4v8",
  succeeded: "M3.5 8.5l3 3l6-7",
  failed: "M4.5 4.5l7 7M11.5 4.5l-7 7",
  cancelled: "M4.5 8h7",
  skipped: "M4 4.5l3.5 3.5l-3.5 3.5M8.5 4.5l3.5 3.5l-3.5 3.5",
  blocked: "M4.5 4.5h7v7h-7z",
  held: "M6 4v8M10 4v8",
  added: "M8 4v8M4 8h8",
  proposed: "M8 4v8M4 8h8",
  changed: "M3 9c2-4 3.5-2 5-1s3 3 5-1",
  removed: "M4 8h8",
  plain: "M8 8h.01",
  open: "M4.5 6.5l3.5 3.5l3.5-3.5",
  folded: "M6.5 4.5l3.5 3.5l-3.5 3.5",
  search: "M11 7a4 4 0 1 1-8 0a4 4 0 0 1 8 0M10 10l3.5 3.5",
};
export type Shape = keyof typeof SHAPES;

/** In the order of `STATES` in views/model/boxes/data.py. */
export const STATES = [
  "waiting",
  "ready",
  "running",
  "suspended",
  "succeeded",
  "failed",
  "cancelled",
  "skipped",
  "blocked",
] as const satisfies Shape[];

/** In the order of `ChangeMark` in views/model/boxes/data.py. */
export const MARKS: readonly { word: string; look: string; shape?: Shape }[] = [
  { word: "", look: "" },
  { word: "added", look: "is-added", shape: "added" },
  { word: "changed", look: "is-changed", shape: "changed" },
  { word: "removed", look: "is-removed", shape: "removed" },
  { word: "proposed", look: "is-proposed", shape: "proposed" },
  { word: "would change", look: "would-change" },
  { word: "would be removed", look: "would-remove" },
];
export const WOULD_ADD = 4;

/** A box or a stack looks like the first of these that one of its nodes has. */
export const BY_URGENCY: readonly Shape[] = [
  "failed",
  "suspended",
  "running",
  "interrupted",
  "proposed",
  "removed",
  "added",
  "changed",
  "blocked",
  "ready",
  "waiting",
  "succeeded",
  "cancelled",
  "skipped",
  "plain",
];

export function Sign({ shape }: { shape: Shape }) {
  return (
    <svg class={`sign sign-${shape}`} viewBox="0 0 16 16" aria-hidden="true">
      <path d={SHAPES[shape]} />
    </svg>
  );
}
