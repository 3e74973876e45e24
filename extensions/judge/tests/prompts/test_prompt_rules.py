"""Which strings are a prompt, what may change in them, and how the rows are dealt."""

from __future__ import annotations

import ast
import json
from collections import Counter
from dataclasses import replace

import pytest

from extensions.judge.tests.prompts.tickets import read, tickets
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.finding import failed
from hexdag_lab.core.evidence.row_changes import CostOfPass
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.core.studies.plan_parts import PromptFacts
from hexdag_lab.core.studies.prompt_literals import literals_in, with_template
from hexdag_lab.judge.file_changes.experiments.prompt_rules import check_prompt_change
from hexdag_lab.judge.file_changes.experiments.prompt_search import find_prompt_texts
from hexdag_lab.judge.plain_files.judging.prompt_plan import refuse_unfit
from hexdag_lab.judge.plain_files.prompts.changeable import find_changeable
from hexdag_lab.judge.plain_files.prompts.halves import deal_rows, keys_of
from hexdag_lab.judge.plain_files.prompts.scored_pass import AnsweredRow
from hexdag_lab.judge.plain_files.source.cells import PlainFile
from hexdag_lab.judge.plain_files.source.request import FileRequest

INPUTS = ["Where is my parcel today?", "hello"]
PROMPTS = [f"Sort this: {text}" for text in INPUTS]
AWKWARD = 'Say {"a": "b"}, 100% or $x, \\n and """ é\n'

# Each region, with the code that gives its prompt for `text`.
STYLES = {
    "format": (1, 'P = "Sort this: {text}"', "P.format(text=text)"),
    "positional": (1, "P = ('Sort '\n  'this: {}')  # é", "P.format(text)"),
    "f-string": (1, "%time 1\ndef p(row):\n    é = 1; return f'Sort this: {row[\"t\"]!s:.80}'", "p({'t': text})"),
    "percent": ("prompts.py", 'P = "Sort this: %s"\n', "P % text"),
    "dollar": (1, 'from string import Template\nP = Template("Sort this: ${text}")', "P.substitute(text=text)"),
    "replace": (1, 'P = "Sort this: {text}"\ndef p(t): return P.replace("{text}", t)', "p(text)"),
    "joined": (1, 'P = "Sort this: "', "P + text"),
    "text file": ("prompt.txt", "Sort this: {text}\n", "region.format(text=text).rstrip()"),
    "json": (
        "prompts.json",
        '{"Sort this:": "Sort this: {text}"}',
        "json.loads(region)['Sort this:'].format(text=text)",
    ),
}


@pytest.mark.parametrize("style", STYLES)
def test_any_words_can_be_written_into_any_kind_of_template(style):
    key, old, expression = STYLES[style]
    [(place, template)] = find_prompt_texts({key: old}, PROMPTS)
    words = AWKWARD.replace("$x", "$5") if style in ("replace", "joined", "f-string", "percent") else AWKWARD
    new = with_template(key, old, literals_in(key, old)[place.number], template._replace(text=words + template.text))
    check_prompt_change("it", key, old, new, [place], INPUTS)
    names = {"region": new, "text": "hello", "json": json}
    if key == 1 or key.endswith(".py"):
        exec(new.removeprefix("%time 1"), names)
    assert eval(expression, names) == f"{words}Sort this: hello"


CELL = """\
MODEL = "small model"
LABELS = ["lost card", "other"]
JUDGE = "Judge this: {answer}"
def ask(text):
    "Sort this:"
    print("Sort this:")
    return call(MODEL, [{"role": "system", "content": "Say lost card or other"}, f"Sort this: {text}"])
"""
SENT = [f"Say lost card or other\n{prompt}" for prompt in PROMPTS]


def texts_of_cell():
    return find_prompt_texts({1: CELL}, SENT, of_judge=["Judge this: other"], fixed={"lost card"})


def test_only_the_strings_of_the_requests_may_change():
    assert [text.template.with_placeholders() for text in texts_of_cell()] == [
        "Say lost card or other",
        "Sort this: {text}",
    ]


