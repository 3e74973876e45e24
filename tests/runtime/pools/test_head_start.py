"""A notebook's cluster begins to start while the kernel imports `Lab`, and leaves nothing if no lab takes it."""

import sys
import tempfile

import psutil
import pytest

import hexdag_lab as hx
from hexdag_lab.runtime.pools.local import head_start
from hexdag_lab.runtime.pools.local.cluster import OwnCluster
from tests.notebooks.kernels import Kernel
from tests.runtime.kit import until

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has a forking process")


@pytest.mark.parametrize(
    ("cell", "opens"),
    [
        ("import hexdag_lab as hx\nlab = hx.Lab()", True),
        ("async with Lab(store='memory://', workers=1) as lab:\n    await lab.start(dag)", True),
        ("from hexdag_lab import Lab", False),
        ("hx.Lab('inline')", False),
        ("hx.Lab(pool=client)", False),
        ("hx.Lab(leader=False)", False),
        ("hx.Lab(controller='process')", False),
        ("hx.Lab(**options)", False),
        ("'hx.Lab()'  # hx.Lab()", False),
        ("hx.Lab(", False),
    ],
)
def test_only_a_cell_that_opens_the_default_pool_gets_a_head_start(cell, opens):
    assert head_start.opens_own_cluster(cell) is opens


def test_in_a_script_only_the_line_that_opens_the_lab_gets_a_head_start():
    script = "from hexdag_lab import Lab\nwith hx.Lab() as lab:\n    pass"
    assert [line for line in (1, 2, 3) if head_start.opens_own_cluster(script, line=line)] == [2]


@pytest.fixture
def server(tmp_path, monkeypatch):
    """A function that imports `Lab` as a kernel does, and returns the process that this has started."""
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setitem(sys.modules, "ipykernel", sys.modules.get("ipykernel"))
    monkeypatch.setattr(head_start, "running_cell", lambda: "hx.Lab()")

    def started():
        before = set(psutil.Process().children())
        with head_start.importing_lab():
            (process,) = set(psutil.Process().children()) - before
        return process

    return started


def test_it_ends_if_no_cluster_takes_it(server, tmp_path, monkeypatch):
    monkeypatch.setattr(head_start, "LIFETIME", 0)
    process = server()
    until(lambda: not process.is_running() and not list(tmp_path.iterdir()))


@pytest.mark.parametrize("change", ["variable", "path", "folder"])
def test_it_is_not_used_if_a_new_process_would_start_differently(server, tmp_path, monkeypatch, change):
    process = server()
    {
        "variable": lambda: monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "7"),
        "path": lambda: monkeypatch.syspath_prepend(tmp_path),
        "folder": lambda: monkeypatch.chdir(tmp_path),
    }[change]()
    assert head_start.take() is None
    assert not process.is_running()
    assert list(tmp_path.iterdir()) == []


def test_a_cluster_that_is_stopped_while_it_starts_in_the_background_leaves_nothing(server, tmp_path):
    process, cluster = server(), OwnCluster(1)
    cluster.prepare()
    cluster.stop()
    assert not process.is_running()
    assert cluster.pids() == {}
    assert list(tmp_path.iterdir()) == []


def test_the_process_for_an_expected_lab_ends_with_its_block_if_no_lab_opens(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    before = set(psutil.Process().children())
    with head_start.expecting_lab(["colorsys"]):
        (process,) = set(psutil.Process().children()) - before
    assert not process.is_running()
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
@pytest.mark.dask
def test_the_workers_of_an_expected_lab_have_its_modules_and_do_without_a_missing_one():
    def is_loaded():
        return "wave" in sys.modules

    with head_start.expecting_lab(["no_such_module", "wave"]), hx.Lab(store="memory://", workers=1) as lab:
        assert lab.start(hx.Dag.of(is_loaded)).wait(60)["is_loaded"]


def test_a_start_that_a_stop_has_overtaken_starts_nothing():
    cluster = OwnCluster(1)
    stops = cluster.stops
    cluster.stop()
    with pytest.raises(OSError, match="being stopped"):
        cluster.start(stops)
    assert cluster.folder is None


@pytest.mark.slow
@pytest.mark.dask
def test_the_workers_of_a_notebook_come_from_the_process_that_started_early(tmp_path):
    kernel = Kernel(tmp_path)
    try:
        opening = (
            "import psutil, hexdag_lab as hx\nfrom hexdag_lab import Lab\nearly = psutil.Process().children()\n"
            "lab = Lab(workers=1)"
        )
        kernel.run(opening)
        kernel.run("import os\ndef parent():\n    return os.getppid()")
        said = kernel.run("print([lab.start(hx.Dag.of(parent)).wait(60)['parent']] == [one.pid for one in early])")
        assert said.text == "True\n"
        assert kernel.run("lab.close()\nprint(psutil.Process().children())").text == "[]\n"
    finally:
        kernel.close()
