"""The people and agents who open studies, experiment, stop, propose and vote, also where they may not."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from random import Random
from typing import Any, Protocol

from hexdag_lab.core.base.canon import digest
from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.identity.function_code import Code, Param
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import basis_of, opened, openings, unready
from hexdag_lab.core.machine.studies.progress import NEVER
from hexdag_lab.core.machine.studies.scope import unfit_graph
from hexdag_lab.core.runs.experiment import BASELINE
from hexdag_lab.core.runs.sandbox import Measure, Sandbox
from hexdag_lab.core.studies.terms import Basis, StudyTerms, study_id
from hexdag_lab.core.votes.agent import Role, Seat
from hexdag_lab.core.votes.ballot import Choice

from .confined_pool import BASELINE_SCORE, ROWS, ConfinedPool
from .crowd import CHOICES, OWNER

TEXT = "hexdag_lab.worker.source"  #: the module of code that was given as text
OBJECTIVE, HOLDOUT = "score", "final"
UPSTREAMS = {
    "rows": (),
    "labels": (),
    "held_out": (),
    "features": ("rows",),
    "model": ("features",),
    "predict": ("model",),
    OBJECTIVE: ("predict", "labels"),
    "predict_again": ("model",),
    HOLDOUT: ("predict_again", "held_out"),
    "report": (OBJECTIVE,),
}
AGENTS = ("cal", "eve", "ivy")  #: ivy has no seat at first
MOST_TRIES = 12  #: to open one study
MOST_ROUNDS = 4  #: of votes on a study's proposal, after which the owner withdraws it


def pipeline() -> Dag:
    """A graph with an objective, and a holdout that counts."""
    return Dag.of(*(_node(name, name).but(retries=3, backoff=0).after(*ups) for name, ups in UPSTREAMS.items()))


def _node(name: str, text: str, module: str = "world") -> NodeSpec:
    """A node whose tasks name its code, so that the audit can tell what has run."""
    code = Code("gather", module, digest(text.encode()), (Param("kw", False, "many"),))
    return NodeSpec(name, code=code).but(blob=code.digest.hex())


class StudyHome(Protocol):
    """The part of the simulated world that these actors use."""

    seed: int
    now: float
    states: dict[str, RunState]
    confined: dict[str, ConfinedPool]

    @property
    def state(self) -> RunState: ...
    def ask(self, make: Callable[[], Any], then: Callable[[Any], None] | None = None, *, run: str = ...) -> None: ...
    def later(self, seconds: float, action: Callable[[], None]) -> None: ...


class StudyActors:
    """They have random numbers of their own, so that a world without studies does not change."""

    def __init__(self, home: StudyHome) -> None:
        self._home, self._rng = home, Random(f"{home.seed}/studies")
        self._known: set[str] = set()
        self._openings = 0

    def begin(self, studies: int) -> None:
        """Schedule the openings of some studies."""
        for _ in range(studies):
            self._soon(10, 120, partial(self._open, MOST_TRIES))

    def look(self) -> None:
        """React to new and reopened studies, and to their proposals."""
        for id_, state in self._home.states.items():
            if state.study is not None and (round_ := f"{id_} {len(state.study.requests)}") not in self._known:
                self._known.add(round_)
                self._work_in(id_, state.study.terms)
        for proposal in self._home.state.open_proposals():
            if proposal.evidence is not None and proposal.id not in self._known:
                self._known.add(proposal.id)
                self._soon(20, 150, partial(self._decide, proposal.id, MOST_ROUNDS))

    def _soon(self, least: float, most: float, action: Callable[[], None]) -> None:
        self._home.later(self._rng.uniform(least, most), action)

    def _send(self, message: ms.Message, run: str = "") -> None:
        self._home.ask(lambda: replace(message, at=self._home.now), run=run or self._home.state.run)

    # -- the opening

    def _open(self, tries: int) -> None:
        """Propose a study, usually as a person on a good baseline, and try again unless that opens it."""
        rng, state = self._rng, self._home.state
        terms = self._terms(state) if state.started else None
        if terms is not None:
            self._openings += 1
            id_, by = f"open{self._openings}", rng.choice((OWNER,) * 5 + ("dan", "bea"))
            self._send(ms.Propose(0.0, id_, Changeset(state.dag.digest), by, "a lower score", steers=terms))
            for voter in (OWNER, "dan", "bea", "cal"):
                self._soon(1, 4, partial(self._send, ms.CastBallot(0.0, id_, voter, Choice.APPROVE, "", "notebook")))

        def again() -> None:
            if tries > 1 and (terms is None or terms.id not in opened(self._home.state)):
                self._open(tries - 1)

        self._soon(15, 40, again)

    def _terms(self, state: RunState) -> StudyTerms | None:
        rng = self._rng
        may_change, holdout = rng.choice((("model",), ("features", "model"))), rng.choice((HOLDOUT, HOLDOUT, ""))
        if unfit_graph(state.dag, OBJECTIVE, may_change, holdout) is not None:
            return None
        basis = basis_of(state, OBJECTIVE, may_change, holdout)
        if unready(state, basis) is not None and rng.random() < 0.8:
            return None
        return StudyTerms(
            id=study_id(state.run, len(openings(state)) + 1),
            objective=OBJECTIVE,
            metric="",
            best=rng.choice(("min", "max")),
            may_change=may_change,
            baseline=Measure(BASELINE_SCORE, ROWS),
            version=state.version,
            basis=FrozenDict({name: _saved(state, name, one) for name, one in basis.items()}),
            holdout=holdout,
            agents=AGENTS,
            experiments=rng.choice((3, 8, 20)),
            seconds=rng.choice((15.0, 40.0, 600.0)),
            timeout=30.0,
            sandbox=Sandbox(),
            repeats=2,
        )

    # -- experiments

    def _work_in(self, study: str, terms: StudyTerms) -> None:
        rng = self._rng
        for _ in range(rng.randrange(4, 16)):
            self._soon(0.1, 45, partial(self._submit, study, terms))
        for _ in range(rng.randrange(4)):
            self._soon(1, 50, self._home.confined[study].kill_worker)
        for _ in range(rng.randrange(4)):
            by = rng.choice((OWNER, OWNER, "dan", "eve", "cal", "zoe", "fay"))
            end = ms.EndStudy(0.0, by, rng.choice(("", "best", "best", "e1", "e2", "look1")), rng.random() < 0.3)
            self._soon(20, 120, partial(self._send, end, study))
        if rng.random() < 0.3:
            self._soon(
                0.1, 20, partial(self._send, ms.Join(0.0, Seat("ivy", rng.choice((Role.EXECUTOR, Role.OBSERVER)))))
            )
        if rng.random() < 0.2:
            self._soon(5, 40, partial(self._send, ms.Leave(0.0, rng.choice(("cal", "ivy")), OWNER)))

    def _submit(self, study: str, terms: StudyTerms) -> None:
        rng, state = self._rng, self._home.states[study]
        assert state.study is not None
        parent = state.study.experiments[rng.choice((BASELINE, state.study.best, *sorted(state.study.experiments)))]
        dag, look = state.dag.apply(parent.change), "look" if rng.random() < 0.15 else ""
        try:
            if look:
                ups = rng.choice((terms.may_change, terms.may_change, ("labels",), (HOLDOUT,)))
                dag = dag.add_node(_node(look, f"look {rng.randrange(3)}", TEXT).after(*ups))
            else:
                dag = self._within(dag, terms) if rng.random() < 0.75 else self._outside(dag, terms)
        except DagError:
            return
        by, net = rng.choice((*AGENTS * 4, OWNER, "bea", "zoe", "fay")), Changeset.between(state.dag, dag)
        self._send(ms.SubmitExperiment(0.0, by, Changeset(net.base, net.nodes, net.edges), parent.id, look=look), study)

    def _within(self, dag: Dag, terms: StudyTerms) -> Dag:
        """An edit that the terms allow. There are few, so that experiments share their evaluations."""
        rng, name = self._rng, self._rng.choice(terms.may_change)
        match rng.randrange(3):
            case 0:
                return dag.replace_node(name, dag.nodes[name].but(params={"depth": rng.randrange(4)}))
            case 1:
                return dag.replace_node(name, _node(name, f"idea {rng.randrange(4)}", TEXT))
        extra = _node("extra", f"extra {rng.randrange(4)}", TEXT).after(*sorted(dag.dependencies(name)))
        return dag.add_node(extra).add_edge("extra", name)

    def _outside(self, dag: Dag, terms: StudyTerms) -> Dag:
        """An edit that the terms forbid."""
        rng, name = self._rng, self._rng.choice(terms.may_change)
        match rng.randrange(5):
            case 0:
                other = rng.choice((OBJECTIVE, HOLDOUT, "predict", "rows"))
                return dag.replace_node(other, _node(other, "a constant", TEXT))
            case 1:
                return dag.add_edge(rng.choice(("labels", "held_out")), name)
            case 2:
                return dag.replace_node(name, _node(name, "a pickle"))
            case 3:
                return dag.replace_node(name, dag.nodes[name].but(effects=True))
        return dag.remove_node("predict")

    # -- the proposal

    def _decide(self, id_: str, rounds: int) -> None:
        """Vote on a study's proposal until it is decided, because it has no deadline."""
        rng = self._rng
        if self._home.state.proposals[id_].terminal:
            return
        if not rounds:
            self._send(ms.Withdraw(0.0, id_, OWNER))
            return
        for voter in rng.sample((OWNER, "dan", "bea", "cal", "eve"), 3):
            self._send(
                ms.CastBallot(0.0, id_, voter, rng.choice((*CHOICES, Choice.REQUEST_CHANGES)), "I think so", "notebook")
            )
        self._soon(20, 60, partial(self._decide, id_, rounds - 1))


def _saved(state: RunState, name: str, basis: Basis) -> Basis:
    """Copy a result that only workers have, as `Run.improve` does."""
    result = state.nodes[name].result
    if basis.attempt == NEVER or result is None or result.where != "pool":
        return basis
    return replace(basis, saved=result._replace(where="blob"))
