"""A lab's side of the team's rules: it reads the file for its runs, and writes their decisions into it."""

from __future__ import annotations

import fcntl
import os
import threading
import time
from collections.abc import Iterable
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base.errors import HexdagError, Refused
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.dag import deciding
from hexdag_lab.core.dag.intent import OptionChoice
from hexdag_lab.core.dag.rules import MAX_RULES, decided_lines, lines_that_decide, squeezed, with_line
from hexdag_lab.core.machine import decisions, rule_checks
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.rules import writes_rules
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.rulebook import RulesFile

from . import proposal as proposal_api
from . import results
from .connection.connection import Connection

# -- the file


def read_file(path: Path | None, known_text: str) -> RulesFile:
    """Return the rules in a file; `known_text` if it is missing. Raises `Refused` if they cannot be used."""
    if path is None:
        return RulesFile()
    try:
        with path.open(encoding="utf-8-sig") as file:
            fcntl.flock(file, fcntl.LOCK_SH)
            text = file.read(MAX_RULES + 1)
    except FileNotFoundError:
        return RulesFile(known_text, str(path))
    except UnicodeError:
        raise Refused(f"{path} is not in UTF-8", rule="rules", fix="save it with that encoding") from None
    except OSError as error:
        fix = "correct that, or open the lab with rules=None"
        raise Refused(f"the rules in {path} cannot be read: {error.strerror}", rule="rules", fix=fix) from None
    if len(text) > MAX_RULES:
        fix = "shorten it, and give longer documents to a question as a Path"
        raise Refused(f"{path} has over {MAX_RULES:,} characters, and each prompt would too", rule="rules", fix=fix)
    for line in lines_that_decide(text):
        if (other := decided_lines(text)[line.name, line.question]) != line.option:
            problem = f"{path} has two lines for {line.name}, with {line.option!r} and {other!r}"
            raise Refused(problem, rule="rules", fix="delete the one that is wrong")
    return RulesFile(masked_words(text), str(path))


def write_line(path: Path, line: str) -> None:
    """Add or replace one line. The file is edited in place, so that its lock, its links and its permissions stay."""
    with os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT, 0o666), "r+b") as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # `filelock` would leave a second file in the user's folder
        old = file.read()
        new = with_line(old.decode(), line).encode()
        if new != old:
            file.seek(0)
            file.write(new)
            file.truncate()


# -- reading for a run


def rules_at_start(connection: Connection, inherited_text: str | None, *, has_analyst: bool) -> RulesFile | None:
    """Return the rules with which a run starts. A fork has `inherited_text`, and keeps that if there is no file."""
    path = connection.rules_path
    if path is None:
        return None if inherited_text is None else RulesFile(inherited_text)
    try:
        return read_file(path, inherited_text or "")
    except Refused:
        if has_analyst:
            raise
        return RulesFile(inherited_text or "")  # no agent of this run would get them


def read_rules(connection: Connection, run_id: str) -> None:
    """Give a run the rules as they are now. Each decided line that has changed becomes the owner's proposal."""
    write_lines(connection, run_id)  # else the file would seem to take a decision back
    state = connection.feed(run_id).state
    file = read_file(connection.rules_path, state.rulebook.text)
    if not state.finished and (file.text, file.path) != (state.rulebook.text, state.rulebook.path):
        # The proposals come first, since only the difference from the run's text says that they are due.
        if not state.rulebook.is_fork:
            _propose_changed_lines(connection, state, file)
        _send(connection, run_id, ms.SetRulesFile(time.time(), connection.owner.id, file))
    keep_writing(connection, run_id)


def _propose_changed_lines(connection: Connection, state: RunState, file: RulesFile) -> None:
    old, new = decided_lines(state.rulebook.text), decided_lines(file.text)
    for name, question in {**old, **new}:
        option = new.get((name, question))
        if option == old.get((name, question)):
            continue
        answers = (deciding.assumptions_of(spec.answer, node).get(name) for node, spec in state.dag.nodes.items())
        holders = [each for each in answers if each is not None and squeezed(each.question) == question]
        if not holders:
            continue
        options = sorted({each for holder in holders for each in holder.options})
        if option is not None and option not in options:
            guess = get_close_matches(option, options, n=1, cutoff=0)[0]
            text = f"{file.path} sets {name} to {option!r}, which no answer offers, so their agents are asked about it"
            results.warn_user(f"{text}; did you mean {guess!r}?", UserWarning)
            continue
        _propose(connection, state.run, OptionChoice(name, holders[0].question, option, is_from_file=True), file)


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
        state = connection.feed(run_id).state
        if state.has_analyst and run_id not in connection.rule_writers and not state.rulebook.is_fork:
            with suppress(Refused):  # a question's cell says what is wrong with the file
                read_rules(connection, run_id)


