"""`Tuner`: reads a study's code and scores, and submits the next candidate. It keeps nothing between its turns."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from textwrap import dedent
from typing import Any

from hexdag_lab.agents import Agent
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import CELLS, cells_in, files_in, is_notebook
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.source.text_nodes import own_params, undecorated
from hexdag_lab.core.dag.code.syntax import Function, written_defaults
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec, part_of
from hexdag_lab.core.dag.regions import RegionTexts
from hexdag_lab.core.dag.tidying import Tidying
from hexdag_lab.core.runs.change_summary import ModelChange
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import ModelInput
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.judge.built_in_agents.base import BuiltInExperiments
from hexdag_lab.judge.built_in_agents.kept_step import KeptStep
from hexdag_lab.judge.built_in_agents.time_budget import time_budget
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells
from hexdag_lab.judge.file_changes.tidying.tidy import loses_member, tidy
from hexdag_lab.lab.source_change import source_of
from hexdag_lab.lab.study.changes import offered_names
from hexdag_lab.lab.study.experiment import Experiment
from hexdag_lab.lab.study.study import Study
from hexdag_lab.runtime.artifacts.shipping import Shipping

from .families import BY_CLASS
from .history import MISSING_VALUES, SPARSE_INPUT, facts_of, history_of, look_for_rounds
from .locating import LocatedModel
from .reading import TextKey, literal, statements_in
from .space import Candidate, SearchSpace, TunedCode
from .sparsity import MatrixTry, has_sparse_words, is_turn_of_sparse

_CodeTexts = Mapping[TextKey, str]


class Tuner(Agent):
    """An agent that tries standard models in place of yours, and tunes the best with Optuna. It needs no key.

    It changes the numeric parameters of changeable nodes, the scored estimator of scikit-learn, LightGBM, XGBoost or
    CatBoost, and your vectorizer. When another agent has the best experiment, it continues from that code with what it
    has learned.

    It tries only models that have what your code uses, such as `predict_proba`. It keeps your seeds, computed
    arguments, and usually the model of your `GridSearchCV`.

    It also keeps your class weights, loss, quantile and constraints, and tries only models that take them. It keeps
    your kind of model if that has an argument which it does not know, or if a comparison has no room for another.

    Args:
        id: Its name in the study.
        seed: With the same seed, scores and run times, it makes the same experiments on one worker.

    Raises:
        TypeError: If `seed` is not a whole number.

    Example:
        >>> study = run.improve("evaluate.rmse", may_change=["model"], agents=[hx.Tuner()])
    """

    def __init__(self, id: str = "tuner", *, seed: int = 0) -> None:
        if not isinstance(seed, int):
            raise TypeError(f"{id}: seed must be a whole number, not {seed!r}")
        super().__init__(id, role="executor", experiment=Tuning(seed))


@dataclass(frozen=True)
class Tuning(BuiltInExperiments):
    """The tuner's `experiment` function."""

    name = "tuner"
    title = "the tuner"

    def write_again(self, step: KeptStep, regions: RegionTexts) -> RegionTexts | None:
        """Write the model of a step, with its settings."""
        if not isinstance(step.summary, ModelChange):
            return None
        return _write_model(step.plan, step.user_code, step.before, step.after, regions)

    def warnings(self, dag: Dag, terms: StudyTerms, shipping: Shipping) -> Iterator[str]:
        """Say before a study opens that it has nothing to tune, or why it has few models to try."""
        return _warnings(_code_of(dag, dag, terms, shipping), terms.plan, terms.may_change)

    def warnings_for_file(self, plan: FilePlan, cells: Mapping[int, str]) -> Iterator[str]:
        """Say the same as soon as a file has its plan."""
        place = plan.model.place
        if place is not None and (place.file or place.cell not in cells):
            return iter(())  # the study has that text, and says it when it opens
        texts: dict[TextKey, str] = dict(cells.items())
        return _warnings(_code_of_file(plan, texts, texts), plan, ())

    def __call__(self, study: Study) -> dict[str, Any] | None:
        from .search import next_candidate  # Optuna takes a while to load

        terms = study.terms
        own = [experiment for experiment in study.experiments if experiment.by == study.agent]
        for base in (_last_of_others(study), study.baseline):
            space, past = _space_of(study, base, own)
            if not space.is_empty and not _has_lost_user_model(space, base, terms.plan):
                break
        else:
            why = _nothing_to_tune(space, terms.plan, terms.may_change)
            if why not in terms.warnings and study.agent not in study.errors:  # it has joined after the opening
                study.report_error(why)
            return None

        # Later ones may be compared with a model of their own kind.
        noise = next((experiment.noise for experiment in own if experiment.noise), None)
        allowed = time_budget(study).allowed
        read = partial(_changeable, terms=terms, shipping=study.shipping)
        history = history_of(study, past, base, space, read)
        original, _ = read(study.baseline.dag)
        keeps_user_model = partial(_joins_comparison, terms.plan, original, space)
        chosen = next_candidate(
            space, history, self.seed, noise=noise, allowed=allowed, keeps_user_model=keeps_user_model
        )
        if chosen is None:
            return None
        candidate, reason = chosen
        question = space.open_question(candidate)
        base_texts, _ = read(base.dag)
        sparse_texts = {place: text for place, text in space.texts.items() if text != base_texts[place]}
        if question and look_for_rounds(study, base, question, allowed, sparse_texts):
            return self(study) if study.open else None  # choose again, now with the number of trees
        texts = sparse_texts | space.texts_for(candidate)
        about = {"base": base.id, "reason": reason, "summary": space.summary_of(candidate)}
        if terms.plan is None:
            return {"code": texts, "params": space.params_for(candidate), **about}
        cells = {key: text for key, text in texts.items() if isinstance(key, int)}
        files = {key: text for key, text in texts.items() if isinstance(key, str)}
        return {"cells": cells, "files": files, **about}


