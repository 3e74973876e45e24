"""`BoundCall`: a tool with its options and the arguments of one call. It knows nothing of the lab."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from types import CodeType, FunctionType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import SchemaError

from .arguments import Undescribable, describe, digest_of, is_injected
from .injected import Injection

SELF = "self"  #: the name under which the object of a bound method counts
#: The method through which an MCP client calls all tools, and the names that it has for the tool and its arguments.
_MCP_METHOD, _MCP_NAMES, _MCP_ARGUMENTS = "call_tool", ("tool_name", "name"), ("arguments", "tool_args")
TOOL_NAME = "tool_name"  #: a rule can take it besides the arguments, as it may serve several tools
ADD_TEXT = "_hexdag_lab_add_text"  #: the attribute in which the function of a framework's tool has its `AddText`

AddText = Callable[[Any, str], Any]
"""Adds a text for the model to a tool's result, or to None. Returns None if this result cannot take one."""


@dataclass
class ServerTool:
    """The first argument of a function that calls any tool of a server. It names the call.

    `deps` is injected data, and `schemas` has those of the tool's arguments, if the client knows them."""

    name: str
    send: Callable[[dict[str, Any]], Any]
    deps: Any = None
    schemas: Mapping[str, Any] = field(default_factory=dict)


class Rejected(str):
    """What a tool returns in place of running, if the vote has rejected its call: a text with the voters' reasons.

    Example:
        >>> if isinstance(receipt := refund("A-17", 900), hx.Rejected):
        ...     return f"not paid: {receipt}"
    """

    __slots__ = ()


class ToolOptions(NamedTuple):
    """The arguments of `hx.tool`."""

    read_only: bool | Callable[..., Any] = False
    idempotent: bool = False
    approve: bool | Callable[..., Any] = False
    rejected: Callable[[str], Any] | None = None
    key: Callable[..., Any] | None = None
    dry_run: Callable[..., Any] | None = None
    edited: Callable[[Any, dict[str, Any]], Any] | None = None


class CallIdentity(NamedTuple):
    """What a call is known by.

    Attributes:
        arguments: All that count, described.
        digest: Of the tool and those arguments. `identity` is the same, unless the tool has a `key=`.
        has_hidden_inputs: Whether the tool is likely to learn its case from somewhere else than these arguments.
    """

    name: str
    arguments: dict[str, Any]
    digest: str
    identity: str
    has_hidden_inputs: bool

    @property
    def shown(self) -> dict[str, Any]:
        """The arguments without the object of a method, if that has no data, as is usual for a plugin."""
        return {name: value for name, value in self.arguments.items() if name != SELF or value != {}}


def without_partial(function: Callable[..., Any]) -> Callable[..., Any]:
    return without_partial(function.func) if isinstance(function, partial) else function


def name_of(function: Callable[..., Any]) -> str:
    plain = without_partial(function)
    return str(getattr(function, "__name__", None) or getattr(plain, "__name__", type(plain).__name__))


def owner_of(function: Callable[..., Any]) -> Any:
    """Return the object of a bound method, or a callable object itself; None for a function."""
    if not (inspect.isroutine(function) or hasattr(function, "__name__")):
        return function
    owner = getattr(function, "__self__", None)
    return None if inspect.ismodule(owner) else owner


_signatures = WeakKeyDictionary[FunctionType, tuple[CodeType, inspect.Signature]]()


def _signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """The signature of `function`. For a plain function it is cached until a reload replaces its code."""
    if not isinstance(function, FunctionType):
        return inspect.signature(function)
    known = _signatures.get(function)
    if known is None or known[0] is not function.__code__:
        known = _signatures[function] = function.__code__, inspect.signature(function)
    return known[1]


