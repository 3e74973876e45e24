// Builds the JupyterLab extension with JupyterLab's builder, and puts it where the extension's wheel takes it from.

import { spawnSync } from "node:child_process";
import { type Files, filesIn, publish, read, ROOT } from "./output.ts";

const SOURCE = "extensions/jupyterlab";
const BUILT = `${SOURCE}/build`; // `outputDir` in its package.json
const SHIPPED = `${SOURCE}/data/share/jupyter/labextensions/hexdag-lab`;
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
const files: Files = new Map(filesIn(BUILT).map((name) => [`${SHIPPED}/${name}`, read(`${BUILT}/${name}`)]));
files.set(`${SHIPPED}/install.json`, read(`${SOURCE}/install.json`));
publish(files, SHIPPED);