@pytest.mark.parametrize(
    ("old", "new", "rule"),
    [
        ("Say lost", "Please say lost", ""),
        ("def ask(text):", "def ask(text):  # a comment", ""),
        ("Say lost", "For hello, say lost", ""),
        ("small model", "large model", "may-change"),
        ('["lost card", ', "[", "may-change"),
        ("Judge this", "Judge this kindly", "may-change"),
        ('"Say lost card or other"', '"Say " + LABELS[0]', "may-change"),
        ('"Say lost card or other"', 'f"Say {LABELS}"', "placeholders"),
        ("Say lost", "Say {label} or lost", "placeholders"),
        ("this: {text}", "this: {text} {open('rows.csv').read()}", "placeholders"),
        ("this: {text}", "this: {text} {{label}}", "placeholders"),
        ("this: {text}", "this", "placeholders"),
        ("Say lost", "WHERE is my parcel, today: other. Say lost", "rows-in-prompt"),
        ("Say lost", 'Say " lost', "unfit-code"),
    ],
)
def test_a_change_keeps_the_code_and_the_placeholders_and_copies_no_row(old, new, rule):
    try:
        check_prompt_change("it", 1, CELL, CELL.replace(old, new), [text.place for text in texts_of_cell()], INPUTS)
    except Refused as refused:
        assert refused.rule == rule  # noqa: PT017
    else:
        assert not rule


# -- the halves


def rows_of(count, *, batch=1):
    return [
        AnsweredRow(text, label, "", "", 0.0, (number // batch,)) for number, (text, label) in enumerate(tickets(count))
    ]


def inputs_of(rows):
    return {row.input for row in rows}


def test_each_half_has_half_of_each_label_whatever_the_order():
    halves = deal_rows(rows_of(60))
    assert [set(Counter(row.label for row in half).values()) for half in halves] == [{10}, {10}]
    assert inputs_of(deal_rows(rows_of(60)[::-1]).open) == inputs_of(halves.open)
    numbers = [row.calls[0] for row in halves.open]
    assert min(numbers) < 30 < max(numbers)
    assert len({number % 2 for number in numbers}) == 2


def test_rows_that_share_a_call_or_an_input_stay_together():
    rows = rows_of(60, batch=5)
    halves = deal_rows([*rows, rows[0]._replace(label="other", calls=(99,))])
    assert {row.calls for row in halves.open}.isdisjoint(row.calls for row in halves.hidden)
    assert inputs_of(halves.open).isdisjoint(inputs_of(halves.hidden))
    assert {len(half) for half in halves} == {30, 31}


def test_a_row_keeps_its_half_when_others_are_added():
    first = deal_rows(rows_of(60))
    earlier = PromptFacts((), CostOfPass(0, None, 0), 0, keys_of(first.open), keys_of(first.hidden))
    later = deal_rows(rows_of(90), earlier)
    assert inputs_of(first.open) < inputs_of(later.open)
    assert inputs_of(first.hidden) < inputs_of(later.hidden)
    assert len(later.open) == 45


# -- files that do not fit

PROGRAM = """\
rows = load_rows()
PROMPT = "Sort this: {}"
marks = [ask(PROMPT.format(row["text"])) == row["label"] for row in rows]
print(sum(marks) / len(marks))
"""


@pytest.fixture(scope="module")
def scored():
    return read(PROGRAM, count=60)


def test_a_study_needs_sixty_rows_a_true_score_and_recorded_answers(scored):
    refuse_unfit("job.py", scored, scored.findings, Models())
    with pytest.raises(Refused, match=r"scores 59 rows, and a study needs 60.*label more rows"):
        refuse_unfit("job.py", scored._replace(rows=scored.rows[1:]), (), Models())
    with pytest.raises(Refused, match=r"The prompt has a row.*take it out"):
        refuse_unfit("job.py", scored, [failed("rows_in_prompt", "The prompt has a row", "take it out")], Models())
    with pytest.raises(Refused, match="replay=False"):
        refuse_unfit("job.py", scored, (), replace(Models(), replay=False))


def test_agents_get_no_region_that_has_rows(scored):
    def changeable(name, *cells):
        request = FileRequest(PlainFile(name, dict(enumerate(cells, 1))), f"/project/{name}", "/project")
        return find_changeable(request, {}, (), scored)

    with_rows = PROGRAM.replace("load_rows()", repr(tickets(60)))
    assert changeable("job.py", with_rows).cells == {2: 'PROMPT = "Sort this: {}"\n'}
    with pytest.raises(Refused, match=r"cell 1 has both the prompt and scored rows.*a cell"):
        changeable("job.ipynb", with_rows)
    first, *others = map(ast.unparse, ast.parse(with_rows).body)
    assert list(changeable("job.ipynb", first, *others).cells) == [2]
    with pytest.raises(Refused, match="was not found"):
        changeable("job.py", "PROMPT = load_prompt()")
