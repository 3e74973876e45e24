"""`GatewayModel`: a model in OpenAI's chat format, whose server gets back the reasoning that it has signed.

A gateway refuses the results of a tool's call if the call comes without that reasoning:
https://openrouter.ai/docs/guides/best-practices/reasoning-tokens#preserving-reasoning
https://docs.litellm.ai/docs/reasoning_content#tool-calling-with-thinking
"""

from dataclasses import replace
from http import HTTPStatus
from typing import Any, cast, override

from openai.types.chat import ChatCompletion, ChatCompletionMessageParam
from pydantic_ai.exceptions import ModelHTTPError
from pydantic_ai.messages import ModelMessage, ModelResponse
from pydantic_ai.models import ModelRequestParameters
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.settings import ModelSettings

REASONING_FIELDS = ("reasoning_details", "thinking_blocks")  #: those of OpenRouter and of LiteLLM
#: In the `provider_details` of an answer, which are stored with it. Has those "fields", and the "model" that was asked.
_REASONING = "hexdag_lab_reasoning"


class GatewayModel(OpenAIChatModel):
    """Sends the fields only to the address and the model that have given them, since a fallback would refuse them."""

    @override
    async def request(
        self,
        messages: list[ModelMessage],
        model_settings: ModelSettings | None,
        model_request_parameters: ModelRequestParameters,
    ) -> ModelResponse:
        try:
            return await super().request(messages, model_settings, model_request_parameters)
        except ModelHTTPError as error:
            # Claude binds a signature to all earlier messages, so it is void once a result in those has been cut.
            is_void = error.status_code == HTTPStatus.BAD_REQUEST and "signature" in str(error.body).lower()
            if not is_void or not any(map(self._own_fields, messages)):
                raise
        return await super().request(list(map(_without_reasoning, messages)), model_settings, model_request_parameters)

    @override
    def _process_provider_details(self, response: ChatCompletion) -> dict[str, Any] | None:
        details = super()._process_provider_details(response) or {}
        extra_fields = response.choices[0].message.model_extra or {}
        if fields := {name: extra_fields[name] for name in REASONING_FIELDS if extra_fields.get(name)}:
            details[_REASONING] = {"model": self.model_name, "fields": fields}
        return details

    @override
    def _map_model_response(self, message: ModelResponse) -> ChatCompletionMessageParam | None:
        sent = super()._map_model_response(message)
        if sent is None:
            return None
        return cast(ChatCompletionMessageParam, {**sent, **self._own_fields(message)})

    def _own_fields(self, message: ModelMessage) -> dict[str, Any]:
        if not isinstance(message, ModelResponse) or message.provider_url != self.base_url:
            return {}
        reasoning = (message.provider_details or {}).get(_REASONING)
        if reasoning is None or reasoning["model"] != self.model_name:
            return {}
        return dict(reasoning["fields"])


def _without_reasoning(message: ModelMessage) -> ModelMessage:
    return replace(message, provider_details=None) if isinstance(message, ModelResponse) else message
