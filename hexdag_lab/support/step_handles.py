"""A handle for each step between its announcement and its end, and a `StepTracker` for those of one pass."""

from __future__ import annotations

import os
import random
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from itertools import chain, count
from typing import Any, Literal, Protocol, TypeVar

from hexdag_lab.core.runs.steps import CallReadiness, StepGrant, StepIntent, StepPlace

T = TypeVar("T")

WaitReason = Literal["", "people", "money"]

# Each call of `os.urandom` would let another thread take Python's lock, and users seed the global generator.
_ids = random.Random()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_ids.seed)


def new_id(size: int) -> str:
    """Return some random bytes in hexadecimal. They are unique, but no secret."""
    return _ids.randbytes(size).hex()


class Decision(Future[T]):
    """What the lab says to a step. That takes milliseconds, or days.

    Attributes:
        is_delayed: Whether the caller has to wait long. `on_delay` is called when that becomes clear.
        wait_in_place: Blocks for such a wait, and lets other work go on meanwhile.
    """

    def __init__(self, wait_in_place: Callable[[Future[Any]], None]) -> None:
        super().__init__()
        self.is_delayed = False
        self.on_delay: Callable[[], None] = lambda: None
        self.wait_in_place = wait_in_place

    def delay(self) -> None:
        if not self.is_delayed:
            self.is_delayed = True
            self.on_delay()


class WaitListener(Protocol):
    """Follows the waits of an item. It is called on the reporting thread."""

    def note_wait(self, kind: WaitReason) -> None:
        """All its steps wait for this now; empty if they no longer do."""

    def may_go_on(self) -> bool:
        """People have decided. Return whether there is room for the item; if not, this is asked again."""


