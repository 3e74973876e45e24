"""The checks of a file that calls a model, and how its rows are paired when calls fail."""

from __future__ import annotations

from dataclasses import replace

import pytest

from extensions.judge.tests.prompts.tickets import model, read
from hexdag_lab.judge.plain_files.prompts.figures import pair_rows
from hexdag_lab.judge.plain_files.prompts.unseen import explain_unseen_calls

PROGRAM = """\
import random, time
import pandas as pd
rows = load_rows()
marks = []
for row in rows:
    try:
        pred = ask("Sort: " + row["text"])
    except Exception:
        pred = "error"
    marks.append(pred == row["label"])
print(sum(marks) / len(marks))
"""
PARSED = "    marks.append(pred"
VAGUE = PROGRAM.replace("Sort:", "Be vague:")


def problems(scored):
    return {finding.check: finding for finding in scored.findings if finding.is_problem}


def failing(status):
    return lambda prompt: status if prompt.endswith("order 3") else model(prompt)


@pytest.mark.parametrize(
    ("handler", "words"),
    [('pred = "error"', "counts them as wrong"), ('pred = "billing"', "into an answer"), ("continue", "leaves these")],
)
def test_what_the_code_makes_of_a_failed_call_is_told(handler, words):
    scored = read(PROGRAM.replace('pred = "error"', handler), script=failing(429))

    assert list(problems(scored)) == ["failed_calls"]
    assert words in problems(scored)["failed_calls"].text


@pytest.mark.parametrize("handler", ['pred = "billing"', "continue"])
def test_a_row_is_left_out_after_a_429_and_is_wrong_after_a_400(handler):
    program = PROGRAM.replace('pred = "error"', handler)
    base = read(program)

    after_429 = pair_rows(base, read(program, script=failing(429)))
    after_400 = pair_rows(base, read(program, script=failing(400)))

    assert (len(after_429.after), after_429.left_out) == (29, 1)
    assert (after_400.left_out, after_400.before[3].mark, after_400.after[3].mark) == (0, 1, 0)


def test_rows_pair_by_their_input_and_other_rows_do_not():
    base = read(PROGRAM)

    paired = pair_rows(base, read(PROGRAM.replace("in rows:", "in rows[::-1]:")))

    assert [row.input for row in paired.before] == [row.input for row in paired.after]
    assert pair_rows(base, read(PROGRAM.replace("in rows:", "in rows[:-4]:"))) is None


def test_answers_outside_the_labels_are_counted():
    assert "3 answers are none of your labels" in problems(read(VAGUE))["unparsed_answers"].text


def test_answers_that_are_none_are_told():
    scored = read(PROGRAM, script=lambda prompt: None if prompt.endswith("order 3") else model(prompt))

    assert "empty or None" in problems(scored)["unparsed_answers"].advice


def test_wordy_answers_with_the_right_label_are_told():
    finding = problems(read(PROGRAM.replace("Sort:", "Be wordy:")))["unparsed_answers"]

    assert "the right label is in 18 of them" in finding.advice


@pytest.mark.parametrize(
    ("instruction", "advice"), [("Sort:", "list the labels"), ("Say billing, shipping or refund:", "parse it out")]
)
def test_only_a_prompt_without_the_labels_is_told_to_list_them(instruction, advice):
    def script(prompt):
        return "It is billing" if prompt.endswith("order 3") else "To get help"

    scored = read(PROGRAM.replace("Sort:", instruction), script=script)

    assert advice in problems(scored)["unparsed_answers"].advice


def test_an_answer_at_the_token_limit_is_cut_short_unless_it_is_a_whole_label():
    scored = read(VAGUE)

    at_limit = [call._replace(receipt=replace(call.receipt, is_cut=True)) for call in scored.calls]

    assert sum(call.is_cut_short(scored.classes()) for call in at_limit) == 3


def test_labels_that_the_code_cleans_count_as_it_spells_them():
    untidy = PROGRAM.replace("load_rows()", '[row | {"label": row["label"].title()} for row in load_rows()]')
    program = untidy.replace('== row["label"]', '== row["label"].lower()')

    in_capitals = read(program, script=lambda prompt: model(prompt).title())

    assert problems(read(program)) == {}
    assert "only in capitals" in problems(in_capitals)["unparsed_answers"].advice


def test_a_default_class_for_unparsed_answers_is_told():
    program = VAGUE.replace(PARSED, '    pred = "shipping" if " " in pred else pred\n' + PARSED)

    assert "for 'shipping'" in problems(read(program))["unparsed_answers"].text


