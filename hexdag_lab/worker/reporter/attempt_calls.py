"""`AttemptCalls`: the one reporter of an attempt, for its steps and its items. `waits` has the part for tools.

A call is sent only when the lab has journaled its reservation, and its caller gets the answer only when the lab has
journaled that. So a kill loses no call, and repeats only those in flight. One report is under way at a time, on a
thread of its own, and the next has all that has come up since.
"""

from __future__ import annotations

import json
import logging
import os
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from concurrent import futures
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import replace
from functools import partial
from hashlib import sha256
from itertools import count, zip_longest
from queue import Empty, SimpleQueue
from typing import Any, NamedTuple, Protocol
from uuid import uuid4
from weakref import ref

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.secrets import masked_known
from hexdag_lab.core.runs.cases import CaseLeases, WalkerReport
from hexdag_lab.core.runs.model_calls import (
    CallGrant,
    CallIntent,
    CallReceipt,
    CallReport,
    CallSettings,
    CallText,
    Grants,
    MapReport,
    ModelRoute,
    Models,
    is_private_host,
)
from hexdag_lab.core.runs.shards import ItemLease
from hexdag_lab.core.runs.steps import NO_STEPS, Arrival, Repeats, StepIntent, StepPlace
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.model_calls import sub_agents
from hexdag_lab.model_calls.exchange import waking_together
from hexdag_lab.model_calls.failures import is_denied
from hexdag_lab.model_calls.pacing.pacer import AttemptPacer, PaceableHandle, PacedCall
from hexdag_lab.model_calls.receipts import (
    bill_for,
    intent_for,
    name_for_journal,
    options_of,
    receipt_for,
    route_of,
    speaker_for_journal,
)
from hexdag_lab.model_calls.recorder import (
    OUT_OF_MONEY,
    CallEnd,
    MadeResponse,
    RetriesStopped,
    current_speaker,
    detached,
    done_future,
)
from hexdag_lab.model_calls.request import ModelRequest, schema_order
from hexdag_lab.model_calls.response import ResponseReader
from hexdag_lab.model_calls.texts import CallTexts, TextReader, TextWriter
from hexdag_lab.support.interpreter_settings import garbage
from hexdag_lab.support.step_handles import AnyStepHandle, Decision, StepHandle, StepTracker

from .gathering import LINGER, MAX_LINGER, TOOL_CROWD, let_news_gather
from .replay_order import MIN_HEAD_START, ReplayOrder
from .waits import AttemptWaits, StepNews, ToolEnded

POLL_INTERVAL = 0.05  #: seconds between two questions whether other calls have given money back
CROWD = 32  #: calls in flight, from which reports are spaced out
IDLE_SECONDS = 1.0  #: after which the thread ends, until the next call
CLOSE_TIMEOUT = 10.0  #: seconds that an attempt's end waits for its last report
SHOW_INTERVAL = 0.25  #: seconds between two glimpses of a streamed answer
MAX_SHOWN = 1000  #: characters of it
MAX_REFUSALS = 6  #: of one request; a loop that gives up after fewer tries ends by itself
ABANDONED = "a call that waited for money was abandoned"
_NO_NEWS = CallReport()
_log = logging.getLogger(__name__)


class OverLimit(HexdagError):
    """A call does not fit the limits of the agent that pays for it."""


class NeedsRoom(Exception):
    """A call is to be announced again with more room, because an answer of its agent has been cut off in this run."""


class LabLink(NamedTuple):
    """How an attempt reaches its lab.

    Attributes:
        report: Returns the reply, or None if the lab is closed. Raises `HexdagError` if it does not answer.
        store: Writes a batch of texts.
        fetch: Reads one.
        complain: Adds a line to the node's log.
        show: Shows the end of a streamed answer, by the id of its call. An empty text removes it.
        warn_of_uncounted: Says that the requests to an endpoint pass the tap.
        wait_in_place: Blocks until a call that waits for money is decided.
    """

    report: Callable[[CallReport], Grants | None]
    store: Callable[[bytes], ValueRef]
    fetch: Callable[[ValueRef], bytes]
    complain: Callable[[str], None]
    show: Callable[[str, str], None]
    warn_of_uncounted: Callable[[str], None]
    wait_in_place: Callable[[Future[Any]], None]


