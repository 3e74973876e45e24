"""How events change a run's `Rulebook`, and the nodes whose answers are checked: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.rules import with_plain_line
from hexdag_lab.core.runs.inputs import readers
from hexdag_lab.core.runs.reuse import Reuse
from hexdag_lab.core.runs.run import NodeRecord, NodeState

from . import events as ev
from .answers import fitting_answer
from .execution.readiness import recount_upstreams, with_downs
from .proposals import evolve_versions
from .rules import line_to_write, rules_of_task
from .state import RunState, answer_key
from .steps.evolve_restarts import only_noted

#: the fields of a record that a check must leave as they were
_OUTCOME = (
    "state", "why", "result", "preview", "output", "files", "changed_file", "stale", "seconds", "version", "reuse",
    "worker", "code", "calls", "had_result", "notes",
)  # fmt: skip


def _with_rulebook(state: RunState, **fields: Any) -> RunState:
    return state._replace(rulebook=state.rulebook._replace(**fields))


def _file_read(state: RunState, event: ev.RulesFileRead) -> RunState:
    return _with_rulebook(state, text=event.file.text, path=event.file.path)


def _rule_written(state: RunState, event: ev.RuleWritten) -> RunState:
    """Only this line joins the text. What people have edited meanwhile has to differ from it at the next reading."""
    unwritten = tuple(pair for pair in state.rulebook.unwritten if pair[0] != event.source)
    text = with_plain_line(state.rulebook.text, event.line)
    return _with_rulebook(state, text=text, unwritten=unwritten)


# -- checks


def _check_began(state: RunState, event: ev.AnswerCheckBegan) -> RunState:
    name = event.node
    record = state.nodes[name]
    has_result = record.state is NodeState.SUCCEEDED
    earlier = record if has_result and not record.why_stale else None
    if has_result and earlier is None:
        state = _with_stale_dependents(state, name)
    if has_result and name not in state.versions[-1].remade:  # for the receipt of the version's proposal
        version = state.versions[-1]
        state = state._replace(
            versions=(*state.versions[:-1], version._replace(remade=version.remade.set(name, record)))
        )
    state = _with_rulebook(_with_earlier_steps(state, name), checks=state.rulebook.checks.updated({name: earlier}))
    state = state._replace(left=state.left + has_result, wave=min(state.wave, state.dag.level(name)))
    had_result = record.had_result or has_result
    return _with_new_task(state, name, why="its agent checks it against the changed rules", had_result=had_result)


def _with_earlier_steps(state: RunState, name: str) -> RunState:
    """A check begins a new pass. If the answer stands, a reader still needs the tries that have led to it."""
    answer, earlier_steps = state.dag.nodes[name].answer, state.rulebook.earlier_steps
    if answer is None:
        return state
    key = answer_key(name, answer)
    steps = (*earlier_steps.get(key, ()), *state.steps.scope(name, "").progress.steps)
    return _with_rulebook(state, earlier_steps=earlier_steps.updated({key: tuple(dict.fromkeys(steps))}))


def _check_ended(state: RunState, event: ev.AnswerCheckEnded) -> RunState:
    name, rulebook = event.node, state.rulebook
    answer = state.dag.nodes[name].answer
    if event.failure is None and name in rulebook.checks and answer is not None:
        kept = {answer_key(name, answer): rules_of_task(state, name)}
        state = _with_rulebook(state, kept=rulebook.kept.updated(kept))
    state = _with_rulebook(state, checks=rulebook.checks.without([name]))
    state = state._replace(outstanding=state.outstanding - state.nodes[name].submitted)
    if (earlier := rulebook.checks.get(name)) is None:  # its code runs next
        return _with_new_task(state, name, why="")
    outcome = {field: getattr(earlier, field) for field in _OUTCOME}
    return _with_new_task(state._replace(left=state.left - 1), name, **outcome)


def _with_new_task(state: RunState, name: str, /, **fields: Any) -> RunState:
    """Return the state in which nothing is left of a node's last attempt. It waits, unless `fields` say otherwise."""
    record = evolve_versions.untried(state.nodes[name])
    notes = record.notes._replace(is_outdated=True)
    record = record._replace(reuse=Reuse(made=record.reuse.made))
    record = record._replace(
        state=NodeState.WAITING, submitted=False, result=None, failure=None, decision=None, waits_for="", notes=notes
    )
    state = _with_rulebook(state, tasks=state.rulebook.tasks.without([name]))
    state = state._replace(nodes=state.nodes.set(name, record._replace(**fields)), dues=state.dues.without([name]))
    return recount_upstreams(state, with_downs(state.dag, [name]))


