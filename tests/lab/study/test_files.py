"""The files that a study's experiments write and read, and what its terms say of them."""

import os
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.studies.opening import handover
from tests.worker.sandbox.confined import MARKS, write

pytestmark = MARKS


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    write(tmp_path, {"data/test.txt": "987 654", "notebooks/churn/__init__.py": ""})
    (tmp_path / "notebooks/linked").symlink_to(tmp_path / "data")
    monkeypatch.chdir(tmp_path / "notebooks")


def fit(slope: float = 1.0):
    Path("model.txt").write_text(str(slope))
    return slope


def loss(fit):
    return abs(fit - 3)


@pytest.mark.parametrize("confined", [True, False])
def test_a_node_that_wrote_files_runs_again_after_the_approval(lab, confined):
    run = lab.start(hx.Dag.of(fit, loss))
    run.wait(30)
    study = run.improve("loss", may_change=["fit"], sandbox=confined)
    for slope in (3.0, 9.0):
        study.submit(params={"fit": {"slope": slope}}).wait(30)
    proposal = study.propose()
    assert Path("model.txt").read_text() == "1.0" or not confined
    assert "fit and loss will run" in handover(run.feed.state, run.feed.state.proposals[proposal.id])
    Path("model.txt").unlink()
    proposal.vote("dana", "approve")
    assert (run.wait(30)["loss"], Path("model.txt").read_text()) == (0, "3.0")


def test_a_node_never_reads_the_runs_version_of_a_file_that_its_experiment_has_written(lab):
    def saves(slope: float = 1.0):
        Path("model.txt").write_text(str(slope))
        return "model.txt"

    run = lab.start(hx.Dag.of(saves, hx.NodeSpec("loss", lambda saves: float(Path(saves).read_text()))))
    run.wait(30)
    error = run.improve("loss", may_change=["saves"]).submit(params={"saves": {"slope": 0.5}}).wait(30).error
    assert "reading model.txt; a node above has written that" in error


def with_labels(lab, path):
    nodes = {
        "predict": lambda: 0.0,
        "error": lambda predict: abs(predict - 1),
        "labels": lambda path: [float(word) for word in Path(path).read_text().split()],
        "final": lambda predict, labels: [abs(predict - label) for label in labels],
    }
    run = lab.start(hx.Dag.of(*(hx.NodeSpec(name, fn) for name, fn in nodes.items())), inputs={"path": path})
    run.wait(30)
    return lambda **terms: run.improve("error", may_change=["predict"], holdout="final", **terms)


@pytest.mark.parametrize(("path", "read"), [("{}", "../data"), ("{}", "linked"), ("linked", "{}"), ("../data", ".")])
def test_the_terms_warn_of_readable_labels_however_their_path_is_spelled(lab, tmp_path, path, read):
    path, read = path.format(tmp_path / "data"), read.format(tmp_path / "data")
    study = with_labels(lab, f"{path}/test.txt")(sandbox=hx.Sandbox(read=read))
    assert "987" in study.inspect(f"def look():\n    return open('{path}/test.txt').read()").text
    assert any("with it the labels" in cut for cut in study.terms.cuts)
    assert ("Links in the allowed folders let experiments read ../data." in study.terms.warnings) == (read == ".")


def test_the_data_of_an_editable_project_stay_unreadable_as_the_terms_say(lab, tmp_path, monkeypatch):
    write(tmp_path, {"notebooks/churn/test.txt": "987 654", "site-packages/churn.pth": str(Path.cwd())})
    monkeypatch.setattr(sys, "path", [*sys.path, str(tmp_path / "site-packages"), str(Path.cwd())])
    study = with_labels(lab, "churn/test.txt")()
    said = " ".join(study.terms.lines())
    assert "reads no files of the project" in said
    assert "Experiments can import churn, so they can read that code, but not the other files there." in said
    error = (
        study.submit(code={"predict": "def predict():\n    return len(open('churn/test.txt').read())"}).wait(30).error
    )
    assert "PermissionError" in error


def test_a_text_with_a_pool_of_processes_runs_in_the_study_and_in_the_run(lab):
    text = """
def half(value):
    return value / 2

def fit():
    from concurrent.futures import ProcessPoolExecutor
    open("ran", "w").close()
    with ProcessPoolExecutor(1) as pool:
        return pool.submit(half, 6).result()
"""
    run = lab.start(hx.Dag.of(fit, loss))
    run.wait(30)
    study = run.improve("loss", may_change=["fit"])
    assert study.submit(code={"fit": text}).wait(30).score == 0
    study.propose().vote("dana", "approve")
    assert (run.wait(30)["loss"], Path("ran").exists()) == (0, True)


def by_glob(unused: int = 0):
    return 1.0 + sum(float(path.read_text()) for path in Path().glob("*.cfg"))


def by_access(unused: int = 0):
    return 1.0 + (float(Path("a.cfg").read_text()) if os.access("a.cfg", os.R_OK) else 0)


def resumes(start: float = 3.0):
    if not Path("model.txt").exists():
        Path("model.txt").write_text(str(start))
    return float(Path("model.txt").read_text())


