"""The notifiers of a lab: see `Lab.notify`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from hashlib import sha256
from typing import Any

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.runtime.notices import notices, webhook
from hexdag_lab.runtime.notices import notifier as notifying
from hexdag_lab.runtime.notices import told as told_series


class Notifiers:
    """One notifier for each address and filter, so that running a cell again sends no notice twice."""

    def __init__(self, states: Callable[[], Iterable[RunState]], in_store: told_series.InStore) -> None:
        self._states = states
        self._in_store = in_store
        self._made: dict[tuple[Any, ...], notifying.Notifier] = {}

    def to(
        self, where: webhook.Webhook | str, person: str | None, about: Iterable[str] | None, link: str
    ) -> notifying.Notifier:
        """The notifier for these arguments. Raises ValueError, and the errors of the service."""
        door = where if isinstance(where, webhook.Webhook) else notifying.Messenger(where)
        kinds = notices.chosen_notices(about, isinstance(door, webhook.Webhook))
        if "token=" in link and person is None:
            text = "the token in the link lets anyone who has it vote; name the recipient"
            raise ValueError(f"{text}, with to=… or --notify PERSON=…")
        key = (door, person, kinds, link)
        if key not in self._made:
            deliver = (lambda notice: door.deliver(notices.linked(notice, link))) if link else door.deliver
            # Enough digits to tell a few addresses apart, and too few to find a password by them.
            address = f"{sha256(door.url.encode()).hexdigest()[:4]} {person or ''}"
            self._made[key] = notifying.Notifier(
                self._states, deliver, door.host,
                wanted=lambda notice: notice.is_among(kinds) and person in (None, notice.body["person"]),
                series=told_series.ToldSeries(self._in_store, address),
            )  # fmt: skip
        return self._made[key]

    def end(self) -> None:
        """Tell nothing more."""
        for notifier in self._made.values():
            notifier.end()
