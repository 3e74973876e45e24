"""Previews: a small picture of a result, as plain data, made by the worker that has the result.

So screens and agents see what a node returned without reading a pickle. Nothing lazy is evaluated, and a preview never
makes a node fail. Text and tables are bounded, and of HTML or scripts in a result nothing is kept.
"""

from __future__ import annotations

import json
import threading
import time
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping
from dataclasses import fields, is_dataclass
from importlib import import_module
from itertools import islice
from math import isfinite
from numbers import Integral, Number
from typing import Any, NamedTuple

from hexdag_lab.core.base.field_types import DirectedNumber
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.wording import and_more, dots_more
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.scores.metrics import metrics_of
from hexdag_lab.support.stopped import Stopped

from . import preview_tables
from .masks import MaskedRepr, masked_by_name, masked_start
from .preview_html import html_of
from .preview_pictures import MOST_IMAGE, bundle_of, png_of_bundle, png_of_figure, png_of_image, png_of_repr, scaled
from .preview_records import fields_of, is_long_text, of_records
from .preview_tables import CELL, COLUMNS, TABLES, shortened

TEXT = 1000  #: characters that are shown of a text
MAX_DOCUMENT = 50_000  #: characters of a text that screens show
PARTS = 12  #: items that are shown of a container
DEPTH = 2  #: levels of nested containers that are shown part by part
MOST = 64 * 1024  #: bytes of a preview without pictures
EXACT = 2**53  #: larger integers lose digits as floats, and so in a browser


class Preview(NamedTuple):
    """A small description of a result.

    Attributes:
        kind: "number", "text", "table", "image", "chart", "parts" or "none".
        text: A line or a few, for a terminal.
        data: Plain data for a screen, depending on the kind.
        metrics: The last value of each metric.
        curves: The `[step, value]` pairs of each metric, thinned out.
    """

    kind: str
    text: str = ""
    data: Any = None
    metrics: Mapping[str, float] = {}
    curves: Mapping[str, Any] = {}

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        bundle: dict[str, Any] = {"text/plain": safe(self.text) or "(nothing to see)"}
        if self.kind == "image":
            bundle[self.data["type"]] = self.data["base64"]
        elif self.kind in ("table", "parts"):
            bundle["text/html"] = html_of(self.kind, self.text, self.data)
        elif self.kind == "chart":
            bundle[_CHARTS[self.data["type"]]] = self.data["specification"]
        return bundle


_CHARTS = {"vega-lite": "application/vnd.vegalite.v5+json", "plotly": "application/vnd.plotly.v1+json"}
_DRAW_PAGES = frozenset({"sklearn", "panel", "holoviews"})  #: their bundles are web pages, and slow to make
NONE = Preview("none")


def preview_of(value: Any) -> Preview:
    """Return the preview of a value with its metrics, however long that takes."""
    return _guarded(_made, value)._replace(metrics=metrics_of(value))


def preview_by(get: Callable[[], Any]) -> Preview:
    """Return the preview of what `get` returns, without metrics. If `get` raises, the preview names the error."""
    return _guarded(lambda: _made(get()))


def _number(value: Any) -> float | None:
    """A finite number, also one of numpy's; no bool and no array."""
    if isinstance(value, bool) or not (isinstance(value, int | float) or _library(value) == "numpy"):
        return None
    if getattr(value, "shape", ()) != () or getattr(getattr(value, "dtype", None), "kind", "f") not in "iuf":
        return None
    try:
        number = float(value)
    except TypeError, ValueError, OverflowError:
        return None
    return number if isfinite(number) else None


def _library(value: Any) -> str:
    return str(type(value).__module__).partition(".")[0]


def is_plain(value: Any) -> bool:
    """Whether a value is small and made of built-in types, so that its preview is fast and needs no thread."""
    todo = [value]
    for item in todo:
        kind = type(item)
        if kind in (dict, list, tuple, set):
            if len(todo) + len(item) > 2000:
                return False
            todo += [*item, *item.values()] if kind is dict else item
        elif issubclass(kind, DirectedNumber):
            continue
        elif kind not in _SCALARS and not (kind.__module__ == "numpy" and issubclass(kind, Number)):
            return False
    return True


_SCALARS = (float, int, str, bool, type(None), bytes)


def _guarded(make: Callable[..., Preview], *arguments: Any) -> Preview:
    try:
        return make(*arguments)
    except Stopped:
        raise
    except BaseException as error:  # a preview must not make the node fail, whatever the error
        if isinstance(error, KeyboardInterrupt) and threading.current_thread() is threading.main_thread():
            raise
        return Preview("none", shortened(f"no preview: {type(error).__name__}: {_message(error)}", TEXT))


