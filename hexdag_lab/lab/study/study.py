"""`Study`: experiments beside a run, within limits that a person has approved once."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Generator, Iterable, Mapping
from contextlib import suppress
from fractions import Fraction
from importlib import import_module
from typing import Any

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base import screens
from hexdag_lab.core.base.errors import AlreadyDecided, DagError, HexdagError, NotAllowed, Refused, RunFailed
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import CELLS, cells_in, files_in
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeRef
from hexdag_lab.core.dag.options import Amount, exact
from hexdag_lab.core.evidence.digits import margin_of, rounded_pair
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.evidence.proposed_parts import ProposedPart, parts_to_leave_out
from hexdag_lab.core.evidence.study_note import StudyNote
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.experiments import CONTROL_FAILED, barred, closed, halted
from hexdag_lab.core.machine.studies.finding import findings_of, noise_of, simplest_of, warnings_of
from hexdag_lab.core.machine.studies.fits import LACKS_MONEY
from hexdag_lab.core.machine.studies.idle import why_idle
from hexdag_lab.core.machine.studies.opening import extended_terms, openings
from hexdag_lab.core.machine.studies.requests import answer_of, proposals_of
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.machine.studies.team import check_invitation
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState, Request
from hexdag_lab.core.runs.change_summary import ChangeSummary, unfit_summary
from hexdag_lab.core.runs.experiment import BASELINE, CONTROL
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.terms import StudyExtension, StudyTerms, describe_count, parent_of
from hexdag_lab.core.votes.agent import Role
from hexdag_lab.lab import runs
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.file_support import file_support
from hexdag_lab.lab.kernel import public_names
from hexdag_lab.lab.proposal import ProposalHandle, submit
from hexdag_lab.lab.tracebacks import short_refusals
from hexdag_lab.lab.waiting import wait
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.publish.call_list import CallList
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.serialization.preview import Preview
from hexdag_lab.support.judge_registry import load_part

from .builders import ChangeBuilder, Submission, builder_for
from .experiment import Experiment, send_to_study, speaker
from .ideas import NodeIdea
from .links import StudyLinks
from .study_calls import calls_in_study
from .wrong_rows import WrongRows, find_wrong_rows, may_read_rows

NOTHING_BETTER = "it has found nothing better since its last proposal"
POLL_INTERVAL = 0.05  #: seconds between two checks whether all agents have run out of ideas
_FIX = "change that, and submit it again"
DEPENDS = "leave out what depends on it too, or keep it"


class Study:
    """Experiments beside a run, within limits that a person has approved once. `Run.improve` opens one.

    Experiments run in a sandbox and without a vote. The run changes only if a person approves the study's proposal.

    Attributes:
        id: Its name, such as "housing~s1".

    Example:
        >>> study = run.improve("evaluate.rmse", may_change=["model"])
        >>> study.submit(params={"model": {"depth": 6}}).wait()
        >>> print(study.propose().evidence)

    Notes:
        When experiments call models:

        - Up to half of the limit is saved for the verdict. If that is too little, call `study.extend(cost=2)`, and then
          `study.propose()` again.
        - If the price is unknown, an experiment may make twice as many calls as the run itself.
        - The verdict usually needs one pass of each prompt. It takes five if the answers vary and one of these holds:
          the calls cannot be matched to rows, the requests vary too, or replay is off.

        If a node proposes changes while it runs:

        - A proposal that equals one from the run counts as applied. Any other proposal fails the experiment, and so
          does `ctx.question`. If the amount of work depends on a result, use one node with `each=`, which needs no
          proposal.
    """

    def __init__(self, connection: Connection, id_: str, by: str = "") -> None:
        self._connection, self.id, self._by = connection, id_, by or connection.owner.id
        self._run = parent_of(id_)
        self._pins = [connection.feed(run).pin() for run in (self._run, id_)]  # keep both in memory
        self._opening_id = ""

    # -- its state

    @property
    def run(self) -> Any:
        """The `Run` that it belongs to."""
        return StudyLinks.run_type(self._connection, self._run)

    @property
    def lab(self) -> Any:
        """The `Lab` that keeps it."""
        return StudyLinks.find_lab(self)

    @property
    def plan(self) -> FilePlan | None:
        """What it measures and may change in a notebook or script; None in the study of a graph."""
        plan = self.terms.plan
        state = self._connection.feed(self.id).state.study
        if plan is None or state is None or not state.denied:
            return plan
        return plan.with_hidden(state.denied)

    @property
    def cells(self) -> dict[int, str]:
        """The owner's text of the cells that may change, by number; empty in the study of a graph.

        Cells count from 1, Markdown too. In a script, the number is that of the first line."""
        return cells_in(self._baseline_dag.nodes.get(CELLS))

    @property
    def files(self) -> dict[str, str]:
        """The owner's text of the modules that may change, by their path from the folder of the studied file."""
        return files_in(self._baseline_dag.nodes.get(CELLS))

    @property
    def _baseline_dag(self) -> Dag:
        return self._connection.feed(self._run).state.versions[self.terms.version - 1].dag

    @property
    def _opening(self) -> Proposal:
        state = self._connection.feed(self._run).state
        found = state.proposals.get(self._opening_id)
        if found is None or found.state is not ProposalState.APPLIED:  # an expired opening can be renewed
            found = openings(state)[self.id]
            self._opening_id = found.id
        return found

    @property
    def feed(self) -> Feed:
        """The published states of its own run. It has none while the opening waits.

        :meta private:"""
        feed = self._connection.feed(self.id)
        if not feed.state.started and self._opening.state is ProposalState.APPLIED:
            self._connection.read(self.id)
        return self._connection.feed(self.id)

    @property
    def state(self) -> StudyState | None:
        """Its state; None until its opening is approved.

        :meta private:"""
        return self.feed.state.study

    @property
    def terms(self) -> StudyTerms:
        """What was asked for: `objective`, `may_change`, `holdout`, `agents`, `goal` and the limits, as extended."""
        state = self._connection.feed(self.id).state.study
        return extended_terms(self._connection.feed(self._run).state, self.id) if state is None else state.terms

    @property
    def opening(self) -> ProposalHandle:
        """The proposal that opens it."""
        return ProposalHandle(self._connection, self._run, self._opening.id)

    @property
    def open(self) -> bool:
        """Whether its opening was approved, and it has not ended."""
        state = self.state
        return state is not None and not state.ended

    @property
    def status(self) -> str:
        """Where it stands, in a few words: "waits for its vote", "open", or why it has ended."""
        state, opening = self.state, self._opening
        if state is None:
            return safe_line(f"not opened: {opening.why}") if opening.terminal else "waits for its vote"
        return safe_line(f"ended: {state.ended}") if state.ended else "open"

    @property
    def isolated(self) -> bool:
        """Whether the objective gets only plain data from changed code. This says nothing about leaks."""
        return self.terms.isolated

    @property
    def baseline(self) -> Experiment:
        """The version on which it was opened, as an experiment that changes nothing."""
        return self.experiment(BASELINE)

    @property
    def control(self) -> Experiment:
        """The unchanged baseline, run afresh in the sandbox. It is not among `experiments`, and is not counted.

        If it gives other results each time, the code is random. If it fails, or gives the same other results, the
        sandbox changes the code, and the verdict is "unchecked". `warnings` then says so."""
        self._started()
        return Experiment(self._connection, self.id, CONTROL)

    @property
    def findings(self) -> tuple[Finding, ...]:
        """What the checks of the study and of its file have found so far, the worst first."""
        state = self.state
        return self.terms.findings if state is None else findings_of(state)

    @property
    def warnings(self) -> list[str]:
        """Everything that weakens its evidence, as far as that is known now, each with the fix."""
        state = self.state
        return list(map(safe_line, self.terms.weaknesses if state is None else warnings_of(state)))

    @property
    def best(self) -> Experiment:
        """The experiment with the best score so far; the baseline until one beats it.

        To replace a file's kind of model, a built-in agent must gain more than its experiment's `noise`."""
        return self.experiment("best")

    @property
    def simplest(self) -> Experiment:
        """The experiment with the fewest changed `lines` within one standard error of the best.

        Without a `noise`, it is among those with the best score. `study.propose(study.simplest)` proposes it."""
        return self.experiment(simplest_of(self._started()).id)

    @property
    def idle(self) -> str:
        """Why its experiments wait, as for a full disk, or why none of its agents can work; else empty."""
        state = self.feed.state
        return "" if state.study is None else safe_line(why_idle(state))

    @property
    def experiments(self) -> list[Experiment]:
        """All experiments in the order of their submission, without the baseline."""
        state = self.state
        count = 0 if state is None else state.tried
        return [Experiment(self._connection, self.id, f"e{number}", self._by) for number in range(1, count + 1)]

    @property
    def proposal(self) -> ProposalHandle | None:
        """Its latest proposal to the run; None if it has made none."""
        state = self.state
        if state is None or not state.proposed:
            return None
        feed = self._connection.feed(self._run)
        count = len(proposals_of(feed.state, self.id))
        id_ = study_of(self.feed.wait(lambda own: len(study_of(own).proposed) >= count, 30)).proposed[-1][1]

        def is_checked(run: RunState) -> bool:
            return run.proposals[id_].state is not ProposalState.CHECKING if id_ in run.proposals else run.finished

        feed.wait(is_checked, 30)  # a follower reads the two journals apart, and event by event
        return ProposalHandle(self._connection, self._run, id_) if id_ in feed.state.proposals else None

    @property
    def requests(self) -> tuple[Request, ...]:
        """The changes that people have asked for in the reviews of its proposals, oldest first: by, text, nodes."""
        state = self.state
        return () if state is None else tuple(Request(r.by, r.text, r.nodes) for r in state.requests)

    @property
    def errors(self) -> dict[str, str]:
        """The last error of each agent whose `experiment` function has failed or reached a limit since its last one."""
        state = self.state
        return {} if state is None else dict(state.errors)

    @property
    def calls(self) -> CallList:
        """The calls of language models by its experiments. An agent gets only those of its own."""
        state, run = self.feed.state, self._connection.feed(self._run).state
        if state.study is None:
            return CallList()
        of_run = RunView(run, self._connection.client.reader(self._run))
        # A colleague who has opened the store has no seat, and is no agent.
        is_visitor = self._by == self._connection.owner.id and self._by not in run.seats
        return calls_in_study(state, of_run, self._connection.shipping.read, "" if is_visitor else self._by)

    def experiment(self, id_: Experiment | str) -> Experiment:
        """Return an experiment.

        Args:
            id_: Its id, such as "e3", or "best", "simplest" or "baseline".

        Raises:
            Refused: If there is no such experiment, or the opening is not approved.
        """
        if id_ == "simplest":
            return self.simplest
        study = study_of(self._started())
        name = study.best if id_ == "best" else id_.id if isinstance(id_, Experiment) else str(id_)
        experiment = Experiment(self._connection, self.id, name, self._by)
        if (
            name not in study.experiments
            or experiment.record.look
            or (isinstance(id_, Experiment) and id_ != experiment)
        ):
            fix = 'use "best", "baseline"' + (f' or an id up to "e{study.tried}"' if study.tried else "")
            raise Refused(f"there is no experiment {id_!r} in study {self.id}", rule="unknown-experiment", fix=fix)
        return experiment

    def wrong_rows(self, experiment: Experiment | str = "best", *, by: Agent | str | None = None) -> WrongRows:
        """Return the rows of the objective that an experiment gets wrong. Those of the holdout are never given out.

        Args:
            experiment: An experiment or its id, "best" or "baseline".
            by: Who reads them. People and the built-in agents may, and others if the study has `rows=True`.

        Returns:
            Its `rows` each have `row` (the input), `label`, `answer` and `mark`. Its `labels` are those of all rows.

        Raises:
            Refused: If they are withheld, the experiment has no score, or the objective has no mark for each row.

        Example:
            >>> for wrong in study.wrong_rows("baseline").rows:
            ...     print(wrong.row, wrong.label, wrong.answer)
        """
        state, who = self._started(), speaker(self._connection, self._by, by)
        if who != self._connection.owner.id and not may_read_rows(state, who):
            fix = f"ask {state.owner} to open the study with rows=True"
            raise NotAllowed(f"this study does not show its wrong rows to {who}", rule="rows", fix=fix)
        record = self.experiment(experiment).record
        return find_wrong_rows(self._connection, self.feed.state, record)

    def table(self) -> Any:
        """Return a pandas DataFrame with a row for each experiment.

        It has the author, parent, score, gain, noise, run time and error, the parameters, and the other metrics.

        Raises:
            HexdagError: If pandas is not installed.
        """
        try:
            pd: Any = import_module("pandas")
        except ImportError as error:
            raise HexdagError("study.table() needs pandas: pip install pandas") from error
        rows = [_table_row(experiment) for experiment in self.experiments]
        figures = ["score", "gain", "noise"]
        columns = ["id", "by", "parent", "state", *figures, "seconds", "changed", "reason", "error"]
        columns += ["same_as", "discarded"]
        columns += sorted({key for row in rows for key in row} - {*columns})
        return pd.DataFrame(rows, columns=columns).astype(dict.fromkeys(figures, float)).set_index("id")

    # -- experiments

    def submit(
        self,
        *,
        code: Mapping[str, NodeIdea] | None = None,
        cells: Mapping[int, str] | None = None,
        files: Mapping[str, str] | None = None,
        params: Mapping[str, Mapping[str, Any]] | None = None,
        remove: Iterable[NodeRef] = (),
        base: Experiment | str = "best",
        reason: str = "",
        summary: ChangeSummary | None = None,
        by: Agent | str | None = None,
    ) -> Experiment:
        """Try a change, and return without waiting for its score.

        Args:
            code: By node, a function or `@hx.node` of any name, or Python text with the node's function. It can use the
                owner's functions, imports and plain constants. A new name adds a node. It does not join a live run.
            cells: In the study of a notebook or script, the whole new text of some of its `cells`, by number.
            files: The same for some of its `files`, by path.
            params: Parameter values by node. Others keep those of `base`, unless `code` gives them a new default.
            remove: The nodes to remove.
            base: What to change: "best", "baseline", or an experiment or its id.
            reason: The idea behind it, for reviewers and other agents.
            summary: What a built-in agent records of its change. Without it, a title is made from `reason`.
            by: Its author. Defaults to the lab's owner.

        Raises:
            Refused: If the study is not open, `by` is not one of its agents, the code cannot be its node's function,
                or the change is outside the study's terms.

        Example:
            >>> study.submit(code={"model": boosted}, params={"model": {"depth": 6}}, reason="boosted trees")
        """
        submission = self.builder.check(Submission(code, cells, files, params, remove))
        return self._submit(submission, base=base, reason=reason, by=by, summary=summary)

    def submit_again(
        self,
        like: Experiment,
        cells: Mapping[int, str],
        files: Mapping[str, str],
        reason: str,
        authors: tuple[str, ...] = (),
    ) -> Experiment:
        """Try the change of another study's experiment on the baseline. It is tidied as it was there.

        :meta private:"""
        submission = Submission(cells=cells, files=files, like=like.dag.nodes[CELLS])
        return self._submit(submission, base="baseline", reason=reason, by=None, authors=authors)

    @property
    def builder(self) -> ChangeBuilder:
        """What turns a submission into a change.

        :meta private:"""
        return builder_for(self._connection, self.terms, self._baseline_dag)

    def inspect(
        self,
        source: str,
        *,
        base: Experiment | str = "best",
        by: Agent | str | None = None,
        timeout: float | None = None,
    ) -> Preview:
        """Look at the data that experiments get. The code runs in the sandbox, and does not count as an experiment.

        Args:
            source: The text of a function `look`. Its parameters name nodes that experiments may take. In the
                study of a notebook or script: a cell, which runs on the first fold of the training rows. If the plan
                has a table, the variable `table` has its training rows. The owner gets the true labels of that fold;
                for an agent they are hidden, and the answer says so.
            base: The experiment whose results it gets.
            by: Who looks. Defaults to the lab's owner.
            timeout: The maximum number of seconds to wait.

        Returns:
            The preview of what it returns, after what it has printed.

        Raises:
            Refused: As for `submit`.
            RunFailed: If the code fails.

        Example:
            >>> study.inspect("def look(clean):\\n    return clean.isna().sum()")
        """
        look = self.look(source, base=base, by=by).wait(timeout)
        if look.error is not None:
            raise RunFailed("\n".join(filter(None, (look.error, look.traceback))), {})
        return self.preview_of(look)

    def look(self, source: str, *, base: Experiment | str = "best", by: Agent | str | None = None) -> Experiment:
        """Start what `inspect` waits for.

        :meta private:"""
        try:
            submission = self.builder.look(source, self.experiment(base).dag)
        except DagError as error:
            raise Refused(str(error), rule="unfit-code", fix=_FIX) from error
        return self._submit(submission, base=base, reason="", by=by)

    def own_looks(self) -> list[Experiment]:
        """Return the looks of this handle's agent, oldest first.

        :meta private:"""
        numbers = range(1, study_of(self._started()).looks + 1)
        looks = (Experiment(self._connection, self.id, f"look{number}") for number in numbers)
        return [look for look in looks if look.by == self._by]

    def preview_of(self, look: Experiment) -> Preview:
        """Return what a finished look has printed and returned.

        :meta private:"""
        shown, printed = look.preview(look.record.look), look.output
        if not printed:
            return shown
        kind = "text" if shown.kind in ("none", "number") else shown.kind
        return shown._replace(kind=kind, text=(printed + ("" if shown.kind == "none" else shown.text)).rstrip())

    def _submit(
        self,
        submission: Submission,
        *,
        base: Experiment | str,
        reason: str,
        by: Agent | str | None,
        summary: ChangeSummary | None = None,
        authors: tuple[str, ...] = (),
    ) -> Experiment:
        self._catch_up()
        self._reopen_short_search(by)
        state, who, parent = self._started(), name_of(by or self._by), self.experiment(base)
        refused = barred(state, who) or closed(state, bool(submission.look)) or unfit_summary(summary)
        if refused is not None:
            raise refused
        try:
            change = self.builder.build(state, parent.id, submission, who)
        except DagError as error:
            raise Refused(str(error), rule="unfit-code", fix=_FIX) from error
        except OSError as error:
            raise Refused(f"its code cannot be stored: {error}", rule="disk", fix="free some space") from error
        if not submission.look:  # the study may reach a limit with it, and then proposes by itself
            self._count_uses()
        message = ms.SubmitExperiment(
            time.time(), who, change, parent.id, reason, submission.look, summary=summary, authors=authors
        )
        id_ = self._command(message)
        return Experiment(self._connection, self.id, id_, self._by)

    # -- the team

    @property
    def notes(self) -> list[StudyNote]:
        """Its notes, oldest first, each with `by` and `text`. The latest of the file's previous study come first."""
        state = self.state
        return list(self.terms.earlier_notes if state is None else state.notes)

    def note(self, text: str, *, by: Agent | str | None = None) -> None:
        """Leave a finding for the other agents, the reviewers, and the next study of the file.

        Args:
            text: Up to 1,000 characters.
            by: Its author. Defaults to the lab's owner. Everybody else has 20 notes in a study.
        """
        self._started()
        self._command(ms.WriteNote(time.time(), speaker(self._connection, self._by, by), text))

    def invite(self, agent: Agent | str, *, by: Agent | str | None = None) -> ProposalHandle:
        """Let another agent work in the open study. The run's policy decides this like the opening.

        Args:
            agent: The name of a member of the lab, or an `Agent`.
            by: The person who proposes it. Defaults to the lab's owner.

        Returns:
            The proposal.

        Raises:
            Refused: If the study is not open, or the lab has no such member.
        """
        who = speaker(self._connection, self._by, by)
        self._reopen_short_search(who)
        check_invitation(self._started(), who)
        StudyLinks.seat_newcomer(self._connection, self._run, agent)
        return self._propose_extension(StudyExtension(self.id, agents=(name_of(agent),)), who)

    def leave(self, *, by: Agent | str | None = None) -> None:
        """End one agent's work. When none is left, the study ends as it does at its limits.

        Args:
            by: The agent that leaves.
        """
        self._started()
        self._command(ms.LeaveStudy(time.time(), speaker(self._connection, self._by, by)))
        self.end_if_done()

    # -- the end

    def wait(self, timeout: float | None = None) -> ProposalHandle | None:
        """Wait until the study has ended. `await study` does the same.

        If all its agents are functions of this process and none has another idea, it ends as it does at its limits.
        So does a study without agents that has had `experiments=` submissions, repeats included, once none runs.

        Args:
            timeout: The maximum number of seconds to wait.

        Returns:
            Its proposal; None if it has made none.

        Raises:
            TimeoutError: After `timeout` seconds.
            Refused: If its opening was not approved.
            WouldBlock: In a cell, if only a click could open it.
        """
        give_up = None if timeout is None else time.monotonic() + timeout
        with short_refusals():
            self.opening.wait(timeout)
            self._catch_up()
            while not self._settled():
                if give_up is not None and time.monotonic() >= give_up:
                    raise TimeoutError(f"still waiting after {timeout:g} s; study {self.id} continues")
                with suppress(TimeoutError):
                    self.feed.wait(lambda state: state.resting, POLL_INTERVAL)
            return self.reviewed_proposal(None if give_up is None else max(0.0, give_up - time.monotonic()))

    def reviewed_proposal(self, timeout: float | None = None) -> ProposalHandle | None:
        """Return its proposal once each reviewer has answered, or has run out of time.

        :meta private:"""
        proposal = self.proposal
        if proposal is not None and self._connection.has_leader(self._run):
            feed, id_ = proposal.followed
            wait(feed, lambda state: not state.proposals[id_].awaited_reviewers, timeout, lambda state: "")
        return proposal

    def __await__(self) -> Generator[Any, None, ProposalHandle | None]:
        return self._awaited().__await__()

    async def _awaited(self) -> ProposalHandle | None:
        await self.opening
        while not await asyncio.to_thread(self._settled):  # noqa: ASYNC110  # it also watches the agents
            await asyncio.sleep(POLL_INTERVAL)
        return await asyncio.to_thread(self.reviewed_proposal)

    def _settled(self) -> bool:
        self.end_if_done()
        return self.feed.state.resting

    def at_work(self) -> list[str]:
        """Return the agents that may make more experiments, as far as this process knows.

        :meta private:"""
        state, idle = self._started(), self._connection.idle_agents
        study = study_of(state)
        unfinished = (name for name in study.terms.agents if name not in study.finished)
        able = (name for name in unfinished if barred(state, name) is None and halted(state, name) is None)
        return [name for name in able if idle.get((self.id, name), -1) < study.news_count]

    def end_if_done(self) -> None:
        """End the study as at its limits, if nothing runs and no more experiments are to be expected.

        :meta private:"""
        state = self._started()
        study = study_of(state)
        if study.ended or study.queue:
            return
        if study.has_all_submissions:
            why = f"it has made its {describe_count(study.terms.experiments)}"
        elif any(barred(state, name) is None for name in study.terms.agents) and not self.at_work():
            why = CONTROL_FAILED if study.control_failed else "its agents have no more ideas"
        else:
            return
        self._count_uses()
        self._command(ms.EndStudy(time.time(), state.owner, propose="best", if_better=True, why=why))

    def stop(self, by: Agent | str | None = None) -> None:
        """End the study without a proposal. Running experiments are stopped. `propose` still works afterwards.

        Args:
            by: Defaults to the lab's owner.
        """
        who = name_of(by or self._by)
        if self.state is None:
            with suppress(AlreadyDecided):
                self.opening.withdraw(who)
        if self.open:
            self._command(ms.EndStudy(time.time(), who))

    def extend(
        self, *, experiments: int = 0, seconds: float = 0, cost: Amount = 0, by: Agent | str | None = None
    ) -> ProposalHandle:
        """Propose to add to its limits. If it has ended, it then opens again, with all its experiments.

        The run's policy decides this like the opening. The study's next proposal replaces one that is still open.

        Args:
            experiments: How many more experiments it may make.
            seconds: How much longer it stays open. The time since its end does not count.
            cost: How many more dollars its calls of models may cost.
            by: The person who proposes it. Defaults to the lab's owner.

        Returns:
            The proposal.

        Raises:
            ValueError: If nothing is added, or the study would still be at one of its limits.
            Refused: If it has not started, or the run no longer has its baseline.

        Example:
            >>> study.extend(experiments=50, seconds=3600)
        """
        return self._propose_extension(_extension(self._started(), experiments, seconds, exact(cost, "cost")), by)

    def _propose_extension(self, extension: StudyExtension, by: Agent | str | None) -> ProposalHandle:
        connection = self._connection
        connection.lead_if_free()
        connection.run(connection.client.adopt(self.id, connection.owner.id), 60)  # the leader may have let it go
        self.adopt_answers()
        unchanged = Changeset.on(connection.feed(self._run).state.dag)
        proposal = submit(connection, self._run, unchanged, by=by or self._by, reason="", steers=extension)
        for check in proposal.checks:
            if not check.ok:
                raise Refused(check.message, rule=check.rule, fix=check.fix)
        connection.held.add(self.id)
        if proposal.state is ProposalState.APPLIED:  # a follower reads the two journals apart
            self.feed.wait(lambda state: proposal.id in study_of(state).extensions, 30)
        return proposal

    def propose(
        self,
        experiment: Experiment | str | None = None,
        *,
        without: Iterable[ProposedPart | str] = (),
        by: Agent | str | None = None,
        timeout: float | None = None,
    ) -> ProposalHandle:
        """End the study, compute the holdout, and put an experiment to the vote with its evidence.

        The experiment runs once more. If the code is random, both sides are fitted `repeats` times afresh. A model's
        answers to single rows need only one pass of each side.

        The study's agents are the proposers. It needs a person's ballot under every policy, and has no deadline.
        After a request for changes, it replaces the earlier proposal. Name the earlier experiment to go back to that.

        Args:
            experiment: An experiment or its id. Defaults to the best.
            without: Some `parts` of its latest proposal, or their titles. The rest is measured afresh, outside the
                study's limits, and replaces that proposal. This is a further use of the test rows.
            by: Who asks for it. Defaults to the lab's owner.
            timeout: The maximum number of seconds to wait for the fits and the holdout.

        Returns:
            The proposal; the same one again if that experiment was already proposed, as when no revision beats it.

        Raises:
            Refused: If no experiment beats the baseline, the one given has no score, or another one is proposed.
                With `without`: if no part is left, or one that stays depends on one that goes.
        """
        self._catch_up()
        if named := [without] if isinstance(without, ProposedPart | str) else list(without):
            if experiment is not None:
                raise ValueError("without= names parts of the latest proposal, so leave out the experiment")
            return self._propose_without(named, name_of(by or self._by), timeout)
        chosen, last = "best" if experiment is None else self.experiment(experiment).id, self.proposal
        study = study_of(self._started())
        offered = study.proposing or (study.proposed[-1][0] if last is not None and not last.terminal else "")
        if experiment is not None and offered not in ("", chosen):
            self._reopen_short_search(by)
            study = study_of(self._started())
        stands = last is not None and _stands(last)
        if last is not None and stands and not study.ended and self.experiment(chosen) == study.proposed[-1][0]:
            self._command(ms.EndStudy(time.time(), name_of(by or self._by), why=NOTHING_BETTER))
            if study.was_asked and (by or self._by) == self._connection.owner.id:
                print(safe_line(answer_of(self._started())))
            return last
        if last is not None and stands and study.ended and not study.proposing:
            if experiment is None or chosen == study.proposed[-1][0]:
                return last
            _check_replaceable(last, study.proposed[-1][0])
        chosen = study.proposing if study.proposing and experiment is None else chosen
        who = name_of(by or self._by)
        is_correction = last is not None and last.state is ProposalState.WITHDRAWN and who in (last.by, study.chooser)
        self._count_uses()
        self._command(ms.EndStudy(time.time(), who, propose=chosen, is_correction=is_correction))
        wait(self.feed, lambda state: state.resting, timeout, lambda state: "")
        if (proposal := self.reviewed_proposal(timeout)) is None:
            raise AlreadyDecided(
                f"run {self._run} is finished", rule="run-over", fix="to continue from it, use run.fork()"
            )
        return proposal

    def _propose_without(self, named: Iterable[ProposedPart | str], by: str, timeout: float | None) -> ProposalHandle:
        """Measure the proposed change again without the `named` parts, and propose what is left."""
        last = self._proposal_with_parts()
        state = self._started()
        gone = parts_to_leave_out(last.parts, named)
        base, steps = load_part("rebuild")(self._connection, state, study_of(state).proposed[-1][0], gone)
        self._count_uses()
        chosen = self._command(ms.EndStudy(time.time(), by, propose=base, rebuilt=steps))
        count = len(study_of(state).proposed)

        def is_measured(now: RunState) -> bool:
            return now.resting and (chosen in study_of(now).experiments or len(study_of(now).proposed) > count)

        wait(self.feed, is_measured, timeout, lambda state: "")
        proposal = self.reviewed_proposal(timeout)
        if proposal is None or proposal.id == last.id:
            error = self.experiment(chosen).on_screen().error if steps else "it was stopped"
            text = f"{last.id} stands, because the rest fails without {listed([part.title for part in gone])}: {error}"
            raise Refused(text, rule="parts", fix=DEPENDS)
        return proposal

    def _proposal_with_parts(self) -> ProposalHandle:
        """The study's latest proposal, if parts can still be left out of it."""
        last = self.proposal
        if self.plan is None:
            fix = 'name an experiment instead: study.propose("e1")'
            raise Refused("only the study of a notebook or script has parts", rule="parts", fix=fix)
        if last is None:
            raise Refused(f"study {self.id} has no proposal yet", rule="parts", fix="call study.propose() first")
        if last.state in (ProposalState.APPROVED, ProposalState.APPLIED):
            fix = "edit your file, or open another study"
            raise AlreadyDecided(f"proposal {last.id} is {last.state} with all its parts", rule="decided", fix=fix)
        return last

    @property
    def answers(self) -> dict[str, bool]:
        """By column, whether you know it when you predict, as remembered for the file."""
        return file_support().answers_for(self._connection, self._connection.feed(self._run).state)

    def answer(self, columns: Mapping[str, bool], *, by: Agent | str | None = None) -> ProposalHandle | None:
        """Say whether you know some columns when you predict. The answers are remembered for the file.

        Args:
            columns: True or False by column. False takes its parts out of an open proposal, sets aside the
                experiments that use it, and hides it from later studies. True allows it in later studies, also if
                it explains much.
            by: A person. Defaults to the lab's owner.

        Returns:
            The study's latest proposal, which may be a smaller one. If no part is left, it is withdrawn.

        Raises:
            Refused: In the study of a graph, or if the table has no such column.

        Example:
            >>> study.answer({"paid": False})
        """
        who = speaker(self._connection, self._by, by)
        run = self._connection.feed(self._run).state
        _check_answers(run, self.plan, columns, who)
        for column, is_known in columns.items():
            file_support().remember(self._connection, run, [column], is_known, who)
            self._decide_column(column, is_known, who)
        last = self.proposal
        if last is None or last.terminal:
            return last
        gone = [part for part in last.parts if any(not columns.get(name, True) for name in part.columns)]
        if gone and len(gone) == len(last.parts):
            denied = listed([name for name, is_known in columns.items() if not is_known], most=5)
            last.withdraw(who, reason=f"no part is left without {denied}, which the next search hides")
            return last
        return self.propose(without=gone, by=who) if gone else last

    def adopt_answers(self) -> None:
        """Learn what the owner has answered for the file outside this study, before it goes on.

        :meta private:"""
        plan, study = self.terms.plan, self.state
        if plan is None or study is None:
            return
        answers = self.answers
        owner = self._connection.feed(self._run).state.owner
        for column in (column.name for column in plan.columns if column.role == "unused"):
            # An `allow_columns` of this study wins over the history.
            if column not in answers or column in plan.known_columns:
                continue
            is_denied = answers[column] is False
            if is_denied != (column in study.denied):
                self._decide_column(column, not is_denied, owner)

    def _decide_column(self, column: str, is_known: bool, by: str) -> None:
        if self.state is None:
            return
        parts = [] if self.proposal is None else self.proposal.parts
        users = tuple(id_ for part in parts if column in part.columns for id_ in part.experiments)
        self._command(ms.DecideColumn(time.time(), by, column, is_known, users))

    # -- plumbing

    def _started(self) -> RunState:
        state = self.feed.state
        if state.study is None:
            opening = self._opening
            text = f"study {self.id} has not started, because its terms are {opening.state}"
            fix = "open it again with run.improve(…)" if opening.terminal else f"wait for the vote on {opening.id}"
            raise Refused(text, rule="study-unopened", fix=fix)
        return state

    def _catch_up(self) -> None:
        """Learn whether a request for changes has reopened the study. It may be saved, or be another process's."""
        if not self.feed.state.resting or (last := self.proposal) is None or last.terminal:
            return
        if not self._connection.has_leader(self.id):
            runs.continue_study(self._connection, self.id)
        self._connection.read(self.id)

    def _reopen_short_search(self, by: Agent | str | None) -> None:
        """Extend a short search for the owner, whose own work must not be blocked by a limit that they did not
        choose."""
        state = self._started()
        if self.plan is None:
            return
        seconds = file_support().seconds_to_add(study_of(state), time.time())
        is_applied = self._connection.feed(self._run).state.version > self.terms.version
        if seconds and name_of(by or self._by) == state.owner and not is_applied:
            self.extend(seconds=seconds, by=by)

    def _count_uses(self) -> None:
        """Tell the study of the checks that its file has had since, because they have used the same test rows."""
        known = study_of(self._started()).uses
        if known is None:
            return
        with suppress(HexdagError, OSError):  # a study goes on without its history, as it opens without one
            uses = file_support().present_uses(self._connection, self._connection.feed(self._run).state, known)
            if uses.count > known.count:
                self._command(ms.CountUses(time.time(), uses))

    def _command(self, message: ms.Message) -> Any:
        return send_to_study(self._connection, self.id, message)

    def report_error(self, why: str) -> None:
        """Record that the `experiment` function of this handle's agent has failed.

        :meta private:"""
        self._command(ms.ExperimenterAbsent(time.time(), self._by, why))

    def report_cost(self, total: float) -> None:
        """Record the most that this handle's agent may have spent in the study.

        :meta private:"""
        self._command(ms.ChargeExperimenter(time.time(), self._by, float(total)))

    def report_idle(self, why: str) -> None:
        """Record that this handle's agent cannot make an experiment for now.

        :meta private:"""
        if study_of(self._started()).paused.get(self._by) != why:
            self._command(ms.ExperimenterIdle(time.time(), self._by, why))

    def report_done(self, why: str = "") -> None:
        """Record that this handle's agent runs no more experiments. `why`: the limit that has stopped it.

        :meta private:"""
        self._command(ms.ExperimenterDone(time.time(), self._by, why))

    @property
    def shipping(self) -> Shipping:
        """What reads the stored code of its nodes.

        :meta private:"""
        return self._connection.shipping

    @property
    def agent(self) -> str:
        """The member in whose name this handle acts.

        :meta private:"""
        return self._by

    def __dir__(self) -> list[str]:
        return public_names(self)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Study) and (self._connection, self.id) == (other._connection, other.id)

    def __hash__(self) -> int:
        return hash(self.id)

    def __repr__(self) -> str:
        state, terms = self.state, self.terms
        if state is None:
            return f"<Study {self.id}: {self.status}>"
        best = state.experiments[state.best]
        before, after = rounded_pair(terms.baseline.mean, best.score or 0.0, margin_of(noise_of(state, best)))
        scores = before if best.id == BASELINE else f"{before} -> {after}"
        count = terms.describe_use(state.used)
        return f"<Study {self.id}: {self.status}, {count}, {terms.label} {scores}>"

    def __panel__(self) -> Any:
        return screens.show(self, "panel")

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        return screens.bundle(self, repr(self))


