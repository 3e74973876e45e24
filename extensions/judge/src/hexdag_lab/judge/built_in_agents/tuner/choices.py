"""`OwnerChoices`: the arguments of the user's model that state a requirement, and how another family spells them."""

from __future__ import annotations

import ast
import json
from collections.abc import Collection, Mapping
from typing import NamedTuple

from hexdag_lab.judge.built_in_agents.model_arguments import ON_COLUMNS, USUAL_LOSS, Requirement, requirements_in

from . import families, writing
from .families import Family
from .reading import EstimatorCall, literal

_TUNED_KINDS = ("loss", "class weights")  #: the tuner writes these itself where the user has not
_OF_SKLEARN = {"absolute": "absolute_error", "quantile": "quantile", "poisson": "poisson", "gamma": "gamma"}
#: By family, the argument for a quantile, and the names of the losses.
_LOSSES = (
    (families.BOOSTING, "quantile", _OF_SKLEARN),
    (families.CLASSIC_BOOSTING, "alpha", {"absolute": "absolute_error", "quantile": "quantile"}),
    (families.LIGHTGBM, "alpha", {**_OF_SKLEARN, "absolute": "mae"}),
)


class OwnerChoices(NamedTuple):
    """What a model in the place of the original has to obey.

    Attributes:
        stated: The requirements by their arguments.
        hidden: The code of the arguments that cannot be read, such as `**params`.
    """

    call: EstimatorCall
    text: str
    stated: Mapping[str, Requirement]
    hidden: tuple[str, ...]

    @property
    def kinds(self) -> set[str]:
        """The kinds of its requirements."""
        return {requirement.kind for requirement in self.stated.values()}

    @property
    def allows_steps(self) -> bool:
        """Whether a scaler or an imputer may go before it. Those lose the columns' names, and shift their zero."""
        return self.kinds.isdisjoint((*ON_COLUMNS, "intercept", "categories"))

    def allows_tuning(self, kind: str) -> bool:
        """Return whether the tuner may choose the loss, or the class weights."""
        if self.hidden or kind in self.kinds:
            return False
        if kind == "loss":  # the other losses refit the leaves, which ignores the constraint
            return "monotonic" not in self.kinds
        return "priors" not in self.kinds

    def obstacles(self, family: Family) -> list[str]:
        """Return the arguments that a family cannot take over."""
        return [*self.hidden, *(name for name in self.stated if self._translate(name, family) is None)]

    def carried_to(self, family: Family) -> dict[str, str]:
        """Return the code of the arguments by which a family without `obstacles` obeys the same."""
        carried: dict[str, str] = {}
        for name in self.stated:
            carried |= self._translate(name, family) or {}
        return carried

    def _translate(self, name: str, family: Family) -> dict[str, str] | None:
        """Return the arguments by which a family states one of the user's requirements; None if it cannot."""
        code = self.text[slice(*writing.span(self.text, self.call.arguments[name]))]
        requirement = self.stated[name]
        if family is self.call.family:
            return {name: code}
        match requirement.kind:
            case "class weights":
                return self._class_weights(name, code, family)
            case "loss":
                return self._loss(requirement.value, family)
            case "quantile":
                return next(({argument: code} for other, argument, _ in _LOSSES if other is family), None)
            case "monotonic":
                return self._monotonic(requirement.value, code, family)
            case "intercept" if family in (families.RIDGE, families.LOGISTIC):
                return {name: code}
            case "positive" if family is families.RIDGE:
                return {name: code}
        return None  # as for interactions, where the libraries differ on the columns that are in no group

    def _class_weights(self, name: str, code: str, family: Family) -> dict[str, str] | None:
        """Translate the user's class weights into arguments of `family`. Return None if it has no equivalent."""
        weights = self.stated[name].value
        kinds = [requirement.kind for requirement in self.stated.values()]
        if kinds.count("class weights") != 1 or not family.has("class_weight"):
            return None
        if weights == "balanced_subsample" and family not in (families.FOREST, families.EXTRA_TREES):
            return None
        if name == "class_weight" and family is families.BOOSTING and not _suits_histogram_boosting(weights):
            return None
        if name == "class_weight":
            return {name: code}
        if weights == "balanced":
            return {"class_weight": '"balanced"'}
        if name == "scale_pos_weight" and family is families.LIGHTGBM:
            return {name: code}
        if name == "scale_pos_weight" and self.call.family is families.XGBOOST:  # its labels are always 0 and 1
            return {"class_weight": f"{{0: 1, 1: {code}}}"}
        return None

    def _loss(self, loss: object, family: Family) -> dict[str, str] | None:
        """Translate the user's loss into arguments of `family`. Return None if it has no equivalent."""
        if loss == USUAL_LOSS:
            return None if family is families.KERNEL else {}
        if loss == "quantile" and "quantile" not in self.kinds:  # each library has another default
            return None
        for other, _, names in _LOSSES:
            if other is family and family.losses is not None and isinstance(loss, str) and loss in names:
                return {family.losses.argument: json.dumps(names[loss])}
        return None

    def _monotonic(self, directions: object, code: str, family: Family) -> dict[str, str] | None:
        """Translate monotonic constraints into arguments of `family`. Return None if it has no equivalent."""
        losses = [requirement.value for requirement in self.stated.values() if requirement.kind == "loss"]
        if any(loss != USUAL_LOSS for loss in losses):  # those refit the leaves, which ignores the constraint
            return None
        if isinstance(directions, dict) and family is families.BOOSTING:
            is_by_name = all(isinstance(column, str) for column in directions)
            return {"monotonic_cst": code} if is_by_name else None
        if isinstance(directions, list) and family is families.BOOSTING:
            return {"monotonic_cst": str(directions)}
        if isinstance(directions, list) and family is families.LIGHTGBM:
            return {"monotone_constraints": str(directions)}
        return None


def choices_of(call: EstimatorCall, text: str, original_kinds: Collection[str] | None = None) -> OwnerChoices:
    """Return the choices in a call. `original_kinds` are the kinds that the unchanged code has, if that is known."""
    stated = requirements_in({name: literal(value) for name, value in call.arguments.items()})
    if original_kinds is not None:
        tuners_kinds = set(_TUNED_KINDS).difference(original_kinds)
        stated = {name: requirement for name, requirement in stated.items() if requirement.kind not in tuners_kinds}
    hidden = [] if call.unpacked is None else [f"**{ast.unparse(call.unpacked)}"]
    # A number in the first place is a size or a penalty, as in KNeighborsClassifier(5).
    hidden += [ast.unparse(value) for value in call.node.args if not _is_size(value, call)]
    return OwnerChoices(call, text, stated, tuple(hidden))


def _suits_histogram_boosting(weights: object) -> bool:
    """Whether histogram boosting can take these class weights. It numbers the classes from 0."""
    return weights == "balanced" or (isinstance(weights, dict) and set(weights) == set(range(len(weights))))


def _is_size(value: ast.expr, call: EstimatorCall) -> bool:
    return len(call.node.args) == 1 and type(literal(value)) in (int, float)
