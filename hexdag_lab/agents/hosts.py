"""Adds MCP servers and the skill for studies to the settings of programs with agents, and removes them.

Other settings in a file are not changed. A file that cannot be read, or that other users may write to, is left alone.
"""

from __future__ import annotations

import json
import os
import stat
import tomllib
from collections.abc import Callable, Sequence
from contextlib import suppress
from difflib import unified_diff
from pathlib import Path
from typing import Any, Literal, NamedTuple

from ..core.base.errors import HexdagError
from ..core.base.urls import hide_passwords, without_password
from .skill import SkillEdit, skill_edit

Settings = dict[str, Any]
_Format = tuple[Callable[[str], dict[str, list[str]]], Callable[[str, "Server"], str], Callable[[str, str], str]]


class Server(NamedTuple):
    """A server that the host starts. Its `command` has the lab's address, which tells it from other labs'."""

    name: str
    command: Sequence[str]


class Host(NamedTuple):
    """A program with agents. `file` is below the folder that it is opened in.

    listed(settings)  the servers in it, name -> arguments of the command
    put(text, server), drop(text, name)   the text with a server, and without one
    skills   the folders in which it looks for skills
    """

    file: str
    listed: Callable[[str], dict[str, list[str]]]
    put: Callable[[str, Server], str]
    drop: Callable[[str, str], str]
    skills: tuple[str, ...]


class SettingsEdit(NamedTuple):
    """A change of a settings file that is not written yet. Print it to see the difference."""

    path: Path
    before: str
    after: str
    skills: tuple[SkillEdit, ...] = ()

    def write(self) -> None:
        """Write it. Raises `HexdagError` if the file has changed since, and OSError."""
        if self.before != self.after:
            self._replace_file()
        for skill in self.skills:
            skill.write()

    def _replace_file(self) -> None:
        if _text(self.path) != self.before:
            raise HexdagError(f"{self.path} has changed in the meantime, so it stays as it is; try again")
        self.path.parent.mkdir(parents=True, exist_ok=True)
        aside = self.path.with_name(f".{self.path.name}.{os.getpid()}")
        try:
            aside.write_text(self.after, "utf-8")
            if self.path.exists():
                aside.chmod(stat.S_IMODE(self.path.stat().st_mode))
            aside.replace(self.path)
        finally:
            aside.unlink(missing_ok=True)

    def __str__(self) -> str:
        return "\n".join([self._difference(), *map(str, self.skills)])

    def _difference(self) -> str:
        if self.before == self.after:
            return f"{self.path}: no change"
        lines = unified_diff(self.before.splitlines(), self.after.splitlines(), lineterm="", n=2)
        return hide_passwords("\n".join([f"{self.path}:", *list(lines)[2:]]))  # earlier releases wrote them there

    def __repr__(self) -> str:
        return f"<SettingsEdit of {self.path}>"


def added(host: str, folder: Path, agent: str, command: Sequence[str], store: str) -> SettingsEdit:
    """The change that adds the server of an agent to a host's settings. Raises `HexdagError`."""
    path, text = _read(host, folder)
    kind = HOSTS[host]
    try:
        names = kind.listed(text)
        mine = _mine(names, agent, store)
        after = kind.put(text, Server(mine[0] if mine else _free(f"hexdag-{agent}", names), command))
    except _FAULTS as error:
        raise _unreadable(path, error) from error
    return SettingsEdit(path, text, after, _skills(folder, kind.skills, adds=True))


def removed(host: str, folder: Path, agent: str, store: str) -> SettingsEdit:
    """The change that takes the server of an agent out again. Raises `HexdagError`."""
    path, before = _read(host, folder)
    kind, text = HOSTS[host], before
    try:
        for name in _mine(kind.listed(text), agent, store):
            text = kind.drop(text, name)
    except _FAULTS as error:
        raise _unreadable(path, error) from error
    serving = [HOSTS[other] for other in HOSTS if _serves(other, folder, text if other == host else None)]
    unused = [place for place in kind.skills if not any(place in other.skills for other in serving)]
    return SettingsEdit(path, before, text, _skills(folder, unused, adds=False))


