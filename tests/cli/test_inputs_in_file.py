"""`hexdag-lab run` takes inputs from the file that has the graph."""

import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main

OWN = "import hexdag_lab as hx\ndef add(a, b=0): return a + b\ndag = hx.Dag.of(add)\n"


def add(a, b=0):
    return a + b


@pytest.fixture
def run_file(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)

    def run(text, *flags):
        (tmp_path / "kept.py").write_text(text)
        main(["run", "kept.py:dag", "--pool", "inline", "--store", "memory://", *flags])
        del sys.modules["kept"]
        return "".join(capsys.readouterr())

    return run


def test_an_export_runs_with_its_inputs_unless_a_flag_overrides_them(run_file):
    with hx.Lab(pool="inline", store="memory://") as lab:
        code = lab.start(hx.Dag.of(add), inputs={"a": 1, "b": 20}).code()
    assert "add = 21" in run_file(code)
    assert "add = 25" in run_file(code, "--input", "a=5")


def test_another_file_keeps_its_defaults(run_file):
    assert "add = 1" in run_file(OWN + "inputs = {'a': 1, 'b': 20, 'other': 3}")


@pytest.mark.parametrize("line", ["", "inputs = ['a']", "inputs = {'a': ...}", "inputs = {'a': '<hidden>'}"])
def test_a_missing_input_is_asked_for_as_a_flag(run_file, line):
    assert "pass --input a=VALUE" in run_file(OWN + line)
