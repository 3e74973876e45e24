// The rules for all files that tools/lint.ts checks. Patterns start at the repository's root.

import css from "@eslint/css";
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";
import typescript from "typescript-eslint";

const SCRIPTS = "**/*.{js,mjs,cjs,jsx,ts,mts,cts,tsx}";

export default defineConfig(
  {
    files: [SCRIPTS],
    extends: [js.configs.recommended, typescript.configs.strict],
    languageOptions: { globals: globals.browser },
    rules: { eqeqeq: "error", "one-var": ["error", "never"] },
  },
  {
    files: [`tests/${SCRIPTS}`, `extensions/tools/${SCRIPTS}`, "**/*.config.{js,cjs}"],
    languageOptions: { globals: globals.node },
  },
  {
    files: ["**/*.css"],
    language: "css/css",
    plugins: { css },
    extends: ["css/recommended"],
    rules: { "css/no-invalid-properties": ["error", { allowUnknownVariables: true }] }, // hosts define their own
  },
);
