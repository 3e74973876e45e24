"""What was released goes on: programs that were written for a release do what they did, and its stores open whole.

A folder has the programs, stores and interface of one commit. Nothing in it is ever remade with later code: if a test
fails here, fix the code.
"""

import runpy
import subprocess
import sys
from pathlib import Path

import pytest

from tests.depth import deep

pytestmark = [
    pytest.mark.process,
    pytest.mark.timeout(300),  # a program may take 240 s on a machine that is busy elsewhere
]
RELEASES = sorted(path for path in Path(__file__).parent.iterdir() if (path / "check_stores.py").is_file())
PROGRAMS = [program for release in RELEASES for program in sorted((release / "programs").glob("*.py"))]
SLOW_PROGRAMS = [program for release in RELEASES for program in sorted((release / "programs").glob("slow/*.py"))]
SURFACES = [surface for release in RELEASES for surface in sorted(release.glob("surface*.json"))]
# The first two releases name the first parameter of `notify` differently, and only one name can be in the first place.
# Calls by position and by either name work: see tests/lab/test_notify.py.
RENAMED = {"surface-c121443.json": ["names / hexdag_lab.Lab: notify: the parameter webhook is not at place 1 any more"]}


@pytest.mark.parametrize("program", PROGRAMS, ids=lambda program: f"{program.parents[1].name}-{program.stem}")
def test_a_program_prints_what_it_printed(program):
    difference = runpy.run_path(str(program.parents[1] / "check_programs.py"))["difference"]
    assert difference(program) == ""


@deep
@pytest.mark.parametrize("program", SLOW_PROGRAMS, ids=lambda program: f"{program.parents[2].name}-{program.stem}")
def test_a_slow_program_prints_what_it_printed(program):
    difference = runpy.run_path(str(program.parents[2] / "check_programs.py"))["difference"]
    assert difference(program) == ""


@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)
def test_what_was_stored_opens_whole_and_goes_on(release):
    check(release / "check_stores.py")


@pytest.mark.parametrize("surface", SURFACES, ids=lambda surface: f"{surface.parent.name}-{surface.stem}")
def test_every_released_name_argument_command_route_and_tool_is_still_there(surface):
    command = [sys.executable, surface.with_name("check_surface.py"), surface]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    *differences, count = done.stdout.splitlines()
    assert differences == RENAMED.get(surface.name, []), done.stderr
    assert count.endswith(f" passed, {len(differences)} failed")


def check(*command):
    done = subprocess.run([sys.executable, *command], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
