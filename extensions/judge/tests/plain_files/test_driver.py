"""Python and the command share one driver, whose first stage needs no lab."""

from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.studies.plan_parts import RequestKeys
from hexdag_lab.judge.plain_files.source.cells import PlainFile
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.source.run_all import code_digest, is_edited_since
from hexdag_lab.judge.plain_files.study.driver import Driver
from hexdag_lab.judge.plain_files.study.options import StudyOptions

SCRIPT = """\
from sklearn.datasets import make_moons
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import train_test_split
X, y = make_moons(200, noise=0.2, random_state=0)
X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)
model = LogisticRegression().fit(X_train, y_train)
print(model.score(X_test, y_test))
"""


@pytest.mark.parametrize(
    ("options", "baseline_seconds", "limit"),
    [
        ({"is_short_search": True}, 1, 180),
        ({"is_short_search": True}, 300, 1500),
        ({"seconds": 90}, 300, 90),
        ({"experiments": 5}, 300, 8 * 3600),
    ],
)
def test_only_a_short_search_grows_with_a_slow_model(options, baseline_seconds, limit):
    assert StudyOptions(**options).time_limit(baseline_seconds) == limit


@pytest.mark.slow
def test_a_study_opens_from_a_plan_that_was_made_without_a_lab(tmp_path):
    script = tmp_path / "moons.py"
    script.write_text(SCRIPT)
    with Driver(StudyOptions()).plan(file_request(script, None, None, folds=1)) as planned:
        assert planned.plan.metric == "accuracy_score"
        script.write_text("raise SystemExit('it has run again')")
        with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
            study = Driver(StudyOptions(agents=(), seconds=90)).open(lab, planned)
            assert (study.open, study.terms.seconds, study.plan.value) == (True, 90, planned.plan.value)


@pytest.mark.parametrize(("edit", "is_edited"), [("", False), ("2", True)])
def test_a_cell_that_continues_the_commands_study_tells_an_edit_from_its_own_call(tmp_path, edit, is_edited):
    path = tmp_path / "model.ipynb"
    path.write_text(notebook_text([f"a = 1{edit}", "import hexdag_lab as hx\nhx.improve()", "print(a)"]))
    whole = file_request(path, None, None)
    cells_above = whole._replace(file=PlainFile(path.name, {1: whole.file.texts[1]}))
    plan = SimpleNamespace(request=RequestKeys(code_digest=code_digest(["a = 1", "print(a)"])))
    view = SimpleNamespace(dag=SimpleNamespace(nodes={CELLS: None}))
    study = SimpleNamespace(plan=plan, baseline=view, run=SimpleNamespace(view=view))
    assert is_edited_since(study, cells_above) == is_edited


def test_a_built_in_agent_can_be_named_unless_a_member_has_its_name():
    options = StudyOptions(agents=("tuner", "ada"))
    tuner, ada = options.team()
    assert (tuner.id, tuner.experiment is None, ada) == ("tuner", False, "ada")
    assert options.team({"tuner"}) == ["tuner", "ada"]
