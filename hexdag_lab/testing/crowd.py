"""The agents of the simulated world, with random proposals and votes, sensible or not."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction
from random import Random
from typing import Any, Literal

from hexdag_lab.core.base.canon import digest
from hexdag_lab.core.base.errors import DagError, Refused
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.identity.function_code import Code, Param
from hexdag_lab.core.dag.code.signature.callback import Callback
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.proposals.other_results import rerun, rerun_stale, retried, reverted, set_by_hand
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.agent import Role, Seat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policies.people import HumanApproval, OwnerDecides, Veto
from hexdag_lab.core.votes.policies.weights import Majority, Quorum, Supermajority, Unanimous
from hexdag_lab.core.votes.policy import Deadline, Policy

OWNER = "ann"
WEIGHTS = (Fraction(0), Fraction(1, 3), Fraction(1, 2), Fraction(4, 5), Fraction(1), Fraction(2))
CHOICES = (Choice.APPROVE,) * 6 + (Choice.REJECT, Choice.ABSTAIN, Choice.REQUEST_CHANGES)

HELD_EVENTS = (("NodeSucceeded:*",), ("NodeFailed:*", "NodeSkipped:*", "NodeSucceeded:*"), ("NodeSucceeded:*[0-4]",))


def seats(rng: Random, *, holds: bool = False) -> tuple[Seat, ...]:
    """An owner, two voting agents, another person, an executor, an observer, and an agent with `on_event`."""
    held = rng.choice(HELD_EVENTS) if holds else ()
    return (
        Seat(OWNER, human=True),
        Seat("bea", weight=rng.choice(WEIGHTS), votes="here", answers="here"),
        Seat("cal", weight=rng.choice(WEIGHTS), votes="here"),
        Seat("dan", weight=rng.choice(WEIGHTS), human=True, otherwise=Choice.ABSTAIN),
        Seat("eve", Role.EXECUTOR, votes="here"),
        Seat("fay", Role.OBSERVER),
        Seat("hal", Role.EXECUTOR, hooks="here", holds=held, seconds=10.0 if holds else None),
    )


def policy(rng: Random) -> Policy:
    """One of many policies; each has a deadline, since people may never answer."""
    third = Fraction(2, 3)
    decides: tuple[Policy, ...] = (
        OwnerDecides(), Supermajority(third), Supermajority(third, "cast"), Majority(), Unanimous(), HumanApproval(),
        HumanApproval(above=Fraction(2)), HumanApproval(unless_additive=True), Majority() & Quorum(voters=2),
        Supermajority(third, "cast") & Quorum(share=Fraction(1, 2)), Majority() & Veto("dan"),
        OwnerDecides() | Supermajority(third), Supermajority(third, voters=frozenset({"orchestrator", "executor"})),
    )  # fmt: skip
    otherwise: Literal["accept", "reject"] = "accept" if rng.random() < 0.3 else "reject"
    return rng.choice(decides) & Deadline(rng.choice((10, 30, 90)), otherwise)


def spec(rng: Random, name: str) -> NodeSpec:
    """A node with random code and options. Some fail, propose changes, have side effects, need a special worker or a
    lease, or have reusable results, which other nodes with the same code may take."""
    kind = rng.choice(("gather",) * 6 + ("ask",))
    number = rng.randrange(10**9)
    cache = number % 5 == 0
    number = number % 3 if cache else number
    code = Code(kind, "world", digest(str(number).encode()), (Param("kw", False, "many"),))
    return NodeSpec(
        name, code=code, retries=rng.randrange(3), backoff=rng.choice((0, 0.5, 4)), effects=rng.random() < 0.1,
        requires={"gpu"} if rng.random() < 0.1 else frozenset(), cost=rng.randrange(3), cache=cache,
        exclusive=f"lathe-{number % 2}" if number % 7 < 2 and not cache else None,
        **_choosy(Random(f"{name} {number}")),
    )  # fmt: skip


def _choosy(rng: Random) -> dict[str, Any]:
    """Rarer options: `when`, `on_error`, `optional`, `concurrency` and `always`."""
    options: dict[str, Any] = {}
    if rng.random() < 0.1:
        options["when"] = Callback(Code("when", "world", digest(b"when"), ()))
    if rng.random() < 0.1:
        options["on_error"] = Callback(Code("on_error", "world", digest(b"on_error"), (Param("failure", True),)))
    options["optional"] = rng.random() < 0.06
    options["concurrency"] = rng.choice((1, 1, 2)) if rng.random() < 0.1 else None
    options["always"] = rng.random() < 0.08
    return options


ANSWERS = ("yes", "no")


def question(rng: Random) -> Ask:
    """A question of a node, which may be to one person only. It has a deadline, since people may never answer."""
    to = rng.choice(((), (), (OWNER,), ("dan",)))
    return Ask("Go on?", ANSWERS, to=to, default="no", seconds=rng.choice((5.0, 60.0)))


def _needy(node: NodeSpec) -> NodeSpec:
    """Sometimes make the single upstream of a node a required parameter."""
    if len(tuple(node.deps)) != 1 or Random(node.digest).random() < 0.5:
        return node
    return node.but(code=replace(node.code, params=(Param("x", True), *node.code.params)))


def graph(rng: Random, size: int, cache: bool = False) -> Dag:
    """A random graph, in which later nodes depend on earlier ones. With `cache`, all nodes have reusable results."""
    found: list[NodeSpec] = []
    for number in range(size):
        ups = rng.sample(found, min(len(found), rng.choice((0, 1, 1, 2, 3))))
        one = _needy(spec(rng, f"n{number}").after(*ups))
        found.append(one.but(cache=True, effects=False, code=found[0].code if found else one.code) if cache else one)
    return Dag.of(*found)


def change(rng: Random, dag: Dag, names: list[str]) -> Changeset | None:
    """A random change of a graph, or None if all tried edits were invalid. `names`: all names used so far."""
    made = Changeset.on(dag)
    for _ in range(rng.choice((1, 1, 1, 2, 3))):
        try:
            made = _edit(rng, made, names)
        except DagError:
            continue
    return None if made.empty and rng.random() < 0.9 else made


def moment(rng: Random, names: list[str]) -> str:
    """A random value for `apply_from` of a proposal."""
    return rng.choice(("now",) * 3 + ("wave", f"after:{rng.choice(names or ['n0'])}"))


def budget(rng: Random, dag: Dag) -> Budget | None:
    """In half of the cases, a budget that may be too small."""
    if rng.random() < 0.5:
        return None
    cost = sum((spec.cost for spec in dag.nodes.values()), Fraction(0))
    seconds = float(rng.randrange(5, 60)) if rng.random() < 0.4 else None
    return Budget(seconds, rng.choice((None, cost, cost / 2)), rng.choice((None, len(dag), len(dag) // 2)))


def _edit(rng: Random, made: Changeset, names: list[str]) -> Changeset:
    assert made.target is not None
    there = sorted(made.target)
    kinds = ("add", "add", "subgraph", "replace", "replace", "remove", "edge", "edge", "unedge", "again")
    kind = rng.choice(kinds) if there else "add"
    if kind == "add":
        ups = rng.sample(there, min(len(there), rng.randrange(3)))
        return made.add_node(_needy(spec(rng, _new(names)).after(*ups)))
    if kind == "again":  # perhaps with a name that was used before
        return made.add_node(spec(rng, rng.choice(names)))
    if kind == "subgraph":
        top = spec(rng, _new(names))
        return made.add_subgraph(rng.choice(there), Dag.of(top, spec(rng, _new(names)).after(top)))
    name = rng.choice(there)
    handling: dict[str, Any] = {}
    if rng.random() < 0.7:
        handling = {"running": rng.choice(("finish_old", "restart")), "finished": rng.choice(("keep", "rerun"))}
    if kind == "replace":
        if handling.get("finished") == "keep" and len(made.target.wires(name)) != 1:
            handling["finished"] = "stale"
        new = spec(rng, name)
        if new.cache:  # the same code, so that its old result may be reused
            new = made.target.nodes[name].but(retries=new.retries, cache=True)
        return made.replace_node(name, _odd(rng, new), **handling)
    if kind == "remove":
        return made.remove_node(name, **handling)
    if kind == "edge":
        return made.add_edge(name, rng.choice(there))
    edges = sorted(made.target.edges)
    return made.remove_edge(*rng.choice(edges)) if edges else made


def _odd(rng: Random, node: NodeSpec) -> NodeSpec:
    """Sometimes make a node invalid, so that the checks have to find it."""
    if rng.random() < 0.1:
        return node.but(requires={"tpu"})
    if rng.random() < 0.1:
        code = Code("one", "world", digest(b"one"), (Param("x", True),))
        return node.but(code=code)
    return node


def _new(names: list[str]) -> str:
    names.append(f"n{len(names)}")
    return names[-1]


def other_results(rng: Random, state: RunState) -> Changeset | None:
    """A change of what some nodes have come to; None where there is nothing to change."""
    try:
        match rng.randrange(5):
            case 0:
                return retried(state, None)
            case 1:
                return rerun(state, rng.sample(sorted(state.nodes), min(len(state.nodes), rng.randrange(1, 3))))
            case 2:
                value = ValueRef("json", 1, f"{rng.randrange(10**6):064x}", b"0")
                return set_by_hand(state, rng.choice(sorted(state.nodes)), value, OWNER, "")
            case 3:
                return rerun_stale(state)
        return reverted(state, rng.randrange(1, state.version + 1))
    except Refused, IndexError, ValueError:
        return None
