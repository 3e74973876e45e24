"""What `Run` gives of a node whose agent computes: its words, its conversation, and no debugger or study."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, Refused, StaleWarning
from hexdag_lab.core.dag.answer import NEW_WORDS
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.answers import computes, why_words_are_stale
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import is_set_by_hand
from hexdag_lab.runtime.publish.run_view import RunView

from . import runs
from .connection.connection import Connection
from .kernel import run_variable
from .results import warn_each_time


def words_of(state: RunState, name: str, result: Any) -> str:
    """Return the words with which an agent has answered a node that has this result. Warn if they do not fit it."""
    spec = state.dag.nodes[name]
    if spec.answer is not None:
        if why := why_words_are_stale(state, name):
            warn_each_time(StaleWarning(f"the words of {name} were written for {why}; {_how_to_renew(state, name)}"))
        return spec.answer.words
    if spec.agent is not None and isinstance(result, str):
        return result
    run = run_variable(state.run)
    fix = f"{run}.result({name!r}) has its value; only an LLMAgent with python=True explains a result"
    raise Refused(f"no agent has answered {name} in words", rule="no-answer", fix=fix)


def _how_to_renew(state: RunState, name: str) -> str:
    run = run_variable(state.run)
    if is_set_by_hand(state.nodes[name]):  # such a node takes no note
        return f"its result was set by hand, and {run}.rerun({name!r}) computes it again"
    return f"to ask for new words, call {run}.steer({name!r}, {NEW_WORDS!r})"


def view_with_conversation(connection: Connection, view: RunView, name: str) -> RunView:
    """Return the run that has a node's conversation. For an answer that a fork has inherited, that is its parent."""
    spec = view.dag.nodes.get(name)
    if spec is None or spec.answer is None or spec.answer.given_in is None or view.steps(name):
        return view
    run_id, seq = spec.answer.given_in
    try:
        runs.load(connection, run_id)
    except HexdagError:  # it was deleted, or the fork was imported without it
        return view
    state = replayed(connection.feed(run_id).events[:seq])
    answers = (version.dag.nodes[name].answer for version in state.versions if name in version.dag)
    if not any(answer is not None and answer.words == spec.answer.words for answer in answers):
        return view  # another run has got that id since
    return RunView(state, connection.client.reader(run_id), connection.owner.id)


def refusal_to_debug(spec: NodeSpec) -> Refused:
    """Return why the debugger does not run a node whose agent computes."""
    name = spec.name
    if not spec.answer_code:
        fix = f"print(run.conversation({name!r})) shows what {spec.agent} has tried"
        return Refused(f"{name} is a task for {spec.agent}, and has no function to debug", rule="task", fix=fix)
    fix = f"read run.source({name!r}); if you trust it, paste it into a cell, and call it with run.inputs({name!r})"
    return Refused(f"the code of {name} is by {spec.agent}, so it runs only in its sandbox", rule="task", fix=fix)


def refuse_in_study(state: RunState, may_change: Iterable[str], scored: Iterable[str]) -> None:
    """Raise `Refused` if experiments would have to run a node whose agent computes. A study calls no agent's code."""
    dag = state.dag
    changeable = {name for name in may_change if name in dag}
    scored_nodes = {name.partition(".")[0] for name in scored} & dag.nodes.keys()  # "node.key" names a part
    repeated = (changeable | dag.below(*changeable)) & (scored_nodes | dag.above(*scored_nodes))
    for name in sorted(repeated):
        if computes(state, dag.nodes[name]):
            problem = f"experiments would have to run {name}, whose code is by an agent and stays in its own sandbox"
            fix = "read run.code(), which has it as an ordinary function, and study a run of that file"
            raise Refused(problem, rule="answer", fix=fix)