def check_answers(connection: Connection, run_id: str, nodes: Iterable[str], *, by: Agent | str | None = None) -> None:
    """Send the marked answers among some nodes to their agents. This does not wait for them."""
    state = connection.feed(run_id).state
    if names := tuple(name for name in nodes if rule_checks.needs_check(state, name)):
        connection.surroundings.update(run_id)  # the model's key may have been set since
        _send(connection, run_id, ms.CheckAnswers(time.time(), name_of(by or connection.owner), names))


def _send(connection: Connection, run_id: str, message: ms.Message) -> None:
    """Send a command, and wait until this process sees its events."""
    seq = connection.command(run_id, message)
    connection.feed(run_id).wait(lambda state: state.seq >= seq, 30)


# -- writing for a run


def resume_writing(connection: Connection, run_id: str) -> None:
    """Write for an attached run, if this is its own lab that was opened again."""
    if connection.feed(run_id).state.owner == connection.owner.id and not connection.only_follows:
        keep_writing(connection, run_id)


def keep_writing(connection: Connection, run_id: str) -> None:
    """Let this lab write a run's lines: those that are due, and later ones, whichever process casts the last vote."""
    state = connection.feed(run_id).state
    if not state.has_analyst or not _may_write(connection, state):
        return
    is_new = run_id not in connection.rule_writers
    connection.rule_writers.setdefault(run_id, threading.Lock())
    if is_new:
        _watch(connection, run_id, state)
    write_lines(connection, run_id)


def _may_write(connection: Connection, state: RunState) -> bool:
    return writes_rules(state) and state.rulebook.path == str(connection.rules_path) and not state.finished


def _watch(connection: Connection, run_id: str, seen: RunState) -> None:
    feed = connection.feed(run_id)

    def has_news(state: RunState) -> bool:
        return state.finished or any(line not in seen.rulebook.unwritten for line in state.rulebook.unwritten)

    def write() -> None:
        _watch(connection, run_id, feed.state)
        with suppress(HexdagError, OSError, UnicodeError):  # its card says that it is not written, and a cell says why
            _write_due_lines(connection, run_id)

    def wake(_: object) -> None:  # on the controller's loop, which must not wait for a file
        if connection.open and not feed.ended and not feed.state.finished:
            threading.Thread(target=write, name="hexdag-rules", daemon=True).start()

    feed.until(has_news).add_done_callback(wake)


def write_lines(connection: Connection, run_id: str) -> None:
    """Write the lines that are due, so that the caller finds them in the file. If that fails, they stay due."""
    try:
        _write_due_lines(connection, run_id)
    except (OSError, UnicodeError) as error:
        cause = error.strerror if isinstance(error, OSError) else "it is not in UTF-8"
        lines = ", ".join(repr(line) for _, line in connection.feed(run_id).state.rulebook.unwritten)
        text = f"{connection.rules_path} cannot be written ({cause}), so it lacks {lines}"
        if text not in connection.warnings_given:
            connection.warnings_given.add(text)
            results.warn_user(f"{text}; correct that, and run a question's cell or attach the run again", UserWarning)


def _write_due_lines(connection: Connection, run_id: str) -> None:
    lock, path = connection.rule_writers.get(run_id), connection.rules_path
    if lock is None or path is None:
        return
    with lock:
        state = connection.feed(run_id).state
        for proposal, line in state.rulebook.unwritten if connection.open and _may_write(connection, state) else ():
            masked_line = masked_words(line)
            write_line(path, masked_line)
            _send(connection, run_id, ms.NoteRuleWritten(time.time(), connection.owner.id, proposal, masked_line))
