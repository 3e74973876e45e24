"""An agent's replacement of some text in a cell or a module, so that it need not send all the rest again."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pydantic import BaseModel, ConfigDict, Field

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed, shortened
from hexdag_lab.core.dag.regions import RegionKey

MAX_QUOTE_LENGTH = 60


class RegionEdit(BaseModel):
    """`old` must stand in the regions exactly once, or in the `cell` or `file` if one is named."""

    model_config = ConfigDict(extra="forbid")

    old: str = Field(min_length=1)
    new: str
    cell: int | None = None
    file: str | None = None


def apply_edits(regions: Mapping[RegionKey, str], edits: Iterable[RegionEdit]) -> dict[RegionKey, str]:
    """Return the regions after one edit after the other. Raises `Refused` if an edit does not name one place."""
    texts = dict(regions)
    for edit in edits:
        key = _find_region(texts, edit)
        texts[key] = texts[key].replace(edit.old, edit.new)
    return texts


def _find_region(texts: Mapping[RegionKey, str], edit: RegionEdit) -> RegionKey:
    named = edit.file if edit.cell is None else edit.cell
    if named is not None and named not in texts:
        raise Refused(
            f"{named!r} may not change", rule="may-change", fix=f"edit {listed([repr(key) for key in texts])}"
        )
    keys = [key for key, text in texts.items() if named in (None, key) and edit.old in text]
    count = sum(texts[key].count(edit.old) for key in keys)
    quote = repr(shortened(edit.old, MAX_QUOTE_LENGTH))
    if count == 0:
        fix = "copy `old` exactly from the code of `base`, which `source` shows"
        raise Refused(f"{quote} is not in the code that may change", rule="arguments", fix=fix)
    if count > 1:
        fix = "add the lines around it to `old`, or name its `cell` or `file`"
        raise Refused(f"{quote} stands in {count} places", rule="arguments", fix=fix)
    return keys[0]
