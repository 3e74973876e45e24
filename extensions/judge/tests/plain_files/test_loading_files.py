"""What `check` says of the files that load a saved model: on records, and once through real runs."""

from dataclasses import replace

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.flats import flats
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.file_check import BaseComparison, FileCheck
from hexdag_lab.core.evidence.saved_inputs import SavedInputs
from hexdag_lab.judge.plain_files.judging.loading_files import with_present_loaders, with_saved_model
from hexdag_lab.judge.plain_files.source.reading import file_request

LOAD = "import joblib, pandas as pd\nmodel = joblib.load('model.pkl')\n"
READ = "new = pd.read_csv('new.csv')\n"
LISTS = READ + "model.predict(new[['day', 'night', 'age']])"
WHOLE = READ + "model.predict(new)"
TYPES = "model.predict([[day, night, 40]])"
DICT = "model.predict(pd.DataFrame([{'day': 1, 'night': 2, 'age': 40}]))"
FOLLOWS = READ + "model.predict(new[model.feature_names_in_])"
CHARGES = READ + "new['charge'] = new.day + new.night\nmodel.predict(new)"


def inputs(*names, **more):
    return SavedInputs(("model.pkl",), names, len(names), (1.0,) * len(names), **more)


OLD = inputs("day", "night", "age")
COMPUTED = inputs("day", "night", "age", "charge", computed=("charge",))
READ_TOO = inputs("day", "night", "age", "calls")
FEWER = inputs("day", "night")
REORDERED = inputs("age", "day", "night")
LOGGED = replace(OLD, checksums=(1.0, 1.0, 2.0))
BESIDE_SCALER = replace(OLD, idle_steps=("StandardScaler",))
SCALED = replace(OLD, steps=("StandardScaler",), unsaved_steps=("StandardScaler",))


@pytest.fixture
def project(tmp_path):
    (tmp_path / "train.py").write_text("print(1)")
    return tmp_path


def checked(project, loader, new, old=OLD, of_base=None):
    (project / "predict.py").write_text(LOAD + loader)
    comparison = BaseComparison("v1", Evidence("", "", "r2", "max", 0, 0, 0), base_inputs=old)
    return with_saved_model(FileCheck(comparison=comparison), request_of(project), new, of_base)


def request_of(project):
    return file_request(project / "train.py", None, None)


def texts(result):
    assert all(finding.state == "warned" and finding.is_about_later_use for finding in result.findings)
    return [finding.text for finding in result.findings]


@pytest.mark.parametrize(
    ("loader", "new", "text"),
    [
        (LISTS, COMPUTED, "predict.py will fail: it lacks `charge`"),
        (LISTS, READ_TOO, "predict.py will fail: it lacks `calls`"),
        (DICT, COMPUTED, "predict.py will fail: it lacks `charge`"),
        (TYPES, COMPUTED, "predict.py will fail: it lacks `charge`"),
        (WHOLE, COMPUTED, "predict.py will fail: it lacks `charge`"),
        (FOLLOWS, COMPUTED, "predict.py will fail: it lacks `charge`"),
        (LISTS, FEWER, "predict.py will fail: it still passes `age`"),
        (TYPES, FEWER, "predict.py will fail: it passes 3 values, and the model takes 2"),
        (DICT, REORDERED, "predict.py passes its columns in the old order"),
        (TYPES, REORDERED, "now takes its columns in another order, and is loaded by predict.py"),
        (WHOLE, READ_TOO, "now needs `calls`, and is loaded by predict.py"),
        (LISTS, LOGGED, "now takes other values in `age`, and is loaded by predict.py"),
        (TYPES, SCALED, "predict.py loads the model, but does not pass its rows through the StandardScaler"),
        ("model.predict(scaler.transform([[1, 2, 3]]))", BESIDE_SCALER, "has learned from raw values"),
        ("model.predict(StandardScaler().fit_transform([[1, 2, 3]]))", SCALED, "fits the StandardScaler again"),
    ],
)
def test_an_edit_that_a_loader_has_not_followed_gets_one_warning(project, loader, new, text):
    (found,) = texts(checked(project, loader, new))
    assert text in found


