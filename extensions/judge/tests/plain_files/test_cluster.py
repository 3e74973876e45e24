"""The study of a file on workers that have neither its folder nor the lab's blobs, and the pruning of its data."""

import hashlib
import os
import signal
import tempfile
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from importlib.metadata import version
from pathlib import Path
from types import SimpleNamespace

import pytest
from distributed import LocalCluster

import hexdag_lab as hx
from hexdag_lab.cli import main
from hexdag_lab.core.studies.plan_parts import FirstRunFacts
from hexdag_lab.judge.plain_files.study import cluster
from hexdag_lab.runtime.pools.dask import blob_sender
from hexdag_lab.views.model.board import changed_rows
from hexdag_lab.worker.dask.machine_cache import PREFIX, MachineCache
from hexdag_lab.worker.sandbox.access import ReadablePaths
from tests.runtime.kit import until
from tests.runtime.pools import cluster_of_others

LOOPBACK = {"host": "127.0.0.1", "protocol": "tcp", "dashboard_address": "127.0.0.1:0", "threads_per_worker": 1}
SCRIPT = """\
import json
import pandas as pd
from sklearn.metrics import accuracy_score
from sklearn.model_selection import train_test_split
from far_model import make_model
config = json.load(open("config.json"))
table = pd.read_csv("table.csv")
X_train, X_test, y_train, y_test = train_test_split(table[["a", "b"]], table["y"], random_state=0)
model = make_model(config).fit(X_train, y_train)
print(accuracy_score(y_test, model.predict(X_test)))
"""
MODULE = """\
from sklearn.tree import DecisionTreeClassifier
def make_model(config):
    return DecisionTreeClassifier(max_depth=config["depth"], random_state=0)
"""
DEEPER = {"far_model.py": MODULE.replace('["depth"]', '["depth"] + 4')}
LABELS = b"0 1 1 0"
HASH = hashlib.sha256(LABELS).hexdigest()


def waiting_for(gates):
    wait = f"    import os, time\n    while not os.listdir({str(gates)!r}): time.sleep(0.05)\n    return"
    return {name: text.replace("    return", wait) for name, text in DEEPER.items()}


@pytest.fixture
def project(tmp_path, monkeypatch):
    from sklearn.datasets import make_moons

    (folder := tmp_path / "project").mkdir()
    points, labels = make_moons(12_000, noise=0.2, random_state=0)
    rows = "".join(f"{a},{b},{y}\n" for (a, b), y in zip(points, labels, strict=True))
    files = {"train.py": SCRIPT, "far_model.py": MODULE, "config.json": '{"depth": 1}', "table.csv": f"a,b,y\n{rows}"}
    for name, text in files.items():
        (folder / name).write_text(text)
    monkeypatch.chdir(folder)
    return folder


