"""`Messenger`: tells people by a message where they are: Slack, Teams, mail, a telephone, through the package apprise.

The address of a service has its password, so it gets into no log or text; only its kind does, as "slack".
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from importlib.util import find_spec
from typing import Any
from urllib.parse import quote

from ...core.base.errors import HexdagError, SchemaError
from .notices import Notice, as_message
from .notifier import NotDelivered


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
