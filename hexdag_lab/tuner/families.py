"""The estimators that the tuner knows: what they offer, where to start, and which ranges to search."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Literal, NamedTuple

KnobValue = int | float | str | None
ModelTask = Literal["classifier", "regressor"]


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


class Family(NamedTuple):
    """A kind of model, with a class for each task that it can do.

    Attributes:
        starts: The arguments that a practitioner would try first.
        offers: The attributes and keywords that not every estimator has.
        always: Arguments that all its candidates get, unless the owner has set them higher.
    """

    title: str
    module: str
    classifier: str
    regressor: str
    knobs: Mapping[str, Knob]
    starts: tuple[Mapping[str, KnobValue], ...] = ({},)
    offers: str = ""
    always: Mapping[str, int] = {}
    needs_scaling: bool = False
    takes_missing: bool = False
    takes_sparse: bool = True

    def class_for(self, task: ModelTask) -> str:
        """Return the name of its class for a task; empty if it has none."""
        return self.classifier if task == "classifier" else self.regressor

    def has(self, attribute: str) -> bool:
        """Return whether it offers an attribute or a keyword."""
        return attribute in self.offers.split()


def _choice(*choices: KnobValue) -> Knob:
    return Knob(0, 0, choices[0], choices=choices)


def _share(low: float, default: KnobValue = 1.0) -> Knob:
    return Knob(low, 1.0, default, log=False)


def _written(low: float, high: float, default: KnobValue) -> Knob:
    return Knob(low, high, default, only_if_written=True)


_LINEAR = "coef_ intercept_ decision_function"
_TREES = "predict_proba feature_importances_ random_state"
_FOREST = {
    "max_features": _share(0.1, "auto"),  # the default depends on the task
    "min_samples_leaf": Knob(1, 20, 1),
    "max_depth": _written(4, 40, None),
    "min_samples_split": _written(2, 20, 2),
}

BOOSTING = Family(
    "gradient boosting", "sklearn.ensemble", "HistGradientBoostingClassifier", "HistGradientBoostingRegressor",
    {
        "learning_rate": Knob(0.02, 0.2, 0.1), "max_iter": Knob(60, 600, 100), "max_leaf_nodes": Knob(3, 64, 31),
        "min_samples_leaf": Knob(3, 60, 20), "max_features": _share(0.2), "max_depth": _written(2, 16, None),
    },
    starts=({}, {"learning_rate": 0.05, "max_iter": 200, "max_leaf_nodes": 6, "max_features": 0.5}),
    offers="predict_proba decision_function staged_predict random_state class_weight",
    takes_missing=True, takes_sparse=False,
)  # fmt: skip
FOREST = Family(
    "a random forest", "sklearn.ensemble", "RandomForestClassifier", "RandomForestRegressor", _FOREST,
    offers=f"{_TREES} estimators_ oob_score_ class_weight", always={"n_estimators": 200}, takes_missing=True,
)  # fmt: skip
EXTRA_TREES = FOREST._replace(
    title="extra trees",
    classifier="ExtraTreesClassifier",
    regressor="ExtraTreesRegressor",
    offers=f"{_TREES} estimators_ class_weight",
)
CLASSIC_BOOSTING = Family(
    "gradient boosting", "sklearn.ensemble", "GradientBoostingClassifier", "GradientBoostingRegressor",
    {
        "learning_rate": Knob(0.01, 0.2, 0.1), "n_estimators": Knob(60, 600, 100), "max_depth": Knob(2, 7, 3),
        "subsample": _share(0.5), "min_samples_leaf": Knob(1, 40, 1),
    },
    offers=f"{_TREES} decision_function estimators_ staged_predict train_score_",
)  # fmt: skip
LOGISTIC = Family(
    "logistic regression", "sklearn.linear_model", "LogisticRegression", "", {"C": Knob(0.003, 100.0, 1.0)},
    offers=f"{_LINEAR} predict_proba class_weight", always={"max_iter": 1000}, needs_scaling=True,
)  # fmt: skip
RIDGE = Family(
    "ridge regression", "sklearn.linear_model", "", "Ridge", {"alpha": Knob(0.01, 1000.0, 1.0)},
    offers=_LINEAR, needs_scaling=True,
)  # fmt: skip
KERNEL = Family(
    "a support vector machine", "sklearn.svm", "SVC", "SVR",
    {"C": Knob(0.1, 300.0, 1.0), "gamma": Knob(0.001, 1.0, "scale")}, starts=({"C": 3.0},),
    offers="decision_function support_vectors_ support_ class_weight", needs_scaling=True,
)  # fmt: skip

_LASSO = {"alpha": Knob(0.0001, 100.0, 1.0)}
FAMILIES = (
    BOOSTING, FOREST, EXTRA_TREES, CLASSIC_BOOSTING, LOGISTIC, RIDGE, KERNEL,
    Family(
        "a decision tree", "sklearn.tree", "DecisionTreeClassifier", "DecisionTreeRegressor",
        {"max_depth": Knob(2, 20, None), "min_samples_leaf": Knob(1, 50, 1)},
        offers=f"{_TREES} class_weight tree_ get_depth get_n_leaves", takes_missing=True,
    ),
    Family(
        "AdaBoost", "sklearn.ensemble", "AdaBoostClassifier", "AdaBoostRegressor",
        {"n_estimators": Knob(30, 500, 50), "learning_rate": Knob(0.02, 1.5, 1.0)}, offers=f"{_TREES} estimators_",
    ),
    Family("linear regression", "sklearn.linear_model", "", "LinearRegression", {}, offers=_LINEAR),
    RIDGE._replace(title="a ridge classifier", classifier="RidgeClassifier", regressor=""),
    RIDGE._replace(title="the lasso", regressor="Lasso", knobs=_LASSO),
    RIDGE._replace(title="an elastic net", regressor="ElasticNet", knobs={**_LASSO, "l1_ratio": _share(0.05, 0.5)}),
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
        offers="predict_proba kneighbors", needs_scaling=True,
    ),
    Family(
        "naive Bayes", "sklearn.naive_bayes", "GaussianNB", "", {"var_smoothing": Knob(1e-11, 0.1, 1e-9)},
        offers="predict_proba theta_",
    ),
    *(
        Family(
            "naive Bayes", "sklearn.naive_bayes", name, "", {"alpha": Knob(0.005, 10.0, 1.0)},
            offers="predict_proba feature_log_prob_",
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
        offers="predict_proba coefs_ loss_curve_ random_state", needs_scaling=True,
    ),
    Family(
        "LightGBM", "lightgbm", "LGBMClassifier", "LGBMRegressor",
        {
            "learning_rate": Knob(0.01, 0.2, 0.1), "n_estimators": Knob(60, 800, 100), "num_leaves": Knob(3, 96, 31),
            "min_child_samples": Knob(3, 80, 20), "colsample_bytree": _share(0.3), "max_depth": _written(2, 16, -1),
        },
        starts=({"learning_rate": 0.03, "n_estimators": 300, "num_leaves": 8, "colsample_bytree": 0.6},),
        offers=f"{_TREES} class_weight booster_ eval_set best_iteration_ evals_result_", takes_missing=True,
    ),
    Family(
        "XGBoost", "xgboost", "XGBClassifier", "XGBRegressor",
        {
            "learning_rate": Knob(0.01, 0.3, 0.3), "n_estimators": Knob(60, 800, 100), "max_depth": Knob(2, 9, 6),
            "min_child_weight": Knob(1, 30, 1), "subsample": _share(0.5), "colsample_bytree": _share(0.3),
        },
        starts=({"learning_rate": 0.05, "n_estimators": 300, "max_depth": 4, "subsample": 0.8},),
        offers=f"{_TREES} get_booster eval_set best_iteration evals_result", takes_missing=True,
    ),
)  # fmt: skip

_TASKS: tuple[ModelTask, ...] = ("classifier", "regressor")
BY_CLASS = {family.class_for(task): (family, task) for family in FAMILIES for task in _TASKS if family.class_for(task)}
KEPT_ARGUMENTS = ("class_weight", "random_state")  #: the owner's choices, which a model in the place of hers keeps
ATTRIBUTES = frozenset(name for family in FAMILIES for name in family.offers.split()) - {*KEPT_ARGUMENTS}

# Seeds and the machine are no part of a model, and the size of a split would change what is measured.
_NOT_TUNED = re.compile(r"(^|_)(seed|random|rng|jobs|workers|threads|verbose|test|val|valid|folds?|splits|cv)(_|$)")


def metric_knobs(family: Family, task: ModelTask, metric: str) -> dict[str, Knob]:
    """Return the arguments that suit a model to a metric other than its own loss."""
    if task == "classifier" and family.has("class_weight") and re.search("balanced|recall|f1|fbeta", metric):
        return {"class_weight": _choice(None, "balanced")}
    if task == "regressor" and family in (BOOSTING, CLASSIC_BOOSTING) and re.search("absolute|mae", metric):
        return {"loss": _choice("squared_error", "absolute_error")}
    return {}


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
