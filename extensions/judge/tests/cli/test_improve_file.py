"""`hexdag-lab improve FILE`."""

import json
import re
import shutil
import signal
from contextlib import suppress

import psutil
import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import NEIGHBOURS, write_notebook, write_rows
from hexdag_lab.judge.file_changes.histories import history_lab, open_history
from hexdag_lab.judge.file_changes.history.reading import read_code
from tests.cli.conftest import until
from tests.worker.sandbox.confined import MARKS

pytestmark = [pytest.mark.slow, *MARKS]


def test_the_plan_needs_a_yes_and_leaves_no_lab(shell):
    write_notebook(shell.home)
    plan = json.loads(shell.run("improve", "circle.ipynb", "--check", "--json", "--score", "6:recall").stdout)["plan"]
    assert (plan["metric"], plan["cell"], plan["train_rows"], plan["test_rows"]) == ("recall_score", 6, 240, 160)
    assert "pass --yes" in shell("improve", "circle.ipynb", code=2)
    assert "is for a notebook or a script" in shell("improve", "r", "loss", "--may-change", "m", "--yes", code=2)
    assert not (shell.home / ".hexdag").exists()


def test_the_plan_says_if_the_history_is_in_another_lab(shell):
    folder = shell.home / "notebooks"
    folder.mkdir()
    path = write_notebook(folder)
    with history_lab(folder / ".hexdag" / "lab.db") as lab:
        open_history(lab, path).record(read_code(path))
    write_rows(shell.home)
    plan = " ".join(shell("improve", "notebooks/circle.ipynb", "--check").split())
    assert "The history of circle.ipynb is in the lab of notebooks," in plan


def test_a_study_survives_ctrl_c_and_one_question_approves_and_pulls(shell):
    path = write_notebook(shell.home)
    (shell.home / "cell.py").write_text(NEIGHBOURS)
    before = path.read_text()
    terminal = shell.on_terminal("improve", "circle.ipynb", "--pool", "inline", "--experiments", "1", "--agents", "")
    terminal.wait_for("Start? [Y/n]")
    terminal.type("\n")
    terminal.wait_for("waits for experiments")
    terminal.child.send_signal(signal.SIGINT)
    assert terminal.end() == 130
    assert "`hexdag-lab improve circle.ipynb` continues the study" in terminal.shown
    assert "first run `hexdag-lab finish-study circle`" in terminal.shown

    shell("submit", "circle", "--cell", "6=cell.py", "--pool", "inline")
    said = shell("improve", "circle.ipynb", "--yes", "--pool", "inline", "--experiments", "5")
    assert "Its limits stay 8 h or 1 experiment" in said
    assert "Verdict: better" in said
    assert "+model = KNeighborsClassifier()" in said
    assert "hexdag-lab vote circle/s1 approve" in said
    assert path.read_text() == before

    shutil.copytree(shell.home / ".hexdag", shell.home / "saved")
    shell("vote", "circle/s1", "approve")
    assert "+model = KNeighborsClassifier()" in shell("pull", "circle", "circle.ipynb", "--check", code=1)
    shutil.rmtree(shell.home / ".hexdag")
    (shell.home / "saved").rename(shell.home / ".hexdag")

    terminal = shell.on_terminal("improve", "circle.ipynb", "--pool", "inline")
    terminal.wait_for("Approve and write it into circle.ipynb? [y/N]")
    write_rows(shell.home, seed=1)
    terminal.type("y\n")
    terminal.wait_for("Write it anyway? [y/N]")
    terminal.type("y\n")
    assert terminal.end() == 0
    assert ("rows.csv changed" in terminal.shown, "UserWarning" in terminal.shown) == (True, False)
    assert "".join(json.loads(path.read_text())["cells"][5]["source"]) == NEIGHBOURS


def test_a_second_command_is_told_that_the_study_is_open_elsewhere(shell, monkeypatch):
    monkeypatch.chdir(shell.home)
    with hx.Lab(pool="inline") as lab:
        hx.improve(write_notebook(shell.home), lab=lab, agents=["tuner"], folds=1)
        terminal = shell.on_terminal("improve", "circle.ipynb", "--pool", "inline")
        terminal.wait_for("another command or notebook is using this lab")
        assert terminal.end() == 2


def test_the_tuner_answers_a_request_for_changes_at_the_question_and_one_that_was_saved(shell):
    write_notebook(shell.home)
    improve = ("improve", "circle.ipynb", "--with", "tuner", "--pool", "inline")
    shell(*improve, "--experiments", "1", "--folds", "1", "--yes")
    shell("finish-study", "circle", "e1", "--pool", "inline")
    terminal = shell.on_terminal(*improve)
    terminal.wait_for("Approve and write it into circle.ipynb? [y/N]")
    terminal.type("c\n")
    terminal.wait_for("What should change?")
    terminal.type("try more models\n")
    terminal.wait_for("requests changes: try more models")
    terminal.shown, revised = terminal.shown.partition("requests changes")[2], terminal.shown
    terminal.wait_for("[y/N]")
    terminal.type("n\n")
    assert terminal.end() == 0
    assert re.search(r"\d+ other experiments.*; to list all: hexdag-lab experiments circle", revised)
    assert "e11 by tuner" in shell("experiments", "circle", "e11")

    proposal = re.findall(r"hexdag-lab vote (\S+) request_changes", terminal.shown)[0]
    assert "reopens once a process leads" in shell("vote", proposal, "request_changes", "--reason", "and again")
    said = shell(*improve)
    assert (
        "e21 by tuner" in said,
        "e11 by tuner" in said.partition("Verdict")[0],
        "requests changes: and again" in said,
    ) == (True, False, True)
    shell("audit", "circle")


