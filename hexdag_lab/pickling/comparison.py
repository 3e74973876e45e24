"""Compares a worker's copy of a node's globals with the originals: marked tools, their rules, models and addresses.

The originals may have been used, and libraries make many parts on first use. So a model or an address counts only
where both sides have the attribute, and an address only where neither is empty.

The comparison covers the nearest 10,000 parts of each global, and leaves out containers with more than 300 items. These
differences only cause a warning:

- A host or a model's name comes from the worker's own environment, or an address is the default because the worker
  lacks that variable.
- An address names the worker's process or host, or its class leaves it to `__getstate__`, `__setstate__` or
  `__reduce__`.
- A rebuilt object has other plain attributes, such as no messages from the user's earlier try.
"""

from __future__ import annotations

import dis
import inspect
import os
import re
import socket
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from hashlib import sha256
from types import FunctionType, ModuleType
from typing import Any, Literal, NamedTuple
from weakref import WeakValueDictionary

from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag.code.identity.clients.unpicklable import SCALARS, is_instance
from hexdag_lab.core.dag.code.references import cells_of, is_own_code, own_variables

from .clients import ClientNotBuilt
from .global_objects import ObjectPart, tool_options, walk_globals
from .node_setup import advise_setup

MAX_PARTS = 10_000  #: of one global
_MODEL = re.compile(r"_*(model(_?(name|id))?|deployment_name|azure_deployment)", re.IGNORECASE)
_ADDRESS = re.compile(r"(\w*_)?(url|api_base|endpoint|host)", re.IGNORECASE)
_URL = re.compile(r"(?P<scheme>[\w+]+://)?([^/]*@)?(?P<host>[^/?#]*)(?P<path>[^?#]*)")
_HOST_VARIABLE = re.compile(r"URL|BASE|HOST|ENDPOINT|REGION|LOCATION|PORT")
#: Attributes that differ between two equal objects, or that must not be stored.
_INCIDENTAL = re.compile(r"cache|key|token|secret|password|time(?!out)|count|calls|(id|_at)$", re.IGNORECASE)
_NUMBERS = SCALARS - {str}
_NONE = "none"
_PICKLE_METHODS = ("__getstate__", "__setstate__", "__reduce__", "__reduce_ex__")

#: Objects that a node has had already, and may have changed on purpose.
_handed_over = WeakValueDictionary[int, Any]()


class Fact(NamedTuple):
    """What is known about the part at `path` of a global. It is stored with the code, and has no secret.

    "state" is a plain attribute of a global that is built again. `shown` is for messages, and `digest` is compared.
    `source` is the environment variable that has a model's name or an address. For "imported", it is a module: see
    `module_addresses`. A "seed" is that of the module `variable`: see `generators`."""

    variable: str
    path: str
    kind: Literal["tool", "model", "address", "state", "imported", "seed"]
    shown: str
    digest: str
    source: str = ""


class CopyDifference(NamedTuple):
    text: str
    is_fatal: bool


class CopyDiffers(ClientNotBuilt):
    """A worker's copy of a global is not what the notebook or script has."""


def facts_of(code: Any, setup: Any, is_copied: Callable[[ObjectPart], bool], rebuilt: Collection[int]) -> list[Fact]:
    """Return the facts of the globals that some code reaches. `rebuilt` has the ids of those that are built again."""

    def enters(part: ObjectPart) -> bool:
        return _is_entered(part) and is_copied(part)

    # What `setup=` reaches it may configure, but no mark may get lost.
    of_setup = walk_globals(setup, enters, MAX_PARTS) if setup else ()
    configured = {id(part.value) for parts in of_setup for part in parts if is_instance(part.value)}
    facts = []
    for parts in walk_globals(code, enters, MAX_PARTS):
        root = parts[0]
        if not is_copied(root):
            continue
        for part in parts:
            fact = _fact_of(root.name, part, with_state=id(root.value) in rebuilt)
            if fact and (fact.kind == "tool" or configured.isdisjoint(id(holder.value) for holder in part.holders())):
                facts.append(_with_source(fact))
    return facts


def marked_tools(code: Any) -> dict[str, Any]:
    """Return the tools that some code reaches, by name."""
    return {str(cells_of(part.value).get("name")): part.value for part in marked_parts(code)}


def marked_parts(code: Any) -> Iterator[ObjectPart]:
    """Yield each place at which some code reaches a tool."""
    for parts in walk_globals(code, _is_entered, MAX_PARTS):
        yield from (part for part in parts if tool_options(part.value) is not None)


def _with_source(fact: Fact) -> Fact:
    if fact.kind == "address":
        return fact._replace(source=min(_variables_with_host(fact.shown), default=""))
    if fact.kind != "model":
        return fact
    return fact._replace(source=min(_variables_naming(fact.shown), default=""))


