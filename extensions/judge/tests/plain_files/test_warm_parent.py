"""A fork of the warm parent gives what a new interpreter gives, and leaves nothing behind."""

import os
import pickle
import subprocess
import sys
from contextlib import contextmanager
from functools import partial
from importlib.util import find_spec

import cloudpickle
import numpy as np
import psutil
import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import write_rows
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.judge.plain_files.judging.comparison.intervals import (
    PairedPredictions,
    judge_predictions,
    judge_with_library,
)
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import PredictedRows
from hexdag_lab.judge.plain_files.rows.scorers import LibraryScorer
from hexdag_lab.judge.plain_files.running.confinement.child import cell_process
from hexdag_lab.judge.plain_files.running.confinement.private_copy import enter_private_copy
from hexdag_lab.judge.plain_files.running.confinement.warm_parent import COLD_START, _surroundings, warm_parent
from hexdag_lab.judge.plain_files.running.execution.file_imports import file_imports
from hexdag_lab.judge.plain_files.source.cells import PlainFile

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="other systems start cold")]

IS_FORK = f"__import__('os').getppid() != {os.getpid()}"


@pytest.fixture(autouse=True)
def _cold_start(monkeypatch):
    monkeypatch.delenv(COLD_START, raising=False)


class Pickled:
    """A child cannot import this file."""

    def __init__(self, function):
        self.data = cloudpickle.dumps(function)

    def __reduce__(self):
        return pickle.loads, (self.data,)


@contextmanager
def started(folder, code):
    """Run some code in a private copy of a folder. It has `send`."""

    def work(send, _, text):
        sys.path.insert(0, os.getcwd())  # noqa: PTH109
        exec(text, {"send": send})

    enter = partial(enter_private_copy, [str(folder)], str(folder))
    imports = file_imports(PlainFile("train.py", {1: code}), folder)
    with cell_process(enter, Pickled(work), code, imports=imports) as process:
        yield process


def sent_by(folder, code):
    with started(folder, code) as process:
        return process.receive()


def test_the_parent_has_the_libraries_and_nothing_of_an_earlier_fork(tmp_path):
    first = "import sklearn.svm, sklearn, torchless\nsklearn.set_config(assume_finite=True)\nsend(None)"
    (tmp_path / "torchless.py").touch()
    sent_by(tmp_path, first)
    second = f"""import sys, sklearn
send(({IS_FORK}, 'sklearn.svm' in sys.modules, 'torchless' in sys.modules, sklearn.get_config()['assume_finite']))"""
    assert sent_by(tmp_path, second) == (True, True, False, False)


def test_a_fork_imports_nothing_for_the_first_table_of_a_model(tmp_path):
    code = """
import sys
import pandas as pd
from sklearn.linear_model import Ridge

before = len(sys.modules)
table = pd.DataFrame({"x": [0.0, 1.0], "y": [0.0, 2.0]})
Ridge().fit(table[["x"]], table["y"])
send([name for name in list(sys.modules)[before:] if name.startswith("narwhals")])
"""
    assert sent_by(tmp_path, code) == []


def test_without_the_metrics_in_this_process_a_fork_gives_the_verdict_or_the_refusal(monkeypatch):
    labels = np.arange(12.0)
    errors = np.resize([1.0, -2.0, 3.0], 12)
    test = tuple(PredictedRows(labels, np.array([labels + share * errors])) for share in (1.0, 0.1))
    paired = PairedPredictions(LibraryScorer("mean_absolute_error", {}), test, None, False, False, 2, False)
    in_this_process = judge_predictions(paired)
    assert in_this_process.verdict == "better"

    monkeypatch.delitem(sys.modules, "sklearn.metrics")
    assert judge_with_library(paired) == in_this_process
    with pytest.raises(Refused, match="accuracy_score raised ValueError"):
        judge_with_library(paired._replace(scorer=LibraryScorer("accuracy_score", {})))
    assert "sklearn.metrics" not in sys.modules


