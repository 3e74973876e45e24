"""The other readings of an answer, and the preview of a decision, as screens show them. Nothing here starts one."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from typing import Literal, TypedDict

from hexdag_lab.core.machine.hiding import NOT_SHOWN, may_quote_hidden
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.trials.readings import AssumptionReadings, Options, error_of, kept_reading, preview_plan
from hexdag_lab.core.machine.trials.record import TrialPlan
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, Tried
from hexdag_lab.runtime.publish import run_view
from hexdag_lab.runtime.publish.answer_outputs import output_in
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.serialization.preview import awaited_for
from hexdag_lab.support.environment_secrets import environment_secrets

from .answer_output import with_figures
from .finding_data import ResultPart
from .result_changes import TellingChange, compare_results, most_telling_change
from .result_parts import parts_of_preview, remark, result_parts
from .wording import clean

MAX_COMPARED = 1_000_000  #: bytes; of larger results, only the previews are read
MAX_ERROR = 200  #: characters

ReadingState = Literal["missing", "pending", "same", "changed", "failed"]
Computed = NodeRecord | Tried


class ReadingOutcome(TypedDict):
    """What another option gives for one answer."""

    state: ReadingState
    text: str  # "lost: 174 → 121", "6 of 9 values", or the error
    label: str  # "lost", or "6 of 9 values"
    now: str  # "174"; empty if no single value stands for the change
    then: str
    is_summary: bool  # whether more has changed than `now` and `then` show


class PreviewedAnswer(TypedDict):
    node: str
    outcome: ReadingOutcome


class NodeBelow(TypedDict):
    """A node that a decision reaches, and whose new value its preview cannot know."""

    node: str
    is_answer: bool
    calls_model: bool
    acts: bool


class DecisionPreviewData(TypedDict):
    is_over: bool
    total: int  # the answers that the run has
    answers: list[PreviewedAnswer]  # from the top
    others: list[NodeBelow]


def other_outcomes(view: RunView, node: str, readings: AssumptionReadings) -> dict[str, ReadingOutcome]:
    """Return what each other option of an assumption gives."""
    written = readings.assumption
    others = (option for option in written.options if option != written.option)
    return {option: _outcome(view, node, readings.present, readings.tried.get(option)) for option in others}


def shown_preview(view: RunView, options: Options) -> DecisionPreviewData:
    state = view.state
    plan, others = preview_plan(state, options)
    tried = _tried_in(state, plan)
    answers = [
        PreviewedAnswer(node=node, outcome=_outcome(view, node, state.nodes[node], tried.get(node)))
        for node in plan.nodes
    ]
    return {
        "is_over": all(answer["outcome"]["state"] not in ("missing", "pending") for answer in answers),
        "total": sum(spec.answer is not None for spec in state.dag.nodes.values()),
        "answers": answers,
        "others": [_node_below(state, node) for node in others],
    }


def preview_parts(view: RunView, options: Options, node: str) -> list[ResultPart]:
    """Return the result that a decision would give an answer, with its changes marked; nothing until it is there."""
    plan, _ = preview_plan(view.state, options)
    present, tried = view.state.nodes.get(node), _tried_in(view.state, plan).get(node)
    if present is None or tried is None or present.result is None or tried.result is None:
        return []
    if may_quote_hidden(view.dag, node):
        return [remark(f"Its result is {NOT_SHOWN}.")]
    return compare_results(*_parts_of_both(view, node, present, tried)).parts


def _tried_in(state: RunState, plan: TrialPlan) -> Mapping[str, Tried]:
    trial = kept_reading(state, plan)
    return {} if trial is None else trial.nodes


def _node_below(state: RunState, node: str) -> NodeBelow:
    """An answer's code neither calls a model nor acts. Of other code, the lab knows only what it has done so far."""
    spec = state.dag.nodes[node]
    seat = state.seats.get(spec.agent or "")
    asks_llm_agent = spec.answer is not None or (seat is not None and seat.tools is not None)
    calls_model = asks_llm_agent or state.ledger.account(node).totals.calls > 0
    acts = node in state.steps.actors or (seat is not None and bool(seat.acts_unasked or seat.conditional_tools))
    return {
        "node": node,
        "is_answer": spec.answer is not None,
        "calls_model": calls_model and not spec.answer_code,
        "acts": spec.effects or (acts and not spec.answer_code),
    }


def _outcome(view: RunView, node: str, present: Computed | None, tried: Tried | None) -> ReadingOutcome:
    if tried is None:
        return _bare("missing")
    if present is None or any(each.state not in SETTLED or awaited_for(each.preview) for each in (present, tried)):
        return _bare("pending")
    is_hidden = may_quote_hidden(view.dag, node)
    for each in (tried, present):
        if isinstance(each, Tried) and each.result is None:
            return _bare("failed", f"its error is {NOT_SHOWN}" if is_hidden else clean(error_of(each), MAX_ERROR))
    if present.result is None or tried.result is None:
        return _bare("missing")
    is_same_value = present.result.sha256 == tried.result.sha256
    if is_hidden:
        return _bare("same") if is_same_value else _bare("changed", NOT_SHOWN)
    if is_same_value and _digests(present)[2] == _digests(tried)[2]:
        return _bare("same")
    if (change := _change(view, node, present, tried)) is not None:
        return {
            "state": "changed",
            "text": change.text,
            "label": change.label,
            "now": change.now,
            "then": change.then,
            "is_summary": bool(change.rest) or not change.then,
        }
    if is_same_value:  # only its warnings differ
        return _bare("same")
    has_same_rows = present.result.unordered and present.result.unordered == tried.result.unordered
    return _bare("changed", "another order of rows" if has_same_rows else "differs in what is not shown")


def _bare(state: ReadingState, text: str = "") -> ReadingOutcome:
    return {"state": state, "text": text, "label": text, "now": "", "then": "", "is_summary": state == "changed"}


def _digests(computed: Computed) -> tuple[str, ...]:
    return tuple(kept.sha256 if kept else "" for kept in (computed.result, computed.preview, computed.output))


def _change(view: RunView, node: str, present: Computed, tried: Tried) -> TellingChange | None:
    known = _known_change(_digests(present), _digests(tried), tuple(environment_secrets()))
    if not known:
        known.append(most_telling_change(*_parts_of_both(view, node, present, tried)))
    return known[0]


@lru_cache(maxsize=1024)
def _known_change(*key: object) -> list[TellingChange | None]:
    """Return a list to fill. A screen asks for each change at each update of its run."""
    return []


def _parts_of_both(
    view: RunView, node: str, present: Computed, tried: Tried
) -> tuple[list[ResultPart], list[ResultPart]]:
    """Return the other result and the present one, cut in the same way."""
    read = run_view.reader_of(view)
    is_large = any(each.result is not None and each.result.size > MAX_COMPARED for each in (present, tried))

    def parts_of(each: Computed) -> list[ResultPart]:
        parts = parts_of_preview(run_view.preview(read, node, each)) if is_large else result_parts(view, node, each)
        return with_figures(parts, output_in(each, node, read, is_hidden=False))

    return parts_of(tried), parts_of(present)
