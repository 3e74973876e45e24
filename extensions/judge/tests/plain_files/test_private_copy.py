"""The user's files stay as they are, whatever the script does with them, and the evidence is about the real ones."""

import os
import shutil
import sqlite3
import stat
import tempfile
import warnings
from contextlib import closing
from pathlib import Path

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.checkouts import check_out, git, needs_git
from extensions.judge.tests.plain_files.ordinary_user import enter_as_user
from extensions.judge.tests.plain_files.samples import write_rows
from hexdag_lab.judge.plain_files.judging.first_stage import prepare_folds, run_file
from hexdag_lab.judge.plain_files.running.confinement.overlay import Overlays, can_overlay
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.runtime.temporary_folders import remove_folder
from tests.worker.sandbox.confined import MARKS

pytestmark = MARKS
needs_root = pytest.mark.skipif(os.getuid() != 0, reason="the suite runs as an ordinary user already")

HEAD = """import os, shutil, sqlite3, subprocess
import joblib, numpy as np, pandas as pd
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import accuracy_score
from sklearn.model_selection import GridSearchCV, GroupShuffleSplit, train_test_split
"""
LOAD = "df = pd.read_csv('rows.csv')\n"
SPLIT = "X_train, X_test, y_train, y_test = train_test_split(df[['a', 'b']], df['label'], random_state=0)\n"
MODEL = "model = LogisticRegression().fit(X_train, y_train)\n"
SCORE = "print(model.score(X_test, y_test))\n"
#: Lets the calls that a kernel lacks fail, in each new interpreter.
OTHER_KERNEL = """import ctypes
class Library(ctypes.CDLL):
    def __getattr__(self, name):
        function = super().__getattr__(name)
        return (lambda *_: (ctypes.set_errno(38), -1)[1]) if name in {lacking!r} else function
ctypes.CDLL = Library
"""


@pytest.fixture(params=[(), ("unshare",), ("unshare", "syscall")], ids=["overlay", "copy", "no Landlock"])
def lacking(request, tmp_path_factory, monkeypatch):
    if request.param:
        folder = tmp_path_factory.mktemp("kernel")
        (folder / "sitecustomize.py").write_text(OTHER_KERNEL.format(lacking=request.param))
        monkeypatch.setenv("PYTHONPATH", str(folder), prepend=os.pathsep)
    if "syscall" in request.param:
        monkeypatch.setattr("hexdag_lab.judge.plain_files.judging.first_stage.obstacle", lambda: "no Landlock")
    return request.param


@pytest.fixture
def tmp_path():
    folder = Path(tempfile.mkdtemp()).resolve()  # no other user can reach pytest's own
    folder.chmod(0o755)
    yield folder
    remove_folder(folder)


@pytest.fixture(params=["as the suite", pytest.param("as a user", marks=needs_root)])
def _user(request, monkeypatch):
    if request.param == "as a user":
        repository = Path(__file__).parents[4]
        if not all(
            path.stat().st_mode & stat.S_IXOTH for top in (repository, Path(os.__file__)) for path in top.parents
        ):
            pytest.skip("only root can read this Python or this checkout")
        monkeypatch.setenv("PYTHONPATH", str(repository), prepend=os.pathsep)
        monkeypatch.setattr("hexdag_lab.judge.plain_files.judging.first_stage.enter_private_copy", enter_as_user)


def script(folder, text):
    folder.mkdir(exist_ok=True)
    write_rows(folder)
    (folder / "train.py").write_text(HEAD + text)
    return folder / "train.py"


def first_run(path, **options):
    return run_file(file_request(path, None, None, 1), hx.Sandbox(), **options)


def contents(folder):
    return {path: path.is_file() and path.read_bytes() for path in folder.rglob("*")}