class StepTracker:
    """Tracks the open steps of one pass of a scope, and how long they wait.

    Attributes:
        place: None if its steps are no part of the record, as in a study.
        root: The pass of its node or item, which is itself unless it is inside a tool.
        handles: Its steps that have not ended.
        is_in_action: Whether it is inside an action, which a stop lets finish.
        has_moved: Of a root: whether `wait_kind` may have changed since the reporting thread last read it.
        why_ended: Of a root: why it may take no further step.
        is_denied: Of a root: whether the provider has refused the key, the model or the account of its last call.
        is_over_budget: Of a root: whether its `refusal` is by the limit for one item, so that it fails.
        questions: Those for which it has waited in place.
        receives: How many messages and silences its code has read.
        repeated: Of a root: as `Repeats.count`; None once the lab has had to decide any of its steps.
        repeated_looks: As `Repeats.looks`.
        was_paced: Of a root: whether a call has waited because of a rate limit.
        has_left_pace: Of a root: whether the caller of such a call has gone meanwhile.
        skips_pace: Of a root: whether its calls go at once, and their refusals go to the caller.
        arrived: By key, when its steps were handed their results. `moved_at` is when it last had news of any.
        ordered: How many results have waited for their turn. `has_left_order`: whether one has waited in vain.
    """

    def __init__(self, place: StepPlace | None, outer: StepTracker | None = None, *, is_action: bool = False) -> None:
        self.place = place
        self.root: StepTracker = self if outer is None else outer.root
        self.is_in_action: bool = is_action or (outer is not None and outer.is_in_action)
        self.handles: set[AnyStepHandle] = set()
        self.has_moved = False
        self.listener: WaitListener | None = None
        self.why_ended = self._refusal = ""
        self.is_denied = self.is_over_budget = False
        self.began = time.monotonic()
        self.questions: list[StepHandle] = []
        self.receives = 0
        self.repeated: int | None = 0
        self.repeated_looks = 0
        self.was_paced = self.has_left_pace = self.skips_pace = False
        self.arrived: dict[str, float] = {}
        self.moved_at = self.began
        self.ordered = 0
        self.has_left_order = False
        self.saved_keys: frozenset[str] = frozenset()  #: those before the checkpoint from which it continues
        self._counts: dict[str, set[int]] = defaultdict(set)
        self._with_gaps: set[str] = set()  # the digests of which a count was freed
        self._lock = threading.Lock()
        self._is_waiting, self._paced = False, 0
        self._clock: tuple[float, float | None] = 0.0, None  # seconds of waits that are over, and the start of one

    @property
    def refusal(self) -> str:
        """Why a call of its node or item has got no money."""
        return self.root._refusal

    @refusal.setter
    def refusal(self, why: str) -> None:
        self.root._refusal = why

    def take_count(self, digest: str, key_of: Callable[[int], str], preferred: Sequence[int] = ()) -> int:
        """Return which one among equal steps this is. Each has its own result, or repeats would be copies."""
        with self._lock:
            taken = self._counts[digest]
            if preferred:
                self._with_gaps.add(digest)
            start = 0 if digest in self._with_gaps else len(taken)
            free = (number for number in chain(preferred, count(start)) if number not in taken)
            while True:
                taken.add(number := next(free))
                if not self.saved_keys or key_of(number) not in self.saved_keys:
                    return number

    def free_count(self, digest: str, number: int) -> None:
        """A step has come to nothing, and the next equal one takes its place."""
        with self._lock:
            self._counts[digest].discard(number)
            self._with_gaps.add(digest)

    def note_arrival(self, key: str) -> None:
        """One of its steps is handed its result."""
        self.arrived[key] = self.moved_at = time.monotonic()

    def wait_kind(self) -> WaitReason:
        """Return what all its steps wait for; empty if one does not wait."""
        kinds = {handle.wait_kind() for handle in list(self.handles)}
        if not kinds or "" in kinds:
            return ""
        return "money" if "money" in kinds else "people"

    def note_wait(self, kind: WaitReason) -> None:
        self._is_waiting = bool(kind)
        self._set_clock()
        if self.listener is not None:
            self.listener.note_wait(kind)

    @property
    def is_paced(self) -> bool:
        return self._paced > 0

    def count_paced(self, change: int) -> None:
        """One of its calls begins or ends to wait because of a rate limit."""
        self._paced += change
        self.was_paced = True
        self._set_clock()

    def _set_clock(self) -> None:
        with self._lock:
            self._clock = self.waited(), time.monotonic() if self._is_waiting or self._paced else None

    def waited(self) -> float:
        """Return the seconds in which all its steps have waited, or one was paced. They do not count for a timeout."""
        seconds, since = self._clock
        return seconds if since is None else seconds + time.monotonic() - since


class AnyStepHandle:
    """A step of any kind.

    Attributes:
        waits_for: What it is parked for.
        inside: The pass inside its tool, while that runs.
    """

    def __init__(self, tracker: StepTracker, id_: str = "") -> None:
        self.tracker = tracker
        self.id = id_ or new_id(8)
        self.waits_for: WaitReason = ""
        self.inside: StepTracker | None = None
        tracker.handles.add(self)
        tracker.root.has_moved = True

    def set_wait(self, kind: WaitReason) -> None:
        self.waits_for = kind
        self.tracker.root.has_moved = True

    def wait_kind(self) -> WaitReason:
        return self.waits_for if self.inside is None else self.inside.wait_kind()

    def close(self) -> None:
        self.tracker.handles.discard(self)
        self.tracker.root.has_moved = True


class StepHandle(AnyStepHandle):
    """A tool call or a question.

    Attributes:
        arguments: The text that is sent in place of none, if people have to read it.
        has_request: Whether people were asked, and their decision is not used yet.
        held_at: When the lab first held it back.
        turn: For a call of an `LLMAgent`, tells the present `StepIntent.turn`.
    """

    def __init__(
        self,
        tracker: StepTracker,
        intent: StepIntent,
        decision: Decision[StepGrant],
        arguments: str,
        turn: Callable[[], CallReadiness] | None = None,
    ) -> None:
        super().__init__(tracker, intent.id)
        self.intent, self.decision, self.arguments = intent, decision, arguments
        self.has_request = False
        self.held_at: float | None = None
        self.turn = turn

    @property
    def is_decided(self) -> bool:
        return self.decision.done() and not self.decision.cancelled()
