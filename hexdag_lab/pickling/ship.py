"""Sends code to workers: `pack` pickles a node's function, `unpack` checks the hash and loads it.

Functions and classes of the user's own modules are pickled by value, so that workers run the current code and not an
earlier import. Installed packages are pickled by name. So is a helper module that has something that cannot be pickled,
such as a lock. The files of own modules that the code imports, by name or inside a function, follow the pickle. Workers
that do not have the user's folders load them from there: see `sent_modules`.

A model client travels as the statements that make it: see `clients`. So does any other global that cannot be pickled.
A worker checks its copy against facts about the original: see `comparison`.
"""

from __future__ import annotations

import dataclasses
import inspect
import io
import json
import operator
import re
import sys
import threading
from collections import OrderedDict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextvars import ContextVar
from functools import lru_cache, partial, singledispatch
from hashlib import sha256
from itertools import chain
from pickle import PicklingError
from textwrap import dedent
from types import CodeType, FunctionType, MappingProxyType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

import cloudpickle
from cloudpickle import cloudpickle as inner

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.typed import Typed
from hexdag_lab.core.dag.code import own_code
from hexdag_lab.core.dag.code.identity.assigned_globals import assigned_globals
from hexdag_lab.core.dag.code.identity.clients.finding import (
    NO_VARIABLE,
    Unbuildable,
    import_of_agent,
    recipe_in_module,
    recipe_of,
)
from hexdag_lab.core.dag.code.identity.clients.libraries import (
    has_base,
    has_client,
    is_client,
    is_compiled_graph,
    keeps_conversation,
    library_of,
)
from hexdag_lab.core.dag.code.identity.clients.recipe import ClientRecipe, built
from hexdag_lab.core.dag.code.identity.clients.unpicklable import SCALARS, is_instance
from hexdag_lab.core.dag.code.identity.full_digest import FullDigest, hidden_globals, is_dispatcher
from hexdag_lab.core.dag.code.identity.function_code import code_of
from hexdag_lab.core.dag.code.identity.live_objects import is_live
from hexdag_lab.core.dag.code.identity.reading import Reading
from hexdag_lab.core.dag.code.references import cells_of, codes_in, globals_of, is_own_code, module_of
from hexdag_lab.core.dag.code.signature.params import as_given, objects_in
from hexdag_lab.core.dag.node import Node, NodeSpec
from hexdag_lab.core.studies import node_prompts

from . import (
    clients,
    context_variables,
    encrypted_code,
    generators,
    limiters,
    module_files,
    named_variables,
    sent_modules,
)
from .comparison import Fact, compare, facts_of
from .conversations import count_messages
from .global_objects import ObjectPart
from .lazy_types import set_function_state
from .loop_connections import separate_by_loop
from .module_addresses import AddressWatch, addresses_in_modules
from .node_setup import Supervise, advise_setup, declare_globals, run_setup
from .patched_tools import find_patched
from .pickler import Classes, Pickler, Unpickler, class_id, register_all
from .settings.by_name import ByName
from .stored_pickles import import_stored
from .strings import copy_pickle
from .traits import Traits, agents_in_modules, find_traits

_HEADER = b"hexdag-code-1\n"
_SOURCE = b"hexdag-source-1\n"  #: the last bytes of code that has its text; unpickling ends before the text
_MODULES = b"hexdag-modules-1\n"  #: the same for the files of modules, which stand before the text
_ASYNC = b"hexdag-async-1\n"  #: the same for an async function; it stands between the files and the text
_VARIABLES = b"hexdag-variables-1\n"  #: the same for the variables that model clients need, before the files
_TRAITS = b"hexdag-traits-1\n"  #: the same for `Traits`, before the variables
_FACTS = b"hexdag-facts-1\n"  #: the same for facts about the originals of its globals, before the traits
_SETUP = b"hexdag-setup-1\n"  #: after the header, if a pickle of `setup=` comes before that of the code
MOST_SOURCE = 20_000  #: bytes of the text of a function
_PYTHON = f"{sys.version_info[0]}.{sys.version_info[1]}"
_BYTECODE = b"CodeType"  #: a pickle that has bytecode names this class
_OF_A_LIMIT = re.compile(r"_thread\.(lock|RLock)|(Lock|Semaphore) objects|EventLoop")  #: in the errors of `pickle`
_TOOLSET = "MCPToolset"  #: pydantic-ai's class
_ADVICE = "create connections and open files inside the function, or in one that is named in @hx.node(setup=…)"
_ADVICE_FOR_LIMITS = (
    "create a connection inside the function, or in one that is named in @hx.node(setup=…), but replace a lock or "
    'semaphore by concurrency=N on a map, or by exclusive="NAME" on nodes that must take turns'
)


