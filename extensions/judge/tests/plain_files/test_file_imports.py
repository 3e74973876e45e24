"""What the warm parent may import for a file, and which files need a new interpreter."""

import pytest

from hexdag_lab.judge.plain_files.running.execution.file_imports import file_imports
from hexdag_lab.judge.plain_files.source.cells import PlainFile


def imports_of(folder, code, name="train.py", modules=()):
    return file_imports(PlainFile(name, {1: code}), folder, modules)


def test_only_libraries_that_are_safe_to_fork_after_are_preloaded(tmp_path):
    (tmp_path / "steps").mkdir()
    (tmp_path / "steps/__init__.py").write_text("from . import model")
    (tmp_path / "steps/model.py").write_text("from sklearn import ensemble\nimport steps")
    code = """import torch, tensorflow, lightgbm, xgboost, steps
import matplotlib.pyplot as plt
from sklearn.experimental import enable_iterative_imputer
"""
    assert imports_of(tmp_path, code).libraries == ("sklearn.ensemble", "matplotlib.pyplot")


@pytest.mark.parametrize(
    "code",
    [
        "import os\nos.environ['OMP_NUM_THREADS'] = '1'\nimport numpy",
        "import os\nos.environ.setdefault('A', '1')\nimport numpy",
        "from os import environ\nenviron.update(A='1')\nimport numpy",
        "def main():\n    os.environ['A'] = '1'\n    import numpy\nmain()",
        "from dotenv import load_dotenv\nload_dotenv()\nimport numpy",
        "import settings\nimport numpy",
        "import sys\nsys.path.insert(0, 'vendor')\nimport seaborn",
        "import warnings\nwarnings.simplefilter('error')\nimport seaborn",
        "import matplotlib\nmatplotlib.use('TkAgg')\nimport matplotlib.pyplot",
        "import matplotlib\nmatplotlib.use('TkAgg')",
        "columns = list(set(df) - {'label'})",
        "for name in {'a', 'b'}: pass",
        "columns = [*(row.keys() - ['label'])]",
        "bucket = df.city.map(hash) % 10",
        "print(len([hash(city) for city in cities]))",
    ],
)
def test_code_that_could_tell_a_fork_from_a_plain_run_starts_cold(tmp_path, code):
    (tmp_path / "settings.py").write_text("import os\nos.environ['A'] = '1'")
    assert imports_of(tmp_path, code).needs_cold_start


@pytest.mark.parametrize(
    "code",
    [
        "import os\nrows = os.environ['ROWS']\nimport numpy",
        "import os, numpy\nos.environ['PYTHONHASHSEED'] = '0'\nimport json",
        "import sys\nsys.path.append('..')\nimport steps",
        "import warnings\nwarnings.filterwarnings('ignore')\nimport seaborn\nseaborn.set()",
        "import matplotlib\nmatplotlib.use('Agg')\nimport matplotlib.pyplot",
        "print(len(set(a) & set(b)), sorted(set(a)), a in {1, 2})",
        "this is not Python",
    ],
)
def test_ordinary_code_starts_warm(tmp_path, code):
    assert not imports_of(tmp_path, code).needs_cold_start


def test_a_module_elsewhere_and_the_settings_of_matplotlib_count_too(tmp_path):
    assert imports_of(tmp_path, "import steps", modules=["columns = list(set(names))"]).needs_cold_start
    (tmp_path / "matplotlibrc").touch()
    assert imports_of(tmp_path, "import matplotlib").needs_cold_start


def test_the_prologue_has_only_what_may_run_twice(tmp_path):
    code = """import os, shutil
import numpy as np
threads = 1
shutil.rmtree('models')
threads = count_rows()
%env A=1
os.environ['B'] = str(threads)
import sklearn
"""
    assert imports_of(tmp_path, code, "train.ipynb").prologue == (
        "import os",
        "import numpy",
        "threads = 1",
        "del threads",
        "import os; os.environ['A'] = '1'",
        "os.environ['B'] = str(threads)",
    )
