"""Finds the folder of a file's project, and gathers what that expects of a change."""

from __future__ import annotations

from pathlib import Path

from ...core.dag.code_review import libraries_in
from ...core.studies.file_plan import FilePlan
from ...core.studies.plan_parts import ProjectFacts
from ..running.confinement.private_copy import is_shared_folder, project_folders
from ..source.project.installed import modules_of
from ..source.project.loaders import Loading, find_loaders
from ..source.project.requirements import installed_by, requirement_files, requirements_in
from ..source.request import FileRequest

#: A folder with such a name is a part of a project.
_INNER_FOLDERS = frozenset({"experiments", "nbs", "notebook", "notebooks", "scripts", "src", "train", "training"})


def read_project(request: FileRequest, plan: FilePlan) -> ProjectFacts:
    """Return what the other files of her project say. One that cannot be read says nothing."""
    file = Path(request.path)
    root = _root_of(file, Path(request.directory))
    folders = [folder for folder in file.parents if folder.is_relative_to(root)]
    lists = {
        path: names for folder in folders for path in requirement_files(folder) if (names := requirements_in(path))
    }
    texts = list(request.file.texts.values())
    imported = libraries_in(texts) | {name.partition(".")[0] for name in plan.first_run.packages}
    own = {name for folder in folders for name in _own_modules(folder)}  # they are no libraries
    listed = {name for names in (*lists.values(), *map(installed_by, texts)) for name in names}
    try:
        loading = find_loaders(root, file, plan.model.saved_as, is_shared=is_shared_folder(root))
    except RecursionError:  # generated code beside her file must not keep a study from opening
        loading = Loading()
    return ProjectFacts(
        libraries=tuple(sorted(modules_of(listed | imported) | imported | own)),
        requirement_files=tuple(path.relative_to(root).as_posix() for path in lists),
        loaded_files=loading.files,
        loaders=loading.loaders,
        loader_needs=loading.needs,
    )


def _own_modules(folder: Path) -> list[str]:
    """Return the names of her modules and packages in a folder."""
    if is_shared_folder(folder):
        return []
    paths = (path for pattern in ("*.py", "*/") for path in folder.glob(pattern) if path.stem.isidentifier())
    # A folder without code is no package: one of logs may be named after a library.
    return [path.stem for path in paths if path.suffix == ".py" or any(path.glob("*.py"))]


def _root_of(file: Path, directory: Path) -> Path:
    root = Path(project_folders(file, directory, "")[0])
    if not file.is_relative_to(root):
        root = file.parent
    is_marked = (root / ".git").exists() or (root / "pyproject.toml").exists()
    if root.name.lower() in _INNER_FOLDERS and not is_marked and not is_shared_folder(root.parent):
        return root.parent
    return root
