"""`execute_watched`: runs an attempt with its run's copy of the code, and watches what the code changes."""

from __future__ import annotations

import logging
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, suppress
from functools import partial
from types import FunctionType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import NoRetry, SchemaError
from hexdag_lab.core.dag.code.identity.content_digest import ContentDigest
from hexdag_lab.core.dag.code.identity.definition_source import functions_in
from hexdag_lab.core.dag.code.identity.reading import Reading, is_plain
from hexdag_lab.core.dag.code.references import globals_of, module_of, own_variables
from hexdag_lab.core.machine.messages import Failed, Message, Succeeded
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.surroundings import RunNotice, Surroundings
from hexdag_lab.pickling import generators, module_files
from hexdag_lab.pickling.module_addresses import AddressWatch
from hexdag_lab.pickling.ship import LoadedCode, RunCode, facts_in, load, modules_in, run_code
from hexdag_lab.support.import_hooks import watching_imports
from hexdag_lab.worker.context import SendMessage
from hexdag_lab.worker.execute import AttemptOutcome, WorkerServices, execute
from hexdag_lab.worker.process.slots import CodeHabits
from hexdag_lab.worker.queues import dry_job, walker

from . import drift
from .generators import References, unseed
from .notices import notices_to, warn_user

MOST_KNOWN = 256  #: functions whose reach is remembered
_log = logging.getLogger(__name__)
#: Keeps the functions alive, so that their ids are not reused.
_cached_references: dict[tuple[int, bool], tuple[Callable[..., Any], References]] = {}


def execute_watched(
    task: Task,
    code: bytes,
    upstream: Mapping[str, AttemptOutcome],
    send: SendMessage,
    services: WorkerServices,
    *,
    scope: str,
    alone: bool,
    joins: bool = False,
    wanted: Surroundings | None = None,
) -> AttemptOutcome:
    """Like `execute`, but also warn the user if the code depends on its process, as by changed globals.

    Args:
        scope: Names the copy of the code to load. Attempts with the same scope share their globals.
        alone: Whether this process runs nothing else, except attempts of the same run that share one slot.
        joins: Whether this attempt joins such a shared slot, in which others are already running.
        wanted: The process settings of the user's program, if this worker has applied them.
    """
    services = services._replace(surroundings=wanted)
    watch = _ProcessWatch(task, send, services, alone=alone, joins=joins, wanted=wanted)
    if task.is_in_test:  # a test of a proposal on past cases must not change the globals that real cases use
        scope = f"{scope} in tests"
    # The loader of code reads this context variable, and calls `watch.on_load` for each function that it is asked for.
    token = run_code.set(RunCode(scope, watch.on_load, warn=warn_user, addresses=watch.addresses))
    try:
        with notices_to(send):
            is_walker = bool(task.stages)  # a walker takes a queue's cases through these stages
            if task.is_in_test:  # it runs dry, on the recordings of past cases
                attempt = partial(walker.walk, task) if is_walker else partial(execute, task, code, upstream)
                return dry_job.DryJob(task, send, services).run(attempt)
            if is_walker:
                return walker.walk(task, send, services)
            # Only an ordinary attempt warns of changed globals, through `send_after_warnings`.
            return execute(task, code, upstream, watch.send_after_warnings, services)
    finally:
        run_code.reset(token)
        watch.end()


