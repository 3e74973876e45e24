"""Finds the messages that an object of any library keeps, so that no attempt continues another's conversation."""

from __future__ import annotations

from collections import deque
from typing import Any

from hexdag_lab.core.dag.code.identity.clients.unpicklable import attributes_of, is_instance

from .global_objects import ObjectPart, tool_options, walk_globals

MAX_PARTS = 500  #: of one global
MAX_DEPTH = 3  #: as in `desk.chat.memory.messages`


def is_conversation(value: Any) -> bool:
    """Return whether a value is a list of messages."""
    messages = last_items(value) if type(value) in (list, deque) else []
    return any("role" in (message if type(message) is dict else attributes_of(message)) for message in messages)


def last_items(values: list[Any] | deque[Any]) -> list[Any]:
    return (values if isinstance(values, list) else list(values))[-3:]


def count_messages(value: Any) -> int:
    """Return how many messages are in the objects that a value reaches; -1 if another thread is changing those."""
    try:
        parts = [part for of_global in walk_globals(value, _is_entered, MAX_PARTS) for part in of_global]
        return sum(len(part.value) for part in parts if _is_kept_by_object(part))
    except RuntimeError:
        return -1


def _is_entered(part: ObjectPart) -> bool:
    return part.depth < MAX_DEPTH and tool_options(part.value) is None


def _is_kept_by_object(part: ObjectPart) -> bool:
    return is_conversation(part.value) and any(is_instance(holder.value) for holder in part.holders())
