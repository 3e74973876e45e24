"""Turns the steps of a model's answer into a change, and says what is wrong with them in the words of the form."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import count
from typing import Any

from pydantic import PydanticUserError, TypeAdapter, ValidationError

from hexdag_lab.core.base.errors import CycleError, DagError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.catalog import Operation, has_plain_params, key_of
from hexdag_lab.core.dag.changeset import Changeset, Handling
from hexdag_lab.core.dag.code.proposed_text.run_function import is_python_source
from hexdag_lab.core.dag.code.signature.annotations import is_open
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import SOURCE, NodeSpec
from hexdag_lab.core.dag.tasks import is_task, task_name, title_for, why_task_lacks
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.machine.proposals.checks import cap_checks, examine
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Check, Proposal
from hexdag_lab.core.runs.plan import followers_of
from hexdag_lab.core.runs.run import NodeState

from .planned_source import connect_source, parameter_names
from .run_inputs import RunInput
from .signatures import fits, input_names, result_type, type_text, wanted_type
from .task_operations import TaskParams

ADD = "add "  #: before the name of an operation, in `do`
SET_PROMPT = "set_prompt"
NEW = re.compile(r"new[1-9]\d?")  #: what an answer calls the nodes that it adds
_RUNS_AGAIN = Handling("restart", "rerun")
#: by the rule of a check, in place of its own fix, which is Python
_FIXES = {
    "inputs": 'name its source in the "inputs" of its step',
    "finished": "leave it in the graph",
    "running": "leave it as it is",
    "frozen-input": "add a new node instead",
    "blocked": "mend the node that has failed",
    "not-run": "leave that step out",
    "budget": "propose less, or answer with no steps and say that the budget is too small",
    "caps": "propose less, or answer with no steps",
    "task": "write the task again",
    "source": 'run() needs one parameter for each name in "after", with that name, such as new1',
}
_OTHER_FIX = "propose something else, or answer with no steps and say why"


def change_of(
    answer: Any,
    dag: Dag,
    operations: Iterable[Operation],
    *,
    inputs: Mapping[str, RunInput] = FrozenDict(),
    replans: RunState | None = None,
    set_prompts: Callable[[dict[str, str]], Changeset] | None = None,
) -> Changeset | list[str]:
    """The change for an answer, or a list of errors, one for each invalid step.

    `replans`: the run, if the answer may have its finished nodes run again."""
    draft = _Draft(answer, dag, operations, inputs)
    texts = {step.prompt: step.text for step in answer.steps if step.do == SET_PROMPT}
    if texts and set_prompts is not None:
        try:
            draft.change = set_prompts(texts)
        except DagError as error:
            return [f"{SET_PROMPT}: {error}"]
    for number in range(len(answer.steps)):
        draft.take(number)
    if draft.errors:
        return [error for _, error in sorted(draft.errors.items()) if error]
    names = FrozenDict({name: name for name in draft.names.values()})
    change = draft.change.because(answer.reason).with_intent(generated=names, reruns_targets=True)
    if replans is None:
        return change
    edited = [name for name in change.touches if name in dag and name not in change.removed]
    change = replace(change, handling=FrozenDict(dict.fromkeys(edited, _RUNS_AGAIN)))
    # What is edited runs again anyway, with all below it, and keeps the answers that it has paid for.
    settled = {*edited, *draft.dag.below(*edited), *change.removed}
    again = draft.reruns - settled
    followers = followers_of(replans.dag, again, replans.nodes.get)
    again |= {name for name in followers if replans.nodes[name].state is NodeState.SUCCEEDED}
    return change.with_results(dict.fromkeys(sorted(again - settled)))


def new_names(answer: Any, dag: Dag, inputs: Iterable[str] = ()) -> dict[str, str]:
    """new1 -> the name of the new node: that of its operation with the first free number, or a task's title.

    If the graph or another proposal has that name when the change is proposed, the run chooses another."""
    found: dict[str, str] = {}
    for step in answer.steps:
        if step.do.startswith(ADD) and step.name not in found:
            kind = step.do.removeprefix(ADD)
            taken = {*dag.entries, *inputs, *found.values()}
            if isinstance(params := getattr(step, "params", None), TaskParams):
                found[step.name] = task_name(title_for(params.title, params.task), taken)
            else:
                found[step.name] = next(name for n in count(1) if (name := f"{kind}_{n}") not in taken)
    return found


def in_own_names(error: str, names: Mapping[str, str]) -> str:
    """An error with new nodes as the answer calls them, since the form does not have the lab's names yet."""
    labels = {name: label for label, name in names.items()}
    if not labels:
        return error
    longest_first = "|".join(map(re.escape, sorted(labels, key=len, reverse=True)))
    return re.sub(rf"(?<![\w-])(?:{longest_first})(?![\w-])", lambda name: labels[name[0]], error)


