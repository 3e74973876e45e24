"""What `Run` gives of a node whose agent computes: its words, its conversation, and no debugger or study."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, Refused
from hexdag_lab.core.dag.answer import NEW_WORDS
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.answers import computes, why_words_are_stale
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.run import is_set_by_hand
from hexdag_lab.runtime.publish.run_view import RunView

from . import rules, runs
from .connection.connection import Connection
from .kernel import run_variable
from .notes import with_note
from .proposal import submit
from .results import awaited_result
from .unsupported import unsupported_numbers


def explanation_of(view: RunView, name: str, result: Any) -> str:
    """Return an agent's words for a node that has this result. If they may be wrong, a first sentence says why."""
    state = view.state
    words = _words_of(state, name, result)
    if state.dag.nodes[name].answer is not None and (cause := why_words_are_stale(state, name)):
        return f"These words were written for {cause}, and may not fit the present result.\n\n{words}"
    if numbers := unsupported_numbers(view, name):
        # Semicolons, because the numbers may have commas.
        subject = "This number is" if len(numbers) == 1 else "These numbers are"
        return f"{subject} not in the result, and may be wrong: {'; '.join(numbers)}.\n\n{words}"
    return words


def _words_of(state: RunState, name: str, result: Any) -> str:
    spec = state.dag.nodes[name]
    if spec.answer is not None:
        return spec.answer.words
    if spec.agent is not None and isinstance(result, str):
        return result
    run = run_variable(state.run)
    fix = f"{run}.result({name!r}) has its value; only an LLMAgent with python=True explains a result"
    raise Refused(f"no agent has answered {name} in words", rule="no-answer", fix=fix)


def renew_words(connection: Connection, run_id: str, name: str, timeout: float | None) -> None:
    """Wait for a node, and for the check of its answer if that is marked. If its words are old, ask for new ones."""
    give_up = None if timeout is None else time.monotonic() + timeout

    def seconds_left() -> float | None:
        return None if give_up is None else max(0.0, give_up - time.monotonic())

    awaited_result(connection, run_id, name, seconds_left())
    rules.check_answers(connection, run_id, [name])
    awaited_result(connection, run_id, name, seconds_left())
    connection.keep_results_of(run_id)  # only a stored input has the digest that tells whether it is equal
    state = connection.feed(run_id).state
    if not why_words_are_stale(state, name):
        return
    run = run_variable(run_id)
    if is_set_by_hand(state.nodes[name]):  # such a node takes no note
        fix = f"{run}.rerun({name!r}) computes it again"
        raise Refused(f"the result of {name} was set by hand, so its agent cannot explain it", rule="note", fix=fix)
    note = submit(connection, run_id, with_note(state.dag, name, NEW_WORDS), by=None, reason=NEW_WORDS)
    if (outcome := note.wait(seconds_left())) is not ProposalState.APPLIED:
        fix = f"{run}.proposal({note.id!r}) says why; without fresh=True you get the old words"
        raise Refused(f"the note that asks {name} for new words is {outcome.value.lower()}", rule="note", fix=fix)
    awaited_result(connection, run_id, name, seconds_left())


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
