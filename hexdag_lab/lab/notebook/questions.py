"""The questions that a notebook's cells have asked: `AskedQuestion`, and which cell has asked which."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from dataclasses import replace
from itertools import chain
from typing import TYPE_CHECKING, Any, NoReturn, Protocol
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.asked import own_inputs
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.followers import followers
from hexdag_lab.core.dag.node import Node, NodeSpec
from hexdag_lab.core.dag.notes import NoteChange
from hexdag_lab.core.machine.history import revisions_of
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.kernel import deleted_cells
from hexdag_lab.lab.results import awaited_result

from .definitions import DefinedNode
from .taken_variables import TakenVariables

if TYPE_CHECKING:
    from IPython.core.interactiveshell import ExecutionInfo, ExecutionResult, InteractiveShell

    from hexdag_lab.lab.readings import Assumption

    from .copied_answers import CopiedAnswer


class AnsweringRun(Protocol):
    """What a question needs of its `Run`."""

    id: str
    _connection: Connection

    def result(self, name: str, /) -> Any: ...

    def explanation(self, node: str, /, *, fresh: bool, timeout: float | None) -> str: ...

    def assumptions(self, node: str, /, *, timeout: float | None) -> dict[str, Assumption]: ...


class AskedQuestion(Node[..., Any]):
    """The node that `%%ask` leaves in a variable. `result()` waits for its value, and `explanation()` for its words."""

    def __init__(
        self,
        spec: NodeSpec,
        names: tuple[str, ...],
        inputs: Mapping[str, ValueRef],
        run: AnsweringRun,
        version: int,
        copy: CopiedAnswer | None,
    ) -> None:
        options = {field: getattr(spec, field) for field in ("name", "params", "agent", "inputs", "version")}
        super().__init__(spec.fn, options)
        self.__doc__ = type(self).__doc__
        self._made: NodeSpec = spec
        self._defined = DefinedNode(spec, (self, None))
        self._names = names  # in its brackets
        self._inputs = inputs
        self._run = run
        self._place = run._connection, run.id  # each cell compares this for all questions
        self._version = version  # of the run when it last got inputs, from its cell or from a question above
        self._copy = copy  # with which it joins the run
        self._outdated_variables: tuple[str, ...] = ()  # those that a cell has changed since it took them

    @property
    def spec(self) -> NodeSpec:
        """Its task. That has no code of the user's, so it never changes.

        :meta private:"""
        return self._made

    def result(self, timeout: float | None = None) -> Any:
        """Wait for the answer, and return its value for the data that the question last took.

        Args:
            timeout: The maximum number of seconds to wait.

        Raises:
            HexdagError: If the question, or a node that it needs, has failed.
            TimeoutError: After `timeout` seconds.
        """
        connection, run_id = self._run._connection, self._run.id
        connection.check_open()
        for follower in followers:
            if follower.run_id == run_id and getattr(follower, "_connection", None) is connection:
                return follower.result(self.name, timeout)
        awaited_result(connection, run_id, self.name, timeout)
        return self._run.result(self.name)

    def explanation(self, timeout: float | None = None, *, fresh: bool = False) -> str:
        """Wait for the answer, and return its words. If they were written for earlier data, they begin by saying so.

        Args:
            timeout: The maximum number of seconds to wait for the result, and again for new words.
            fresh: If the words are old, ask the agent for new ones, and wait for those.
        """
        self.result(timeout)
        return self._run.explanation(self.name, fresh=fresh, timeout=timeout)

    def assumptions(self, timeout: float | None = None) -> dict[str, Assumption]:
        """Wait for the answer, and return what it assumes, by name, with the result that each option gives.

        Args:
            timeout: The maximum number of seconds to wait for the result, and again for the other options.
        """
        self.result(timeout)
        return self._run.assumptions(self.name, timeout=timeout)

    def __call__(self, *args: Any, **kwargs: Any) -> NoReturn:
        fix = f"use {self.name}.result(); for other data, run its cell again, or press Take the code"
        raise Refused(f"{self.name} is a question, not a function", rule="question", fix=fix)

    def __repr__(self) -> str:
        return f"<question {self.name}>"


class Questions:
    """The questions of one notebook, each for as long as its cell asks it. Use `questions_in`.

    Attributes:
        running: The id of the cell that runs now; None if the front end sends no ids.
        marks: How often it has marked outdated variables, so that screens need not look after every cell.
    """

    def __init__(self, shell: InteractiveShell) -> None:
        self._namespace = shell.user_ns
        self._asked: dict[str, tuple[AskedQuestion, str | None]] = {}  # by name, with the id of the cell
        self._renewed: set[str] = set()  # by the running cell
        self._variables = TakenVariables(shell)
        self.running: str | None = None
        self.marks = 0

    def cell_begins(self, cell_id: str | None, deleted: Iterable[str]) -> None:
        self.running = cell_id
        self._renewed = set()
        for cell in deleted:
            self._forget(cell)

    def cell_ended(self, result: ExecutionResult | None) -> None:
        if self.running is not None:
            self._forget(self.running)
        text = result.info.raw_cell if result is not None and result.info is not None else None
        if self._variables.note_cell(text or ""):
            self._mark_outdated_variables(question for question, _ in self._asked.values())

    def _mark_outdated_variables(self, questions: Iterable[AskedQuestion]) -> None:
        for question in questions:
            values = {variable: question._inputs[key] for variable, key in own_inputs(question.spec).items()}
            outdated = self._variables.outdated(values)
            if outdated != question._outdated_variables:
                question._outdated_variables = outdated
                self.marks += 1

    def _forget(self, cell: str) -> None:
        self._asked = {name: pair for name, pair in self._asked.items() if pair[1] != cell or name in self._renewed}

    def add(self, question: AskedQuestion, taken: Mapping[str, ValueRef]) -> None:
        """Note that the running cell asks a question, and put it in the variable of its name.

        `taken` has the values that the cell has read from variables, and not from a question above."""
        is_asked_again = question.name in self._asked  # then it may have passed new values down
        self._asked = {**self._asked, question.name: (question, self.running)}
        self._renewed.add(question.name)
        self._namespace[question.name] = question
        if self._variables.note_taken(taken) or is_asked_again:
            self._mark_outdated_variables(other for other, _ in self._asked.values())
        else:
            self._mark_outdated_variables([question])

    def is_in_other_cell(self, name: str) -> bool:
        """Whether a cell besides the running one is known to ask a question of this name."""
        question, cell = self._asked.get(name, (None, None))
        return self.running is not None and cell not in (None, self.running) and self._namespace.get(name) is question

    def of_run(self, connection: Connection, run_id: str) -> dict[str, AskedQuestion]:
        """Return the questions that were asked in a run, and are still in their variables."""
        place = connection, run_id
        asked = self._asked.items()
        return {
            name: question
            for name, (question, _) in asked
            if question._place == place and self._namespace.get(name) is question
        }


_questions: WeakKeyDictionary[InteractiveShell, Questions] = WeakKeyDictionary()


def questions_in(shell: InteractiveShell) -> Questions:
    """Return the questions of a notebook. From the first call on, they hear of each cell."""
    return _questions.setdefault(shell, Questions(shell))


def outdated_variables(variables: Mapping[str, object], name: str) -> tuple[str, ...]:
    """Return those of a notebook's variables that a cell has changed since the question `name` took them."""
    question = variables.get(name)
    return question._outdated_variables if isinstance(question, AskedQuestion) else ()