def _with_stale_dependents(state: RunState, name: str) -> RunState:
    """The nodes below rest on a result that will not come back."""
    records: dict[str, NodeRecord] = {}
    for dependent in state.dag.dependents(name):
        record = state.nodes[dependent]
        if record.state is NodeState.SUCCEEDED and not (record.stale or record.set_by):
            records[dependent] = record._replace(stale=f"its input {name} ran again")
    return state._replace(nodes=state.nodes.update(records))


def _checks_after_version(before: RunState, state: RunState, event: ev.VersionCommitted) -> RunState:
    """End the checks whose answers are gone. The others go on, but may have lost the result to return to."""
    change = event.changeset
    touched = {*change.touches, *event.restarted, *event.rerun, *readers(state.dag, state.inputs, change)}
    checks = {}
    for name, earlier in state.rulebook.checks.items():
        if name not in state.dag or change.results.get(name) is not None:
            continue
        is_outdated = not touched.isdisjoint({name, *state.dag.above(name)})
        if is_outdated and earlier is not None:
            state = _with_stale_dependents(state, name)
        old, new = before.dag.nodes[name].answer, fitting_answer(state, name)
        if old is None or new is None or (is_outdated and not new.source):
            continue
        if answer_key(name, old) == answer_key(name, new):
            checks[name] = None if is_outdated else earlier
    return _with_rulebook(state, checks=FrozenDict(checks))


# -- follow-ups, which get the state before an event and the state after it


def _seats_changed(before: RunState, state: RunState, event: ev.RunStarted | ev.SeatTaken) -> RunState:
    instructions = {seat.id: seat.instructions for seat in state.seats.values() if seat.instructions is not None}
    first = state.rulebook.first_instructions
    if instructions.keys() <= first.keys():
        return state
    return _with_rulebook(state, first_instructions=first.updated({**instructions, **first}))


def _submitted(before: RunState, state: RunState, event: ev.AttemptsSubmitted) -> RunState:
    if not state.has_analyst:
        return state
    tasks = {name: rules_of_task(state, name) for name, _ in event.nodes if state.dag.nodes[name].agent}
    return _with_rulebook(state, tasks=state.rulebook.tasks.updated(tasks)) if tasks else state


def _version_committed(before: RunState, state: RunState, event: ev.VersionCommitted) -> RunState:
    if state.rulebook.tasks:
        # A note lets a conversation go on, unless that has ended with an answer.
        going_on = {name for name in only_noted(before, event) if state.dag.nodes[name].answer is None}
        renewed = {*event.changeset.nodes, *event.restarted, *event.rerun} - going_on
        state = _with_rulebook(state, tasks=state.rulebook.tasks.without(renewed))
    if state.rulebook.checks:
        state = _checks_after_version(before, state, event)
    return _with_line_due(state, event.proposal)


def _superseded(before: RunState, state: RunState, event: ev.ProposalSuperseded) -> RunState:
    """A decision that the run has already is still written, since the file may disagree."""
    choice = state.proposals[event.proposal].changeset.intent.choice
    if choice is None or event.other:
        return state
    answers = filter(None, (spec.answer for spec in state.dag.nodes.values()))
    is_in_force = any(answer.decided.get(choice.name) == choice.option for answer in answers)
    return _with_line_due(state, event.proposal) if is_in_force else state


def _with_line_due(state: RunState, id_: str) -> RunState:
    proposal = state.proposals.get(id_)  # a trial simulates a version without one
    if proposal is None or not (line := line_to_write(state, proposal)):
        return state
    return _with_rulebook(state, unwritten=(*state.rulebook.unwritten, (id_, line)))


def _succeeded(before: RunState, state: RunState, event: ev.NodeSucceeded) -> RunState:
    """The rules were changed back before the agent got them, so the code has run instead."""
    checks = state.rulebook.checks
    if event.node not in checks:
        return state
    if (earlier := checks[event.node]) is not None and earlier.result != event.result:
        state = _with_stale_dependents(state, event.node)
    return _with_rulebook(state, checks=checks.without([event.node]))


RULE_EVOLVERS: dict[type, Callable[[RunState, Any], RunState]] = {
    ev.RulesFileRead: _file_read,
    ev.RuleWritten: _rule_written,
    ev.AnswerCheckBegan: _check_began,
    ev.AnswerCheckEnded: _check_ended,
}

RULE_FOLLOW_UPS: dict[type, Callable[[RunState, RunState, Any], RunState]] = {
    ev.RunStarted: _seats_changed,
    ev.SeatTaken: _seats_changed,
    ev.AttemptsSubmitted: _submitted,
    ev.VersionCommitted: _version_committed,
    ev.ProposalSuperseded: _superseded,
    ev.NodeSucceeded: _succeeded,
}
