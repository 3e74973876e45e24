"""The file with the team's rules: a lab reads it, and writes the lines that its runs have decided."""

from __future__ import annotations

import codecs
import fcntl
import os
import re
import threading
import time
import warnings
from contextlib import suppress
from pathlib import Path

from hexdag_lab.core.base.encoding import decode_text, encode_like, lenient_text, line_number
from hexdag_lab.core.base.errors import HexdagError, Refused, SchemaError
from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.dag.rules import (
    MAX_RULES,
    AssumptionKey,
    DecidedLine,
    lines_that_decide,
    plain_question,
    with_line,
)
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.rules import writes_rules
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.computation import RulesFile
from hexdag_lab.runtime.artifacts.moved_project import moves_of, store_files

from .connection.connection import Connection

MAX_BYTES = 4 * (MAX_RULES + 1)  #: no character, line end or byte-order mark takes more than four
_CONFLICT_MARK = re.compile(r"^(<{7,}|>{7,}|\|{7,})( |$)", re.MULTILINE)  # "=======" may underline a heading
#: In UTF-16, a line ends with two bytes. Those of Gurmukhi and Gujarati have a 0x0a in every second place.
_ONE_BYTE_LINE_END = re.compile(rb"[^\0\n]{3}\n+\Z")
_SHORTEN = "shorten it, and give longer documents to a question as a Path"
_SAVE_AGAIN = "save it as plain text in UTF-8"


def read_file(path: Path | None, known_text: str) -> RulesFile:
    """Return the rules in a file; `known_text` if it is missing. Raises `Refused` if they cannot be used."""
    if path is None:
        return RulesFile()
    try:
        with path.open("rb") as file:
            fcntl.flock(file, fcntl.LOCK_SH)
            data = file.read(MAX_BYTES + 1)
    except FileNotFoundError:
        return RulesFile(known_text, str(path))
    except OSError as error:
        fix = "correct that, or open the lab with rules=None"
        raise Refused(f"the rules in {path} cannot be read: {error.strerror}", rule="rules", fix=fix) from None
    text = _with_newlines(_decoded(path, data))
    if len(text) > MAX_RULES:
        raise _too_long(path)
    _check_contradictions(path, text)
    return RulesFile(masked_words(text), str(path))


def write_line(path: Path, line: str) -> None:
    """Add or replace one line. Raises `Refused` if the file cannot be read, or could not be afterwards.

    The file is edited in place, so that its lock, its links and its permissions stay."""
    with os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT, 0o666), "r+b") as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # `filelock` would leave a second file in the user's folder
        data = file.read(MAX_BYTES + 1)
        old = _decoded(path, data)
        new = with_line(old, line)
        if new == old:
            return
        if len(_with_newlines(new)) > MAX_RULES:
            raise Refused(f"{path} would have over {MAX_RULES:,} characters", rule="rules", fix=_SHORTEN)
        new_data = encode_like(new, data)
        file.seek(0)
        file.write(new_data)
        file.truncate()


def _decoded(path: Path, data: bytes) -> str:
    """Return the text of the file, with its own line ends."""
    if len(data) > MAX_BYTES:
        raise _too_long(path)
    _check_last_line(path, data)
    try:
        text = decode_text(data, fix=_SAVE_AGAIN)
    except SchemaError as error:
        raise Refused(f"{path}, {error}", rule="rules") from None
    lines = _with_newlines(text)
    if mark := _CONFLICT_MARK.search(lines):
        problem = f"{path}, line {line_number(lines, mark.start())}: a merge has left a conflict"
        raise Refused(problem, rule="rules", fix="keep the lines that are right, and delete the conflict's marks")
    return text


def _check_last_line(path: Path, data: bytes) -> None:
    """Refuse what `echo … >>` has added to a file in UTF-16. It may decode without an error, as Chinese letters."""
    if data.startswith(codecs.BOM_UTF16_LE) and _ONE_BYTE_LINE_END.search(data):
        text = lenient_text(data)
        problem = f"{path}, line {line_number(text, len(text))}: it is not in UTF-16, like the lines above it"
        raise Refused(problem, rule="rules", fix="type that line again in an editor, and save the file as UTF-8")


def _with_newlines(text: str) -> str:
    return re.sub(r"\r\n?", "\n", text)


def _too_long(path: Path) -> Refused:
    return Refused(f"{path} has over {MAX_RULES:,} characters, and each prompt would too", rule="rules", fix=_SHORTEN)


