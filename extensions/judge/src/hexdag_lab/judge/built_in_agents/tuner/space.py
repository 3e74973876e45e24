"""`SearchSpace`: what the tuner can change in one version of the code, and the code of each candidate."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import name_nodes
from hexdag_lab.core.runs.change_summary import ModelChange, ModelName
from hexdag_lab.core.studies.plan_parts import ModelInput, ProjectFacts

from . import families, vectorizers, writing
from .choices import OwnerChoices, choices_of
from .families import Family, Knob, KnobValue
from .lineup import Lineup, RoundsQuestion, SearchFacts
from .locating import LocatedModel, remembered_calls, scored_calls
from .reading import EstimatorCall, TextKey, grid_keys, imported_names, literal, nodes_in, statements_in
from .sparsity import made_sparse
from .usage import OwnSearch, usage_of, with_loaders
from .vectorizers import Vectorizers

UNKNOWN = "auto"  #: the value of an argument that depends on the task, or comes with `**params`; it is never written
WORDS = -1  #: stands for the user's vectorizers, among the indices of estimators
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
        model: What the first run of a file has shown of its model.
        keeps_model: Whether no other kind of model may be tried.
        project: What the rest of the user's project expects.
        is_tidied: Whether its study tidies each change, and so removes unused imports itself.
        keeps_inputs: Whether other code in the file prepares the model's input too.
    """

    texts: Mapping[TextKey, str]
    params: Mapping[str, Mapping[str, object]] = {}
    above: tuple[str, ...] = ()
    below: tuple[str, ...] = ()
    score: str = ""
    metric: str = ""
    rows: int = 0
    model: LocatedModel | None = None
    keeps_model: bool = False
    project: ProjectFacts = ProjectFacts()
    is_tidied: bool = False
    keeps_inputs: bool = False


class Candidate(NamedTuple):
    """The class of the model, or "" if the code has none, and the values of all its settings."""

    model: str
    values: Mapping[KnobKey, KnobValue]

    @property
    def words(self) -> dict[str, KnobValue]:
        """The settings of the user's vectorizers."""
        return {name: value for (where, name), value in self.values.items() if where == WORDS}


class Attempted(NamedTuple):
    """A candidate that was submitted.

    Attributes:
        gain: Over the baseline, so that higher is better. None while it runs, and if it has failed.
            If it has lost on the first fold, an estimate.
        deserves_retry: It has failed because of the data, which the tuner has since learned about.
        is_earlier: It was tried on other code, as before the features changed. Its gain is an estimate for this code.
        seconds: What it took, or would have taken, on all folds.
        is_too_slow: It was stopped, because it needs more time than it was allowed.
    """

    candidate: Candidate
    gain: float | None = None
    has_failed: bool = False
    deserves_retry: bool = False
    is_earlier: bool = False
    seconds: float = 0.0
    is_too_slow: bool = False