class BoundCall:
    """Raises the `TypeError` of a call with wrong arguments."""

    def __init__(
        self,
        function: Callable[..., Any],
        name: str,
        options: ToolOptions,
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
    ) -> None:
        self.schemas: Mapping[str, Any] = {}
        if args and isinstance(args[0], ServerTool):
            name, self.schemas = args[0].name, args[0].schemas
        self.name, self.options = name, options
        self.approve_error = ""  # the type of what `approve=` has raised, after `needs_vote`
        self.add_text: AddText | None = vars(function).get(ADD_TEXT) if isinstance(function, FunctionType) else None
        self.run = partial(function, *args, **kwargs)
        self._given = args, kwargs
        while isinstance(function, partial):
            args, kwargs = (*function.args, *args), {**function.keywords, **kwargs}
            function = function.func
        self.function = function
        signature = _signature_of(function)
        try:
            bound = signature.bind(*args, **kwargs)
        except TypeError as error:
            raise TypeError(f"{name}(): {error}") from None
        bound.apply_defaults()
        self._bound = bound
        self._parameters = signature.parameters
        self.return_annotation = signature.return_annotation
        self._values = dict(bound.arguments)
        if (owner := owner_of(function)) is not None:
            self._values = {SELF: owner, **self._values}
        if callable(options.read_only):
            self.options = self._options_for_call(options.read_only)

    def _options_for_call(self, is_read_only: Callable[..., Any]) -> ToolOptions:
        """A call that only reads needs no vote. In doubt, it is an action."""
        with suppress(Exception):  # the user's function, on arguments that a model has made up
            if self._call_with_some(is_read_only):
                return self.options._replace(read_only=True, approve=False)
        return self.options._replace(read_only=False)

    def _flat(self) -> dict[str, Any]:
        """Return the arguments, with the items of `**kwargs` as arguments of their own."""
        values = dict(self._values)
        for name, parameter in self._parameters.items():
            if parameter.kind is parameter.VAR_KEYWORD and values.keys().isdisjoint(values[name]):
                values |= values.pop(name)
        return values

    def injections(self) -> list[Injection]:
        candidates = (Injection(name, self._parameters.get(name), value) for name, value in self._flat().items())
        return [each for each in candidates if is_injected(each.parameter, each.value)]

    def own_arguments(self) -> dict[str, Any]:
        """Return the arguments that are not injected."""
        injected = {each.name for each in self.injections()}
        return {name: value for name, value in self._flat().items() if name not in injected}

    def _mcp_parameter(self) -> str:
        """Return the parameter that has the arguments of an MCP server's tool; empty for any other call."""
        if self.name != _MCP_METHOD or not self.injections():
            return ""
        own = self.own_arguments()
        is_unpacked = self._as_mcp_call(own)[1] is not own
        return next(name for name in _MCP_ARGUMENTS if name in own) if is_unpacked else ""

    def shown_arguments(self) -> dict[str, Any]:
        """Return the arguments by the names under which voters see them."""
        holder = self._mcp_parameter()
        return dict(self._flat()[holder] or {}) if holder else self.own_arguments()

    def parameter_of(self, shown: str) -> inspect.Parameter | None:
        if self._mcp_parameter():
            return None
        keywords = (each for each in self._parameters.values() if each.kind is each.VAR_KEYWORD)
        return self._parameters.get(shown) or next(keywords, None)

    def corrected(self, values: dict[str, Any]) -> BoundCall:
        """Return this call with an approver's values for some of its `shown_arguments`."""
        holder = self._mcp_parameter()
        return self.with_values({holder: self.shown_arguments() | values} if holder else values)

    def with_values(self, values: Mapping[str, Any]) -> BoundCall:
        """Return this call with other values for some of its arguments."""
        bound = self._bound.signature.bind(*self._bound.args, **self._bound.kwargs)
        others = dict(values)
        for name, parameter in self._parameters.items():
            if name in others:
                bound.arguments[name] = others.pop(name)
            elif parameter.kind is parameter.VAR_KEYWORD:
                bound.arguments[name] = {**self._values[name], **others}
        positional = [each for each in self._parameters.values() if each.kind is each.POSITIONAL_OR_KEYWORD]
        # A decorator may look for an argument among the keywords, so those stay keywords.
        if not self._given[0] and len(positional) == len(bound.args):
            named = {each.name: bound.arguments[each.name] for each in positional}
            return BoundCall(self.function, self.name, self.options, (), named | bound.kwargs)
        return BoundCall(self.function, self.name, self.options, bound.args, bound.kwargs)

    def _call_with_some(self, callback: Callable[..., Any]) -> Any:
        """Calls an option such as `approve=` with those arguments of the tool call that it has parameters for."""
        parameters = inspect.signature(callback).parameters
        values = {TOOL_NAME: self.name, **self._values, **self._flat()}
        if TOOL_NAME not in self._parameters and self.add_text is not None:  # a model could make up that argument
            values[TOOL_NAME] = self.name
        named = {name: values[name] for name in parameters if name in values}
        rest = next((name for name, each in parameters.items() if each.kind is each.VAR_KEYWORD), None)
        if rest is None:
            return callback(**named)
        named.pop(rest, None)
        others = self._flat() if self.add_text is None else self.own_arguments()
        return callback(**(others | named))

    def rejection(self, reasons: str) -> Any:
        """Return what the caller of a rejected call gets."""
        make_result = self.options.rejected or Rejected
        return self.as_result(make_result(reasons))

    def as_result(self, value: Any) -> Any:
        """Return a text in the form that the tool's framework expects, and any other value as it is."""
        if self.add_text is None or not isinstance(value, str):
            return value
        return self.add_text(None, value)

    def needs_vote(self, log: Callable[[str], None]) -> bool:
        approve = self.options.approve
        if not callable(approve):
            return approve
        try:
            verdict = self._call_with_some(approve)
            if verdict is None:  # a branch of the rule lacks its return
                log(f"{self.name} needs a vote, because its approve= has returned None; return False to skip the vote")
                return True
            return bool(verdict)
        except Exception as error:  # the user's function, on arguments that a model has made up
            self.approve_error = type(error).__name__
            log(f"{self.name} needs a vote, because its approve= has raised {self.approve_error}")
            return True

    def dry_run(self) -> Any:
        """Call the stand-in with those arguments that it names, or else with all of them."""
        stand_in = self.options.dry_run
        assert stand_in is not None
        if self.add_text is not None or inspect.signature(stand_in).parameters.keys() <= {TOOL_NAME, *self._flat()}:
            return self.as_result(self._call_with_some(stand_in))
        args, kwargs = self._given
        return stand_in(*args, **kwargs)

    def identify(self) -> CallIdentity:
        """Raises `SchemaError` if an argument cannot be compared."""
        values = self._flat()
        counted = {name: value for name, value in values.items() if not is_injected(self._parameters.get(name), value)}
        has_injected = len(counted) < len(values)
        name, counted = self._as_mcp_call(counted) if has_injected else (self.name, counted)
        described = {each: self._describe(each, value) for each, value in counted.items()}
        kinds = sorted(type(value).__name__ for value in counted.values() if hasattr(value, "__dict__"))
        digest = identity = digest_of(name, described, kinds)
        if self.options.key is not None:
            identity = digest_of(name, self._describe_key(self._call_with_some(self.options.key)))
        is_opaque = has_injected or not counted or self.options.key is not None
        return CallIdentity(name, described, digest, identity, is_opaque)

    def _as_mcp_call(self, counted: dict[str, Any]) -> tuple[str, dict[str, Any]]:
        """Return the name and the arguments of the server's tool, if this is the method that calls it."""
        names = [counted[name] for name in _MCP_NAMES if name in counted]
        given = [counted[name] or {} for name in _MCP_ARGUMENTS if name in counted]
        if self.name != _MCP_METHOD or not names or not given or not isinstance(given[0], Mapping):
            return self.name, counted
        return str(names[0]), dict(given[0])

    def _describe(self, name: str, value: Any) -> Any:
        try:
            return describe(value, is_strict=self.options.key is None)
        except Undescribable as part:
            if self.options.key is not None:
                return f"<{type(value).__name__}>"
            others = ", ".join(each for each in self._flat() if each != name)
            text = f"{self.name}: its argument {name!r} has a {part}, so an equal call could not be recognised"
            example = f"hx.tool(key=lambda {others}: [{others}])".replace("lambda :", "lambda:")
            raise SchemaError(f"{text}; say what identifies a call with key=, as in {example}") from None

    def _describe_key(self, key: Any) -> Any:
        try:
            return describe(key)
        except Undescribable as part:
            raise SchemaError(f"{self.name}: its key= has returned a {part}; return texts and numbers") from None
