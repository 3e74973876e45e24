"""What the first run has depended on, so that a later call can tell whether its result still holds."""

from __future__ import annotations

import linecache
import os
import re
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from hexdag_lab.judge.plain_files.running.first_run.plain_run import PlainRun
from hexdag_lab.judge.plain_files.running.tracing.own_modules import OwnModule

from .result import RunInputs

#: What another program reads is not seen, and a database's driver may connect without Python's sockets.
_READS_UNSEEN = re.compile(
    r"^\s*(\w+\s*=\s*)?!(?!pip )|^%%?(bash|sh|sx|sql|script)\b|\bsubprocess\b|\bos\.(system|popen)\b", re.MULTILINE
)
_REMOTE_READER = re.compile(r"read_(sql|gbq|database)")


class InputWatch:
    """Notes whether this process connects to a server from now on."""

    def __init__(self) -> None:
        self._has_connected = False
        sys.addaudithook(self._note)

    def _note(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event == "socket.connect" and isinstance(arguments[1], tuple):
            self._has_connected = True

    def inputs_of(self, run: PlainRun, modules: Mapping[str, OwnModule]) -> RunInputs:
        """Return the inputs of a run that has just ended."""
        home = run.path.parent
        files = {module.path: os.path.normpath(Path(home, module.path)) for module in modules.values()}
        user_files = {path: file for path, file in files.items() if run.writer_of(file) is None}
        texts = {path: "".join(linecache.getlines(file)) for path, file in user_files.items()}
        reads = [read for facts in run.facts for read in facts.files.inputs]
        reads += [(run.copy.original(file), "file") for file in user_files.values()]
        code = "\n".join([*run.file.texts.values(), *texts.values()])
        is_complete = not (self._has_connected or _READS_UNSEEN.search(code) or _has_remote_read(run))
        written = frozenset(path for facts in run.facts for path in facts.files.written)
        return RunInputs(texts, tuple(dict.fromkeys(reads)), is_complete, run.copy.kind != "none", written=written)


def _has_remote_read(run: PlainRun) -> bool:
    reads = (result for result in run.trace.results if not result.is_own)
    return any("://" in read.source or _REMOTE_READER.match(read.key.function) for read in reads)
