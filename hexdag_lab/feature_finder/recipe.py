"""`FeatureRecipe`: new columns and their place in her code. It still applies after the model has changed."""

from __future__ import annotations

import json
from typing import NamedTuple

from ..core.base.wording import listed
from ..core.dag.regions import RegionKey
from ..core.runs.change_summary import AddedFeature, FeatureChange

FRAME = "\0"  #: stands for the frame's variable in an expression. No literal has it unescaped


class Feature(NamedTuple):
    """A column for the model.

    Attributes:
        expression: Its pandas code; empty for a column that the frame has already.
        sources: The columns that it is made from.
        lists: The keys of her lists of columns to which its name is added.
        setup: The lines that run once before it, and whose result also serves new rows.
        comment: Says where a number in its code comes from.
        group: If it makes several columns, as an encoder does, the variable that has their names; else "".
        weight: By how much it has lowered the loss of the screening; None if it was not screened.
    """

    name: str
    expression: str
    sources: tuple[str, ...]
    lists: tuple[str, ...] = ()
    setup: str = ""
    comment: str = ""
    group: str = ""
    weight: float | None = None

    def as_target(self, mark: str) -> str:
        """Return what names its column in an assignment."""
        return self.group or quote(self.name, mark)

    def as_item(self, mark: str) -> str:
        """Return what names its column in a list."""
        return f"*{self.group}" if self.group else quote(self.name, mark)


class FeatureSite(NamedTuple):
    """The statement above which new lines go, and the variables that get them. The first has the training rows."""

    region: RegionKey
    statement: str
    frames: tuple[str, ...]


class FeatureRecipe(NamedTuple):
    """Features in the order in which they were chosen. Without a site, `obstacle` may say why there is none."""

    site: FeatureSite | None = None
    features: tuple[Feature, ...] = ()
    obstacle: str = ""

    def reason(self) -> str:
        """Return the reason of its experiment."""
        return f"Add {listed([feature.name for feature in self.features])}"

    def summary(self) -> FeatureChange:
        """Return what its experiment changes."""
        return FeatureChange(tuple(AddedFeature(one.name, one.sources, one.weight) for one in self.features))

    def to_json(self) -> str:
        """Return it as one line."""
        return json.dumps(self)

    @classmethod
    def from_json(cls, text: str) -> FeatureRecipe:
        """Read what `to_json` has written. Raises `ValueError` or `TypeError`."""
        site, rows, obstacle = json.loads(text)
        features = tuple(
            Feature(name, code, tuple(sources), tuple(lists), *more) for name, code, sources, lists, *more in rows
        )
        return cls(site and FeatureSite(site[0], site[1], tuple(site[2])), features, obstacle)


def quote(value: object, mark: str) -> str:
    """Return a text or number as code, with her kind of quotation mark where that is possible."""
    code = repr(value)
    if isinstance(value, str) and "'" not in value and '"' not in value:
        return f"{mark}{code[1:-1]}{mark}"
    return code
