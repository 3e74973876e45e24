"""Steps, as an attempt reports them.

A *scope* is a node, an item of a map, or the inside of a tool call. A *pass* is one execution of a scope. A *step* is
a model call, a tool call, a question or a call of `receive`. An *action* is a call of a tool that is not read-only.

An attempt announces a tool call or a question with a `StepIntent`, and follows the `StepGrant` that it gets. Model
calls travel in the same reports: see `model_calls`.
"""

from __future__ import annotations

import json
from functools import lru_cache
from hashlib import sha256
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.base.codec import named_fields, record
from hexdag_lab.core.base.field_types import check_nested
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import shortened

from .correction import Correction
from .question import Ask, Question
from .value import ValueRef

MAX_CALL_TEXT = 200  #: characters of a call in a title or a sentence
MAX_ARGUMENTS = 100_000  #: characters of the arguments of a call that the journal takes

StepKind = Literal["action", "read_only", "question", "receive", "look", "planned", "refused", "sent"]
"""A dry run has "planned" in place of "action", and "refused" for an unmarked write ("sent" up to release 0.11).
A "look", which is a call of `ctx.notes()`, is announced like a step, but recorded with the notes."""

CallReadiness = Literal["", "early", "after_failure", "halted"]
"""What the other calls in an answer of an `LLMAgent` mean for one. While it is "early", it may open its request but
not run. It does not begin "after_failure" of an earlier action, or once an error has "halted" the answer."""

SkipCause = Literal["note", "failure", "halt"]


@record
class StepPlace:
    """The pass in which a step is taken.

    Attributes:
        scope: Empty for a node, and the identity of an item for that. Inside a tool, "/" and its call follow.
        number: Rises with each pass of an attempt.
        item: In a map, the position or key of the item.
        failures: How often that item has failed in this attempt.
        is_resumed: Whether the node continues from its checkpoint.
        content: For the item of a dict, identifies its value.
        stage: In a queue, the node. `item` is then the key of the case, and `lease` the number of its lease.
    """

    scope: str = ""
    number: int = 0
    item: Any = None
    failures: int = 0
    is_resumed: bool = False
    content: str = ""
    stage: str = ""
    lease: int = 0

    @property
    def root(self) -> str:
        """The scope of its node or item."""
        return self.scope.partition("/")[0]


def is_keyed_scope(scope: str) -> bool:
    """Whether the scope of an item is the id of a key. In a list it is that of its content, a dot and a count."""
    return bool(scope) and "." not in scope


