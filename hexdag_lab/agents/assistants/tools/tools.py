"""The table of tools, and the one way to call them: `call` checks the arguments and cuts the answer to its tokens.

A tool is a function that takes a `Toolbox` and JSON arguments, and returns a dict. Its signature and docstring are what
a model sees. Some names have a meaning here:

    tokens, page   arguments that every reading tool gets; the function declares them only if it needs them
    seconds        an argument that every waiting tool gets, limited to `MOST_WAIT`
    images         a key of the answer with PNG files in base64, which are sent beside it
"""

from __future__ import annotations

import asyncio
import inspect
import json
import time
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, wraps
from typing import Any, NamedTuple, get_type_hints

from pydantic import BaseModel, ConfigDict, ValidationError, create_model

from hexdag_lab.core.base.errors import HexdagError, Refused

from . import study_tools, team_tools
from .fixes import problem_of
from .pages import Wait, as_text, compact, page_of, size_of
from .toolbox import WAIT, Toolbox, problems, sentence

TOKENS, LEAST_TOKENS, MOST_TOKENS = 3000, 150, 20_000  #: of one answer
MOST_WAIT = 50.0  #: seconds; most hosts give a tool a minute
_CUT = "the rest is left out; `outcome` shows a proposal in full, and `experiments` an experiment"


