"""One rule says which files are the user's code."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import cloudpickle
import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code.own_code import is_library_file
from hexdag_lab.worker.failures import last_own_line

OWN = ["/home/dana/my-packages/job.py", "/srv/site-packages-audit/job.py", "<ipython-input-3>"]
LIBRARIES = [json.__file__, cloudpickle.__file__, hx.__file__, "/usr/lib/python3/dist-packages/a.py", "<frozen os>"]


@pytest.mark.parametrize("file", [*OWN, *LIBRARIES])
def test_a_trace_and_the_rule_agree_on_what_is_a_library(file: Any) -> None:
    trace = f'  File "{file}", line 1, in load\n    read()\n'
    assert is_library_file(file) is (file in LIBRARIES)
    assert last_own_line(trace) == ("" if file in LIBRARIES else "read()")


def test_a_folder_beside_a_library_is_the_users() -> None:
    assert not is_library_file(f"{Path(hx.__file__).parent}_demo/job.py")
