"""`Task`: the data that a pool needs to run one attempt of a node, such as its inputs and its agent's `Spending`."""

from __future__ import annotations

from fractions import Fraction
from typing import Any, NamedTuple

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.speedups import wide
from hexdag_lab.core.dag.changeset import Changeset

from .attempt_kind import AttemptKind
from .computation import AnswerAbove, Computation, NumberSources, TaskRules
from .dry_run import DryRun
from .files import LabLocation
from .items import MapInstructions
from .model_calls import DEFAULT_MODELS, AgentLimits, CallSettings, Models
from .notes import NO_NOTES, NodeNotes
from .run import Bookmark, Failure
from .sandbox import Confined
from .steps import EarlierSteps
from .value import ValueRef

AttemptId = tuple[str, str, int]
"""Identifies an attempt: run, node and fence."""

BEFORE_EFFECTS = -1  #: in place of the number of a safe point: a node with `effects=True` is about to be called


class Input(NamedTuple):
    """One input of a node. `param` is "*" for an item of the collector, and None if `up` only sets the order.

    The value is either `kept`, or the result of an attempt in the pool (`up`, `fence`).
    """

    param: str | None
    up: str
    fence: int
    kept: ValueRef | None = None
    key: str = ""  #: of an input of the run: its name there

    @property
    def from_pool(self) -> bool:
        """Whether its value is only in the pool's memory, or not computed yet."""
        if not self.up:
            return False
        return self.kept is None or (self.kept.where == "pool" and self.param is not None)


class Briefing(NamedTuple):
    """Why a task runs, beyond the run's goal."""

    question: str = ""  #: the person's message that it follows up
    unmet: str = ""  #: why the goal's check has said no
    draft: ValueRef | None = None  #: the task's own result at that check


@wide
class CheckTask(NamedTuple):
    """The code of a voter, which gets the proposed `result` of an answer as `variable`."""

    code: str
    result: ValueRef
    variable: str


class Task(NamedTuple):
    """One attempt. `fence` rises with each submission of the node, and only the result of the latest one counts.
    `attempt` is the number for display: 1, plus one for each attempt that ended without a result.

    The fields are grouped by the `kind` that uses them. They stay flat, because users' own pools read them.
    """

    # -- Every kind: which attempt it is, and what it runs
    run: str
    node: str
    fence: int
    attempt: int
    version: int
    sees: int  # the version that `ctx.dag` has; after a wait for a decision, still that of the first call
    code: str  # the stored pickle of the code: "SHA-256.HMAC", hexadecimal
    params: Any  # FrozenDict, as in `NodeSpec.data`
    inputs: tuple[Input, ...]
    requires: frozenset[str] = frozenset()
    timeout: float | None = None
    durable: bool | None = None
    first_fence: int = 0  # of its run, which tells that from a deleted run with the same id
    positional: tuple[str, ...] = ()
    collector: str | None = None
    files: tuple[str, ...] = ()  # those that the node declares
    site: LabLocation | None = None  # where the lab is; None: files are not watched
    calls: CallSettings | None = None  # None: the defaults
    steps: EarlierSteps | None = None  # None: its node has neither acted nor asked
    dry_run: DryRun | None = None  # None: its run is real

    # -- Every kind: where and when the pool runs it
    priority: int = 0
    label: str = ""  # the function's name, by which Dask learns durations
    worker: str = ""  # the worker that has to run it, unless that one is gone; empty: any
    leaves: str = ""  # the worker to avoid, if there is another one that can run it
    avoids: frozenset[str] = frozenset()  # the workers that have a shard of its map, or cannot run one
    memory: int = 0  # the bytes that its worker should be allowed; it runs on a smaller one only if there is no other
    shares: bool = False  # the pool may bundle it with others in one Dask task
    effects: bool = False  # it has side effects, so the pool must not repeat it
    is_exclusive: bool = False  # it holds a lease

    # -- A node, also in a trial or a test: how it runs
    each: MapInstructions | None = None  # for a map
    failure: Failure | None = None  # call `on_error` with it, in place of the function
    is_hidden: bool = False  # it runs with `preview=False`, even if its stored code is older than that option
    in_notebook: bool = False  # its output is recorded for a cell
    is_source: bool = False  # its result has the cases of a queue
    group: str = ""  # for such a node, the field of a case that names its group
    flagged: frozenset[str] = frozenset()  # for such a node, the keys whose values the queue would not take

    # -- A node: what its earlier attempts have left
    saved: ValueRef | None = None
    bookmark: Bookmark | None = None  # of `saved`
    decision: str | None = None
    decisions: Any = None  # FrozenDict: proposal -> its decision
    proposals: tuple[tuple[int, bytes], ...] = ()  # the node's earlier proposals without a key: number and content
    answers: Any = None  # FrozenDict: question -> its answer as JSON text; None: the node's default counts
    questions: tuple[Any, ...] = ()  # the `Question` of each answer, oldest first

    # -- A node: its agent
    proposer: str = ""  # the agent in whose name ctx.propose proposes
    runs: str | None = None  # for a node that is assigned to an agent: the agent's function, which runs instead
    spending: Spending | None = None  # of the agent that runs it
    goal: str = ""  # of the run, if an agent runs the node

    # -- A node of a study
    confined: Confined | None = None  # its code belongs to a study, and nobody has approved it

    # -- A walker, also in a test
    stages: tuple[StageTask, ...] = ()  # through which it takes the cases
    stage_codes: tuple[bytes, ...] = ()  # their code, which the leader adds

    # -- A trial
    notes: NodeNotes = NO_NOTES  # also in a study. An attempt of the run itself asks the lab at each look
    sample: bool = False  # run on a sample of the inputs, if the node has one
    is_rewind: bool = False

    # -- A test
    recordings: tuple[Any, ...] = ()  # the `CaseRecording` of each case, which the leader adds
    proposed_in: int = 0  # the number of the test whose proposed side it runs

    # -- A node that is no map: what follows if it fails
    retries_left: int = 0
    retry_on: tuple[str, ...] | None = None

    # -- A node: answers with code
    computation: Computation | None = None  # if its agent computes, or it has an answer
    answers_above: tuple[AnswerAbove, ...] = ()  # if an agent runs it
    cuts_above: tuple[str, ...] = ()  # then also: what it is told of the nodes above that rest on a cut result
    check: CheckTask | None = None  # in a trial: a voter's code, which runs instead

    # -- A task in words
    briefing: Briefing | None = None

    # -- A node: how often it was rerun, and has failed since. With a seed, each such pass draws other numbers
    reruns: int = 0
    failures: int = 0

    # -- A trial: whether an answer runs with other options
    is_reading: bool = False

    # -- A memo: a language model's task below an answer
    memo: NumberSources | None = None

    # -- A node: the team's rules, if an agent runs it
    rules: TaskRules = TaskRules()

    @property
    def id(self) -> AttemptId:
        """Identifies the attempt, in the pool and in its reports."""
        return self.run, self.node, self.fence

    @property
    def kind(self) -> AttemptKind:
        """What the attempt is for."""
        return AttemptKind.of(self.node, self.fence)

    @property
    def is_shard(self) -> bool:
        """Whether it runs some items of a spread map, or cases, and has no result of its own."""
        if self.stages:
            return True
        return self.each is not None and self.each.shard is not None and not self.each.shard.gathers

    @property
    def is_in_test(self) -> bool:
        """Whether it belongs to the test of a proposal on past cases."""
        return self.kind.is_test

    @property
    def gets_no_messages(self) -> bool:
        """Whether `ctx.receive` returns at once, as in a dry run, a trial or a study. A test has recorded ones."""
        return not self.is_in_test and (self.dry_run is not None or not self.is_in_run)

    @property
    def pinned_version(self) -> int:
        """The version whose surroundings it gets in a queue. A proposed one has a number below 0."""
        return -self.proposed_in or self.version

    @property
    def is_in_run(self) -> bool:
        """Whether it belongs to a run, and not to a trial or a study."""
        return self.kind.is_real and self.confined is None

    @property
    def is_poll(self) -> bool:
        """Whether a queue takes its result as cases."""
        return self.is_source and self.is_in_run


