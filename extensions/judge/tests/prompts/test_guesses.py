"""A guess at the rows or the labels of a file accuses nobody, and `hx.score` settles it."""

from __future__ import annotations

import json
import re
from dataclasses import replace

import pytest

from extensions.judge.tests.prompts.tickets import LABELS, answer_for, model, read, tickets
from hexdag_lab.core.evidence.cost_text import cost_line
from hexdag_lab.core.runs.model_calls import DEFAULT_MODELS
from hexdag_lab.judge.plain_files.judging.comparison.prompt_edit import _other_evaluation, judge_passes
from hexdag_lab.judge.plain_files.prompts.calls import cost_of
from hexdag_lab.judge.plain_files.prompts.figures import describe_changes, main_score_of, pair_rows

ROWS = "rows = load_rows()\n"
LOOP = """
def send(prompt, system=""):
    return ask(system + prompt)
marks = []
for row in rows:
    answer = send("Sort: " + row["text"])
    marks.append(answer == row["label"])
print(sum(marks) / len(marks))
"""
NAMED = 'import hexdag_lab as hx\nhx.score(marks, row=(row["text"] for row in rows))\n'


def problems(scored):
    return {finding.check: finding.state for finding in scored.findings if finding.is_problem}


def read_edit(program, new="Sort carefully:", **options):
    before = read(program, **options)
    after = read(program.replace("Sort:", new), **options)
    return before, after, pair_rows(before, after)


# -- rows


@pytest.mark.parametrize("text", ["???", ":", "👍", ""])
@pytest.mark.parametrize("loop", ["for row in rows:", "for number in range(30):\n    row = rows[number]"])
def test_a_row_without_letters_is_a_row(text, loop):
    rows = [{"text": text if number == 3 else own, "label": label} for number, (own, label) in enumerate(tickets())]
    program = f"rows = {rows}" + LOOP.replace("for row in rows:", loop)

    scored = read(program, script=lambda prompt: model(prompt) if "order" in prompt else "billing")

    assert (scored.value, scored.rows[3].input, problems(scored)) == (0.6, text, {})
    assert [row.calls for row in scored.rows] == [(number,) for number in range(30)]


def writer(prompt):
    if prompt.startswith("Write"):
        text, label = tickets()[int(prompt.split()[-1])]
        return json.dumps({"text": text, "label": label})
    if prompt.startswith("Invent"):
        return json.dumps([{"text": text, "label": label} for text, label in tickets()])
    return model(prompt)


PICKED = """
table = [{"text": text, "label": "other"} for text in [*UNUSED, *map("Note {}".format, range(200))]] + load_rows()
rows = [row for row in table if row["label"] != "other"]
"""
FROM_WORDS = """
kinds = [("invoice", "billing"), ("parcel", "shipping"), ("money", "refund")]
rows = [{"text": f"My {kinds[n % 3][0]} for order {n}", "label": kinds[n % 3][1]} for n in range(30)]
"""
WRITTEN = LOOP.replace("marks = []", 'import json\nrows = json.loads(send("Invent rows"))\nmarks = []')
SOURCES = {
    "a larger table": PICKED.replace("UNUSED", '["help", "sort", "help me with", "?", "order"]') + LOOP,
    "one with the part of a row": PICKED.replace("UNUSED", '["with order 7"]') + LOOP,
    "three words": FROM_WORDS + LOOP,
    "the model": WRITTEN,
    "a call for each": WRITTEN.replace(
        'json.loads(send("Invent rows"))', '[json.loads(send(f"Write {n}")) for n in range(30)]'
    ),
}


@pytest.mark.parametrize("source", SOURCES)
def test_a_better_prompt_is_better_wherever_the_rows_come_from(source):
    before, after, paired = read_edit(SOURCES[source], script=writer)

    assert (len({row.input for row in after.rows}), after.is_probed, problems(after)) == (30, True, {})
    assert judge_passes(before, after, paired).verdict == "better"


def test_the_earlier_lines_of_a_dialogue_are_not_called_examples():
    context = 'send(rows[rows.index(row) - 1]["text"] + ". Sort: "'

    assert problems(read(ROWS + LOOP.replace('send("Sort: "', context))) == {"rows_in_prompt": "warned"}


def test_a_text_that_rows_share_gives_no_verdict_until_they_are_named():
    rows = 'rows = [{"text": f"Desk {n % 5}", "n": n, "label": row["label"]} for n, row in enumerate(load_rows())]'
    program = rows + LOOP.replace('send("Sort: " + row["text"])', "ask(f\"Sort: {row['text']} order {row['n']}\")")

    guessed = judge_passes(*read_edit(program))
    named = judge_passes(*read_edit(program + NAMED.replace('row["text"]', "f\"order {row['n']}\"")))

    assert (guessed.verdict, named.verdict) == ("unchecked", "better")
    assert "hx.score(marks, row=" in guessed.why


