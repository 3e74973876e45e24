"""Reads the files that a pull may change, and writes them: all or none."""

from __future__ import annotations

import ast
import errno
import os
import stat
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused

from .documents import Document, document_of
from .interrupted import backup_of, hangup_as_interrupt, recorded, staged_for
from .project import PACKAGE

_NOT_SOURCE = frozenset({"__pycache__", "build", "dist", "node_modules", "site-packages"})


class _Replacement(NamedTuple):
    """A file, the files beside it with its new and its old content, and whether it must be overwritten in place."""

    file: Path
    staged: Path
    backup: Path
    in_place: bool


def read(target: Path, *, other_way: str = "") -> list[Document]:
    """Read the modules in a folder, or a file and then the modules beside it that it imports.

    `other_way` ends the fix for a file that does not exist."""
    if target.is_dir():
        found: dict[Path, Document] = {}
        for path in _modules_in(target):
            with suppress(Refused, OSError):  # Python could not import it either
                found.setdefault(path.resolve(), document_of(str(path), path.read_bytes()))
        return list(found.values())
    if not target.exists():
        fix = f"name the file that defines the run's nodes{other_way}"
        raise Refused(f"there is no {target}", rule="pull-file", fix=fix)
    if target.suffix.lower() not in (".py", ".ipynb"):
        raise Refused(f"cannot pull into {target}", rule="pull-file", fix="name a .py file, a notebook or a folder")
    found, todo = {}, [target]
    for path in todo:  # grows during the loop
        if path.resolve() not in found:
            document = found[path.resolve()] = document_of(str(path), path.read_bytes())
            todo += _imported(document, target)
    return list(found.values())


def _modules_in(folder: Path) -> Iterator[Path]:
    for path in sorted(folder.iterdir()):
        if path.name.startswith("."):
            continue
        if not path.is_dir():
            yield from [path] if path.suffix == ".py" else []
        elif not (path.is_symlink() or path.name in _NOT_SOURCE or _is_environment(path)):
            yield from _modules_in(path)


def _is_environment(folder: Path) -> bool:
    return (folder / "pyvenv.cfg").exists() or (folder / "conda-meta").exists()


def _imported(document: Document, target: Path) -> Iterator[Path]:
    """The project's own Python files that `document` imports."""
    roots = [target.parent, target.resolve().parent]
    while (roots[-1] / "__init__.py").exists() and roots[-1].parent != roots[-1]:
        roots.append(roots[-1].parent)
    for cell in document.cells:
        names = [(0, alias.name) for node in cell.find(ast.Import) for alias in node.names]
        for node in cell.find(ast.ImportFrom):
            names += [(node.level, f"{node.module or ''}.{name}") for name in ("", *(a.name for a in node.names))]
        for level, name in (pair for pair in names if pair[1].partition(".")[0] != PACKAGE):
            for root in [Path(document.name).parent.joinpath(*[".."] * (level - 1))] if level else roots:
                base = root.joinpath(*name.split("."))
                paths = (base.parent / f"{base.name}.py", base / "__init__.py")
                yield from (Path(os.path.normpath(path)) for path in paths if path.is_file())


def write(new: Mapping[str, bytes], old: Mapping[str, bytes]) -> None:
    """Give files new content. Their links, owners, modes and ACLs stay.

    Raises:
        Refused: If a file cannot be written, or no longer has its old content. Nothing is written then.
    """
    with hangup_as_interrupt(), recorded(new, old):
        _write(new, old)


def _write(new: Mapping[str, bytes], old: Mapping[str, bytes]) -> None:
    """Replace all files or none, and none if one of them no longer has its `old` content."""
    replacements = []
    with ExitStack() as cleanup:
        try:
            for name, data in new.items():
                replacements.append(_prepare(name, data, old[name], cleanup))
            for name in new:
                if Path(name).read_bytes() != old[name]:
                    raise _unwritten(f"{name} was saved meanwhile", "try again")
        except OSError as error:
            raise _unwritten(f"cannot write {name}: {error.strerror}", "check its folder and the disk") from error
        cleanup.pop_all()
    try:
        _replace_all(replacements)
    except OSError as error:
        raise Refused(f"cannot replace the files: {error}", rule="pull-file", fix="check their folders") from error


