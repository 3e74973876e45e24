"""The score of a file that calls a model is found, however it loops and counts, and each mark gets its own row."""

from __future__ import annotations

from collections import Counter
from textwrap import indent

import pytest
from sklearn.metrics import f1_score

from extensions.judge.tests.prompts.tickets import answer_for, model, read, tickets
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.judge.plain_files.prompts.figures import group_rows
from hexdag_lab.judge.plain_files.prompts.scored_pass import ScoreName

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
    "async for": """
async def answers():
    for row in rows:
        yield row, await ask_async("Sort this: " + row["text"])
async def main():
    right = 0
    async for row, pred in answers():
        if pred == row["label"]:
            right += 1
    print(right / len(rows))
asyncio.run(main())
""",
    "a pool of threads from multiprocessing": """
from multiprocessing.pool import ThreadPool
with ThreadPool(3) as pool:
    predictions = pool.map(classify, [row["text"] for row in rows])
print(np.mean([p == row["label"] for p, row in zip(predictions, rows)]))
""",
    "a list that lacks some wrong rows": """
results = []
for row in rows:
    pred = classify(row["text"])
    if not row["text"].endswith("7"):
        results.append({"pred": pred, "gold": row["label"]})
print(sum(result["pred"] == result["gold"] for result in results) / len(rows))
""",
    "options, and labels in lists": """
options = [[f"{letter}{number} is what the customer may need" for letter in "abc"] for number in range(len(rows))]
rows = [{"text": row["text"], "options": some, "answer": [row["label"]]} for row, some in zip(rows, options)]
correct = 0
for row in rows:
    correct += [ask(" ".join(option for option in row["options"]) + " Sort: " + row["text"])] == row["answer"]
print(correct / len(rows))
""",
    "results that a function hands on": """
def evaluate(number):
    row = rows[number]
    return {"text": row["text"], "ok": classify(row["text"]) == row["label"]}
def accuracy_of(results):
    valid = [result for result in results if "error" not in result]
    return sum(1 for result in valid if result["ok"]) / len(valid)
print(accuracy_of([evaluate(number) for number in range(len(rows))]))
""",
    "retrieved documents": """
notes = [f"Note {number} of the manual" for number in range(40)]
correct = 0
for number, row in enumerate(rows):
    found = [notes[(number + step) % 40] for step in (0, 3, 11)]
    correct += ask(f"{found} Sort: {row['text']}") == row["label"]
print(correct / len(rows))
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


COUNTS = """
tp = fp = fn = tn = 0
for row in rows:
    pred = classify(row["text"]) == "billing"
    if pred and row["label"]:
        tp += 1
    elif pred:
        fp += 1
    elif row["label"]:
        fn += 1
    else:
        tn += 1
precision = tp / (tp + fp)
recall = tp / (tp + fn)
f1 = 2 * precision * recall / (precision + recall)
print(f"P {precision:.3f} R {recall:.3f} F1 {f1:.3f}")
"""
TWO_CLASSES = 'rows = [{"text": row["text"], "label": row["label"] == "billing"} for row in rows[:29]]\n'
OWN_METRIC = """
def macro_f1(labels, predictions):
    scores = []
    for name in set(labels):
        hits = sum(label == name == prediction for label, prediction in zip(labels, predictions))
        scores.append(2 * hits / (labels.count(name) + predictions.count(name)))
    return sum(scores) / len(scores)
rows = rows[:26]
print(round(macro_f1([row["label"] for row in rows], [classify(row["text"]) for row in rows]), 4))
"""
POINTS = """
earned = possible = 0
for number, row in enumerate(rows):
    points = 1 + number % 2
    possible += points
    earned += points * (classify(row["text"]) == row["label"])
print(f"{earned}/{possible}")
"""


def answers_and_labels(count):
    return [label for _, label in tickets(count)], [answer_for(number, "") for number in range(count)]


def test_f1_from_counters_is_a_metric_of_all_rows():
    labels, answers = ([value == "billing" for value in column] for column in answers_and_labels(29))

    scored = read(HEAD + TWO_CLASSES + COUNTS)

    assert (scored.name.metric, scored.value) == ("f1_score", pytest.approx(f1_score(labels, answers)))
    assert [(row.label, row.prediction) for row in scored.rows] == list(zip(labels, answers, strict=True))
    assert scored.scorer.load()(labels, answers) == pytest.approx(scored.value)
    assert [finding.check for finding in scored.findings if finding.is_problem] == []


def test_accuracy_from_counters_is_found():
    pairs = zip(*answers_and_labels(29), strict=True)
    hits = [(label == "billing") == (answer == "billing") for label, answer in pairs]
    program = HEAD + TWO_CLASSES + COUNTS + 'print("Accuracy", (tp + tn) / len(rows))'

    scored = read(program, wanted=ScoreName("accuracy"))

    assert (scored.name.metric, scored.value) == ("accuracy_score", pytest.approx(sum(hits) / 29))
    assert [row.mark for row in scored.rows] == hits


def test_a_metric_function_of_the_user_is_found_and_is_the_grader():
    scored = read(HEAD + OWN_METRIC)
    softer = read(HEAD + OWN_METRIC.replace("label == name == prediction", "name == prediction == label"))

    assert scored.value == pytest.approx(f1_score(*answers_and_labels(26), average="macro"))
    assert softer.grader.difference(scored.grader) is not None


def test_a_share_of_points_is_found_and_other_points_are_another_grader():
    scored = read(HEAD + POINTS)
    other = read(HEAD + POINTS.replace("number % 2", "number % 3"))

    assert (scored.value, len(scored.scored_rows)) == (pytest.approx(27 / 45), 30)
    assert other.grader.difference(scored.grader) is not None


def test_a_round_number_from_above_the_loop_is_no_mean():
    program = 'threshold = 0.6\nprint("threshold", threshold)\n' + HABITS["a counter"].rpartition("print")[0]

    with pytest.raises(Refused, match="prints no metric"):
        read(HEAD + program)


def test_a_constant_in_a_branch_is_no_score_although_a_mark_equals_its_mean():
    program = """
