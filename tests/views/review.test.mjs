// The logic of the diff and the board. test_scripts.py bundles and runs it.

import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { score, typeset } from "../../hexdag_lab/views/static/review/numbers.ts";
import { changedWords, rowsOf, sectionsOf } from "../../hexdag_lab/views/static/review/patch.ts";
import { tokensOf } from "../../hexdag_lab/views/static/review/syntax.ts";
import { EMPTY, entriesOf, received } from "../../hexdag_lab/views/static/study/ledger.ts";
import { sorted } from "../../hexdag_lab/views/static/table/order.ts";

const hunkOf = (...lines) => sectionsOf(lines)[0].hunks[0];

test("code that looks like a header stays code", () => {
  const lines = ["--- v1/x", "+++ p1/x", "@@ -3 +3,2 @@", "--- a/b", "+++ a/b", "+@@ -1 +1 @@"];
  const sections = sectionsOf([...lines, "--- /dev/null", "+++ p1/inputs/y", "@@ -0,0 +1 @@", "+y = 1"]);
  const numbered = ({ sign, text, before, after }) => `${before ?? after}${sign}${text}`;
  deepEqual(
    sections.map(({ name, hunks }) => [name, hunks[0].skipped, hunks[0].lines.map(numbered)]),
    [
      ["x", 2, ["3--- a/b", "3+++ a/b", "4+@@ -1 +1 @@"]],
      ["inputs/y", 0, ["1+y = 1"]],
    ],
  );
});

test("a split view has every line once, and similar lines side by side with their changed words", () => {
  const { lines } = hunkOf("-fit(rate=0.1, depth=3)", "-gone()", "+import os", "+fit(rate=0.05, depth=3)", " end");
  deepEqual(
    rowsOf(lines).map((row) => row.map((line) => line?.text)),
    [
      [undefined, "import os"],
      ["fit(rate=0.1, depth=3)", "fit(rate=0.05, depth=3)"],
      ["gone()", undefined],
      ["end", "end"],
    ],
  );
  const marked = lines.map((line) => changedWords(line).map((span) => line.text.slice(...span)));
  deepEqual(marked, [["0.1"], [], [], ["0.05"], []]);
});

test("a long prompt is paired with its own old form, and has its changed words marked", () => {
  const task = Array.from({ length: 400 }, (_, k) => `word${k}`);
  const comment = `-# P = "${task.slice(0, 250).join(" ")} ${task.slice(250).join("x ")}"`;
  const { lines } = hunkOf(comment, `-P = "${task.join(" ")} briefly"`, `+P = "${task.join(" ")} kindly"`);
  rowsOf(lines);
  const marked = lines.map((line) => changedWords(line).map((span) => line.text.slice(...span)));
  deepEqual(marked, [[], ["briefly"], ["kindly"]]);
});

test("a prompt that is broken into other lines has only its new words marked", () => {
  const old = '-P = "What is it about?\\n\\nTicket: {text}\\nTopic:"';
  const { lines } = hunkOf(old, '+P = "What is it about?', "+Be brief.", "+", "+Ticket: {text}", '+Topic:"');
  rowsOf(lines);
  const marked = lines.map((line) => changedWords(line).map((span) => line.text.slice(...span)));
  deepEqual(marked, [[], [], ["Be brief."], [], [], []]);
});

test("tokens keep their places after markup characters, and a string spans lines", () => {
  const hunk = hunkOf(`+x = "<b>&😀" if y else '''a`, "+b'''  # c");
  const named = hunk.lines.map((line) =>
    tokensOf(line, hunk).map(({ span, kind }) => [kind, line.text.slice(...span)]),
  );
  const of = (k, wanted) => named[k].flatMap(([kind, text]) => (kind === wanted ? text : [])).join("");
  deepEqual([of(0, "string"), of(0, "keyword")], [`"<b>&😀"'''a`, "ifelse"]);
  deepEqual([of(1, "string"), of(1, "comment")], ["b'''", "# c"]);
});

test("an axis has short numbers, and only the sign of a number becomes a minus", () => {
  deepEqual([44237.6, 0.912374, -3.1e-7, 1e19].map(score), ["44,238", "0.91237", "−3.1e-7", "1e+19"]);
  equal(typeset("-1e-12"), "−1e-12");
});

const row = (number, parent, value) => {
  const state = value === null ? "failed" : "succeeded";
  return { id: number ? `e${number}` : "baseline", number, parent, score: value, state };
};
const ROWS = [row(0, "", 9), row(1, "baseline", 5), row(2, "e1", null), row(3, "e1", 7), row(4, "e1", 2)];

test("a ledger takes changes in order, and notices a gap", () => {
  const first = received(EMPTY, { seq: 0, error: "", rows: ROWS.slice(0, 2) });
  deepEqual(received(first, { seq: 1, error: "", rows: ROWS.slice(1) }).rows, ROWS);
  equal(received(first, { seq: 2, error: "", rows: [] }), undefined);
});

test("the way to the best is kept, and experiments without a score sort last either way", () => {
  const entries = entriesOf(ROWS, "e4");
  deepEqual(
    entries.map(({ outcome, change }) => `${outcome} ${change}`),
    ["kept null", "kept -4", "failed null", "dropped 2", "best -3"],
  );
  const order = (descending) => sorted(entries, ({ score }) => score, descending).map(({ number }) => number);
  deepEqual(order(false), [4, 1, 3, 0, 2]);
  deepEqual(order(true), [0, 3, 1, 4, 2]);
});
