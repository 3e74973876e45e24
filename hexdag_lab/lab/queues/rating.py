"""Checks and sends a rating. A misspelled name in `expect` would let every proposal pass, or none."""

from __future__ import annotations

import inspect
import json
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from decimal import Decimal
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.queues.ratings import may_rate
from hexdag_lab.core.machine.queues.table import graph_of
from hexdag_lab.core.runs.ratings import Rating
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.pickling.comparison import marked_tools
from hexdag_lab.runtime.publish.cases import Case, CaseList
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.worker.queues.finished import tools_in
from hexdag_lab.worker.steps.arguments import Undescribable, describe

from .sending import send

EXAMPLE = 'as in expect={"refund": None} or expect={"refund": {"amount": 450}}'


def rate(
    connection: Connection,
    view: RunView,
    key: object,
    value: Any,
    *,
    note: str = "",
    expect: Mapping[str, Any] | None = None,
    by: str,
    via: str = "",
) -> None:
    """See `Queue.rate`."""
    case = view.cases.find(key)
    if value not in ("good", "bad", None):
        raise SchemaError(f'a rating is "good" or "bad", or None to remove it, not {brief(value)}')
    if type(note) is not str:
        raise SchemaError(f"note must be a text, not {brief(note)}")
    wanted = _plain_expect(expect)
    if value is None and (note or wanted):
        raise SchemaError('None removes a rating; to keep a note or expect, rate the case "good" or "bad"')
    stages: tuple[str, ...] = ()
    if may_rate(view.state, by):  # the leader refuses anybody else, who must not learn of fields from an error
        stages = tuple(name for name, part in wanted.items() if _kind_of(connection, case, name, part) == "stage")
    rating = value and Rating(value, note, json.dumps(wanted, ensure_ascii=False) if wanted else "", stages)
    send(connection, view.id, [ms.RateCase(time.time(), by, case.key, rating, via)])


def _plain_expect(expect: object) -> dict[str, Any]:
    if not isinstance(expect, Mapping | None):
        raise SchemaError(f"expect must be a dict, {EXAMPLE}, not {brief(expect)}")
    try:
        return dict(describe(_with_numbers(expect or {})))
    except Undescribable as error:
        raise SchemaError(f"expect takes plain values, not a {error}; write a rule as one of tests=[…]") from None
    except RecursionError:
        raise SchemaError(f"expect is nested too deeply; name only the fields that matter, {EXAMPLE}") from None


def _with_numbers(value: Any) -> Any:
    """Return `value` with each `Decimal` as a float, where that is exact."""
    # A `Decimal` would be stored as text, and "45" is not "45.00". Real texts stay, as "3.10" is not "3.1".
    if isinstance(value, Mapping):
        return {name: _with_numbers(inner) for name, inner in value.items()}
    if isinstance(value, list | tuple) and not hasattr(value, "_fields"):
        return [_with_numbers(inner) for inner in value]
    if isinstance(value, Decimal) and value.is_finite() and Decimal(repr(float(value))) == value:
        return float(value)
    return value


def _kind_of(connection: Connection, case: Case, name: str, wanted: Any) -> str:
    """Check one entry of `expect`. A name that a tool and a stage share is the tool's, if the entry fits that."""
    specs = list(_stages_of(case))
    stages = {spec.name for spec in specs}
    tools = tools_in(connection.shipping.code(spec.blob) for spec in specs if spec.blob)
    tools = tools.union(*(case.run_state.steps.of_node(stage).marked for stage in stages))
    if name in tools:
        try:
            _check_calls(connection, case, name, wanted)
        except SchemaError:
            if name not in stages:
                raise
        else:
            return "tool"
    if name not in stages:
        known = f"Its tools with @hx.tool are: {_list_names(tools)}. Its stages are: {_list_names(stages)}"
        raise SchemaError(
            f"expect names {name!r}, which is neither a tool nor a stage of queue {case.run_state.run}. {known}"
        )
    _check_fields(f"the result of {name}", wanted, _results_of(case, name))
    return "stage"


def _stages_of(case: Case) -> Iterator[NodeSpec]:
    """Yield the stages of the case's version and the newest, and the nodes of open proposals."""
    # A proposal may bring the missing tool.
    state = case.run_state
    for number in {case.version or state.version, state.version}:
        yield from (state.versions[number - 1].dag.nodes[stage] for stage in graph_of(state, number).stages)
    for proposal in state.open_proposals():
        yield from (change.new for change in proposal.changeset.nodes.values() if change.new is not None)


def _check_calls(connection: Connection, case: Case, tool: str, wanted: Any) -> None:
    """Refuse expected calls that name an argument which the tool does not have."""
    if wanted is None:
        return
    calls = wanted if isinstance(wanted, list) else [wanted]
    if not all(isinstance(call, dict) for call in calls):
        raise SchemaError(f"expect gives the tool {tool} {brief(wanted)}; give it None or arguments, {EXAMPLE}")
    steps = (step for step in case.run_state.steps.entries.values() if step.intent.name == tool)
    known = {name for step in steps for name in json.loads(step.arguments or "{}")}
    unknown = {name for call in calls for name in call} - known
    parameters = _parameters_of(connection, case, tool) if unknown else []
    known.update(parameter.name for parameter in parameters)
    takes_any = any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters)
    if known and unknown - known and not takes_any:
        raise SchemaError(f"expect: {tool} has no argument {min(unknown - known)!r}. It has: {_list_names(known)}")


def _parameters_of(connection: Connection, case: Case, tool: str) -> list[inspect.Parameter]:
    """Return the parameters of a marked tool, or [] if it is not found. Only approved code is loaded."""
    state = case.run_state
    for stage in graph_of(state).stages:
        with suppress(Exception):  # it lacks that tool, or this process lacks one of its libraries
            function = marked_tools(connection.shipping.node_code(state.dag.nodes[stage]).fn)[tool]
            return list(inspect.signature(function).parameters.values())
    return []


def _results_of(case: Case, stage: str) -> list[Any]:
    """The stage's results for this case and the newest done ones, because this one may wrongly lack a field."""
    results = []
    for example in (case, *CaseList(case._run, case._reader).page(only="done").cases):
        with suppress(Exception):  # it has none, or this process lacks its class
            results.append(describe(example._read(example.row.results[stage].value), is_strict=False))
    return results


def _check_fields(what: str, wanted: Any, examples: list[Any]) -> None:
    """Refuse an expected value with a field that none of the real values in `examples` has."""
    if isinstance(wanted, list):
        parts = [part for example in examples if isinstance(example, list) for part in example]
        for inner in wanted:
            _check_fields(what, inner, parts)
    if not isinstance(wanted, dict) or not any(examples):
        return
    records = [example for example in examples if isinstance(example, dict)]
    if not records:
        raise SchemaError(f"expect: {what} has no fields, so no {_list_names(wanted)}; give the whole value instead")
    known = {name for record in records for name in record}
    for name, inner in wanted.items():
        if name not in known:
            raise SchemaError(f"expect: {what} has no field {name!r}. It has: {_list_names(known)}")
        _check_fields(f"{name} in {what}", inner, [record.get(name) for record in records])


def _list_names(names: Collection[str]) -> str:
    return ", ".join(sorted(names)) or "none"