class _ProcessWatch:
    """Watches how one attempt's code uses its process, and sends warnings. The options are `execute_watched`'s."""

    def __init__(
        self, task: Task, send: SendMessage, services: WorkerServices,
        *, alone: bool, joins: bool, wanted: Surroundings | None,
    ) -> None:  # fmt: skip
        self._task, self._send, self._slot_claim = task, send, services.seat
        self._alone, self._wanted = alone, wanted
        self._has_generators_to_itself = alone and not joins
        self._variables = VariableWatch()  # finds changes of globals
        # Finds addresses in the user's modules, such as a database's URL, that are not the same on this worker.
        self.addresses = AddressWatch(self._on_other_address)
        self._at_end = ExitStack()

    def _on_other_address(self, text: str) -> None:
        if self._wanted is not None:  # this is one of the lab's own workers, which stand in for the user's process
            raise NoRetry(SchemaError(text))
        self._send(RunNotice(text, text))

    def _on_import(self, module: ModuleType) -> None:
        generators.split_globals([module])
        self.addresses.compare(module.__name__)  # so the import fails, before the node can use the wrong database

    def on_load(self, loaded: LoadedCode, packed_code: bytes) -> None:
        """Prepare the random generators, and note the state of the variables that some code uses, before it runs."""
        task = self._task
        if self._has_generators_to_itself:
            mentions_random = b"andom" in packed_code  # "random" or "Random"; other code is not searched
            unseed(_references_of(loaded.fn, search=mentions_random))
            self._has_generators_to_itself = False  # a queue's other stages may be running when the next is loaded
        for module in loaded.seeds:
            with suppress(ImportError):  # a cluster may lack NumPy, and then no node draws from it
                self._at_end.enter_context(generators.splitting(module))
        if self._slot_claim is not None:  # attempts that share its slot need to know whether it seeds the generators
            self._slot_claim.habits = partial(_habits_of, loaded.fn)
        # In a notebook, each rerun must get the globals as the cells define them, so look for changes to them. If the
        # attempt is not alone, other code may change them meanwhile, and the comparison would say nothing about it.
        if self._alone and task.in_notebook:
            self._variables.watch(loaded)
        if self._wanted is not None and (own_modules := module_files.loads(modules_in(packed_code))):
            generators.split_globals(sys.modules[name] for name in own_modules if name in sys.modules)
            self.addresses.expect_unimported(facts_in(packed_code))
            self._at_end.enter_context(watching_imports(own_modules, self._on_import))
        # Warn if this node may lack a setting of the user's program, because only another node's `setup=` makes it.
        if self._wanted is not None:
            # A queue's task loads the code of several stages, so the warning names the stage's function.
            node = getattr(loaded.fn, "__name__", task.node) if task.stages else task.node
            for notice in _missing_setups(self._wanted, node, loaded, packed_code):
                self._send(notice)

    def send_after_warnings(self, message: Message) -> None:
        """Send a report of the attempt, after the warnings that are due by then."""
        task, send = self._task, self._send
        if type(message) is Succeeded:
            for name in self._variables.end():
                send(change_notice(task.node, task.label, name))
        elif type(message) is Failed and self._slot_claim is not None and self._slot_claim.warning:
            # This async node blocked the event loop, and other nodes went on beside it. That may be why it has failed.
            send(RunNotice(f"{task.label} was blocked", self._slot_claim.warning))
        # Warn of addresses, such as a database's URL, that differ on this worker. They were compared when the code was
        # loaded, but the node may have imported further modules since.
        if self._wanted is None:
            self.addresses.compare()
        send(message)

    def end(self) -> None:
        self._at_end.close()
        if self._slot_claim is not None:
            self._slot_claim.habits = CodeHabits  # an open connection may keep the claim, and must not keep the code
        self._variables.end()  # drops changed code from the cache, so that the next attempt gets fresh globals


def _missing_setups(wanted: Surroundings, node: str, loaded: LoadedCode, data: bytes) -> Iterator[RunNotice]:
    """Yield a notice for each setting that the program has, but a worker gets only from another node's `setup=`."""
    for setting in wanted.assigned:
        is_left_to_setup = setting.setups and setting.by_program and not setting.data
        if not is_left_to_setup or getattr(loaded.setup, "__name__", "") in setting.setups:
            continue
        if setting.place.package.encode() in drift.searchable([data], module_files.loads(modules_in(data))):
            text = f"node {node!r} may run without this program's setting {setting.place}"
            fix = f"give it setup={setting.setups[0]} too, or call that function in its own setup"
            yield RunNotice(f"{node} lacks {setting.setups}", f"{text}; {fix}")


def _habits_of(fn: Callable[..., Any]) -> CodeHabits:
    reach = _references_of(fn, search=True)
    return CodeHabits(reach.seeds_globally, reach.lists_all_tasks)


def _references_of(fn: Callable[..., Any], *, search: bool) -> References:
    """Return the random generators and names that a function refers to. Without `search`, assume that it has none."""
    key = id(fn), search
    if (cache_entry := _cached_references.get(key)) is not None:
        _, references = cache_entry
        return references
    try:
        references = References.of(fn) if search else References()
    except Exception as error:  # looking at users' objects runs their code
        _log.info("cannot search the code of a node for random generators: %r", error)
        references = References()
    if len(_cached_references) >= MOST_KNOWN:
        _cached_references.clear()
    _cached_references[key] = fn, references  # keeps the function alive, so that its id is not reused
    return references


# -- Finds out whether an attempt changes the variables that came with its code, as in `frame["price"] *= rate`.
# The next attempt must not see such a change, or running a node twice would give another value than a fresh kernel.


