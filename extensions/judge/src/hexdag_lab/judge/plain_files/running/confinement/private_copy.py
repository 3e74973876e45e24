"""The private copy of the owner's project, in which the file runs for the first time.

- Git sees the history, but no remotes or hooks, and a commit changes only the copy. Later runs get the root, the branch
  and the commit's id, but no history.
- With an overlay, writes are also private in `/tmp`, `/var/tmp` and the outside folders that the file names. Other
  writes outside the project need `--in-place`. In later runs, compiled libraries cannot write there.
- In another user's folder, the newest 200 MB or 3,000 files can be replaced. The others need `--in-place`.

Without overlay mounts, as in Docker, the first 200 MB or 3,000 files are copied, the rest is read-only, and an absolute
path reads the user's own file. Without Landlock too, as on macOS, the limits are 2 GB of copies and 100,000 files.

Folders that the code names, such as `../data`, belong to the project, and caches such as `~/.cache` stay writable.
"""

from __future__ import annotations

import os
import re
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.studies.plan_parts import CopyKind
from hexdag_lab.worker.files.stamps import is_below

from .copied_files import IN_PLACE, ProjectCopier
from .overlay import Overlays, can_overlay, mount_overlays
from .repositories import GIT, LOCATING_VARIABLES, Repository, repositories_in, without_history
from .write_guard import has_landlock, restrict_writes

#: A stand-in takes the place of the user's repository, and the lab's folder has its keys.
LEFT_OUT = (GIT, ".hexdag")
_PROJECT_MARKS = (".git", "pyproject.toml", "setup.py")
#: Where libraries keep their downloads: the variable that names the folder, and its default.
_CACHES = {
    "XDG_CACHE_HOME": "~/.cache",
    "SCIKIT_LEARN_DATA": "~/scikit_learn_data",
    "SEABORN_DATA": "~/seaborn-data",
    "NLTK_DATA": "~/nltk_data",
    "KERAS_HOME": "~/.keras",
    "HF_HOME": "",
    "TORCH_HOME": "",
    "MPLCONFIGDIR": "~/.config/matplotlib",
}
#: How Python, compiled libraries and programs say that the kernel has stopped a write.
_STOPPED_WRITE = re.compile(
    r"permission denied|read-?only (file system|database)|cross-device link|unable to open database file"
    r"|value too large for defined data type",
    re.IGNORECASE,
)


class PrivateCopy(NamedTuple):
    """Where the first run happens.

    Attributes:
        kind: How the copy was made.
        root: The folder below which copied files have their twins; empty if they keep their paths.
        is_guarded: Whether compiled code and other programs cannot write outside the copy either.
        git_files: The files that later runs get in place of the repositories, by absolute path.
    """

    kind: CopyKind
    root: str = ""
    is_guarded: bool = False
    git_files: Mapping[str, bytes] = {}

    def twin(self, path: str) -> str:
        """Return the path in the copy that stands for an absolute one."""
        return self.root + path

    def original(self, path: str) -> str:
        """Return the absolute path for which one stands."""
        if self.root and is_below(path, self.root):
            return path[len(self.root) :] or os.sep
        return path

    def with_original_paths(self, value: Any) -> Any:
        """Return a variable's value for a later run, which finds the copy gone."""
        if isinstance(value, Path) or type(value) is str:
            return type(value)(self.original(str(value)))
        return value

    def has_stopped(self, message: str) -> bool:
        """Return whether the text of an error or of a program's output tells of a write outside the copy."""
        return self.kind != "none" and _STOPPED_WRITE.search(message) is not None


def project_folders(file: Path, directory: Path, code: str) -> tuple[str, ...]:
    """Return the folders that the copy has: the project first, and then those beside it that the code names."""
    project = _project_of(file, directory)
    beside = {folder for folder in _named_folders(directory, code) if not project.is_relative_to(folder)}
    folders = [project]
    for folder in sorted({*beside, directory, file.parent}):
        if not any(folder.is_relative_to(known) for known in folders):
            folders.append(folder)
    return tuple(map(str, folders))


def is_shared_folder(folder: Path) -> bool:
    """Return whether a folder holds many projects, as a home folder does."""
    return folder in (Path.home(), *Path.home().parents, Path(tempfile.gettempdir()).resolve())


def _project_of(file: Path, directory: Path) -> Path:
    """The repository or package of a file; else the working directory if the file is below it; else its folder."""
    above = [folder for folder in file.parents if not is_shared_folder(folder)]
    for mark in _PROJECT_MARKS:
        for folder in above:
            if (folder / mark).exists():
                return folder
    for folder in (Path.cwd(), directory):
        if folder in above:
            return folder
    return file.parent


def _named_folders(directory: Path, code: str) -> Iterator[Path]:
    """Yield the folders that begin a path such as "../data/raw.csv"."""
    for relative in re.findall(r"""(?<![\w./])(?:\.\./)+\w[\w. -]*(?=[/'"])""", code):
        folder = Path(os.path.normpath(directory / relative))
        if folder.is_dir() and not folder.is_symlink():
            yield folder


