"""`Lab`: what a notebook opens. It puts a store, a pool and a controller together, and adds agents and runs."""

from __future__ import annotations

import asyncio
import sys
import time
import warnings
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import nullcontext, suppress
from functools import partial, wraps
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, Self, TypedDict, TypeVar, Unpack
from weakref import WeakValueDictionary

from hexdag_lab.agents import Agent, HumanAgent, name_of
from hexdag_lab.agents.assistants import hosts
from hexdag_lab.core.base import screens
from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import AlreadyDecided, HexdagError, LabInUse, Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.dag.catalog import Catalog
from hexdag_lab.core.dag.code.identity.function_code import defaults_in
from hexdag_lab.core.dag.code.source.pieces import dead_defaults
from hexdag_lab.core.dag.code_change import with_current_code
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeRef
from hexdag_lab.core.dag.options import Amount, exact
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import run_of
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.cases import QueueTerms
from hexdag_lab.core.runs.computation import RULES_FILE
from hexdag_lab.core.runs.dry_run import DryRun, dry_run_of
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.core.runs.region import Region
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.runs.worker import Worker
from hexdag_lab.core.studies.terms import is_study, parent_of
from hexdag_lab.core.votes.agent import EXECUTOR, Caps, RoleName
from hexdag_lab.core.votes.ballot import ChoiceLike
from hexdag_lab.core.votes.credit import ToolCredit
from hexdag_lab.core.votes.policies.presets import Preset, policy_of, tool_policy_of
from hexdag_lab.core.votes.policy import Policy
from hexdag_lab.core.votes.trust import Standing
from hexdag_lab.ports import Blobs, Durability, Pool, Store
from hexdag_lab.runtime.journal.journal import drafts_of
from hexdag_lab.runtime.notices import notifier
from hexdag_lab.runtime.notices import webhook as webhooks
from hexdag_lab.runtime.pools import checked_count, checked_regions
from hexdag_lab.runtime.process_ids import check_system
from hexdag_lab.runtime.stores import checked_store
from hexdag_lab.runtime.stream_encoding import tolerate_any_text
from hexdag_lab.serialization import case_keys

from . import agent_bench, rules_file, runs
from . import inbox as inbox_api
from . import proposal as proposal_api
from . import question as question_api
from . import queue as queue_api
from . import rules as rules_api
from .admin import disk
from .agents import replaced
from .agents.invitation import Invitation, command_of, invite, seat_guests
from .agents.seats import seated
from .connection import followed_by, registry
from .connection.connect import LeaderOptions
from .connection.connection import Connection
from .connection.launch import Launch
from .connection.paths import address_of, key_of, login
from .connection.registry import Announcement
from .done_when import ship_done_when
from .drafts import draft as draft_api
from .dry_runs import check_may_start_real_run, check_same_kind
from .idle_owners import warn_of_idle_owners
from .inputs import check_start, checked_goal, graph_for_goal, has_task_for_all_inputs
from .kernel import current_shell, in_kernel, keep_app_globals, public_names
from .notebook import live_goal, live_inputs, live_options
from .notebook import own_run as own_runs
from .notebook.defining_file import defining_file, this_notebook
from .notebook.live_graph import (
    REPEAT_AT_ONCE,
    LiveGraph,
    check_other_followers,
    live_graph_of,
    shell_here,
    stop_following,
)
from .notifiers import Notifiers
from .queues import cell as queue_cell
from .queues import checks as queue_checks
from .queues import moved_nodes
from .queues import options as queue_options
from .queues import refusals as queue_refusals
from .repeated_runs import warn_of_same_goal
from .run import Run
from .run_index import GOING_ON, RunRow, checked_id, credits_of, run_ids, run_rows
from .study import experimenters
from .study import study as study_api
from .study.links import StudyLinks
from .waiting import notice_look, told_left
lazy from .connection.engines import give_engines

if TYPE_CHECKING:
    from distributed import Client

DEFAULT_STORE = "sqlite:///.hexdag/lab.db"

AgentT = TypeVar("AgentT", bound=Agent)
type PoolLike = Literal["dask", "inline"] | str | Client | Pool
Schedule = Literal["ready", "waves"]
NoticeName = Literal["needed", "reminder", "failed", "rests"]

_labs: WeakValueDictionary[Connection, Lab] = WeakValueDictionary()


class StartOptions(TypedDict, total=False):
    """The arguments of `Lab.start` that `Lab.live` passes on."""

    inputs: Mapping[str, Any] | None
    schedule: Schedule
    policy: Policy | Preset | None
    tool_policy: Policy | Preset | None
    budget: Budget | Amount | None
    dry_run: bool
    allow: Sequence[str] | None
    goal: str | None
    done_when: Callable[..., Any] | None


class _DefaultTrue(int):
    """A default that counts and reads as True, but can be told from a True that was passed."""

    def __repr__(self) -> str:
        return "True"


_WAIT_FOR_RESULTS: Any = _DefaultTrue(1)


def _rules_path(rules: object) -> Path | None:
    """Return the file that `Lab(rules=…)` names. It stays the same if the program changes its folder."""
    if rules is None:
        return None
    if not isinstance(rules, str | PathLike) or not str(rules):
        raise TypeError(f"rules must be the path of a file, or None, not {rules!r}")
    try:
        return Path(rules).expanduser().absolute()
    except FileNotFoundError:  # the working folder was deleted
        return None


