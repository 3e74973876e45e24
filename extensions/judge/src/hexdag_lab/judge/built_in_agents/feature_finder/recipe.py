"""`FeatureRecipe`: new columns and their place in the user's code. It still applies after the model has changed."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.regions import RegionKey
from hexdag_lab.core.runs.change_summary import AddedFeature, FeatureChange

FRAME = "\0"  #: stands for the frame's variable in an expression. No literal has it unescaped


class Feature(NamedTuple):
    """A column for the model.

    Attributes:
        expression: Its pandas code; empty for a column that the frame has already.
        sources: The columns that it is made from.
        lists: The keys of the user's lists of columns to which its name is added.
        setup: The lines that run once before it, and whose result also serves new rows.
        comment: Says where a number in its code comes from.
        group: If it makes several columns, as an encoder does, the variable that has their names; else "".
        weight: By how much it has lowered the loss of the screening; None if it was not screened.
        step: What a fitted step of the model makes of its source; "" for a line of pandas.
        has_many_terms: Whether its vocabulary is large. For a dense matrix, its TF-IDF then goes through TruncatedSVD.
        is_curve: Whether it only bends one column, as a square does. That helps a linear model, and no tree.
    """

    name: str
    expression: str
    sources: tuple[str, ...]
    lists: tuple[str, ...] = ()
    setup: str = ""
    comment: str = ""
    group: str = ""
    weight: float | None = None
    step: Literal["", "words", "characters", "means", "indicators"] = ""
    has_many_terms: bool = False
    is_curve: bool = False

    @property
    def has_words(self) -> bool:
        """Whether it is a vectorizer."""
        return self.step in ("words", "characters")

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


class ModelPlace(NamedTuple):
    """The user's model, by the `label` of its `EstimatorCall`. `number` counts those with the same."""

    region: RegionKey
    label: tuple[str, ...]
    number: int


class StepRoute(NamedTuple):
    """How raw columns get from the table to the fitted steps.

    Attributes:
        source: The site whose frame has them.
        target: Where they are joined to the user's frames; None if they stay in the table, and join some `lists`.
        encoded: Where the training and test frames get them encoded, if the model cannot become a pipeline.
        labels: The label variable of each frame at `encoded`, or else of each matrix at `target` that gets columns.
        suffix: Added to the raw columns' names, if the frame has encoded columns with the same names.
        imports: The libraries' names above the code that may change.
        taken: The names of the user's variables that a new variable must avoid.
        cleaning: The calls that make plain texts of the columns.
        target_encoder: Its code, for the user's labels and version of scikit-learn.
        other_steps: What the other columns need beside a sparse matrix.
        needs_dense: Whether the code fails on a sparse matrix, whichever the model is.
        is_beside_sparse: Whether the user's own matrix is sparse.
        has_numpy: Whether the file has `np` at the target.
    """

    source: FeatureSite
    target: FeatureSite | None = None
    encoded: FeatureSite | None = None
    model: ModelPlace | None = None
    lists: tuple[str, ...] = ()
    labels: tuple[str, ...] = ()
    suffix: str = ""
    imports: Mapping[str, str] = {}
    taken: tuple[str, ...] = ()
    cleaning: str = ""
    target_encoder: str = ""
    other_steps: tuple[str, ...] = ()
    needs_dense: bool = False
    is_beside_sparse: bool = False
    has_numpy: bool = False


class FeatureRecipe(NamedTuple):
    """Features in the order in which they were chosen. Without a site, `obstacle` may say why there is none."""

    site: FeatureSite | None = None
    features: tuple[Feature, ...] = ()
    obstacle: str = ""
    route: StepRoute | None = None

    def without_curves(self) -> FeatureRecipe:
        """Return it as trees need it."""
        return self._replace(features=tuple(feature for feature in self.features if not feature.is_curve))

    def reason(self) -> str:
        """Return the reason of its experiment."""
        return f"Add {listed([feature.name for feature in self.features])}"

    def summary(self) -> FeatureChange:
        """Return what its experiment changes."""
        added = (AddedFeature(feature.name, feature.sources, feature.weight) for feature in self.features)
        return FeatureChange(tuple(added))

    def to_json(self) -> str:
        """Return it as one line."""
        return json.dumps(self)

    @classmethod
    def from_json(cls, text: str) -> FeatureRecipe:
        """Read what `to_json` has written. Raises `ValueError` or `TypeError`."""
        site, rows, obstacle, *later = _with_tuples(json.loads(text))  # release 0.4 stored no route
        route = None
        if later and later[0]:
            source, target, encoded, model, *more = later[0]
            target, encoded = (site and FeatureSite(*site) for site in (target, encoded))
            route = StepRoute(FeatureSite(*source), target, encoded, model and ModelPlace(*model), *more)
        return cls(site and FeatureSite(*site), tuple(Feature(*row) for row in rows), obstacle, route)


def _with_tuples(value: Any) -> Any:
    return tuple(map(_with_tuples, value)) if isinstance(value, list) else value


def quote(value: object, mark: str) -> str:
    """Return a text or number as code, with the user's kind of quotation mark where that is possible."""
    code = repr(value)
    if isinstance(value, str) and "'" not in value and '"' not in value:
        return f"{mark}{code[1:-1]}{mark}"
    return code
