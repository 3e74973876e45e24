"""Starts, continues and opens the runs of a lab, by their ids."""

from __future__ import annotations

import os
import time
from collections.abc import Iterable, Mapping
from contextlib import nullcontext, suppress
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import NotAllowed, Refused, SchemaError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag import asked
from hexdag_lab.core.dag.answer_places import misplaced_node
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code_change import same_node
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.notes import NodeNote
from hexdag_lab.core.dag.reloads import Reload
from hexdag_lab.core.dag.subgraphs import Subgraphs
from hexdag_lab.core.dag.tasks import MAX_LISTED
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.answers import graph_for_fork
from hexdag_lab.core.machine.execution import old_inputs
from hexdag_lab.core.machine.execution.pruning import to_make_again
from hexdag_lab.core.machine.notes.older import dated_notes
from hexdag_lab.core.machine.proposals.new_code import reloads_since
from hexdag_lab.core.machine.proposals.other_results import restored
from hexdag_lab.core.machine.proposals.outcomes import lessons
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps import noes
from hexdag_lab.core.machine.steps.inheritance import actions_to_inherit
from hexdag_lab.core.machine.steps.record import FailedRunAction, InheritedNo, StepEntry
from hexdag_lab.core.machine.studies import opening as study_opening
from hexdag_lab.core.proposals.goal_check import DoneWhen
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.cases import QueueTerms
from hexdag_lab.core.runs.dry_run import DryRun
from hexdag_lab.core.runs.inputs import differing
from hexdag_lab.core.runs.model_calls import DEFAULT_MODELS, Models
from hexdag_lab.core.runs.run import NodeState, Outcome
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.studies.terms import is_study, parent_of
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.policies.tool_vote import ToolVote
from hexdag_lab.core.votes.policy import Policy
from hexdag_lab.core.votes.trust import Lesson, Standing, Trust, standing
from hexdag_lab.runtime.follower import Remote
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.run_list import check_not_being_deleted, deletions
from hexdag_lab.runtime.publish.run_view import has_preview_function

from . import file_check, rules_file, source_change
from .agents import replaced
from .agents.invitation import seat_guests, share_catalog
from .agents.seats import seats_of
from .connection import pinning
from .connection.connection import Connection
from .connection.owner_names import namespaces_of
from .dry_runs import check_may_start_real_run
from .kernel import keep_app_globals
from .repeated_runs import check_for_repeats
from .run_index import GOING_ON, actions_of, checked_id, credits_of, free_id, lessons_of, summary_of
lazy from .connection.engines import starting


