// Builds what the Python package ships: the bundles, the licences of the packages in them, and the message types.

import { execFileSync } from "node:child_process";
import path from "node:path";
import { build, type Format, type Plugin, transform } from "esbuild";
import { compile } from "json-schema-to-typescript";
import { type Files, filesIn, publish, read, ROOT, STATIC } from "./output.ts";

const BUNDLES = `${STATIC}/bundles`;
const PACKAGE = /^.*node_modules\/(@[^/]+\/)?[^/]+/;
const ENTRIES: { name: string; source: string; format: Format }[] = [
  { name: "workbench", source: "widgets/hosts.js", format: "esm" },
  { name: "first", source: "workbench/first.js", format: "iife" },
  { name: "draft", source: "pages/draft_widget.js", format: "esm" },
  { name: "report", source: "report/report.js", format: "iife" },
];

/** Imports a style sheet as one line of text. Each bundle needs its own copy, because it must work as a single file. */
const cssAsText: Plugin = {
  name: "css-as-text",
  setup(bundler) {
    bundler.onLoad({ filter: /\.css$/ }, async (file) => {
      const source = read(path.relative(ROOT, file.path)).toString();
      const { code } = await transform(source, { loader: "css", minifyWhitespace: true, charset: "utf8" });
      return { contents: code.trimEnd(), loader: "text" };
    });
  },
};

/** Returns a bundle's code, and the folders of the packages in it. */
async function bundle(source: string, format: Format): Promise<{ code: string; packages: string[] }> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: [`${STATIC}/${source}`],
    nodePaths: [path.join(ROOT, "extensions/node_modules")],
    preserveSymlinks: true, // the path of a CommonJS module is part of the bundle
    tsconfigRaw: { compilerOptions: { strict: true } }, // not a tsconfig.json that happens to be above the clone
    jsx: "automatic",
    jsxImportSource: "preact",
    plugins: [cssAsText],
    bundle: true,
    format,
    target: "es2022",
    // Names are kept, so that stack traces can be read.
    minifyWhitespace: true,
    minifySyntax: true,
    metafile: true,
    write: false,
  });
  const packages = Object.keys(metafile.inputs).flatMap((file) => file.match(PACKAGE)?.[0] ?? []);
  const text = outputFiles.map((file) => file.text).join("");
  // Inside a page, "<!--" can hide the end of its script element. Strings and patterns read this escape as "<".
  const code = text.replaceAll("<!--", "\\x3C!--");
  return { code, packages: [...new Set(packages)].sort() };
}

function credit(folder: string): string {
  const { name, version, license } = JSON.parse(read(`${folder}/package.json`).toString());
  return `${name} ${version} (${license})`;
}

function licence(folder: string): string {
  const file = filesIn(folder).find((name) => /^licen[cs]e/i.test(name));
  if (!file) throw new Error(`${folder} has no licence file, so it cannot be shipped`);
  return `${credit(folder)}\n\n${read(`${folder}/${file}`).toString().trimEnd()}\n`;
}

function messageTypes(): Promise<string> {
  const schema = execFileSync("python", ["-m", "extensions.tools.message_schema"], { cwd: ROOT, encoding: "utf8" });
  return compile(JSON.parse(schema), "Message", {
    bannerComment: "// Generated from views/model/messages.py by `make bundles`. Do not edit.",
    additionalProperties: false,
    style: { bracketSpacing: true, trailingComma: "all" },
  });
}

const files: Files = new Map([[`${STATIC}/messages.d.ts`, await messageTypes()]]);
const shipped = new Set<string>();
for (const { name, source, format } of ENTRIES) {
  const { code, packages } = await bundle(source, format);
  const contains = packages.length ? ` Contains ${packages.map(credit).join(", ")}.` : "";
  files.set(`${BUNDLES}/${name}.js`, `/*! Built from ${source} by \`make bundles\`.${contains} */\n${code}`);
  for (const folder of packages) shipped.add(folder);
}
files.set(
  `${BUNDLES}/third-party-licenses.txt`,
  [...shipped]
    .sort()
    .map(licence)
    .join(`\n${"-".repeat(80)}\n\n`),
);
publish(files, BUNDLES);
