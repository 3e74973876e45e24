"""Which recorded answers a base may use."""

from __future__ import annotations

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.model_calls import CallReceipt
from hexdag_lab.judge.file_changes.histories import history_in_store
from hexdag_lab.judge.plain_files.prompts.answer_table import MAX_AGE_SECONDS, AnswerTable
from hexdag_lab.judge.plain_files.prompts.calls import RecordedCall, decode_calls, encode_calls
from hexdag_lab.model_calls.texts import CallTexts

NOW = 1e9


def call(digest, *, age=0.0, model="small", served="", error=""):
    receipt = CallReceipt("", model, served_model=served, error=error)
    return RecordedCall(digest, "http://model.test", NOW - age, receipt, CallTexts("/v1/chat/completions", "{}", 200))


@pytest.mark.parametrize(
    ("of_base", "is_used"),
    [
        (call("base", age=MAX_AGE_SECONDS - 1, served="small-1"), True),
        (call("base", age=MAX_AGE_SECONDS + 1, served="small-1"), False),
        (call("base", age=1, served="small-0"), False),
        (call("base", age=1, model="large", served="large-0"), True),
        (call("base", served="small-1", error="HTTP 500"), False),
    ],
)
def test_an_answer_that_is_a_day_older_or_of_another_served_model_is_asked_again(of_base, is_used):
    table = AnswerTable()
    table.add([of_base])

    assert ("base" in table.answers_beside([call("edit", served="small-1")])) == is_used


def test_an_old_answer_that_the_edit_has_used_serves_the_base_too():
    shared = call("shared", age=10 * MAX_AGE_SECONDS)

    assert AnswerTable().answers_beside([shared, call("edit")])["shared"] == [shared]


@pytest.mark.parametrize(
    ("models", "is_stored", "is_replayed"),
    [(hx.Models(), True, True), (hx.Models(replay=False), True, False), (hx.Models(text=False), False, False)],
)
def test_the_settings_of_the_lab_hold(tmp_path, models, is_stored, is_replayed):
    history = history_in_store(f"sqlite:///{tmp_path}/lab.db", tmp_path / "job.py")

    AnswerTable(history, models).add([call("one")])

    assert bool(list(history.answer_batches())) == is_stored
    assert ("one" in AnswerTable(history, models).answers()) == is_replayed


def test_a_line_that_an_interrupt_has_cut_costs_only_its_own_call():
    assert list(decode_calls(encode_calls([call("one"), call("two")])[:-9])) == [call("one")]
