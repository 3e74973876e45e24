"""The three kinds of private copy, with large projects, absolute paths and git, also for a user who is not root."""

import os
import socket
import subprocess
import sys
import tempfile
import venv
from importlib.util import find_spec
from pathlib import Path

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.checkouts import check_out, git, needs_git
from extensions.judge.tests.plain_files.ordinary_user import COLLEAGUE, TEAM, USER, give
from hexdag_lab.core.runs.sandbox import GB, MB
from hexdag_lab.judge.plain_files.running.confinement import copied_files
from hexdag_lab.judge.plain_files.running.confinement.outside_folders import outside_folders
from hexdag_lab.runtime.temporary_folders import remove_folder
from tests.worker.sandbox.confined import MARKS, write

pytestmark = MARKS
needs_root = pytest.mark.skipif(os.getuid() != 0, reason="the suite runs as an ordinary user already")

NO_OVERLAY = "private_copy.can_overlay = lambda *_: False\n"
NO_LANDLOCK = "private_copy.has_landlock = write_guard.has_landlock = lambda: False\n"
KERNELS = {"overlay": "", "links": NO_OVERLAY, "no Landlock": NO_OVERLAY + NO_LANDLOCK}
#: After the imports, because this Python may be in root's home.
BECOME_USER = f"""import encodings.ascii, sys
sys.path.append({str(Path(__file__).parents[4])!r})
from extensions.judge.tests.plain_files.ordinary_user import become_user
become_user("/nonexistent")
"""
PROGRAM = """import os, shutil, subprocess
from contextlib import suppress
from pathlib import Path
from hexdag_lab.judge.plain_files.running.confinement import private_copy, write_guard
{setup}
project = Path.cwd()
outside = [str(path) for path in project.parent.glob('outside')]
copy = private_copy.enter_private_copy([str(project)], str(project), Path({scratch!r}), outside=outside)
{code}
"""
on_each_kernel = pytest.mark.parametrize("kernel", KERNELS.values(), ids=list(KERNELS))


@pytest.fixture
def project():
    folder = Path(tempfile.mkdtemp()).resolve()  # no other user can reach `tmp_path`
    write(folder / "project", {"rows.csv": "hers", "models/model.json": "hers"})
    (folder / "scratch").mkdir()
    yield folder / "project"
    remove_folder(folder)


@pytest.fixture(params=["as the suite", pytest.param("as a user", marks=needs_root)])
def run(request, project):
    """`run_in_copy`, also for an ordinary user who owns everything."""

    def run_as_user(folder, setup, code, **options):
        give(project.parent)
        return run_in_copy(folder, setup + BECOME_USER, code, **options)

    return run_as_user if request.param == "as a user" else run_in_copy


def stamps(folder):
    return {path: (path.lstat().st_size, path.lstat().st_ctime_ns) for path in folder.rglob("*")}


def run_in_copy(project, setup, code, *, state=stamps):
    """Return the words that some code prints in the copy. It must leave the project as it is."""
    before = state(project)
    scratch = next(above / "scratch" for above in project.parents if (above / "scratch").is_dir())
    command = [sys.executable, "-B", "-c", PROGRAM.format(setup=setup, code=code, scratch=str(scratch))]
    done = subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert state(project) == before
    return done.stdout.split()


def add_archive(project):
    with (project / "archive.bin").open("wb") as file:
        file.truncate(5 * GB)


@on_each_kernel
def test_an_absolute_path_into_the_project_leads_to_the_overlay_or_is_read_only(project, kernel, run):
    code = """
path = project / "rows.csv"
with suppress(PermissionError):
    path.write_text("new")
print(copy.kind, path.read_text())
with suppress(PermissionError):
    os.link(path, "hard")
for change in (path.touch, lambda: path.chmod(0o600), path.unlink, lambda: os.symlink("x", project / "link")):
    with suppress(PermissionError):
        change()
if copy.is_guarded:
    subprocess.run(["rm", "-rf", project / "models"])
"""
    kind, text = run(project, kernel, code)
    assert text == {"overlay": "new", "files": "hers"}[kind]


@on_each_kernel
def test_files_and_folders_can_be_replaced(project, kernel, run):
    code = """
shutil.move("models", "old")
os.mkdir("models")
subprocess.run("echo ' and new' >>rows.csv; mv rows.csv models", shell=True, check=True)
print(*os.listdir("old"), *os.listdir("models"), Path("models/rows.csv").read_text())
"""
    assert run(project, kernel, code) == ["model.json", "rows.csv", "hers", "and", "new"]


@needs_root
@on_each_kernel
def test_a_folder_of_the_users_team_can_be_changed(project, kernel):
    write(project, {"team/old.csv": "theirs", "team/gone.csv": "theirs", "team/runs/1/log": "theirs"})
    give(project.parent)
    give(project / "team", COLLEAGUE, TEAM)
    give(project / "rows.csv", USER, TEAM)
    code = """
subprocess.run("echo new >team/new.csv; echo ' and new' | tee -a team/old.csv >>rows.csv", shell=True, check=True)
os.remove("team/gone.csv")
os.rename("team/runs", "team/runs_old")
print(*sorted(os.listdir("team")), *(Path(name).read_text() for name in ("team/old.csv", "team/runs_old/1/log")))
"""
    words = run_in_copy(project, kernel + BECOME_USER, code)
    assert words == ["new.csv", "old.csv", "runs_old", "theirs", "and", "new", "theirs"]


