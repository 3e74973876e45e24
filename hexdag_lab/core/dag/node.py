"""`NodeSpec`: one step of a graph, frozen; and `@node`, which makes one from a function.

A spec is plain data, except for the live functions and model classes that it refers to. Those are identified by their
content. The digest covers every field except `cost`.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import MISSING, dataclass, field, fields, replace
from functools import update_wrapper
from hashlib import sha256
from inspect import Signature, isasyncgenfunction, isgeneratorfunction, signature
from operator import attrgetter
from types import FunctionType
from typing import TYPE_CHECKING, Any, Literal, ParamSpec, TypeVar, cast, get_overloads, overload

from hexdag_lab.core.base.canon import canonical, joined, order_of
from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import InvalidName, SchemaError, UnboundParameter
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.limits import check_params

from . import sweep as sweeps
from .answer import CodeAnswer
from .code.identity.assigned_globals import assigned_globals
from .code.identity.definition_source import source_of
from .code.identity.function_code import Code, Param, Shape, code_of
from .code.identity.reading import Reading
from .code.signature.callback import Callback
from .code.signature.models import Model
from .code.signature.params import params_of, with_stored_classes
from .code.source.definitions import NodeSource
from .followers import followers, result_of
from .options import (
    RULES,
    SHARED,
    Amount,
    PathLike,
    check_name,
    exact,
    names_of_errors,
    names_of_outputs,
    patterns_of,
    shared_identity,
)
from .parts import part

CALLBACKS = ("when", "on_error", "setup")  #: fields that are functions beside the node's own
MODELS = ("in_model", "out_model")  #: fields that are pydantic models
TEXT_MODULE = "hexdag_lab.worker.source"  #: has the functions that run proposed text
#: the functions whose `**` parameter stands for parameters that only the node knows: see `NodeSpec.further_inputs`
OPEN_FUNCTIONS = frozenset({("hexdag_lab.core.dag.tasks", "do_task"), (TEXT_MODULE, "python_source")})
SOURCE, DIGEST, REPLACED = "source", "digest", "replaced"  #: the text, its SHA-256, and the text in whose place it came
TEXT_PARAMS = frozenset({SOURCE, DIGEST, REPLACED})
NOT_READ = Code("", "", b"")  #: default for `code`: read it from the function

_NONE: FrozenDict[Any] = FrozenDict()

P = ParamSpec("P")
R = TypeVar("R")


@dataclass(frozen=True, slots=True, eq=False)
class NodeSpec:
    """One step of a graph, as a frozen value. `node` makes one from a function, and describes all options.

    Attributes:
        name: Text that could be a Python identifier, also with "-".
        fn: The function that runs; None for a node that was read from a store.
        params: Values for the function's parameters.
        deps: The names of the upstream nodes that were given with `after`.
        inputs: For some parameters, the node or the run's input that fills it, as in `{"text": "draft"}`. The others
            are filled by the one with their own name.
        code: The name, the parameters and the content hash of the function.

    Example:
        >>> hx.NodeSpec("report", render, params={"title": "May"}).after("fit")
    """

    name: str
    fn: Any = field(default=None, repr=False)
    params: Mapping[str, Any] = _NONE
    requires: Iterable[str] = frozenset()
    retries: int = 0
    backoff: float = 1.0
    timeout: float | None = None
    version: str | None = None
    agent: str | None = None
    in_model: Any = None
    out_model: Any = None
    cache: bool | None = None
    effects: bool = False
    durable: bool | None = None
    exclusive: str | None = None
    cost: Any = 0
    when: Any = None
    on_error: Any = None
    optional: bool = False
    concurrency: int | None = None
    deps: Iterable[str] = ()
    code: Code = NOT_READ
    blob: str | None = field(default=None, repr=False)  # the stored pickle of the code: "SHA-256.HMAC", hexadecimal
    preview: Any = field(default=None, repr=False)
    metric: str | None = None
    best: Literal["max", "min"] | None = None
    retry_on: Any = None  # as names of classes
    always: bool = False
    sample: Any = field(default=None, repr=False)
    files: Any = ()  # as sorted text
    each: Any = field(default=None, kw_only=True)  # as a name
    workers: int | Literal["all"] | None = field(default=None, repr=False, kw_only=True)
    setup: Any = field(default=None, repr=False, kw_only=True)
    inputs: Mapping[str, str] = field(default=_NONE, repr=False, kw_only=True)
    outputs: Iterable[str] = field(default=(), repr=False, kw_only=True)  # not stored: a graph has them as nodes
    order: bytes | None = field(default=None, repr=False, kw_only=True)  # of the dicts in `params`: see `order_of`
    source: NodeSource | None = field(default=None, repr=False, kw_only=True)  # the text of the code in `blob`
    preview_set_by: Literal["node", "lab"] = field(default="node", repr=False, kw_only=True)  # see `hides_result`
    answer: CodeAnswer | None = field(default=None, repr=False, kw_only=True)  # of its agent, if that computes
    input_order: tuple[str, ...] = field(default=(), repr=False, kw_only=True)  # those named by `%%ask` or `tell`
    _data: FrozenDict[Any] | None = field(default=None, repr=False)  # `params` as data
    _digest: bytes | None = field(default=None, repr=False)
    _placed: NodeSpec | None = field(default=None, repr=False)  # the same without `deps`

    def __post_init__(self) -> None:  # noqa: C901
        put = object.__setattr__
        put(self, "name", name_of(self.name))
        check_name(self.name)
        if isinstance(self.fn, Node):
            self._inherit(self.fn)
        if self._data is None:
            if self.params is not _NONE and self.fn is not None and isinstance(self.params, Mapping):
                check_params(self.name, self.params)  # before they are copied; stored nodes have no `fn`, and all open
            data, params = (_NONE, _NONE) if self.params is _NONE else params_of(self.name, self.params)
            put(self, "_data", data)
            put(self, "params", params)
        if self.order is None:
            put(self, "order", b"" if self._data is _NONE else order_of(self._data))
        if type(self.deps) is not tuple:
            put(self, "deps", names_of(self.deps))
        if type(self.requires) is not frozenset:
            put(self, "requires", frozenset([self.requires] if isinstance(self.requires, str) else self.requires))
        for name in MODELS:
            model = getattr(self, name)
            if model is not None and not isinstance(model, Model):
                put(self, name, Model.of(model))
        for name in CALLBACKS:
            callback = getattr(self, name)
            if callback is not None and not isinstance(callback, Callback):
                put(self, name, Callback.of(callback, f"{self.name}: {name}"))
        if self.outputs != ():
            put(self, "outputs", names_of_outputs(self.outputs, self.name))
        if self.retry_on is not None:
            put(self, "retry_on", names_of_errors(self.retry_on, self.name))
        if self.files != ():
            put(self, "files", patterns_of(self.files, self.name))
        if self.each is not None:
            put(self, "each", source_name(self.each, self.name))
        if self.version is not None and type(self.version) is not str:
            put(self, "version", str(self.version))
        put(self, "cost", exact(self.cost, f"{self.name}: cost"))
        if self.code is NOT_READ:
            put(self, "code", code_of(self.fn, self.version))
            if self.setup is not None:
                for name, read in _read(self, _reading_for(self)).items():
                    put(self, name, read)
        self._check()
        if self.inputs is not _NONE:
            put(self, "inputs", self._checked_inputs())

    def _checked_inputs(self) -> FrozenDict[str]:
        given: Any = self.inputs  # it is checked here
        if not isinstance(given, Mapping) or not all(isinstance(name, str) for name in given.values()):
            example = "{'text': 'draft'}"
            raise SchemaError(f"{self.name}: inputs must be names by parameter, as {example}, not {brief(self.inputs)}")
        for param in self.inputs:
            if param not in self.wiring.names:
                takes = ", ".join(self.wiring.names) or "nothing"
                raise UnboundParameter(f"{self.name}: {self.code.name}() has no parameter {param!r}; it takes {takes}")
        return FrozenDict({param: composed(name) for param, name in sorted(self.inputs.items())}) or _NONE

    @property
    def further_inputs(self) -> tuple[str, ...]:
        """The parameters that a task or a `python_source` has only because its `inputs` name them.

        They are required, and are wired, keyed and compared like those of any function.

        :meta private:"""
        if not self.inputs or not self._is_open:
            return ()
        own = {param.name for param in self.code.params}
        return tuple(param for param in self.inputs if param not in own)

    @property
    def _is_open(self) -> bool:
        return (self.code.module, self.code.name) in OPEN_FUNCTIONS

    def input_for(self, param: str) -> str:
        """The name of the node or of the run's input that a parameter asks for.

        :meta private:"""
        return self.inputs.get(param, param)

    def with_inputs_of(self, old: NodeSpec) -> NodeSpec:
        """This spec with the `inputs` of one that it replaces, as far as it has their parameters.

        :meta private:"""
        kept = {param: name for param, name in old.inputs.items() if self._is_open or param in self.wiring.names}
        return self.but(inputs=kept) if kept else self

    @property
    def answer_code(self) -> str:
        """The code with which its agent has answered; empty if there is no answer, or only one in words.

        :meta private:"""
        return "" if self.answer is None else self.answer.source

    def with_answer(self, answer: CodeAnswer | None) -> NodeSpec:
        """This spec with another answer. With None, it is as its author has written it.

        :meta private:"""
        return self if answer is self.answer else self._copied(answer=answer, _digest=None, _placed=None)

    def _inherit(self, node: Node[..., Any]) -> None:
        """Take the options of a `@node`, except those that this spec sets itself."""
        put = object.__setattr__
        for name, value in node._options.items():
            if name == "params":
                put(self, name, {**value, **self.params})
            elif getattr(self, name) == DEFAULTS[name]:
                put(self, name, value)
        put(self, "fn", node.__hexdag_fn__)

    def _check(self) -> None:
        """Raises if an option has an invalid value, or if a parameter or a callback does not fit the function."""
        for name, fits, expected in RULES:
            value = getattr(self, name)
            if value is not DEFAULTS[name] and not fits(value):
                raise SchemaError(f"{self.name}: {name} must be {expected}, not {value!r}")
        if self.workers is not None and self.each is None:
            fix = 'add each="…", or leave it out. The size of the pool is a setting of the lab'
            raise SchemaError(f"{self.name}: workers= spreads the items of a map; {fix}")
        for name in self.params:
            if not self.code.accepts(name) and name != self.each:
                internal = TEXT_PARAMS if self.code.module == TEXT_MODULE else ()
                takes = ", ".join(one for one in self.code.names() if one not in internal) or "nothing"
                raise UnboundParameter(f"{self.name}: {self.code.name}() has no parameter {name!r}; it takes {takes}")
        for name in CALLBACKS:
            callback = getattr(self, name)
            if callback is not None:
                callback.check(name, self.name, self.code, self.each)
        if self.each is not None:
            self._check_map()

    def _check_map(self) -> None:
        if self.each == self.name:
            raise SchemaError(f"{self.name}: each names the node itself; name the node or input that has the items")
        if isgeneratorfunction(self.fn) or isasyncgenfunction(self.fn):
            text = f"{self.name}: each needs a function that returns the result of one item, and this one yields"
            raise SchemaError(f"{text}; use return")

    @property
    def wiring(self) -> Shape:
        """The parameters as wiring needs them. What a map goes over is one, whether its function names it or not.

        :meta private:"""
        shape = self.code.shape
        if further := self.further_inputs:
            shape = Shape((*shape.names, *further), (*shape.required, *further), shape.collector)
        if self.each is None or self.each in shape.required:
            return shape
        names = shape.names if self.each in shape.names else (*shape.names, self.each)
        return Shape(names, (*shape.required, self.each), shape.collector)

    @property
    def digest(self) -> bytes:
        """Content hash of all but `cost`, of what is only shown, and of `deps`, which become edges: 32 bytes."""
        if self._digest is None:
            object.__setattr__(self, "_digest", sha256(self.identity()).digest())
        assert self._digest is not None
        return self._digest

    @property
    def data(self) -> FrozenDict[Any]:
        """`params` as plain data, readable without users' classes. This is hashed, journaled and sent to workers."""
        assert self._data is not None
        return self._data

    @property
    def may_fail(self) -> bool:
        """Whether the run can succeed though this node fails."""
        return self.optional or self.always

    @property
    def hides_result(self) -> bool:
        """Whether its author has written `preview=False`. `Lab(previews=False)` alone does not count.

        :meta private:"""
        return self.preview is False and self.preview_set_by == "node"

    def identity(self) -> bytes:
        """The canonical bytes that the digest covers."""
        shared = shared_identity(self.code.digest, SHARED(self))
        if self.inputs:
            shared += canonical(("inputs", self.inputs))
        if self.setup is not None:
            shared += canonical(("setup", self.setup.code.digest))
        if self.answer is not None:
            shared += self.answer.identity()
        return joined(canonical(self.name), canonical(self.data) + (self.order or b""), shared)

    def after(self, *names: Any) -> NodeSpec:
        """This spec, downstream of more nodes."""
        return self._copied(deps=names_of((self.deps, names)), _placed=self.placed())

    def __rshift__(self, down: Any) -> NodeSpec:
        """`load >> fit` is `fit.after(load)`: the spec of `fit`. Give `load` to the graph as well."""
        return spec_of(down).after(self)

    def result(self, timeout: float | None = None) -> Any:
        """Bring this node up to date in the run that follows the notebook, and return its result: see `Node.result`."""
        return result_of(self.name, timeout)

    def parts(self) -> list[NodeSpec]:
        """Return a node for each name in `outputs`, which hands on that part of the result.

        :meta private:"""
        return [
            NodeSpec(
                name,
                part,
                params={"of": self.name, "part": name, "outputs": self.outputs},
                deps=(self.name,),
                version="1",
                preview=False if self.hides_result else None,
            )
            for name in self.outputs
        ]

    def __getitem__(self, key: int | str) -> NodeSpec:
        """`train, test = split` and `split["train"]` give the nodes of its `outputs`."""
        parts = self.parts()
        if not parts:
            raise TypeError(
                f"{self.name} is a node, not its result. {self.name}.result() has the value; to pass parts of it to "
                'other nodes, name them: @hx.node(outputs=("train", "test"))'
            )
        return parts[key] if isinstance(key, int) else {spec.name: spec for spec in parts}[key]

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            raise _not_the_result(self, name)

    def but(self, **changes: Any) -> NodeSpec:
        """This spec with some fields changed."""
        if ("fn" in changes or "version" in changes) and "code" not in changes:
            changes = {"code": NOT_READ, "blob": None, "source": None, **changes}
        elif not changes.keys().isdisjoint({*CALLBACKS, "preview", "sample"}):  # the blob contains them
            changes = {"blob": None, **changes}
        if self.fn is not None and not changes.keys().isdisjoint(MODELS):  # these too; without `fn`, it has to stay
            changes = {"blob": None, **changes}
        if "preview" in changes:
            changes = {"preview_set_by": "node", **changes}
        if "params" in changes:
            changes["_data"] = None
            if (
                self.blob
                and changes.keys().isdisjoint({"fn", "code", "blob"})
                and isinstance(changes["params"], Mapping)
            ):
                changes["params"] = with_stored_classes(changes["params"], self.params, self.data)
        if "params" in changes or "code" in changes:  # nodes of the first scheme were stored without an order
            changes = {"order": None, **changes}
        changes = {"_digest": None, "_placed": None, **changes}
        if self.inputs and "inputs" not in changes:  # new code may have other parameters
            return replace(self, **changes, inputs=_NONE).with_inputs_of(self)
        return replace(self, **changes)

    def placed(self) -> NodeSpec:
        """This spec without `deps`, as a graph stores it: there, they are edges."""
        if not self.deps:
            return self
        if self._placed is not None:
            return self._placed
        return self._copied(deps=())

    def shipped(self, blob: str, source: NodeSource | None = None) -> NodeSpec:
        """This spec with a reference to its stored code, and with the text of that code if it is given.

        :meta private:"""
        return self._copied(blob=blob, source=source or self.source, _placed=None)

    def _copied(self, **changes: Any) -> NodeSpec:
        """A copy with some fields changed, without checks."""
        new = object.__new__(NodeSpec)
        for put, value in zip(_PUT_ALL, _GET_ALL(self), strict=True):
            put(new, value)
        for name, value in changes.items():
            object.__setattr__(new, name, value)
        return new

    def required(self) -> tuple[Param, ...]:
        """The parameters that need an upstream or an input of the graph."""
        collector = self.code.collector
        own = tuple(p for p in self.code.params if p.required and p.name not in self.params and p.name != collector)
        own += tuple(Param(name, True) for name in self.further_inputs)
        if self.each is None or self.each in self.params or self.each in self.code.shape.required:
            return own
        return (*own, Param(self.each, True))

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, NodeSpec):
            return NotImplemented
        return self.digest == other.digest and (self.deps, self.cost, self.blob) == (other.deps, other.cost, other.blob)

    def __hash__(self) -> int:
        return hash(self.digest)

    def __reduce__(self) -> tuple[Any, ...]:
        values = {f.name: getattr(self, f.name) for f in fields(self) if f.name[0] != "_"}
        named = _importable(self.fn) if isinstance(self.fn, FunctionType) else None
        if isinstance(named, Node) and named.__hexdag_fn__ is self.fn and named.__module__ != "__main__":
            values["fn"] = named  # the name in the module refers to the `Node`, not to its function
        return _rebuild_spec, (values,)


