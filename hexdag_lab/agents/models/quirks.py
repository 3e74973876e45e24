"""`ServerQuirks`: what a server has refused, so that the next request does without it.

The name of a deployment or an alias does not tell what its model takes. A refusal does, and costs nothing.
"""

from __future__ import annotations

import json
import re
from dataclasses import replace
from typing import Any, NamedTuple

from pydantic_ai.messages import ModelMessage, ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models import Model, ModelRequestParameters
from pydantic_ai.models.openai import OpenAIChatModel, OpenAIResponsesModel
from pydantic_ai.output import OutputObjectDefinition
from pydantic_ai.providers.openai import OpenAIProvider
from pydantic_ai.settings import ModelSettings

from hexdag_lab.agents.prompts.compact_schema import compact
from hexdag_lab.agents.prompts.portable_schema import portable
from hexdag_lab.model_calls.question import REJECTED, other_limit_field

from .after_results import alternating
from .config import Endpoint
from .errors import refuses_tools, status_of, words_of
from .portable_names import portable_names, portable_parameters, renamed_calls, renamed_messages

_TOO_COMPLEX = re.compile("too many (optional )?parameters|too complex|too many states|grammar is too large", re.I)
_ABOUT_NAMES = re.compile(r"name\b.*\bmatch|array schema missing items")
_ABOUT_ROLES = re.compile(
    r"after role \W*tool|roles must alternate|system message must be at the beginning", re.IGNORECASE
)
_MISTRAL = re.compile(r"(mi[sx]|devs|magis|pix|minis|codes)tral", re.IGNORECASE)
_STRICT_PROVIDERS = ("openai", "azure", "anthropic", "bedrock")
_FENCED = re.compile(r"```(?:json)?\s*(\{.*\})\s*```", re.DOTALL)


class ServerQuirks(NamedTuple):
    """How the requests to one endpoint differ from the usual ones.

    Attributes:
        refuses_temperature: Reasoning models do.
        refuses_schema: DeepSeek takes no "json_schema", so the schema goes into the instructions.
        needs_responses: OpenAI's newer models take tools only in the Responses API.
        limit_field: The name of the token limit, if the usual one was refused.
        refuses_tools: A small model may have no template for them.
        refuses_answer_tool: Gemini cannot force a call with a large schema, so that goes into the instructions.
        needs_portable_names: OpenAI and Anthropic take few characters in a name, also behind a gateway.
        needs_alternation: Mistral, and many chat templates, take a user's message only after an answer.
        ignores_tool_choice: Ollama does, and a server at `url=` may be one. Only hiding the tools stops their calls.
    """

    refuses_temperature: bool = False
    refuses_schema: bool = False
    needs_responses: bool = False
    limit_field: str = ""
    refuses_tools: bool = False
    refuses_answer_tool: bool = False
    needs_portable_names: bool = False
    needs_alternation: bool = False
    ignores_tool_choice: bool = False

    @classmethod
    def foreseen(cls, model: Model, endpoint: Endpoint) -> ServerQuirks:
        """Return those that are known before the first request."""
        return cls(
            needs_portable_names=endpoint.url is None and model.system in _STRICT_PROVIDERS,
            needs_alternation=_MISTRAL.search(endpoint.name) is not None,
            ignores_tool_choice=endpoint.url is not None or model.system == "ollama",
        )

    def after(self, error: Exception, endpoint: Endpoint, sent: dict[str, object]) -> ServerQuirks:
        """Return them with what an error shows about the body that was `sent`. What the user has chosen stays."""
        said = words_of(error)
        needs_responses = "/responses" in said or "OpenAIResponsesModel" in said
        if refuses_tools(error) and not needs_responses:
            return self._replace(refuses_tools=True)
        if _ABOUT_ROLES.search(said):  # llama.cpp says it with a 500
            return self._replace(needs_alternation=True)
        if status_of(error) not in (*REJECTED, None):  # None: pydantic-ai has foreseen the refusal
            return self
        if needs_responses:
            return self._replace(needs_responses=True)
        if sent.get("tool_choice") == "none" and "tool_choice" in said:
            return self._replace(ignores_tool_choice=True)
        if _ABOUT_NAMES.search(said):
            return self._replace(needs_portable_names=True)
        if sent.get("temperature") == 0 and "temperature" in said.lower():
            return self._replace(refuses_temperature=True)
        if _TOO_COMPLEX.search(said):  # Anthropic compiles a schema with at most 24 optional fields
            return self._replace(refuses_schema=True, refuses_answer_tool=True)
        if (
            "response_format" in sent
            and endpoint.output is None
            and ("response_format" in said or "json_schema" in said)
        ):
            return self._replace(refuses_schema=True)
        return self._replace(limit_field=self.limit_field or other_limit_field(sent, said))

    async def request(
        self, model: Model, messages: list[ModelMessage], settings: ModelSettings, parameters: ModelRequestParameters
    ) -> ModelResponse:
        """Send a request as the server takes it. Its answer has the usual names, so a recording plays without this."""
        model, settings, parameters = self.adapt(model, settings, parameters)
        if self.needs_alternation:
            messages = alternating(messages)
        if not self.needs_portable_names:
            return await model.request(messages, settings, parameters)
        new_names = portable_names(parameters)
        parameters = portable_parameters(parameters, new_names)
        response = await model.request(renamed_messages(messages, new_names), settings, parameters)
        return renamed_calls(response, {new: old for old, new in new_names.items()})

    def adapt(
        self, model: Model, settings: ModelSettings, parameters: ModelRequestParameters
    ) -> tuple[Model, ModelSettings, ModelRequestParameters]:
        """Return the model, the settings and the form of a request as the server takes them."""
        settings = settings.copy()
        if self.refuses_temperature and settings.get("temperature") == 0:
            del settings["temperature"]
        if self.ignores_tool_choice and settings.get("tool_choice") == "none":
            del settings["tool_choice"]
            parameters = replace(parameters, function_tools=[])
        if self.refuses_tools:
            parameters = replace(parameters, function_tools=[])
        if self.refuses_tools or self.refuses_answer_tool:
            parameters = _with_answer_as_text(parameters, model)
        if self.refuses_schema and parameters.output_mode == "native":
            parameters = replace(parameters, output_mode="prompted")
        if isinstance(model, OpenAIChatModel) and self.needs_responses:
            model = OpenAIResponsesModel(model.model_name, provider=OpenAIProvider(openai_client=model.client))
        elif self.limit_field:
            own_fields: Any = settings.get("extra_body") or {}
            settings["extra_body"] = {**own_fields, self.limit_field: settings.pop("max_tokens")}
        return model, settings, parameters


