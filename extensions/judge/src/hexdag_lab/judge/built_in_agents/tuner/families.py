"""The estimators that the tuner knows: what they offer, where to start, and which ranges to search."""

from __future__ import annotations

import re
from collections.abc import Mapping
from importlib.metadata import distributions
from typing import Literal, NamedTuple

KnobValue = int | float | str | None
StartingPoint = Mapping[str, KnobValue]
ModelTask = Literal["classifier", "regressor"]


class Verbatim(str):
    """A value that is written as it is, such as `(1, 2)`."""

    __slots__ = ()


class Knob(NamedTuple):
    """The range of one argument. It has whole numbers if `low` is one.

    Attributes:
        default: What holds if the argument is left out.
        choices: Its values, if they are not numbers.
        only_if_written: It matters little by default, so it is tuned only where the owner has set it.
    """

    low: float
    high: float
    default: KnobValue
    log: bool = True
    choices: tuple[KnobValue, ...] = ()
    only_if_written: bool = False

    def rounded(self, value: KnobValue) -> KnobValue:
        """Return a value with the two digits that a person would write."""
        if self.choices or not isinstance(value, int | float):
            return value
        short = min(max(float(f"{value:.2g}"), self.low), self.high)
        return round(short) if isinstance(self.low, int) else short


class Losses(NamedTuple):
    """The argument for a regressor's loss, and its values. `relative` fits on a scale of logarithms."""

    argument: str
    squared: str
    absolute: str
    relative: str = ""


class Family(NamedTuple):
    """A kind of model, with a class for each task that it can do.

    Attributes:
        starts: The arguments that a practitioner would try first.
        large_starts: Those for a large table, if they differ.
        class_starts: Those for classes. Their labels say less, so they are more cautious.
        word_starts: Those for a matrix of words.
        aliases: The names of each argument that has several. The first wins over the others.
        takes_targets: Whether it predicts several columns at once.
        if_new: Arguments that it gets in the place of another model.
        offers: The attributes and keywords that not every estimator has.
        always: Arguments that all its candidates get, unless the owner has set them higher.
        rounds: The argument for the number of boosted trees.
    """

    title: str
    module: str
    classifier: str
    regressor: str
    knobs: Mapping[str, Knob]
    starts: tuple[StartingPoint, ...] = ({},)
    large_starts: tuple[StartingPoint, ...] = ()
    class_starts: tuple[StartingPoint, ...] = ()
    word_starts: tuple[StartingPoint, ...] = ()
    aliases: tuple[str, ...] = ()
    if_new: Mapping[str, int] = {}
    offers: str = ""
    always: Mapping[str, int] = {}
    losses: Losses | None = None
    rounds: str = ""
    needs_scaling: bool = False
    takes_missing: bool = False
    takes_sparse: bool = True
    takes_categories: bool = False
    takes_targets: bool = False

    def class_for(self, task: ModelTask) -> str:
        """Return the name of its class for a task; empty if it has none."""
        return self.classifier if task == "classifier" else self.regressor

    def spellings(self, argument: str) -> list[str]:
        """Return all names of an argument."""
        return next((names for names in map(str.split, self.aliases) if argument in names), [argument])

    def usual_name(self, argument: str) -> str:
        """Return the name under which the tuner knows an argument."""
        tuned = {*self.knobs, self.losses and self.losses.argument}
        return next((name for name in self.spellings(argument) if name in tuned or self.has(name)), argument)

    def has(self, attribute: str) -> bool:
        """Return whether it offers an attribute or a keyword."""
        return attribute in self.offers.split()


def _choice(*choices: KnobValue) -> Knob:
    return Knob(0, 0, choices[0], choices=choices)


def _share(low: float, default: KnobValue = 1.0) -> Knob:
    return Knob(low, 1.0, default, log=False)


def _written(low: float, high: float, default: KnobValue) -> Knob:
    return Knob(low, high, default, only_if_written=True)