class LoadedCode(NamedTuple):
    """The code of a node: its function, the model classes of its input and result, and its callbacks.

    `parameters` and `has_safe_points` describe the function. They are computed once for all attempts."""

    fn: Callable[..., Any]
    in_model: Any
    out_model: Any
    when: Callable[..., Any] | None = None
    on_error: Callable[..., Any] | None = None
    parameters: Mapping[str, inspect.Parameter] = MappingProxyType({})
    has_safe_points: bool = False
    classes: Classes = MappingProxyType({})  # of objects in the node's parameters, by name and digest of code
    brought: Classes = MappingProxyType({})  # those that the pickle included, by module and name
    preview: Any = None  # as in `NodeSpec`
    sample: Callable[..., Any] | None = None
    setup: Callable[[], Any] | None = None
    unchecked: Sequence[Fact] = ()  # of a copy that no attempt has loaded; they stay with it if it is packed again
    messages: int | None = None  #: how many its globals had at first, if it has a client
    seeds: generators.Seeds = MappingProxyType({})  #: those that were set when it was packed

    def with_classes(self, classes: Mapping[tuple[str, str], type]) -> LoadedCode:
        """The same with more classes of parameters. Where the code has brought a copy of one, that is taken."""

        def own(cls: type) -> type:
            known = self.brought.get((cls.__module__, cls.__qualname__))
            return known if known is not None and class_id(known).endswith(_version_of(cls)) else cls

        return self._replace(classes={**self.classes, **{key: own(cls) for key, cls in classes.items()}})

    def values(self, params: Mapping[str, Any], of_text: Classes = MappingProxyType({})) -> dict[str, Any]:
        """A fresh copy of a node's parameters. Raises `SchemaError` for an object whose class is missing.

        `of_text`: the classes that the node's text sees, which come first."""

        def class_of(value: Typed) -> type:
            cls = of_text.get(value.place) or self.classes.get((value.of, value.code))
            if cls is None:
                raise SchemaError(f"the code of this node lacks the class of {value!r}; replace the node in the graph")
            return cls

        found: dict[str, Any] = as_given(params, class_of)
        return found


def parameters_of(fn: Callable[..., Any]) -> Mapping[str, inspect.Parameter]:
    """A function's parameters by name; empty if it has no signature, such as some functions in C."""
    try:
        return inspect.signature(fn).parameters
    except ValueError, TypeError:
        return {}


def pack(spec: NodeSpec) -> bytes:
    """A node's code as bytes. Raises `SchemaError` if it cannot be pickled."""
    callbacks = [callback and callback.fn for callback in (spec.when, spec.on_error)]
    wanted = [spec.when is not None, spec.on_error is not None]
    setup = None if spec.setup is None else spec.setup.fn
    lacks_setup = spec.setup is not None and setup is None
    if spec.fn is None or lacks_setup or [fn is not None for fn in callbacks] != wanted:
        raise SchemaError(
            f"node {spec.name!r} has no function; read the graph with a catalog: Dag.from_json(text, catalog)"
        )
    models = tuple(model and model.cls for model in (spec.in_model, spec.out_model))
    parts: tuple[Any, ...] = (spec.fn, *models, *(callbacks if any(wanted) else ()))
    if classes := classes_of(spec):
        parts = LoadedCode(*parts).with_classes(classes)
    if spec.preview is not None or spec.sample is not None or setup is not None:
        parts = LoadedCode(*parts)._replace(preview=spec.preview, sample=spec.sample, setup=setup)
    return _pack_parts(tuple(parts), spec, setup)


def pack_loaded(loaded: LoadedCode, spec: NodeSpec) -> bytes:
    """Pack a copy of a node's stored code again."""
    return _pack_parts(tuple(loaded._replace(brought={})), spec, loaded.setup)


def _pack_parts(parts: tuple[Any, ...], spec: NodeSpec, setup: Any) -> bytes:
    function = parts[0]
    mark = _appendix(b"1", _ASYNC) if is_async(function) else b""
    return pack_value(parts, f"node {spec.name!r}", given=spec.data, setup=setup) + mark + _source_of(function)


def function_text(fn: Any) -> str:
    """The text of a function; empty if there is none."""
    try:
        return dedent(inspect.getsource(fn))
    except OSError, TypeError, IndexError, SyntaxError:
        return ""


def _source_of(fn: Any) -> bytes:
    """The text of a function, to stand after its code; empty if there is none."""
    text = function_text(fn).encode("utf-8", "replace")
    return _appendix(text, _SOURCE) if len(text) <= MOST_SOURCE else b""


def _appendix(part: bytes, mark: bytes) -> bytes:
    return part + len(part).to_bytes(8, "big") + mark if part else b""


def _last_appendix(data: bytes, mark: bytes, end: int) -> tuple[bytes, int]:
    """The part with this mark that ends at `end`, and where it begins; empty if there is none."""
    if not data.endswith(mark, 0, end):
        return b"", end
    end -= len(mark) + 8
    start = max(0, end - int.from_bytes(data[end : end + 8], "big"))
    return data[start:end], start


def source_in(data: bytes) -> str:
    """The text of the function in packed code, for people to read; nothing is unpickled for it."""
    return _last_appendix(data, _SOURCE, len(data))[0].decode("utf-8", "replace")


#: The text of each loaded function, and the number of its first line. It is not in `linecache`, because digests are
#: made from that, and it would have only a part of the file.
_TEXTS: WeakKeyDictionary[CodeType, tuple[int, str]] = WeakKeyDictionary()


def _remember_text(fn: Any, data: bytes) -> None:
    if not isinstance(fn, FunctionType):
        return
    function = inspect.unwrap(fn)  # as for the stored text
    if isinstance(function, FunctionType):
        text = function.__code__.co_firstlineno, source_in(data)
        _TEXTS.update(dict.fromkeys(codes_in(function.__code__), text))


def stored_line(code: CodeType, number: int) -> str:
    """A line of a node's function as it was packed, for a traceback once its cell is gone; empty if it is not known."""
    first, text = _TEXTS.get(code, (0, ""))
    return dict(enumerate(text.split("\n"), first)).get(number, "").strip()


