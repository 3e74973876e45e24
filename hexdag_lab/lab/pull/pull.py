"""A pull from start to end: read the files, merge, write, and word the commit message."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from difflib import unified_diff
from functools import partial
from itertools import chain, count
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.machine.explain.title import change_in_words
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.machine.studies.opening import evidence_now
from hexdag_lab.core.runs.run import is_set_by_hand
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.connection.followed_by import following_notebook
from hexdag_lab.lab.connection.last_call import note_pull
from hexdag_lab.lab.kernel import run_variable
from hexdag_lab.lab.source_change import stored_functions

from . import files
from .answers import with_answers_as_functions
from .cells import SourceCell, changed_cells
from .commit_subject import authors_of, title_of_versions
from .documents import Document
from .header import with_header
from .history import NodeHistory, histories
from .interrupted import recover
from .merge import Merged, merge
from .pairs import paired_with
from .project import Project
from .study_cells import with_cells_again, without_study_cells


class Pulled(NamedTuple):
    """The outcome of a pull, or of its check.

    Attributes:
        diff: The unified diff of the files; for a notebook, of its cells.
        message: A commit message.
        left_out: A sentence for each change of a node that cannot be written, and each decorator that was not approved.
        notes: Other reasons why the files may not give the run's results.
        kept: The definitions and settings in which the owner's edit differs from the run.
        versions: The versions whose changes the diff of a graph's file has.
    """

    diff: str
    message: str
    left_out: tuple[str, ...]
    notes: tuple[str, ...]
    kept: tuple[str, ...]
    versions: tuple[int, ...] = ()


class _Edit(NamedTuple):
    """A file as it was read, and its new cells."""

    document: Document
    cells: list[SourceCell]


def pull(connection: Connection, state: RunState, target: Path, *, check: bool) -> Pulled:
    """Write the changes of a graph's run into a file, the modules that it imports, or a folder: see `Run.pull`."""
    return pull_after_recovery(target, partial(_pull_nodes, connection, state, target, check=check))


def pull_after_recovery(target: Path, pull_now: Callable[[], Pulled]) -> Pulled:
    """Recover from a pull into `target` that was killed, and then pull. The outcome tells of both."""
    recovered = recover(target if target.is_dir() else target.resolve().parent)
    try:
        pulled = pull_now()
    except Refused as refused:
        for note in recovered:
            refused.add_note(note)
        raise
    return pulled._replace(notes=(*recovered, *pulled.notes))


def _pull_nodes(connection: Connection, state: RunState, target: Path, *, check: bool) -> Pulled:
    """Pull the run of the owner's own graph."""
    partners = paired_with(target)
    notebook = next((path for path in (target, *partners) if path.suffix.lower() == ".ipynb"), None)
    earlier = stored_functions(connection.shipping)
    nodes = histories(state, notebook=notebook is not None, earlier=earlier, user=connection.owner.id)
    questions = [one for one in nodes.values() if notebook is not None and one.is_question]
    for question in questions:  # its cell stays a question, until its owner takes the code
        del nodes[question.name]
    scripts = [path for path in partners if target == notebook and path.suffix == ".py"]
    merges, edits = list[Merged](), dict[str, _Edit]()
    for path in (target, *scripts):
        merged, changed = _merged(path, nodes, state)
        merges.append(merged)
        edits |= {edit.document.name: edit for edit in changed}
    new = {name: edit.document.with_cells(edit.cells) for name, edit in edits.items()}
    if new and not check:
        if notebook is not None:
            _check_not_followed(connection, state.run, notebook)
        old = {name: edit.document.data for name, edit in edits.items()}
        # Jupyter refuses a pair whose notebook is the newer file.
        rewritten = {str(path): path.read_bytes() for path in scripts if str(path) not in new}
        files.write(new | rewritten, old | rewritten)
    if state.queue is not None and not check:
        note_pull(connection, state, nodes.keys() - merges[0].left_out.keys() - merges[0].behind)
    by_hand = [(name, rec.set_by) for name, rec in sorted(state.nodes.items()) if is_set_by_hand(rec)]
    notes = [note for merged in merges for note in merged.notes]
    notes += [f"{name} has a value that {who} set by hand, which cannot be written to a file" for name, who in by_hand]
    left_out = [f"{name} is not pulled: {why}" for merged in merges for name, why in merged.left_out.items()]
    edited = (one.name for one in questions if one.removed or one.last.spec.params != one.given[-1].spec.params)
    left_out += [f"{name} is not pulled: the run has removed or reworded it; edit its %%ask cell" for name in edited]
    left_out += [text for merged in merges for text in merged.unapproved]
    if str(target) in edits:
        remarks = left_out if target == notebook else notes  # Jupyter itself updates the notebook of a script
        remarks += [not_synced(target, path) for path in partners if path not in scripts]
    versions = tuple(sorted({number for merged in merges for number in merged.versions}))
    return Pulled(
        diff="".join(line for edit in edits.values() for line in _diff(edit.document.cells, edit.cells)),
        message=(commit_message(state, versions) or f"Keep the goal and the notes of {state.run}\n") if edits else "",
        left_out=tuple(dict.fromkeys(left_out)),
        notes=tuple(dict.fromkeys(notes)),
        kept=tuple(dict.fromkeys(name for merged in merges for name in merged.kept)),
        versions=versions,
    )