#: Before 1.6, extra trees refuse missing values, and boosting does not recognise categories by itself.
_IS_OLD_SKLEARN = any(package.version.startswith(("1.4.", "1.5.")) for package in distributions(name="scikit-learn"))
_LINEAR = "coef_ intercept_ decision_function"
_TREES = "predict_proba feature_importances_ random_state"
_FOREST = {
    "max_features": _share(0.1, "auto"),  # the default depends on the task
    "min_samples_leaf": Knob(1, 20, 1),
    "max_depth": _written(4, 40, None),
    "min_samples_split": _written(2, 20, 2),
}
_SMALL_TREES = {"learning_rate": 0.05, "max_iter": 200, "max_leaf_nodes": 6, "max_features": 0.5}
_SMALL_LIGHTGBM = {"learning_rate": 0.04, "n_estimators": 400, "num_leaves": 8, "colsample_bytree": 0.6}

BOOSTING = Family(
    "gradient boosting", "sklearn.ensemble", "HistGradientBoostingClassifier", "HistGradientBoostingRegressor",
    {
        "learning_rate": Knob(0.02, 0.2, 0.1), "max_iter": Knob(20, 1000, 100), "max_leaf_nodes": Knob(3, 64, 31),
        "min_samples_leaf": Knob(3, 60, 20), "max_features": _share(0.2), "max_depth": _written(2, 16, None),
    },
    starts=({}, _SMALL_TREES),
    large_starts=(
        {},
        {"learning_rate": 0.06, "max_iter": 500, "max_leaf_nodes": 48, "min_samples_leaf": 8, "max_features": 0.5},
        _SMALL_TREES,
    ),
    class_starts=(
        {"learning_rate": 0.05, "max_iter": 200, "max_leaf_nodes": 20, "max_features": 0.4},
        {"learning_rate": 0.04, "max_iter": 200, "max_leaf_nodes": 6, "min_samples_leaf": 40, "max_features": 0.3},
    ),
    word_starts=({"learning_rate": 0.06, "max_iter": 250, "min_samples_leaf": 8, "max_features": 0.3},),
    losses=Losses("loss", "squared_error", "absolute_error", "gamma"), rounds="max_iter",
    offers="predict_proba decision_function staged_predict random_state class_weight",
    takes_missing=True, takes_sparse=False, takes_categories=not _IS_OLD_SKLEARN,
)  # fmt: skip
FOREST = Family(
    "a random forest", "sklearn.ensemble", "RandomForestClassifier", "RandomForestRegressor", _FOREST,
    offers=f"{_TREES} estimators_ oob_score_ class_weight", always={"n_estimators": 200}, takes_missing=True,
    takes_targets=True, large_starts=({"max_features": 0.3},),
    class_starts=({"min_samples_leaf": 3},), word_starts=({"max_features": "sqrt"},),
)  # fmt: skip
EXTRA_TREES = FOREST._replace(
    title="extra trees",
    classifier="ExtraTreesClassifier",
    regressor="ExtraTreesRegressor",
    offers=f"{_TREES} estimators_ class_weight",
    takes_missing=not _IS_OLD_SKLEARN,
)
CLASSIC_BOOSTING = Family(
    "gradient boosting", "sklearn.ensemble", "GradientBoostingClassifier", "GradientBoostingRegressor",
    {
        "learning_rate": Knob(0.01, 0.2, 0.1), "n_estimators": Knob(20, 1500, 100), "max_depth": Knob(2, 10, 3),
        "subsample": _share(0.5), "min_samples_leaf": Knob(1, 40, 1), "max_features": Knob(0.02, 1.0, None),
    },
    large_starts=(  # it sorts each feature at each split, so a share of them saves most of its time
        {"learning_rate": 0.06, "n_estimators": 400, "max_depth": 8, "min_samples_leaf": 10, "max_features": 0.3},
        {"n_estimators": 150, "max_depth": 4, "min_samples_leaf": 10, "max_features": 0.3},
    ),
    class_starts=({"learning_rate": 0.06, "n_estimators": 200, "max_depth": 4, "max_features": 0.3},),
    word_starts=({"n_estimators": 400, "max_depth": 7, "min_samples_leaf": 3, "max_features": 0.1},),
    losses=Losses("loss", "squared_error", "huber"), rounds="n_estimators",
    offers=f"{_TREES} decision_function estimators_ staged_predict train_score_",
)  # fmt: skip
LOGISTIC = Family(
    "logistic regression", "sklearn.linear_model", "LogisticRegression", "", {"C": Knob(0.003, 100.0, 1.0)},
    offers=f"{_LINEAR} predict_proba class_weight", always={"max_iter": 1000}, needs_scaling=True,
    starts=({}, {"C": 0.03}), word_starts=({"C": 10.0}, {"C": 2.0}),
)  # fmt: skip
RIDGE = Family(
    "ridge regression", "sklearn.linear_model", "", "Ridge", {"alpha": Knob(0.01, 1000.0, 1.0)},
    offers=_LINEAR, needs_scaling=True, takes_targets=True, starts=({}, {"alpha": 30.0}),
    word_starts=({}, {"alpha": 4.0}),
)  # fmt: skip
KERNEL = Family(
    "a support vector machine", "sklearn.svm", "SVC", "SVR",
    {"C": Knob(0.1, 300.0, 1.0), "gamma": Knob(0.001, 1.0, "scale")}, starts=({"C": 3.0},),
    offers="decision_function support_vectors_ support_ class_weight", needs_scaling=True,
)  # fmt: skip
LIGHTGBM = Family(
    "LightGBM", "lightgbm", "LGBMClassifier", "LGBMRegressor",
    {
        "learning_rate": Knob(0.01, 0.2, 0.1), "n_estimators": Knob(20, 3000, 100), "num_leaves": Knob(3, 96, 31),
        "min_child_samples": Knob(3, 80, 20), "colsample_bytree": _share(0.2), "max_depth": _written(2, 16, -1),
    },
    starts=(_SMALL_LIGHTGBM,),
    large_starts=(
        {
            "learning_rate": 0.07, "n_estimators": 750, "num_leaves": 24, "min_child_samples": 8,
            "colsample_bytree": 0.5,
        },
        _SMALL_LIGHTGBM,
    ),
    class_starts=(
        {"learning_rate": 0.04, "n_estimators": 250, "num_leaves": 20, "colsample_bytree": 0.5},
        {"learning_rate": 0.03, "n_estimators": 250, "num_leaves": 6, "min_child_samples": 40, "colsample_bytree": 0.3},
    ),
    word_starts=({"learning_rate": 0.06, "n_estimators": 500, "min_child_samples": 5, "colsample_bytree": 0.3},),
    aliases=(
        "num_iterations n_estimators num_iteration n_iter num_tree num_trees num_round num_rounds nrounds "
        "num_boost_round max_iter",
        "min_data_in_leaf min_child_samples min_data_per_leaf min_data min_samples_leaf",
        "feature_fraction colsample_bytree sub_feature",
        "seed random_state random_seed",
    ),
    losses=Losses("objective", "regression", "mae", "gamma"), rounds="n_estimators",
    if_new={"n_jobs": 0, "verbose": -1},  # 0 obeys OpenMP's limit; by default, each experiment would take all cores
    offers=f"{_TREES} class_weight booster_ best_iteration_ evals_result_ feature_name_",
    takes_missing=True, takes_categories=True,
)  # fmt: skip
XGBOOST = Family(
    "XGBoost", "xgboost", "XGBClassifier", "XGBRegressor",
    {
        "learning_rate": Knob(0.01, 0.3, 0.3), "n_estimators": Knob(60, 800, 100), "max_depth": Knob(2, 9, 6),
        "min_child_weight": Knob(1, 30, 1), "subsample": _share(0.5), "colsample_bytree": _share(0.3),
    },
    starts=({"learning_rate": 0.05, "n_estimators": 300, "max_depth": 4, "subsample": 0.8},),
    aliases=("learning_rate eta", "random_state seed"),
    losses=Losses("objective", "reg:squarederror", "reg:absoluteerror", "reg:gamma"), rounds="n_estimators",
    offers=f"{_TREES} get_booster best_iteration evals_result save_model",
    takes_missing=True, takes_categories=True, takes_targets=True,
)  # fmt: skip
CATBOOST = Family(
    "CatBoost", "catboost", "CatBoostClassifier", "CatBoostRegressor",
    {
        "learning_rate": Knob(0.02, 0.3, "auto"), "iterations": Knob(100, 1500, 1000), "depth": Knob(3, 8, 6),
        "l2_leaf_reg": Knob(1.0, 30.0, 3.0),
    },
    starts=({"learning_rate": 0.08, "iterations": 500},),
    aliases=(
        "learning_rate eta", "iterations n_estimators num_boost_round num_trees", "depth max_depth",
        "l2_leaf_reg reg_lambda", "random_seed random_state", "loss_function objective",
    ),
    losses=Losses("loss_function", "RMSE", "MAE"), rounds="iterations",
    if_new={"verbose": 0},
    offers=f"{_TREES} get_feature_importance get_best_iteration best_iteration_ tree_count_ save_model",
    takes_missing=True, takes_categories=True, takes_targets=True,
)  # fmt: skip