#: Other objects may change just by being used, such as a colour map that fills its table.
_DATA = frozenset({"dict", "list", "set", "Counter", "OrderedDict", "deque", "ndarray", "DataFrame", "Series"})


class _Value(NamedTuple):
    digest: bytes
    is_data: bool


_Values = dict[tuple[int, str], _Value]  #: by the id of their namespace, and their name
_as_loaded: WeakKeyDictionary[Callable[..., Any], _Values] = WeakKeyDictionary()


class VariableWatch:
    """Watches the globals, closure variables, defaults and class attributes of the code of one attempt."""

    def __init__(self) -> None:
        self._watched: list[tuple[LoadedCode, _Values | None]] = []

    def watch(self, loaded: LoadedCode) -> None:
        """Note the variables of some code, before it runs."""
        before = None
        with suppress(Exception):  # looking at users' objects runs their code
            # The nodes of a run share their classes, so loading another node may have changed those.
            if loaded.brought or (before := _as_loaded.get(loaded.fn)) is None:
                before = _as_loaded[loaded.fn] = _values(loaded)
        self._watched.append((loaded, before))

    def end(self) -> list[str]:
        """Stop watching, and return the names of the variables whose data the code has changed.

        Code whose variables have changed, or cannot be compared, is dropped from the cache, and so is loaded afresh.
        """
        changed_names = set[str]()
        while self._watched:
            loaded, old_values = self._watched.pop()
            new_values = None
            with suppress(Exception):  # looking at users' objects runs their code
                new_values = _values(loaded)
            if old_values is None or new_values is None:
                load.forget(loaded)
            elif new_values != old_values:
                load.forget(loaded)
                for (namespace, name), value in new_values.items():
                    # Name only data, since other objects may change just by being used.
                    if value.is_data and value != old_values.get((namespace, name)):
                        changed_names.add(name)
        return sorted(changed_names)


def change_notice(node: str, function: str, name: str) -> RunNotice:
    """Return the warning that a node has changed a variable."""
    text = (
        f"node {node!r} changes the variable `{name}`. Each attempt gets its own copy, so cells and other nodes do not "
        "see the change; return the value from the node, or use functools.cache for a cache"
    )
    return RunNotice(f"{function} changes {name}", text)


class _Content(ContentDigest):
    """Hashes a value. Functions, classes and modules count by identity, and are added to `holders`."""

    def __init__(self, value: Any, reading: Reading, holders: dict[int, Any]) -> None:
        super().__init__(None, reading)
        self.root, self._holders = value, holders

    def digest(self) -> bytes:
        return self.reading.digest([self.refer(self.root), *self.described()])

    def describe(self, value: Any) -> list[bytes]:
        if not isinstance(value, FunctionType | type | ModuleType):
            return super().describe(value)
        self._holders[id(value)] = value
        return [b"%d" % id(value)]


def _values(loaded: LoadedCode) -> _Values:
    """A digest of each variable that the node's code can reach, by namespace and name."""
    reading, found = Reading(), _Values()
    holders, seen = dict[int, Any](), dict[int, Any]()
    _Content([loaded.fn, loaded.when, loaded.on_error], reading, holders).digest()
    while holders:
        key, holder = holders.popitem()
        if key not in seen:
            seen[key] = holder
            for space, name, value in _variables_of(holder, loaded):
                if (id(space), name) not in found:
                    digest = _Content(value, reading, holders).digest()
                    found[id(space), name] = _Value(digest, type(value).__name__ in _DATA or is_plain(value))
    return found


def _variables_of(holder: Any, loaded: LoadedCode) -> Iterator[tuple[object, str, Any]]:
    """Yield namespace, name and value of each variable, unless the holder is imported and so not part of the code."""
    if isinstance(holder, type):
        if holder in loaded.brought.values():
            yield from _members(holder)
            yield holder, holder.__name__, (*holder.__bases__, *functions_in(holder))
    elif isinstance(holder, ModuleType):
        if sys.modules.get(holder.__name__) is not holder:
            yield from _members(holder)
    elif getattr(sys.modules.get(module_of(holder)), "__dict__", None) is not holder.__globals__:
        yield from ((holder.__globals__, name, value) for name, value in globals_of(holder).items())
        yield from ((holder, name, value) for name, value in own_variables(holder).items())


def _members(holder: type | ModuleType) -> Iterator[tuple[object, str, Any]]:
    return ((holder, f"{holder.__name__}.{name}", value) for name, value in vars(holder).items() if name[:1] != "_")
