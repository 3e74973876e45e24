"""The tools of agents as commands, for assistants that prefer a shell. Their flags are made from the tools' schemas."""

from __future__ import annotations

import argparse
import asyncio
import base64
import json
import os
import re
import tempfile
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from hexdag_lab.cli.parser import STORE, Commands, given, node_parameter, watched
from hexdag_lab.core.base.safe_text import quoted, safe
from hexdag_lab.lab import Lab
from hexdag_lab.lab.agents.invitation import Guest, invited, with_password
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.support.text_files import read_stdin, read_text
from hexdag_lab.support.typed_values import json_or_text

if TYPE_CHECKING:
    from hexdag_lab.agents.assistants.tools.tools import Tool

#: the tools that are also commands of their own; `experiments` and `finish-study` are those of people
SHORT = {
    "study": "as an agent: read a study's goal, its best code, and everything tried so far",
    "experiment": "as an agent: try code or parameters in a study, and wait for the score",
    "inspect": "as an agent: look at the data of a study with a function of your own",
}
_CODE = ("code", "source")  #: arguments whose text comes from a file
_OF_AGENTS = ("by", "goal", "reason", "error", "output")  #: fields of answers whose text others wrote


def add(commands: Commands) -> None:
    """Add them to the parser."""
    for name, text in SHORT.items():
        commands.add(name, _call, text).complete = partial(_add_flags, name)
    commands.add("tool", _call, "as an agent: call any tool of the MCP server").complete = _add_tools


def _add_tools(parser: argparse.ArgumentParser) -> None:
    from hexdag_lab.agents.assistants.tools.tools import TOOLS  # slow to load, and other commands do not need it

    tools = parser.add_subparsers(required=True, metavar="TOOL")
    for name, tool in TOOLS.items():
        aliases = [name.replace("_", "-")] if "_" in name else []
        command = tools.add_parser(name, aliases=aliases, help=tool.description.partition(". ")[0])
        command.add_argument("--store", default=argparse.SUPPRESS, help=STORE)
        _add_flags(name, command)


def _add_flags(name: str, parser: argparse.ArgumentParser) -> None:
    from hexdag_lab.agents.assistants.tools.tools import TOOLS

    tool = TOOLS[name]
    parser.description = tool.description
    parser.set_defaults(tool=tool)
    for key, schema in tool.schema["properties"].items():
        action = "append" if schema.get("type") in ("object", "array") else "store"
        flag = f"--{key.replace('_', '-')}"
        parser.add_argument(flag, dest=f"tool_{key}", metavar=key.upper(), action=action, help=_help(tool, key))
    if "run" in tool.schema["properties"]:
        parser.add_argument("run", nargs="?", help="the same as --run; or as --experiment, for an id such as e3")
    parser.add_argument("--agent", help="the agent that calls it; default: the only invited one")
    parser.add_argument("--directory", metavar="DIR", help="the directory of the lab; default: the current one")
    parser.add_argument("--json", action="store_true", help="print the answer as JSON")


def _help(tool: Tool, key: str) -> str:
    schema = tool.schema["properties"][key]
    if schema.get("type") == "object":
        entry = "NODE=FILE (- reads stdin)" if key in _CODE else "NODE.NAME=VALUE" if _nested(schema) else "NAME=VALUE"
        return f"{entry}, repeatable; or a JSON object"
    if schema.get("type") == "array":
        return "a JSON list, or a file with one (- reads stdin)" if _of_objects(schema) else "repeatable"
    if key in _CODE:
        return "a file, or the text itself; default: stdin"
    return f"default: {schema['default']}" if "default" in schema else _needed(tool, key)


def _needed(tool: Tool, key: str) -> str:
    return "required" if key in tool.schema.get("required", ()) else "optional"


