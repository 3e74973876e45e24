"""Adds MCP servers and the skill for studies to the settings of programs with agents, and removes them.

Other settings, comments and line ends stay. A file that cannot be read, or that others may write to, is left alone.
"""

from __future__ import annotations

import json
import os
import re
import stat
import tomllib
from collections.abc import Callable, Sequence
from contextlib import suppress
from difflib import SequenceMatcher, unified_diff
from itertools import takewhile
from pathlib import Path
from typing import Any, Literal, NamedTuple

import psutil

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.secrets import masked_foreign_settings
from hexdag_lab.core.base.urls import without_password
from hexdag_lab.support import json_text

from .skill import SkillEdit, skill_edit

HostSettings = dict[str, Any]
_Format = tuple[Callable[[str], dict[str, list[str]]], Callable[[str, "Server"], str], Callable[[str, str], str]]


#: A key of the user's, such as `"Authorization": "Bearer …"`, would be printed as context and saved in the notebook.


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
            raise HexdagError(f"{self.path} has changed in the meantime, so it was left unchanged; try again")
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
        return masked_foreign_settings("\n".join([f"{self.path}:", *list(lines)[2:]]))

    def __repr__(self) -> str:
        return f"<SettingsEdit of {self.path}>"


def added(host: str, folder: Path, agent: str, command: Sequence[str], store: str) -> SettingsEdit:
    """The change that adds the server of an agent to a host's settings. Raises `HexdagError`."""
    path, before = _read(host, folder)
    kind, text = HOSTS[host], _plain(before)
    try:
        names = kind.listed(text)
        mine = _mine(names, agent, store)
        after = kind.put(text, Server(mine[0] if mine else _free(f"hexdag-{agent}", names), command))
    except _FAULTS as error:
        raise _unreadable(path, error) from error
    return SettingsEdit(path, before, _like(before, after), _skills(folder, kind.skills, adds=True))


def removed(host: str, folder: Path, agent: str, store: str) -> SettingsEdit:
    """The change that takes the server of an agent out again. Raises `HexdagError`."""
    path, before = _read(host, folder)
    kind, text = HOSTS[host], _plain(before)
    try:
        for name in _mine(kind.listed(text), agent, store):
            text = kind.drop(text, name)
    except _FAULTS as error:
        raise _unreadable(path, error) from error
    serving = [HOSTS[other] for other in HOSTS if _serves(other, folder, text if other == host else None)]
    unused = [place for place in kind.skills if not any(place in other.skills for other in serving)]
    return SettingsEdit(path, before, _like(before, text), _skills(folder, unused, adds=False))


def _skills(folder: Path, places: Sequence[str], *, adds: bool) -> tuple[SkillEdit, ...]:
    return tuple(filter(None, (skill_edit(folder.absolute() / place, adds=adds) for place in places)))


def _serves(host: str, folder: Path, text: str | None) -> bool:
    """Whether a host's settings, or else this text of them, have the server of any lab."""
    with suppress(HexdagError, OSError, *_FAULTS):
        if text is None:
            text = _plain(_text(_place(folder.absolute(), HOSTS[host].file)))
        servers = HOSTS[host].listed(text)
        return any("hexdag_lab" in args for args in servers.values())
    return False


_FAULTS = (ValueError, TypeError, KeyError, AttributeError, IndexError, RecursionError)


def _mine(names: dict[str, list[str]], agent: str, store: str) -> list[str]:
    """The servers of an agent in this lab; another lab in the same folder has its own.

    The entries of earlier releases have the store's password, which may have changed since."""
    ours = {name: args for name, args in names.items() if agent in args and "hexdag_lab" in args}
    return [name for name, args in ours.items() if without_password(store) in map(without_password, args)]


def _free(name: str, taken: dict[str, list[str]]) -> str:
    names = [name, *(f"{name}-{number}" for number in range(2, len(taken) + 3))]
    return next(each for each in names if each not in taken)


def _unreadable(path: Path, error: Exception) -> HexdagError:
    text = f"{path} cannot be changed, so it was left unchanged: {error}"
    return HexdagError(f"{text}. Correct it, or add the server by hand: lab.invite(name, None).command starts it")