class _Draft:
    """The change so far. `errors` are by the index of a step; one that only follows from another is empty."""

    def __init__(self, answer: Any, dag: Dag, operations: Iterable[Operation], inputs: Mapping[str, RunInput]) -> None:
        self._steps = answer.steps
        self._operations = {operation.name: operation for operation in operations}
        self._by_key = {operation.listed.key: operation for operation in self._operations.values()}
        self._inputs = inputs
        self.names = new_names(answer, dag, inputs)
        self._added_by = {step.name: n for n, step in enumerate(self._steps) if step.do.startswith(ADD)}
        self._taken = set[int]()
        self.change = Changeset.on(dag)
        self.reruns = set[str]()
        self.errors = dict[int, str]()

    @property
    def dag(self) -> Dag:
        assert self.change.target is not None
        return self.change.target

    def take(self, number: int, waiting: tuple[int, ...] = ()) -> None:
        """Apply a step, after those that add the nodes which it names. `waiting` are the steps that wait for it."""
        if number in self._taken:
            return
        self._taken.add(number)
        step, path = self._steps[number], (*waiting, number)
        try:
            for needed in (self._added_by[name] for name in _mentioned(step) if name in self._added_by):
                if needed in path:
                    circle = " <- ".join(self._steps[n].name for n in (*path[path.index(needed) :], needed))
                    raise DagError(f"{circle} is a cycle; give one of them another source")
                self.take(needed, path)
                if needed in self.errors:
                    self.errors[number] = ""
                    return
            before = self.change
            self._apply(step)
            self._check_tasks(before)
        except CycleError as error:
            self.errors[number] = f"steps[{number + 1}] ({step.do}): {' -> '.join(error.path)} would be a cycle"
        except DagError as error:
            self.errors[number] = f"steps[{number + 1}] ({step.do}): {error}"

    def _apply(self, step: Any) -> None:
        match step.do:
            case "remove_node":
                self.change = self.change.remove_node(step.name)
            case "add_edge":
                self.change = self.change.add_edge(self._named(step.up), self._named(step.down))
            case "remove_edge":
                self.change = self.change.remove_edge(self._named(step.up), self._named(step.down))
            case "rerun":
                self.reruns.add(self.dag.nodes[step.name].name)
            case "set_param" if step.param == SOURCE and self._is_code(self._named(step.name)):
                self._mend(self._named(step.name), step.value)
            case "set_input" if self._is_code(self._named(step.name)):
                self._set_code_input(self._named(step.name), step.param, self._named(step.source))
            case "set_param":
                spec = self._without(self._named(step.name), step.param)
                value = self._checked_value(spec, step.param, step.value)
                self._replace(spec.but(params={**spec.params, step.param: value}))
            case "set_input":
                self._set_input(self._without(self._named(step.name), step.param), step.param, self._named(step.source))
            case verb if verb.startswith(ADD):
                self._add(step)

    def _named(self, name: str) -> str:
        return self.names.get(name, name)

    def _add(self, step: Any) -> None:
        operation, name = self._operations[step.do.removeprefix(ADD)], self.names[step.name]
        if name in self.change.added:
            free = next(label for n in count(1) if (label := f"new{n}") not in self.names)
            raise DagError(f"{step.name} is already used for another new node; use {free}")
        named = _sources(step)
        after = [self._named(up) for up in (*step.after, *named.pop(operation.spec.code.collector or "", ()))]
        sources = {param: self._named(source) for param, source in named.items()}
        params = step.params.model_dump(exclude_unset=True) if hasattr(step, "params") else {}
        for param, value in params.items():
            _refuse_node_as_value(param, value)
        for param in sorted(sources.keys() & params.keys()):
            # Under a strict schema, a model has to repeat the default.
            if params.pop(param) not in (None, type(step.params).model_fields[param].default):
                raise DagError(f"{param} is in both inputs and params; keep one of them")
        # Only a planner's form has values for inputs that the operation's own model lacks.
        further = [param for param in input_names(operation) if param not in operation.model.model_fields]
        values = {param: value for param in further if (value := params.pop(param, None)) is not None}
        if is_python_source(operation.spec):
            self.change = self.change.add_node(self._connect(operation.node(name, params), after))
            return
        spec = operation.node(name, params, dict.fromkeys(after))
        spec = spec.but(params={**spec.params, **values}, inputs={**spec.inputs, **sources})
        for param, source in sources.items():
            self._check_source(spec, param, source)
        self.change = self.change.add_node(spec)

    def _check_tasks(self, before: Changeset) -> None:
        """Refuse the step that has followed `before`, if it gives a task something that a model cannot give it."""
        assert before.target is not None
        for name, spec in self.change.new_specs.items():
            if not spec.inputs or not is_task(spec):
                continue
            old = before.target.nodes.get(name)
            new_sources = set(spec.inputs.values()).difference(old.inputs.values() if old else ())
            for source in sorted(new_sources - self.dag.dependencies(name)):
                if problem := self._why_not_given(name, source):
                    self.change = before
                    raise DagError(problem)

    def _why_not_given(self, task: str, source: str) -> str:
        if source not in self._inputs:
            return f"{why_task_lacks(task, source, self.dag, self._inputs)}; name one of these, or add it in a step"
        if withheld := self._inputs[source].withheld:
            return f"a task cannot get the input {source}, because it {withheld}; leave it out"
        return ""

    def _is_code(self, name: str) -> bool:
        """Whether a node is a `python_source` of the catalog."""
        spec = self.dag.nodes[name]
        return is_python_source(spec) and key_of(spec) in self._by_key

    def _connect(self, spec: NodeSpec, after: Iterable[str]) -> NodeSpec:
        node = connect_source(spec, after, labels=self.names, nodes=self.dag, inputs=self._inputs)
        for param, source in node.inputs.items():
            self._check_source(node, param, source)
        return node

    def _mend(self, name: str, text: Any) -> None:
        """Give a `python_source` a new text. Its parameters keep their sources, and new ones are connected."""
        old = self.dag.nodes[name]
        wires = self.dag.wires(name)
        params = self._by_key[key_of(old)].node(name, {SOURCE: text}).params
        for wire in wires:
            self.change = self.change.remove_edge(wire.up, name)
        # A node that the old text took by its name is no longer needed, unless the new text names it too.
        dropped = set(parameter_names(old.params[SOURCE])).difference(parameter_names(text))
        after = [wire.up for wire in wires if wire.param == MANY and wire.up not in dropped]
        self._replace(self._connect(old.but(params=params), after))

    def _set_code_input(self, name: str, param: str, source: str) -> None:
        spec = self.dag.nodes[name]
        takes = parameter_names(spec.params[SOURCE])
        if param not in takes:
            raise DagError(f"run() of {name} has no parameter {param!r}; it has {', '.join(takes) or 'none'}")
        if source == name:
            raise CycleError((source, source))
        for wire in self.dag.wires(name):
            if wire.param == param or wire == (param, MANY):
                self.change = self.change.remove_edge(wire.up, name)
        self._check_source(spec, param, source)
        self._replace(spec.but(inputs={**spec.inputs, param: source}))

    def _check_source(self, spec: NodeSpec, param: str, source: str) -> None:
        """Refuse `source` for the parameter if it is unknown, has a secret, or has the wrong type."""
        given: Any
        if source in self.dag:
            given = self._with_types(self.dag.nodes[source])
            kind = result_type(given)
        elif source not in self._inputs:
            raise DagError(f"there is no node or input {source!r} for {param}; add it in a step, or name another")
        elif self._inputs[source].has_secret and source != param:
            raise DagError(f"{source} has a secret, so it fills only a parameter of that name; name another source")
        else:
            given = kind = self._inputs[source].type
        if not fits(given, spec, param):
            wanted = type_text(wanted_type(spec, param))
            raise DagError(f"{param} takes {wanted}, but {source} is {type_text(kind)}; name another source")

    def _with_types(self, spec: NodeSpec) -> NodeSpec:
        """The spec of the node's operation, if any. Unlike a stored node, it has a function, and so annotations."""
        operation = self._by_key.get(key_of(spec))
        return spec if operation is None else operation.spec

    def _without(self, name: str, param: str) -> NodeSpec:
        """Cut the edge into a parameter, and return the node's spec with nothing for that parameter."""
        spec = self.dag.nodes[name]
        takes = [key for key in spec.wiring.names if key not in spec.further_inputs]
        if self._is_code(name):
            takes = [SOURCE]
        elif not has_plain_params(spec):
            takes = []
        elif operation := self._by_key.get(key_of(spec)):
            takes = list(dict.fromkeys([*input_names(operation), *operation.model.model_fields]))
        if param not in takes:
            raise DagError(f"{name} has no parameter {param!r} that you can set; it has {', '.join(takes) or 'none'}")
        if f"{name}.{param}" in self._inputs:
            raise DagError(f"the run's input {name}.{param} fills it, which only a person can change; add a new node")
        for wire in self.dag.wires(name):
            if wire.param == param:
                self.change = self.change.remove_edge(wire.up, name)
        params = {key: value for key, value in spec.params.items() if key != param}
        inputs = {key: source for key, source in spec.inputs.items() if key != param}
        return spec.but(params=params, inputs=inputs)

    def _set_input(self, spec: NodeSpec, param: str, source: str) -> None:
        operation = self._by_key.get(key_of(spec))
        if operation is not None and param not in input_names(operation):
            raise DagError(f"{param} takes only a value; use set_param")
        if source == spec.name:
            raise CycleError((source, source))
        self._check_source(self._with_types(spec), param, source)
        self._replace(spec.but(inputs={**spec.inputs, param: source}))

    def _checked_value(self, spec: NodeSpec, param: str, value: Any) -> Any:
        _refuse_node_as_value(param, value)
        operation = self._by_key.get(key_of(spec))
        if operation is not None and param in (fields := operation.model.model_fields):
            chosen = {key: old for key, old in spec.params.items() if key in fields}
            return operation.node(spec.name, {**chosen, param: value}).params.get(param)
        if operation is not None and operation.params is not None:
            raise DagError(f"{param} takes only a node or an input; use set_input")
        wanted = wanted_type(self._with_types(spec), param)
        if is_open(wanted):
            return value
        with suppress(ValidationError, PydanticUserError):
            return TypeAdapter(wanted).validate_python(value)
        raise DagError(f"{param} takes {type_text(wanted)}; give such a value, or use set_input")

    def _replace(self, spec: NodeSpec) -> None:
        self.change = self.change.replace_node(spec.name, spec)


