// Long diffs are sent only once.

import type { DiffData } from "../messages.d.ts";

/** Puts back the long diffs that the server has left out because it has sent them before, and keeps the new ones. */
export function restoreSources(known: Map<string, DiffData>, data: unknown): void {
  if (typeof data !== "object" || data === null) return;
  if (!("source_key" in data && "source" in data)) {
    for (const value of Object.values(data)) restoreSources(known, value);
    return;
  }
  const diff = data as DiffData;
  if (diff.source_key && diff.source) known.set(diff.source_key, diff);
  const earlier = known.get(diff.source_key);
  if (!diff.source && earlier) Object.assign(diff, { source: earlier.source, steps: earlier.steps });
}
