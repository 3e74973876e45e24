"""The demo's middle steps: what `improve` does with its notebook, with reviewers whose votes count."""

from __future__ import annotations

import argparse
from contextlib import AbstractContextManager, ExitStack, redirect_stdout
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from rich.text import Text

from hexdag_lab.agents import Agent
from hexdag_lab.cli.demo_pager import DemoPager
from hexdag_lab.cli.demo_vote import approve_for, ask_for_vote, print_ballots
from hexdag_lab.cli.follow_study import follow_study
from hexdag_lab.core.evidence.text import score_line, validation_line, verdict_line
from hexdag_lab.core.machine.explain.title import title_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import evidence_now
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.judge.built_in_agents.listing import default_agents
from hexdag_lab.judge.cli.demo_reviewers import POLICY, reviewers
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.study.driver import Driver, DriverScreen
from hexdag_lab.judge.plain_files.study.options import StudyOptions
from hexdag_lab.lab import Lab, ProposalHandle, Run, Study
from hexdag_lab.views.model.shown_diff import review
from hexdag_lab.views.model.wording import clean
from hexdag_lab.views.render.terminal import VERDICT_STYLES, print_diff, say

from .improve_file import print_plan, say_nothing_is_proposed, say_what_is_new

GOAL = "Predict the prices of homes"
EXPERIMENTS, SECONDS, TIMEOUT, REPEATS = 6, 900, 120, 5  #: the limits of the study


