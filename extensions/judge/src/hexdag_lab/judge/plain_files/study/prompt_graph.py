"""The graph of the run of a file that scores a language model. Only `cells` changes, and only in its prompt.

cells ─┬─ answers ─────── score         the open half
       ├─ test_answers ── test_score    the hidden half, with test_labels
       ├─ (both answers) ─ checks       once, for the proposal: the score of the whole file
       └─ look                          a built-in agent's question to a model

Stores hold these functions by name.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from hexdag_lab.core.base.codec import decode, encode
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.wording import counted, listed
from hexdag_lab.core.dag.cells import ANSWERS, CELLS, CHECKS, LOOK, NEW_CALLS, numbered
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.evidence.finding import Finding, caution, failed, passed
from hexdag_lab.core.evidence.row_changes import CostOfPass
from hexdag_lab.core.runs.model_calls import ModelRoute
from hexdag_lab.judge.plain_files.prompts.calls import RecordedCall, cost_of, encode_calls
from hexdag_lab.judge.plain_files.prompts.figures import group_rows
from hexdag_lab.judge.plain_files.prompts.scored_pass import AnsweredRow, ScoredPass
from hexdag_lab.model_calls.broker.server import WITHHELD_KEY
from hexdag_lab.model_calls.question import ask_model
from hexdag_lab.scores.score import Score
from hexdag_lab.scores.score import score as score_with_interval
from hexdag_lab.worker import context
from hexdag_lab.worker.context import Skip

from .attempts import enter_attempt
from .graph import cells
from .prompt_pass import AnsweredHalf, HalfPass, PromptProgram

PassResult = dict[str, Any]


class HalfInput(NamedTuple):
    """The baseline's pass, with the rows of one half and without calls. `served`: the models of its recent answers."""

    scored: ScoredPass
    served: Sequence[str]


def prompt_graph(file: str, texts: Mapping[int, str], files: Mapping[str, str]) -> Dag:
    """Return the graph for the cells and files that have a prompt."""
    params = {"file": file, "texts": {str(key): text for key, text in texts.items()}, "files": dict(files), "look": ""}
    names = (*ANSWERS, "score", "test_labels", "test_score", LOOK, CHECKS)
    nodes = (answers, test_answers, score, test_labels, test_score, look, checks)
    others = (NodeSpec(name, node, preview=without_rows) for name, node in zip(names, nodes, strict=True))
    return Dag.of(NodeSpec(CELLS, cells, params=params), *others)


def without_rows(result: Any) -> Any:
    """Agents can read previews, so these have only the score."""
    values = result.items() if isinstance(result, dict) else ()
    return {name: float(value) for name, value in values if isinstance(value, Score)}


def answers(cells: PassResult, program: Any, open_rows: Any) -> PassResult:
    """What the model answers for the open half."""
    return _answer(cells, program, open_rows, asks_beside_rows=False)


def test_answers(cells: PassResult, program: Any, hidden_rows: Any) -> PassResult:
    """What it answers for the hidden half. With the calls that belong to no row, the whole file is paid for."""
    return _answer(cells, program, hidden_rows, asks_beside_rows=True)


def score(answers: PassResult, open_rows: Any) -> PassResult:
    """The score of the open half, and its rows for agents."""
    return _score_with_rows(answers, open_rows)


def test_labels(hidden_rows: Any) -> Any:
    """The rows of the hidden half."""
    return hidden_rows


def test_score(test_answers: PassResult, test_labels: Any) -> PassResult:
    """The score of the hidden half, and its rows for the owner."""
    return _score_with_rows(test_answers, test_labels)


def look(cells: PassResult, program: Any) -> None:
    """Print a model's answer to the question of a built-in agent."""
    if not cells["look"] or context().task.confined is None:
        return
    question = json.loads(cells["look"])
    route: ModelRoute = decode(question["route"])
    keys = {route.key_place: WITHHELD_KEY} if route.key_place else {}
    if route.key_place and not route.key_variable:  # it stands in the user's code, so the broker does not have it
        requests = _enter(program, cells).requests()
        keys = next(request.keys for request in requests if route.key_place in request.keys)
    print(ask_model(route, keys, question["text"], question["max_tokens"]))


def checks(
    answers: PassResult, test_answers: PassResult, open_rows: Any, hidden_rows: Any, row_inputs: Any, look: Any
) -> PassResult:
    """What the file as a whole gives with this prompt.

    It takes `look` and `row_inputs` so that the study computes every node, and keeps every input."""
    whole: ScoredPass = open_rows.scored
    whole = whole._replace(rows=(*_rows_of(answers, open_rows), *_rows_of(test_answers, hidden_rows)))
    findings = [
        *_check_answers(whole, answers["cut"] + test_answers["cut"], answers["failed"] + test_answers["failed"]),
        *_check_served_model(hidden_rows.served, test_answers["served"]),
    ]
    return {
        "findings": encode(findings),
        "predictions": whole.predictions_key(),
        "whole": float(_score_of(whole)),
        "cost": encode(_added(*(decode(json.loads(half["cost"])) for half in (answers, test_answers)))),
    }


