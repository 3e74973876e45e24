"""An output in a notebook's file is outdated once this kernel has shown something else for its cell."""

from __future__ import annotations

import json

import pytest

from tests.notebook_files import notebook_text

from .kernels import Kernel

pytestmark = pytest.mark.slow
ASK = """
from hexdag_lab.judge.plain_files.source.reading import file_request
print(file_request("model.ipynb", None, None).file.outdated_outputs)
"""
PRINTS, DISPLAYS = "print('score', score)", "score"


def printed(text):
    return {"output_type": "stream", "name": "stdout", "text": [text]}


def displayed(text):
    return {"output_type": "execute_result", "data": {"text/plain": [text]}, "metadata": {}, "execution_count": 2}


CASES = {
    "it has printed a new score": (PRINTS, printed("score 0.8\n"), [PRINTS], (1,)),
    "it has displayed a new score": (DISPLAYS, displayed("0.8"), [DISPLAYS], (1,)),
    "the printed score is saved": (PRINTS, printed("score 0.9\n"), [PRINTS], ()),
    "the displayed score is saved": (DISPLAYS, displayed("0.9"), [DISPLAYS], ()),
    "only its first run is saved": (PRINTS, printed("score 0.9\n"), [PRINTS, "score = 0.7", PRINTS], (1,)),
    "it has not run": ("print(score)", printed("0.8\n"), [], ()),
}


@pytest.fixture(scope="module")
def kernel(tmp_path_factory):
    made = Kernel(tmp_path_factory.mktemp("notebook"))
    yield made
    made.close()


@pytest.mark.parametrize(("cell", "saved", "ran", "expected"), CASES.values(), ids=CASES)
def test_a_saved_output_is_outdated_if_the_screen_has_another(kernel, cell, saved, ran, expected):
    notebook = json.loads(notebook_text([cell]))
    notebook["cells"][0]["outputs"] = [saved]
    (kernel.folder / "model.ipynb").write_text(json.dumps(notebook))
    for text in ["score = 0.9", *ran]:
        kernel.run(text)
    assert kernel.run(ASK).text == f"{expected}\n"
