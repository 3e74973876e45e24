"""`FileRequest`: what the owner of a notebook or script has asked for."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook

from .cells import PlainFile
from .packages import has_relative_import


class FileRequest(NamedTuple):
    """What the owner has asked for. `cell` and `metric` name the score.

    Attributes:
        args: A script's arguments.
        may_change: The files that may change, as in `FilePlan.files`. The file's own name stands for its cells. None if
            none were named.
        allow_columns: The columns that are not hidden although they tell the label.
        hide_columns: The columns that the user will not know at prediction time.
        answers: What the user has said earlier of other columns: whether each is known. It may be gone, or in use, now.
        package: The dotted name that the folder of a script has as a package; else empty.
    """

    file: PlainFile
    path: str
    directory: str
    cell: int | None = None
    metric: str = ""
    cells: tuple[int, int] | None = None
    folds: int | None = None
    args: tuple[str, ...] = ()
    may_change: tuple[str, ...] | None = None
    allow_columns: tuple[str, ...] = ()
    hide_columns: tuple[str, ...] = ()
    answers: tuple[tuple[str, bool], ...] = ()
    package: str = ""

    def package_of(self, file: PlainFile) -> str:
        """Return the `package` if a version of the script has to run as a module of it; else ""."""
        return self.package if self.package and has_relative_import(file.text()) else ""

    def knows(self, column: str) -> bool | None:
        """Return whether the user knows a column at prediction time; None if nobody has said."""
        if column in self.allow_columns or column in self.hide_columns:
            return column in self.allow_columns
        return dict(self.answers).get(column)


def with_options(
    request: FileRequest, args: object, may_change: object, allow_columns: object, hide_columns: object = ()
) -> FileRequest:
    """Check these arguments of `hx.improve`, and add them. Raises `TypeError`, `ValueError` or `Refused`."""
    if isinstance(args, str):
        raise TypeError(f'args must be a list with one text for each word, as in ["--rows", "100"], not {args!r}')
    words = _texts("args", args)
    if words and is_notebook(request.file.name):
        raise ValueError(f"{request.file.name} is a notebook, and only a script takes arguments; leave them out")
    allowed = set(_texts("allow_columns", allow_columns))
    hidden = set(_texts("hide_columns", hide_columns))
    if both := allowed & hidden:
        raise ValueError(f"the column {min(both)!r} is both allowed and hidden; name it only once")
    request = request._replace(args=words, allow_columns=tuple(sorted(allowed)), hide_columns=tuple(sorted(hidden)))
    if may_change is None:
        return request
    paths = {_changeable_path(Path(request.path), name) for name in _texts("may_change", may_change)}
    if request.cells is not None:  # the user has named them too
        paths.add(request.file.name)
    if not paths:
        raise ValueError(f"may_change names no file; name {request.file.name} or one of its modules, or leave it out")
    return request._replace(may_change=tuple(sorted(paths)))


def _texts(argument: str, given: object) -> tuple[str, ...]:
    if given is None:
        return ()
    items = list(given) if isinstance(given, Iterable) and not isinstance(given, str | bytes) else [given]
    for item in items:
        if not isinstance(item, str | os.PathLike):
            raise TypeError(f"{argument} must be a list of texts, and {item!r} is none; put it in quotes")
    return tuple(map(str, items))


def _changeable_path(file: Path, name: str) -> str:
    """Return a changeable file's path from the file's folder. It may also be given from the working directory."""
    given = Path(name).expanduser()
    path = next((path.resolve() for path in (file.parent / given, given) if path.exists()), None)
    fix = f"name {file.name}, or the .py file of a module that it imports"
    if path is None:
        raise Refused(f"{name} cannot change, as there is no such file in {file.parent}", rule="no-file", fix=fix)
    if path != file and not (path.suffix == ".py" and path.is_file()):
        raise Refused(f"{name} cannot change, as it is no Python file", rule="may-change", fix=fix)
    return Path(os.path.relpath(path, file.parent)).as_posix()
