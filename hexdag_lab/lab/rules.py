"""Brings a run up to date with the team's rules: their text, their decisions, and the check of marked answers."""

from __future__ import annotations

import time
from collections.abc import Iterable
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.deciding import assumptions_of
from hexdag_lab.core.dag.intent import OptionChoice
from hexdag_lab.core.dag.rules import decided_lines
from hexdag_lab.core.machine import decisions, rule_checks
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.computation import RulesFile

from . import proposal as proposal_api
from . import results
from .connection.connection import Connection
from .rules_file import keep_writing, read_file, send_and_see, write_lines


def read_rules(connection: Connection, run_id: str) -> None:
    """Give a run the rules as they are now. Each decided line that has changed becomes the owner's proposal."""
    write_lines(connection, run_id)  # else the file would seem to take a decision back
    state = connection.feed(run_id).state
    file = read_file(connection.rules_path, state.rulebook.text)
    if not state.finished and (file.text, file.path) != (state.rulebook.text, state.rulebook.path):
        # The proposals come first, since only the difference from the run's text says that they are due.
        if not state.rulebook.is_fork:
            _propose_changed_lines(connection, state, file)
        send_and_see(connection, run_id, ms.SetRulesFile(time.time(), connection.owner.id, file))
    keep_writing(connection, run_id)


def _propose_changed_lines(connection: Connection, state: RunState, file: RulesFile) -> None:
    answers = (assumptions_of(spec.answer, node) for node, spec in state.dag.nodes.items())
    keys = [(each.name, each.question) for assumptions in answers for each in assumptions.values()]
    old, new = decided_lines(state.rulebook.text, keys), decided_lines(file.text, keys)
    for name, question in {**old, **new}:
        option = new.get((name, question))
        if option == old.get((name, question)):
            continue
        holders = [each for each in decisions.holders_of(state, name).values() if each.question == question]
        if not holders:
            continue
        options = sorted({each for holder in holders for each in holder.options})
        if option is not None and option not in options:
            guess = get_close_matches(option, options, n=1, cutoff=0)[0]
            text = f"{file.path} sets {name} to {option!r}, which no answer offers, so their agents are asked about it"
            results.warn_user(f"{text}; did you mean {guess!r}?", UserWarning)
            continue
        _propose(connection, state.run, OptionChoice(name, question, option, is_from_file=True), file)


def _propose(connection: Connection, run_id: str, choice: OptionChoice, file: RulesFile) -> None:
    feed = connection.feed(run_id)
    for proposal in feed.state.open_proposals():
        earlier = proposal.changeset.intent.choice
        is_same_line = earlier is not None and (earlier.name, earlier.question) == (choice.name, choice.question)
        if earlier is not None and earlier.is_from_file and is_same_line:  # it was edited again during the vote
            proposal_api.ProposalHandle(connection, run_id, proposal.id).withdraw()
    change = decisions.change_for(feed.state, choice)
    if not change.empty:
        reason = f"as in {Path(file.path).name}" if file.path else "the lab has no rules"
        proposal_api.submit(connection, run_id, change, by=None, reason=reason, title=change.title)


def read_for_new_analyst(connection: Connection) -> None:
    """Give the rules to the runs that this lab has started before any of their agents computed."""
    for run_id in connection.started_runs.intersection(connection.held.unfinished()):
        if connection.feed(run_id).state.has_analyst:
            with suppress(Refused):  # a question's cell says what is wrong with the file
                begin_writing(connection, run_id)


def begin_writing(connection: Connection, run_id: str) -> None:
    """Give the rules to a run that this lab has started without an analyst, and write its lines from now on."""
    is_new = run_id in connection.started_runs and run_id not in connection.rule_writers
    if is_new and not connection.feed(run_id).state.rulebook.is_fork:
        read_rules(connection, run_id)


def check_answers(connection: Connection, run_id: str, nodes: Iterable[str], *, by: Agent | str | None = None) -> None:
    """Send the marked answers among some nodes to their agents. This does not wait for them."""
    state = connection.feed(run_id).state
    if names := tuple(name for name in nodes if rule_checks.needs_check(state, name)):
        connection.surroundings.update(run_id)  # the model's key may have been set since
        send_and_see(connection, run_id, ms.CheckAnswers(time.time(), name_of(by or connection.owner), names))