def _call(options: argparse.Namespace) -> int:
    from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
    from hexdag_lab.agents.assistants.tools.tools import call

    arguments = _arguments(options)  # its files are relative to the caller's directory
    if options.directory is not None:
        os.chdir(options.directory)
    with watched(with_password(options.store, options.agent or "")) as lab:
        agent = options.agent or _only_guest(lab)
        guest = Guest.of(connection_of(lab), agent)
        toolbox = Toolbox(lab, agent, guest, guest is not None and guest.rows)
        answer = asyncio.run(call(toolbox, options.tool.name, arguments))
    data = answer.data | ({"images": [_saved(image) for image in answer.images]} if answer.images else {})
    print(json.dumps(data, separators=(",", ":"), default=str) if options.json else _plain(data))
    return 2 if "problems" in data else 0


def _only_guest(lab: Lab) -> str:
    names = sorted(name for name, found in invited(connection_of(lab)).items() if found.token)
    if len(names) != 1:
        raise ValueError(f"use --agent to name the agent that calls; invited agents: {', '.join(names) or 'none'}")
    return names[0]


def _arguments(options: argparse.Namespace) -> dict[str, Any]:
    """The flags as a tool's arguments. The tool itself converts numbers and checks them."""
    found: dict[str, Any] = {}
    if word := getattr(options, "run", None):
        is_experiment = "experiment" in options.tool.schema["properties"] and re.fullmatch(r"e\d+", word)
        found["experiment" if is_experiment else "run"] = word
    for key, schema in options.tool.schema["properties"].items():
        words = getattr(options, f"tool_{key}")
        if key in _CODE and schema.get("type") == "string":
            found[key] = _text("-") if words is None else words and _text(words)
        elif isinstance(words, str):
            found[key] = json_or_text(words) if key == "value" else words
        elif words and schema["type"] == "array":
            found[key] = [item for word in words for item in _items(key, word, schema)]
        elif words:
            found[key] = _object(key, words, schema)
    return found


def _items(key: str, word: str, schema: Mapping[str, Any]) -> list[Any]:
    if not word.startswith(("[", "{")) and not _of_objects(schema):
        return word.split(",")
    value = _json(key, word if word.startswith(("[", "{")) else _text(word))
    return value if isinstance(value, list) else [value]


def _object(key: str, words: list[str], schema: Mapping[str, Any]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for word in words:
        if word.startswith("{"):
            found |= _json(key, word)
        elif key in _CODE:
            node, equals, file = word.partition("=")
            if not (equals and node.isidentifier()):
                raise ValueError(f"--{key} must be NODE=FILE, or NODE=- for stdin, not {word[:60]!r}")
            found[node] = _text(file)
        elif _nested(schema):
            node, parameter, value = node_parameter(word, f"--{key}")
            if not isinstance(found.setdefault(node, {}), dict):
                raise ValueError(f"--{key} has given {node} a value that is not a JSON object")
            found[node][parameter] = value
        else:
            name, value = given(word, f"--{key}")
            found[name] = value
    return found


def _nested(schema: Mapping[str, Any]) -> bool:
    return isinstance(values := schema.get("additionalProperties"), dict) and values.get("type") == "object"


def _of_objects(schema: Mapping[str, Any]) -> bool:
    return bool(schema["items"].get("type") == "object")


def _text(word: str) -> str:
    """The text of stdin or of a file; or the word itself, if that defines a function."""
    if word == "-":
        return read_stdin()
    return word if "def " in word and "(" in word else read_text(Path(word))


def _json(key: str, text: str) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError) as error:
        raise ValueError(f"--{key} is not valid JSON: {error}") from error


def _saved(image: str) -> str:
    with tempfile.NamedTemporaryFile(prefix="hexdag-", suffix=".png", delete=False) as file:
        file.write(base64.b64decode(image))
    return file.name


def _plain(data: Mapping[str, Any]) -> str:
    texts = {key: item if isinstance(item, str) else json.dumps(item, default=str) for key, item in data.items()}
    return "\n".join(_field(key, safe(text)) for key, text in texts.items())


def _field(key: str, text: str) -> str:
    if "\n" not in text:
        return f"{key}: {text}"
    return f"{key}:\n{quoted(text) if key in _OF_AGENTS else text}"
