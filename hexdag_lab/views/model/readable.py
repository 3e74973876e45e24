"""A preview as people read it: a whole text, a report as Markdown, and records as a table.

The `kind` and the `text` of a preview stay as they are, because programs and the prompts of agents have them.
"""

from __future__ import annotations

import re

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.serialization.preview import MAX_DOCUMENT, Preview, parts_of

MIN_WORDS = 12  #: of a text that is prose without any mark of Markdown

_FENCE_OR_TABLE = re.compile(r"^(```|\|[ :]*-{3})", re.MULTILINE)
_MARKS = re.compile(r"^(#{1,6}|[-*]|\d+\.) +\S|(?<!\w)\*\*\w[^*\n]{0,200}\*\*", re.MULTILINE)
#: JSON, XML, code, and columns that are aligned by spaces
_PREFORMATTED = re.compile(r"\A\s*[{\[<]|^(def |class |import |\w+ = )|[^\s.*-]( {3,}|\t)\S", re.MULTILINE)


def is_markdown(text: str) -> bool:
    """Return whether a text is prose, and not one whose spaces and signs matter."""
    if _FENCE_OR_TABLE.search(text):
        return True
    if _PREFORMATTED.search(text):
        return False
    return bool(_MARKS.search(text)) or (text.count(" ") >= MIN_WORDS and "\n " not in text)


def is_preformatted(text: str) -> bool:
    """Return whether a text needs a font of fixed width."""
    return bool(_PREFORMATTED.search(text)) or "\n " in text


def readable(shown: Preview) -> Preview:
    """Return what screens show of a preview. Its kind may also be "markdown"."""
    if shown.kind == "parts":
        parts = [(name, readable(part)) for name, part in parts_of(shown)]
        listed = [{"name": name, "kind": part.kind, "text": part.text, "data": part.data} for name, part in parts]
        return shown._replace(data={**shown.data, "parts": listed})
    if shown.kind != "text":
        return shown
    if isinstance(shown.data, str):
        text = safe(shown.data.replace("\r\n", "\n"))
        if len(shown.data) >= MAX_DOCUMENT:
            text += f"\n\n(These are its first {MAX_DOCUMENT:,} characters. run.result(…) has all.)"
        return shown._replace(kind="markdown" if is_markdown(text) else "text", text=text, data=None)
    if isinstance(shown.data, dict) and "readable" in shown.data:
        kind, text, data = shown.data["readable"]
        return readable(shown._replace(kind=kind, text=text, data=data))
    return shown
