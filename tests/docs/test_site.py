"""What the built documentation is made of: docstrings that are there, a reference that has all, and no other host."""

from __future__ import annotations

import argparse
import contextlib
import importlib
import inspect
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from sphinx.ext.napoleon import GoogleDocstring

import hexdag_lab as hx
from hexdag_lab.cli.main import parser
from hexdag_lab.core.machine import events

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
JUDGE = ROOT / "extensions" / "judge"
REFERENCE = (DOCS / "api.md").read_text("utf-8") + (JUDGE / "docs" / "api.md").read_text("utf-8")
PUBLIC = sorted(set(re.findall(r":: (hexdag_lab\.[\w.]+)", REFERENCE)))
RETURNED = " ".join(re.findall(r"```\{returned\} (.+)", REFERENCE)).split()


@pytest.fixture
def part(monkeypatch: pytest.MonkeyPatch) -> Any:
    """A part of how the pages are built, by its name in docs/scripts."""
    monkeypatch.syspath_prepend(str(DOCS / "scripts"))
    yield importlib.import_module
    for name in ("conf", "code_tables", "offline"):
        sys.modules.pop(name, None)


# -- docstrings


def said(value: Any) -> str:
    """Its own docstring, or that of what it overrides; not the signature that a dataclass puts in the place of one."""
    text = (value.__doc__ if inspect.isclass(value) else inspect.getdoc(value)) or ""
    return "" if inspect.isclass(value) and text.startswith(f"{value.__name__}(") else text


def methods(kind: type) -> Iterator[tuple[str, Any]]:
    """The public methods and properties that a class has, without what it inherits."""
    for name, found in vars(kind).items():
        function = getattr(found, "fget", None) or getattr(found, "__func__", found)
        if not name.startswith("_") and inspect.isfunction(function):
            yield name, getattr(kind, name)


def silent(owner: str, value: Any) -> list[str]:
    """What of a public name and its public parts says nothing about itself."""
    parts = [(f"{owner}.{name}", part) for name, part in methods(value)] if inspect.isclass(value) else []
    return [name for name, part in [(owner, value), *parts] if not said(part)]


def found(dotted: str) -> dict[str, Any]:
    """What a name of the reference stands for; of a module, the functions and classes that it defines."""
    module, _, name = dotted.rpartition(".")
    with contextlib.suppress(ModuleNotFoundError):
        module = importlib.import_module(dotted)
        own = {n: v for n, v in vars(module).items() if getattr(v, "__module__", "") == dotted and n[0] != "_"}
        return {dotted: module, **{n: v for n, v in own.items() if inspect.isclass(v) or inspect.isfunction(v)}}
    return {name: getattr(importlib.import_module(module), name)}


@pytest.mark.parametrize("name", PUBLIC)
def test_what_is_in_the_reference_says_what_it_is(name: str) -> None:
    assert [gap for key, value in found(name).items() for gap in silent(key, value)] == []


def with_bases(part: Any) -> dict[str, type]:
    """The classes that the reference shows with inherited members, and our classes that they inherit from."""
    kinds = [hx.ProposalHandle, *map(part("code_tables").class_named, RETURNED)]
    return {base.__name__: base for kind in kinds for base in kind.__mro__ if base.__module__.startswith("hexdag_lab")}


def test_what_a_call_returns_says_what_it_is(part: Any) -> None:
    kinds = with_bases(part)
    assert {"ProposalView", "QuestionView", "NodeView", "Preview"} < kinds.keys()
    assert [gap for name, kind in kinds.items() for gap in silent(name, kind)] == []


def test_a_docstring_that_lacks_is_noticed() -> None:
    class Loud:
        """Says it."""

        def quiet(self) -> None: ...

    assert silent("Loud", Loud) == ["Loud.quiet"]
    assert said(events.Event)
    assert not said(type("Bare", (), {"__doc__": "Bare(seq: int)"}))


