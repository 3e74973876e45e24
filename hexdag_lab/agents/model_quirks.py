"""`ServerQuirks`: what a server has refused, so that the next request does without it.

The name of a deployment or an alias does not tell what its model takes. A refusal does, and costs nothing.
"""

from __future__ import annotations

import json
import re
from dataclasses import replace
from typing import NamedTuple

from pydantic_ai.messages import ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models import Model, ModelRequestParameters
from pydantic_ai.models.openai import OpenAIChatModel, OpenAIResponsesModel
from pydantic_ai.providers.openai import OpenAIProvider
from pydantic_ai.settings import ModelSettings

from hexdag_lab.model_calls.question import REJECTED, other_limit_field

from .model_config import Endpoint
from .portable_schema import portable

_TOO_COMPLEX = re.compile("too many (optional )?parameters|too complex|too many states|grammar is too large", re.I)
_FENCED = re.compile(r"```(?:json)?\s*(\{.*\})\s*```", re.DOTALL)


class ServerQuirks(NamedTuple):
    """How the requests to one endpoint differ from the usual ones.

    Attributes:
        refuses_temperature: Reasoning models do.
        refuses_schema: DeepSeek takes no "json_schema", so the schema goes into the instructions.
        needs_responses: OpenAI's newer models take tools only in the Responses API.
        limit_field: The name of the token limit, if the usual one was refused.
    """

    refuses_temperature: bool = False
    refuses_schema: bool = False
    needs_responses: bool = False
    limit_field: str = ""

    def after(self, error: Exception, endpoint: Endpoint, sent: dict[str, object]) -> ServerQuirks:
        """Return them with what an error shows about the body that was `sent`. What the user has chosen stays."""
        said = str(getattr(error, "body", error))
        if getattr(error, "status_code", None) not in (*REJECTED, None):  # None: pydantic-ai has foreseen the refusal
            return self
        if "/responses" in said or "OpenAIResponsesModel" in said:
            return self._replace(needs_responses=True)
        if sent.get("temperature") == 0 and "temperature" in said.lower():
            return self._replace(refuses_temperature=True)
        if _TOO_COMPLEX.search(said):  # Anthropic compiles a schema with at most 24 optional fields
            return self._replace(refuses_schema=True)
        if (
            "response_format" in sent
            and endpoint.output is None
            and ("response_format" in said or "json_schema" in said)
        ):
            return self._replace(refuses_schema=True)
        return self._replace(limit_field=self.limit_field or other_limit_field(sent, said))

    def adapt(
        self, model: Model, settings: ModelSettings, parameters: ModelRequestParameters
    ) -> tuple[Model, ModelSettings, ModelRequestParameters]:
        """Return a request as the server takes it. Its answer keeps its form, so a recording plays without this."""
        settings = settings.copy()
        if self.refuses_temperature and settings.get("temperature") == 0:
            del settings["temperature"]
        if self.refuses_schema and parameters.output_mode == "native":
            parameters = replace(parameters, output_mode="prompted")
        if isinstance(model, OpenAIChatModel) and self.needs_responses:
            model = OpenAIResponsesModel(model.model_name, provider=OpenAIProvider(openai_client=model.client))
        elif self.limit_field:
            settings["extra_body"] = {self.limit_field: settings.pop("max_tokens")}
        return model, settings, parameters


def with_portable_form(parameters: ModelRequestParameters) -> ModelRequestParameters:
    """Return a request whose form each provider takes, also behind a gateway."""
    tools = [
        replace(tool, parameters_json_schema=portable(tool.parameters_json_schema)) for tool in parameters.output_tools
    ]
    form = parameters.output_object
    if form is not None:
        form = replace(form, json_schema=portable(form.json_schema))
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
    except (ValueError, RecursionError):
        return response
    if not isinstance(answer, dict):
        return response
    others = [part for part in response.parts if not isinstance(part, TextPart)]
    return replace(response, parts=[*others, ToolCallPart(parameters.output_tools[0].name, text)])
