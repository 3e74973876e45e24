"""A tutorial names the extra that it needs, and its saved outputs tell nothing of the machine that made them."""

from __future__ import annotations

import json
import re
import sys
import tomllib
from importlib.metadata import packages_distributions
from pathlib import Path
from typing import Any

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[2]
TUTORIALS = sorted(ROOT.glob("notebooks/[0-9]*.ipynb"))
INSTALL = "pip install '.[tutorials]'"
#: These parts of the package import the extras `llm` and `mcp`.
OWN_EXTRAS = re.compile(r"hexdag_lab\.(llm|mcp)\b|from hexdag_lab import .*\b(llm|mcp)\b|\bhx\.LLMAgent\b")
IMPORTED = re.compile(r"^\s*(?:from (\w+)[\w.]* import |import (\w+))", re.MULTILINE)
LOCAL_PATH = re.compile(r"(?<![\w.:/+])/(?:tmp|home|root|Users|var|usr|opt|work)/\S*|site-packages/")


def cells_of(tutorial: Path) -> list[dict[str, Any]]:
    return list(json.loads(tutorial.read_text("utf-8"))["cells"])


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
    code = "\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "code")
    assert (INSTALL in introduction) == needs_extra(code, plain_modules)


@pytest.mark.parametrize(
    ("code", "is_needed"),
    [
        ("import json\nfrom sklearn.svm import SVC\nimport hexdag_lab as hx", False),
        ("def load():\n    from vega_datasets import data", True),
        ("from hexdag_lab import mcp", True),
        ("hx.LLMAgent('scout')", True),
    ],
)
def test_the_need_of_an_extra_is_noticed(code: str, is_needed: bool, plain_modules: set[str]) -> None:
    assert needs_extra(code, plain_modules) == is_needed


@pytest.mark.parametrize("tutorial", TUTORIALS, ids=lambda path: path.stem)
def test_no_saved_output_has_a_path_of_the_machine_that_ran_it(tutorial: Path) -> None:
    outputs = [output for cell in cells_of(tutorial) for output in cell.get("outputs", ())]
    assert outputs
    assert LOCAL_PATH.findall(json.dumps(outputs)) == []
