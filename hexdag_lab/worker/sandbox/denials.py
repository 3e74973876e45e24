"""Finds out what the sandbox has denied an attempt, from the log of its `observer` and from its error.

Both come from the child. So a request counts only if the owner has that variable or file, and the sandbox withholds it.
"""

from __future__ import annotations

import os
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import islice
from typing import NamedTuple

from pydantic import TypeAdapter

from hexdag_lab.core.runs.sandbox import Denial, Sandbox
from hexdag_lab.worker.files.stamps import is_below, is_ignored

from .access import ReadablePaths, lineage
from .observer import MOST_REQUESTS, RequestKind
from .private_folders import SHARED_FOLDER

MOST_DENIALS, MOST_WRITTEN = 20, 50  #: that are recorded of one attempt
MOST_NAME = 500  #: characters
MOST_SIBLINGS = 3  #: files of one folder that are named; more are named by the folder

#: How compiled libraries and other programs, whose requests are not in the log, say that they were refused.
_OF_FILES = re.compile(
    r"permission denied|no such file|not found|not exist|(can.?t|cannot|could not|unable to|failed to) "
    r"(open|create|read|write|find|load)|cannot be opened|non-zero exit|no files found",
    re.IGNORECASE,
)
_OF_WRITING = re.compile(r"creat|writ|sav", re.IGNORECASE)
_OF_NETWORK = re.compile(
    r"name resolution|(could not|couldn't) (resolve|connect|establish)|dns error|offline mode", re.IGNORECASE
)
_OF_MODEL_CALL = re.compile(r"Connection error|ConnectError|APIConnectionError")
_OF_KEY = re.compile(r"AuthenticationError|\b40[13]\b")
_OF_GPU = re.compile(r"\bcuda\b|cudaError|nvidia|\bgpus?\b|\brocm\b", re.IGNORECASE)
_OF_SHARED_MEMORY = re.compile(r"shared memory|/dev/shm|\bSHM|/psm_|OMP: Error #179")
_OF_GIT = re.compile(r"Command [\[(]?'git\b|not a git repository")
_PATH = re.compile(r"""(?<=['"<])[^'"<>\n]{1,500}(?=['">])|(?<![\w~.+/-])[\w~+-]{0,255}[./][\w.+/-]{0,500}\w""")
_CACHE = re.compile(r"~/(\.cache/([^/]+)|(scikit_learn_data|nltk_data|seaborn-data|\.keras/(?:models|datasets)))")


class LoggedRequest(NamedTuple):
    """A line of the log."""

    kind: RequestKind
    name: str
    routine: bool


_LINE = TypeAdapter(tuple[RequestKind, str, bool])


def requests_in(log: bytes) -> list[LoggedRequest]:
    """Return the valid lines of a log."""
    requests, counts = [], Counter[tuple[str, bool]]()
    for line in dict.fromkeys(log.splitlines()):
        with suppress(ValueError):
            request = LoggedRequest(*_LINE.validate_json(line, strict=True))
            counts[request.kind, request.routine] += 1
            is_within_limits = counts[request.kind, request.routine] <= MOST_REQUESTS and len(request.name) <= MOST_NAME
            if is_within_limits and request.name.isprintable():
                requests.append(request)
    return requests


def _in_vain(requests: list[LoggedRequest]) -> Iterator[LoggedRequest]:
    """The requests, except those for what the attempt has then made itself, and except earlier routine sockets."""
    files = {folder for request in requests if request.kind == "wrote" for folder in lineage(request.name)}
    variables = {request.name for request in requests if request.kind == "set"}
    sockets = [request for request in requests if request.kind in ("network", "socket")]
    for request in requests:
        match request.kind:
            case "probe" if request.name in files:
                continue
            case "variable" if request.name in variables:
                continue
            case "network" | "socket" if request.routine and request is not sockets[-1]:
                continue
        yield request


