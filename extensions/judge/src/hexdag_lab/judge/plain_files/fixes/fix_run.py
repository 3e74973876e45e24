"""The run in which the user votes on a checked file's fixes. A pull makes an approved one a version of its history.

Its only node holds the text, and is never computed. So it runs none of the user's code, and needs no worker.
"""

from __future__ import annotations

import itertools
import warnings
from collections.abc import Iterator
from pathlib import Path

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.cells import CELLS, cells_in, files_in
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.evidence.fix_summary import FixSummary
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.agent import EXECUTOR
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.code import FileCode
from hexdag_lab.lab import Lab, ProposalHandle, Run, runs
from hexdag_lab.lab.lab import connection_of, lab_of
from hexdag_lab.lab.notebook.own_run import run_name


def _as_node(code: FileCode) -> NodeSpec:
    """Return the node that holds some code, as the run of a study does."""
    texts = {str(number): text for number, text in code.cells.items()}
    params = {"file": code.path.name, "texts": texts, "files": dict(code.modules), "look": ""}
    return NodeSpec(CELLS, cells, params=params)


def _is_in(code: FileCode, spec: NodeSpec | None) -> bool:
    return cells_in(spec) == code.cells and files_in(spec) == code.modules


def cells(file: str, texts: dict[str, str], files: dict[str, str], look: str) -> None:
    """The code of a checked file and its modules. Stores hold this function by name."""


def run_of_file(lab: Lab, code: FileCode) -> Run:
    """Return the run of a file. If it has none, one is started with this code."""
    taken = {row.id for row in lab.runs()}
    for run_id in reversed(list(itertools.takewhile(taken.__contains__, _run_ids(code.path)))):
        if _is_of_file(lab.open_run(run_id).state, code.path, lab.owner.id):
            return lab.attach(run_id)
    return _start(lab, code)


def propose_fix(lab: Lab, code: FileCode, fixed: FileCode, summary: FixSummary) -> ProposalHandle:
    """Put a fix of the user's code to the vote. The same fix again is the same proposal, until it is turned down."""
    run = run_of_file(lab, code)
    same = _same_fix(run.state, code, fixed)
    if same is not None and (same.terminal or same.fix == summary):
        return run.proposal(same.id)
    if not _is_in(code, run.dag.nodes[CELLS]):
        _warn_if_not_pulled(run.state, code.path)
        if not _record(run, code):
            run = _start(lab, code)
    outdated = "" if same is None or same.id not in run.state.open else same.id  # it has the scores of other data
    return run.proposed(EXECUTOR, _change_to(run, fixed), "", fix=summary, in_reply_to=outdated)


def _run_ids(path: Path) -> Iterator[str]:
    """Return the ids to try for the run of a fix. Unlike a study's, they have the file's extension.

    So a fix and a study never want the same id.
    """
    name = (run_name(path.name).lstrip("-_.") or "notebook") + path.suffix
    return itertools.chain([name], (f"{name}-{number}" for number in itertools.count(2)))


def _is_of_file(state: RunState, path: Path, owner: str) -> bool:
    """Whether a run is the owner's open run of fixes for this file, or for one that is gone and may be this one."""
    if state.finished or state.owner != owner or list(state.dag.nodes) != [CELLS] or not state.defined_in:
        return False
    return Path(state.defined_in) == path or not Path(state.defined_in).exists()


def _start(lab: Lab, code: FileCode) -> Run:
    """Start a run whose only node has the file's code, and note it in the file's history."""
    taken = {row.id for row in lab.runs()}
    run_id = next(id_ for id_ in _run_ids(code.path) if id_ not in taken)
    connection = connection_of(lab)
    connection.lead_if_free()
    shipping = connection.shipping
    runs.start(
        connection,
        shipping.dag(Dag.of(_as_node(code))),
        run_id=run_id,
        inputs=FrozenDict(),
        schedule="ready",
        policy=shipping.policy(lab.policy),
        budget=None,
        done={CELLS: shipping.keep(None)},
        defined_in=str(code.path),
    )
    if history := open_history(lab, code.path):  # so that screens show the run as a part of the file
        history.record_fix_run(run_id)
    return Run(connection, run_id)


def _record(run: Run, code: FileCode) -> bool:
    """Make the code the latest version. Return False under a policy that would put it to the vote."""
    for outdated in run.state.open_proposals():
        if outdated.fix is not None:  # or it would wait in the user's inbox, and conflict after the vote
            run.proposal(outdated.id).withdraw(run.state.owner)
    proposal = run.proposed(None, _change_to(run, code), f"as in {code.path.name}", notebook=code.path.name)
    if not proposal.terminal:
        proposal.withdraw()
    return proposal.state is ProposalState.APPLIED


def _change_to(run: Run, code: FileCode) -> Changeset:
    change = Changeset.on(run.dag).replace_node(CELLS, _as_node(code), finished="keep")
    return connection_of(lab_of(run)).shipping.changeset(change)


def _same_fix(state: RunState, code: FileCode, fixed: FileCode) -> Proposal | None:
    """Return the open or last applied fix that makes this change."""
    for proposal in state.proposals.values():
        if proposal.fix is None or (proposal.terminal and proposal.version != state.version):
            continue
        base = state.versions[proposal.base - 1].dag
        if _is_in(code, base.nodes[CELLS]) and _is_in(fixed, proposal.changeset.new_specs.get(CELLS)):
            return proposal
    return None


def _warn_if_not_pulled(state: RunState, path: Path) -> None:
    """Warn if an approved fix is not in the file. The next was measured without it, and so takes its place."""
    from hexdag_lab.judge.file_changes.pulling.pull import has_version  # libcst is slow to load

    last = state.proposals.get(state.versions[-1].proposal or "")
    if last is None or last.fix is None:
        return
    if has_version(state, state.version, path, only_modules=False) is False:
        text = f"{path.name} lacks the approved fix {last.id}, and this one takes its place"
        warnings.warn(f"{text}; to get both, propose their findings together", stacklevel=5)
