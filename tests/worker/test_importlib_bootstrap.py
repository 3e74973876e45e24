"""Imports in the lab's own workers."""

import subprocess
import sys

CALLS = 1000
#: calls a function at each depth, and so also at the edge of a chunk of Python's stack
DEEP = f"""
import resource

def descend(depth):
    for _ in range({CALLS}):
        (lambda: None)()
    if depth:
        descend(depth - 1)

before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
descend(800)
print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before)
"""


def imported(folder, text):
    (folder / "library.py").write_text(text)
    (folder / "main.py").write_text(
        "from hexdag_lab.worker.importlib_bootstrap import install\ninstall()\nimport library"
    )
    return subprocess.run([sys.executable, "main.py"], cwd=folder, capture_output=True, text=True, check=True)


def test_the_calls_of_an_import_do_not_each_ask_the_system_for_memory(tmp_path):
    assert int(imported(tmp_path, DEEP).stdout) < CALLS


def test_a_librarys_warning_names_the_line_that_imports_it(tmp_path):
    said = imported(tmp_path, "import warnings\nwarnings.warn('old', stacklevel=2)").stderr
    assert "main.py:3: UserWarning: old" in said


def test_no_collection_visits_the_objects_of_a_large_import(tmp_path):
    library = (
        "import atexit, gc\nmany, visited = [[] for _ in range(200_000)], [0]\n"
        "gc.callbacks.append(lambda *_: visited.append(gc.get_count()[0]))\n"
        "atexit.register(lambda: print(len([[] for _ in range(20_000)]), max(visited)))"
    )
    made, visited = map(int, imported(tmp_path, library).stdout.split())
    assert 0 < visited < made
