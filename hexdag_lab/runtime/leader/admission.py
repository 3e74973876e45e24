"""Admission: prepares a message between the inbox and the decision.

The core is pure, so it sees neither keys nor files. Here, a pickle from a worker is sealed with the lab's key, so that
nobody can replace it later, and a trace gets the lines of source that it names. Messages of agents are signed if they
come from this process; otherwise their signature is checked. The core decides whether the message is allowed.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Coroutine
from dataclasses import replace
from math import inf
from typing import Any

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.base.field_types import checked
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.other_results import to_run_after_revert
from hexdag_lab.core.machine.proposals.signatures import Signable
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.rules import NewRules
from hexdag_lab.core.proposals.steer import Move
from hexdag_lab.core.runs.model_calls import CallReport
from hexdag_lab.core.runs.run import Tried
from hexdag_lab.core.runs.steps import StepEnd
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal.agent_keys import Keys, admitted
from hexdag_lab.worker.context import CodeBlob
from hexdag_lab.worker.failures import with_sources

from .inbox import InboxItem

LATEST = 1e11  #: unix seconds. The time of a run never goes back, and it must stay a valid date
_log = logging.getLogger(__name__)


def admit(
    message: ms.Message, item: InboxItem, state: RunState, shipping: Shipping, keys: Keys
) -> ms.Message | Refused:
    """Return a message as the core is to see it, or the `Refused` that its sender gets. Bad fields raise `SchemaError`.

    The core is pure and has no keys, so all signing happens here. A worker's values and code are *sealed*: signed with
    the lab's key, without which nobody would load them later. A member's message gets the member's signature if it
    comes from this process, and any other signature is verified.
    """
    message = _check_fields(message)
    _load_policy_classes(message, shipping)  # the core needs a user's own `Policy` classes to count votes
    if refusal := _refusal_of_revert(message, state, shipping):
        return refusal
    match message:
        # A study's results stay unsealed, because nobody has approved the code that has made them.
        case ms.Succeeded() | ms.ResultKept() if state.study is None:
            sealed_result = shipping.seal(message.result)
            return message if sealed_result is message.result else replace(message, result=sealed_result)
        # Add the lines of source to a traceback. Not in a study, whose sandboxed code could name any file to be read.
        case ms.Failed() if state.study is None:
            return replace(message, failure=replace(message.failure, trace=with_sources(message.failure.trace)))
        case ms.Suspended() | ms.Checkpointed() if message.saved is not None:  # it has a checkpoint's state
            return replace(message, saved=shipping.seal(message.saved))
        # A report may carry values too: the results of tool calls, or of a map's items.
        case ms.CallsReported() if message.report.steps.ends or message.report.of_map is not None:
            return replace(message, report=_sealed_report(message.report, shipping))
        # A command of this process has a `reply`, and one of another process has a `command` id. A proposal with
        # neither comes from one of the lab's own workers, so its code is sealed.
        case ms.Propose() if item.reply is None and not item.command:
            sealed_change = shipping.sign(message.changeset)
            message = replace(message, changeset=sealed_change, tried=_sealed_try(message.tried, shipping))
            return _sign_or_verify(message, state, item, keys)
        case ms.Propose() if message.tried is not None:  # only a worker knows what code has returned
            return _sign_or_verify(replace(message, tried=None), state, item, keys)
        case _ if isinstance(message, Signable):
            return _sign_or_verify(message, state, item, keys)
    return message


def _check_fields(message: ms.Message) -> ms.Message:
    """Return the message, or raise `SchemaError` if a field has a wrong type or an impossible value."""
    message = checked(message)
    if not 0 <= message.at < LATEST:
        raise SchemaError(f"{type(message).__name__}.at must be a time in unix seconds, not {message.at}")
    # A proposal to move a node to another worker has the details in `steers`, which need a check of their own.
    if isinstance(message, ms.Propose) and isinstance(move := message.steers, Move):
        # `grace=inf` is valid: the move waits for the node's next checkpoint. `checked` refuses inf, so check a copy.
        if move.grace == inf:
            move = replace(move, grace=0.0)
        checked(move)
    return message


def _load_policy_classes(message: ms.Message, shipping: Shipping) -> None:
    """Load the user's own classes in the policies that a message brings, so that the core can count votes."""
    if isinstance(message, ms.Propose) and isinstance(rules := message.steers, NewRules):
        shipping.know(rules.policy, rules.tool_policy)
    elif isinstance(message, ms.StartRun | ms.SetOptions):
        shipping.know(message.policy, message.tool_policy)