class MapReports(Protocol):
    """What a map or a walker adds to the reports of its attempt. It is called on the reporting thread."""

    def take_report(self) -> MapReport | WalkerReport | None:
        """Return the news of its items, if it has any. Then `follow` or `fail` comes next."""

    def follow(self, allowed: int | ItemLease | CaseLeases) -> None:
        """Called with the lab's answer to a report: how many items may start, or which ones are leased."""

    def fail(self, error: Exception) -> None:
        """Called if the lab has not answered a report."""


class CallScope(StepTracker):
    """The `Recorder` of a node, of one try of an item, or of the inside of a tool.

    Attributes:
        item: The item's position or key. `item_id` identifies its content, and the tool call.
        has_priced_calls: Whether any of its calls has a known price.
        refusals: How often each request was refused, by its digest.
        askers: By the name of a tool, the speakers whose models have asked for it, the latest last.
        settled_calls: As in the grant for its latest call of a model.
    """

    def __init__(
        self,
        attempt: AttemptCalls,
        item: Any = None,
        item_id: str = "",
        failures: int = 0,
        *,
        scope: str | None = None,
        outer: CallScope | None = None,
        is_action: bool = False,
    ) -> None:
        content = "" if scope == item_id else item_id.partition(".")[0]
        place = None if scope is None else StepPlace(scope, next(attempt.passes), item, failures, content=content)
        if place is not None and outer is not None and outer.place is not None and outer.place.stage:
            place = replace(place, stage=outer.place.stage, lease=outer.place.lease)
        super().__init__(place, outer, is_action=is_action)
        self.attempt, self.item, self.item_id, self.failures = attempt, item, item_id, failures
        self.has_priced_calls = False
        self.sub_agents: sub_agents.SubAgents | None = None  # until a model asks for a tool
        self.refusals: dict[str, int] = defaultdict(int)
        self.askers: dict[str, list[str]] = {}
        self.settled_calls: tuple[StepIntent, ...] = ()
        # The scopes inside all tools of its root. Each lasts as long as a thread or a task can still use it.
        self._tool_scopes: set[ref[CallScope]] = set() if outer is None else outer._tool_scopes
        if outer is not None:
            self._tool_scopes.add(ref(self, self._tool_scopes.discard))

    @property
    def is_private(self) -> bool:
        return self.attempt.is_private or (self.place is not None and self.place.stage in self.attempt.private_stages)

    def of_item(self, item: Any, item_id: str, failures: int, *, scope: str | None = None) -> CallScope:
        return CallScope(self.attempt, item, item_id, failures, scope=scope)

    def inside(self, call: str, *, is_action: bool, earlier_tries: int = 0) -> CallScope:
        """The scope inside a tool call. It has its own counts, or its replay would shift those of its caller."""
        assert self.place is not None
        item_id, scope = f"{self.item_id}/{call}", f"{self.place.scope}/{call}"
        failures = self.failures + earlier_tries
        return CallScope(self.attempt, self.item, item_id, failures, scope=scope, outer=self, is_action=is_action)

    def open_handles(self) -> list[AnyStepHandle]:
        """Return all steps of its node or item that have not ended, even those that a finished tool has left behind."""
        scopes = [self.root, *filter(None, (each() for each in self._tool_scopes.copy()))]
        return [handle for scope in scopes for handle in scope.handles.copy()]

    def begin(self, request: ModelRequest) -> AttemptCallHandle | None:
        if os.getpid() != self.attempt.pid:  # a fork has no connection to the lab
            return None
        handle = AttemptCallHandle(self, request)
        self.announce(handle)
        return handle

    def announce(self, handle: AttemptCallHandle) -> None:
        self.attempt.put(handle)

    def begin_retrieval(self, request: ModelRequest) -> RetrievalHandle | None:
        return RetrievalHandle(self, request) if os.getpid() == self.attempt.pid else None

    def complain(self, text: str) -> None:
        self.attempt.link.complain(text)

    def note_uncounted(self, host: str, endpoint: str) -> None:
        if os.getpid() == self.attempt.pid:
            self.attempt.put(CallReceipt(uuid4().hex, f"{endpoint} at {host}", host, provider="", is_uncounted=True))

    def key_of(self, digest: str, number: int) -> str:
        """Identify a request, by its digest and its count among equal ones."""
        return _request_key(self.item_id if self.place is None else self.place.scope, digest, number)

    def old_key_of(self, digest: str, number: int) -> str:
        """Return the `old_step` of a `CallIntent`; empty if it is no other key."""
        if self.place is None or self.place.scope == self.item_id:
            return ""
        return _request_key(self.item_id, digest, number)


