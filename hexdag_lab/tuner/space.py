"""`SearchSpace`: what the tuner can change in one version of the code, and the code of each candidate."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ..core.dag.code.syntax import name_nodes
from . import families, writing
from .families import KEPT_ARGUMENTS, Family, Knob, KnobValue
from .reading import (
    EstimatorCall,
    TextKey,
    attributes_used,
    estimator_calls,
    feeding,
    grid_keys,
    imported_names,
    literal,
    nodes_in,
    statements_in,
)

MOST_KERNEL_ROWS = 10_000  #: beyond which a support vector machine takes too long
_MODULES = {
    "make_pipeline": "sklearn.pipeline",
    "SimpleImputer": "sklearn.impute",
    "StandardScaler": "sklearn.preprocessing",
}

KnobKey = tuple[TextKey, str]
"""An argument of the estimator with that index, or a parameter of the node with that name."""


class TunedCode(NamedTuple):
    """The code that may change, and what is around it.

    Attributes:
        params: The values of each node's parameters, with the defaults.
        above: Code that runs before it, or whose names it can use.
        below: Code that gets its results.
        score: The call of the metric, if that is among the texts.
        rows: The number of training rows; 0 if it is not known.
    """

    texts: Mapping[TextKey, str]
    params: Mapping[str, Mapping[str, object]] = {}
    above: tuple[str, ...] = ()
    below: tuple[str, ...] = ()
    score: str = ""
    metric: str = ""
    rows: int = 0


class DataTraits(NamedTuple):
    """What is known of the model's input."""

    has_missing: bool = False
    is_sparse: bool = False


class Candidate(NamedTuple):
    """The class of the model, or "" if the code has none, and the values of all its settings."""

    model: str
    values: Mapping[KnobKey, KnobValue]


