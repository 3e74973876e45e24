"""`hx.tool`: marks a function as a tool, so that its calls are steps of their node."""

from __future__ import annotations

import inspect
import os
import sys
import threading
import warnings
from collections.abc import Callable
from functools import partial, wraps
from types import FunctionType
from typing import Any, NoReturn, TypedDict, TypeVar, Unpack, overload

from hexdag_lab.core.base.errors import CallRejected, NotAllowed, SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.dag.followers import followers
from hexdag_lab.pickling.clients import is_building
from hexdag_lab.pickling.patched_tools import note_marked
from hexdag_lab.pickling.ship import is_async
from hexdag_lab.support.new_interpreter import INSIDE

from .bound_call import SELF, TOOL_NAME, BoundCall, Rejected, ToolOptions, name_of, owner_of, without_partial
from .dry_guards import dry_attempts, is_loading_dry_run, only_runs_nodes
from .dry_listing import is_dry_child
from .dry_requests import reading
from .invocation import Invocation, closures_of_nodes
from .outcomes import ToolEnding
from .planned_action import PlannedAction, plan_in_child
from .scope import StepScope, current_scope
from .stand_ins import GIVE_STAND_IN
from .tool_objects import mark_object
from .unused_results import is_result_unused, is_unused_after_gather

F = TypeVar("F")


class _Options(TypedDict, total=False):
    name: str | None
    read_only: bool | Callable[..., Any]
    idempotent: bool
    approve: bool | Callable[..., Any]
    rejected: Callable[[str], Any] | None
    key: Callable[..., Any] | None
    dry_run: Callable[..., Any] | None
    edited: Callable[[Any, dict[str, Any]], Any] | None