def test_a_fork_has_no_way_to_the_parent_or_to_another_fork(tmp_path):
    code = "import psutil\nsend(psutil.Process().net_connections('unix'))"
    with started(tmp_path, "import time\ntime.sleep(600)"):
        assert sent_by(tmp_path, code) == []


def test_two_forks_share_no_random_numbers(tmp_path):
    code = f"""import random, numpy, scipy.stats
send([{IS_FORK}, random.random(), numpy.random.rand(), scipy.stats.norm.rvs()])"""
    first, second = sent_by(tmp_path, code), sent_by(tmp_path, code)
    assert first[0]
    assert [one == other for one, other in zip(first, second, strict=True)] == [True, False, False, False]


def test_threads_and_pools_work_in_a_fork(tmp_path):
    code = f"""import concurrent.futures, joblib, numpy, pyarrow.csv
from sklearn.ensemble import HistGradientBoostingRegressor
X = numpy.ones((500, 500))
HistGradientBoostingRegressor(max_iter=2).fit(X, X[0])
total = sum(concurrent.futures.ThreadPoolExecutor(2).map(lambda _: (X @ X)[0, 0], range(2)))
values = joblib.Parallel(2)(joblib.delayed(abs)(-n) for n in (1, 2))
send(({IS_FORK}, total, values, len(pyarrow.csv.read_csv('rows.csv'))))
"""
    write_rows(tmp_path, 50)
    assert sent_by(tmp_path, code) == (True, 1000, [1, 2], 50)


def test_variables_above_the_imports_count_as_in_a_plain_run(tmp_path):
    code = """import os
threads = 1
for name in ("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS"):
    os.environ[name] = str(threads)
os.environ["SKLEARN_WORKING_MEMORY"] = os.environ.get("SKLEARN_WORKING_MEMORY", "") + "7"
import sklearn, threadpoolctl
counts = sorted(pool["num_threads"] for pool in threadpoolctl.threadpool_info())
send((counts[-1], sklearn.get_config()["working_memory"], os.environ["SKLEARN_WORKING_MEMORY"]))
"""
    assert sent_by(tmp_path, code) == (1, 7, "7")


def test_a_module_of_the_project_comes_before_a_preloaded_library(tmp_path):
    assert sent_by(tmp_path, f"import matplotlib\nsend({IS_FORK})")
    (tmp_path / "cycler.py").write_text("OWN = True")
    assert sent_by(tmp_path, "import cycler\nsend(cycler.OWN)")


def test_a_fork_has_the_folder_of_today(tmp_path, monkeypatch):
    def work(send, _):
        send(os.getcwd())  # noqa: PTH109

    parent = warm_parent()
    monkeypatch.chdir(tmp_path)
    with cell_process(str, Pickled(work)) as process:
        assert process.receive() == str(tmp_path)
    assert warm_parent() is parent


def test_an_installation_or_another_umask_calls_for_a_new_parent(tmp_path, monkeypatch):
    packages = tmp_path / "site-packages"
    (packages / "seaborn-1.dist-info").mkdir(parents=True)
    monkeypatch.syspath_prepend(packages)
    before = _surroundings()
    (packages / "__pycache__").mkdir()
    assert _surroundings() == before
    mask = os.umask(0o177)
    try:
        assert _surroundings() != before
    finally:
        os.umask(mask)
    (packages / "seaborn-1.dist-info").rename(packages / "seaborn-2.dist-info")
    assert _surroundings() != before


def test_the_exit_code_of_a_fork_is_told_and_it_can_be_killed(tmp_path):
    with pytest.raises(Refused, match="ended with code 7"):
        sent_by(tmp_path, "import os\nos._exit(7)")
    with started(tmp_path, "import time\ntime.sleep(600)") as process:
        process.kill()
        with pytest.raises(Refused, match="ended with code -9"):
            process.receive()


