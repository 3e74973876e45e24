"""The buttons *Rewind to here* and *Edit* of a conversation."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.lab import Run
from hexdag_lab.lab.run import rewind_as
from hexdag_lab.lab.trial_plans import AS_RECORDED
from hexdag_lab.runtime.publish.conversations.reader import ConversationReader
from hexdag_lab.support.typed_values import parse_value
from hexdag_lab.views.model.messages import DoRewind


def rewind(run: Run, message: DoRewind, *, by: str, via: str) -> str:
    """Start the trial, and return its id."""
    if by != run.feed.state.owner:
        raise SchemaError(f"{by} may not rewind run {run.id}; ask its owner, {run.feed.state.owner}")
    node, item = str(message["node"]), message["item"]
    reader = ConversationReader(node)
    reader.read(run.view, item)
    # By its id, because an index could be that of a later pass.
    index = next((at for at, step in enumerate(reader.steps) if step.id == message["step"]), None)
    if index is None:
        raise SchemaError(f"{node} has run again since; choose a step of its new conversation")
    result = AS_RECORDED
    if "result" in message:
        step = reader.steps[index]
        result = _typed_like(reader.values.get(step.id, step.result), str(message["result"]))
    return rewind_as(run, node, item, index, result, by=by, via=via).id


def _typed_like(recorded: Any, text: str) -> Any:
    """Parse `text` as a value, unless the recorded result was text: then it stays text, even if it looks like JSON."""
    if isinstance(recorded, str):
        return text
    with suppress(ValueError):
        return parse_value(text)
    if recorded is None:
        return text
    raise SchemaError(
        f"the recorded result is of type {type(recorded).__name__}; write valid JSON, with text in quotes"
    )
