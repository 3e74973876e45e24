"""`Experiment`: one change that a study has tried."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Generator
from typing import Any, NamedTuple, Self

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base.errors import HexdagError, NotAllowed
from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.dag.cells import CELLS, Prompts, cells_in, files_in
from hexdag_lab.core.dag.code.display.text_diff import TextDiff
from hexdag_lab.core.dag.code.source.text_nodes import full_source
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.forms import form_of
from hexdag_lab.core.dag.regions import trace_on_screen
from hexdag_lab.core.evidence.digits import margin_of, rounded_score
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.attempts import NOTHING
from hexdag_lab.core.machine.explain.diffs import experiment_diff
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.control import control_record
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.finding import noise_of
from hexdag_lab.core.machine.studies.progress import progress
from hexdag_lab.core.machine.studies.simplest import lines_of
from hexdag_lab.core.runs.experiment import CONTROL, STOPPED, ExperimentRecord
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.lab import runs
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.kernel import public_names
from hexdag_lab.lab.proposal import ProposalHandle
from hexdag_lab.lab.pull.preview import diff_in_file
from hexdag_lab.lab.source_change import stored_functions
from hexdag_lab.lab.waiting import wait
from hexdag_lab.runtime.publish.run_view import RunView, preview_in
from hexdag_lab.serialization.preview import Preview
from hexdag_lab.worker.cell.recording import OutputItem

from .changes import withheld_in


def send_to_study(connection: Connection, study: str, message: ms.Message) -> Any:
    """Send a command to a study, which this process continues if nobody leads it. Return the answer."""
    if not connection.has_leader(study):
        runs.continue_study(connection, study)
    return connection.command(study, message)


def speaker(connection: Connection, holder: str, by: Agent | str | None) -> str:
    """Return in whose name a handle speaks. The one that an agent's function gets speaks only for that agent."""
    name = name_of(by or holder)
    if holder not in (name, connection.owner.id):
        raise NotAllowed(f"{holder} cannot speak for {name}", rule="other-name", fix="leave out by=")
    return name


class ExperimentOnScreen(NamedTuple):
    """An experiment's `changed`, `error` and `traceback` for the owner's screens."""

    changed: tuple[str, ...]
    error: str
    traceback: str


