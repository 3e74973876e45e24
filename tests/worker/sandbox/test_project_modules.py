"""Modules of the project that code loads by name work if the sandbox allows them, and are a denial otherwise."""

import pickle
import sys
from importlib import import_module

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.sandbox import Denial
from tests.worker.sandbox.confined import MARKS, confined, modules, write

pytestmark = MARKS


@pytest.fixture
def project(tmp_path, monkeypatch):
    write(tmp_path, {"nets/__init__.py": "NAME = 1", "nets/small.py": "A = 5", "src/tools.py": "A = 5"})
    write(tmp_path, {"enc.py": "class E:\n    a = 5", "bare/__init__.py": "", "bare/small.py": "A = 5"})
    monkeypatch.syspath_prepend(tmp_path)
    return str(tmp_path)


def extends_the_path():
    sys.path.insert(0, "src")
    return import_module("tools").A


LOADS = [
    (lambda: import_module("nets.small").A, "nets"),
    (lambda: import_module("bare.small").A, "bare/small.py"),
    (lambda: pickle.loads(b"cenc\nE\n.").a, "enc.py"),
    (extends_the_path, "src/tools.py"),
]


@pytest.mark.parametrize(("fn", "path"), LOADS)
def test_the_error_names_the_sandbox_in_which_a_module_loads(project, fn, path):
    assert f'hx.Sandbox(read=["{path}"])' in confined(fn, directory=project).failure.message
    for read in (path, "."):
        reported = confined(fn, directory=project, sandbox=hx.Sandbox(read=read))
        assert (reported.value, reported.succeeded.denied) == (5, ())


def test_code_that_goes_on_without_a_module_has_a_denial_only_if_the_project_has_it(project):
    def tries():
        from importlib.util import find_spec

        return [find_spec(name) is None for name in ("enc", "no_such_module", "json.enc")]

    reported = confined(tries, directory=project)
    assert (reported.value, reported.succeeded.denied) == ([True] * 3, (Denial("file", "enc.py"),))


def test_modules_that_the_study_sends_come_before_the_files_of_the_project(project):
    def loads():
        sys.path[:0] = ["src", "."]
        return [import_module("tools").A, import_module("nets").NAME, import_module("nets.small").A]

    sent = modules({"tools.py": "A = 'sent'", "nets.py": "NAME = 'sent'"})
    reported = confined(loads, directory=project, modules=sent, sandbox=hx.Sandbox(read="."))
    assert reported.value == ["sent", "sent", 5]
