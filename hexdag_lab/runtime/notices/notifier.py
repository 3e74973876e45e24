"""`Notifier`: looks at runs once a second in its own thread, and sends notices to people.

It only reads published states, so no run waits for it or fails because of it. A failed notice is sent again at growing
intervals, and finally given up, which is logged and counted. After a crash, the notices that still hold are sent again,
under the same ids. Only those of a series are not: see `ToldSeries`.
"""

from __future__ import annotations

import logging
import re
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from importlib.util import find_spec
from typing import Any
from urllib.parse import quote

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.machine.state import RunState

from .notices import DECISIONS, Notice, as_message, notices
from .told import ToldSeries

PACE = 1.0  #: seconds between looks, and before the second try of a notice; twice as many before each further one
TRIES = 8  #: of one notice, over about two minutes
QUIET_LOOKS = 600  #: until a person hears of more calls of a tool, while those of the last notice still wait
_log = logging.getLogger(__name__)


class NotDelivered(HexdagError):
    """A notice did not arrive; `again`: it may do so later."""

    def __init__(self, text: str, again: bool) -> None:
        self.again = again
        super().__init__(text)


class Notifier:
    """Tells what `deliver` takes, which raises `NotDelivered`. `name` says in logs which door this is; `wanted`: which
    notices it tells, by default those that want a decision.

    sent    notices that have arrived;  failed  tries that have not;  lost  notices that were given up
    trouble what the last try said; empty after one that arrived
    """

    def __init__(
        self, states: Callable[[], Iterable[RunState]], deliver: Callable[[Notice], None], name: str,
        pace: float = PACE, wanted: Callable[[Notice], bool] = lambda notice: notice.is_among(DECISIONS),
        *, series: ToldSeries | None = None,
    ) -> None:  # fmt: skip
        self._states, self._deliver, self._name, self._pace = states, deliver, name, pace
        self._wanted, self._since = wanted, time.time()
        self._series = series or ToldSeries()
        self.sent = self.failed = self.lost = 0
        self.trouble = ""
        self._told: set[str] = set()
        self._bundles: dict[str, tuple[frozenset[str], float]] = {}  # by topic: what was last told, and when
        self._tried: dict[str, tuple[int, float]] = {}  # id -> tries so far, and when the next one is due (monotonic)
        self._ended = threading.Event()
        threading.Thread(target=self._main, name="hexdag-notifier", daemon=True).start()

    def end(self) -> None:
        """Tell nothing more; returns at once."""
        self._ended.set()

    def _main(self) -> None:
        while not self._ended.is_set():
            try:
                self._look()
            except Exception:  # an error here must not affect the run
                _log.exception("notices for %s could not be created", self._name)
            self._ended.wait(self._pace)

    def _look(self) -> None:
        """Sends the notices that are due and not yet delivered. Stops at the first that has to be retried."""
        found = (notice for state in self._states() for notice in notices(state, time.time(), self._since))
        wanted = {notice.id: notice for notice in found if self._wanted(notice)}
        self._told &= wanted.keys()  # the others are decided, so nobody needs these notices any more
        self._tried = {id_: tried for id_, tried in self._tried.items() if id_ in wanted}
        topics = {notice.topic for notice in wanted.values()}
        self._bundles = {topic: told for topic, told in self._bundles.items() if topic in topics}
        for id_, notice in wanted.items():
            tries, due = self._tried.get(id_, (0, 0.0))
            if id_ in self._told or due > time.monotonic() or self._is_known(notice):
                continue
            if self._ended.is_set() or not self._try(notice, tries + 1):
                return  # if the service is down, later notices would fail as well; check the runs before the next try
            self._bundles[notice.topic] = notice.covers, time.monotonic()

    def _is_known(self, notice: Notice) -> bool:
        """Whether the person has heard of all in a bundle, or recently of a part that still waits."""
        if notice.series:
            return not self._series.is_due(notice, time.time())
        told, at = self._bundles.get(notice.topic, (frozenset(), 0.0))
        if told.isdisjoint(notice.covers):
            return False
        return notice.covers <= told or time.monotonic() < at + QUIET_LOOKS * self._pace

    def _try(self, notice: Notice, tries: int) -> bool:
        """Whether a notice is done with: it has arrived, or is given up."""
        try:
            self._deliver(notice)
        except NotDelivered as error:
            return self._missed(notice, tries, error)
        except Exception as error:  # a bug here must not hold up the other notices
            return self._missed(notice, tries, NotDelivered(f"{type(error).__name__}: {error}", again=False))
        if self.trouble:
            _log.warning("%s takes notices again", self._name)
        self.trouble = ""
        if notice.series:
            self._series.record(notice, time.time())
        self.sent += 1
        self._told.add(notice.id)
        return True

    def _missed(self, notice: Notice, tries: int, error: NotDelivered) -> bool:
        """Schedules another try of an undelivered notice and returns False, or drops it and returns True."""
        if not self.trouble:  # once, and not for every try
            _log.warning("%s is not accepting notices, retrying: %s", self._name, error)
        self.trouble = str(error)
        self.failed += 1
        if error.again and tries < TRIES:
            self._tried[notice.id] = (tries, time.monotonic() + self._pace * 2 ** (tries - 1))
            return False
        _log.error("notice %s was dropped after %d attempts: %s", notice.id, tries, error)
        self.lost += 1
        self._told.add(notice.id)
        return True

    def __repr__(self) -> str:
        return f"<Notifier {self._name}: {self.sent} sent, {self.failed} failed, {self.lost} lost>"