def _refusal_of_revert(message: ms.Message, state: RunState, shipping: Shipping) -> Refused | None:
    """Refuse to go back to code that would have to run, but is from another Python.

    The sender cannot check this, because only the leader's own functions are packed again."""
    if not isinstance(message, ms.Propose) or not message.changeset.intent.is_revert:
        return None
    if message.id in state.proposals:  # it was sent twice, and the core repeats its answer
        return None
    obstacle = shipping.find_other_python(to_run_after_revert(state, message.changeset))
    if obstacle is None:
        return None
    node, problem = obstacle
    text = f"run {state.run} cannot go back: the code of {node} would have to run, but it {problem}"
    fix = f"define the function of {node} as it was, and pass that to run.reload; the run stays at v{state.version}"
    return Refused(text, rule="other-python", fix=fix)


def _sealed_report(report: CallReport, shipping: Shipping) -> CallReport:
    if report.of_map is not None and (outcomes := report.of_map.items.outcomes) is not None:
        items = replace(report.of_map.items, outcomes=shipping.seal(outcomes))
        report = replace(report, of_map=replace(report.of_map, items=items))
    ends = tuple(_sealed(end, shipping) for end in report.steps.ends)
    return replace(report, steps=replace(report.steps, ends=ends))


def _sealed_try(tried: Tried | None, shipping: Shipping) -> Tried | None:
    if tried is None or tried.result is None:
        return tried
    return replace(tried, result=shipping.seal(tried.result))


def _sealed(end: StepEnd, shipping: Shipping) -> StepEnd:
    if end.outcome.value is None:
        return end
    return replace(end, outcome=replace(end.outcome, value=shipping.seal(end.outcome.value)))


def _sign_or_verify(message: Signable, state: RunState, item: InboxItem, keys: Keys) -> ms.Message | Refused:
    """Sign a message of this process with its member's key. Verify the signature of any other message."""
    try:
        ours = message if item.command else keys.signed(state, message)
    except SchemaError as error:
        return Refused(str(error), rule="unsignable", fix="give a reason that is Unicode text")
    return admitted(message, time.time()) if ours is message else ours


class ProposedCode:
    """Stores the code that running nodes propose, before their proposals are decided.

    Until then the reports of that run's workers wait here, in order. Ballots, commands and all other runs continue.
    `store` writes the bytes of code, `begin` starts a coroutine, and `put_back` returns items to the inbox."""

    def __init__(
        self, store: Callable[[bytes], Any], begin: Callable[[Coroutine[Any, Any, None]], Any],
        put_back: Callable[[list[InboxItem]], None],
    ) -> None:  # fmt: skip
        self._store, self._begin, self._put_back = store, begin, put_back
        self._waiting: dict[str, list[InboxItem]] = {}

    def let_through(self, items: list[InboxItem]) -> list[InboxItem]:
        """Return the items that can be decided now, and start to store each blob of code that a worker has sent.

        A run's later reports may refer to such a blob, so they are held back until it is stored.
        """
        ready_items = []
        for item in items:
            if item.run in self._waiting and _is_report(item):
                self._waiting[item.run].append(item)
            elif isinstance(item.message, CodeBlob):
                self._waiting[item.run] = []
                self._begin(self._store_and_release(item.run, item.message))
            else:
                ready_items.append(item)
        return ready_items

    async def _store_and_release(self, run: str, code: CodeBlob) -> None:
        try:
            await asyncio.to_thread(self._store, code.data)
        except Exception:  # the proposal is decided anyway, and its nodes fail if their code cannot be read
            _log.exception("run %s: the code that a node proposes could not be stored", run)
        self._put_back([_dated_now(item) for item in self._waiting.pop(run)])


def _dated_now(item: InboxItem) -> InboxItem:
    """A blob that is newer than the last row with its name counts as written again, and would not be freed."""
    if isinstance(item.message, ms.Succeeded):
        return item._replace(message=replace(item.message, at=time.time()))
    return item


def _is_report(item: InboxItem) -> bool:
    """Whether a message is neither a command nor a ballot."""
    return item.reply is None and not item.command and not isinstance(item.message, ms.CastBallot)