def modules_in(data: bytes) -> bytes:
    """The files of the own modules in packed code, as `module_files` writes them."""
    return _last_appendix(data, _MODULES, _async_mark(data)[1])[0]


def is_async_code(data: bytes) -> bool:
    """Whether the function in packed code is async; nothing is unpickled for it."""
    return bool(_async_mark(data)[0])


def _async_mark(data: bytes) -> tuple[bytes, int]:
    return _last_appendix(data, _ASYNC, _last_appendix(data, _SOURCE, len(data))[1])


def is_async(fn: Callable[..., Any]) -> bool:
    """Whether a function is declared with `async def`. A plain wrapper around one may block, so it does not count."""
    candidates = (fn, type(fn).__call__)
    return any(inspect.iscoroutinefunction(each) or inspect.isasyncgenfunction(each) for each in candidates)


def variables_in(data: bytes) -> clients.ClientVariables | None:
    """The environment variables that the model clients in packed code need; None if it has no client."""
    text = _variables_text(data)[0]
    return dict(json.loads(text)) if text else None


def _variables_text(data: bytes) -> tuple[bytes, int]:
    return _last_appendix(data, _VARIABLES, _last_appendix(data, _MODULES, _async_mark(data)[1])[1])


def traits_of(data: bytes) -> Traits | None:
    """The traits of packed code; None if it has no client or agent, or is from an earlier release."""
    text = _traits_text(data)[0]
    return Traits(**json.loads(text)) if text else None


def _traits_text(data: bytes) -> tuple[bytes, int]:
    return _last_appendix(data, _TRAITS, _variables_text(data)[1])


def facts_in(data: bytes) -> list[Fact]:
    """What the globals of packed code were like when it was packed."""
    text = _last_appendix(data, _FACTS, _traits_text(data)[1])[0]
    return [Fact(*row) for row in json.loads(text)] if text else []


def seeds_in(data: bytes) -> generators.Seeds:
    return {fact.variable: fact.digest for fact in facts_in(data) if fact.kind == "seed"}


def has_present_seeds(data: bytes) -> bool:
    """Whether code would get the same seeds if it were packed now."""
    return seeds_in(data) == _present_seeds(data, module_files.loads(modules_in(data)))


def _present_seeds(code: bytes, files: Mapping[str, module_files.ModuleFile]) -> generators.Seeds:
    mentions_random = b"random" in code or any("random" in file.text for file in files.values())
    return generators.present_seeds(with_random=mentions_random)


def replace_texts(data: bytes, texts: node_prompts.NewTexts, found: set[str]) -> bytes:
    """Packed code with other values for some strings. Raises `SchemaError` if workers would import the old ones."""
    if not is_packed(data):
        return data
    for name, module in module_files.loads(modules_in(data)).items():
        if node_prompts.replace_strings(module.text, texts) != module.text:
            fix = "a person has to edit it in that file"
            raise SchemaError(f"this prompt is in the module {name}, which workers import from its file; {fix}")
    file = io.BytesIO(data)
    edit_nested = partial(replace_texts, texts=texts, found=found)  # a text node has the code that it replaces
    copy_next = partial(copy_pickle, file, texts, found, edit_nested)
    code = file.readline() + file.readline()
    if data.startswith(_SETUP, len(code)):
        code += file.readline() + copy_next()
    code += copy_next()
    facts = [fact for fact in facts_in(data) if fact.kind != "state"]  # an agent's instructions now differ on purpose
    unchanged = data[_traits_text(data)[1] : _last_appendix(data, _SOURCE, len(data))[1]]
    source = node_prompts.replace_strings(source_in(data), texts)
    return code + _appendix(json.dumps(facts).encode(), _FACTS) + unchanged + _appendix(source.encode(), _SOURCE)


def classes_of(spec: NodeSpec) -> dict[tuple[str, str], type]:
    """The classes of objects in a node's parameters, as far as this process has them."""
    return {(value.of, value.code): value.cls for value in objects_in(spec.data) if value.cls is not None}


def pack_value(value: Any, what: str, *, given: Any = None, setup: Any = None) -> bytes:
    """Functions and everything they need, as bytes. Errors call it `what`. Strings in `given` may name globals."""
    parts = value if isinstance(value, tuple) else (value,)
    own = frozenset(own_modules())
    named = own & {getattr(part, "__module__", None) or "" for part in parts if part is not setup}
    if setup is not None:  # a copy of a module would not see what its own functions assign
        own -= {module for module, _ in assigned_globals(setup)} - named
    own -= _with_used_clients(value, own - named)
    try:
        try:
            body = _pickled(value, own, given, setup, imports_agents=named == own)
        except Exception:  # pickling runs users' code, which may raise anything
            body = _pickled(value, named, given, setup, imports_agents=True, is_last_try=True)
    except (_RefusedClient, _LostMark) as error:
        raise SchemaError(f"{what} cannot be sent to a worker: {error}") from None
    except Exception as error:  # as above
        advice = _ADVICE_FOR_LIMITS if _OF_A_LIMIT.search(str(error)) else _ADVICE
        raise SchemaError(f"{what} cannot be sent to a worker: {error}; {advice}") from error
    return _HEADER + _PYTHON.encode() + b"\n" + body


