"""What `make demo` and `make test` rest on: a lock that says what to install and not where from, whole for
what pyproject.toml names, and contracts that nothing is excused from. CI does the install itself."""

import ast
import json
import re
import sys
import tomllib
from importlib.metadata import entry_points, packages_distributions
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[1]
PYPROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
JUDGE = tomllib.loads((ROOT / "extensions/judge/pyproject.toml").read_text("utf-8"))
HOMES = {"workbench": ROOT / "hexdag_lab", "judge": ROOT / "extensions/judge/src"}
LOCK = (ROOT / "requirements.lock").read_text("utf-8")
# One requirement a line: no comments, continued lines joined, no options.
LOCKED = re.findall(r"(?m)^[^\s-].*$", re.sub(r"(?m)^ *#.*\n", "", LOCK).replace("\\\n", " "))
REQUIREMENTS = [Requirement(line.split("--hash", maxsplit=1)[0].strip()) for line in LOCKED]
NAMED = [
    *PYPROJECT["build-system"]["requires"],
    *PYPROJECT["project"]["dependencies"],
    *(
        text
        for extra in PYPROJECT["project"]["optional-dependencies"].values()
        for text in extra
        if Requirement(text).name != PYPROJECT["project"]["name"]
    ),  # an extra of ours is named by its own line
    *PYPROJECT["dependency-groups"]["docs"],
    *JUDGE["project"]["dependencies"],
]


def test_the_lock_tells_no_place_only_names_versions_and_hashes() -> None:
    assert "://" not in LOCK
    assert not re.search(r"(?m)^-", LOCK), "an option line: an index, a link, an editable"
    assert not re.search(r"(^|\s)~?/", LOCK), "a path"


def test_every_locked_requirement_is_pinned_and_hashed() -> None:
    whole = re.compile(r"[A-Za-z0-9._-]+==[^\s;]+ .*--hash=sha256:[0-9a-f]{64}")
    assert LOCKED
    assert [line[:80] for line in LOCKED if not whole.match(line)] == []


@pytest.mark.parametrize("text", NAMED)
def test_the_lock_holds_what_pyproject_names(text: str) -> None:
    """Otherwise a changed dependency waits for `make lock`, and nobody is told."""
    named = Requirement(text)
    locked = [r for r in REQUIREMENTS if canonicalize_name(r.name) == canonicalize_name(named.name)]
    assert locked, f"{named.name} is not in requirements.lock: run `make lock`"
    for requirement in locked:
        (pin,) = requirement.specifier
        assert named.specifier.contains(pin.version), f"{requirement} is not {named}: run `make lock`"


def test_a_small_installation_has_the_bounds_of_the_whole_one() -> None:
    assert set(PYPROJECT["dependency-groups"]["small"]) < set(PYPROJECT["project"]["dependencies"])


def test_a_light_installation_lacks_three_packages_and_has_the_bounds_of_the_others() -> None:
    differences = set(PYPROJECT["dependency-groups"]["light"]) ^ set(PYPROJECT["project"]["dependencies"])
    names = sorted(Requirement(text).name for text in differences)
    assert names == ["jupyterlab", "matplotlib", "scipy"]


def test_neither_package_makes_pip_look_for_the_other() -> None:
    projects = (PYPROJECT["project"], JUDGE["project"])
    for project, other in (projects, projects[::-1]):
        extras = project.get("optional-dependencies", {}).values()
        names = {Requirement(text).name for texts in (project["dependencies"], *extras) for text in texts}
        assert other["name"] not in names


@pytest.mark.parametrize(("name", "release"), [("httpx", "1.0"), ("linkify-it-py", "3.0")])
def test_no_bound_admits_a_release_without_what_is_used(name: str, release: str) -> None:
    """httpx 1.0 has no `AsyncClient`, and linkify-it-py 3.0 has no `pretest`, which Panel's Markdown parser calls."""
    bounds = [found for found in map(Requirement, NAMED) if found.name == name]
    assert bounds
    assert not [str(found) for found in bounds if found.specifier.contains(release)]


def test_no_contract_is_excused() -> None:
    contracts = PYPROJECT["tool"]["importlinter"]["contracts"]
    assert contracts
    for contract in contracts:
        assert not [key for key in contract if "ignore" in key], contract["name"]
        assert contract["type"] != "layers" or contract["exhaustive"] is True, contract["name"]