def start(
    connection: Connection,
    dag: Dag,
    *,
    run_id: str | None,
    inputs: FrozenDict[ValueRef],
    schedule: str,
    policy: Policy,
    budget: Budget | None,
    tool_policy: Policy | None = None,
    done: Mapping[str, ValueRef] | None = None,
    known: Mapping[str, Outcome] | None = None,
    defined_in: str = "",
    models: Models = DEFAULT_MODELS,
    inherited: tuple[StepEntry, ...] = (),
    inherited_noes: tuple[InheritedNo, ...] = (),
    goal: str = "",
    is_fork: bool = False,
    dry_run: DryRun | None = None,
    queue: QueueTerms | None = None,
    reloads: tuple[Reload, ...] = (),
    subgraphs: Subgraphs | None = None,
    notes: Mapping[str, tuple[NodeNote, ...]] | None = None,
    done_when: DoneWhen | None = None,
    awaits_options: bool = False,
    inherited_rules: str | None = None,
    values: Mapping[str, Any] = FrozenDict(),
    parent: str = "",
) -> str:
    """Start a run of a shipped graph, and return its id.

    `values` are the inputs as they were given, with their engines. A fork has the other engines of its `parent`.

    `done` has the results that the run begins with, and `known` says how they were made."""
    if dry_run is None:
        check_may_start_real_run()
    results = FrozenDict(done or {})
    to_run = [entry.spec for name, entry in dag.entries.items() if name not in results]
    connection.shipping.check_python(run_id or "to start", to_run)
    if run_id is not None and connection.run(connection.store.get(store_schema.summary(checked_id(run_id)))):
        raise Refused(f"run {run_id} already exists", rule="run-exists", fix="choose another run_id, or attach it")
    for agent in connection.agents.values():
        agent.check_graph(dag)
    fence = 0 if run_id is None else _after_deleted(connection, run_id)
    failed_run_actions: tuple[FailedRunAction, ...] = ()
    if dry_run is None and queue is None and not is_fork:
        failed_run_actions = check_for_repeats(connection, dag, inputs)
    keep_app_globals()
    seat_guests(connection)
    seats = seats_of(connection)
    analysts = {seat.id for seat in seats if seat.computes}
    if (refusal := misplaced_node(dag.nodes.values(), analysts, is_queue=queue is not None)) is not None:
        raise refusal
    team_rules = None
    has_file = os.path.exists(connection.rules_path or "")  # noqa: PTH110  # `Path.exists` raises in a closed folder
    if queue is None and (analysts or is_fork or has_file):
        team_rules = rules_file.rules_at_start(connection, inherited_rules, has_analyst=bool(analysts))
    with suppress(SchemaError):  # only invited assistants need it, and `invite` warns
        share_catalog(connection)
    tool_vote = ToolVote.of(tool_policy, policy)
    may_learn = awaits_options or policy.learns() or tool_vote.learns()
    trust = Trust().after(_lessons(connection)) if may_learn else Trust()
    tool_credits = (
        connection.run(credits_of(connection.store)) if awaits_options or tool_vote.earned_trust else FrozenDict()
    )
    connection.client.desk.catalog = connection.catalog
    while True:
        id_ = run_id or connection.run(free_id(connection.store))
        message = ms.StartRun(
            at=time.time(),
            run=id_,
            dag=dag,
            inputs=inputs,
            policy=policy,
            seats=seats,
            owner=connection.owner.id,
            by=connection.owner.id,
            schedule=schedule,
            budget=budget,
            done=results,
            trust=trust,
            tool_policy=tool_policy,
            tool_credits=tool_credits,
            earlier_actions=connection.run(actions_of(connection.store)),
            inherited=inherited,
            failed_run_actions=failed_run_actions,
            noes=inherited_noes,
            goal=goal,
            done_when=done_when,
            awaits_options=awaits_options,
            rules=team_rules,
            is_fork=is_fork,
            dry_run=dry_run,
            queue=queue,
            reloads=reloads,
            subgraphs=subgraphs or FrozenDict(),
            notes=FrozenDict(notes or {}),
            operations=connection.catalog.listed,
            known=FrozenDict(known or {}),
            fence=fence,
            defined_in=defined_in,
            models=connection.models or models,
        )
        connection.surroundings.start(id_)
        if queue is not None:
            pinning.pin_first(connection, id_, dag)
        try:
            has_server = any(ref.servers for ref in inputs.values())
            with starting(connection, id_, inputs, values, parent) if has_server else nullcontext():
                connection.command(id_, message)
            break
        except Refused as refused:
            if run_id is not None or refused.rule != "run-exists":  # otherwise another client took the name
                raise
    connection.feed(id_).wait(lambda state: state.started, 30)
    connection.held.add(id_)
    connection.started_runs.add(id_)
    if analysts:
        rules_file.keep_writing(connection, id_)
    if message.is_fork:  # it has the stored code of its original
        hide_previews(connection, id_)
    connection.names.share(id_, namespaces_of(entry.spec for entry in dag.entries.values()))
    return id_


def _after_deleted(connection: Connection, run_id: str) -> int:
    """Prepare for a run whose id a deleted one may have had. Returns the fence after which its attempts count.

    Workers may still run an attempt of the deleted run, and its result must not be taken for one of the new run."""
    deletion = connection.run(deletions(connection.store)).get(run_id)
    if deletion is None:
        return 0
    connection.run(check_not_being_deleted(connection.store, run_id))
    if isinstance(connection.client, Remote):
        connection.run(connection.client.deleted(deletion))
    connection.forget(run_id)
    connection.run(connection.client.look(run_id))  # its feed has ended
    return deletion.fence


def fork(
    connection: Connection, state: RunState, run_id: str | None, new_inputs: Mapping[str, Any] | None = None
) -> str:
    """Start a run with the graph, inputs and finished results of a state, and return its id.

    `new_inputs` are the values that `change_of_inputs` has got for that state."""
    connection.must_be_led("start a run")
    parent = connection.feed(state.run).state
    done = {
        name: rec.result
        for name, rec in state.nodes.items()
        if rec.state is NodeState.SUCCEEDED and rec.result is not None and rec.result.where != "pool"
    }
    gone = [name for name, kept in done.items() if not connection.shipping.renew(kept)]
    for name in to_make_again(state.dag, state.nodes, gone):
        done.pop(name, None)
    return start(
        connection,
        graph_for_fork(state, parent).numbered(1),
        run_id=run_id,
        inputs=old_inputs.restored_inputs(parent, state.inputs, "be forked from there"),
        values=_by_key(state, new_inputs or {}),
        parent=state.run,
        schedule=state.schedule,
        policy=state.policy,
        tool_policy=state.tool_policy,
        budget=state.budget,
        defined_in=state.defined_in,
        models=state.ledger.models,
        inherited=actions_to_inherit(parent),  # also those since: nothing has undone them
        inherited_noes=noes.noes_to_inherit(parent),
        done=done,
        goal=state.discussion.goal,
        done_when=state.discussion.done_when,
        is_fork=True,
        inherited_rules=state.rulebook.text,
        reloads=tuple(reloads_since(state, 0)),
        subgraphs=state.versions[-1].subgraphs,
        notes={name: _notes_for_fork(state, name) for name, rec in state.nodes.items() if rec.notes.given},
        dry_run=state.dry_run,
        known={name: replace(restored(state.nodes[name], 0), result=None) for name in done},
    )


