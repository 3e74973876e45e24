"""`PromptWriter`: the built-in agent for the prompt of a file or of a graph."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from hexdag_lab.agents import Agent
from hexdag_lab.agents.models.config import Endpoint
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.runs.model_calls import ModelRoute
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.judge.built_in_agents.base import BuiltInExperiments
from hexdag_lab.lab.study.study import Study
from hexdag_lab.runtime.artifacts.shipping import Shipping

from .asking import PROVIDERS, route_to
from .search import NO_MODEL, PromptSearch


class PromptWriter(Agent):
    """An agent that rewrites a prompt. It needs no further key, and its calls count in the study's `cost`.

    It lists your labels in a few layouts, and states the form of the answer. Then it shows a model the wrong rows, and
    tries the wording that it gets. It makes at most seven experiments. Of two prompts that do about equally well, it
    keeps the shorter.

    An answer may have 8,000 tokens, so that the model can reason first, or fewer if the money or the server allows no
    more. In a graph, a real key must come from an environment variable. In the tests, a script plays the strong model,
    and the requests for Azure, Anthropic, Gemini and Ollama have not met a real server.

    Args:
        id: Its name in the study.
        model: The model that writes the wordings; a strong one gains more. Defaults to the one that your code asks.
            A plain name is asked at your model's address, with your key. "openai:NAME", "anthropic:NAME" and an
            `Endpoint` have their own.
        url: The address of an OpenAI-compatible server for `model`.
        key: The name of the environment variable with the key for `url`.

    Raises:
        SchemaError: If an argument is not valid, or the key of that model is not set.

    Example:
        >>> study = hx.improve("intents.ipynb", agents=[hx.PromptWriter(model="gpt-6.1-terra")], cost=2)
    """

    def __init__(
        self,
        id: str = "prompts",
        *,
        model: str | Endpoint | None = None,
        url: str | None = None,
        key: str | None = None,
    ) -> None:
        super().__init__(id, role="executor", experiment=PromptWriting(model=_checked_model(id, model, url, key)))


def _checked_model(id_: str, model: object, url: str | None, key: str | None) -> str | Endpoint | None:
    if model is None and url is None and key is None:
        return None
    if not isinstance(model, str | Endpoint) or not model:
        raise SchemaError(f'{id_}: model must be the name of a model, as in model="gpt-6.1-terra", not {model!r:.80}')
    if isinstance(model, str) and url is None and model.partition(":")[0] not in PROVIDERS:
        if key is not None:
            raise SchemaError(f"{id_}: key= is for url=; a plain name is asked with the key of your own model")
        return model
    endpoint = Endpoint(model, url, key) if isinstance(model, str) else model
    if endpoint.url is None and endpoint.host not in PROVIDERS:
        raise SchemaError(f"{id_} cannot ask {endpoint.host}; give the url= of its OpenAI-compatible address")
    route = route_to(endpoint, ())
    if route is not None and route.key_variable and not os.environ.get(route.key_variable):
        raise SchemaError(f"{id_}: {route.key_variable} is not set; set it to the key for {endpoint.name}")
    return endpoint


@dataclass(frozen=True)
class PromptWriting(BuiltInExperiments):
    """The prompt writer's `experiment` function."""

    name = "prompts"
    title = "the prompt writer"
    is_for_prompts = True
    works_one_at_a_time = True

    model: str | Endpoint | None = None

    def route(self, routes: Sequence[ModelRoute]) -> ModelRoute | None:
        """Return the model that writes its wordings."""
        return route_to(self.model, routes) if routes else None

    def warnings(self, dag: Dag, terms: StudyTerms, shipping: Shipping) -> Iterator[str]:
        """Say before a study opens that it has nothing to work on."""
        if not terms.calls.routes:
            yield f"The prompt writer has nothing to do, because {NO_MODEL}."

    def __call__(self, study: Study) -> dict[str, Any] | None:
        return PromptSearch(study, self.route(study.terms.calls.routes)).next_change()
