"""The changes that people make to a run: to its graph, the results of its nodes, its budget, and its progress."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Self

from ..agents import Agent, name_of
from ..core.base.encoding import composed
from ..core.base.errors import DagError, Refused, SchemaError, StaleBase, UnknownNode
from ..core.base.persistent.overlay import Overlay
from ..core.dag.changeset import Changeset
from ..core.dag.code_change import nodes_of, reloaded, with_code_of
from ..core.dag.code_text import TEXT_PARAMS, is_text
from ..core.dag.conflict import Conflict
from ..core.dag.dag import Dag
from ..core.dag.node import name_of as node_name
from ..core.dag.options import exact
from ..core.machine import messages as ms
from ..core.machine.evolve import replayed
from ..core.machine.proposals.other_results import (
    rerun,
    rerun_stale,
    retried,
    reverted,
    run_again,
    set_by_hand,
    unstored,
)
from ..core.machine.state import RunState
from ..core.runs.run import is_set_by_hand
from ..core.votes.budget import Budget
from ..core.votes.steer import GRACE, End, Move, Steer
from ..runtime.publish.feed import Feed
from ..runtime.publish.run_view import RunView
from ..worker.calls import as_model
from .connection.client import OpenLab
from .inputs import checked_place
from .notebook.live_graph import REPEAT_AT_ONCE, LiveGraph
from .proposal import ProposalHandle
from .question import QuestionHandle
from .source_change import with_source

STORED_WITHIN = 10.0  #: seconds that going back waits for results which are being stored


class RunChanges:
    """The part of `Run` that changes it.

    Each change is a proposal, which shows its effect first, and the run's policy decides. Under `solo`, the owner's own
    changes are applied immediately. A resting run continues."""

    def __init__(self, lab: OpenLab, id_: str) -> None:
        self._lab, self.id = lab, id_
        self._pin = lab.feed(id_).pin()  # keeps the run in memory

    @property
    def feed(self) -> Feed:
        """The published states of the run, for screens that follow it."""
        live: LiveGraph | None = self._lab.live_graphs.get(self.id)
        if live is not None:
            live.update_in_cell()
        feed: Feed = self._lab.feed(self.id)
        return feed

    def follow(self, *, repeat: float = REPEAT_AT_ONCE, take_over: bool = False) -> Self:
        """Make the graph follow this notebook: its `@hx.node` functions are the nodes, whatever the order of the cells.

        A second after the last cell, or when a cell reads from the run, the difference is proposed as one change. A
        changed function runs again if that repeats less than `repeat` seconds of work. A changed helper or constant
        only marks results as stale. Raises `Refused` outside of a notebook, and if another notebook is followed
        already, unless `take_over` is true."""
        old = self._lab.live_graphs.get(self.id)
        if old is not None:
            old.stop()
        live = self._lab.live_graphs[self.id] = LiveGraph(self._lab, self, repeat, take_over)
        live.update()
        return self

    @property
    def view(self) -> RunView:
        """The run at this moment, to be read."""
        feed = self.feed
        return RunView(feed.state, self._lab.client.reader(self.id), self._lab.owner.id, feed.measured)

    def proposal(self, id_: str) -> ProposalHandle:
        """The proposal of that id."""
        if id_ not in self.feed.state.proposals:
            text = f"there is no proposal {id_!r} in run {self.id}"
            raise Refused(text, rule="unknown-proposal", fix=_instead(self.feed.state.proposals, "proposals"))
        return ProposalHandle(self._lab, self.id, id_)

    def question(self, id_: str) -> QuestionHandle:
        """The question of that id, as "run-1/load.1"."""
        if id_ not in self.feed.state.questions:
            text = f"there is no question {id_!r} in run {self.id}"
            raise Refused(text, rule="unknown-question", fix=_instead(self.feed.state.questions, "questions"))
        return QuestionHandle(self._lab, self.id, id_)

    def _at(self, seq: int) -> RunState:
        events = self.feed.events[:]
        if not 1 <= seq <= len(events):
            raise ValueError(f"run {self.id} has events 1 to {len(events)}, and no {seq}")
        return replayed(events[:seq])

    # -- changing it

    def propose(
        self,
        change: Changeset | Dag,
        by: Agent | str | None = None,
        reason: str = "",
        priority: int = 0,
        apply_from: str = "now",
        *,
        in_reply_to: ProposalHandle | str = "",
    ) -> ProposalHandle:
        """Put a change to the vote; returns at once. Raises `StaleBase`, `NotAllowed`, `AlreadyDecided`, `DagError`.

        A change that fails its checks is not an error: it comes back REJECTED with `p.checks`.

        apply_from    "now"; "after:NODE", when that node is done; "wave", when the wave that is worked on is done
        in_reply_to   a proposal of the same proposer that this one takes the place of
        """
        if apply_from not in ("now", "wave") and not str(apply_from).startswith("after:"):
            raise ValueError(f'apply_from is "now", "wave" or "after:NODE", not {apply_from!r}')
        if isinstance(priority, bool) or not isinstance(priority, int):
            raise TypeError(f"priority is a whole number, not {priority!r}")
        changeset = self._changeset(change)
        if changeset.empty:
            raise DagError("this change changes nothing")
        shipped, why = self._lab.shipping.changeset(changeset), reason or changeset.reason
        old = getattr(in_reply_to, "id", in_reply_to) or changeset.in_reply_to
        return self.proposed(by, shipped, why, priority=priority, apply_from=apply_from, in_reply_to=old)

    def raise_budget(
        self,
        *,
        seconds: float | None = None,
        cost: Any = None,
        nodes: int | None = None,
        by: Agent | str | None = None,
        reason: str = "",
    ) -> ProposalHandle:
        """Propose to raise the budget by these amounts. A run that was paused by its budget continues if it is
        approved.

        Raises `Refused` for amounts that the run's budget does not limit."""
        raises = Budget(seconds, None if cost is None else exact(cost, "cost"), nodes)
        return self.proposed(by, Changeset.on(self.view.dag), reason, raises=raises)

    def proposed(self, by: Agent | str | None, changeset: Changeset, reason: str, **how: Any) -> ProposalHandle:
        """Propose a changeset whose code is already stored; `how`: further fields of `messages.Propose`."""
        who, feed, accepted = name_of(by or self._lab.owner), self.feed, False
        while not accepted:
            known = feed.state.proposals
            with self._lab.proposal_ids.next(self.id, known, len(known)) as id_:
                accepted = self._accepted(ms.Propose(time.time(), id_, changeset, who, reason, **how))
                feed.wait(partial(_has, id_), 30)  # if another process has taken the id, that proposal
        return ProposalHandle(self._lab, self.id, id_)

    def _accepted(self, message: ms.Propose) -> bool:
        """Send a proposal. False if another one has its id."""
        try:
            self._lab.command(self.id, message)
        except Refused as refused:
            if refused.rule != "id-taken":
                raise
            return False
        return True

    def _changeset(self, change: Changeset | Dag) -> Changeset:
        if isinstance(change, Changeset):
            return change
        if not isinstance(change, Dag):
            raise TypeError(f"propose a Changeset or a Dag, not {type(change).__name__}")
        for version in reversed(self.feed.state.versions):
            if change.descends_from(version.digest):
                return Changeset.between(version.dag, change)
        given = self._lab.given.get(self.id)
        if given is not None and change.descends_from(given.digest):
            return with_code_of(Changeset.between(given, change), self.feed.state.versions[0].dag)
        text = "this graph was not made from a version of this run"
        raise StaleBase(text, rule="stale-base", fix="edit run.dag, or use Changeset.on(run.dag)")

    def reload(
        self, fn: Any, by: Agent | str | None = None, reason: str = "", *, rerun: bool | None = None
    ) -> ProposalHandle:
        """Propose new code for the node with the function's name, and for nodes made from it with `as_node`.

        Running nodes finish with the old code. Failed ones run again, even if the code is the same. A finished node
        keeps its result, which is then stale; with `rerun=True` it runs again, with all nodes that depend on it. Raises
        `UnknownNode`, and `UnboundParameter` if the function lacks a parameter that an edge fills."""
        state = self.feed.state
        change = reloaded(state.dag, fn, bool(rerun))
        if not change.empty:
            return self.propose(change, by=by, reason=reason or f"new code for {', '.join(change.changed)}")
        again = run_again(state, nodes_of(state.dag, fn), bool(rerun))
        return self.proposed(by, self._lab.shipping.restoring(state.dag, fn, again), reason or "once more")

    def rewrite(
        self, node: Any, source: str, by: Agent | str | None = None, reason: str = "", *, after: Iterable[Any] = (),
        params: Mapping[str, Any] | None = None, rerun: bool = True,
    ) -> ProposalHandle:  # fmt: skip
        """Propose code as text for a node. A new node comes after those that its parameters or `after` name.

        The card shows the text as a diff. If an agent proposes it, a person has to vote for it under every policy. The
        text defines the node's function, and can use all names that the old one used. The node keeps its options,
        parameters and edges. Raises `SchemaError` for a text that cannot be this function."""
        name, dag = composed(node_name(node)), self.view.dag
        ups = [node_name(up) for up in after]
        change = with_source(dag, name, source, self._lab.shipping, ups, params or {}, rerun)
        return self.propose(change, by=by, reason=reason or f"new code for {name}")

    def set_params(
        self, node: Any, params: Mapping[str, Any], by: Agent | str | None = None, reason: str = ""
    ) -> ProposalHandle:
        """Propose other parameter values for a node. If it has a result, it runs again, with all nodes that depend on
        it.

        Raises `UnboundParameter` for a parameter that its function does not have."""
        name = self._node(node)
        dag = self.view.dag
        spec = dag.nodes[name]
        if is_text(spec) and (text := sorted(TEXT_PARAMS & params.keys())):
            raise SchemaError(f"{name}: {text[0]} belongs to its code; run.rewrite({name!r}, …) changes that")
        change = Changeset.on(dag).replace_node(name, spec.but(params={**spec.params, **params}), finished="rerun")
        return self.propose(change, by=by, reason=reason or f"{name} with other parameters")

    # -- other results

    def retry(self, node: Any = None, by: Agent | str | None = None, reason: str = "") -> ProposalHandle:
        """Propose to run a failed or cancelled node again; None: all of them."""
        name = None if node is None else self._node(node)
        return self.proposed(by, retried(self.feed.state, name), reason or "once more")

    def rerun(self, node: Any, by: Agent | str | None = None, reason: str = "") -> ProposalHandle:
        """Propose to run a finished node again. The nodes that depend on it keep their results, which are then
        stale."""
        return self.proposed(by, rerun(self.feed.state, [self._node(node)]), reason)

    def run_stale(self, by: Agent | str | None = None, reason: str = "") -> ProposalHandle:
        """Propose to run all nodes again whose results are older than their code or inputs; see `stale`."""
        return self.proposed(by, rerun_stale(self.feed.state), reason or "their results are stale")

    def set_result(self, node: Any, value: Any, reason: str = "", by: Agent | str | None = None) -> ProposalHandle:
        """Propose a value as a node's result, in place of its return value.

        The result is marked as set by hand, and is never reused from the cache. Raises `SchemaError` for a value that
        the node's `out_model` refuses, or that cannot be stored."""
        name, who = self._node(node), name_of(by or self._lab.owner)
        spec = self.feed.state.dag.nodes[name]
        if spec.out_model is not None:
            value = as_model(self._lab.shipping.node_code(spec).out_model, value, f"{name}: the value to be set")
        kept = self._lab.shipping.keep(value)
        return self.proposed(by, set_by_hand(self.feed.state, name, kept, who, reason), reason)

    def revert(self, to: int, by: Agent | str | None = None, reason: str = "") -> ProposalHandle:
        """Propose to go back to a version: to its graph, and to the results that it had.

        No node runs again, except for results that were only in the memory of workers."""
        with suppress(TimeoutError):  # for example if the disk is full: nodes whose results cannot be stored run again
            self.feed.wait(lambda state: not unstored(state, to), STORED_WITHIN)
        return self.proposed(by, reverted(self.feed.state, to), reason or f"back to v{to}")

    def _node(self, node: Any) -> str:
        name = node_name(node)
        if name not in self.feed.state.nodes:
            known = ", ".join(sorted(self.feed.state.nodes)[:5])
            raise UnknownNode(f"there is no node {name!r} in run {self.id}; there is {known}")
        return name

    # -- where and whether it runs

    def migrate(
        self,
        node: Any,
        to: Any = None,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        grace: float = GRACE,
        restart: bool = False,
    ) -> ProposalHandle:
        """Propose to move a node to another worker: `to` is its id, or its row in `lab.workers()`; None: any other
        worker.

        A node moves at a safe point: where it yields, or calls `ctx.checkpoint(state)`. If it reaches none within
        `grace` seconds, for example on a frozen worker, it continues elsewhere from the last one. A plain function has
        no safe points and can only restart (`restart=True`). Raises `Refused` if the worker does not exist or cannot
        run the node."""
        name = node_name(node)
        place = checked_place(self._lab.workers(), to, self.view.dag.nodes.get(name))
        return self._steered(Move(name, place, float(grace), restart), by, reason)

    def _steered(self, steers: Steer, by: Agent | str | None, reason: str) -> ProposalHandle:
        return self.proposed(by, Changeset.on(self.view.dag), reason, steers=steers)

    def pause(self, by: Agent | str | None = None) -> None:
        """Start no more nodes until `resume`; running ones finish."""
        self._steer(ms.Pause, by)

    def resume(self, by: Agent | str | None = None) -> None:
        """Resume after `pause`."""
        self._steer(ms.Resume, by)

    def cancel(self, by: Agent | str | None = None, reason: str = "") -> ProposalHandle:
        """Propose to end the run now; finished results stay. Under the preset `solo`, its owner ends it immediately."""
        return self._steered(End(), by, reason)

    def _steer(self, kind: Any, by: Agent | str | None) -> None:
        self._lab.command(self.id, kind(time.time(), name_of(by or self._lab.owner)))

    def finish(self, by: Agent | str | None = None) -> None:
        """Finish the run for good: it takes no further changes. Raises `Refused` while the run is active."""
        self._steer(ms.Finish, by)

    def fork(self, at: Any = None, run_id: str | None = None, *, version: int | None = None, change: Any = None) -> Any:
        """A new run from this one, with its graph and inputs; finished results are taken over.

        at       from the state after that event; or the change itself
        version  from the graph and the results of a version
        change   a `Changeset`, a `Dag`, or a function with new code: it is in before anything starts
        """
        if at is not None and type(at) is not int:
            at, change = None, at
        state = self.feed.state if at is None else self._at(at)
        if version is not None:
            found = self.view.version(version)
            state = state._replace(dag=found.dag, nodes=found.nodes or state.nodes)
        if change is not None:
            state = self._changed(state, change)
        return self._lab.fork(state, run_id)

    def _changed(self, state: RunState, change: Any) -> RunState:
        """A state to fork from, with another graph: what the change touches, and all that depends on it, has to run.
        Only values that people have set stay, stale."""
        if isinstance(change, Changeset | Dag):
            changeset = self._changeset(change)
        else:
            changeset = reloaded(state.dag, change)
        fitting = self._lab.shipping.changeset(changeset).rebase(state.dag)
        if isinstance(fitting, Conflict):
            raise StaleBase(f"this change does not fit: {fitting}", rule="stale-base", fix="make it on that version")
        dag = state.dag.apply(fitting)
        touched = {name for name in fitting.touches if name in dag}
        by_hand = {name for name, rec in state.nodes.items() if name not in touched and is_set_by_hand(rec)}
        again = touched | dag.below(*touched, without=by_hand)
        nodes = {name: rec for name, rec in state.nodes.items() if name in dag and name not in again}
        for name in by_hand & nodes.keys():
            if ups := sorted(dag.dependencies(name) & again):
                nodes[name] = nodes[name]._replace(stale=f"its input {ups[0]} ran again")
        return state._replace(dag=dag, nodes=Overlay(nodes))


def _has(proposal: str, state: RunState) -> bool:
    return proposal in state.proposals


def _instead(ids: Iterable[str], what: str) -> str:
    """What to do about an id that a run does not have."""
    known = list(ids)
    return f"use one of run.{what}, such as {', '.join(known[-3:])}" if known else f"it has no {what}"
