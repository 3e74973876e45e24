// The title of the page Run, which also chooses another run or file.

import type { Go } from "../pages/actions.d.ts";

export type Nav = { runs: string[]; files: string[]; goals?: Record<string, string> };
type Props = { run?: string; file?: string; nav: Nav | undefined; go: Go };

const FILE = "file:"; // no id of a run has a colon

/** A file goes by its path from the lab, whose store may be in any folder. */
export const shortPath = (file: string) => file.replace(/^(\.\.\/)+/, "");

export function Subject({ run, file, nav, go }: Props) {
  if (!nav || nav.runs.length + nav.files.length < 2) return <b class="title">{file ? shortPath(file) : run}</b>;
  const goals = new Map(Object.entries(nav.goals ?? {}));
  // The goal of the open run stands beside the chooser.
  const labelOf = (name: string) => (name !== run && goals.has(name) ? `${name} · ${goals.get(name)}` : name);
  const choose = (value: string) =>
    go(value.startsWith(FILE) ? { page: "Run", file: value.slice(FILE.length) } : { page: "Run", run: value });
  return (
    <select
      class="title"
      aria-label={file ? "File" : "Run"}
      value={file ? FILE + file : run}
      onChange={(event) => choose(event.currentTarget.value)}
    >
      {nav.files.map((name) => (
        <option key={FILE + name} value={FILE + name}>
          {shortPath(name)}
        </option>
      ))}
      {nav.runs.map((name) => (
        <option key={name} value={name}>
          {labelOf(name)}
        </option>
      ))}
    </select>
  );
}
