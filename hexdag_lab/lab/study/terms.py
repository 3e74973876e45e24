"""Makes the terms of a study from a run: saves its inputs, and says what is not cut for it."""

from __future__ import annotations

import ast
import json
import os
import shutil
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.agents import Agent
from hexdag_lab.core.base.errors import HexdagError, Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.code.lookups import modules_imported
from hexdag_lab.core.dag.code.own_code import THIS, package_of
from hexdag_lab.core.dag.code.source.capture import SECRET
from hexdag_lab.core.dag.code.source.definitions import Definition, NodeSource, SourceTable
from hexdag_lab.core.dag.code.source.text_nodes import full_source
from hexdag_lab.core.dag.code.syntax import body_of
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec, part_of
from hexdag_lab.core.evidence.finding import Finding, doubt, exposure, failed, remark
from hexdag_lab.core.evidence.study_note import StudyNote
from hexdag_lab.core.machine.budget.item_costs import expected_cost
from hexdag_lab.core.machine.execution.attempts import capable
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.holdout import overruled, weak_spots
from hexdag_lab.core.machine.studies.opening import basis_of, openings, unready
from hexdag_lab.core.machine.studies.progress import NEVER
from hexdag_lab.core.machine.studies.scope import chain, unfit_graph
from hexdag_lab.core.machine.studies.withheld import Withheld
from hexdag_lab.core.runs.metrics import Direction, better, direction_of, named_direction
from hexdag_lab.core.runs.sandbox import Measure, Sandbox
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.terms import DEFAULT_COST, DEFAULT_REPEATS, PAUSES, Basis, StudyCalls, StudyTerms, study_id
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.file_check import checked_state
from hexdag_lab.lab.results import remake_lost
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.serialization import values
from hexdag_lab.worker.sandbox.access import ReadablePaths

from .baseline import fingerprint, holdout_doubts, objective_score, with_holdout
from .built_in_function import BuiltInFunction
from .file_warnings import closed_files, open_labels
from .label_leak import describe_leak
from .reviewers import enlist_reviewer
from .study_calls import calls_for, with_row_callers

STORED_WITHIN = 2.0  #: seconds to wait for a large result to be stored, before the study makes its own copy
LONGEST_GOAL = 4000  #: characters
MOST_REPEATS = 100


class StudyRequest(NamedTuple):
    """The arguments of `Run.improve`, with names in place of nodes and agents."""

    objective: str
    may_change: tuple[str, ...]
    best: Direction | None
    holdout: str
    agents: tuple[str, ...]
    goal: str
    experiments: int
    seconds: float
    timeout: float
    sandbox: Sandbox | None
    repeats: int | None
    plan: FilePlan | None = None
    earlier_notes: tuple[StudyNote, ...] = ()
    is_shown: bool = False  #: whether a view shows its warnings and its control, so that they are not printed
    reviewers: tuple[Agent | str, ...] = ()
    cost: Fraction = Fraction(DEFAULT_COST)
    shares_rows: bool = False
    row_callers: tuple[str, ...] | None = None  #: the nodes whose calls each belong to one row; None: find them
    calls: StudyCalls | None = None  #: what experiments may call, if the run's own calls do not show that