class Node[**P, R]:
    """A function decorated with `@node`. It can still be called like the function.

    Attributes:
        name: The node's name.
    """

    def __init__(self, fn: Callable[P, R], options: Mapping[str, Any]) -> None:
        self.__hexdag_fn__ = fn
        self._options = {name: value for name, value in options.items() if name != "name"}
        self._made: NodeSpec | None = None  # made on first use: a worker only calls the function
        update_wrapper(self, fn)
        self.name: str = composed(str(options.get("name") or getattr(fn, "__name__", "")))

    @property
    def spec(self) -> NodeSpec:
        """The spec with the current code. A helper may have been redefined since the last call."""
        if self._made is None:
            self._made = NodeSpec(self.name, self.__hexdag_fn__, **self._options)
        else:
            self._made = current(self._made)
        return self._made

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> R:
        return self.__hexdag_fn__(*args, **kwargs)

    def as_node(self, name: str, /, *, after: Any = (), **params: Any) -> NodeSpec:
        """Return a second node with the same code and options. Under another name, it has no `outputs`.

        Args:
            name: The new node's name.
            after: Upstream nodes besides those that its parameters name.
            **params: Values for the function's parameters.

        Example:
            >>> deep = forest.as_node("deep", depth=12)
        """
        return _announced(variant(self.spec, name, params).after(after))

    def sweep(self, /, **values: Iterable[Any]) -> list[NodeSpec]:
        """Return a node for each combination of parameter values, named after the values.

        Args:
            **values: For each parameter, its values.

        Raises:
            InvalidName: If a value does not make a valid name. Use `as_node` instead.
            DuplicateNode: If two combinations give the same name.

        Example:
            >>> [node.name for node in forest.sweep(depth=[2, 4], leaves=[10])]
            ['forest_2_10', 'forest_4_10']
        """
        spec = self.spec
        nodes = [variant(spec, name, params) for name, params in sweeps.grid(self.name, values).items()]
        for made in nodes:
            _announced(made)
        return nodes

    def result(self, timeout: float | None = None) -> R:
        """Bring this node up to date in the run that follows the notebook, wait for it alone, and return its result.

        Outdated nodes above and below it run again, as when its cell is run. If the result stays outdated, this warns.

        Args:
            timeout: The maximum number of seconds to wait.

        Raises:
            RunFailed: If the node, or one that it needs, has failed. The error is also an instance of the class that
                the function raised.
            Refused: If no run follows the notebook.
            TimeoutError: After `timeout` seconds.

        Example:
            >>> load.result().head()
        """
        return cast(R, result_of(self.name, timeout))

    def __getitem__(self, key: int | str) -> NodeSpec:
        return self.spec[key]

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            raise _not_the_result(self, name)

    def after(self, *names: Any) -> NodeSpec:
        """Return the node's spec, downstream of other nodes.

        Args:
            *names: Nodes, their names, or lists of them.
        """
        return self.spec.after(*names)

    def __rshift__(self, down: Any) -> NodeSpec:
        """`load >> fit` is `fit.after(load)`: the spec of `fit`. Give `load` to the graph as well."""
        return spec_of(down).after(self)

    def __reduce__(self) -> Any:
        # An importable node is pickled by reference, like a function. In a notebook, cloudpickle pickles it by value.
        if self.__module__ != "__main__" and _importable(self) is self:
            return self.__qualname__
        return _rebuild_node, (self.__hexdag_fn__, {**self._options, "name": self.name})

    def __repr__(self) -> str:
        return f"<node {self.name}>"


