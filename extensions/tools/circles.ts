// Finds circles among the imports of scripts. Imports of types count too, also those in JSDoc comments.

import path from "node:path";
import { read } from "./output.ts";

const RELATIVE_IMPORT = /\b(?:from|import)\s*\(?["'](\.{1,2}\/[^"']+)["']/g;

/** JSDoc names a declaration file without its extension. */
function importsOf(file: string, known: Set<string>): string[] {
  const names = [...read(file).toString().matchAll(RELATIVE_IMPORT)].map(([, name = ""]) => name);
  const targets = names.map((name) => path.join(path.dirname(file), name));
  return [...new Set(targets.flatMap((target) => [target, `${target}.d.ts`]))].filter((target) => known.has(target));
}

/** Returns a problem for each import that closes a circle. */
export function circleProblems(files: string[]): string[] {
  const known = new Set(files);
  const done = new Set<string>();
  const problems: string[] = [];

  function visit(file: string, trail: string[]) {
    if (trail.includes(file)) {
      const circle = [...trail.slice(trail.indexOf(file)), file].join(" → ");
      problems.push(`a circle of imports: ${circle}; move what they share into a file of its own`);
    } else if (!done.has(file)) {
      for (const target of importsOf(file, known)) visit(target, [...trail, file]);
      done.add(file);
    }
  }

  for (const file of files) visit(file, []);
  return problems;
}
