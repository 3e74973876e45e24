"""What an experiment says that it has changed. Titles are made from these records, and not from its reason.

Like a reason, a summary is its author's word. Nothing but the wording of a proposal may rest on it.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace

from hexdag_lab.core.base.codec import record, signable
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.limits import MOST_REASON
from hexdag_lab.core.base.wording import listed

MAX_NAMES_LENGTH = 40  #: characters of the features' names, so that they can share a title with another change


class ChangeSummary:
    """A kind of change. Each kind in a journal is a record in this module, so that every process can read it."""

    __slots__ = ()

    @property
    def title(self) -> str:
        """What it does, in the imperative."""
        raise NotImplementedError

    @property
    def short_title(self) -> str:
        """The same, where there is little room."""
        return self.title

    @property
    def columns(self) -> tuple[str, ...]:
        """The columns of the user's table that it is made from."""
        return ()

    def followed_by(self, later: ChangeSummary) -> ChangeSummary | None:
        """Return the one change that this and a later one amount to; None if they stay two."""
        return self if later == self else None

    def as_addition(self) -> ChangeSummary:
        """Return what it amounts to if the user's model stays in the file."""
        return self


@record
class ModelName:
    """A kind of model.

    Attributes:
        estimator: The name of its class, such as "RandomForestClassifier".
        words: What a sentence calls it, such as "a random forest".
    """

    estimator: str
    words: str

    def __post_init__(self) -> None:
        _check_all(str, (self.estimator, self.words))

    def words_beside(self, other: ModelName) -> str:
        """Return its `words`, or its class if `other` has the same, as two kinds of gradient boosting do."""
        return self.estimator if self.words == other.words else self.words


@record
class ModelChange(ChangeSummary):
    """Another model is in the place of the user's, or that one has other arguments.

    Attributes:
        old: The model before; None if the code has only parameters.
        new: The model after. It equals `old` if that was only tuned.
        arguments: The name and the code of each argument that was set.
        adds_scaling: Whether the features are now scaled for it.
        tunes_vectorizer: Whether the texts now become numbers in another way.
    """

    old: ModelName | None = None
    new: ModelName | None = None
    arguments: tuple[tuple[str, str], ...] = ()
    adds_scaling: bool = False
    tunes_vectorizer: bool = False

    def __post_init__(self) -> None:
        _check_all(ModelName, tuple(model for model in (self.old, self.new) if model is not None))
        _check_all(tuple, self.arguments)
        for name, code in self.arguments:
            _check_all(str, (name, code))

    @property
    def title(self) -> str:
        """The change in words: "Use gradient boosting instead of ridge regression", or "Tune the random forest"."""
        old, new = self.old, self.new
        if old is None or new is None:
            return self.short_title
        if old == new and self.tunes_vectorizer and not self.arguments:
            return "Tune the vectorizer"
        if old == new and self.tunes_vectorizer:
            return f"{self.short_title} and the vectorizer"
        if old == new:
            return f"{self.short_title}, on scaled features" if self.adds_scaling else self.short_title
        title = f"{self.short_title} instead of {old.words_beside(new)}"
        return f"{title}, and tune the vectorizer" if self.tunes_vectorizer else title

    @property
    def short_title(self) -> str:
        """The title without the old model."""
        if self.new is None:
            return "Tune the parameters"
        if self.new == self.old:
            return f"Tune {_definite(self.new.words)}"
        return f"Use {self.new.words}"

    def followed_by(self, later: ChangeSummary) -> ChangeSummary | None:
        """Return the change from the user's model to the last. Those in between have left no trace."""
        if not isinstance(later, ModelChange):
            return None
        is_still_scaled = self.adds_scaling and later.new == self.new
        merged = replace(later, old=self.old, adds_scaling=later.adds_scaling or is_still_scaled)
        return replace(merged, tunes_vectorizer=self.tunes_vectorizer or later.tunes_vectorizer)

    def as_addition(self) -> ChangeSummary:
        """Return the new model as an addition."""
        if self.old is None or self.new is None or self.old == self.new:
            return self
        return AddedModel(self.old, self.new, self.tunes_vectorizer)


