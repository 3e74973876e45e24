"""A program with an open lab can use `multiprocessing`."""

import subprocess
import sys

import pytest

PROGRAM = """
import multiprocessing, sys
import hexdag_lab as hx
from hexdag_lab.lab.lab import open_labs

def large(size):
    return "x" * size

def child():
    print(open_labs())
    try:
        lab.runs()
    except hx.HexdagError as error:
        print(str(error).partition(";")[0])

lab = hx.Lab(sys.argv[1], sys.argv[2], workers=1)
before = lab.start(hx.Dag.of(large), inputs={"size": 100_000})
before.wait(60)
process = multiprocessing.get_context("fork").Process(target=child)
process.start()
process.join()
after = lab.start(hx.Dag.of(large), inputs={"size": 2})
print(process.exitcode, len(before.result("large")), after.wait(60)["large"])
"""


@pytest.mark.process
@pytest.mark.parametrize(
    ("pool", "store"), [("inline", "memory://"), pytest.param("dask", "sqlite:///lab.db", marks=pytest.mark.slow)]
)
def test_a_forked_process_leaves_the_lab_to_its_parent(tmp_path, pool, store):
    command = [sys.executable, "-c", PROGRAM, pool, store]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout == "[]\na forked process cannot use its parent's lab\n0 100000 xx\n"
    assert "Traceback" not in done.stderr