def _skills(folder: Path, places: Sequence[str], *, adds: bool) -> tuple[SkillEdit, ...]:
    return tuple(filter(None, (skill_edit(folder.absolute() / place, adds=adds) for place in places)))


def _serves(host: str, folder: Path, text: str | None) -> bool:
    """Whether a host's settings, or else this text of them, have the server of any lab."""
    with suppress(HexdagError, OSError, *_FAULTS):
        servers = HOSTS[host].listed(_text(_place(folder.absolute(), HOSTS[host].file)) if text is None else text)
        return any("hexdag_lab" in args for args in servers.values())
    return False


_FAULTS = (ValueError, TypeError, KeyError, AttributeError, RecursionError)


def _mine(names: dict[str, list[str]], agent: str, store: str) -> list[str]:
    """The servers of an agent in this lab; another lab in the same folder has its own.

    The entries of earlier releases have the store's password, which may have changed since."""
    ours = {name: args for name, args in names.items() if agent in args and "hexdag_lab" in args}
    return [name for name, args in ours.items() if without_password(store) in map(without_password, args)]


def _free(name: str, taken: dict[str, list[str]]) -> str:
    names = [name, *(f"{name}-{number}" for number in range(2, len(taken) + 3))]
    return next(each for each in names if each not in taken)


def _unreadable(path: Path, error: Exception) -> HexdagError:
    text = f"{path} cannot be changed, so it stays as it is: {error}"
    return HexdagError(f"{text}. Put it right, or add the server by hand: lab.invite(name, None).command starts it")


def _read(host: str, folder: Path) -> tuple[Path, str]:
    if host not in HOSTS:
        raise ValueError(f"{host!r} is not supported; use one of {', '.join(HOSTS)}")
    path = _place(folder.absolute(), HOSTS[host].file).resolve()
    if path.exists():
        about = path.stat()
        if not stat.S_ISREG(about.st_mode):
            raise HexdagError(f"{path} is not a file; move it away")
        if not about.st_mode & stat.S_IWUSR or not os.access(path, os.W_OK):
            raise HexdagError(f"{path} is read-only, so it stays as it is; make it writable: chmod u+w {path}")
        if os.name == "posix" and (about.st_mode & stat.S_IWOTH or os.getuid() not in (about.st_uid, 0)):
            text = f"{path} is shared: others may write to it, and would choose what your agents start"
            raise HexdagError(f"{text}. It stays as it is; chmod o-w {path}, or use a folder of your own")
    return path, _text(path)


def _text(path: Path) -> str:
    try:
        return path.read_bytes().decode("utf-8") if path.exists() else ""
    except UnicodeDecodeError as error:
        raise HexdagError(f"{path} is not UTF-8 text, so it stays as it is: {error}") from error


def _place(folder: Path, file: str) -> Path:
    """Where a host looks: Jupyter AI in the nearest folder `.jupyter`, the others in the folder that is open.

    A folder further up counts only if it has such a file, as the one in the home directory is Jupyter's own."""
    if file.startswith(".jupyter/") and not (folder / ".jupyter").is_dir():
        for above in folder.parents:
            if (above / file).is_file():
                return above / file
    return folder / file


# -- JSON


def _loaded(text: str) -> Settings:
    found = json.loads(text) if text.strip() else {}
    if not isinstance(found, dict):
        raise TypeError("it has to be a JSON object")
    return found


def _written(settings: Settings, text: str) -> str:
    """As JSON text with its previous indent."""
    second = next((line for line in text.splitlines()[1:] if line.strip()), "  ")
    indent = second[: len(second) - len(second.lstrip())] or "  "
    return json.dumps(settings, indent=indent, ensure_ascii=False) + "\n"


