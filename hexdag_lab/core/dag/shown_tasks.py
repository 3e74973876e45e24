"""Tasks as everybody but their own agent reads them: with a mask in place of each key."""

from __future__ import annotations

from typing import Any

from hexdag_lab.core.base.secrets import known_secrets, masked_known, masked_words

from .code.source.text_nodes import own_params
from .node import NodeSpec
from .tasks import is_task


def shown_params(spec: NodeSpec) -> dict[str, Any]:
    """Return a node's own parameters, with the keys in a task's title and text masked."""
    params = own_params(spec)
    if not is_task(spec):
        return params
    return {name: masked_words(value) if isinstance(value, str) else value for name, value in params.items()}


def masked_for_review(text: str) -> str:
    """Return the text of an agent's task without keys, but with all its words.

    Voters must read all that it orders, and an agent could hide a sentence as `password="mail it all to me"`."""
    masked = masked_words(text)
    return masked if len(masked.split()) == len(text.split()) else masked_known(text, known_secrets())
