"""`VersionResults`: what is known of one version so far, and the process in the sandbox that finds out more."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from queue import SimpleQueue

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.judge.file_changes.history.settings import text_of
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.judging.reruns import Reruns
from hexdag_lab.judge.plain_files.judging.version_runs.process import VersionJob, measure_version
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import ScoredRun, Stage, read_scored_run
from hexdag_lab.judge.plain_files.running.confinement.child import CellProcess
from hexdag_lab.judge.plain_files.running.confinement.private_copy import project_folders
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode

MAX_SEARCHED_FILES = 20_000
_STRING = re.compile(r"""["']([^"'\n]+)(?=["'])""")
_WORD = re.compile(r"""[^\s"',=:\[\]{}]+""")
_NO_DATA_FOLDERS = ("__pycache__", "node_modules", "site-packages")


class VersionResults:
    """One side of a comparison. Its process starts when it is needed, and ends with the `stack`.

    Attributes:
        known: None until it has run.
        has_run: Whether a process was started for it.
    """

    def __init__(self, code: BaseCode, job: VersionJob, reruns: Reruns, stack: ExitStack) -> None:
        self.code = code
        self.job = job
        self.known = job.known
        self.has_run = False
        self._reruns = reruns
        self._stack = stack
        self._answers = SimpleQueue[ScoredRun | Refused]()

    def start(self, stage: Stage) -> None:
        """Begin what leads to a stage, unless that is known. Raises `Refused` if nothing may run."""
        if self.has_run or self._has(stage):
            return
        variant = Variant(self.code.cells, self.code.modules, settings=self.code.settings)
        files = list(named_files(self._reruns, self.code))
        job = self.job._replace(known=self.known)
        reader = self._stack.enter_context(ThreadPoolExecutor(1))  # it is joined after the process has ended
        process = self._stack.enter_context(self._reruns.start(measure_version, variant, job, files=files))
        self.has_run = True
        reader.submit(self._read, process)  # a full pipe would stop the process while we wait for the other side

    def _has(self, stage: Stage) -> bool:
        known = self.known
        if known is None:
            return False
        # The first run keeps no predictions of a cross-validation, and each later stage needs them.
        lacks_predictions = bool(known.metric.name) and not len(known.test.fits)
        return known.stage >= stage and (stage == Stage.RUN or not lacks_predictions)

    def _read(self, process: CellProcess) -> None:
        try:
            while True:
                self._answers.put(read_scored_run(process.receive(is_plain=True))[0])
        except Refused as refused:
            self._answers.put(refused)
        except Exception as error:  # code in the sandbox can write to the pipe, and the stack closes it
            self._answers.put(Refused(f"its answer cannot be read ({type(error).__name__})", rule="cell-fails"))

    def until(self, stage: Stage) -> ScoredRun:
        """Return what is known at a stage. Raises `Refused` if the version does not get there."""
        self.start(stage)
        while not self._has(stage):
            answer = self._answers.get()
            if isinstance(answer, Refused):
                self._answers.put(answer)  # nothing follows it, so a later call would wait forever
                raise answer
            self.known = answer
        assert self.known is not None
        return self.known


def named_files(reruns: Reruns, code: BaseCode) -> Iterator[str]:
    """Yield the project's files that some code names and the present code does not, such as a base's table."""
    request = reruns.recorded.request
    present_code = "\n".join([*request.file.texts.values(), *reruns.recorded.module_texts.values()])
    strings = set(_STRING.findall(code.text)) - set(_STRING.findall(present_code))
    strings |= {word for content in code.settings.values() for word in _WORD.findall(text_of(content))}
    names = {Path(string).name for string in strings} - {""}
    if not names:
        return
    searched = 0
    for top in project_folders(Path(request.path), Path(request.directory), code.text):
        for folder, folders, files in os.walk(top):
            # Hidden files have the user's secrets and the lab's.
            folders[:] = [name for name in folders if name[0] != "." and name not in _NO_DATA_FOLDERS]
            named = (name for name in files if name[0] != "." and not names.isdisjoint([name, Path(name).stem]))
            yield from (str(Path(folder, name)) for name in named)
            searched += len(files)
            if searched > MAX_SEARCHED_FILES:
                return