def _with_used_clients(value: Any, modules: Iterable[str]) -> set[str]:
    """Those of some modules with a model client that a value needs whole, or whose functions use that client.

    A worker imports them, since their other statements may prepare the client, as `load_dotenv()` does."""
    candidates = _with_clients(modules)
    if not candidates:
        return candidates
    reading = Reading()
    walk = _finished_walk(value, reading)
    whole = {part.__name__ for part in walk.queue if type(part) is ModuleType}
    functions = [part for part in walk.queue if type(part) is FunctionType and module_of(part) in candidates]
    using = {module_of(fn) for fn in functions if any(is_client(used, reading) for used in globals_of(fn).values())}
    return candidates & (whole | using)


def _finished_walk(value: Any, reading: Reading) -> FullDigest:
    """A walk over the user's code that a value reaches."""
    walk = FullDigest((value,), reading)  # as the root, an installed function would have its whole package searched
    walk.digest()
    return walk


def _with_clients(modules: Iterable[str]) -> set[str]:
    """Those of some modules that have a model client."""
    reading = Reading()
    members = {name: list(getattr(sys.modules.get(name), "__dict__", {}).values()) for name in modules}
    return {name for name, values in members.items() if has_client(values, reading)}


def other_python(data: bytes) -> str:
    """The Python version that packed some code, if this one cannot load it; else empty.

    Only bytecode is tied to a version. Code that just names installed functions, as a task's does, loads anywhere."""
    data = encrypted_code.without_key(data)
    if not is_packed(data) or data.startswith(f"{_PYTHON}\n".encode(), len(_HEADER)) or _BYTECODE not in data:
        return ""
    return data[len(_HEADER) :].partition(b"\n")[0].decode(errors="replace")


def is_packed(data: bytes) -> bool:
    """Whether some bytes are code as `pack` returns it."""
    return data.startswith(_HEADER)


def unpack(
    data: bytes,
    digest: str,
    classes: dict[tuple[str, str], type] | None = None,
    scope: str = "",
    supervise: Supervise | None = None,
) -> Any:
    """The packed value. Raises `SchemaError` unless its blob has that SHA-256 and comes from the same Python version.

    The classes that the pickle includes are added to `classes`. They are not shared with another `scope`.
    A node's `setup=` runs only with `supervise`."""
    if sha256(encrypted_code.to_blob(data)).hexdigest() != digest:
        raise SchemaError("the code of this node is damaged: its bytes do not match the hash that was approved")
    data = encrypted_code.without_key(data)
    if not is_packed(data):
        raise SchemaError("the code of this node is from another release of hexdag_lab; start the run again")
    if python := other_python(data):
        raise SchemaError(
            f"the code of this node was packed by Python {python}, but this worker has {_PYTHON}; use the same minor "
            "version on both sides, or define its function again, and pass that to run.reload"
        )
    loading: list[str] = []
    try:
        start = data.index(b"\n", len(_HEADER)) + 1
        file, running = io.BytesIO(data[start:]), sent_modules.current.get()
        modules = None
        if running is not None and (files := modules_in(data)):
            modules = sent_modules.SentModules.of(running.scope, files)
        unpickler = Unpickler(file, scope=scope) if modules is None else _Unpickler(file, scope, modules)
        has_setup = data.startswith(_SETUP, start)
        own_builtins = None if modules is None else modules.builtins
        with clients.building(scope, own_builtins, has_setup=has_setup), named_variables.tracking(loading):
            if has_setup:
                file.seek(len(_SETUP))
                setup = unpickler.load()
                if supervise is None:
                    declare_globals(setup)
                else:
                    run_setup(setup, supervise)
            found = unpickler.load()
        if variables_in(data) is not None:
            _prepare_imported_clients(data, modules)
    except clients.ClientNotBuilt:
        raise
    except Exception as error:  # unpickling imports modules and runs users' code
        raise SchemaError(named_variables.describe_failure(error, loading)) from error
    if classes is not None:
        classes |= unpickler.made
    return found


def _prepare_imported_clients(data: bytes, sent: sent_modules.SentModules | None) -> None:
    """Let the clients in the own modules that some code has imported serve several event loops, as built ones do."""
    imported = sys.modules if sent is None else sent.loaded
    for name in module_files.loads(modules_in(data)).keys() & imported.keys():
        for value in list(vars(imported[name]).values()):
            if library_of(value):
                separate_by_loop(value)


class _Unpickler(Unpickler):
    """Loads code so that it uses the modules that came with it."""

    def __init__(self, file: io.BytesIO, scope: str, modules: sent_modules.SentModules) -> None:
        super().__init__(file, scope=scope)
        self._modules = modules

    def find_class(self, module: str, name: str) -> Any:
        if module in self._modules.files:
            return self._modules.member(module, name)
        own = {"subimport": self._module, "_make_function": self._function, "_function_setstate": self._state}
        return own[name] if module == inner.__name__ and name in own else super().find_class(module, name)

    def _module(self, name: str) -> ModuleType:
        return self._modules.module(name) if name in self._modules.files else import_stored(name)

    def _function(self, code: CodeType, names: dict[str, Any], *rest: Any) -> FunctionType:
        names["__builtins__"] = self._modules.builtins
        return FunctionType(code, names, *rest)

    def _state(self, fn: FunctionType, state: Any) -> None:
        set_function_state(fn, state)
        fn.__globals__["__builtins__"] = self._modules.builtins  # cloudpickle has put Python's own back


