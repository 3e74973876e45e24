"""Short commands: running a file, looking, deciding, and being told what is wrong."""

from __future__ import annotations

import getpass
import json
import re
import signal
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.commands.watch import _status
from hexdag_lab.lab.run_index import RunRow
from tests.cli.conftest import Shell, until

PIPELINE = """
import time
from pathlib import Path
import hexdag_lab as hx

TIMES = 10

def times(value):
    return value * TIMES

@hx.node
def load(seed: int = 1):
    with open("witness", "a") as file:
        file.write("load\\n")
    return seed

@hx.node
def held(load, wait=False):
    with open("witness", "a") as file:
        file.write("held\\n")
    while wait and not Path("go").exists():
        time.sleep(0.01)
    return times(load)

@hx.node
def ask(held, propose=False):
    ctx = hx.context()
    if propose and ctx.decision is None:
        change = hx.Changeset.on(ctx.dag).add_node(hx.NodeSpec("more", lambda ask: ask))
        ctx.wait_for(ctx.propose(change, "there is more to see", key="more"))
    return str(ctx.decision)

@hx.node
def broken(load):
    raise RuntimeError("no disk")

dag = hx.Dag.of(load, held, ask)
failing = hx.Dag.of(load, broken)
other = 7
"""
ME = getpass.getuser()


@pytest.fixture
def pipeline(shell: Shell) -> Shell:
    """A directory with the file pipeline.py."""
    (shell.home / "pipeline.py").write_text(PIPELINE)
    return shell


def run(*inputs: str, target: str = "pipeline.py") -> list[str]:
    return ["run", target, "--pool", "inline", *(part for text in inputs for part in ("--input", text))]


@pytest.mark.slow
def test_a_graph_of_a_file_runs_and_prints_its_results(pipeline: Shell) -> None:
    text = pipeline(*run("seed=4"))
    assert "run run-1 in sqlite:///.hexdag/lab.db; to continue it after a crash: hexdag-lab attach run-1" in text
    assert "load = 4\n" in text
    assert "held = 40\n" in text, "what a node uses of its file goes with it"
    assert "the run ended: SUCCEEDED" in text
    assert "run-1" in pipeline("runs")
    assert "SUCCEEDED" in pipeline("runs")


@pytest.mark.slow
def test_the_list_of_runs_does_not_count_a_failed_node_as_done(pipeline: Shell) -> None:
    pipeline(*run("seed=null"), code=1)  # `held` cannot multiply it
    assert re.search(r"FAILED\W+v1\W+1/3", pipeline("runs"))


@pytest.mark.slow
def test_inputs_are_json_or_text(pipeline: Shell) -> None:
    assert "load = [1, 2]\n" in pipeline(*run("load.seed=[1, 2]", target="pipeline.py:dag"))
    assert "load = 'x=y'\n" in pipeline(*run("seed=x=y"))


@pytest.mark.slow
def test_a_node_that_raises_ends_with_one_and_shows_the_users_lines(pipeline: Shell) -> None:
    done = pipeline.run(*run(target="pipeline.py:failing"))
    assert done.returncode == 1
    assert "broken failed: RuntimeError: no disk" in done.stderr
    assert "in broken" in done.stderr
    assert "hexdag-lab: run run-1 is FAILED (broken: RuntimeError: no disk)" in done.stderr
    assert "load = 1" not in done.stdout
    assert pipeline("attach", "run-1", "--pool", "inline", code=1)


