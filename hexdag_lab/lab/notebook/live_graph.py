"""`LiveGraph`: a run whose graph follows the cells of a notebook.

When no cell has run for a moment, or when a cell asks the run for something, the difference between the notebook and
the run becomes one proposal. It also refreshes what is outdated around the nodes whose cells have run.
"""

from __future__ import annotations

import threading
import time
import warnings
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import FrameType, FunctionType
from typing import TYPE_CHECKING, Any, NamedTuple

from hexdag_lab.core.base import screens
from hexdag_lab.core.base.errors import HexdagError, Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag import asked as asked_tasks
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display import text_diff
from hexdag_lab.core.dag.code.identity.function_code import Code
from hexdag_lab.core.dag.code.source.pieces import dead_defaults
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code_change import changed_names, removal, same_node
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.followers import FollowingRun, followers
from hexdag_lab.core.dag.node import Node, NodeSpec, part_of
from hexdag_lab.core.machine import history
from hexdag_lab.core.machine.proposals.other_results import rerun_stale
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import AS_IN, Proposal, ProposalState
from hexdag_lab.core.runs.inputs import readers
from hexdag_lab.core.votes.ballot import OBJECTIONS
from hexdag_lab.lab import corrected_keys, file_check, reloading, source_change
from hexdag_lab.lab import proposal as proposal_api
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.kernel import current_shell, deleted_cells
from hexdag_lab.lab.results import STORED_WITHIN, awaited_result, warn_of_outdated, warn_user
from hexdag_lab.lab.runs import hide_results
from hexdag_lab.lab.spending import SpendingAnswers
from hexdag_lab.lab.waiting import needed, people_only, wait
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.publish.run_view import Read, RunView

from . import approved as approved_cells
from . import definitions, earlier_prices, follower, live_inputs, loaded_modules, taken_cells
from . import graph_update as graph_updates
from . import questions as asked_questions
from . import refresh as refreshes
from . import settled as settled_questions

if TYPE_CHECKING:
    from IPython.core.interactiveshell import ExecutionInfo, ExecutionResult, InteractiveShell

IDLE = 1.0  #: seconds without a cell until the graph is updated
LOOK_AGAIN = 1.0  #: seconds between two looks at a question that still works on earlier data
REPEAT_AT_ONCE = 30.0  #: seconds of work that a cell may repeat without asking
TAKEN_BACK = (
    "run {run} had taken {names} from an earlier cell; as an idea, that is taken back. "
    "To keep an idea out of the run, submit it in the cell that defines it, or give it a new name and no @hx.node"
)
_TURNED_DOWN = frozenset({ProposalState.REJECTED, ProposalState.EXPIRED, ProposalState.WITHDRAWN})
_IN_GRAPH = frozenset({ProposalState.APPLIED, ProposalState.SUPERSEDED})
_NOT_IN_GRAPH = "its cell is not in the graph: "
_OTHER_DATA = "the run has other data for it than its cell took; run that cell to take the data again"
_RACES = frozenset({"running", "not-run", "blocked"})  #: checks that fail if a node has moved on meanwhile


def shell_here() -> InteractiveShell:
    """Return this notebook's shell. Raises `Refused` outside of IPython."""
    shell = current_shell()
    if shell is None or not hasattr(shell, "events"):
        text = "a run can only follow the cells of a notebook"
        raise Refused(text, rule="notebook", fix="in a script, change the run: run.reload(fn), run.propose(…)")
    return shell


def check_other_followers(connection: Connection, run_id: str, *, is_dry_run: bool) -> None:
    """Call this before a run follows the cells. Each run that does so runs every node, with its calls and actions."""
    if live_graph_of(connection, run_id) is not None:
        return
    shell = shell_here()
    for other in followers:
        if not isinstance(other, LiveGraph) or other.shell is not shell or other._connection is not connection:
            continue
        if other.only_questions:  # it stops following
            continue
        if is_dry_run and not other.is_dry_run:
            text = f"the real run {other.run_id} follows these cells, so it would act on each edit of the dry run"
            raise Refused(text, rule="followed", fix=f"call lab.attach({other.run_id!r}).unfollow() first")
        text = f"run {other.run_id} follows these cells already, so each node would run in {run_id} too"
        fix = f"call lab.attach({other.run_id!r}).unfollow() first, and delete the nodes that {run_id} must not run"
        if actors := other.feed.state.steps.actors:
            text = f"{text}, and repeat the actions of {', '.join(actors)}"
            raise Refused(text, rule="followed", fix=f"{fix}, as with `del {next(iter(actors))}`")
        warnings.warn(f"{text}; to avoid that, {fix}", stacklevel=3)