@dataclass(frozen=True)
class DemoStudy:
    """The study of the fixed notebook, and those who vote on its proposal."""

    lab: Lab
    study: Study
    file: Path
    voters: list[Agent]
    pager: DemoPager

    @classmethod
    def open(
        cls,
        lab: Lab,
        file: Path,
        modeller: Agent | None,
        pager: DemoPager,
        options: argparse.Namespace,
        stack: ExitStack,
    ) -> Self:
        """Print the plan, and open the study. It ends with `stack`. A `modeller` replaces the built-in agents."""
        pager.heading(f"3. Agents try to improve it (hexdag-lab improve {file})")
        agents = default_agents(options.seed) if modeller is None else [modeller]
        goal = "" if modeller is None else GOAL  # the built-in agents cannot read one
        lab.policy = POLICY  # only now, since the user alone has decided on the fix
        voters = reviewers()
        for voter in voters:
            lab.add_agent(voter)
        asked = StudyOptions(
            agents=tuple(agents), goal=goal, experiments=EXPERIMENTS, seconds=SECONDS, timeout=TIMEOUT, repeats=REPEATS
        )
        driver = Driver(asked, _DemoScreen(options, stack))
        with driver.plan(file_request(file, None, None), lab) as planned:
            warned = print_plan(planned.plan, planned.texts, agents)
            prepared = driver.prepare(lab, planned)
            study = driver.open_as(lab, planned.request, prepared, options.run_id)
        study.opening.wait()
        say_what_is_new(study, warned)
        return cls(lab, study, file, voters, pager)

    def follow(self) -> None:
        """Show the experiments until the study ends."""
        follow_study(self.lab, self.study, self.pager.console)
        self.pager.mark_as_read()  # they came one by one

    def decide(self, address: str, *, asks: bool, is_scripted: bool) -> None:
        """Show the proposal and its votes, get the user's ballot, and pull the change if it is approved.

        Args:
            address: That of the dashboard, where the user can vote too; empty if there is none.
            asks: Whether the user is at the terminal.
            is_scripted: Whether the demo approves in the user's place.
        """
        person = self.lab.owner.id
        if (proposal := self.study.proposal) is None:
            say_nothing_is_proposed(self.study, self.file.name, self.pager.console)
        while proposal is not None:
            seen = self._print_evidence(proposal)
            self._print_votes(proposal)
            if is_scripted and not proposal.terminal:
                with self.pager.step("6. You decide") as console:
                    approve_for(person, proposal, console)
            elif not proposal.terminal:
                self._review(proposal, seen, address, asks=asks)
            latest = self.study.proposal  # a request for changes in the dashboard leads to another one
            if latest is None or latest.id == proposal.id:
                self._conclude(proposal)
                return
            proposal = latest

    def _print_evidence(self, proposal: ProposalHandle) -> str:
        """Print the diff, the verdict and each warning. Return what a ballot on it passes as `seen`."""
        state = self.study.run.view.state
        record = state.proposals[proposal.id]
        evidence = evidence_now(state, record)
        assert evidence is not None
        warnings = [finding.marked("terminal") for finding in evidence.findings if finding.state != "passed"]
        with self.pager.step("4. The best experiment becomes a proposal") as console:
            say(console, title_of(state, record))
            print_diff(console, state, record)
            console.print()
            say(console, Text(verdict_line(evidence), VERDICT_STYLES.get(evidence.verdict, "bold yellow")))
            say(console, Text(score_line(evidence) or validation_line(evidence), "dim"))
            for warning in (*warnings, *review(state, record).diff.unseen):
                say(console, Text(warning, "yellow"))
            say(console, Text(f"✓ {len(evidence.findings) - len(warnings)} checks passed", "dim"))
        return str(record.seen)

    def _print_votes(self, proposal: ProposalHandle) -> None:
        def have_voted(state: RunState) -> bool:
            current = state.proposals[proposal.id]
            return current.terminal or {voter.id for voter in self.voters} <= current.cast().keys()

        self.study.run.feed.until(have_voted).result()
        ballots = {ballot.voter: ballot for ballot in proposal.tally.ballots}
        with self.pager.step("5. Three reviewers vote on the evidence, weighted by their trust") as console:
            yes = print_ballots(console, {voter.id: voter.trust for voter in self.voters}, ballots)
            if not proposal.terminal:
                total = sum(voter.trust for voter in self.voters)
                say(console, f"{yes:.1f} of {total:.1f} approve, and two thirds are needed. You have the last word.")

    def _review(self, proposal: ProposalHandle, seen: str, address: str, *, asks: bool) -> None:
        """Wait for the user's ballot, if there is a terminal or a dashboard to cast it."""
        with self.pager.step("6. You decide") as console:
            if address:
                console.print("Review it in your browser, or answer here:" if asks else "Review it in your browser:")
                console.print(f"{address}&page=Review&proposal={proposal.id}", soft_wrap=True)
        if asks:
            ask_for_vote(self.lab.owner.id, proposal, seen, f"Approve and write it into {self.file.name}?")
            self.pager.mark_as_read()
        elif address:
            proposal.wait()

    def _conclude(self, proposal: ProposalHandle) -> None:
        """Pull an approved change, or say why the notebook does not get it."""
        run = self.study.run
        with self.pager.step() as console:
            if not proposal.terminal:
                console.print("The proposal waits for you. To approve it and pull it into the notebook:")
                for command in (f"vote {proposal.id} approve", f"attach {run.id}", f"pull {run.id} {self.file}"):
                    console.print(f"  hexdag-lab {command}", soft_wrap=True)
            elif proposal.state is ProposalState.APPLIED:
                run.wait()
                run.pull(self.file)
                say(console, f"The change is pulled into your file, {self.file}.")
            else:
                say(console, f"Not approved: {clean(proposal.why, 400)}. {self.file} stays as it is.")


class _DemoScreen(DriverScreen):
    """Keeps the driver quiet, and sees to it that the run's studies end with the demo."""

    def __init__(self, options: argparse.Namespace, stack: ExitStack) -> None:
        self._options, self._stack = options, stack

    def starting(self, step: str) -> AbstractContextManager[object]:
        return redirect_stdout(None)  # the remarks follow, without those of the plan

    def run_started(self, run: Run) -> None:
        self._options.started = run.id
        self._stack.callback(_stop_studies, run)


def _stop_studies(run: Run) -> None:
    """Stop the run's studies, because after Ctrl-C no agent would come back to an open one."""
    for study in run.studies:
        study.stop()
