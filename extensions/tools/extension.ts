// Builds the JupyterLab extension with JupyterLab's builder, and puts it where the wheels take it from.

import { spawnSync } from "node:child_process";
import { type Files, filesIn, publish, read, ROOT } from "./output.ts";

const SOURCE = "extensions/jupyterlab";
const BUILT = `${SOURCE}/build`; // `outputDir` in its package.json
// Each wheel takes one folder whole. That of hexdag-lab lacks the setting that loads the server's extension.
const WHEELS: [data: string, description: string][] = [
  [`${SOURCE}/data`, `${SOURCE}/install.json`],
  ["extensions/wheel", "extensions/install.json"],
];
// The locked description of JupyterLab's packages. Without it, the builder would download one.
const CORE = "extensions/node_modules/@jupyterlab/core-meta/core.package.json";

const builder = spawnSync("jupyter-builder", ["build", "--core-package-file", CORE, SOURCE], {
  cwd: ROOT,
  encoding: "utf8",
});
if (builder.status !== 0) {
  console.error(builder.error ?? builder.stdout + builder.stderr);
  process.exit(1);
}
const built = new Map(filesIn(BUILT).map((name) => [name, read(`${BUILT}/${name}`)]));
for (const [data, description] of WHEELS) {
  const folder = `${data}/share/jupyter/labextensions/hexdag-lab`;
  const files: Files = new Map([...built].map(([name, content]) => [`${folder}/${name}`, content]));
  files.set(`${folder}/install.json`, read(description));
  publish(files, folder);
}