class GraphSync(NamedTuple):
    """What an update of the graph has found.

    Attributes:
        problem: Why the notebook's change is not in the graph, or not yet.
        behind: The nodes whose cells are not in the graph, with the reason for each.
        waiting: Of these, the nodes with a parameter that nothing fills, and its name.
        undefined: The nodes that the notebook has added and no longer defines.
        held: The outdated nodes that were not run again, with the reason for each.
        rewritten: The nodes that an approved change has given other code or removed.
        seconds: The work that was not repeated because it is too much; 0 if there is none.
        dropped: The statements that wire a node and drop the outcome, such as `total.after(a)`.
        proposed: The nodes that were proposed as text, and that the notebook lacks.
        overridden: A sentence for each default that a cell has just edited, and that `params=` overrides.
        asked: The open proposal that `problem` speaks of, if any.
        reloadable: The nodes that others have made of a function that was edited since, with its new code.
    """

    problem: str = ""
    behind: Mapping[str, str] = {}
    waiting: Mapping[str, str] = {}
    undefined: tuple[str, ...] = ()
    held: Mapping[str, str] = {}
    rewritten: tuple[str, ...] = ()
    seconds: float = 0.0
    dropped: tuple[str, ...] = ()
    proposed: tuple[str, ...] = ()
    overridden: tuple[str, ...] = ()
    asked: str = ""
    reloadable: Mapping[str, Code] = {}

    def behind_in(self, state: RunState) -> Mapping[str, str]:
        """Return `behind` for a later state, in which the proposal may be decided."""
        if not self.asked or not (proposal := state.proposals[self.asked]).terminal:
            return self.behind
        if proposal.state in _IN_GRAPH:
            return {name: why for name, why in self.behind.items() if why != _NOT_IN_GRAPH + self.problem}
        outcome = _NOT_IN_GRAPH + edit_status(state, proposal)
        return {name: outcome if why == _NOT_IN_GRAPH + self.problem else why for name, why in self.behind.items()}


def edit_status(state: RunState, proposal: Proposal) -> str:
    """Say what has become of the proposal of a cell's edit."""
    if not proposal.terminal:
        people = needed(state, proposal)
        return f"{proposal.id} waits for a vote" + (f" of {people}" if people else "")
    if proposal.state is ProposalState.APPLIED:
        return f"{proposal.id} is applied"
    if proposal.state is ProposalState.SUPERSEDED:
        return f"{proposal.id} is superseded: {proposal.why}"
    outcome = f"{proposal.state}, so the graph is unchanged" if proposal.changes_graph else proposal.state
    status = f"{proposal.id} is {outcome}: {proposal.why}{_advice(state, proposal)}"
    for ballot in proposal.ballots:
        if ballot.choice in OBJECTIONS and ballot.reason:
            status += safe_line(f"; {ballot.voter} says “{masked_words(ballot.reason)}”")
    return status