def _request_key(scope: str, digest: str, number: int) -> str:
    return sha256(json.dumps([scope, digest, number]).encode()).hexdigest()[:24]


class AttemptCallHandle(AnyStepHandle, PaceableHandle):
    """One call. Its caller only uses `decision`, `show` and `end`; the rest belongs to the reporting thread."""

    has_route = True  #: whether its request is one that the user's code has written

    def __init__(self, scope: CallScope, request: ModelRequest) -> None:
        super().__init__(scope)
        self.scope, self.request = scope, request
        self.speaker = current_speaker() or request.format.speaker(request.body)
        self.decision: Decision[MadeResponse | None] = Decision(scope.attempt.link.wait_in_place)
        self.intent: CallIntent | None = None
        self.place = "", 0  # the digest of its request, and its count
        self.granted_key = ""  # the `step` of its grant
        self.sent_at = self.shown_at = 0.0
        if scope.item is not None and scope.attempt.of_map is not None:
            self.paced = PacedCall(scope.attempt.pacer, self.id, request, scope)

    def digest(self) -> str:
        """Return what identifies the request in a replay."""
        return self.request.unordered_digest()

    def first_intent(self, models: Models) -> CallIntent:
        """Return the figures of the call before it is sent."""
        return intent_for(self.id, self.request, models)

    def receipt_after(self, end: CallEnd, models: Models, seconds: float) -> CallReceipt:
        """Return the figures of the call when it has ended."""
        return receipt_for(self.id, self.request, end, models, seconds)

    def as_own(self, receipt: CallReceipt) -> CallReceipt:
        """Return a receipt, which may be an earlier call's, with what only this caller knows."""
        askers = self.scope.askers
        for tool in receipt.tools:
            askers[tool] = [*(name for name in askers.get(tool, ()) if name != self.speaker), self.speaker]
        speaker = speaker_for_journal(self.speaker, self.request.secrets) if self.speaker else ""
        return replace(receipt, is_private=self.scope.is_private, speaker=speaker)

    @property
    def key(self) -> str:
        return "" if self.intent is None else self.granted_key or self.intent.step

    def show(self, response: ResponseReader) -> None:
        now = time.monotonic()
        if now - self.shown_at >= SHOW_INTERVAL and response.answer.pieces:
            self.shown_at = now
            self.scope.attempt.show(self, response.answer.text[-MAX_SHOWN:])

    def end(self, end: CallEnd | None) -> Future[None]:
        if self.decision.done() and (self.decision.exception() or self.decision.result()):  # a replay or a refusal
            return done_future(None)
        if end is None and self.decision.is_delayed:  # its caller goes on without an answer
            self.scope.refusal = self.scope.refusal or ABANDONED
        if self.shown_at:
            self.scope.attempt.show(self, "")
        if self.paced is not None:
            self.paced.end()
            self.sent_at = self.paced.sent_at or self.sent_at
        ended = _Ended(self, end, time.monotonic() - self.sent_at, Future())
        self.scope.attempt.put(ended)
        return ended.recorded


class RetrievalHandle:
    """A request for the response of an earlier call. It is no step, and only its usage is reported."""

    def __init__(self, scope: CallScope, request: ModelRequest) -> None:
        self.scope, self.request = scope, request
        self.decision: Future[MadeResponse | None] = done_future(None)

    def show(self, response: ResponseReader) -> None:
        pass

    def end(self, end: CallEnd | None) -> Future[None]:
        if end is None or end.response is None or end.response.answer.usage is None:
            return done_future(None)
        # Its caller waits, so that the next call is held against the true sum.
        retrieved = _Retrieved(self, end, Future())
        self.scope.attempt.put(retrieved)
        return retrieved.recorded


class _Retrieved(NamedTuple):
    handle: RetrievalHandle
    end: CallEnd
    recorded: Future[None]


