"""Offers the automatic fixes of a report at a terminal: the diff, both scores, and one question."""

from __future__ import annotations

import shlex
import warnings

from rich.text import Text

from hexdag_lab.cli.parser import screen
from hexdag_lab.cli.questions import is_yes, typed_answer
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.urls import without_password
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.regions import changed_regions, files_of
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.judge.plain_files.reporting.report import Report
from hexdag_lab.lab import ProposalHandle
from hexdag_lab.lab.lab import DEFAULT_STORE, lab_of
from hexdag_lab.lab.run import run_holding
from hexdag_lab.views.render import terminal

NO_FIX = "None of these findings has an automatic fix."


def has_fix(report: Report) -> bool:
    """Run the fixed file, and return whether that has removed a finding. Without a sandbox, the user is asked first."""
    checked = report.checked
    if not report.fixable:
        return False
    if checked.obstacle:
        question = f"There is no sandbox here: {checked.obstacle}\nRun the fixed file without one? [y/N] "
        if not is_yes(typed_answer(question)):
            text = f"the fixed file has to run, and there is no sandbox here: {checked.obstacle}"
            raise Refused(text, rule="sandbox", fix="agree to that at a terminal, or follow the advice by hand")
        checked.allow_unconfined()
    with screen(stderr=True).status("Running the fixed file"):
        return checked.fix(None) is not None


def offer_fix(report: Report, file: str, store: str) -> tuple[Finding, ...]:
    """Show the fix, and write it if the user approves. Return the findings that it has removed from `file`.

    Without a terminal it writes nothing, and prints the commands that would."""
    proposal = report.propose()
    if proposal is None:
        print(NO_FIX)
        return ()
    run = run_holding(proposal)
    state = run.state
    record = state.proposals[proposal.id]
    assert record.fix is not None
    console = screen()
    console.print()
    terminal.print_diff(console, state, record)
    console.print()
    for line in (Text(proposal.title, "bold"), *terminal.study_lines(state, record)):
        terminal.say(console, line)
    old = state.versions[record.base - 1].dag.nodes[CELLS]
    written = listed(files_of(file, changed_regions(old, record.changeset.new_specs[CELLS])))
    verb = "Write" if proposal.terminal else "Approve and write"
    if is_yes(typed_answer(f"{verb} it into {written}? [y/N] ")) and _approve(proposal, str(record.seen)):
        with warnings.catch_warnings(record=True, action="always", category=UserWarning) as remarks:
            run.pull(file)
        for remark in remarks:
            terminal.say(console, f"Warning: {remark.message}")
        terminal.say(console, f"The fix is in {written}. If that is open in an editor, reload it there.")
        return record.fix.findings
    in_store = [] if store == DEFAULT_STORE else ["--store", without_password(store)]
    print("Nothing was written. To write it:")
    if not proposal.terminal:
        print(safe(f"  {shlex.join(['hexdag-lab', 'vote', proposal.id, 'approve', *in_store])}"))
    print(safe(f"  {shlex.join(['hexdag-lab', 'pull', run.id, file, *in_store])}"))
    return ()


def _approve(proposal: ProposalHandle, seen: str) -> bool:
    """Cast the user's vote, and return whether that has applied the fix."""
    if not proposal.terminal:
        proposal.vote(lab_of(run_holding(proposal)).owner.id, "approve", via="terminal", seen=seen)
    if proposal.state is ProposalState.APPROVED:
        proposal.wait()
    if proposal.state is not ProposalState.APPLIED:
        print(safe(f"{proposal.id} is {proposal.state}: {proposal.tally}"))
    return proposal.state is ProposalState.APPLIED