def _read(host: str, folder: Path) -> tuple[Path, str]:
    """The path and text of the host's settings. It refuses a file that is read-only or shared."""
    if host not in HOSTS:
        raise ValueError(f"{host!r} is not supported; use one of {', '.join(HOSTS)}")
    path = _place(folder.absolute(), HOSTS[host].file).resolve()
    if path.exists():
        about = path.stat()
        if not stat.S_ISREG(about.st_mode):
            raise HexdagError(f"{path} is not a file; move it away")
        if not about.st_mode & stat.S_IWUSR or not os.access(path, os.W_OK):
            raise HexdagError(f"{path} is read-only, so it was left unchanged; make it writable: chmod u+w {path}")
        if os.name == "posix" and (about.st_mode & stat.S_IWOTH or os.getuid() not in (about.st_uid, 0)):
            text = f"{path} is shared: others can write to it, and so could control what your agents start"
            raise HexdagError(f"{text}. It was left unchanged; chmod o-w {path}, or use a folder of your own")
    return path, _text(path)


def _text(path: Path) -> str:
    try:
        return path.read_bytes().decode("utf-8") if path.exists() else ""
    except UnicodeDecodeError as error:
        raise HexdagError(f"{path} is not UTF-8 text, so it was left unchanged: {error}") from error


def _plain(text: str) -> str:
    return text.removeprefix("\ufeff").replace("\r\n", "\n")


def _like(old: str, text: str) -> str:
    """A plain text with the byte order mark and the line ends of `old`."""
    if text == _plain(old):
        return old
    return "\ufeff" * old.startswith("\ufeff") + text.replace("\n", "\r\n" if "\r\n" in old else "\n")


def _place(folder: Path, file: str) -> Path:
    """Where a host looks: Jupyter AI in the nearest folder `.jupyter`, the others in the folder that is open.

    A `.jupyter` further up counts only if Jupyter AI reads it and it is in use, because a new one would hide it."""
    if file.startswith(".jupyter/"):
        nearest = next((above for above in _up_to_jupyters_root(folder) if (above / ".jupyter").is_dir()), folder)
        if (nearest / file).is_file() or (nearest / ".jupyter" / "personas").is_dir():
            return nearest / file
    return folder / file


def _up_to_jupyters_root(folder: Path) -> list[Path]:
    """A folder and its parents, up to the root of the Jupyter server that serves it. Without one, up to below home."""
    from jupyter_core.paths import jupyter_runtime_dir

    chain, roots = [folder, *folder.parents], []
    for file in Path(jupyter_runtime_dir()).glob("jpserver-*.json"):
        with suppress(OSError, *_FAULTS):
            server = json.loads(file.read_bytes())
            if psutil.pid_exists(server["pid"]):
                roots.append([each.resolve() for each in chain].index(Path(server["root_dir"]).resolve()))
    if roots:
        return chain[: min(roots) + 1]
    return [each for each in chain if not Path.home().is_relative_to(each)]


# -- JSON


def _loaded(text: str) -> HostSettings:
    found = json_text.loads(text)
    if not isinstance(found, dict):
        raise TypeError("it has to be a JSON object")
    return found


def _start(server: Server) -> HostSettings:
    return {"command": server.command[0], "args": list(server.command[1:])}


def _updated(text: str, path: tuple[str, str | int], old: HostSettings, server: Server) -> str:
    """Change only how a server is started, so that the user's own keys stay."""
    for name, value in _start(server).items():
        if old.get(name) != value:
            text = json_text.put(text, (*path, name), value)
    return text


def _by_name(key: str, **more: str) -> _Format:
    """A file with an object of servers by name."""

    def listed(text: str) -> dict[str, list[str]]:
        return {name: list(entry.get("args", [])) for name, entry in _loaded(text).get(key, {}).items()}

    def put(text: str, server: Server) -> str:
        servers, entry = _loaded(text).get(key), {**more, **_start(server)}
        if servers is None:
            return json_text.put(text, (key,), {server.name: entry})
        if server.name in servers:
            return _updated(text, (key, server.name), servers[server.name], server)
        return json_text.put(text, (key, server.name), entry)

    def drop(text: str, name: str) -> str:
        return json_text.remove(text, (key, name))

    return listed, put, drop