# -- `Messenger`: tells people by a message where they are: Slack, Teams, mail, a telephone, through the package
# apprise.
# The address of a service has its password, so it gets into no log or text; only its kind does, as "slack".


@dataclass(frozen=True)
class Messenger:
    """An address of apprise (https://appriseit.com): "slack://…", "mailto://…", "workflows://…".

    Needs the extra `notify`. Raises `HexdagError` without it, and `SchemaError` for an address that apprise does not
    know."""

    url: str = field(repr=False)

    def __post_init__(self) -> None:
        if find_spec("apprise") is None:
            raise HexdagError("messages need the package apprise; in a clone, run pip install '.[notify]'")
        if self._service() is None:
            text = f"{self.host!r} is not a service that apprise supports, or its address is incomplete"
            raise SchemaError(f"{text}; see https://appriseit.com/services")

    @property
    def host(self) -> str:
        """The kind of service, without the parts of the address that may be secret."""
        return re.split(r"[:/@]", str(self.url))[0][:40]

    def _service(self) -> Any:
        import apprise

        return apprise.Apprise.instantiate(self.url, suppress_exceptions=True)

    def deliver(self, notice: Notice) -> None:
        """Send a notice as text. Raises `NotDelivered`."""
        import apprise

        service = self._service()
        markdown = service.resolve_format("text") == "markdown"
        title, text = _as_markdown(notice.body) if markdown else as_message(notice.body)
        # Without `body_format`, services take the text for their own markup. An empty text would be refused.
        if not apprise.Apprise(service).notify(
            title=title, body=text or title, body_format="markdown" if markdown else "text"
        ):
            raise NotDelivered(f"{self.host} did not accept the message", again=True)


def _as_markdown(body: dict[str, Any]) -> tuple[str, str]:
    """A notice for services that read everything as Markdown, as Teams does.

    Left to itself, apprise would escape the link, but not the title."""
    from apprise.conversion import text_to_markdown

    title, text = as_message({**body, "link": ""})
    lines = list(map(text_to_markdown, text.splitlines()))
    if link := body.get("link"):
        lines.append(f"[Open in the dashboard]({quote(link, safe='%:/?#[]@&=+,;')})")
    return re.sub(r"[\\`*_~<>\[\]{}]", r"\\\g<0>", title), "\n\n".join(lines)