@dataclass(frozen=True)
class AddedModel(ChangeSummary):
    """A `ModelChange` whose new model joins a comparison. It follows from the tidying, so no journal holds it."""

    old: ModelName
    new: ModelName
    tunes_vectorizer: bool

    @property
    def title(self) -> str:
        """The change in words, such as "Add gradient boosting beside the decision tree"."""
        title = f"{self.short_title} beside {_definite(self.old.words_beside(self.new))}"
        return f"{title}, and tune the vectorizer" if self.tunes_vectorizer else title

    @property
    def short_title(self) -> str:
        """The title without the user's model."""
        return f"Add {self.new.words}"


def _definite(words: str) -> str:
    return re.sub("^an? ", "the ", words)


@record
class AddedFeature:
    """A column that the model now gets, and the columns that it is made from.

    Attributes:
        weight: How much it has helped the finder's quick model, on top of the features before it; None if that is
            not known. It only compares the features of one experiment.
    """

    name: str
    columns: tuple[str, ...] = ()
    weight: float | None = field(default=None, compare=False)

    def __post_init__(self) -> None:
        _check_all(float, () if self.weight is None else (self.weight,))
        _check_all(str, (self.name,))
        _check_all(str, self.columns)


@record
class FeatureChange(ChangeSummary):
    """The model gets further features."""

    features: tuple[AddedFeature, ...]

    def __post_init__(self) -> None:
        _check_all(AddedFeature, self.features)

    @property
    def title(self) -> str:
        """The change in words, such as "Add weekday and nights". Long names are only counted."""
        names = listed([feature.name for feature in self.features])
        return f"Add {names}" if len(names) <= MAX_NAMES_LENGTH else self.short_title

    @property
    def short_title(self) -> str:
        """The change in few words, such as "Add 2 features"."""
        if len(self.features) == 1:
            return f"Add {self.features[0].name}"
        return f"Add {len(self.features)} features"

    @property
    def columns(self) -> tuple[str, ...]:
        """The columns behind its features. One that is made from an earlier feature has that one's columns."""
        columns: dict[str, None] = {}
        added: set[str] = set()
        for feature in self.features:
            columns |= dict.fromkeys(name for name in feature.columns if name not in added)
            added.add(feature.name)
        return tuple(columns)

    def followed_by(self, later: ChangeSummary) -> ChangeSummary | None:
        """Return the features of both."""
        if not isinstance(later, FeatureChange):
            return None
        return FeatureChange(tuple(dict.fromkeys(self.features + later.features)))


@record
class DescribedChange(ChangeSummary):
    """Any other change.

    Attributes:
        words: Its title.
        uses: Its columns.
    """

    words: str
    uses: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        _check_all(str, (self.words,))
        _check_all(str, self.uses)

    @property
    def title(self) -> str:
        """Its `words`."""
        return self.words

    @property
    def columns(self) -> tuple[str, ...]:
        """What it `uses`."""
        return self.uses


def _check_all(kind: type, values: object) -> None:
    """Raises unless `values` is a tuple of `kind`, so that every screen can make a title from the summary."""
    if not isinstance(values, tuple) or not all(isinstance(value, kind) for value in values):
        raise TypeError(f"a summary of a change needs a tuple of {kind.__name__} here, not {values!r:.80}")


def unfit_summary(summary: object) -> Refused | None:
    """Return why an experiment's summary is refused; None if it has none, or one that fits a journal."""
    if summary is None:
        return None
    # Not `isinstance`: other processes could not read a subclass from the journal.
    if type(summary) not in (ModelChange, FeatureChange, DescribedChange):
        text = f"the summary of an experiment cannot be a {type(summary).__name__}"
        return Refused(text, rule="summary", fix='leave it out, and write reason="…"')
    if len(signable(summary)) > MOST_REASON:
        text = f"the summary of this experiment has over {MOST_REASON:,} characters"
        return Refused(text, rule="too-long", fix="shorten it, or leave it out")
    return None