_PENALIZED = RIDGE._replace(starts=({},), word_starts=())
_SELF_TUNED = _PENALIZED._replace(knobs={}, offers=f"{_LINEAR} alpha_")
_LASSO = {"alpha": Knob(0.0001, 100.0, 1.0)}
FAMILIES = (
    BOOSTING, FOREST, EXTRA_TREES, CLASSIC_BOOSTING, LOGISTIC, RIDGE, KERNEL, LIGHTGBM, XGBOOST, CATBOOST,
    _SELF_TUNED._replace(title="cross-validated ridge", classifier="RidgeClassifierCV", regressor="RidgeCV"),
    _SELF_TUNED._replace(title="a cross-validated lasso", regressor="LassoCV", takes_targets=False),
    _SELF_TUNED._replace(title="a cross-validated elastic net", regressor="ElasticNetCV", takes_targets=False),
    LOGISTIC._replace(
        title="cross-validated logistic regression", classifier="LogisticRegressionCV", knobs={"Cs": Knob(5, 30, 10)},
        offers=f"{LOGISTIC.offers} C_ Cs_", starts=({},), word_starts=(),
    ),
    Family(
        "a decision tree", "sklearn.tree", "DecisionTreeClassifier", "DecisionTreeRegressor",
        {"max_depth": Knob(2, 20, None), "min_samples_leaf": Knob(1, 50, 1)},
        starts=({"max_depth": 8, "min_samples_leaf": 10},),
        offers=f"{_TREES} class_weight tree_ get_depth get_n_leaves", takes_missing=True, takes_targets=True,
    ),
    Family(
        "AdaBoost", "sklearn.ensemble", "AdaBoostClassifier", "AdaBoostRegressor",
        {"n_estimators": Knob(30, 500, 50), "learning_rate": Knob(0.02, 1.5, 1.0)}, offers=f"{_TREES} estimators_",
    ),
    Family("linear regression", "sklearn.linear_model", "", "LinearRegression", {}, offers=_LINEAR, takes_targets=True),
    RIDGE._replace(title="a ridge classifier", classifier="RidgeClassifier", regressor=""),
    _PENALIZED._replace(title="the lasso", regressor="Lasso", knobs=_LASSO),
    _PENALIZED._replace(
        title="an elastic net", regressor="ElasticNet", knobs={**_LASSO, "l1_ratio": _share(0.05, 0.5)}
    ),
    Family(
        "a linear model", "sklearn.linear_model", "SGDClassifier", "SGDRegressor", {"alpha": Knob(1e-6, 0.1, 0.0001)},
        offers=f"{_LINEAR} random_state", needs_scaling=True,
    ),
    Family("a perceptron", "sklearn.linear_model", "Perceptron", "", {}, offers=_LINEAR, needs_scaling=True),
    Family(
        "a linear support vector machine", "sklearn.svm", "LinearSVC", "LinearSVR", {"C": Knob(0.003, 100.0, 1.0)},
        offers=f"{_LINEAR} random_state class_weight", needs_scaling=True,
    ),
    Family(
        "nearest neighbors", "sklearn.neighbors", "KNeighborsClassifier", "KNeighborsRegressor",
        {"n_neighbors": Knob(1, 50, 5), "weights": _choice("uniform", "distance")},
        starts=({"n_neighbors": 15, "weights": "distance"},),
        offers="predict_proba kneighbors", needs_scaling=True, takes_targets=True,
    ),
    Family(
        "naive Bayes", "sklearn.naive_bayes", "GaussianNB", "", {"var_smoothing": Knob(1e-11, 0.1, 1e-9)},
        offers="predict_proba theta_",
    ),
    *(
        Family(
            "naive Bayes", "sklearn.naive_bayes", name, "", {"alpha": Knob(0.005, 10.0, 1.0)},
            offers="predict_proba feature_log_prob_", word_starts=({"alpha": 0.2},),
        )
        for name in ("MultinomialNB", "BernoulliNB", "ComplementNB")
    ),
    Family(
        "discriminant analysis", "sklearn.discriminant_analysis", "LinearDiscriminantAnalysis", "", {},
        offers=f"{_LINEAR} predict_proba transform",
    ),
    Family(
        "a neural network", "sklearn.neural_network", "MLPClassifier", "MLPRegressor",
        {"alpha": Knob(1e-5, 3.0, 0.0001), "learning_rate_init": Knob(0.0003, 0.03, 0.001)},
        offers="predict_proba coefs_ loss_curve_ random_state", needs_scaling=True, takes_targets=True,
    ),
)  # fmt: skip