def as_defined(node: Node[..., Any]) -> NodeSpec:
    """Return a node's spec without reading its code again. `all_current` does that for many specs at once."""
    return node._made or node.spec


def variant(spec: NodeSpec, name: str, params: Mapping[str, Any]) -> NodeSpec:
    """Return a spec under another name, with more parameter values."""
    return spec.but(name=name, params={**spec.params, **params}, outputs=spec.outputs if name == spec.name else ())


def with_parts(specs: Iterable[NodeSpec]) -> list[NodeSpec]:
    """Return specs, and the nodes of their `outputs` that are not among them."""
    found = list(specs)
    parts = [made for spec in found if spec.outputs for made in spec.parts()]
    there = {spec.digest for spec in found} if parts else set()
    return found + [made for made in parts if made.digest not in there]


def part_of(spec: NodeSpec) -> str:
    """Return the node of whose result a spec hands on a part; "" for any other spec."""
    return str(spec.params.get("of", "")) if spec.code.module == part.__module__ else ""


def _announced[T](made: T) -> T:
    """Tell the runs that follow the notebook of a new node, which the caller's caller has asked for."""
    for follower in followers:
        follower.node_made(made, sys._getframe(2))
    return made


def _not_the_result(node: Node[..., Any] | NodeSpec, attribute: str) -> AttributeError:
    if attribute.startswith("_") or attribute == "name":
        return AttributeError(f"a node has no attribute {attribute!r}")
    text = f"{node.name} is a node, not its result, and has no attribute {attribute!r}"
    return AttributeError(f"{text}; use {node.name}.result().{attribute}")


