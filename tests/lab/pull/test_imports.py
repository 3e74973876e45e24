"""A pull removes the imports that it has made unused, and no others."""

import json

import pytest

from tests.lab.pull.conftest import PIPELINE, notebook_of, sources_in

REPORT = "def report(fit):\n    return fit // 1\n"


@pytest.mark.parametrize(
    ("old", "use", "new"),
    [
        ("import math\nimport os\n", "math.floor", "import os\n"),
        ("import os, math as m\n", "m.floor", "import os\n"),
        ("from math import ceil, floor\n", "floor", "from math import ceil\n"),
        ("from math import (\n    ceil,\n    floor,\n    pi,\n)\n", "pi * floor", "from math import (\n    ceil,\n)\n"),
    ],
)
def test_an_import_goes_with_its_last_use_and_one_that_was_unused_stays(folder, old, use, new):
    folder.start(PIPELINE.replace("import math\n", old).replace("math.floor", use))
    folder.rewrite("report", REPORT)
    folder.pulled()
    assert folder.text == PIPELINE.replace("import math\n", new).replace("math.floor(fit)", "fit // 1")


@pytest.mark.slow
@pytest.mark.parametrize("above", ["from math import pow", "def pow(x, y):\n    return x * y"])
def test_a_revert_uncovers_the_builtin_that_a_text_has_hidden(folder, above):
    text = PIPELINE.replace("math.floor(fit)", "math.floor(pow(fit, 2, 7))")
    run = folder.start(text)
    folder.approve(run.rewrite("report", f"{above}\ndef report(fit):\n    return pow(fit, 2)"))
    folder.pulled()
    folder.approve(run.revert(to=1))
    folder.edit("dag = ", "AREA = pow(2, 3)\ndag = ")
    assert "report would find another pow" in folder.refusal()

    folder.edit("AREA = pow(2, 3)\n", "")
    folder.pulled()
    assert folder.text == text


@pytest.mark.slow
def test_an_import_comes_back_with_the_code_that_needs_it(folder):
    run = folder.start()
    folder.rewrite("report", REPORT)
    assert "-import math\n" in folder.pulled()
    folder.approve(run.revert(to=1))
    assert "+import math\n" in folder.pulled()


@pytest.mark.slow
@pytest.mark.parametrize(
    "kept",
    [
        "import math\n\nTAU = 2 * math.pi\n",
        'import math\n\n__all__ = ["math"]\n',
        "import math  # noqa: F401\n",
        "try:\n    import math\nexcept ImportError:\n    raise\n",
    ],
)
def test_an_import_that_may_be_needed_stays(folder, kept):
    folder.start(PIPELINE.replace("import math\n", kept))
    folder.rewrite("report", REPORT)
    folder.pulled()
    assert kept in folder.text


def test_an_import_that_another_file_takes_from_there_stays(folder):
    folder.start(other="from pipe import math\n")
    folder.rewrite("report", REPORT)
    folder.pulled(folder.home)
    assert "import math\n" in folder.text


@pytest.mark.slow
def test_a_notebook_loses_an_unused_import_too(folder):
    run = folder.start()
    folder.rewrite("report", REPORT)
    (book := folder.home / "pipe.ipynb").write_text(json.dumps(notebook_of(PIPELINE)))
    run.pull(book)
    assert sources_in(book) == [PIPELINE.replace("math.floor(fit)", "fit // 1").replace("import math\n\n", "")]