class _Ended(NamedTuple):
    handle: AttemptCallHandle
    end: CallEnd | None
    seconds: float
    recorded: Future[None]


class _Replayed(NamedTuple):
    handle: AttemptCallHandle
    receipt: CallReceipt
    response: MadeResponse
    arrival: Arrival | None


class _AgentIntent(NamedTuple):
    intent: CallIntent
    grant: Future[CallGrant]


_News = (
    AttemptCallHandle | _Ended | _Retrieved | _Replayed | _AgentIntent | CallReceipt | StepNews | Future[None] | None
)
"""A future is set after the next report. None only asks for a look at the map and the waits."""


class AttemptCalls:
    """The calls of one attempt. Threads that the attempt leaves behind may use it after its end.

    Args:
        is_private: Whether the node has `preview=False`.
        notes_routes: Whether the code is the user's own, so that experiments may call what it calls.
        may_wait: Whether the attempt belongs to a run, and not to a trial or a study.

    Attributes:
        scope: That of the node itself.
        of_map: None unless the attempt runs the items of a map.
        map_notes: The notes that the first look of any of those items has got.
        may_have_acted: Whether it waits for money in place, because to start it again could repeat an effect.
        has_unrecorded_calls: Whether it has made a call that a further attempt would have to send again.
        has_answers: Whether any of its calls was answered.
    """

    def __init__(
        self,
        settings: CallSettings,
        link: LabLink,
        *,
        is_private: bool = False,
        notes_routes: bool = True,
        may_wait: bool = False,
    ) -> None:
        self.settings, self.link = settings, link
        self.passes = count()
        self.scope = CallScope(self, scope="")
        self.waits = AttemptWaits(self.scope)
        self.of_map: MapReports | None = None
        self.map_notes: tuple[str, ...] | None = None
        self.pacer = AttemptPacer(link.report, self)
        self.may_wait, self.may_have_acted = may_wait, False
        self.has_unrecorded_calls = self.has_answers = False
        self.pid = os.getpid()
        self.is_private, self._notes_routes = is_private, notes_routes
        self.private_stages = frozenset[str]()
        self._news: SimpleQueue[_News] = SimpleQueue()
        self._waiting: list[AttemptCallHandle] = []
        self._in_flight = set[AttemptCallHandle]()
        self._call_seconds = 0.0  # of the latest call
        self._collects_rarely = False
        self._known_routes: set[tuple[str, ...]] = set()
        self._complaints: set[str] = set()
        self._writer = TextWriter(link.store)
        self._reader = TextReader(lambda batch: json.loads(link.fetch(batch)))
        self._lock = threading.RLock()  # the garbage collector may end a stream while it is held
        self._is_reporting = False
        self._has_steps = False  # until it has a tool, a question or a wait, `waits` has nothing to do
        self._has_tools = False
        self._released = 0  # callers of tools in the last report, which are likely to be back at once

    def put(self, news: _News) -> None:
        with self._lock:
            self._news.put(news)
            if self._is_reporting:
                return
            self._is_reporting = True
        with detached():
            threading.Thread(target=self._keep_reporting, name="hexdag-calls", daemon=True).start()

    def wake(self) -> None:
        """Have the news of the map reported."""
        self.put(None)

    def look_at_waits(self) -> None:
        """Call this when something has ended that kept the attempt from being idle."""
        if self.waits.parked:
            self.put(None)

    def stop(self, why: str) -> None:
        """End all waits, and let no further step start, except inside the actions that run."""
        self.waits.why_stopped = self.waits.why_stopped or why
        if self._is_reporting:
            self.put(None)

    @property
    def waits_in_place(self) -> bool:
        return self.may_wait and self.may_have_acted

    def why_stopped(self, scope: StepTracker) -> str:
        """Return why a call of an item, which has waited, is not to be sent any more."""
        if scope.is_in_action:
            return ""
        if self.of_map is None:
            return "its map has ended"
        return self.waits.why_stopped or scope.root.why_ended

    def show(self, handle: AttemptCallHandle, text: str) -> None:
        if self.settings.models.text and not handle.scope.is_private:
            self.link.show(handle.id, encodable(masked_known(text, handle.request.secrets)))

    def reserve_for_agent(self, intent: CallIntent) -> Future[CallGrant]:
        """Ask once for the money of an `LLMAgent` that runs the node."""
        asked = _AgentIntent(intent, Future())
        self.put(asked)
        return asked.grant

    @property
    def routes(self) -> tuple[ModelRoute, ...]:
        """Those that a sandbox may use."""
        return self.settings.routes

    def scope_of(self, item: Any, item_id: str, failures: int) -> CallScope:
        """Return the recorder for one try of an item."""
        return CallScope(self, item, item_id, failures)

    def flush(self) -> None:
        """Wait until the lab knows of the calls that were cancelled. Their callers have not waited."""
        if self._is_reporting:
            self.put(flushed := Future[None]())
            futures.wait([flushed], CLOSE_TIMEOUT)

    # -- the reporting thread

    def _keep_reporting(self) -> None:
        while (news := self._take_news()) is not None:
            began = time.monotonic()
            try:
                with waking_together():
                    self._report(news)
            except Exception as error:
                _log.debug("calls of a model could not be reported", exc_info=True)
                self._give_up(news, error)
            if self.waits.order.held:
                with waking_together():
                    self.waits.order.release_due(is_stopping=bool(self.waits.why_stopped))
            if self._has_steps:
                self.waits.look()
                if self.waits.has_news:
                    self._news.put(None)
            is_crowded = len(self._in_flight) >= CROWD
            self._collect_rarely(is_crowded)
            if is_crowded and not self._has_tools:  # a tool is too quick to wait for others
                let_news_gather(began, self._call_seconds)

    def _collect_rarely(self, is_wanted: bool) -> None:
        """Calls in flight are many young objects, which the garbage collector would search again and again."""
        if is_wanted == self._collects_rarely:
            return
        self._collects_rarely = is_wanted
        if is_wanted:
            garbage.take()
        else:
            garbage.give_back()

    def _take_news(self) -> list[_News] | None:
        """Return all that has come up; None if this thread is to end."""
        news: list[_News] = []
        is_urgent = bool(self._waiting) or (self._has_steps and self.waits.is_urgent)
        timeout = POLL_INTERVAL if is_urgent else IDLE_SECONDS
        if self.waits.order.held:
            is_urgent, timeout = True, MIN_HEAD_START
        with suppress(Empty):
            news.append(self._news.get(timeout=timeout))
            until = time.monotonic() + (MAX_LINGER if self._released >= TOOL_CROWD else 0.0)
            while not self._news.empty() or time.monotonic() < until:
                news.append(self._news.get(timeout=LINGER))
        self._released = sum(isinstance(each, StepHandle | ToolEnded) for each in news)
        self._has_tools = self._has_tools or self._released > 0
        news[:0], self._waiting = self._waiting, []
        with self._lock:
            self._is_reporting = bool(news or self.waits.parked) or is_urgent or not self._news.empty()
            if self._is_reporting:
                return news
            self._collect_rarely(False)
            return None

    def _report(self, news: list[_News]) -> None:
        """Sends one report of the calls and steps in `news`, and passes the lab's answers on to their callers."""
        ended = [each for each in news if isinstance(each, _Ended)]
        for each in ended:
            self._in_flight.discard(each.handle)
            self._call_seconds = each.seconds
        replayed = [each for each in news if isinstance(each, _Replayed)]
        of_agents = [each for each in news if isinstance(each, _AgentIntent)]
        receipts = [*self._receipts_for(ended), *(each.receipt for each in replayed)]
        receipts += self._uncounted_in(news)
        receipts += filter(None, (self._bill_of(each) for each in news if isinstance(each, _Retrieved)))
        given_up = {each.handle for each in ended if each.end is None}
        for handle in given_up:
            self.waits.unpark(handle)
        self._has_steps = self._has_steps or any(isinstance(each, StepNews) for each in news)
        asking = [*self.waits.hear(news), *news] if self._has_steps else news
        handles = [each for each in asking if isinstance(each, AttemptCallHandle) and each not in given_up]
        handles = [handle for handle in handles if not self._refuse_after_refusal(handle)]
        report = CallReport(
            intents=(*map(self._intent_of, handles), *(each.intent for each in of_agents)),
            receipts=tuple(receipts),
            unsent=tuple(handle.id for handle in given_up),
            routes=tuple(filter(None, (self._new_route(handle.request) for handle in handles if handle.has_route))),
            steps=self.waits.report(news) if self._has_steps else NO_STEPS,
        )
        announced = self.waits.announced if self._has_steps else ()
        repeating = _repeating([*(handle.scope for handle in handles), *(each.tracker for each in announced)])
        if repeating:
            report = replace(report, repeats=tuple(repeating.values()))
        grants = self._send(report)
        for tracker, repeated in zip_longest(repeating, grants.repeats):
            tracker.repeated = repeated
        if self._has_steps:
            self.waits.follow(grants.steps, news)
        for handle, grant in zip(handles, grants.calls, strict=False):
            self._follow(handle, grant)
        for asked, grant in zip(of_agents, grants.calls[len(handles) :], strict=True):
            asked.grant.set_result(grant)
        _release_callers(news, self.waits.order)

    def _uncounted_in(self, news: list[_News]) -> list[CallReceipt]:
        receipts = [each for each in news if isinstance(each, CallReceipt)]
        for receipt in receipts:
            if self._is_first(f"uncounted {receipt.model}"):
                self.link.warn_of_uncounted(receipt.model)
        return receipts

    def _bill_of(self, retrieved: _Retrieved) -> CallReceipt | None:
        handle, end, _ = retrieved
        bill = bill_for(uuid4().hex, handle.request, end, self.settings.models)
        if bill is None:
            return None
        batch = self._store([CallTexts.of(handle.request, end.response)])
        text = None if batch is None else CallText(batch)
        return replace(bill, text=text, is_private=handle.scope.is_private)

    def _send(self, report: CallReport) -> Grants:
        """Add the news of the map and of the waits to a report, and return the lab's reply."""
        of_map = self.of_map
        items = None if of_map is None else of_map.take_report()
        if items is None and report == _NO_NEWS and not (self._has_steps and self.waits.has_news):
            return Grants()
        steps = self.waits.with_idle(report.steps) if self._has_steps else NO_STEPS
        if isinstance(items, WalkerReport):
            report = replace(report, steps=steps, of_cases=items)
        else:
            report = replace(report, steps=steps, of_map=items)
        try:
            grants = self.link.report(report)
        except Exception as error:
            if of_map is not None and items is not None:
                of_map.fail(error)
            raise
        if grants is not None and grants.pace is not None:
            self.pacer.targets = grants.pace.targets
        if of_map is not None and items is not None:
            of_map.follow(0 if grants is None else grants.items)
        if grants is None:
            raise HexdagError("the lab is closed")
        return grants

    def _intent_of(self, handle: AttemptCallHandle) -> CallIntent:
        if handle.intent is not None:
            return handle.intent
        scope, models = handle.scope, self.settings.models
        of_request = handle.digest()
        handle.place = of_request, scope.take_count(of_request, partial(scope.key_of, of_request))
        key = scope.key_of(*handle.place)
        digest = key if models.text else ""
        self.has_unrecorded_calls = not (models.text and models.replay)
        intent = handle.first_intent(models)
        scope.has_priced_calls |= intent.amount is not None
        handle.intent = replace(
            intent,
            digest=digest,
            item=scope.item,
            item_failures=scope.failures,
            place=scope.place,
            step=key,
            old_step=scope.old_key_of(*handle.place),
            turn=intent.turn and scope.key_of(intent.turn, handle.place[1]),
        )
        return handle.intent

    def _new_route(self, request: ModelRequest) -> ModelRoute | None:
        if not self._notes_routes:
            return None
        use = request.address, request.model, *request.keys.values(), *(digest for _, digest in options_of(request))
        if use in self._known_routes:
            return None
        self._known_routes.add(use)
        return route_of(request)

    def _follow(self, handle: AttemptCallHandle, grant: CallGrant) -> None:
        """Acts on the lab's answer to a model call: sends it, makes it wait, replays it or refuses it."""
        if grant.kind == "refuse" and self.waits_in_place:
            handle.decision.delay()
            self._has_steps = True
            self.waits.park(handle, "money")
            return
        if handle.waits_for:
            self.waits.unpark(handle)
        handle.granted_key, handle.scope.settled_calls = grant.step, grant.settled_calls
        if grant.kind == "send":
            self._in_flight.add(handle)
            handle.sent_at = time.monotonic()
            handle.decision.set_result(None)
        elif grant.kind == "wait":
            self._waiting.append(handle)
        elif grant.kind in ("limit", "grow"):
            handle.close()
            handle.scope.free_count(*handle.place)
            handle.decision.set_exception(NeedsRoom() if grant.kind == "grow" else OverLimit(grant.why))
        elif grant.recorded is not None:
            self._replay(handle, grant.recorded, grant.arrival)
        else:
            handle.scope.root.is_over_budget |= grant.kind == "fail" and not handle.scope.refusal
            self._refuse(handle, grant.why)

    def _refuse(self, handle: AttemptCallHandle, why: str) -> None:
        """Answers a model call with an out-of-money response, or with an exception if the caller keeps retrying."""
        handle.close()
        self.waits.unpark(handle)
        scope = handle.scope
        digest = handle.request.digest()
        scope.refusal = scope.refusal or why
        scope.refusals[digest] += 1
        if scope.refusals[digest] > MAX_REFUSALS:
            handle.decision.set_exception(RetriesStopped(why))
        else:
            handle.decision.set_result(MadeResponse.refusal(handle.request, OUT_OF_MONEY, why))

    def _refuse_after_refusal(self, handle: AttemptCallHandle) -> bool:
        """Code that has swallowed a refusal goes on with a wrong value, so its further calls would be paid in vain."""
        may_finish = handle.scope.is_in_action and not handle.waits_for
        if (why := self.waits.why_stopped or handle.scope.root.why_ended) and not may_finish:
            self._news.put(_Ended(handle, None, 0.0, Future()))
            self.waits.unpark(handle)
            handle.decision.set_exception(RetriesStopped(why))
            return True
        if not handle.scope.refusal or (handle.intent is not None and not handle.waits_for):
            return False
        self._refuse(handle, handle.scope.refusal)
        return True

    def _replay(self, handle: AttemptCallHandle, recorded: CallReceipt, arrival: Arrival | None) -> None:
        """Answers a model call with its recorded response, or announces it again if that cannot be used."""
        assert handle.intent is not None
        assert recorded.text is not None
        try:
            texts = self._reader.read(recorded.text)
        except (HexdagError, OSError, ValueError) as error:
            self._complain(f"a recorded answer cannot be read, so its call is sent again: {error}")
            handle.intent = replace(handle.intent, is_fresh=True)
            self._news.put(handle)
            return
        order = schema_order(handle.request.content)
        if not handle.intent.digest.endswith(order) and order != schema_order(texts.request.encode()):
            # The first order of a schema has the plain digest, as in stored runs. Each further one has its own.
            handle.intent = replace(handle.intent, digest=handle.intent.digest + order)
            self._news.put(handle)
            return
        self._note_price(handle.scope, recorded)
        self.may_have_acted |= bool(recorded.tools)
        receipt = handle.as_own(replace(recorded, id=handle.id, replayed=True, seconds=0.0))
        make_response = partial(MadeResponse.of, texts.status, texts.content_type, texts.response.encode())
        if recorded.tools or handle.scope.sub_agents is not None:
            reader = ResponseReader(handle.request.format, texts.status, texts.content_type)
            reader.feed(make_response().next_chunk().result())
            reader.finish()
            receipt = _with_sub_agents(receipt, handle, reader)
        self._news.put(_Replayed(handle, receipt, make_response(), arrival))

    def _receipts_for(self, ended: list[_Ended]) -> list[CallReceipt]:
        receipts: list[tuple[CallReceipt, bool]] = []
        texts: list[CallTexts] = []
        for handle, end, seconds, _ in ended:
            receipt = None if end is None else handle.receipt_after(end, self.settings.models, seconds)
            if receipt is None or receipt.error:
                handle.scope.free_count(*handle.place)
            if receipt is None or end is None:
                continue
            self._note_price(handle.scope, receipt)
            self.has_answers |= not receipt.error
            handle.scope.root.is_denied = bool(receipt.error) and is_denied(end.response)
            if end.response is not None and end.response.answer.tools:
                self.may_have_acted = True
                names = (name_for_journal(tool.name, handle.request) for tool in end.response.answer.tools.values())
                receipt = replace(receipt, tools=tuple(names))
            if end.response is not None and not receipt.error:
                receipt = _with_sub_agents(receipt, handle, end.response)
            texts.append(CallTexts.of(handle.request, end.response))
            is_whole = end.response is not None and texts[-1].response.encode() == end.response.content
            receipts.append((handle.as_own(receipt), is_whole and not receipt.error))
        batch = self._store(texts)
        if batch is None:
            return [receipt for receipt, _ in receipts]
        return [
            replace(receipt, text=CallText(batch, position), is_replayable=is_replayable)
            for position, (receipt, is_replayable) in enumerate(receipts)
        ]

    def _note_price(self, scope: CallScope, receipt: CallReceipt) -> None:
        """Notes whether the lab charges a call. For a deployment, only the answer tells."""
        if receipt.error:
            return
        has_assumed_price = self.settings.has_budget and not is_private_host(receipt.host)
        scope.has_priced_calls |= receipt.price is not None or has_assumed_price

    def _store(self, texts: list[CallTexts]) -> ValueRef | None:
        if not texts or not self.settings.models.text:
            return None
        try:
            return self._writer.write(texts)
        except (HexdagError, OSError) as error:
            self._complain(f"the text of a call could not be stored, so only its figures are kept: {error}")
            return None

    def _give_up(self, news: list[_News], error: Exception) -> None:
        """Let the calls go on without the lab, unless that could pass a budget."""
        why = str(error) if isinstance(error, HexdagError) else type(error).__name__
        if any(news):
            self._complain(f"calls of a model could not be recorded: {why}")
        is_blocked = self.settings.has_budget and isinstance(error, HexdagError)
        self._waiting.clear()
        self._writer.stop_sharing()
        self.waits.fail(why, news)
        for each in news:
            if isinstance(each, AttemptCallHandle) and not each.decision.done():
                self._follow(each, CallGrant("refuse", why=why) if is_blocked else CallGrant("send"))
            elif isinstance(each, _AgentIntent) and not each.grant.done():
                each.grant.set_result(CallGrant("refuse", why=why))
        _release_callers(news, self.waits.order)

    def _complain(self, text: str) -> None:
        if self._is_first(text.partition(":")[0]):
            self.link.complain(text)

    def _is_first(self, complaint: str) -> bool:
        is_first = complaint not in self._complaints
        self._complaints.add(complaint)
        return is_first