def _with_answer_as_text(parameters: ModelRequestParameters, model: Model) -> ModelRequestParameters:
    """Return a request whose form is no tool. `with_answer_as_call` turns its answer into the call that was due."""
    if len(parameters.output_tools) != 1:
        return parameters
    (tool,) = parameters.output_tools
    return replace(
        parameters,
        output_mode="native" if model.profile.get("supports_json_schema_output") else "prompted",
        output_object=OutputObjectDefinition(tool.parameters_json_schema, tool.name),
        output_tools=[],
        allow_text_output=True,
    )


def with_portable_form(parameters: ModelRequestParameters, endpoint: Endpoint) -> ModelRequestParameters:
    """Return a request whose form each provider takes, also behind a gateway."""
    sent = compact if endpoint.url is None else portable
    tools = [
        replace(tool, parameters_json_schema=sent(tool.parameters_json_schema)) for tool in parameters.output_tools
    ]
    form = parameters.output_object
    if form is not None:
        form = replace(form, json_schema=sent(form.json_schema))
    return replace(parameters, output_tools=tools, output_object=form)


def with_answer_as_call(response: ModelResponse, parameters: ModelRequestParameters) -> ModelResponse:
    """A server that ignores `tool_choice` returns the answer's JSON as text. Return it as the call that was due."""
    if len(parameters.output_tools) != 1 or response.tool_calls:
        return response
    text = (response.text or "").strip()
    if not text.startswith("{") and (fenced := _FENCED.search(text)):
        text = fenced[1]
    try:
        answer = json.loads(text)
    except ValueError, RecursionError:
        return response
    if not isinstance(answer, dict):
        return response
    others = [part for part in response.parts if not isinstance(part, TextPart)]
    return replace(response, parts=[*others, ToolCallPart(parameters.output_tools[0].name, text)])