class RunCode(NamedTuple):
    """The run for which code is loaded. `on_load` gets the code and its bytes each time that it is asked for.

    `stand_in` can set the environment variables that its model clients need and this process lacks. `warn` gets
    each difference between the globals and their originals that does not fail the node. `addresses` gets
    those that the user's modules should have."""

    scope: str
    on_load: Callable[[LoadedCode, bytes], None]
    stand_in: Callable[[clients.ClientVariables], None] | None = None
    warn: Callable[[str], None] = lambda text: None
    addresses: AddressWatch | None = None


run_code: ContextVar[RunCode | None] = ContextVar("hexdag_lab_run_code", default=None)


class _Loaded:
    """A cache of the code that this process has loaded, by run and SHA-256. The least recently used is dropped."""

    def __init__(self, most: int) -> None:
        self._most = most
        self._found: OrderedDict[tuple[str, str, bytes], LoadedCode] = OrderedDict()
        self._lock = threading.Lock()

    def __call__(self, data: bytes, digest: str, supervise: Supervise = operator.call) -> LoadedCode:
        """The code of a node, loaded once for each run, so that no run sees the globals of another."""
        run = run_code.get()
        variables = variables_in(data) or {}
        if run is not None and run.stand_in is not None:
            run.stand_in(clients.missing(variables))
        key = ("" if run is None else run.scope, digest, clients.environment_digest() if variables else b"")
        with self._lock:  # otherwise two threads could load the same code, with two copies of its global state
            found = self._found.get(key)
            if found is None or (run is not None and _is_loaded_afresh(found, data)):
                unlocked = None if run is None else partial(self._run_unlocked, supervise)
                classes: dict[tuple[str, str], type] = {}
                with clients.requiring({} if run is None else variables):
                    found = LoadedCode(*unpack(data, digest, classes, key[0], unlocked))
                _remember_text(found.fn, data)
                facts = found.unchecked or facts_in(data)
                if run is not None:
                    _compare_with_original(found, facts, run)
                found = self._found[key] = found._replace(
                    parameters=parameters_of(found.fn),
                    has_safe_points=has_safe_points(found.fn),
                    brought=classes,
                    seeds=seeds_in(data),
                    unchecked=facts if run is None else (),
                    messages=None if traits_of(data) is None else count_messages(found.fn),
                )
            self._found.move_to_end(key)
            while len(self._found) > self._most:
                self._found.popitem(last=False)
        if run is not None:
            run.on_load(found, data)
        return found

    def copy(self, data: bytes, digest: str) -> LoadedCode:
        """Another copy of code that is loaded, with globals of its own."""
        run = run_code.get()
        with self._lock:
            return LoadedCode(
                *unpack(
                    data,
                    digest,
                    scope="" if run is None else run.scope,
                    supervise=partial(self._run_unlocked, operator.call),
                )
            )

    def _run_unlocked(self, supervise: Supervise, setup: Callable[[], None]) -> None:
        """Run `setup` with the lock released, so that one that hangs does not keep other nodes from loading
        their code."""
        self._lock.release()
        try:
            supervise(setup)
        finally:
            self._lock.acquire()

    def forget(self, loaded: LoadedCode) -> None:
        """Drop some code and all that shares a class with it, so that the next attempts get new copies."""
        classes = set(loaded.brought.values())
        with self._lock:
            for key, found in list(self._found.items()):
                if found is loaded or not classes.isdisjoint(found.brought.values()):
                    del self._found[key]


load = _Loaded(256)


def _is_loaded_afresh(cached: LoadedCode, data: bytes) -> bool:
    """Whether cached code has to be loaded again."""
    # A retry must not continue an agent's conversation, and another node may have undone the work of `setup=`.
    if cached.unchecked or cached.setup or (traits_of(data) or Traits()).agent:
        return True
    return cached.messages is not None and cached.messages != count_messages(cached.fn)


def _compare_with_original(loaded: LoadedCode, facts: Sequence[Fact], run: RunCode) -> None:
    if run.addresses is not None:
        run.addresses.expect(fact for fact in facts if fact.kind == "imported")
    facts = [fact for fact in facts if fact.kind not in ("imported", "seed")]
    if run.stand_in is not None:  # a sandbox gets no server
        facts = [fact for fact in facts if fact.kind != "address"]
    if facts:
        for text in compare(tuple(loaded), facts):
            run.warn(text)


_CACHED: Any = type(lru_cache(len))


class _RefusedClient(PicklingError):
    """A model client cannot be made again on a worker."""


class _LostMark(PicklingError):
    """A tool would not be marked on a worker."""


