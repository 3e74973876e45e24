"""The demo's first two steps: what `check --fix` does with its notebook."""

from __future__ import annotations

import warnings
from pathlib import Path

from hexdag_lab.cli.demo_pager import DemoPager
from hexdag_lab.cli.demo_vote import approve_for, ask_for_vote
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.judge.plain_files.check import CheckOptions, CheckScreen, check_request
from hexdag_lab.judge.plain_files.reporting.report import Report
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.views.render.terminal_report import ReportCommands, print_report
from hexdag_lab.lab import Lab
from hexdag_lab.lab.run import run_holding
from hexdag_lab.views.render.terminal import print_diff, say, study_lines

from .fix_file import NO_FIX


def check_and_fix(lab: Lab, file: Path, pager: DemoPager, *, asks: bool) -> bool:
    """Show the report and its fix, and write the fix once it is approved. Return whether it was."""
    report = _check(lab, file, pager)
    with warnings.catch_warnings(action="ignore", category=UserWarning):  # about the fix of a deleted, earlier copy
        proposal = report.propose()
    if proposal is None:
        say(pager.console, NO_FIX)
        return False
    run = run_holding(proposal)
    record = run.state.proposals[proposal.id]
    with pager.step("2. The mistake has an automatic fix") as console:
        print_diff(console, run.state, record)
        console.print()
        for line in study_lines(run.state, record):
            say(console, line)
    if asks:
        ask_for_vote(lab.owner.id, proposal, str(record.seen), f"Approve and write it into {file.name}?")
        pager.mark_as_read()
    else:
        approve_for(lab.owner.id, proposal, console)
    if proposal.state is not ProposalState.APPLIED:
        say(console, f"{file} stays as it is. No agent starts, because a search is wasted if the score is untrue.")
        return False
    run.pull(file)
    return True


def _check(lab: Lab, file: Path, pager: DemoPager) -> Report:
    with pager.step() as console:
        say(console, f"{file} is an ordinary notebook.")
        say(console, "Its linear regression predicts the prices of homes in California.")
    pager.heading(f"1. Is its score true? (hexdag-lab check {file})")
    options = CheckOptions(may_go_unconfined=True)  # the notebook is part of this package
    report = check_request(file_request(file, None, None), lab, options, CheckScreen())
    text = report.text._replace(edit=None)  # a deleted copy of an earlier demo may have left a version
    full_command = f"hexdag-lab check {file} --markdown"
    with pager.step() as console:
        print_report(console, text, ReportCommands(full_command), cells=report.cells)
    return report
