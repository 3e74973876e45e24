"""`Run`: a run as people hold it in a notebook."""

from __future__ import annotations

import asyncio
import pdb
import time
import warnings
from collections.abc import Callable, Generator, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from functools import partial
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Literal, Self, Unpack

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base import screens
from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import DagError, Refused, SchemaError, UnknownNode
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag import diff as dag_diff
from hexdag_lab.core.dag.cells import CELLS, has_regions
from hexdag_lab.core.dag.changeset import Changeset, Running
from hexdag_lab.core.dag.code.display import export as code_export
from hexdag_lab.core.dag.code.proposed_text import changes as proposed_changes
from hexdag_lab.core.dag.code.proposed_text import names as proposed_names
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.literals import literal, whole_value
from hexdag_lab.core.dag.code.source.pieces import dead_defaults
from hexdag_lab.core.dag.code.source.text_nodes import own_data, own_params
from hexdag_lab.core.dag.code_change import nodes_of, reloaded, removal
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.kept_code import with_present_globals
from hexdag_lab.core.dag.node import DIGEST, SOURCE, NodeLike, NodeRef, NodeSpec, names_of, spec_of
from hexdag_lab.core.dag.node import name_of as node_name
from hexdag_lab.core.dag.options import Amount, exact
from hexdag_lab.core.dag.structure.entry import existing_nodes
from hexdag_lab.core.dag.tasks import is_task, task_of
from hexdag_lab.core.machine import hiding
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.answers import computes, run_inputs_for, takes_all_inputs
from hexdag_lab.core.machine.discussion import follow_ups
from hexdag_lab.core.machine.events import AnyEvent, ResultsPruned, VersionCommitted
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.execution import pruning
from hexdag_lab.core.machine.execution.lost_results import lost
from hexdag_lab.core.machine.execution.run_control import is_idle_queue
from hexdag_lab.core.machine.explain import diffs, forks, pass_cost, work
from hexdag_lab.core.machine.explain import story as story_text
from hexdag_lab.core.machine.explain.dry_runs import status_text
from hexdag_lab.core.machine.explain.notes import how_to_steer
from hexdag_lab.core.machine.proposals import other_results, tool_voters
from hexdag_lab.core.machine.proposals.new_code import without_later_versions
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.proposals.goal_check import GoalCheck
from hexdag_lab.core.proposals.steer import GRACE, End, Move
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.core.runs.run import NodeState, RunStatus
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.core.runs.worker import Worker
from hexdag_lab.core.studies.terms import DEFAULT_COST
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.pickling.pickler import made_of
from hexdag_lab.runtime.publish import cases as case_views
from hexdag_lab.runtime.publish import item_list, item_values, receipts, results_shown, tracing
from hexdag_lab.runtime.publish import planned_actions as action_plans
from hexdag_lab.runtime.publish import replay_notes as replay_remarks
from hexdag_lab.runtime.publish.call_list import CallList
from hexdag_lab.runtime.publish.conversations import conversation as conversation_view
from hexdag_lab.runtime.publish.conversations import reader as conversation_reader
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.publish.node_output import Line
from hexdag_lab.runtime.publish.run_view import NodeView, RunView, diff_in, has_preview_function, step_reader
from hexdag_lab.runtime.publish.step_list import RecordedStep
from hexdag_lab.serialization import item_source
from hexdag_lab.serialization import preview as previewing
from hexdag_lab.worker.calls import as_model
from hexdag_lab.worker.source import SourceText

from . import answers as answer_api
from . import corrected_keys, file_check, reloading, rules_file, runs, source_change
from . import deciding as deciding_api
from . import file_support as file_hooks
from . import inbox as inbox_api
from . import notes as note_api
from . import proposal as proposal_api
from . import question as question_api
from . import readings as reading_api
from . import report as report_api
from . import rules as rules_api
from . import trial as trial_api
from . import turn as turn_api
from . import unsupported as number_api
from .admin import disk, saved_votes
from .connection.connection import Connection
from .connection.owner_names import namespaces_of
from .inputs import checked_place, inputs_of, path_expressions
from .kernel import in_cell, public_names
from .notebook.live_graph import REPEAT_AT_ONCE, LiveGraph, check_other_followers, live_graph_of
from .queues import refusals as queue_refusals
from .results import (
    STORED_WITHIN,
    has_all_results,
    remake_lost,
    reopen_goal_check,
    results_of,
    results_or_raise,
    warn_of_outdated,
    warn_user,
)
from .runs import hide_results
from .spending import SpendingAnswers
from .study import opening as study_opening
from .study import study as study_api
from .study import terms as study_terms
from .study.links import StudyLinks
from .trial_plans import AS_RECORDED, plan_for_code, rewind_of
from .waiting import await_previews, awaited, is_at_standstill, notice_look, people_only, undecided, wait

if TYPE_CHECKING:
    from opentelemetry.trace import TracerProvider

    from .version_evidence import LoadedScores