def change_of_inputs(connection: Connection, state: RunState, inputs: Mapping[str, Any]) -> Changeset:
    """Return the change that gives some inputs of a run other values. It leaves out those with the same data."""
    if not isinstance(inputs, Mapping):
        raise TypeError(f"inputs must be values by name, as in inputs={{'sales': april}}, not {type(inputs).__name__}")
    values = {composed(str(name)): value for name, value in inputs.items()}
    keys_by_name = _input_keys(state)
    for name in values:
        if name not in keys_by_name:
            raise SchemaError(f"run {state.run} has no input {name!r}; {_how_to_give(state, name)}")
    new_inputs: dict[str, ValueRef] = {}
    for name in sorted(values, key=lambda name: "." in name):  # "drop.sales" wins over "sales"
        new_inputs |= dict.fromkeys(keys_by_name[name], connection.shipping.keep_input(values[name]))
    changed = differing(state.inputs, {**state.inputs, **new_inputs})
    renewed = {key: ref for key, ref in new_inputs.items() if ref.servers or _has_new_files(connection, state, key)}
    return replace(Changeset.on(state.dag), inputs=FrozenDict({**changed, **renewed}))


def _by_key(state: RunState, inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Return the values of `change_of_inputs` by the keys of the run's inputs."""
    keys_by_name = _input_keys(state)
    names = sorted(inputs, key=lambda name: "." in str(name))
    return {key: inputs[name] for name in names for key in keys_by_name[composed(str(name))]}


def _has_new_files(connection: Connection, state: RunState, key: str) -> bool:
    """Whether files have changed that a node with this input has read. The same path then stands for other data."""
    records = (state.nodes[name] for name in source_change.readers_of(state, [key]) if name in state.nodes)
    return any(file_check.changed_file(connection, record) for record in records)


def _input_keys(state: RunState) -> dict[str, list[str]]:
    """Return the inputs that each name stands for. That of a variable means the value of each question that took it."""
    keys = {name: [name] for name in state.inputs}
    for spec in state.dag.nodes.values():
        for variable, key in asked.own_inputs(spec).items():
            keys.setdefault(variable, []).append(key)
    return keys


def _how_to_give(state: RunState, name: str) -> str:
    if name in state.dag:
        return f"that is a node, so fork the run, and call set_result({name!r}, …) on the fork"
    if not state.inputs:
        return "it was started without inputs, so leave out inputs="
    names = sorted(_input_keys(state), key=lambda name: ("." in name, name))
    return f"choose among {first_few(names, MAX_LISTED)}"


def _notes_for_fork(state: RunState, node: str) -> tuple[NodeNote, ...]:
    """A fork numbers its versions afresh, and has all these notes from its first."""
    return tuple(replace(note, version=1) for note in dated_notes(state, node).given)


def refuse_study(run_id: object) -> None:
    """Raise `Refused` if the id of a study is given for that of a run."""
    if isinstance(run_id, str) and is_study(run_id):
        run = parent_of(run_id)
        fix = f"see run.studies of lab.attach({run!r}), or: hexdag-lab experiments {run} --study {run_id}"
        raise Refused(f"{run_id} names a study, not a run", rule="study", fix=fix)


def load(connection: Connection, run_id: str) -> None:
    """Load a run to look at it. A run whose controller has ended is not continued."""
    connection.check_open()
    feed = connection.feed(run_id)
    if feed.state.started and feed.damage is None:  # a damaged run may have been repaired since
        return
    summary = connection.run(summary_of(connection.store, run_id))
    orphaned = summary["status"] in GOING_ON and (connection.leads or not connection.led)
    try:
        connection.read(run_id) if orphaned else _adopt(connection, run_id)
    except SchemaError:  # a damaged journal: show what comes before the damage
        if not connection.feed(run_id).state.started:
            raise


def attach(connection: Connection, run_id: str) -> None:
    """Continue a run if it has no leader, and give this lab's agents their seats in it."""
    connection.check_open()
    _adopt(connection, run_id, hold=True)
    use_models(connection, run_id)
    hide_previews(connection, run_id)
    connection.held.add(run_id)
    for study in study_opening.opened(connection.feed(run_id).state):
        with suppress(Refused):  # the run was imported without it
            if connection.run(summary_of(connection.store, study))["status"] in GOING_ON:
                connection.held.add(study)
                connection.keep_going(run_id)
    seat_guests(connection, [run_id])
    file_check.check_files(connection, run_id)
    rules_file.resume_writing(connection, run_id)


def use_models(connection: Connection, run_id: str) -> None:
    """Give a run the lab's settings for calls of models, if the lab was opened with any."""
    state, models = connection.feed(run_id).state, connection.models
    if models is not None and models != state.ledger.models and state.study is None and not state.finished:
        connection.command(run_id, ms.SetModels(time.time(), connection.owner.id, models))


def hide_previews(connection: Connection, run_id: str) -> None:
    """Under `Lab(previews=False)`, hide the results of a run's nodes, also of those that were stored before."""
    state = connection.feed(run_id).state
    if connection.shipping.previews or state.study is not None or state.finished:
        return
    specs = (spec for name, spec in state.dag.nodes.items() if not state.hides_result(name))
    if names := tuple(spec.name for spec in specs if not has_preview_function(spec)):
        with suppress(NotAllowed):  # a visitor's lab does not decide what a run shows
            connection.command(run_id, ms.HideResults(time.time(), connection.owner.id, names, is_by_lab=True))


def hide_results(connection: Connection, run_id: str, specs: Iterable[NodeSpec]) -> None:
    """Hide the results of the run's nodes that have `preview=False` in `specs`. That option alone makes no version."""
    dag = connection.feed(run_id).state.dag
    hidden_specs = (part for spec in specs if spec.hides_result for part in (spec, *spec.parts()))
    new_specs = [spec for spec in hidden_specs if spec.name in dag and not dag.nodes[spec.name].hides_result]
    if not new_specs:
        return
    names = tuple(spec.name for spec in new_specs)
    try:
        connection.command(run_id, ms.HideResults(time.time(), connection.owner.id, names))
    except NotAllowed:  # whoever may only propose can still send the option along with new code
        if any(same_node(dag.nodes[spec.name], spec) for spec in new_specs):
            raise


def continue_study(connection: Connection, study: str) -> None:
    """Lead a study and its run, if nobody does and this process may."""
    connection.lead_if_free()
    if connection.leads:
        connection.run(connection.client.adopt(study, connection.owner.id), 60)


def _adopt(connection: Connection, run_id: str, *, hold: bool = False) -> None:
    """Continue a run without a leader, if this process may, and wait for its state."""
    connection.lead_if_free()
    connection.run(summary_of(connection.store, run_id))  # raises if there is no such run
    if hold:
        connection.surroundings.hold(run_id)
    connection.client.desk.catalog = connection.catalog
    seats = tuple(seat for seat in seats_of(connection) if seat.id in connection.agents) if connection.agents else ()
    connection.run(connection.client.adopt(run_id, connection.owner.id, seats), 60)
    if hold:
        connection.resume(run_id, seats)
    if connection.leads or connection.agents:
        connection.held.add(run_id)
    state = connection.read(run_id)
    if (damage := connection.feed(run_id).damage) is not None:  # its readable part can be as long as the summary says
        raise damage
    for seat in () if state.finished else seats:
        if state.seats.get(seat.id) != seat:  # the run had a leader already
            connection.command(run_id, ms.Join(time.time(), seat))
            replaced.warn_of_old_attempts(connection.feed(run_id).state, seat.id)


def standings(connection: Connection, agents: Iterable[str]) -> dict[str, Standing]:
    """Return the trust that several agents have earned over all runs of the store."""
    connection.check_open()
    seats, found = {seat.id: seat for seat in seats_of(connection)}, _lessons(connection)
    return {name: standing(found, seats.get(name) or Seat(name), seats.values()) for name in agents}


def _lessons(connection: Connection) -> list[Lesson]:
    """Return the outcomes of all runs. Those of active runs that are seen here are current."""
    here = {run: lessons(connection.feed(run).state) for run in connection.client.seqs()}
    return connection.run(lessons_of(connection.store, connection.journal, here))
