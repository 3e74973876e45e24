"""A try: what it shows, how it is stopped, and the laws of its sandbox. No model takes part."""

import linecache
import os
import pickle
import signal
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.agents.llm.computing.kit import COMPUTES, sales_of
from tests.agents.llm.computing.sandbox_kit import PATIENCE, called, sandbox_processes, scratch_of
from tests.runtime.kit import until

pytestmark = [*COMPUTES, pytest.mark.slow]

LOOP = "print('begun')\nwhile True: pass"


def tried(code, inputs=None, **options):
    return scratch_of(inputs, **options).run_cell(code)


def large_table(rows=1_000_000):
    import numpy as np
    import pandas as pd

    return pd.DataFrame({"units": np.ones(rows), "region": pd.Series(["north", "south"]).repeat(rows // 2).array})


# -- what the model sees


def test_a_try_shows_its_prints_and_the_value_of_its_last_line():
    outcome = tried("print('rows', len(sales))\nint(sales.units.sum())", {"sales": sales_of(1, 2)})

    assert (outcome.printed, outcome.error) == ("rows 2\n3\n", "")


def test_each_try_starts_clean():
    scratch = scratch_of()
    scratch.run_cell("import math\nmath.seen = total = 1\nopen('left.txt', 'w').write('x')")

    outcome = scratch.run_cell("import math, os\n'total' in dir(), hasattr(math, 'seen'), os.path.exists('left.txt')")

    assert outcome.printed == "(False, False, False)\n"


def test_a_table_shows_its_columns_and_few_of_its_rows():
    code = "import pandas as pd\npd.DataFrame(1.5, range(100_000), [f'column_{n}' for n in range(12)])"

    printed = tried(code).printed

    assert all(f"column_{number}" in printed for number in range(12))
    assert "[100000 rows x 12 columns]" in printed
    assert len(printed) < 3000


def test_a_long_value_is_cut():
    printed = tried("list(range(1_000_000))").printed

    assert "characters are cut" in printed
    assert len(printed) < 7000


def test_an_error_has_the_lines_of_the_code_and_none_of_a_library():
    outcome = tried("print('before')\ndef total():\n    return sales['unit']\ntotal()", {"sales": sales_of(1)})

    assert outcome.printed == "before\n"
    assert "line 3, in total\n    return sales['unit']" in outcome.traceback
    assert outcome.error.endswith("KeyError: 'unit'")
    assert "site-packages" not in outcome.traceback


def test_a_syntax_error_has_its_line():
    assert "line 2\n    total = = 1\nSyntaxError" in tried("pass\ntotal = = 1").traceback


@pytest.mark.parametrize(
    "drawing",
    [
        "plt.plot([1]); plt.show()",
        "plt.plot([1]);",
        "sales.plot()",
        "figure = plt.Figure(); figure.add_subplot(); figure",
        "plt.plot([1]); 1 / 0",
    ],
)
def test_a_figure_is_shown_once_also_without_show(drawing):
    outcome = tried(f"import matplotlib.pyplot as plt\n{drawing}", {"sales": sales_of(1, 2)})

    assert [type(plot) for plot in outcome.plots] == [hx.Picture]


def test_the_order_of_a_set_is_the_same_on_every_worker(monkeypatch):
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)

    assert tried("import sys\nsys.flags.hash_randomization").printed == "0\n"


# -- bad code


def test_code_that_loops_runs_out_of_time():
    outcome = tried(LOOP, seconds=3)

    assert outcome.error.startswith("TimeoutError: the code has run out of time, and was stopped after 3 s")
    assert "study" not in outcome.error
    assert outcome.printed == "begun\n"


def test_code_that_fills_the_memory_is_stopped():
    code = "blocks = [b'x' * 10**7 + bytes([n]) for n in range(150)]\nwhile True: pass"

    error = tried(code, sandbox=hx.Sandbox(memory="500MB")).error

    assert error.startswith("MemoryError: the code has run out of memory, and was stopped at 500 MB")


def test_code_that_prints_a_gigabyte_is_stopped():
    outcome = tried("for _ in range(1000): print('x' * 10**6)")

    assert "it printed more than 100 MB" in outcome.error
    assert len(outcome.printed) < 500_000


@pytest.mark.parametrize(
    ("code", "error"),
    [
        ("import sys\nsys.exit(0)", "has called exit(0)"),
        ("import os\nos._exit(3)", "exited with code 3"),
        ("import ctypes\nctypes.string_at(0)", "crashed"),
        ("def again(): again()\nagain()", "RecursionError"),
        ("raise KeyboardInterrupt", "KeyboardInterrupt"),
        ("input()", "EOFError"),
    ],
)
def test_code_that_ends_early_has_an_error(code, error):
    assert error in tried(code).error


def test_the_death_of_the_fork_server_is_a_fault_and_no_error_of_the_code():
    import psutil

    from hexdag_lab.worker.sandbox.scratch import SandboxFault

    with ThreadPoolExecutor(1) as threads:
        trying = threads.submit(tried, LOOP)
        until(lambda: any(sum(psutil.Process(pid).cpu_times()[:2]) > 0.5 for pid in sandbox_processes()), "", PATIENCE)
        os.kill(psutil.Process(sandbox_processes()[0]).ppid(), signal.SIGKILL)

        with pytest.raises(SandboxFault, match="supervises the sandbox has died"):
            trying.result(PATIENCE)
    assert tried("1").printed == "1\n"


# -- what the sandbox allows


def test_a_private_file_is_unreadable_until_the_owner_allows_it(tmp_path):
    (private := tmp_path / "private.txt").write_text("the salaries")
    code = f"open({str(private)!r}).read()"

    denied = tried(code)
    allowed = tried(code, sandbox=hx.Sandbox(read=[private]))

    assert "salaries" not in denied.printed + denied.error
    assert f'sandbox=hx.Sandbox(read=["{private}"])' in denied.error
    assert allowed.printed == "'the salaries'\n"


def test_the_network_is_closed_until_the_owner_opens_it():
    from urllib.parse import urlsplit

    with ScriptedEndpoint("") as server:
        code = f"import socket\nsocket.create_connection(('127.0.0.1', {urlsplit(server.url).port})).close()"

        assert "sandbox=hx.Sandbox(network=True)" in tried(code).error
        assert tried(code, sandbox=hx.Sandbox(network=True)).error == ""


def test_the_variables_of_the_worker_stay_outside(monkeypatch):
    monkeypatch.setenv("PROVIDER_API_KEY", "made-up-for-this-test")

    printed = tried("import os\nprint(dict(os.environ), open('/proc/self/environ').read())").printed

    assert "PATH" in printed
    assert "made-up" not in printed


def test_without_a_sandbox_the_code_reads_any_file_and_still_returns_no_pickle(tmp_path):
    (private := tmp_path / "private.txt").write_text("the salaries")

    assert called(f"return open({str(private)!r}).read()", sandbox=None).value == "the salaries"
    assert "cannot leave the sandbox" in called("return object()", sandbox=None).error


# -- nothing that comes back can run code


class Witness:
    """Makes a folder in the process that unpickles it."""

    def __init__(self, path):
        self.path = path

    def __reduce__(self):
        return os.mkdir, (str(self.path),)


def replying(report, result=b""):
    """Return code that writes a reply of its own to the channel."""
    return (
        "import json, os, struct\n"
        f"parts = [json.dumps({report!r}).encode(), b'', b'', b'', {result!r}]\n"
        "os.write(3, struct.pack('!5Q', *map(len, parts)) + b''.join(parts))\n"
        "os._exit(0)"
    )


def test_a_returned_object_is_never_unpickled(tmp_path):
    body = f"import os\nclass Witness:\n    def __reduce__(self): return os.mkdir, ({str(tmp_path / 'ran')!r},)\n"

    outcome = called(body + "return Witness()")

    assert "is a Witness" in outcome.error
    assert not (tmp_path / "ran").exists()


@pytest.mark.parametrize("codec", ["pickle", "plain", "json"])
def test_a_pickle_on_the_channel_is_never_read(tmp_path, codec):
    code = replying({"end": "succeeded", "seconds": 0, "codec": codec}, pickle.dumps(Witness(tmp_path / "ran")))

    for outcome in (tried(code), called(code)):
        assert outcome.value is None
        assert "has written to the sandbox's channel" in outcome.error
    assert not (tmp_path / "ran").exists()


def test_no_traceback_makes_the_lab_read_a_file(tmp_path):
    (private := tmp_path / "private.py").write_text("the_salaries = 1\n")
    frame = f'  File "{private}", line 1, in <module>\n'
    forged = replying({"end": "failed", "seconds": 0, "kind": "CodeError", "message": frame, "trace": frame})

    for code in (forged, f"exec(compile('1 / 0', {str(private)!r}, 'exec'))"):
        error = tried(code).error
        assert error
        assert "salaries" not in error
    assert str(private) not in linecache.cache


# -- inputs


@pytest.mark.parametrize("rows", [2, 1_000_000])
def test_a_try_never_changes_the_table(rows):
    sales = large_table(rows)
    scratch = scratch_of({"sales": sales})

    changed = scratch.run_cell("sales.loc[:, 'units'] = 0\nsales.pop('region')\nint(sales.units.sum())")
    again = scratch.run_cell("int(sales.units.sum()), sales.shape[1]")

    assert (changed.printed, again.printed) == ("0\n", f"({rows}, 2)\n")
    assert sales.equals(large_table(rows))


def test_five_million_rows_are_encoded_once_and_never_sent(monkeypatch):
    from hexdag_lab.serialization import values
    from hexdag_lab.worker.sandbox import attempt

    scratch = scratch_of({"sales": large_table(5_000_000)})
    scratch.run_cell("")
    job_sizes, exchange = [], attempt.exchange
    monkeypatch.setattr(attempt, "exchange", lambda *parts: job_sizes.append(len(parts[1])) or exchange(*parts))
    monkeypatch.delattr(values, "serialize")

    outcome = scratch.run_cell("sales.groupby('region').units.sum().to_dict()")

    assert outcome.printed == "{'north': 2500000.0, 'south': 2500000.0}\n"
    assert max(job_sizes) < 500_000


@pytest.mark.parametrize("rows", [2, 1_000_000])
def test_a_polars_table_goes_in_and_comes_out(rows):
    import polars as pl

    sales = pl.from_pandas(large_table(rows))

    outcome = called("return sales.group_by('region').sum().sort('region')", {"sales": sales})

    assert outcome.value.to_dict(as_series=False) == {"region": ["north", "south"], "units": [rows / 2] * 2}


def test_an_object_of_a_class_from_a_notebook_is_an_input():
    @dataclass
    class Shop:
        units: int

        def doubled(self):
            return 2 * self.units

    assert called("return shop.doubled()", {"shop": Shop(2)}).value == 4


def test_an_object_of_a_class_from_a_module_needs_that_file(tmp_path, monkeypatch):
    import importlib

    from hexdag_lab.worker.sandbox.scratch import SandboxFault

    (module := tmp_path / "own_shops.py").write_text("class Shop:\n    units = 2\n")
    monkeypatch.syspath_prepend(tmp_path)
    inputs = {"shop": importlib.import_module("own_shops").Shop()}

    with pytest.raises(SandboxFault, match=r"the input shop cannot be loaded.*Sandbox\(read=.*own_shops.py"):
        called("return shop.units", inputs)
    assert called("return shop.units", inputs, sandbox=hx.Sandbox(read=[module])).value == 2
