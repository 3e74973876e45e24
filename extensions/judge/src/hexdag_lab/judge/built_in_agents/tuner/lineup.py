"""`Lineup`: the kinds of model that can take the data and keep the code around them working."""

from __future__ import annotations

from collections.abc import Mapping
from importlib.util import find_spec
from typing import NamedTuple

from hexdag_lab.core.studies.plan_parts import ModelInput

from . import families
from .choices import OwnerChoices
from .families import Family, Knob, KnobValue, ModelTask, StartingPoint
from .usage import ModelUsage

MAX_KERNEL_ROWS = 10_000  #: beyond which a support vector machine takes too long
MIN_LIGHTGBM_ROWS = 1_000  #: below which its speed is not worth a new import
MIN_STOPPING_ROWS = 500  #: below which too few are left to find the number of trees
MIN_LARGE_ROWS = 3_000  #: from which many deep trees pay, and a fit's time counts
#: With more rows, scikit-learn's boosting stops early by default: it holds out a tenth, and may grow fewer trees.
MAX_UNSTOPPED_ROWS = 10_000
MAX_SINGLE_THREAD_ROWS = 50_000  #: up to which LightGBM gains little from further threads


class RoundsQuestion(NamedTuple):
    """A class of boosting and its settings, for which the number of trees is to be found."""

    model: str
    arguments: tuple[tuple[str, KnobValue], ...]


class SearchFacts(NamedTuple):
    """What the study has shown so far.

    Attributes:
        is_original_fast: Whether an experiment with the original model takes little of the time.
        failed: The classes that have only failed.
        too_slow: Those that have only run out of time.
        rounds: The numbers of trees that were found for this code.
        was_made_sparse: Whether the step that makes the words dense was removed. The present model needs that step.
        was_kept_dense: Whether that step was kept. Only the present model is then tried; the others do not need it.
    """

    is_original_fast: bool = False
    failed: frozenset[str] = frozenset()
    too_slow: frozenset[str] = frozenset()
    rounds: Mapping[RoundsQuestion, int] = {}
    was_made_sparse: bool = False
    was_kept_dense: bool = False


