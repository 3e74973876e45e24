"""`hx.context()`: the API for a node while it runs.

There is one `RunContext` for each attempt and each item. It identifies the attempt, has the graph as of its
submission, and lets the node propose changes, wait for decisions, save its state and report progress. `wait_for` ends
the attempt and frees the slot. Once there is a decision, the function is called again with `restored` and `decision`.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field, replace
from datetime import timedelta
from fractions import Fraction
from hashlib import sha256
from math import isnan
from typing import Any, NoReturn

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import DagError, HexdagError, NoRetry, SchemaError
from hexdag_lab.core.base.field_types import brief, builtin, checked_as, encodable
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.limits import long_reason
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.titles import as_title
from hexdag_lab.core.dag.answer import CodeAnswer
from hexdag_lab.core.dag.changeset import Changeset, NodeChange
from hexdag_lab.core.dag.code.source.capture import source_of_node
from hexdag_lab.core.dag.code.source.definitions import Definition
from hexdag_lab.core.dag.code.source.stored_texts import reading_from
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.messages import Called, Propose
from hexdag_lab.core.runs.agent_calls import Call
from hexdag_lab.core.runs.attempt import Task, content_of
from hexdag_lab.core.runs.planners import PlannerPast
from hexdag_lab.core.runs.question import Ask, Question, find_repeated
from hexdag_lab.core.runs.run import Bookmark, Tried
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.model_calls.recorder import current_recorder
from hexdag_lab.pickling.ship import pack
from hexdag_lab.pickling.tool_marks import with_tools
from hexdag_lab.scores.metrics import LONGEST_NAME, NAMES, Metrics, number_of, numbers_in
from hexdag_lab.serialization import preview as previewing
from hexdag_lab.serialization import values

from .failures import MAX_MESSAGE
from .planning import decision_in_study, portable_digest, with_current_code
from .question_values import Asking
from .reporter.attempt_calls import CallScope
from .steps import earlier as earlier_steps
from .steps import looking, receiving
from .steps.scope import AttemptSuspended as AttemptSuspended
from .steps.scope import StepScope, current_scope

SendMessage = Callable[[Any], None]
"""Sends a message from a worker to the controller: a message of the core, or one of the records below."""


@record
class CodeBlob:
    """Code that a later message refers to by its SHA-256."""

    sha256: str
    data: bytes


@record
class Note:
    """Progress, a log line, or printed lines of a running attempt. Notes are shown, but not journaled.

    Attributes:
        fraction: The progress, from 0 to 1.
        attempt: The number of the attempt, from 1; 0 if the note is not from the node.
        stream: "stdout" or "stderr" if the text was printed.
        left_out: The number of lines that were dropped before these.
        passing: Whether the line will be overwritten, as in a progress bar.
        metric: The name, value and step (or None) of a number that `RunContext.metric` reported.
        output: Everything the attempt has displayed so far, as JSON. Only its cell in a notebook gets such a note.
        call: The id of a call of a model, if the text is the end of its streamed answer. Only live screens get it.
    """

    at: float
    node: str
    fence: int
    text: str = ""
    fraction: float | None = None
    attempt: int = 0
    stream: str = ""
    left_out: int = 0
    passing: bool = False
    metric: tuple[Any, ...] = ()
    output: str = ""
    call: str = ""


@record
class Notes:
    """Several notes of one attempt, in order, in a compact form for sending."""

    node: str
    fence: int
    attempt: int
    rows: tuple[tuple[Any, ...], ...]

    @classmethod
    def of(cls, notes: Sequence[Note]) -> Notes:
        """Pack the notes of one attempt. Common fields are stored once."""
        first = notes[0]
        rows = tuple(
            (n.at, n.text, n.fraction, n.stream, n.left_out, n.passing, n.metric, n.output, n.call) for n in notes
        )
        return cls(first.node, first.fence, first.attempt, rows)

    def each(self) -> Iterator[Note]:
        """The notes, one by one."""
        for at, text, fraction, *rest in self.rows:
            yield Note(at, self.node, self.fence, text, fraction, self.attempt, *rest)


UNCHANGED: Any = object()  #: default of `checkpoint`: there is no new state to save


class Skip(BaseException):
    """Ends an attempt without a result: the node is skipped. A BaseException for the same reason."""

    def __init__(self, why: str) -> None:
        self.why = why
        super().__init__(why)


@dataclass(frozen=True, slots=True)
class Proposed:
    """A proposal made by a node. `decision` is its final state when the node is called again, None before."""

    id: str
    decision: str | None = None


@dataclass(slots=True)
class RunContext:
    """The running attempt of a node, as `hx.context()` returns it.

    Attributes:
        worker: The worker that runs it.
        values: The values of the node's parameters.
        asked: For a node that is assigned to an agent, the node's own function, which describes the task.
        returns: The pydantic model of the node's result, if it has one.
        item: In a map, the position of the item, or its key in a dict. None in any other node.

    Example:
        >>> ctx = hx.context()
        >>> for epoch in range(ctx.restored or 0, 10):
        ...     ctx.metric("loss", train(), step=epoch)
        ...     ctx.checkpoint(epoch + 1)
    """

    task: Task
    worker: str
    values: Mapping[str, Any]
    _restored: Any
    _send: SendMessage
    _dag: Callable[[str, int], Dag]
    _save: Callable[[Any, Bookmark | None], None]
    _scope: StepScope = field(repr=False)
    _proposed: int = 0
    _asked: int = 0
    asked: Any = None
    returns: Any = None
    saved: list[Any] = field(default_factory=list, repr=False)  # the last state given to `checkpoint`, if any
    goes_on: bool = field(default=False, repr=False)  # whether the node has read `restored`
    metrics: Metrics = field(default_factory=Metrics, repr=False)
    item: Any = None
    _item_failures: int | None = field(default=None, repr=False)  # None outside of an item
    _earlier: EarlierCalls = field(init=False, repr=False)
    _earlier_cases: earlier_steps.EarlierCases | None = field(default=None, init=False, repr=False)
    _replayed: dict[str, str] = field(default_factory=dict, init=False, repr=False)  # in a study: its decisions
    _output: ValueRef | None = field(default=None, init=False, repr=False)  # of an answer's function, from its sandbox

    def __post_init__(self) -> None:
        self._earlier = EarlierCalls(self.task)
        self._scope.context = self

    def of_item(self, key: Any, values: Mapping[str, Any], failures: int, scope: StepScope) -> RunContext:
        """Return the context of one item of a map, which has failed this many times.

        :meta private:"""
        ctx = copy(self)
        ctx.item, ctx.values, ctx._item_failures = key, values, failures
        ctx._scope, scope.context = scope, ctx
        return ctx

    @property
    def restored(self) -> Any:
        """The state that an earlier attempt saved last, with `checkpoint` or `yield`, or None.

        If a generator reads it, each item that it yields is its whole state, and the last one is its result.
        """
        self.goes_on = True
        self.metrics.resume()
        self._scope.resume()
        return self._restored

    @property
    def run_id(self) -> str:
        """The id of the run."""
        return self.task.run

    @property
    def node(self) -> str:
        """The node's name."""
        return self.task.node

    @property
    def attempt(self) -> int:
        """The number of this attempt, from 1. In a map, the retries of the item count too."""
        return self.task.attempt + (self._item_failures or 0)

    @property
    def version(self) -> int:
        """The version of the graph that the attempt was submitted from."""
        return self.task.version

    @property
    def idempotency_key(self) -> str:
        """Inside an action, a text to send along to an API. It differs for each call, and not between its attempts.

        In a case of a queue, it is also the same after a backup is restored, and in a copy of the project.

        There it is a hash of the queue's origin, the case's key, the stage, the tool, and how many
        calls of that tool came before. The keys of a source node and of other runs are random. A call whose random key
        release 0.8 has stored keeps that key.

        Raises:
            HexdagError: Outside of a function that is marked with `tool`.
        """
        if call := self._scope_here().call:
            return call
        raise HexdagError("only an action has an idempotency_key; mark its function with @hx.tool(idempotent=True)")

    @property
    def decision(self) -> str | None:
        """The final state of the last proposal that the node waited for, such as "APPLIED"; None if there is none."""
        return self.task.decision

    @property
    def dag(self) -> Dag:
        """The graph at the time this attempt was submitted.

        After a wait, it is the graph of the node's first call, so that the same code makes the same proposals. In a
        study, it is the graph that the node saw in the run, without its code.
        """
        if (past := self._past) is not None:
            return past.graph
        self._refuse_in_study("read the graph")
        return self._dag(self.task.run, self.task.sees)

    def propose(
        self,
        change: Changeset | Dag,
        reason: str = "",
        *,
        key: str | None = None,
        priority: int = 0,
        in_reply_to: Proposed | str = "",
        title: str = "",
    ) -> Proposed:
        """Propose a change of the graph.

        Args:
            change: A changeset, or the graph as it should be.
            reason: The reason that voters read.
            key: Identifies the proposal within the node, also in later attempts. Without a key, the node's proposals
                are numbered, and a later attempt that makes the same change finds the earlier proposal.
            priority: The order in queue and inbox, from -100 to 100, higher first.
            in_reply_to: An earlier proposal of the node that this one replaces.
            title: The heading of its card, in one line.

        Returns:
            The proposal, for `wait_for`.

        Raises:
            DagError: If `change` is neither a changeset nor a graph.

        Example:
            >>> p = ctx.propose(hx.Changeset.on(ctx.dag).add_node(refine), "the fit is poor")
            >>> ctx.wait_for(p)
            'APPLIED'
        """
        self._scope.raise_if_ended()
        if self._past is None:
            self._refuse_in_study("propose a change")
        changeset = Changeset.between(self.dag, change) if isinstance(change, Dag) else change
        if not isinstance(changeset, Changeset):
            raise DagError(f"propose a Changeset or a Dag, not {type(change).__name__}")
        why = encodable(checked_as(str, reason or changeset.reason or "", "the reason of a proposal"))
        if (refused := long_reason(why)) is not None:
            raise refused
        title = as_title(title or changeset.title)
        priority, name = checked_as(int, priority, "priority"), _key(key)
        old = in_reply_to.id if isinstance(in_reply_to, Proposed) else in_reply_to or changeset.in_reply_to
        old = encodable(checked_as(str, old, "in_reply_to"))
        check_printable(changeset)
        self._proposed += 1
        if (past := self._past) is not None:
            id_ = self._earlier.proposal_id(name or self._proposed)
            self._replayed[id_] = decision_in_study(past, self.task.node, changeset)
            return Proposed(id_, self._replayed[id_])
        as_made, changeset = changeset, with_current_code(changeset)
        if self.task.is_shard and not name:  # its other workers count their proposals too
            name = _key(f"change-{content_of(changeset).hex()[:12]}")
        number = name or self._earlier.proposal(content_of(changeset), self._proposed, resumed=self.goes_on)
        id_ = self._earlier.proposal_id(number)
        decided = (self.task.decisions or {}).get(id_)
        if decided is None:
            with reading_from(self._own_definitions()):
                shipped = self._shipped(changeset)
                priority = max(-100, min(priority, 100))
            by, node = self.task.proposer, self.task.node
            message = Propose(time.time(), id_, shipped, by, why, priority, in_reply_to=old, cause=node, node=node)
            self._send(replace(message, portable=portable_digest(as_made), title=title))
        return Proposed(id_, decided)

    def propose_answer(self, answer: CodeAnswer, tried: Tried, title: str) -> Proposed:
        """Propose that this node gets an answer, whose result is `tried`.

        :meta private:"""
        self._scope.raise_if_ended()
        task = self.task
        answer = replace(answer, rules=task.rules.text, instructions=task.rules.instructions)
        if self._scope.attempt.is_private:
            tried = replace(tried, preview=values.encode(previewing.NONE._asdict()))
        if task.computation is not None and task.computation.is_hidden:  # the description has rows
            answer = replace(answer, inputs_text="")
        elif self._scope.attempt.is_private:
            answer = replace(answer, inputs_text="", is_private=True)
        # A later attempt that replays the conversation finds the same proposal.
        # An upstream's result may get its digest in between, so only its fence counts.
        marks = {name: ("" if fence else digest, fence) for name, (digest, fence) in answer.inputs.items()}
        identity = replace(answer, inputs=FrozenDict(marks)).identity()
        content = sha256(f"{task.sees}".encode() + identity).hexdigest()[:10]
        id_ = self._earlier.proposal_id(_key(f"{answer.number}-{content}"))
        decided = (task.decisions or {}).get(id_)
        if decided is None:
            spec = self.dag.nodes[task.node].but(answer=answer)
            change = Changeset.on(self.dag).replace_node(task.node, spec, running="restart")
            # Histories and commit messages repeat a reason, and the words quote the result.
            is_hidden = any(self.dag.nodes[name].hides_result for name in (task.node, *self.dag.above(task.node)))
            reason = "" if is_hidden or answer.is_private else masked_words(answer.words)
            message = Propose(time.time(), id_, change, task.proposer, reason, cause=task.node, node=task.node)
            self._send(replace(message, portable=portable_digest(change), title=as_title(title), tried=tried))
        return Proposed(id_, decided)

    def keep_answer(self) -> NoReturn:
        """End this attempt, because the node's marked answer also holds under the changed rules.

        :meta private:"""
        self._scope.raise_if_ended()
        raise AttemptSuspended("", keeps_answer=True)

    def _own_definitions(self) -> tuple[Definition, ...]:
        """The stored text of all that this node reaches, which includes the code that it can propose."""
        entry = self._dag(self.task.run, self.task.version).entries.get(self.task.node)
        return () if entry is None or entry.spec.source is None else entry.spec.source.definitions

    def _shipped(self, changeset: Changeset) -> Changeset:
        """Send the new code of a changeset, and return the changeset with references to it."""
        nodes = {}
        for name, change in changeset.nodes.items():
            if change.new is not None and change.new.fn is not None:
                data = pack(change.new)
                digest = sha256(data).hexdigest()
                self._send(CodeBlob(digest, data))
                source = None if is_text(change.new) else with_tools(source_of_node(change.new), change.new)
                change = NodeChange(change.old, change.new.shipped(digest, source))
            nodes[name] = change
        return changeset.for_node(nodes)

    def wait_for(self, proposal: Proposed | str) -> str:
        """Wait for the decision on a proposal.

        If it is not decided yet, this ends the attempt and frees its slot. The node's function is called again once
        there is a decision.

        Args:
            proposal: The result of `propose`, or a proposal's id.

        Returns:
            The final state, such as "APPLIED".
        """
        self._refuse_in_item("wait_for", "wait in a node above or below the map")
        id_ = checked_as(str, getattr(proposal, "id", proposal), "the id of the proposal to wait for")
        if id_ in self._replayed:
            return self._replayed[id_]
        self._refuse_in_study("wait for a proposal")
        decided = (self.task.decisions or {}).get(id_)
        if decided is None:
            raise AttemptSuspended(id_)
        return str(decided)

    def question(
        self, text: str, options: Any = None, *, to: Any = None, form: Any = None, default: Any = ...,
        seconds: float | None = None, key: str | None = None,
    ) -> Any:  # fmt: skip
        """Ask people or agents for a value.

        An item of a map, a thread, a task and a node that may have acted wait here for the answer. Any other node ends
        its attempt, and its function is called again once there is one. An answer counts only for a question with the
        same text, options, form and `to`, after the same steps. Asking the same question twice gets two answers.

        A question after a model call also waits here if replay is off. After a checkpoint, and in a node with
        `exclusive` or a counted capability, it ends the attempt.

        Args:
            text: The question.
            options: The answers to choose from: a list, an enum class, or a dict from labels to values.
            to: Who may answer: an agent, a name, or several. Defaults to everybody who may vote.
            form: Instead of `options`, a pydantic model or a type such as `int` that the answer has to fit. Without
                either, the answer is text.
            default: The answer if nobody has answered after `seconds`. Without it, the node waits indefinitely.
            seconds: The time after which `default` is used.
            key: A name for the question. It then keeps its answer even if its text differs on the next call.

        Returns:
            The answer.

        Raises:
            SchemaError: If the arguments cannot be combined.

        Example:
            >>> target = hx.context().question("Which column?", ["price", "rent"])
        """
        self._refuse_in_study("ask a question")
        self._asked += 1
        asking = Asking.of(text, options, to, form, default, seconds)
        ask = replace(asking.ask, key=_key(key))
        id_ = f"{self.task.run}/{self.task.node}.{ask.key or self._asked}"
        while True:
            found = self._answered(ask, id_)
            try:
                return asking.read(found.value)
            except SchemaError as error:  # the code has changed since, or a validator of the form refuses it
                ask, id_ = replace(ask, why=_text(error)[:MAX_MESSAGE]), found.id

    def receive(
        self,
        seconds: float | timedelta | None = None,
        *,
        dry_run: Any = None,
        where: receiving.MessageFilter | None = None,
    ) -> Any:
        """Wait for the next message of this case's group, in a queue with `group=`.

        A message is the group's oldest waiting case that has never run. It is done once it is received, and starts
        nothing. While the case waits, its state is "listening". After a restart, it gets the same results again.
        Call it without `await`, also in an async stage.

        Args:
            seconds: How long to wait, from the first call; 0 only looks. Without it, there is no limit.
                A negative time is a deadline that has passed, so `due - now` waits until a date.
            dry_run: The message in a dry run or a trial, once for each item. Other calls there get None at once.
                Without `seconds`, or at the tenth silence, the item ends as "would listen" instead.
            where: Takes only a message for which this function is true. The others keep waiting, and start their own
                cases later. If it raises, that counts as false, with a warning.

        Returns:
            The value of the message, or None if none has come in time.

        Raises:
            NotAllowed: Outside of a queue with groups, and inside a function that is marked with `tool`.
            SchemaError: If `seconds` is more than ten years, or `where` is no plain function.

        Example:
            >>> reply = hx.context().receive(timedelta(days=3))

        Notes:
            On deadlines:

            - A message that is there when the case goes on beats the deadline. In a queue with a source, even a
              deadline in the past waits for a poll.
            - If now plus `seconds` is within five seconds of the call's last deadline, that deadline stays. So
              `receive(due - now)` keeps its date through a restart or a move.

            When a case that listens starts again:

            - After `Queue.retry`, it waits again where it got None after its last action, and with `where` also after
              its last message. The present `seconds` count from each first call, unless they lead to the same date.
            - The loss of its worker is not counted against it.
            - If you move a case to code that rewords a mail which it has sent, the lab asks whether that was done. It
              may also ask about the next mail of that tool, such as a reminder; approve that one, since it is new.
            - A case that is done without having read one of its messages again, because its new code calls `receive`
              less often, is flagged.
            - The answers of `where` are replayed, so it should only read the message, and not act.
        """
        return receiving.receive(
            self._scope_here(), receiving.checked_seconds(seconds), dry_run, receiving.checked_filter(where)
        )

    def notes(self) -> list[str]:
        """Return the notes that people have sent this node with `run.steer`, the oldest first.

        Call it before each request to your model. Each call is a *look*. After a crash or a retry, a look returns what
        it did before, so that the calls after it replay. After an edit or a rerun, it returns all notes. If a note
        comes after the last look, the node starts again. Call it without `await`, also in an async node. In a queue,
        the list is empty.

        Example:
            >>> prompt = "\\n".join([task, *hx.context().notes()])
        """
        return looking.look(self._scope_here())

    @property
    def earlier(self) -> earlier_steps.EarlierCases:
        """In a queue with `group=`, the latest 100 cases of this case's group before it, the oldest first.

        Each has `key`, `value`, `state`, `results`, `actions` and `received_by`, and is loaded only if it is used.
        Without a group, and in a dry run or a trial, there are none.

        Example:
            >>> history = [case.value["text"] for case in hx.context().earlier[-10:]]
        """
        if self._earlier_cases is None:
            self._earlier_cases = earlier_steps.earlier_cases(self._scope)
        return self._earlier_cases

    def _answered(self, ask: Ask, id_: str) -> Question:
        """Returns the answered question. Without an answer, waits for one or suspends the attempt."""
        scope = self._scope_here()
        if scope.calls is not None and (self.task.kind.is_real or self.task.is_rewind or self.task.is_in_test):
            found = scope.ask(replace(ask, item=scope.calls.item), id_, ends_attempt=self._ends_at_question(scope))
        else:
            self._refuse_in_item("question", "a trial waits for nobody")
            earlier = None if ask.why else self._earlier.question(ask, id_, resumed=self.goes_on)
            if earlier is None:
                raise AttemptSuspended(id_, ask)
            found = earlier
        if scope.outer is None:
            self._earlier.answered.add(found.number)
        return found

    def _ends_at_question(self, scope: StepScope) -> bool:
        """Whether it is safe, or else necessary, to end the attempt and to call the function again."""
        attempt = scope.attempt
        assert attempt.calls is not None
        if self._item_failures is not None or scope.outer is not None or not attempt.is_own_code():
            return False
        has_checkpoint = bool(self.saved) or self.task.saved is not None
        if has_checkpoint or attempt.holds_scarce:
            return True
        # After fresh calls, the answer would not stand, and people would be asked twice.
        return not (attempt.calls.may_have_acted or attempt.calls.has_unrecorded_calls)

    def _scope_here(self) -> StepScope:
        """Return the pass of this context, or the one inside the tool that runs here."""
        scope = current_scope()
        return scope if scope is not None and scope.context is self else self._scope

    def skip(self, why: str) -> NoReturn:
        """End this attempt and skip the node, which then has no result.

        Args:
            why: The reason that screens show.
        """
        if self.task.each is not None and self.task.each.source:  # a plain stage of a queue has none
            self._refuse_in_item("skip", "return None for the item, or skip the whole node with when=")
        raise Skip(_text(why)[:MAX_MESSAGE] or "it skipped itself")

    def checkpoint(self, state: Any = UNCHANGED) -> None:
        """Save the state of the node at a safe point. A later attempt finds it in `restored`.

        This returns when the state is in the journal, which takes some milliseconds. If the worker dies or the node is
        moved, the node continues from here. If it already runs on another worker, this attempt ends here.

        Args:
            state: The state to save. Without it, this only checks for another worker: call it like this right
                before a side effect that must not happen twice.
        """
        self._refuse_in_item("checkpoint", "each finished item is saved by itself")
        self._scope.raise_if_ended()
        has_history = self._proposed or self._earlier.answered or self.task.questions or self.task.proposals
        self._save(state, self._earlier.bookmark(resumed=self.goes_on) if has_history else None)
        if state is not UNCHANGED:
            self.saved[:] = [state]

    def progress(self, fraction: float, text: str = "") -> None:
        """Report the progress of the node.

        Args:
            fraction: From 0 to 1.
            text: A remark to show with it.
        """
        number = number_of(fraction, "progress")
        self._note(_text(text), 0.0 if isnan(number) else min(1.0, max(0.0, number)))

    def metric(self, name: str, value: Any, step: float | None = None) -> None:
        """Report a number. The last value counts, and all values form a curve.

        Args:
            name: The name of the metric.
            value: The number, which may be NaN. The numbers in a dict are reported as "name.key".
            step: Its position on the curve.

        Raises:
            SchemaError: If the value is not a number, or the step is not a finite number.

        Example:
            >>> hx.context().metric("loss", loss, step=epoch)
        """
        name = _name(name, "the name of a metric")
        if step is not None:
            what = f"the step of metric {name!r}"
            step = checked_as(float, step if type(step := builtin(step)) is int else number_of(step, what), what)
        for each, item in numbers_in(value, f"{name}.") if isinstance(value, dict) else [(name, value)]:
            dropped = self.metrics.dropped
            number = self.metrics.add(each, item, step)
            if self.metrics.dropped == dropped:
                text = f"{each} {number:g}" + ("" if step is None else f" at {step:g}")
                self._note(text, metric=(each, number, step))
            elif not dropped:
                self._note(f"a node keeps {NAMES:,} metrics, so {each!r} and further new ones are left out")

    def log(self, text: str) -> None:
        """Add a line to the node's log."""
        self._note(_text(text))

    def called(self, call: Call) -> None:
        """Journal a call of a language model that the lab does not see. Its cost counts towards the run's budget."""
        call = checked_as(Call, call, "a call of a model")
        scope = current_recorder()
        if isinstance(scope, CallScope) and scope.has_priced_calls and not call.reservation:
            call = replace(call, cost=Fraction(0), price=None, requests=0)  # the lab has seen it, and charged it
        self._send(Called(time.time(), self.task.proposer, call))

    def _refuse_in_item(self, method: str, fix: str) -> None:
        if self._item_failures is not None:
            raise NoRetry(HexdagError(f"an item of a map cannot call {method}(); {fix}"))

    @property
    def _past(self) -> PlannerPast | None:
        return None if self.task.confined is None else self.task.confined.planned

    def _refuse_in_study(self, action: str) -> None:
        if self.task.confined is not None:
            raise HexdagError(f"a node cannot {action} while it runs in a study; compute its result from its inputs")

    def _note(self, text: str, fraction: float | None = None, metric: tuple[Any, ...] = ()) -> None:
        now, task = time.time(), self.task
        self._send(Note(now, task.node, task.fence, text, fraction, task.attempt, metric=metric))


