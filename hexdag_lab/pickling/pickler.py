"""`Pickler`: cloudpickle with a few changes, and `loads` for reading.

- Code keeps the name of its file, so that tracebacks show the user's lines.
- `singledispatchmethod` leaves out its cache, which cannot be pickled.
- Annotations travel although Python evaluates them late: see `lazy_types`.
- The members of an enum keep their attributes.
- A class or function of a library is named, also if the library exports it under another name than its own. Cloudpickle
  would copy it, and `super()` fails in the copy.
- Arrays are read back writable, since each reader has its own copy. pandas 3 hands out read-only ones.
- A table of Polars can have a column of objects, such as UUIDs, which Polars itself cannot pickle.
- `itertools.count` can be pickled, which Python no longer allows. Matplotlib has one in each axis of categories.
- An open file raises an error. Cloudpickle would replace it by a copy of its text.
- The pickle of a value includes its class if that was defined in a notebook. On reading, an existing class with that
  name is used instead, as for classes in modules. So `result.phase == Phase.READY` also holds after a restart of the
  kernel. In a node, it is the class from the node's code.
- The same holds for a served Panel app, which has another module for each visitor.
"""

from __future__ import annotations

import ast
import io
import itertools
import pickle
import sys
import threading
import traceback
from annotationlib import ForwardRef
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from enum import Enum
from functools import partial, reduce, singledispatchmethod
from operator import getitem, or_
from types import CodeType, FunctionType, LazyImportType, ModuleType
from typing import Any, NamedTuple, TypeAliasType
from uuid import uuid4

import cloudpickle
from cloudpickle import cloudpickle as inner

from hexdag_lab.core.dag.code.own_code import is_library_file
from hexdag_lab.core.dag.code.references import complete_model

from . import sent_modules
from .lazy_types import (
    reduce_alias,
    reduce_forward_reference,
    reduce_sentinel,
    with_lazy_attributes,
    with_readable_annotations,
)
from .stored_pickles import StoredUnpickler, load_stored

Classes = Mapping[tuple[str, str], type]
"""Classes by module and qualified name."""

_DEFINITIONS: Any = (type, FunctionType)
_BY_VALUE = b"_make_skeleton_"  #: appears in each pickle that includes a class
_FROM_BUFFER = "_frombuffer"  #: the function of numpy that makes an array of a pickle
_MEMBERS = "members"  #: the key of the attributes of an enum's members
_COPY = "copy:"  #: begins the id of a class that was made from the text of one of the owner's
_APP = "bokeh_app_"  #: begins the name of each module in which `panel serve` runs an app
_reading = threading.RLock()  #: so that no other thread uses a class before it is complete


class _NodeClasses(NamedTuple):
    of_code: Classes
    of_inputs: dict[tuple[str, str], type]  # those that the values so far have included


_classes: ContextVar[_NodeClasses | None] = ContextVar("hexdag_lab_classes", default=None)
_reads_only_data = ContextVar("hexdag_lab_reads_only_data", default=False)
_DATA_PACKAGES = frozenset({"datetime", "decimal", "fractions", "numpy", "pandas", "polars", "pyarrow", "pytz", "uuid"})
_DATA_TYPES = frozenset({"slice", "range", "complex", "bytearray", "Counter", "OrderedDict", "deque"})


def dumps(value: Any) -> bytes:
    """The pickle of a value."""
    file = io.BytesIO()
    Pickler(file, protocol=5).dump(value)
    return file.getvalue()


def loads(data: bytes, buffers: Iterable[Any] = (), *, writable: bool = True) -> Any:
    """The value of a pickle, with existing classes where possible. `buffers`: those that were left out.

    Without `writable`, arrays that were read-only stay so."""
    if _reads_only_data.get():
        return _DataUnpickler(io.BytesIO(data), buffers=buffers).load()
    of_code, earlier = _classes.get() or _NodeClasses({}, {})
    modules = {module for module, _ in of_code} - {"__main__"}  # a pickle may only name the classes of these
    if (held := sent_modules.current.get()) is not None and held.is_whole:
        modules |= held.files.keys()
    if _BY_VALUE not in data and not any(module.encode() in data for module in modules):
        if writable and _FROM_BUFFER.encode() in data:
            return _ArrayUnpickler(io.BytesIO(data), buffers, writable=True).load()
        return load_stored(data, buffers)
    separate = list(buffers)
    with _reading:
        try:
            unpickler = Unpickler(io.BytesIO(data), separate, _named, earlier=earlier, writable=writable)
            value = unpickler.load()
        except Exception:  # the existing class does not fit any more, such as an enum without that member
            return Unpickler(io.BytesIO(data), separate, writable=writable).load()
    earlier |= unpickler.made
    return value


