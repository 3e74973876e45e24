"""The score of a file that calls a model is found, however it loops and counts, and each mark gets its own row."""

from __future__ import annotations

import pytest

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.plain_files.prompts.figures import group_rows
from hexdag_lab.plain_files.prompts.scored_pass import ScoreName
from tests.prompts.tickets import answer_for, read, tickets

HEAD = """\
import asyncio, json, statistics, time
import numpy as np, pandas as pd
from concurrent.futures import ThreadPoolExecutor, as_completed
rows = load_rows()
def classify(text):
    return ask(f"Sort this: {text}").strip().lower()
"""
HABITS = {
    "a counter": """
correct = 0
for row in rows:
    if classify(row["text"]) == row["label"]:
        correct += 1
print(f"Accuracy: {correct / len(rows):.1%}")
""",
    "a fraction": """
correct = total = 0
for number, row in enumerate(rows):
    total += 1
    correct += int(classify(row["text"]) == row["label"])
    print(f"{number + 1}/{len(rows)}")
print(f"{correct}/{total} right")
""",
    "two lists": """
texts = [row["text"] for row in rows]
labels = [row["label"] for row in rows]
predictions = [classify(text) for text in texts]
print(sum(p == y for p, y in zip(predictions, labels)) / len(labels))
""",
    "indexes": """
texts, labels = [row["text"] for row in rows], [row["label"] for row in rows]
marks = []
i = 0
while i < len(texts):
    marks.append(1 if ask("Sort this: " + texts[i]) == labels[i] else 0)
    i += 1
print(round(np.mean(marks), 2))
""",
    "apply": """
df = pd.DataFrame(rows).sample(frac=1, random_state=0)
df["pred"] = df.text.apply(classify)
print(df.label.value_counts(normalize=True))
print("accuracy", (df.pred == df.label).mean())
""",
    "iterrows, and a table of results": """
results = []
for _, row in pd.DataFrame(rows).iterrows():
    start = time.time()
    pred = classify(row.text)
    results.append({"pred": pred, "ok": pred == row.label, "seconds": time.time() - start, "size": len(pred)})
table = pd.DataFrame(results)
print(table["size"].mean(), table.seconds.mean(), table.ok.mean())
""",
    "the length of a filter": """
df = pd.DataFrame(rows)
df["pred"] = [classify(text) for text in df["text"]]
print(len(df[df["pred"] == df["label"]]) / len(df))
""",
    "threads in order": """
with ThreadPoolExecutor(4) as pool:
    predictions = list(pool.map(classify, [row["text"] for row in rows]))
print(statistics.fmean([p == row["label"] for p, row in zip(predictions, rows)]))
""",
    "threads as they end": """
def is_right(row):
    return classify(row["text"]) == row["label"]
correct = 0
with ThreadPoolExecutor(4) as pool:
    for future in as_completed([pool.submit(is_right, row) for row in rows]):
        correct += future.result()
print(correct / len(rows))
""",
    "asyncio": """
async def one(row):
    return await ask_async("Sort this: " + row["text"]), row["label"]
async def main():
    pairs = await asyncio.gather(*[one(row) for row in rows])
    print(sum(1 for pred, label in pairs if pred == label) / len(pairs))
asyncio.run(main())
""",
    "asyncio as they end": """
async def one(row):
    return await ask_async("Sort this: " + row["text"]), row["label"]
async def main():
    right = 0
    for task in asyncio.as_completed([one(row) for row in rows]):
        pred, label = await task
        right += pred == label
    print(right / len(rows))
asyncio.run(main())
""",
    "tuples in a class": """
class Evaluation:
    def __init__(self, cases):
        self.cases = cases
        self.stats = {"passed": 0, "failed": 0}
    def run(self):
        for text, expected in self.cases:
            self.stats["passed" if classify(text) == expected else "failed"] += 1
        return self.stats["passed"] / len(self.cases)
print(Evaluation([(row["text"], row["label"]) for row in rows]).run())
""",
    "dataclasses": """
from dataclasses import dataclass
@dataclass
class Case:
    question: str
    gold: str
cases = [Case(row["text"], row["label"]) for row in rows]
grades = ["correct" if case.gold in classify(case.question) else "wrong" for case in cases]
print(grades.count("correct") / len(grades))
""",
    "a dict of labels, and answers in JSON": """
gold = {row["text"]: row["label"] for row in rows}
hits = [json.loads(ask(f"Answer in JSON: {text}"))["label"] == label for text, label in gold.items()]
print(sum(hits) / len(hits))
""",
    "prompts in the table": """
df = pd.DataFrame(rows)
df["prompt"] = "Sort this: " + df.text
df["pred"] = df.prompt.map(ask)
print(np.mean(df.pred == df.label))
""",
    "a chain": """
correct = 0
for row in rows:
    answer = classify(row["text"])
    ask(f"Rate this: {answer}")
    correct += answer == row["label"]
print(correct / len(rows))
""",
    "a judge": """
def judge(answer, label):
    return ask(f"Judge: expected <{label}>, given <{answer}>") == "yes"
answers = [classify(row["text"]) for row in rows]
print(np.mean([judge(answer, row["label"]) for answer, row in zip(answers, rows)]))
""",
    "batches": """
correct = 0
for start in range(0, len(rows), 5):
    batch = rows[start : start + 5]
    lines = ask("Each line is a ticket:\\n" + "\\n".join(row["text"] for row in batch)).splitlines()
    for row, line in zip(batch, lines):
        correct += line == row["label"]
print(correct / len(rows))
""",
    "a line of ours": """
import hexdag_lab as hx
for row in rows:
    hx.score(classify(row["text"]) == row["label"], row=row["text"])
""",
    "two columns of ours": """
import hexdag_lab as hx
hx.score([classify(row["text"]) == row["label"] for row in rows], row=[row["text"] for row in rows], best="max")
""",
}
EXPECTED = {text: (label, float(answer_for(number, "") == label)) for number, (text, label) in enumerate(tickets())}


