"""Checks the `tools=` of an `LLMAgent`. Classes of pydantic-ai are known by their names, since it is slow to import."""

from __future__ import annotations

import inspect
from collections import Counter
from collections.abc import Iterable
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.worker.steps.bound_call import ToolOptions
from hexdag_lab.worker.steps.marks import options_of


def checked_tools(agent: str, given: Any) -> tuple[Any, ...]:
    """Return an agent's tools as a tuple. Raises `SchemaError` unless all are marked, and have different names."""
    tools = tuple(given) if isinstance(given, list | tuple) else (given,)
    names = Counter[str]()
    for tool in tools:
        functions = _functions_of(tool)
        if functions is None:
            text = f"{agent}: tools takes functions, and tools and toolsets of pydantic-ai, not {brief(tool)}"
            raise SchemaError(f"{text}; call it from a function of your own, and put @hx.tool on that")
        for name, function in functions.items():
            if options_of(function) is None:
                text = f"{agent}: the tool {name} is not marked, so it would act again after a crash, and in a dry run"
                fix = "put @hx.tool on it, or @hx.tool(read_only=True) if it changes nothing, or pass hx.tool(…) of it"
                raise SchemaError(f"{text}; {fix}")
        names.update(list(functions))
    if twice := [name for name, count in names.items() if count > 1 and name != "MarkedToolset"]:
        raise SchemaError(f"{agent} has two tools named {twice[0]}; rename one with hx.tool(name=…)")
    return tools


def has_action(tools: Iterable[Any]) -> bool:
    """Whether one of these tools may change something."""
    functions = (function for tool in tools for function in (_functions_of(tool) or {}).values())
    return any((options_of(function) or ToolOptions()).read_only is not True for function in functions)


def has_unasked_action(tools: Iterable[Any]) -> bool:
    """Whether one of these tools can change something without any vote."""
    functions = (function for tool in tools for function in (_functions_of(tool) or {}).values())
    marks = (options_of(function) or ToolOptions() for function in functions)
    return any(options.read_only is not True and not options.approve for options in marks)


def conditional_tools(tools: Iterable[Any]) -> tuple[str, ...]:
    """Return the names of the actions whose `approve=` is a function, which may let a call run without a vote."""
    names = []
    for tool in tools:
        for name, function in (_functions_of(tool) or {}).items():
            options = options_of(function) or ToolOptions()
            if options.read_only is not True and callable(options.approve):
                names.append(name)
    return tuple(sorted(names))


def names_of_tools(tools: Iterable[Any]) -> tuple[str, ...]:
    """Return the names of tools for a planner, and which of them act. Only a server knows the names in its toolset."""
    names = []
    for tool in tools:
        for name, function in (_functions_of(tool) or {}).items():
            label = "those of a toolset" if name == "MarkedToolset" else name
            names.append(label + _marks_text(options_of(function) or ToolOptions()))
    return tuple(dict.fromkeys(names))


def _marks_text(options: ToolOptions) -> str:
    marks = []
    if options.read_only is not True:
        marks.append("may act" if options.read_only else "acts")
    if options.approve:
        marks.append("needs approval" if options.approve is True else "may need approval")
    return f" [{' and '.join(marks)}]" if marks else ""


def _functions_of(tool: Any) -> dict[str, Any] | None:
    """Return the functions that a tool or a toolset calls, by name; None if it is neither."""
    kinds = {kind.__name__ for kind in type(tool).__mro__ if kind.__module__.startswith("pydantic_ai.")}
    if "Tool" in kinds:
        return {tool.name: tool.function}
    if "FunctionToolset" in kinds:
        return {name: each.function for name, each in tool.tools.items()}
    if "AbstractToolset" in kinds:
        return {type(tool).__name__: getattr(tool, "marked", None)}
    if inspect.isroutine(tool):
        return {tool.__name__: tool}
    return None