class StageTask(NamedTuple):
    """What a walker is told about one stage.

    Attributes:
        task: Has the shared inputs. Its `each` has no source if the stage is a plain node.
        source: The name under which `own` has the cases themselves.
        own: The inputs that depend on the case.
        required: The parameters without a default.
        is_skipped: Whether it needs a shared node that has no result.
    """

    task: Task
    source: str
    own: tuple[Input, ...]
    required: frozenset[str]
    may_fail: bool
    is_skipped: bool


def content_of(change: Changeset) -> bytes:
    """Identify a change across attempts. `Changeset.digest` cannot: it covers pickles, which differ by process."""
    nodes = sorted((name, node.new and node.new.digest) for name, node in change.nodes.items())
    return hash_of((nodes, sorted((edge, wire.new) for edge, wire in change.edges.items()), sorted(change.results)))


# -- `Spending`: what an agent's calls of language models have taken in a run.


class Spending(NamedTuple):
    """An agent's totals, as far as they are journaled. The default stands for calls outside of a run.

    Attributes:
        run: The run's id.
        started: When the run started, which tells it from runs with the same id in other labs.
        agent: The agent's id.
        tokens: The tokens of its calls, in and out together.
        cost: The cost of its calls, including the price of rehearsed ones.
        last_answer: The tokens of its latest answer.
        budget: The cost that the run's budget has left; None if there is no limit.
        models: The run's prices and settings.
        has_own_units: Whether the run's costs may be in other units than dollars.
        was_cut_off: Whether one of its answers for a task or a plan was cut off.
    """

    run: str = ""
    started: float = 0.0
    agent: str = ""
    tokens: int = 0
    cost: Fraction = Fraction(0)
    last_answer: int = 0
    budget: Fraction | None = None
    models: Models = DEFAULT_MODELS
    has_own_units: bool = False
    was_cut_off: bool = False

    def why_over(self, limits: AgentLimits, tokens: int, cost: Fraction | None) -> str:
        """Return why a further call does not fit; empty if it does. Its `cost` is None if the price is unknown."""
        if limits.tokens is not None and self.tokens + tokens > limits.tokens:
            return f"its limit of {limits.tokens} tokens for this run is reached ({self.tokens} used, {tokens} needed)"
        if limits.cost is not None and self.cost + (cost or 0) > limits.cost:
            return f"another question could exceed its cost limit of {float(limits.cost):g} for this run"
        if self.budget is not None and (self.budget <= 0 if cost is None else cost > self.budget):
            left = max(float(self.budget), 0)
            return f"the run's budget has {left:.4g} left, but a question may cost {float(cost or 0):.4g}"
        return ""