def _check_answers(run: RunState, plan: FilePlan | None, columns: object, by: str) -> None:
    """Refuse answers about columns unless a person who leads the run gives them, for unused columns."""
    if not isinstance(columns, Mapping) or not all(isinstance(answer, bool) for answer in columns.values()):
        raise TypeError(f'give True or False by column, as in {{"paid": False}}, not {columns!r}')
    seat = run.seats.get(by)
    if seat is None or not seat.human or seat.role is not Role.ORCHESTRATOR:
        raise NotAllowed(f"{by} may not answer for this file", rule="columns", fix=f"ask {run.owner}")
    columns_of_plan = () if plan is None else plan.columns
    unused = [column.name for column in columns_of_plan if column.role in ("unused", "hidden")]
    for name in columns:
        if name not in unused:
            fix = f"choose from {listed(unused, most=30)}" if unused else "leave it out"
            raise Refused(f"this study has no unused column {name!r}", rule="columns", fix=fix)


def _stands(proposal: ProposalHandle) -> bool:
    """Whether proposing its experiment again would add nothing. A verdict that has lacked money may get it now."""
    if proposal.terminal:
        return proposal.state is ProposalState.APPLIED
    return proposal.evidence is None or not proposal.evidence.why.startswith(LACKS_MONEY)