def terms_for(connection: Connection, run_id: str, asked: StudyRequest) -> StudyTerms:
    """Return the terms of a study on a run as it is now. Raises `Refused` if it cannot have that study."""
    _check_request(asked)
    state = checked_state(connection, run_id)
    asked = asked._replace(may_change=_without_parts(state.dag, asked.may_change))
    objective, _, metric = asked.objective.partition(".")
    holdout, _, key = asked.holdout.partition(".")
    if (flaw := unfit_graph(state.dag, objective, asked.may_change, holdout)) is not None:
        raise flaw
    state, basis = _saved(connection, state, objective, asked.may_change, holdout)
    obstacle = "" if asked.sandbox is None else connection.cannot_confine()
    if obstacle:
        asked = _unconfined(state, asked, obstacle)
    definitions, offered = _definitions(state.dag, basis), connection.names.of(run_id)
    withheld = Withheld(state.dag, asked.may_change, objective, holdout, offered, state.inputs)
    hidden = withheld.hidden
    modules = _modules(hidden.definitions(_definitions(state.dag, sorted(basis.keys() - hidden.nodes))))
    view = RunView(state, connection.client.reader(run_id))
    metric, baseline = objective_score(view, objective, metric, connection.shipping)
    rerun = chain(state.dag, asked.may_change, objective)
    basis |= {name: replace(basis[name], fingerprint=fingerprint(view, name, objective, metric)) for name in rerun}
    stated = asked.best or _best_of_node(state.dag.nodes[objective], metric) or baseline.best
    terms = StudyTerms(
        id=study_id(run_id, len(openings(state)) + 1),
        objective=objective,
        metric=metric,
        best=stated or direction_of(metric or objective),
        may_change=asked.may_change,
        baseline=baseline,
        version=state.version,
        basis=FrozenDict(basis),
        holdout=holdout if key in ("", metric) else asked.holdout,
        agents=asked.agents,
        goal=asked.goal,
        experiments=asked.experiments,
        seconds=float(asked.seconds),
        timeout=float(asked.timeout),
        sandbox=asked.sandbox,
        directory=str(Path.cwd()),
        preload=_imported(definitions),
        names=_stored(connection, _names(hidden.definitions(offered.values()))),
        modules=_stored(connection, modules),
        holdout_modules=_stored(connection, _modules(definitions)) if holdout else None,
        repeats=asked.repeats or DEFAULT_REPEATS,
        shares_rows=asked.shares_rows,
        best_stated=asked.best is not None,
        baseline_seconds=sum((state.nodes[name].seconds for name in rerun), 0.0),
    )
    if asked.plan is not None:
        terms = replace(terms, plan=asked.plan, directory=asked.plan.directory, preload=asked.plan.first_run.packages)
        terms = replace(terms, baseline_seconds=asked.plan.seconds, earlier_notes=asked.earlier_notes)
        terms = replace(terms, counts_from_first_experiment=True)
    reviewers = tuple(enlist_reviewer(connection, terms.id, reviewer) for reviewer in asked.reviewers)
    calls = calls_for(state, terms, asked.cost)
    if asked.calls is not None:
        calls = replace(asked.calls, limit=calls.limit, has_budget=calls.has_budget)
    terms = replace(terms, reviewers=reviewers, calls=_with_routes_of_agents(connection, terms.agents, calls))
    readable = _readable(terms)
    terms = _with_cuts(view, terms, readable)
    terms = _with_findings(terms, *(exposure("exposed_labels", text) for text in _open_modules(withheld, terms)))
    if obstacle:
        terms = _with_findings(terms, remark("sandbox", _no_sandbox(obstacle)))
    terms, held_out = with_holdout(view, terms)
    if asked.repeats in (None, 1):
        terms = with_row_callers(state, terms, held_out, asked.row_callers)
    return _with_warnings(connection, view, terms, held_out, readable, is_assumed=stated is None)


def _with_routes_of_agents(connection: Connection, agents: Iterable[str], calls: StudyCalls) -> StudyCalls:
    """Add the model routes of built-in agents. They ask through the broker, so that the study's limit covers them."""
    routes = {route.name: route for route in calls.routes}
    for agent in (connection.agents[name] for name in agents if name in connection.agents):
        if isinstance(agent.experiment, BuiltInFunction) and (route := agent.experiment.route(calls.routes)):
            routes.setdefault(route.name, route)
    return replace(calls, routes=tuple(routes.values()))


def _with_findings(terms: StudyTerms, *findings: Finding) -> StudyTerms:
    return replace(terms, found=tuple(dict.fromkeys((*terms.found, *findings))))


def _unconfined(state: RunState, asked: StudyRequest, obstacle: str) -> StudyRequest:
    """Return the request without a sandbox, where none is possible. Refuse if an agent could send code of its own."""
    if authors := [name for name in asked.agents if _sends_foreign_code(state, name)]:
        text = f"experiments cannot be confined here, and {listed(authors)} may send any code: {_cause(obstacle)}"
        raise Refused(
            text, rule="sandbox", fix=obstacle.partition("; ")[2] or "pass sandbox=False to run it unconfined"
        )
    return asked._replace(sandbox=None)


def _sends_foreign_code(state: RunState, agent: str) -> bool:
    """Whether an agent's experiments can contain code that is neither the owner's nor this package's."""
    seat = state.seats.get(agent)
    return agent != state.owner and not (seat is not None and seat.no_foreign_code)


def _no_sandbox(obstacle: str) -> str:
    return (
        f"No sandbox, because {_cause(obstacle)}. No agent sends code to this study, so its experiments run with your "
        "permissions, and what they write replaces your files."
    )


def _cause(obstacle: str) -> str:
    return obstacle.partition("; ")[0]