_TASKS: tuple[ModelTask, ...] = ("classifier", "regressor")
BY_CLASS = {family.class_for(task): (family, task) for family in FAMILIES for task in _TASKS if family.class_for(task)}
ATTRIBUTES = frozenset(name for family in FAMILIES for name in family.offers.split()) - {"class_weight", "random_state"}

# Seeds and the machine are no part of a model, and the size of a split would change what is measured.
_NOT_TUNED = re.compile(r"(^|_)(seed|random|rng|jobs|workers|threads|verbose|test|val|valid|folds?|splits|cv)(_|$)")


#: The number of their trees is found on the training rows.
FINDS_ROUNDS = (BOOSTING, CLASSIC_BOOSTING, LIGHTGBM)


def weight_knobs(family: Family, metric: str) -> dict[str, Knob]:
    """Return the argument that suits a classifier to a metric in which rare classes count more."""
    if family.has("class_weight") and re.search("balanced|recall|f1|fbeta", metric):
        return {"class_weight": _choice(None, "balanced")}
    return {}


def loss_knobs(losses: Losses, metric: str, *, has_positive_labels: bool) -> dict[str, Knob]:
    """Return the argument with the losses that may suit a metric. A custom metric may be of any kind."""
    others = []
    if not re.search("squared|r2|variance|msl?e", metric.lower()):
        others.append(losses.absolute)
    if has_positive_labels and losses.relative:
        others.append(losses.relative)
    return {losses.argument: _choice(losses.squared, *others)} if others else {}


def knob_around(name: str, value: object) -> Knob | None:
    """Return a range for a node's parameter, of which only the value is known; None if it is not to be tuned."""
    if isinstance(value, bool) or not isinstance(value, int | float) or _NOT_TUNED.search(name.lower()):
        return None
    if not abs(value) < 1e15:
        return None
    if isinstance(value, int):
        if value <= 0:
            return Knob(2 * value, 8, value, log=False)
        return Knob(max(1, value // 4), max(10, value * 4), value)
    if value <= 0:
        return Knob(3 * value, -value or 1.0, value, log=False)
    if 0.1 < value < 1:  # probably a share
        return Knob(0.02, 1.0, value, log=False)
    return Knob(float(f"{value / 30:.1g}"), float(f"{value * 30:.1g}"), value)