@contextmanager
def made_of(classes: Classes) -> Iterator[None]:
    """While this is active, `loads` uses the classes of a node's code."""
    token = _classes.set(_NodeClasses(classes, {}))
    try:
        yield
    finally:
        _classes.reset(token)


@contextmanager
def only_data() -> Iterator[None]:
    """While this is active, `loads` refuses all but plain values, tables and arrays, so that no user's class runs."""
    token = _reads_only_data.set(True)
    try:
        yield
    finally:
        _reads_only_data.reset(token)


class _DataUnpickler(pickle.Unpickler):
    """This is no defence against a forged pickle: only its signature is."""

    def find_class(self, module: str, name: str) -> Any:
        is_data_type = module in ("builtins", "collections") and name in _DATA_TYPES
        if not is_data_type and module.partition(".")[0] not in _DATA_PACKAGES:
            raise pickle.UnpicklingError(f"{module}.{name} is no plain data")
        return super().find_class(module, name)


def class_id(cls: type) -> str:
    """The id by which cloudpickle knows a class in this process; empty if it has none."""
    return str(inner._DYNAMIC_CLASS_TRACKER_BY_CLASS.get(cls, ""))


def mark_as_copy(cls: type) -> None:
    """Let a class count as the one of its name in a node's other inputs, even if the node's code has neither."""
    inner._DYNAMIC_CLASS_TRACKER_BY_CLASS[cls] = _COPY + uuid4().hex


def _place(module: str, name: str) -> tuple[str, str]:
    return _APP if module.startswith(_APP) else module, name


def _calling_app() -> str:
    """Return the module of the visitor whose code is reading a value; empty if there is none."""
    modules = (str(frame.f_globals.get("__name__")) for frame, _ in traceback.walk_stack(sys._getframe()))
    return next((module for module in modules if module.startswith(_APP)), "")


def _named(module: str, name: str) -> Any:
    """The existing class with a name: from the node's code, else from the module; None if there is none."""
    classes = _classes.get()
    if classes is not None:
        return classes.of_code.get(_place(module, name))
    found: Any = sys.modules.get(_calling_app() if module == _APP else module)
    for part in name.split("."):
        found = getattr(found, part, None)
    return found


class _ArrayUnpickler(StoredUnpickler):
    """Can drop the read-only flag of arrays. If the pickler did that, results would get new hashes."""

    def __init__(self, file: io.BytesIO, buffers: Iterable[Any], *, writable: bool) -> None:
        super().__init__(file, buffers=buffers)
        self._writable = writable

    def find_class(self, module: str, name: str) -> Any:
        member = super().find_class(module, name)
        if self._writable and name == _FROM_BUFFER and module.startswith("numpy."):
            return partial(_writable_array, member)
        return member


def _writable_array(from_buffer: Any, buffer: Any, *layout: Any) -> Any:
    view = memoryview(buffer)
    if view.readonly:
        memory = memoryview(view.obj)  # pickle puts a read-only view around a buffer that was left out
        buffer = bytearray(view) if memory.readonly or memory.nbytes != view.nbytes else memory
    return from_buffer(buffer, *layout)