def _merged(target: Path, nodes: Mapping[str, NodeHistory], state: RunState) -> tuple[Merged, list[_Edit]]:
    """Merge the run into a file and its modules, or into a folder, and return the files that change."""
    goal = state.discussion.goal
    other_way = _way_to_new_file(target, state.run) if goal else ""  # a run that began with a goal may have no file
    documents = [document for document in files.read(target, other_way=other_way) if document.cells]
    try:
        _check_syntax(documents, nodes, strict=target.suffix.lower() != ".ipynb" and not target.is_dir())
        whole = Project(tuple(cell for document in documents for cell in document.cells))
        graph = without_study_cells(whole, nodes)
        merged = merge(graph, with_answers_as_functions(nodes, graph, goal), other_way=other_way)
        is_changed = _texts(merged.project.cells) != _texts(graph.cells)
        project = with_header(merged.project, state, is_changed=is_changed)
        project = with_cells_again(project, (cell for cell in whole.cells if cell not in graph.cells))
        cells = {document.name: project.files.get(document.name, []) for document in documents}
        changed = [one for one in documents if _texts(one.cells) != _texts(cells[one.name])]
        _check_result(changed, cells)
    except Refused as error:
        raise Refused(f"cannot pull into {target}: {error.message}", rule=error.rule, fix=error.fix) from None
    return merged, [_Edit(document, cells[document.name]) for document in changed]


def _way_to_new_file(target: Path, run: str) -> str:
    """Return the end of a fix, which says how to write a run as a file. It never names a file that has content."""
    folder, stem = (target, "analysis") if target.is_dir() else (target.parent, target.stem)
    stems = chain([stem], (f"{stem}_{number}" for number in count(2)))
    paths = (folder / f"{name}.py" for name in stems)
    path = next(path for path in paths if not (path.exists() and path.stat().st_size))
    return f", or write a new one: Path({str(path)!r}).write_text({run_variable(run)}.code())"


def not_synced(target: Path, partner: Path) -> str:
    """Return the note for a paired file that a pull has left as it was."""
    return f"{partner} is paired with {target}, and lacks these changes; `jupytext --sync {target}` overwrites it"


def _texts(cells: Sequence[SourceCell]) -> list[str]:
    return [cell.text for cell in cells]