def _added(one: CostOfPass, other: CostOfPass) -> CostOfPass:
    dollars = None if one.dollars is None or other.dollars is None else one.dollars + other.dollars
    models = tuple(dict.fromkeys((*one.models, *other.models)))
    return CostOfPass(one.calls + other.calls, dollars, one.seconds + other.seconds, models)


def served_models(calls: Iterable[RecordedCall]) -> list[str]:
    """Return the names that the provider has given in its answers."""
    return sorted({call.receipt.served_model or call.receipt.model for call in calls if not call.has_failed})


# -- a pass


def _enter(program: PromptProgram, cells: PassResult) -> HalfPass:
    confined = context().task.confined
    assert confined is not None
    request = program.recorded.request
    enter_attempt(program.sandbox, confined, "\n".join([*request.file.texts.values(), *request.args]))
    return HalfPass(program, numbered(cells["texts"]), cells["files"])


def _answer(cells: PassResult, program: PromptProgram, half: HalfInput, *, asks_beside_rows: bool) -> PassResult:
    rows = list(half.scored.rows)
    if context().task.confined is not None:
        answered = _enter(program, cells).answer(rows, asks_beside_rows=asks_beside_rows)
    elif (numbered(cells["texts"]), cells["files"]) == (program.cells, program.files):  # the file itself has run
        answered = AnsweredHalf(rows, program.scored._replace(rows=tuple(rows)).own_calls(), [])
    else:  # no limit of money applies here
        raise Skip("the study has no answers for the approved prompt; the next check of the file gets them")
    worst = program.scored.worst_mark
    classes = program.scored.classes()
    # A row that has no answer, or that the file drops, is wrong.
    rows = [
        row._replace(mark=worst, prediction=None) if row.failure or row.mark is None else row for row in answered.rows
    ]
    return {
        "predictions": [row.prediction for row in rows],
        "answers": [row.answer for row in rows],
        "marks": [row.mark for row in rows],
        "failed": sum(bool(row.failure) for row in rows),
        "cut": sum(call.is_cut_short(classes) for call in answered.calls),
        "cost": json.dumps(encode(cost_of(answered.calls, program.models))),
        "served": served_models(answered.calls),
        NEW_CALLS: encode_calls(call for call in answered.sent if not call.has_failed).decode(),
    }


def _rows_of(answers: PassResult, half: HalfInput) -> list[AnsweredRow]:
    columns = zip(half.scored.rows, answers["predictions"], answers["answers"], answers["marks"], strict=True)
    return [row._replace(prediction=parsed, answer=answer, mark=mark) for row, parsed, answer, mark in columns]


def _score_with_rows(answers: PassResult, half: HalfInput) -> PassResult:
    rows = _rows_of(answers, half)
    return {
        half.scored.name.metric: _score_of(half.scored._replace(rows=tuple(rows))),
        "row": [row.input for row in rows],
        "label": ["" if row.label is None else str(row.label) for row in rows],
        "answer": [row.answer if row.prediction is None else str(row.prediction) for row in rows],
    }


def _score_of(scored: ScoredPass) -> Score:
    rows = scored.rows
    inputs = [row.input for row in rows]
    groups = group_rows([rows])
    shared = None if len(set(groups)) == len(rows) else groups
    if scored.scorer is None:
        marks = [scored.scale * (row.mark or 0.0) for row in rows]
        return score_with_interval(marks, row=inputs, groups=shared, best=scored.best)
    labels = [row.label for row in rows]
    predictions = [row.prediction for row in rows]
    with suppress(SchemaError):  # its message may quote labels
        metric = scored.scorer.load()
        return score_with_interval(metric, labels, predictions, row=inputs, groups=shared, best=scored.best)
    raise SchemaError(f"{scored.name.metric} cannot score these answers; ask for one of the labels alone")


# -- the checks of a proposal. They replace the warnings about the old prompt, and quote no row.


def _check_answers(whole: ScoredPass, cut: int, lost: int) -> Iterator[Finding]:
    if lost:
        text = f"With the new prompt, the calls for {counted(lost, 'row')} have failed, and count as wrong answers"
        yield caution("failed_calls", text)
    else:
        yield passed("failed_calls", "Each row has got its answer")
    if cut:
        text = f"With the new prompt, the token limit has cut off {counted(cut, 'answer')}"
        yield caution("cut_answers", text, "raise the limit, or ask for a shorter answer")
    else:
        yield passed("cut_answers", "No answer was cut off")
    labels = {str(row.label) for row in whole.rows}
    if not whole.has_predictions or whole.judge_calls or 2 * len(labels) > len(whole.rows):
        return
    outside = sum(str(row.prediction) not in labels and row.mark == whole.worst_mark for row in whole.rows) - lost
    if outside > 0:
        verb = "is none of your labels, and counts" if outside == 1 else "are none of your labels, and count"
        yield caution("unparsed_answers", f"With the new prompt, {counted(outside, 'answer')} {verb} as wrong")
    else:
        yield passed("unparsed_answers", "Each answer is one of your labels")


def _check_served_model(before: Sequence[str], after: Sequence[str]) -> Iterator[Finding]:
    if before and not set(after) <= set(before):
        text = f"The provider now serves {listed(after)}, and your recorded answers are of {listed(before)}"
        yield failed("served_model", text, "pull the prompt and check your file, which asks both versions anew")
