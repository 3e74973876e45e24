"""What the broker forwards. Even an allowed endpoint could carry data out: providers fetch URLs and run tools."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator

from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.runs.model_calls import ModelRoute
from hexdag_lab.model_calls.formats.format import ApiFormat, Json
from hexdag_lab.model_calls.receipts import options_of
from hexdag_lab.model_calls.request import ModelRequest

MAX_DEPTH = 20  #: of content; real requests have five levels


def find_route(request: ModelRequest, routes: Iterable[ModelRoute]) -> ModelRoute | None:
    return next((route for route in routes if (route.address, route.model) == (request.address, request.model)), None)


def objection_to(request: ModelRequest, route: ModelRoute | None, given_ids: Container[str]) -> str:
    """Return why a request is not forwarded, with the fix; empty if it is.

    Args:
        given_ids: The ids in the answers that this attempt has got.
    """
    if route is None:
        text = f"the run itself has not called {brief(request.model)} at {brief(request.address)}"
        return f"{text}; keep the run's model and address, or call this one in a node of the run first"
    return next(_objections(request, route, given_ids), "")


def _objections(request: ModelRequest, route: ModelRoute, given_ids: Container[str]) -> Iterator[str]:
    """Each reason not to forward a sandbox's request, with its fix."""
    api_format, body = request.format, request.body
    if body.get("model") not in (None, route.model, f"models/{route.model}"):  # Gemini's is in the path
        yield "the request names two models; keep the run's"
    if request.is_signed:
        yield "a sandbox has no credentials of AWS to sign it with; let the run use a key in AWS_BEARER_TOKEN_BEDROCK"
    for name, digest in options_of(request):
        if digest not in route.options:
            yield f"{name} differs from the run's own calls; change only the content, sampling options and tools"
    tools = api_format.tools(body) or []
    are_functions = isinstance(tools, list) and all(
        isinstance(each, dict) and api_format.is_function_tool(each) for each in tools
    )
    if not are_functions or any(body.get(name) not in (None, []) for name in api_format.provider_tool_fields):
        yield "it has a tool that the provider would run; use only function tools"
    for id_ in api_format.referred_ids(body):
        if not isinstance(id_, str) or id_ not in given_ids:
            yield f"it refers to {brief(id_)}, which this attempt was not given; send the content itself"
    for name in api_format.prompt_fields:
        yield from _foreign_content(body.get(name), api_format, MAX_DEPTH)


def _foreign_content(value: object, api_format: ApiFormat, depth: int) -> Iterator[str]:
    """Yield an objection for each part that the provider would have to get from elsewhere."""
    if not depth:
        yield "its content is nested too deeply; send plain messages"
    elif isinstance(value, list):
        for each in value:
            yield from _foreign_content(each, api_format, depth - 1)
    elif isinstance(value, dict):
        yield from _foreign_fields(value)
        kind = value.get("type")
        if kind is not None and (not isinstance(kind, str) or kind not in api_format.part_types):
            yield f"it has content of the type {brief(kind)}; send text, or the data of an image or a file"
        for name, each in value.items():
            if name not in api_format.data_keys:
                yield from _foreign_content(each, api_format, depth - 1)


def _foreign_fields(part: Json) -> Iterator[str]:
    """Each field of a message's part that would make the provider fetch a URL or a stored file."""
    for name, value in part.items():
        word = name.replace("_", "").lower()
        may_be_link = word.endswith(("url", "uri")) or (word in ("filedata", "data") and "://" in str(value)[:100])
        if may_be_link and value is not None and not _is_inline(value):
            yield "it has a URL in place of content; send the data itself"
        if word == "fileid" and value is not None:
            yield "it refers to a file that the provider has stored; send the data itself"
        if word == "type" and name != "type":  # some servers ignore the case of names
            yield f"it has the field {name!r}; write it in lower case"


def _is_inline(value: object) -> bool:
    """Whether `value` is a data URL, or an object, whose fields are checked one by one."""
    return isinstance(value, dict) or (isinstance(value, str) and value.startswith("data:"))