@dataclass(frozen=True)
class Tool:
    """A tool for agents.

    Attributes:
        function: Does the work. Its name is the tool's.
        reads: Whether it changes nothing, so that it can be called again for another page.
        waits: Whether it returns a `Wait`.
        counted: Whether its calls count for the rate limit. A study has limits of its own.
        runs_code: Whether it runs code that no person has approved, so that only a sandbox limits what it does.
    """

    function: Callable[..., dict[str, Any] | Wait]
    reads: bool = False
    waits: bool = False
    counted: bool = True
    runs_code: bool = False

    @property
    def name(self) -> str:
        return self.function.__name__

    @property
    def description(self) -> str:
        return " ".join((self.function.__doc__ or "").split())

    @cached_property
    def schema(self) -> dict[str, Any]:
        """The JSON schema of its arguments."""
        return dict(compact(self._model.model_json_schema()))

    @cached_property
    def parameters(self) -> list[inspect.Parameter]:
        """The function's parameters after the toolbox."""
        return list(inspect.signature(self.function).parameters.values())[1:]

    @cached_property
    def _model(self) -> type[BaseModel]:
        hints = get_type_hints(self.function, include_extras=True)
        fields: dict[str, Any] = {
            one.name: (hints[one.name], ... if one.default is one.empty else one.default) for one in self.parameters
        }
        if self.waits:
            fields.setdefault("seconds", (float, WAIT))
        if self.reads or self.waits:
            fields.setdefault("tokens", (int, TOKENS))
        if self.reads:
            fields.setdefault("page", (int, 1))
        return create_model(self.name, __config__=ConfigDict(extra="forbid", allow_inf_nan=False), **fields)

    def checked(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Return all arguments, converted and within their limits. Raises `Refused` for wrong or unknown ones."""
        fields, given = self._model.model_fields, dict(arguments)
        for name in given.keys() & fields.keys():
            value = given[name]
            if value is None and not fields[name].is_required():
                del given[name]
            elif isinstance(value, str) and fields[name].annotation is not str and value.lstrip()[:1] in ("[", "{"):
                with suppress(ValueError, RecursionError):  # some hosts send lists and objects as text
                    given[name] = json.loads(value)
        try:
            found = dict(self._model.model_validate(given))
        except ValidationError as error:
            text = "; ".join(map(sentence, error.errors(include_url=False)[:5]))
            takes = ", ".join(name if field.is_required() else f"[{name}]" for name, field in fields.items())
            raise Refused(text, rule="arguments", fix=f"`{self.name}` takes {takes}") from error
        limits = {"tokens": (LEAST_TOKENS, MOST_TOKENS), "seconds": (0, MOST_WAIT), "page": (1, MOST_TOKENS)}
        return found | {name: min(max(found[name], low), high) for name, (low, high) in limits.items() if name in found}


@wraps(Toolbox.outcome)
def _outcome(toolbox: Toolbox, proposal: str, seconds: float) -> Wait:
    return Wait(toolbox.done(proposal), lambda: toolbox.outcome(proposal, 0))


TOOLS: Mapping[str, Tool] = {
    tool.name: tool
    for tool in (
        Tool(Toolbox.runs, reads=True),
        Tool(Toolbox.get_dag, reads=True),
        Tool(Toolbox.node, reads=True),
        Tool(Toolbox.source, reads=True),
        Tool(Toolbox.why, reads=True),
        Tool(Toolbox.metrics, reads=True),
        Tool(Toolbox.versions, reads=True),
        Tool(Toolbox.diff, reads=True),
        Tool(Toolbox.compare, reads=True),
        Tool(Toolbox.bad_cases, reads=True),
        Tool(Toolbox.catalogue, reads=True),
        Tool(Toolbox.inbox, reads=True),
        Tool(Toolbox.proposal, reads=True),
        Tool(_outcome, reads=True, waits=True),
        Tool(Toolbox.propose_code),
        Tool(Toolbox.edit),
        Tool(Toolbox.propose),
        Tool(Toolbox.set_params),
        Tool(Toolbox.retry),
        Tool(Toolbox.rerun),
        Tool(Toolbox.revert),
        Tool(Toolbox.ask),
        Tool(Toolbox.withdraw),
        Tool(Toolbox.vote),
        Tool(Toolbox.answer),
        Tool(study_tools.study, reads=True, counted=False),
        Tool(study_tools.experiment, waits=True, counted=False, runs_code=True),
        Tool(study_tools.experiments, reads=True, counted=False),
        Tool(study_tools.inspect, reads=True, waits=True, counted=False, runs_code=True),
        Tool(study_tools.finish_study, waits=True, counted=False, runs_code=True),
        Tool(team_tools.note),
        Tool(team_tools.flag),
        Tool(team_tools.leave_study, counted=False),
    )
}
#: all that an agent needs in a study
STUDY_TOOLS = (
    "study",
    "experiment",
    "experiments",
    "inspect",
    "note",
    "flag",
    "leave_study",
    "finish_study",
    "source",
    "withdraw",
)


def only(names: Iterable[str]) -> dict[str, Tool]:
    """Return the part of the table with these names."""
    return {name: TOOLS[name] for name in names}


class ToolAnswer(NamedTuple):
    """The result of a call.

    Attributes:
        data: The answer, within its tokens.
        images: PNG files in base64.
        failed: Whether the call was wrong or could not be made. A proposal that the lab refuses is an ordinary answer.
    """

    data: dict[str, Any]
    images: tuple[str, ...] = ()
    failed: bool = False

    @property
    def text(self) -> str:
        """The answer as the JSON that a model reads."""
        return as_text(self.data)


async def call(
    toolbox: Toolbox, name: str, arguments: Mapping[str, Any], *, tools: Mapping[str, Tool] = TOOLS
) -> ToolAnswer:
    """Call one of `tools` on a thread. The answer also brings the news of the agent's proposals, as far as they fit."""
    tokens, began = TOKENS, time.monotonic()
    try:
        await asyncio.to_thread(toolbox.enter, counted=name not in tools or tools[name].counted)
        if name not in tools:
            raise Refused(f"there is no tool {name!r}", rule="tool", fix=f"call one of {', '.join(tools)}")
        tool = tools[name]
        given = tool.checked(arguments)
        tokens, page = given.get("tokens", TOKENS), given.get("page", 1)
        own = {one.name: given[one.name] for one in tool.parameters}
        whole = await asyncio.to_thread(tool.function, toolbox, **own)
        if isinstance(whole, Wait):
            await _wait(whole.until, max(0, began + given["seconds"] - time.monotonic()) if page == 1 else 0)
            whole = await asyncio.to_thread(whole.then)
        return await asyncio.to_thread(_answer, toolbox, tool, whole, tokens, page)
    except (HexdagError, ValueError, TimeoutError, OSError) as error:
        return ToolAnswer(page_of(problems(problem_of(error)), tokens, more="the rest is left out"), failed=True)


async def _wait(future: Future[Any], seconds: float) -> None:
    done = asyncio.wrap_future(future)
    try:
        await asyncio.wait([done], timeout=seconds)
    finally:
        ended = not done.cancel()
    if ended:
        done.result()


def _answer(toolbox: Toolbox, tool: Tool, whole: dict[str, Any], tokens: int, page: int) -> ToolAnswer:
    images = tuple(whole.pop("images", ()))
    data = page_of(whole, tokens, page, more="" if tool.reads else _CUT)
    news = toolbox.news(tokens - size_of(data | {"news": []}))
    return ToolAnswer(data | {"news": news} if news else data, images if page == 1 else ())
