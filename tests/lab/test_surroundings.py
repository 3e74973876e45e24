"""Nodes see the directory, variables and settings of the process whose run it is, or that process is told."""

from __future__ import annotations

import os
import random
import subprocess
import sys
import warnings
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any

import numpy as np
import pytest

import hexdag_lab as hx
from tests.lab.conftest import leading, until

own_workers = [pytest.mark.dask, pytest.mark.slow]
SECRET = "s3cr3t-0f-the-notebook"


@pytest.fixture(scope="module")
def own() -> Iterator[hx.Lab]:
    with hx.Lab(workers=1, store="memory://") as made:
        yield made


@pytest.fixture(params=["lab", pytest.param("own", marks=own_workers)])
def either(request: pytest.FixtureRequest) -> Any:
    return request.getfixturevalue(request.param)


@pytest.fixture(autouse=True)
def _generators() -> Iterator[None]:
    """Each test begins with generators that nobody has seeded."""
    random.seed()
    np.random.set_bit_generator(np.random.MT19937())
    yield
    random.seed()
    np.random.set_bit_generator(np.random.MT19937())


def result(lab: hx.Lab, fn: Callable[..., Any], **options: Any) -> Any:
    return lab.start(hx.Dag.of(hx.node(fn, **options))).wait(60)[fn.__name__]


def warned(lab: hx.Lab, *functions: Callable[..., Any]) -> list[str]:
    with warnings.catch_warnings(record=True, action="always") as caught:
        for fn in functions:
            result(lab, fn)
    return [str(warning.message) for warning in caught if warning.category is UserWarning]


def look() -> list[Any]:
    return [str(Path.cwd()), os.environ.get("TOKEN") == SECRET, "HOME" in os.environ]


@pytest.mark.dask
@pytest.mark.slow
class TestOwnWorkers:
    def test_a_change_brings_the_directory_and_variables_of_that_moment(self, own, tmp_path, monkeypatch):
        monkeypatch.setenv("HOME", str(tmp_path))
        run = own.start(hx.Dag.of(hx.node(look)))
        assert run.wait(60)["look"] == [str(Path.cwd()), False, True]
        monkeypatch.chdir(tmp_path)
        monkeypatch.setenv("TOKEN", SECRET)
        monkeypatch.delenv("HOME")
        run.rerun("look").wait(60)
        assert run.wait(60)["look"] == [str(tmp_path), True, False]

    def test_an_attempt_does_not_see_what_the_one_before_has_changed(self, own):
        def spoil():
            import matplotlib.pyplot as plt
            import pandas as pd
            import sklearn

            os.chdir(os.sep)
            os.environ["SPOILED"] = "1"
            sys.path.append("/spoiled")
            pd.set_option("display.max_rows", 3)
            sklearn.set_config(transform_output="pandas")
            plt.switch_backend("svg")
            plt.rcParams["font.family"].append("spoiled")
            plt.figure()

        def after(spoil):
            import matplotlib.pyplot as plt
            import pandas as pd
            import sklearn

            process = [str(Path.cwd()), "SPOILED" in os.environ, "/spoiled" in sys.path]
            options = [pd.get_option("display.max_rows"), sklearn.get_config()["transform_output"]]
            return [*process, *options, plt.get_backend(), plt.rcParams["font.family"], plt.get_fignums()]

        found = own.start(hx.Dag.of(hx.node(spoil), hx.node(after))).wait(90)["after"]
        assert found == [str(Path.cwd()), False, False, 60, "default", "agg", ["sans-serif"], []]

    def test_settings_arrive_when_a_node_imports_their_library_and_not_before(self, monkeypatch):
        import matplotlib.style
        import pandas as pd
        import sklearn

        # Workers preload what `__main__` has imported, and an earlier test's notebook may have left one.
        monkeypatch.setitem(sys.modules, "__main__", ModuleType("__main__"))

        def imported():
            return [name for name in ("pandas", "sklearn", "matplotlib") if name in sys.modules]

        def settings():
            import matplotlib as mpl
            import pandas as pd
            import sklearn

            shown = pd.get_option("display.float_format")(0.5)
            return [shown, sklearn.get_config()["transform_output"], mpl.rcParams["axes.facecolor"]]

        with (
            pd.option_context("display.float_format", lambda number: f"{number:.0%}"),
            sklearn.config_context(transform_output="pandas"),
            matplotlib.style.context("ggplot"),
            hx.Lab(workers=1, store="memory://", owner="fresh") as fresh,
        ):
            assert result(fresh, imported) == []
            assert result(fresh, settings) == result(fresh, settings, timeout=60) == ["50%", "pandas", "#E5E5E5"]

    def test_each_run_imports_its_own_copy_of_a_module_from_its_own_path(self, own, tmp_path, monkeypatch):
        def count():
            import tally

            tally.SEEN.append(tally.NAME)
            return tally.SEEN

        for name in ("first", "second"):
            (tmp_path / name).mkdir()
            (tmp_path / name / "tally.py").write_text(f"NAME, SEEN = {name!r}, []")
            monkeypatch.syspath_prepend(tmp_path / name)
            assert result(own, count) == result(own, count) == [name]

    def test_relative_paths_fail_with_a_warning_in_a_deleted_directory(self, own, tmp_path, monkeypatch):
        def files():
            return [path.name for path in Path().glob("*")]

        assert result(own, files)
        monkeypatch.chdir(tmp_path)
        tmp_path.rmdir()
        with pytest.warns(UserWarning, match="cannot enter the working directory"):
            assert result(own, files) == []