@record
class StepIntent:
    """A tool call or a question that a scope has reached.

    Attributes:
        id: Unique in all labs.
        name: That of the tool. For a question, the id that it would like to have.
        key: Identifies a tool call in its scope: the tool, its arguments or its `key=`, and its count.
        digest: Identifies the tool and all its arguments.
        arguments: A JSON object, with secrets masked; empty if there is no text of them.
        is_cut: Whether `arguments` has only the beginning of long values.
        code: Identifies the code of the tool.
        inputs: Identifies the inputs of the scope.
        params: Identifies the parameters of its node; empty if they can reach the tool only as its arguments.
        is_private: Whether its node has `preview=False`.
        is_unreadable: Whether the worker has failed to read the recorded result.
        is_quiet: Whether the other tasks of its scope have had time to repeat their steps.
        gone_items: The items of its map that have acted and are gone, if there are new ones.
        renames: For the question before a new key starts: the scopes of all such keys, each with that of a gone item.
        ends_attempt: Whether a question without an answer ends the attempt, instead of waiting in place.
        renews: The id of the step whose question it keeps open, after a timeout in the user's code.
        is_keyed: Whether its item is named by the key of a dict.
        shared_inputs: Identifies the inputs without that item's value; empty if the tool may read that value unseen.
        identity: Identifies the call without its count, which is `number`. See `step_key`.
        injected: The plain data that a framework has handed to the tool, in the form of `arguments`.
        injected_ids: Identify the fields of that data.
        subject: Identifies those that are not timestamps or the like. If some have values that the pass itself has
            drawn, such as a `uuid4()`, "/" and an id without those values follow.
        fixed_code: Identifies its code without the globals that it assigns, or the data in which it looks things up.
        settings: For a call that needs a vote, identifies the plain values that its tool reads besides constants.
        editable: As in `ProposedCall`, like `has_edited`. Only that keeps them in the journal.
        unfit_correction: Why the tool has not taken an approver's values, so that a person is asked again.
        correction: What an approver has changed. The lab adds it; `key`, `digest` and `arguments` stay as proposed.
        approve_error: In a dry run, the type of what its tool's `approve=` has raised.
        seconds: How long a call of `receive` waits; None for no limit. `number` counts such calls in its pass.
        message: The key of the case that such a call has got; empty for a silence. The lab adds it.
        steady_subject: Like `subject`, but without what differs in a retry, such as a balance or a process id.
        has_drifted: Whether the lab has given it the key of a call with another `subject`.
        drawn_fields: The fields of `injected` with values that the pass has drawn, each with an id of the rest.
        changed_fields: Those that have differed from what a request has shown. `changing_fields` have done so twice.
        speaker: The name of the agent that takes it. It is only shown.
        where: Identifies the code of the `where=` of a call of `receive`; empty if it has none.
        answers: What that has said to the latest offer: the key, the `arrived_in` and the answer for each message.
        caller: Identifies that function with the values that it encloses, such as the sender whom it waits for.
        looks: For a call that the model of an `LLMAgent` has asked for, how many looks came before it; otherwise 0.
        turn: How such a call stands among the others of that answer. The journal does not keep it.
    """

    id: str
    place: StepPlace
    kind: StepKind
    name: str
    key: str = ""
    digest: str = ""
    arguments: str = ""
    is_cut: bool = False
    code: str = ""
    inputs: str = ""
    params: str = ""
    needs_vote: bool = False
    is_idempotent: bool = False
    is_private: bool = False
    is_unreadable: bool = False
    is_quiet: bool = False
    gone_items: tuple[str, ...] = ()
    renames: tuple[tuple[str, str], ...] = ()
    ask: Ask | None = None
    ends_attempt: bool = False
    renews: str = ""
    is_keyed: bool = False
    shared_inputs: str = ""
    identity: str = ""
    number: int = 0
    injected: str = ""
    injected_ids: tuple[str, ...] = ()
    subject: str = ""
    fixed_code: str = ""
    settings: str = ""
    editable: str = ""
    has_edited: bool = False
    unfit_correction: str = ""
    correction: Correction | None = None
    approve_error: str = ""
    seconds: float | None = None
    message: str = ""
    steady_subject: str = ""
    has_drifted: bool = False
    drawn_fields: tuple[tuple[str, str], ...] = ()
    changed_fields: tuple[str, ...] = ()
    changing_fields: tuple[str, ...] = ()
    speaker: str = ""
    where: str = ""
    answers: tuple[tuple[str, int, bool], ...] = ()
    caller: str = ""
    looks: int = 0
    turn: CallReadiness = ""
    #: For an action, the globals that its tool reads and that name the case, each with an id of its value.
    case_globals: tuple[tuple[str, str], ...] = ()

    def changed_globals(self, other: StepIntent) -> list[str]:
        """Return the globals that name another case than they did for `other`."""
        other_ids = dict(other.case_globals)
        return [name for name, id_ in self.case_globals if other_ids.get(name, id_) != id_]

    def has_code_of(self, other: StepIntent) -> bool:
        return self.code == other.code or (bool(self.fixed_code) and self.fixed_code == other.fixed_code)

    def has_subject_of(self, other: StepIntent) -> bool:
        """Whether their injected data differs at most in values that each pass has drawn for itself."""
        return not set(self.subject.split("/")).isdisjoint(other.subject.split("/"))

    def has_exact_subject_of(self, other: StepIntent) -> bool:
        """Whether those values are equal too, as when the code has saved them."""
        return self.subject.partition("/")[0] == other.subject.partition("/")[0]

    def has_inputs_of(self, other: StepIntent) -> bool:
        """Whether both are about the same case."""
        if self.place.stage and other.place.stage:  # a case never gets another value
            return bool(self.place.item == other.place.item)
        if self.params and other.params and self.params != other.params:
            return False
        if self.changed_globals(other):
            return False
        has_other_subject = self.subject and other.subject and not self.has_subject_of(other)
        if has_other_subject and not (self.is_keyed or self.has_drifted):
            return False
        has_same_key = bool(self.shared_inputs) and self.shared_inputs == other.shared_inputs
        return self.inputs == other.inputs or has_same_key

    @property
    def whole_digest(self) -> str:
        """Identifies the tool, its arguments and the injected data that names its case."""
        return self.digest + self.subject

    def __str__(self) -> str:
        return call_text(self.name, self.arguments)