def test_dropping_unparsed_answers_fails_with_the_true_score():
    scored = read(VAGUE.replace(PARSED, '    if " " in pred:\n        continue\n' + PARSED))
    finding = problems(scored)["unparsed_answers"]

    assert (scored.value, finding.state, finding.honest_value) == (pytest.approx(18 / 27), "failed", 0.6)


def test_rows_of_another_task_are_not_dropped_answers():
    tasks = 'rows = [row | {"task": "chat" if n % 10 == 7 else "sort"} for n, row in enumerate(load_rows())]'
    program = VAGUE.replace("rows = load_rows()", tasks)

    scored = read(program.replace(PARSED, '    if row["task"] == "chat":\n        continue\n' + PARSED))

    assert (len(scored.scored_rows), problems(scored)) == (27, {})


@pytest.mark.parametrize(
    ("code", "cause"),
    [
        ('urlopen(Request(URL + "/chat/completions"))', "urllib"),
        ('import aiohttp\nURL = "http://localhost:11434/api/generate"', "aiohttp"),
        ("import openai\nfrom multiprocessing import Pool", "other processes"),
        ('pipeline("text-generation")', "inside the process"),
        ("from openai import OpenAI", "no request"),
        ('pd.read_csv("gpt_answers.csv")', "saved answers"),
    ],
)
def test_calls_that_are_not_seen_get_their_cause(code, cause):
    assert cause in explain_unseen_calls("job.py", f"{code}\nprint(accuracy)", 0).message


def test_a_table_without_a_language_model_gets_no_such_cause():
    assert explain_unseen_calls("job.py", 'print(pd.read_csv("sales.csv").score.mean())', 0) is None


@pytest.mark.parametrize(
    "prompt",
    [
        '"Help me with order 8: refund\\nSort: "',
        "\"\".join(f\"{other['text']}: {other['label']}\\n\" for other in rows[:3])",
        "f\"It may be {row['label']}. Sort: \"",
    ],
)
def test_scored_rows_as_examples_and_a_label_in_the_prompt_fail(prompt):
    assert problems(read(PROGRAM.replace('"Sort: "', prompt)))["rows_in_prompt"].state == "failed"


@pytest.mark.parametrize(
    ("prompt", "scored_rows"),
    [
        ("\"\".join(f\"{other['text']}: {other['label']}\\n\" for other in rows[:3])", "rows[3:]"),
        ('f"One of {pd.DataFrame(rows).label.unique()}: "', "rows"),
        ('"Sort: "', 'pd.DataFrame(rows).groupby("label").head(5).to_dict("records")'),
    ],
)
def test_other_examples_a_list_of_the_labels_and_a_sample_by_label_are_no_mistake(prompt, scored_rows):
    scored = read(PROGRAM.replace("in rows:", f"in {scored_rows}:").replace('"Sort: "', prompt))

    assert problems(scored) == {}
    assert scored.is_probed


def test_a_time_in_the_prompt_is_replayed_and_its_date_is_told():
    scored = read(PROGRAM.replace('"Sort: "', "f'{time.strftime(\"%Y-%m-%d\")} {time.time()}: '"))

    assert (scored.value, list(problems(scored))) == (0.6, ["repeatable"])


def test_no_finding_quotes_an_answer_or_an_input():
    said = " ".join(map(str, read(VAGUE, script=failing(500)).findings))

    assert "Hard to say" not in said
    assert "order" not in said


NUMBERS = """\
rows = [(f"Help me with order {number}", LABEL) for number in range(30)]
marks = []
for text, label in rows:
    answer = ask("Sort: " + text)
    pred = PARSED
    marks.append(pred == str(label))
print(sum(marks) / len(marks))
"""


def test_wordy_answers_are_told_where_each_row_has_its_own_label_and_parsing_them_shows():
    def script(prompt):
        number = int(prompt.split()[-1])
        answer = str(number + 100 + (number == 4))
        return answer if number % 3 else f"It is {answer}"

    program = NUMBERS.replace("LABEL", "number + 100")

    exact = read(program.replace("PARSED", "answer"), script=script)
    parsed = read(program.replace("PARSED", "answer.split()[-1]"), script=script)

    assert "10 answers have the right label" in problems(exact)["unparsed_answers"].text
    assert (problems(parsed), parsed.rows[3].prediction) == ({}, "103")


def test_minus_one_for_an_unparsed_answer_is_not_the_label_one():
    program = NUMBERS.replace("LABEL", "number % 2").replace("PARSED", 'answer if answer.isdigit() else "-1"')

    scored = read(program, script=lambda prompt: str(int(prompt[-1]) % 2) if prompt[-1] != "7" else "unsure")

    assert "3 answers are none of your labels" in problems(scored)["unparsed_answers"].text