class _Pickler(Pickler):
    def __init__(
        self, file: io.BytesIO, given: Any, reading: Reading, *, imports_agents: bool = True, is_last_try: bool = True
    ) -> None:
        super().__init__(file, protocol=5)
        self._given = given
        self._reading = reading
        self._is_last_try = is_last_try
        self.rebuilt: list[ClientRecipe] = []  #: the strict recipes so far
        self.by_name = ByName(own_modules)
        self._imports_agents = imports_agents  # the last resort for one that an own module makes
        self.has_clients = self.has_agents = False
        self.has_objects = False  #: without any, the copy cannot differ
        self.refused: Unbuildable | None = None  #: the first model client without a recipe
        self.imported: set[str] = set()  #: the modules that the pickle or its functions may import
        self._variables: list[tuple[str, Any]] = []  # the globals of the functions so far
        self._closures: list[tuple[str, Any]] = []
        self.local_names: dict[str, str] = {}  #: the closure variables, each with the function that uses it

    def reducer_override(self, obj: Any) -> Any:
        if isinstance(obj, Node):  # by value, because the worker may not be able to import its module
            return _rebuild, (obj.__hexdag_fn__, obj._options, obj.name)
        if is_live(obj):
            raise PicklingError(f"cannot pickle a live {type(obj).__name__}")
        if (named := self.by_name.reduced(obj)) is not None:
            return named
        if (as_client := self._reduced_client(obj)) is not None:
            return as_client
        if (rebuilt := limiters.reduced(obj) or context_variables.reduced(obj) or generators.reduced(obj)) is not None:
            return rebuilt
        if _is_retrying(obj):  # its thread-local statistics cannot be pickled
            state = {name: part for name, part in vars(obj).items() if name != "_local"}
            return _blank_retrying, (type(obj),), state
        if obj is dataclasses.MISSING:  # a copy would count as the default of a field
            return getattr, (dataclasses, "MISSING")
        if isinstance(obj, _CACHED) and _is_local(obj):  # `lru_cache` always pickles by name
            return _cached, (obj.__wrapped__, dict(obj.cache_parameters()))
        if is_dispatcher(obj) and _is_local(obj):  # its cache has weak references
            return singledispatch, (obj.__wrapped__,), dict(obj.registry), None, None, register_all
        if isinstance(obj, ModuleType) and (parts := _own_parts(obj)):
            return inner.dynamic_subimport, (obj.__name__, parts)
        reduced = super().reducer_override(obj)
        by_value = reduced is not NotImplemented and reduced[0] is not getattr
        self.imported.update(_imported_for(obj, by_value=by_value))
        if isinstance(obj, type) and by_value and vars(obj).get("__pydantic_complete__"):
            # It keeps the variables of the function that defined it, to resolve annotations, which it has done.
            reduced[2][0]["__pydantic_parent_namespace__"] = None
        if isinstance(obj, FunctionType) and by_value:  # cloudpickle only takes the names it loads
            _, slots = reduced[2]
            slots["__globals__"].update(sorted(hidden_globals(obj, self._given).items()))
            for module, name in self._reading.left_out:
                if module == module_of(obj):
                    slots["__globals__"].pop(name, None)
            slots["__globals__"].update(self.by_name.among(slots["__globals__"], obj.__globals__))
            self._name_variables(obj, slots)
        is_proxy = reduced is NotImplemented and _forwards_attributes(obj, self.dispatch_table)
        return _reduced_with_plain_state(obj) if is_proxy else reduced

    def _name_variables(self, fn: FunctionType, slots: dict[str, Any]) -> None:
        """Note the variables of a function, so that an error can name the one that is being pickled or loaded."""
        self._variables += slots["__globals__"].items()
        if not is_own_code(fn):
            return
        closure = cells_of(fn)
        self._closures += closure.items()
        self.local_names |= dict.fromkeys(closure, fn.__name__)
        slots["__globals__"] = {name: _named(name, value, value) for name, value in slots["__globals__"].items()}
        if closure:
            cells = zip(fn.__code__.co_freevars, slots["__closure__"], strict=True)
            slots["__closure__"] = tuple(_named(name, closure.get(name), cell) for name, cell in cells)

    def _reduced_client(self, obj: Any) -> tuple[Any, ...] | None:
        """How to pickle a model client or its recipe; None for anything else."""
        if type(obj) is ClientRecipe:
            for text in obj.statements:
                self.imported.update(module_files.imported_by(text, obj.package))
            self._variables += obj.variables
            return clients.reduced(obj, self._reading)
        self.has_objects = self.has_objects or is_instance(obj)
        self.has_agents = self.has_agents or keeps_conversation(obj)
        recipe = recipe_of(obj, self._reading)
        if recipe is None and id(obj) in built and has_base(obj, "AbstractToolset"):
            recipe = built[id(obj)]  # a toolset looks like a client once it was used, and this copy of it does not yet
        if recipe is None and self._imports_agents:
            recipe = import_of_agent(obj, self._reading)
        if recipe is None and self._is_last_try:
            recipe = recipe_in_module(obj, self._reading, cloudpickle.list_registry_pickle_by_value())
        if isinstance(recipe, ClientRecipe):
            if recipe.is_strict:
                self.rebuilt.append(recipe)
            self.has_clients = True
            return clients.build, (recipe,)
        if recipe is None and has_base(obj, _TOOLSET):  # only a closure deep inside it cannot be pickled
            recipe = Unbuildable(_TOOLSET, NO_VARIABLE)
        self.refused = self.refused or recipe
        if is_compiled_graph(obj):
            raise PicklingError("cannot pickle a compiled graph")
        return None  # any other is still tried, since cloudpickle can do more than `is_client` knows

    def culprit(self) -> str:
        """After an error, the name of the variable that cannot be pickled; empty if it was something else."""
        latest_first = self._variables[::-1]
        # A function comes last: it is the culprit only through its decorator or its closure.
        latest_first.sort(key=lambda variable: callable(variable[1]))
        for name, value in [*latest_first, *self._closures[::-1]]:  # the user knows a global better
            try:
                if not isinstance(value, ModuleType):
                    _Pickler(io.BytesIO(), None, self._reading).dump(value)
            except Exception:  # pickling runs users' code
                return name
        return ""

    def id_of(self, cls: type, id_: str) -> str:
        """Includes the digest of the class. Otherwise a changed class would also replace the old one in older code.

        A class of stored code keeps its id, so that it stays one class when that code is packed again."""
        return id_ if "-" in id_ else id_ + _version_of(cls)