def _prepare(name: str, new: bytes, old: bytes, cleanup: ExitStack) -> _Replacement:
    file = Path(name).resolve()
    if not (file.stat().st_mode & 0o222 and os.access(file, os.W_OK)):
        raise _unwritten(f"{name} is read-only", f"make it writable: chmod u+w {name}")
    staged, backup = staged_for(file), backup_of(file)
    for path, data in ((staged, new), (backup, old)):
        cleanup.callback(_discard, path)
        _stage(path, data, file)
    return _Replacement(file, staged, backup, in_place=not _can_replace(staged, file))


def _stage(path: Path, data: bytes, original: Path) -> None:
    """Write `data` to the temporary file `path`, with the owner and permissions of `original`."""
    like = original.stat()
    path.unlink(missing_ok=True)  # left by a pull that was killed
    with open(path, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        file.write(data)
        file.flush()
        with suppress(OSError):
            os.fchown(file.fileno(), like.st_uid, like.st_gid)
        with suppress(OSError):  # it then stays private, and only its content is used
            _copy_attributes(original, path)
            os.fchmod(file.fileno(), stat.S_IMODE(like.st_mode))
        os.fsync(file.fileno())


def _attributes(path: Path) -> dict[str, bytes]:
    """Return the extended attributes of a file, which hold its ACL on Linux."""
    if sys.platform != "linux":
        raise OSError("only Linux shows a file's ACL")
    try:
        return {name: os.getxattr(path, name) for name in os.listxattr(path)}
    except OSError as error:
        if error.errno == errno.ENOTSUP:
            return {}
        raise


def _copy_attributes(original: Path, copy: Path) -> None:
    wanted, inherited = _attributes(original), _attributes(copy)
    for name in inherited.keys() - wanted.keys():
        os.removexattr(copy, name)
    for name, value in wanted.items() - inherited.items():
        os.setxattr(copy, name, value)


def _can_replace(staged: Path, file: Path) -> bool:
    """Return whether a new file can take the place of another, so that nothing but the content changes."""
    new, old = staged.stat(), file.stat()
    if old.st_nlink > 1 or (new.st_uid, new.st_gid, new.st_mode) != (old.st_uid, old.st_gid, old.st_mode):
        return False
    try:
        return _attributes(staged) == _attributes(file)
    except OSError:
        return False


def _replace_all(replacements: list[_Replacement]) -> None:
    """Replace the files, and restore them after an error or Ctrl-C. One that cannot be restored keeps its backup."""
    changed = []
    try:
        for replacement in replacements:
            changed.append(replacement)
            _put(replacement.staged, replacement)
        changed.clear()
    except BaseException:
        while changed:
            _restore(changed[0])
            del changed[0]
        raise
    finally:
        for replacement in replacements:
            _discard(replacement.staged)
            if replacement not in changed:
                _discard(replacement.backup)


def _put(source: Path, replacement: _Replacement) -> None:
    if not replacement.in_place:
        source.replace(replacement.file)
        return
    data = source.read_bytes()
    with replacement.file.open("r+b") as target:  # not emptied first, so the old content still has room on a full disk
        target.write(data)
        target.truncate()
        os.fsync(target.fileno())


def _restore(replacement: _Replacement) -> None:
    file, staged, backup, in_place = replacement
    if not in_place and staged.exists():  # it was not renamed
        return
    try:
        _put(backup, replacement)
    except OSError as error:
        raise OSError(f"{file} could not be restored ({error.strerror}); its old text is in {backup}") from error


def _discard(path: Path) -> None:
    with suppress(OSError):
        path.unlink()


def _unwritten(what: str, fix: str) -> Refused:
    return Refused(f"{what}, so nothing was written", rule="pull-file", fix=fix)
