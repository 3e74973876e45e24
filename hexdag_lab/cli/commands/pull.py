"""The command that writes a run's changes into the project's files: `pull`."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from hexdag_lab.cli.parser import Commands, watched
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import visible
from hexdag_lab.core.dag.cells import CELLS, has_regions
from hexdag_lab.lab import Run
from hexdag_lab.lab.admin.saved_votes import pending_approvals
from hexdag_lab.lab.file_support import file_support
from hexdag_lab.lab.lab import connection_of


def add(commands: Commands) -> None:
    """Add it to the parser."""
    text = "write a run's approved changes into a file, and print the diff"
    pull = commands.add("pull", _pull, text, "run")
    pull.add_argument("file", nargs="?", help="a Python file, a notebook, or the folder of a project")
    pull.add_argument("--check", action="store_true", help="write nothing, and exit with 1 if the file is behind")
    text = "print the text of a pull request in place of the diff; without a file, only print it"
    pull.add_argument("--markdown", action="store_true", help=text)


def _pull(options: argparse.Namespace) -> int:
    from hexdag_lab.lab.pull.pull import pull  # libcst is slow to load

    if options.file is None and not options.markdown:
        raise ValueError(f"name the file to write, as in: hexdag-lab pull {options.run} notebook.ipynb")
    with watched(options.store) as lab:
        run = lab.open_run(options.run)
        state = run.state
        if options.file is None:
            print(_markdown(run, _latest_change(run)), end="")
            return 0
        pending = pending_approvals(connection_of(lab), state)
        waiting = [proposal for proposal in state.open_proposals() if proposal.changes_graph]
        try:
            if has_regions(state.dag.nodes.get(CELLS)):
                pulled = file_support().pull_file(connection_of(lab), state, Path(options.file), options.check)
            else:
                pulled = pull(connection_of(lab), state, Path(options.file), check=options.check)
        except Refused as refused:
            if refused.rule != "pull-conflict" or not options.check:
                raise
            print(f"hexdag-lab: {refused}", file=sys.stderr)
            return 1
        if options.markdown:
            applied = [version.proposal for version in state.versions if version.number in pulled.versions]
            print(_markdown(run, [id_ for id_ in applied if id_] or _latest_change(run)), end="")
        elif pulled.diff:
            print("\n".join(map(visible, f"{pulled.diff}\n{pulled.message}".rstrip("\n").split("\n"))))
        elif not (pulled.left_out or pending):
            changes = "approved changes" if waiting else "changes"
            print(f"{options.file} has all {changes} of run {options.run}")
            for proposal in waiting:
                print(f"{proposal.id} still waits for its vote: hexdag-lab vote {proposal.id} approve")
    remarks = [*pulled.left_out, *pulled.notes]
    remarks += [f"your edits were kept, and are not in the run: {', '.join(pulled.kept)}"] if pulled.kept else []
    remarks += map(visible, pending)
    if options.check and pulled.diff:
        remarks.append(f"{options.file} is behind run {options.run}; run without --check to write these changes")
    for remark in remarks:
        print(f"hexdag-lab: {remark}", file=sys.stderr)
    return 1 if pulled.left_out or pending or (options.check and pulled.diff) else 0


def _latest_change(run: Run) -> list[str]:
    """Return the id of the latest proposal that changes the run's code, and is applied or still open."""
    changes = (p for p in run.state.proposals.values() if p.changes_graph and (p.version or not p.terminal))
    if (latest := max(changes, key=lambda proposal: proposal.at, default=None)) is None:
        raise Refused(f"run {run.id} has no open or approved change", rule="no-change", fix="propose one first")
    return [latest.id]


def _markdown(run: Run, proposals: list[str]) -> str:
    return "\n".join(run.proposal(id_).to_markdown() for id_ in proposals)
