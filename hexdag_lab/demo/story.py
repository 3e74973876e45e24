"""The steps of the demo, each with what it says in the terminal."""

from __future__ import annotations

import io
import textwrap
from collections.abc import Iterable
from contextlib import redirect_stdout
from pathlib import Path

from rich.console import Console
from rich.text import Text

from ..agents import Agent
from ..core.base.safe_text import visible
from ..core.machine.state import RunState
from ..core.machine.studies.control import describe_control
from ..core.machine.studies.evolve_studies import study_of
from ..core.votes.digits import margin_of, rounded_interval, rounded_pair, rounded_score
from ..core.votes.proposal import ProposalState
from ..lab import Experiment, ProposalHandle, Run, Study
from ..views.model.wording import clean
from ..views.render import terminal
from .experimenters import RefusedExperiment, replay, watch

WIDTH = 80  #: columns of prose
INDENT = "   "
GOAL = "Misread fewer handwritten digits"
EXPERIMENTS, SECONDS, TIMEOUT = 12, 900, 120  #: the limits of the study


class Story:
    """Takes a run of the demo's pipeline through a study, a review and a pull, and tells what happens."""

    def __init__(self, console: Console, run: Run, file: Path) -> None:
        self._console, self._run, self._file = console, run, file

    def say(self, text: str, style: str = "") -> None:
        """Print a paragraph of the current step."""
        width = min(WIDTH, self._console.width)
        for line in textwrap.wrap(text, width - len(INDENT), break_long_words=False, break_on_hyphens=False):
            self.line(line, style)

    def line(self, text: str | Text, style: str = "") -> None:
        """Print one line of the current step, however long it is."""
        self._console.print(Text.assemble(INDENT, text, style=style), soft_wrap=True)

    def _step(self, title: str) -> None:
        self._console.print(f"\n{title}", style="bold")

    def baseline(self, where: str) -> None:
        """Wait for the pipeline. `where`: its pool, as in "on Dask"."""
        self._step(f"1. A pipeline runs {where}")
        self.say(
            f"{self._file} has {len(self._run.dag)} nodes. It trains a logistic regression to read scikit-learn's "
            "scans of handwritten digits."
        )
        self._run.wait()
        error = self._run.result("valid_error")
        self.say(f"It misreads {error:.1f} % of {error.rows} validation images.")

    def study(self, agents: list[Agent], *, model: str, obstacle: str) -> ProposalHandle | None:
        """Let the agents experiment, and return their proposal if they have found something.

        Args:
            agents: The agents that experiment.
            model: The name of their language model; empty for the recording.
            obstacle: Why code cannot be confined here; empty if it can.
        """
        confined = bool(model) or not obstacle  # only the recording may run without a sandbox
        self._step("2. Two agents try to do better, side by side")
        where = ", in a sandbox" if confined else ""
        self.say(f"A study lets them change the nodes examples and predict{where}. The run stays as it is.")
        if model:
            self.say(f"{model} writes up to {EXPERIMENTS} experiments. That can take a few minutes.")
        else:
            self.say("Their experiments are replayed from a recording. Every score is computed now.")
        if not confined:
            self.say(
                f"No sandbox: {obstacle}. The recording is part of this package, so it runs without one. "
                "A model's code would not be run here.",
                "yellow",
            )
        with redirect_stdout(io.StringIO()):  # its remark on kernels does not apply; the control follows
            study = self._run.improve(
                "valid_error",
                may_change=["examples", "predict"],
                holdout="test_error",
                agents=agents,
                goal=GOAL,
                experiments=EXPERIMENTS,
                seconds=SECONDS,
                timeout=TIMEOUT,
                sandbox=confined,
            )
        try:
            study.opening.wait()
            study.control.wait()
            self.say(describe_control(study_of(study.feed.state)))
            self._console.print()
            self._experiments(study, watch(study) if model else replay(study))
            if not model and study.best != study.baseline:
                study.propose()
        finally:
            study.stop()  # after Ctrl-C, no agent would come back to it
        if (proposal := study.wait()) is None:
            self.say(f"No experiment did better, so {self._file} stays as it is.")
        return proposal

    def _experiments(self, study: Study, ended: Iterable[Experiment | RefusedExperiment]) -> None:
        best = study.terms.baseline.mean
        for one in ended:
            outcome, style, note = "", "", ""
            if isinstance(one, RefusedExperiment):
                outcome, style, note = "refused", "red", f"Not run: {one.why}."
            elif one.score is None:
                outcome, style, note = "failed", "red", one.error or ""
            else:
                outcome, style = f"{rounded_score(one.score, margin_of(one.noise)):>5} %", "bold" * (one.score < best)
                outcome += "  best so far" * (one.score < best)
                best = min(best, one.score)
            self.line(Text.assemble(f"{one.by:<10}{clean(one.reason, 44):<46}", (outcome, style)))
            if note:
                self.line(f"{'':<10}{clean(note, 200)}", "dim")
        for agent, error in sorted(study.errors.items()):
            self.say(f"{agent} has stopped: {clean(error, 400)}", "red")

    def evidence(self, proposal: ProposalHandle) -> None:
        """Show what the study has measured, and the votes of the reviewers."""
        evidence = proposal.evidence
        assert evidence is not None
        self._step("3. The best one becomes a proposal, with evidence")
        self.say("These are the shares of misread images, so lower is better.")
        change = _change(evidence.before, evidence.after, margin_of(evidence.noise))
        self.line(f"Validation  {change}  best of {evidence.tried}, so optimistic")
        if evidence.holdout_before is not None and evidence.holdout_after is not None:
            change = _change(evidence.holdout_before, evidence.holdout_after, evidence.margin)
            self.line(f"Holdout     {change}  on {evidence.rows} images whose labels the agents never saw")
        why = clean(evidence.why, 400)
        if evidence.interval is not None:
            low, high = rounded_interval(*evidence.interval)
            why = f"({100 * evidence.confidence:g} % interval of the change: {low} to {high} points) {why}".strip()
        style = "bold green" if evidence.verdict == "better" else "bold yellow"
        self.line(Text.assemble("Verdict     ", (evidence.verdict, style), f" {why}"))
        for setback in evidence.setbacks():
            self.say(setback, "yellow")

    def votes(self, proposal: ProposalHandle, reviewers: list[Agent]) -> None:
        """Wait for the reviewers, and show their ballots."""
        self._step("4. Reviewers vote, weighted by their trust")
        names = {reviewer.id for reviewer in reviewers}

        def have_voted(state: RunState) -> bool:
            found = state.proposals[proposal.id]
            return found.terminal or names <= found.cast().keys()

        self._run.feed.until(have_voted).result()
        ballots, yes = {ballot.voter: ballot for ballot in proposal.tally.ballots}, 0.0
        for reviewer in reviewers:
            if (ballot := ballots.get(reviewer.id)) is not None:
                approves = ballot.choice == "approve"
                yes += reviewer.trust * approves
                choice = (f"{ballot.choice:<9}", "green" if approves else "red")
                self.line(Text.assemble(f"{reviewer.id:<14}{reviewer.trust:<5}", choice, clean(ballot.reason, 200)))
        if not proposal.terminal:
            total = sum(reviewer.trust for reviewer in reviewers)
            self.say(f"{yes:.1f} of {total:.1f} is a majority. But code from agents also needs human approval.")

    def approve(self, proposal: ProposalHandle, person: str) -> None:
        """Approve in the person's place. Only for the recording, which is part of this package."""
        self._step("5. You decide")
        self.say("There is no prompt this time, so the demo approves its own recording for you.")
        proposal.vote(person, "approve", "scripted by the demo", "rule")
        proposal.wait()

    def diff(self, proposal: ProposalHandle) -> None:
        """Show the whole change to the person who decides."""
        self._step("5. You decide")
        terminal.print_diff(self._console, self._run.state, self._run.state.proposals[proposal.id])
        self._console.print()

    def outcome(self, proposal: ProposalHandle) -> None:
        """Pull an approved change into the file, or say why it stays as it is."""
        if not proposal.terminal:
            self.say("The proposal waits for you. To approve it and pull it into the file:")
            for command in (f"vote {proposal.id} approve", f"attach {self._run.id}"):
                self.line(f"  hexdag-lab {command}")
            self.line(f"  hexdag-lab pull {self._run.id} {self._file}")
        elif proposal.state is not ProposalState.APPLIED:
            self.say(f"Not approved: {clean(proposal.why, 400)}. The run and {self._file} stay as they are.")
        else:
            self._run.wait()
            self._step("6. The change is pulled into your file")
            lines = map(visible, self._run.pull(self._file).splitlines())
            self._console.print(terminal.diff(lines, None), soft_wrap=True)
            self._console.print()
            self.say(f"The run is now at version {proposal.version}, and {self._file} has the same code.")


def _change(before: float, after: float, margin: float | None) -> str:
    return "{} % → {} %".format(*rounded_pair(before, after, margin))
