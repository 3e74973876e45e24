// Some parts of a screen are sent entry by entry. See `take_changes` in views/session/updates.py.

import type { ShownParts } from "../messages.d.ts";

export function withChanges(parts: ShownParts, changes: ShownParts): ShownParts {
  const merged = { ...parts, ...changes };
  if (changes.findings_rows) merged.findings_rows = { ...parts.findings_rows, ...changes.findings_rows };
  if (changes.open_findings) merged.open_findings = { ...parts.open_findings, ...changes.open_findings };
  return merged;
}