class LiveGraph(FollowingRun):
    """Updates one run, which must have been started: see `Run.follow`.

    Attributes:
        sync: What the latest update has found.
        defined: The notebook's nodes when they were last looked for.
        questions: Those of them that `%%ask` has made.
        only_questions: Whether a question has started to follow the cells, and no other node is taken from them.
        modules: The user's modules that the notebook has imported.
        held_code: The new code of failed nodes, which the next retry brings in.
        taken: The approved version that its cells were offered.
        screen: What shows it below the cells. A new screen finds the one before it here, and takes over its outputs.
        on_sync: Called after each update.
        on_stop: Called when the run stops following.
        on_cell: Called after each cell, with the nodes that the cell has made.
    """

    def __init__(
        self,
        connection: Connection,
        run_id: str,
        *,
        repeat: float,
        take_over: bool,
        inputs: live_inputs.LiveInputs | None,
        only_questions: bool = False,
    ) -> None:
        self._connection, self.run_id, self._repeat, self._inputs = connection, run_id, repeat, inputs
        self.only_questions = only_questions
        self.questions: dict[str, asked_questions.AskedQuestion] = {}
        self.is_dry_run = self.feed.state.dry_run is not None
        self.shell = shell_here()
        self.notebook = follower.notebook_name(self.shell)
        self.sync = GraphSync()
        self.spending = SpendingAnswers(connection, run_id)
        self.on_sync: Callable[[], None] = lambda: None
        self.on_stop: Callable[[], None] = lambda: None
        self.on_cell: Callable[[list[str]], None] = lambda names: None
        self._lock, self._updating = threading.RLock(), 0  # the thread that updates the graph, which also asks the run
        self._timer: threading.Timer | None = None
        self._is_idle = False  # whether no cell runs
        self._definitions = definitions.definitions_in(self.shell)
        self.modules = loaded_modules.modules_in(self.shell)
        self.modules.look()
        self._wanted, self._retried, self._made = set[str](), set[str](), list[str]()
        self._asked: tuple[str, frozenset[str]] | None = None  # an open proposal, and the nodes that it refreshes
        self._expired: dict[str, int] = {}  # the results that read the clock, and whose cells have run since
        self.held_code: dict[str, NodeSpec] = {}
        self._agreed: dict[str, NodeSpec] = {}  # the nodes that have been what their cells define, ever since
        self._agreed_until = 0  # this version
        self._settled = settled_questions.SettledQuestions()
        old = live_graph_of(connection, run_id)
        self.defined: dict[str, definitions.DefinedNode] = old.defined if old else {}
        self.taken: taken_cells.TakenCells = old.taken if old else taken_cells.TakenCells()
        self._ever: set[str] = old._ever if old else set()  # all nodes that this kernel has defined
        self._earlier: set[str] = old._earlier if old else set(self.feed.state.dag)  # those from before this kernel
        if old is not None:
            old.stop()
        self._claim = follower.NotebookClaim(connection, run_id, self.notebook, take_over=take_over)
        connection.surroundings.hold(run_id, take_over=True)
        earlier_prices.pass_on_prices(connection, run_id)
        self._leave_questions_behind()
        followers.append(self)
        self._listeners: dict[str, Callable[..., None]] = {
            "pre_run_cell": self._cell_begins,
            "post_run_cell": self._cell_ended,
        }
        for event, function in self._listeners.items():
            self.shell.events.register(event, function)
        self.screen: object = old.screen if old else None
        self.screen = screens.show(self, "cells")

    def _leave_questions_behind(self) -> None:
        """Stop a run that only a question has started, since the notebook now has another one."""
        for other in list(followers):
            if not isinstance(other, LiveGraph) or other.shell is not self.shell or not other.only_questions:
                continue
            other.stop()
            if other._connection is self._connection:  # else the cell that opens the lab has made another one
                text = f"the questions so far stay behind in run {other.run_id}, and are not part of run {self.run_id}"
                fix = "to keep them together, call lab.live above the first question, or without a name"
                warn_user(f"{text}; {fix}", UserWarning)

    @property
    def feed(self) -> Feed:
        """The published states of the run."""
        return self._connection.feed(self.run_id)

    @property
    def view(self) -> RunView:
        """The run as it is now, without an update."""
        state = self.feed.state
        return RunView(state, self.read, behind=self.sync.behind_in(state))

    @property
    def read(self) -> Read:
        """Reads the run's stored values."""
        return self._connection.client.reader(self.run_id)

    @property
    def owner(self) -> str:
        """The person in whose name the cells change the graph."""
        return self._connection.owner.id

    @property
    def executed(self) -> list[str]:
        manager = self.shell.history_manager
        texts = self.without_idea_cells(() if manager is None else manager.input_hist_raw)
        return [self.taken.replaced.get(text, text) for text in texts]

    @property
    def stored_functions(self) -> text_diff.FunctionText:
        """Finds the functions of nodes that earlier releases have stored."""
        return source_change.stored_functions(self._connection.shipping)

    def stop(self) -> None:
        """Stop following the cells. The run stays as it is."""
        if self not in followers:
            return
        followers.remove(self)
        self._claim.release()
        self.on_stop()
        if self._timer is not None:
            self._timer.cancel()
        for event, function in self._listeners.items():
            if function in self.shell.events.callbacks[event]:
                self.shell.events.unregister(event, function)

    # -- cells

    def _cell_begins(self, info: ExecutionInfo) -> None:
        with self._lock:
            self._is_idle = False
            if self._timer is not None:
                self._timer.cancel()
            self.taken.cell_begins(str(info.raw_cell), self.shell.user_ns)
            self.modules.look()
            self._definitions.cell_begins(info, deleted_cells(self.shell))
            if self._inputs is not None:
                self._inputs.cell_begins(str(info.raw_cell))

    def without_idea_cells(self, texts: Iterable[str]) -> list[str]:
        return self._definitions.without_idea_cells(texts)

    def node_made(self, node: object, caller: FrameType) -> None:
        self._definitions.node_made(node, caller)

    def _cell_ended(self, result: ExecutionResult | None) -> None:
        """Look for new or edited nodes after a cell, and update the graph now or once the notebook is idle."""
        with self._lock:
            self._is_idle = True
            self._definitions.cell_ended(ran=result is None or result.error_before_exec is None)
            if self._inputs is not None:
                self._inputs.cell_ended()
            self._scan()
            made, self._made = list(dict.fromkeys(self._made)), []
            specs = [self.defined[name].spec for name in made if name in self.defined]
        hide_results(self._connection, self.run_id, specs)
        self.on_cell(made)
        if not self._wanted:  # no node will run, so there is no reason to wait for further cells
            self.update(is_quick=True)
        else:
            self._update_when_idle(IDLE)

    def _update_when_idle(self, seconds: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = threading.Timer(seconds, self.update)
        self._timer.daemon = True
        self._timer.start()

    def _scan(self) -> None:
        """Look for the notebook's nodes, and note those whose cells have run."""
        self.modules.look()
        nodes = self._definitions.scan(without=asked_questions.AskedQuestion)
        definitions = {name: node for name, node in nodes.items() if not node.by_hand or name in self._given}
        for name in self._left_to_planners():
            definitions.pop(name, None)
        if self.only_questions:
            definitions = {}
        # A question counts only in the variable of its name, and only in the run where it was asked.
        self.questions = asked_questions.questions_in(self.shell).of_run(self._connection, self.run_id)
        definitions |= {name: node._defined for name, node in self.questions.items()}
        before = self.defined
        new_names = [
            name
            for name, node in definitions.items()
            if node is not before.get(name) and not node.is_from(before.get(name))
        ]
        functions = [name for name in new_names if name not in self.questions]  # a question's cell shows it itself
        self._made += [name for name in functions if not definitions[name].has_cell_of(self.defined.get(name))]
        self._wanted.update(new_names)
        self._expired |= refreshes.expired_results(self.feed.state, new_names)
        self._retried.update(self._ever.intersection(new_names))  # after a restart, a failure is not repeated
        self._ever.update(definitions)
        self.defined = definitions

    def _left_to_planners(self) -> set[str]:
        """The catalog's nodes that, with a goal, run only as part of a plan, although cells define them."""
        state = self.feed.state
        if not state.discussion.goal:
            return set()
        names = (one.spec.name for one in self._connection.catalog.operations)
        return {name for name in names if name not in state.dag or history.divergence_of(state, name).given is None}

    @property
    def _given(self) -> set[str]:
        return {name for name in self._ever if name in self.feed.state.dag}

    def set_aside(self, ideas: Collection[Callable[..., Any]], baseline: Dag) -> None:
        """Keep the functions that are submitted to a study out of the run, or take them back if they have joined it."""
        with self._lock:
            before = self.defined
            studied = [node.spec for name, node in before.items() if name in baseline]
            unchanged = [spec.fn for spec in studied if same_node(baseline.nodes[spec.name], spec)]
            ideas = [idea for idea in ideas if idea not in unchanged]
            for idea in ideas:
                self._definitions.set_aside(idea, baseline)
            self._scan()
            former = {name: node for name, node in before.items() if not node.is_from(self.defined.get(name))}
            former = {name: node for name, node in former.items() if any(node.spec.fn is idea for idea in ideas)}
            if not former:
                return
            self._made = [name for name in self._made if name not in former]
            dag = self.feed.state.dag
            joined = [name for name, node in former.items() if name in dag and same_node(dag.nodes[name], node.spec)]
            self._ever -= former.keys() - self.defined.keys()
            self._retried -= former.keys()
            self.update()
            added = [name for name in joined if name not in self.defined and name not in baseline]
            if added:
                change = removal(self.feed.state.dag, added)
                proposal_api.submit(self._connection, self.run_id, change, by=None, reason="it is an idea for a study")
        if joined:
            print(TAKEN_BACK.format(names=listed(joined), run=self.run_id))

    # -- reading

    @property
    def deferred(self) -> bool:
        """Whether the next update may have to run a node again that was running at the last one."""
        return bool(self._wanted) and self._asked is None

    def result(self, name: str, timeout: float | None, *, refresh: bool = True) -> Any:
        """Wait for a node alone, and return its result. `refresh`: first run what is outdated around it."""
        give_up = None if timeout is None else time.monotonic() + timeout

        def left() -> float | None:
            return None if give_up is None else max(0.0, give_up - time.monotonic())

        if self.only_questions and refresh and name not in self._ever:
            raise only_questions_error(name)
        with self._lock:
            self._wanted.update([name] if refresh else [])
        self.update()
        if self._asked is not None:
            wait(self.feed, partial(self._is_decided, self._asked[0], name), left(), self._needed)
            self.update()
        if name not in self.feed.state.nodes and name in self.sync.behind:
            raise self.why_missing(name)
        self._await_answers_above(name, left())  # a failure may be outdated too
        value = awaited_result(self._connection, self.run_id, name, left())
        if self.deferred:
            self._await_answers_above(name, left())
            value = awaited_result(self._connection, self.run_id, name, left())
        warn_of_outdated(self.view, [name])
        return value

    def _await_answers_above(self, name: str, timeout: float | None) -> None:
        if self.deferred:
            wait(self.feed, partial(refreshes.is_decided_above, name), timeout, people_only)
            self.update()

    def why_missing(self, name: str) -> Refused:
        """Return the error for a node whose cell is not in the graph."""
        return _not_in_graph(name, self.sync)

    def _is_decided(self, id_: str, node: str, state: RunState) -> bool:
        """Whether a proposal is decided, or waits for people while a node has an older result to show."""
        proposal = state.proposals[id_]
        return proposal.terminal or (node in state.nodes and bool(needed(state, proposal)))

    def _needed(self, state: RunState) -> str:
        return "" if self._asked is None else needed(state, state.proposals[self._asked[0]])

    def run_stale(self) -> proposal_api.ProposalHandle:
        """Propose to run all stale nodes again."""
        change = rerun_stale(self.feed.state)
        return proposal_api.submit(self._connection, self.run_id, change, by=None, reason="their results are stale")

    def reload(self, function: str) -> proposal_api.ProposalHandle:
        """Propose to run the nodes that were made of one of the notebook's functions again, with its new code."""
        if function not in self.shell.user_ns:
            raise ValueError(f"the notebook no longer defines {function}; run its cell again")
        change = reloading.reload_change(self._connection, self.feed.state, self.shell.user_ns[function], rerun=True)
        shipped = self._connection.shipping.changeset(change)
        proposal = proposal_api.submit(
            self._connection, self.run_id, shipped, by=None, reason=f"new code of {function}"
        )
        self.update()
        return proposal

    # -- updating

    def update(self, *, is_quick: bool = False) -> None:
        """Propose the difference between the notebook and the run. For `is_quick`, see `file_check.check_files`."""
        me = threading.get_ident()
        if self._updating == me:
            return
        with self._lock:
            self._updating = me
            try:
                if self not in followers:
                    return
                if other := self._claim.lost_to():
                    self.stop()
                    self.sync = GraphSync(f"the notebook {other} follows run {self.run_id} now")
                else:
                    self.sync = self._sync_dry_run() if self.is_dry_run else self._synced(is_quick=is_quick)
            except (HexdagError, OSError) as error:
                self.sync = GraphSync(f"the graph is unchanged: {error}", self.sync.behind)
            finally:
                self._updating = 0
            self.on_sync()
            if self.deferred and self.questions and self._is_idle:
                self._update_when_idle(LOOK_AGAIN)  # a question's cell shows its new answer without another cell

    def _sync_dry_run(self) -> GraphSync:
        """Sync a dry run's graph, and again for nodes that have finished stale in the meantime."""
        # A node that finishes while an edit is on its way is only marked as stale. A dry run need not ask about it.
        unfinished = {name for name, rec in self.feed.state.nodes.items() if not rec.passed}
        while True:
            sync = self._synced()
            late = {name for name, rec in self.feed.state.nodes.items() if rec.passed and rec.stale} & unfinished
            if not late or sync.held or sync.problem:
                return sync
            self._wanted |= late
            unfinished -= late

    def _synced(self, *, is_quick: bool = False) -> GraphSync:
        """Propose the change that makes the run's graph match the cells, and report what still differs."""
        self._scan()
        file_check.check_files(self._connection, self.run_id, is_quick=is_quick)
        self._connection.names.share(self.run_id, {"__main__": self.shell.user_ns})
        state = self.feed.state
        if self._asked is not None and state.proposals[self._asked[0]].terminal:
            self._wanted -= self._asked[1]
            self._asked = None
        self._forget_replaced_nodes(state)
        settled = self._settled.names(state, self.questions)
        nodes = {name: state.dag.nodes[name] for name in sorted(dict(state.nodes.items()).keys() - settled)}
        defined = {name: node for name, node in self.defined.items() if name not in settled}
        questions = {name: self.questions[name] for name in defined.keys() & self.questions.keys()}
        others = approved_cells.borrowed(
            state, nodes, defined, self.shell.user_ns, self.owner, self._connection.shipping
        )
        if self._inputs is not None:
            self._inputs.forget_pruned(state.inputs, self._connection.shipping.renew)
        inputs = state.inputs if self._inputs is None else self._inputs.for_run(state, self.shell.user_ns)
        reverted = {name for name, node in questions.items() if asked_questions.has_lost_inputs(state, node)}
        origins = {name: node.origin[0] for name, node in defined.items() if name not in reverted}
        specs = [_as_given(state.dag, self.defined[name]) for name in origins]
        update_to = partial(
            graph_updates.graph_update,
            state,
            inputs=asked_questions.with_own_inputs(state, inputs, origins, settled),
            merged=self._merged,
            renewed=others.renewed,
            agreed=self._agreed,
            unsettled=nodes.keys(),
        )
        found = update_to(specs)
        self.held_code = self._held_for_retry(state, found.change)
        if self.held_code:
            found = update_to([spec for spec in specs if spec.name not in self.held_code])
        self._agreed.update(found.agreed)
        self._settled.add(questions[name] for name in questions.keys() & (found.agreed.keys() - found.differing))
        behind = others.behind | {name: node.problem for name, node in defined.items() if node.problem}
        behind |= {name: f"nothing fills its parameter {param!r}" for name, param in found.waiting.items()}
        behind |= {name: _OTHER_DATA for name in reverted if name in state.dag}
        if self._inputs is not None:
            behind |= self._inputs.readers_of_reverted(state)
        problem = "\n".join(f"{name} stays as it is: {node.problem}" for name, node in defined.items() if node.problem)
        held = dict[str, str]()
        seconds = 0.0
        asked = ""
        if found.problem:
            problem = f"the graph is unchanged: {found.problem}"
            behind |= dict.fromkeys(found.differing, _NOT_IN_GRAPH + found.problem)
        else:
            try:
                planned = self._planned(found)
                why, held, seconds = self._propose(planned), planned.held, planned.seconds
                asked = self._asked[0] if why and self._asked else ""
            except HexdagError as error:
                why = f"the graph is unchanged: {error}"
            if why:
                problem, held = why, {}
                changed = (*found.change.touches, *readers(state.dag, state.inputs, found.change))
                behind |= dict.fromkeys(changed, _NOT_IN_GRAPH + why)
        dropped, (undefined, proposed) = self._definitions.dropped(), self._lacking()
        cells = {
            name: self.defined[name].spec for name in found.differing if name in self.defined and name in state.dag
        }
        overridden = tuple(text for name, cell in cells.items() for text in dead_defaults(state.dag.nodes[name], cell))
        return GraphSync(
            problem,
            behind,
            found.waiting,
            undefined,
            held,
            found.rewritten,
            seconds,
            dropped,
            proposed,
            overridden,
            asked,
            others.reloadable,
        )

    def _forget_replaced_nodes(self, state: RunState) -> None:
        """A revert brings back the very node that a cell once agreed with. That cell's difference is then no edit."""
        for version in state.versions[self._agreed_until :]:
            self._agreed = {name: spec for name, spec in self._agreed.items() if version.dag.nodes.get(name) is spec}
        self._agreed_until = state.version

    def _merged(self, past: history.Divergence, cell: NodeSpec) -> NodeSpec | None:
        """Return the node for a cell that differs from the graph.

        A question whose cell runs comes back if it was removed, and gets the names in its brackets again."""
        if cell.name in self.questions and (past.approved is None or past.approved.inputs != cell.inputs):
            return cell
        return approved_cells.merged(past, cell, self._connection.shipping)

    def _held_for_retry(self, state: RunState, change: Changeset) -> dict[str, NodeSpec]:
        """The changed nodes that await a retry and that no cell has asked for."""
        # New code starts a failed node again, so a corrected key stays out until a retry or a cell asks for it.
        dag = change.target
        if dag is None:
            return {}
        failed = [
            name
            for name in change.changed
            if name in self.defined and corrected_keys.awaits_retry(state, dag.nodes[name])
        ]
        unwanted = (name for name in failed if self._wanted.isdisjoint({name, *dag.above(name), *dag.below(name)}))
        return {name: dag.nodes[name] for name in unwanted}

    def _planned(self, found: graph_updates.GraphUpdate) -> refreshes.Refresh:
        """Add to a change what becomes of the results."""
        if found.change.empty and not self._wanted:
            return refreshes.Refresh(found.change, {})
        if not found.change.empty:
            with suppress(TimeoutError):  # an earlier result only comes back once it is stored
                self.feed.wait(lambda state: not state.unstored, STORED_WITHIN)
        state = self.feed.state
        in_place = self._inputs.changed if self._inputs else ()  # like a changed constant, this only marks results
        inputs = readers(state.dag, state.inputs, found.change)
        answered = (node for node in inputs if state.dag.nodes[node].answer_code)  # these call no model
        runnable = {*self.defined, *answered}
        inputs_changed = {node for node, name in inputs.items() if node in runnable and name not in in_place}
        wanted = self._wanted | inputs_changed
        if state.dry_run:  # an agent's prompt and tools are mostly in other cells than its node
            wanted.update(name for name in found.change.changed if not _may_be_own_doing(state, found.change, name))
        return refreshes.refresh(
            state,
            asked_questions.with_copied_notes(found.change, self.questions),
            wanted=wanted,
            edited=found.edited,
            retried=self._retried,
            undefined=set(self._lacking()[0]),
            questions=self.questions.keys(),
            expired=self._expired,
            most_seconds=self._repeat,
            now=time.time(),
            same_files=lambda rec: not file_check.changed_file(self._connection, rec),
        )

    def _propose(self, planned: refreshes.Refresh) -> str:
        """Propose a change unless that was done before. Returns why it is not applied; "" if it is."""
        change, owner = planned.change, self._connection.owner.id
        notebook = Path(self.notebook).name or self.notebook
        proposals = () if change.empty else self.feed.state.proposals.values()
        mine = [p for p in proposals if p.follows == notebook and p.by == owner]
        alike = (p for p in reversed(mine) if p.changeset.nodes.keys() == change.nodes.keys())
        same = next((p for p in alike if graph_updates.content(p.changeset) == graph_updates.content(change)), None)
        if change.empty:
            proposal = None
            if self._asked is not None:  # the edit was undone
                proposal_api.ProposalHandle(self._connection, self.run_id, self._asked[0]).withdraw()
        elif same is not None and _still_counts(same, change, self._wanted):
            proposal = same
        else:
            reply, shipped = (
                next((p.id for p in mine if not p.terminal), ""),
                self._connection.shipping.changeset(change),
            )
            shipped = corrected_keys.with_corrected_keys(self.feed.state, shipped, self._connection.shipping)
            reason = AS_IN + notebook
            made = proposal_api.submit(
                self._connection, self.run_id, shipped, by=owner, reason=reason, in_reply_to=reply, notebook=notebook
            )
            file_check.check_files(self._connection, self.run_id)  # a result that came back has the marks of its time
            proposal = self.feed.state.proposals[made.id]
        if proposal is not None and not proposal.terminal:
            self._asked = proposal.id, frozenset(self._wanted)
            return edit_status(self.feed.state, proposal)
        self._asked = None
        if not planned.deferred and not (proposal and _lost_race(proposal)):
            self._wanted.clear()
            self._retried.clear()
        if proposal is None or proposal.state in _IN_GRAPH:
            return ""
        return edit_status(self.feed.state, proposal)

    def _lacking(self) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """Return the notebook's former nodes, and the proposed ones that it lacks.

        The cell of a node from before this kernel may be yet to run, so it counts only if the saved file lacks it."""
        state = self.feed.state
        undefined = (state.dag.nodes[name] for name in dict(state.nodes.items()).keys() - self.defined.keys())
        lacking = {spec.name: spec for spec in undefined if not part_of(spec)}
        for name in lacking.keys() & self.shell.user_ns.keys():  # after *Take the code*, its variable has the value
            if asked_tasks.is_question(lacking[name]) and not isinstance(self.shell.user_ns.get(name), Node | NodeSpec):
                del lacking[name]
        saved = _saved_text(self.notebook) if lacking.keys() - self._ever else None
        former = tuple(
            name
            for name, spec in sorted(lacking.items())
            if name in self._ever
            or (
                saved
                and spec.code.module == "__main__"
                and spec.code.name not in saved
                and history.divergence_of(state, name).given
            )
        )
        proposed = tuple(
            name
            for name, spec in sorted(lacking.items())
            if is_text(spec)
            and name not in former
            and (f"def {spec.code.name}(" not in saved if saved else name not in self._earlier)
        )
        return former, proposed


def _may_be_own_doing(state: RunState, change: Changeset, name: str) -> bool:
    """Whether only module state has changed for a node that ran inline, and so may have changed it itself."""
    # A node may fill a list in the notebook's own module. Each rerun would then cause the next.
    if change.target is None or name not in state.nodes or state.nodes[name].worker != "inline":
        return False
    changed = changed_names(state.dag.nodes[name].code, change.target.nodes[name].code)
    return bool(changed) and all(map(loaded_modules.is_module_state, changed))


def _as_given(dag: Dag, cell: definitions.DefinedNode) -> NodeSpec:
    """Return a cell's node as the run gets it. Only a new question brings an answer along."""
    question = cell.origin[0]
    if isinstance(question, asked_questions.AskedQuestion) and question._copy and question.name not in dag:
        return cell.spec.with_answer(question._copy.answer)
    return _wired_as_in(dag, cell)


def _wired_as_in(dag: Dag, cell: definitions.DefinedNode) -> NodeSpec:
    """Return a cell's node with the `inputs` that a proposal has given it, since a decorator cannot state them."""
    is_spec = any(isinstance(part, NodeSpec | asked_questions.AskedQuestion) for part in cell.origin)
    if is_spec or cell.spec.name not in dag or asked_tasks.own_inputs(dag.nodes[cell.spec.name]):
        return cell.spec
    return cell.spec.with_inputs_of(dag.nodes[cell.spec.name])


def only_questions_error(node: str) -> Refused:
    """Return the error for a cell that needs a node before the notebook has called `lab.live`."""
    problem = f"{node} is a node, and the run has only the questions until you call lab.live()"
    return Refused(problem, rule="not-followed", fix="run `run = lab.live()` first, which runs all nodes")


def _not_in_graph(name: str, sync: GraphSync) -> Refused:
    """Return the error for a node that the graph lacks. If it waits for others, the error names what they lack."""
    chain = [name]
    while (lacking := sync.waiting.get(chain[-1], "")) in sync.waiting and lacking not in chain:
        chain.append(lacking)
    cause = chain[-1]
    if cause not in sync.waiting:
        return Refused(f"{name} is not in the graph: {sync.behind[name]}", rule="not-in-graph", fix="fix its cell")
    param = sync.waiting[cause]
    why = sync.behind[name] if cause == name else f"it needs {cause}, and nothing fills that node's parameter {param!r}"
    fix = f"run a cell that defines the node {param}, or give that parameter a value"
    return Refused(f"{name} is not in the graph: {why}", rule="not-in-graph", fix=fix)


def _still_counts(earlier: Proposal, change: Changeset, wanted: set[str]) -> bool:
    """Return whether this change was already proposed, and is still open or was turned down.

    A rejection on which nobody has voted holds only until one of its nodes is `wanted` again."""
    if not earlier.terminal:
        return earlier.changeset.results.keys() == change.results.keys()
    lacked_budget = any(not check.ok and check.rule == "budget" for check in earlier.checks)  # it may be raised by now
    if (lacked_budget or _is_rejected_unseen(earlier)) and not wanted.isdisjoint(change.touches):
        return False
    edits = bool(change.nodes or change.edges or change.inputs)
    return edits and earlier.state in _TURNED_DOWN and earlier.decided_by != earlier.by and not _lost_race(earlier)


def _is_rejected_unseen(proposal: Proposal) -> bool:
    """Return whether the policy has rejected a proposal that passed its checks, without any vote."""
    is_sound = all(check.ok for check in proposal.checks)
    return proposal.state is ProposalState.REJECTED and is_sound and not proposal.ballots


def _advice(state: RunState, proposal: Proposal) -> str:
    """Return the way out for an owner who is alone under a policy that needs a second person."""
    is_alone = sum(seat.human for seat in state.seats.values()) == 1
    if is_alone and _is_rejected_unseen(proposal):
        return "; add a colleague with lab.add_agent(hx.HumanAgent(name)), and run the cell again"
    return ""


def _lost_race(proposal: Proposal) -> bool:
    return any(not check.ok and check.rule in _RACES for check in proposal.checks)


def _saved_text(notebook: str) -> str | None:
    """Return the text of the notebook's file; None if it is not known or cannot be read."""
    for path in (Path(notebook), Path(Path(notebook).name)):
        with suppress(OSError):
            return path.read_text("utf-8", "replace")
    return None


def live_graph_of(connection: Connection, run_id: str) -> LiveGraph | None:
    """Return the graph by which a run follows this notebook, if it does."""
    return next((graph for graph in graphs_of(connection) if graph.run_id == run_id), None)


def keep_out_of_live_runs(ideas: Iterable[object], baseline: Dag) -> None:
    """Let no run that follows this notebook take the functions that are submitted to a study of `baseline`."""
    functions = [idea for idea in ideas if isinstance(idea, FunctionType)]
    for graph in list(followers):
        if functions and isinstance(graph, LiveGraph):
            graph.set_aside(functions, baseline)


def stop_following(connection: Connection) -> None:
    """Let no run of a lab follow this notebook any longer."""
    for graph in graphs_of(connection):
        graph.stop()


def graphs_of(connection: Connection) -> list[LiveGraph]:
    """Return the graphs of a lab's runs that follow a notebook, the latest last."""
    return [graph for graph in followers if isinstance(graph, LiveGraph) and graph._connection is connection]
