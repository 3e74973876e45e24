"""A notebook that fails here may belong to another environment."""

import json
import platform
import sys

import pytest

from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.judge.plain_files.judging.first_stage import run_file
from hexdag_lab.judge.plain_files.running.first_run.kernels import other_environment
from hexdag_lab.judge.plain_files.source.reading import file_request

FOREIGN = {"kernelspec": {"name": "shop", "display_name": "Shop"}, "language_info": {"version": "3.9.18"}}


def saved_with(folder, metadata):
    notebook = json.loads(notebook_text(["from not_installed import *"]))
    path = folder / "sales.ipynb"
    path.write_text(json.dumps(notebook | {"metadata": metadata}))
    return path


@pytest.mark.parametrize(
    ("metadata", "named"),
    [
        (FOREIGN, 'the kernel "Shop" and Python 3.9'),
        ({"kernelspec": {"name": "unknown"}}, 'the kernel "unknown"'),
        ({"kernelspec": {"name": "ours"}}, ""),
        ({"kernelspec": {"name": "python3"}, "language_info": {"version": platform.python_version()}}, ""),
        ({"kernelspec": None, "language_info": {"version": 3}}, ""),
    ],
)
def test_only_what_differs_from_this_environment_is_named(tmp_path, monkeypatch, metadata, named):
    monkeypatch.setenv("JUPYTER_PATH", str(tmp_path))
    for kernel, python in {"ours": sys.executable, "shop": str(tmp_path / "bin/python")}.items():
        folder = tmp_path / "kernels" / kernel
        folder.mkdir(parents=True)
        (folder / "kernel.json").write_text(json.dumps({"argv": [python]}))
    assert other_environment(saved_with(tmp_path, metadata)) == named


@pytest.mark.slow
@pytest.mark.process
def test_the_refusal_of_a_failed_cell_names_both_environments(tmp_path):
    with pytest.raises(Refused, match=r'saved with the kernel "Shop" and Python 3\.9') as refused:
        run_file(file_request(saved_with(tmp_path, FOREIGN), None, None), Sandbox())
    assert sys.prefix in refused.value.message
    assert "install hexdag-lab in the notebook's environment" in refused.value.fix
