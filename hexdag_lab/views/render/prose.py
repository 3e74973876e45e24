"""Our sentences as HTML, for pages that have no script."""

from __future__ import annotations

import re
from html import escape

_CODE = re.compile(r"`([^`]+)`")  # as in static/review/controls.tsx


def prose_html(text: str) -> str:
    """Escape a text, and show what it has between backticks as code."""
    return _CODE.sub(r"<code>\1</code>", escape(text))