def _space_of(study: Study, base: Experiment, own: Sequence[Experiment]) -> tuple[SearchSpace, Sequence[Experiment]]:
    """Return what to search next, and those of the tuner's experiments that tell about it."""
    terms = study.terms
    errors = [experiment.error or "" for experiment in own]
    code = _code_of(base.dag, study.baseline.dag, terms, study.shipping)
    facts = facts_of(study, base, own)
    data = _model_input(terms.plan, code, errors)
    space = SearchSpace(code, data, facts)
    sparse_code = space.made_sparse()
    if sparse_code is None:
        return space, own
    sparse_data = _model_input(terms.plan, sparse_code, errors)
    sparse = SearchSpace(sparse_code, sparse_data, facts._replace(was_made_sparse=True))
    if not sparse.models():
        return space, own
    on_base = [experiment for experiment in own if experiment.record.parent == base.id]
    tries = {experiment.id: _as_try(study, experiment) for experiment in on_base}
    on_dense = [experiment for experiment in on_base if not tries[experiment.id].is_sparse]
    dense_ids = {experiment.id for experiment in on_dense}
    if is_turn_of_sparse(list(tries.values()), len(sparse.quick_models())):
        return sparse, [experiment for experiment in own if experiment.id not in dense_ids]
    dense = SearchSpace(code, data, facts._replace(was_kept_dense=True))
    return dense, on_dense


def _as_try(study: Study, experiment: Experiment) -> MatrixTry:
    texts, _ = _changeable(experiment.dag, study.terms, study.shipping)
    return MatrixTry(has_sparse_words(texts), experiment.gain, experiment.noise)


def _has_lost_user_model(space: SearchSpace, base: Experiment, plan: FilePlan | None) -> bool:
    """Whether another agent has replaced the model that the tuner is to keep."""
    if plan is None or not plan.keep_model or base.parent is None:
        return False
    return plan.model.class_name in BY_CLASS and space.own != plan.model.class_name


def _warnings(code: TunedCode, plan: FilePlan | None, nodes: Sequence[str]) -> Iterator[str]:
    space = SearchSpace(code, ModelInput())
    if not code.keeps_model and (needs := space.restrictions()):
        limit = f"The tuner tries only models with {listed(needs)}, because your code uses that."
        yield f"{limit} Remove that use to let it try the others, which may be much better."
    if code.keeps_model and plan is not None and not plan.keep_model:
        limit = f"The tuner keeps {space.own}, because you compare it with other models, and it cannot add one there."
        yield f"{limit} Put them into a dict, and score them in a loop, to let it try others."
    if space.is_searched and not code.keeps_model and not space.is_empty and space.models() == [space.own]:
        limit = f"The tuner keeps {space.own}, because your own search sets its arguments."
        yield f"{limit} Fit it without that search to let the tuner try other models, which may be much better."
    if obstacles := space.obstacles():
        arguments = masked_code(listed(obstacles, most=3))
        yield f"The tuner keeps {space.own}, because it cannot carry {arguments} over to another model."
    if space.is_empty:
        yield _nothing_to_tune(space, plan, nodes)


