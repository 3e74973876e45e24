"""Starts a command again and again for one study, and serves it the study's tools."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO

from ..agent_tools.agent_in_study import INSTRUCTIONS, AgentInStudy
from ..agent_tools.toolbox import Toolbox
from ..core.base.safe_text import ANSI
from ..core.base.wording import span
from ..lab.study.study import Study
from ..mcp import Served, server_of
from .programs import TOKEN, filled_in, mcp_settings

MOST_VAIN_STARTS = 3  #: in a row without an experiment
POLL_INTERVAL = 0.1  #: seconds
LAST_OUTPUT = 1000  #: bytes that are kept
READ_PAUSE = 0.01  #: seconds between two reads, so that a flood of output takes no core from the experiments
GUARD = Path(__file__).with_name("guard.py")


class _TimedToolbox(Toolbox):
    """Knows when its agent has last called a tool."""

    called_at = 0.0

    def enter(self, *, counted: bool = True) -> None:
        self.called_at = time.monotonic()
        super().enter(counted=counted)


class _LastOutput:
    """Reads a pipe to its end, and keeps only the last bytes."""

    def __init__(self, pipe: IO[bytes]) -> None:
        self._pipe, self._data = pipe, b""
        self._thread = threading.Thread(target=self._read, name="hexdag-command-output", daemon=True)
        self._thread.start()

    def _read(self) -> None:
        with self._pipe:
            while chunk := os.read(self._pipe.fileno(), 1 << 16):
                self._data = (self._data + chunk)[-LAST_OUTPUT:]
                time.sleep(READ_PAUSE)

    def text(self) -> str:
        self._thread.join(1.0)
        return " ".join(ANSI.sub("", self._data.decode(errors="replace")).split())


class CommandStarts:
    """The starts of one command in one study. `patience`: seconds without a call, after which it counts as hung."""

    def __init__(self, command: Sequence[str], patience: float, study: Study) -> None:
        self._command, self._patience, self._study, self._part = command, patience, study, AgentInStudy(study)
        self._toolbox = _TimedToolbox(self._part.lab, study.agent, study=study.id)

    def run(self) -> None:
        """Return when the agent is done, or the study has ended."""
        if self._part.is_over():
            return
        agent, vain_starts = self._study.agent, 0
        server = server_of(self._toolbox, tools=self._part.tools, about=INSTRUCTIONS, focused=True)
        with Served(self._part.lab, (agent,), 0, servers={agent: server}) as served:
            while not self._part.is_over():
                before = self._part.experiments()
                outcome = self._start(served.url, served.tokens[agent])
                vain_starts = vain_starts + 1 if self._part.experiments() == before else 0
                if vain_starts == MOST_VAIN_STARTS and not self._part.is_over():
                    self._study.report_done(f"{MOST_VAIN_STARTS} starts in a row made no experiment; {outcome}")

    def _start(self, url: str, token: str) -> str:
        """Run the command once, and say how it has ended."""
        server = [sys.executable, "-m", "hexdag_lab", "mcp", "--url", url]
        prompt = f"{INSTRUCTIONS}\nYou are {self._study.agent}, and nobody can answer questions. Improve the score."
        with TemporaryDirectory(prefix="hexdag-agent-", ignore_cleanup_errors=True) as folder:
            config, empty = Path(folder, "mcp.json"), Path(folder, "work")
            config.write_text(json.dumps(mcp_settings(server, token)), "utf-8")
            empty.mkdir()
            variables = {name: value for name, value in os.environ.items() if not name.startswith("HEXDAG_")}
            variables |= {TOKEN: token, "HEXDAG_MCP_URL": url, "HEXDAG_MCP_CONFIG": str(config)}
            variables |= {"HEXDAG_PROMPT": prompt, "PWD": str(empty)}
            command = filled_in(self._command, prompt, str(config), server)
            guard = subprocess.Popen(
                [sys.executable, "-P", str(GUARD), str(os.getpid()), folder, *command],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                cwd=empty,
                env=variables,
                start_new_session=True,
            )
            assert guard.stdout is not None
            output = _LastOutput(guard.stdout)
            try:
                outcome = self._watch(guard)
            finally:
                guard.terminate()
                guard.wait()
        last_words = output.text().replace(token, "***")
        return f"the last one {outcome}" + (f": {last_words}" if last_words else ", without output")

    def _watch(self, guard: subprocess.Popen[bytes]) -> str:
        self._toolbox.called_at = time.monotonic()
        while not self._part.is_over():
            with suppress(subprocess.TimeoutExpired):
                return f"exited with {guard.wait(POLL_INTERVAL)}"
            if time.monotonic() - self._toolbox.called_at > self._patience:
                return f"called no tool for {span(self._patience)}"
        return "was no longer needed"
