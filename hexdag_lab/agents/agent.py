"""`Agent`: a name, a role, a trust, and up to six plain functions.

    vote(context)             -> True | False | "approve" | "reject" | "abstain" | "request_changes" | Ballot
    on_event(event, context)  -> Changeset | None
    answer(question)          -> the answer to a question of a node; None: it has none. It can also take the context
    reply(turn, context)      -> a Changeset to propose, an answer in words, or None
    run(inputs)               -> the result of a node that is assigned to it: `@hx.node(agent="writer")`
    experiment(study)         -> the arguments of `study.submit`; None: it has no idea now

They may be `async`. `run` runs on a worker, the others in the process that leads the lab. They should keep no
state of their own, because after a crash they are called in a new process. Wherever a name of an agent is expected, you
can pass the agent itself: `p.vote(marie, "approve")`, `run.propose(change, by=critic)`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from math import inf
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import Node, NodeSpec
from hexdag_lab.core.machine.execution.holds import is_about_nodes
from hexdag_lab.core.votes.agent import FIRST_PLAN, Caps, Role, RoleName, event_patterns, key_of, weight_of

ENDS_OF_NODES = ("NodeSucceeded", "NodeReused", "NodeFailed", "NodeSkipped")  #: the events of `holds=True`
MAX_DOES = 2000  #: characters; each proposal's electorate repeats the seats


class AgentCallbacks(NamedTuple):
    """The callbacks with which an agent acts in the lab that has added it.

    Attributes:
        propose: Proposes, with a reason, the changeset that a function makes of the latest run's graph.
        context: Returns the agent's context of a run; for None, of the latest run.
    """

    propose: Callable[[Callable[[Dag], Changeset], str], Any]
    context: Callable[[object], Any]


@dataclass(slots=True, eq=False)
class Agent:
    """A member of a lab that votes, proposes, answers questions or runs nodes, through plain functions.

    The functions may be `async`. They should keep no state, because after a crash they are called in a new process.

    An agent has no vote on the tool calls of its own node, and `on_event` gets no events of votes on tool calls.

    Args:
        id: Its name in proposals and ballots.
        role: An "orchestrator" proposes and votes. An "executor" runs nodes, proposes and advises. An "observer"
            watches.
        trust: Its weight in votes.
        family: Groups agents that tend to make the same errors.
        capabilities: What it can do, such as `{"llm"}`.
        vote: `vote(context)` returns True, False, "approve", "reject", "abstain", "request_changes" or a `Ballot`.
        on_event: `on_event(event, context)` returns a `Changeset` to propose, or None.
        public_key: The public key (64 hexadecimal digits) of an agent that signs its own ballots and proposals.
            Unsigned ones are then refused. By default, the lab makes a key and signs for the agent.
        caps: How much it may propose in one run. Defaults to the limits of `Caps`.
        run: `run(inputs)` returns the result of a node with `@hx.node(agent=…)`. It runs on a worker.
        seconds: The timeout for one vote or event, after which the agent counts as absent. Defaults to two minutes.
        catalogued: Whether it may only add nodes of the lab's catalog.
        answer: `answer(question)` returns the answer to a node's question, or None. It can also take the context.
        experiment: `experiment(study)` returns the arguments of `Study.submit` as a dict, or None. In a study that
            names the agent, it is called whenever a worker is free; after None, when the next experiment has ended.
        holds: Whether the nodes below a node that has ended wait until `on_event` has returned, and its proposal is
            decided. It can also name the events: `{"NodeSucceeded:research"}`. For a planner without `on_event`,
            whether a given graph waits until its first plan is decided, or none comes.
        reply: `reply(turn, context)` returns a `Changeset` to propose, an answer in words, or None. It gets an
            `AgentTurn` for each message of `Run.tell`, and up to three times when voters ask it for changes, or its
            proposal no longer fits the run.
        plans: Whether `reply` is also asked at the start of a run, and after a node has failed for good.
        reads: The stages of a queue whose conversations it gets in `context.bad_cases`, as names or patterns.
        does: What it does, in a sentence or two. It then takes tasks in words, which models may add for it: its `run`
            gets `{"task": …}`, and upstream results by name. Without `vote`, it has no weight in votes.

    Raises:
        ValueError: If a value is invalid, or `public_key` is combined with `vote`, `on_event` or `answer`.
        TypeError: If `caps` or one of the functions has the wrong type.

    Example:
        >>> lab.add_agent(hx.Agent("thrifty", vote=lambda context: context.proposal.effect.cost < 5))
    """

    id: str
    role: RoleName | Role = "orchestrator"
    trust: float = 0.5
    family: str = ""
    capabilities: Iterable[str] = frozenset()
    vote: Callable[..., Any] | None = None
    on_event: Callable[..., Any] | None = None
    public_key: str | None = None
    caps: Caps | None = None
    run: Callable[..., Any] | None = None
    seconds: float | None = None
    catalogued: bool = False
    bench: AgentCallbacks | None = field(default=None, repr=False)
    answer: Callable[..., Any] | None = field(default=None, kw_only=True)
    experiment: Callable[..., Any] | None = field(default=None, kw_only=True)
    holds: bool | Iterable[str] = field(default=False, kw_only=True)
    reply: Callable[..., Any] | None = field(default=None, kw_only=True)
    plans: bool = field(default=False, kw_only=True)
    reads: Iterable[Any] = field(default=(), kw_only=True)
    does: str = field(default="", kw_only=True)

    human = False

    def __post_init__(self) -> None:
        if not self.id or not isinstance(self.id, str):
            raise ValueError(f"an agent needs a name, not {self.id!r}")
        if self.role not in (*Role,):
            raise ValueError(f"{self.id}: role must be one of {', '.join(Role)}, not {self.role!r}")
        self.role = Role(self.role)
        weight_of(self.trust)
        if self.caps is not None and not isinstance(self.caps, Caps):
            raise TypeError(f"{self.id}: caps must be hx.Caps(proposals=…, nodes=…, depth=…), not {self.caps!r}")
        if isinstance(self.capabilities, str):
            self.capabilities = (self.capabilities,)
        self.capabilities = frozenset(self.capabilities)
        if self.public_key is not None:
            self.public_key = key_of(self.public_key, self.id)
            if self.vote or self.on_event or self.answer or self.experiment or self.reply:
                text = "with public_key, the lab cannot sign for vote, on_event or answer; leave out one of them"
                raise ValueError(f"{self.id}: {text}")
        if self.seconds is not None and not 0 < self.seconds < inf:
            raise ValueError(f"{self.id}: seconds must be a number above 0, not {self.seconds!r}")
        for name in ("vote", "on_event", "run", "answer", "experiment", "reply"):
            function = getattr(self, name)
            if function is not None and not callable(function):
                raise TypeError(f"{self.id}: {name} must be a function, not {function!r}")
        self._check_holds()
        self._check_plans()
        self._check_reads()
        self._check_does()

    def _check_does(self) -> None:
        if not isinstance(self.does, str):
            raise TypeError(f'{self.id}: does must be text, such as "Writes reports", not {self.does!r}')
        self.does = " ".join(self.does.split())
        if len(self.does) > MAX_DOES:
            raise ValueError(f"{self.id}: does has {len(self.does):,} characters; shorten it to {MAX_DOES:,}")
        if self.does and self.run is None:
            raise ValueError(f"{self.id}: does needs run, which carries out the tasks; add it, or leave does out")

    def _check_reads(self) -> None:
        if not all(isinstance(name, str) for name in node_names(self.reads)):
            raise TypeError(f'{self.id}: reads must be nodes or their names, such as {{"solve"}}, not {self.reads!r}')

    def _check_plans(self) -> None:
        if not isinstance(self.plans, bool):
            raise TypeError(f"{self.id}: plans must be True or False, not {self.plans!r}")
        if self.plans and self.reply is None:
            raise ValueError(f"{self.id}: plans needs reply, which returns the plan; add it, or use hx.LLMAgent")
        if self.plans and self.role is Role.OBSERVER:
            raise ValueError(f"{self.id}: an observer may not propose, so it cannot plan; choose another role")

    def _check_holds(self) -> None:
        if not isinstance(self.holds, bool):
            given: Any = self.holds  # it is checked here
            is_many = isinstance(given, Iterable) and not isinstance(given, str)
            events: tuple[Any, ...] = tuple(given) if is_many else (given,)
            self.holds = events
            for each in events:
                if not (isinstance(each, str) and is_about_nodes(each)):
                    example = 'True, or events about nodes such as {"NodeSucceeded:research"}'
                    raise ValueError(f"{self.id}: holds must be {example}, not {each!r}")
        if self.holds and self.on_event is None and not (self.holds is True and self.plans):
            raise ValueError(
                f"{self.id}: holds needs on_event, whose answer the nodes wait for; add it, or leave holds out"
            )

    @property
    def held_events(self) -> tuple[str, ...]:
        """The events after which it holds nodes, as patterns.

        :meta private:"""
        if self.holds is True and self.on_event is None:
            return (FIRST_PLAN,)
        if isinstance(self.holds, bool):
            return event_patterns(ENDS_OF_NODES if self.holds else ())
        return event_patterns(self.holds)

    def __eq__(self, other: object) -> bool:
        """An agent is equal to agents with the same name, and to the name itself."""
        if isinstance(other, Agent | str):
            return self.id == (other.id if isinstance(other, Agent) else other)
        return NotImplemented

    def __hash__(self) -> int:
        return hash(self.id)

    def __str__(self) -> str:
        return self.id

    def _repr_mimebundle_(self, **_: Any) -> dict[str, str]:
        """One line, since `lab.add_agent(agent)` often ends a cell."""
        role = "" if self.role is Role.ORCHESTRATOR else f", role={str(self.role)!r}"  # the default says little
        return {"text/plain": f"{type(self).__name__}({self.id!r}{role}, trust={self.trust})"}

    def check_graph(self, dag: Dag) -> None:
        """Raise `SchemaError` if the agent cannot take part in a run of this graph.

        :meta private:"""

    # Shortcuts for an agent that has been added to a lab.

    def context(self, run: object = None, proposal: Any = None) -> Any:
        """Return the context that `vote` and `on_event` would get now, so that a test can call them.

        Args:
            run: Defaults to the lab's latest run.
            proposal: The proposal to vote on.
        """
        found = self._lab().context(run)
        return found if proposal is None else found._replace(proposal=found.run.proposals[proposal.id])

    def propose_node_addition(self, spec: Any, reason: str = "", *, in_reply_to: str = "", title: str = "") -> Any:
        """Propose to add a node to the lab's latest run.

        Args:
            spec: A node, spec or function.
            reason: The reason that voters read.
            in_reply_to: The id of an earlier proposal of this agent that this one replaces.
            title: The heading of its card.

        Returns:
            The `ProposalHandle`.
        """
        return self._lab().propose(
            lambda dag: Changeset.on(dag).add_node(spec).because(reason, in_reply_to, title=title), reason
        )

    def propose_subgraph(
        self,
        parent: str,
        sub: Any,
        reason: str = "",
        *,
        in_reply_to: str = "",
        title: str = "",
        name: str | None = None,
    ) -> Any:
        """Propose to add a whole graph to the lab's latest run.

        Args:
            parent: The node that becomes the upstream of the graph's roots.
            sub: The graph.
            reason: The reason that voters read.
            in_reply_to: The id of an earlier proposal of this agent that this one replaces.
            title: The heading of its card.
            name: A prefix for the graph's nodes, as in `Changeset.add_subgraph`.

        Returns:
            The `ProposalHandle`.
        """
        return self._lab().propose(
            lambda dag: (
                Changeset.on(dag).add_subgraph(parent, sub, name=name).because(reason, in_reply_to, title=title)
            ),
            reason,
        )

    def wait_for_approval(self, proposal: Any, timeout: float | None = None) -> Any:
        """Wait for the final state of a proposal, as `ProposalHandle.wait` does."""
        return proposal.wait(timeout)

    def validate_proposal(self, proposal: Any) -> bool:
        """Return whether a proposal passes all its checks."""
        return all(check.ok for check in proposal.checks)

    def estimate_execution_cost(self, proposal: Any) -> float:
        """Return the estimated cost of the nodes that a proposal starts."""
        return 0.0 if proposal.effect is None else float(proposal.effect.cost)

    def _lab(self) -> AgentCallbacks:
        if self.bench is None:
            raise NotAllowed(f"agent {self.id} is not in a lab", rule="no-lab", fix="add it with lab.add_agent(agent)")
        return self.bench


def node_names(nodes: Any) -> tuple[str, ...]:
    """The names of one node or several, each given as a name or as the node itself."""
    is_one = isinstance(nodes, str | Node | NodeSpec) or not isinstance(nodes, Iterable)
    names = [node.name if isinstance(node, Node | NodeSpec) else node for node in ([nodes] if is_one else nodes)]
    return tuple(sorted(names, key=str))


def name_of(who: Any) -> str:
    """The name of an agent; a name is returned unchanged."""
    if isinstance(who, Agent):
        return who.id
    if isinstance(who, str) and who:
        return who
    raise TypeError(f"expected an agent or its name, not {who!r}")