def _nothing_to_tune(space: SearchSpace, plan: FilePlan | None, nodes: Sequence[str]) -> str:
    estimator = "estimator of scikit-learn, LightGBM, XGBoost or CatBoost that it knows"
    if space.own and space.is_searched:
        lack = f"your own search already sets the arguments of {space.own}"
    elif space.own:
        lack = f"{space.own} has no setting that it can change, and has to stay"
    elif plan is not None:
        lack = f"no {estimator} is constructed in {plan.changeable}"
    else:
        lack = f"there is no numeric parameter in {listed(nodes)}, and no {estimator}"
    return f"The tuner finds nothing to tune: {lack}. Let other code change, or add an agent that writes code."


def _write_model(
    plan: FilePlan, original: _CodeTexts, before: _CodeTexts, after: _CodeTexts, texts: _CodeTexts
) -> _CodeTexts | None:
    """Return `texts` with the model and settings that the tuner has written from `before` to `after`.

    It serves a smaller proposal, whose model may have lost its pipeline. None if there is no such model."""
    candidate = SearchSpace(_code_of_file(plan, before, original), ModelInput()).candidate_in(after, {})
    code = _code_of_file(plan, texts, original)
    if has_sparse_words(after) and not has_sparse_words(before):
        code = SearchSpace(code, ModelInput()).made_sparse() or code
    data = _model_input(plan, code, [])

    def has_added(step: str) -> bool:
        return "".join(after.values()).count(step) > "".join(before.values()).count(step)

    if has_added("SimpleImputer("):
        data = replace(data, has_gaps=True)  # as a failed experiment had shown
    space = SearchSpace(code, data)
    if candidate is None or not candidate.model or not space.own:
        return None
    candidate = space.completed(*candidate)
    if candidate == space.completed(space.own, {}) and not has_added("Scaler("):  # it only tuned a step that is gone
        return texts
    return {**code.texts, **space.texts_for(candidate)}


def _last_of_others(study: Study) -> Experiment:
    """The best experiment, or the one that the tuner has made it from."""
    experiment = study.best
    while experiment.by == study.agent and experiment.parent is not None:
        experiment = experiment.parent
    return experiment


def _model_input(plan: FilePlan | None, code: TunedCode, errors: list[str]) -> ModelInput:
    """What the plan and the code say of the model's input, and what failed experiments have shown."""
    data = ModelInput() if plan is None else plan.model.input
    text = "\n".join(code.texts.values())
    has_gaps = (data.has_gaps and "SimpleImputer()" not in text) or any(map(MISSING_VALUES.search, errors))
    is_sparse = data.is_sparse or has_sparse_words(code.texts) or any(map(SPARSE_INPUT.search, errors))
    is_positive = data.has_positive_labels and "TransformedTargetRegressor" not in text
    return replace(data, has_gaps=has_gaps, is_sparse=is_sparse, has_positive_labels=is_positive)


def _code_of(dag: Dag, baseline: Dag, terms: StudyTerms, shipping: Shipping) -> TunedCode:
    texts, params = _changeable(dag, terms, shipping)
    if terms.plan is not None:
        unchanged, _ = _changeable(baseline, terms, shipping)
        return _code_of_file(terms.plan, texts, unchanged)
    sources = [source for node in params if (source := dag.nodes[node].source)]
    definitions = [part for source in sources for part in source.definitions]
    modules = {source.module for source in sources}
    definitions += [part for part in offered_names(shipping, terms.names).values() if part.module in modules]
    imports = tuple(dict.fromkeys(part.text for part in definitions if part.kind == "import"))
    later = [node for node in dag if node not in params and dag.above(node) & params.keys()]
    below = tuple(_text_of(dag.nodes[node], shipping) for node in sorted(later, key=dag.level))
    return TunedCode(texts, params, imports, below, metric=terms.label)