def _text(value: Any) -> str:
    return encodable(str(value))


def _name(value: Any, what: str) -> str:
    name = _text(value)
    if len(name) > LONGEST_NAME:
        raise SchemaError(f"{what} has at most {LONGEST_NAME} characters, and {brief(name)} has {len(name):,}")
    return name


def _key(key: Any) -> str:
    return "" if key is None else _name(key, "a key")


def check_printable(changeset: Changeset) -> None:
    """Raise `SchemaError` for a change whose parameters cannot be shown to voters, such as an int of 5,000 digits."""
    for name, change in changeset.nodes.items():
        try:
            repr(change.new and change.new.data)
        except ValueError as error:
            text = f"{name}: voters cannot be shown its parameters ({error})"
            raise SchemaError(f"{text}; compute the value inside the node") from error


def context() -> RunContext:
    """Return the `RunContext` of the running node.

    Raises:
        HexdagError: Outside of a node.

    Example:
        >>> hx.context().progress(0.5, "half of the files")
    """
    scope = current_scope()
    if scope is None or not isinstance(scope.context, RunContext):
        raise HexdagError("hx.context() only works inside a node while a run executes it")
    return scope.context


# -- `EarlierCalls`: finds the answers and proposals of a node's earlier attempts when its function is called again.
# The order of the calls does not identify them: a node that continues from a checkpoint skips some, and a retry may ask
# something else. So they are matched by content. Order only decides between equal ones, and the bookmark of the
# checkpoint says which of those the saved state has already used.


