"""What the other files of the user's project list, and which of them load the saved model."""

import json

import pytest

from hexdag_lab.judge.plain_files.source.project.installed import modules_of
from hexdag_lab.judge.plain_files.source.project.loaders import OWN_FORMAT, find_loaders
from hexdag_lab.judge.plain_files.source.project.requirements import installed_by, requirement_files, requirements_in


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(text if isinstance(text, bytes) else text.encode())


def notebook(*texts):
    cells = [
        {"cell_type": "code", "source": text, "metadata": {}, "outputs": [], "execution_count": 1} for text in texts
    ]
    return json.dumps({"cells": cells, "metadata": {}, "nbformat": 4, "nbformat_minor": 4})


@pytest.mark.parametrize(
    "files",
    [
        {"requirements.txt": "# xgboost\npandas\nLightGBM[dask]>=4 ; python_version > '3'  # fast\n"},
        {"requirements.txt": "pandas==2.2\r\nlightgbm==4.3\r\n".encode("utf-16")},
        {"Requirements.txt": "\ufefflightgbm\rpandas"},
        {
            "requirements-dev.txt": "-r deps/base.txt\n-r requirements-dev.txt",
            "deps/base.txt": "lightgbm==4 \\\n --hash=x",
        },
        {"requirements.txt": "-r base", "base": "lightgbm"},
        {"requirements/prod.txt": "-e git+https://example.org/a.git#egg=lightgbm"},
        {"pyproject.toml": "[project]\ndependencies = ['lightgbm~=4.0']\n[tool.setuptools]\npackages = ['xgboost']"},
        {"pyproject.toml": "[project.optional-dependencies]\nml = ['lightgbm']"},
        {"pyproject.toml": "[dependency-groups]\nml = ['lightgbm', {include-group = 'a'}]"},
        {"pyproject.toml": "[tool.poetry.group.ml.dependencies]\nlightgbm = '^4'"},
        {"Pipfile": "[[source]]\nname = 'a'\n[packages]\nlightgbm = '*'"},
        {"environment.yml": "name: xgboost\ndependencies:\n  - conda-forge::lightgbm=4.3=py_0"},
        {"environment.yaml": "dependencies:\n  - pip\n  - pip:\n    - lightgbm"},
        {"setup.cfg": "[options]\ninstall_requires =\n    pandas\n    lightgbm>=4"},
        {"setup.py": "NEEDS = ['lightgbm']\nsetup(name='xgboost', install_requires=NEEDS)"},
        {"requirements.txt": "lightgbm", "pyproject.toml": "[broken", "environment.yml": "", "setup.py": b"\xff\x00"},
    ],
)
def test_a_library_is_listed_in_any_usual_way(tmp_path, files):
    write(tmp_path, files)
    modules = modules_of(name for path in requirement_files(tmp_path) for name in requirements_in(path))
    assert "lightgbm" in modules
    assert "xgboost" not in modules


@pytest.mark.parametrize(
    ("code", "is_listed"),
    [
        ("%pip install -q pandas 'lightgbm>=4'", True),
        ("!{sys.executable} -m pip install lightgbm", True),
        ("%conda install -y lightgbm", True),
        ('# /// script\n# dependencies = ["lightgbm"]\n# ///\n', True),
        ("# %pip install lightgbm", False),
        ("!pip install pandas  # not lightgbm", False),
    ],
)
def test_the_users_file_may_list_a_library_itself(code, is_listed):
    assert ("lightgbm" in installed_by(code)) == is_listed


def test_a_package_brings_its_modules_and_those_that_it_requires():
    assert modules_of(["scikit-learn", "xgboost-cpu"]) >= {"sklearn", "scipy", "joblib", "xgboost"}
    assert "optuna" not in modules_of(["hexdag-lab"])


UTILS = "def load_object(path):\n    with open(path, 'rb') as f:\n        return pickle.load(f)\n"


