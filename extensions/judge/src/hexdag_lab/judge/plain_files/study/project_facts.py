"""Gathers what a file's project expects of a change."""

from __future__ import annotations

from pathlib import Path

from hexdag_lab.core.dag.code_review import libraries_in
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import ProjectFacts
from hexdag_lab.judge.plain_files.judging.loading_files import loading_of, project_root
from hexdag_lab.judge.plain_files.running.confinement.private_copy import is_shared_folder
from hexdag_lab.judge.plain_files.source.project.installed import modules_of
from hexdag_lab.judge.plain_files.source.project.requirements import installed_by, requirement_files, requirements_in
from hexdag_lab.judge.plain_files.source.request import FileRequest


def read_project(request: FileRequest, plan: FilePlan) -> ProjectFacts:
    """Return what the other files of the user's project say. One that cannot be read says nothing."""
    file = Path(request.path)
    root = project_root(request)
    folders = [folder for folder in file.parents if folder.is_relative_to(root)]
    lists = {
        path: names for folder in folders for path in requirement_files(folder) if (names := requirements_in(path))
    }
    texts = list(request.file.texts.values())
    imported = libraries_in(texts) | {name.partition(".")[0] for name in plan.first_run.packages}
    own = {name for folder in folders for name in _own_modules(folder)}  # they are no libraries
    listed = {name for names in (*lists.values(), *map(installed_by, texts)) for name in names}
    loading = loading_of(request, plan.model.saved_as)
    return ProjectFacts(
        libraries=tuple(sorted(modules_of(listed | imported) | imported | own)),
        requirement_files=tuple(path.relative_to(root).as_posix() for path in lists),
        loaded_files=loading.files,
        loaders=loading.loaders,
        loader_needs=loading.needs,
    )


def _own_modules(folder: Path) -> list[str]:
    """Return the names of the user's modules and packages in a folder."""
    if is_shared_folder(folder):
        return []
    paths = (path for pattern in ("*.py", "*/") for path in folder.glob(pattern) if path.stem.isidentifier())
    # A folder without code is no package: one of logs may be named after a library.
    return [path.stem for path in paths if path.suffix == ".py" or any(path.glob("*.py"))]
