"""`KeptResults`: the predictions that a file's history keeps of its versions, for as long as they hold."""

from __future__ import annotations

import os
import socket
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path

from hexdag_lab.core.runs.files import Files, LabLocation, Stamp
from hexdag_lab.judge.file_changes.history.code import statement_keys
from hexdag_lab.judge.file_changes.history.settings import FileSettings, name_of, text_of
from hexdag_lab.judge.plain_files.judging.first_stage import CheckedFile
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import ScoredRun, read_scored_run
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode
from hexdag_lab.judge.plain_files.source.conditions import conditions_of
from hexdag_lab.worker.files.stamps import Disk
from hexdag_lab.worker.files.watch import FileRead, stamps_of

from .base import EarlierChecks

FORMAT = 4  #: of a result. With another, nothing that was kept is used


class KeptResults:
    """Finds and collects results. A key has code, settings and libraries; the data is compared when one is read.

    Attributes:
        new: The results of this comparison, by key.
    """

    def __init__(self, checked: CheckedFile, earlier: EarlierChecks, settings: FileSettings) -> None:
        self._request = checked.request
        self._earlier = earlier
        self._home = Path(checked.request.path).parent
        self._todays_settings = settings.files
        self._todays_data = _data_of(checked, settings)
        self.new: dict[str, bytes] = {}

    def _settings_of(self, code: BaseCode) -> dict[str, bytes]:
        """Return the settings files with which some code runs, by name."""
        own = {name_of(path, self._home): content for path, content in code.settings.items()}
        return {**self._todays_settings, **own}

    def _key(self, code: BaseCode, metric: str) -> str:
        request = self._request
        modules = [(path, statement_keys({1: text})) for path, text in sorted(code.modules.items())]
        options = metric, request.cell, request.metric, request.args
        settings = self._settings_of(code)
        text = "\n".join([*code.cells.values(), *code.modules.values(), *map(text_of, settings.values())])
        parts = FORMAT, statement_keys(code.cells), modules, options, sorted(settings.items()), conditions_of(text)
        return sha256(repr(parts).encode(errors="replace")).hexdigest()

    def get(self, code: BaseCode, metric: str) -> ScoredRun | None:
        """Return what is known of some code on today's data; None if nothing is."""
        data = None if self._todays_data is None else self._earlier.result(self._key(code, metric))
        if data is None:
            return None
        try:
            scored, stamps = read_scored_run(data)
        except ValueError:
            return None
        host = socket.gethostname()
        # Relative paths count from where the file is now, so a moved project keeps its results.
        return scored if Disk(LabLocation(host)).change(Files(stamps, self._request.directory, host)) == "" else None

    def keep(self, code: BaseCode, metric: str, scored: ScoredRun) -> None:
        """Note a result, unless it depends on what cannot be watched, such as a server."""
        if self._todays_data is None or not set(scored.modules) <= code.modules.keys():
            return
        stamps = dict(self._todays_data)
        settings = self._settings_of(code)
        data = (path for path in scored.files if name_of(path, self._home) not in settings)
        opened: dict[FileRead, bool] = {(path, "file"): False for path in data}
        for stamp in stamps_of(opened, self._request.directory, Disk(LabLocation())):
            stamps.setdefault(stamp.path, stamp)
        self.new[self._key(code, metric)] = scored._replace(files=()).to_bytes(tuple(stamps.values()))


def _data_of(checked: CheckedFile, settings: FileSettings) -> Mapping[str, Stamp] | None:
    """Return the stamps of the files that the run has read, apart from those that are part of the key."""
    if checked.sources is None:
        return None
    home = Path(checked.request.path).parent
    in_key = {os.path.normpath(home / name) for name in (*checked.result.inputs.modules, *settings.files)}
    folder = checked.sources.folder
    stamps = checked.sources.stamps
    return {stamp.path: stamp for stamp in stamps if os.path.normpath(Path(folder, stamp.path)) not in in_key}