@pytest.mark.cold
@pytest.mark.usefixtures("_user")
def test_all_readers_and_writers_see_the_copy(tmp_path, lacking):
    text = """import polars, pyarrow.csv, pyarrow.parquet
assert not os.path.exists(".git")
pd.concat([pd.read_csv("rows.csv"), pd.read_csv("../data/rows.csv")]).to_csv("../data/all.csv", index=False)
os.remove("../data/rows.csv")
pyarrow.parquet.write_table(pyarrow.csv.read_csv("../data/all.csv"), "old.parquet")
polars.read_parquet("old.parquet").write_csv("rows.csv")
subprocess.run("mv rows.csv moved.csv", shell=True, check=True)
pd.read_csv("moved.csv").to_sql("t", sqlite3.connect("old.db"), if_exists="replace")
df = pd.read_sql("select * from t", sqlite3.connect("old.db"))
"""
    save = "joblib.Parallel(2)(joblib.delayed(joblib.dump)(model, 'old.pkl') for _ in 'ab')\nos.remove('old.parquet')\n"
    path = script(tmp_path / "project", text + SPLIT + MODEL + save + SCORE + "shutil.rmtree('../data')\n")
    (tmp_path / "project/.git").mkdir()
    (tmp_path / "data").mkdir()
    write_rows(tmp_path / "data", seed=1)
    for name in ("project/old.parquet", "project/old.pkl", "data/all.csv"):
        (tmp_path / name).write_text("hers")
    with closing(sqlite3.connect(tmp_path / "project/old.db")) as database:
        database.execute("create table t (a)")
    before = contents(tmp_path)
    plan = prepare_folds(first_run(path)).plan
    assert contents(tmp_path) == before
    assert plan.train_rows == 600
    assert {"rows.csv", str(tmp_path / "data/rows.csv")} <= set(plan.first_run.sources.paths)
    assert str(tmp_path / "data/all.csv") not in plan.first_run.sources.paths
    assert ("cannot stop a compiled library" in dict(plan.rows())["Your files"]) == ("syscall" in lacking)
    assert plan.first_run.copy == "files" or not lacking


@pytest.mark.slow
@pytest.mark.usefixtures("_user")
def test_a_file_may_move_and_remove_folders(tmp_path):
    for name in ("inbox", "cache"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "note").write_text("hers")
    tidying = "shutil.move('inbox', 'archive')\nopen('archive/note').read()\nshutil.rmtree('cache')\n"
    path = script(tmp_path, f"{tidying}{LOAD}{SPLIT}os.mkdir('out')\n{MODEL}{SCORE}")
    before = contents(tmp_path)
    assert prepare_folds(first_run(path)).plan.table
    assert contents(tmp_path) == before


@pytest.mark.slow
def test_scratch_files_outside_the_project_are_private_in_every_run(tmp_path):
    scratch = f"""folder = {str(tmp_path / "scratch")!r}
shutil.rmtree(folder)
os.makedirs(folder + "/run")
df.to_csv(folder + "/run/new.csv", index=False)
os.replace(folder + "/run/new.csv", folder + "/run/clean.csv")
df = pd.read_csv(folder + "/run/clean.csv")
"""
    reload = "joblib.dump(model, folder + '/model.pkl')\nmodel = joblib.load(folder + '/model.pkl')\n"
    tidy = "os.remove(folder + '/model.pkl')\n"
    path = script(tmp_path / "project", LOAD + scratch + SPLIT + MODEL + reload + SCORE + tidy)
    (tmp_path / "scratch").mkdir()
    (tmp_path / "scratch/model.pkl").write_text("hers")
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # this forks beside pytest's threads
        has_overlays = can_overlay(Overlays([str(path.parent)]), Path(tempfile.mkdtemp(dir=tmp_path)))
    if not has_overlays:
        pytest.skip("this system has no overlay mounts")
    before = contents(tmp_path / "scratch")
    with hx.Lab(pool="inline", store="memory://") as lab:
        study = hx.improve(path, lab=lab, agents=[], folds=2)
        assert study.plan.table
        assert study.submit(cells=with_better_model(study)).wait().error is None
        proposal = study.propose()
        assert proposal.evidence.verdict == "better"
        assert "sandbox (" not in proposal.to_markdown()
    assert contents(tmp_path / "scratch") == before


def with_better_model(study):
    svc = "from sklearn.svm import SVC\nmodel = SVC"
    return {number: text.replace("model = LogisticRegression", svc) for number, text in study.cells.items()}


@pytest.mark.slow
@needs_git
def test_later_runs_know_the_root_and_the_commit_and_nothing_of_the_history(tmp_path):
    asking = """def git(*words):
    return subprocess.run(["git", *words], capture_output=True, text=True).stdout.strip()
df = pd.read_csv(git("rev-parse", "--show-toplevel") + "/rows.csv")
"""
    seeded = MODEL.replace("Regression()", "Regression(random_state=int(git('rev-parse', 'HEAD')[:6], 16))")
    script(tmp_path / "project", asking + SPLIT + seeded + SCORE)
    folder = check_out(tmp_path / "project", "worktree")
    known = [
        git(folder, "rev-parse", "HEAD"),
        git(folder, "describe", "--dirty"),
        git(folder, "branch", "--show-current"),
    ]
    blob = git(folder, "rev-parse", "HEAD:rows.csv")
    look = f"""assert [git("rev-parse", "HEAD"), git("describe", "--dirty"), git("branch", "--show-current")] == {known}
assert git("show", "HEAD:rows.csv") == git("cat-file", "-p", "{blob}") == ""
assert git("--git-dir", "{tmp_path}/project/.git", "show", "HEAD:rows.csv") == ""
git("commit", "--allow-empty", "-m", "new")
model = """
    before = contents(tmp_path)
    with hx.Lab(pool="inline", store="memory://") as lab:
        study = hx.improve(folder / "train.py", lab=lab, agents=[], folds=2)
        assert study.plan.table
        cells = {number: text.replace("model = ", look) for number, text in study.cells.items()}
        assert study.submit(cells=cells).wait().error is None
        study.submit(cells=with_better_model(study)).wait()
        assert study.propose().evidence.verdict == "better"
    assert contents(tmp_path) == before