@overload
def tool[F](function: F, /, **options: Unpack[_Options]) -> F: ...
@overload
def tool(**options: Unpack[_Options]) -> Callable[[F], F]: ...
def tool(
    function: Any = None,
    /,
    *,
    name: str | None = None,
    read_only: bool | Callable[..., Any] = False,
    idempotent: bool = False,
    approve: bool | Callable[..., Any] = False,
    rejected: Callable[[str], Any] | None = None,
    key: Callable[..., Any] | None = None,
    dry_run: Callable[..., Any] | None = None,
    edited: Callable[[Any, dict[str, Any]], Any] | None = None,
) -> Any:
    """Mark a function as a tool. In a run, each of its calls is recorded, and acts once.

    Put it directly on the function, below a framework's own decorator. Outside of a node it is the plain function,
    except that a call which needs a vote is refused, and so is any action while a dry run follows the notebook.

    It also takes a tool object of LangChain, the OpenAI Agents SDK or pydantic-ai, a list of tools, or a toolset, and
    returns a marked copy. An MCP client is marked in place. A rule for several tools can take `tool_name`.

    A tool cannot be a generator, and a read-only tool cannot call an action. A call that needs a vote can have 100,000
    characters of arguments, and an item that repeats a rejected call twenty times fails. If a result cannot be pickled,
    the caller gets it, but a replay has to ask you. So does a replay after a node's parameter has changed, if the tool
    has injected arguments, a closure, or global state. In a new run, a card and its proposal's `earlier_run` mark a
    call that equals one of the last 2,000 actions in the lab's last 50 runs.

    In a trial or a study, an action that equals a recorded one gets that result, so an experiment's code can read those
    of its node. Otherwise `dry_run` answers, or the item fails with "would call refund(…)". A node that has used
    `dry_run` runs again when the change is applied. The check or the study of a file always uses `dry_run`.

    While a node waits in place:

    - Other nodes of its run use its slot. It also gives up its attempt if any node needs its counted capability, or if
      its worker is drained. A wait inside an action keeps its slot.
    - Sync code in an async node or item keeps its thread, and the node's other tasks go on in other threads. So open a
      SQLite connection that they use with `check_same_thread=False`. Under `nest_asyncio` they pause instead.
    - A sync tool does not count against asyncio's threads, anyio's, or a `ThreadPoolExecutor` with more than one
      worker.
    - After `future.result(timeout)`, the caller has two seconds to ask again, or its request is withdrawn. A timeout of
      `Thread.join` or `concurrent.futures.wait` is not seen.

    Args:
        function: The tool. It keeps its signature, its docstring, and whether it is async.
        name: The name of its calls, if that is not the function's, as in a framework's hook that runs any tool.
        read_only: Whether it changes nothing, so that it may run again: True, or a function of any of the tool's
            parameters. A call for which that function is true needs no vote. If it raises, the call is an action.
        idempotent: Whether it may run again if its outcome is unknown. See `RunContext.idempotency_key`.
        approve: Whether a call needs a vote: True, or a function of any of the tool's parameters. If it raises or
            returns None, the call needs one.
        rejected: Turns the text of a rejection into the result, or raises. By default, the result is `Rejected`, and
            a statement that ignores the result raises `CallRejected`.
        key: A function of any of the tool's parameters, whose result identifies a call in place of all arguments.
        dry_run: A function that stands in for the tool in dry runs, trials and studies. It takes any of the tool's
            parameters. Without one, an action of a dry run returns "Done.", or None if it is declared with `-> None`.
        edited: Makes the result of a call that an approver has corrected, from the tool's own result and a dict of all
            arguments as they ran. Without it, only a call that a model has asked for can be corrected.

    Raises:
        SchemaError: If the function cannot be a tool, or the options do not suit it.

    Example:
        >>> @hx.tool(approve=lambda amount: amount > 50)
        ... def refund(order: str, amount: float) -> str: ...

    Notes:
        On retries and edits:

        - A retry replays a model's answer that came before an answered question, so check that answer before you ask.
          Once such retries are used up, a plain node usually gets as many again, in which the model and the person are
          asked afresh.
        - An MCP tool with `idempotentHint` or `readOnlyHint` is repeated unasked after `isError`, if you have marked
          its client or toolset.
        - To move a call whose arguments a model writes, remove it first, or make both edits in one change. While the
          old node still has it, a call with other words is a second action. Between maps over lists, or a map and a
          plain node, only equal calls are recognised.
        - A new constant or parameter is an edit, after which equal actions are replayed. The lab asks first if the tool
          reads it under a name that says whose case this is.

        When a request ends without a decision:

        - If the caller is cancelled or times out, the request is withdrawn, and a late yes runs nothing. The node or
          case ends as its code says, and a warning and its log name the tool.
        - A request is withdrawn once nothing can use it, for example if its item has left or its call was edited away.
          A later vote raises `hx.AlreadyDecided`.
        - A plain node that would fail of its own timeout around a question starts again with the answer, so the code
          above the question runs twice. To limit only the work, use the node's `timeout=`; to limit the person, use
          `question(…, seconds=…, default=…)`.

        The item of a list or a table is known by its content, which an action or an edit may change, so give a map that
        acts a dict. In a table, 3 and 3.0 are the same content.
    """
    options = ToolOptions(read_only, idempotent, approve, rejected, key, dry_run, edited)

    if name is not None and not _is_one_line(name):
        raise SchemaError(f"hx.tool: name= must be one line of text, not {brief(name)}")

    def mark(given: Any) -> Any:
        if isinstance(given, list | tuple) and name is None:
            return [mark(each) for each in given]
        marked = mark_object(given, mark_function, name)
        return mark_function(given, name) if marked is None else marked

    def mark_function(function: Callable[..., Any], name: str | None) -> Callable[..., Any]:
        marked = _wrap(function, options, name)
        if current_scope() is None:  # a node marks its tool again wherever it runs
            note_marked(marked)
        elif isinstance(function, FunctionType) and function.__closure__:
            closures_of_nodes.add(function)
        return marked

    return mark if function is None else mark(function)


def _wrap(function: Callable[..., Any], options: ToolOptions, given_name: str | None) -> Callable[..., Any]:
    _check_function(function)
    name = given_name or name_of(function)
    _check_options(name, function, options)

    # These are pickled with the user's code, and stay in stores. So they only name what does the work.
    def blocking(*args: Any, **kwargs: Any) -> Any:
        return call_tool(function, name, options, args, kwargs)

    async def awaiting(*args: Any, **kwargs: Any) -> Any:
        return await call_async_tool(function, name, options, args, kwargs)

    wrapper = awaiting if is_async(function) else blocking
    wrapper.__name__ = wrapper.__qualname__ = name  # a partial has none
    marked = wraps(function)(wrapper)
    marked.__name__ = name
    return marked


