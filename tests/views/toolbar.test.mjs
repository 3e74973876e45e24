// Which notebooks get the judge's buttons. test_scripts.py bundles and runs it.

import { equal } from "node:assert/strict";
import { test } from "node:test";
import { mayBeJudged } from "../../extensions/jupyterlab/src/judged_code.ts";

const NOTEBOOKS = [
  ["", false],
  ["table = pd.read_csv('sales.csv')\ntable.plot()", false],
  ["model.fit(X, y)\nprint(model.score(X_test, y_test))", true],
  ["accuracy = sum(answer == label for answer, label in pairs) / len(pairs)", true],
  ["(tickets['text'].apply(ask) == tickets['queue']).mean()", true],
  ["PROMPT = 'Sort this ticket: {text}'\nhits = sum(ask(text) == label for text, label in rows)", true],
  ["lab = hx.Lab()\nrun = lab.start(hx.Dag.of(fit, score))", false],
  ["model.fit(X, y)\nhx.improve(lab=hx.Lab(pool='inline'))", true],
  ["report = hx.check()", true],
];

for (const [code, applies] of NOTEBOOKS) test(code || "an empty notebook", () => equal(mayBeJudged(code), applies));