def _with_sub_agents(receipt: CallReceipt, handle: AttemptCallHandle, response: ResponseReader) -> CallReceipt:
    scope = handle.scope
    if scope.sub_agents is None:
        if not response.answer.tools:
            return receipt
        scope.sub_agents = sub_agents.SubAgents()
    tools = scope.sub_agents.note_call(handle.request, response.answer)
    if not tools:
        return receipt
    return replace(receipt, sub_agents=tuple(name_for_journal(tool, handle.request) for tool in tools))


def _repeating(trackers: list[StepTracker]) -> dict[StepTracker, Repeats]:
    """Return those passes of nodes and of restarted cases that have taken no new step yet."""
    by_tracker = {}
    for tracker in trackers:
        place = tracker.place
        if place is None or tracker is not tracker.root or tracker.repeated is None:
            continue
        is_of_node = not (place.stage or place.scope)
        if is_of_node or place.lease > 1:
            by_tracker[tracker] = Repeats(place, tracker.repeated, tracker.repeated_looks)
    return by_tracker


def _release_callers(news: list[_News], order: ReplayOrder) -> None:
    for each in news:
        if isinstance(each, _Replayed):
            order.deliver(each.handle, each.handle.key, each.arrival, partial(_release_caller, each))
        elif isinstance(each, _Ended) and each.end is not None and order.held:
            order.deliver_new(each.handle, each.handle.key, partial(_release_caller, each))
        elif isinstance(each, _Ended):
            each.handle.tracker.note_arrival(each.handle.key)
            _release_caller(each)
        elif isinstance(each, _Retrieved):
            each.recorded.set_result(None)
        elif isinstance(each, Future):
            each.set_result(None)


def _release_caller(call: _Replayed | _Ended) -> None:
    call.handle.close()
    if isinstance(call, _Replayed):
        call.handle.decision.set_result(call.response)
    else:
        call.recorded.set_result(None)
