"""`PromptTemplate`: the text of a prompt with its placeholders, in whichever way the user's code fills them in."""

from __future__ import annotations

import re
from collections import Counter
from string import Formatter
from typing import Literal, NamedTuple

TemplateStyle = Literal["f-string", "format", "verbatim"]
"""In the first two, a brace that is no placeholder is doubled."""

MARK = "\ue000"  #: stands for a placeholder while the words around it are edited
_FIELD = re.compile(r"\w*([.\[].*)?")
_JINJA = re.compile(r"\{\{\s*[A-Za-z_][\w.\[\]'\"|() ]*\}\}|\{%.*?%\}", re.DOTALL)
_PERCENT = r"(?<!%)%(?:\(\w+\))?[sdr](?![A-Za-z])"
_DOLLAR = r"(?<!\$)\$(?:[A-Za-z_]\w*|\{\w+\})"
_PLACEHOLDER = re.compile(rf"({_JINJA.pattern}|{_DOLLAR}|\{{\w*(?:[.\[!:][^{{}}\s]*)?\}}|{_PERCENT})", re.DOTALL)


class PromptTemplate(NamedTuple):
    """A text as the model reads it, with a `MARK` for each of its `placeholders`.

    For `"Reply as {{…}} to {text}"`, which the code passes to `format`, the `text` is "Reply as {…} to " and a mark.
    """

    style: TemplateStyle
    text: str
    placeholders: tuple[str, ...] = ()

    @classmethod
    def parse(cls, value: str, style: TemplateStyle) -> PromptTemplate:
        """Read the value of a string. Raises `ValueError` if `format` would."""
        if style == "verbatim":
            parts = _PLACEHOLDER.split(value)
            return cls(style, MARK.join(parts[::2]), tuple(parts[1::2]))
        text = ""
        placeholders = []
        for words, name, spec, conversion in Formatter().parse(value):
            text += words
            if name is not None:
                text += MARK
                placeholders.append(spell_field(name, conversion or "", spec or ""))
        return cls(style, text, tuple(placeholders))

    def pieces(self) -> list[str]:
        """Return the words between its placeholders, as they are written in the template."""
        text = self.text
        if self.style != "verbatim":
            text = text.replace("{", "{{").replace("}", "}}")
        elif any(placeholder.startswith("%") for placeholder in self.placeholders):
            text = re.sub("%%?", "%%", text)
        elif any(placeholder.startswith("$") for placeholder in self.placeholders):
            text = re.sub(r"\$\$?", "$$", text)
        return text.split(MARK)

    def value(self) -> str:
        """The inverse of `parse`."""
        return "".join(map("".join, zip(self.pieces(), (*self.placeholders, ""), strict=True)))

    def with_placeholders(self) -> str:
        """Return it for a reader, who need not know how braces are escaped."""
        return "".join(map("".join, zip(self.text.split(MARK), (*self.placeholders, ""), strict=True)))

    def all_placeholders(self) -> Counter[str]:
        """Count its placeholders. An f-string may also have those that a later `format` fills in."""
        later = _PLACEHOLDER.findall(self.text) if self.style == "f-string" else []
        return Counter([*self.placeholders, *later])

    def is_in(self, prompt: str, *, min_share: float = 1.0) -> bool:
        """Return whether a request has a share of its text, line by line. `prompt` is `flattened`."""
        marked = _PLACEHOLDER.sub(MARK, self.text) if self.style == "f-string" else self.text
        lines = [flattened(line) for line in re.split(f"[\n{MARK}]", marked.replace("%%", MARK).replace("$$", MARK))]
        found = sum(len(line) for line in lines if line in prompt)
        return found > 0 and found >= min_share * sum(map(len, lines))


def spell_field(name: str, conversion: str, spec: str) -> str:
    """Return a placeholder of `format` or of an f-string, such as "{text!r:.80}"."""
    return "{" + name + (conversion and f"!{conversion}") + (spec and f":{spec}") + "}"


def flattened(text: str) -> str:
    """Return a text with single spaces, since code often strips or indents its prompt."""
    return " ".join(text.split())


def style_of(value: str, code: str) -> TemplateStyle:
    """Return how some code fills in the placeholders of a string that is no f-string."""
    try:
        names = [name for _, name, _, _ in Formatter().parse(value) if name is not None]
    except ValueError:
        return "verbatim"
    if not names or not all(_FIELD.fullmatch(name) for name in names) or re.search(r"\$\{\w", value):
        return "verbatim"
    is_replaced = any(re.search(rf"\.replace\(\s*[\"']\{{{re.escape(name)}\}}", code) for name in names)
    return "verbatim" if is_replaced else "format"


def is_sentence(template: PromptTemplate) -> bool:
    """Return whether a string may be a prompt. A single word is a role, a column or a label."""
    has_words = re.search(r"[^\W\d_]", template.text) is not None
    return has_words and (bool(template.placeholders) or re.search(r"[\s:。？：]", template.text) is not None)