def _code_of_file(plan: FilePlan, texts: Mapping[TextKey, str], unchanged: Mapping[TextKey, str]) -> TunedCode:
    above, below = _cells_around(plan, unchanged)
    model = _scored_model(plan, unchanged)
    code = TunedCode(texts, {}, above, below, plan.call, plan.metric, plan.train_rows, model)
    code = code._replace(keeps_inputs=plan.keep_inputs, project=plan.project, is_tidied=plan.context.whole is not None)
    return code._replace(keeps_model=plan.keep_model or _is_held_by_comparison(plan, code._replace(texts=unchanged)))


def _is_held_by_comparison(plan: FilePlan, original: TunedCode) -> bool:
    """Whether the user compares the model with others in a way that no further one can join."""
    space = SearchSpace(original, ModelInput())
    other = next((model for model in space.models() if model != space.own), None)
    if other is None:
        return False
    return loses_member(plan, original.texts, {**original.texts, **space.texts_for(space.completed(other, {}))})


def _joins_comparison(plan: FilePlan | None, original: _CodeTexts, space: SearchSpace, candidate: Candidate) -> bool:
    """Whether a candidate's model is added to those that the user compares, and so replaces none."""
    if plan is None or space.own != plan.model.class_name or candidate.model == space.own:
        return False
    texts = {**space.texts, **space.texts_for(candidate)}
    with suppress(RecursionError):  # an expression in the user's code is too deep to follow
        return tidy(plan, original, original, texts, Tidying(), is_built_in=True).keeps_user_model
    return False


def _scored_model(plan: FilePlan, texts: Mapping[TextKey, str]) -> LocatedModel | None:
    if not plan.model.class_name:  # as in a study of 0.3
        return None
    place = plan.model.place
    if place is None:
        return LocatedModel(plan.model.class_name, tuple(texts.items()))
    return LocatedModel(plan.model.class_name, tuple(texts.items()), place.file or place.cell, place.line)


def _changeable(
    dag: Dag, terms: StudyTerms, shipping: Shipping
) -> tuple[dict[TextKey, str], dict[str, dict[str, object]]]:
    """The texts that may change, in the order in which they run, and the values of the nodes' parameters."""
    texts: dict[TextKey, str] = {}
    params: dict[str, dict[str, object]] = {}
    if terms.plan is not None:
        modules = files_in(dag.nodes[CELLS])
        place = terms.plan.model.place
        if place is not None and place.file in modules:  # the other modules may use its model
            texts[place.file] = modules[place.file]
        texts.update(modules.items())
        texts.update(cells_in(dag.nodes[CELLS]).items())
        return texts, params
    nodes = [node for node in dag if node in terms.may_change or node not in terms.basis]
    scored = dag.above(terms.objective)
    for node in sorted(nodes, key=lambda node: (dag.level(node), node)):
        spec = dag.nodes[node]
        if node not in scored or part_of(spec):
            continue
        text = _text_of(spec, shipping)
        functions = {part.name: part for part in statements_in(text) if isinstance(part, Function)}
        if node in functions:
            texts[node] = text
        function = functions.get(node) or next(iter(functions.values()), None)
        defaults = {} if function is None else written_defaults(function.args)
        wired = {wire.param for wire in dag.wires(node)}
        params[node] = {name: literal(default) for name, default in defaults.items() if name not in wired}
        params[node] |= own_params(spec)
    return texts, params


def _text_of(spec: NodeSpec, shipping: Shipping) -> str:
    return undecorated(dedent(source_of(spec, shipping)))


def _cells_around(plan: FilePlan, texts: Mapping[TextKey, str]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """The code above the changeable cells, and what the file now has below them."""
    above = tuple(re.split(r"(?m)^# cell \d+\n", plan.context.above))
    try:
        cells = read_cells(Path(plan.path))
    except HexdagError, OSError:  # the study does not depend on the file
        return above, ()
    last = plan.may_change[1]
    if is_notebook(plan.file):
        return above, tuple(text for number, text in cells.items() if number > last)
    first = plan.may_change[0]
    lines = cells[1].splitlines(keepends=True)
    # A function that does not lead to the score is in no block, although it may get the model.
    functions = (
        part for part in statements_in(cells[1]) if isinstance(part, Function) and first <= part.lineno <= last
    )
    helpers = [part for part in functions if not any(f"def {part.name}(" in text for text in texts.values())]
    return above, (*map(ast.unparse, helpers), "".join(lines[last:]))
