"""What a model that votes or proposes may read of a run: its inputs, results and code.

A result with `preview=False` is hidden from models, as it is on screens.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Iterator, Sequence
from fnmatch import fnmatchcase
from functools import partial
from typing import Any

from hexdag_lab.agents.models.config import (
    Mind,
    NoAnswer,
)
from hexdag_lab.agents.prompts.context import (
    code_of,
    framed_lines,
    framed_whole,
    nearest,
    neighbourhood,
    without_tags,
)
from hexdag_lab.agents.prompts.data_text import value_text
from hexdag_lab.agents.prompts.run_inputs import DescribedInputs, RunInput
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import and_more, natural
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.deciding import assumptions_of
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import taker_of, tasks_for
from hexdag_lab.core.machine.answers import describe_cuts, why_words_are_stale
from hexdag_lab.core.machine.memos import number_sources
from hexdag_lab.core.machine.proposals.answer_reviews import hidden_nodes
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.agent_calls import CallOutcome
from hexdag_lab.core.runs.computation import AnswerAbove
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.runtime.agents.agent_runner import Context
from hexdag_lab.runtime.publish.run_view import RunView, has_no_preview, read_input
from hexdag_lab.serialization.preview import Preview, parts_of

from .whole_inputs import WholeInputs
from .working.briefing_text import words_text

_log = logging.getLogger(__name__)
RESULT_EVENTS = ("NodeSucceeded", "NodeReused")


def matching_names(patterns: Sequence[str], names: Iterable[str]) -> list[str]:
    """The names that are among these, or match one as a pattern."""
    if not patterns:
        return []
    return [name for name in names if name in patterns or any(fnmatchcase(name, each) for each in patterns)]


def planned_pattern(name: str) -> str:
    """The pattern for the nodes that models make of an operation."""
    return f"{name}_[1-9]*"


def watched_nodes(watches: Sequence[str], dag: Dag) -> list[str]:
    names = list(dag.entries)
    nodes = [
        node
        for name in watches
        for node in matching_names([name], names) or matching_names([planned_pattern(name)], names)
    ]
    return [*nodes, *tasks_for(watches, dag.nodes)]


def nodes_read(mind: Mind, dag: Dag) -> list[str]:
    read = [*matching_names(mind.reads, dag.entries), *tasks_for(mind.reads, dag.nodes)]
    return sorted({*read, *watched_nodes(mind.watches, dag)}, key=natural)


def stages_read(mind: Mind, run: RunView) -> list[str]:
    return [name for name in nodes_read(mind, run.state.dag) if is_stage(run.state, name)]


async def described_inputs(run: RunView, *, loads_large: bool = False) -> dict[str, RunInput]:
    inputs = DescribedInputs(run.state.inputs, partial(read_input, run), loads_large=loads_large)
    if not inputs:
        return {}
    return await asyncio.to_thread(lambda: dict(inputs))  # other agents share this loop, and a table loads slowly


def why_unreadable(agent: str, node: str) -> str:
    fix = "take it out of reads= or watches=, or remove that option"
    return f"{agent} may not read {node}, because it has preview=False; {fix}"


def results_read(context: Context, mind: Mind) -> tuple[dict[str, Any], list[str]]:
    """The results that an agent reads, by node, and the parts of the prompt that explain them or name missing ones.

    Those parts are in no recording's key, since earlier releases have recorded their requests without them."""
    run = context.run
    takers = {taker_of(spec) for spec in run.state.dag.nodes.values()} if mind.reads else set()
    others = [each for each in mind.reads if not matching_names([each], run.state.dag.entries)]
    # An input is read only by its exact name, so that reads="*" shows no more than it did.
    values = {name: masked(name, read_input(run, name)) for name in others if name in run.state.inputs}
    missing = [f"{each} is not in the graph" for each in others if each not in (*values, *takers)]
    for name in nodes_read(mind, run.state.dag):
        if _is_hidden(run, name):
            raise NoAnswer(CallOutcome.REFUSED, why_unreadable(context.agent, name))
        if is_stage(run.state, name):  # its results are those of the cases
            continue
        state = run.state.nodes[name].state
        if state is NodeState.SUCCEEDED:
            values[name] = run.result(name)
        else:
            missing.append(f"{name} is {state.value.lower()}")
    remarks = [text for name in values if name in run.state.dag for text in _about_answer(run.state, name)]
    read_nodes = [name for name in values if name in run.state.dag]
    sources = sorted({*read_nodes, *run.state.dag.above(*read_nodes)})
    remarks += (without_tags(text) for name in sources for text in describe_cuts(run.state, name))
    if missing:
        remarks.append(f"Results that you would read, but there are none: {'; '.join(missing)}.")
    return values, remarks