def _check_contradictions(path: Path, text: str) -> None:
    first_lines: dict[AssumptionKey, DecidedLine] = {}
    for line in lines_that_decide(text):
        first = first_lines.setdefault((line.name, plain_question(line.question)), line)
        if first.option != line.option:
            places = (f"{each.option!r} in line {line_number(text, each.span[0])}" for each in (first, line))
            problem = f"{path} has two lines for {line.name}, with {' and '.join(places)}"
            raise Refused(problem, rule="rules", fix="delete the one that is wrong")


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


# -- writing for a run


def resume_writing(connection: Connection, run_id: str) -> None:
    """Write for an attached run, if this is its own lab that was opened again."""
    state = connection.feed(run_id).state
    may_have_lines = state.has_analyst or state.rulebook.unwritten
    if may_have_lines and state.owner == connection.owner.id and not connection.only_follows:
        keep_writing(connection, run_id)


def keep_writing(connection: Connection, run_id: str) -> None:
    """Let this lab write a run's lines: those that are due, and later ones, whichever process casts the last vote."""
    state = connection.feed(run_id).state
    if not _may_write(connection, state):
        return
    is_new = run_id not in connection.rule_writers
    connection.rule_writers.setdefault(run_id, threading.Lock())
    if is_new:
        _watch(connection, run_id, state)
    write_lines(connection, run_id)


def _may_write(connection: Connection, state: RunState) -> bool:
    return writes_rules(state) and not state.finished and _is_own_file(connection, state.rulebook.path)


def _is_own_file(connection: Connection, path: str) -> bool:
    """Whether a run's file is this lab's, or has become it when the project was moved or copied."""
    own_path = str(connection.rules_path)
    if path == own_path:
        return True
    files, _ = connection.in_store(store_files)
    return any(move.target_of(path) == own_path for move in moves_of(files))


def _watch(connection: Connection, run_id: str, seen: RunState) -> None:
    feed = connection.feed(run_id)

    def has_news(state: RunState) -> bool:
        return state.finished or any(line not in seen.rulebook.unwritten for line in state.rulebook.unwritten)

    def write() -> None:
        _watch(connection, run_id, feed.state)
        with suppress(HexdagError, OSError):  # its card says that it is not written, and a cell says why
            _write_due_lines(connection, run_id)

    def wake(_: object) -> None:  # on the controller's loop, which must not wait for a file
        if connection.open and not feed.ended and not feed.state.finished:
            threading.Thread(target=write, name="hexdag-rules", daemon=True).start()

    feed.until(has_news).add_done_callback(wake)


def write_lines(connection: Connection, run_id: str) -> None:
    """Write the lines that are due, so that the caller finds them in the file. If that fails, they stay due."""
    try:
        _write_due_lines(connection, run_id)
    except OSError as error:
        _warn_of_due_lines(connection, run_id, f"{connection.rules_path} cannot be written ({error.strerror})")
    except Refused as refusal:
        if refusal.rule != "rules":
            raise
        _warn_of_due_lines(connection, run_id, refusal.message)


def _warn_of_due_lines(connection: Connection, run_id: str, problem: str) -> None:
    lines = ", ".join(repr(line) for _, line in connection.feed(run_id).state.rulebook.unwritten)
    text = f"{problem}, so it lacks {lines}"
    if text not in connection.warnings_given:
        connection.warnings_given.add(text)
        warnings.warn(f"{text}; correct that, and run a question's cell or attach the run again", stacklevel=4)


def _write_due_lines(connection: Connection, run_id: str) -> None:
    lock, path = connection.rule_writers.get(run_id), connection.rules_path
    if lock is None or path is None:
        return
    with lock:
        state = connection.feed(run_id).state
        if not (state.rulebook.unwritten and connection.open and _may_write(connection, state)):
            return
        for proposal, line in state.rulebook.unwritten:
            masked_line = encodable(masked_words(line))
            write_line(path, masked_line)
            send_and_see(
                connection, run_id, ms.NoteRuleWritten(time.time(), connection.owner.id, proposal, masked_line)
            )


def send_and_see(connection: Connection, run_id: str, message: ms.Message) -> None:
    """Send a command, and wait until this process sees its events."""
    seq = connection.command(run_id, message)
    connection.feed(run_id).wait(lambda state: state.seq >= seq, 30)
