"""Sorts what a run has read into its settings and its data. The settings are part of its version."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from hexdag_lab.core.base.secrets import is_secret_name
from hexdag_lab.core.runs.files import Stamp
from hexdag_lab.judge.file_changes.history.code import FileCode, statement_keys
from hexdag_lab.judge.file_changes.history.settings import (
    ARGUMENTS,
    MAX_SETTINGS_BYTES,
    FileSettings,
    digest_of_file,
    is_secret_file,
    name_of,
    read_settings,
    text_of,
)
from hexdag_lab.judge.plain_files.running.confinement.private_copy import project_folders
from hexdag_lab.judge.plain_files.source.bases.base_settings import TABLE_SUFFIXES
from hexdag_lab.judge.plain_files.source.other_programs import files_of_programs
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.judge.plain_files.source.run_all import digest_of
from hexdag_lab.worker.files.stamps import UNSTEADY, status

from .first_stage import CheckedFile

if TYPE_CHECKING:
    from .version_runs.read_tables import TableFiles

MAX_OTHER_FILES = 50  #: more of them are a collection, such as of images or documents
MIN_WORDS_OF_DATA = 200  #: in a file of a run that scores nothing
_CONFIGURATION_SUFFIXES = (".cfg", ".conf", ".ini", ".ipynb", ".py", ".sql", ".toml", ".yaml", ".yml")
_READ_VARIABLE = re.compile(r"""(?:getenv\(|environ\.get\(|environ\[)\s*["'](\w+)["'](?!\]\s*=[^=])""")
#: These differ between a terminal and a kernel, or from one CI job to the next.
_OF_THE_SESSION = re.compile(r"HOME|\w*PATH|PWD|TMP\w*|TEMP|USER\w*|LOGNAME|HOSTNAME|CI|(GITHUB|JPY|JUPYTER|SLURM)_\w+")

_Role = Literal["setting", "table", "rows"]
OUTPUT_SUFFIXES = (".html", ".jpeg", ".jpg", ".log", ".md", ".pdf", ".png", ".svg", ".txt")


def settings_of_run(checked: CheckedFile, code: FileCode) -> FileSettings:
    """Return the settings of a file that has run. `code` is the whole file, also below a cell that calls us."""
    request = checked.request
    home = code.path.parent
    stamps = _stamps_by_name(checked, code)
    roles = _roles(checked, stamps)
    project = project_folders(code.path, Path(request.directory), request.file.text())
    # A base starts no program, but gets what today's has made. So their files cannot be compared.
    started = files_of_programs([*request.file.texts.values(), *code.modules.values()], Path(request.directory))
    started = [path for path in started if path != code.path and str(path) not in checked.result.inputs.written]
    of_programs = {name_of(path, home): digest_of_file(path) for path in started}
    files = {}
    for name, (path, stamp) in stamps.items():
        is_in_project = any(path.is_relative_to(folder) for folder in project)
        # If it was saved during the run, nobody knows which content that has read.
        may_be_kept = roles[name] == "setting" and is_in_project and stamp.digest != UNSTEADY
        if may_be_kept and name not in of_programs and (content := read_settings(home / name)) is not None:
            files[name] = content

    def digests(role: _Role) -> dict[str, str]:
        return {name: stamp.digest for name, (_, stamp) in stamps.items() if roles[name] == role}

    is_whole = statement_keys(request.file.texts) == statement_keys(code.cells)
    rows = digest_of(sorted(digests("rows").items()))
    settings = FileSettings(files, digests("setting") | of_programs, digests("table"), rows, is_whole)
    return with_call(settings, request, code)


def with_call(settings: FileSettings, request: FileRequest, code: FileCode) -> FileSettings:
    """Add a script's arguments, and the environment variables that some code reads."""
    text = "\n".join([*code.cells.values(), *code.modules.values()])
    # A kernel that has run the cells has the variables of `.env`, and a terminal has not.
    names = [] if "dotenv" in text else _READ_VARIABLE.findall(text)
    names = [name for name in names if not (is_secret_name(name) or _OF_THE_SESSION.fullmatch(name))]
    variables = {name: digest_of(os.environ.get(name)) for name in names}
    return settings._replace(digests={**settings.digests, ARGUMENTS: digest_of(*request.args)}, variables=variables)


def _stamps_by_name(checked: CheckedFile, code: FileCode) -> dict[str, tuple[Path, Stamp]]:
    """Return the stamps of what the run has read and not written, apart from its code."""
    home = code.path.parent
    written = checked.result.inputs.written
    modules = {*code.modules, *checked.result.inputs.modules}
    stamps = {}
    for stamp in checked.stamps:
        path = Path(os.path.normpath(Path(checked.request.directory, stamp.path)))
        name = name_of(path, home)
        is_code = name in modules or path == code.path
        if stamp.kind not in ("listing", "matches") and not is_code and str(path) not in written:
            stamps[name] = (path, stamp)
    return stamps


def _roles(checked: CheckedFile, stamps: dict[str, tuple[Path, Stamp]]) -> dict[str, _Role]:
    """Classify each file that the run has read as rows, another table or a setting."""
    from .version_runs.read_tables import TableFiles  # it loads pandas, which a stored result does not need

    tables = TableFiles() if checked.first_score is None else checked.first_score.table_files
    # A file that was only looked for has a stamp too, but no digest.
    is_collection = _count_others(path for path, stamp in stamps.values() if stamp.digest) > MAX_OTHER_FILES
    return {
        name: _role(path, tables, is_collection=is_collection) if stamp.kind == "file" else "rows"
        for name, (path, stamp) in stamps.items()
    }


def _count_others(paths: Iterable[Path]) -> int:
    return sum(path.suffix.lower() not in _CONFIGURATION_SUFFIXES for path in paths)


def _role(path: Path, tables: TableFiles, *, is_collection: bool) -> _Role:
    """Classify a file as the scored rows, another table or a setting, by its use, its suffix and its size."""
    if path.name in tables.with_rows:
        return "rows"
    suffix = path.suffix.lower()
    is_table = path.name in tables.others or suffix in TABLE_SUFFIXES
    if suffix in _CONFIGURATION_SUFFIXES or (is_secret_file(path) and not is_table):
        return "setting"
    if not tables.is_located:  # a restore must never overwrite the rows, so a file that may have them counts as data
        may_have_rows = is_table or is_collection or _is_long_enough_for(path, tables.rows or MIN_WORDS_OF_DATA)
        return "rows" if may_have_rows else "setting"
    on_disk = status(str(path))
    is_large = on_disk is not None and on_disk.st_size > MAX_SETTINGS_BYTES
    return "table" if is_collection or (is_table and is_large) else "setting"


def _is_long_enough_for(path: Path, rows: int) -> bool:
    content = read_settings(path)
    if content is None:
        return path.exists()
    return len(re.findall(r"\w+", text_of(content))) >= rows


def stamps_without_outputs(checked: CheckedFile) -> tuple[Stamp, ...]:
    """Return the stamps of what the run has read. A plot or a log that it also writes is no data; a table may be."""
    written = checked.result.inputs.written

    def is_output(stamp: Stamp) -> bool:
        path = Path(os.path.normpath(Path(checked.request.directory, stamp.path)))
        return str(path) in written and path.suffix.lower() in OUTPUT_SUFFIXES

    return tuple(stamp for stamp in checked.stamps if not is_output(stamp))
