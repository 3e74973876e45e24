"""Shared by all commands: adding them to the parser, and opening a lab and a console."""

from __future__ import annotations

import argparse
import asyncio
import os
import sys
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any, NoReturn

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.lab import Lab
from hexdag_lab.lab.connection.service import leader_of
from hexdag_lab.lab.lab import DEFAULT_STORE, connection_of
from hexdag_lab.lab.nearby_labs import folders_with_other_labs
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.support.typed_values import json_or_text

from .output import screen as screen
from .overview import DESCRIPTION, USAGE, overview

STORE = f"default: $HEXDAG_STORE, else {DEFAULT_STORE}"
POOL: dict[str, Any] = {"default": "dask", "help": '"dask" (own workers), "inline" or a scheduler address'}
#: what the positional arguments mean that several commands have
WORDS = {
    "agent": "the name of an agent or a person",
    "node": "the name of a node",
    "proposal": "the id of a proposal, such as run-1/p2; `hexdag-lab inbox` lists them",
    "question": "the id of a question; `hexdag-lab inbox` lists them",
    "run": "the id of a run, such as run-1; `hexdag-lab runs` lists them",
}


def version(text: str) -> int:
    """The number of a version, which tables show as "v3"."""
    return int(text.removeprefix("v"))


class CommandParser(argparse.ArgumentParser):
    """The parser of one command. `complete` adds arguments that are slow to find, once the command is chosen.

    A command with a default for `script_args` gets there what follows `--`."""

    complete: Callable[[argparse.ArgumentParser], None] | None = None

    def __init__(self, **options: Any) -> None:
        super().__init__(allow_abbrev=False, **options)  # a new flag would change the meaning of a prefix

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        complete, self.complete = self.complete, None
        if complete is not None:
            complete(self)
        words = list(sys.argv[1:] if args is None else args)
        own = words[: words.index("--")] if "--" in words else []
        # Before a file's name, `--` has its usual meaning.
        if self.get_default("script_args") is None or not any(word.lower().endswith((".py", ".ipynb")) for word in own):
            return super().parse_known_args(words, namespace)
        options, unknown = super().parse_known_args(own, namespace)
        options.script_args = words[len(own) + 1 :]
        return options, unknown

    def format_help(self, formatter: argparse.HelpFormatter | None = None) -> str:
        """List the command's own groups before the general options."""
        self._action_groups.sort(key=lambda group: group is self._optionals)
        return super().format_help(formatter)


class MainParser(argparse.ArgumentParser):
    """The parser of `hexdag-lab` itself, whose help groups the commands by task."""

    def __init__(self) -> None:
        super().__init__(prog="hexdag-lab", usage=USAGE, description=DESCRIPTION, allow_abbrev=False)
        self.summaries: dict[str, str] = {}
        self._lists_all = False

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        words = list(sys.argv[1:] if args is None else args)
        self._lists_all = "--all" in words  # argparse prints the help before it has read what follows
        return super().parse_known_args(["--help"] if words in ([], ["--all"], ["help"]) else words, namespace)

    def format_help(self, formatter: argparse.HelpFormatter | None = None) -> str:
        return overview(self.summaries, everything=self._lists_all)

    def error(self, message: str) -> NoReturn:
        problem, has_choices, _ = message.partition(" (choose from ")
        super().error(f"{problem}; `hexdag-lab --help --all` lists the commands" if has_choices else message)


class Commands:
    """Builds the parser. `--store` can come before or after each command."""

    def __init__(self) -> None:
        self.parser = MainParser()
        self.parser.add_argument("--all", action="store_true", help="with --help: list every command")
        release = sys.modules["hexdag_lab"].__version__  # an import would go up, to the package's public names
        self.parser.add_argument("--version", action="version", version=f"hexdag-lab {release}")
        self.parser.add_argument("--store", default=os.environ.get("HEXDAG_STORE", DEFAULT_STORE), help=STORE)
        self._commands = self.parser.add_subparsers(
            prog="hexdag-lab", required=True, metavar="COMMAND", parser_class=CommandParser
        )

    @classmethod
    def of(cls, *modules: ModuleType) -> Commands:
        """The parser with the commands of these modules."""
        commands = cls()
        for module in modules:
            module.add(commands)
        return commands

    def add(
        self, name: str, function: Callable[[argparse.Namespace], int | None], text: str, *words: str
    ) -> CommandParser:
        """Add a command with the positional arguments `words`, which `WORDS` explains. `function` gets the options and
        returns the exit code, or None for 0."""
        command = self._commands.add_parser(name, help=text, description=text)
        self.parser.summaries[name] = text
        for word in words:
            command.add_argument(word, help=WORDS[word])
        command.add_argument("--store", default=argparse.SUPPRESS, help=STORE)
        command.set_defaults(command=function)
        return command


def pair(text: str, what: str = "--input") -> tuple[str, str]:
    """NAME=VALUE as a pair of texts."""
    name, equals, value = text.partition("=")
    if not equals or not name:
        raise ValueError(f"{what} must be NAME=VALUE, not {text!r}")
    return name, value


def given(text: str, what: str) -> tuple[str, Any]:
    """NAME=VALUE as a pair; the value is read as JSON if it is valid JSON, else as text."""
    name, value = pair(text, what)
    return name, json_or_text(value)


def node_parameter(text: str, what: str) -> tuple[str, str, Any]:
    """Return the node, the parameter and the value of NODE.NAME=VALUE."""
    name, value = given(text, what)
    node, _, parameter = name.rpartition(".")
    if not (node and parameter):
        raise ValueError(f"{what} must be NODE.NAME=VALUE, as in model.depth=6, not {name}=…")
    return node, parameter, value


def must_exist(store: str) -> None:
    """Raise an error if the store does not exist, so that a command that only reads does not create it."""
    if store.startswith("sqlite:///") and not Path(store.removeprefix("sqlite:///")).exists():
        raise ValueError(f"there is no lab in {store} yet; create one with hexdag-lab demo, or use --store")


def improving_lab(options: argparse.Namespace) -> Lab:
    """The lab of `improve`. With `--detach`, a service leads it, which is started if there is none."""
    lab = Lab(
        pool=options.pool, store=options.store, blobs=options.blobs, controller="process" if options.detach else "here"
    )
    if options.detach and not (asyncio.run(leader_of(options.store)) or "").endswith(store_schema.SERVICE):
        lab.close()
        raise ValueError("another program leads this lab, and a study pauses when that ends; end it, or omit --detach")
    connection_of(lab).hands_over = options.detach
    return lab


def watched(store: str) -> Lab:
    """A lab for reading and voting. It never leads."""
    try:
        must_exist(store)
    except ValueError:
        if others := describe_other_labs(store):
            raise ValueError(f"there is no lab in {store} yet, but {others}") from None
        raise
    return Lab(store=store, leader=False)


def describe_other_labs(store: str) -> str:
    """Return where the labs near the working directory are, and how to use one; "" if there is none."""

    folders = [safe_line(folder) for folder in folders_with_other_labs(store)]
    if not folders:
        return ""
    if len(folders) == 1:
        return f"the folder {folders[0]} has a lab of its own: run this command there to see it"
    return f"the folders {listed(folders, most=5)} have labs of their own: run this command there to see one"