@pytest.mark.slow
def test_proposals_are_seen_and_decided_from_other_processes(pipeline: Shell) -> None:
    leader = pipeline.start(*run("propose=true"))
    pipeline.shows("more", "inbox")
    card = pipeline("inbox")
    for part in ("ask: add more", '"there is more to see"', "+ more after ask", f"needs {ME}", "no work discarded",
                 "refused automatically in ", "hexdag-lab vote run-1/ask-more approve"):  # fmt: skip
        assert part in card
    assert "run-1" in pipeline("runs")
    assert "orphaned" not in pipeline("runs")
    for arguments, what in [
        (["vote", "run-1/ask-more", "perhaps"], "a vote must be one of approve, reject, abstain, request_changes"),
        (["vote", "run-1/nope", "approve"], "there is no proposal 'run-1/nope' in run run-1"),
        (["vote", "run-9/p1", "approve"], "there is no run 'run-9' in this store"),
        (["vote", "nope", "approve"], "'nope' is not the id of a proposal"),
        (["vote", "run-1/ask-more", "approve", "--by", "mallory"], "'mallory' is not a member of this run"),
        (["run", "pipeline.py", "--pool", "inline"], "another process leads this lab"),
        (["demo", "--pool", "inline", "--yes"], "another process leads this lab"),
    ]:
        assert f"hexdag-lab: {what}" in pipeline(*arguments, code=2)
    text = pipeline("vote", "run-1/ask-more", "approve", "--reason", "go on")
    assert text.startswith("run-1/ask-more: APPLIED, ")
    out, _ = leader.communicate(timeout=30)
    assert leader.returncode == 0, out
    assert "ask = 'APPLIED'" in out
    assert re.search(rf'{ME} .*approve "go on"', out)
    assert "no open proposals" in pipeline("inbox")
    assert pipeline("diff", "run-1", "1", "2") == "+ more\n+ ask -> more\n"
    assert "+++ v2/more\n" in pipeline("diff", "run-1", "1", "2", "--full")
    assert '    hx.NodeSpec("more", ' in pipeline("code", "run-1")
    assert '    hx.NodeSpec("more", ' not in pipeline("code", "run-1", "1")
    assert "more succeeded" in pipeline("story", "run-1", "more")
    told = pipeline("replay", "run-1").splitlines()
    assert "run run-1 started" in told[0]
    assert "the run ended: SUCCEEDED" in told[-1]
    assert "v1" in pipeline("replay", "run-1", "--at", "2")
    assert f"has events 1 to {len(told)}, but not 999" in pipeline("replay", "run-1", "--at", "999", code=2)
    assert "is APPLIED by" in pipeline("vote", "run-1/ask-more", "reject", code=2)


@pytest.mark.slow
def test_killed_in_mid_run_it_is_orphaned_who_watches_is_told_and_attaching_runs_nothing_finished_again(
    pipeline: Shell,
) -> None:
    leader = pipeline.start(*run("wait=true", "seed=3"))
    witness = pipeline.home / "witness"
    until(lambda: witness.exists() and witness.read_text() == "load\nheld\n")
    pipeline.shows("1/3", "runs")
    watcher = pipeline.start("attach", "run-1", "--pool", "inline")
    assert watcher.stdout is not None
    assert watcher.stdout.readline() == "watching run-1\n"
    leader.send_signal(signal.SIGKILL)
    leader.wait()
    out, _ = watcher.communicate(timeout=20)
    assert watcher.returncode == 2
    assert "the process that led run-1 has ended; continue with hexdag-lab attach run-1" in out
    assert "RUNNING (orphaned: hexdag-lab attach run-1)" in pipeline("runs")
    assert "no open proposals" in pipeline("inbox")
    refused = pipeline("vote", "run-1/p1", "approve", code=2)
    assert "hexdag-lab:" in refused
    (pipeline.home / "go").touch()
    text = pipeline("attach", "run-1", "--pool", "inline")
    assert "continuing run-1" in text
    assert "run run-1 is SUCCEEDED" in text
    assert witness.read_text() == "load\nheld\nheld\n", "only what had not finished ran again"
    assert "orphaned" not in pipeline("runs")
    assert "showing run-1" in pipeline("attach", "run-1", "--pool", "inline")


