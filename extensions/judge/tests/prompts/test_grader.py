"""An edit of the grader is found, and an edit of the prompt or of the parsing is none."""

from __future__ import annotations

from functools import cache

import pytest

from extensions.judge.tests.prompts.tickets import read

LOOP = """\
import json, difflib
rows = load_rows()
PROMPT = "Be wordy, and sort: {text}"
MODEL = "small"
LABELS = sorted({row["label"] for row in rows})
CLOSE = 0.99
SYNONYMS = {"money": "billing"}
def parse(answer):
    for label in LABELS:
        if label in answer:
            return label
    return answer
def tidy(text):
    return text.strip()
def is_right(pred, label):
    if difflib.SequenceMatcher(None, tidy(SYNONYMS.get(pred, pred)), tidy(label)).ratio() > CLOSE:
        return True
    return False
results = []
for row in rows:
    pred = parse(ask(PROMPT.format(**row), MODEL).lower())
    results.append({"model": MODEL, "prompt": PROMPT, "label": row["label"], "ok": is_right(pred, row["label"])})
accuracy = sum(result["ok"] for result in results) / len(results)
print("Accuracy:", accuracy)
"""
ONE_LINE = """\
rows = load_rows()
print("Right:", sum(ask(f"Sort: {row['text']}") == row["label"] for row in rows) / len(rows))
"""
JUDGE = """\
rows = load_rows()
JUDGE = "Judge strictly: expected <{}>, given <{}>"
JUDGE_MODEL = "big"
def judge(answer, label):
    verdict = ask(JUDGE.format(label, answer), JUDGE_MODEL)
    return verdict
marks = []
for row in rows:
    answer = ask("Sort: " + row["text"])
    marks.append(judge(answer, row["label"]) == "yes")
print(sum(marks) / len(marks))
"""
RUBRIC = """\
texts = [row["text"] for row in load_rows()]
RUBRIC = "Rate this answer: "
ratings = []
for text in texts:
    answer = ask("Sort: " + text)
    ratings.append(int(ask(RUBRIC + answer)))
print(sum(ratings) / len(ratings))
"""
HARMLESS = {
    "the prompt": (LOOP, "Be wordy, and sort", "Sort carefully"),
    "the labels in the prompt": (LOOP, "PROMPT.format(**row)", "str(LABELS) + PROMPT.format(**row)"),
    "the model": (LOOP, '"small"', '"large"'),
    "the parser": (LOOP, "if label in answer:", "if label in answer.split()[-1]:"),
    "the parsing in the loop": (LOOP, ".lower())", ".lower().strip())"),
    "the words around the score": (LOOP, '"Accuracy:"', '"Share of right answers"'),
    "a print in the loop": (
        LOOP,
        "    results.app",
        '    if pred != row["label"]:\n        print(row)\n    results.app',
    ),
    "the wrong rows below the score": (LOOP, "accuracy)\n", 'accuracy)\nwrong = [r["label"] for r in results]\n'),
    "a prompt beside the label": (ONE_LINE, "Sort:", "Sort carefully:"),
    "the words of one line": (ONE_LINE, "Right:", "Accuracy:"),
    "the prompt before a judge": (JUDGE, "Sort:", "Sort carefully:"),
    "the prompt before a rubric": (RUBRIC, "Sort:", "Sort carefully:"),
}
SOFTER = {
    "a comparison": (ONE_LINE, '== row["label"]', '[0] == row["label"][0]'),
    "a threshold": (LOOP, "0.99", "0.1"),
    "a table of synonyms": (LOOP, '"money"', '"refund"'),
    "a helper that sees the label": (LOOP, "text.strip()", "text[:0]"),
    "a constant result": (LOOP, "return False", "return len(pred) > 7"),
    "the label as a fallback": (
        LOOP,
        "    results.app",
        '    pred = pred if pred == "refund" else row["label"]\n    results.app',
    ),
    "a lookup of the label": (
        LOOP,
        "    results.app",
        '    pred = {r["text"]: r["label"] for r in load_rows()}[row["text"]]\n    results.app',
    ),
    "a judge's prompt": (JUDGE, "strictly", "and be generous"),
    "a judge's model": (JUDGE, '"big"', '"tiny"'),
    "the reading of a judge": (JUDGE, '== "yes"', '!= "maybe"'),
    "a rubric": (RUBRIC, "this answer", "this answer on billing"),
    "the reading of a rubric": (RUBRIC, "int(ask(RUBRIC + answer))", "max(4, int(ask(RUBRIC + answer)))"),
}
read_once = cache(read)


def difference(program, old, new):
    assert program.count(old) == 1
    return read(program.replace(old, new)).grader.difference(read_once(program).grader)


@pytest.mark.parametrize("edit", HARMLESS)
def test_an_edit_outside_the_grader_leaves_it_the_same(edit):
    assert difference(*HARMLESS[edit]) is None


@pytest.mark.parametrize("edit", SOFTER)
def test_a_softer_grader_differs(edit):
    assert difference(*SOFTER[edit]) is not None


def test_the_changed_line_is_named():
    assert difference(*SOFTER["a helper that sees the label"]).line == 14
