"""The judge is optional: the main way does not load it, and works without it."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.released_store import OLD_STORE, unpack
from hexdag_lab.cli.main import main
from hexdag_lab.judge.parts import PARTS
from hexdag_lab.lab.file_support import built_in_names
from hexdag_lab.support.judge_registry import JUDGE_AGENTS, load_part
from tests.main_way import Installation, check_main_way
from tests.without_judge import python_without_judge

INSTALL = "pip install ./extensions/judge"
QUEUE = """
import sys
import hexdag_lab as hx
from hexdag_lab import widgets
from hexdag_lab.cli import main
from hexdag_lab.views.notebook.widget import RunWidget
from hexdag_lab.views.session.user_session import Identity, UserSession

@hx.node(each="tickets")
def solve(ticket):
    return ticket

with hx.Lab(pool="inline") as lab:
    desk = lab.queue("desk", hx.Dag.of(solve))
    desk.add({"T1": 1})
    desk.wait(60)
    assert set(desk._repr_mimebundle_()) != {"text/plain"}
    RunWidget(desk, UserSession(lab, Identity(lab.owner.id, "notebook"))).close()
assert main(["cases", "desk"]) == 0
print([name for name in sys.modules if name.startswith("hexdag_lab.judge")])
"""


@pytest.fixture
def without_judge(tmp_path: Path) -> Installation:
    (tmp_path / "home").mkdir()
    return Installation(python_without_judge(tmp_path / "environment"), "", tmp_path / "home")


@pytest.mark.slow
@pytest.mark.parametrize("name", PARTS)
def test_every_part_of_the_registry_exists(name: str) -> None:
    assert load_part(name)


def test_the_help_of_improve_names_the_built_in_agents(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["improve", "--help"])
    assert "repeatable: features, tuner," in " ".join(capsys.readouterr().out.split())


@pytest.mark.slow
@pytest.mark.process
def test_showing_a_queue_and_listing_its_cases_load_nothing_of_the_judge(tmp_path: Path) -> None:
    (tmp_path / "desk.py").write_text(QUEUE)
    done = subprocess.run([sys.executable, "desk.py"], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.stdout.splitlines()[-1:] == ["[]"], done.stderr


@pytest.mark.slow
@pytest.mark.kernel
@pytest.mark.dask
@pytest.mark.timeout(600)
def test_the_quickstart_the_dashboard_and_the_commands_work_without_the_judge(without_judge: Installation) -> None:
    check_main_way(without_judge)


def test_the_workbench_knows_the_names_of_the_agents() -> None:
    assert sorted(JUDGE_AGENTS) == sorted(built_in_names())


@pytest.mark.process
def test_a_workbench_of_another_release_is_refused() -> None:
    script = "import hexdag_lab as hx; hx.__version__ = '0.1.0'; hx.check"
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=False)
    assert "does not fit hexdag-lab 0.1.0; install both from one clone" in done.stderr


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize(
    "command",
    [
        "check model.py",
        "improve model.py",
        "history model.py",
        "demo notebook",
        "improve fit loss --may-change model --with tuner",
    ],
)
def test_a_command_of_the_judge_says_how_to_install_it(command: str, without_judge: Installation) -> None:
    (without_judge.folder / "model.py").write_text("print(1)\n")
    assert INSTALL in without_judge.output_of(*command.split(), code=2)
    assert [path.name for path in without_judge.folder.iterdir()] == ["model.py"]


@pytest.mark.process
def test_the_help_lists_nothing_of_a_judge_that_is_missing(without_judge: Installation) -> None:
    commands = re.findall(r"(?m)^  ([a-z-]+)  ", without_judge.output_of("--help", "--all"))
    assert "improve" in commands
    assert not {"check", "history"} & set(commands)
    assert "notebook" not in without_judge.output_of("demo", "--help")
    assert not re.search("FILE|--cells|tuner", without_judge.output_of("improve", "--help"))


@pytest.mark.slow
@pytest.mark.process
def test_the_names_of_the_judge_are_not_listed_and_say_how_to_install_it(without_judge: Installation) -> None:
    script = (
        "import hexdag_lab as hx; from hexdag_lab import *; from hexdag_lab.widgets import *; "
        "print(*dir(), *dir(hx)); from hexdag_lab import check"
    )
    done = subprocess.run([without_judge.python, "-c", script], capture_output=True, text=True, check=False)
    names = set(done.stdout.split())
    assert {"Lab", "Waves"} <= names, done.stderr
    assert not names & {"check", "improve", "history", "Report", "Tuner", "FeatureFinder", "PromptWriter", "History"}
    assert INSTALL in done.stderr


@pytest.mark.slow
@pytest.mark.process
def test_a_store_with_studies_of_files_is_listed_and_audited_without_the_judge(without_judge: Installation) -> None:
    in_store = without_judge._replace(folder=unpack(without_judge.folder / "store"))
    with hx.Lab(pool="inline", store=f"sqlite:///{in_store.folder}/lab/lab.db", leader=False) as lab:
        runs = [row.id for row in lab.runs()]
    assert runs
    listing = in_store.output_of("runs", "--store", OLD_STORE)
    for run in runs:
        assert run in listing
        in_store.output_of("audit", run, "--store", OLD_STORE)
        assert "baseline" in in_store.output_of("experiments", run, "--store", OLD_STORE)
