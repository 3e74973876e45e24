"""The way of a plain call stays short."""

import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.speedups import in_bulk
from tests.model_calls.billing import MODELS, ask

PACKAGE = Path(hx.__file__).parent
FILES_OF_0_6 = 27


@hx.node
def maybe_ask(url: str, asks: bool, seconds: float = 0):
    time.sleep(seconds)
    return ask(url, "plan") if asks else "0"


@in_bulk  # Python before 3.11.3 can crash if it collects garbage inside a profile function
def functions_of_a_run(**inputs):
    seen = set()

    def note(frame, event, _):
        seen.add(frame.f_code)

    threading.setprofile(note)
    sys.setprofile(note)
    try:
        with hx.Lab(pool="inline", store="memory://", models=MODELS) as lab:
            lab.start(hx.Dag.of(maybe_ask), inputs=inputs).wait(60)
    finally:
        sys.setprofile(None)
        threading.setprofile(None)
    return seen


def files_of_a_call(url):
    # Several runs, to leave out what is done once in a process, or by a timer.
    began = time.monotonic()
    with_call = set.intersection(*(functions_of_a_run(url=url, asks=True) for _ in range(3)))
    seconds = (time.monotonic() - began) / 3  # a lab does some things only while a node takes long
    without = set.union(*(functions_of_a_run(url=url, asks=False, seconds=each) for each in (0, seconds)))
    paths = {Path(code.co_filename) for code in with_call - without}
    files = {path.relative_to(PACKAGE).as_posix() for path in paths if path.is_relative_to(PACKAGE)}
    return sorted(file for file in files if not file.startswith(("core/base", "core/dag", "testing")))


@pytest.mark.slow
def test_a_call_adds_functions_of_few_files_to_a_plain_node(model):
    # In a new process, because the actions and dry runs of other tests leave their hooks in httpx.
    program = f"from tests.model_calls.test_path import files_of_a_call; print(*files_of_a_call({model.url!r}))"
    files = subprocess.check_output([sys.executable, "-c", program], cwd=Path(__file__).parents[2], text=True).split()
    assert "worker/reporter/attempt_calls.py" in files
    assert len(files) < FILES_OF_0_6, "\n".join(files)
