"""The judge is optional: the main way does not load it, and works with its folder deleted."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import hexdag_lab
from hexdag_lab.cli.main import main
from hexdag_lab.support.judge_registry import PARTS, load_part
from tests.main_way import Installation, check_main_way

PACKAGE = Path(hexdag_lab.__file__).parent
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
    copy = shutil.copytree(PACKAGE, tmp_path / "packages" / "hexdag_lab")
    shutil.rmtree(copy / "judge")
    (tmp_path / "home").mkdir()
    return Installation(sys.executable, str(copy.parent), tmp_path / "home")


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


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("command", ["check", "improve", "history"])
def test_a_command_for_a_file_says_that_the_judge_is_missing(command: str, without_judge: Installation) -> None:
    (without_judge.folder / "model.py").write_text("print(1)\n")
    assert "the folder hexdag_lab/judge is missing" in without_judge.output_of(command, "model.py", code=2)


@pytest.mark.slow
@pytest.mark.process
def test_a_star_import_works_without_the_judge_and_its_names_say_what_is_missing(without_judge: Installation) -> None:
    script = (
        "from hexdag_lab import *; from hexdag_lab.widgets import *; print(Lab, Waves); from hexdag_lab import check"
    )
    environment = {**os.environ, "PYTHONPATH": without_judge.path}
    command = [sys.executable, "-c", script]
    done = subprocess.run(
        command, cwd=without_judge.folder, env=environment, capture_output=True, text=True, check=False
    )
    assert "Waves" in done.stdout, done.stderr
    assert "the folder hexdag_lab/judge is missing" in done.stderr