@pytest.mark.parametrize(
    ("files", "loaders"),
    [
        ({"a.py": "joblib.load('models/model.pkl')"}, ["a.py"]),
        ({"a.py": "pd.read_pickle(r'models\\model.pkl')"}, ["a.py"]),
        ({"api/a.py": "P = Path(__file__).parent / 'models' / 'model.pkl'\nm = load(P)"}, ["api/a.py"]),
        ({"a.py": "with open(os.path.join(HERE, 'model.pkl'), 'rb') as f:\n    m = pickle.load(f)"}, ["a.py"]),
        ({"a.py": "NAME = 'model'\npickle.loads(Path(f'{folder}/{NAME}.pkl').read_bytes())"}, ["a.py"]),
        ({"a.py": "joblib.load(max(glob('out/mod*.pkl')))"}, ["a.py"]),
        ({"a.py": "joblib.load(os.environ.get('MODEL', 'model.pkl'))"}, ["a.py"]),
        ({"a.py": "p.add_argument('--model-file', default='model.pkl')\njoblib.load(args.model_file)"}, ["a.py"]),
        ({"a.py": "joblib.load(sys.argv[1]).predict(X)"}, ["a.py"]),
        ({"a.py": "cfg = yaml.safe_load(open('c.yaml'))\njoblib.load(cfg['model']).predict(X)"}, ["a.py"]),
        ({"a.py": "from config import PATH as P\njoblib.load(P)", "config.py": "PATH = 'model.pkl'"}, ["a.py"]),
        ({"a.py": "load_object(path='model.pkl')", "b.py": "load_object('rows.pkl')", "utils.py": UTILS}, ["a.py"]),
        (
            {"a.py": "def get():\n    return joblib.load('model.pkl')", "b.py": "get().predict(load_rows())"},
            ["a.py", "b.py"],
        ),
        ({"a.ipynb": notebook("%ls\npath = 'model.pkl'", "%time m = joblib.load(path)")}, ["a.ipynb"]),
        ({"a.py": "joblib.load('old_model.pkl').predict(X)"}, []),
        ({"a.py": "# joblib.load('model.pkl')\nprint('model.pkl')"}, []),
        ({"a.py": "m.predict(json.load(sys.stdin))"}, []),
        ({"a.py": "joblib.dump(m, 'model.pkl')\njoblib.load('model.pkl')"}, []),
        ({"other/a.py": "joblib.load('model.pkl')", "other/fit.py": "joblib.dump(m, 'model.pkl')"}, []),
        ({"train.py": "joblib.load('model.pkl')", ".ipynb_checkpoints/a.py": "joblib.load('model.pkl')"}, []),
        ({"env/pyvenv.cfg": "", "env/a.py": "joblib.load('model.pkl')"}, []),
        ({"a.py": "joblib.load('model.pkl'", "b.ipynb": "{load", "c.py": b"\xff\x00load"}, []),
    ],
)
def test_the_code_that_loads_the_model_is_found(tmp_path, files, loaders):
    write(tmp_path, files)
    assert list(find_loaders(tmp_path, tmp_path / "train.py", ["model.pkl"]).loaders) == loaders


@pytest.mark.parametrize(
    ("code", "needs"),
    [
        ("m = joblib.load('m.bin')\nm[-1].coef_, m.predict_proba(X)", ("coef_", "predict_proba")),
        ("import xgboost\nxgboost.XGBRegressor().load_model('m.bin')", (OWN_FORMAT,)),
        ("import lightgbm as lgb\nlgb.Booster(model_file='m.bin')", (OWN_FORMAT,)),
        ("from skops.io import load\nload('m.bin', trusted=[])", (OWN_FORMAT,)),
    ],
)
def test_what_a_loader_needs_is_known(tmp_path, code, needs):
    write(tmp_path, {"a.py": code})
    assert find_loaders(tmp_path, tmp_path / "train.py", ["m.bin"]) == (("m.bin",), ("a.py",), needs)
