"""The diffs that screens show: what a pull would change in the owner's file, or else the diff of the nodes."""

from __future__ import annotations

from collections.abc import Hashable
from contextlib import suppress
from pathlib import Path

from hexdag_lab.core.dag.answer import CodeAnswer
from hexdag_lab.core.dag.cells import Prompts
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.text_diff import FunctionText, TextDiff
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.followers import FollowingRun, followers
from hexdag_lab.core.dag.forms import form_of
from hexdag_lab.core.machine.explain.diffs import labels_of, proposal_diff
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

MOST_WORK = 20_000  #: nodes times versions of a run; a merge reads the history of each node
MAX_NODES = 150  #: a merge takes milliseconds for each node, and a page waits for it
MOST_BEHIND = 5  #: versions by which a change may be behind the run, and still be shown in today's file
GENERATED_CALL = "NodeSpec("  #: how a pull writes a node that has no function of its own


def reviewed_diff(
    state: RunState,
    proposal: Proposal,
    *,
    earlier: FunctionText | None = None,
    prompts: Prompts = (),
) -> TextDiff:
    """Return the whole diff of a proposal, for somebody who has asked for it."""
    of_nodes = proposal_diff(state, proposal, earlier=earlier, prompts=prompts)
    in_file = None if of_nodes.unseen else _proposal_in_file(state, proposal)
    return in_file or of_nodes


def diff_on_screen(state: RunState, proposal: Proposal, prompts: Prompts) -> TextDiff:
    """Return the steps of a proposal in words, with the code that somebody has written.

    New code for every step, or a study's result, is shown in the owner's file. Only these rehearse a pull."""
    in_words = proposal_diff(state, proposal, prompts=prompts, names_known=True, in_words=True)
    steps = in_words.steps
    edits_file = proposal.evidence is not None or all(step.has_code for step in steps)
    if in_words.unseen or not steps or not edits_file:
        return in_words
    in_file = _proposal_in_file(state, proposal)
    if in_file is None or GENERATED_CALL in in_file.text:
        return in_words
    return in_file._replace(steps=steps, is_in_file=True)


def _proposal_in_file(state: RunState, proposal: Proposal) -> TextDiff | None:
    if not _is_for_file(state, proposal):
        return None
    base, change = state.versions[proposal.base - 1].dag, proposal.first or proposal.changeset
    rebased = change.rebase(base)
    if not isinstance(rebased, Changeset) or rebased.target is None:
        return None
    in_file = diff_in_file(state, base, rebased.target, labels_of(state, proposal))
    return None if in_file is None else proposal_diff(state, proposal, graph=in_file)


def diff_in_file(state: RunState, old: Dag, new: Dag, labels: tuple[str, str]) -> TextDiff | None:
    """Return how the owner's file differs between two graphs; None if it is unknown, or would not show it all."""
    follower = _follower(state)
    if not (state.defined_in or follower) or not form_of(new).defines_nodes:
        return None
    if _answers_in(old) != _answers_in(new):  # the file has only their questions
        return None
    nodes = max(len(old), len(new))
    if nodes > MAX_NODES or nodes * state.version > MOST_WORK:
        return None
    from .file_diff import file_diff, projects_of  # libcst is slow to load

    with suppress(Exception):  # whatever a file or a proposed text holds, the proposal can still be reviewed
        for project in projects_of(_file(state), follower):
            if (diff := file_diff(project, state, old, new, labels)) is not None:
                return diff
    return None


def file_stamp(state: RunState) -> Hashable:
    """Return a value that changes when the owner saves the file, or runs a cell."""
    follower, file = _follower(state), _file(state)
    try:
        saved = Path(file).stat().st_mtime_ns if file else 0
    except OSError:
        saved = 0
    return saved, follower and len(follower.executed)


def _answers_in(dag: Dag) -> dict[str, CodeAnswer]:
    return {name: entry.spec.answer for name, entry in dag.entries.items() if entry.spec.answer is not None}


def _is_for_file(state: RunState, proposal: Proposal) -> bool:
    """Whether a proposal is a recent change of the graph that does not come from the cells, which have it already."""
    change = proposal.changeset
    return bool(change.nodes or change.edges) and not proposal.follows and state.version - proposal.base <= MOST_BEHIND


def _follower(state: RunState) -> FollowingRun | None:
    return next((follower for follower in reversed(followers) if follower.run_id == state.run), None)


def _file(state: RunState) -> str:
    follower = _follower(state)
    return follower.notebook if follower and follower.notebook.endswith(".ipynb") else state.defined_in
