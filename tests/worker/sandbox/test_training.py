"""Real libraries with their defaults, as the owner's code and as an agent's. `make test-training` installs them."""

from __future__ import annotations

import inspect
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from tests.worker.sandbox.confined import MARKS, confined
from tests.worker.sandbox.kernels import KERNELS, NO_MOUNTS, can_mount, simulated

HOME = Path(sys.prefix, "home")  # has the model in its cache
pytestmark = [
    *MARKS,
    pytest.mark.skipif(not HOME.exists() or not find_spec("torch"), reason="run `make test-training`"),
]


def boosting() -> float:
    import catboost
    import lightgbm
    import numpy as np
    import xgboost

    rows = np.random.default_rng(0).normal(size=(100, 3))
    models = [catboost.CatBoostRegressor(), lightgbm.LGBMRegressor(), xgboost.XGBRegressor()]
    return float(sum(model.fit(rows, rows[:, 0]).predict(rows)[0] for model in models))


def compiled() -> float:
    import numba

    @numba.njit(cache=True)
    def doubled(value: float) -> float:
        return 2 * value

    return doubled(2.0)


def network() -> float:
    from pathlib import Path

    import torch
    from torch.utils.data import DataLoader

    torch.manual_seed(0)
    net = torch.nn.Linear(1, 1)
    optimiser = torch.optim.Adam(net.parameters())
    for rows in DataLoader(torch.arange(64.0)[:, None], batch_size=8, shuffle=True, num_workers=2):
        net(rows).square().mean().backward()
        optimiser.step()
    Path("checkpoints").mkdir(exist_ok=True)
    torch.save(net.state_dict(), "checkpoints/best.pt")
    return float(torch.load("checkpoints/best.pt")["weight"])


def embedding() -> float:
    from sentence_transformers import SentenceTransformer

    return float(SentenceTransformer("sentence-transformers/all-MiniLM-L6-v2").encode("a sentence")[0])


def loss(fit: float) -> float:
    return fit


WRITTEN = {"boosting": "catboost_info/learn_error.tsv", "network": "checkpoints/best.pt"}
CACHE = hx.Sandbox(read=["~/.cache/huggingface"], shared_memory=not can_mount())


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (folder := tmp_path / "project").mkdir()
    monkeypatch.chdir(folder)
    monkeypatch.setenv("HOME", str(HOME))
    monkeypatch.delenv("HF_HOME", raising=False)
    return folder


@pytest.mark.parametrize("fn", [boosting, compiled, network, embedding])
def test_the_owners_code_and_an_agents_give_the_runs_score(fn: Any, project: Path) -> None:
    def files() -> dict[Path, int]:
        return {path: path.stat().st_mtime_ns for path in project.rglob("*")}

    with hx.Lab(store="memory://", workers=1) as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("fit", fn), loss))
        baseline, before = run.wait(300)["loss"], files()
        study = run.improve("loss", may_change=["fit"], sandbox=CACHE)
        text = inspect.getsource(fn).replace(f"def {fn.__name__}(", "def fit(")
        experiment = study.submit(code={"fit": text}).wait(300)
        assert (study.control.wait(300).error, experiment.error) == (None, None)
        assert study.control.score == experiment.score == pytest.approx(baseline, rel=1e-5)
        assert [denial for evaluation in study.state.evaluations.values() for denial in evaluation.denied] == []
        assert files() == before


@pytest.mark.parametrize("kernel", KERNELS)
@pytest.mark.parametrize("fn", [boosting, compiled, network, embedding])
def test_they_work_on_each_kernel_and_beside_the_runs_files(
    fn: Any, kernel: str, project: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    written = WRITTEN.get(fn.__name__, "unused/file")
    (project / written).parent.mkdir()
    (project / written).write_text("the run's")
    sandbox = hx.Sandbox(read=[*CACHE.read, "."], shared_memory=CACHE.shared_memory)
    preload = simulated(kernel, tmp_path, monkeypatch)
    succeeded = confined(fn, directory=str(project), sandbox=sandbox, preload=preload, timeout=300.0).succeeded
    assert (succeeded.denied, written in succeeded.wrote) == ((), fn.__name__ in WRITTEN)
    assert (project / written).read_text() == "the run's"


def test_what_torch_has_set_in_the_owners_process_is_no_denial() -> None:
    network()
    sandbox = hx.Sandbox(shared_memory=CACHE.shared_memory)
    assert confined(network, sandbox=sandbox, preload=("torch",), timeout=300.0).succeeded.denied == ()


def test_numba_compiles_a_function_of_a_package_that_the_server_has_imported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    package = "import numba\n@numba.njit(cache=True)\ndef doubled(value):\n    return 2 * value"
    (name,) = simulated(package, tmp_path, monkeypatch)
    assert confined(lambda name: __import__(name).doubled(2), {"name": name}, preload=(name,)).value == 4


def test_a_model_in_a_cache_that_is_not_allowed_names_the_cache(project: Path) -> None:
    message = confined(embedding, directory=str(project), timeout=300.0).failure.message
    assert message.endswith("hx.Sandbox(read=[\"~/.cache/huggingface\"]), or --read '~/.cache/huggingface'")


def test_without_mounts_a_loaders_workers_need_shared_memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    preload = simulated(NO_MOUNTS, tmp_path, monkeypatch)
    assert "hx.Sandbox(shared_memory=True)" in confined(network, preload=preload).failure.message
    assert confined(network, preload=preload, sandbox=hx.Sandbox(shared_memory=True)).succeeded.denied == ()
