"""What the arguments of a model mean, whichever library spells them.

A *setting*, such as `max_depth`, only serves the score. A *requirement*, such as `class_weight`, says what the model
has to do. An argument that is in neither list may be a requirement too.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

ModelArguments = Mapping[str, object]
"""By name, the values of some arguments; `...` for one that is not known."""

#: Seeds, logs and the machine are no part of a model.
_OF_MACHINE = """
    allow_writing_files cache_size copy_X deterministic device device_type devices force_col_wise force_row_wise gpu_id
    importance_type logging_level memory metric_period n_jobs nthread num_threads precompute predictor random_seed
    random_state seed silent task_type thread_count train_dir use_label_encoder validate_parameters verbose verbosity
"""
_SETTINGS = """
    C Cs activation algorithm alpha alphas average bagging_fraction bagging_freq bagging_temperature base_score
    batch_size beta_1 beta_2 binarize booster boosting boosting_type bootstrap bootstrap_type border_count cat_l2
    cat_smooth ccp_alpha coef0 colsample_bylevel colsample_bynode colsample_bytree criterion custom_metric cv
    decision_function_shape degree depth dual early_stopping early_stopping_round early_stopping_rounds
    enable_categorical eps epsilon eta eta0 eval_metric extra_trees feature_fraction gamma grow_policy
    hidden_layer_sizes intercept_scaling iterations kernel l1_ratio l1_ratios l2_leaf_reg l2_regularization lambda
    lambda_l1 lambda_l2 leaf_size learning_rate learning_rate_init max_bin max_bins max_delta_step max_depth
    max_features max_iter max_leaf_nodes max_leaves max_samples metric min_child_samples min_child_weight min_data
    min_data_in_leaf min_gain_to_split min_impurity_decrease min_samples_leaf min_samples_split min_split_gain
    min_split_loss min_sum_hessian_in_leaf min_weight_fraction_leaf momentum multi_class n_alphas n_estimators
    n_iter_no_change n_neighbors num_boost_round num_class num_iterations num_leaves num_parallel_tree od_type od_wait
    one_hot_max_size oob_score p path_smooth penalty power_t probability random_strength reg_alpha reg_lambda rsm
    scoring selection shrinkage shrinking shuffle solver splitter subsample subsample_for_bin subsample_freq tol
    tree_method use_best_model validation_fraction var_smoothing warm_start weights
