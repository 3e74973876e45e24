"""Has the files and databases of a task described, for its model and its voters."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from hexdag_lab.core.base.errors import NoRetry, SchemaError
from hexdag_lab.core.base.secrets import known_secrets, masked_known
from hexdag_lab.core.base.wording import counted
from hexdag_lab.serialization.data_sources import DataSource

from .file_text import GivenFile, list_files
from .given_files import GivenFiles
from .scratch import Scratch

MAX_TEXT = 7600  #: characters about the sources of one input, which stays below 8,000 with its headings


def source_texts(scratch: Scratch, given: GivenFiles) -> dict[str, str]:
    """Return a description for each input that opens files or databases."""
    texts = {}
    for variable, sources in scratch.sources.items():
        paths = [source for source in sources if isinstance(source, Path)]
        databases = [source for source in sources if isinstance(source, DataSource)]
        is_one_folder = len(sources) == len(paths) == 1 and paths[0].is_dir()
        files = _listed(paths, given, names_start_inside=is_one_folder)
        lines = []
        if paths and (is_one_folder or len(files) != 1):
            lines.append(f"{'The folder has' if is_one_folder else 'These paths have'} {counted(len(files), 'file')}.")
        if files or databases:
            lines.append(_described(scratch, variable, files, databases))
        texts[variable] = masked_known("\n".join(lines), known_secrets())  # the sandbox does not know those
    return texts


def _listed(paths: Sequence[Path], given: GivenFiles, *, names_start_inside: bool) -> list[GivenFile]:
    """Code that joins such names to its parameter also works on another folder."""
    files = {}
    for path in paths:
        top = os.path.abspath(path)  # noqa: PTH100 (links stay)
        for file, stat in given.contents[top].files:
            inside = file.removeprefix(top).lstrip(os.sep)
            name = inside if names_start_inside else str(path / inside)
            files[file] = GivenFile(name, file, stat.st_size)
    return list(files.values())


def _described(scratch: Scratch, variable: str, files: list[GivenFile], databases: list[DataSource]) -> str:
    outcome = scratch.describe(files, databases, MAX_TEXT)
    if not outcome.error:
        return str(outcome.value)
    if databases:
        raise NoRetry(SchemaError(f"the input {variable} cannot be read: {outcome.error}"))
    return list_files(files, MAX_TEXT)  # a reader has crashed or hung, and the model can still look by itself
