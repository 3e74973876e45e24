"""`FeatureFinder`: lets the sandbox screen features, and submits the few that pass. It keeps nothing between turns."""

from __future__ import annotations

import ast
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from difflib import ndiff
from typing import Any

from hexdag_lab.agents import Agent
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.regions import RegionTexts, regions_in
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.team import MAX_TEXT_LENGTH
from hexdag_lab.core.runs.change_summary import FeatureChange
from hexdag_lab.core.runs.experiment import STOPPED
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.judge.built_in_agents.base import BuiltInExperiments
from hexdag_lab.judge.built_in_agents.kept_step import KeptStep
from hexdag_lab.judge.built_in_agents.time_budget import time_budget
from hexdag_lab.judge.built_in_agents.tuner.families import BY_CLASS
from hexdag_lab.judge.built_in_agents.tuner.reading import called_name, nodes_in
from hexdag_lab.lab.study.experiment import Experiment
from hexdag_lab.lab.study.study import Study
from hexdag_lab.lab.study.turns import built_in_teammates

from .reading import Regions
from .recipe import FeatureRecipe
from .writing import write_recipe

MAX_FEATURES = 6  #: in one proposal
MAX_LINES = 16  #: that it adds to one proposal. With the tuner's model, the diff then has about 20
MAX_SEARCHES = 3
MIN_FREE_LINES = 3  #: for a further search to be worth its time
MAX_SEARCH_SHARE = 0.2  #: of the time that is left, for a further search
MAX_TRIALS = 3  #: experiments with the result of one search
MAX_ROLES_LENGTH = 40_000  #: characters, so that the cell of a search is accepted
_SEARCH = """from hexdag_lab.judge.built_in_agents.feature_finder.search import find_features
print(find_features(_pipeline, {roles!r}, {limit}).to_json())"""


class FeatureFinder(Agent):
    """An agent that adds a few lines of pandas to your features. It needs no key.

    It tries parts of dates, unused columns, differences, ratios, products and marks for gaps on the training rows, and
    TF-IDF and target encoding as steps of your model. It adds those that help to the team's best code. It works in the
    study of a notebook or script.

    A step of your model is fitted only on its training rows, but other new features may be computed outside a saved
    model. It adds none if you have a constraint, or if other code loads your saved model, unless you pass
    `change_inputs=True` or `--change-inputs`.

    Args:
        id: Its name in the study.

    Example:
        >>> study = hx.improve("hotel.ipynb", agents=[hx.FeatureFinder(), hx.Tuner()])
    """

    def __init__(self, id: str = "features") -> None:
        super().__init__(id, role="executor", experiment=FeatureFinding())


@dataclass(frozen=True)
class FeatureFinding(BuiltInExperiments):
    """The finder's `experiment` function."""

    name = "features"
    title = "the feature finder"
    goes_second = True
    works_one_at_a_time = True

    def write_again(self, step: KeptStep, regions: RegionTexts) -> RegionTexts | None:
        """Write the features that remain of a step. Their recipe is in the search before it."""
        if not isinstance(step.summary, FeatureChange) or step.search is None:
            return None
        names = [feature.name for feature in step.summary.features]
        recipe = _recipe_of(step.search)
        features = tuple(feature for feature in recipe.features if feature.name in names)
        if len(features) != len(names):
            return None
        return write_recipe(regions, recipe._replace(features=features))

    def __call__(self, study: Study) -> dict[str, Any] | None:
        plan = study.plan
        if plan is None or all(column.name.isdecimal() for column in plan.columns if column.role != "label"):
            return None  # there is no table, or it is an array
        if plan.keep_inputs:
            return None
        while study.open and _may_submit(study):
            searches = study.own_looks()
            if searches and (submission := _next_trial(study, searches[-1].wait())):
                return submission
            limit = MAX_FEATURES - sum(_count_adopted(study, search) for search in searches)
            if limit <= 0 or not _is_worth_searching(study, searches):
                break
            search = study.look(_search_cell(plan, limit)).wait()
            if study.open:
                _report_obstacle(study, search)
        return None


def _search_cell(plan: FilePlan, limit: int) -> str:
    roles = {column.name: column.role for column in sorted(plan.columns, key=lambda column: column.role)}
    while len(repr(roles)) > MAX_ROLES_LENGTH:  # a column without a role is left alone
        roles.popitem()
    return _SEARCH.format(roles=roles, limit=limit)


def _own_experiments(study: Study) -> list[Experiment]:
    return [experiment for experiment in study.experiments if experiment.by == study.agent]