def _by_name(key: str, **more: str) -> _Format:
    """A file with an object of servers by name."""

    def listed(text: str) -> dict[str, list[str]]:
        return {name: list(entry.get("args", [])) for name, entry in _loaded(text).get(key, {}).items()}

    def put(text: str, server: Server) -> str:
        settings = _loaded(text)
        entry = {**more, "command": server.command[0], "args": list(server.command[1:])}
        return _written({**settings, key: {**settings.get(key, {}), server.name: entry}}, text)

    def drop(text: str, name: str) -> str:
        settings = _loaded(text)
        return _written({**settings, key: {n: e for n, e in settings[key].items() if n != name}}, text)

    return listed, put, drop


def _in_a_list(key: str) -> _Format:
    """A file with a list of servers that have their names in them, as the Agent Client Protocol writes them."""

    def listed(text: str) -> dict[str, list[str]]:
        return {entry["name"]: list(entry.get("args", [])) for entry in _loaded(text).get(key, [])}

    def put(text: str, server: Server) -> str:
        settings = _loaded(text)
        entry = {"name": server.name, "command": server.command[0], "args": list(server.command[1:]), "env": []}
        others = [old for old in settings.get(key, []) if old["name"] != server.name]
        return _written({**settings, key: [*others, entry]}, text)

    def drop(text: str, name: str) -> str:
        settings = _loaded(text)
        return _written({**settings, key: [entry for entry in settings[key] if entry["name"] != name]}, text)

    return listed, put, drop


# -- TOML


def _tables(key: str) -> _Format:
    """A file with a table for each server. Comments and order stay, since only the lines of one table change."""

    def listed(text: str) -> dict[str, list[str]]:
        return {name: list(entry.get("args", [])) for name, entry in tomllib.loads(text).get(key, {}).items()}

    def put(text: str, server: Server) -> str:
        rest = drop(text, server.name) if server.name in listed(text) else text
        lines = [f"[{key}.{json.dumps(server.name)}]", f"command = {json.dumps(server.command[0])}",
                 f"args = {json.dumps(list(server.command[1:]))}"]  # fmt: skip
        made = "\n".join([*([rest.rstrip("\n"), ""] if rest.strip() else []), *lines, ""])
        return _checked(made, rest, server.name)

    def drop(text: str, name: str) -> str:
        own, kept = False, list[str]()
        for line in text.splitlines(keepends=True):
            if line.lstrip().startswith("["):
                own = line.strip() in (f"[{key}.{name}]", f"[{key}.{json.dumps(name)}]")
            if not own:
                kept.append(line)
        return _checked("".join(kept).rstrip("\n") + "\n" * bool(kept), text, name)

    def _checked(new: str, old: str, name: str) -> str:
        """Nothing else has changed."""
        both = []
        for text in (new, old):
            data = tomllib.loads(text)
            data[key] = {n: entry for n, entry in data.get(key, {}).items() if n != name}
            both.append(data)
        if both[0] != both[1]:
            raise ValueError(f"its {key} cannot be changed automatically")
        return new

    return listed, put, drop


HostName = Literal["jupyter-ai", "claude-code", "codex", "cursor", "vscode"]
HOSTS = {
    # The agents in its chat are other programs, which look for skills in their own folders.
    "jupyter-ai": Host(".jupyter/mcp_settings.json", *_in_a_list("mcp_servers"), (".claude/skills", ".agents/skills")),
    "claude-code": Host(".mcp.json", *_by_name("mcpServers", type="stdio"), (".claude/skills",)),
    "codex": Host(".codex/config.toml", *_tables("mcp_servers"), (".agents/skills",)),
    "cursor": Host(".cursor/mcp.json", *_by_name("mcpServers"), (".cursor/skills",)),
    "vscode": Host(".vscode/mcp.json", *_by_name("servers", type="stdio"), (".github/skills",)),
}