def _message(error: BaseException) -> str:
    try:
        return str(error)
    except Exception:  # its `__str__` is the user's code, too
        return "its message cannot be read"


def _made(value: Any, depth: int = DEPTH) -> Preview:
    """The preview of any value, by the first kind that suits it."""
    if value is None or isinstance(value, bool | int | float | str):
        return _plain(value)
    if (maker := _maker_of(value)) is not None:
        shown = maker(value)
        return shown if shown.kind == "image" else fitted(shown, MOST)
    if _has_parts(value, depth):
        return _parts(value, depth)
    if _number(value) is not None:
        return _plain(value)
    shown = _structure(value)
    readable = _guarded(_readable, value, depth)
    if readable.kind != "none":
        shown.data["readable"] = list(readable[:3])
    return shown


def _readable(value: Any, depth: int) -> Preview:
    """Records as a table, or one record by its fields if its repr would cut them."""
    if (table := of_records(value)) is not None:
        return Preview("table", *table)
    record = fields_of(value) if depth > 0 else None
    if record and any(is_long_text(item) or of_records(item) for item in islice(record.values(), PARTS)):
        return _parts(record, depth)
    return NONE


def _maker_of(value: Any) -> Callable[[Any], Preview] | None:
    """The function that makes a table, a picture or a chart of a value; None for other values."""
    kind = type(value)
    if kind in _SCALARS or kind in (dict, list, tuple):
        return None
    bases = [(str(base.__module__).partition(".")[0], base.__name__) for base in kind.__mro__]
    if (table := next((TABLES[base] for base in bases if base in TABLES), None)) is not None:
        return lambda v: Preview("table", *table(v))
    if ("pandas", "ExtensionArray") in bases:  # as `unique()` returns for texts
        return lambda array: _made(import_module("pandas").Series(array, name="value"))
    if ("PIL", "Image") in bases:
        return lambda v: _image(png_of_image(v), f"a picture, {kind.__name__}")
    for method, maker in (
        ("savefig", _figure),
        ("to_plotly_json", _plotly),
        ("_repr_png_", _png),
        ("_repr_jpeg_", _png),
    ):
        if callable(getattr(kind, method, None)):  # a lazy object may itself answer to any name
            return maker
    if ("matplotlib", "Artist") in bases and value.figure is not None:
        return lambda v: _figure(v.figure)
    if ("altair", "TopLevelMixin") in bases:
        return lambda v: _chart("vega-lite", json.dumps(v.to_dict(), default=str))
    if callable(getattr(kind, "_repr_mimebundle_", None)) and _DRAW_PAGES.isdisjoint(library for library, _ in bases):
        return _bundled
    return None


def _plain(value: Any) -> Preview:
    number = _number(value)
    if number is not None:
        text = f"{value:g}" if isinstance(value, float) else str(value)
        exact = isinstance(value, Integral) and abs(number) >= EXACT
        return Preview("number", text, int(value) if exact else number)
    text = masked_start(value, MAX_DOCUMENT) if isinstance(value, str) else repr(value)
    beginning = text[:TEXT]
    is_encoded = beginning.isascii() and len(beginning.split()) == 1  # such as base64, which nobody reads
    return Preview("text", shortened(text, TEXT), shortened(text, TEXT if is_encoded else MAX_DOCUMENT))


_SHORT = MaskedRepr()
_SHORT.maxlevel, _SHORT.maxdict, _SHORT.maxlist, _SHORT.maxtuple, _SHORT.maxset = 3, 12, 8, 8, 8
_SHORT.maxstring = _SHORT.maxother = CELL


def show_more() -> None:
    """Make all further previews of this process longer, for a reader who gets nothing but the preview."""
    global TEXT
    TEXT, preview_tables.ROWS, preview_tables.COLUMNS = 4000, 100, 100
    _SHORT.maxdict = _SHORT.maxlist = _SHORT.maxtuple = _SHORT.maxset = 100


def _structure(value: Any) -> Preview:
    """A list or dict by its beginning, anything else by its own words. Its outline has none of its values."""
    if isinstance(value, bytes | bytearray | memoryview):
        size = f"{memoryview(value).nbytes:,} bytes"
        return Preview("text", size, {"outline": [size]})
    is_container = isinstance(value, list | tuple | dict | frozendict | set)
    text = _SHORT.repr(value) if is_container else masked_start(repr(value), TEXT)
    small = isinstance(value, Mapping) and len(value) <= COLUMNS  # larger ones have no metrics
    numeric = small and all(isinstance(item, Number) for item in value.values())
    return Preview("text", shortened(text, TEXT), {"outline": outline_of(value), "numeric": numeric})


# -- parts