def _importable(fn: Any) -> Any:
    """The object that a function's module has under the function's name."""
    found: Any = sys.modules.get(getattr(fn, "__module__", None) or "")
    for name in getattr(fn, "__qualname__", "").split("."):
        found = getattr(found, name, None)
    return found


def _rebuild_spec(values: dict[str, Any]) -> NodeSpec:
    fn = values.pop("fn")
    return NodeSpec(fn=getattr(fn, "__hexdag_fn__", fn), **values)


def _rebuild_node(fn: Callable[..., Any], options: Mapping[str, Any]) -> Node[..., Any]:
    return Node(fn, options)


NodeLike = Node[..., Any] | NodeSpec | Callable[..., Any]
"""Anything that can be a node: a `@node`, a spec, or a plain function."""
NodeRef = NodeLike | str
"""A node or its name."""


@overload
def node[**P, R](fn: Callable[P, R], /) -> Node[P, R]: ...
@overload
def node(
    *,
    name: str | None = None,
    params: Mapping[str, Any] | None = None,
    deps: Iterable[NodeRef] = (),
    each: NodeRef | None = None,
    outputs: Iterable[str] = (),
    requires: Iterable[str] = (),
    retries: int = 0,
    backoff: float = 1.0,
    retry_on: type[BaseException] | Iterable[type[BaseException] | str] | None = None,
    timeout: float | None = None,
    version: str | int | None = None,
    agent: str | None = None,
    in_model: type | None = None,
    out_model: type | None = None,
    cache: bool | None = None,
    effects: bool = False,
    durable: bool | None = None,
    exclusive: str | None = None,
    cost: Amount = 0,
    when: Callable[..., Any] | None = None,
    on_error: Callable[..., Any] | None = None,
    setup: Callable[[], Any] | None = None,
    optional: bool = False,
    always: bool = False,
    concurrency: int | None = None,
    workers: int | Literal["all"] | None = None,
    preview: bool | Callable[[Any], Any] | None = None,
    sample: Callable[..., Any] | None = None,
    metric: str | None = None,
    best: Literal["max", "min"] | None = None,
    files: str | PathLike | Iterable[str | PathLike] = (),
) -> Callable[[Callable[P, R]], Node[P, R]]: ...
def node(fn: Callable[..., Any] | None = None, /, **options: Any) -> Any:
    """Make a node from a function. A parameter that is named like another node gets that node's result.

    Some details matter only in rare cases:

    - A worker gets only the code that the node refers to by name. So `Base.__subclasses__()` misses the classes that it
      does not mention, and `globals()[name]` finds only functions and upper-case constants.
    - If a node reads over 1 GB or 1,500 files, their sizes and times are compared instead of their content.
    - A column of Python objects, such as dates, takes seconds to move for a million rows.
    - While an async node blocks the shared loop, the others go on beside it. A long queue can still outlast SQLite's
      timeout, and the items of one map block each other for good. Tasks that a node leaves running are cancelled, and
      `asyncio.all_tasks` lists only its own. In a study, each attempt takes a whole slot.
    - An async node that seeds `random` or NumPy keeps its seed's numbers across an `await`, except in threads and while
      it blocks. The items of a map share one state.
    - A map takes twice the storage of its result. If its items are very quick, a kill can repeat one finished item in a
      thousand. While the list's length is unknown, a proposal's cost counts only one item.
    - A spread map starts with the first free worker; the inline pool, trials and studies have one. What its items print
      is only in the log, and its result has no metrics from `ctx.metric`.

    Args:
        fn: The function: sync, async, or a generator, whose result is what it returns or else last yields.
        name: The node's name. Defaults to the function's.
        params: Values for its parameters: plain data, dates, paths, enums, dataclasses, pydantic models.
        deps: Upstream nodes besides those that its parameters name.
        each: A node or an input with a list, a dict or a table. The function is then called for each item, and the
            result is a list, or a dict with the same keys. `retries`, `timeout`, `on_error`, `cost`, `concurrency` and
            the models are then for each item.
        outputs: Names for the parts of the tuple or dict that it returns. Parameters with these names get the parts.
        requires: Capabilities that a worker must have, such as `{"gpu"}`.
        retries: How many times a failure is retried.
        backoff: Seconds before the first retry, doubled each time.
        retry_on: The exception classes that are retried. Defaults to all.
        timeout: Seconds for one attempt.
        version: Replaces the code's content as its identity.
        agent: The agent that runs the node, or in whose name it proposes with `ctx.propose`.
        in_model: A pydantic model of its input.
        out_model: A pydantic model of its result.
        cache: If True, a result of the same code and inputs is reused, also from another run.
        effects: Whether it changes something outside the run. Its results are then never reused. If a crash cuts
            it off, it fails, unless it has `retries`, safe points or marked actions.
        durable: True: it is finished only when the result is saved. False: the result is never saved. None: it is saved
            in the background.
        exclusive: The name of a lease that the node holds while it runs.
        cost: The estimated money or units for one attempt.
        when: A function of some of the node's parameters. If it returns something false, the node is skipped.
        on_error: A function of the failure and some of the parameters. Its return value replaces the missing result.
        setup: A function without parameters that prepares the worker. It runs for each attempt, before the node's
            globals are built, and counts as part of its code. Globals that it assigns are not copied. It cannot call
            an action, and `timeout` limits it too.
        optional: Whether the run can succeed if this node fails.
        always: Whether it cleans up: it runs when nothing above it is left to do, even after a failure.
        concurrency: How many nodes of the same function may run at once in a run. With `each`, how many items: by
            default 16 of an async function, 4 of another, and one with `requires` or `exclusive`.
        workers: With `each`, over how many workers of the pool the items are spread, or `"all"`. Defaults to one.
            `concurrency` counts for all of them together; its default is for each.
        preview: False shows nothing of the result. A function shows what it returns for a copy of the result.
        sample: A function that reduces the node's parameters, for a trial before the vote.
        metric: The metric that is shown on the node. If only one function names one, it is the run's objective.
        best: Whether higher or lower values of that metric are better. Defaults to lower for a loss or an error.
        files: Files, folders and glob patterns that it reads, such as `["data/*.parquet"]`. Most reads are observed
            without it. If one of the files changes, the result is stale.

    Returns:
        The node, which can still be called like the function.

    Raises:
        SchemaError: For an unknown option or an invalid value.

    Example:
        >>> @hx.node(retries=3, timeout=120)
        ... def fit(load, depth=4): ...

    Notes:
        The lab finds settings in the text of your cells, scripts and modules, and in the functions that they call. It
        misses these without a warning, so make them in `setup`:

        - An assignment through a property, an attribute of a local object, a getter that computes its result, or a
          variable that holds the result of a call with arguments.
        - A library's call whose name does not suggest a setter. A function such as `lib.sandbox()` is found only if it
          has no parameters and just assigns flags or strings.
        - `mock.patch` in a `with` block, as a decorator, or started in a later cell.
        - A method of a library's object in one of your modules, such as `shop.stop_event.set()` or
          `shop.parser.read(FILE)`, unless the whole object is copied.
        - A function that one cell defines, calls and then defines again.
        - A computed name for `import_module`, and text that a function computes for `exec`.

        On a worker:

        - Plain values that a library's simple setter has stored, as with LangChain's `set_debug(True)`, are copied like
          an assignment, unless the function also does something else, or takes a key.
        - A library's own global, such as `Settings`, is the worker's own object, so a node can set it.
        - Before another run gets the worker, the lab undoes a node's calls of a library's setters, such as `configure`
          and `login`. Other effects stay, such as those of `init` and `register`, or of compiled code. If two runs must
          differ in those, run them in separate labs, each with its own store.
        - A node that assigns a library's setting only once for each worker lacks it in the next run, so assign it in
          `setup=`.

        For a global that cannot be pickled, and that the worker builds again:

        - Deleting the cell of its statement does not undo that statement, as long as the kernel lives.
        - If an attempt leaves messages in a rebuilt object, such as a chat, the next attempt gets a new one. The lab
          recognizes messages by their `role`. An imported object keeps its messages, so create such a chat inside the
          function.
        - Method calls such as `table.insert(row)` never run again, except those that configure a model client. If the
          lab sees that such a call has changed the object, it refuses the node or warns, and points to `setup=`.
        - An agent in a local variable, as in a function that makes both the agent and its node, cannot be built again.
          Make it inside the node, or at the top level: `helper = make_agent(PROMPT)`.

        When the worker compares its globals with yours:

        - Another address in an object of one of your modules, as after `SessionLocal.configure(bind=staging)`, fails
          the node, so make that call in `setup=`. Your own cluster may rightly have other addresses, so there you get a
          warning.
        - The comparison misses parts of very large objects, an object that `setup=` uses, one behind `functools.cache`,
          and one that hides its address, as a `sqlite3` connection does.
        - The lab takes samples as the items of a map start and end, so it can miss that they change a shared object.
          Counters and caches do not count.

        The function in `setup`:

        - It runs at the start of each attempt, before the node's other globals are built. If a map's items get their
          own copies of an agent, it also runs for each item.
        - It serves only its own node. If you have also called it in the notebook, the default pool warns of other nodes
          that use the library and lack its settings.
        - If it raises, calls a marked action, or takes longer than the node's `timeout`, the attempt fails.

        With `workers`:

        - Once the lab has given up a worker that is cut off, that worker can start no action, and its results do not
          count.
        - A worker that is drained finishes its items, and gets no more.
        - A worker that lacks a capability in `requires` gets no items.
        - If a worker lacks a package or a valid key, and has neither finished an item nor acted, the others take its
          items, and `run.story` names it. If no worker is left, the map fails with that error.
        - An item that has killed its worker three times runs alone on one, and fails the fourth time. The other items
          finish.

        On files:

        - A file of SQLite or DuckDB counts together with its log. Comparing it leaves your own connection its locks.
        - An open screen compares the files every few seconds.

        With `always`:

        - A cleanup undoes what the nodes above it did. So a retry also repeats the upstream nodes that have
          `effects=True`.
        - For an upstream node without a result, the parameter gets its default, or None.
        - A failed cleanup does not fail the run, but `run.wait()` warns.
    """
    options = {name: value for name, value in options.items() if value is not None or name != "params"}
    if unknown := set(options) - _OPTIONS:
        raise SchemaError(f"@node has no option {min(unknown)!r}; it takes {', '.join(sorted(_OPTIONS))}")

    def make(function: Any) -> Node[..., Any]:
        if isinstance(function, Node):  # @node on top of a @node: more options
            return make_more(function)
        if not callable(function):
            raise SchemaError(f"@node needs a function, not {function!r}")
        made = Node(function, options)
        check_name(made.name)
        made.spec  # noqa: B018  # raises for wrong options at the line of the definition
        return _announced(made)

    def make_more(inner: Node[..., Any]) -> Node[..., Any]:
        return Node(inner.__hexdag_fn__, {"name": inner.name, **inner._options, **options})

    return make if fn is None else make(fn)