class Lab:
    """A lab: workers, a journal, agents, and the runs that they change.

    In one process, `Lab(...)` with the same store returns the same lab, and warns of arguments that it ignores. Use it
    as a context manager, sync or async, or `close` it.

    To stay responsive, an open lab makes this process switch threads more often (`sys.setswitchinterval`), and collect
    garbage less often (`gc.set_threshold`).

    Args:
        pool: "dask" for a cluster of the lab's own, "inline" for threads of this process, a scheduler address, or a
            `distributed.Client`.
        store: "sqlite:///path", "memory://", "redis://host", "etcd://host,host,host", "consul://host", the `Path`
            of a SQLite file, or a store.
        blobs: An fsspec URL for large results. Defaults to the location in the store, or a folder beside it.
            Passing a different location moves the lab's blobs there.
        policy: Whose votes decide in the runs that this lab starts. Defaults to "solo".
        tool_policy: Whose votes decide the calls of tools that need approval. By default one person does, or under
            "solo" the owner, with no deadline.
        catalog: The operations that agents can build nodes from.
        workers: The number of the lab's own workers.
        threads: The threads of each of these workers.
        standby: Additional workers that replace failed ones.
        owner: The person who owns the runs. Defaults to the login name.
        leader: True: lead or raise `LabInUse`. False: never lead. None: lead if no other process does.
        controller: "here" for this process. "process" for a separate one, as `hexdag-lab up` starts it, which continues
            when this process ends.
        regions: Instead of `pool`, a pool for each region. A node chooses its region with `requires={"region:eu"}`.
        region: The region of this process.
        grouping: Whether nodes that take less than 5 ms may share one Dask task, which costs about a millisecond.
        previews: If False, screens and language models see no results, except for nodes with a `preview` function.
        capabilities: What nodes may require of the lab's own workers: `{"gpu"}`, or `{"gpu=1"}` for one node at a time.
        models: Prices and settings for calls of language models, in the runs that this lab starts or attaches.
        rules: The file with the team's rules, for runs with an agent that computes. With None, there are none.

    Raises:
        StoreUnavailable: If the store does not answer within 5 seconds.
        PoolUnavailable: If the scheduler does not answer within 5 seconds.
        LabInUse: If this process has to lead, and another one does.

    Example:
        >>> with hx.Lab(owner="dana") as lab:
        ...     lab.start(hx.Dag.of(load, fit)).wait()
    """

    policy: Policy  #: whose votes decide in the runs that start from now on
    tool_policy: Policy | None  #: whose votes decide the calls of tools in these runs; None for one person
    _connection: Connection
    _given: dict[str, Any]  # the arguments that it was opened with

    def __init__(
        self,
        pool: PoolLike = "dask",
        store: str | PathLike[str] | Store = DEFAULT_STORE,
        *,
        blobs: str | PathLike[str] | Blobs | None = None,
        policy: Policy | Preset | None = None,
        tool_policy: Policy | Preset | None = None,
        catalog: Catalog | None = None,
        workers: int | None = None,
        threads: int = 1,
        standby: int = 0,
        owner: str | HumanAgent | None = None,
        leader: bool | None = None,
        controller: Literal["here", "process"] = "here",
        regions: Mapping[str, PoolLike] | None = None,
        region: str = "",
        grouping: bool = True,
        previews: bool = True,
        capabilities: Iterable[str] = (),
        models: Models | None = None,
        rules: str | PathLike[str] | None = RULES_FILE,
    ) -> None:
        check_system()
        rules_path = _rules_path(rules)
        if not isinstance(models, Models | None):
            raise TypeError(f"models must be hx.Models(…), not {type(models).__name__}")
        tolerate_any_text()  # also for what a script prints itself, such as the evidence
        keep_app_globals()
        store = checked_store(store)
        workers = None if workers is None else checked_count("workers", workers)
        threads, standby = checked_count("threads", threads), checked_count("standby", standby)
        offers = tuple(sorted([capabilities] if isinstance(capabilities, str) else capabilities))
        how: dict[str, Any] = {"region": region, "grouping": grouping, "capabilities": offers}
        given: dict[str, Any] = {"pool": pool, "blobs": blobs, "workers": workers, "threads": threads}
        given |= {"standby": standby, "owner": None if owner is None else name_of(owner), "regions": regions}
        given |= how
        with registry.LOCK:
            if hasattr(self, "_connection"):  # the lab of this store is open: only settings for later runs can change
                registry.warn_of_ignored(given, {**self._given, "owner": self.owner.id}, type(self).__init__)
                self.policy = policy_of(policy) if policy is not None else self.policy
                self.tool_policy = tool_policy_of(tool_policy) or self.tool_policy
                self.catalog = catalog or self.catalog
                self._use_models(models)
                if rules != RULES_FILE:
                    self._connection.rules_path = rules_path
                if not previews:
                    self._hide_previews()
                if leader:
                    self._connection.must_lead("lead it")
                if controller == "process" and self.leads:
                    raise LabInUse("this process leads this lab itself; close it first, then another process can lead")
                return
            is_known: bool = controller in ("here", "process")
            if not is_known or (controller == "process" and leader is not None):
                raise ValueError(
                    f'controller must be "here", or "process" without leader=; not {controller!r}, {leader!r}'
                )
            if regions is not None:
                checked_regions(regions, region, pool)
            self.policy = policy_of("solo" if policy is None else policy)
            self.tool_policy = tool_policy_of(tool_policy)
            self._given, self._store_key = given, key_of(store)
            self._drafts: dict[str, draft_api.SharedDraft] = {}
            self._notifiers = Notifiers(self._watched, lambda work: self._connection.in_store(work))
            person = owner if isinstance(owner, Agent) else HumanAgent(owner or login())
            own = (regions or pool, store, blobs, workers, threads, standby)
            launch = Launch.of(*own, person.id, **how) if controller == "process" else None
            entrance = LeaderOptions.of(*own, leader is not False and launch is None, launch=launch, **how)
            entrance.shipping.previews = previews
            self._connection = Connection(
                entrance,
                leader=leader,
                announced=Announcement(store, person.id),
                address=address_of(store),
                owner=person,
                catalog=catalog or Catalog(),
            )
            self._connection.models = models
            self._connection.rules_path = rules_path
            _labs[self._connection] = self
            registry.opened(self, self._store_key)
            if isinstance(owner, Agent) and (self.leads or self._connection.shares or launch is not None):
                self.add_agent(owner)
            if leader is not False:
                seat_guests(self._connection)

    def __new__(cls, pool: object = "dask", store: object = DEFAULT_STORE, **_: object) -> Self:
        with registry.LOCK:
            live = registry.live(key_of(checked_store(store)))
            if isinstance(live, cls) and live._connection.client.broken is None:
                return live
            if isinstance(live, Lab):
                live.close()  # it has lost its lead or its pool, and the caller needs a working one
            return super().__new__(cls)

    wraps(__init__, assigned=())(__new__)  # so that `hx.Lab?` shows all parameters

    def _hide_previews(self) -> None:
        self._connection.shipping.previews = False
        for run_id in self._connection.held.unfinished():
            runs.hide_previews(self._connection, run_id)

    def _use_models(self, models: Models | None) -> None:
        self._connection.models = models or self._connection.models
        for run_id in self._connection.held.unfinished() if models else ():
            runs.use_models(self._connection, run_id)

    # -- runs

    def start(
        self,
        dag: Dag | None = None,
        inputs: Mapping[str, Any] | None = None,
        run_id: str | None = None,
        schedule: Schedule = "ready",
        *,
        policy: Policy | Preset | None = None,
        tool_policy: Policy | Preset | None = None,
        budget: Budget | Amount | None = None,
        goal: str | None = None,
        dry_run: bool = False,
        allow: Sequence[str] | None = None,
        done_when: Callable[..., Any] | None = None,
    ) -> Run:
        """Start a run, and return while it works in the background.

        It runs the code that the functions have now, even if a helper or a constant has changed since `dag` was made.

        Args:
            dag: The graph. With a `goal`, it is optional.
            inputs: Values for parameters that no node fills, by "parameter" or "node.parameter".
            run_id: The run's name. Defaults to the next free "run-N".
            schedule: "ready" starts a node when its inputs are ready. "waves" waits for the whole wave before it.
            policy: Whose votes decide. Defaults to the lab's policy.
            tool_policy: Whose votes decide the calls of tools that need approval. Defaults to the lab's.
            budget: Limits of time, money and nodes; a number limits money. At a limit, the run pauses and asks.
            goal: What the run is for. All agents see it, and those with `plans=True` propose a graph for it.
                Without `run_id`, it warns if an earlier `Lab` has lately started a run with the same goal and inputs.
            dry_run: Whether its actions are only listed, in `Run.planned_actions`. It also skips nodes with
                `effects=True`, and refuses HTTP requests that may write. Model calls are real and paid, and unmarked
                code can still change files and databases, or send mail. This holds for the run's life and its forks.
            allow: In a dry run, the hosts or paths that may get any request, such as "shop.example.com/search".
            done_when: Says whether the goal is met, as True, False or `(ok, reason)`, before the run rests. It takes
                `result` (of the only last node), `results`, or nodes' names. If it says no, planners are asked for a
                repair. See `Run.goal_check`.

        Returns:
            The run.

        Raises:
            UnboundParameter: For unknown or missing inputs.
            SchemaError: For code that cannot be sent to workers.

        Example:
            >>> run = lab.start(hx.Dag.of(load, fit), inputs={"path": "cars.csv"})
        """
        if dag is None:
            if goal is None:
                raise TypeError('start takes a Dag or a goal: lab.start(hx.Dag.of(…)), or lab.start(goal="…")')
            dag = graph_for_goal(goal, self._connection.agents.values())
        if not isinstance(dag, Dag):
            raise TypeError(f"start takes a Dag, not {type(dag).__name__}: hx.Dag.of(…)")
        connection, now, given = self._connection, with_current_code(dag), inputs or {}
        is_planned = goal is not None or any(agent.plans for agent in connection.agents.values())
        is_planned = is_planned or has_task_for_all_inputs(now, connection.agents.values())
        by_name = {composed(name): value for name, value in given.items()}
        check_start(now, by_name, schedule, {EXECUTOR, *self.agents}, is_planned=is_planned)
        file = defining_file(dag)
        for remark in self._dead_defaults(now, file):
            warnings.warn(remark, stacklevel=2)
        kept_inputs = self._kept(given)
        if goal is not None and run_id is None:
            warn_of_same_goal(connection, checked_goal(goal), kept_inputs, is_dry_run=dry_run)
        id_ = self._start(
            now,
            file,
            run_id=run_id,
            inputs=kept_inputs,
            values=given,
            schedule=schedule,
            policy=policy,
            tool_policy=tool_policy,
            budget=budget,
            goal=goal,
            done_when=done_when,
            dry_run=dry_run_of(dry_run, allow),
        )
        if now is not dag:
            connection.given[id_] = dag
        if in_kernel():
            self._mention_waiting_twin(id_)
        return self._watch_cells(Run(connection, id_))

    def _mention_waiting_twin(self, run_id: str) -> None:
        """Print a note if an earlier run with the same nodes and inputs still waits for a decision."""
        # A cell that runs again replaces the picture of its first run, which then waits unseen.
        new = self._connection.feed(run_id).state
        with suppress(HexdagError):  # an old run that is damaged must not fail the new one
            waiting = [row.id for row in self.runs() if row.open and row.status in GOING_ON and row.id != run_id]
            for other in reversed(waiting):
                old = self.open_run(other).feed.state
                if old.queue is not None:
                    continue
                if set(old.versions[0].dag) == set(new.versions[0].dag) and old.inputs == new.inputs:
                    print(
                        f"This is a new run, {run_id}. The earlier {other} has the same nodes and inputs, and still "
                        f"waits for a decision; to end it, call lab.attach({other!r}).cancel()"
                    )
                    return

    def live(self, run_id: str | None = None, **start: Unpack[StartOptions]) -> Run:
        """Return this notebook's own run, whose graph follows its cells: see `Run.follow`.

        It continues the run of an earlier session, so that *Restart and run all* repeats nothing. With a `goal`,
        planners are asked when the cell has ended, or as soon as it waits for the run.

        A cell asks before it pays over a dollar for a node again. That includes a renamed function, and a node that
        another live run has paid for since the lab was opened. A cell's output is cut if it is very long, and its
        widgets appear as text.

        In a copied notebook, each question starts with the original's code, and follows no later correction:

        - If that code fails, a node above gives other columns, or the original has yet to answer a note, the agent is
          asked, and gets the code and the notes.
        - An answer is not copied if nobody has reviewed it and your lab has a reviewer, or if `preview=False` hides it
          and would not hide the copy.

        Args:
            run_id: The run's name. Defaults to the name of the notebook.
            **start: Arguments of `Lab.start`. `inputs` replace those of an earlier session. Another `goal`,
                `done_when`, `budget`, `policy` or `allow` is proposed, and the run's present policy decides. Its owner
                can change `tool_policy` among those under which one person decides. `schedule` only applies to a new
                run, or to one that `%%ask` has started; any other warns if it differs.

        Raises:
            Refused: Outside of a notebook, or if another run follows it and has called an action. Also if the run
                exists with another `dry_run`, or if a dry run would share its cells with a real run.

        Example:
            >>> run = lab.live("housing")
        """
        connection = self._connection
        id_ = checked_id(run_id or own_runs.own_run(connection, shell_here()))
        dry_run = dry_run_of(start.pop("dry_run", False), start.pop("allow", None))
        exists = id_ in {row.id for row in self.runs()}
        if exists:  # before `attach`, which would let a real run go on
            new_run = "give lab.live another name"
            if live_graph_of(connection, id_) is not None:
                new_run = f"call lab.attach({id_!r}).unfollow(), and {new_run}"
            state = connection.read(id_)
            kind = dry_run and (state.dry_run or dry_run)  # other hosts are proposed below
            check_same_kind(state, kind, flag="dry_run=True", new_run=new_run)
        check_other_followers(connection, id_, is_dry_run=dry_run is not None)
        given = start.get("inputs")

        def give(name: str, value: Any) -> None:  # `partial` would load the module for every run
            give_engines(connection, id_, name, value)

        inputs = None if given is None else live_inputs.LiveInputs(given, connection.shipping.keep_input, give)
        with live_goal.planning_after_cell(connection, id_, start.get("goal")):
            if exists:
                self.attach(id_)
                chosen_policy = None if self.policy == policy_of("solo") else self.policy
                options = {"policy": chosen_policy, "tool_policy": self.tool_policy, **start}
                options["allow"] = dry_run and dry_run.allow
                for remark in live_options.apply_options(connection, id_, options):
                    warnings.warn(remark, stacklevel=2)
            else:
                check_start(Dag.of(), {}, start.get("schedule", "ready"), ())  # no node takes the inputs yet
                how: dict[str, Any] = {**start, "inputs": inputs.kept if inputs else FrozenDict()}
                dag = live_goal.first_graph(connection, start.get("goal"))
                self._start(dag, this_notebook(), run_id=id_, dry_run=dry_run, **how)
            LiveGraph(connection, id_, repeat=REPEAT_AT_ONCE, take_over=False, inputs=inputs).update()
            return self._watch_cells(Run(connection, id_))

    def queue(
        self,
        name: str,
        dag: Dag | None = None,
        *,
        source: NodeRef | None = None,
        every: float | None = None,
        concurrency: int | None = None,
        inputs: Mapping[str, Any] | None = None,
        tests: Sequence[Callable[..., Any]] | None = None,
        allow: Sequence[str] | None = None,
        budget: Budget | Amount | None = None,
        policy: Policy | Preset | None = None,
        tool_policy: Policy | Preset | None = None,
        group: str | None = None,
        ignore: Sequence[str] | None = None,
    ) -> queue_api.Queue:
        """Make or open a queue, in which cases keep arriving, and each is handled once.

        If the queue exists, this proposes what has changed in `dag` and `inputs` since your last call, and revises or
        withdraws its open proposal. Code that was rejected or reverted is not proposed again. An option that is left
        out stays as it was.

        Args:
            name: The queue's name among the runs of this store.
            dag: The graph. Without it, the queue is only opened.
            source: The input or node that holds the cases. Defaults to the one that the first maps go over.
            every: The seconds between two polls of a source node.
            concurrency: How many cases run at once, on all workers. Defaults to the smallest that a stage sets.
            inputs: Values for parameters that no node fills. A dict for the source is added as cases.
            tests: Functions that say whether a case is right. Their parameters name stages, the source or `actions`.
                They run on all done cases, also on earlier ones, and in the tests of proposals.
            allow: The hosts or paths that may get any request while a proposal is tested, as in a dry run.
            budget: As in `start`. An edit lowers `cost` or `item` at once; to raise them, use `raise_budget`.
            policy: Whose votes decide a change. An existing queue keeps its own: see `Queue.propose_rules`.
            tool_policy: Whose votes decide the calls of tools that need approval.
            group: The field of a case's value that says what it belongs to. The cases of a group run in turn, and the
                one that runs can take the next with `RunContext.receive`. Once given, it cannot change.
            ignore: Fields that may differ when a key comes again, such as a signed link. They replace no request and
                flag no case. A case that still waits takes their values.

        Raises:
            Refused: If another kind of run has this name, or if cases cannot go through the graph one by one.
            UnboundParameter: For unknown or missing inputs.

        Example:
            >>> desk = lab.queue("desk", hx.Dag.of(tickets, triage, solve, reply), every=60)

        Notes:
            A cache or a counter in your modules is no part of a version:

            - The lab recognizes the usual forms, such as an empty `_cache` dict that one function fills. Anything else
              counts as a setting. So does a cache or a counter that you change yourself, as with
              `agency._cache.clear()` or `get_settings().dry_run = True`, until you restart the kernel.
            - The lab's workers fill their own caches and counters, although the diff of a changed node may list yours.
              On the inline pool, cases may share yours.
            - To keep any other value out of a version, let a function of your module hold it with `functools.cache`.
              For example, replace `history = []` with `@functools.cache` above `def history(): return []`, and write
              `history().append(…)` in the module. Each process then has its own list. This also helps outside queues,
              where a changed cache or counter makes the nodes that use it outdated.

            On the order of cells:

            - Running a cell again, in another order or after a restart is no edit, so `lab.queue` proposes nothing.
              Neither is trying a LangGraph graph, which fills its `InMemorySaver`.
            - The order counts where it changes an object: two functions with `@agent.instructions` make another prompt
              if they swap places, or if one runs twice.

            With colleagues:

            - Add a colleague with `lab.add_agent(hx.HumanAgent("ben"))` before their `hx.Lab(owner="ben")` proposes
              anything. Their first call counts code that no version has had as an edit of the running one, so begin
              with a copy of `desk.code()`.
            - *Take this version* and `pull` also write an edit of a global agent or of its tools. A warning names an
              edit that they cannot write; copy it from `desk.code()` then.

            On settings:

            - Another working directory counts as a changed setting, but a project that has moved does not.
            - A setting that cannot be copied is not proposed. It causes a warning, and belongs in `setup=`.
            - The inline pool shares libraries and the environment with your program, so new cases wait while those
              differ. A case that is running or asking can see your change.
            - On your own cluster, a module changes only with the nodes that use it.

            When a key has changed:

            - A running action, or a stage with `effects=True`, ends with the old key. While an action waits for an
              approval inside it, its worker keeps the old key.
            - A variable is a key if its name says so, as `…_API_KEY` and `…_TOKEN` do. Any other `…_KEY` needs 16
              characters with a digit or a space, and a name unlike `SORT_KEY`.

            After a project has moved, this call gives the new path to the nodes that differ only in it:

            - The working directory, `sys.path`, and the files of your modules follow at once.
            - A node that you have also edited, an earlier version's own code, an input and a parameter keep the old
              path. `lab.queue` proposes the present code and inputs.
            - A node whose running version your file lacks, as after a revert, keeps the old path, and `lab.queue`
              warns. Take that version with `desk.pull(FILE)`, and run the file.
            - A path that is written out, such as `"/srv/desk/ledger"`, stays as it is.
        """
        connection = self._connection
        state = self._state_of_queue(name, dag)
        graph = state.dag if dag is None else with_current_code(dag)
        old = None if state.queue is None else state.queue.terms
        terms = queue_options.checked_terms(
            graph,
            old,
            source=source,
            every=every,
            concurrency=concurrency,
            allow=allow,
            budget=budget,
            group=group,
            ignore=ignore,
        )
        given = {composed(key): value for key, value in (inputs or {}).items()}
        shipped_tests = None if tests is None else queue_checks.ship_tests(connection, tests, graph, terms.source)
        if dag is None and given.keys() == {terms.source}:  # it only adds cases, and removes no other input
            inputs = None
        cases = case_keys.keyed_cases(given.pop(terms.source, {}))
        all_inputs = queue_options.with_source(graph, state.inputs if inputs is None else given, terms.source)
        check_start(graph, all_inputs, "ready", {EXECUTOR, *self.agents, *state.seats}, is_planned=inputs is None)
        if dag is not None:
            queue_options.warn_of_real_followers(name)
        options: dict[str, Any] = {"policy": policy, "tool_policy": tool_policy, "budget": budget}
        is_new = dag is not None and old is None and self._start_queue(name, dag, terms, given, options)
        if dag is not None and old is not None:  # before the cases that wait go on
            moved_nodes.follow_moved_nodes(connection, state, graph)
        if not is_new:
            self._open_queue(name, terms, options)
            runs.hide_results(connection, name, () if dag is None else graph.nodes.values())
        if shipped_tests is not None:
            queue_checks.set_tests(connection, name, shipped_tests)
        queue = queue_api.Queue(connection, name)
        queue.cell_status = queue_cell.CellStatus(queue_cell.describe_version(queue.state))
        if not is_new and not state.resting and (dag is not None or inputs is not None):
            queue.cell_status = queue_cell.propose_edits(
                connection, name, None if dag is None else graph, None if inputs is None else given
            )
        if in_kernel():
            print(safe(queue.cell_status.text))
        elif queue.cell_status.differs:
            print(safe(queue.cell_status.text), file=sys.stderr)
        queue_refusals.warn_of_holds(queue.state, self.agents)
        queue.add(cases)
        self._watch_cells(queue)
        return queue

    def _state_of_queue(self, name: str, dag: Dag | None) -> RunState:
        """Return the state of a queue, without continuing it. That of a new one is empty."""
        has_name = isinstance(name, str)
        if not has_name or not isinstance(dag, Dag | None):
            raise TypeError('queue takes a name and a Dag, as in lab.queue("desk", hx.Dag.of(…))')
        check_may_start_real_run()
        if checked_id(name, "the name of a queue") in {row.id for row in self.runs()}:
            state = self._connection.read(name)
            queue_options.check_is_queue(state)
            return state
        if dag is None:
            fix = f"make it with lab.queue({name!r}, hx.Dag.of(…)), or look for its name in lab.runs()"
            raise Refused(f"there is no queue {name}", rule="unknown-run", fix=fix)
        return RunState()

    def _start_queue(
        self, name: str, dag: Dag, terms: QueueTerms, inputs: Mapping[str, Any], options: dict[str, Any]
    ) -> bool:
        """Start the queue's run. Return False if another process has made it in the meantime."""
        graph = with_current_code(dag)
        try:
            kept = self._kept(inputs)
            self._start(graph, defining_file(dag), run_id=name, inputs=kept, values=inputs, queue=terms, **options)
        except Refused as refused:
            if refused.rule != "run-exists":
                raise
            queue_options.check_is_queue(self._connection.read(name))
            return False
        return True

    def _open_queue(self, name: str, terms: QueueTerms, options: dict[str, Any]) -> None:
        before = self.attach(name).state
        if terms != queue_of(before).terms:
            self._connection.command(name, ms.SetQueueTerms(time.time(), self.owner.id, terms))
            after = self._connection.feed(name).state
            if after.budget != before.budget:
                print(safe(queue_options.describe_budget(after)), file=sys.stdout if in_kernel() else sys.stderr)
        for remark in live_options.apply_options(self._connection, name, options):
            warnings.warn(remark, stacklevel=3)

    def _dead_defaults(self, dag: Dag, file: str) -> list[str]:
        """Name the defaults that were edited since the latest run, although `params=` overrides them."""
        specs = [spec for spec in dag.nodes.values() if spec.params and spec.name == spec.code.name] if file else []
        specs = [spec for spec in specs if spec.params.keys() & defaults_in(spec.code.defaults).keys()]
        with suppress(HexdagError):
            if specs and (rows := self.runs()) and (last := self.open_run(rows[-1].id).state).defined_in in ("", file):
                pairs = ((last.dag.nodes[spec.name], spec) for spec in specs if spec.name in last.dag)
                return [remark for stored, live in pairs for remark in dead_defaults(stored, live)]
        return []

    def _kept(self, inputs: Mapping[str, Any]) -> FrozenDict[ValueRef]:
        keep = self._connection.shipping.keep_input
        return FrozenDict({composed(name): keep(value) for name, value in inputs.items()})

    def _start(
        self,
        dag: Dag,
        defined_in: str,
        *,
        run_id: str | None,
        inputs: FrozenDict[ValueRef],
        schedule: Schedule = "ready",
        policy: Policy | Preset | None = None,
        tool_policy: Policy | Preset | None = None,
        budget: Budget | Amount | None = None,
        goal: str | None = None,
        done_when: Callable[..., Any] | None = None,
        dry_run: DryRun | None = None,
        queue: QueueTerms | None = None,
        values: Mapping[str, Any] = FrozenDict(),
    ) -> str:
        shipping = self._connection.shipping
        self._connection.must_be_led("start a run")
        for_tools = tool_policy_of(self.tool_policy if tool_policy is None else tool_policy)
        for_changes = self.policy if policy is None else policy_of(policy)
        shipped = shipping.dag(dag)
        has_planner = goal is not None or any(agent.plans for agent in self._connection.agents.values())
        may_grow = has_planner or bool(self.catalog) or not dag.nodes
        warn_of_idle_owners("policy", for_changes, shipped, may_grow=may_grow)
        if for_tools is not None:
            warn_of_idle_owners("tool_policy", for_tools, shipped, may_grow=may_grow)
        return runs.start(
            self._connection,
            shipped,
            defined_in=defined_in,
            run_id=run_id,
            inputs=inputs,
            schedule=schedule,
            policy=shipping.policy(for_changes),
            tool_policy=None if for_tools is None else shipping.policy(for_tools),
            budget=budget if budget is None or isinstance(budget, Budget) else Budget(cost=exact(budget, "budget")),
            goal=checked_goal(goal),
            done_when=ship_done_when(shipping, done_when),
            dry_run=dry_run,
            queue=queue,
            values=values,
        )

    def attach(self, run_id: str) -> Run:
        """Return a run of this store. If its controller has ended, this process continues it.

        Agents that were added to this lab become members of the run.

        Args:
            run_id: The run's name, as `runs` lists it.

        Raises:
            Refused: If there is no such run.
        """
        runs.refuse_study(run_id)
        runs.attach(self._connection, run_id)
        experimenters.keep_experimenting(self._connection)
        return self._watch_cells(Run(self._connection, run_id))

    def open_run(self, run_id: str) -> Run:
        """Return a run to look at. Unlike `attach`, this never continues a run whose controller has ended.

        If the journal is damaged, the run shows what comes before the damage.

        Args:
            run_id: The run's name, as `runs` lists it.

        Raises:
            Refused: If there is no such run.
        """
        runs.refuse_study(run_id)
        runs.load(self._connection, run_id)
        return Run(self._connection, run_id)

    def runs(self) -> list[RunRow]:
        """Return the runs of this store, oldest first."""
        connection = self._connection
        connection.check_open()
        here = {*connection.held.ids(), *connection.client.runs()} if connection.leads else None
        rows = connection.run(run_rows(connection.store, here))
        for row in rows:
            notice_look(row.id)
        return rows

    def delete(self, run_id: str, *, by: Agent | str | None = None) -> int:
        """Remove an inactive run, with its journal and its studies, and free its disk space.

        Results that other runs use stay. The store records who deleted it, and when.

        Args:
            run_id: The run's name, as `runs` lists it.
            by: A person who may steer the run. Defaults to the lab's owner.

        Returns:
            The number of bytes freed in the blob store.

        Raises:
            Refused: If there is no such run, if it or one of its studies is active, or if a notebook follows it.
            NotAllowed: If `by` is an agent, or may not steer the run.

        Example:
            >>> lab.delete("run-1")
        """
        connection = self._connection
        runs.refuse_study(run_id)
        notebook = connection.in_store(partial(followed_by.following_notebook, run_id=checked_id(run_id)))
        if notebook and not connection.read(run_id).finished:
            text = f"the notebook {notebook} follows run {run_id}, so it is not deleted"
            raise Refused(text, rule="followed", fix="run.finish() first, or shut that kernel down")
        if (live := live_graph_of(connection, run_id)) is not None:
            live.stop()
        return disk.delete(connection, run_id, name_of(by or self.owner))

    def open_studies(self) -> list[RunRow]:
        """Return a row for each study of this store that has not come to its end.

        :meta private:"""
        connection = self._connection
        rows = connection.run(
            run_rows(connection.store, {*connection.client.runs()} if self.leads else None, studies=True)
        )
        return [row for row in rows if is_study(row.id) and row.status in GOING_ON]

    def _watch_cells(self, run: Run) -> Run:
        if current_shell() is not None:
            screens.show(self, "cells")
        return run

    # -- members

    @property
    def owner(self) -> Agent:
        """The person who owns the runs that this lab starts."""
        return self._connection.owner

    @owner.setter
    def owner(self, owner: Agent) -> None:
        self._connection.owner = owner

    @property
    def catalog(self) -> Catalog:
        """The operations that agents can build nodes from."""
        return self._connection.catalog

    @catalog.setter
    def catalog(self, catalog: Catalog) -> None:
        self._connection.catalog = catalog

    @property
    def models(self) -> Models:
        """The prices and settings for calls of language models."""
        return self._connection.models or Models()

    @property
    def agents(self) -> Mapping[str, Agent]:
        """The lab's agents by name, including its owner."""
        return {self.owner.id: self.owner, **self._connection.guests, **self._connection.agents}

    def add_agent(self, agent: AgentT, past: bool = False) -> AgentT:
        """Add an agent to the runs that this lab has started or attached, and to later ones.

        Its functions are called in this process while the process lives, even if another one leads the lab.

        It replaces an agent of the same name. Attempts that have begun end with the earlier agent, and a warning names
        them if the two differ. After a restart, add your agents before you call `attach` or `live`.

        If you add an `LLMAgent` again, its tasks keep their conversations, actions and open requests, even if it now
        has other tools, instructions or another model. To begin afresh, call `Run.rerun`.

        Args:
            agent: An `Agent`, a `HumanAgent` or an `LLMAgent`.
            past: Whether it first gets the earlier events of these runs, in order. `context.past` is true for them.

        Returns:
            The agent.

        Example:
            >>> lab.add_agent(hx.Agent("scout", role="executor", on_event=scout))
        """
        if not isinstance(agent, Agent):
            raise TypeError(f"add_agent takes an Agent or a HumanAgent, not {type(agent).__name__}")
        connection = self._connection
        for run in connection.held.active():
            agent.check_graph(connection.feed(run).state.dag)
        seat = seated(connection, agent)
        if agent == self.owner:
            self.owner = agent
        agent.bench = agent_bench.bench_of(connection, agent.id)
        joins = ms.Join(time.time(), seat, past and agent.on_event is not None)
        unfinished = connection.held.unfinished()
        late = [run for run in unfinished if agent.id not in connection.feed(run).state.hooks]
        for run in unfinished:
            connection.command(run, joins)
            queue_refusals.warn_of_holds(connection.feed(run).state, [agent.id])
            replaced.warn_of_old_attempts(connection.feed(run).state, agent.id)
        experimenters.keep_experimenting(connection)
        if seat.computes:
            rules_api.read_for_new_analyst(connection)
        if late and agent.on_event is not None and not past and in_kernel():
            print(
                f"{agent.id} receives events from now on; lab.add_agent(agent, past=True) starts with the earlier ones"
            )
        return agent

    def invite(
        self,
        agent: str,
        into: hosts.HostName | None = "jupyter-ai",
        *,
        role: RoleName = "executor",
        caps: Caps | None = None,
        rows: bool = False,
        folder: str | PathLike[str] = ".",
    ) -> Invitation:
        """Invite a coding assistant, or an agent of JupyterLab's chat.

        This adds the lab and a skill for studies to the assistant's settings, and prints the change. The invitation
        outlives the kernel and the lab, until it is withdrawn.

        Without `rows`, it sees this much of a result:

        - Of a table, a Series or an array: the size, and the columns' names and types, but no index. A Series' name is
          shown if it appears in the node's code.
        - Of a list, a tuple, a dict or a dataclass: types and sizes. Keys are shown if several dicts share them, or if
          they appear in the node's code.
        - Of a string or another object: its length or type.
        - Of a number, a boolean, None or the answer to an `hx.question`: the value.
        - Of the numbers in a dict: the metrics, and those with a common name such as "rmse". If the dict has only
          numbers, also those whose keys appear in the node's code.

        If the assistant is to work unattended in a study, open that study before it connects. Hosts such as Codex ask
        you before each call that runs code, unless the tool is marked as harmless. The server marks it so only while
        all of the assistant's studies have a sandbox without network.

        Args:
            agent: The name that it gets in this lab.
            into: The program whose settings are changed. None changes no file.
            role: An "executor" can look and propose. An "orchestrator" also votes.
            caps: Limits on the number and cost of its proposals.
            rows: Whether it may see the rows of results, and not only their shapes and types.
            folder: The project folder that has the settings.

        Returns:
            The invitation, which has `withdraw()`.

        Raises:
            HexdagError: If the settings file is damaged, read-only or shared. The file is not changed.

        Example:
            >>> lab.invite("claude", "claude-code")
        """
        connection, where = self._connection, Path(folder)
        connection.check_open()
        edit = None if into is None else hosts.added(into, where, agent, command_of(connection, agent), self.address)
        invite(connection, agent, role, caps, rows)
        if edit is not None:
            print(edit)
            edit.write()
        return Invitation(connection, agent, [] if into is None else [(into, where)])

    def trust(self, agent: Agent | str) -> Standing:
        """Return the trust that an agent has earned over all runs of this store. Print it to see the evidence.

        `LogOdds` weighs ballots by it. Other policies use the `trust` that the agent was added with.

        Args:
            agent: The agent or its name.
        """
        return self.standings([name_of(agent)])[name_of(agent)]

    def standings(self, agents: Iterable[str]) -> dict[str, Standing]:
        """Return the `trust` of several agents, as quickly as for one.

        Args:
            agents: Their names.
        """
        return runs.standings(self._connection, agents)

    def tool_trust(self) -> list[ToolCredit]:
        """Return what agents have earned under `EarnedTrust`, over all runs of the store.

        Returns:
            An entry for each tool, by name. If its credit has started again, the earlier entries follow the latest.
        """
        connection = self._connection
        connection.check_open()
        found = connection.run(credits_of(connection.store))
        return sorted(found.values(), key=lambda credit: (credit.tool, -credit.at))

    # -- deciding

    def inbox(self) -> list[proposal_api.ProposalHandle | question_api.QuestionHandle]:
        """Return the open proposals and questions of all runs, the most urgent first.

        Runs without a leader are included. Those that a deadline has decided are left out, and so are calls of tools
        while agents vote on them who have earned the trust to decide.
        """
        found = list[proposal_api.ProposalHandle | question_api.QuestionHandle]()
        for row in self.runs():
            if row.status in GOING_ON and row.open:
                with nullcontext() if row.led else suppress(HexdagError):  # an old run that is damaged hides no other
                    found += self.open_run(row.id).inbox()
        return inbox_api.InboxList.by_urgency(found)

    def proposal(self, proposal: str) -> proposal_api.ProposalHandle:
        """Return a proposal by its id, such as "run-1/p2".

        Raises:
            Refused: If there is no such proposal.
        """
        run_id = run_of(str(proposal))
        if not run_id:
            text = f"{proposal!r} is not the id of a proposal; those look like 'run-1/p2'"
            raise Refused(text, rule="unknown-proposal", fix="see lab.inbox()")
        runs.load(self._connection, run_id)
        return proposal_api.ProposalHandle(self._connection, run_id, proposal)

    def question(self, question: str) -> question_api.QuestionHandle:
        """Return a question by its id, such as "run-1/load.1".

        Raises:
            Refused: If there is no such question.
        """
        return self.open_run(run_of(str(question))).question(question)

    def vote(
        self,
        proposal: str,
        by: Agent | str,
        choice: ChoiceLike,
        reason: str = "",
        via: str = "notebook",
        **about: Unpack[proposal_api.BallotOptions],
    ) -> proposal_api.Voted | None:
        """Cast a ballot on a proposal by its id. `ProposalHandle.vote` describes the other arguments and the errors.

        Example:
            >>> lab.vote("run-1/p2", "dana", "approve")
        """
        return self.proposal(proposal).vote(by, choice, reason, via, **about)

    def approve_calls(
        self,
        calls: Iterable[proposal_api.ProposalHandle | str],
        *,
        by: Agent | str | None = None,
        reason: str = "",
        via: str = "notebook",
    ) -> list[proposal_api.ProposalHandle]:
        """Approve several calls of tools at once. Agents earn no trust from this.

        Args:
            calls: Proposals of the kind "tool_call", or their ids.
            by: The voter. Defaults to the lab's owner.
            reason: The voter's reason.
            via: Where the ballots were cast, for the audit.

        Returns:
            The proposals that have got the ballot. Those that were decided in the meantime are left out.

        Raises:
            Refused: If one is no call of a tool. Then none is approved.
            NotAllowed: If `by` has no vote.

        Example:
            >>> lab.approve_calls(p for p in lab.inbox() if p.kind == "tool_call" and p.step.name == "refund")
        """
        if isinstance(calls, str | proposal_api.ProposalHandle):
            calls = [calls]
        proposals = [self.proposal(call) if isinstance(call, str) else call for call in calls]
        for proposal in proposals:
            if getattr(proposal, "kind", None) != "tool_call":
                fix = 'pass only those with kind == "tool_call"'
                raise Refused(f"{proposal!r} is no call of a tool", rule="no-tool-call", fix=fix)
        approved = []
        for proposal in proposals:
            with suppress(AlreadyDecided):
                proposal.vote(by or self.owner, "approve", reason, via, in_bulk=True)
                approved.append(proposal)
        return approved

    def answer(
        self, question: str, by: Agent | str, value: Any, via: str = "notebook", seen: int = 0
    ) -> proposal_api.Voted | None:
        """Answer a question by its id. `QuestionHandle.answer` describes the other arguments and the errors.

        Example:
            >>> lab.answer("run-1/load.1", "marie", "price")
        """
        return self.question(question).answer(by, value, via, seen=seen)

    def judge(self, proposal: str, good: bool, by: Agent | str | None = None, reason: str = "") -> None:
        """Record how a proposal turned out, by its id. `ProposalHandle.judge` describes the other arguments."""
        self.proposal(proposal).judge(good, by, reason)

    def notify(
        self,
        where: webhooks.Webhook | str,
        *,
        to: Agent | str | None = None,
        about: Iterable[NoticeName] | None = None,
        link: str = "",
    ) -> notifier.Notifier:
        """Notify people when a run needs them, again before the deadline, and when a run ends.

        This covers the runs that this process leads, or has started or attached, until the lab is closed. No run waits
        for a notice.

        For a queue:

        - A person gets at most one reminder and one notice of failed cases in an hour. What happens in that hour is
          told when it ends, unless it is decided or retried by then. The store remembers what was sent, so a restart
          repeats neither, nor a notice of "worse".

        Args:
            where: An Apprise URL, such as "slack://…" or "mailto://…", or a `Webhook`.
            to: Send only the notices for this person.
            about: The kinds of notices. Defaults to all, and for a `Webhook` to "needed" and "reminder".
            link: The address of a dashboard. A message links to the card there; opening it decides nothing.

        Returns:
            The notifier, which counts `sent`, `failed` and `lost`, and has the last `trouble`.

        Example:
            >>> lab.notify("mailto://localhost?to=marie@example.org", to="marie")
        """
        self._connection.check_open()
        return self._notifiers.to(where, None if to is None else name_of(to), about, link)

    def _watched(self) -> list[RunState]:
        """Return the current states of the runs that people get notices about."""
        connection = self._connection
        led = connection.client.runs() if connection.leads else ()
        states = connection.held.states() | {run: connection.feed(run).state for run in led}
        return [state for state in states.values() if state.started]

    def dashboard(self) -> Any:
        """Return the dashboard's pages as a widget for a cell. `hexdag-lab serve` shows the same in a browser."""
        return screens.show(self, "dashboard")

    # -- drafts

    def draft(self, name: str, of: Dag | Run | None = None) -> draft_api.SharedDraft:
        """Open a draft, to edit a graph with others before anybody votes.

        Args:
            name: The draft's name in this store.
            of: The graph or the run that a new draft starts from.

        Raises:
            Refused: If the draft already exists with a different graph.
        """
        self._connection.check_open()
        return self._draft(checked_id(name, "the name of a draft")).join(of)

    def drafts(self) -> list[draft_api.SharedDraft]:
        """Return all drafts of this store, sorted by name. Editing one joins it."""
        return [self._draft(name) for name in self._connection.in_store(drafts_of)]

    def _draft(self, name: str) -> draft_api.SharedDraft:
        with registry.LOCK:
            return self._drafts.setdefault(name, draft_api.SharedDraft(self._connection, name))

    # -- leader, store and workers

    @property
    def leads(self) -> bool:
        """Whether this process leads the lab."""
        return self._connection.leads

    @property
    def led(self) -> bool:
        """Whether any process leads the lab now, or is on standby."""
        self._connection.check_open()
        return self._connection.led

    @property
    def durability(self) -> Durability:
        """The faults that a saved commit survives: a killed process, a power cut, the loss of the leading server."""
        return self._connection.store.durability

    @property
    def address(self) -> str:
        """The store as other processes open it, from any directory; "" for a lab in memory."""
        return self._connection.address

    @property
    def cut_off(self) -> str | None:
        """Why nothing can be decided here, if this region is cut off from the store; otherwise None."""
        return self._connection.cut_off

    def workers(self) -> list[Worker]:
        """Return the workers as they are now, with their state, node, capabilities and memory.

        A worker that is silent for ten heartbeats is shown as failed. On your own cluster, Dask drops it after
        `distributed.scheduler.worker-ttl`, by default five minutes. A node that only holds the GIL continues.
        """
        return self._connection.client.workers()

    def regions(self) -> list[Region]:
        """Return the regions as seen from here: which is home, which are cut off, and how far each is behind."""
        connection = self._connection
        connection.check_open()
        return connection.client.regions() if self.leads or connection.outlook is None else connection.outlook.regions()

    def drain(self, worker: str, timeout: float | None = None) -> None:
        """Stop a worker after it has finished its running nodes and handed its results to other workers.

        Args:
            worker: Its id, as `workers` lists it.
            timeout: The maximum number of seconds to wait.

        Raises:
            TimeoutError: After `timeout` seconds. The worker continues to drain.
            Refused: If the worker does not exist or answer, or has results that no other worker can take.
        """
        self._connection.drain(worker, timeout)

    async def adrain(self, worker: str) -> None:
        """`drain` a worker without blocking the event loop."""
        await asyncio.to_thread(self.drain, worker)

    # -- closing

    def close(self, wait: bool = _WAIT_FOR_RESULTS) -> None:
        """Close this lab, and end everything that it started. Unfinished runs can be attached again.

        In a planned stop:

        - An action that waits for an approval inside it is not waited for, and counts as cut off.
        - If the store is down, outcomes are recorded if it comes back within the minute. Otherwise those actions count
          as cut off.
        - If all processes get the signal, the lab's own workers finish their actions too. A program that a tool has
          started does not.

        Args:
            wait: Whether to wait until large results and slow previews are written. If not, or after Ctrl-C, the
                nodes of lost results run again when the run continues. If you pass `wait=True` yourself, it is a
                planned stop: no further action begins, and the running ones get up to a minute.
        """
        say = partial(print, "hexdag-lab:", file=sys.stderr)
        try:
            for run_id in list(self._connection.rule_writers):
                with suppress(HexdagError):  # the line stays due
                    rules_file.write_lines(self._connection, run_id)
            if wait and wait is not _WAIT_FOR_RESULTS and self._connection.open:
                self._connection.finish_actions(lambda text: say(f"{text}; Ctrl-C stops at once"))
            if wait and self._connection.open:
                self._connection.keep_results(told_left(say, "Ctrl-C"))
            if self._connection.open and not registry.ENDING.is_set():
                self._connection.unread.load()
        finally:
            self._end()

    def _end(self) -> None:
        stop_following(self._connection)
        for draft in list(self._drafts.values()) if self._connection.open else ():
            draft.leave()
        with registry.LOCK:
            if not self._connection.open:
                return
            self._connection.open = False
            registry.closed(self)
        self._notifiers.end()
        self._connection.close()

    async def aclose(self, wait: bool = _WAIT_FOR_RESULTS) -> None:
        """`close` the lab without blocking the event loop."""
        await asyncio.to_thread(self.close, wait)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def __dir__(self) -> list[str]:
        return public_names(self)

    def __repr__(self) -> str:
        role = "closed" if not self._connection.open else "leads" if self.leads else "watches"
        return f"<Lab of {self.owner}, {role} {self._store_key or 'a store in memory'}>"


