"""Which metric a model's own `score` computes."""

from __future__ import annotations

from typing import Any

_POWERS = {"PoissonRegressor": 1, "GammaRegressor": 2}


def deviance_options(estimator: Any) -> dict[str, Any] | None:
    """Return the options of `d2_tweedie_score` if that is a model's `score`, as with `PoissonRegressor`; else None."""
    if hasattr(type(estimator), "named_steps"):
        return deviance_options(estimator.steps[-1][1])
    if hasattr(estimator, "estimator") and getattr(estimator, "scoring", "") is None:  # a search
        return deviance_options(getattr(estimator, "best_estimator_", estimator.estimator))
    if getattr(getattr(type(estimator), "score", None), "__qualname__", "") != "_GeneralizedLinearRegressor.score":
        return None
    powers = (_POWERS[kind.__name__] for kind in type(estimator).__mro__ if kind.__name__ in _POWERS)
    power = float(next(powers, getattr(estimator, "power", 0)))
    return {"power": power} if power else {}


def default_scorer(estimator: Any) -> Any:
    """Return the scorer that stands for a model's `score`. The plan checks that it gives the file's number."""
    from sklearn.base import is_classifier
    from sklearn.metrics import d2_tweedie_score, make_scorer

    if (options := deviance_options(estimator)) is not None:
        return make_scorer(d2_tweedie_score, **options)
    return "accuracy" if is_classifier(estimator) else "r2"
