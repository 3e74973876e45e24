"""Graphs from elsewhere as a `Dag`: of `dask.delayed`, of a module's functions, of hexdag.

What comes out computes what the source would. Where that cannot be, as with a node that runs only if an expression of
another language holds, it is refused here, by node and by what it is: never carried over in part. Nothing is run.
"""

from __future__ import annotations

import inspect
import keyword
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from types import ModuleType
from typing import Any

from hexdag_lab.core.base.errors import DuplicateNode, SchemaError
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import Node, NodeSpec, name_of
from hexdag_lab.core.dag.structure.levels import post_order
from hexdag_lab.pickling.pickler import dumps

_UNFIT = re.compile(r"[^\w-]")
LONGEST = 100  #: characters of a node's name, before a number that tells it from others


# -- dask.delayed


def from_delayed(obj: Any) -> Dag:
    """Convert a `dask.delayed` object to a graph, with one node for each call and each wrapped value.

    Nodes are named after their functions: `inc`, `inc_2`, and so on. Tasks that the result does not need are left out,
    as in `obj.compute()`.

    Args:
        obj: One delayed object.

    Returns:
        The graph. Its last node, on which nothing depends, has the result.

    Raises:
        SchemaError: If `obj` is not one delayed object, or a call's function or arguments cannot be shipped.

    Example:
        >>> dag = hx.from_delayed(dask.delayed(inc)(1))
    """
    from dask._task_spec import convert_legacy_graph  # the one place that knows both forms of tasks
    from dask.delayed import Delayed

    if not isinstance(obj, Delayed):
        what = f"{type(obj).__module__}.{type(obj).__qualname__}"
        fix = "wrap what belongs together: dask.delayed(list)([a, b])"
        raise SchemaError(f"from_delayed takes one dask.delayed object, not a {what}; {fix}")
    (key,) = obj.__dask_keys__()
    tasks = _needed(convert_legacy_graph(dict(obj.__dask_graph__())), key)
    names = _named(tasks)
    return Dag.of(*(_of_task(name, tasks[key], names) for key, name in names.items()))


def _needed(tasks: Mapping[Any, Any], key: Any) -> dict[Any, Any]:
    """The tasks that one is made of, each after what it depends on."""
    place = {key: number for number, key in enumerate(tasks)}  # as the program has it: keys are random
    ordered = post_order([key], lambda down: sorted(tasks[down].dependencies, key=place.__getitem__))
    return {key: tasks[key] for key in ordered}


def _named(tasks: Iterable[Any]) -> dict[Any, str]:
    """Map each Dask key to a unique, valid name for its node."""
    from dask.utils import key_split

    found: dict[Any, str] = {}
    taken: set[str] = set()
    for key in tasks:
        stem = _UNFIT.sub("_", key_split(key))[:LONGEST]
        stem = stem if re.match(r"[^\W\d]", stem) and not keyword.iskeyword(stem) else f"_{stem}"
        name, number = stem, 1
        while name in taken:
            number += 1
            name = f"{stem}_{number}"
        taken.add(name)
        found[key] = name
    return found


def _of_task(name: str, task: Any, names: Mapping[Any, str]) -> NodeSpec:
    """A node that runs one Dask task, with an edge from each of the task's dependencies."""
    ups = {names[key]: key for key in task.dependencies}
    _check_ships(task, f"from_delayed: {name} ({task.key!r})")

    def call(**given: Any) -> Any:
        return task({key: given[up] for up, key in ups.items()})

    def value() -> Any:
        return task()

    return NodeSpec(name, call if ups else value).after(*ups)


# -- functions


def from_functions(module: ModuleType, *more: ModuleType) -> Dag:
    """Make a graph of the functions and `@node`s that modules define, wired by the names of their parameters.

    A parameter that is named like a function takes its result. Any other required one is an input of the graph. Names
    that begin with "_", classes, and functions that were imported from elsewhere do not become nodes.

    Args:
        module: A module.
        *more: Further modules, whose functions join the same graph.

    Raises:
        SchemaError: For a module without functions.
        DuplicateNode: If two modules define the same name.

    Example:
        >>> dag = hx.from_functions(features, models)
    """
    found: dict[str, Any] = {}
    for one in dict.fromkeys(map(_module, (module, *more))):
        steps = {name_of(fn): fn for name, fn in sorted(vars(one).items()) if _is_step(name, fn, one)}
        if not steps:
            raise SchemaError(f"module {one.__name__} has no functions of its own whose names do not begin with '_'")
        if twice := sorted(steps.keys() & found.keys()):
            text = f"the modules {found[twice[0]].__module__} and {one.__name__} both define {twice[0]}"
            raise DuplicateNode(f"{text}; rename one, or start the helper's name with '_'")
        found |= steps
    return Dag.of(*found.values())


