"""`hexdag-lab check` says at a terminal what it is doing."""

import io
import sys

import pytest

from hexdag_lab.cli.main import main
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.finding import failed
from hexdag_lab.judge.plain_files.judging.versions import BaseScore
from hexdag_lab.judge.plain_files.reporting.first_answer import FirstAnswer

ERASE_LINE = "\x1b[2K"
SHOW_CURSOR = "\x1b[?25h"
ANSWER = FirstAnswer(
    "job.py",
    MainScore("f1", 0.85, "max", "", "", 900),
    (failed("overlap", "Rows are shared", "split"),),
    BaseScore("v2", 0.837),
)


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.fixture
def check_with(tmp_path, monkeypatch, capsys):
    """Runs the command with a check that has one step and a first answer, asks its question, and is refused."""

    def check_request(request, lab, options, screen):
        screen.progress("Running [b]v2\x1b[2J")
        screen.on_answer(ANSWER)
        assert screen.agrees("no namespaces")
        raise Refused("it ends here", rule="cell-fails", fix="fix it")

    def run(stderr):
        def answer(question):
            stderr.write("QUESTION")
            return "y"

        monkeypatch.setattr("hexdag_lab.judge.cli.check_file.typed_answer", answer)
        monkeypatch.setattr(sys, "stderr", stderr)
        assert main(["check", "job.py", "--store", "memory://"]) == 2
        assert capsys.readouterr().out == ""
        return stderr.getvalue()

    (tmp_path / "job.py").write_text("x = 1\n")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TERM", "xterm")
    for name in ("FORCE_COLOR", "TTY_COMPATIBLE", "TTY_INTERACTIVE"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr("hexdag_lab.judge.cli.check_file.check_request", check_request)
    return run


def test_a_terminal_shows_the_step_and_erases_it_before_a_question_and_at_the_end(check_with):
    before, after = check_with(Terminal()).split("QUESTION")
    assert "Running [b]v2" in before
    assert "First answer, being confirmed: f1 0.850 on 900 rows; v2 had 0.837" in before
    assert "Rows are shared" in before
    assert "\x1b[2J" not in before
    assert before.endswith(ERASE_LINE)
    assert "it ends here" in after.rpartition(SHOW_CURSOR)[2]


def test_a_pipe_gets_no_progress(check_with):
    shown = check_with(io.StringIO())
    assert shown.startswith("QUESTION")
    assert "\x1b" not in shown
    assert "First answer" not in shown


@pytest.mark.parametrize("flags", [[], ["--json"], ["--markdown"]])
def test_an_interrupt_leaves_the_first_answer_but_no_json_or_markdown(check_with, monkeypatch, capsys, flags):
    def check_request(request, lab, options, screen):
        screen.on_answer(ANSWER)
        raise KeyboardInterrupt

    monkeypatch.setattr("hexdag_lab.judge.cli.check_file.check_request", check_request)
    assert main(["check", "job.py", "--store", "memory://", *flags]) == 130
    out, err = capsys.readouterr()
    assert (err if flags else out).startswith("First answer, not confirmed: f1 0.850 on 900 rows; v2 had 0.837\n✕ Rows")
    assert bool(out) != bool(flags)
