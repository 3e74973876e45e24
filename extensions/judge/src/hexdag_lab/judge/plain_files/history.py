"""`hx.history`: the versions of a notebook or script."""

from __future__ import annotations

import os
from os import PathLike
from pathlib import Path

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.judge.file_changes.histories import history_in_store, open_history, store_of_history
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.lab import Lab
from hexdag_lab.lab.lab import DEFAULT_STORE
from hexdag_lab.lab.pull.documents import read_document
from hexdag_lab.lab.tracebacks import short_refusals

from .running.confinement.child import INSIDE
from .running.execution.running import NestedImprove
from .source.namesakes import find_namesakes
from .source.running_cell import RunningCell, running_notebook


def history(file: str | PathLike[str] | None = None, *, lab: Lab | None = None) -> FileHistory:
    """Return the versions of a notebook or script, the oldest first. Nothing runs, and nothing is recorded.

    A version is recorded when `hx.check`, a study or a pull sees that the code of the file or of its modules has
    changed.

    Anybody who can write the store can record a version, without a vote. The history follows a project that you move
    together with its `.hexdag`, and a renamed file that keeps 60 % of its statements. Without the lab's key, a restore
    takes each secret from your present code, and is refused if that line has changed. A version of release 0.5 has no
    settings, and runs with today's. No version keeps:

    - files that are named like a secret, such as `.env`, `secrets.toml` or `api_key.txt`;
    - settings that are large, binary, or outside the project;
    - a script's arguments, and the environment variables that your code reads by name;
    - the code and the settings of another program, as in `!python prepare.py`;
    - an optional file that the same code now finds, or no longer finds;
    - a large table without scored rows, or a small table if the scored rows have changed too.

    Args:
        file: A `.ipynb` or `.py` file. In a notebook, it defaults to that notebook.
        lab: The lab that keeps the history. Defaults to the one in `.hexdag`, whose workers are not started.

    Returns:
        The history, which has `restore`. It is empty before the first check.

    Raises:
        Refused: If there is no such file, and no history of it.

    Example:
        >>> history = hx.history("churn.ipynb")
        >>> [(v.number, v.by, v.title, v.value, v.verdict) for v in history]
        >>> history.restore(1)
    """
    if os.environ.get(INSIDE):
        raise NestedImprove("a file that is being checked does not run hx.history")
    if lab is not None and not isinstance(lab, Lab):
        raise TypeError(f"lab must be a Lab, as in hx.Lab(store=…), not {lab!r}")
    with short_refusals():
        path = _this_notebook() if file is None else Path(file).expanduser()
        return history_of(path, DEFAULT_STORE if lab is None else lab)


def _this_notebook() -> Path:
    try:
        return running_notebook(RunningCell.now())
    except Refused as refused:
        raise Refused(refused.message, rule=refused.rule, fix='name it: hx.history("model.ipynb")') from None


def history_of(path: Path, lab: Lab | str) -> FileHistory:
    """Return the history of a file in a lab or a store. Raises `Refused` for a name that cannot have one."""
    versions = open_history(lab, path) if isinstance(lab, Lab) else history_in_store(store_of_history(lab, path), path)
    if not versions:  # a file that has a history may have been deleted
        _check_named_file(path)
    return versions


def _check_named_file(path: Path) -> None:
    """Raise `Refused` unless a path names a notebook or a script."""
    if not path.exists() and (namesakes := find_namesakes([path.name], Path.cwd())):
        raise Refused(f"there is no file {path}", rule="no-file", fix=f"did you mean {namesakes}?")
    read_document(path)