"""
_KINDS = {
    "monotonic": "monotonic_cst monotone_constraints monotone_constraint",
    "interactions": "interaction_cst interaction_constraints",
    "class weights": "class_weight class_weights auto_class_weights scale_pos_weight is_unbalance unbalance",
    "priors": "priors class_prior fit_prior",
    "sample weights": "sample_weight",
    "loss": "loss objective loss_function criterion",
    "quantile": "quantile quantile_alpha",
    "categories": "categorical_features categorical_feature cat_features text_features feature_types",
    "positive": "positive",
    "intercept": "fit_intercept",
}
USUAL_LOSS = "usual"  #: what a model minimises unless it is told otherwise: the squared error, or the log loss
_LOSSES = {
    USUAL_LOSS: """
        squared_error ls friedman_mse regression regression_l2 l2 mse rmse reg:squarederror reg:linear gini entropy
        log_loss log logloss deviance binary multiclass binary:logistic multi:softprob multi:softmax auto
    """,
    "absolute": "absolute_error lad mae l1 regression_l1 mean_absolute_error reg:absoluteerror",
    "quantile": "quantile reg:quantileerror",
    "poisson": "poisson count:poisson",
    "gamma": "gamma reg:gamma",
}
#: With these values, an argument asks for nothing.
_NEUTRAL: dict[str, object] = {
    "positive": False, "fit_intercept": True, "fit_prior": True, "is_unbalance": False, "unbalance": False,
    "scale_pos_weight": 1, "categorical_features": "from_dtype", "categorical_feature": "auto",
}  # fmt: skip
ON_COLUMNS = ("monotonic", "interactions", "positive")  #: a column that is made of others would get around these
UNKNOWN_KIND = "unknown"

_KIND_OF = {name: kind for kind, names in _KINDS.items() for name in names.split()}
_LOSS_OF = {name: loss for loss, names in _LOSSES.items() for name in names.split()}
_MACHINE_NAMES = frozenset(_OF_MACHINE.split())
_SETTING_NAMES = frozenset(_SETTINGS.split())


class Requirement(NamedTuple):
    """What an argument asks for, in the same form for all libraries, such as `("class weights", "balanced")`."""

    kind: str
    value: object


def requirements_in(arguments: ModelArguments) -> dict[str, Requirement]:
    """Return, by the name of its argument, each requirement. Settings are left out."""
    requirements = {}
    for name, value in arguments.items():
        if value is None or name in _MACHINE_NAMES or (name in _NEUTRAL and value == _NEUTRAL[name]):
            continue
        if name in _KIND_OF:
            requirements[name] = Requirement(_KIND_OF[name], _common_form(name, value))
        elif name not in _SETTING_NAMES:
            requirements[name] = Requirement(UNKNOWN_KIND, value)
    # "gini" and "entropy" are settings of a tree.
    if "criterion" in requirements and requirements["criterion"].value == USUAL_LOSS:
        del requirements["criterion"]
    # Some libraries call the quantile `alpha`, which is otherwise a setting.
    has_quantile = any(requirement.kind == "quantile" for requirement in requirements.values())
    if "alpha" in arguments and Requirement("loss", "quantile") in requirements.values() and not has_quantile:
        requirements["alpha"] = Requirement("quantile", arguments["alpha"])
    return requirements


def _common_form(name: str, value: object) -> object:
    """Converts the value of a model's argument to a form that is the same in all libraries; `...` if it is unknown."""
    kind = _KIND_OF[name]
    if kind == "loss" and isinstance(value, str):
        return _LOSS_OF.get(value.lower(), value)
    if kind == "monotonic" and isinstance(value, str):  # "(1,0,-1)"
        is_list = re.fullmatch(r"[\d\s,()\[\]+-]*", value)
        return [int(number) for number in re.findall(r"-?\d", value)] if is_list else ...
    if kind == "monotonic" and isinstance(value, tuple):
        return list(value)
    if name == "scale_pos_weight" and value is not ...:
        return {0: 1, 1: value}
    if kind == "class weights" and value in (True, "Balanced"):
        return "balanced"
    return value


class DroppedArgument(NamedTuple):
    """An argument of a model, as in `class_weight='balanced'`, and whether it is known to state a requirement."""

    text: str
    is_requirement: bool


def dropped_arguments(before: Sequence[ModelArguments], after: Sequence[ModelArguments]) -> list[DroppedArgument]:
    """Return the arguments that a model has lost. Each side has those of one predictor, or of an ensemble's members."""
    dropped = []
    for arguments in before:
        requirements = requirements_in(arguments)
        for name, value in arguments.items():
            requirement = requirements.get(name)
            text = name if value is ... else f"{name}={value!r}"
            if requirement is not None and requirement.kind != UNKNOWN_KIND:
                # One further member without it is enough to break it.
                if _count_without(requirement, after) > min(_count_without(requirement, before), len(after) - 1):
                    dropped.append(DroppedArgument(text, True))
            elif name not in _MACHINE_NAMES and not any(name in other for other in after):
                dropped.append(DroppedArgument(text, False))
    return list(dict.fromkeys(dropped))


def _count_without(wanted: Requirement, models: Sequence[ModelArguments]) -> int:
    return sum(not _meets(wanted, list(requirements_in(arguments).values())) for arguments in models)


def _meets(wanted: Requirement, stated: Sequence[Requirement]) -> bool:
    values = [requirement.value for requirement in stated if requirement.kind == wanted.kind]
    if wanted == ("loss", USUAL_LOSS):  # a model that names no loss has it too
        return all(value == USUAL_LOSS for value in values)
    if wanted.kind == "monotonic":
        return any(_keeps_directions(wanted.value, value) for value in values)
    if wanted.kind in ("categories", "interactions"):  # one library takes names, and another positions
        return bool(values)
    return wanted.value in values


def _keeps_directions(old: object, new: object) -> bool:
    if isinstance(old, dict) and isinstance(new, dict):
        return all(new.get(column) == direction for column, direction in old.items() if direction)
    before, after = _directions(old), _directions(new)
    return all(after.count(direction) >= before.count(direction) for direction in (-1, 1))


def _directions(constraints: object) -> list[object]:
    if isinstance(constraints, dict):
        return list(constraints.values())
    return constraints if isinstance(constraints, list) else []
