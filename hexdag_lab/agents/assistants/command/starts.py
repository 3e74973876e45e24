"""Starts a command again and again for one study, and serves it the study's tools."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO

from hexdag_lab.agents.assistants.tools.agent_in_study import INSTRUCTIONS, AgentInStudy
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.base.secrets import masked_known
from hexdag_lab.core.base.wording import span
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.lab.study.study import Study
from hexdag_lab.mcp import Served, server_of

from .outcome import StartOutcome, read_outcome
from .programs import TOKEN, AgentProgram, filled_in, mcp_settings, with_arguments
from .providers import Provider

MOST_VAIN_STARTS = 3  #: in a row without an experiment
POLL_INTERVAL = 0.1  #: seconds
LAST_OUTPUT = 1 << 18  #: bytes that are kept, enough for a report of the cost
FIRST_PAUSE, MAX_PAUSE = 2.0, 600.0  #: seconds before another start; they double while a usage limit lasts
REPORT_WAIT = 15.0  #: seconds that a program with a cost limit gets to end by itself
MIN_DOLLARS = 0.01  #: less is not worth a start
READ_PAUSE = 0.01  #: seconds between two reads, so that a flood of output takes no core from the experiments
GUARD = Path(__file__).with_name("guard.py")


class _TimedToolbox(Toolbox):
    """Knows when its agent has last called a tool."""

    called_at = 0.0
    call_count = 0

    def enter(self, *, counted: bool = True) -> None:
        self.called_at = time.monotonic()
        self.call_count += 1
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
        return self._data.decode(errors="replace")


class CommandStarts:
    """The starts of one command in one study. `patience`: seconds without a call, after which it counts as hung."""

    def __init__(self, program: AgentProgram, patience: float, study: Study, cost: float | None) -> None:
        self._program = program
        self._patience = patience
        self._study = study
        self._cost = cost
        self._part = AgentInStudy(study)
        self._toolbox = _TimedToolbox(self._part.lab, study.agent, study=study.id)

    def run(self) -> None:
        """Return when the agent is done, or the study has ended."""
        if self._part.is_over():
            return
        agent = self._study.agent
        server = server_of(self._toolbox, tools=self._part.tools, about=INSTRUCTIONS, focused=True)
        with Served(self._part.lab, (agent,), 0, servers={agent: server}) as served:
            self._keep_starting(served.url, served.tokens[agent])

    def _keep_starting(self, url: str, token: str) -> None:
        vain_starts = 0
        pause = FIRST_PAUSE
        while not self._part.is_over():
            before = self._part.experiments()
            outcome = self._start(url, token) if self._cost is None else self._start_within(self._cost, url, token)
            if outcome is None or self._part.is_over():
                return
            if self._part.experiments() > before:
                vain_starts = 0
                pause = FIRST_PAUSE
            elif outcome.is_passing:
                self._study.report_idle(f"it waits and tries again, because it {outcome.text}")
                self._pause(pause)
                pause = min(2 * pause, MAX_PAUSE)
            else:
                vain_starts += 1
            if vain_starts == MOST_VAIN_STARTS:
                self._study.report_done(
                    f"{vain_starts} starts in a row made no experiment; the last one {outcome.text}"
                )

    def _pause(self, seconds: float) -> None:
        until = time.monotonic() + seconds
        while time.monotonic() < until and not self._part.is_over():
            time.sleep(POLL_INTERVAL)

    def _start_within(self, limit: float, url: str, token: str) -> StartOutcome | None:
        """Run the command once with what is left of its cost limit. Return None if that is used up."""
        spent = study_of(self._study.feed.state).charged.get(self._study.agent, 0.0)
        left = round(limit - spent, 4)
        if left < MIN_DOLLARS:
            why = f"its cost limit of ${limit:g} is used up; a start that reports no cost counts in full"
            self._study.report_done(why)
            return None
        self._study.report_cost(limit)  # first, because a start that is killed never says what it has spent
        calls = self._toolbox.call_count
        outcome = self._start(url, token, self._program.cost_flag, f"{left:g}", "--output-format", "json")
        if outcome.cost is not None:
            self._study.report_cost(spent + outcome.cost)
        elif outcome.is_passing and self._toolbox.call_count == calls:  # its provider has turned it away
            self._study.report_cost(spent)
        elif not self._part.is_over():
            self._study.report_done(f"it reported no cost, so its ${limit:g} count as spent; it {outcome.text}")
        return outcome

    def _start(self, url: str, token: str, *arguments: str) -> StartOutcome:
        """Run the command once, and say how it has ended."""
        find_provider = self._program.find_provider
        provider = Provider("") if find_provider is None else find_provider()  # now, so that no secret is stored
        server = [sys.executable, "-m", "hexdag_lab", "mcp", "--url", url]
        prompt = f"{INSTRUCTIONS}\nYou are {self._study.agent}, and nobody can answer questions. Improve the score."
        with TemporaryDirectory(prefix="hexdag-agent-", ignore_cleanup_errors=True) as folder:
            config, empty = Path(folder, "mcp.json"), Path(folder, "work")
            settings = mcp_settings(server, token, **dict(self._program.server_options))
            config.write_text(json.dumps(settings), "utf-8")
            empty.mkdir()
            variables = {name: value for name, value in os.environ.items() if not name.startswith("HEXDAG_")}
            variables |= {TOKEN: token, "HEXDAG_MCP_URL": url, "HEXDAG_MCP_CONFIG": str(config)}
            variables |= {"HEXDAG_PROMPT": prompt, "PWD": str(empty)}
            variables.update(self._program.variables + provider.secrets)
            words = with_arguments(self._program.command, *provider.arguments, *arguments)
            command = filled_in(words, prompt, str(config), server)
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
                ending = self._watch(guard)
                has_failed = bool(guard.returncode)
            finally:
                guard.terminate()
                guard.wait()
        text = masked_known(output.text(), (token, *dict(provider.secrets).values()), mask="***")
        return read_outcome(ending, text, has_failed=has_failed)

    def _watch(self, guard: subprocess.Popen[bytes]) -> str:
        self._toolbox.called_at = time.monotonic()
        while not self._part.is_over():
            with suppress(subprocess.TimeoutExpired):
                return f"exited with {guard.wait(POLL_INTERVAL)}"
            if time.monotonic() - self._toolbox.called_at > self._patience:
                return f"called no tool for {span(self._patience)}"
        if self._cost is not None:  # its report frees the rest of its limit for a request for changes
            with suppress(subprocess.TimeoutExpired):
                guard.wait(REPORT_WAIT)
        return "was no longer needed"