HOLDER = """
import os, sys, hexdag_lab as hx
with hx.Lab(store=sys.argv[1], workers=1) as lab:
    lab.start(hx.Dag.of(hx.node(lambda: os.getcwd(), name="where")), run_id="theirs").wait(60)
    print("led", flush=True)
    sys.stdin.read()
"""


@pytest.mark.dask
@pytest.mark.slow
@pytest.mark.process
class TestFollowers:
    def test_a_run_stays_in_the_folder_of_its_holder_while_that_lives(self, url, tmp_path):
        with leading(HOLDER, url, cwd=tmp_path), hx.Lab(store=url, workers=1) as second:
            run = second.attach("theirs")
            run.rerun("where").wait(60)
            assert run.wait(60)["where"] == str(tmp_path)
        with hx.Lab(store=url, workers=1) as heir:
            run = heir.attach("theirs")
            run.rerun("where").wait(60)
            assert run.wait(60)["where"] == str(Path.cwd())

    def test_a_service_uses_the_surroundings_of_its_client_and_stores_no_secret(self, url, tmp_path, monkeypatch):
        def draw():
            return np.random.rand()

        def token():
            return [str(Path.cwd()), os.environ["TOKEN"][::-1]]

        with subprocess.Popen(
            [sys.executable, "-m", "hexdag_lab", "up", "--store", url, "--workers", "1"],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as service:
            try:
                assert any("leads" in line for line in service.stdout)
                monkeypatch.chdir(tmp_path)
                monkeypatch.setenv("TOKEN", SECRET)
                np.random.seed(1)
                with hx.Lab(store=url) as client:
                    assert result(client, token) == [str(tmp_path), SECRET[::-1]]
                    assert result(client, draw) == result(client, draw)  # the client's seed reaches the service
            finally:
                service.terminate()
        assert not [path for path in tmp_path.rglob("*") if path.is_file() and SECRET.encode() in path.read_bytes()]


class TestOtherPools:
    @pytest.mark.dask
    def test_a_foreign_cluster_gets_no_variable_and_each_difference_is_said_once(self, dask, tmp_path, monkeypatch):
        monkeypatch.chdir(tmp_path)
        monkeypatch.setenv("TOKEN", SECRET)
        # Earlier tests may have imported libraries that set variables, and the warning would name only those.
        monkeypatch.setattr("hexdag_lab.core.runs.surroundings.MOST_NAMES", 1000)
        for name in ("_PYVIZ_COMMS_INSTALLED", "__DASK_PARENT_PID"):  # as Panel and Dask do for themselves
            monkeypatch.setenv(name, "2")
        with hx.Lab(pool=dask, store="memory://") as lab:
            said = warned(lab, look, look)
            assert result(lab, look)[1] is False
        assert len([text for text in said if f"not in {tmp_path}" in text]) == 1
        assert len([text for text in said if "TOKEN" in text]) == 1
        assert not [text for text in said if SECRET in text or "PYVIZ" in text or "__DASK" in text]

    @pytest.mark.slow
    def test_inline_only_the_settings_of_scikit_learn_differ(self, lab, tmp_path, monkeypatch):
        import sklearn

        monkeypatch.chdir(tmp_path)
        monkeypatch.setenv("TOKEN", SECRET)
        assert warned(lab, look) == []
        with sklearn.config_context(transform_output="pandas"):
            (said,) = warned(lab, look, look)
        assert "sklearn (transform_output)" in said


@pytest.mark.dask
@pytest.mark.slow
def test_no_run_sees_what_another_did_to_its_globals(own):
    seen = []

    class Counter:
        count = 0

    def count():
        seen.append(1)
        Counter.count += 1
        return [len(seen), Counter.count]

    first = own.start(hx.Dag.of(hx.node(count)))
    assert first.wait(60)["count"] == result(own, count) == result(own, count) == [1, 1]


class TestNotices:
    def test_a_warning_also_comes_if_nobody_waits(self, lab):
        def refund():
            raise AssertionError("it must not run")

        failing = hx.tool(refund, dry_run=refund)
        with warnings.catch_warnings(record=True, action="always") as caught:
            lab.start(hx.Dag.of(hx.node(lambda: failing(), name="solve")), dry_run=True)
            until(lambda: any("the dry_run= of refund" in str(warning.message) for warning in caught))


@pytest.mark.dask
@pytest.mark.slow
def test_a_notebook_shares_settings_from_any_thread_and_is_warned_at_the_end_of_a_cell(monkeypatch):
    import sklearn
    from IPython.core.events import EventManager, available_events

    def output():
        import sklearn

        return sklearn.get_config()["transform_output"]

    def unfinished():
        raise AssertionError("it must not run")

    refund = hx.tool(unfinished, dry_run=unfinished)
    shell = SimpleNamespace(events=EventManager(None, available_events))
    monkeypatch.setattr("hexdag_lab.lab.connection.shared_surroundings.current_shell", lambda: shell)
    with hx.Lab(workers=1, store="memory://", owner="notebook") as lab, ThreadPoolExecutor(1) as timer:
        with sklearn.config_context(transform_output="pandas"):
            shell.events.trigger("post_run_cell", None)
            run = timer.submit(lab.start, hx.Dag.of(hx.node(output))).result()
        assert run.wait(60)["output"] == "pandas"
        timer.submit(lab.start, hx.Dag.of(hx.node(lambda: refund(), name="solve")), dry_run=True).result()
        with warnings.catch_warnings(record=True, action="always") as caught:
            until(
                lambda: (
                    shell.events.trigger("post_run_cell", None) or any("dry_run=" in str(w.message) for w in caught)
                ),
                60,
            )
    assert shell.events.callbacks["post_run_cell"] == []