@pytest.mark.parametrize("habit", HABITS)
def test_each_row_gets_its_label_and_its_mark(habit):
    scored = read(HEAD + HABITS[habit])

    assert (scored.value, scored.best) == (pytest.approx(0.6), "max")
    assert {row.input: (row.label, row.mark) for row in scored.rows} == EXPECTED
    assert scored.is_probed
    assert [finding.check for finding in scored.findings if finding.is_problem] == []


def test_a_score_in_percent_stays_in_percent():
    scored = read(HEAD + HABITS["two lists"].replace("print(sum", "print(100 * sum"))

    assert (scored.value, scored.scale) == (pytest.approx(60), 100)


def test_a_rate_of_errors_is_better_if_lower():
    scored = read(HEAD + HABITS["two lists"].replace("p == y", "not p == y"))

    assert (scored.value, scored.best, scored.name.metric) == (pytest.approx(0.4), "min", "error_rate")


def test_a_prompt_that_gets_no_row_right_has_its_score():
    scored = read(HEAD + HABITS["a counter"], script=lambda prompt: f"topic {len(prompt) % 2}")

    assert (scored.value, len(scored.rows), scored.label_name) == (0, 30, "label")


def test_a_mean_that_is_not_printed_is_no_score():
    with pytest.raises(Refused, match=r"hx\.score\(mark, row=text\)"):
        read(HEAD + HABITS["a counter"].replace("correct / len(rows)", "correct / (len(rows) - 5)"))


def test_rows_that_share_a_call_count_as_one():
    scored = read(HEAD + HABITS["batches"])

    assert len(set(group_rows([scored.rows]))) == 6


def test_the_calls_of_a_chain_and_of_a_judge_belong_to_their_row():
    chain = read(HEAD + HABITS["a chain"])
    judged = read(HEAD + HABITS["a judge"])

    assert {len(row.calls) for row in (*chain.rows, *judged.rows)} == {2}
    assert (len(chain.judge_calls), len(judged.judge_calls)) == (0, 30)
    assert [row.answer for row in judged.rows] == [answer_for(number, "") for number in range(30)]


RIVALS = {
    "one after the other": """
for name, prompt in {"careful": "Sort carefully: ", "plain": "Sort: "}.items():
    marks = [ask(prompt + row["text"]) == row["label"] for row in rows]
    print(name, sum(marks) / len(marks))
""",
    "all asked, then all scored": """
prompts = {"careful": "Sort carefully: ", "plain": "Sort: "}
answers = {name: [ask(prompt + row["text"]) for row in rows] for name, prompt in prompts.items()}
for name in prompts:
    print(name, np.mean([answer == row["label"] for answer, row in zip(answers[name], rows)]))
""",
    "row by row": """
prompts = {"careful": "Sort carefully: ", "plain": "Sort: "}
correct = dict.fromkeys(prompts, 0)
for row in rows:
    for name, prompt in prompts.items():
        correct[name] += ask(prompt + row["text"]) == row["label"]
print({name: count / len(rows) for name, count in correct.items()})
""",
}


@pytest.mark.parametrize("habit", RIVALS)
def test_of_several_prompts_the_best_is_the_default_and_another_can_be_chosen(habit):
    best = read(HEAD + RIVALS[habit])
    plain = read(HEAD + RIVALS[habit], wanted=ScoreName("accuracy", None, "plain"))

    assert (best.value, best.name.rival, len(best.own_calls())) == (pytest.approx(0.9), "careful", 30)
    assert (plain.value, len(plain.own_calls())) == (pytest.approx(0.6), 30)
    assert any(plain.name.option in finding.text for finding in best.findings)


def test_a_score_that_the_file_lacks_is_refused_with_the_choices():
    with pytest.raises(Refused, match="accuracy:careful"):
        read(HEAD + RIVALS["one after the other"], wanted=ScoreName("f1_score"))