def open_labs() -> list[Lab]:
    """Return the open labs of this process, the latest last."""
    return [lab for lab in registry.entries() if isinstance(lab, Lab)]


def connection_of(lab: Lab) -> Connection:
    """Return a lab's connection, for the package's own screens and tools."""
    return lab._connection


def lab_for_tools(study: study_api.Study) -> Lab:
    """Return the lab of a study. A service has only a connection; it gets a lab that finds runs and proposals."""
    if (lab := _labs.get(study._connection)) is None:
        lab = object.__new__(Lab)
        lab._connection = study._connection
    return lab


def study_ids(lab: Lab) -> list[str]:
    """Return the ids of the studies that were opened in a lab's store, the latest last."""
    connection = lab._connection
    connection.check_open()
    return [id_ for id_ in connection.run(run_ids(connection.store, studies=True)) if is_study(id_)]


def lab_of(run: Run | study_api.Study) -> Lab:
    """Return the lab of a run or a study. Raises `HexdagError` if it was closed and nobody holds it.

    :meta private:"""
    if (lab := _labs.get(run._connection)) is None:
        raise HexdagError(f"the lab of run {run.id} is closed; hx.Lab(…).attach({parent_of(run.id)!r}) opens it again")
    return lab


StudyLinks.find_lab = lab_of
Run._queue_type = lambda: queue_api.Queue
