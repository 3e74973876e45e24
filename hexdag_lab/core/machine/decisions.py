"""Decisions on assumptions as changes of a run's graph. `core.dag.deciding` says how an answer records them.

A decision and an answer may be under way at once. Whichever is applied second takes in the other:

    the decision comes second   it is made again for the graph as it is then, and its voters see the new answer too
    the answer comes second     it gets the decided option as it is applied, and its code runs with that
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.titles import as_title
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.answer import CodeAnswer
from hexdag_lab.core.dag.assumptions import WrittenAssumption
from hexdag_lab.core.dag.changeset import Changeset, Handling, NodeChange
from hexdag_lab.core.dag.deciding import KnownAssumption, answer_with, assumptions_of, following, known_by_name
from hexdag_lab.core.dag.intent import OptionChoice
from hexdag_lab.core.proposals.proposal import Proposal

from .answers import fitting_answer
from .assumptions import known_assumptions
from .state import RunState

MAX_NAMED = 3  #: answers in a title or an error
_RUNS_AGAIN = Handling("restart", "rerun")
_KEEPS_WORK = Handling("finish_old", "keep")


def choice_of(state: RunState, name: str, option: str | None, only: Iterable[str] | None = None) -> OptionChoice:
    """Return the decision that the arguments of `Run.decide` mean. Raises `Refused`."""
    holders = holders_of(state, name)
    if not holders:
        names = sorted({each for node, spec in state.dag.nodes.items() for each in assumptions_of(spec.answer, node)})
        fix = f"choose among {listed(names)}" if names else "none of its answers has one, so correct them with a note"
        raise Refused(f"no answer of run {state.run} has the assumption {name!r}", rule="assumption", fix=fix)
    if only is None:
        return _choice_for_all(name, option, holders)
    nodes = tuple(sorted(set(only)))
    fix = f"name answers that have it: {listed(list(holders), most=MAX_NAMED)}"
    if not nodes:
        raise Refused(f"only= names no answer for {name}", rule="assumption", fix=fix)
    for node in nodes:
        if node not in holders:
            raise Refused(f"{node} does not have the assumption {name}", rule="assumption", fix=fix)
        if option is not None:
            _check_option(f"{name} of {node}", option, holders[node].options)
    return OptionChoice(name, "", option, nodes)


def _choice_for_all(name: str, option: str | None, holders: dict[str, WrittenAssumption]) -> OptionChoice:
    askers = {written.question: node for node, written in holders.items()}
    if len(askers) > 1:
        questions = listed([f"{question!r} in {node}" for question, node in askers.items()])
        fix = "name the answers that you mean with only="
        raise Refused(f"{name} stands for different questions: {questions}", rule="assumption", fix=fix)
    options = dict.fromkeys(each for written in holders.values() for each in written.options)
    _check_option(name, option, tuple(options))
    return OptionChoice(name, next(iter(askers)), option)


def _check_option(subject: str, option: object, options: tuple[str, ...]) -> None:
    if option not in options:
        fix = f"choose among {listed([repr(each) for each in options])}"
        if option is None:
            fix += "; None goes only with only=, and makes those answers follow the run's decision again"
        raise Refused(f"{subject} has no option {option!r}", rule="option", fix=fix)


def holders_of(state: RunState, name: str) -> dict[str, WrittenAssumption]:
    """Return the nodes whose answers have an assumption."""
    found = {node: assumptions_of(state.dag.nodes[node].answer, node).get(name) for node in sorted(state.dag.nodes)}
    return {node: written for node, written in found.items() if written is not None}


def change_for(state: RunState, choice: OptionChoice) -> Changeset:
    """Return the change that carries out a decision. Only the answers whose option moves run again."""
    answers = {}
    for node, written in _targets(state, choice).items():
        answer = state.dag.nodes[node].answer
        assert answer is not None
        answers[node] = _decided(state, node, answer, written, choice)
    change = _with_answers(state, Changeset.on(state.dag), answers)
    return replace(change, title=title_of_choice(choice)).with_intent(choice=choice)


def title_of_choice(choice: OptionChoice) -> str:
    nodes = listed(choice.only, most=MAX_NAMED)
    if choice.option is not None:
        return as_title(f'Decide {choice.name} = "{choice.option}" for {nodes or "all answers"}')
    if nodes:
        return as_title(f"Let {nodes} follow the run's decision on {choice.name}")
    return as_title(f"Leave {choice.name} undecided")


def _targets(state: RunState, choice: OptionChoice) -> dict[str, WrittenAssumption]:
    holders = holders_of(state, choice.name)
    if choice.only:
        named = {node: holders[node] for node in choice.only if node in holders}
        return {node: written for node, written in named.items() if choice.option in (None, *written.options)}
    holders = {node: written for node, written in holders.items() if written.question == choice.question}
    if not any(choice.option in (None, *written.options) for written in holders.values()):
        return {}
    # An agent that is answering again is not interrupted, unless no other answer could record the decision.
    standing = {node: written for node, written in holders.items() if fitting_answer(state, node) is not None}
    return standing or holders


def _decided(
    state: RunState, node: str, answer: CodeAnswer, written: WrittenAssumption, choice: OptionChoice
) -> CodeAnswer:
    name, option = choice.name, choice.option
    own, decided = set(answer.own), answer.decided.without([name])
    if not choice.only:
        answer = replace(answer, decided=decided if option is None else decided.updated({name: option}))
        return answer if option is None or name in own else answer_with(answer, node, {name: option})
    if option is not None:
        return replace(answer_with(answer, node, {name: option}), own=tuple(sorted(own | {name})))
    if name not in own:
        return answer
    known = (each for each in known_assumptions(state, node) if (each.name, each.question) == (name, written.question))
    if (for_all := next(known).decided) is not None:
        decided = decided.updated({name: for_all})
    # If the run has no decision that it can follow, it goes back to what its agent had chosen.
    option = for_all if for_all in written.options else answer.worded_options.get(name)
    answer = replace(answer, decided=decided, own=tuple(sorted(own - {name})))
    return answer if option is None else answer_with(answer, node, {name: option})


def _with_answers(state: RunState, change: Changeset, answers: dict[str, CodeAnswer]) -> Changeset:
    """Return a change that also gives these answers to its nodes; the same object if they have them already."""
    nodes, handling = dict(change.nodes), dict(change.handling)
    new_specs = change.new_specs
    for node, answer in answers.items():
        old = state.dag.nodes.get(node)
        spec = new_specs.get(node, old)
        assert spec is not None
        if answer == spec.answer:
            continue
        nodes[node] = NodeChange(None if old is None else old.digest, spec.with_answer(answer))
        if old is not None:
            handling.setdefault(node, _KEEPS_WORK if answer.source == spec.answer_code else _RUNS_AGAIN)
    if nodes == dict(change.nodes):
        return change
    change = replace(change, nodes=FrozenDict(nodes), handling=FrozenDict(handling), target=None)
    return replace(change, target=state.dag.apply(change))


# -- a decision and an answer at once


def refreshed(state: RunState, change: Changeset) -> Changeset:
    """Return a proposed decision for the graph as it is now; the same object if it does what it did."""
    assert change.intent.choice is not None
    present_change = change_for(state, change.intent.choice)
    return change if present_change.digest == change.digest else present_change


def with_decisions(state: RunState, proposal: Proposal, change: Changeset) -> Changeset:
    """Return an approved change in which the answers that it brings follow the run's decisions.

    An answer also comes with a copied question, or comes back when a note or a new wording is taken back."""
    if change.intent.is_revert or change.intent.choice is not None:
        return change
    answers = {}
    new_specs = change.new_specs
    for node in change.touches:
        spec = new_specs.get(node) or state.dag.nodes.get(node)
        if spec is None or spec.answer is None or node in change.removed or not assumptions_of(spec.answer, node):
            continue
        if proposal.is_answer:
            answers[node] = following(spec.answer, node, known_assumptions(state, node))
        elif node not in state.dag or fitting_answer(state, node) is None:
            answers[node] = _caught_up(spec.answer, node, known_assumptions(state, node))
    return _with_answers(state, change, answers)


def _caught_up(answer: CodeAnswer, node: str, known: Iterable[KnownAssumption]) -> CodeAnswer:
    """Return an earlier answer with the decisions that it has missed. It keeps its own options."""
    shared = known_by_name(assumptions_of(answer, node), known)
    missed = {name: each.decided for name, each in shared.items() if each.decided is not None}
    options = {name: option for name, option in missed.items() if name not in answer.own}
    return replace(answer_with(answer, node, options), decided=answer.decided.updated(missed))