class Experiment:
    """One change that a study has tried. Its figures are fixed when it ends. It is equal to its id.

    Attributes:
        id: "baseline", "control", "e1", "e2" and so on.

    Example:
        >>> e = study.submit(params={"model": {"depth": 6}}, reason="deeper trees").wait()
        >>> e.score
    """

    def __init__(self, connection: Connection, study: str, id_: str, agent: str = "") -> None:
        self._agent = agent or connection.owner.id  # who holds this handle
        self._connection, self._study, self.id = connection, study, id_
        self._pin = connection.feed(study).pin()  # keeps the study in memory

    @property
    def _state(self) -> RunState:
        return self._connection.feed(self._study).state

    @property
    def record(self) -> ExperimentRecord:
        """What the journal has of it.

        :meta private:"""
        return self._record_in(self._state)

    def _record_in(self, state: RunState) -> ExperimentRecord:
        return control_record(state) if self.id == CONTROL else study_of(state).experiments[self.id]

    @property
    def state(self) -> NodeState:
        """RUNNING, SUCCEEDED or FAILED. One that waits for a worker counts as running."""
        return self.record.state

    @property
    def score(self) -> float | None:
        """The objective's value, or the mean of its sequence; None unless it has succeeded."""
        return self.record.score

    @property
    def gain(self) -> float | None:
        """The improvement over its parent's score; negative if it is worse. None if either has no score."""
        study, record = study_of(self._state), self.record
        before = study.experiments[record.parent].score if record.parent else None
        return None if before is None or record.score is None else study.terms.gain(before, record.score)

    @property
    def noise(self) -> float | None:
        """The standard error of its gain, over the rows and, for random code, the fits.

        None if there is none: for seeded code whose objective is a plain number, or if its parent had no score yet."""
        return noise_of(study_of(self._state), self.record)

    @property
    def within_noise(self) -> bool | None:
        """Whether its gain or loss is at most twice its `noise`, so that it may be luck. None without a `noise`."""
        gain, margin = self.gain, margin_of(self.noise)
        return None if gain is None or margin is None else abs(gain) <= margin

    @property
    def same_as(self) -> str | None:
        """The id of the earlier experiment that it repeats. A repeat has that one's answer, and uses no budget."""
        return self.record.same_as or None

    @property
    def discarded(self) -> str | None:
        """Why it was discarded; None if it was not."""
        return self.record.discarded or None

    @property
    def flags(self) -> dict[str, str]:
        """The reason of each member who objects to it. A repeat has the flags of its original."""
        record = self.record
        return dict(study_of(self._state).experiments.get(record.same_as, record).flags)

    @property
    def set_aside(self) -> bool:
        """Whether it cannot be the best, because it or one that it builds on is discarded, or has prevailing flags."""
        return self.id in study_of(self._state).excluded

    @property
    def lines(self) -> int:
        """The number of lines that its diff against the baseline adds or removes."""
        return lines_of(self._state, self.record)

    @property
    def metrics(self) -> dict[str, float]:
        """The other numbers that the objective's node returns or reports, such as the recall beside the AUC."""
        return dict(self.record.metrics)

    @property
    def error(self) -> str | None:
        """Why it failed, and in which node or cell; None if it did not."""
        return self._error(prompts=())

    def _error(self, prompts: Prompts) -> str | None:
        record = self.record
        if record.failure is None:
            return None
        where = study_of(self._state).terms.subject.failing_place(record.node, record.failure.trace, prompts)
        return f"{where}: " * bool(where) + str(record.failure)

    @property
    def traceback(self) -> str:
        """The traceback of its error; empty if there is none."""
        failure = self.record.failure
        return "" if failure is None else safe(failure.trace)

    @property
    def by(self) -> str:
        """Its author."""
        return self.record.by

    @property
    def reason(self) -> str:
        """The reason in its author's words, which nobody has checked."""
        return self.record.reason

    @property
    def parent(self) -> Experiment | None:
        """The experiment that it was made from; None for the baseline."""
        parent = self.record.parent
        return Experiment(self._connection, self._study, parent, self._agent) if parent else None

    @property
    def workers(self) -> list[str]:
        """The names of the cluster's workers that run it, or ran it; empty on the lab's own workers."""
        return self.record.worker_names

    @property
    def seconds(self) -> float:
        """How long its nodes ran. Results that it shares with earlier experiments cost nothing."""
        return self.record.seconds

    @property
    def at(self) -> float:
        """When it was submitted, in unix seconds."""
        return self.record.at

    @property
    def dag(self) -> Dag:
        """The graph with its change."""
        return self._state.dag.apply(self.record.change)

    @property
    def changed(self) -> tuple[str, ...]:
        """The nodes in which it differs from its parent, sorted; in the study of a file, the cells and modules."""
        return self._changed_places(prompts=())

    def _changed_places(self, prompts: Prompts) -> tuple[str, ...]:
        parent = self.parent
        if parent is None:
            return ()
        return study_of(self._state).terms.subject.changed_places(parent.dag, self.dag, prompts)

    def on_screen(self) -> ExperimentOnScreen:
        """Return the parts that name cells, with the numbers that their owner sees.

        :meta private:"""
        terms = study_of(self._state).terms
        trace = trace_on_screen(terms.plan.file, self.traceback, terms.prompts) if terms.plan else self.traceback
        return ExperimentOnScreen(self._changed_places(terms.prompts), self._error(terms.prompts) or "", trace)

    @property
    def cells(self) -> dict[int, str]:
        """Its text of the cells that may change, by number; empty in the study of a graph."""
        return cells_in(self.dag.nodes.get(CELLS))

    @property
    def files(self) -> dict[str, str]:
        """Its text of the modules that may change, by path; empty in the study of a graph."""
        return files_in(self.dag.nodes.get(CELLS))

    @property
    def params(self) -> dict[str, dict[str, Any]]:
        """The values that its changeable nodes are given, by node. Defaults are not listed."""
        dag = self.dag
        form = form_of(dag)
        names = (*study_of(self._state).terms.may_change, *self.record.change.added)
        return {name: values for name in names if name in dag and (values := form.params(dag.nodes[name]))}

    @property
    def diff(self) -> str:
        """The unified diff of code and parameters against its parent."""
        study = study_of(self._state)
        diff = self._diff_against(self.record.parent).text
        if study.terms.holdout and not study.ended and not self._shows_only_its_own(diff):
            return self._diff_of_nodes(self.record.parent).text  # agents read this, and must not see the holdout
        return diff

    def _shows_only_its_own(self, diff: str) -> bool:
        """Return whether the unchanged lines of a diff are all code that the study's agents may read."""
        hidden = withheld_in(self._state, self._connection.shipping).hidden
        sources = (full_source(spec) for spec in self.dag.nodes.values() if not hidden.covers(spec))
        definitions = (part for source in sources if source for part in source.definitions)
        readable = {"", "@hx.node", "import hexdag_lab as hx"}
        readable |= {line.strip() for part in definitions for line in part.text.split("\n")}
        context = [line for line in diff.split("\n") if line.startswith(" ")]
        return all(line.strip() in readable for line in context)

    def diff_against(self, other: str) -> TextDiff:
        """Return the diff against another experiment, for people: in the owner's file, if that is known.

        :meta private:"""
        return self._diff_against(other, study_of(self._state).terms.prompts)

    def _diff_against(self, other: str, prompts: Prompts = ()) -> TextDiff:
        of_nodes = self._diff_of_nodes(other, prompts)
        state = self._state
        if not of_nodes.text or of_nodes.unseen:
            return of_nodes
        base = study_of(state).experiments[other or self.record.parent]
        run = self._connection.feed(parent_of(self._study)).state
        return diff_in_file(run, state.dag.apply(base.change), self.dag, (base.id, self.id)) or of_nodes

    def _diff_of_nodes(self, other: str, prompts: Prompts = ()) -> TextDiff:
        earlier = stored_functions(self._connection.shipping)
        return experiment_diff(self._state, self.id, against=other, earlier=earlier, prompts=prompts)

    @property
    def output(self) -> str:
        """What its nodes have printed, also while it runs. If it is long, only the start and the end are kept."""
        return safe("".join(str(item["text"]) for _, item in self.displays() if "text" in item))

    def displays(self) -> list[tuple[str, OutputItem]]:
        """Return the prints and figures of its nodes in order, each with its node.

        :meta private:"""
        state, record = self._state, self.record
        is_running, outputs = record.state is NodeState.RUNNING, record.outputs
        if is_running and self.id != CONTROL:
            outputs = progress(state, record, record.look or study_of(state).terms.objective).outputs
        found: list[tuple[str, OutputItem]] = []
        for node, kept in outputs:
            try:
                found += [(node, item) for item in self._connection.shipping.read(kept)]
            except (HexdagError, OSError) as error:
                found.append((node, {"stream": "stderr", "text": f"its output cannot be read: {error}\n"}))
        if is_running or (record.failure is not None and record.failure.kind == STOPPED):
            found += self._live_output({node for node, _ in outputs})
        return found

    def _live_output(self, finished: set[str]) -> list[tuple[str, OutputItem]]:
        """The latest lines of the nodes that have not finished."""
        texts: dict[str, str] = {}
        for line in self._connection.feed(self._study).log.lines():
            experiment, _, node = line.node.partition("/")
            if experiment == self.id and node not in finished:
                texts[node] = f"{texts.get(node, '')}{line.text}\n"
        return [(node, {"stream": "stdout", "text": text}) for node, text in texts.items()]

    def preview(self, node: str) -> Preview:
        """Return the preview of a node's result in it, or else in the baseline.

        :meta private:"""
        state, record = self._state, self.record
        view = RunView(state, lambda node, fence, kept: self._connection.shipping.read(kept))
        if node == record.look:
            kept = record.preview
        elif made := progress(state, record, study_of(state).terms.objective).done.get(node):
            kept = made.preview
        else:
            return view.result_preview(node)
        return preview_in(view, node, NodeRecord(NodeState.SUCCEEDED, result=NOTHING, preview=kept))

    def to_dict(self) -> dict[str, Any]:
        """Return its row in `Study.table` as plain data."""
        record = self.record
        return {
            "id": self.id,
            "by": record.by,
            "parent": record.parent,
            "state": record.state.value,
            "score": record.score,
            "gain": self.gain,
            "noise": self.noise,
            "metrics": self.metrics,
            "seconds": record.seconds,
            "changed": ", ".join(self.changed),
            "reason": record.reason,
            "error": self.error,
            "same_as": self.same_as,
            "discarded": self.discarded,
        }

    def stop(self, *, by: Agent | str | None = None) -> None:
        """Stop it if it is running. It is then FAILED, and its `error` says who stopped it. The study continues.

        Args:
            by: Defaults to the lab's owner. An agent may stop only its own experiments.
        """
        who = name_of(by or self._connection.owner)
        send_to_study(self._connection, self._study, ms.StopExperiment(time.time(), who, self.id))

    def discard(self, reason: str = "", *, by: Agent | str | None = None) -> None:
        """Strike it out. It keeps its state, but neither it nor one that is built on it can be the best or be proposed.

        If the study's open proposal is one of these, it is withdrawn.

        Args:
            reason: Why its score cannot be trusted, for the study's agents and reviewers.
            by: Defaults to the lab's owner. An agent may discard only its own experiments.

        Example:
            >>> study.best.discard(reason="it reads the labels")
        """
        who = name_of(by or self._connection.owner)
        send_to_study(self._connection, self._study, ms.DiscardExperiment(time.time(), who, self.id, reason))
        self._withdraw_excluded()

    def flag(self, reason: str, *, by: Agent | str | None = None) -> None:
        """Object to it. It is set aside, like a discarded one, while its flaggers' trust together exceeds its author's.

        Args:
            reason: What is wrong with it, in up to 1,000 characters.
            by: A member, who has 20 flags in a study. Defaults to the lab's owner, whose flag decides.

        Example:
            >>> study.best.flag("it uses the row number", by="bob")
        """
        who = speaker(self._connection, self._agent, by)
        send_to_study(self._connection, self._study, ms.FlagExperiment(time.time(), who, self.id, reason))
        self._withdraw_excluded()

    def unflag(self, *, by: Agent | str | None = None) -> None:
        """Take back a flag. The owner removes all flags, and later ones of others no longer set it aside.

        Args:
            by: Defaults to the lab's owner.
        """
        who = speaker(self._connection, self._agent, by)
        send_to_study(self._connection, self._study, ms.UnflagExperiment(time.time(), who, self.id))

    def _withdraw_excluded(self) -> None:
        study, run = study_of(self._state), parent_of(self._study)
        for proposal in self._connection.feed(run).state.open_proposals():
            evidence = proposal.evidence
            if evidence is not None and evidence.study == self._study and evidence.experiment in study.excluded:
                ProposalHandle(self._connection, run, proposal.id).withdraw()

    def wait(self, timeout: float | None = None) -> Self:
        """Wait until it has ended. `await e` does the same.

        Args:
            timeout: The maximum number of seconds to wait.

        Returns:
            This experiment, whether it has succeeded or failed.

        Raises:
            TimeoutError: After `timeout` seconds.
        """
        wait(self._connection.feed(self._study), self._has_ended, timeout, lambda state: "")
        return self

    def __await__(self) -> Generator[Any, None, Self]:
        return self._awaited().__await__()

    async def _awaited(self) -> Self:
        await asyncio.wrap_future(self._connection.feed(self._study).until(self._has_ended))
        return self

    def _has_ended(self, state: RunState) -> bool:
        return self._record_in(state).state is not NodeState.RUNNING

    def __dir__(self) -> list[str]:
        return public_names(self)

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Experiment):
            return (self._study, self.id) == (other._study, other.id)
        return self.id == other if isinstance(other, str) else NotImplemented

    def __hash__(self) -> int:
        return hash(self.id)

    def __repr__(self) -> str:
        score = self.score
        if score is not None:
            outcome = rounded_score(score, margin_of(self.noise))
        else:
            outcome = f"{self.state}, {self.on_screen().error}" if self.error else str(self.state)
        return safe_line(f"<Experiment {self.id} by {self.by}: {outcome[:200]}>")
