"""Holds the files that load the saved model against its inputs. They are read anew, also for a stored result."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, listed, shortened
from hexdag_lab.core.evidence.file_check import FileCheck
from hexdag_lab.core.evidence.finding import USED_AS_TRAINED, Finding, caution
from hexdag_lab.core.evidence.saved_inputs import SavedInputs, SavedModelUse
from hexdag_lab.judge.plain_files.running.confinement.private_copy import is_shared_folder, project_folders
from hexdag_lab.judge.plain_files.source.ignoring import is_silenced
from hexdag_lab.judge.plain_files.source.project.loader_code import LoaderCode
from hexdag_lab.judge.plain_files.source.project.loaders import Loading, find_loaders
from hexdag_lab.judge.plain_files.source.request import FileRequest

MAX_NAMED = 3
MAX_NAME_LENGTH = 40
MAX_LOADERS = 5
MAX_EARLIER_INPUTS = 5
_SAVE_AGAIN = "and run your file to save the new model"  #: a check saves it only in its private copy
#: A folder with such a name is a part of a project.
_INNER_FOLDERS = frozenset({"experiments", "nbs", "notebook", "notebooks", "scripts", "src", "train", "training"})


def project_root(request: FileRequest) -> Path:
    """Return the folder of a file's project."""
    file = Path(request.path)
    root = Path(project_folders(file, Path(request.directory), "")[0])
    if not file.is_relative_to(root):
        root = file.parent
    is_marked = (root / ".git").exists() or (root / "pyproject.toml").exists()
    if root.name.lower() in _INNER_FOLDERS and not is_marked and not is_shared_folder(root.parent):
        return root.parent
    return root


def loading_of(request: FileRequest, saved: Sequence[str]) -> Loading:
    """Return who else in a file's project loads the files with some names."""
    root = project_root(request)
    try:
        return find_loaders(root, Path(request.path), saved, is_shared=is_shared_folder(root))
    except RecursionError:  # generated code beside the file must not stop a check or a study
        return Loading()


def with_saved_model(
    result: FileCheck, request: FileRequest, inputs: SavedInputs | None, of_base: FileCheck | None
) -> FileCheck:
    """Return a new result with what its saved model needs. `of_base` is what the history has of its base."""
    if inputs is None:
        return result
    loaders = _read_loaders(request, inputs)
    digests = tuple((loader.name, loader.digest) for loader in loaders)
    # Without an earlier digest, a loader that imports the project's code may have changed with the edit.
    standalone = tuple((loader.name, loader.digest) for loader in loaders if not loader.has_modules)
    old = None if result.comparison is None else result.comparison.base_inputs
    earlier = None if of_base is None else of_base.saved_model
    # A file that an earlier edit has broken stays broken, although this edit has not changed the inputs.
    unmended = earlier.before if earlier is not None and earlier.findings else ()
    is_undone = any(not _describe_change(one, inputs) for one in unmended)
    use = SavedModelUse(
        inputs=inputs,
        before=tuple(dict.fromkeys(filter(None, (old, *unmended))))[:MAX_EARLIER_INPUTS],
        change="" if old is None or is_undone else _describe_change(old, inputs),
        loaders=digests,
        loaders_before=standalone if earlier is None else earlier.loaders,
    )
    return _with_findings(result, request, use, loaders)


def with_present_loaders(result: FileCheck, request: FileRequest) -> FileCheck:
    """Return a stored result with the findings on the loaders as they are now."""
    use = result.saved_model
    if use is None or not (use.before or use.inputs.steps or use.inputs.idle_steps):
        return result
    return _with_findings(result, request, use, _read_loaders(request, use.inputs))


def _read_loaders(request: FileRequest, inputs: SavedInputs) -> list[LoaderCode]:
    names = loading_of(request, inputs.files).loaders[:MAX_LOADERS]
    return [LoaderCode(project_root(request), name) for name in names]


def _describe_change(old: SavedInputs, new: SavedInputs) -> str:
    """Return a phrase for how the saved model's inputs have changed, or "" if they have not."""
    from hexdag_lab.judge.plain_files.running.tracing.model_description import (  # it loads pandas
        InputDescription,
        describe_changed_inputs,
    )

    # Checksums of other rows say nothing of the code.
    before = InputDescription(old.names, old.width, old.checksums if old.rows == new.rows else ())
    after = InputDescription(new.names, new.width, new.checksums)
    change = describe_changed_inputs(before, after)
    if not change and old.steps and not new.steps:
        return f"takes its rows without the {listed(old.steps)}"
    return change


def _with_findings(result: FileCheck, request: FileRequest, use: SavedModelUse, loaders: list[LoaderCode]) -> FileCheck:
    findings = []
    for loader in loaders:
        finding = _proven_mismatch(loader, use) or _other_steps(loader, use.inputs, request) or _doubt(loader, use)
        if finding is not None and not is_silenced(finding, request):
            findings.append(replace(finding, is_of_other_score=True, file=finding.file or loader.name))
    return result.with_saved_model(replace(use, findings=tuple(findings)))


