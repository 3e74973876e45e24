"""What nodes print on a lab's own workers is seen where the script runs that has started them."""

from __future__ import annotations

import io
import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.runtime.pools.local.cluster import Echo
from tests.runtime.kit import until


@pytest.fixture
def echo(tmp_path):
    made = Echo(tmp_path)
    yield made
    made.end()


def test_what_comes_in_pieces_arrives_whole_and_in_order(echo, tmp_path, capsys):
    said, seen = "reading the table\ncafé ☕\n".encode(), ""
    for place in range(len(said)):
        with (tmp_path / "stdout").open("ab") as out:
            out.write(said[place : place + 1])
        echo.wake()
        seen += capsys.readouterr().out
    echo.end()
    assert seen + capsys.readouterr().out == said.decode()


def test_each_stream_goes_to_its_own_and_the_end_waits_for_the_last_word(echo, tmp_path, capsys):
    (tmp_path / "stdout").write_text("a\n" * 50_000)
    (tmp_path / "stderr").write_text("b\n")
    echo.end()
    assert capsys.readouterr() == ("a\n" * 50_000, "b\n")


def test_a_notebook_shows_it_beside_the_run_and_not_twice(echo, tmp_path, monkeypatch):
    cell = type("OutStream", (io.StringIO,), {"__module__": "ipykernel.iostream"})()
    monkeypatch.setattr(sys, "stdout", cell)
    (tmp_path / "stdout").write_text("a\n")
    echo.end()
    assert cell.getvalue() == ""


def speaks():
    import subprocess
    import sys

    print("reading the table")
    print("half a line", end="", flush=False)
    print("careful", file=sys.stderr)
    subprocess.run(["echo", ", and a program"], check=True)
    return 3


@pytest.mark.slow
@pytest.mark.dask
def test_a_script_sees_all_that_a_node_prints(capsys):
    with hx.Lab(workers=1, store="memory://") as lab:
        assert lab.start(hx.Dag.of(speaks)).wait(60) == {"speaks": 3}
        seen = []
        until(lambda: seen.append(capsys.readouterr()) or "program" in "".join(out for out, _ in seen))
    seen.append(capsys.readouterr())
    out, err = map("".join, zip(*seen, strict=True))
    assert sorted(out.replace("half a line", "").split("\n")) == ["", ", and a program", "reading the table"]
    assert "half a line" in out
    assert err == "careful\n"