def test_the_score_of_one_group_gives_no_verdict_until_the_rows_are_named():
    by_group = """import pandas as pd
for _, group in pd.DataFrame(rows).assign(ok=marks).groupby(lambda number: number // 5):
    print(group.ok.mean())
"""
    program = ROWS + LOOP.rpartition("print")[0] + by_group

    assert problems(read(program)) == {"model_calls": "warned"}
    assert judge_passes(*read_edit(program)).verdict == "unchecked"
    assert judge_passes(*read_edit(program + NAMED)).verdict == "better"


def test_named_rows_in_batches_are_not_given_the_labels_of_one_batch():
    talks = [list(map(list, zip(*tickets(60)[start : start + 3], strict=True))) for start in range(0, 60, 3)]
    program = f"""
marks, rows = [], []
for lines, labels in {talks}:
    answers = ask("Sort: Each line " + " | ".join(lines)).split()
    marks += [answer == label for answer, label in zip(answers, labels)]
    rows += [dict(text=line) for line in lines]
"""

    edit = read_edit(program + NAMED)

    assert (_other_evaluation(*edit, "v1"), judge_passes(*edit).verdict) == ("", "better")


@pytest.mark.parametrize("change", ["rows have changed", "labels have changed"])
def test_rows_or_labels_that_have_really_changed_are_still_told(change):
    table = [{"text": text, "label": label} for text, label in tickets()]
    edited = table[:-4] if "rows" in change else [table[0] | {"label": "refund"}, *table[1:]]
    before, after = (read(f"rows = {rows}{LOOP}") for rows in (table, edited))

    assert change in _other_evaluation(before, after, pair_rows(before, after), "v1")


# -- labels

QUESTIONS = [{"text": f"Help me with order {n}", "options": [f"{x}{n} way" for x in "pqrs"]} for n in range(30)]
QUIZ = f"rows = {QUESTIONS}"
QUIZ += """
rows = [row | {"key": KEY} for n, row in enumerate(rows)]
marks = []
for row in rows:
    answer = ask(f"Sort: {row['text']} {OPTIONS}")
    letter = answer[-1]
    marks.append(CHOICE == row["key"])
print(sum(marks) / len(marks))
"""
BY_LETTER = QUIZ.replace("KEY", '"ABCD"[n % 4]').replace("CHOICE", "letter")
BY_TEXT = QUIZ.replace("KEY", 'row["options"][n % 4]').replace("CHOICE", 'row["options"]["ABCD".index(letter)]')


def weighing(right_of_ten):
    def script(prompt):
        number = int(re.search(r"order (\d+)", prompt)[1])
        weighed = " ".join(f"{letter}: {start}{number} way?" for letter, start in zip("ABCD", "pqrs", strict=True))
        return f"{weighed} So {'ABCD'[(number + (number % 10 >= right_of_ten)) % 4]}"

    return script


@pytest.mark.parametrize("right_of_ten", [5, 9, 10])
@pytest.mark.parametrize("quiz", [BY_LETTER, BY_TEXT], ids=["letter", "text"])
def test_an_option_in_the_prompt_is_no_leak_but_the_label_is_even_if_unused(quiz, right_of_ten):
    honest = read(quiz.replace("OPTIONS", "row['options']"), script=weighing(right_of_ten))
    told = read(quiz.replace("OPTIONS", "row['options'], 'Take', row['key']"), script=weighing(right_of_ten))

    assert (honest.label_name, problems(honest)) == ("key", {})
    assert problems(told) == {"rows_in_prompt": "failed"}


def test_the_right_text_among_wrong_ones_is_no_leak():
    mixed = "sorted([row['key'], *(o for n, o in enumerate(row['options']) if n != rows.index(row) % 4)])"

    assert problems(read(BY_TEXT.replace("OPTIONS", mixed), script=weighing(9))) == {}


@pytest.mark.parametrize(("field", "found"), [("customer", {}), ("expected", {"rows_in_prompt": "failed"})])
def test_under_a_judge_a_repeated_field_is_a_leak_only_if_it_is_the_label(field, found):
    def script(prompt):
        if prompt.startswith("Grade"):
            return "no" if prompt.endswith("7") else "yes"
        return prompt.split()[-1]

    rows = [{"text": text, field: f"name{number}"} for number, (text, _) in enumerate(tickets())]
    loop = LOOP.replace('row["text"]', f'row["text"] + " " + row["{field}"]')
    loop = loop.replace('answer == row["label"]', f'ask("Grade " + row["{field}"] + " " + answer) == "yes"')

    assert problems(read(f"rows = {rows}{loop}", script=script)) == found