def _in_a_list(key: str) -> _Format:
    """A file with a list of servers that have their names in them, as the Agent Client Protocol writes them."""

    def listed(text: str) -> dict[str, list[str]]:
        return {entry["name"]: list(entry.get("args", [])) for entry in _loaded(text).get(key, [])}

    def put(text: str, server: Server) -> str:
        servers, entry = _loaded(text).get(key), {"name": server.name, **_start(server), "env": []}
        if servers is None:
            return json_text.put(text, (key,), [entry])
        for index, old in enumerate(servers):
            if old["name"] == server.name:
                return _updated(text, (key, index), old, server)
        return json_text.put(text, (key, len(servers)), entry)

    def drop(text: str, name: str) -> str:
        return json_text.remove(text, (key, [entry["name"] for entry in _loaded(text)[key]].index(name)))

    return listed, put, drop


# -- TOML

#: Codex gives a server only the variables that its entry names. These reach stores and blobs.
_FORWARDED = re.compile(r"(AWS|AZURE|FSSPEC|SSL_CERT)_.*|GOOGLE_APPLICATION_CREDENTIALS|REQUESTS_CA_BUNDLE")


def _tables(key: str) -> _Format:
    """A file with a table for each server."""

    def listed(text: str) -> dict[str, list[str]]:
        return {name: list(entry.get("args", [])) for name, entry in tomllib.loads(text).get(key, {}).items()}

    def put(text: str, server: Server) -> str:
        """The TOML `text` with this server added or updated, and its comments kept."""
        import tomlkit

        document: Any = tomlkit.parse(text)
        expected = tomllib.loads(text)
        old = expected.setdefault(key, {}).setdefault(server.name, {})
        new, named = _start(server), old.get("env_vars", [])
        if missing := sorted(name for name in os.environ if _FORWARDED.fullmatch(name) and name not in named):
            new["env_vars"] = [*named, *missing]
        changed = {name: value for name, value in new.items() if old.get(name) != value}
        if old or isinstance(document.get(key), tomlkit.items.InlineTable):
            document[key].setdefault(server.name, tomlkit.inline_table()).update(changed)
            text = document.as_string()
        else:  # at the end, because tomlkit would put it between the next table and the comment above that
            text = f"{text.rstrip()}\n\n{tomlkit.dumps({key: {server.name: changed}})}".lstrip("\n")
        old.update(changed)
        return _checked(text, expected)

    def drop(text: str, name: str) -> str:
        import tomlkit

        document: Any = tomlkit.parse(text)
        expected = tomllib.loads(text)
        del document[key][name], expected[key][name]
        return _checked(_with_comments(document.as_string(), text), expected)

    def _checked(text: str, expected: HostSettings) -> str:
        if {key: {}, **tomllib.loads(text)} != expected:
            raise ValueError(f"its {key} cannot be changed automatically")
        return text

    return listed, put, drop


def _with_comments(new: str, old: str) -> str:
    """Put back the comments above a table that follows a removed one. To tomlkit they are part of the removed table."""
    before, lines = old.splitlines(keepends=True), list[str]()
    after = new.splitlines(keepends=True)
    for kind, start, end, new_start, new_end in SequenceMatcher(None, before, after, autojunk=False).get_opcodes():
        lines += after[new_start:new_end]
        if kind == "delete":
            last = takewhile(lambda line: line.lstrip()[:1] in ("", "#"), reversed(before[start:end]))
            lines += "".join(reversed(list(last))).lstrip("\n")
    text = "".join(lines)
    return text.rstrip("\n") + "\n" if text.strip() else ""


HostName = Literal["jupyter-ai", "claude-code", "codex", "cursor", "vscode"]
HOSTS = {
    # The agents in its chat are other programs, which look for skills in their own folders.
    "jupyter-ai": Host(".jupyter/mcp_settings.json", *_in_a_list("mcp_servers"), (".claude/skills", ".agents/skills")),
    "claude-code": Host(".mcp.json", *_by_name("mcpServers", type="stdio"), (".claude/skills",)),
    "codex": Host(".codex/config.toml", *_tables("mcp_servers"), (".agents/skills",)),
    "cursor": Host(".cursor/mcp.json", *_by_name("mcpServers"), (".cursor/skills",)),
    "vscode": Host(".vscode/mcp.json", *_by_name("servers", type="stdio"), (".github/skills",)),
}
