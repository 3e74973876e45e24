"""Notes the requests that an action sends. Its exception often does not tell what the other side has taken."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache

from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.known_reads import LOGIN_PATH
from hexdag_lab.model_calls.outgoing import Outgoing, watcher_finders
from hexdag_lab.model_calls.recorder import current_steps

from .arguments import digest_of


class RepeatStopped(BaseException):
    """Ends a repeat that is not harmless after all. A BaseException, so that no fallback of the tool acts on it."""


class SentRequests:
    """The `Watcher` of one try of an action.

    Args:
        earlier_keys: If it repeats a try unasked, the `key_of` each POST of that.

    Attributes:
        additive_writes: Those of its `writes` that are not idempotent by themselves.
        is_stopped: Whether it was about to send another write in place of one of those.
    """

    def __init__(self, earlier_keys: Iterable[str] = ()) -> None:
        self.all: list[Outgoing] = []
        self.writes: list[Outgoing] = []
        self.additive_writes: list[Outgoing] = []
        self.is_stopped = False
        self._earlier_keys = frozenset(earlier_keys)
        self._missing_keys = set(self._earlier_keys)

    def admit(self, request: Outgoing) -> None:
        """Stops a repeat at its first new POST, unless all earlier ones were repeated: then a write is new work."""
        if not (self._missing_keys or self.is_stopped) or not _is_write(request):
            return
        if not request.is_idempotent and key_of(request) not in self._earlier_keys:
            self.is_stopped = True
        if self.is_stopped:
            raise RepeatStopped

    def note(self, request: Outgoing) -> None:
        self.all.append(request)
        if _is_write(request):
            self.writes.append(request)
            self._missing_keys.discard(key_of(request))
            if not request.is_idempotent:
                self.additive_writes.append(request)
        request.forget_body()


def _is_write(request: Outgoing) -> bool:
    return request.may_write and not LOGIN_PATH.search(request.path)


def key_of(request: Outgoing) -> str:
    """Identify a POST by its address and its `Idempotency-Key`; empty if it has none."""
    key = request.headers.get("idempotency-key", "").strip()
    if request.method != "POST" or not key:
        return ""
    return digest_of(request.host, request.path, key)


@cache
def watch_actions() -> None:
    watcher_finders.append(lambda: getattr(current_steps(), "requests", None))
    tap.watch()
