"""What the lab prints fits any terminal, and one screen."""

import io
import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main


def terminal(monkeypatch, encoding, errors="strict"):
    stream = io.TextIOWrapper(io.BytesIO(), encoding, errors, write_through=True)
    monkeypatch.setattr(sys, "stdout", stream)
    return stream.buffer


@pytest.mark.parametrize(
    ("encoding", "errors", "shown"),
    [
        ("latin-1", "strict", "0.8 \\u2192 0.9 ±0.1\\u2026 é \\u65e5"),
        ("ascii", "surrogateescape", "0.8 \\u2192 0.9 \\xb10.1\\u2026 \\xe9 \\u65e5"),
        ("ascii", "replace", "0.8 ? 0.9 ?0.1? ? ?"),
        ("utf-8", "strict", "0.8 → 0.9 ±0.1… é 日"),
    ],
)
def test_a_script_with_a_lab_can_print_any_text(monkeypatch, encoding, errors, shown):
    written = terminal(monkeypatch, encoding, errors)
    with hx.Lab(pool="inline", store="memory://"):
        print("0.8 → 0.9 ±0.1… é 日")
    assert written.getvalue().decode(encoding).strip() == shown


def test_a_command_can_print_to_a_terminal_in_ascii(monkeypatch):
    written = terminal(monkeypatch, "ascii")
    with pytest.raises(SystemExit, match="0"):
        main(["improve", "--help"])
    assert b"--may-change" in written.getvalue()
    assert sys.stdout.errors != "strict"


def test_versions_and_results_print_without_their_bytes():
    def size(text):
        return text

    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(size), inputs={"text": "x" * 3000})
        run.wait(30)
        assert len(repr(run.versions)) < 200
        assert "xxx" not in repr(run.state.inputs)


def test_the_plumbing_of_a_study_is_not_offered():
    assert {"find_lab", "seat_newcomer", "run_type"}.isdisjoint(dir(object.__new__(hx.Study)))
