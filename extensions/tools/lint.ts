// Runs Prettier, ESLint and tsc on the repository's scripts and stylesheets, except those in exempt.txt.
// No script may be in a circle of imports.
// `--fix` corrects what can be corrected.

import { existsSync, readdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ESLint } from "eslint";
import * as prettier from "prettier";
import ts from "typescript";
import { circleProblems } from "./circles.ts";
import { DECLARATIONS, messageProblems } from "./messages.ts";
import { read, ROOT, STATIC } from "./output.ts";

const FIX = process.argv.includes("--fix");
const CHECKED = /\.([cm]?[jt]s|[jt]sx|css)$/;
const NOT_OURS = /^(\.(?!ci$).*|node_modules|__pycache__)$/; // folders of these names, anywhere
const BUILT = [
  "build",
  "dist",
  `${STATIC}/bundles`,
  "extensions/jupyterlab/build",
  "extensions/jupyterlab/data",
  "extensions/wheel",
];

const full = (file: string) => path.join(ROOT, file);

function sourcesIn(folder: string): string[] {
  return readdirSync(full(folder), { withFileTypes: true }).flatMap((entry) => {
    const file = path.join(folder, entry.name);
    if (!entry.isDirectory()) return CHECKED.test(file) ? [file] : [];
    const environment = existsSync(full(`${file}/pyvenv.cfg`));
    return NOT_OURS.test(entry.name) || BUILT.includes(file) || environment ? [] : sourcesIn(file);
  });
}

async function prettierProblems(files: string[]): Promise<string[]> {
  const options = await prettier.resolveConfig(import.meta.filename);
  const problems = [];
  for (const file of files) {
    const text = read(file).toString();
    try {
      const formatted = await prettier.format(text, { ...options, filepath: file });
      if (formatted === text) continue;
      if (FIX) writeFileSync(full(file), formatted);
      else problems.push(`${file}: not formatted by Prettier; run \`make format\``);
    } catch (error) {
      problems.push(`${file}: ${error}`);
    }
  }
  return problems;
}

async function eslintProblems(files: string[]): Promise<string[]> {
  const eslint = new ESLint({ cwd: ROOT, overrideConfigFile: full("extensions/eslint.config.js"), fix: FIX });
  const results = await eslint.lintFiles(files);
  await ESLint.outputFixes(results);
  return results.flatMap(({ filePath, messages }) =>
    messages.map(
      ({ line, message, ruleId }) => `${path.relative(ROOT, filePath)}:${line}: ${message} (ESLint ${ruleId})`,
    ),
  );
}

/** New files import exempt ones, whose errors the command `tsc` would report too. So this asks it file by file. */
function typeProblems(typed: string[], untyped: string[]): string[] {
  const file = full("extensions/tsconfig.json");
  const { config } = ts.readConfigFile(file, ts.sys.readFile);
  const settings = ts.parseJsonConfigFileContent(config, ts.sys, path.dirname(file), {}, file);
  // Declaration files of our own are checked, too. Those of libraries are never asked for.
  const options = { ...settings.options, skipLibCheck: false };
  const program = ts.createProgram([...typed, ...untyped, ...DECLARATIONS].map(full), options);
  const found = typed.flatMap((each) => ts.getPreEmitDiagnostics(program, program.getSourceFile(full(each))));
  const host = { getCurrentDirectory: () => ROOT, getCanonicalFileName: String, getNewLine: () => " " };
  return [
    ...ts.sortAndDeduplicateDiagnostics([...settings.errors, ...found]).map((each) => ts.formatDiagnostic(each, host)),
    ...messageProblems(program, untyped),
  ];
}

const exempt = read("extensions/exempt.txt")
  .toString()
  .split("\n")
  .filter((line) => line && !line.startsWith("#"));
const sources = sourcesIn("");
const checked = sources.filter((file) => !exempt.includes(file));
const isProduct = (file: string) => !file.endsWith(".css") && !file.startsWith("tests/");
const problems = [
  ...exempt
    .filter((file) => !sources.includes(file))
    .map((file) => `${file} is gone: remove it from extensions/exempt.txt`),
  ...circleProblems(sources),
  ...(await eslintProblems(checked)),
  ...(await prettierProblems(checked)),
  ...typeProblems(
    checked.filter(isProduct),
    sources.filter((file) => exempt.includes(file) && isProduct(file)),
  ),
];
for (const problem of problems) console.error(problem);
console.log(`front end: ${checked.length} files checked, ${exempt.length} exempt, ${problems.length} problems`);
process.exitCode = problems.length ? 1 : 0;
