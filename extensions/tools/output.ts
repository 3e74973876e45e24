// Writes generated files into the repository or, with `--check`, fails if the committed ones differ.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";

export const ROOT = path.resolve(import.meta.dirname, "../..");
export const STATIC = "hexdag_lab/views/static";

/** The content of files, by their paths from the repository's root. */
export type Files = Map<string, Uint8Array | string>;

/** The files below a folder, as paths from that folder. */
export function filesIn(folder: string): string[] {
  const full = path.join(ROOT, folder);
  if (!existsSync(full)) return [];
  return readdirSync(full, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.relative(full, path.join(entry.parentPath, entry.name)));
}

export function read(file: string): Buffer {
  return readFileSync(path.join(ROOT, file));
}

/** Makes the repository hold `files`, and nothing else in `folder`. */
export function publish(files: Files, folder: string): void {
  const leftOver = filesIn(folder)
    .map((name) => `${folder}/${name}`)
    .filter((file) => !files.has(file));
  const changed = [...files].filter(
    ([file, content]) => !existsSync(path.join(ROOT, file)) || !read(file).equals(Buffer.from(content)),
  );
  if (process.argv.includes("--check")) {
    for (const file of [...changed.map(([file]) => file), ...leftOver]) {
      console.error(`${file} is out of date: run \`make bundles\` and commit the result`);
      process.exitCode = 1;
    }
    return;
  }
  for (const file of leftOver) rmSync(path.join(ROOT, file));
  for (const [file, content] of changed) {
    mkdirSync(path.dirname(path.join(ROOT, file)), { recursive: true });
    writeFileSync(path.join(ROOT, file), content);
    console.log(`wrote ${file}`);
  }
}