@record
class StepOutcome:
    """How a tool call has ended.

    Attributes:
        value: Its result, or its exception; None if there is none, or if it could not be stored.
        error: Its exception in one line, the reasons for its rejection, or why its outcome or its value is missing.
        preview: The beginning of a result that screens do not read, because it is large or a pickle.
        doubt: Why an action that has raised may have acted all the same.
        is_repeatable: Whether each write of that try can be sent again without harm.
        request_keys: Identify its POSTs, each with its `Idempotency-Key`. A repeat is harmless only with the same.
        wrote_nothing: Whether it has raised, and no server has accepted a write of it, or may have.
        is_declined: Whether it has also got HTTP 402, which a provider repeats for as long as it knows the key.
        is_flagged: Whether an MCP server has flagged the error, which leaves open whether its tool has acted.
        is_unavailable: Whether it has raised because its source was down or closed to it, so the error is no answer.
    """

    state: Literal["done", "raised", "unknown", "rejected"]
    value: ValueRef | None = None
    error: str = ""
    seconds: float = 0.0
    preview: str = ""
    doubt: str = ""
    is_repeatable: bool = False
    request_keys: tuple[str, ...] = ()
    wrote_nothing: bool = False
    is_declined: bool = False
    is_flagged: bool = False
    is_unavailable: bool = False

    @property
    def fault(self) -> str:
        """`error` without the message of an exception, which may repeat the arguments."""
        return self.error.partition(":")[0]


@record
class StepEnd:
    """The outcome of the step with this id."""

    id: str
    outcome: StepOutcome


@record
class Repeats:
    """A pass that has so far only repeated the first `count` steps of the one before, without any event."""

    place: StepPlace
    count: int
    looks: int = 0  #: how many it has made up to the latest that its worker has answered


@record
class StepReport:
    """What an attempt has to say about its tool calls and questions.

    Attributes:
        dropped: The ids of steps whose callers have gone before anything ran.
        waiting: The ids of steps that wait for people. They are repeated now and then, because a `Wake` can be lost.
        ended_passes: Those that will reach no further step.
        is_idle: Whether all work of the attempt waits for people or money.
    """

    intents: tuple[StepIntent, ...] = ()
    ends: tuple[StepEnd, ...] = ()
    dropped: tuple[str, ...] = ()
    waiting: tuple[str, ...] = ()
    ended_passes: tuple[StepPlace, ...] = ()
    is_idle: bool = False


NO_STEPS = StepReport()

check_nested(Repeats, StepEnd, StepIntent, StepOutcome, StepPlace, StepReport)


