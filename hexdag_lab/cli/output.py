"""Everything that a command prints passes through here, so no command has to clean text itself."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from typing import TYPE_CHECKING, Any, TextIO, cast

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.urls import has_password, without_password
from hexdag_lab.runtime.stream_encoding import tolerate_any_text

if TYPE_CHECKING:
    from rich.console import Console


class _SafeStream:
    """A standard stream that writes no escape codes or direction marks, and applies `replacements`."""

    def __init__(self, stream: TextIO, replacements: Mapping[str, str]) -> None:
        self.unfiltered, self._replacements = stream, replacements

    def write(self, text: str) -> int:
        shown = text
        for secret, replacement in self._replacements.items():
            shown = shown.replace(secret, replacement)
        self.unfiltered.write(safe(shown))
        return len(text)

    def writelines(self, lines: Iterable[str]) -> None:
        self.write("".join(lines))

    def __getattr__(self, name: str) -> Any:
        return getattr(self.unfiltered, name)


@contextmanager
def safe_output(arguments: Iterable[str]) -> Iterator[None]:
    """Filter the standard streams. An error that quotes a URL among `arguments` shows it without its password."""
    tolerate_any_text()
    values = [word.partition("=")[2] if word.startswith("-") else word for word in arguments]
    urls = [value for value in values if "://" in value and has_password(value)]
    hidden = {quoted: without_password(url) for url in urls for quoted in (url, repr(url)[1:-1])}
    out, err = cast(TextIO, _SafeStream(sys.stdout, {})), cast(TextIO, _SafeStream(sys.stderr, hidden))
    with redirect_stdout(out), redirect_stderr(err):
        yield


def screen(*, stderr: bool = False) -> Console:
    """Return a console for tables and colours. It filters text itself, and its own escape codes pass."""
    from hexdag_lab.views.render.terminal import SafeConsole  # many commands do not need rich

    stream = sys.stderr if stderr else sys.stdout
    return SafeConsole(getattr(stream, "unfiltered", stream))