def _sources(step: Any) -> dict[str, Any]:
    """The source for each parameter that a step has in `inputs`; a list of them for `**name`."""
    inputs = getattr(step, "inputs", None)
    return {} if inputs is None else dict(inputs.model_dump(by_alias=True, exclude_none=True))


def _mentioned(step: Any) -> Iterator[str]:
    """The nodes and inputs that have to be there before a step."""
    code = getattr(getattr(step, "params", None), SOURCE, None)
    if step.do == "set_param" and step.param == SOURCE:
        code = step.value
    if isinstance(code, str):  # its parameters may name new nodes
        yield from (name for name in parameter_names(code) if name != step.name)
    if not step.do.startswith(ADD):
        yield from (getattr(step, field, "") for field in ("name", "up", "down", "source"))
        return
    yield from step.after
    for source in _sources(step).values():
        yield from [source] if isinstance(source, str) else source


def _refuse_node_as_value(param: str, value: Any) -> None:
    for item in value if isinstance(value, list) else [value]:
        if isinstance(item, str) and NEW.fullmatch(item):
            fix = f'for the result of that node, write "inputs": {{"{param}": "{item}"}}'
            raise DagError(f'{param} would get the text "{item}"; {fix}')


def objections(change: Changeset, state: RunState, by: str) -> list[str]:
    """The checks that would fail if a change were proposed now, as sentences."""
    rebased = change.rebase(state.dag)
    if isinstance(rebased, Conflict):
        return [f"the graph has moved on: {rebased}"]
    proposal = Proposal("", by, rebased, state.version, change.reason)
    effect, checks = examine(state, rebased, "", state.at)
    found = [*checks, *cap_checks(state, state.seats[by], replace(proposal, checks=checks, effect=effect))]
    return [f"{check.message}; {_fix(check, change)}" for check in found if not check.ok]


def _fix(check: Check, change: Changeset) -> str:
    if check.rule == "inputs" and check.node not in change.added:
        return "keep the node and the edge that fill it, or connect another node to it"
    return _FIXES.get(check.rule, _OTHER_FIX)