def _with_warnings(
    connection: Connection,
    view: RunView,
    terms: StudyTerms,
    held_out: Measure | None,
    readable: ReadablePaths | None,
    *,
    is_assumed: bool,
) -> StudyTerms:
    """Add what the approver should know. `is_assumed`: only the objective's name says which way is better."""
    dag = view.dag
    if held_out is not None:
        terms = _with_findings(terms, *(exposure("holdout", text) for text in weak_spots(terms, held_out)))
    doubts = [finding for finding in terms.file_findings if finding.weakens_evidence]
    if leak := describe_leak(view, terms, held_out, connection.shipping):
        doubts.append(failed("exposed_labels", leak))
    else:
        doubts += [doubt("holdout", text) for text in holdout_doubts(dag, terms, held_out)]
    for name in sorted(chain(dag, terms.may_change, terms.objective)):
        doubts += [doubt("sandbox", text) for text in _lacking(view, terms, name, readable)]
    if text := overruled(terms):
        doubts.append(doubt("direction", text))
    notes = [remark("pause", PAUSES)] if connection.leads or connection.shares else []
    notes += [remark("agents", text) for text in _notes_on_agents(connection, view.state, terms)]
    notes += [remark("sandbox", text) for text in _notes_on_sandbox(view.state, terms, readable)]
    if is_assumed and not (terms.metric and dag.nodes[terms.objective].metric == terms.metric):
        if named_direction(terms.metric or terms.objective) is None:  # a mere guess
            doubts.insert(0, doubt("direction", *_assumed_direction(terms)))
        else:
            notes.insert(0, remark("direction", *_assumed_direction(terms)))
    return _with_findings(terms, *doubts, *notes)


def _best_of_node(spec: NodeSpec, metric: str) -> Direction | None:
    return spec.best if spec.metric in (metric, None) else None


def _assumed_direction(terms: StudyTerms) -> tuple[str, str]:
    name, other = terms.metric or terms.objective, "max" if terms.best == "min" else "min"
    way = better(terms.best).capitalize()
    return f"{way} is assumed to be better, based on the name {name}", f'if not, pass best="{other}"'


def _check_request(asked: StudyRequest) -> None:
    if asked.best not in (None, "min", "max"):
        raise ValueError(f'best must be "min" or "max", not {asked.best!r}')
    if asked.holdout.startswith("."):
        raise ValueError(f'holdout is "node" or "node.key", not {asked.holdout!r}')
    if type(asked.shares_rows) is not bool:
        raise ValueError(f"rows must be True or False, not {asked.shares_rows!r:.80}")
    check_limits(asked.experiments, asked.seconds, asked.timeout, asked.repeats, asked.goal)


def check_limits(experiments: int, seconds: float, timeout: float, repeats: int | None, goal: str) -> None:
    """Raise `ValueError` for a limit or a goal that no study can have."""
    if type(experiments) is not int or not 0 < experiments < 10**9:
        raise ValueError(f"experiments must be a whole number, 1 or more, not {experiments!r}")
    times: dict[str, object] = {"seconds": seconds, "timeout": timeout}
    for name, value in times.items():
        if isinstance(value, bool) or not isinstance(value, int | float) or not 0 < value < 1e9:
            raise ValueError(f"{name} must be a number of seconds above 0, not {value!r}")
    if repeats is not None and (type(repeats) is not int or not 0 < repeats <= MOST_REPEATS):
        raise ValueError(f"repeats must be a whole number from 1 to {MOST_REPEATS}, such as 5, not {repeats!r}")
    if type(goal) is not str or len(goal) > LONGEST_GOAL:
        raise ValueError(f"goal must be a string of at most {LONGEST_GOAL:,} characters")


def _without_parts(dag: Dag, may_change: tuple[str, ...]) -> tuple[str, ...]:
    """Return `may_change` without the `outputs` of nodes, and refuse an output whose node is not named."""
    # A node's `outputs` change with it. One of them does not stand for the node, as the others may be the labels.
    parts = {name: whole for name in may_change if name in dag and (whole := part_of(dag.nodes[name]))}
    for name, whole in parts.items():
        if whole not in may_change:
            text = f"{name} is one of the outputs of {whole}, and has no code of its own"
            fix = f"name {whole} in may_change, which lets all its outputs change, or add a node that takes {name}"
            raise Refused(text, rule="study", fix=fix)
    return tuple(name for name in may_change if name not in parts)