class Lineup(NamedTuple):
    """What decides which models are tried.

    Attributes:
        present: The family of the model in this version of the code.
        original: The family in the unchanged code. What it cannot take itself, the user's pipeline has dealt with.
        rows: The number of training rows; 0 if it is not known.
        keeps_model: Whether the owner has asked for the same kind of model.
        unlisted: The libraries that it could use, and that the user's project does not list.
    """

    present: Family
    original: Family
    task: ModelTask
    usage: ModelUsage
    data: ModelInput
    rows: int
    is_scaled: bool
    metric: str
    choices: OwnerChoices
    keeps_model: bool = False
    unlisted: frozenset[str] = frozenset()
    facts: SearchFacts = SearchFacts()

    def models(self) -> list[str]:
        """Return the names of the classes: the `quick_models` first, and of each kind the most promising."""
        if self.facts.was_kept_dense:
            return self.quick_models()
        # Deep trees are slow on words, and boosting or a linear model does better.
        slow = [] if self.data.is_sparse else [families.FOREST, families.EXTRA_TREES]
        if self.facts.too_slow.intersection(self._names(slow)):  # if one was too slow, the other would be too
            slow = [family for family in slow if family.class_for(self.task) in self.facts.too_slow]
        is_small = self.rows <= MAX_KERNEL_ROWS and not self.data.is_sparse
        if self.task == "classifier" and is_small and (self.is_scaled or self._allows_pipeline):
            slow.append(families.KERNEL)
        if not (self.data.is_sparse and self.original in (families.FOREST, families.EXTRA_TREES)):
            slow.append(self.original)
        suited = list(filter(self._suits, slow))
        present = [] if self.facts.was_made_sparse else [self.present]
        return list(dict.fromkeys([*self.quick_models(), *self._names([*suited, *present])]))

    def quick_models(self) -> list[str]:
        """Return the classes that are cheap and often the best."""
        if self.facts.was_kept_dense:
            return self._names([self.present])
        linear = list(filter(self._suits, [families.LOGISTIC, families.RIDGE]))
        is_original_quick = (
            self.facts.is_original_fast and self.original is self.present and not self.facts.was_made_sparse
        )
        originals = [self.original] if is_original_quick else []
        boosting = list(filter(self._suits, self._boosting()))
        if self.data.is_sparse and (self.task == "classifier" or self.present.has("coef_")):
            return self._names([*linear, *originals, *boosting])
        return self._names([*boosting, *originals, *linear])

    def _names(self, kinds: list[Family]) -> list[str]:
        """Their classes for this task, each once. A family may have none."""
        names = [family.class_for(self.task) for family in kinds]
        return list(dict.fromkeys(filter(None, names)))

    def _boosting(self) -> list[Family]:
        """Return the boosting families to try. One that has failed stays, and its nearest relative joins it."""
        own = [families.BOOSTING] if self._suits(families.BOOSTING) else []
        if not own or self._has_failed(families.BOOSTING):
            own.append(families.CLASSIC_BOOSTING)
        if not (self.rows >= MIN_LIGHTGBM_ROWS and find_spec("lightgbm") and self._suits(families.LIGHTGBM)):
            return own
        if "lightgbm" not in self.unlisted and not self._has_failed(families.LIGHTGBM):
            return [families.LIGHTGBM]
        # LightGBM is unlisted or has failed, so scikit-learn's boosting is tried too.
        # The classic boosting is too slow to go first.
        return [*own, families.LIGHTGBM] if own[0] is families.BOOSTING else [families.LIGHTGBM, *own]

    def _has_failed(self, family: Family) -> bool:
        return family.class_for(self.task) in self.facts.failed

    def obstacles(self) -> list[str]:
        """Return the user's arguments because of which no other kind of model is tried."""
        if self.usage.is_searched or self.keeps_model or len(self.models()) > 1:
            return []
        free = self._replace(choices=self.choices._replace(stated={}, hidden=()))
        rivals = [families.BY_CLASS[name][0] for name in free.models()]
        if len(rivals) <= 1:  # the user's arguments are not the cause
            return []
        by_rival = filter(None, map(self.choices.obstacles, rivals))
        return min(by_rival, key=len, default=[])

    def starts(self, family: Family) -> tuple[StartingPoint, ...]:
        """Return the arguments to try first with a family."""
        first, *others = (self._with_rounds(family, start) for start in self._usual_starts(family))
        if family is families.CLASSIC_BOOSTING:  # its other losses take several times as long
            return first, *others
        if not self.rows:  # in a graph, the name of the objective says little about its metric
            return first, *others
        # The loss often matters more than all other settings.
        with_losses = [{**first, name: loss} for name, knob in self.losses(family).items() for loss in knob.choices]
        return *(with_losses or [dict(first)]), *others

    def _usual_starts(self, family: Family) -> tuple[StartingPoint, ...]:
        """Return the settings with which to begin tuning a family, given the kind and size of the data."""
        has_words = self.data.is_sparse or (self.facts.was_kept_dense and self.task == "regressor")
        if has_words and family.word_starts:
            return family.word_starts
        if self.task == "classifier" and family.class_starts and self.rows >= MIN_STOPPING_ROWS:
            return family.class_starts
        if family.large_starts and self.rows >= MIN_LARGE_ROWS:
            return family.large_starts
        if family is families.BOOSTING and self.rows >= MIN_STOPPING_ROWS:
            return tuple({family.rounds: family.knobs[family.rounds].default, **start} for start in family.starts)
        return family.starts

    def _with_rounds(self, family: Family, start: StartingPoint) -> StartingPoint:
        trees = self.facts.rounds.get(self._question(family, start))
        return start if trees is None else {**start, family.rounds: trees}

    def _question(self, family: Family, start: StartingPoint) -> RoundsQuestion:
        arguments = tuple((name, value) for name, value in start.items() if name != family.rounds)
        return RoundsQuestion(family.class_for(self.task), arguments)

    def finds_rounds(self, family: Family) -> bool:
        """Return whether the number of a family's trees is found on the training rows."""
        return family in families.FINDS_ROUNDS and self.data.targets == 1 and self.rows >= MIN_STOPPING_ROWS

    def open_question(self, family: Family, values: StartingPoint) -> RoundsQuestion | None:
        """Return what to find out before some values are tried, if they are a start with a guessed number of trees."""
        if not self.finds_rounds(family):
            return None
        starts = self._usual_starts(family)
        # For a regressor's later starts, finding the number of trees would take longer than the experiment.
        for start in starts if self.task == "classifier" else starts[:1]:
            question = self._question(family, start)
            if family.rounds in start and start.items() <= values.items() and question not in self.facts.rounds:
                return question
        return None

    def arguments_if_new(self, family: Family) -> Mapping[str, int]:
        """Return the arguments that a family gets in the place of another model."""
        if "n_jobs" in family.if_new and 0 < self.rows <= MAX_SINGLE_THREAD_ROWS:
            return {**family.if_new, "n_jobs": 1}
        if family is families.BOOSTING and self.rows > MAX_UNSTOPPED_ROWS:
            return {"early_stopping": False}
        return family.if_new

    def losses(self, family: Family) -> dict[str, Knob]:
        """Return the argument with the losses to try, if there are several."""
        if self.task != "regressor" or family.losses is None or not self.metric or self.data.targets > 1:
            return {}
        if not self.choices.allows_tuning("loss"):
            return {}
        return families.loss_knobs(family.losses, self.metric, has_positive_labels=self.data.has_positive_labels)

    def steps(self, family: Family) -> list[str]:
        """Return the preprocessing that a family needs besides the owner's."""
        if not self._allows_pipeline:
            return []
        steps = []
        if self._lacks_imputer(family):
            steps.append('SimpleImputer(strategy="median")')
        if family.needs_scaling and not self.is_scaled and not self.data.is_sparse:
            steps.append("StandardScaler()")
        return steps

    def restrictions(self) -> list[str]:
        """Return what the code needs from its model, apart from what a pipeline passes on."""
        return sorted(self.usage.needs - {"predict_proba", "decision_function"})

    def _suits(self, family: Family) -> bool:
        """Whether a model of this family can take the data and replace the user's without breaking the code."""
        if self.usage.is_searched or self.keeps_model or self.choices.obstacles(family):
            return False
        if self.data.is_sparse and not family.takes_sparse:
            return False
        if family is families.LIGHTGBM and not self.data.suits_lightgbm:
            return False
        if self.data.has_categories and self.original.takes_categories and not family.takes_categories:
            return False
        if self.data.has_categories and self.original is families.CATBOOST:  # it alone takes columns of text
            return False
        if self.data.targets > 1 and self.original.takes_targets and not family.takes_targets:
            return False
        if self._lacks_imputer(family) and not self._allows_pipeline:
            return False
        return all(map(family.has, self.usage.needs))

    def _lacks_imputer(self, family: Family) -> bool:
        return self.data.has_gaps and self.present.takes_missing and not family.takes_missing

    @property
    def _allows_pipeline(self) -> bool:
        has_weights = self.data.has_weights or self.usage.has_weights  # a pipeline's `fit` refuses `sample_weight`
        return self.choices.allows_steps and not (self.usage.is_searched or has_weights or self.restrictions())
