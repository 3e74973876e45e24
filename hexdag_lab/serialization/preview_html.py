"""A preview as HTML, for notebooks and reports. The markup is ours: every text of the result is escaped."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from html import escape
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.wording import and_more

if TYPE_CHECKING:
    from markdown_it import MarkdownIt
    from markdown_it.rules_inline import StateInline

_PRODUCT = re.compile(r"(?<=[\w)])\*{1,2}(?=[\w(])", re.ASCII)


def html_of(kind: str, text: str, data: Any) -> str:
    """Render the `kind`, `text` and `data` of a preview. A chart needs scripts, so it is only named."""
    if kind == "table":
        return _table(text, data)
    if kind == "markdown":
        return _markdown(text)
    if kind == "image":
        return f'<img alt="{_escaped(text)}" src="data:image/png;base64,{escape(data["base64"])}">'
    if kind == "parts":
        parts = [
            f"<p><b>{_escaped(part['name'])}</b></p>{html_of(part['kind'], part['text'], part['data'])}"
            for part in data["parts"]
        ]
        return "".join(parts) + (f"<p>{and_more(data['more'])}</p>" if data["more"] else "")
    return f"<pre>{_escaped(text)}</pre>" if text else ""


def _markdown(text: str) -> str:
    return str(_markdown_parser().render(safe(text)))


@cache
def _markdown_parser() -> MarkdownIt:
    """Return a parser without raw HTML, and without images, whose addresses could carry data to another host."""
    from markdown_it import MarkdownIt  # workers never need it

    parser = MarkdownIt("js-default", {"breaks": True}).disable(["reference", "entity"])
    parser.validateLink = lambda url: url.lower().startswith(("http://", "https://", "mailto:"))
    parser.inline.ruler.before("emphasis", "product", _keep_product)
    parser.add_render_rule("image", _link_to_image)
    parser.render("text")  # the first use compiles its rules, which two threads must not do at once
    return parser


def _link_to_image(_renderer: Any, tokens: Any, index: int, *_: Any) -> str:
    image = tokens[index]
    label = f"image: {image.content}" if image.content else "image"
    return f'<a href="{escape(image.attrs["src"])}">[{escape(label)}]</a>'


def _keep_product(state: StateInline, is_silent: bool) -> bool:
    """As emphasis, 2*3*4 would read 234. static/text/markdown.tsx has the same rule."""
    stars = _PRODUCT.match(state.src, state.pos)
    if stars is None:
        return False
    if not is_silent:
        state.pending += stars[0]
    state.pos = stars.end()
    return True


def _table(text: str, data: Mapping[str, Any]) -> str:
    index = data.get("index", {"names": [], "rows": [[]] * len(data["rows"])})
    width = max(map(len, data["rows"]), default=1)
    span = f' colspan="{width}"' if width > len(data["columns"]) else ""  # an array has one head for all columns
    heads = [f"<th>{_escaped(name)}</th>" if name else "<td></td>" for name in index["names"]]
    heads += [_head(column, span) for column in data["columns"]]
    rows = [
        "".join([*(f"<th>{_cell(label)}</th>" for label in labels), *(f"<td>{_cell(cell)}</td>" for cell in row)])
        for labels, row in zip(index["rows"], data["rows"], strict=False)
    ]
    body = "".join(f"<tr>{row}</tr>" for row in rows)
    head = f"<caption>{_escaped(text)}</caption><thead><tr>{''.join(heads)}</tr></thead>"
    return f"<table>{head}<tbody>{body}</tbody></table>"


def _head(column: Mapping[str, Any], span: str) -> str:
    title = f' title="{_cell(column["min"])} to {_cell(column["max"])}"' if "min" in column else ""
    missing = f"<br>{column['missing']:,} missing" if "missing" in column else ""
    return f"<th{span}{title}>{_escaped(column['name'])}<br><small>{_escaped(column['type'])}{missing}</small></th>"


def _cell(value: Any) -> str:
    if isinstance(value, float):  # six decimals, as in pandas
        return str(round(value, 6)) if abs(value) >= 0.1 or not value else f"{value:.6g}"
    return _escaped(str(value))


def _escaped(text: str) -> str:
    return escape(safe(text))