def _saved(
    connection: Connection, state: RunState, objective: str, may_change: tuple[str, ...], holdout: str
) -> tuple[RunState, dict[str, Basis]]:
    """Return a run's state and a study's basis, once all results that it needs are stored."""
    feed, basis = connection.feed(state.run), basis_of(state, objective, may_change, holdout)
    if (check := unready(state, basis)) is not None:
        raise Refused(check.message, rule=check.rule, fix=check.fix)

    def in_pool(now: RunState) -> list[str]:
        results = ((name, now.nodes[name].result) for name in basis if basis[name].attempt != NEVER and name in now.dag)
        return [name for name, result in results if result is not None and result.where == "pool"]

    if any(name in state.lost for name in in_pool(state)) and remake_lost(connection, state):
        text = (
            "a study needs a baseline, and some of its results were lost with their workers; they are being recomputed"
        )
        raise Refused(text, rule="baseline", fix="wait for them: run.wait()")
    with suppress(TimeoutError):
        feed.wait(lambda now: all(now.dag.nodes[name].durable is False for name in in_pool(now)), STORED_WITHIN)
    state = feed.state
    basis, view = basis_of(state, objective, may_change, holdout), RunView(state, connection.client.reader(state.run))
    for name in in_pool(state):
        basis[name] = replace(basis[name], saved=connection.shipping.keep(view.result(name)))
    return state, basis


def _with_cuts(view: RunView, terms: StudyTerms, readable: ReadablePaths | None) -> StudyTerms:
    """Find out whether the objective is isolated, and whether changed code can read the files of the labels."""
    state, cuts, plain = view.state, list[str](), set[str]()
    for judge in filter(None, (terms.objective, terms.holdout_node)):
        changed = chain(state.dag, terms.may_change, judge)
        handed = sorted({wire.up for wire in state.dag.wires(judge) if wire.up in changed and wire.param is not None})
        objects = {name: why for name in handed if (why := _not_plain(view, name))}
        plain.update(() if objects else handed)
        if objects and judge == terms.objective:
            got = listed([f"{name} ({why})" for name, why in objects.items()])
            cuts.append(
                f"Not isolated: {judge} gets an object from {got}, so changed code runs where the score is computed. "
                f"Let a node return the predictions as an array, and let {judge} take only those and the labels."
            )
    if checks := terms.subject.holdout.checks:
        plain.update(state.dag.dependencies(checks))
    findings = [exposure("isolation", text) for text in cuts]
    if readable is not None:
        findings += [exposure("exposed_labels", text) for text in open_labels(state, terms, readable)]
    return replace(terms, isolated=not cuts, plain=tuple(sorted(plain)), found=tuple(findings))


def _readable(terms: StudyTerms) -> ReadablePaths | None:
    """The files that experiments can read, as their sandbox resolves them; None if they have none."""
    return None if terms.sandbox is None else ReadablePaths.of(terms.sandbox.read, terms.directory)


def _also_readable(terms: StudyTerms, readable: ReadablePaths) -> Iterator[str]:
    """Name what experiments can read although `Sandbox.read` does not name it."""
    here = Path(terms.directory)
    own = []
    for name, folder in sorted(readable.editable.items()):
        if Path(folder).is_relative_to(here) or here.is_relative_to(Path(folder).parent):
            own.append(name)
    if own:
        yield f"Experiments can import {listed(own)}, so they can read that code, but not the other files there."
    if targets := [os.path.relpath(path, here) for path in readable.link_targets()]:
        yield f"Links in the allowed folders let experiments read {listed(targets, most=3)}."


def _not_plain(view: RunView, name: str) -> str:
    """Why the node's result cannot be stored without pickle, or "" if it can."""
    from hexdag_lab.serialization import plain

    if view.state.nodes[name].result is None:
        return ""
    try:
        plain.dumps(view.result(name))
    except plain.NotPlain as error:
        return str(error)
    return ""


def _notes_on_agents(connection: Connection, state: RunState, terms: StudyTerms) -> Iterator[str]:
    for name in terms.agents:
        if name not in state.seats:
            yield f"{name} is not a member of this run yet: lab.invite({name!r}), or lab.add_agent(…)."
        elif state.seats[name].experiments == "here":
            yield f"The function of {name} cannot be stored, so {name} stops when the process that added it ends."
        if name in connection.agents and (foresee := getattr(connection.agents[name].experiment, "warnings", None)):
            yield from foresee(state.dag, terms, connection.shipping)
    nodes = sorted(chain(state.dag, terms.may_change, terms.objective))
    if cost := sum(expected_cost(state, state.dag.nodes[name]) for name in nodes):
        yield f"Each experiment may cost {float(cost):g}, which the run's budget does not count."


