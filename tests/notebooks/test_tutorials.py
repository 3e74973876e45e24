"""A tutorial names the extra that it needs, and does not read like a test. Its saved outputs need no kernel."""

from __future__ import annotations

import ast
import json
import re
import sys
import tomllib
from importlib.metadata import packages_distributions
from pathlib import Path
from typing import Any

import pytest
from IPython.core.inputtransformer2 import TransformerManager
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[2]
TUTORIALS = sorted([*ROOT.glob("notebooks/[0-9]*.ipynb"), *ROOT.glob("extensions/judge/notebooks/*.ipynb")])
INSTALL = "pip install '.[tutorials]'"
#: These parts of the package import the extras `llm` and `mcp`.
OWN_EXTRAS = re.compile(r"hexdag_lab\.(agents\.llm|mcp)\b|from hexdag_lab import .*\bmcp\b|\bhx\.LLMAgent\b")
IMPORTED = re.compile(r"^\s*(?:from (\w+)[\w.]* import |import (\w+))", re.MULTILINE)
LOCAL_PATH = re.compile(r"(?<![\w.:/+])/(?:tmp|home|root|Users|var|usr|opt|work)/\S*|site-packages/")
TRUTH_VALUE = re.compile(r"(?<![=\w])(?:True|False)\b")  #: but not a field, as in keep=True


def cells_of(tutorial: Path) -> list[dict[str, Any]]:
    return list(json.loads(tutorial.read_text("utf-8"))["cells"])


def code_of(tutorial: Path) -> str:
    sources = ("".join(cell["source"]) for cell in cells_of(tutorial) if cell["cell_type"] == "code")
    return "\n".join(map(TransformerManager().transform_cell, sources))  # magics become calls


def outputs_of(tutorial: Path) -> list[dict[str, Any]]:
    return [output for cell in cells_of(tutorial) for output in cell.get("outputs", ())]


@pytest.fixture(scope="module")
def plain_modules() -> set[str]:
    """The modules that an installation without extras has."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    required = {canonicalize_name(Requirement(line).name) for line in project["dependencies"]}
    installed = packages_distributions().items()
    modules = {module for module, names in installed if required & set(map(canonicalize_name, names))}
    return {*modules, *sys.stdlib_module_names, "hexdag_lab"}


def needs_extra(code: str, plain_modules: set[str]) -> bool:
    imported = {"".join(names) for names in IMPORTED.findall(code)}
    return bool(imported - plain_modules or OWN_EXTRAS.search(code))


@pytest.mark.parametrize("tutorial", TUTORIALS, ids=lambda path: path.stem)
def test_a_tutorial_names_its_extra_before_its_first_import_if_it_needs_one(
    tutorial: Path, plain_modules: set[str]
) -> None:
    cells = cells_of(tutorial)
    first = [cell["cell_type"] for cell in cells].index("code")
    introduction = "".join(line for cell in cells[:first] for line in cell["source"])
    assert (INSTALL in introduction) == needs_extra(code_of(tutorial), plain_modules)


@pytest.mark.parametrize(
    ("code", "is_needed"),
    [
        ("import json\nimport pandas as pd\nimport hexdag_lab as hx", False),
        ("from sklearn.svm import SVC", True),
        ("def load():\n    from vega_datasets import data", True),
        ("from hexdag_lab import mcp", True),
        ("hx.LLMAgent('scout')", True),
    ],
)
def test_the_need_of_an_extra_is_noticed(code: str, is_needed: bool, plain_modules: set[str]) -> None:
    assert needs_extra(code, plain_modules) == is_needed


@pytest.mark.parametrize("tutorial", TUTORIALS, ids=lambda path: path.stem)
def test_no_saved_output_has_a_path_of_the_machine_that_ran_it(tutorial: Path) -> None:
    outputs = outputs_of(tutorial)
    assert outputs
    assert LOCAL_PATH.findall(json.dumps(outputs)) == []


def habits_of_tests(code: str) -> list[str]:
    """Return the first line of each polling loop and each assertion."""
    found = [node for node in ast.walk(ast.parse(code)) if polls(node) or isinstance(node, ast.Assert)]
    return [ast.unparse(node).splitlines()[0] for node in found]


def polls(node: ast.AST) -> bool:
    """Whether it is a loop that sleeps or spins. One that yields is a node, whose sleep stands in for work."""
    if not isinstance(node, ast.While | ast.For):
        return False
    if any(isinstance(part, ast.Yield) for part in ast.walk(node)):
        return False
    return "sleep(" in ast.unparse(node) or isinstance(node.body[0], ast.Pass)


@pytest.mark.parametrize("tutorial", TUTORIALS, ids=lambda path: path.stem)
def test_a_tutorial_neither_polls_nor_asserts(tutorial: Path) -> None:
    assert habits_of_tests(code_of(tutorial)) == []


@pytest.mark.parametrize(
    ("code", "is_found"),
    [
        ("while not run.inbox():\n    time.sleep(0.1)", True),
        ("while not run.inbox():\n    pass", True),
        ("for _ in range(9):\n    if run.inbox():\n        break\n    await asyncio.sleep(1)", True),
        ("assert run.wait()", True),
        ("while message.tool_calls:\n    message = ask()", False),
        ("def train():\n    for epoch in range(9):\n        time.sleep(1)\n        yield epoch", False),
    ],
)
def test_polling_and_assertions_are_noticed(code: str, is_found: bool) -> None:
    assert bool(habits_of_tests(code)) == is_found


@pytest.mark.parametrize("tutorial", TUTORIALS, ids=lambda path: path.stem)
def test_a_tutorial_prints_what_has_happened_and_not_whether_a_claim_is_true(tutorial: Path) -> None:
    printed = [output for output in outputs_of(tutorial) if output["output_type"] in ("stream", "execute_result")]
    texts = ["".join(output.get("text") or output["data"]["text/plain"]) for output in printed]
    assert [text for text in texts if TRUTH_VALUE.search(text)] == []


@pytest.mark.parametrize("tutorial", TUTORIALS, ids=lambda path: path.stem)
def test_no_saved_output_needs_a_kernel_or_javascript(tutorial: Path) -> None:
    shown = [output["data"] for output in outputs_of(tutorial) if "data" in output]
    assert {kind for data in shown for kind in data} <= {"text/plain", "text/html", "image/svg+xml", "image/png"}
    assert "<script" not in json.dumps(shown)
