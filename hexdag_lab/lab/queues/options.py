"""Checks the arguments of `Lab.queue`, for a new queue and for one that exists."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from math import inf
from typing import Any

from hexdag_lab.core.base.errors import Refused, UnboundParameter
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.followers import followers
from hexdag_lab.core.dag.node import NodeRef, name_of
from hexdag_lab.core.dag.options import Amount, exact
from hexdag_lab.core.machine.budget.case_costs import granted_today
from hexdag_lab.core.machine.budget.limits import describe_amount
from hexdag_lab.core.machine.queues.commands import refusal_of_group
from hexdag_lab.core.machine.queues.graph_rules import find_source, graph_problem
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.cases import QueueTerms
from hexdag_lab.core.runs.dry_run import hosts_in
from hexdag_lab.lab.inputs import missing_inputs
from hexdag_lab.lab.notebook.live_graph import LiveGraph
from hexdag_lab.lab.results import warn_user


def check_is_queue(state: RunState) -> None:
    if state.queue is None:
        text = f"{state.run} is {'a dry run' if state.dry_run else 'an ordinary run'}, and cannot become a queue"
        raise Refused(text, rule="queue", fix=f"give lab.queue another name, or open it with lab.attach({state.run!r})")


def warn_of_real_followers(name: str) -> None:
    for run in followers:
        if isinstance(run, LiveGraph) and not run.is_dry_run:
            text = f"the real run {run.run_id} follows these cells, so it acts on each edit, beside queue {name}"
            fix = f"call lab.attach({run.run_id!r}).unfollow(), and develop in lab.live(name, dry_run=True)"
            warn_user(f"{text}; {fix}", UserWarning)


def checked_terms(
    dag: Dag,
    old: QueueTerms | None,
    *,
    source: NodeRef | None,
    every: float | None,
    concurrency: int | None,
    allow: object,
    budget: Budget | Amount | None,
    group: str | None = None,
    ignore: object = None,
) -> QueueTerms:
    """Return the terms for a graph. An option that is not given stays as it was."""
    if concurrency is not None and (type(concurrency) is not int or concurrency < 1):
        raise ValueError(f"concurrency must be a whole number, 1 or more, not {concurrency!r}")
    if every is not None and (type(every) not in (int, float) or not 0 < every < inf):
        raise ValueError(f"every must be a number of seconds above 0, not {every!r}")
    if group is not None and (type(group) is not str or not group):
        raise ValueError(f'group must name one field of the cases, as in group="ticket", not {group!r}')
    terms = old or QueueTerms(find_source(dag) if source is None else name_of(source))
    if source is not None and name_of(source) != terms.source:
        text = f"the cases of this queue come from {terms.source!r}, and that cannot change"
        raise Refused(text, rule="queue", fix="keep that name, or make a queue with another name")
    if (problem := graph_problem(dag, terms.source) or refusal_of_group(terms, group or "")) is not None:
        raise problem
    terms = replace(terms, group=group or terms.group)
    if ignore is not None:
        terms = replace(terms, ignore=_checked_ignore(ignore))
    if terms.group in terms.ignore:
        raise ValueError(f"ignore cannot have {terms.group!r}, which names the group of a case; leave it out")
    if every is not None and terms.source not in dag:
        fix = f"add a node {terms.source} that returns the cases as a dict, or leave out every= and call add"
        raise Refused(f"every= polls a node, but {terms.source!r} is an input", rule="queue", fix=fix)
    every = terms.every if every is None else float(every)
    if budget is not None:
        terms = replace(terms, budget=budget if isinstance(budget, Budget) else Budget(cost=exact(budget, "budget")))
    hosts = terms.allow if allow is None else hosts_in(allow)
    return replace(terms, every=every, allow=hosts, concurrency=concurrency or terms.concurrency)


def _checked_ignore(ignore: object) -> tuple[str, ...]:
    names = [ignore] if isinstance(ignore, str) else ignore
    if not isinstance(names, list | tuple | set | frozenset) or not all(type(name) is str and name for name in names):
        raise ValueError(f'ignore must name fields of the cases, as in ignore=["photo"], not {brief(ignore)}')
    return tuple(sorted(set(names)))


def describe_budget(state: RunState) -> str:
    limits = state.budget or Budget()
    if state.day is not None:
        limits = replace(limits, cost=state.day.cost)
    text = f"The budget of queue {state.run} is now {describe_amount(state, limits)}."
    if granted := granted_today(state):
        text += f" It keeps the extra {describe_amount(state, Budget(cost=granted))} that was approved for today."
    return text


def with_source(dag: Dag, inputs: Mapping[str, Any], source: str) -> dict[str, Any]:
    """Return the inputs of an ordinary run without cases. Raises `UnboundParameter` if another one is missing."""
    given = dict(inputs) if source in dag else {**inputs, source: {}}
    if missing := missing_inputs(dag, given):
        node, name = missing[0]
        raise UnboundParameter(f"input {name!r} is missing: {node} needs it; give lab.queue inputs={{{name!r}: …}}")
    return given