def _check_syntax(documents: Sequence[Document], nodes: Mapping[str, NodeHistory], *, strict: bool) -> None:
    """Refuse a cell that is not Python, if it may define something of the run."""
    codes = [state.code for history in nodes.values() for state in history.states]
    names = {"Dag", *nodes, *(piece.name for code in codes for piece in (code.function, *code.pieces))}
    for cell in (cell for document in documents for cell in document.cells if cell.error):
        defined = re.findall(r"\b(?:def|class)\s+(\w+)|^(\w+)\s*=|\b(Dag)\.of|\.as_node\(.(\w+)", cell.text, re.M)
        if strict or not names.isdisjoint(name for found in defined for name in found if name):
            raise Refused(cell.error, rule="pull-file", fix="fix it first")


def _check_result(changed: Sequence[Document], cells: Mapping[str, list[SourceCell]]) -> None:
    for document in changed:
        for cell in cells[document.name]:
            if cell.error and cell not in document.cells:
                raise Refused(f"the result would be invalid ({cell.error})", rule="pull-file", fix="copy it by hand")


def _check_not_followed(connection: Connection, run_id: str, target: Path) -> None:
    """Refuse a notebook that is open in a live kernel, since its editor would save the old cells again."""
    followed = connection.in_store(lambda store: following_notebook(store, run_id))
    path = Path(followed)
    is_other = path.suffix == ".ipynb" and (
        not path.samefile(target) if path.is_absolute() and path.exists() else path.name != target.name
    )
    if followed and not is_other:
        fix = 'click "Take this version" below its cells, or shut the kernel down and pull again'
        raise Refused(f"a running kernel follows run {run_id} from {target}", rule="followed", fix=fix)


def _diff(old: Sequence[SourceCell], new: Sequence[SourceCell]) -> Iterator[str]:
    for was, now in changed_cells(old, new):
        cell = now or was
        assert cell is not None
        texts = (masked_code(side.text) if side else "" for side in (was, now))
        before, after = ([line.rstrip("\r\n") for line in lines_of(text)] for text in texts)
        label = cell.label(cell.file)
        yield from (f"{line}\n" for line in unified_diff(before, after, label, label, lineterm=""))


# -- The commit message for a pull: what was changed and why, who proposed it, and who approved it.


def commit_message(state: RunState, numbers: Sequence[int]) -> str:
    """Return the message for the changes of some versions; "" for none."""
    versions = [version for version in state.versions if version.number in numbers]
    if not versions:
        return ""
    subject = safe_line(title_of_versions(state, versions))
    authors = (name for version in versions for name in authors_of(state, version))
    proposers = dict.fromkeys(f"Proposed-by: {safe_line(name)}" for name in authors)
    approvers = dict.fromkeys(f"Approved-by: {name}" for version in versions for name in _approvers(state, version))
    paragraphs = ["\n".join(_paragraph(state, version)) for version in versions]
    return "\n\n".join([subject, *paragraphs, "\n".join([*proposers, *approvers])]) + "\n"


def _paragraph(state: RunState, version: Version) -> list[str]:
    """Return the lines about one version."""
    proposal = state.proposals.get(version.proposal or "")
    what = f"{change_in_words(state, proposal)} ({proposal.id})" if proposal else f"the graph of run {state.run}"
    approvers = ", ".join(_approvers(state, version))
    lines = [f"v{version.number}: {what}", f"Reason: {masked_words(version.reason)}" if version.reason else ""]
    lines.append(
        f"Proposed by {', '.join(authors_of(state, version))}" + (f", approved by {approvers}" if approvers else "")
    )
    if proposal is not None and (evidence := evidence_now(state, proposal)) is not None:
        lines += [f"Evidence of study {evidence.study}:", *evidence.lines(reader="terminal")]
    if proposal is not None and proposal.fix is not None:
        lines += proposal.fix.lines("terminal")
    return [safe_line(line) for line in lines if line]


def _approvers(state: RunState, version: Version) -> list[str]:
    proposal = state.proposals.get(version.proposal or "")
    latest = {ballot.voter: ballot.choice for ballot in proposal.ballots} if proposal else {}
    return [safe_line(voter) for voter, choice in latest.items() if choice is Choice.APPROVE]