class Unpickler(_ArrayUnpickler):
    """Reads pickles that include classes. `named` returns an existing class to use instead of an included one, or None.

    `made`: the included classes that were created, by module and qualified name. A class is created once for each
    `scope`. `earlier`: those that a node's other inputs have included; see `mark_as_copy`."""

    def __init__(
        self,
        file: io.BytesIO,
        buffers: Iterable[Any] = (),
        named: Any = None,
        *,
        scope: str = "",
        earlier: Classes | None = None,
        writable: bool = False,
    ) -> None:
        super().__init__(file, buffers, writable=writable)
        self._scope, self._earlier = scope, earlier or {}
        self._named = named or (lambda *_: None)
        self._found: set[type] = set()
        self._rebased: set[type] = set()
        self.made: dict[tuple[str, str], type] = {}

    def find_class(self, module: str, name: str) -> Any:
        """Resolve a pickled name, preferring the classes and modules that were sent with the node's code."""
        own = {
            "_make_skeleton_class": self._class, "_make_skeleton_enum": self._enum, "_class_setstate": self._fill,
        }.get(name)  # fmt: skip
        if own is not None and module == inner.__name__:
            return own
        if (module, name) == (sent_modules.__name__, sent_modules.member_of.__name__):
            return lambda data, *place: self._of_node(*place) or sent_modules.member_of(data, *place)
        if (held := sent_modules.current.get()) is not None and held.is_whole and module in held.files:
            return self._of_node(module, name) or held.member(module, name)
        return self._of_node(module, name) or super().find_class(module, name)

    def _of_node(self, module: str, name: str) -> Any:
        """The class of a node's code in place of one that the pickle only names; else None."""
        return None if _classes.get() is None else self._named(module, name)

    def _class(self, kind: Any, name: str, bases: Any, more: dict[str, Any], id_: str, *rest: Any) -> Any:
        """Rebuild a class that was pickled by value, or reuse the one that this process has for it."""
        place = _place(str(more.get("__module__")), str(more.get("__qualname__", name)))
        if taken := self._taken(place, id_, enum=False):
            return taken
        made = inner._make_skeleton_class(kind, name, bases, more, id_ + self._scope, *rest)
        if not self._found.isdisjoint(set(bases) - set(made.__bases__)) or not self._rebased.isdisjoint(bases):
            # The cell of its base has run again, and the class that this process knows inherits from the old one.
            scope = f"{self._scope} of {[id(base) for base in bases]}"
            made = inner._make_skeleton_class(kind, name, bases, more, id_ + scope, *rest)
            self._rebased.add(made)
        inner._DYNAMIC_CLASS_TRACKER_BY_CLASS[made] = id_  # equal results of two runs must have equal pickles
        return self._made(place, made)

    def _enum(self, bases: Any, name: str, qualname: str, members: Any, module: str, *rest: Any) -> Any:
        place = _place(module, qualname)
        made = self._taken(place, rest[0], enum=True)
        return made or self._made(place, inner._make_skeleton_enum(bases, name, qualname, members, module, *rest))

    def _taken(self, place: tuple[str, str], id_: str, *, enum: bool) -> type | None:
        found, earlier = self._named(*place), self._earlier.get(place)
        if found is None and earlier is not None and _COPY in id_ + class_id(earlier):
            found = earlier
        if not isinstance(found, type) or issubclass(found, Enum) is not enum:
            return None
        self._found.add(found)
        return found

    def _made(self, place: tuple[str, str], made: type) -> type:
        self.made[place] = made
        return made

    def _fill(self, cls: type, state: Any) -> type:
        """Set the state of a newly made class, and return it. An existing class is left unchanged."""
        if cls not in self._found:
            inner._class_setstate(cls, state)
            for name, attributes in (state[1] or {}).get(_MEMBERS, {}).items():
                vars(getattr(cls, name)).update(attributes)
        return cls


def _polars_with_objects(table: Any) -> tuple[Any, ...] | None:
    """Reduce a frame or a series of Polars that holds objects; None for any other."""
    pl = sys.modules.get("polars")
    if pl is not None and type(table) is pl.Series and table.dtype == pl.Object:
        return pl.Series, (table.name, table.to_list(), pl.Object)
    if pl is not None and type(table) is pl.DataFrame and pl.Object in table.dtypes:
        return pl.DataFrame, (table.get_columns(),)
    return None


def _own_attributes(member: Enum) -> dict[str, Any]:
    """What `__init__` or `__new__` of an enum has given a member."""
    return {name: value for name, value in vars(member).items() if not (name.startswith("_") and name.endswith("_"))}


def _exported(definition: Any) -> Any:
    """Reduce a class or function to the name that its library has for it; None if it has none there."""
    name = definition.__module__
    module = sys.modules.get(name) if isinstance(name, str) else None
    members = vars(module) if type(module) is ModuleType else {}
    if name == "__main__" or not is_library_file(str(members.get("__file__") or "")):
        return None
    aliases = [alias for alias, member in list(members.items()) if member is definition]
    if not aliases or not inner._should_pickle_by_reference(module):
        return None
    return getattr, (module, min(aliases, key=lambda alias: (alias.startswith("_"), alias)))