def test_forks_outlive_their_parent_and_a_changed_variable_gets_a_new_one(tmp_path, monkeypatch):
    with started(tmp_path, "import time\nsend(1)\ntime.sleep(600)") as running:
        assert running.receive() == 1
        parent = warm_parent()
        parent.process.kill()
        parent.process.wait()
        with (tmp_path / "log").open("wb") as log:
            assert parent.fork(file_imports(PlainFile("a.py", {1: ""}), tmp_path), {}, log) is None
        successor = warm_parent()
        assert successor is not parent
        monkeypatch.setenv("SKLEARN_WORKING_MEMORY", "7")
        code = f"import sklearn\nsend(({IS_FORK}, sklearn.get_config()['working_memory']))"
        assert sent_by(tmp_path, code) == (True, 7)
        assert successor.process.poll() is not None
        running.kill()
        with pytest.raises(Refused, match="ended with code -9"):
            running.receive()


@pytest.mark.parametrize("ending", ["pass", "os._exit(0)"])
def test_the_parent_ends_with_its_owner(ending):
    code = f"""import os
from hexdag_lab.judge.plain_files.running.confinement.warm_parent import warm_parent
print(warm_parent().process.pid, flush=True)
input()
{ending}"""
    with subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as owner:
        parent = psutil.Process(int(owner.stdout.readline()))
        owner.communicate(b"\n")
    assert not psutil.wait_procs([parent], timeout=120)[1]


def test_other_systems_and_a_sitecustomize_of_the_project_start_cold(tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "darwin")
        assert warm_parent() is None
    (tmp_path / "sitecustomize.py").touch()
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    assert warm_parent() is None


TRAINING = {
    "lightgbm": """from lightgbm import LGBMRegressor
pred = LGBMRegressor(n_estimators=20, n_jobs=2, verbose=-1).fit(X_train, y_train).predict(X_test)""",
    "xgboost": """from xgboost import XGBRegressor
pred = XGBRegressor(n_estimators=20, n_jobs=2).fit(X_train, y_train).predict(X_test)""",
    "torch": """import torch
torch.manual_seed(0)
net = torch.nn.Sequential(torch.nn.Linear(2, 300), torch.nn.ReLU(), torch.nn.Linear(300, 1))
optimizer = torch.optim.SGD(net.parameters(), 0.01)
data = torch.utils.data.TensorDataset(torch.tensor(X_train), torch.tensor(y_train))
for X, y in torch.utils.data.DataLoader(data, 50, shuffle=True, num_workers=1):
    optimizer.zero_grad()
    torch.nn.functional.mse_loss(net(X)[:, 0], y).backward()
    optimizer.step()
pred = net(torch.tensor(X_test))[:, 0].detach().numpy()""",
    "tensorflow": """import tensorflow as tf
tf.keras.utils.set_random_seed(0)
net = tf.keras.Sequential([tf.keras.layers.Dense(30, "relu"), tf.keras.layers.Dense(1)])
net.compile("sgd", "mse")
net.fit(X_train, y_train, epochs=2, verbose=0)
pred = net.predict(X_test, verbose=0)[:, 0]""",
}


@pytest.mark.parametrize("library", TRAINING)
def test_a_library_with_threads_of_its_own_scores_as_in_a_plain_run(tmp_path, library):
    if find_spec(library) is None:
        pytest.skip(f"{library} is not installed; `make test-training` has it")
    write_rows(tmp_path, 400)
    (tmp_path / "train.py").write_text(f"""import pandas as pd
from sklearn.metrics import mean_absolute_error
from sklearn.model_selection import train_test_split
df = pd.read_csv("rows.csv")
X, y = df[["a", "b"]].to_numpy("float32"), (df["a"] + df["c"]).to_numpy("float32")
X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)
{TRAINING[library]}
print(mean_absolute_error(y_test, pred))
""")
    plain = float(subprocess.check_output([sys.executable, "train.py"], cwd=tmp_path))
    with hx.Lab(pool="inline", store="memory://") as lab:
        assert hx.check(tmp_path / "train.py", lab=lab).value == pytest.approx(plain, rel=1e-6)
    after = f"import sys\nsend(({IS_FORK}, {library!r} in sys.modules))"
    assert sent_by(tmp_path, after) == (True, False)