def _items(value: Any) -> tuple[list[tuple[Any, Any]], int]:
    """The first parts of a container with their names, and the number of all its parts."""
    if isinstance(value, dict):
        return list(islice(value.items(), PARTS)), len(value)
    if isinstance(value, list | tuple):
        return list(zip(getattr(value, "_fields", range(PARTS)), value[:PARTS], strict=False)), len(value)
    if is_dataclass(value) and not isinstance(value, type):
        names = [field.name for field in fields(value) if field.repr]
        return [(name, getattr(value, name, None)) for name in names[:PARTS]], len(names)
    return [], 0


def _has_parts(value: Any, depth: int) -> bool:
    """Whether a container holds a table, a picture or a chart."""
    items = (item for _, item in _items(value)[0] if type(item) not in _SCALARS)
    return depth > 0 and any(_maker_of(item) or _has_parts(item, depth - 1) for item in items)


def _parts(value: Any, depth: int) -> Preview:
    items, count = _items(value)
    items = [(name, masked_by_name(name, item)) for name, item in items]
    parts = [_part(shortened(str(name)), _guarded(_made, item, depth - 1)) for name, item in items]
    lines = [shortened(f"{part['name']}: {' '.join(part['text'].split())}", 80) for part in parts]
    lines += [and_more(count - len(parts))] if count > len(parts) else []
    data = {"outline": outline_of(value), "parts": parts, "more": count - len(parts)}
    shown = Preview("parts", shortened("\n".join(lines), TEXT), data)
    return fitted(shown, MOST + MOST_IMAGE if _has_picture(shown) else MOST)


def _part(name: str, shown: Preview) -> dict[str, Any]:
    return {"name": name, "kind": shown.kind, "text": shown.text, "data": shown.data}


def parts_of(shown: Preview) -> list[tuple[str, Preview]]:
    """Return the name and the preview of each part; none unless the kind is "parts"."""
    parts = shown.data["parts"] if shown.kind == "parts" else ()
    return [(part["name"], Preview(part["kind"], part["text"], part["data"])) for part in parts]


def _has_picture(shown: Preview) -> bool:
    return shown.kind == "image" or any(_has_picture(part) for _, part in parts_of(shown))


# -- pictures


def _figure(figure: Any) -> Preview:
    return _image(png_of_figure(figure), "a figure")


def _png(value: Any) -> Preview:
    data = png_of_repr(value)
    return _structure(value) if data is None else _image(data, f"a picture, {type(value).__name__}")


def _bundled(value: Any) -> Preview:
    """The picture, the chart or the text that a value gives to Jupyter in a bundle."""
    bundle = bundle_of(value)
    if (png := png_of_bundle(bundle)) is not None:
        return _image(png, f"a picture, {type(value).__name__}")
    for kind, mime in _CHARTS.items():
        for given, specification in bundle.items():
            if given.split(".")[:2] == mime.split(".")[:2]:  # in any version
                return _chart(kind, json.dumps(specification, default=str))
    if _has_parts(value, 1):
        return _parts(value, 1)
    text = bundle.get("text/plain") or bundle.get("text/markdown")
    shown = _structure(value)
    return shown._replace(text=shortened(safe(text), TEXT)) if isinstance(text, str) else shown


def _image(data: bytes, text: str) -> Preview:
    return Preview("image", text, {"type": "image/png", "base64": b64encode(data).decode()})


def _plotly(figure: Any) -> Preview:
    return _chart("plotly", figure.to_json())


def _chart(kind: str, text: str) -> Preview:
    specification = json.loads(text, parse_constant=lambda _: None)  # browsers refuse NaN in JSON
    return Preview("chart", f"a {kind} chart", {"type": kind, "specification": specification})


# -- size


def size_of(shown: Preview) -> int:
    """Return the bytes of a preview's text and data as JSON."""
    return len(json.dumps(shown[:3], ensure_ascii=False, separators=(",", ":")).encode("utf-8", "replace"))