def watch_cells(shell: InteractiveShell) -> None:
    """Tell the notebook's questions of each cell from now on."""
    questions = questions_in(shell)

    def cell_begins(info: ExecutionInfo) -> None:
        request = getattr(shell, "parent_header", None) or {}  # not every kernel passes the id on
        cell_id = getattr(info, "cell_id", None) or request.get("metadata", {}).get("cellId")
        questions.cell_begins(cell_id, deleted_cells(shell))

    if questions.cell_ended not in shell.events.callbacks["post_run_cell"]:
        shell.events.register("pre_run_cell", cell_begins)
        shell.events.register("post_run_cell", questions.cell_ended)


def has_lost_inputs(state: RunState, question: AskedQuestion) -> bool:
    """Whether the run has had what a question's cell last took, and has other data for it now, as after a revert."""

    def has_inputs(version: Version) -> bool:
        spec = version.dag.nodes.get(question.name)
        is_wired = spec is not None and spec.inputs == question.spec.inputs
        digests = {key: version.inputs[key].sha256 for key in question._inputs if key in version.inputs}
        # By their digests, since the reference to a pruned value differs.
        return is_wired and digests == {key: value.sha256 for key, value in question._inputs.items()}

    return not has_inputs(state.versions[-1]) and any(map(has_inputs, state.versions[question._version - 1 :]))


def present_inputs(state: RunState, question: AskedQuestion) -> Mapping[str, ValueRef]:
    """Return the values of a question's variables. Those of its cell count also while they are voted on."""
    if not has_lost_inputs(state, question):
        return question._inputs
    return {key: state.inputs[key] for key in question._inputs if key in state.inputs}


