"""The schemas of a language model's answers, made for each question.

A ballot has one of four decisions. A change is a list of steps. The field `do` is the type of a step: one for each
operation of the catalog, with the operation's parameters, and those to remove nodes and to add or remove edges. The lab
chooses the names of new nodes, and an answer refers to them as new1, new2, ... So an answer can contain neither code,
nor a node that is not in the catalog, nor text in a name.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from fractions import Fraction
from functools import lru_cache, partial
from typing import Annotated, Any, Literal, TypeAliasType, Union

from pydantic import BaseModel, BeforeValidator, ConfigDict, Field, create_model, field_validator, model_validator

from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import first_few, shortened
from hexdag_lab.core.dag.catalog import Operation
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.proposed_text.run_function import is_python_source
from hexdag_lab.core.dag.code.signature.annotations import is_open
from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.votes.ballot import Ballot, Choice, plain_word

from .change_steps import ADD as ADD
from .change_steps import SET_PROMPT
from .change_steps import change_of as change_of
from .compact_schema import EXISTING_NODE, NEW_NODE, NODE, PROMPT, SOURCE
from .signatures import input_names, wanted_type

MAX_STEPS = 12
MAX_NEW = 8
MAX_STEPS_IN_PLAN = 30
MAX_NEW_IN_PLAN = 20
MAX_TASKS_IN_PLAN = 60  #: new nodes, if agents take tasks, since a task cannot be a map
MAX_NAMED = 60  #: up to this many nodes, the schema lists their names, so that the model cannot use others
MAX_REASON = 1500  #: characters; it is also the answer to a question in words
MAX_BALLOT_REASON = 400
MAX_REVIEW_REASON = 2000  #: of a vote on an answer, whose agent needs to learn what to mend

_Scalar = str | int | float | bool


class _Form(BaseModel):
    model_config = ConfigDict(extra="forbid")


def _cut_to(most: int) -> Any:
    """A validator that shortens a long reason. Some providers cannot enforce `maxLength`, and the answer must count."""

    def cut(reason: Any) -> Any:
        if not isinstance(reason, str) or len(reason) <= most:
            return reason
        return shortened(masked_words(reason), most)  # no mask would find half of a key

    return field_validator("reason", mode="before")(cut)


class BallotAnswer(_Form):
    """A vote. The reason comes first, so that it is thought of before the decision is said."""

    reason: str = Field(max_length=MAX_BALLOT_REASON, description="why, in a sentence or two")
    decision: Annotated[Literal["abstain", "reject", "request_changes", "approve"], BeforeValidator(plain_word)]

    _cut_reason = _cut_to(MAX_BALLOT_REASON)

    def ballot(self) -> Ballot:
        """The ballot for this answer."""
        return Ballot(Choice(self.decision), self.reason)


class AnswerBallot(_Form):
    """A vote on an answer. The reason comes first, so that it is thought of before the decision is said."""

    reason: str = Field(max_length=MAX_REVIEW_REASON, description="what you have checked, or what is wrong and why")
    decision: Annotated[Literal["abstain", "reject", "request_changes", "approve"], BeforeValidator(plain_word)]

    _cut_reason = _cut_to(MAX_REVIEW_REASON)

    def ballot(self) -> Ballot:
        """The ballot for this answer."""
        return Ballot(Choice(self.decision), self.reason)


def change_form(
    operations: Iterable[Operation],
    names: Sequence[str],
    removes: bool = True,
    most: int = MAX_STEPS,
    *,
    inputs: Sequence[str] = (),
    plans: bool = False,
    prompts: Sequence[str] = (),
) -> type[BaseModel]:
    """The schema for a change of a graph with nodes `names`, made of these operations, in at most `most` steps.

    removes  whether it may also remove nodes, and add or remove edges
    inputs   the names of the run's inputs
    plans    whether it may add more nodes and, with `removes`, set parameters and run nodes again
    prompts  the names of the prompts that it may replace
    """
    operations = tuple(operations)
    if not operations and not (removes and names):
        raise DagError("the lab's catalog is empty, so no nodes can be added; use hx.Lab(catalog=hx.Catalog(…))")
    listed = tuple(names[: MAX_NAMED + 1])  # the form of a larger graph lists no names, and so stays the same
    return _change_form(operations, listed, removes, most, tuple(inputs), plans, tuple(prompts))


@lru_cache(maxsize=16)  # many agents get the same form, and making it takes longer than the rest of a call
def _change_form(
    operations: tuple[Operation, ...],
    names: tuple[str, ...],
    removes: bool,
    most: int,
    inputs: tuple[str, ...],
    plans: bool,
    prompts: tuple[str, ...],
) -> type[BaseModel]:
    has_takers = any(is_task(operation.spec) for operation in operations)
    labels = [f"new{number + 1}" for number in range(most_new(plans, has_takers=has_takers))]
    parts = [part for operation in operations for part in operation.spec.outputs]
    new = _one_of(NEW_NODE, [], labels)
    node = _one_of(NODE, [*names, *parts], labels)
    source = _one_of(SOURCE, [*names, *parts, *inputs], labels)
    node_or_input = source if inputs else node  # without inputs, one list of names is enough
    steps = []
    for operation in operations:
        takes_inputs = is_task(operation.spec) or is_python_source(operation.spec)
        steps.append(_add_step(operation, new, node_or_input if takes_inputs else node, source, plans, len(labels)))
    if removes and names:
        there = _one_of(EXISTING_NODE, names, [])
        steps.append(_step("remove_node", name=there))
        up = node_or_input if has_takers else node
        steps += [_step(verb, up=up, down=node) for verb in ("add_edge", "remove_edge")]
        if plans:
            steps.append(_step("set_param", name=node, param=str, value=_Scalar | list[_Scalar]))
            steps.append(_step("set_input", name=node, param=str, source=source))
            steps.append(_step("rerun", name=there))
    if prompts:
        steps.append(_step(SET_PROMPT, prompt=_one_of(PROMPT, prompts, []), text=str))
    step: Any = Annotated[Union[tuple(steps)], Field(discriminator="do")] if len(steps) > 1 else steps[0]  # noqa: UP007
    return create_model(
        "Change",
        __base__=_Form,
        __validators__={"_cut_reason": _cut_to(MAX_REASON)},
        reason=(str, Field(max_length=MAX_REASON, description="why, in a sentence or two")),
        steps=(list[step], Field(max_length=most, description="no steps: change nothing")),
        title=(str | None, Field(None, description="a few words, as the heading of the change")),
    )


def most_new(plans: bool, *, has_takers: bool) -> int:
    """How many nodes one answer can add."""
    if not plans:
        return MAX_NEW
    return MAX_TASKS_IN_PLAN if has_takers else MAX_NEW_IN_PLAN


def count_steps(change: Changeset) -> int:
    """Return how many steps an answer needs for a change. The edges into a new node are part of that node's step."""
    added = set(change.added)
    rewired = [(up, down) for up, down in change.edges if down not in added and {up, down}.isdisjoint(change.removed)]
    return len(change.nodes) + len(rewired)