class Arrival(NamedTuple):
    """When a step has got its result, among others of its scope that ran side by side.

    Attributes:
        after: The key of the step whose result came just before.
        at: In unix seconds.
        seconds: How long it has worked, if `is_race`.
        is_race: Whether other steps were under way meanwhile.
    """

    after: str
    at: float
    seconds: float = 0.0
    is_race: bool = False


class OfferedMessage(NamedTuple):
    """A message for `where=` to look at. `arrived_in` tells its present value from an edited one."""

    key: str
    arrived_in: int
    value: ValueRef | None


class StepGrant(NamedTuple):
    """The answer to an intent.

    Attributes:
        kind: What to do. "run" the tool, or its "dry_run". "replay" the `outcome` or the answer to the `question`.
            "park" until a `Wake`, or announce the step "again" soon. "suspend": end the attempt with its question.
            "refuse": fail the scope. "stop": the attempt was replaced. "offer": ask `where=` about `messages`.
            "skip": the call does not begin, and its model is told `why`.
        outcome: For an action that is to run, that of the try which it repeats unasked, if any.
        call: The idempotency key of an action that is to run.
        why: The reason to refuse or to stop. For a replay or a run, what the user should know about it.
        correction: What an approver has changed in the action that runs or is replayed.
        is_approved: Whether an action runs because of a yes. `changed_fields` is then as in `StepIntent`.
        arrival: The place of a replayed outcome among others.
        notes: What a look gets.
    """

    kind: Literal["run", "dry_run", "replay", "park", "again", "suspend", "refuse", "stop", "offer", "skip"]
    outcome: StepOutcome | None = None
    question: Question | None = None
    call: str = ""
    why: str = ""
    correction: Correction | None = None
    is_approved: bool = False
    changed_fields: tuple[str, ...] = ()
    arrival: Arrival | None = None
    notes: tuple[str, ...] = ()
    messages: tuple[OfferedMessage, ...] = ()


class Wake(NamedTuple):
    """Tells an attempt, unasked, that some of its steps are decided, or that its run has resumed."""

    steps: tuple[str, ...] = ()
    has_resumed: bool = False


class EarlierSteps(NamedTuple):
    """What an attempt is told about the steps of earlier ones.

    Attributes:
        saved: The keys of the steps before its checkpoint, from which the counts go on.
        acted: The items that have acted.
        asking: The scopes that have open requests.
        recorded: For a sandbox, which cannot ask the lab: the actions to replay.
        acted_below: The items that have acted in the maps which follow.
        released: The gone items about which people have been asked.
        contents: The scope of each item with steps, and what identifies its value, in the order of their starts.
        renamed: By the id of a renamed key, the scope of its item.
        former_rows: With `acted_below`, the rows of its items in earlier versions, which outlast their results.
        replaced: As in the latest `ItemReport` that has a total.
    """

    saved: frozenset[str] = frozenset()
    acted: frozenset[str] = frozenset()
    asking: frozenset[str] = frozenset()
    recorded: tuple[tuple[StepIntent, StepOutcome], ...] = ()
    acted_below: frozenset[str] = frozenset()
    released: frozenset[str] = frozenset()
    contents: tuple[tuple[str, str], ...] = ()
    renamed: FrozenDict[str] = FrozenDict()
    former_rows: tuple[ValueRef, ...] = ()
    replaced: frozenset[str] = frozenset()


@lru_cache(maxsize=256)
def step_key(identity: str, number: int) -> str:
    """Return the key of a call that has this many equal ones before it."""
    return sha256(json.dumps((identity, number)).encode()).hexdigest()[:24]


def call_text(name: str, arguments: str, most: int = MAX_CALL_TEXT) -> str:
    """Return a call in one line: "refund(order='A', amount=40)"."""
    if not arguments:
        return safe_line(f"{name}(…)")
    listed = ", ".join(f"{key}={value!r}" for key, value in json.loads(arguments).items())
    return safe_line(f"{name}({shortened(listed, most)})")


named_fields(Arrival)  # stored in archives, so the fields keep their names