@pytest.mark.parametrize(
    ("function", "params", "words"),
    [
        (by_glob, {"unused": 1}, "gives another result"),
        (by_access, {"unused": 1}, "gives another result"),
        (resumes, {"start": 1.0}, "looks for model.txt, which it writes itself"),
    ],
)
def test_a_file_that_experiments_do_not_see_fakes_no_gain(lab, function, params, words):
    Path("a.cfg").write_text("2")
    judges = (hx.NodeSpec(name, lambda model, rows: [model + row for row in rows]) for name in ("loss", "final"))
    run = lab.start(hx.Dag.of(hx.NodeSpec("model", function), hx.NodeSpec("rows", lambda: list(range(9))), *judges))
    run.wait(30)
    study = run.improve("loss", may_change=["model"], holdout="final")
    assert study.submit(params={"model": params}).wait(30).gain == 2
    proposal = study.propose()
    assert (proposal.evidence.verdict, words in proposal.evidence.why) == ("unchecked", True)
    proposal.vote("dana", "approve")
    assert run.wait(30)["model"] == 3


def said_of(lab, predict, **allowed):
    """What a study says of files, if its labels are in sets/labels.txt."""
    nodes = {
        "predict": predict,
        "labels": lambda: float(Path("sets/labels.txt").read_text()),
        "error": lambda predict, labels: abs(predict - labels),
    }
    run = lab.start(hx.Dag.of(*(hx.NodeSpec(name, fn) for name, fn in nodes.items())))
    run.wait(30)
    terms = run.improve("error", may_change=["predict"], sandbox=hx.Sandbox(**allowed)).terms
    return [text for text in (*terms.warnings, *terms.cuts) if "cannot access" in text or "the labels" in text]


@pytest.fixture
def inputs(project):
    many = {f"{folder}/{number}.csv": "1" for number in range(50) for folder in ("parts", "sets")}
    write(Path.cwd(), {"sets/labels.txt": "1", "conf/a.json": "1", "b.json": "1", **many})


def reads_if_there():
    path = Path("conf") / "a.json"
    return float(path.read_text()) if path.is_file() else 0.0


@pytest.mark.parametrize(
    ("predict", "path"),
    [
        (reads_if_there, "conf/a.json"),
        (lambda: sum(float(path.read_text()) for path in Path().glob("*.json")), "b.json"),
        (lambda: sum(float(path.read_text()) for path in Path("parts").iterdir()), "parts"),
    ],
)
def test_the_advice_on_closed_files_extends_the_sandbox_by_what_exists(lab, inputs, predict, path):
    advice = f'hx.Sandbox(read=["churn", "{path}"], env=["SEED"])'
    assert said_of(lab, predict, read="churn", env="SEED") == [
        f"predict reads {path}, which changed code cannot access: {advice}."
    ]


def test_the_advice_never_opens_the_folder_of_the_labels(lab, inputs):
    (said,) = said_of(lab, lambda: sum(float(path.read_text()) for path in Path("sets").glob("*.csv")))
    assert '"sets/49.csv"' in said
    assert '"sets"' not in said


def reads_its_checkpoint():
    import subprocess

    subprocess.run("sleep 0.05; echo 1 > last.pt", shell=True, check=True)  # unobserved, like torch.save
    return float(Path("last.pt").read_text())


def reads_through_a_link():
    return sum(len(path.read_text()) for path in Path("linked").resolve().iterdir())


@pytest.mark.parametrize(
    "predict", [reads_its_checkpoint, reads_through_a_link, lambda: len(Path("own.py").read_text())]
)
def test_checkpoints_allowed_links_and_modules_raise_no_alarm(lab, inputs, monkeypatch, predict):
    Path("own.py").write_text("")
    monkeypatch.setitem(sys.modules, "own", SimpleNamespace(__file__=str(Path("own.py").absolute())))
    assert said_of(lab, predict, read="linked/test.txt") == []


@pytest.mark.parametrize("read", [(), "sets"])
def test_a_changeable_node_that_needs_the_file_of_the_labels_gets_the_real_fix(lab, inputs, read):
    (said,) = said_of(lab, lambda: float(Path("sets/labels.txt").read_text()), read=read)
    assert "load the file in a node above, and pass on only the features" in said
    assert "read=[" not in said


def predict_with_a_key():
    return len({"api_key": "invented1value"})


def predict_with_a_placeholder():
    return len({"api_key": "none"})


@pytest.mark.parametrize(
    ("predict", "beginnings"),
    [(predict_with_a_key, ["predict has a secret in its code"]), (predict_with_a_placeholder, [])],
)
def test_the_terms_warn_of_a_secret_in_a_node_but_not_of_a_placeholder(lab, predict, beginnings):
    run = lab.start(hx.Dag.of(hx.NodeSpec("predict", predict), hx.NodeSpec("error", lambda predict: float(predict))))
    run.wait(30)
    warnings = run.improve("error", may_change=["predict"]).terms.warnings
    assert [warning.partition(",")[0] for warning in warnings if "secret" in warning] == beginnings