def fitted(shown: Preview, room: int) -> Preview:
    """Shrink a preview to about `room` bytes: a picture is scaled, a table loses rows, and parts share the room."""
    if (size := size_of(shown)) <= room:
        return shown
    if shown.kind == "image" and room >= 2000:
        return _guarded(lambda: _image(scaled(b64decode(shown.data["base64"]), (room - 200) * 3 // 4), shown.text))
    if shown.kind == "table" and (count := len(shown.data["rows"]) // 2):
        data = {**shown.data, "rows": shown.data["rows"][:count]}
        if "index" in data:
            data["index"] = {**data["index"], "rows": data["index"]["rows"][:count]}
        return fitted(shown._replace(data=data), room)
    if shown.kind == "parts":
        names, parts = zip(*parts_of(shown), strict=True)
        left, smaller = room - (size - sum(map(size_of, parts))), list(parts)
        for done, place in enumerate(sorted(range(len(parts)), key=lambda place: size_of(parts[place]))):
            smaller[place] = fitted(parts[place], left // (len(parts) - done))
            left -= size_of(smaller[place])
        return shown._replace(data={**shown.data, "parts": list(map(_part, names, smaller, strict=False))})
    if shown.kind in ("table", "image", "chart"):
        return Preview("none", f"{shortened(shown.text, 200)} ({size:,} bytes, too large for a preview)")
    shown = shown._replace(text=shortened(shown.text, max(room, CELL)))
    if isinstance(shown.data, str):
        length = max(len(shown.data) * room // size - len(shown.text), len(shown.text))
        return shown._replace(data=shortened(shown.data, length))
    if isinstance(shown.data, dict):
        return shown._replace(data={key: item for key, item in shown.data.items() if key != "readable"})
    return shown


# -- The placeholder that a result is reported with while its preview is still being made.


PATIENCE = 30.0  #: seconds after which readers stop waiting for a preview, because its worker may be gone
PENDING_TEXT = "no preview yet: it was not ready with the result"
_START = f'{{"kind":"none","text":"{PENDING_TEXT}"'.encode()


def placeholder() -> Preview:
    """Return a new placeholder. Its time also tells it from all others."""
    return Preview("none", PENDING_TEXT, {"since": time.time()})


def awaited_for(preview: ValueRef | None) -> float:
    """Return how many more seconds a reader should wait for a stored preview to be replaced; 0 if it is final."""
    if preview is None or preview.inline is None or not preview.inline.startswith(_START):
        return 0.0
    age = time.time() - float(json.loads(preview.inline)["data"]["since"])
    return max(0.0, PATIENCE - abs(age))  # the worker's clock may be ahead


# -- The outline of a result: its types and sizes without its values, for readers who may not see rows.
# An outline is a list of pieces of text. The key of a dict may be a column name or may be data, such as the name of a
# patient, so it stands in a list of its own, and the reader decides whether to show it.


OUTLINE_DEPTH = 3  #: levels of nested containers that are described
ITEMS = 12  #: items that are described of each container
NAME = 60  #: characters that are kept of a name
PIECES = 200
_ARRAYS = ("numpy", "pandas", "polars", "pyarrow")  #: their shapes are known without computing anything

Outline = list[str | list[str]]


def outline_of(value: Any) -> Outline:
    """Describe a value, as in "list of 2 x dict {patient: str, age: int}"."""
    pieces = _outline(value, OUTLINE_DEPTH, columns=False)
    return pieces if len(pieces) <= PIECES else [*pieces[:PIECES], "…"]


def _outline(value: Any, depth: int, *, columns: bool) -> Outline:
    """Describe the type and shape of `value`, down to `depth` levels."""
    # `columns`: the value is one of several dicts with the same keys, so these are column names.
    kind = type(value).__name__[:NAME]
    library = str(type(value).__module__).partition(".")[0]
    if library in _ARRAYS and isinstance(shape := getattr(value, "shape", ()), tuple):
        return [f"{kind} of {' x '.join(map(str, shape))}" if shape else kind]
    if not depth:
        return [kind]
    if is_dataclass(value) and not isinstance(value, type):
        return _record(kind, {field.name: getattr(value, field.name, None) for field in fields(value)}, depth, True)
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return _record(kind, dict(zip(value._fields, value, strict=False)), depth, True)
    if isinstance(value, dict):
        return _record(kind, value, depth, columns)
    if isinstance(value, list | tuple | set | frozenset):
        return [f"{kind} of {len(value):,}", *_item_outlines(list(islice(value, ITEMS)), depth)]
    return [kind]


def _record(kind: str, items: dict[Any, Any], depth: int, named: bool) -> Outline:
    pieces: Outline = [f"{kind} {{"]
    for place, (key, item) in enumerate(islice(items.items(), ITEMS)):
        name: str | list[str] = f"<{type(key).__name__[:NAME]}>"
        if isinstance(key, str) and key[:NAME].isprintable():  # a lone surrogate is no JSON
            name = key[:NAME] if named else [key[:NAME]]
        pieces += [*([", "] if place else []), name, ": ", *_outline(item, depth - 1, columns=False)]
    return [*pieces, f", {dots_more(len(items) - ITEMS)}}}" if len(items) > ITEMS else "}"]


def _item_outlines(items: list[Any], depth: int) -> Outline:
    columns = len(items) > 1 and all(isinstance(item, dict) and item.keys() == items[0].keys() for item in items)
    kinds: list[Outline] = []
    for item in items:
        if (outline := _outline(item, depth - 1, columns=columns)) not in kinds:
            kinds.append(outline)
    return [piece for place, outline in enumerate(kinds) for piece in (" or " if place else " x ", *outline)]