#: imported only where the user's own value or environment has brought them
BROUGHT_BY_THE_USER = {"botocore", "duckdb", "polars", "pyarrow", "pytz", "requests", "sklearn", "sqlalchemy", "torch"}
#: modules whose package is a fixed part of a declared one
PARTS = {"distributed": "dask", "mcp_types": "mcp"}


@pytest.mark.slow
@pytest.mark.parametrize("home", HOMES)
def test_every_package_that_is_imported_is_declared(home: str) -> None:
    """Else it is there only while something else wants it. The extras for developers and tutorials do not count."""
    project, owners = PYPROJECT["project"], packages_distributions()
    optional = project["optional-dependencies"]
    extras = [text for extra in optional.keys() - {"dev", "tutorials"} for text in optional[extra]]
    if home == "judge":
        extras += JUDGE["project"]["dependencies"]
    declared = {
        canonicalize_name(Requirement(text).name) for text in (project["name"], *project["dependencies"], *extras)
    }
    imported = {
        name.partition(".")[0]
        for path in HOMES[home].rglob("*.py")
        if "template" not in path.parts  # the user's own files, once they are copied
        for statement in ast.walk(ast.parse(path.read_text("utf-8")))
        for name in imported_names(statement)
    }
    assert "pandas" in imported
    undeclared = []
    for module in sorted(imported - sys.stdlib_module_names - BROUGHT_BY_THE_USER - {"", "hexdag_lab"}):
        packages = [PARTS[module]] if module in PARTS else owners.get(module, [])
        if declared.isdisjoint(map(canonicalize_name, packages)):
            undeclared.append(module)
    assert undeclared == []


def imported_names(statement: ast.AST) -> list[str]:
    match statement:
        case ast.Import(names=names):
            return [alias.name for alias in names]
        case ast.ImportFrom(module=str(module), level=0):
            return [module]
        case ast.Call(func=ast.Name(id="import_module"), args=[ast.Constant(value=str(module)), *_]):
            return [module]
    return []


def test_the_version_is_the_same_everywhere() -> None:
    extension = ROOT / "extensions/jupyterlab"
    versions = {
        PYPROJECT["project"]["version"],
        tomllib.loads((extension / "pyproject.toml").read_text("utf-8"))["project"]["version"],
        json.loads((ROOT / "extensions/package-lock.json").read_text("utf-8"))["packages"]["jupyterlab"]["version"],
        json.loads((extension / "package.json").read_text("utf-8"))["version"],
    }
    judge = HOMES["judge"] / "hexdag_lab/judge/__init__.py"
    for module in (ROOT / "hexdag_lab/__init__.py", judge, extension / "hexdag_jupyterlab/__init__.py"):
        versions.update(re.findall(r'__version__ = "(.*)"', module.read_text("utf-8")))
    assert len(versions) == 1


#: the name of several types, and why that is needed
SHARED_NAMES = {
    "Effect": "what the world does after a decision, and what a proposal does to a run",
    "Items": "the released counts of a map, which print with this name, and the Panel component",
}


def test_no_two_types_have_one_name() -> None:
    """A reader who finds `Held` in an annotation should not have to look which of six it is."""
    homes: dict[str, list[str]] = {}
    for path in sorted(path for home in HOMES.values() for path in home.rglob("*.py")):
        for name in types_in(ast.parse(path.read_text("utf-8"))):
            homes.setdefault(name, []).append(str(path.relative_to(ROOT)))
    twice = {name: paths for name, paths in homes.items() if len(paths) > 1 and name not in SHARED_NAMES}
    assert not twice, "rename one of each"


def types_in(module: ast.Module) -> list[str]:
    """The classes and type aliases of a module. A Protocol may have the name of the class that it describes."""
    classes = [node for node in module.body if isinstance(node, ast.ClassDef)]
    aliases = [node for node in module.body if isinstance(node, ast.Assign) and _is_type(node.value)]
    return [
        *(node.name for node in classes if not any("Protocol" in ast.unparse(base) for base in node.bases)),
        *(
            name
            for node in aliases
            for target in node.targets
            if re.fullmatch(r"_?[A-Z]\w*[a-z]\w*", name := ast.unparse(target))
        ),
    ]


def _is_type(value: ast.expr) -> bool:
    """Whether this is the value of a type alias, such as `dict[str, int]` or `Held | None`."""
    return isinstance(value, ast.Subscript) or (isinstance(value, ast.BinOp) and isinstance(value.op, ast.BitOr))


def test_the_command_is_installed() -> None:
    (command,) = entry_points(group="console_scripts", name="hexdag-lab")
    assert command.value == "hexdag_lab.cli:main"