def _spell_out(function: Any) -> None:
    """Let `help` show the options of the last overload. The function takes `**options` to see which were given."""
    (fn, rest), options = signature(function).parameters.values(), signature(get_overloads(function)[-1]).parameters
    function.__signature__ = Signature([fn, *options.values(), rest])


_spell_out(node)


def spec_of(value: Any) -> NodeSpec:
    """The `NodeSpec` that a spec, a `@node` or a plain function stands for."""
    if isinstance(value, NodeSpec):
        return value
    if isinstance(value, Node):
        return value.spec
    if callable(value):
        return NodeSpec(getattr(value, "__name__", ""), value)
    raise SchemaError(f"expected a node, a NodeSpec or a function, not {value!r}")


def current(spec: NodeSpec) -> NodeSpec:
    """A spec with the current code of its functions: see `all_current`."""
    return next(all_current((spec,)))


def all_current(specs: Iterable[NodeSpec]) -> Iterator[NodeSpec]:
    """Specs with the current code of their functions, since a helper, a constant or a closure may have changed.

    Unchanged specs stay the same objects. Code and constants that several specs share are read once."""
    read: dict[tuple[Any, ...], Mapping[str, Any]] = {}
    common = Reading()
    for spec in specs:
        reading = common if spec.setup is None else _reading_for(spec)
        key = (spec.version, *map(id, _LIVE_PARTS(spec)))
        if key not in read:
            read[key] = _read(spec, reading)
        found = read[key]
        if spec.data and "code" in found and found["code"].looks_up:
            found = {**found, "code": code_of(spec.fn, reading=reading, given=spec.data)}
        changes = {name: part for name, part in found.items() if part != getattr(spec, name)}
        yield spec.but(**changes, blob=None) if changes else spec


