"""`SharedObjects`: finds out that items which run at once change one global object, as they do an agent's messages.

Counters and caches are harmless. So numbers and new keys do not count, nor does an attribute that is filled once.
Between items that take turns, only a conversation that goes on counts.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from types import FunctionType
from typing import Any

from hexdag_lab.core.dag.code.identity.clients.libraries import keeps_conversation, library_of
from hexdag_lab.core.dag.code.identity.clients.unpicklable import is_instance
from hexdag_lab.core.dag.code.references import is_own_code
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.pickling.conversations import is_conversation, last_items
from hexdag_lab.pickling.global_objects import ObjectPart, parts_of, tool_options, walk_globals

MAX_PARTS = 500  #: of one global
FIRST_LOOKS = 16  #: after these, only every power of two is taken, so that a long map does not slow down
_HARMLESS = re.compile(r"cache|memo(?!ry)|pool|metric|usage|stats|token", re.IGNORECASE)


class SharedObjects:
    """Watches the globals of a map's function during one attempt."""

    def __init__(self, function: Callable[..., Any], node: str, warn: Callable[[RunNotice], None]) -> None:
        self._node, self._warn = node, warn
        #: Once set, it is the outcome of all items that run or have yet to, as each may get another's data.
        self.failure: Failure | None = None
        self._running: list[Any] = []  # the values of the items
        self._chances = 0
        self._globals: dict[str, ObjectPart] = {}
        self._known: dict[str, str] = {}  # by path
        self._turns = 0
        self._last_messages: dict[str, tuple[int, Any]] = {}  # by path: the length of a conversation, and its end
        with suppress(RuntimeError):  # another attempt changes them meanwhile
            for parts in walk_globals(function, _is_entered, MAX_PARTS):
                if type(parts[0].value) is not FunctionType:
                    self._globals[parts[0].name] = parts[0]
                    self._known.update((part.path, _content(part.value)) for part in parts)

    @contextmanager
    def running(self, item: Any) -> Iterator[None]:
        """Look at the globals before and after an item, if others run too."""
        self._running.append(item)
        self._look()
        try:
            yield
        finally:
            self._look()
            self._look_for_continued_chat()
            del self._running[list(map(id, self._running)).index(id(item))]

    def _look(self) -> None:
        """Finds a global that has changed while several items run. It checks ever more rarely."""
        if not self._globals or len(self._running) < 2 or self.failure is not None:
            return
        self._chances += 1
        if self._chances > FIRST_LOOKS and self._chances.bit_count() > 1:
            return
        for name, root in list(self._globals.items()):
            with suppress(RuntimeError):  # an item changes it at this moment
                if changed := next(filter(self._has_changed, parts_of(root, _is_entered, MAX_PARTS)), None):
                    self.failure = _failure(self._node, name, changed.path)

    def _look_for_continued_chat(self) -> None:
        if len(self._running) > 1 or self._turns >= FIRST_LOOKS or self.failure is not None:
            return
        self._turns += 1
        for name, root in list(self._globals.items()):
            with suppress(RuntimeError):  # another attempt changes it at this moment
                if any(map(self._is_continued, parts_of(root, _is_entered, MAX_PARTS))):
                    del self._globals[name]
                    self._warn(conversation_notice(self._node, name))

    def _is_continued(self, part: ObjectPart) -> bool:
        """Return whether a conversation has grown, and still has the last message of the item before."""
        messages = part.value
        if not is_conversation(messages) or self._has_own_key(part):
            return False
        count, last = self._last_messages.get(part.path, (0, None))
        self._last_messages[part.path] = len(messages), messages[-1]
        return 0 < count < len(messages) and messages[count - 1] is last

    def _has_own_key(self, part: ObjectPart) -> bool:
        return any(holder.path.endswith("]") and holder.path not in self._known for holder in (part, *part.holders()))

    def _has_changed(self, part: ObjectPart) -> bool:
        content = _content(part.value)
        before = self._known.get(part.path)
        if not content or content == before or not _is_working_state(part):
            return False
        if self._has_own_key(part):
            return False
        self._known[part.path] = content
        return bool(before) or is_conversation(part.value) or self._holds_item(part.value)

    def _holds_item(self, value: Any) -> bool:
        values = [value] if type(value) is str else last_items(value)
        texts = [one for one in values if type(one) is str]
        for item in self._running:
            fields = item.values() if type(item) is dict else [item]
            words = [re.escape(str(field)) for field in fields if type(field) in (str, int) and field != ""]
            if any(re.search(rf"(?<!\w){word}(?!\w)", text) for word in words for text in texts):
                return True
        return any(one is item for one in values for item in self._running)


def _is_entered(part: ObjectPart) -> bool:
    """Whether to look inside `part`. A tool is meant to change things, and `own_agents` covers known agents."""
    return not (_HARMLESS.search(part.name) or tool_options(part.value) or keeps_conversation(part.value))


def _content(value: Any) -> str:
    """Return a text that changes with a string or a list; "" for anything else, and for a list of numbers."""
    if type(value) is str:
        return str(hash(value))
    if type(value) not in (list, deque):
        return ""
    last = last_items(value)
    if last and all(type(item) in (int, float) for item in last):
        return ""
    return f"{len(value)} {[hash(item) for item in last if type(item) is str]}"


def _is_working_state(part: ObjectPart) -> bool:
    """Return whether a part is neither a list that collects results, nor a library's private bookkeeping."""
    if is_conversation(part.value):
        return True
    if _HARMLESS.search(part.name):
        return False
    owners = [holder.value for holder in part.holders() if is_instance(holder.value)]
    if not owners:
        return type(part.value) is str
    if all(is_own_code(type(owner)) for owner in owners):
        return True
    return "._" not in part.path and not any(map(library_of, owners))


def conversation_notice(node: str, name: str) -> RunNotice:
    """Return the warning that each item of a map continues the conversation of those before it."""
    text = f"the items of {node!r} share `{name}`, which keeps its conversation"
    fix = "if they must not see each other's messages, create it inside the function"
    return RunNotice(f"{node} shares {name}", f"{text}; {fix}")


def _failure(node: str, name: str, path: str) -> Failure:
    text = f"items of {node!r} that run at once share `{name}` and change `{path}`, so one may get another's data"
    fix = f"create `{name}` inside the function, or let the items take turns with concurrency=1"
    return Failure("SchemaError", f"{text}; {fix}", final=True)