def call_tool(
    function: Callable[..., Any], name: str, options: ToolOptions, args: tuple[Any, ...], kwargs: dict[str, Any]
) -> Any:
    """Calls a sync tool: its stand-in if one applies, as a recorded step in a node, or else directly."""
    call = BoundCall(function, name, options, args, kwargs)
    if stand_in := _stand_in_for(call):
        return stand_in()
    scope = _scope_for(call)
    if scope is None:
        with reading(call):
            return call.run()
    ending = _invocation(call, scope, is_async=False).run_blocking()
    return _result_for_caller(call, ending)


async def call_async_tool(
    function: Callable[..., Any], name: str, options: ToolOptions, args: tuple[Any, ...], kwargs: dict[str, Any]
) -> Any:
    call = BoundCall(function, name, options, args, kwargs)
    if stand_in := _stand_in_for(call):
        value = stand_in()
        return await value if inspect.isawaitable(value) else value
    scope = _scope_for(call)
    if scope is None:
        with reading(call):
            return await call.run()
    ending = await _invocation(call, scope, is_async=True).run()
    if (rejection := _rejection_in(ending)) and await is_unused_after_gather(sys._getframe(1)):
        raise CallRejected(f"{call.name}: {rejection}")
    return _result_for_caller(call, ending)


def _result_for_caller(call: BoundCall, ending: ToolEnding) -> Any:
    """Raises `CallRejected` if the caller would go on as if a rejected call had run."""
    rejection = _rejection_in(ending)
    if rejection and is_result_unused(sys._getframe(1)):
        raise CallRejected(f"{call.name}: {rejection}")
    return ending.result()


def _rejection_in(ending: ToolEnding) -> str:
    # A tool may also return the rejection of one that it has called.
    return ending.value if isinstance(ending.value, Rejected) else ending.rejection


def _invocation(call: BoundCall, scope: StepScope, *, is_async: bool) -> Invocation:
    if scope.attempt.task.dry_run is None or call.options.read_only:
        return Invocation(call, scope, is_async=is_async)
    return PlannedAction(call, scope, is_async=is_async)


def _stand_in_for(call: BoundCall) -> Callable[[], Any] | None:
    """Return what answers for an action in a process that runs none, not even in a lab of its own.

    That is the child of a dry run, and a check or a study, which runs a file many times."""
    if call.options.read_only:
        return None
    if is_dry_child():
        return partial(plan_in_child, call)
    if not os.environ.get(INSIDE):
        return None
    if call.options.dry_run is None:
        text = f"would call {call.name}(…), but a check or a study runs no action"
        _refuse(text, GIVE_STAND_IN)
    return call.dry_run


def _scope_for(call: BoundCall) -> StepScope | None:
    """Return the scope of a call; None if the plain function is to run."""
    if is_building() and not call.options.read_only:  # it would act again on each worker, without a record
        text = f"{call.name} has not run, because it was called by setup=, or while a node's globals were built"
        _refuse(text, "call it in a node")
    scope = current_scope()
    if scope is not None and not scope.root.is_over and scope.attempt.pid == os.getpid():
        return scope
    if call.options.read_only:
        return None
    if scope is not None:
        scope.raise_if_ended()
    # On the inline pool, a node can hand its work to a thread that it has not started.
    may_serve_dry_run = bool(dry_attempts) and threading.current_thread() is not threading.main_thread()
    if scope is not None or only_runs_nodes.is_set() or may_serve_dry_run:
        fix = "call it from the node's own code, or from a thread or task that the node starts and waits for"
        _refuse(f"{call.name} has not run, because it was called where no running node or item is known", fix)
    if is_loading_dry_run.is_set():
        fix = 'call it in a node, or below `if __name__ == "__main__":`'
        _refuse(f"{call.name} has not run, because its file is loaded for a dry run", fix)
    if draft := next((run.run_id for run in followers if run.is_dry_run), None):
        fix = f"call it in a node to have it listed, or call {call.name}.__wrapped__(…) to really run it"
        _refuse(f"{call.name} has not run, because the dry run {draft} follows this notebook", fix)
    if call.needs_vote(log=lambda text: None):
        fix = f"call it in a node, or call {call.name}.__wrapped__(…) to test it without a vote"
        _refuse(f"{call.name} has not run, because this call needs a vote, and is made outside of a node", fix)
    return None