@pytest.mark.parametrize("kernel", ["overlay", "links"])
def test_files_and_folders_move_between_folders_also_under_the_first_landlock(project, kernel, run):
    landlock = "write_guard.landlock.version = lambda: 1\n"
    code = """
os.mkdir("old")
os.replace("rows.csv", "old/rows.csv")
Path("models").rename("old/models")
os.makedirs("full/inner")
with suppress(OSError):
    os.rename("old/models", "full")
print(*sorted(os.listdir()), *sorted(os.listdir("old")), *os.listdir("old/models"))
"""
    assert run(project, KERNELS[kernel] + landlock, code) == ["full", "old", "models", "rows.csv", "model.json"]


@on_each_kernel
def test_a_scratch_file_outside_is_private_or_refused(project, kernel, run):
    outside = project.with_name("outside")
    write(outside, {"clean.csv": "hers"})
    code = """
import socket
with suppress(PermissionError):
    Path(outside[0], "clean.csv").write_text("new")
socket.socket(socket.AF_UNIX).connect(outside[0] + "/database")
print(copy.kind, subprocess.check_output(["cat", outside[0] + "/clean.csv"], text=True))
"""
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(str(outside / "database"))
        server.listen()
        kind, text = run(project, kernel, code)
    assert text == {"overlay": "new", "files": "hers"}[kind]
    assert (outside / "clean.csv").read_text() == "hers"


def test_outside_folders_are_found_in_the_code_its_settings_and_its_variables(tmp_path, monkeypatch):
    write(tmp_path, {f"{name}/keep": "" for name in ("a", "b", "c", "d", "home", "unnamed")})
    write(tmp_path / "project", {"config.yaml": f"cache: {tmp_path}/b/x.csv\n"})
    monkeypatch.setenv("SCRATCH", str(tmp_path / "c"))
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    code = f"""open("{tmp_path}/a/new/x.csv"), load("config.yaml"), os.environ["SCRATCH"], Path.home(), 1 / 2
!cp rows.csv {tmp_path}/d --force 2>/dev/null; wget https://example.org{tmp_path}/unnamed"""
    found = outside_folders(tmp_path / "project", code)
    assert {Path(folder).name for folder in found if Path(folder).parent == tmp_path} == {"a", "b", "c", "d", "home"}
    assert {"/", "/dev"}.isdisjoint(found)


@needs_git
@pytest.mark.parametrize(
    ("checkout", "kernel"),
    [("repository", "overlay"), ("worktree", "overlay"), ("submodule", "links"), ("repository", "no Landlock")],
)
def test_git_tells_its_root_and_its_commit_and_cannot_change_the_repository(project, kernel, checkout, run):
    folder = check_out(project, checkout)
    expected = [git(folder, "rev-parse", "HEAD"), git(folder, "describe", "--dirty"), "True", "True"]
    code = """
def git(*words):
    identity = ["-c", "user.name=Dana", "-c", "user.email=dana@example.org"]
    return subprocess.check_output(["git", *identity, *words], cwd="models", text=True).strip()
print(git("rev-parse", "HEAD"), git("describe", "--dirty"))
print(git("rev-parse", "--show-toplevel") == os.getcwd(), os.path.exists(".git"))
Path("rows.csv").write_text("new")
for change in ("commit -am new", "checkout -b other", "config user.name Other", "tag -d v1", "gc --prune=now"):
    git(*change.split())
assert subprocess.run(["git", "push", "origin", "other"]).returncode
"""

    def real_bytes(_):
        paths = (path for path in project.parent.rglob("*") if "scratch" not in path.parts)
        return {path: path.is_file() and path.read_bytes() for path in paths}

    assert run(folder, KERNELS[kernel], code, state=real_bytes) == expected


@pytest.mark.skipif(not find_spec("xgboost"), reason="`make test-training` runs it")
@on_each_kernel
def test_xgboost_saves_its_model_in_the_copy(project, kernel):
    code = """
import xgboost
xgboost.train({}, xgboost.DMatrix([[0], [1]], [0, 1]), 3).save_model("models/model.json")
print(xgboost.Booster(model_file="models/model.json").num_boosted_rounds())
"""
    assert run_in_copy(project, kernel, code) == ["3"]


@pytest.mark.parametrize("kernel", ["overlay", "links"])
def test_a_virtual_environment_and_a_large_file_are_there_without_being_copied(project, kernel):
    venv.create(project / ".venv", symlinks=True)
    add_archive(project)
    code = """subprocess.run([".venv/bin/python", "-c", "import os; print(os.path.getsize('archive.bin'))"])"""
    assert run_in_copy(project, KERNELS[kernel], code) == [str(5 * GB)]
    copied = [Path(folder, name) for folder, _, names in os.walk(project.with_name("scratch")) for name in names]
    assert sum(path.lstat().st_blocks * 512 for path in copied) < MB
    assert "pyvenv.cfg" not in [path.name for path in copied]


def test_without_clones_and_landlock_a_large_project_is_refused(project, monkeypatch):
    add_archive(project)
    monkeypatch.setattr(copied_files, "_clone", lambda path, twin: False)
    copier = copied_files.ProjectCopier(str(project.with_name("scratch")), (), may_link=False)
    with pytest.raises(hx.Refused, match=r"private copy of .*project, and that has more than 2.* GB.*--in-place"):
        copier.copy([str(project)], str(project))