def _reading_for(spec: NodeSpec) -> Reading:
    """Calling a node's `setup=` in the notebook must not count as an edit."""
    return Reading(assigned_globals(spec.setup.fn))


def live_parts(spec: NodeSpec) -> dict[str, Any]:
    """The live functions and classes of a spec, by field."""
    callbacks = {name: getattr(getattr(spec, name), "fn", None) for name in CALLBACKS}
    return {"code": spec.fn, **callbacks, **{name: getattr(getattr(spec, name), "cls", None) for name in MODELS}}


def _read(spec: NodeSpec, reading: Reading) -> dict[str, Any]:
    """The current content of the functions and classes of a spec, by field."""
    found: dict[str, Any] = {}
    for name, live in live_parts(spec).items():
        if live is None:
            continue
        was = getattr(spec, name)
        if name in MODELS:
            model = Model.of(live)
            found[name] = model if model.digest or not was.digest else was
        elif name in CALLBACKS:
            found[name] = Callback(_code_now(live, was.code, reading), live)
        else:
            found[name] = _code_now(live, was, reading, spec.version)
    return found


def _code_now(fn: Any, was: Code, reading: Reading, version: str | None = None) -> Code:
    code = code_of(fn, version, reading=reading)
    # A function from another process may come without its source. Then the code that was read there is still right.
    no_source = was.known and not code.known and isinstance(fn, FunctionType) and source_of(fn) is None
    return was if no_source else code