def pass_down(state: RunState, asked: Mapping[str, AskedQuestion], question: AskedQuestion) -> None:
    """Give a question's new values to those of the `asked` questions below it that have its old ones.

    Call this before `question` takes its place among them. `with_own_inputs` does the same for those without a cell."""
    earlier = asked.get(question.name)
    old_inputs = state.inputs if earlier is None else present_inputs(state, earlier)
    changes = _changed_variables(question, old_inputs)
    if not changes:
        return
    for name in questions_below(state, asked, question.name):
        follow_up = asked[name]
        inputs = present_inputs(state, follow_up)
        if inherited := _inherited_inputs(follow_up.spec, inputs, changes):
            follow_up._inputs = {**follow_up._inputs, **inputs, **inherited}
            follow_up._version = state.version


def questions_below(state: RunState, asked: Mapping[str, AskedQuestion], name: str) -> set[str]:
    """Return the `asked` questions that build on a node. One that waits for its vote is not in the graph yet."""
    followers = set[str]()
    latest = {name}
    while latest:
        followers |= latest | state.dag.below(*(node for node in latest if node in state.dag))
        latest = {
            other for other in asked.keys() - followers if not followers.isdisjoint(asked[other].spec.inputs.values())
        }
    return (followers - {name}) & asked.keys()


def _changed_variables(question: AskedQuestion, old_inputs: Mapping[str, ValueRef]) -> dict[tuple[str, str], ValueRef]:
    """Return the new value of each variable that has changed, by the variable and the hash of its old value."""
    changes = {}
    for variable, key in own_inputs(question.spec).items():
        old = old_inputs.get(key)
        new = question._inputs[key]
        if old is not None and old.sha256 != new.sha256:
            changes[variable, old.sha256] = new
    return changes


def _inherited_inputs(
    spec: NodeSpec, inputs: Mapping[str, ValueRef], changes: Mapping[tuple[str, str], ValueRef]
) -> dict[str, ValueRef]:
    """Return the new values for those inputs of a question that have the old value of a changed variable."""
    taken = {key: (variable, inputs[key].sha256) for variable, key in own_inputs(spec).items() if key in inputs}
    return {key: changes[old] for key, old in taken.items() if old in changes}


def with_own_inputs(
    state: RunState, inputs: Mapping[str, ValueRef], cells: Mapping[str, object], settled: Container[str]
) -> dict[str, ValueRef]:
    """Return the run's inputs with those of its questions. `cells` has what the notebook defines, by node.

    A `settled` question keeps its inputs. So does one that no cell defines, since its cell may be yet to run."""
    merged = dict(inputs)
    for key, stored in state.inputs.items():
        node, dot, _ = key.partition(".")
        if not dot or not (node in settled or _was_own_input(state, node, key)):
            continue
        if node in cells and _is_given_up(state, cells[node], key):
            merged.pop(key, None)  # it would also fill the parameter of a function that has taken the question's place
        else:
            merged[key] = stored
    for question in cells.values():
        if not isinstance(question, AskedQuestion):
            continue
        merged |= question._inputs
        if question.name in state.dag and (changes := _changed_variables(question, state.inputs)):
            for name in state.dag.below(question.name) - cells.keys():
                merged |= _inherited_inputs(state.dag.nodes[name], state.inputs, changes)
    return merged


def with_copied_notes(change: Changeset, asked: Mapping[str, AskedQuestion]) -> Changeset:
    """Return a change with the notes of the answers that its new questions take from other notebooks."""
    notes = {}
    for name in change.added:
        copy = asked[name]._copy if name in asked else None
        if copy is not None and copy.notes:
            notes[name] = NoteChange(added=copy.notes)
    return replace(change, notes=FrozenDict(notes)) if notes else change


def _is_given_up(state: RunState, cell: object, key: str) -> bool:
    """Whether neither a node's cell takes one of its own inputs any longer, nor another task, as a follow-up does."""
    if isinstance(cell, AskedQuestion) and key in cell._inputs:
        return False
    readers = {name for name, entry in state.dag.entries.items() if key in entry.spec.inputs.values()}
    return readers <= {key.partition(".")[0]}


def _was_own_input(state: RunState, node: str, key: str) -> bool:
    specs = chain([state.dag.nodes.get(node)], (revision.spec for revision in revisions_of(state, node)))
    return any(spec is not None and key in own_inputs(spec).values() for spec in specs)