def _code(code: CodeType) -> Any:
    make, parts = _reduce_code(code)
    return make, tuple(code.co_filename if part == "<dynamic-code>" else part for part in parts)


def _lazy_import(pending: LazyImportType) -> Any:
    return getitem, ((pending.resolve(),), 0)  # a reducer cannot just return another object


def _counter(counter: itertools.count[Any]) -> Any:
    arguments = repr(counter).removeprefix("count(").removesuffix(")")  # nothing else shows its state
    return itertools.count, ast.literal_eval(f"({arguments},)")


def _open_file(file: io.TextIOWrapper) -> Any:
    raise TypeError(f"cannot pickle an open file ({getattr(file, 'name', '?')})")


def _dispatching_method(member: singledispatchmethod[Any]) -> Any:
    return singledispatchmethod, (member.func,), dict(member.dispatcher.registry), None, None, register_all


def register_all(dispatcher: Any, registry: Mapping[type, Any]) -> None:
    """Give a function of `singledispatch` its implementations. Stored code and results name this."""
    for kind, fn in registry.items():
        dispatcher.register(kind, fn)


_reduce_code = cloudpickle.Pickler.dispatch_table[CodeType]
_REDUCERS: dict[type, Any] = {
    CodeType: _code,
    ForwardRef: reduce_forward_reference,
    LazyImportType: _lazy_import,
    TypeAliasType: reduce_alias,
    io.TextIOWrapper: _open_file,
    itertools.count: _counter,
    sentinel: reduce_sentinel,
    singledispatchmethod: _dispatching_method,
}


class Pickler(cloudpickle.Pickler):  # type: ignore[misc]  # cloudpickle has no types
    """Pickles objects of a notebook."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        # Cloudpickle's `ChainMap` is asked for each object, which takes longer than pickling that.
        self.dispatch_table = reduce(or_, reversed(cloudpickle.Pickler.dispatch_table.maps)) | _REDUCERS
        super().__init__(*arguments, **options)

    def reducer_override(self, obj: Any) -> Any:
        """As cloudpickle, but a class keeps its qualified name and a stable id, and an enum its members' attributes."""
        if not isinstance(obj, _DEFINITIONS):
            if getattr(type(obj), "_readonly", None) is False and obj._readonly:  # one of pandas' own kinds of arrays
                return obj.copy().__reduce_ex__(5)
            if type(obj).__name__ in ("DataFrame", "Series"):
                return _polars_with_objects(obj) or NotImplemented
            return NotImplemented
        if sent := sent_modules.reduced(obj):
            return sent
        reduced = super().reducer_override(obj)
        if reduced is NotImplemented and str(obj.__module__).startswith(_APP):  # nobody else could import it
            reduced = inner._dynamic_class_reduce(obj) if isinstance(obj, type) else self._dynamic_function_reduce(obj)
        if reduced is not NotImplemented and (exported := _exported(obj)):
            return exported
        if not isinstance(reduced, tuple) or reduced[0] not in (inner._make_skeleton_class, inner._make_skeleton_enum):
            return reduced
        if complete_model(obj):  # a worker could not look up a notebook's later classes
            return self.reducer_override(obj)
        make, (*parts, id_, extra), *rest = reduced
        if make is inner._make_skeleton_class:  # cloudpickle leaves out the qualified name
            parts[3] = {**parts[3], "__qualname__": "".join(obj.__qualname__)}
            attributes, slots = rest[0]
            rest[0] = with_lazy_attributes(obj, attributes), slots
        elif members := {member.name: own for member in obj if (own := _own_attributes(member))}:
            rest[0] = rest[0][0], {_MEMBERS: members}  # cloudpickle ignores the second part of a class's state
        return make, (*parts, self.id_of(obj, id_), extra), *rest

    def _dynamic_function_reduce(self, func: FunctionType) -> Any:
        return super()._dynamic_function_reduce(with_readable_annotations(func))

    def id_of(self, cls: type, id_: str) -> str:
        """The id by which cloudpickle recognises a class that it has already loaded in a process."""
        return id_