def _variables_naming(model: str) -> set[str]:
    """Return the environment variables with a model's name. Either may have a prefix, as in "openai/gpt-4o"."""

    def ends_with(text: str, end: str) -> bool:
        return bool(end) and f"/{text}".endswith((f"/{end}", f":{end}"))

    return {name for name, value in os.environ.items() if ends_with(model, value) or ends_with(value, model)}


def _is_entered(part: ObjectPart) -> bool:
    kind = type(part.value)
    is_namespace = kind is dict and "__builtins__" in part.value
    is_cache = part.depth > 0 and "cache" in part.name.lower()
    return not (is_namespace or is_cache or kind is ModuleType or kind.__name__.endswith("ConnectionPool"))


def _fact_of(variable: str, part: ObjectPart, *, with_state: bool) -> Fact | None:
    value = part.value
    if type(value) in _NUMBERS and not with_state:  # most parts, so this saves time
        return None
    if (options := tool_options(value)) is not None:
        rules = [(name, _rule(rule)) for name, rule in options._asdict().items() if rule]
        return Fact(variable, part.path, "tool", str(cells_of(value).get("name")), _digest(rules))
    is_text = type(value) is str or type(value).__name__ in ("URL", "AnyUrl", "HttpUrl")
    if is_text and _MODEL.fullmatch(part.name) and _is_in_object(part):
        return Fact(variable, part.path, "model", str(value)[:100], _digest(str(value)))
    if is_text and _ADDRESS.fullmatch(part.name) and _is_in_object(part) and (url := _URL.match(str(value))):
        host = (url["scheme"] or "") + url["host"]  # the rest may hold a key
        return Fact(variable, part.path, "address", host, _digest(host + url["path"].rstrip("/")))
    if with_state and part.depth == 1 and not _INCIDENTAL.search(part.name):
        if type(value) in (list, dict, set):
            return Fact(variable, part.path, "state", "", _digest(len(value)))
        if type(value) in (bool, int, str):
            return Fact(variable, part.path, "state", "", _digest(value))
    return None


def _is_in_object(part: ObjectPart) -> bool:
    """Whether `part` is inside an instance of a class. Plain data is always copied exactly."""
    return any(is_instance(holder.value) for holder in part.holders())


def _rule(rule: Any) -> Any:
    """Describe an option of a tool. Its bytecode would differ between a cell and a statement that is run again."""
    if type(rule) in SCALARS:
        return rule
    if not isinstance(rule, FunctionType) or not is_own_code(rule):
        return type(rule).__name__
    steps = dis.get_instructions(rule)
    values = [step.argval for step in steps if step.opname in ("COMPARE_OP", "LOAD_CONST", "LOAD_SMALL_INT")]
    values += own_variables(rule).values()
    return rule.__code__.co_names, [value for value in values if type(value) in SCALARS]


def _digest(value: Any) -> str:
    return sha256(ascii(value).encode()).hexdigest()[:16]


def compare(code: Any, facts: Iterable[Fact]) -> list[str]:
    """Return warnings about the copy in some loaded code. Raises `CopyDiffers` if the node must not run with it."""
    by_variable: dict[str, list[Fact]] = {}
    for fact in facts:
        by_variable.setdefault(fact.variable, []).append(fact)
    warnings = []
    compared: list[ObjectPart] = []
    for parts in walk_globals(code, _is_entered, 2 * MAX_PARTS):  # with room for parts that come in another order
        variable = parts[0].name
        copy = {part.path: part for part in parts}
        expected = by_variable.get(variable, [])
        for difference in _differences(expected, copy):
            subject = f"`{variable}`" if variable else "this node"
            text = f"the worker's copy of {subject} differs from the original: {difference.text}"
            if difference.is_fatal:
                raise CopyDiffers(f"{text}; {advise_setup(variable)}")
            warnings.append(text)
        compared += [holder for fact in expected if fact.path in copy for holder in copy[fact.path].holders()]
    for part in compared:
        with suppress(TypeError):  # a list or a dict, which its holder stands for
            _handed_over[id(part.value)] = part.value
    return list(dict.fromkeys(warnings))


def _differences(facts: list[Fact], copy: dict[str, ObjectPart]) -> Iterator[CopyDifference]:
    lost_state = []
    for fact in facts:
        part = copy.get(fact.path)
        copied = None if part is None else _fact_of(fact.variable, part, with_state=True)
        if copied == fact._replace(source=""):
            continue
        if fact.kind == "tool":
            yield from _tool_differences(fact, copied, copy)
        elif part is None or any(id(holder.value) in _handed_over for holder in part.holders()):
            continue
        elif fact.kind == "state":
            lost_state.append(f"`{fact.path}`")
        elif copied is not None or part.value is None:
            difference = _setting_difference(fact, part, _NONE if copied is None else copied.shown)
            if difference is not None:
                yield difference
    if lost_state:
        text = f"it is built again, without what has changed {first_few(lost_state, 3)} since"
        yield CopyDifference(f"{text}. If the node needs that, {advise_setup(facts[0].variable)}", is_fatal=False)