def enter_private_copy(
    folders: Sequence[str], directory: str, scratch: Path, *, outside: Sequence[str] = ()
) -> PrivateCopy:
    """Make the copy in `scratch`, and let this process, which must have one thread, write nowhere else.

    With an overlay, it also gets private views of the `outside` folders. Without `folders` it stays in the project
    itself. Raises `Refused` if the copy is too large."""
    if not folders:
        os.chdir(directory)
        return PrivateCopy("none", git_files=_git_files(_repositories_above(directory)))
    for variable in LOCATING_VARIABLES:
        os.environ.pop(variable, None)
    repositories = [repository for folder in folders for repository in repositories_in(Path(folder))]
    stand_ins = {scratch / f"git{number}": repository for number, repository in enumerate(repositories)}
    caches = list(_open_caches(folders[0], scratch))
    overlays = Overlays(folders, LEFT_OUT, aliases=_object_views(stand_ins))
    if can_overlay(overlays, scratch / "trial"):
        copy = PrivateCopy("overlay", "", has_landlock())
        overlays = _with_outside(overlays, outside, caches, scratch)
        _write_stand_ins(stand_ins, has_views=True)
        mount_overlays(overlays, scratch / "layers")
        writable = [*folders, *overlays.outside]
    else:
        copy = PrivateCopy("files", str(scratch / "copy"), has_landlock())
        _write_stand_ins(stand_ins, has_views=False)
        _copy_files(folders, directory, copy)
        writable = []
    os.chdir(copy.twin(directory))
    os.environ["PWD"] = copy.twin(directory)
    # Git must not find a repository above the copy either.
    os.environ["GIT_CEILING_DIRECTORIES"] = os.pathsep.join(os.path.dirname(copy.twin(folder)) for folder in folders)
    restrict_writes([str(scratch), *writable, *caches])
    _place_stand_ins(stand_ins, copy)
    return copy._replace(git_files=_git_files(repositories, copy.root))


def _with_outside(overlays: Overlays, outside: Sequence[str], caches: Sequence[str], scratch: Path) -> Overlays:
    """Add each of the `outside` folders that the kernel accepts. A write to the others fails."""
    project = overlays.project
    real = [str(scratch), *map(os.path.realpath, caches)]
    overlays = overlays._replace(real=[path for path in real if not any(is_below(path, top) for top in project)])
    for number, folder in enumerate(outside):
        if any(is_below(folder, top) for top in (*project, *real)):
            continue
        more = overlays._replace(outside=[*overlays.outside, folder])
        if can_overlay(more, scratch / f"trial{number}"):
            overlays = more
    return overlays


def _repositories_above(directory: str) -> list[Repository]:
    for folder in (Path(directory), *Path(directory).parents):
        if repositories := list(repositories_in(folder)):
            return repositories
    return []


def _object_views(stand_ins: Mapping[Path, Repository]) -> dict[str, str]:
    """Create a folder through which each stand-in can reach git's objects, which the overlay hides with `.git`."""
    views = {f"{folder}-objects": str(repository.common / "objects") for folder, repository in stand_ins.items()}
    for view in views:
        os.makedirs(view)
    return views


def _write_stand_ins(stand_ins: Mapping[Path, Repository], *, has_views: bool) -> None:
    for folder, repository in stand_ins.items():
        objects = f"{folder}-objects" if has_views else str(repository.common / "objects")
        with suppress(OSError):  # only a file that asks git fails then
            repository.copy_to(folder, objects)


def _place_stand_ins(stand_ins: Mapping[Path, Repository], copy: PrivateCopy) -> None:
    for folder, repository in stand_ins.items():
        with suppress(OSError):  # the twin of a large submodule is a link to the original, which the guard protects
            repository.place(folder, Path(copy.twin(str(repository.root))))


def _git_files(repositories: Sequence[Repository], copy_root: str = "") -> dict[str, bytes]:
    files = {}
    for repository in repositories:
        for name, data in without_history(Path(copy_root + str(repository.root))).items():
            files[str(repository.root / GIT / name)] = data
    return files


def _copy_files(folders: Sequence[str], directory: str, copy: PrivateCopy) -> None:
    try:
        ProjectCopier(copy.root, LEFT_OUT, may_link=copy.is_guarded).copy(folders, directory)
    except OSError as error:
        text = f"the private copy of {folders[0]}, in which the file first runs, cannot be made: {error.strerror}"
        raise Refused(text, rule="private-copy", fix=f"set TMPDIR to a folder with room, or {IN_PLACE}") from None


def _open_caches(project: str, scratch: Path) -> Iterator[str]:
    """Yield the caches that exist, so that nothing is downloaded twice. The others move into `scratch`."""
    for variable, default in _CACHES.items():
        folder = os.environ.get(variable) or os.path.expanduser(default)
        if os.path.isdir(folder):
            if not is_below(project, os.path.realpath(folder)):
                yield folder
        elif folder:
            os.environ[variable] = str(scratch / variable)
            (scratch / variable).mkdir()