@pytest.mark.slow
def test_interrupted_it_says_how_to_go_on(pipeline: Shell) -> None:
    leader = pipeline.start(*run("wait=true"))
    assert leader.stdout is not None
    assert leader.stdout.readline().startswith("run run-1 in ")
    until(lambda: (pipeline.home / "witness").exists())
    leader.send_signal(signal.SIGINT)
    out, _ = leader.communicate(timeout=20)
    assert leader.returncode == 130, out
    assert "hexdag-lab: interrupted; `hexdag-lab attach run-1` continues the run" in out
    assert "Traceback" not in out
    (pipeline.home / "go").touch()
    assert "run run-1 is SUCCEEDED" in pipeline("attach", "run-1", "--pool", "inline")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "what"),
    [
        (["run", "nope.py"], "there is no file 'nope.py'; write FILE.py:NAME"),
        (["run", "pipeline.py:nope"], "pipeline.py has no Dag named 'nope'; it has dag, failing"),
        (["run", "pipeline.py:other"], "pipeline.py has no Dag named 'other'"),
        (["run", "wrong.py"], "wrong.py, line 2: ZeroDivisionError"),
        (["run", "cycle.py"], "cycle.py, line 2: CycleError: these edges form a cycle: a -> b -> a"),
        (["run", "syntax.py"], "SyntaxError"),
        (["run", "letter.txt"], "'letter.txt' is not a Python file"),
        ([*run("sed=1")], "input 'sed' matches no free parameter; the graph takes propose, seed, wait"),
        ([*run("seed")], "--input must be NAME=VALUE, not 'seed'"),
        (["run", "pipeline.py", "--pool", "nope"], "pool must be"),
        (["run", "pipeline.py", "--pool", "inline", "--run-id", "a b"], "a run id must be at most 100 letters"),
        (["run", "pipeline.py", "--pool", "inline", "--store", "oracle://x"], "there is no store for 'oracle://x'"),
    ],
)
def test_what_cannot_be_run(pipeline: Shell, arguments: list[str], what: str) -> None:
    (pipeline.home / "wrong.py").write_text("import hexdag_lab\nx = 1 / 0\n")
    (pipeline.home / "syntax.py").write_text("def (")
    (pipeline.home / "letter.txt").write_text("dear friend")
    (pipeline.home / "cycle.py").write_text(
        "import hexdag_lab as hx\ndag = hx.Dag.of(hx.NodeSpec('a', lambda b: b), hx.NodeSpec('b', lambda a: a))\n"
    )
    text = pipeline(*arguments, code=2)
    assert what in text
    assert text.startswith("hexdag-lab: ")


@pytest.mark.slow
@pytest.mark.parametrize("command", [["runs"], ["inbox"], ["attach", "run-1"], ["diff", "run-1", "1", "2"],
                                     ["story", "run-1", "load"], ["vote", "run-1/p1", "approve"]])  # fmt: skip
def test_looking_at_a_lab_that_is_not_there_makes_none(shell: Shell, command: list[str]) -> None:
    assert "hexdag-lab: there is no lab in sqlite:///.hexdag/lab.db yet" in shell(*command, code=2)
    assert list(shell.home.iterdir()) == []


@pytest.mark.slow
def test_unknown_names_and_the_store_before_or_after_the_command(pipeline: Shell) -> None:
    pipeline(*run())
    (pipeline.home / ".hexdag").rename(pipeline.home / "elsewhere")
    store = ["--store", "sqlite:///elsewhere/lab.db"]
    assert "run-1" in pipeline(*store, "runs")
    assert "run-1" in pipeline("runs", *store)
    for command, what in [
        (["attach", "run-9", "--pool", "inline"], "there is no run 'run-9' in this store"),
        (["diff", "run-9", "1", "2"], "there is no run 'run-9'"),
        (["diff", "run-1", "1", "2"], "run run-1 has versions 1 to 1, but not 2"),
        (["story", "run-1", "nope"], "there is no node 'nope' in v1 of run run-1"),
    ]:
        assert f"hexdag-lab: {what}" in pipeline(*command, *store, code=2)
    again = pipeline("run", "pipeline.py", "--pool", "inline", "--run-id", "run-1", *store)
    assert "run run-1 has already succeeded" in again
    pipeline.environment["HEXDAG_STORE"] = store[1]
    assert "load succeeded" in pipeline("story", "run-1", "load")


