"""`ServerQuirks`: what a server has refused, so that the next request does without it.

The name of a deployment or an alias does not tell what its model takes. A refusal does, and costs nothing.
"""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from pydantic_ai.models import Model, ModelRequestParameters
from pydantic_ai.models.openai import OpenAIChatModel, OpenAIResponsesModel
from pydantic_ai.providers.openai import OpenAIProvider
from pydantic_ai.settings import ModelSettings

from ..model_calls.question import REJECTED, other_limit_field
from .model_config import Endpoint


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