def _proven_mismatch(loader: LoaderCode, use: SavedModelUse) -> Finding | None:
    """Return a warning if the loading file spells out the inputs of an earlier version."""
    new = use.inputs
    for old in use.before:
        if loader.scales and not new.steps and any("Scaler" in step for step in old.steps):
            text = "still scales its rows, but the model now takes raw ones"
            return _warning(loader, text, f"remove its scaler, {_SAVE_AGAIN}")
        if old.width != new.width and new.width in loader.row_widths and not loader.lists_like(old.names):
            continue  # its typed row has been mended
        finding = _other_columns(loader, old, new) if old.names and new.names else None
        if finding is None and old.width != new.width and old.width in loader.row_widths:
            if loader.lists_like(new.names) or loader.calls("get_dummies"):  # its row is only the beginning
                continue
            text = f"will fail: it passes {counted(old.width, 'value')}, and the model takes {new.width}"
            finding = _warning(loader, text, "give it the same inputs there")
        if finding is not None:
            return finding
    return None


def _other_columns(loader: LoaderCode, old: SavedInputs, new: SavedInputs) -> Finding | None:
    """Return a warning if a loading file lacks a new column, passes a dropped one, or keeps the old order."""
    lists = loader.lists_like(old.names)
    lacking = [name for name in new.names if name not in old.names and not _is_named(name, loader)]
    # A table that is passed on whole may have a column of the data, but none that the training code computes.
    is_closed = bool(lists) or (old.width != new.width and old.width in loader.row_widths)
    if not is_closed:
        reads_raw_table = loader.reads_table and not loader.reads_one_of(new.written)
        lacking = [name for name in lacking if reads_raw_table and name in new.computed]
    if lacking:
        verb = "lacks" if loader.calls("reindex") else "will fail: it lacks"
        return _warning(loader, f"{verb} {_quoted(lacking)}", f"add that to its rows, {_SAVE_AGAIN}").about(*lacking)
    if new.takes_names or loader.follows_model or list(new.names) in lists or loader.has_modules:
        return None
    passed = {name for names in lists for name in names} - loader.dropped
    if extra := [name for name in old.names if name not in new.names and name in passed]:
        text = f"will fail: it still passes {_quoted(extra)}"
        return _warning(loader, text, f"drop that from its rows, {_SAVE_AGAIN}").about(*extra)
    if old.names != new.names and set(old.names) == set(new.names) and list(old.names) in lists:
        return _warning(loader, "passes its columns in the old order", "give it the new order there")
    return None


def _is_named(column: str, loader: LoaderCode) -> bool:
    """Whether the loading file names a column, or one of its dummies."""
    return any(word == column or word.startswith(f"{column}_") for word in loader.words)


def _other_steps(loader: LoaderCode, inputs: SavedInputs, request: FileRequest) -> Finding | None:
    """Return a warning if a loading file does not prepare its rows with the same steps as the training code."""
    place = request.file.locate(inputs.cell, inputs.line)
    if inputs.idle_steps and loader.scales:
        text = f"{loader.name} uses the {listed(inputs.idle_steps)}, but the model has learned from raw values"
        return caution(USED_AS_TRAINED, safe_line(text), "scale the rows in both files, or in neither").at(place)
    if not inputs.steps or not loader.builds_rows or loader.reads_one_of(inputs.written):
        return None
    if loader.calls("transform") or loader.computes:
        return None
    steps = listed(inputs.steps)
    text = f"{loader.name} loads the model, but does not pass its rows through the {steps}"
    if loader.calls("fit_transform"):
        text = f"{loader.name} loads the model, but fits the {steps} again on its own rows"
    advice = "load that too, and call its transform"
    if inputs.unsaved_steps:
        advice = f"save a Pipeline of the {steps} and the model, which takes raw rows"
    return caution(USED_AS_TRAINED, safe_line(text), advice).at(place)


def _doubt(loader: LoaderCode, use: SavedModelUse) -> Finding | None:
    """Return a warning if the model's inputs have changed, and nothing shows that the loading file has followed."""
    if not use.change or (loader.name, loader.digest) not in use.loaders_before:
        return None
    old, new = use.before[0], use.inputs
    if old.names != new.names and old.names and new.names:
        lists = [*loader.lists_like(old.names), *loader.lists_like(new.names)]
        is_visible = loader.follows_model or list(new.names) in lists or (bool(lists) and not loader.has_modules)
        added = [name for name in new.names if name not in old.names]
        is_named = all(_is_named(name, loader) for name in added) and (bool(added) or new.takes_names)
        if is_visible or is_named:
            return None
    if old.width != new.width and new.width in loader.row_widths:
        return None
    text = f"The model in {listed(new.files, most=MAX_NAMED)} now {use.change}, and is loaded by {loader.name}"
    return caution("saved_model", safe_line(text), "give it the same inputs there")


def _warning(loader: LoaderCode, text: str, advice: str) -> Finding:
    return caution("saved_model", safe_line(f"{loader.name} {text}"), advice)


def _quoted(columns: Sequence[str]) -> str:
    return listed([f"`{shortened(name, MAX_NAME_LENGTH)}`" for name in columns], most=MAX_NAMED)