@pytest.fixture
def temporary(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    return tmp_path


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.timeout(300)
@pytest.mark.filterwarnings("error:nodes ")
def test_a_project_comes_to_a_pull_although_a_worker_is_lost(project, tmp_path, monkeypatch, caplog):
    requests = {}
    answer = blob_sender.BlobSender.answer

    async def count(self, request, blobs):
        requests[request.id] = (request.sha256, request.offset)
        await answer(self, request, blobs)

    monkeypatch.setattr(blob_sender.BlobSender, "answer", count)
    monkeypatch.setattr(blob_sender, "CHUNK_BYTES", 50_000)
    (gates := tmp_path / "gates").mkdir()
    gated = waiting_for(gates)
    monkeypatch.chdir(tmp_path)
    with LocalCluster(n_workers=2, memory_limit=0, **LOOPBACK) as theirs:
        monkeypatch.chdir(project)
        with hx.Lab(pool=theirs.scheduler_address, store="memory://", blobs=f"memory://{uuid.uuid4().hex}") as lab:
            study = hx.improve("train.py", lab=lab, agents=[], folds=4, sandbox=hx.Sandbox(read=gates))
            study.control.wait(120)
            away = project.rename(tmp_path / "away")
            experiment = study.submit(files=gated)
            until(lambda: experiment.workers == ["0", "1"], "its folds run on both workers", 120)
            assert changed_rows(study.state, None)[-1]["workers"] == "0, 1"
            os.kill(theirs.workers[0].pid, signal.SIGKILL)
            until(lambda: "worker 0 is lost" in caplog.text, "the owner is told", 120)
            (gates / "open").touch()
            assert experiment.wait(120).error is None
            assert study.state.used == 1
            away.rename(project)
            proposal = study.propose(timeout=120)
            assert proposal.evidence.verdict == "better"
            proposal.vote(lab.owner, "approve")
            study.run.wait(60)
            study.run.pull("train.py")
            table = study.run.state.inputs["program"].blobs
    assert Path("far_model.py").read_text() == gated["far_model.py"]
    assert set(Counter(chunk for chunk in requests.values() if chunk[0] in table).values()) == {1}


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.timeout(300)
def test_a_study_comes_to_its_verdict_although_the_scheduler_restarts(project, tmp_path):
    (gates := tmp_path / "gates").mkdir()
    with cluster_of_others.cluster(tmp_path) as theirs:
        theirs.worker("old").says("joined")
        with hx.Lab(pool=theirs.address, store="memory://", blobs=f"memory://{uuid.uuid4().hex}") as lab:
            study = hx.improve("train.py", lab=lab, agents=[], folds=1, sandbox=hx.Sandbox(read=gates))
            study.control.wait(120)
            experiment = study.submit(files=waiting_for(gates))
            until(lambda: experiment.workers == ["old"], "the experiment runs", 120)
            scheduler = theirs.terminals[0].process
            scheduler.kill()
            scheduler.wait()
            theirs.scheduler()
            theirs.worker("new").says("joined")
            (gates / "open").touch()
            assert experiment.wait(120).error is None
            assert (experiment.workers, study.state.used) == (["new"], 1)
            assert study.propose(timeout=120).evidence.verdict == "better"


@pytest.mark.slow
@pytest.mark.dask
def test_unfit_workers_are_named_before_the_search(caplog):
    plan = SimpleNamespace(first_run=FirstRunFacts(memory=10**12, packages=("scipy.stats",)))
    with (
        LocalCluster(n_workers=0, processes=False, **LOOPBACK) as theirs,
        hx.Lab(pool=theirs.scheduler_address, store="memory://") as lab,
    ):
        until(lambda: cluster.has_manager(theirs.scheduler_address), "the manager has registered")
        assert cluster.check_cluster(lab, plan) == ()
        theirs.scale(1)
        until(lab.workers, "a worker has joined")
        assert cluster.check_cluster(lab, plan) == ()
        assert "of memory, and worker 0 has" in caplog.text
        assert cluster.describe_cluster(lab).startswith(f"0, at {theirs.scheduler_address}")
        plan.first_run = FirstRunFacts(packages=("scipy.stats",))
        assert cluster.check_cluster(lab, plan) == ()
        handlers = theirs.workers[0].handlers
        usual = handlers["versions"]
        handlers["versions"] = lambda packages: {"packages": usual(packages)["packages"] | {"scipy": "1.0"}}
        [finding] = cluster.check_cluster(lab, plan)
        assert f"worker 0 (scipy 1.0, here {version('scipy')})" in str(finding)


@pytest.mark.slow
@pytest.mark.dask
def test_a_study_waits_for_a_queued_worker_until_it_joins_or_the_user_interrupts(monkeypatch, caplog):
    def interrupt(seconds):
        raise KeyboardInterrupt

    plan = SimpleNamespace(first_run=FirstRunFacts())
    monkeypatch.setattr(cluster, "has_manager", lambda address: False)
    with (
        LocalCluster(n_workers=0, processes=False, **LOOPBACK) as theirs,
        hx.Lab(pool=theirs.scheduler_address, store="memory://") as lab,
    ):
        monkeypatch.setattr(cluster, "time", SimpleNamespace(sleep=interrupt))
        with pytest.raises(KeyboardInterrupt):
            cluster.check_cluster(lab, plan)
        assert f"waiting for a worker to join {theirs.scheduler_address}" in caplog.text
        monkeypatch.setattr(cluster, "time", SimpleNamespace(sleep=lambda seconds: theirs.scale(1)))
        assert cluster.check_cluster(lab, plan) == ()
        assert lab.workers()


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.timeout(300)
def test_nothing_of_a_study_runs_on_a_worker_that_is_too_small(project):
    with LocalCluster(n_workers=2, processes=False, memory_limit=0, **LOOPBACK) as theirs:
        # Only the scheduler is told, because both workers share this process and its memory.
        [small] = [worker for worker in theirs.scheduler.workers.values() if worker.name == 0]
        small.memory_limit = 10**8
        with hx.Lab(pool=theirs.scheduler_address, store="memory://") as lab:
            study = hx.improve("train.py", lab=lab, agents=[], folds=2)
            experiment = study.submit(files=DEEPER).wait(120)
            assert (experiment.error, experiment.workers) == (None, ["1"])
            assert any("worker 0 has" in finding.text for finding in study.plan.findings)
            assert study.propose(timeout=120).evidence.verdict == "better"
            assert theirs.workers[0].state.executed_count == 0


def test_the_workers_of_a_machine_fetch_a_blob_once_and_the_last_removes_it(temporary):
    downloads = []

    def download(name):
        downloads.append(name)
        return LABELS

    first, second = MachineCache("lab"), MachineCache("lab")
    with ThreadPoolExecutor(2) as threads:
        assert set(threads.map(lambda cache: cache.get(HASH, download), (first, second))) == {LABELS}
    first.close()
    assert (second.get(HASH, download), downloads) == (LABELS, [HASH])
    [copy] = temporary.glob(f"{PREFIX}*/{HASH}")
    copy.write_bytes(LABELS[:2])
    assert second.get(HASH, download) == copy.read_bytes() == LABELS
    second.close()
    assert not copy.parent.exists()


def test_no_sandbox_allows_the_fetched_blobs(temporary):
    cache = MachineCache("lab")
    cache.get(HASH, lambda name: LABELS)
    [copy] = temporary.glob(f"{PREFIX}*/{HASH}")
    for read in ([], [str(temporary)], [os.sep]):
        assert not ReadablePaths.of(read, str(temporary)).without([]).covers(str(copy))
    assert copy.parent.stat().st_mode & 0o077 == 0
    cache.close()


@pytest.mark.slow
def test_prune_frees_the_data_of_an_ended_study_and_keeps_its_evidence(project, capsys):
    with hx.Lab(pool="inline") as lab:
        study = hx.improve("train.py", lab=lab, agents=[], folds=1)
        assert study.run.prune() == 0
        study.submit(files=DEEPER).wait(120)
        text = study.propose(timeout=120).to_markdown()
        study.wait(60)
        assert main(["du"]) == 0
        assert "of data of ended studies" in capsys.readouterr().out
        assert study.run.prune() > 12_000 * 16
        assert study.proposal.to_markdown() == text
        with pytest.raises(hx.Refused, match=r"were pruned.*--again"):
            study.extend(experiments=1)
        study.proposal.vote(lab.owner, "approve")
        study.run.wait(60)
    for command in ("audit train", "export train run.zip", "experiments train e1", "pull train train.py"):
        assert main(command.split()) == 0
    assert Path("far_model.py").read_text() == DEEPER["far_model.py"]