def fills_form(change: Changeset, most_steps: int, most_new: int) -> bool:
    """Whether the answer that made a change had no room for another branch of the size of its own.

    A model that needs three nodes for each finding stops at six of eight."""
    added = set(change.added)
    steps = count_steps(change)
    branches = len(added - {up for up, down in change.edges if down in added}) or steps
    if not branches:
        return False
    growth = Fraction(branches + 1, branches)
    return steps * growth > most_steps or len(added) * growth > most_new


class WordsAnswer(_Form):
    """An answer in words. No change can be made."""

    reason: str = Field(max_length=MAX_REASON)
    steps: list[str] = Field(max_length=0)

    _cut_reason = _cut_to(MAX_REASON)


def _one_of(title: str, names: Sequence[str], labels: Sequence[str]) -> Any:
    """A type with a name, so that the schema lists its values once. OpenAI takes 1,000 of them in all."""
    if len(names) > MAX_NAMED:
        return str
    alias: Any = TypeAliasType
    known: Any = Literal[(*names, *labels)]
    return alias(title, Annotated[known, BeforeValidator(partial(_known_name, names, labels))])


def _known_name(names: Sequence[str], labels: Sequence[str], name: Any) -> Any:
    """Say which names there are. A model whose schema has plain strings learns that only here."""
    if name in names or name in labels:
        return name
    choices = [first_few(names, MAX_NAMED)] if names else []
    if labels:
        choices.append(f"new1, new2 and so on up to {labels[-1]} for the nodes that this answer adds")
    raise ValueError(f"{name!r:.80} cannot be named here; use {', or '.join(choices)}")


def _step(verb: str, **kinds: Any) -> type[BaseModel]:
    fields: dict[str, Any] = {name: (kind, ...) for name, kind in kinds.items()}
    do: Any = Literal[verb]
    return create_model(verb, __base__=_Form, do=(do, ...), **fields)


def _add_step(operation: Operation, new: Any, node: Any, source: Any, plans: bool, most_after: int) -> type[BaseModel]:
    """The pydantic model of the step with which a language model adds a node of this operation."""
    kinds = dict.fromkeys(input_names(operation), source)
    if collector := operation.spec.code.collector:
        kinds[collector] = Annotated[list[node], BeforeValidator(_as_list)]
    fields: dict[str, Any] = {"do": (Literal[f"{ADD}{operation.name}"], ...), "name": (new, ...)}
    if kinds:  # Gemini refuses an object without properties
        # By alias, because a parameter may have a name that pydantic reserves, such as `copy` or `_rows`.
        sources: dict[str, Any] = {
            f"source_{name}": (kind | None, Field(None, alias=name)) for name, kind in kinds.items()
        }
        model = create_model(f"{operation.name}_inputs", __base__=_Form, **sources)
        fields["inputs"] = model, Field(default_factory=model)
    fields["after"] = list[node], Field(default_factory=list, max_length=most_after)
    params = _planned_params(operation) if plans else operation.model
    is_needed = any(field.is_required() for field in params.model_fields.values())
    if params.model_fields:
        fields["params"] = params, ... if is_needed else Field(default_factory=params)
    return create_model(f"add_{operation.name}", __base__=_AddStep, __doc__=operation.doc or None, **fields)


class _AddStep(_Form):
    @model_validator(mode="before")
    @classmethod
    def _without_empty_parts(cls, data: Any) -> Any:
        """Models write null or {} for what they have nothing to say about."""
        if not isinstance(data, dict):
            return data
        return {key: part for key, part in data.items() if part or key not in ("inputs", "after", "params")}


def _as_list(value: Any) -> Any:
    return [value] if isinstance(value, str) else value


def _planned_params(operation: Operation) -> Any:
    """The model of the parameters that a planner may give an operation."""
    # A planner may also write out the list of a map, and values for parameters that have no type.
    if operation.params is not None:
        return operation.params
    more: dict[str, Any] = {}
    for name in input_names(operation):
        if name in operation.model.model_fields or name.startswith("_") or hasattr(BaseModel, name):
            continue
        wanted = wanted_type(operation.spec, name)
        if is_open(wanted):
            more[name] = _Scalar | list[_Scalar] | None, None
        elif wanted is list:
            more[name] = list[_Scalar] | None, None
        elif wanted in (list[str], list[int], list[float]):
            more[name] = wanted | None, None
    return create_model(operation.model.__name__, __base__=operation.model, **more)