def in_columns(text: str) -> list[str]:
    """The lines of a docstring that align a name with its meaning, outside of examples."""
    return re.findall(r"(?m)^\w[\w, ()]*  +\S.*|^.*;  +\w+  +\S.*", text)


def documented(text: str, section: str) -> list[str]:
    """The names that a section of a Google docstring describes."""
    body = re.search(rf"(?m)^{section}:\n((?:    .*\n?)*)", text)
    return re.findall(r"(?m)^    \**(\w[^:\n]*):", body[1]) if body else []


def faults(value: Any) -> list[str]:
    """The lines in columns of a docstring, and the arguments and attributes in it that do not exist."""
    text = inspect.getdoc(value) or ""
    wrong = in_columns(text)
    wrong += [name for name in documented(text, "Args") if name not in parameters(value)]
    return wrong + [name for name in documented(text, "Attributes") if name not in attributes(value)]


def parameters(value: Any) -> set[str]:
    function = vars(value).get("__init__", value) if inspect.isclass(value) else value
    return set(inspect.signature(function).parameters)


def attributes(kind: type) -> set[str]:
    declared = {name for base in kind.__mro__ for name in inspect.get_annotations(base)}
    assigned = getattr(getattr(kind.__init__, "__code__", None), "co_names", ())
    return {*dir(kind), *declared, *assigned}


def test_public_docstrings_are_in_google_style_and_describe_what_exists(part: Any) -> None:
    values = {key: value for name in PUBLIC for key, value in found(name).items()}
    del values["python_source"]  # an `Operation`, with the docstring of its class
    values |= {kind.__name__: kind for kind in part("code_tables").kinds()} | with_bases(part)
    for owner, kind in list(values.items()):
        values |= {f"{owner}.{name}": method for name, method in methods(kind)} if inspect.isclass(kind) else {}
    assert {name: wrong for name, value in values.items() if (wrong := faults(value))} == {}


def test_columns_and_unknown_arguments_are_noticed() -> None:
    def fit(depth: int) -> None:
        """Fit a tree.

        depth   the number of levels

        Args:
            depth: The number of levels.
            width: The number of leaves.
        """

    assert faults(fit) == ["depth   the number of levels", "width"]


def test_the_manual_uses_no_plumbing() -> None:
    kinds = {"lab": hx.Lab, "run": hx.Run}
    private = [
        rf"\b{word}\.{name}\b"
        for word, kind in kinds.items()
        for name, member in methods(kind)
        if ":meta private:" in (member.__doc__ or "")
    ]
    assert r"\brun\.feed\b" in private
    old = "|".join(private)
    pages = [ROOT / "README.md", *DOCS.rglob("*.md"), *ROOT.glob("notebooks/*.ipynb")]
    pages += [*JUDGE.glob("docs/*.md"), *JUDGE.glob("notebooks/*.ipynb")]
    assert [(page.name, use) for page in pages for use in re.findall(old, page.read_text("utf-8"))] == []


def test_every_event_says_what_happened(part: Any) -> None:
    assert [kind.__name__ for kind in part("code_tables").kinds() if not said(kind)] == []


def test_every_command_argument_and_option_has_its_help() -> None:
    def unsaid(of: argparse.ArgumentParser, path: str) -> Iterator[str]:
        for action in of._actions:
            if isinstance(action, argparse._SubParsersAction):
                for name, command in action.choices.items():
                    yield from [f"{path} {name}"] if not command.description else []
                    yield from unsaid(command, f"{path} {name}")
            elif not action.help:
                yield f"{path} {(action.option_strings or [action.dest])[0]}"

    assert list(unsaid(parser(), "hexdag-lab")) == []


# -- the reference


def test_the_reference_has_every_public_name() -> None:
    assert [name for name in hx.__all__ if f"hexdag_lab.{name}" not in PUBLIC] == []


def test_the_reference_names_no_internal_path() -> None:
    modules = set(re.findall(r"hexdag_lab\.(\w+)\.", REFERENCE))
    assert modules == {"mcp", "ports", "testing", "widgets"}


