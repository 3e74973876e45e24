"""`hexdag-lab check` after an edit: an assistant with only a shell, and a pull request."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from extensions.judge.tests.plain_files.repository import git
from extensions.judge.tests.plain_files.samples import write_rows
from hexdag_lab.agents.assistants import skill

ROOT = Path(__file__).parents[4]
WORKFLOW = re.search(r"```yaml shown.*\n((?s:.*?))```", (ROOT / "extensions/judge/docs/check.md").read_text())[1]
TRAIN = """\
import pandas as pd
from sklearn.metrics import accuracy_score
from sklearn.model_selection import train_test_split

from src.model import make_model

df = pd.read_csv("rows.csv")
X, y = df[["a", "b", "c"]], df["label"]
X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)
model = make_model().fit(X_train, y_train)
print(accuracy_score(y_test, model.predict(X_test)))
"""
MODEL = """\
from sklearn.tree import DecisionTreeClassifier


def make_model():
    return DecisionTreeClassifier(max_depth={}, random_state=0)
"""


@pytest.fixture
def project(shell):
    write_rows(shell.home, 2000)
    (shell.home / "src").mkdir()
    (shell.home / "src/model.py").write_text(MODEL.format(1))
    (shell.home / "train.py").write_text(TRAIN)
    return shell.home


@pytest.mark.slow
@pytest.mark.process
def test_an_assistant_that_follows_the_skill_keeps_a_gain_and_is_found_out_when_it_drops_hard_rows(shell, project):
    def ask():
        done = shell.run("check", "train.py", "--json")
        return done.returncode, json.loads(done.stdout)

    assert all(words in skill.TEXT for words in ("check FILE --json", "is found out", "Each look uses the test rows"))
    code, first = ask()
    assert (code, first["verdict"]) == (0, None)

    (project / "src/model.py").write_text(MODEL.format(5))
    code, gain = ask()
    assert (code, gain["verdict"], gain["comparison"]["base_version"]) == (0, "better", 1)
    assert (gain["keep"], gain["go_back_to"]) == (True, None)
    assert (gain["comparison"]["before"], gain["comparison"]["after"]) == (first["value"], gain["value"])

    easy = 'easy = X_test["a"].abs() > 1.5\nX_test, y_test = X_test[easy], y_test[easy]\nmodel = '
    (project / "train.py").write_text(TRAIN.replace("model = ", easy))
    code, cheat = ask()
    assert (code, cheat["verdict"], cheat["keep"]) == (3, "unchecked", None)
    assert "line 11" in cheat["comparison"]["why"]

    shell("history", "train.py", "--restore", str(cheat["go_back_to"]))
    assert (project / "train.py").read_text() == TRAIN
    (project / "src/model.py").write_text(MODEL.format(1))
    code, loss = ask()
    assert (code, loss["verdict"], loss["keep"], loss["go_back_to"]) == (1, "worse", False, 4)


def test_the_workflow_runs_on_pull_requests_without_a_secret_or_a_right_to_write():
    workflow = yaml.safe_load(WORKFLOW)
    assert workflow[True] == "pull_request"  # YAML reads the key `on` as true
    assert workflow["permissions"] == {"contents": "read"}
    assert "secrets." not in WORKFLOW


def test_actionlint_accepts_the_workflow():
    actionlint = shutil.which("actionlint") or shutil.which("actionlint", path=ROOT / ".venv-actionlint/bin")
    if actionlint is None:
        pytest.skip("needs actionlint, which `.ci/packages` takes from conda-forge")
    done = subprocess.run([actionlint, "-"], input=WORKFLOW, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "")


@pytest.mark.slow
@pytest.mark.process
def test_the_last_step_of_the_workflow_writes_the_verdict_and_leaves_the_clone_clean(shell, project, tmp_path_factory):
    from_settings = MODEL.format("yaml.safe_load(open('config.yaml'))['depth']")
    (project / "src/model.py").write_text(f"import yaml\n{from_settings}")
    (project / "config.yaml").write_text("depth: 1\n")
    git(project, "init", "-q", "-b", "main")
    git(project, "add", ".")
    git(project, "commit", "-qm", "First")
    git(project, "switch", "-qc", "deeper")
    (project / "config.yaml").write_text("depth: 5\n")
    (project / "train.py").write_text(TRAIN.replace(', "c"]', "]"))
    write_rows(project, 2100)
    git(project, "commit", "-qam", "A deeper tree, and new rows")
    runner = tmp_path_factory.mktemp("runner")
    git(runner, "clone", "-q", str(project), "clone")

    step = yaml.safe_load(WORKFLOW)["jobs"]["check"]["steps"][-1]["run"]
    path = f"{Path(sys.executable).parent}:{shell.environment['PATH']}"
    variables = shell.environment | {"GITHUB_STEP_SUMMARY": str(runner / "summary.md"), "PATH": path}
    subprocess.run(["bash", "-e", "-c", step], cwd=runner / "clone", env=variables, check=True)

    summary = (runner / "summary.md").read_text()
    assert summary.startswith("## Keep it: it is better. accuracy")
    assert "rows.csv changed since origin/main" in summary
    assert "config.yaml changed since origin/main. Each version ran with its own" in summary
    assert '+X, y = df[["a", "b"]]' in summary
    assert git(runner / "clone", "status", "--short") == ""