def _about_answer(state: RunState, name: str) -> Iterator[str]:
    """Yield the words and the assumptions of a computed result. They may name what should be looked at next."""
    answer = state.dag.nodes[name].answer
    if answer is None or not answer.source or hidden_nodes(state, name):
        return
    is_stale = bool(why_words_are_stale(state, name))
    yield words_text(AnswerAbove(name, answer.source, masked_words(answer.words), is_stale))
    lines = [
        f"{each.question} {each.name} = {each.option!r}, of {list(each.options)}"
        for each in assumptions_of(answer, name).values()
    ]
    if lines:
        assumptions = framed_whole(masked_words("\n".join(lines)), name)
        yield f"The assumptions of {name}:\n{assumptions}"


def results_above(run: RunView, memo: str) -> dict[str, str]:
    """Return the results from which a memo may take its numbers, each under a title."""
    from hexdag_lab.agents.prompts.number_sources import readable_results  # most runs have no memo

    sources = number_sources(run.state, memo)
    texts = {}
    for name, value in readable_results(sources, run.result).items():
        title = f"The text of {name}, which nobody has computed" if name in sources.memos else f"The result of {name}"
        texts[title] = masked_words(value_text(value))
    return texts


def whole_results_text(inputs: WholeInputs) -> list[str]:
    """The part of a prompt with the results that an agent reads; nothing if there are none."""
    for gap in inputs.gaps():
        _log.warning("%s", gap)
    return [f"Results that you read in full:\n{inputs.text}"] if inputs.text else []


def surroundings_text(
    run: RunView, focus: Iterable[str], depth: int | None, mind: Mind, added: Iterable[NodeSpec] = ()
) -> Iterator[str]:
    """The parts of a prompt with the code of `added` and of the nodes around `focus`, and the columns of results."""
    state, near = run.state, nearest(run.state, focus, depth)
    if code := code_of([*added, *(state.dag.entries[name].spec for name in near)], 2 * mind.context_tokens):
        yield f"The code of nodes, nearest first:\n{code}"
    shown = [name for name in near if state.nodes[name].preview is not None]
    if columns := "\n".join(line for name in shown for line in _columns(name, run.result_preview(name))):
        yield f"The columns of results:\n{framed_lines(columns, 'results', mind.context_tokens)}"


def _columns(name: str, preview: Preview) -> Iterator[str]:
    """A line for each table in a result, with the names and types of its columns, and without rows."""
    if preview.kind == "table":
        columns = [f"{column['name']} {column['type']}" for column in preview.data["columns"]]
        more = preview.data["shape"][-1] - len(columns) if len(preview.data["shape"]) > 1 else 0
        yield f"{name}: " + ", ".join([*columns, and_more(more)] if more > 0 else columns)
    for key, part in parts_of(preview):
        yield from _columns(f"{name}[{key}]", part)


def look_function(state: RunState, mind: Mind) -> Callable[[str, int], str]:
    return lambda focus, depth: neighbourhood(state, focus, depth, mind.context_tokens)


def preview_function(run: RunView) -> Callable[[str], str | None]:
    """Returns the beginning of a result, if it is in the journal and so needs no fetch."""

    def preview(node: str) -> str | None:
        rec = run.state.nodes[node]
        if rec.result is None or rec.result.inline is None or _is_hidden(run, node):
            return None
        try:
            return repr(run.result(node))
        except Exception:  # __repr__ is the user's code, or the result cannot be read here
            return None

    return preview


def _is_hidden(run: RunView, node: str) -> bool:
    """Whether `preview=False` hides a result, from models as well."""
    return has_no_preview(run, run.state.dag.entries[node].spec, run.state.nodes[node])