STEP = 2
marks = []
for row in rows[4:8]:
    marks.append(round(float(classify(row["text"]) == row["label"]), 1))
    if row["label"] == "shipping":
        time.sleep(0 * STEP)
for mark in marks:
    print(mark)
"""

    with pytest.raises(Refused, match="prints no metric"):
        read(HEAD + program)


def test_a_list_of_common_words_is_not_taken_for_the_inputs():
    program = """
COMMON = ["now", "soon", "please", "thanks"]
rows = [row | {"text": f"{COMMON[n % 4]} {COMMON[n % 3]} {row['text']}"} for n, row in enumerate(load_rows())]
correct = 0
for row in rows:
    correct += ask("Sort: " + row["text"]) == row["label"]
print(correct / len(rows))
"""

    scored = read(program)

    assert len({row.input for row in scored.rows}) == 30
    assert scored.is_probed


def test_the_labels_of_a_table_for_each_subject_are_found(tmp_path):
    for subject in (0, 1):
        (tmp_path / f"{subject}.csv").write_text("\n".join(map(",".join, tickets()[subject::2])))
    program = f"""
import pandas as pd
marks = []
for subject in (0, 1):
    table = pd.read_csv({str(tmp_path)!r} + f"/{{subject}}.csv", header=None)
    marks += [ask("Sort: " + table.iloc[number, 0]) == table.iloc[number, 1] for number in range(15)]
print(sum(marks) / len(marks))
"""

    scored = read(program)

    assert {row.input: (row.label, row.mark) for row in scored.rows} == EXPECTED
    assert scored.is_probed


def test_of_repeated_passes_the_first_counts_and_not_the_luckiest():
    asked = Counter()

    def script(prompt):
        asked[prompt] += 1
        return model(prompt if asked[prompt] == 1 else f"carefully {prompt}")

    scored = read(HEAD + "for _ in range(2):" + indent(HABITS["a counter"], "    "), script=script)

    assert scored.value == pytest.approx(0.6)


def test_two_tables_that_share_a_function_keep_their_inputs():
    second = 'rows = [{"text": "Cancel order " + str(n), "label": row["label"]} for n, row in enumerate(rows)]'
    head = HEAD.replace('    return ask(f"Sort this: {text}")', '    prompt = f"Sort: {text}"\n    return ask(prompt)')

    scored = read(head + HABITS["a counter"] + second + HABITS["a counter"])

    assert {row.input for row in scored.rows} == EXPECTED.keys()


NUMBERS = """
rows = [{"order": number, "label": row["label"]} for number, row in enumerate(rows)]
correct = 0
for row in rows:
    is_right = ask(f"Sort order {row['order']}") == row["label"]
    correct += is_right
print(correct / len(rows))
"""


def test_rows_of_numbers_are_told_to_get_a_text_and_then_have_their_labels():
    in_function = NUMBERS.replace("ask(", "classify(")
    with_text = NUMBERS.replace('"order": number', '"order": f"order {number}"').replace("Sort order", "Sort")

    findings = read(HEAD + in_function).findings

    assert [finding.check for finding in findings if finding.state == "not_run"] == ["label_leak"]
    assert read(HEAD + with_text).is_probed


def test_rows_of_numbers_may_be_named_by_a_text_that_no_request_has():
    declared = NUMBERS.replace("+= is_right", "+= hx.score(is_right, row=f\"#{row['order']}x\")")

    scored = read(HEAD + "import hexdag_lab as hx" + declared)

    with pytest.raises(Refused, match=r"hx\.score\(mark, row=text\)"):
        read(HEAD + NUMBERS)
    assert [(row.input, row.calls) for row in scored.rows] == [(f"#{number}x", (number,)) for number in range(30)]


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


def test_a_judge_that_never_sees_the_input_shares_its_function_with_the_model():
    program = """
def send(prompt):
    return ask(prompt)
marks = []
for number, row in enumerate(rows):
    answer = send("Sort this: " + row["text"])
    marks.append(send(f"Judge case {number}: expected <{row['label']}>, given <{answer}>") == "yes")
print(sum(marks) / len(marks))
"""
    scored = read(HEAD + program)

    assert {row.input: (row.label, row.mark) for row in scored.rows} == EXPECTED
    assert (len(scored.own_calls()), len(scored.judge_calls)) == (60, 30)