def _setting_difference(fact: Fact, part: ObjectPart, shown: str) -> CopyDifference | None:
    if fact.kind == "address" and fact.digest == _digest(""):
        return None
    if fact.kind == "address" and (variable := min(_variables_with_host(shown, fact.shown), default="")):
        return CopyDifference(f"it uses {shown} from the worker's {variable}, not {fact.shown}", is_fatal=False)
    if fact.kind == "address" and fact.source and not os.environ.get(fact.source):
        return CopyDifference(f"it uses {shown}, not {fact.shown}, as the worker lacks {fact.source}", is_fatal=False)
    if fact.kind == "address" and not str(part.value or ""):  # the client chooses its server on first use
        return None
    text = f"`{fact.path}` is {shown} there, not {fact.shown}"
    if fact.kind == "model" and (variable := _variable_behind_model(part.value, fact)):
        return CopyDifference(f"{text}; if that is not intended, check the worker's {variable}", is_fatal=False)
    if shown == fact.shown:
        text = f"`{fact.path}` is another address at {shown}"
    if fact.kind == "address" and _may_be_chosen_here(part):
        return CopyDifference(f"{text}; if that is not intended, {advise_setup(fact.variable)}", is_fatal=False)
    may_be_set_on_first_use = part.value is None and part.name.startswith(("_", "last"))
    return CopyDifference(text, is_fatal=not may_be_set_on_first_use)


def _may_be_chosen_here(address: ObjectPart) -> bool:
    """Whether an address names this process, or the user's own class decides what its copies have."""
    if re.search(rf"\b({os.getpid()}|{re.escape(socket.gethostname())})\b", str(address.value)):
        return True
    methods = (getattr(type(holder.value), name, None) for holder in address.holders() for name in _PICKLE_METHODS)
    return any(isinstance(method, FunctionType) and is_own_code(method) for method in methods)


def _variable_behind_model(model: Any, original: Fact) -> str:
    """Return the variable that gives this worker another model, also by being unset; "" if there is none."""
    unchanged = _variables_naming(original.shown)
    if original.source and original.source not in unchanged:
        return original.source
    return min(_variables_naming(str(model or "")) - unchanged, default="")


def _variables_with_host(address: str, original: str = "") -> Iterator[str]:
    """Yield the environment variables from which an address may have its host, or a piece that `original` lacks."""
    host = address.rpartition("/")[2]
    if host in ("", _NONE):
        return
    for name, value in os.environ.items():
        is_piece = _HOST_VARIABLE.search(name) and len(value) > 3 and value in host and value not in original
        if is_piece or ((url := _URL.match(value)) and url["host"] == host):
            yield name


def _tool_differences(fact: Fact, found: Fact | None, copy: dict[str, ObjectPart]) -> Iterator[CopyDifference]:
    tool = f"the tool {fact.shown} (`{fact.path}`)"
    if found is not None and found.shown == fact.shown:
        yield CopyDifference(f"{tool} has other rules there", is_fatal=True)
    elif not _is_marked_elsewhere(fact, copy) and not _is_made_on_first_use(fact, copy):
        yield CopyDifference(f"{tool} is missing there, or has lost its mark", is_fatal=True)


def _is_marked_elsewhere(fact: Fact, copy: dict[str, ObjectPart]) -> bool:
    """Whether the copy has this marked tool at another place."""
    # A framework may keep its tools in another order, or under random ids.
    in_its_place = copy[fact.path].value if fact.path in copy else None
    if inspect.isroutine(in_its_place) and getattr(in_its_place, "__name__", "") == fact.shown:
        return False
    tools = (_fact_of(fact.variable, part, with_state=False) for part in copy.values() if tool_options(part.value))
    return any(tool is not None and (tool.shown, tool.digest) == (fact.shown, fact.digest) for tool in tools)


def _is_made_on_first_use(fact: Fact, copy: dict[str, ObjectPart]) -> bool:
    """Return whether the copy lacks the whole attribute in which the tool lies, as after `self.agent = None`."""
    steps = re.findall(r"\[.*?\]|\.?\w+", fact.path)
    for count in range(1, len(steps)):
        part = copy.get("".join(steps[:count]))
        if part is None or part.value is None:
            return str(steps[count - 1]).startswith(".")
    return False
