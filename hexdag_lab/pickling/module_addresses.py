"""Compares the addresses in the objects of the user's modules, such as a database's, with those on a worker.

A worker imports such a module afresh, so it lacks what a call like `SessionLocal.configure(bind=staging)` has set.

The comparison covers 2,000 parts of each global. An address is a URL, or an attribute with a name such as `host`,
`port`, `dsn` or `database`.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from hashlib import sha256
from pathlib import PurePath
from types import FunctionType, ModuleType
from typing import Any

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.dag.code.identity.clients.unpicklable import SCALARS, is_instance

from . import sent_modules
from .comparison import Fact
from .global_objects import ObjectPart, parts_of, walk_globals

MAX_PARTS = 2000  #: of one global; an address is near its top
_ADDRESS = re.compile(
    r"(?i)(\w*_)?(ur[li]|dsn|conninfo|api_base|endpoint|host(name)?|server|address|port|(db|database)(_?(name|path|file))?)"
)
_URL_CLASS = re.compile(r"\w*(URL|Url|Dsn)")
_URL = re.compile(r"[\w+]+://\S*")
#: These parts come with use, or lead away from the object.
_INCIDENTAL = re.compile(r"(?i)last|cache|history|re(sponse|quest)s?$|connections$|^_*(prox(y|ies)|loader)")
_LOGIN = re.compile(r"(?<=://).*@|^(?![\w+]+://)[^=]*@", re.DOTALL)
_SECRET_FIELD = re.compile(r"""(?i)(pass\w*|pwd|key|token|secret|sig\w*)\s*=\s*('[^']*'|\{[^}]*\}|[^\s;&]*)""")
#: What a message may show. The path of a web address may be a key, as in a webhook.
_SHOWN = re.compile(r"(http|ws)s?://[\w.:\[\]-]*|[\w+]+://[\w.:,/\\~\[\]-]*|[\w.:/\\~-]+$")


def addresses_in_modules(modules: Iterable[str], setup: Any) -> list[Fact]:
    """Return the addresses in those of some modules that are imported, but for objects that `setup=` may configure."""
    loaded = [sys.modules[name] for name in modules if name in sys.modules]
    if not loaded:
        return []
    of_setup = walk_globals(setup, _is_entered, MAX_PARTS) if setup else ()
    configured = {id(part.value) for parts in of_setup for part in parts if is_instance(part.value)}
    seen = set(configured)
    facts: list[Fact] = []
    for module in loaded:
        for name, value in _objects_in(module):
            if id(value) not in seen:
                seen.add(id(value))  # other modules may have imported it
                facts += _addresses_in(module.__name__, name, value, configured)
    return facts


def _objects_in(module: ModuleType) -> list[tuple[str, Any]]:
    members = list(vars(module).items())
    return [(name, value) for name, value in members if not name.startswith("__") and type(value) not in SCALARS]


def _is_entered(part: ObjectPart) -> bool:
    kind = type(part.value)
    is_namespace = kind is dict and "__builtins__" in part.value
    is_incidental = part.depth > 0 and _INCIDENTAL.search(part.name)
    return not (is_namespace or is_incidental or _URL_CLASS.fullmatch(kind.__name__))


def _addresses_in(module: str, variable: str, value: Any, left_out: Collection[int] = ()) -> Iterator[Fact]:
    def enters(part: ObjectPart) -> bool:
        return _is_entered(part) and type(part.value) is not FunctionType and id(part.value) not in left_out

    with suppress(Exception):  # another thread may change the object, and `str` runs a library's code
        for part in parts_of(ObjectPart(variable, variable, value), enters, MAX_PARTS):
            if address := _address_at(part):
                digest = sha256(ascii(_without_login(address)).encode()).hexdigest()[:16]
                yield Fact(variable, part.path, "imported", _shown(address), digest, source=module)


def _address_at(part: ObjectPart) -> str:
    """Return the address that a part is; empty if it is none."""
    kind = type(part.value)
    is_url = _URL_CLASS.fullmatch(kind.__name__) or (kind is str and _URL.fullmatch(part.value))
    is_named = (kind in (str, int) or issubclass(kind, PurePath)) and _ADDRESS.fullmatch(part.name)
    if not (is_url or is_named) or _INCIDENTAL.search(part.name):
        return ""
    return str(part.value)


def _without_login(address: str) -> str:
    return _LOGIN.sub("", _SECRET_FIELD.sub("", address)).rstrip("/")


def _shown(address: str) -> str:
    if any("@" in field[0] for field in _SECRET_FIELD.finditer(address)):  # nobody can tell where its password ends
        return ""
    match = _SHOWN.match(_without_login(address))
    return match[0] if match else ""


class AddressWatch:
    """Reports each variable with another address, as soon as this worker has imported its module."""

    def __init__(self, report: Callable[[str], None]) -> None:
        self._report = report
        self._expected: dict[tuple[str, str], list[Fact]] = {}  # by module and variable
        self._sent: sent_modules.SentModules | None = None

    def expect(self, facts: Iterable[Fact]) -> None:
        """Take the addresses that came with some code."""
        self._sent = sent_modules.current.get()
        for fact in facts:
            self._expected.setdefault((fact.source, fact.variable), []).append(fact)
        self.compare()

    def expect_unimported(self, facts: Iterable[Fact]) -> None:
        """Like `expect`, for code that has run before, and may have changed the modules that it has imported."""
        self.expect(fact for fact in facts if fact.kind == "imported" and fact.source not in sys.modules)

    def compare(self, only: str = "") -> None:
        """Compare the variables of the modules that are imported by now, or `only` of one, until they have passed."""
        for module, variable in list(self._expected):
            imported = self._sent.loaded if self._sent and module in self._sent.files else sys.modules
            names = getattr(imported.get(module), "__dict__", {})
            if variable not in names or only not in ("", module):
                continue
            here = {fact.path: fact for fact in _addresses_in(module, variable, names[variable])}
            for fact in self._expected.get((module, variable), ()):
                if here.get(fact.path, fact).digest != fact.digest:  # an empty address is no difference
                    self._report(_describe(fact, here[fact.path]))
                    break
            self._expected.pop((module, variable), None)


def _describe(original: Fact, found: Fact) -> str:
    difference = f"`{original.path}` is {found.shown} there, not {original.shown}"
    if found.shown == original.shown or not (found.shown and original.shown):
        difference = f"`{original.path}` differs"
    text = f"`{original.variable}` of the module {original.source} has another address on the worker: {difference}"
    fix = "import and configure it in a function, and name that on each node that uses it: @hx.node(setup=configure)"
    return safe(f"{text}. A worker imports that module afresh; {fix}")