def test_without_an_overlay_a_write_outside_the_copy_needs_in_place(tmp_path, monkeypatch):
    (tmp_path / "sitecustomize.py").write_text(OTHER_KERNEL.format(lacking=("unshare",)))
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    path = script(tmp_path / "project", f"{LOAD}df.to_csv({str(tmp_path / 'out.csv')!r})\n{SPLIT}{MODEL}{SCORE}")
    with pytest.raises(hx.Refused, match=r"line 7 of train.py fails in the private copy.*--in-place"):
        first_run(path)
    assert not (tmp_path / "out.csv").exists()
    assert "ran in place" in str(first_run(path, in_place=True).plan)
    assert (tmp_path / "out.csv").exists()


@pytest.mark.parametrize(
    ("split", "cause"),
    [
        ("train, test = (df.iloc[i] for i in next(GroupShuffleSplit().split(df, groups=df.id // 4)))", "by id"),
        ("df['year'] = df.id // 100\ntrain, test = df[df.year < 3], df[df.year >= 3]", "by time"),
        ("df['user'] = df.id // 4\nids, _ = train_test_split(df.user.unique())\n"
         "train, test = df[df.user.isin(ids)], df[~df.user.isin(ids)]", "by user"),
    ],
)  # fmt: skip
def test_groups_and_time_are_named_in_the_plan(tmp_path, split, cause):
    score = "LogisticRegression().fit(train[['a']], train.label).score(test[['a']], test.label)\n"
    with first_run(script(tmp_path, f"{LOAD}{split}\n{score}")) as planned:
        assert planned.plan.validation.startswith(f"split {cause};")


def test_the_score_of_a_search_is_seen(tmp_path):
    search = "model = GridSearchCV(LogisticRegression(), {'C': [1, 2]}, scoring='neg_log_loss').fit(X_train, y_train)\n"
    plan = prepare_folds(first_run(script(tmp_path, LOAD + SPLIT + search + SCORE))).plan
    assert (plan.metric, plan.best, plan.call) == ("log_loss", "min", "-model.score(X_test, y_test)")


def test_a_study_follows_its_project_and_says_when_it_is_outdated(tmp_path, monkeypatch):
    path = script(tmp_path / "old", LOAD + SPLIT + MODEL + SCORE)
    monkeypatch.chdir(path.parent)
    with hx.Lab(pool="inline", owner="dana") as lab:
        study = hx.improve(path, lab=lab, agents=[], folds=1)
        text = "from sklearn.svm import SVC\n" + study.cells[8].replace("LogisticRegression", "SVC")
        study.submit(cells={8: text}).wait()
        assert study.propose().evidence.outdated == ""
    assert stat.S_IMODE((path.parent / ".hexdag").stat().st_mode) == 0o700

    monkeypatch.chdir(shutil.move(tmp_path / "old", tmp_path / "new"))
    path = tmp_path / "new/train.py"
    with hx.Lab(pool="inline", owner="dana") as lab:
        moved = hx.improve(path, lab=lab, agents=[])
        assert (moved.id, moved.proposal.evidence.outdated) == (study.id, "")
        code = path.read_text()
        path.write_text(code.replace(LOAD, LOAD + "df['label'] = df.a > 0\n"))
        assert "train.py was edited" in moved.proposal.evidence.outdated
        path.write_text(code.replace(LOAD, LOAD + "# a comment\n"))
        assert moved.proposal.evidence.outdated == ""
        write_rows(path.parent, seed=1)
        assert "rows.csv changed. To measure again" in moved.proposal.evidence.outdated

        anew = hx.improve(path, lab=lab, agents=[], folds=1, again=True)
        assert moved.proposal.terminal
        anew.experiment("e1").wait()
        proposal = anew.propose()
        assert (proposal.evidence.verdict, proposal.evidence.outdated) == ("better", "")
        proposal.vote("dana", "approve")
        write_rows(path.parent, seed=2)
        with pytest.warns(UserWarning, match="outdated.*rows.csv changed"):
            anew.run.pull(path)