def test_by_default_the_search_ends_after_a_short_time(shell, monkeypatch):
    monkeypatch.setattr("hexdag_lab.judge.plain_files.study.options.short_search_seconds", lambda *_, **__: 1.0)
    write_notebook(shell.home)
    done = shell.run("improve", "circle.ipynb", "--yes", "--pool", "inline", "--folds", "1", "--json")
    assert "Limits      3 min" in done.stderr
    assert "100 experiments, 1 s in all" in " ".join(json.loads(done.stdout)["terms"])
    assert not json.loads(done.stdout)["open"]


def test_a_model_that_nothing_beats_is_said_to_be_so(shell):
    (shell.home / "easy.py").write_text(
        "from sklearn.datasets import make_blobs\n"
        "from sklearn.model_selection import train_test_split\n"
        "from sklearn.tree import DecisionTreeClassifier\n"
        "X, y = make_blobs(200, centers=[[0, 0], [50, 50]], random_state=0)\n"
        "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)\n"
        "model = DecisionTreeClassifier(random_state=0).fit(X_train, y_train)\n"
        "print(model.score(X_test, y_test))\n"
    )
    done = shell.run("improve", "easy.py", "--yes", "--pool", "inline", "--folds", "1", "--experiments", "1")
    assert "No experiment beat your model" in done.stdout
    assert all(part in done.stdout for part in ("Tried in 1 experiment", "perfect already"))


def names_below(process):
    with suppress(psutil.NoSuchProcess):
        return [child.name() for child in process.children(recursive=True)]
    return []


def test_ctrl_c_during_the_plain_run_leaves_no_process(shell):
    write_notebook(shell.home, ["import subprocess\nsubprocess.run(['sleep', '600'])"])
    child = shell.start("improve", "circle.ipynb", "--yes")
    command = psutil.Process(child.pid)
    until(lambda: "sleep" in names_below(command), 100)
    processes = command.children(recursive=True)
    child.send_signal(signal.SIGINT)
    assert "circle.ipynb is unchanged" in child.communicate(timeout=100)[0]
    assert child.returncode == 130
    assert not psutil.wait_procs(processes, timeout=30)[1]


@pytest.mark.parametrize("file", ["guess.ipynb", "guess.py"])
def test_the_tuner_says_once_and_before_the_start_that_it_has_nothing_to_tune(shell, file):
    split = (
        "import numpy as np\nfrom sklearn.metrics import accuracy_score\n"
        "from sklearn.model_selection import train_test_split\n"
        "X = np.random.default_rng(0).normal(size=(200, 2))\n"
        "X_train, X_test, y_train, y_test = train_test_split(X, X.sum(axis=1) > 0, random_state=0)\n"
    )
    rule = "print(accuracy_score(y_test, X_test[:, 0] > 0))\n"
    if file.endswith(".py"):
        (shell.home / file).write_text(split + rule)
    else:
        write_notebook(shell.home, [split, rule]).rename(shell.home / file)
    terminal = shell.on_terminal("improve", file, "--pool", "inline")
    terminal.wait_for("Start? [Y/n]")
    assert "The tuner finds nothing to tune" in terminal.shown
    terminal.type("\n")
    assert terminal.end() == 0
    assert terminal.shown.count("nothing to tune") == 1
    assert "failed" not in terminal.shown


@pytest.mark.parametrize(
    ("flags", "limits"), [("--seconds 3600", "1 h\n"), ("--seconds 3600 --experiments 7", "1 h or 7 experiments\n")]
)
def test_seconds_alone_lift_the_limit_of_experiments(shell, flags, limits):
    write_notebook(shell.home)
    assert f"Limits      {limits}" in shell("improve", "circle.ipynb", "--check", *flags.split())


def test_the_advice_to_search_longer_works_on_a_study_that_has_ended(shell):
    write_notebook(shell.home)
    (shell.home / "cell.py").write_text(NEIGHBOURS)
    improve = ("improve", "circle.ipynb", "--yes", "--pool", "inline", "--agents", "", "--folds", "1")
    shell(*improve, "--experiments", "1", "--no-wait")
    shell("submit", "circle", "--cell", "6=cell.py", "--pool", "inline")
    shell(*improve)
    shell("vote", "circle/s1", "approve")

    said = shell(*improve, "--seconds", "600")
    assert "add --again" in said.partition("Verdict:")[2]
    assert "extend-study" not in said
    assert "--again" in shell("extend-study", "circle", "--experiments", "1", "--pool", "inline", code=2)
    assert "e1 is the change" in shell(*improve, "--seconds", "600", "--again", "--no-wait")