class SearchSpace:
    """The models and settings that can be tried in some code.

    The last estimator that reaches the score is the model, and others can take its place. Earlier ones are only tuned.
    """

    def __init__(self, code: TunedCode, data: DataTraits) -> None:
        self._code, self._data = code, data
        self._imports = imported_names(node for text in code.above for node in statements_in(text))
        self._calls = estimator_calls(code.texts, self._imports)
        statements = [statement for text in code.texts.values() for statement in statements_in(text)]
        scored = feeding(statements, code.score) if code.score else statements
        reached = {node for statement in scored for node in ast.walk(statement)}
        self._tuned = [index for index, call in enumerate(self._calls) if call.node in reached]
        self.is_searched = any("SearchCV(" in text for text in code.texts.values())
        self._searched = grid_keys(code.texts.values(), code.above) if self.is_searched else set()
        self._is_scaled = any(re.search(r"(Scaler|Tfidf\w+)\(", text) for text in (*code.above, *code.texts.values()))
        self.own, self._needs = "", frozenset[str]()
        if self._tuned:
            later = [statement for text in code.below for statement in statements_in(text)]
            self.own = self._model.family.class_for(self._model.task)
            self._needs = attributes_used(self._model.node, [*statements, *later])

    @property
    def _model(self) -> EstimatorCall:
        return self._calls[self._tuned[-1]]

    @property
    def is_empty(self) -> bool:
        """Whether there is nothing to try."""
        return self.models() == [self.own] and not self.knobs(self.own)

    def models(self) -> list[str]:
        """Return the classes that suit the task, the data and the code around them, the most promising first."""
        if not self.own or self.is_searched:
            return [self.own]
        task = self._model.task
        boosting = families.BOOSTING if self._fits(families.BOOSTING) else families.CLASSIC_BOOSTING
        standard = [boosting, families.FOREST, families.LOGISTIC, families.RIDGE, families.EXTRA_TREES]
        if task == "classifier" and self._code.rows <= MOST_KERNEL_ROWS:
            standard.append(families.KERNEL)
        names = [family.class_for(task) for family in standard if self._fits(family)]
        return list(dict.fromkeys([*filter(None, names), self.own]))

    def restrictions(self) -> list[str]:
        """Return what the code needs from its model, apart from what a pipeline passes on."""
        return sorted(self._needs - {"predict_proba", "decision_function"})

    def _fits(self, family: Family) -> bool:
        if self._data.is_sparse and not family.takes_sparse:
            return False
        if self._lacks_imputer(family) and not self._allows_pipeline:
            return False
        return all(map(family.has, self._needs))

    def _lacks_imputer(self, family: Family) -> bool:
        return self._data.has_missing and self._model.family.takes_missing and not family.takes_missing

    @property
    def _allows_pipeline(self) -> bool:
        return not (self.is_searched or self.restrictions())

    def steps(self, model: str) -> list[str]:
        """Return the preprocessing that a model needs besides the owner's."""
        if not model or not self._allows_pipeline:
            return []
        family, steps = families.BY_CLASS[model][0], []
        if self._lacks_imputer(family):
            steps.append('SimpleImputer(strategy="median")')
        if family.needs_scaling and not self._is_scaled and not self._data.is_sparse:
            steps.append("StandardScaler()")
        return steps

    def _is_replaced(self, model: str) -> bool:
        return bool(model) and (model != self.own or self._model.is_opaque)

    # -- settings

    def knobs(self, model: str) -> dict[KnobKey, Knob]:
        """Return the range of each setting that goes with a model."""
        knobs: dict[KnobKey, Knob] = {}
        for node, params in self._code.params.items():
            for name, value in params.items():
                knob = families.knob_around(name, value)
                if knob is not None and not (self._is_replaced(model) and (node, name) in self._model_params()):
                    knobs[node, name] = knob
        for index in self._tuned:
            call = self._calls[index]
            if call is self._model and self._is_replaced(model):
                offered = self._knobs_of(families.BY_CLASS[model][0], call).items()
                knobs |= {(index, name): knob for name, knob in offered if not knob.only_if_written}
            elif not call.is_opaque:
                knobs |= self._own_knobs(index, knobs)
        return knobs

    def _knobs_of(self, family: Family, call: EstimatorCall) -> dict[str, Knob]:
        suited = families.metric_knobs(family, call.task, self._code.metric)
        return {**family.knobs, **{name: knob for name, knob in suited.items() if name not in call.arguments}}

    def _own_knobs(self, index: int, params: Mapping[KnobKey, Knob]) -> dict[KnobKey, Knob]:
        """An argument that is a node's parameter is tuned there, and one that is computed is left alone."""
        call, knobs = self._calls[index], dict[KnobKey, Knob]()
        for name, knob in self._knobs_of(call.family, call).items():
            written = call.arguments.get(name)
            if name in self._searched or (written is None and knob.only_if_written):
                continue
            if isinstance(written, ast.Name) and (call.place, written.id) in params and not knob.choices:
                default = params[call.place, written.id].default
                if isinstance(default, int) == isinstance(knob.low, int):
                    knobs[call.place, written.id] = knob._replace(default=default)
            elif written is None or isinstance(literal(written), KnobValue):
                knobs[index, name] = knob
        return knobs

    def _model_params(self) -> set[KnobKey]:
        """The node's parameters that have no use once another model takes the place of the owner's."""
        call = self._model
        dropped = name_nodes(*(value for name, value in call.arguments.items() if name not in KEPT_ARGUMENTS))
        inside = set(name_nodes(call.node)).intersection(dropped)
        names = name_nodes(*statements_in(self._code.texts[call.place]))
        unused = {name.id for name in inside} - {name.id for name in names if name not in inside}
        return {(call.place, name) for name in unused if name in self._code.params.get(str(call.place), ())}

    def candidate_in(
        self, texts: Mapping[TextKey, str], params: Mapping[str, Mapping[str, object]]
    ) -> Candidate | None:
        """Return the candidate that a version of the code is; None if it has other estimators."""
        calls = estimator_calls(texts, self._imports)
        if len(calls) != len(self._calls):
            return None
        model = calls[self._tuned[-1]].family.class_for(self._model.task) if self.own else ""
        values = {}
        for (where, name), knob in self.knobs(model).items():
            if isinstance(where, int):
                value = literal(calls[where].arguments.get(name))
            else:
                value = params.get(where, {}).get(name, ...)
            values[where, name] = value if isinstance(value, KnobValue) else knob.default
        return Candidate(model, values)

    def unchanged(self) -> Candidate | None:
        """Return the candidate that the code already is; None if all candidates of its model differ in more."""
        if self.steps(self.own) or self._is_replaced(self.own):
            return None
        return self.candidate_in(self._code.texts, self._code.params)

    def starts(self, model: str) -> list[Candidate]:
        """Return what to try first with a model."""
        present = self.candidate_in(self._code.texts, self._code.params)
        assert present is not None
        if not model:
            return []
        knobs, index = self.knobs(model), self._tuned[-1]
        hers = {setting: present.values.get(setting, knob.default) for setting, knob in knobs.items()}
        defaults = {setting: knob.default for setting, knob in knobs.items() if setting[0] == index}
        candidates = []
        for start in families.BY_CLASS[model][0].starts:
            values = {(index, name): value for name, value in start.items() if (index, name) in knobs}
            candidate = hers | defaults | values
            if not self._is_replaced(model):  # a default that depends on the task cannot be written
                candidate |= {setting: hers[setting] for setting, value in defaults.items() if value == "auto"}
            candidates.append(Candidate(model, candidate))
        return candidates

    # -- code

    def params_for(self, candidate: Candidate) -> dict[str, dict[str, KnobValue]]:
        """Return the parameters of nodes that a candidate changes."""
        params: dict[str, dict[str, KnobValue]] = {}
        for (where, name), value in candidate.values.items():
            if isinstance(where, str) and value != self._code.params[where][name]:
                params.setdefault(where, {})[name] = value
        return params

    def texts_for(self, candidate: Candidate) -> dict[TextKey, str]:
        """Return the texts that a candidate changes."""
        texts = {}
        for place, text in self._code.texts.items():
            indices = [index for index in self._tuned if self._calls[index].place == place]
            new = writing.edited(text, [edit for index in indices for edit in self._edits(index, candidate)])
            if self.own and place == self._model.place:
                new = self._tidied(new, candidate.model)
            if new != text:
                texts[place] = self._wrapped(place, new, indices)
        return texts

    def _wrapped(self, place: TextKey, text: str, indices: Iterable[int]) -> str:
        """Break up long lines: first the pipeline around an estimator, then its own arguments."""
        for index in indices:
            for _ in range(3):
                calls = estimator_calls({**self._code.texts, place: text}, self._imports)
                if ast.dump(calls[index].node) != ast.dump(self._calls[index].node):
                    text = writing.wrapped(text, calls[index])
        return text

    def _edits(self, index: int, candidate: Candidate) -> list[writing.TextEdit]:
        call = self._calls[index]
        text, is_model = self._code.texts[call.place], call is self._model
        is_replaced = is_model and self._is_replaced(candidate.model)
        family = families.BY_CLASS[candidate.model][0] if is_model else call.family
        written = {} if is_replaced else call.arguments
        knobs, arguments = self.knobs(candidate.model), {}
        for (where, name), value in candidate.values.items():
            if where == index and value != (literal(written[name]) if name in written else knobs[where, name].default):
                arguments[name] = writing.spelled(value)
        steps = self.steps(candidate.model) if is_model else []
        if is_replaced or (arguments and not call.is_opaque):
            arguments = self._with_usual(arguments, family, written, call)
        if is_replaced:
            name = ast.unparse(call.node.func) if candidate.model == self.own else candidate.model
            edits = [writing.with_class(text, call, name, arguments)]
        else:
            edits = writing.with_arguments(text, call, arguments)
        return [*edits, *writing.after_steps(text, call, steps)] if steps else edits

    def _with_usual(
        self, arguments: Mapping[str, str], family: Family, written: Mapping[str, ast.expr], call: EstimatorCall
    ) -> dict[str, str]:
        """Add what is not tuned: enough trees or iterations, the owner's weights, and a seed."""
        usual = {}
        for name, least in family.always.items():
            hers = literal(written[name]) if name in written else 0
            if isinstance(hers, int) and hers < least and name not in self._searched:
                usual[name] = str(least)
        usual |= arguments
        for name in KEPT_ARGUMENTS:
            if family.has(name) and name not in written and name in call.arguments:
                text = self._code.texts[call.place]
                usual[name] = text[slice(*writing.span(text, call.arguments[name]))]
        if family.has("random_state") and "random_state" not in call.arguments:
            usual["random_state"] = "0"
        return usual

    def _tidied(self, text: str, model: str) -> str:
        """Add the imports that the model's text now needs, and remove what it no longer uses."""
        call, steps = self._model, self.steps(model)
        modules = {name: _MODULES[name] for name in (step.partition("(")[0] for step in steps)}
        if steps and not call.is_step:
            modules["make_pipeline"] = _MODULES["make_pipeline"]
        if model != self.own:
            modules[model] = families.BY_CLASS[model][0].module
        known = self._imports | imported_names(self._statements_before(call))
        line = call.node.lineno
        for name, module in sorted(modules.items(), key=lambda item: item[::-1]):
            if known.get(name) != f"{module}.{name}":
                longer = writing.with_import(text, module, name, line)
                text, line = longer, line + longer.count("\n") - text.count("\n")
        if not self._is_replaced(model):
            return text
        for node, name in sorted(self._model_params()):
            text = writing.without_parameter(text, str(node), name)
        others = [*self._code.below, *(other for place, other in self._code.texts.items() if place != call.place)]
        used = {node.id for other in others for node in nodes_in(other) if isinstance(node, ast.Name)}
        return writing.without_import(text, ast.unparse(call.node.func), used)

    def _statements_before(self, call: EstimatorCall) -> Iterable[ast.stmt]:
        """Cells share their imports, and the texts of nodes do not."""
        for place, text in self._code.texts.items():
            if place == call.place:
                yield from (statement for statement in statements_in(text) if statement.lineno < call.node.lineno)
                return
            if isinstance(place, int):
                yield from statements_in(text)