def test_usage(shell: Shell) -> None:
    text = shell("--help", "--all")
    for command in ("demo", "run", "runs", "attach", "inbox", "vote", "diff", "replay", "story"):
        assert command in text
    assert "HEXDAG_STORE" in text
    assert "HEXDAG_STORE" in shell("runs", "--help")
    assert shell("--version") == f"hexdag-lab {hx.__version__}\n"
    assert "usage: hexdag-lab" in shell("--store", "memory://", code=2)
    assert "invalid choice" in shell("nope", code=2)
    assert list(shell.home.iterdir()) == []


def test_a_command_names_the_package_that_a_small_installation_lacks(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    def demo(options: object) -> int:
        raise ModuleNotFoundError("No module named 'sklearn'", name="sklearn")

    monkeypatch.setattr("hexdag_lab.cli.commands.demo._demo", demo)
    assert "this command needs scikit-learn; pip install scikit-learn" in shell("demo", "--yes", code=2)


@pytest.mark.slow
def test_whoever_reads_our_output_may_stop(pipeline: Shell) -> None:
    pipeline(*run())
    command = f"{sys.executable} -m hexdag_lab story run-1 load | true"
    done = subprocess.run(
        ["bash", "-o", "pipefail", "-c", command], cwd=pipeline.home, env=pipeline.environment, text=True,
        capture_output=True, timeout=60, check=False,
    )  # fmt: skip
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.slow
def test_the_dashboard_is_for_whoever_owns_the_runs(shell: Shell) -> None:
    def run_for(owner: str) -> None:
        with hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db", owner=owner) as lab:
            lab.start(hx.Dag.of())

    def addresses(*more: str) -> dict[str, str]:
        done = shell.run("serve", "--port", "0", "--json", *more)
        assert done.returncode == 0, done.stderr
        found: dict[str, str] = json.loads(done.stdout)  # remarks about a newcomer go to stderr
        return found

    run_for("dana")
    assert addresses().keys() == {"dana"}
    assert addresses("--agent", "lea").keys() == {"lea"}
    run_for(ME)
    assert addresses().keys() == {ME}, "some are mine"


@pytest.mark.slow
def test_serve_says_who_has_joined_no_run(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("hexdag_lab.views.web.dashboard.run", lambda server, ready: ready())
    monkeypatch.setattr("hexdag_lab.views.web.dashboard.serve", lambda *_, **options: SimpleNamespace(port=5006))
    with hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db", owner="dana") as lab:
        lab.start(hx.Dag.of()).wait(30)
    assert "lea has joined no run" in shell("serve", "--port", "0", "--agent", "lea")
    assert "joined no run" not in shell("serve", "--port", "0", "--agent", "dana")


@pytest.mark.slow
def test_serve_names_the_lab_beside_her_notebook(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    def make_lab(folder: Path) -> None:
        hx.Lab(pool="inline", store=f"sqlite:///{folder}/.hexdag/lab.db").close()

    monkeypatch.setattr("hexdag_lab.views.web.dashboard.run", lambda server, ready: ready())
    monkeypatch.setattr("hexdag_lab.views.web.dashboard.serve", lambda *_, **options: SimpleNamespace(port=5006))
    advice = "the folder notebooks has a lab of its own: run this command there"
    (shell.home / ".git").mkdir()
    make_lab(shell.home / "notebooks")
    assert advice in shell("serve", "--port", "0", code=2)
    make_lab(shell.home)
    assert advice in shell("serve", "--port", "0")
    assert advice not in shell("serve", "--port", "0", "--store", "sqlite:///notebooks/.hexdag/lab.db")


@pytest.mark.parametrize(("done", "said"), [(3, "waits for a vote"), (2, "RUNNING (orphaned")])
def test_a_run_without_a_leader_that_only_lacks_a_vote_is_not_called_orphaned(done: int, said: str) -> None:
    assert _status(RunRow("r", "RUNNING", 1, done, 3, 1, "dana", 0.0, led=False)).startswith(said)
