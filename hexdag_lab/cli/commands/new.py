"""`hexdag-lab new`: creates a small project from `template/`, with a graph, agents, a notebook and tests."""

from __future__ import annotations

import argparse
from importlib.resources import files
from pathlib import Path

from hexdag_lab.cli.parser import Commands

TEXTS = (".ipynb", ".md", ".py")  #: files in which NAME is replaced by the name of the project
TEMPLATES = {"pipeline": "template", "desk": "template/desk"}


def add(commands: Commands) -> None:
    """Add it to the parser."""
    new = commands.add("new", _new, "create a small project with a graph, agents, a notebook and tests")
    new.add_argument("directory", help="the directory to create; it must be empty or not exist")
    new.add_argument(
        "--template",
        choices=tuple(TEMPLATES),
        default="pipeline",
        help="pipeline (the default): a graph that agents change; desk: a queue of tickets, with approvals",
    )


def _new(options: argparse.Namespace) -> None:
    target = Path(options.directory)
    if target.exists() and (not target.is_dir() or any(target.iterdir())):
        raise ValueError(f"{options.directory} already exists and is not empty; choose another directory")
    target.mkdir(parents=True, exist_ok=True)
    for source in files("hexdag_lab.cli").joinpath(TEMPLATES[options.template]).iterdir():
        if source.is_file():
            text = source.read_text("utf-8")
            name = ".gitignore" if source.name == "gitignore" else source.name
            filled = text.replace("NAME", target.resolve().name) if name.endswith(TEXTS) else text
            (target / name).write_text(filled, "utf-8")
    print(
        f"created {target}; start with {target / 'README.md'}, or with\n\n"
        f"    cd {target} && jupyter lab notebook.ipynb\n"
    )
