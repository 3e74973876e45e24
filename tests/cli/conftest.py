"""The command line in a directory of its own: in this process, as a real one, or on a terminal."""

from __future__ import annotations

import contextlib
import io
import os
import pty
import re
import selectors
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from hexdag_lab.cli import main

COMMAND = [sys.executable, "-m", "hexdag_lab"]
ANSI = re.compile(r"\x1b(\[[0-9;?]*[A-Za-z]|\][^\x07]*\x07)")


class Shell:
    """Runs `hexdag-lab` in one directory; `command` starts it in a process of its own."""

    def __init__(self, home: Path) -> None:
        self.home, self.command = home, COMMAND
        self.environment = {**os.environ, "COLUMNS": "120", "PYTHONPATH": os.pathsep.join([*sys.path, ""])}
        self.environment.pop("HEXDAG_STORE", None)
        self._children: list[subprocess.Popen[Any]] = []
        self._terminals: list[int] = []

    def __call__(self, *arguments: str, code: int = 0) -> str:
        """What a command prints; it must end with that exit code, and show no traceback of ours."""
        done = self.run(*arguments)
        return as_wanted(done.stdout + done.stderr, done.returncode, code)

    def run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """A command and how it ended; without a terminal. It runs in this process: a start of Python takes longer."""
        out, err = io.StringIO(), io.StringIO()
        on_term = signal.getsignal(signal.SIGTERM)
        with (
            contextlib.chdir(self.home), contextlib.redirect_stdout(out), contextlib.redirect_stderr(err),
            Path(os.devnull).open() as nothing, patch.dict(os.environ, self.environment, clear=True),
            patch.object(sys, "stdin", nothing), patch.object(sys, "path", [*sys.path]),
        ):  # fmt: skip
            try:
                code = main(arguments)
            except SystemExit as end:  # usage
                code = end.code
            finally:
                signal.signal(signal.SIGTERM, on_term)
        return subprocess.CompletedProcess(arguments, code, out.getvalue(), err.getvalue())

    def elsewhere(self, *arguments: str, code: int = 0) -> str:
        """The same from another process: for a test that leads the lab itself."""
        child = self.start(*arguments)
        text, _ = child.communicate(timeout=100)
        return as_wanted(text, child.returncode, code)

    def shows(self, text: str, *arguments: str, seconds: float = 100) -> None:
        """Repeat a command until it shows some text."""
        until(lambda: text in self.run(*arguments).stdout, seconds, every=0.2)

    def start(self, *arguments: str) -> subprocess.Popen[str]:
        """A command that goes on while the test does something else; without a terminal."""
        child = subprocess.Popen(
            [*self.command, *arguments], cwd=self.home, env=self.environment, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        )  # fmt: skip
        self._children.append(child)
        return child

    def on_terminal(self, *arguments: str, lines: int = 40) -> Terminal:
        """A command on a terminal of its own."""
        ours, theirs = pty.openpty()
        child = subprocess.Popen(
            [*self.command, *arguments], cwd=self.home,
            env={**self.environment, "TERM": "xterm", "LINES": str(lines)},
            stdin=theirs, stdout=theirs, stderr=theirs, start_new_session=True,
        )  # fmt: skip
        os.close(theirs)
        self._children.append(child)
        self._terminals.append(ours)
        return Terminal(child, ours)

    def end(self) -> None:
        for child in self._children:
            if child.poll() is None:
                child.send_signal(signal.SIGKILL)
            child.wait()
            if child.stdout is not None:
                child.stdout.close()
        for terminal in self._terminals:
            os.close(terminal)


class Terminal:
    """A process on a pseudo-terminal: what it shows, and what a person types."""

    def __init__(self, child: subprocess.Popen[bytes], fd: int) -> None:
        self.child, self._fd, self.shown = child, fd, ""
        self.raw = b""  #: with its escape codes

    def wait_for(self, text: str, timeout: float = 100) -> None:
        """Read until some text has been shown."""
        give_up = time.monotonic() + timeout
        while text not in self.shown:
            assert time.monotonic() < give_up, f"{text!r} was not shown in:\n{self.shown[-3000:]}"
            assert self.read(), f"it ended without {text!r} in:\n{self.shown[-3000:]}"

    def type(self, text: str) -> None:
        os.write(self._fd, text.encode())

    def end(self, timeout: float = 100) -> int:
        """Read until the process has ended; its exit code."""
        give_up = time.monotonic() + timeout
        while self.read():
            assert time.monotonic() < give_up, f"it did not end:\n{self.shown[-3000:]}"
        return self.child.wait(10)

    def read(self) -> bool:
        """Read what is there; False once the other end is closed."""
        with selectors.DefaultSelector() as selector:  # `select.select` fails from the 1,024th descriptor on
            selector.register(self._fd, selectors.EVENT_READ)
            if not selector.select(0.1):
                return True
        try:
            data = os.read(self._fd, 65536)
        except OSError:
            return False
        self.raw += data
        self.shown = ANSI.sub("", self.shown + data.decode("utf-8", "replace"))  # a read may end within a code
        return bool(data)


def as_wanted(text: str, ended: int, code: int) -> str:
    assert ended == code, text
    assert "Traceback" not in text
    return text


@pytest.fixture
def shell(tmp_path: Path) -> Iterator[Shell]:
    made = Shell(tmp_path)
    yield made
    made.end()


def until(met: Callable[[], Any], seconds: float = 30, every: float = 0.02) -> None:
    """Wait until something holds."""
    give_up = time.monotonic() + seconds
    while not met():
        assert time.monotonic() < give_up, "it did not come about"
        time.sleep(every)