def _named(name: str, value: Any, pickled: Any) -> Any:
    """Return what is pickled for a variable. Helpers get no name, since a long chain of them would nest too deeply."""
    is_helper = isinstance(value, Node) or (type(value) is FunctionType and _is_local(value))
    return pickled if is_helper or type(value) in SCALARS else named_variables.NamedVariable(name, pickled)


def _forwards_attributes(obj: Any, reducers: Collection[type]) -> bool:
    """Whether pickle would ask an object's `__getattr__` for `__setstate__` while it is empty, which often recurses."""
    cls: Any = type(obj)
    if not hasattr(cls, "__getattr__") or hasattr(cls, "__setstate__") or cls in reducers:
        return False
    return is_instance(obj) and cls.__reduce_ex__ is object.__reduce_ex__ and cls.__reduce__ is object.__reduce__


def _reduced_with_plain_state(obj: Any) -> Any:
    make, arguments, state, *items = obj.__reduce_ex__(5)
    return (make, arguments, state, *items, _set_attributes) if type(state) is dict else NotImplemented


def _set_attributes(obj: Any, state: dict[str, Any]) -> None:
    """Stored code names this."""
    vars(obj).update(state)


def _version_of(cls: type) -> str:
    return f"-{code_of(cls).digest.hex()[:16]}"


def _own_parts(module: ModuleType) -> dict[str, ModuleType]:
    """The modules in a user's folder without `__init__.py`. Importing the folder by name would not load them."""
    names = vars(module) if type(module) is ModuleType else {}
    if "__path__" not in names or names.get("__file__"):
        return {}
    modules = {name: part for name, part in names.items() if type(part) is ModuleType}
    return modules if any(is_own(part.__name__, part) or _own_parts(part) for part in modules.values()) else {}


def _imported_for(obj: Any, *, by_value: bool) -> Iterable[str]:
    """The modules that a pickled object needs. What is pickled by value needs only those that it imports itself."""
    if isinstance(obj, FunctionType) and by_value:
        return module_files.imports_in(obj.__code__, obj.__globals__.get("__package__") or "")
    if isinstance(obj, ModuleType):
        return (obj.__name__,) if inner._should_pickle_by_reference(obj) else ()
    return (str(obj.__module__),) if isinstance(obj, type | FunctionType | _CACHED) and not by_value else ()


def _is_local(fn: Any) -> bool:
    """Whether a function's module is pickled by value, so that a worker cannot import it."""
    by_value = {"__main__", *cloudpickle.list_registry_pickle_by_value()}
    return fn.__module__ in by_value or "<locals>" in fn.__qualname__


def _is_retrying(obj: Any) -> bool:
    """Whether an object is the one behind tenacity's `@retry`, in a release that cannot pickle it."""
    base = getattr(sys.modules.get("tenacity"), "BaseRetrying", None)
    return base is not None and base in type(obj).__mro__ and "__getstate__" not in vars(base)


def _blank_retrying(cls: type) -> Any:
    """Make an empty instance of a retrying class, with its own thread-local state. Stored code names this function."""
    retrying: Any = object.__new__(cls)
    retrying._local = threading.local()
    return retrying


def _cached(fn: Callable[..., Any], options: dict[str, Any]) -> Callable[..., Any]:
    cached: Callable[..., Any] = lru_cache(**options)(fn)
    return cached


def _rebuild(fn: Any, options: dict[str, Any], name: str) -> Node[..., Any]:
    return Node(fn, {**options, "name": name})


_registering = threading.Lock()


def _pickled(
    value: Any, modules: Collection[str], given: Any, setup: Any, *, imports_agents: bool, is_last_try: bool = False
) -> bytes:
    """The pickle of a value, with the functions and classes of these modules by value, and the files it imports."""
    buffer = io.BytesIO()
    reading = Reading() if setup is None else Reading(assigned_globals(setup))
    pickler = _Pickler(buffer, given, reading, imports_agents=imports_agents, is_last_try=is_last_try)
    running = sent_modules.current.get()
    with _registering:  # cloudpickle's registry is global
        registered = cloudpickle.list_registry_pickle_by_value()
        new = [sys.modules[name] for name in sorted(modules) if name in sys.modules and name not in registered]
        for module in new:
            cloudpickle.register_pickle_by_value(module)
        try:
            if setup is not None:
                buffer.write(_SETUP)
                pickler.dump(setup)
            pickler.dump(value)
        except Exception as error:  # pickling runs users' code
            if pickler.refused is not None:
                raise _RefusedClient(_refusal(pickler.refused, pickler)) from error
            if name := pickler.culprit():
                raise PicklingError(f"{error} in the variable `{name}`") from error
            raise
        finally:
            for module in new:
                cloudpickle.unregister_pickle_by_value(module)
    files = module_files.collect(pickler.imported, running.files if running else {})
    files = module_files.with_state(files, pickler.by_name.assigned)
    _refuse_patched_tool(files, pickler.imported)
    has_clients = pickler.has_clients or bool(_with_clients(files))
    about_clients = b""
    if has_clients or pickler.has_agents or agents_in_modules(files):
        walk = _finished_walk((value, pickler.rebuilt), reading)
        about_clients = _appendix(json.dumps(find_traits(walk, files)._asdict()).encode(), _TRAITS)
        about_clients += _appendix(_variables_for(walk) if has_clients else b"", _VARIABLES)
    rows = addresses_in_modules(files, setup)
    if pickler.has_objects:
        rebuilt = {id(recipe.client) for recipe in pickler.rebuilt}
        rows += facts_of(value, setup, partial(_is_copied, modules, reading.left_out, pickler.by_name.ids), rebuilt)
    code = buffer.getvalue()
    rows += [Fact(module, "", "seed", "", seed) for module, seed in _present_seeds(code, files).items()]
    facts = _appendix(json.dumps(rows).encode() if rows else b"", _FACTS)
    return code + facts + about_clients + _appendix(module_files.dumps(files), _MODULES)