def _module(given: object) -> ModuleType:
    if not isinstance(given, ModuleType):
        raise SchemaError(f"from_functions takes a module, not {given!r}; for single functions, use Dag.of(load, fit)")
    return given


def _is_step(name: str, value: Any, module: ModuleType) -> bool:
    fits = isinstance(value, Node) or inspect.isfunction(value)
    if not fits or name.startswith("_") or value.__module__ != module.__name__:
        return False
    return isinstance(value, Node) or value.__name__ == name  # not one that has a second name here


# -- hexdag

_REFUSED: Mapping[str, str] = {
    "when": "runs only if a hexdag expression is true; write it as a function: NodeSpec(…, when=lambda x: …)",
    "on_error": "names a node that runs if it fails; here that is a function: NodeSpec(…, on_error=lambda error: …)",
    "critical": "fails the graph if it is skipped, which has no meaning here",
    "required_inputs": "names inputs that may not be None; check them in the function",
    "accepted_params": "has its arguments inferred by hexdag; write a function that takes its input unchanged",
    "factory_class": "was made by a hexdag factory, and needs its ports; give the node a function of its own",
    "retry_max_delay": "bounds the delay between retries, which is not bounded here; set retries and backoff",
}
"""Field of hexdag's `NodeSpec` -> why a node that uses it cannot be carried over."""
_DOUBLES = (None, 2.0)  #: what the delay between retries may be multiplied with


def from_hexdag(graph: Any) -> Dag:
    """Convert a `DirectedGraph` of hexdag 0.8, as its orchestrator runs it without ports and observers.

    A node gets the same argument as in hexdag: the result of its only dependency, a dict of all if it has several, or
    the graph's input `initial_input` if it has none. As in hexdag, a value that does not fit a model is passed on
    unchanged. Timeouts and retries are kept.

    Args:
        graph: The hexdag graph.

    Returns:
        The graph.

    Raises:
        SchemaError: If a function cannot be shipped, or a node uses `when`, `on_error`, `input_mapping` or another
            feature that only hexdag can run. The message names the node and the fix.

    Example:
        >>> lab.start(hx.from_hexdag(graph), inputs={"initial_input": 3})
    """
    if not callable(getattr(graph, "values", None)) or not callable(getattr(graph, "waves", None)):
        raise SchemaError(f"from_hexdag takes a hexdag DirectedGraph, not {type(graph).__name__}")
    return Dag.of(*(_of_hexdag(node) for node in graph.values()))


def _of_hexdag(node: Any) -> NodeSpec:
    for why in _objections(node):
        raise SchemaError(f"from_hexdag: node {node.name!r} {why}")
    _check_ships(node.fn, f"from_hexdag: node {node.name!r}")
    attempts, delay = node.max_retries or 1, node.retry_delay
    options = {"timeout": node.timeout, "retries": attempts - 1, "backoff": 1.0 if delay is None else delay}
    return NodeSpec(node.name, _step_of(node), **options).after(*node.deps)


def _objections(node: Any) -> Iterator[str]:
    for field, why in _REFUSED.items():
        if getattr(node, field, None):
            yield f"has {field}={getattr(node, field)!r}: it {why}"
    if "input_mapping" in node.params:
        yield "has an input_mapping, which only hexdag can read; write a function that takes its input unchanged"
    if node.retry_backoff not in _DOUBLES:
        yield f"has retry_backoff={node.retry_backoff!r}: here the delay between retries always doubles"


def _step_of(node: Any) -> Callable[..., Any]:
    """A function that takes its inputs as ours do, and gives a node's function what hexdag would give it."""
    fn, in_model, out_model, alone = node.fn, node.in_model, node.out_model, len(node.deps) == 1

    def fitted(data: Any, model: Any) -> Any:
        if model is None or isinstance(data, model):
            return data
        try:
            return model.model_validate(data.model_dump() if hasattr(data, "model_dump") else data)
        except Exception:  # as hexdag does, unless its validation is strict
            return data

    async def awaited(coming: Any) -> Any:
        return fitted(await coming, out_model)

    def run(data: Any) -> Any:
        made = fn(fitted(data, in_model))
        return awaited(made) if inspect.isawaitable(made) else fitted(made, out_model)

    def root(initial_input: Any) -> Any:
        return run(initial_input)

    def step(**given: Any) -> Any:
        (first, *_) = given.values()
        return run(first if alone else given)

    return step if node.deps else root


def _check_ships(value: Any, what: str) -> None:
    """Raise `SchemaError` where something cannot go to a worker: here one still knows which node it is."""
    try:
        dumps(value)
    except Exception as error:  # any object's own code
        raise SchemaError(f"{what} cannot be shipped to workers: {type(error).__name__}: {error}") from error