def _check_replaceable(proposal: ProposalHandle, experiment: str) -> None:
    """Refuse to propose another experiment, unless the open proposal is a revision or is to be revised."""
    if proposal.terminal:
        fix = "open another study"
    elif proposal.requests or proposal.in_reply_to:
        return
    else:
        fix = f"withdraw it first: study.proposal.withdraw(); or reject it: hexdag-lab vote {proposal.id} reject"
    raise Refused(f"{experiment} is proposed as {proposal.id}", rule="proposed", fix=fix)


def _extension(state: RunState, experiments: object, seconds: object, cost: Fraction) -> StudyExtension:
    """Check the arguments of an extension: it has to lift each limit that the study has reached."""
    study = study_of(state)
    if type(experiments) is not int or not 0 <= experiments < 10**9:
        raise ValueError(f"experiments must be a whole number, 0 or more, not {experiments!r}")
    if isinstance(seconds, bool) or not isinstance(seconds, int | float) or not 0 <= seconds < 1e9:
        raise ValueError(f"seconds must be a number, 0 or more, not {seconds!r}")
    if not (experiments or seconds or cost):
        raise ValueError("an extension needs more experiments, more seconds or both; or cost= for calls of models")
    if state.ledger.refused and not cost and not study.terms.calls.has_budget:
        raise ValueError("the study has used up its money for calls of models, so add cost, too")
    if study.full and not experiments:
        raise ValueError(f"the study has used all its {describe_count(study.terms.experiments)}, so add some, too")
    if study.ended_at is not None and study.ended_at >= study.deadline and not seconds:
        raise ValueError("the study's time is over, so add seconds, too")
    return StudyExtension(study.terms.id, experiments, float(seconds), cost=cost)


def _table_row(experiment: Experiment) -> dict[str, Any]:
    row = experiment.to_dict()
    metrics = row.pop("metrics")
    for node, params in experiment.params.items():
        row |= {f"{node}.{key}": value for key, value in params.items()}
    return row | {f"metrics.{name}" if name in row else name: value for name, value in metrics.items()}


def studies_of(connection: Connection, run_id: str) -> list[Study]:
    """Return the studies of a run that were opened or wait for their vote, the latest last."""
    found = openings(connection.feed(run_id).state).items()
    applied = ProposalState.APPLIED
    return [
        Study(connection, id_) for id_, p in found if not p.terminal or (p.state is applied and _kept(connection, id_))
    ]


def _kept(connection: Connection, study: str) -> bool:
    """Whether the store has a study's journal. A run can be imported without it."""
    key = store_schema.summary(study)
    return connection.feed(study).state.started or connection.in_store(lambda store: store.get(key)) is not None