COMPUTED = f"""
rows = [{{"text": row["text"]}} for row in load_rows()]
def label_of(row):
    return {LABELS}[int(row["text"].split()[-1]) % 3]
""" + LOOP.replace('row["label"]', "label_of(row)")


def test_named_rows_give_a_rewording_its_verdict_although_no_column_has_the_labels():
    guessed = judge_passes(*read_edit(COMPUTED))

    assert (guessed.verdict, "hx.score(marks, row=" in guessed.why) == ("unchecked", True)
    assert judge_passes(*read_edit(COMPUTED + NAMED)).verdict == "better"


@pytest.mark.parametrize("edit", ['Sort carefully " + label_of(row) + ":', "Sort carefully, as HINT:"])
def test_named_rows_do_not_let_a_leak_pass(edit):
    program = COMPUTED.replace('send("Sort: "', 'send("Sort: ".replace("HINT", label_of(row))')

    assert judge_passes(*read_edit(program + NAMED, edit)).verdict != "better"


# -- what the report says


def test_a_pass_pays_for_calls_that_belong_to_no_row():
    assert main_score_of(read(WRITTEN, script=writer), DEFAULT_MODELS).cost.calls == 31


def test_calls_at_the_same_time_count_once_in_the_time_of_a_pass():
    call = read(ROWS + LOOP).calls[0]
    calls = [call._replace(at=end, receipt=replace(call.receipt, seconds=10)) for end in (10, 10, 15, 100)]

    cost = cost_of(calls, DEFAULT_MODELS)

    assert (cost.seconds, cost_line(cost)) == (40, "One pass: price unknown, 25 s, 4 calls")


@pytest.mark.parametrize(("limit", "logprobs", "is_cut"), [(1, True, False), (16, True, True), (1, False, True)])
def test_one_token_for_its_probabilities_is_not_cut_short(limit, logprobs, is_cut):
    call = read(ROWS + LOOP).calls[0]
    request = json.dumps({"max_tokens": limit} | ({"logprobs": True} if logprobs else {}))
    call = call._replace(receipt=replace(call.receipt, is_cut=True), texts=call.texts._replace(request=request))

    assert call.is_cut_short(set()) == is_cut


def test_a_changed_row_has_the_names_of_numbered_classes():
    numbered = [{"text": text, "label": LABELS.index(label)} for text, label in tickets()]
    rows = f"NAMES = {LABELS}\nrows = {numbered}"

    changes = describe_changes(*read_edit(rows + LOOP.replace("answer ==", "NAMES.index(answer) ==")), DEFAULT_MODELS)

    first = changes.rows[0]
    assert (first.label, first.before, first.after) == ("0 (billing)", "1 (shipping)", "0 (billing)")


@pytest.mark.parametrize(
    "counting",
    [
        'if answer == row["label"]:\n            right += 1',
        'if answer in NAMES:\n            right += answer == row["label"]',
        'if answer in NAMES and answer == row["label"]:\n            right += 1',
    ],
)
@pytest.mark.parametrize("shown", ["right / 30", 'f"{100 * right / 30:.0f}%"', 'f"{right}/30"'])
def test_a_prompt_that_scores_zero_is_among_the_other_scores(counting, shown):
    program = f"""
NAMES = {LABELS}
for name in ("wordy", "plain", "carefully"):
    right = 0
    for row in rows:
        answer = ask(f"Sort {{name}}: " + row["text"])
        {counting}
    print(name, {shown})
"""

    findings = read(ROWS + program).findings

    assert any("accuracy:wordy" in finding.text for finding in findings)


JUDGED = """
import json
def send(prompt):
    return ask(prompt)
def grade(row, answer):
    return json.loads(send(f"Grade {SHOWN} <{answer}>"))["score"]
def run_case(row):
    answer = send("Sort: " + row["text"])
    return {"row": row, "answer": answer, "score": MARK}
results = [run_case(row) for row in rows]
print(sum(result["score"] for result in results) / len(results))
"""


@pytest.mark.parametrize("shown", ["row['text']", "row['text'], row['label']"])
@pytest.mark.parametrize("mark", ["grade(row, answer)", '(grade(row, answer) + 10 * (answer == row["label"])) / 2'])
def test_a_row_has_the_answer_of_the_model_and_not_that_of_its_judge(shown, mark):
    def script(prompt):
        if not prompt.startswith("Grade"):
            return model(prompt)
        label = LABELS[int(re.search(r"order (\d+)", prompt)[1]) % 3]
        return json.dumps({"score": 9, "why": f"It is {label}"} if f"<{label}>" in prompt else {"score": 2})

    scored = read(ROWS + JUDGED.replace("SHOWN", shown).replace("MARK", mark), script=script)

    assert [row.answer for row in scored.rows] == [answer_for(number, "") for number in range(30)]
    assert len(scored.paid_calls()) == 60