def _may_submit(study: Study) -> bool:
    """One experiment at a time, none after one was set aside, and at most half of them beside a tuner at work."""
    own = _own_experiments(study)
    state = study.feed.state
    if any(experiment.state is NodeState.RUNNING or _was_rejected(study, experiment) for experiment in own):
        return False
    teammates = built_in_teammates(state, study.agent)
    shares_limit = any(experiment.by in teammates for experiment in study.experiments)
    return not study_of(state).full and not (shares_limit and len(own) >= study.terms.experiments // 2)


def _was_rejected(study: Study, experiment: Experiment) -> bool:
    excluded = study_of(study.feed.state).excluded
    return experiment.id in excluded and experiment.record.parent not in excluded


def _recipe_of(search: Experiment) -> FeatureRecipe:
    try:
        return FeatureRecipe.from_json(search.output.strip().rpartition("\n")[2])
    except ValueError, TypeError:  # it has failed, or was stopped
        return FeatureRecipe()


def _report_obstacle(study: Study, search: Experiment) -> None:
    if search.error:
        study.report_error(f"its search for features has failed: {search.error}")
    elif (recipe := _recipe_of(search)).obstacle:
        what = "all features" if recipe.features else "features"
        study.note(shortened(f"I cannot add {what}: {recipe.obstacle}", MAX_TEXT_LENGTH))


def _regions(experiment: Experiment) -> Regions:
    return regions_in(experiment.dag.nodes[CELLS])


def _trials_of(study: Study, search: Experiment) -> list[Experiment]:
    """The finder's experiments between a search and the next."""
    end = min((other.at for other in study.own_looks() if other.at > search.at), default=float("inf"))
    return [experiment for experiment in _own_experiments(study) if search.at <= experiment.at < end]


def _count_adopted(study: Study, search: Experiment) -> int:
    """How many features a search has found, if the team's best is built on them."""
    state = study_of(study.feed.state)
    lineage = {record.id for record in state.lineage(state.best)}
    is_adopted = any(trial.id in lineage for trial in _trials_of(study, search))
    return len(_recipe_of(search).features) if is_adopted else 0


def _next_trial(study: Study, search: Experiment) -> dict[str, Any] | None:
    trials = _trials_of(study, search)
    if len(trials) >= MAX_TRIALS or _count_adopted(study, search):
        return None
    for whole, base in _options(study, search, trials):
        recipe = _shorten_to(whole, _regions(base), _lines_left(study, base))
        regions = write_recipe(_regions(base), recipe)
        if recipe.features and regions and regions not in map(_regions, _own_experiments(study)):
            cells = {key: text for key, text in regions.items() if isinstance(key, int)}
            files = {key: text for key, text in regions.items() if isinstance(key, str)}
            about = {"base": base.id, "reason": recipe.reason(), "summary": recipe.summary()}
            return {"cells": cells, "files": files, **about}
    return None


def _lines_left(study: Study, base: Experiment) -> int:
    """How many lines the finder may still add to the code of `base`."""
    left = MAX_LINES
    for record in study_of(study.feed.state).lineage(base.id):
        experiment = study.experiment(record.id)
        if experiment.by == study.agent and (parent := experiment.parent):
            left -= _count_new_lines(_regions(parent), _regions(experiment))
    return left


def _count_new_lines(old: Regions, new: Regions) -> int:
    differences = (ndiff(old.get(key, "").splitlines(), text.splitlines()) for key, text in new.items())
    return sum(line.startswith("+") and bool(line[1:].strip()) for lines in differences for line in lines)


def _shorten_to(recipe: FeatureRecipe, regions: Regions, lines: int) -> FeatureRecipe:
    """Leave out the last choices, until the others fit into some lines."""
    while recipe.features and _count_new_lines(regions, write_recipe(regions, recipe) or regions) > lines:
        recipe = recipe._replace(features=recipe.features[:-1])
    return recipe


def _options(
    study: Study, search: Experiment, trials: Sequence[Experiment]
) -> Iterator[tuple[FeatureRecipe, Experiment]]:
    recipe = _recipe_of(search)
    screened = search.parent or study.baseline
    new_kinds = _model_kinds(study.best) - _model_kinds(screened)
    have_trees_taken_over = any(not is_linear for is_linear in new_kinds)
    for_best = recipe.without_curves() if have_trees_taken_over else recipe
    if not trials or (trials[-1].gain or 0.0) > 0:  # it has helped, but another model has taken the lead meanwhile
        yield for_best, study.best
    if not trials or _model_kinds(screened) != _model_kinds(trials[0]):
        yield recipe, screened
    if len(trials) == 1:
        yield for_best._replace(features=for_best.features[: len(for_best.features) // 2]), study.best


def _is_worth_searching(study: Study, searches: Sequence[Experiment]) -> bool:
    """The finder gets more time only if its last search has paid, or another kind of model leads."""
    if not searches:
        return True
    if len(searches) >= MAX_SEARCHES:
        return False
    failure = searches[-1].record.failure
    if _recipe_of(searches[-1]).site is None:
        return failure is not None and failure.kind == STOPPED  # the study was extended
    if _lines_left(study, study.best) < MIN_FREE_LINES:
        return False
    if searches[-1].seconds > MAX_SEARCH_SHARE * time_budget(study).left:
        return False
    return bool(_count_adopted(study, searches[-1])) or _model_kinds(study.best) not in map(_model_kinds, searches)


def _model_kinds(experiment: Experiment) -> set[bool]:
    """Whether its estimators are linear. Those need other features than trees do."""
    nodes = (node for text in _regions(experiment).values() for node in nodes_in(text))
    names = {called_name(node) for node in nodes if isinstance(node, ast.Call)}
    return {BY_CLASS[name][0].has("coef_") for name in names & BY_CLASS.keys()}