class Run:
    """A run of a graph. `Lab.start`, `Lab.live` and `Lab.attach` return one.

    Its attributes show what the controller has published, and never wait for it. Each change is a proposal, which the
    run's policy decides. Under the policy "solo", the owner's own changes are applied immediately. A change wakes a
    resting run.

    Attributes:
        id: The run's name in its lab.

    Example:
        >>> run = lab.start(hx.Dag.of(load, fit))
        >>> run.wait()["fit"]  # or: await run
        >>> run.set_params("fit", {"depth": 6}).wait()
    """

    _queue_type: ClassVar[Callable[[], type[Any]]]  # returns `Queue`, which is built on this class; `lab` sets it

    def __new__(cls, connection: Connection | None = None, id_: str = "") -> Self:
        is_queue = connection is not None and connection.feed(id_).state.queue is not None
        return super().__new__(Run._queue_type() if is_queue else cls)

    def __init__(self, connection: Connection, id_: str) -> None:
        self._connection, self.id = connection, id_
        self._pin = connection.feed(id_).pin()  # keeps the run in memory
        self._scores: LoadedScores = {}

    # -- its state

    @property
    def view(self) -> RunView:
        """A read-only snapshot of the run."""
        feed = self.feed
        live, read = live_graph_of(self._connection, self.id), self._connection.client.reader(self.id)
        behind = None if live is None else live.sync.behind_in(feed.state)
        return RunView(feed.marked_state, read, self._connection.owner.id, feed.measured, behind=behind)

    @property
    def goal(self) -> str:
        """What the run is for; empty if it was started without a goal."""
        return self.state.discussion.goal

    @property
    def goal_check(self) -> GoalCheck | None:
        """The latest answer of `done_when`, with `met`, `reason` and `version`; None before the first."""
        return self.state.discussion.goal_check

    @property
    def status(self) -> RunStatus:
        """The current status: RUNNING, PAUSED, SUCCEEDED, FAILED or CANCELLED."""
        return self.view.status

    @property
    def resting(self) -> bool:
        """Whether all nodes are settled and no proposal is open. The run continues when something changes.

        If it rests while large results are still being saved, this waits for them, so that they outlive this process.
        """
        if self.view.resting:
            self._connection.keep_results_of(self.id)
        return self.view.resting

    @property
    def dag(self) -> Dag:
        """The graph of the latest version."""
        return self.view.dag

    @property
    def nodes(self) -> Mapping[str, NodeView]:
        """The nodes of the latest version by name, sorted."""
        return self.view.nodes

    @property
    def stale(self) -> dict[str, str]:
        """The nodes whose results are older than their code, inputs or files, with the reason for each.

        Reading it compares the files with the disk."""
        return other_results.stale(self._checked())

    @property
    def outdated(self) -> dict[str, str]:
        """The stale nodes and all nodes below them, with the cause for each."""
        return self._checked_view().outdated

    @property
    def versions(self) -> tuple[Version, ...]:
        """The versions of the graph, first to last."""
        # The reason of a note is its text, in which 0.10 has left the values of variables.
        return tuple(version._replace(reason=masked_words(version.reason)) for version in self.view.versions)

    @property
    def proposals(self) -> dict[str, proposal_api.ProposalHandle]:
        """All proposals by id, in the order they were made."""
        return {id_: proposal_api.ProposalHandle(self._connection, self.id, id_) for id_ in self.view.proposals}

    @property
    def questions(self) -> dict[str, question_api.QuestionHandle]:
        """All questions of its nodes by id, in the order they were asked."""
        found = sorted(self.state.questions.values(), key=lambda question: question.number)
        return {question.id: question_api.QuestionHandle(self._connection, self.id, question.id) for question in found}

    @property
    def agents(self) -> Mapping[str, Seat]:
        """The members of the run by name."""
        return self.view.agents

    @property
    def seq(self) -> int:
        """The number of the latest event."""
        return self.view.seq

    @property
    def limits(self) -> Budget | None:
        """The limits of time, money and nodes; None if there are none."""
        return self.view.limits

    @property
    def used(self) -> Budget:
        """The time, money and nodes used so far. Under a daily budget, the money is that of the current day."""
        return self.view.used

    @property
    def budget(self) -> Fraction | None:
        """The limit of the cost; None if there is none."""
        return self.view.budget

    @property
    def spent(self) -> Fraction:
        """The cost of all attempts so far, by the nodes' own estimates."""
        return self.view.spent

    @property
    def calls(self) -> CallList:
        """The calls of language models by its nodes and its `LLMAgent`s, with prompts, answers and prices.

        Example:
            >>> run.calls.table()
        """
        return self.view.calls

    def steps(self, node: NodeRef, item: Any = None) -> list[RecordedStep]:
        """Return the model calls, tool calls and questions of the latest pass of a node or an item, in order.

        A tool without `hx.tool` is listed from the model's messages. Text is as private as that of `calls`.

        Args:
            node: The node's name or function.
            item: In a map, the item's position, or its key in a dict. Defaults to all items.

        Raises:
            UnknownNode: If no version has such a node.
            SchemaError: If the node has no such item.

        Example:
            >>> for step in run.steps("solve", item=3):
            ...     print(step.kind, step.name, step.arguments, step.result)
        """
        name = node_name(node)
        return answer_api.view_with_conversation(self._connection, self.view, name).steps(name, item=item)

    def conversation(self, node: NodeRef, item: Any = None) -> conversation_view.RecordedConversation:
        """Return the `steps` of a node or an item as one conversation, in which each message stands once.

        Args:
            node: The node's name or function.
            item: In a map, the item's position, or its key in a dict.

        Raises:
            UnknownNode: If no version has such a node.
            SchemaError: If the node has no such item, or is a map and no item is given.

        Example:
            >>> print(run.conversation("solve", item=3))
        """
        name = node_name(node)
        view = answer_api.view_with_conversation(self._connection, self.view, name)
        return conversation_reader.ConversationReader(name).read(view, item)

    @property
    def actions(self) -> list[RecordedStep]:
        """The actions that have really run, in all passes, with who approved them. A fork also has those it inherits.

        Example:
            >>> sum(action.arguments["amount"] for action in run.actions if action.name == "refund")
        """
        return self.view.actions

    @property
    def cases(self) -> case_views.CaseList:
        """Only a queue has cases. For any other run, the error says what to read instead.

        :meta private:"""
        return self.view.cases

    @property
    def dry_run(self) -> bool:
        """Whether it only lists its actions: see `Lab.start`.

        In a dry run:

        - A thread or a task that the node starts follows the rules of its node for as long as it lives, so do not share
          such a thread between a dry run and a real one.
        - A Python process that the node starts, or a job that it gives to a process pool, runs no action. Its actions
          are listed when the node or item ends. In a separate program, requests are guarded once it has marked a tool.
        - A framework's background export of traces does not fail an item. The traces may be dropped, with a warning,
          unless their host is in `allow=`. To be sure that none is sent, turn tracing off.
        """
        return self.feed.state.dry_run is not None

    @property
    def planned_actions(self) -> list[RecordedStep]:
        """In a dry run, the actions that the latest pass of each node and item would have run. A real run has none.

        Example:
            >>> [action.arguments for action in run.planned_actions if action.needs_vote]
        """
        return action_plans.planned_actions(self.view)

    def node(self, name: NodeRef) -> NodeView:
        """Return the state of one node, even if it was removed.

        Args:
            name: The node's name or function.

        Raises:
            UnknownNode: If no version has such a node.
        """
        return self.view.node(node_name(name))

    def why(self, node: NodeRef) -> str | None:
        """Explain in one sentence why a node is not progressing.

        Args:
            node: The node's name or function.

        Returns:
            The sentence; None while the node runs or is done.
        """
        return self.node(node).why

    def version(self, number: int) -> Version:
        """Return a version of the graph.

        Args:
            number: 1 for the first version.

        Raises:
            UnknownNode: If there is no such version.
        """
        return self.view.version(number)

    def inbox(self) -> list[proposal_api.ProposalHandle | question_api.QuestionHandle]:
        """Return this run's part of `Lab.inbox`: its open proposals and questions, the most urgent first."""
        state = self.state
        now = time.time()
        if any(p.evidence is not None for p in state.open_proposals()):
            file_check.check_files(self._connection, self.id)  # a changed file outdates the evidence
        waiting = [p for p in state.open_proposals() if undecided(state, p, now)]
        proposals = [self.proposal(p.id) for p in waiting if not tool_voters.is_left_to_agents(state, p)]
        questions = [self.question(q.id) for q in state.open_questions() if q.due is None or q.due > now]
        return inbox_api.InboxList.by_urgency([*proposals, *questions])

    def wait_for_inbox(
        self, timeout: float | None = None
    ) -> list[proposal_api.ProposalHandle | question_api.QuestionHandle]:
        """Wait until the run cannot go on without a person, or has ended, and return its `inbox`.

        By then agents have voted or failed, planners have answered, and each item of a map has ended or waits too.
        A long node that needs no decision is waited for as well. To decide while it runs, use `inbox`, which returns
        at once. This method decides nothing, and does not raise if the run has failed.

        Args:
            timeout: The maximum number of seconds to wait.

        Returns:
            The open proposals and questions, including a request for more budget. The list is empty if the run has
            ended, or if it is only paused, or a live cell asks before it spends.

        Raises:
            TimeoutError: After `timeout` seconds.

        Example:
            >>> for proposal in run.wait_for_inbox():
            ...     proposal.vote(lab.owner.id, "approve")
        """
        wait_for_standstill = partial(
            wait, self.feed, is_at_standstill, timeout, awaited_people=lambda _: "", mentions_rejections=False
        )
        wait_for_standstill()
        if self._rerun_deferred():
            wait_for_standstill()
        self._connection.surroundings.warn(self.id)
        return self.inbox()

    def proposal(self, id_: str) -> proposal_api.ProposalHandle:
        """Return a proposal by its id, such as "run-1/p2".

        Raises:
            Refused: If the run has no such proposal.
        """
        return proposal_api.ProposalHandle(self._connection, self.id, id_)

    def question(self, id_: str) -> question_api.QuestionHandle:
        """Return a question by its id, such as "run-1/load.1".

        Raises:
            Refused: If the run has no such question.
        """
        return question_api.QuestionHandle(self._connection, self.id, id_)

    # -- results

    def result(self, name: NodeRef) -> Any:
        """Return a node's result. In a cell of a followed notebook, this waits for the node.

        It runs nothing again. If the result is outdated, a `StaleWarning` says why.

        Args:
            name: The node's name or function.

        Raises:
            NotFinished: If the node has no result.
            UnknownNode: If there is no such node.
        """
        node, live = node_name(name), live_graph_of(self._connection, self.id)
        if live is not None and in_cell():
            return live.result(node, None, refresh=False)
        view = self._checked_view(node)
        value = view.result(node)
        warn_of_outdated(view, [node])
        return value

    def explanation(self, node: NodeRef, *, fresh: bool = False, timeout: float | None = None) -> str:
        """Return the words with which an agent that computes has answered a node.

        New data runs only the answer's code. So if the words were written for other inputs, other code or another
        result, they begin with a sentence that says so. So do words with a number that is not in the result: see
        `unsupported`. In a cell of a followed notebook, this waits for the node.

        Args:
            node: The node's name or function.
            fresh: Wait for the node. If its words are old, or the rules have changed, ask its agent, and wait.
            timeout: With `fresh`, the maximum number of seconds to wait.

        Returns:
            The words. If an agent has answered in words alone, they are also the node's result.

        Raises:
            NotFinished: If the node has no result.
            Refused: If no agent has answered the node in words, or the request for new ones is turned down.
            TimeoutError: After `timeout` seconds.
            UnknownNode: If there is no such node.

        Example:
            >>> print(run.explanation("answer"))
        """
        if fresh:
            note_api.wait_for_plan(self.feed, node_name(node))
            answer_api.renew_words(self._connection, self.id, self._known(node), timeout)
        name = self._known(node)
        result = self.result(name)
        self._connection.keep_results_of(self.id)  # only a stored input has the digest that tells whether it is equal
        return answer_api.explanation_of(self.view, name, result)

    def assumptions(self, node: NodeRef, *, timeout: float | None = None) -> dict[str, reading_api.Assumption]:
        """Return what a node's answer assumes, by name, with the result that each option gives.

        This waits for the node. Then its code runs once with each other option, without a model, and those results are
        kept until its code or data change. The run itself stays as it is.

        Args:
            node: The node's name or function.
            timeout: The maximum number of seconds to wait.

        Raises:
            HexdagError: If the node has failed.
            Refused: If a result is missing, and no process leads the run.
            TimeoutError: After `timeout` seconds.
            UnknownNode: If there is no such node.

        Example:
            >>> run.assumptions("lost")["returned"].results
        """
        note_api.wait_for_plan(self.feed, node_name(node))
        return reading_api.assumptions_of_node(self, self._known(node), timeout)

    def unsupported(self, node: NodeRef) -> list[str]:
        """Return the numbers in an answer's words, or in a memo, that are not in the result.

        Old words are looked up in the present result, and a memo in all results above it. Numbers from the question,
        the notes and the rules count as found. A number that was found may still be used wrongly.

        Args:
            node: The node's name or function.

        Returns:
            The numbers as they are written, such as `["38.4%"]`. Any other node has none.

        Raises:
            NotFinished: If the node has no result.
            UnknownNode: If there is no such node.
        """
        name = self._known(node)
        self.result(name)
        self._connection.keep_results_of(self.id)  # only a stored input has the digest that tells whether it is equal
        return number_api.unsupported_numbers(self.view, name)

    @property
    def rules(self) -> str:
        """The team's rules, as they were read when the run started or a question's cell last ran."""
        return self.feed.state.rulebook.text

    def results(self) -> dict[str, Any]:
        """Return the results so far, by node. If some are outdated, a `StaleWarning` says why."""
        return results_of(self._connection, self._view_for_reading())

    def result_preview(self, name: NodeRef) -> previewing.Preview:
        """Return the preview of a node's result, without loading the result or waiting for the node.

        If the result is ready and its preview is still being made, this waits for the preview.

        Args:
            name: The node's name or function.

        Returns:
            The preview. While the node runs, it has the metrics that were reported so far.
        """
        await_previews(self.feed, [node_name(name)])
        return self._view_for_reading(node_name(name)).result_preview(node_name(name))

    def items(self, node: NodeRef, version: int | None = None) -> item_list.ItemList:
        """Return the items of a map as they are now, with their states, results and errors. Failed ones come first.

        Args:
            node: The map's name or function.
            version: The number of an earlier version, to read the items that it had.

        Raises:
            UnknownNode: If the run has no such node or version.
            SchemaError: If the node has no `each=`.

        Example:
            >>> run.items("read").to_pandas()
        """
        queue_refusals.refuse_in_queue(self.state, "items", node)
        if version is not None:
            name = self._known(node, self.version(self._as_version(version)).dag)
            last = work.version_at_end(self.state, self._as_version(version), name)
            if last < self.state.version:  # only the journal has the steps of earlier passes
                commits = (event for event in self.events() if isinstance(event, VersionCommitted))
                return self.at(next(event.seq for event in commits if event.version > last) - 1).items(name)
        name = self._known(node)
        await_previews(self.feed, list(self.dag.dependencies(name)))  # they tell whether the items may be shown
        return self._view_for_reading(name).items(name)

    @property
    def metrics(self) -> dict[str, dict[str, float]]:
        """The metrics by node: `run.metrics["fit"]["accuracy"]`. A result that is a number is called "value"."""
        return self._view_for_reading().metrics

    def table(self) -> Any:
        """Return a pandas DataFrame with a row for each node: state, seconds, version, params.x and metrics.x."""
        return self._view_for_reading().table()

    def wait(self, timeout: float | None = None) -> dict[str, Any]:
        """Wait until nothing is left to do. `await run` does the same.

        In a notebook, a waiting cell can keep you from voting. So if all nodes have results, and only people's votes
        are missing, it returns without them.

        Args:
            timeout: The maximum number of seconds to wait.

        Returns:
            The results by node; a large one is loaded when it is used. If some are outdated, a `StaleWarning` says why.

        Raises:
            RunFailed: If a node has failed, the run was cancelled, or it has a goal and no plan. If `done_when` has
                failed, it is called once more. Its error is then raised as a `RunFailed` of that error's own class.
            GoalNotMet: If `done_when` has said no to the results, and no repair is open.
            TimeoutError: After `timeout` seconds.
            WouldBlock: In a notebook, if nodes lack results, and the run cannot continue until a person decides.

        Example:
            >>> lab.start(hx.Dag.of(load, fit)).wait(60)["fit"]
        """
        feed = self.feed
        while True:
            state = self._wait_until(feed, _rests, timeout)
            # In a notebook, a node whose cell was edited while it ran has to run again, with the new code.
            if self._rerun_deferred():
                state = self._wait_until(feed, _rests, timeout)
            # Results that were only in the memory of a worker that is gone have to be computed again.
            if remake_lost(self._connection, state):
                state = self._wait_until(feed, _rests_with_nothing_lost, timeout)
            if reopen_goal_check(self._connection, state):
                state = self._wait_until(feed, _rests, timeout)
            self._connection.surroundings.warn(self.id)  # shows the warnings that the workers have sent for this run
            view = self._checked_view()
            if not _has_woken(view.state, since=state):
                return results_or_raise(self._connection, view)

    def _wait_until(self, feed: Feed, condition: Callable[[RunState], bool], timeout: float | None) -> RunState:
        """Return the first state for which `condition` holds. A cell does not wait for votes if it has all results.

        Whoever waits for a run wants its results. So a node that asks meanwhile to spend more money gets a yes.
        """
        wait_on_feed = partial(wait, feed, awaited_people=people_only, is_enough=has_all_results)
        return SpendingAnswers(self._connection, self.id).wait(wait_on_feed, condition, timeout)

    def _rerun_deferred(self) -> bool:
        """Start the nodes again that were running when their cells changed. Returns whether there may be any."""
        live = live_graph_of(self._connection, self.id)
        if live is None or not live.deferred or not in_cell():
            return False
        live.update()
        return True

    def __await__(self) -> Generator[Any, None, dict[str, Any]]:
        return self._awaited().__await__()

    async def _awaited(self) -> dict[str, Any]:
        """The async form of `wait()`: wait for the run to rest, recompute lost results, and return them all."""
        on_feed = partial(awaited, self.feed, awaited_people=people_only, is_enough=has_all_results)
        wait_until = partial(SpendingAnswers(self._connection, self.id).awaited, on_feed)
        while True:
            state = await wait_until(_rests)
            if self._rerun_deferred():
                state = await wait_until(_rests)
            if await asyncio.to_thread(remake_lost, self._connection, state):
                state = await wait_until(_rests_with_nothing_lost)
            if await asyncio.to_thread(reopen_goal_check, self._connection, state):
                state = await wait_until(_rests)
            await asyncio.to_thread(self._connection.surroundings.warn, self.id)
            await asyncio.to_thread(file_comparer(self))
            view = self.view
            if not _has_woken(view.state, since=state):
                return await asyncio.to_thread(results_or_raise, self._connection, view)

    # -- changing the graph

    def follow(self, *, repeat: float = REPEAT_AT_ONCE, take_over: bool = False) -> Self:
        """Make the graph follow this notebook: its `@hx.node` functions are the nodes, in any order of the cells.

        A second after the last cell, or when a cell reads from the run, the difference is proposed as one change.
        Running a node's cell refreshes any outdated results at, above and below that node. A changed helper, constant
        or file only marks results as outdated.

        Args:
            repeat: A cell refreshes nodes automatically if that repeats less than this many seconds of work.
            take_over: Follow this notebook even if the run follows another one.

        Returns:
            This run.

        Raises:
            Refused: Outside of a notebook, or if the run follows another notebook.

        Notes:
            In rarer cases:

            - If you rename a function or delete its cell, the old node stays until `run.remove`. If it calls a model,
              edits above it no longer run it. Its answers are not replayed under the new name.
            - If you call `lab.live()` with another name, this run goes on following the cells until `run.unfollow()`,
              so each node runs twice. The call warns of that, and is refused if a node has called an action.
            - If an agent's tools read a value that no text shows, such as a table or a password, running the cells in
              another order counts as an edit.
            - If a provider has refused a failed node's last call, a changed constant does not restart it. It waits for
              `run.retry()`, so that you can finish correcting the key.
            - If you modify an input of over 1 MB in place, that is noticed only when a cell names it.
        """
        queue_refusals.refuse_in_queue(self.state, "follow")
        check_other_followers(self._connection, self.id, is_dry_run=self.dry_run)
        LiveGraph(self._connection, self.id, repeat=repeat, take_over=take_over, inputs=None).update()
        return self

    def unfollow(self) -> None:
        """Stop following this notebook's cells. The run stays as it is, and another notebook can follow it."""
        if (live := live_graph_of(self._connection, self.id)) is not None:
            live.stop()

    def propose(
        self,
        change: Changeset | Dag,
        by: Agent | str | None = None,
        reason: str = "",
        priority: int = 0,
        apply_from: str = "now",
        *,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Put a change to the vote, and return without waiting for it.

        Args:
            change: A changeset, or a graph that was made from a version of this run.
            by: The proposer. Defaults to the lab's owner.
            reason: Why the change is wanted, for the voters.
            priority: Orders the open proposals, as in the inbox: higher first.
            apply_from: When an approved change is applied: "now"; "after:NODE", when that node is done; or "wave", when
                the current wave is done.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            title: The heading of its card. It becomes one line of at most 120 characters.

        Returns:
            The proposal. If the change fails a check, the proposal is REJECTED, and its `checks` say why.

        Raises:
            StaleBase: If the graph was not made from a version of this run.
            NotAllowed: If `by` may not propose.
            DagError: If the change is empty or invalid.

        Example:
            >>> run.propose(run.dag.add_node(report), reason="for Monday's meeting").wait()
        """
        if apply_from not in ("now", "wave") and not str(apply_from).startswith("after:"):
            raise ValueError(f'apply_from must be "now", "wave" or "after:NODE", not {apply_from!r}')
        if isinstance(priority, bool) or not isinstance(priority, int):
            raise TypeError(f"priority must be a whole number, not {priority!r}")
        # If a function was edited just before `lab.start(dag)`, `dag` is no version of the run. Accept it as a base.
        start_dag = self._connection.given.get(self.id)
        changeset = source_change.changeset_of(self.state, change, start_dag)
        hidden_specs = hiding.specs_hidden_by(self.state, changeset, name_of(by or self._connection.owner))
        hide_results(self._connection, self.id, hidden_specs)
        if changeset.empty and not hidden_specs:
            raise DagError("this change has no effect")
        shipped_change = self._connection.shipping.changeset(changeset)  # stores its code, for the workers
        if name_of(by or self._connection.owner) == self.state.owner:
            # Share the owner's functions, imports and constants, which code that agents later send as text may use.
            new_specs = [node_change.new for node_change in changeset.nodes.values() if node_change.new]
            self._connection.names.share(self.id, namespaces_of(new_specs))
        return self.proposed(
            by,
            shipped_change,
            reason or changeset.reason,
            priority=priority,
            apply_from=apply_from,
            in_reply_to=in_reply_to or changeset.in_reply_to,
            title=title or changeset.title,
        )

    def reload(
        self,
        fn: NodeLike,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        rerun: bool | None = None,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose new code for the node with the function's name, and for nodes made from it with `as_node`.

        Running nodes finish with the old code. Failed ones run again, even if the code is the same. A finished node
        keeps its result, which is then stale. The run's catalog gets the new code too, as do open proposals and nodes
        that are added during the vote.

        In a queue, an agent's reload that changes the catalog needs a person's yes.

        Args:
            fn: The function as it is now.
            by: The proposer. Defaults to the lab's owner.
            reason: Why the change is wanted.
            rerun: Whether a finished node runs again, and the nodes below it, as after `rerun`.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            title: The heading of its card.

        Raises:
            UnknownNode: If neither a node nor the run's catalog has this function.
            UnboundParameter: If the function lacks a parameter that an edge fills.

        Example:
            >>> run.reload(fit, rerun=True).wait()
        """
        hide_results(self._connection, self.id, [spec_of(fn)])
        state = self.state
        change = reloading.reload_change(self._connection, state, fn, rerun=bool(rerun))
        if (spec := spec_of(fn)).name in change.changed:
            for remark in dead_defaults(state.dag.nodes[spec.name], spec):
                warnings.warn(remark, stacklevel=2)
        if change.nodes or change.edges:
            return self.propose(
                change,
                by=by,
                reason=reason or f"new code for {', '.join(change.changed)}",
                in_reply_to=in_reply_to,
                title=title,
            )
        again = other_results.run_again(state, nodes_of(state.dag, fn), bool(rerun))
        return self.proposed(
            by,
            replace(self._connection.shipping.restoring(state.dag, fn, again), reloads=change.reloads),
            reason or (f"new code for {', '.join(change.operations)}" if change.operations else "once more"),
            in_reply_to=in_reply_to,
            title=title,
        )

    def try_out(
        self,
        fn: NodeLike | str,
        *,
        items: int | Iterable[Any] | None = None,
        from_step: int | None = None,
        result: Any = AS_RECORDED,
    ) -> trial_api.TrialHandle:
        """Run new code for a node once, on its real inputs. This makes no version, and changes no result.

        It runs no action of an `hx.tool`. Its cost counts, and the answers of models are replayed if the code is
        applied later.

        Args:
            fn: The function as it is now, or a node's name for the code that the run has.
            items: Of a map, the first so many, or a list of positions or keys. Defaults to all.
            from_step: Rewind one item, or a node without items, to this index in `steps`. The steps before it get
                their recorded results, even under a new prompt, and the others are taken afresh.
            result: Replaces the result of that step, if it is a call of an `hx.tool` or a question.

        Returns:
            The trial, which has only just started.

        Raises:
            UnknownNode: If no node has this function.
            SchemaError: If there is no such item or step.
            Refused: If the node's inputs are not ready, or the lab's owner does not own the run.

        Example:
            >>> run.try_out(solve, items=5).changed_items()
        """
        queue_refusals.refuse_in_queue(self.state, "try_out")
        view, shipping = self.view, self._connection.shipping
        if isinstance(fn, str):
            change, nodes = Changeset.on(view.dag), [self._known(fn)]
        else:
            change, nodes = reloaded(view.dag, fn, rerun=True), nodes_of(view.dag, fn)
        plan = plan_for_code(view, shipping.changeset(change), nodes, items)
        if from_step is not None:
            plan = replace(plan, rewind=rewind_of(view, plan, from_step, result, shipping.keep))
        elif result is not AS_RECORDED:
            raise SchemaError("result= replaces the result of one step; name it with from_step=")
        return trial_api.start_trial(self._connection, self.id, plan)

    def rewrite(
        self,
        node: NodeRef,
        source: str,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        after: Iterable[NodeRef] = (),
        params: Mapping[str, Any] | None = None,
        rerun: bool = True,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        base: int | None = None,
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose code as text, for a node or a new node.

        The card shows the text as a diff. If an agent proposes it, a person has to vote for it under every policy. The
        node keeps its options, parameters and edges. The code of an answer stays in its sandbox, and so has to bring
        its own imports and helpers.

        Args:
            node: The node's name or function.
            source: Python text that defines the node's function, and any helpers of its own. It can use the functions,
                imports and plain constants of the owner's notebook or module, and all that the old function used.
            by: The proposer. Defaults to the lab's owner.
            reason: Why the change is wanted.
            after: For a new node, upstream nodes besides those that its parameters name.
            params: Values for the function's parameters.
            rerun: Whether a finished node runs again, with all nodes that depend on it.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            base: The version that the proposer has read. If a later one has changed the same node, the proposal is
                CONFLICTED. Defaults to the latest version.
            title: The heading of its card.

        Raises:
            SchemaError: If the text cannot be this node's function, uses a name that is not defined, or redefines one
                of the owner's.
            Refused: If it imports a package that no worker has.
        """
        name, ups = composed(node_name(node)), [node_name(up) for up in after]
        change = self._editor(by, base).rewrite(name, source, params=params or {}, after=ups, rerun=rerun)
        self._connection.check_packages(self.id, proposed_names.new_packages(self._dag_of(base), change))
        return self.propose(
            change, by=by, reason=reason or f"new code for {name}", in_reply_to=in_reply_to, title=title
        )

    def edit(
        self,
        *,
        code: Mapping[str, str] | None = None,
        params: Mapping[str, Mapping[str, Any]] | None = None,
        remove: Iterable[NodeRef] = (),
        by: Agent | str | None = None,
        reason: str = "",
        in_reply_to: proposal_api.ProposalHandle | str = "",
        base: int | None = None,
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose to change, add and remove several nodes at once. Finished nodes run again.

        Args:
            code: Python text by node, as for `rewrite`. A parameter that is named like a node gets its result.
            params: New parameter values by node.
            remove: The nodes to remove.
            by: The proposer. Defaults to the lab's owner.
            reason: Why the change is wanted.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            base: The version that the proposer has read. If a later one has changed the same node, the proposal is
                CONFLICTED. Defaults to the latest version.
            title: The heading of its card.

        Raises:
            SchemaError: If a text cannot be its node's function.
            UnknownNode: If a node that is removed or gets parameters does not exist.
            Refused: If a text imports a package that no worker has.

        Example:
            >>> run.edit(code={"scaled": scaling, "fit": fitting}, params={"fit": {"depth": 6}}, remove=["baseline"])
        """
        change = self._editor(by, base).edited(code or {}, params=params or {}, remove=names_of(remove))
        self._connection.check_packages(self.id, proposed_names.new_packages(self._dag_of(base), change))
        return self.propose(change, by=by, reason=reason, in_reply_to=in_reply_to, title=title)

    def _dag_of(self, base: int | None) -> Dag:
        return self.dag if base is None else self.view.version(base).dag

    def _editor(self, by: Agent | str | None, base: int | None = None) -> source_change.TextEditor:
        connection, state = self._connection, self.state
        by_owner = name_of(by or connection.owner) == state.owner
        return source_change.TextEditor(
            state, connection.shipping, connection.names.of(self.id), by_owner=by_owner, dag=self._dag_of(base)
        )

    def set_params(
        self,
        node: NodeRef,
        params: Mapping[str, Any],
        by: Agent | str | None = None,
        reason: str = "",
        *,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        base: int | None = None,
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose new parameter values. A finished node runs again, with all nodes that depend on it.

        The node keeps its stored code and globals. Only a failed node gets the present values of its globals, if the
        owner proposes, and has not edited its function.

        Args:
            node: The node's name or function.
            params: The new values by parameter. Other parameters keep theirs.
            by: The proposer. Defaults to the lab's owner.
            reason: Why the change is wanted.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            base: The version that the proposer has read. If a later one has changed the same node, the proposal is
                CONFLICTED. Defaults to the latest version.
            title: The heading of its card.

        Raises:
            UnboundParameter: If the node's function has no such parameter.

        Example:
            >>> run.set_params("fit", {"depth": 6}).wait()
        """
        dag = self._dag_of(base)
        name = self._known(node, dag)
        spec = dag.nodes[name]
        has_failed = name in self.state.nodes and self.state.nodes[name].state is NodeState.FAILED
        if has_failed and name_of(by or self._connection.owner) == self.state.owner:
            spec = with_present_globals(spec)  # the owner may have mended one, and no result rests on the old values
        spec = proposed_changes.with_params(spec, params)
        running: Running = "refuse" if spec.effects else "restart"  # side effects must not be cut off unasked
        change = Changeset.on(dag).replace_node(name, spec, running=running, finished="rerun")
        return self.propose(
            change, by=by, reason=reason or f"{name} with other parameters", in_reply_to=in_reply_to, title=title
        )

    def remove(
        self,
        node: NodeRef,
        *more: NodeRef,
        by: Agent | str | None = None,
        reason: str = "",
        in_reply_to: proposal_api.ProposalHandle | str = "",
        base: int | None = None,
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose to remove nodes, even running or finished ones. Earlier versions keep them, with their results.

        Args:
            node: The node's name or function.
            *more: Further nodes, in any order.
            by: The proposer. Defaults to the lab's owner.
            reason: Why they should be removed.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            base: The version that the proposer has read. If a later one has changed the same node, the proposal is
                CONFLICTED. Defaults to the latest version.
            title: The heading of its card.

        Raises:
            UnknownNode: If the run has no such node.

        Example:
            >>> run.remove("forest_8").wait()
        """
        dag = self._dag_of(base)
        names = sorted({self._known(given, dag) for given in (node, *more)})
        reason = reason or f"without {first_few(names, 5)}"
        return self.propose(removal(dag, names), by=by, reason=reason, in_reply_to=in_reply_to, title=title)

    # -- studies

    def improve(
        self,
        objective: NodeRef,
        *,
        may_change: Iterable[NodeRef] | str,
        best: Direction | None = None,
        holdout: NodeRef | None = None,
        agents: Iterable[Agent | str] | None = None,
        goal: str = "",
        experiments: int = 100,
        seconds: float = 8 * 3600,
        timeout: float = 600,
        sandbox: Sandbox | bool = True,
        repeats: int | None = None,
        cost: Amount = DEFAULT_COST,
        rows: bool = False,
        by: Agent | str | None = None,
    ) -> study_api.Study:
        """Propose a study: agents try code and parameters beside the run, in a sandbox and without a vote.

        The run's policy decides on the opening, once. At its end the study makes one proposal, with its evidence. This
        prints what weakens the evidence, with the fix, and waits up to ten seconds for the study's `control`.

        Args:
            objective: The node that returns the score, or "node.key": an `hx.score`, a number, or a sequence, which
                is scored by its mean.
            may_change: The nodes that experiments may change. They may also add nodes between them.
            best: Whether "min" or "max" is better. Defaults to the `best=` of the node or of its `hx.score`; else "min"
                for the name of a loss.
            holdout: A node like the objective, on other data, or "node.key" for another key than the objective's. The
                study computes it only when it has ended.
            agents: Who may experiment besides you. Defaults to the agents that have an `experiment` function, and the
                invited assistants.
            goal: What the agents should know and try.
            experiments: The maximum number of experiments.
            seconds: How long the study stays open.
            timeout: The time limit for one experiment, in seconds of work.
            sandbox: What the code may access. With False it runs unconfined, and every card says so. So it
                does where nothing can confine it, unless an agent could send code.
            repeats: How often each side is fitted afresh for the verdict, if the code is random. The default is 5,
                or one pass if only a model's answers to single rows vary.
            cost: The dollars that the experiments' calls of models may cost. They also count in the run's budget.
            rows: Whether all agents may read the objective's wrong rows with their labels. The built-in ones always
                may, and nobody gets those of the holdout.
            by: The person who proposes it. Defaults to the lab's owner.

        Returns:
            The study. While the vote on its opening is pending, `study.open` is False.

        Raises:
            Refused: If the run has no current, successful baseline, the nodes do not fit, the objective gives no
                number, or the workers cannot confine an agent's code.

        Example:
            >>> study = run.improve("evaluate.rmse", may_change=["features", "model"], holdout="final")
        """
        queue_refusals.refuse_in_queue(self.state, "improve")
        if not isinstance(sandbox, Sandbox | bool):
            raise TypeError(f"sandbox must be hx.Sandbox(…), True or False, not {sandbox!r}")
        if live_graph_of(self._connection, self.id) is not None and in_cell():
            on_feed = partial(wait, self.feed, awaited_people=people_only)  # the cells above may still be running
            SpendingAnswers(self._connection, self.id).wait(on_feed, _has_no_work, None)
            study_opening.mention_waiting_reviews(self._connection, self.id)
        asked = study_terms.StudyRequest(
            objective=composed(node_name(objective)),
            may_change=tuple(dict.fromkeys(names_of([may_change] if isinstance(may_change, str) else may_change))),
            best=best,
            holdout="" if holdout is None else composed(node_name(holdout)),
            agents=study_opening.agents_for(self._connection, self.id, agents),
            goal=goal,
            experiments=experiments,
            seconds=seconds,
            timeout=timeout,
            sandbox=Sandbox() if sandbox is True else sandbox or None,
            repeats=repeats,
            cost=exact(cost, "cost"),
            shares_rows=rows,
        )
        answer_api.refuse_in_study(self.state, asked.may_change, [asked.objective, asked.holdout])
        return study_opening.open_study(self._connection, self.id, asked, name_of(by or self._connection.owner))

    @property
    def studies(self) -> list[study_api.Study]:
        """The run's studies, oldest first."""
        return study_api.studies_of(self._connection, self.id)

    # -- changing results

    def retry(
        self,
        node: NodeRef | None = None,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose to run a failed or cancelled node again. A map repeats only the items that have no result.

        Args:
            node: The node's name or function. Defaults to all such nodes.
            by: The proposer. Defaults to the lab's owner.
            reason: Why it should run again.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            title: The heading of its card.

        Raises:
            UnknownNode: If the run has no such node.
        """
        name = None if node is None else self._known(node)
        return self._run_again(by, other_results.retried(self.state, name), reason or "once more", in_reply_to, title)

    def _run_again(
        self,
        by: Agent | str | None,
        change: Changeset,
        reason: str,
        in_reply_to: proposal_api.ProposalHandle | str,
        title: str,
    ) -> proposal_api.ProposalHandle:
        """Propose a retry or a rerun. The owner's also takes API keys and code that were corrected after a failure."""
        connection = self._connection
        if getattr(by, "id", by) in (None, connection.owner.id):  # from anybody else, new code would need a review
            state = self.state
            if (graph := live_graph_of(connection, self.id)) is not None:
                change = corrected_keys.with_held_code(state, change, graph.held_code.values(), connection.shipping)
            change = corrected_keys.with_corrected_keys(state, change, connection.shipping)
        return self.proposed(by, change, reason, in_reply_to=in_reply_to, title=title)

    def rerun(
        self,
        node: NodeRef,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        items: Iterable[Any] | None = None,
        actions: bool = False,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose to run a finished node again, and the nodes below it.

        Values set by hand and nodes with `effects=True` below it keep their results, which become stale. Models and
        people are asked afresh. An action that equals a finished one gets its recorded result.

        Args:
            node: The node's name or function.
            by: The proposer. Defaults to the lab's owner.
            reason: Why it should run again.
            items: In a map, the positions or keys of the items that run again. Defaults to all.
            actions: Whether finished actions run again, with new keys and votes. Under every policy, a person has to
                propose or approve that.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            title: The heading of its card.

        Raises:
            UnknownNode: If the run has no such node.
            SchemaError: If the node has no such items.

        Example:
            >>> run.rerun("solve", items=[3]).wait()
        """
        queue_refusals.refuse_in_queue(self.state, "rerun", node)
        if not isinstance(actions, bool):
            raise TypeError(f"actions must be True or False, not {actions!r}")
        name, view = self._known(node), self.view
        chosen = () if items is None else step_reader(view).passes(name).to_rerun(items)
        change = other_results.rerun_from_scratch(view.state, name, chosen, actions=actions)
        return self._run_again(by, change, reason, in_reply_to, title)

    def run_stale(
        self,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose to run all `stale` nodes again, with the nodes that depend on them.

        If the latest change was a `rerun` or a `set_result` that has left nothing stale, this returns its proposal.

        Args:
            by: The proposer. Defaults to the lab's owner.
            reason: Why they should run again.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            title: The heading of its card.
        """
        state = self._checked()
        latest = state.proposals.get(state.versions[-1].proposal or "")
        if latest is not None and other_results.has_renewed_all(state, latest):
            return self.proposal(latest.id)
        change = other_results.rerun_stale(state)
        return self._run_again(by, change, reason or "their results are stale", in_reply_to, title)

    def set_result(
        self,
        node: NodeRef,
        value: Any,
        reason: str = "",
        by: Agent | str | None = None,
        *,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose a value as a node's result. It is marked as set by hand, and is never reused from the cache.

        The nodes below it run again, as after `rerun`.

        Args:
            node: The node's name or function.
            value: The value that replaces what the function returns.
            reason: Why the value is right.
            by: The proposer. Defaults to the lab's owner.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            title: The heading of its card.

        Raises:
            SchemaError: If the node's `out_model` refuses the value, or if it cannot be stored.
        """
        queue_refusals.refuse_in_queue(self.state, "set_result", node)
        name, who, shipping = self._known(node), name_of(by or self._connection.owner), self._connection.shipping
        spec = self.dag.nodes[name]
        if spec.out_model is not None:
            validate = partial(as_model, shipping.node_code(spec).out_model, what=f"{name}: the value to be set")
            value = (
                validate(value)
                if spec.each is None
                else item_source.each_of(validate, value, f"{name}: the value to be set")
            )
        kept = shipping.keep(value)
        is_hidden = self.state.hides_result(name) or not (shipping.previews or has_preview_function(spec))
        is_plain = kept.codec == "json" and kept.inline is not None
        text = "" if is_hidden or is_plain else whole_value(value)
        return self.proposed(
            by,
            other_results.set_by_hand(self.state, name, kept, who, reason, text, is_hidden=is_hidden),
            reason,
            in_reply_to=in_reply_to,
            title=title,
        )

    def revert(
        self,
        to: int,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        title: str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose to go back to a version: to its graph, and to the results that it had.

        No node runs again, except for results that were pruned, or only in the memory of workers.

        If a node has gained an input while the revert waited for its vote, its restored result is stale.

        Args:
            to: The number of the version.
            by: The proposer. Defaults to the lab's owner.
            reason: Why the run should go back.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            title: Defaults to "Back to v2", with the number of the version.

        Example:
            >>> run.revert(to=2).wait()
        """
        with suppress(TimeoutError):  # for example if the disk is full: nodes whose results cannot be stored run again
            self.feed.wait(lambda state: not other_results.unstored(state, to), STORED_WITHIN)
        change = other_results.reverted(self.state, to)
        reason, title = reason or f"back to v{to}", title or f"Back to v{to}"
        return self.proposed(by, change, reason, in_reply_to=in_reply_to, title=title)

    # -- where and whether it runs

    def raise_budget(
        self,
        *,
        seconds: float | None = None,
        cost: Amount | None = None,
        nodes: int | None = None,
        per: Literal["day"] | None = None,
        item: Amount | None = None,
        by: Agent | str | None = None,
        reason: str = "",
        in_reply_to: proposal_api.ProposalHandle | str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose to raise the budget. If the budget has paused the run, approval lets it continue.

        Args:
            seconds: The time to add.
            cost: The money to add. Under a daily budget, it is for today only.
            nodes: The number of nodes to add.
            per: With "day", `cost` is added to every day of a daily budget, from today on.
            item: What to add to the limit for one item or case.
            by: The proposer. Defaults to the lab's owner.
            reason: Why more is needed.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.

        Raises:
            Refused: For an amount that the run's budget does not limit.
        """
        more = None if cost is None else exact(cost, "cost")
        for_item = None if item is None else exact(item, "item")
        raises = Budget(seconds, more, nodes, per=per, item=for_item)
        return self.proposed(by, Changeset.on(self.dag), reason, raises=raises, in_reply_to=in_reply_to)

    def migrate(
        self,
        node: NodeRef,
        to: Worker | str | None = None,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        grace: float = GRACE,
        restart: bool = False,
        in_reply_to: proposal_api.ProposalHandle | str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose to move a node to another worker.

        A node moves at a safe point: where it yields, or calls `ctx.checkpoint(state)`.

        Args:
            node: The node's name or function.
            to: A worker's id, or its row in `lab.workers()`. Defaults to any other worker.
            by: The proposer. Defaults to the lab's owner.
            reason: Why it should move.
            grace: If the node reaches no safe point within this many seconds, it continues elsewhere from the last one.
            restart: Whether the node may start over. A plain function has no safe points, so it needs this.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.

        Raises:
            Refused: If the worker does not exist, or cannot run the node.
        """
        queue_refusals.refuse_in_queue(self.state, "migrate", node)
        name = node_name(node)
        place = checked_place(self._connection.client.workers(), to, self.dag.nodes.get(name))
        return self.proposed(
            by, Changeset.on(self.dag), reason, steers=Move(name, place, float(grace), restart), in_reply_to=in_reply_to
        )

    def steer(
        self,
        node: NodeRef,
        text: str,
        *,
        by: Agent | str | None = None,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        remember: bool = False,
    ) -> proposal_api.ProposalHandle:
        """Propose a note for a node, which reads it with `ctx.notes()`. An `LLMAgent` does that by itself.

        A running node gets the note at its next look. A node that has ended, ends without the note, or waits for a
        person starts again from its last look: earlier calls replay, and the nodes below follow. A map runs all its
        items again. The node's own agent has no vote on the note.

        If the node is not in the graph yet, this waits for the planners and for the agents' votes on their plan.

        Your own code may take another way when a note starts it again. `wait()` warns if it then ends without an action
        that it had begun. The form for a note names such nodes before you send it. Planners read the notes, and the
        reasons for which people have rejected calls.

        Args:
            node: The node's name or function.
            text: The note.
            by: A person. Defaults to the lab's owner.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
            remember: Once the note is applied, also add it to the team's rules, unless the lab has `rules=None`.

        Raises:
            NotAllowed: If `by` is not a person.
            Refused: If the text is empty or too long, or the run is a queue.
            UnknownNode: If there is no such node, or a person still has to approve the plan that adds it.

        Example:
            >>> run.steer("find_prices", "Give all prices in euros")
        """
        queue_refusals.refuse_in_queue(self.state, "steer")
        note_api.wait_for_plan(self.feed, node_name(node))
        change = note_api.with_note(self.dag, self._known(node), text, remember=remember)
        if remember:
            rules_api.begin_writing(self._connection, self.id)
        return self.proposed(by, change, masked_words(text), in_reply_to=in_reply_to)

    def decide(
        self,
        name: str,
        option: str | None,
        *,
        only: NodeRef | Iterable[NodeRef] | None = None,
        by: Agent | str | None = None,
        reason: str = "",
        in_reply_to: proposal_api.ProposalHandle | str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose an option for an assumption, in all answers that have it. They run again without a model.

        Args:
            name: The assumption.
            option: One of its options. With `only`, None makes those answers follow the run's decision again.
            only: The answers that get this option as their own, which later decisions for all leave alone.
            by: A person. Defaults to the lab's owner.
            reason: What voters read.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.

        Raises:
            NotAllowed: If `by` is not a person.
            Refused: If the name or the option is unknown, or the name stands for two questions and `only` is missing.

        Example:
            >>> run.decide("refunds", "ignored")
        """
        return deciding_api.decide(self._connection, self._checked().run, name, option, only, by, reason, in_reply_to)

    def remove_notes(
        self,
        node: NodeRef,
        *,
        text: str | None = None,
        by: Agent | str | None = None,
        in_reply_to: proposal_api.ProposalHandle | str = "",
    ) -> proposal_api.ProposalHandle:
        """Propose to remove a node's notes. If it has read one, it runs again, and the nodes below follow.

        Its finished actions stand, and an `LLMAgent` is told of them. The node's own agent has no vote.

        Args:
            node: The node's name or function.
            text: Removes only the note with this text.
            by: A person. Defaults to the lab's owner.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.

        Raises:
            NotAllowed: If `by` is not a person.
            Refused: If the node has no such note.
        """
        queue_refusals.refuse_in_queue(self.state, "remove_notes")
        change = note_api.without_notes(self.state, self._known(node), text)
        return self.proposed(by, change, "", in_reply_to=in_reply_to)

    def tell(
        self, agent: Agent | str, text: str, *, by: Agent | str | None = None, via: str = "notebook"
    ) -> turn_api.TurnHandle:
        """Send an agent a signed message, also after the run has ended. It answers with a proposal, or in words.

        If the agent has a proposal open, its new one replaces that. Its nodes do not read the message: see `steer`.

        For an agent that computes and does not plan, the message is a follow-up: you propose a task with these words,
        after its latest answer and with that answer's inputs. If it has no answer yet, the task comes after its first
        unfinished one, or else gets all inputs of the run.

        Args:
            agent: An `LLMAgent`, or an agent with a `reply` function.
            text: The message.
            by: A person. Defaults to the lab's owner.
            via: How that person was identified, for the audit.

        Returns:
            A handle whose `wait` returns the answer.

        Raises:
            Refused: If the agent takes no messages, or `by` is not a person.

        Example:
            >>> run.tell("planner", "Also cover Daikin").wait()
        """
        way = how_to_steer(self.state, name_of(agent))  # a follow-up adds a node that has not finished
        turn = self._tell(agent, text, by, via)
        if way:
            warn_user(f"{name_of(agent)} will answer this message, but its nodes do not read it; {way}", UserWarning)
        return turn

    def _tell(self, agent: Agent | str, text: str, by: Agent | str | None, via: str) -> turn_api.TurnHandle:
        """`tell` without Python's warning, for screens, which offer a note in their own way."""
        state, receiver, sender = self.state, name_of(agent), name_of(by or self._connection.owner)
        if not follow_ups.is_follow_up(state, receiver, text, sender):
            return turn_api.tell(self._connection, self.id, receiver, text, sender, via)
        change = Changeset.on(state.dag).add_node(follow_ups.follow_up_task(state, receiver, text))
        proposal = self.propose(change, by=sender, reason=f"a follow-up for {receiver}")
        return turn_api.FollowUpHandle(self._connection, self.id, proposal.id, receiver, text)

    def pause(self, by: Agent | str | None = None) -> None:
        """Start no more nodes until `resume`. Running nodes finish.

        Args:
            by: Defaults to the lab's owner.
        """
        self._connection.command(self.id, ms.Pause(time.time(), name_of(by or self._connection.owner)))

    def resume(self, by: Agent | str | None = None) -> None:
        """Continue after `pause`, or after *Stop* below a node's cell.

        Args:
            by: Defaults to the lab's owner.
        """
        self._connection.command(self.id, ms.Resume(time.time(), name_of(by or self._connection.owner)))

    def cancel(
        self, by: Agent | str | None = None, reason: str = "", *, in_reply_to: proposal_api.ProposalHandle | str = ""
    ) -> proposal_api.ProposalHandle:
        """Propose to end the run now. Finished results stay.

        While the owner's cancel is open, it comes first in every inbox, and approved calls still run.

        Args:
            by: The proposer. Defaults to the lab's owner.
            reason: Why the run should end.
            in_reply_to: An earlier proposal of the same proposer that this one replaces.
        """
        return self.proposed(by, Changeset.on(self.dag), reason, steers=End(), in_reply_to=in_reply_to)

    def finish(self, by: Agent | str | None = None) -> None:
        """Finish the run permanently, so that it accepts no more changes.

        Args:
            by: Defaults to the lab's owner.

        Raises:
            Refused: While the run is active. The owner can finish a queue that has nothing left to do.
        """
        if not (self.state.resting or is_idle_queue(self.state)):
            queue_refusals.refuse_in_queue(self.state, "finish")
        rules_file.write_lines(self._connection, self.id)  # a finished run writes none
        self._connection.command(self.id, ms.Finish(time.time(), name_of(by or self._connection.owner)))

    def prune(self, keep: int = pruning.KEEP, *, inputs: bool = False, by: Agent | str | None = None) -> int:
        """Drop the large results that only old versions use, and free their disk space.

        The journal, code, metrics and previews stay, and reverting recomputes the results. Values set by hand,
        results of nodes with `effects=True`, and results that other runs use stay too. The ended study of a file
        loses its data, and keeps its evidence.

        Args:
            keep: The number of recent versions whose results are kept.
            inputs: Whether to drop the large inputs that only older versions use, too. They cannot be computed again,
                so a revert to such a version is then refused.
            by: A person who may steer the run. Defaults to the lab's owner.

        Returns:
            The number of bytes freed.

        Raises:
            NotAllowed: If `by` is an agent, or may not steer the run.

        Example:
            >>> run.prune(keep=1)
        """
        return disk.prune(self._connection, self.id, keep, name_of(by or self._connection.owner), inputs=inputs)

    def fork(
        self,
        at: int | Changeset | Dag | NodeLike | None = None,
        run_id: str | None = None,
        *,
        version: int | None = None,
        change: Changeset | Dag | NodeLike | None = None,
        inputs: Mapping[str, Any] | None = None,
    ) -> Run:
        """Start a new run with this run's graph, inputs and finished results.

        It inherits all actions that this run has taken, even after the point of the fork, and no answer or vote.
        A call that a person has rejected here goes to a person there.
        Open proposals and holds stay behind, and a warning names them.

        A fork with `inputs=` asks a planner only after a failure or an unmet check. It inherits the run's actions, so a
        person decides before a node acts again.

        Args:
            at: Start from the state after this event. Any other value is taken as `change`.
            run_id: The new run's name. Defaults to the next free "run-N".
            version: Start from the graph and the results of this version.
            change: A changeset, a graph, or a function with new code. It is applied before any node starts.
            inputs: New values for some of the run's inputs. The nodes below them run again, and an answer's code needs
                no model for that. A warning says if no node runs again.

        Returns:
            The new run.

        Raises:
            SchemaError: If the run has no input of such a name.

        Example:
            >>> run.fork(version=2, change=fit).wait()
            >>> run.fork(inputs={"sales": april}).wait()
        """
        queue_refusals.refuse_in_queue(self.state, "fork")
        if at is not None and not isinstance(at, int):
            at, change = None, at
        state = self.state if at is None else self.at(at).state
        if version is not None:
            state = without_later_versions(self._in_version(state, version), self.version(version).number)
        if change is not None:
            if isinstance(change, Changeset | Dag):
                changeset = source_change.changeset_of(self.state, change, self._connection.given.get(self.id))
            else:
                changeset = reloading.reload_change(self._connection, state, change, rerun=False)
            state = source_change.state_after(state, self._connection.shipping.changeset(changeset))
        warning = ""
        if inputs is not None:
            new_inputs = runs.change_of_inputs(self._connection, state, inputs)
            state = source_change.state_after(state, new_inputs)
            if inputs and not source_change.readers_of(state, new_inputs.inputs):
                warning = forks.inputs_without_effect(state, list(inputs), changed=list(new_inputs.inputs))
        fork = Run(self._connection, runs.fork(self._connection, state, run_id, inputs))
        if warning:
            warn_user(warning, UserWarning)
        if version is None and (text := forks.left_behind(state, fork.id)):
            warn_user(text, UserWarning)
        return fork

    # -- history

    def events(self, after: int = 0) -> tuple[AnyEvent, ...]:
        """Return the run's events in the order of the journal.

        Args:
            after: Leave out the events up to this `seq`.
        """
        return tuple(self.feed.events[max(0, after) :])

    def chronicle(self) -> tuple[story_text.OrderedEvent, ...]:
        """Return the events of all regions in the order in which they happened.

        Returns:
            For each event: `event`, `region`, `at`, and `late`, the seconds by which it was reported late.
        """
        return story_text.chronicle(self.events())

    def story(self, node: NodeRef) -> list[str]:
        """Return the history of a node, one line for each event.

        Args:
            node: The node's name or function.
        """
        name = self.node(node).name
        return story_text.story(self.events(), name, replay_remarks.replay_notes(self.view, name))

    def log(self, node: NodeRef | None = None) -> tuple[Line, ...]:
        """Return the last lines that nodes have printed or reported. They are not in the journal.

        Args:
            node: The node's name or function. Defaults to all nodes.

        Returns:
            Lines with `at`, `node`, `attempt`, `text`, `stream`, and `left_out`, the number of that node's lines that
            were dropped before this one. As text, a line is "fit | epoch 3".
        """
        return self.feed.log.lines(None if node is None else self.node(node).name)

    def observe(self, fn: Callable[[Any], None], *, notes: bool = False) -> Callable[[], None]:
        """Call a function for each event from now on, on another thread. A slow or failing function blocks nothing.

        Args:
            fn: Gets each event, in order.
            notes: Whether it also gets each `Note`: what running nodes report and print. If another process leads,
                notes come twice a second, with only the latest progress.

        Returns:
            A function that stops the calls.

        Example:
            >>> stop = run.observe(print)
        """
        return self.feed.observe(fn, notes)

    def trace(self, provider: TracerProvider | None = None) -> Callable[[], None]:
        """Make OpenTelemetry spans of the run's past and future: attempts, proposals and votes.

        A model call has the `gen_ai.` attributes and `hexdag.cost`, but no prompt or answer. A tool's span is
        `execute_tool NAME`, without arguments or result. Both have the agent's name as `gen_ai.agent.name`.

        Args:
            provider: Defaults to the tracer provider of this process.

        Returns:
            A function that ends the tracing.
        """
        spans = tracing.TracedSpans(self.events, provider, lambda node: hiding.is_private(self.state, node))
        stop = self.observe(spans)
        spans.catch_up()
        return stop

    def at(self, seq: int) -> RunView:
        """Return the run as it was after an event. Nothing is executed again.

        Args:
            seq: The number of the event.

        Raises:
            ValueError: If there is no such event.
        """
        events = self.events()
        if not 1 <= seq <= len(events):
            raise ValueError(f"run {self.id} has events 1 to {len(events)}, but not {seq}")
        state = replayed(events[:seq])
        for later in events[seq:]:
            state = pruning.results_pruned(state, later) if isinstance(later, ResultsPruned) else state
        return self.in_state(hiding.with_later_hidings(state, self.state.hidings))

    def diff(self, old: int, new: int) -> dag_diff.Diff:
        """Return the differences between two versions of the graph.

        Args:
            old: The number of one version.
            new: The number of the other.

        Returns:
            The names of the nodes and edges that differ. Its `text` is the unified diff.

        Example:
            >>> print(run.diff(2, 5).text)
        """
        return diff_in(self.view, old, new, source_change.stored_functions(self._connection.shipping))

    def code(self, version: int | None = None) -> str:
        """Return a version as a Python module that runs without the store.

        The module defines `dag`, with all helpers, classes, constants and imports. Its header lists what it lacks, such
        as secrets, data in constants, and results that were set by hand. The run of a notebook or script gives
        your code instead, down to its score.

        Args:
            version: The number of the version. Defaults to the latest.

        Raises:
            UnknownNode: If there is no such version.

        Example:
            >>> Path("approved.py").write_text(run.code())
        """
        exported = export_code(self, version)
        if exported.warning:
            warnings.warn(exported.warning, stacklevel=2)
        return exported.text

    def compare(self, a: Run | NodeRef | int, b: Run | NodeRef | int | None = None) -> results_shown.Comparison:
        """Compare actions, graph, parameters, metrics and previews of two versions, two nodes or two runs.

        If the objective is an `hx.score`, the comparison of two versions also has `evidence`, with a verdict.

        Args:
            a: A version, as 7 or "v7", a node, or another run.
            b: The second of the same kind. For runs, it defaults to this run.

        Example:
            >>> print(run.compare(1, 7), run.compare("fit_1", "fit_2"), run.compare(other_run))
        """
        a, b = self._as_version(a), self if b is None and isinstance(a, Run) else self._as_version(b)
        for run in (self, a, b):
            if isinstance(run, Run):
                queue_refusals.refuse_in_queue(run.state, "compare")
                await_previews(run.feed)
        if isinstance(a, Run) and isinstance(b, Run):
            old, new = a.view, b.view
            result = results_shown.comparison(old, new, (a.id, b.id)).with_item_changes(
                results_shown.item_changes(old, new)
            )
            return result.with_actions(old, old.state.version, new, new.state.version)
        if type(a) is int and type(b) is int:
            from .version_evidence import version_evidence  # it loads NumPy

            one, two = (self.in_state(self._in_version(self.state, number)) for number in (a, b))
            result = results_shown.comparison(one, two, (f"v{a}", f"v{b}")).with_cost(
                pass_cost.versions_cost(self.state, a, b)
            )
            evidence, is_private = version_evidence(self._connection, self.in_state(self.state), a, b, self._scores)
            result = receipts.with_study_scores(result, one.state, two.state).with_evidence(
                evidence, is_private=is_private
            )
            return result.with_item_changes(results_shown.item_changes_between(self.view, a, b)).with_actions(
                self.view, a, self.view, b
            )
        if isinstance(a, int | Run | None) or isinstance(b, int | Run | None):
            raise results_shown.refused((a, b))
        return results_shown.nodes_compared(self.view, self.node(a).name, self.node(b).name)

    def report(
        self,
        path: str | PathLike[str],
        *,
        title: str | None = None,
        answers: NodeRef | Iterable[NodeRef] | None = None,
        fresh: bool = False,
    ) -> Path:
        """Write the run into one HTML file: its goal, its answer and findings, what people decided, and how it went.

        The file needs no server. The report of a notebook's or script's study has the verdict, the diff, the cells and
        the experiments instead.

        Args:
            path: The file to write.
            title: The heading. Defaults to the goal, or to the only question.
            answers: The nodes to show, in this order, without the run's history. Defaults to all. A table of over 20
                rows that feeds another answer is shown only if it is named here.
            fresh: First ask for new words where they are old, and have answers checked against changed rules.

        Returns:
            Its path.

        Raises:
            OSError: If the file cannot be written.
            Refused: If a request for new words is turned down.
            UnknownNode: If `answers` names no node of this run.
        """
        names = None if answers is None else tuple(dict.fromkeys(map(self._known, report_api.listed_answers(answers))))
        options = report_api.ReportOptions(report_api.checked_title(title), names)
        if fresh:
            report_api.renew_answers(self._connection, self.id, names)
        file_check.check_files(self._connection, self.id)  # the report says whether an answer is on the present data
        file = Path(path)
        file.write_text(screens.show((self, options), "report"), "utf-8")
        return file

    def pull(self, path: str | PathLike[str], *, check: bool = False) -> str:
        """Write the run's changes into the file that defines its nodes. The file is read, and never run.

        Only the functions, helpers, constants, imports and values concerned are changed. Your own edits stay. A
        warning names what cannot be written, such as a value that was set by hand.

        A node with a secret, a closure over data or a computed name is skipped with a warning.

        Args:
            path: A `.py` file, a notebook, or a folder of modules. A file includes the modules that it imports.
            check: Write nothing, and only return the diff.

        Returns:
            The diff of the files; empty if they have all changes.

        Raises:
            Refused: If the file and the run both changed the same thing, if a file cannot be read or written, or if
                a running kernel follows the run from that notebook. Nothing is written then.

        Example:
            >>> print(run.pull("pipeline.py"))
        """
        from .pull.pull import pull  # libcst is slow to load

        state = self.state
        if has_regions(state.dag.nodes.get(CELLS)):
            pulled = file_hooks.file_support().pull_file(self._connection, state, Path(path), check)
        else:
            pulled = pull(self._connection, state, Path(path), check=check)
        for remark in (*pulled.left_out, *pulled.notes, *saved_votes.pending_approvals(self._connection, self.state)):
            warnings.warn(safe(remark), stacklevel=2)
        return pulled.diff

    # -- debugging

    def source(self, node: NodeRef) -> str:
        """Return the text of a node's function, as it was when the node was added or changed.

        Args:
            node: The node's name or function.

        Returns:
            The text; empty if it is not known. If the node overrides defaults, a comment at the end has its values.
            `code` also has the helpers and constants. For a task, it is the call of `hx.task`. If an agent has answered
            the node with a function, it is that function, with its imports and helpers.
        """
        spec = self.dag.nodes.get(node_name(node))
        if spec is not None and spec.answer_code:
            return spec.answer_code
        if spec is not None and (task := task_of(spec)):
            return f"hx.task({task.agent!r}, {masked_words(task.text)!r}, title={task.title!r})\n"
        text = source_change.source_of(spec, self._connection.shipping) if spec is not None else ""
        if spec is None or spec.source is None or not text:
            return text
        if not any(param.name in spec.params and not param.required for param in spec.code.params):
            return text
        values = literal(masked("", own_params(spec))).replace("\n", "\n# ")
        return f"{text.rstrip()}\n# The node has params={values}\n"

    def inputs(self, node: NodeRef) -> dict[str, Any]:
        """Return the values that a node gets: its params, the run's inputs, and the results of its upstreams.

        Args:
            node: The node's name or function.

        Raises:
            NotFinished: If an upstream has no result.
        """
        queue_refusals.refuse_in_queue(self.state, "inputs", node)
        shipping = self._connection.shipping
        values = inputs_of(self.view, self.node(node).name, shipping.params, shipping.read)
        state, name = self.state, node_name(node)
        if takes_all_inputs(state, state.dag.entries[name]):
            values |= {key: shipping.read(state.inputs[key]) for key in run_inputs_for(state, name)}
        text = _text_of(self.dag.nodes[name])
        return {name: value for name, value in values.items() if name not in text}

    def debug(self, node: NodeRef, call: Callable[..., Any] = pdb.runcall) -> Any:
        """Run a node in this process, on its real inputs, under pdb. The run does not change.

        Args:
            node: The node's name or function.
            call: Called as `call(fn, *args, **kwargs)` instead of pdb, such as a profiler.

        Returns:
            The result of the call.

        Raises:
            Refused: For a task, and for a node whose agent computes. An agent's code runs only in its sandbox.
        """
        queue_refusals.refuse_in_queue(self.state, "debug", node)
        state = self.state
        if (known := state.dag.nodes.get(node_name(node))) is not None and computes(state, known):
            raise answer_api.refusal_to_debug(known)
        values, spec = self.inputs(node), self.dag.nodes[node_name(node)]
        if is_task(spec):
            fix = "read the task's conversation to see what its agent did"
            raise Refused(f"{spec.name} is a task in words, so it has no function to debug", rule="task", fix=fix)
        fn, text = spec.fn or self._connection.shipping.node_code(spec).fn, _text_of(spec)
        if isinstance(fn, SourceText):  # its inputs need the classes that its text sees
            loaded = self._connection.shipping.node_code(spec)
            (fn, classes), text = fn.defined(text[SOURCE], text[DIGEST], loaded.brought), {}
            with made_of(classes):
                values = self.inputs(node) | loaded.values(own_data(spec), classes)
        positional = [values.pop(p.name) for p in spec.code.params if p.kind == "positional" and p.name in values]
        many = [values.pop(p.name) for p in spec.code.params if p.kind == "many" and p.name in values]
        return call(fn, *positional, **values, **text, **(many[0] if many else {}))

    # -- plumbing, hidden from completion and the manual

    @property
    def feed(self) -> Feed:
        """The `Feed` with the run's latest state and its events. Raises if the run was deleted.

        If the run follows this notebook (see `follow`), reading this in a cell first proposes the pending edits,
        because a cell must see the effect of the cells that ran before it.

        :meta private:"""
        notebook_graph = live_graph_of(self._connection, self.id)
        if notebook_graph is not None and in_cell():
            notebook_graph.update()
            notice_look(self.id)
        feed = self._connection.feed(self.id)
        if feed.deleted and feed.broken is not None:
            # The same error is raised each time, and its traceback would keep growing.
            raise feed.broken.with_traceback(None)
        return feed

    @property
    def state(self) -> RunState:
        """The state of the run's state machine.

        :meta private:"""
        return self.feed.state

    def proposed(
        self,
        by: Agent | str | None,
        changeset: Changeset,
        reason: str,
        *,
        in_reply_to: proposal_api.ProposalHandle | str = "",
        title: str = "",
        **options: Unpack[proposal_api.ProposalOptions],
    ) -> proposal_api.ProposalHandle:
        """Put a changeset to the vote, and return the proposal. Its code must already be stored for the workers.

        :meta private:"""
        return proposal_api.submit(
            self._connection, self.id, changeset, by=by, reason=reason, in_reply_to=in_reply_to, title=title, **options
        )

    @property
    def recent_calls(self) -> CallList:
        """The calls without those of archived cases.

        :meta private:"""
        return self.view.recent_calls

    def in_state(self, state: RunState) -> RunView:
        """Return the run in another state.

        :meta private:"""
        return RunView(state, self._connection.client.reader(self.id), self._connection.owner.id)

    def seen_by(self, viewer: str) -> RunView:
        """Return the run as an agent may see it.

        :meta private:"""
        return self.view.seen_by(viewer)

    def _checked(self) -> RunState:
        """Return the state after the cells above were applied, and the files were compared."""
        return file_check.checked_state(self._connection, self.state.run)

    def _checked_view(self, node: str | None = None) -> RunView:
        """Return the view after the files were compared with the disk: all, or those that one result rests on."""
        file_check.compare_files(self.feed, self._connection.site, node)
        return self.view

    def _view_for_reading(self, node: str | None = None) -> RunView:
        """Return the view, after a warning if the result of a node, or of any, is outdated."""
        view = self._checked_view(node)
        warn_of_outdated(view, [name for name in view.state.nodes if node in (None, name)])
        return view

    def _in_version(self, state: RunState, number: int) -> RunState:
        return item_values.state_in(state, self.version(number).number)

    def _as_version(self, what: Any) -> Any:
        """Return 7 for "v7", unless a node has that name. Other values are returned as they are."""
        named = isinstance(what, str) and what[:1] == "v" and what[1:].isdecimal()
        return int(what[1:]) if named and what not in self.state.nodes else what

    def _known(self, node: NodeRef, dag: Dag | None = None) -> str:
        name, nodes = node_name(node), (self.dag if dag is None else dag).entries
        if name not in nodes:
            raise UnknownNode(f"there is no node {name!r} in run {self.id}; {existing_nodes(nodes)}")
        return name

    def __dir__(self) -> list[str]:
        return public_names(self)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Run) and (self._connection, self.id) == (other._connection, other.id)

    def __hash__(self) -> int:
        return hash(self.id)

    def __repr__(self) -> str:
        if self._connection.feed(self.id).deleted:
            return f"<Run {self.id}: deleted>"
        state = self.state
        done = sum(rec.state == "SUCCEEDED" for rec in state.nodes.values())
        return f"<Run {self.id}: {status_text(state)}, v{state.version}, {done}/{len(state.nodes)} nodes>"

    def __panel__(self) -> Any:
        return screens.show(self, "panel")

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        return screens.bundle(self, repr(self))


def _text_of(spec: NodeSpec) -> dict[str, Any]:
    """Return the parameters that hold a node's proposed text."""
    return {name: spec.params[name] for name in spec.params.keys() - own_params(spec)}


def _rests(state: RunState) -> bool:
    return state.resting


def _has_woken(state: RunState, *, since: RunState) -> bool:
    """Whether a change, as from another thread or an idle notebook, has come after the state that was awaited."""
    return not state.resting and state.seq != since.seq


def _has_no_work(state: RunState) -> bool:
    return not state.left or state.status is not RunStatus.RUNNING


def _rests_with_nothing_lost(state: RunState) -> bool:
    return state.resting and not lost(state)


def run_following(graph: LiveGraph) -> Run:
    """Return the run of a live notebook."""
    return Run(graph._connection, graph.run_id)


def run_holding(proposal: proposal_api.ProposalHandle) -> Run:
    """Return the run that a proposal was made to."""
    return Run(proposal._connection, proposal._run_id)


def run_of_trial(trial: trial_api.TrialHandle) -> Run:
    """Return the run in which a trial was started."""
    return Run(trial._connection, trial._run)


def rewind_as(
    run: Run, node: str, item: str | None, from_step: int, result: Any, *, by: str, via: str
) -> trial_api.TrialHandle:
    """Rewind the run's own code as `Run.try_out` does, in the name of the person at a screen."""
    view = run.view
    plan = plan_for_code(view, Changeset.on(view.dag), [run._known(node)], None if item is None else [item])
    rewind = rewind_of(view, plan, from_step, result, run._connection.shipping.keep)
    return trial_api.start_trial(run._connection, run.id, replace(plan, rewind=rewind), by=by, via=via)


def allow_spending(run: Run, node: str) -> None:
    """Say yes, for the lab's owner, to a node that asks before its calls cost much."""
    SpendingAnswers(run._connection, run.id).allow([node])


def reopener(run: Run) -> Callable[[], Run]:
    """Return a function that makes another handle of a run. Unlike a handle, it does not keep the run in memory."""
    connection, id_ = run._connection, run.id
    return lambda: Run(connection, id_)


def file_comparer(run: Run) -> Callable[[], object]:
    """Return a function that compares a run's files with the disk, so that its views show what has changed."""
    return partial(file_check.compare_files, run.feed, run._connection.site)


def _run_of_study(connection: Connection, run_id: str) -> Run:
    """Return a study's run.

    :meta private:"""
    return Run(connection, run_id)


StudyLinks.run_type = _run_of_study
StudyLinks.seat_newcomer = lambda connection, run_id, agent: study_opening.seat_newcomer(connection, run_id, agent)


def export_code(run: Run, version: int | None = None) -> code_export.ExportedModule:
    """Return the text of `run.code()` with its warning, which is not issued."""
    view = run.view
    number = view.state.version if version is None else view.version(version).number
    if has_regions(view.state.dag.nodes.get(CELLS)):
        return code_export.ExportedModule(file_hooks.file_support().text_of_run(view.state, number))
    shipping = run._connection.shipping
    paths = path_expressions(view.state.versions[number - 1].inputs, shipping.read)
    return diffs.version_code(view.state, number, earlier=source_change.stored_functions(shipping), paths=paths)
