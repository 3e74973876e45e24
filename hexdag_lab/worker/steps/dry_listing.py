"""Lists what a dry run has held back where no `Invocation` could: a request, or a call in a child process.

A child has no link to the lab. It appends its calls to a file, which its parent reads when the node or item ends.
"""

from __future__ import annotations

import json
import os
import tempfile
import threading
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.runs.dry_run import DryRun
from hexdag_lab.core.runs.steps import StepKind, StepOutcome, step_key
from hexdag_lab.model_calls.exchange import wait
from hexdag_lab.worker.reporter.waits import ToolEnded

from . import arguments as tool_arguments
from .scope import StepScope, current_scope

CHILD_FILE = "HEXDAG_LAB_DRY_RUN"  #: the variable that marks a child process of a dry run, with the path of its file
ENDED = "-"  #: in place of that path, if the node or item was over when the child began
OF_TEST = ".test"  #: ends that value in a test, whose guard has to outlast the file
_making_file = threading.Lock()


class HeldCall(NamedTuple):
    """A planned action, or a refused request. Its fields are those of `StepIntent` and `StepOutcome`."""

    kind: StepKind
    name: str
    arguments: str = "{}"
    digest: str = ""
    needs_vote: bool = False
    error: str = ""


class GuardTerms(NamedTuple):
    """What some code of a dry run may send. A child process reads them in the first line of its file."""

    allow: tuple[str, ...] = ()
    is_read_only: bool = False
    is_test: bool = False

    def allows(self, url: str) -> bool:
        return self.is_read_only or DryRun(tuple(self.allow)).allows(url)


def terms_of(scope: StepScope) -> GuardTerms:
    task = scope.attempt.task
    assert task.dry_run is not None
    return GuardTerms(task.dry_run.allow, scope.is_read_only, task.is_in_test)


def dry_scope() -> StepScope | None:
    """Return the caller's scope, if it is one of a dry run in this process."""
    scope = current_scope()
    if scope is None or scope.attempt.task.dry_run is None or scope.calls is None:
        return None
    return scope if scope.attempt.pid == os.getpid() else None


def list_call(scope: StepScope, call: HeldCall) -> None:
    """Add a call that a dry run has already held back to the scope's steps, so that people see it in the list.

    The lab only records steps that were announced. So this announces it late, and reports its end at once."""
    calls = scope.calls
    assert calls is not None
    scope.attempt.has_used_dry_run = True
    digest = call.digest or tool_arguments.digest_of(call.name)
    number = calls.take_count(digest, partial(step_key, digest))
    handle = scope.announce(
        kind=call.kind,
        name=call.name,
        key=step_key(digest, number),
        digest=digest,
        arguments=call.arguments if calls.attempt.settings.models.text else "",
        needs_vote=call.needs_vote,
    )
    outcome = StepOutcome("done", error="it was called in a child process")
    if call.error:
        outcome = StepOutcome("raised", error=call.error)
    try:
        if wait(handle.decision).kind == "run":  # only then does the lab expect an outcome
            ended = ToolEnded(handle, outcome, Future())
            calls.attempt.put(ended)
            wait(ended.recorded)
    finally:
        scope.close(handle)


# -- in the parent


def file_for_child() -> str:
    """Return the value of `CHILD_FILE` for a process that the caller starts; empty outside of a dry run."""
    scope = dry_scope()
    if scope is None:
        return os.environ.get(CHILD_FILE, "")
    if scope.root.is_over:
        return ENDED + OF_TEST if scope.attempt.task.is_in_test else ENDED
    with _making_file:
        scope.child_file = scope.child_file or _new_file(scope)
    return scope.child_file


def _new_file(scope: StepScope) -> str:
    suffix = OF_TEST if scope.attempt.task.is_in_test else ""
    with tempfile.NamedTemporaryFile("w", -1, "utf-8", suffix=suffix, prefix="hexdag-dry-run-", delete=False) as file:
        print(json.dumps(terms_of(scope)._asdict()), file=file)
    scope.root.at_end.append(partial(_list_calls_in, Path(file.name), scope.root))
    return file.name


def _list_calls_in(path: Path, scope: StepScope) -> None:
    try:
        lines = path.read_text("utf-8").split("\n")
        path.unlink()
    except OSError as error:
        scope.attempt.warn_once(f"the actions of its child processes have not run, and cannot be listed: {error}")
        return
    for line in lines[1:-1]:  # a child that was killed may have left half a line
        call = HeldCall(*json.loads(line))
        list_call(scope, call)
        if call.kind == "planned":
            text = f"{call.name} was called in a child process, where a real run refuses it or cannot record it"
            scope.attempt.warn_once(f"{text}; call it in the node, or in a thread")


# -- in the child


def is_dry_child() -> bool:
    return bool(os.environ.get(CHILD_FILE))


def parent_terms() -> GuardTerms:
    """Reads what the parent process allows this child to send. Once its node or item has ended, that is nothing."""
    path = os.environ[CHILD_FILE]
    with suppress(OSError), Path(path).open(encoding="utf-8") as file:
        return GuardTerms(**json.loads(file.readline()))
    return GuardTerms(is_test=path.endswith(OF_TEST))


def tell_parent(call: HeldCall) -> bool:
    """Return False if the node or item that has started this process has ended."""
    try:
        descriptor = os.open(os.environ[CHILD_FILE], os.O_WRONLY | os.O_APPEND)
    except OSError:
        return False
    with os.fdopen(descriptor, "wb", buffering=0) as file:  # one write, because other children append too
        file.write(f"{json.dumps(call)}\n".encode())
    return True