class EarlierCalls:
    """The earlier questions and proposals that one attempt has reached so far.

    In all methods, `resumed` is whether the node has read `ctx.restored`. Until then it runs from its beginning.
    """

    def __init__(self, task: Task) -> None:
        self._task = task
        self.answered: set[int] = set()
        self._proposed: set[int] = set()

    def bookmark(self, *, resumed: bool) -> Bookmark:
        """The bookmark for a checkpoint that is saved now."""
        start = self._start(resumed)
        return Bookmark(max({start.answered, *self.answered}), max({start.proposed, *self._proposed}))

    def _start(self, resumed: bool) -> Bookmark:
        return (self._task.bookmark if resumed else None) or Bookmark()

    def question(self, ask: Ask, id_: str, *, resumed: bool) -> Question | None:
        """The answered question that this call repeats, for an attempt that cannot ask its lab."""
        return find_repeated(ask, id_, self._task.questions, used=self.answered, start=self._start(resumed).answered)

    def proposal(self, content: bytes, calls: int, *, resumed: bool) -> int:
        """The number of a proposal without a key. `calls` counts the attempt's proposals, this one included."""
        start, earlier = self._start(resumed).proposed, self._task.proposals
        same = [number for number, digest in earlier if digest == content and number not in self._proposed]
        if same:
            number = next((number for number in same if number > start), same[0])
        else:
            number = max(calls, 1 + max({start, *self._proposed}))
            # The node may build its change a little differently on each call. That must not start a new vote each time.
            taken = {n for n, _ in earlier if self.proposal_id(n) not in (self._task.decisions or {})}
            while number in taken:
                number += 1
        self._proposed.add(number)
        return number

    def proposal_id(self, key: str | int) -> str:
        """The id of the node's proposal with this key or number."""
        return f"{self._task.run}/{self._task.node}-{key}"
