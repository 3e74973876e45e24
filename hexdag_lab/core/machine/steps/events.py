"""The events about tool calls, and about attempts that wait in place."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.machine.event import Event
from hexdag_lab.core.runs.steps import SkipCause, StepIntent, StepOutcome, StepPlace

from .record import FailedRunAction, InheritedNo, StepEntry, StepState


@record
class StepReached(Event):
    """A scope has reached a tool call or a question. A step that waits has a further event when it goes on.

    Attributes:
        state: "running" if the tool starts now, "waiting" if people decide, and else how the step has ended.
        request: The id of its proposal or question.
        replays: The id of the step whose result it gets.
        outcome: What people have decided in place of a result.
        call: The idempotency key of an action that starts.
        supersedes: The ids of the earlier actions without which people have let the scope go on.
        diverges: Whether the scope has come here without repeating the steps that had led here.
        worker: Where it is taken; empty for the worker of its node.
        repeats: The id of the try in doubt that it repeats unasked, because that is harmless.
    """

    node: str
    version: int
    step: StepIntent
    state: StepState
    request: str = ""
    replays: str = ""
    outcome: StepOutcome | None = None
    call: str = ""
    approved_by: tuple[str, ...] = ()
    supersedes: tuple[str, ...] = ()
    diverges: bool = False
    worker: str = ""
    repeats: str = ""


@record
class StepEnded(Event):
    """A tool has ended, or its worker is gone. A late outcome replaces an unknown one, also after the run's end."""

    node: str
    version: int
    step: str
    tool: str
    outcome: StepOutcome


@record
class StepsRepeated(Event):
    """A pass has repeated the first `count` steps of the one before, and takes them over as its own."""

    node: str
    place: StepPlace
    count: int


@record
class StepsDropped(Event):
    """Some steps were given up before anything ran. Their requests are withdrawn.

    If that `is_skipped`, no later attempt takes them up, so a call that was approved says that it has not run."""

    node: str
    version: int
    steps: tuple[str, ...]
    why: str
    is_skipped: bool = False


@record
class CallSkipped(Event):
    """A call that the model of an `LLMAgent` has asked for does not begin, and the model is told so."""

    node: str
    version: int
    step: str
    place: StepPlace
    tool: str
    key: str
    cause: SkipCause
    why: str


@record
class RequestReplaced(Event):
    """The steps that wait for the vote on a call wait for an `other` one from now on. Only objections carry over."""

    node: str
    proposal: str
    other: str


@record
class ActionsReleased(Event):
    """A person has said that a node does not repeat the work of some gone items, or of other nodes."""

    node: str
    version: int
    released: tuple[str, ...]
    by: str


@record
class ItemsReturned(Event):
    """Released items are in their map again. If they go once more, that is a new doubt."""

    node: str
    version: int
    items: tuple[str, ...]


@record
class KeysRenamed(Event):
    """A person has said that new keys are gone items. `scopes` has the id of each key, and its scope from now on.

    In a fork, which inherits that, `by` is empty."""

    node: str
    version: int
    scopes: tuple[tuple[str, str], ...]
    by: str


@record
class CasesMatched(Event):
    """A person has said that a node works on the cases for which some actions, given by id, ran elsewhere."""

    node: str
    version: int
    causes: tuple[str, ...]
    actions: tuple[str, ...]
    by: str


@record
class ActionAdopted(Event):
    """A scope gets a copy of such an action. If its call is equal, it `takes` the original, and no other can."""

    node: str
    version: int
    action: StepEntry
    takes: str = ""


@record
class MatchClosed(Event):
    """That node has succeeded, so items that come later are new cases."""

    node: str
    version: int


@record
class ActionsInherited(Event):
    """A fork or a study takes over actions of its run, so that equal ones are replayed.

    A new run also learns those `of_failed_runs`, which count only once a person has said so."""

    actions: tuple[StepEntry, ...]
    of_failed_runs: tuple[FailedRunAction, ...] = ()
    noes: tuple[InheritedNo, ...] = ()


@record
class NodeParked(Event):
    """All work of a node waits for people or money.

    Attributes:
        gave_up: Why its attempt has ended; empty if that waits in place.
        in_action: The action inside which it waits, and for which it keeps its slot.
    """

    node: str
    version: int
    gave_up: str = ""
    in_action: str = ""


@record
class SlotAwaited(Event):
    """An attempt cannot begin, because one that waits keeps the slot. `why` is empty when that is over."""

    node: str
    version: int
    fence: int
    why: str


@record
class NodeUnparked(Event):
    """A node that has waited goes on: in place, or in a new attempt."""

    node: str
    version: int