class SearchSpace:
    """The models and settings that can be tried in some code.

    Others can take the place of the scored model. Estimators whose results it gets are only tuned.
    """

    def __init__(self, code: TunedCode, data: ModelInput, facts: SearchFacts = SearchFacts()) -> None:  # noqa: B008
        self._code = code
        self.texts = code.texts
        self._facts = facts
        self._vectorizers = Vectorizers(code.texts, code.score)
        self._word_knobs = {} if code.keeps_inputs else self._vectorizers.knobs(stays_sparse=data.is_sparse)
        self._imports = imported_names(node for text in code.above for node in statements_in(text))
        self._calls = self._calls_in(code.texts)
        self._keys = grid_keys(code.texts.values(), code.above)
        self._lineup = self._make_lineup(data) if self._calls else None
        self.own = self._model.name if self._calls else ""
        self.is_searched = self._lineup is not None and self._lineup.usage.is_searched
        self._search = self._exhausted_search()
        if self._lineup and self._search:
            self._lineup = self._lineup._replace(usage=self._lineup.usage._replace(is_searched=False))

    def _exhausted_search(self) -> OwnSearch | None:
        """The search, if it leaves nothing to tune, or has no grid. Other models are then tried without that grid."""
        search = self._lineup.usage.search if self._lineup else None
        if self._code.keeps_model:
            return None
        if search is None or search.call not in nodes_in(self._code.texts[self._model.place]):
            return None
        return search if literal(search.grid) == {} or not self.knobs(self.own) else None

    def _calls_in(self, texts: Mapping[TextKey, str]) -> list[EstimatorCall]:
        return scored_calls(texts, self._imports, self._code.score, self._code.model)

    def _make_lineup(self, data: ModelInput) -> Lineup:
        """Collect what decides which models may replace the user's: the data, the metric and how it is used."""
        code, model = self._code, self._model
        texts = [*code.above, *code.texts.values()]
        usage = usage_of(model, [statement for text in (*texts, *code.below) for statement in statements_in(text)])
        usage = with_loaders(usage, model, code.project)
        original = model.family
        if code.model is not None and code.model.name in families.BY_CLASS:
            original = families.BY_CLASS[code.model.name][0]
        is_scaled = any(re.search(r"(Scaler|Tfidf\w+)\(", text) for text in texts)
        listed = code.project.libraries
        return Lineup(
            present=model.family,
            original=original,
            task=model.task,
            usage=usage,
            data=data,
            rows=code.rows,
            is_scaled=is_scaled,
            metric=code.metric,
            choices=self._choices(model),
            keeps_model=code.keeps_model,
            facts=self._facts,
            unlisted=frozenset({"lightgbm"}.difference(listed) if listed else ()),
        )

    def _choices(self, call: EstimatorCall) -> OwnerChoices:
        return choices_of(call, self._code.texts[call.place], self._original_kinds)

    @cached_property
    def _original_kinds(self) -> set[str] | None:
        """The kinds of requirement in the unchanged code. A loss that the tuner has written is none."""
        if self._code.model is None:
            return None
        texts = dict(self._code.model.texts)
        return {kind for call in self._calls_in(texts) for kind in choices_of(call, texts[call.place]).kinds}

    @property
    def _model(self) -> EstimatorCall:
        return self._calls[-1]

    @property
    def is_empty(self) -> bool:
        """Whether there is nothing to try."""
        return self.models() == [self.own] and not self.knobs(self.own)

    def models(self) -> list[str]:
        """Return the classes that suit the task, the data and the code around them, the most promising first."""
        return self._lineup.models() if self._lineup else [""]

    def quick_models(self) -> list[str]:
        """Return those of the `models` that get their turns before the others."""
        return self._lineup.quick_models() if self._lineup else []

    def finds_rounds(self, model: str) -> bool:
        """Return whether the starts of a model get their number of trees from the training rows."""
        return self._lineup is not None and self._lineup.finds_rounds(families.BY_CLASS[model][0])

    def open_question(self, candidate: Candidate) -> RoundsQuestion | None:
        """Return what to find out on the training rows before a candidate is tried."""
        if self._lineup is None:
            return None
        values = {name: value for (where, name), value in candidate.values.items() if where == len(self._calls) - 1}
        return self._lineup.open_question(families.BY_CLASS[candidate.model][0], values)

    def made_sparse(self) -> TunedCode | None:
        """Return the code with a sparse matrix of words, if it has a dense one only for the sake of its model."""
        if not self._calls or self._model.family.takes_sparse or self._code.keeps_model:
            return None
        texts = made_sparse(self._code.texts, self._model)
        return None if texts is None else self._code._replace(texts=texts)

    def restrictions(self) -> list[str]:
        """Return what the code needs from its model, apart from what a pipeline passes on."""
        return self._lineup.restrictions() if self._lineup else []

    def obstacles(self) -> list[str]:
        """Return the user's arguments because of which no other kind of model is tried."""
        return self._lineup.obstacles() if self._lineup else []

    def steps(self, model: str) -> list[str]:
        """Return the preprocessing that a model needs besides the owner's."""
        if self.is_searched and model == self.own:  # the keys of the user's grid would not fit a pipeline
            return []
        return self._lineup.steps(families.BY_CLASS[model][0]) if self._lineup else []

    def summary_of(self, candidate: Candidate) -> ModelChange:
        """Return what a candidate changes in this code."""
        settings = candidate.values.items()
        arguments = tuple((name, writing.spelled(value)) for (where, name), value in settings if where != WORDS)
        words = {key: value for key, value in settings if key[0] == WORDS}
        if words and candidate == self.completed(self.own, words):
            arguments = ()
        if not candidate.model:
            return ModelChange(arguments=arguments)
        old, new = (ModelName(model, families.BY_CLASS[model][0].title) for model in (self.own, candidate.model))
        adds_scaling = any("Scaler" in step for step in self.steps(new.estimator))
        return ModelChange(old, new, arguments, adds_scaling, tunes_vectorizer=bool(self.new_vectorizer(candidate)))

    def new_vectorizer(self, candidate: Candidate) -> str:
        """Return the class and the changed settings of a candidate's vectorizer; "" if it stays as it is."""
        return self._vectorizers.describe(candidate.words)

    def _is_in_grid(self, family: Family, argument: str) -> bool:
        return self.is_searched and not self._keys.isdisjoint(family.spellings(argument))

    def _is_replaced(self, model: str) -> bool:
        if not model or model != self.own:
            return bool(model)
        return self._model.is_opaque and not self._choices(self._model).hidden

    # -- settings

    def knobs(self, model: str) -> dict[KnobKey, Knob]:
        """Return the range of each setting that goes with a model."""
        knobs: dict[KnobKey, Knob] = {}
        for node, params in self._code.params.items():
            for name, value in params.items():
                knob = None if (node, name) in self._required_params else families.knob_around(name, value)
                if knob is not None and not (self._is_replaced(model) and (node, name) in self._model_params()):
                    knobs[node, name] = knob
        for index, call in enumerate(self._calls):
            if call is self._model and self._is_replaced(model):
                offered = self._knobs_of(families.BY_CLASS[model][0], call).items()
                knobs |= {(index, name): knob for name, knob in offered if not knob.only_if_written}
            elif not call.is_opaque:
                knobs |= self._own_knobs(index, knobs)
        return knobs | {(WORDS, name): knob for name, knob in self._word_knobs.items() if model}

    def _knobs_of(self, family: Family, call: EstimatorCall) -> dict[str, Knob]:
        """Return a family's tunable arguments for this call, with class weights and losses where allowed."""
        knobs = dict(family.knobs)
        choices = self._choices(call)
        if call.task == "classifier" and choices.allows_tuning("class weights"):
            knobs |= families.weight_knobs(family, self._code.metric)
        if self._lineup and call is self._model:
            for name, knob in self._lineup.losses(family).items():
                written = call.arguments.get(name) if family is call.family else None
                if written is None or literal(written) in knob.choices:  # another agent's may be of any kind
                    knobs[name] = knob
        return knobs

    @cached_property
    def _required_params(self) -> set[KnobKey]:
        """The nodes' parameters that state a requirement, such as a quantile."""
        values = ((call.place, call.arguments[name]) for call in self._calls for name in self._choices(call).stated)
        return {(place, name.id) for place, value in values for name in name_nodes(value)}

    def _own_knobs(self, index: int, params: Mapping[KnobKey, Knob]) -> dict[KnobKey, Knob]:
        """Return a call's tunable arguments. A node's parameter is tuned there, and a computed one not at all."""
        call, knobs = self._calls[index], dict[KnobKey, Knob]()
        for name, knob in self._knobs_of(call.family, call).items():
            written = call.arguments.get(name)
            if self._is_in_grid(call.family, name):
                continue
            if written is None and call.unpacked is not None:
                knobs[index, name] = knob._replace(default=UNKNOWN)
            elif written is None and knob.only_if_written:
                continue
            elif isinstance(written, ast.Name) and (call.place, written.id) in params and not knob.choices:
                default = params[call.place, written.id].default
                if isinstance(default, int) == isinstance(knob.low, int):
                    knobs[call.place, written.id] = knob._replace(default=default)
            elif written is None or isinstance(literal(written), KnobValue):
                knobs[index, name] = knob
        return knobs

    def _model_params(self) -> set[KnobKey]:
        """The node's parameters that have no use once another model takes the place of the owner's."""
        call = self._model
        kept = {"random_state", *self._choices(call).stated}
        dropped = name_nodes(*(value for name, value in call.arguments.items() if name not in kept))
        inside = set(name_nodes(call.node)).intersection(dropped)
        names = name_nodes(*statements_in(self._code.texts[call.place]))
        unused = {name.id for name in inside} - {name.id for name in names if name not in inside}
        return {(call.place, name) for name in unused if name in self._code.params.get(str(call.place), ())}

    def candidate_in(
        self, texts: Mapping[TextKey, str], params: Mapping[str, Mapping[str, object]]
    ) -> Candidate | None:
        """Return the candidate that a version of the code is; None if it has other estimators."""
        calls = remembered_calls(tuple(texts.items()), tuple(self._imports.items()), self._code.score, self._code.model)
        words = Vectorizers(texts, self._code.score) if self._vectorizers.calls else self._vectorizers
        if len(calls) != len(self._calls) or len(words.calls) != len(self._vectorizers.calls):
            return None
        model = calls[-1].name if self.own else ""
        values = {}
        for (where, name), knob in self.knobs(model).items():
            if where == WORDS:
                value: object = words.value_of(name) or ...
            elif isinstance(where, int):
                value = literal(calls[where].arguments.get(name))
            else:
                value = params.get(where, {}).get(name, ...)
            values[where, name] = value if isinstance(value, KnobValue) else knob.default
        return Candidate(model, values)

    def unchanged(self) -> Candidate | None:
        """Return the candidate that the code already is; None if all candidates of its model differ in more."""
        if self.steps(self.own) or self._is_replaced(self.own):
            return None
        return self._present

    def starts(self, model: str) -> list[Candidate]:
        """Return what to try first with a model."""
        if self._lineup is None:
            return []
        family = families.BY_CLASS[model][0]
        defaults = {name: knob.default for name, knob in family.knobs.items()}
        index = len(self._calls) - 1
        starts = ({**defaults, **start} for start in self._lineup.starts(family))
        words: dict[KnobKey, KnobValue] = {(WORDS, name): value for name, value in self._first_words(family).items()}
        return [self.completed(model, words | {(index, name): start[name] for name in start}) for start in starts]

    def _first_words(self, family: Family) -> Mapping[str, KnobValue]:
        if family.has("coef_"):
            return {**vectorizers.FIRST_SETTINGS, "sublinear_tf": families.Verbatim("True")}
        return vectorizers.FIRST_SETTINGS

    def completed(self, model: str, values: Mapping[KnobKey, KnobValue]) -> Candidate:
        """Return the candidate with those of some values that can be written here. The others stay as they are."""
        present = dict(self._present.values)
        if self._is_replaced(model):
            present = {key: value for key, value in present.items() if key[0] != len(self._calls) - 1}
        known = present | {key: value for key, value in values.items() if value != UNKNOWN}
        return Candidate(model, {key: known.get(key, knob.default) for key, knob in self.knobs(model).items()})

    @cached_property
    def _present(self) -> Candidate:
        candidate = self.candidate_in(self._code.texts, self._code.params)
        assert candidate is not None
        return candidate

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
        words = candidate.words
        for place, text in self._code.texts.items():
            indices = [index for index, call in enumerate(self._calls) if call.place == place]
            edits = [edit for index in indices for edit in self._edits(index, candidate)]
            new = writing.edited(text, [*edits, *self._vectorizers.edits(place, words)])
            if self.own and place == self._model.place:
                new = self._tidied(new, candidate.model)
            if new != text:
                texts[place] = self._wrapped(place, new, indices)
        if words.get("vectorizer") == vectorizers.TFIDF:
            texts |= self._with_tfidf_import(texts)
        return texts

    def _with_tfidf_import(self, changed: Mapping[TextKey, str]) -> dict[TextKey, str]:
        texts = {**self._code.texts, **changed}
        modules: dict[str, str] = {vectorizers.TFIDF: vectorizers.MODULE}
        for place in dict.fromkeys(call.place for call in self._vectorizers.calls):
            line = min(call.node.lineno for call in Vectorizers({place: texts[place]}, "").calls)
            texts[place] = writing.with_imports(texts, place, line, modules, self._imports)
            if not self._code.is_tidied:
                texts[place] = writing.without_import(texts[place], vectorizers.COUNTS, self._used_outside(place))
        return {place: text for place, text in texts.items() if text != self._code.texts[place]}

    def _wrapped(self, place: TextKey, text: str, indices: Iterable[int]) -> str:
        """Break up long lines: first the pipeline around an estimator, then its own arguments."""
        for index in indices:
            for _ in range(3):
                calls = self._calls_in({**self._code.texts, place: text})
                if ast.dump(calls[index].node) != ast.dump(self._calls[index].node):
                    text = writing.wrapped(text, calls[index])
        return text

    def _edits(self, index: int, candidate: Candidate) -> list[writing.TextEdit]:
        """Return the edits that give the estimator call at `index` the candidate's class and arguments."""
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
        if call.unpacked is not None and not is_replaced:
            arguments = {self._winning_name(call, name): code for name, code in arguments.items()}
        elif is_replaced or arguments:
            arguments = self._with_usual(arguments, family, written, call)
        if is_replaced and self._lineup:
            arguments |= {name: str(value) for name, value in self._lineup.arguments_if_new(family).items()}
            name = ast.unparse(call.node.func) if candidate.model == self.own else candidate.model
            edits = [writing.with_call(text, call.node, name, arguments)]
            if self._search and candidate.model != self.own:
                edits += writing.without_grid(text, self._search)
        else:
            edits = writing.with_arguments(text, call, arguments)
        return [*edits, *writing.after_steps(text, call, steps)] if steps else edits

    def _winning_name(self, call: EstimatorCall, argument: str) -> str:
        """The name that overrides an argument in `**params`: the one that the dicts have, or else the strongest."""
        if argument in call.arguments:
            return argument
        spellings = call.family.spellings(argument)
        return next((name for name in spellings if name in self._keys), spellings[0])

    def _with_usual(
        self, arguments: Mapping[str, str], family: Family, written: Mapping[str, ast.expr], call: EstimatorCall
    ) -> dict[str, str]:
        """Add what is not tuned: enough trees or iterations, the owner's choices, and a seed."""
        usual = {}
        for name, least in family.always.items():
            written_value = literal(written[name]) if name in written else 0
            if isinstance(written_value, int) and written_value < least and not self._is_in_grid(family, name):
                usual[name] = str(least)
        usual |= arguments
        usual |= {name: code for name, code in self._choices(call).carried_to(family).items() if name not in written}
        if family.has("random_state") and "random_state" not in written and "random_state" in call.arguments:
            text = self._code.texts[call.place]
            usual["random_state"] = text[slice(*writing.span(text, call.arguments["random_state"]))]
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
        texts = {**self._code.texts, call.place: text}
        text = writing.with_imports(texts, call.place, call.node.lineno, modules, self._imports)
        if not self._is_replaced(model):
            return text
        for node, name in sorted(self._model_params()):
            text = writing.without_parameter(text, str(node), name)
        if self._code.is_tidied:  # the tidying knows all of the user's code, and may keep the original model too
            return text
        used = self._used_outside(call.place)
        if self._search:
            text = writing.without_import(text, ast.unparse(self._search.call.func), used)
        return writing.without_import(text, ast.unparse(call.node.func), used)

    def _used_outside(self, place: TextKey) -> set[str]:
        others = [other for key, other in self._code.texts.items() if key != place]
        others += [*self._code.above, *self._code.below]
        return {node.id for other in others for node in nodes_in(other) if isinstance(node, ast.Name)}