@pytest.mark.parametrize(
    ("loader", "new"),
    [
        (LISTS, OLD),
        (LISTS, BESIDE_SCALER),
        (LISTS, replace(LOGGED, rows="others")),
        (CHARGES, COMPUTED),
        (TYPES.replace("40", "40, day + night"), COMPUTED),
        (FOLLOWS, READ_TOO),
        (FOLLOWS, REORDERED),
        (LISTS.replace(", 'age'", ""), FEWER),
        (DICT.replace("]))", "]).drop(columns=['age']))"), FEWER),
        (LISTS, replace(FEWER, takes_names=True)),
        (DICT.replace("]))", "])[['age', 'day', 'night']])"), REORDERED),
        ("model.predict(joblib.load('scaler.pkl').transform([[1, 2, 3]]))", SCALED),
        ("model.predict((np.array([[1, 2, 3]]) - MEAN) / SD)", SCALED),
        (WHOLE, replace(SCALED, written=("new.csv",))),
        ("def predict(rows):\n    return model.predict(rows)", SCALED),
    ],
)
def test_a_loader_that_suits_the_model_gets_none(project, loader, new):
    assert texts(checked(project, loader, new)) == []


def test_a_loader_that_still_scales_for_a_new_pipeline_gets_a_warning(project):
    scales = READ + "model.predict(scaler.transform(new))"
    assert texts(checked(project, scales, OLD, SCALED)) == [
        "predict.py still scales its rows, but the model now takes raw ones"
    ]
    assert texts(checked(project, scales, SCALED, SCALED)) == []


def test_a_loader_that_shares_the_code_of_the_features_follows_it(project):
    (project / "features.py").write_text("def prepare(rows):\n    return rows.assign(charge=rows.day + rows.night)")
    loader = f"from features import prepare\n{READ}model.predict(prepare(new))"
    assert texts(checked(project, loader, COMPUTED)) == []
    assert texts(checked(project, loader, LOGGED)) == []


@pytest.mark.parametrize("new", [COMPUTED, LOGGED])
def test_a_stored_warning_ends_when_the_loader_is_mended_and_returns_with_its_old_code(project, new):
    stored = checked(project, LISTS, new)
    (project / "predict.py").write_text(LOAD + CHARGES)
    assert texts(with_present_loaders(stored, request_of(project))) == []
    (project / "predict.py").write_text(LOAD + LISTS + "  # a comment")
    assert with_present_loaders(stored, request_of(project)) == stored


def test_the_warning_outlasts_the_next_edit_but_not_a_return(project):
    broken = checked(project, LISTS, COMPUTED)
    assert texts(checked(project, LISTS, COMPUTED, COMPUTED, broken)) == texts(broken)
    assert texts(checked(project, LISTS, OLD, COMPUTED, broken)) == []
    assert texts(checked(project, LISTS, OLD, LOGGED, checked(project, LISTS, LOGGED))) == []


TRAINING = """import joblib, pandas as pd
from sklearn.linear_model import Ridge
from sklearn.model_selection import train_test_split
from sklearn.preprocessing import StandardScaler
df = pd.read_csv('flats.csv')
X = df[['area', 'age']]
X_train, X_test, y_train, y_test = train_test_split(X, df.rent, test_size=0.5, random_state=0)
scaler = StandardScaler()
model = Ridge().fit(scaler.fit_transform(X_train), y_train)
print(model.score(scaler.transform(X_test), y_test))
joblib.dump(model, 'model.pkl')
joblib.dump(scaler, 'scaler.pkl')
model.predict(X_test.head(1).to_numpy())
"""


@pytest.mark.slow
@pytest.mark.process
def test_check_warns_of_a_broken_loader_and_judges_the_edit_despite_a_wrong_example(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    flats(300, seed=0).to_csv("flats.csv", index=False)
    loader = LOAD + READ + "model.predict(joblib.load('scaler.pkl').transform(new[['area', 'age']]))"
    (tmp_path / "predict.py").write_text(loader)
    (tmp_path / "train.py").write_text(TRAINING)
    first = hx.check("train.py")
    assert [(finding.check, finding.state, finding.line) for finding in first.problems] == [
        ("used_as_trained", "failed", 13)
    ]
    assert "Your score holds" in str(first)

    (tmp_path / "train.py").write_text(TRAINING.replace("'age']]", "'age']].assign(wear=df.area * df.age)"))
    report = hx.check("train.py")
    assert [(finding.check, finding.columns) for finding in report.problems[1:]] == [("saved_model", ("wear",))]
    assert report.evidence.verdict != "unchecked"

    (tmp_path / "predict.py").write_text(loader.replace("'age']]", "'age']].assign(wear=new.area * new.age)"))
    assert [finding.check for finding in hx.check("train.py").problems] == ["used_as_trained"]