def _is_copied(
    modules: Collection[str], left_out: Collection[tuple[str, str]], named: Collection[int], part: ObjectPart
) -> bool:
    """Whether a worker gets a part from the pickle, and not from an import or from `setup=`."""
    if id(part.value) in named:
        return False
    if part.holder is None and any(name == part.name for _, name in left_out):
        return False
    if issubclass(type(part.value), FunctionType | type) and is_own_code(part.value):
        return module_of(part.value) == "__main__" or module_of(part.value) in modules
    return True


def _refuse_patched_tool(files: Mapping[str, module_files.ModuleFile], imported: Iterable[str]) -> None:
    of_files = (name for file in files.values() for name in module_files.imported_by(file.text, ""))
    if (tool := find_patched(files, chain(imported, of_files))) is not None:
        raise _LostMark(
            f"the tool {tool.name} was marked and then put into the module {tool.module}. A worker imports that "
            "module afresh, so the plain function would run there, without a record or a vote; mark or import the "
            "tool in that module's own file, or mark and assign it inside the node. In a notebook, then restart the "
            "kernel, because the module keeps the tool until then"
        )


def _refusal(client: Unbuildable, pickler: _Pickler) -> str:
    if not client.is_client:
        text = f"`{client.name}` cannot be pickled, and cannot be made again there, because {client.reason}"
        return f"{text}; {advise_setup(client.name)}"
    if client.reason == NO_VARIABLE:  # then `client.name` is a class, which the user may never have written
        return _refusal_of_holder(pickler.culprit(), client.name, pickler.local_names)
    return (
        f"the model client `{client.name}` cannot be made again there, because {client.reason}; move all that makes "
        f"it into a module and import it from there, or make it inside the function, or {advise_setup(client.name)}"
    )


def _refusal_of_holder(holder: str, client_class: str, local_names: Mapping[str, str]) -> str:
    if client_class == _TOOLSET and (not holder or holder in local_names):
        text = f"it uses a toolset ({_TOOLSET}) that no global variable holds, so a worker cannot make it again"
        return f"{text}; give it a global name, as in `shop = hx.tool({_TOOLSET}(…))` at the top level, and use that"
    if not holder:
        text = f"it uses a model client ({client_class}) that no global variable holds"
        return f"{text}; make it inside the function, or give it a global name at the top level, and use that"
    text = f"`{holder}` holds a model client ({client_class}) that cannot be made again there"
    if holder not in local_names:
        return f"{text}; make it inside the function, or {advise_setup(holder)}"
    user = local_names[holder]
    fix = f"make `{holder}` inside `{user}`, or at the top level of the notebook or script, as a global name"
    return f"{text}, because it is a local variable of the function around `{user}`; {fix}"


def _variables_for(walk: FullDigest) -> bytes:
    """The environment variables that the model clients need which a finished walk has seen, as JSON."""
    variables = clients.variables_of(walk.clients, [part for part in walk.queue if type(part) is ClientRecipe])
    return json.dumps(variables).encode()


def is_own(name: str, module: Any) -> bool:
    """Return whether an imported module is the user's own (see `own_code`), and can be pickled by value."""
    known = _known.get(name)
    if known is None or known[0] is not module:
        known = _known[name] = (module, _is_sent_by_value(name, module))
    return known[1]


def own_modules() -> Mapping[str, ModuleType]:
    """Return the imported modules that are the user's own, by name. Quick unless `sys.modules` has changed."""
    global _last_look
    before, own = _last_look
    if sys.modules != before:
        now = sys.modules.copy()
        own = {name: module for name, module in now.items() if is_own(name, module)}
        _last_look = now, own
    return own


# Caches, because a notebook asks several times in each cell, and has thousands of modules.
_known: dict[str, tuple[Any, bool]] = {}
_last_look: tuple[dict[str, ModuleType], dict[str, ModuleType]] = {}, {}


def _is_sent_by_value(name: str, module: Any) -> bool:
    if (
        own_code.package_of(name) == "__main__" or type(module) is not ModuleType
    ):  # looking at a lazy module would load it
        return False
    members = module.__dict__
    file = members.get("__file__")
    if members.get("__name__") != name or (file is None and (members.get("__spec__") or "__path__" in members)):
        return False  # an alias of a module, a built-in module, or a namespace package
    return own_code.is_own(name) and not own_code.is_library_file(str(file))


def has_safe_points(fn: Callable[..., Any]) -> bool:
    """Whether a function probably has safe points: it is a generator, or uses the name `checkpoint`.

    If only a function that it calls has them, the lab learns that at the first one."""
    fn = inspect.unwrap(fn)
    code = getattr(fn, "__code__", None)
    generates = inspect.isgeneratorfunction(fn) or inspect.isasyncgenfunction(fn)
    return generates or "checkpoint" in getattr(code, "co_names", ())
