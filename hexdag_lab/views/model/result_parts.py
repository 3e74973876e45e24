"""A result as people read it: a flat list of texts, numbers, tables and pictures."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.wording import and_more
from hexdag_lab.serialization.preview import Preview, parts_of

from .finding_data import ResultPart
from .readable import readable


def parts_of_preview(preview: Preview, name: str = "") -> list[ResultPart]:
    shown = readable(preview)
    part: ResultPart = {"kind": "remark", "name": safe_line(name), "text": safe(shown.text)}
    if shown.kind == "parts":
        parts = [each for key, inner in parts_of(shown) for each in parts_of_preview(inner, f"{name} {key}".strip())]
        if shown.data["more"]:
            parts.append({"kind": "remark", "name": "", "text": and_more(shown.data["more"])})
        return parts
    if shown.kind == "table":
        index = shown.data.get("index", {"names": [], "rows": [[]] * len(shown.data["rows"])})
        heads = [*index["names"], *(column["name"] for column in shown.data["columns"])]
        pairs = zip(index["rows"], shown.data["rows"], strict=False)
        rows = [[safe(str(cell)) for cell in (*labels, *row)] for labels, row in pairs]
        part["kind"] = "table"
        part["table"] = {"heads": heads, "labels": len(index["names"]), "numeric": [False] * len(heads), "rows": rows}
    elif shown.kind == "image":
        part["kind"] = "picture"
        part["picture"] = f"data:image/png;base64,{shown.data['base64']}"
    elif shown.kind == "chart":
        part["kind"] = "chart"
        part["chart"] = shown.data
    elif shown.kind in ("markdown", "text", "number"):
        part["kind"] = shown.kind  # type: ignore[typeddict-item]
    return [part] if shown.text else []
