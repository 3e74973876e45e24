"""Workers import the installed libraries of their program in the background."""

from __future__ import annotations

import json
import subprocess
import sys
from contextlib import nullcontext
from pathlib import Path
from types import ModuleType

import pytest

import hexdag_lab as hx
from hexdag_lab.runtime.pools.local import preload
from hexdag_lab.runtime.pools.local.libraries import FIRST_WORKER, Wanted, libraries_in, libraries_of
from hexdag_lab.worker.process.system_memory import Memory
from tests.notebooks.kernels import Kernel
from tests.runtime.kit import until


def module(name: str, file: str, text: str) -> ModuleType:
    made = ModuleType(name)
    made.__file__ = file
    exec(text, vars(made))
    return made


def test_a_program_names_libraries_also_through_its_own_modules(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "helpers", module("helpers", "/project/helpers.py", "from psutil import Process"))
    main = module("__main__", "/project/main.py", "import json, helpers, yaml, hexdag_lab as hx")
    assert list(libraries_of(main)) == ["yaml", "psutil"]


def test_a_cell_names_the_libraries_that_it_starts_with(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "helpers.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    cell = "import os, helpers, missing, yaml as y\nfrom rich import table\nos.environ['A'] = '1'\nimport psutil"
    assert list(libraries_in(cell)) == ["yaml", "rich", "rich.table"]
    assert libraries_in("import yaml\n(") == {}


def test_an_installed_tool_names_none() -> None:
    assert libraries_of(module("__main__", "/venv/site-packages/tool/__main__.py", "import yaml")) == {}


@pytest.mark.slow
@pytest.mark.dask
def test_the_first_node_goes_to_the_worker_that_imports_first() -> None:
    with hx.Lab(store="memory://", workers=3) as lab:
        until(lambda: len(lab.workers()) == 3, 60)
        run = lab.start(hx.Dag.of(hx.NodeSpec("load", lambda: 1)))
        run.wait(60)
        assert run.nodes["load"].worker == FIRST_WORKER


LIBRARIES = {
    "prints": "print('noise'); print('noise', file=sys.stderr); os.write(1, b'noise')",
    "fails": "raise SystemExit('noise')",
    "crashes": "os._exit(1)",
    "reads": "seen = [os.environ.get('CHOICE'), os.environ.get('DISPLAY')]",
    "hangs": "open(os.environ['REACHED'], 'w').close(); time.sleep(1000)",
}
PROGRAM = """
import json, os, sys, time
import hexdag_lab as hx

def look():
    print("from the node")
    names = [name for name in ("prints", "fails", "crashes", "reads", "own") if name in sys.modules]
    return names, sys.modules["reads"].seen

with hx.Lab(store="memory://", workers=1) as lab:
    while not lab.workers():
        time.sleep(0.01)
    os.environ.update(CHOICE="late", DISPLAY="none", PROGRAM=str(os.getpid()), REACHED=os.path.abspath("reached"))
    import own, prints, fails, crashes, reads, hangs
    while not os.path.exists("reached"):
        time.sleep(0.01)
    run = lab.start(hx.Dag.of(hx.NodeSpec("look", look, timeout=1)))
    result = run.wait(60)["look"]
print(json.dumps(result))
"""


@pytest.mark.slow
@pytest.mark.process
def test_libraries_are_there_before_the_first_node_and_bad_ones_harm_nothing(tmp_path: Path) -> None:
    (installed := tmp_path / "site-packages").mkdir()
    for name, text in LIBRARIES.items():
        in_worker = "if os.environ['PROGRAM'] != str(os.getpid()):"
        (installed / f"{name}.py").write_text(f"import os, sys, time\n{in_worker}\n    {text}")
    (tmp_path / "own.py").touch()
    (tmp_path / "main.py").write_text(f"import sys; sys.path.append({str(installed)!r})\n{PROGRAM}")
    done = subprocess.run([sys.executable, "main.py"], cwd=tmp_path, capture_output=True, text=True, timeout=100)
    assert done.returncode == 0, done.stderr
    assert "noise" not in done.stdout + done.stderr
    printed, result = done.stdout.splitlines()
    assert printed.endswith("from the node")
    assert json.loads(result) == [["prints", "reads"], ["late", None]]


@pytest.mark.slow
@pytest.mark.dask
def test_a_library_finds_the_shell_of_a_notebook_and_an_unchanged_yaml(tmp_path: Path) -> None:
    (installed := tmp_path / "site-packages").mkdir()
    (installed / "curious.py").write_text(
        "import os, pathlib, IPython, yaml\nfound = [IPython.get_ipython() is not None, yaml.safe_load.__module__]\n"
        f"pathlib.Path({str(tmp_path)!r}, f'imported-{{os.getpid()}}').touch()"
    )
    kernel = Kernel(tmp_path)
    try:
        kernel.run(f"import sys; sys.path.append({str(installed)!r})\nimport curious")
        kernel.run("import hexdag_lab as hx\nlab = hx.Lab(workers=1)\ndef look():\n    return curious.found")
        until(lambda: len(list(tmp_path.glob("imported-*"))) == 2, "the worker imports it without a node")
        assert kernel.run("print(lab.start(hx.Dag.of(look)).wait(60)['look'])").text == "[True, 'yaml']\n"
    finally:
        kernel.close()


SLOW_LIBRARY = """
import time
from pathlib import Path
Path(__file__).with_name("reached").touch()
until = time.monotonic() + 0.5
while time.monotonic() < until:
    squares = sorted(range(1000), key=lambda number: -number)
is_whole = True
"""


def test_an_attempt_waits_for_an_import_that_computes_for_long(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (file := tmp_path / "slow_library.py").write_text(SLOW_LIBRARY)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(preload, "PATIENCE", 0.1)
    monkeypatch.setattr(preload, "SPARE", 0)
    wanted = Wanted({"slow_library": str(file)}, {}, in_notebook=False)
    monkeypatch.setattr(preload.Preloader, "_main", lambda self: self._import_all(wanted))
    monkeypatch.setattr(preload, "_into_log", lambda descriptor: nullcontext())
    preloader = preload.Preloader(tmp_path, Memory(()), own_environment=False, first=True)
    preloader._unused = False  # or it would freeze the objects of this process
    preloader.start()
    until((tmp_path / "reached").exists, 60)
    with preloader:
        assert sys.modules.pop("slow_library").is_whole
