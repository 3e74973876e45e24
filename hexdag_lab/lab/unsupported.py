"""`Run.unsupported`: the numbers in an agent's words that are not in the result, as it is now."""

from __future__ import annotations

from contextlib import suppress

from hexdag_lab.agents.prompts.number_sources import readable_results, texts_as_seen
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.written_numbers import unfound_numbers
from hexdag_lab.core.machine.answers import run_inputs_for, why_words_are_stale
from hexdag_lab.core.machine.memos import is_memo, number_sources
from hexdag_lab.core.runs.computation import NumberSources
from hexdag_lab.core.runs.run import NodeState, is_set_by_hand
from hexdag_lab.runtime.publish.run_view import RunView, read_input

MAX_REMEMBERED = 256  #: lookups, since a screen asks again at each update
_lookups: dict[tuple[object, ...], tuple[str, ...]] = {}


def unsupported_numbers(view: RunView, name: str) -> list[str]:
    """Return the numbers to mark in a node's words or memo; none for any other node. This does not wait."""
    state = view.state
    answer, record = state.dag.nodes[name].answer, state.nodes[name]
    has_code = bool(state.dag.nodes[name].answer_code)
    has_memo = is_memo(state, name) and not is_set_by_hand(record)
    if record.state is not NodeState.SUCCEEDED or not (has_code or has_memo):
        return []
    if answer is not None and answer.unsupported is not None and not why_words_are_stale(state, name):
        return list(answer.unsupported)
    words = answer.words if answer is not None and has_code else _memo_text(view, name)
    if not isinstance(words, str):
        return []
    return list(_look_up(view, name, words, number_sources(state, name)))


def _memo_text(view: RunView, name: str) -> object:
    with suppress(HexdagError, OSError):  # it is lost
        return view.result(name)
    return None


def _look_up(view: RunView, name: str, words: str, sources: NumberSources) -> tuple[str, ...]:
    # A result in the pool has no digest yet, so its fence stands for it.
    marks = tuple((node, result.sha256, view.state.nodes[node].fence) for node, result in sources.results.items())
    key = (view.id, view.state.fence, name, words, marks, sources.asked, sources.inputs_text)
    if (numbers := _lookups.get(key)) is None:
        keys = run_inputs_for(view.state, name) if is_memo(view.state, name) else {}
        inputs = {param: read_input(view, key) for param, key in keys.items()}
        results = texts_as_seen(sources, readable_results(sources, view.result), inputs)
        numbers = unfound_numbers(words, results=results, asked=sources.asked, inputs=sources.inputs_text)
        if len(_lookups) >= MAX_REMEMBERED:
            _lookups.clear()
        _lookups[key] = numbers
    return numbers