def name_of(value: Any) -> str:
    """The node name that a name, a spec, a `@node` or a plain function stands for."""
    if isinstance(value, str):
        return composed(str.__str__(value))  # a member of a StrEnum is a plain name
    if isinstance(value, Node | NodeSpec):
        return value.name
    if isinstance(value, FunctionType):
        return value.__name__
    raise InvalidName(f"expected a node name, not {value!r}")


def source_name(each: Any, node: str) -> str:
    """Return the name of the node or input that the option `each` of a node stands for."""
    try:
        name = name_of(each)
        check_name(name)
    except InvalidName:
        text = f"{node}: each must be the name of a node or an input, not {brief(each)}"
        raise SchemaError(f'{text}; write each="papers", and give the items as inputs={{"papers": …}}') from None
    return name


def names_of(values: Any) -> tuple[str, ...]:
    """The sorted names in anything that `.after()` takes: names, nodes, and lists of them."""
    found: set[str] = set()
    stack = [values]
    while stack:
        value = stack.pop()
        if not isinstance(value, str) and isinstance(value, (tuple, Iterable)):  # `Iterable` alone is slow
            stack += value
        else:
            found.add(name_of(value))
    return tuple(sorted(found))


_LIVE_PARTS = attrgetter("fn", *CALLBACKS, *MODELS)
_GET_ALL = attrgetter(*NodeSpec.__slots__)
_PUT_ALL = [getattr(NodeSpec, name).__set__ for name in NodeSpec.__slots__]
_NO_OPTIONS = {"fn", "code", "blob", "order", "source", "inputs", "preview_set_by", "answer", "input_order"}
_OPTIONS = frozenset(f.name for f in fields(NodeSpec) if f.name[0] != "_") - _NO_OPTIONS
DEFAULTS: Mapping[str, Any] = {
    f.name: f.default if f.default_factory is MISSING else f.default_factory() for f in fields(NodeSpec)
}