def test_words_before_a_colon_are_not_taken_for_a_type(part: Any) -> None:
    lines = ["The limits: time and cost.", "", "Returns:", "    A remark: that it waits."]
    part("conf").keep_prose(None, "property", "limits", None, None, lines)
    read = GoogleDocstring(lines, what="property", name="limits").lines()
    assert read[0] == "The limits: time and cost."
    assert ":returns: A remark: that it waits." in read
    assert not [line for line in read if line.startswith((":type:", ":rtype:"))]


def test_a_name_in_backticks_is_a_link_where_it_is_public(part: Any) -> None:
    public = part("conf").public
    assert public("Dag.apply") == public("hx.Dag.apply(changeset)") == "hexdag_lab.Dag.apply"
    assert public("Dag.sublimate") == "hexdag_lab.Dag.sublimate"  # which the build then finds nowhere
    assert public("HumanAgent.remind") == "hexdag_lab.HumanAgent"
    assert public("decide") is public("Nothing.at_all") is None


def test_the_table_of_events_has_all_of_them(part: Any) -> None:
    table = part("code_tables").event_table()
    assert "| `NodeSucceeded` | The result of the current attempt counts from now on. | `node: str`<br>" in table
    waits = "`waits`: The nodes that have to finish before it is applied."
    holds = "`holds`: The nodes that do not start until then. Release 0.9 and earlier never set it."
    assert f"| A proposal was approved. <br>{waits} <br>{holds} |" in table
    assert "`PoolOffered`" in next(line for line in table.splitlines() if line.endswith("|") and "*internal*" in line
                                   and "PoolOffered" in line)  # fmt: skip
    assert all(line.replace("\\|", "").count("|") == 4 for line in table.splitlines())


@pytest.mark.slow
def test_the_table_of_refusals_has_rule_message_and_fix(part: Any) -> None:
    table = part("code_tables").refusal_table()
    assert "| `nothing-failed` | `Refused` | no node of run … has failed | run.rerun(node) reruns a node" in table
    assert "| `unsigned-code` | `NotAllowed` | this code is not signed with the lab's key, so it is not run |" in table
    source = 'text = f"no {it}" + ("!" if loud else "?")\nraise Refused(text, rule="none", fix="add one")'
    assert list(part("code_tables").refusals(source)) == [("none", "Refused", "no …! / ?", "add one")]


# -- the site


def test_the_navigation_leads_wherever_the_map_does(part: Any) -> None:
    tree = part("conf").navigation((DOCS / "index.md").read_text("utf-8"))
    captions = [line.removeprefix(":caption: ") for line in tree.splitlines() if line.startswith(":caption:")]
    assert captions == [
        "Start", "Ask, review, decide", "A team with a goal", "Tools and queues", "Background", "Graphs and runs",
        "Agents", "More on queues", "Operation", "Reference", "Ordinary notebooks", "Development", "Tutorials",
    ]  # fmt: skip
    entries = [line for line in tree.splitlines() if line.endswith((".md", ".ipynb"))]
    assert len(set(entries)) == len(entries)
    assert {"../README.md", "../notebooks/05_a_living_graph.ipynb", "policies.md", "architecture.md"} < {*entries}


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ('<script src="https://cdn.example/x.js"></script>', ["https://cdn.example/x.js"]),
        ("<img alt='' src=//cdn.example/x.png>", ["//cdn.example/x.png"]),
        ('<link rel="stylesheet" href="https://fonts.example/css">', ["https://fonts.example/css"]),
        ("@import url(https://fonts.example/css);", ["https://fonts.example/css"]),
        ('import("https://cdn.example/m.js")', ["https://cdn.example/m.js"]),
        ('<a href="https://example.org">further</a> <img src="_images/run.png">', []),
        ('<link rel="canonical" href="https://example.org"> url("data:image/svg+xml,%3Csvg xmlns=")', []),
    ],
)
def test_a_page_that_would_ask_another_host_is_noticed(part: Any, text: str, found: list[str]) -> None:
    assert list(part("offline").asked(text)) == found