def _refuse(text: str, fix: str) -> NoReturn:
    error = NotAllowed(text, rule="step", fix=fix)
    warnings.warn(str(error), stacklevel=5)  # most frameworks show the error only to the model
    raise error


# -- bad input


def _is_one_line(name: object) -> bool:
    return isinstance(name, str) and bool(name.strip()) and name.isprintable()


def _check_function(function: Any) -> None:
    is_frameworks = not inspect.isroutine(function) and hasattr(function, "name") and hasattr(function, "description")
    if is_frameworks:
        text = f"hx.tool needs a function, and {function.name} is a {type(function).__name__}"
        fix = "put @hx.tool below the framework's decorator, directly on the function"
        raise SchemaError(f"{text}; {fix}. If it is not yours, call it from a function of your own, and mark that")
    if not callable(function) or isinstance(function, type | staticmethod):
        raise SchemaError(f"hx.tool needs a function, not {brief(function)}; put @hx.tool directly above its def")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        text = f"{name_of(function)} is a generator, which does its work after the call has ended"
        raise SchemaError(f"{text}; let the tool return a list")
    try:
        inspect.signature(function)
    except ValueError:
        raise SchemaError(f"{name_of(function)} has no signature; call it from a function of your own") from None


def _check_options(name: str, function: Callable[..., Any], options: ToolOptions) -> None:
    for option, value in options._asdict().items():
        is_flag = option in ("read_only", "idempotent", "approve")
        takes_function = option != "idempotent"
        if not ((isinstance(value, bool) if is_flag else value is None) or (takes_function and callable(value))):
            wanted = " or ".join(["True or False"] * is_flag + ["a function"] * takes_function)
            raise SchemaError(f"{name}: {option}= must be {wanted}, not {brief(value)}")
    if options.read_only is True and options.approve:
        text = f"{name}: a read_only tool may run again, but a vote covers one call"
        raise SchemaError(f"{text}; leave out read_only=True")
    for option, callback in (("read_only", options.read_only), ("approve", options.approve), ("key", options.key)):
        if callable(callback):
            _check_callback(f"{name}: {option}=", callback, without_partial(function))
    if options.edited is not None:
        _check_edited(name, options.edited)


def _check_edited(name: str, edited: Callable[..., Any]) -> None:
    """Raises unless `edited=` is a sync function of two values, or that would show only after the action."""
    if is_async(edited):
        raise SchemaError(f"{name}: edited= cannot be async; use a plain function")
    try:
        inspect.signature(edited).bind("result", "arguments")
    except TypeError, ValueError:
        raise SchemaError(f"{name}: edited= must take two values; write edited=lambda result, arguments: …") from None


def _check_callback(what: str, callback: Callable[..., Any], function: Callable[..., Any]) -> None:
    if is_async(callback):
        raise SchemaError(f"{what} cannot be async; use a plain function")
    own = inspect.signature(function).parameters
    if any(parameter.kind is parameter.VAR_KEYWORD for parameter in own.values()):
        return
    names = [*own] if owner_of(function) is None else [SELF, *own]
    for name, parameter in inspect.signature(callback).parameters.items():
        is_variadic = parameter.kind in (parameter.VAR_KEYWORD, parameter.VAR_POSITIONAL)
        if name not in (*names, TOOL_NAME) and parameter.default is parameter.empty and not is_variadic:
            text = f"{what} takes {name!r}, but the tool has only: {', '.join(names) or 'no parameters'}"
            raise SchemaError(f"{text}. If the rule is for several tools, give {name} a default")