def _notes_on_sandbox(state: RunState, terms: StudyTerms, readable: ReadablePaths | None) -> Iterator[str]:
    if readable is not None:
        yield from _also_readable(terms, readable)
    if terms.sandbox is not None:
        yield from (f"There is no {path}." for path in terms.sandbox.read if not Path(path).expanduser().exists())
        if terms.sandbox.gpu and not (capable(state, {"gpu"}) or shutil.which("nvidia-smi")):
            yield "No GPU was found on this machine, and no worker offers one."


def _lacking(view: RunView, terms: StudyTerms, name: str, readable: ReadablePaths | None) -> Iterator[str]:
    """Warn if a node needs a worker, GPU or file that experiments lack, or if it exposes a secret to them."""
    state = view.state
    spec, files, sandbox = state.dag.nodes[name], state.nodes[name].files, terms.sandbox
    if not capable(state, spec.requires):
        yield f"{name} needs {listed(sorted(spec.requires))}, and no worker has it."
    if sandbox is None or readable is None:
        return
    if "gpu" in spec.requires and not sandbox.gpu:
        yield f"{name} needs a GPU, which the sandbox does not allow: hx.Sandbox(gpu=True)."
    if files is not None and files.stamps and _meets_changed_code(view, terms, name):
        yield from closed_files(state, terms, name, sandbox, readable)
    if spec.source and (
        secrets := [part.name or part.module for part in spec.source.definitions if SECRET in part.lacks]
    ):
        others = [holder for holder in secrets if holder != spec.code.name]
        where = f"uses {listed(others)}" if others else "has a secret in its code"
        yield f"{name} {where}, so experiments can read that secret. Move it to an upstream node."


def _meets_changed_code(view: RunView, terms: StudyTerms, name: str) -> bool:
    """Whether changed code can run in a node's process: as its function, or in an object that it gets."""
    changed = chain(view.dag, terms.may_change, name) & view.dag.dependencies(name)
    return name in terms.may_change or any(_not_plain(view, up) for up in changed)


def _definitions(dag: Dag, nodes: Iterable[str]) -> list[Definition]:
    sources = (full_source(dag.nodes[name]) for name in nodes)
    return list(dict.fromkeys(part for source in sources if source for part in source.definitions))


def _imported(definitions: Iterable[Definition]) -> tuple[str, ...]:
    """Return the installed modules that some code imports."""
    parts = list(definitions)
    statements = [statement for part in parts if part.origin is None for statement in body_of(part.text)]
    imports = modules_imported([node for statement in statements for node in ast.walk(statement)])
    own = {package_of(part.module) for part in parts} | {THIS}
    return tuple(sorted({use.module for use in imports if not use.level and package_of(use.module) not in own}))


def _modules(definitions: Iterable[Definition]) -> dict[str, str]:
    """The files of the owner's modules that functions import in their bodies, without their secrets."""
    texts = {part.module: part.text for part in definitions if part.kind == "module"}

    def path(module: str) -> str:
        is_package = any(other.startswith(f"{module}.") for other in texts)
        return module.replace(".", "/") + ("/__init__.py" if is_package else ".py")

    return {path(module): text for module, text in texts.items()}


def _open_modules(withheld: Withheld, terms: StudyTerms) -> Iterator[str]:
    """Warn if changed code inherits a whole module of the owner's, of which only the holdout uses a part."""
    for module, name in withheld.sent_whole(terms.may_change).items():
        yield (
            f"Changed code gets the whole module {module}, and with it {name}, which only the holdout uses, so a score "
            f"may be a leak. Move {name} to a module of its own."
        )


def _names(offered: list[Definition]) -> Mapping[str, Any]:
    table = SourceTable()
    if offered:
        table.index(NodeSource("", "", tuple(offered)))
    return table.to_data()


def _stored(connection: Connection, data: Mapping[str, Any]) -> ValueRef | None:
    """Put plain data into the blob store, so that the terms stay small."""
    if not data:
        return None
    text = json.dumps(data).encode()
    try:
        connection.shipping.blobs.put(text)
    except OSError as error:
        raise HexdagError(f"the inputs of the study cannot be saved: {error}") from error
    return values.kept("json", text)._replace(inline=None, where="blob")