@dataclass(frozen=True, slots=True)
class Restrictions:
    """What one attempt does not get.

    Attributes:
        sandbox: Its sandbox.
        directory: The working directory.
        readable: The files that it can read.
        variables: The owner's variables that it lacks.
        outputs: The absolute paths of the files that the nodes above it have written.
    """

    sandbox: Sandbox
    directory: str
    readable: ReadablePaths
    variables: Collection[str]
    outputs: Collection[str]

    def denials(self, requests: list[LoggedRequest], error: str = "") -> tuple[Denial, ...]:
        """Return what was denied. Routine requests count only if the text of the `error` points to them."""
        paths = list(dict.fromkeys(_PATH.findall(error))) if _OF_FILES.search(error) else []
        denials: list[Denial] = []
        for request in _in_vain(requests):
            if not request.routine or (error and self._explains(request, error, paths)):
                denials += self._checked(request)
        if error:
            denials += self._named_by(error, paths, denials)
        return tuple(_merged(denials))[:MOST_DENIALS]

    def _explains(self, request: LoggedRequest, error: str, paths: list[str]) -> bool:
        """Whether a logged request for a file, a variable or the network is a likely cause of `error`."""
        match request.kind:
            case "shared_memory":
                return bool(_OF_SHARED_MEMORY.search(error))
            case "network" if _OF_MODEL_CALL.search(error):  # SDKs hide the cause
                return True
            case "network" | "socket":
                return "Operation not permitted" in error
            case "key":
                return bool(_OF_KEY.search(error) or (_OF_MODEL_CALL.search(error) and not self.sandbox.network))
            case "variable":
                return re.search(rf"\b{re.escape(request.name)}\b", error) is not None
        cache = _CACHE.match(spelled(request.name, self.directory))
        if cache:  # a library downloads what it does not find there
            return bool(_OF_NETWORK.search(error)) or (cache[2] or cache[3]) in error
        return request.name in paths

    def _checked(self, request: LoggedRequest) -> Iterator[Denial]:
        """Yields the denials that a logged request amounts to; none if it was allowed."""
        match request.kind:
            case "variable" | "key" if request.name in self.variables and re.fullmatch(r"[^\s=]+", request.name):
                yield Denial("variable", request.name)
            case "network" if not self.sandbox.network:
                yield Denial("network", request.name)
            case "socket" | "shared_memory":
                yield Denial(request.kind)
            case "write" if is_below(request.name, SHARED_FOLDER):
                yield Denial("shared_memory")
            case "write":
                yield Denial("write", request.name)
            case "file" | "probe" if os.path.isabs(request.name):
                yield from self._of_reading(os.path.normpath(request.name))

    def _of_reading(self, path: str) -> Iterator[Denial]:
        if path in self.outputs:
            yield Denial("output", spelled(path, self.directory))
        elif self.readable.hides(path):
            yield Denial("lab", spelled(path, self.directory))
        elif not is_below(path, "/proc/self") and self._is_closed(path):
            cache = _CACHE.match(name := spelled(path, self.directory))
            yield Denial("file", cache[0] if cache else name)

    def _is_closed(self, path: str) -> bool:
        if self.readable.covers(path):
            return False
        with suppress(OSError), os.scandir(path) as entries:
            return not all(self.readable.covers(entry.path) for entry in islice(entries, 1000))
        return os.path.exists(path)

    def _named_by(self, error: str, paths: list[str], known: list[Denial]) -> Iterator[Denial]:
        """Yields the denials that only the text of `error` reveals, beyond those that are `known`."""
        kinds = {denial.kind for denial in known}
        has_cache = any(_CACHE.match(denial.name) for denial in known)
        if _OF_NETWORK.search(error) and not (self.sandbox.network or has_cache):
            yield Denial("network")
        if _OF_GPU.search(error) and not self.sandbox.gpu and has_gpu():
            yield Denial("device")
        if _OF_GIT.search(error):
            repositories = filter(os.path.exists, (os.path.join(top, ".git") for top in lineage(self.directory)))
            for repository in islice(repositories, 1):
                yield from self._of_reading(repository)
        if kinds.isdisjoint(("file", "write", "lab", "output", "shared_memory")):
            for name in paths[:MOST_DENIALS]:
                yield from self._of_path_in(error, name)

    def _of_path_in(self, error: str, name: str) -> Iterator[Denial]:
        path = os.path.normpath(os.path.join(self.directory, name))
        if len(path) > MOST_NAME or not path.isprintable() or is_ignored(path, self.directory):
            return
        if os.path.isabs(name) and _OF_WRITING.search(error) and os.path.isdir(os.path.dirname(path)):
            yield Denial("write", path)
        elif not is_below(self.directory, path):
            yield from self._of_reading(path)


def written(requests: list[LoggedRequest], directory: str) -> tuple[str, ...]:
    """Return the first files that an attempt has left."""
    paths = sorted(os.path.normpath(request.name) for request in requests if request.kind == "wrote")
    return tuple(spelled(path, directory) for path in paths[:MOST_WRITTEN])


def spelled(path: str, directory: str) -> str:
    """Return a path as the owner would write it."""
    home = os.path.expanduser("~")
    from_home = f"~{path[len(home) :]}" if is_below(path, home) and home != os.sep else path
    if is_below(path, directory) and not _CACHE.match(from_home):
        return os.path.relpath(path, directory)
    return from_home


def has_gpu() -> bool:
    """Return whether this machine has a device that `gpu=True` would allow."""
    return any(map(os.path.exists, ("/dev/nvidiactl", "/dev/kfd", "/dev/dxg")))


def _merged(denials: Iterable[Denial]) -> Iterator[Denial]:
    """Each denial once, with a folder in place of many of its files."""
    groups = defaultdict[tuple[str, str], list[Denial]](list)
    for denial in dict.fromkeys(denials):
        groups[denial.kind, os.path.dirname(denial.name) if denial.kind == "file" else ""].append(denial)
    for (kind, folder), group in groups.items():
        if folder and len(group) > MOST_SIBLINGS:
            yield Denial(kind, folder)
        else:
            yield from [denial for denial in group if denial.name] or group
