"""Fits AutoGluon or FLAML, in their own environment.

    python rivals.py autogluon|flaml LABEL METRIC SECONDS

It reads train.csv, and test.csv, which has no label. It writes predictions.npy, and prints its facts as JSON.
Probabilities are those of the sorted classes, or of the second of two, as in scikit-learn.
"""

from __future__ import annotations

import json
import sys
import tempfile
from contextlib import redirect_stdout
from importlib.metadata import version

import numpy as np
import pandas as pd

#: our name of a metric: AutoGluon's kind of problem, and its name of the metric
AUTOGLUON_TASKS = {
    "RMSE": ("regression", "root_mean_squared_error"),
    "AUC": ("binary", "roc_auc"),
    "log loss": ("multiclass", "log_loss"),
}
FLAML_TASKS = {
    "RMSE": ("regression", "rmse"),
    "AUC": ("classification", "roc_auc"),
    "log loss": ("classification", "log_loss"),
}


def fit_autogluon(train: pd.DataFrame, test: pd.DataFrame, label: str, metric: str, seconds: float):
    from autogluon.tabular import TabularPredictor

    problem, eval_metric = AUTOGLUON_TASKS[metric]
    with tempfile.TemporaryDirectory() as models:
        predictor = TabularPredictor(label, problem_type=problem, eval_metric=eval_metric, path=models)
        predictor.fit(
            train,
            time_limit=seconds,
            presets="best_quality",
            excluded_model_types=["NN_TORCH", "FASTAI"],
            num_bag_folds=8,
            # In minutes on one core, a second layer and the trial of it would take the time of the first.
            num_stack_levels=0,
            dynamic_stacking=False,
            num_cpus=1,
            num_gpus=0,
            ag_args_ensemble={"fold_fitting_strategy": "sequential_local"},
        )
        facts = {"version": version("autogluon.tabular"), "models": predictor.model_names()}
        if problem == "regression":
            return predictor.predict(test).to_numpy(), facts
        return predictor.predict_proba(test).sort_index(axis="columns").to_numpy(), facts


def fit_flaml(train: pd.DataFrame, test: pd.DataFrame, label: str, metric: str, seconds: float):
    from flaml import AutoML

    # It fails on free text, so all words are categories.
    features = pd.concat([train.drop(columns=label), test], ignore_index=True)
    features = features.astype(dict.fromkeys(features.select_dtypes("object"), "category"))
    train_features = features.iloc[: len(train)].copy()
    test_features = features.iloc[len(train) :].copy()
    task, flaml_metric = FLAML_TASKS[metric]
    search = AutoML()
    search.fit(train_features, train[label], task=task, metric=flaml_metric, time_budget=seconds, n_jobs=1, seed=0)
    facts = {"version": version("flaml"), "models": [search.best_estimator]}
    if task == "regression":
        return search.predict(test_features), facts
    return search.predict_proba(test_features)[:, np.argsort(search.classes_)], facts


def main(rival: str, label: str, metric: str, seconds: str) -> None:
    fit = {"autogluon": fit_autogluon, "flaml": fit_flaml}[rival]
    with redirect_stdout(sys.stderr):
        predictions, facts = fit(pd.read_csv("train.csv"), pd.read_csv("test.csv"), label, metric, float(seconds))
    if metric == "AUC":
        predictions = predictions[:, 1]
    np.save("predictions.npy", np.asarray(predictions, dtype=float))
    print(json.dumps(facts))


if __name__ == "__main__":
    main(*sys.argv[1:])
