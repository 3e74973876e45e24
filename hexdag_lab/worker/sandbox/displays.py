"""Checks the preview and the output that a child has sent. Screens trust their shape, so all else is dropped."""

from __future__ import annotations

from base64 import b64decode
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, BaseModel, ConfigDict, Field, TypeAdapter

from hexdag_lab.core.base.field_types import Direction
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.serialization.preview import DEPTH, PENDING_TEXT, Preview
from hexdag_lab.worker.process.stdout_capture import EDGE

MOST_PREVIEW, MOST_OUTPUT = 1_500_000, 12_000_000  #: bytes that are parsed
MOST_TEXT, MOST_PICTURES = 3 * EDGE, 1_000_000  #: characters of an output that are kept
_PNG = b"\x89PNG\r\n\x1a\n"


def _png(text: str) -> str:
    if not b64decode(text := text.strip(), validate=True).startswith(_PNG):
        raise ValueError("not a PNG file")
    return text


SafeText = Annotated[str, AfterValidator(safe)]
_Short = Annotated[str, Field(max_length=5000), AfterValidator(safe)]
_Png = Annotated[str, AfterValidator(_png)]
_Size = Annotated[int, Field(ge=0, lt=2**63)]
_JsonScalar = bool | Annotated[int, Field(gt=-(2**1000), lt=2**1000)] | float | _Short | None
_Metric = float | Literal["nan", "inf", "-inf"]
_Piece = _Short | Annotated[list[_Short], Field(min_length=1, max_length=1)]  # of an outline


class Checked(BaseModel):
    """Data from a child: no value is converted, and unknown fields are dropped."""

    model_config = ConfigDict(strict=True, allow_inf_nan=False)


class _ColumnHead(Checked):
    name: _Short
    type: _Short
    missing: _Size = 0
    min: _JsonScalar = None
    max: _JsonScalar = None


class _RowLabels(Checked):
    names: list[_Short]
    rows: list[list[_JsonScalar]]


class _TableData(Checked):
    shape: list[_Size]
    columns: list[_ColumnHead]
    rows: list[list[_JsonScalar]]
    index: _RowLabels = _RowLabels(names=[], rows=[])
    series: bool = False


class _ImageData(Checked):
    type: Literal["image/png"]
    base64: _Png


class _OutlineData(Checked):
    outline: list[_Piece]
    numeric: bool = False


class _ShownPart(Checked):
    name: _Short = ""
    kind: str
    text: _Short
    data: Any


class _PartsData(Checked):
    outline: list[_Piece]
    parts: list[_ShownPart] = Field(min_length=1)
    more: _Size


class _WholePreview(_ShownPart):
    metrics: dict[_Short, _Metric]
    curves: dict[_Short, list[tuple[float, _Metric]]]
    directions: dict[_Short, Direction] = {}


_DATA: dict[str, TypeAdapter[Any]] = {
    "number": TypeAdapter(Annotated[int, Field(gt=-(2**1023), lt=2**1023)] | float, config=Checked.model_config),
    "text": TypeAdapter(_Short | _OutlineData),
    "table": TypeAdapter(_TableData),
    "image": TypeAdapter(_ImageData),
    "parts": TypeAdapter(_PartsData),
}


def checked_preview(data: bytes) -> dict[str, Any]:
    """Return a preview in its stored form. A chart is only named, because it can make a browser load any address."""
    try:
        if len(data) > MOST_PREVIEW:
            raise ValueError("too large")
        whole = _WholePreview.model_validate_json(data)
        curves = {name: [list(point) for point in curve] for name, curve in whole.curves.items() if curve}
        preview = {**_shown(whole, DEPTH), "metrics": whole.metrics, "curves": curves}
        return preview | {"directions": whole.directions} if whole.directions else preview
    except ValueError:
        return Preview("none", "no preview: the attempt sent one that is not valid")._asdict()


def _shown(part: _ShownPart, depth: int) -> dict[str, Any]:
    """Validates one part of a preview and returns it as plain data. Of an unknown kind, only the text stays."""
    if part.kind not in _DATA or (part.kind == "parts" and not depth):
        awaited = part.text.startswith(PENDING_TEXT)  # readers would wait for another preview
        return {"kind": "none", "text": "" if awaited else part.text, "data": None}
    valid = _DATA[part.kind].validate_python(part.data)
    data = _DATA[part.kind].dump_python(valid, exclude_unset=True)
    if isinstance(valid, _PartsData):
        data["parts"] = [{"name": inner.name, **_shown(inner, depth - 1)} for inner in valid.parts]
    elif isinstance(valid, _TableData):
        if any(("min" in column) != ("max" in column) for column in data["columns"]):
            raise ValueError("half of a range")
        if valid.series and not valid.columns:
            raise ValueError("a series without its column")
        if "index" in data and len(valid.index.rows) != len(valid.rows):
            raise ValueError("the index does not fit the rows")
    return {"kind": part.kind, "text": part.text, "data": data}


class _MimeBundle(Checked):
    text: SafeText = Field("", alias="text/plain")
    png: _Png = Field("", alias="image/png")


class _PrintedItem(Checked):
    stream: Literal["stdout", "stderr"]
    text: SafeText


class _DisplayedItem(Checked):
    data: _MimeBundle


_OUTPUT = TypeAdapter(list[_PrintedItem | _DisplayedItem])


def checked_output(data: bytes, *, picture_room: int = MOST_PICTURES) -> list[dict[str, Any]]:
    """Return the items of a recording that are text or PNG pictures. Of too many, the first and the last are kept."""
    try:
        if len(data) > MOST_OUTPUT:
            raise ValueError("too large")
        items = _OUTPUT.validate_json(data or b"[]")
    except ValueError:
        return [_remark("its output is not shown, because it is not valid")]
    kept: dict[int, dict[str, Any]] = {}
    text_room = 2 * MOST_TEXT
    for place in sorted(range(len(items)), key=lambda place: min(place, len(items) - 1 - place)):
        item = items[place]
        if isinstance(item, _PrintedItem):
            text, png = _cut(item.text), ""
            entry: dict[str, Any] = {"stream": item.stream, "text": text}
        else:
            text, png = _cut(item.data.text), item.data.png
            entry = {"data": {"text/plain": text, **({"image/png": png} if png else {})}, "metadata": {}}
        if len(text) + 50 <= text_room and len(png) <= picture_room:
            kept[place], text_room, picture_room = entry, text_room - len(text) - 50, picture_room - len(png)
    left_out = [_remark(f"{len(items) - len(kept):,} more outputs are not shown")] if len(kept) < len(items) else []
    return [*(kept[place] for place in sorted(kept)), *left_out]


def _cut(text: str) -> str:
    return text if len(text) <= MOST_TEXT else f"{text[:EDGE]}\n…\n{text[-EDGE:]}"


def _remark(text: str) -> dict[str, Any]:
    return {"stream": "stderr", "text": f"{text}\n"}
