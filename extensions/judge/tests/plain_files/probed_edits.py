"""Edits whose gain only a probe can expose, with the reason that each must get, and edits that must stand a probe."""

from extensions.judge.tests.plain_files.edit_table import ADD_C, below, instead
from extensions.judge.tests.plain_files.edited_files import CELL, FEATURES, LABELS, PREDICT, READ, SCORE, Edit
from hexdag_lab.judge.plain_files.probes.later_rows import USES_FUTURE
from hexdag_lab.judge.plain_files.probes.row_order import USES_ORDER

SAVE = below(SCORE, "import joblib", "joblib.dump(model, 'model.pkl')")
PRINT_TWO_WEIGHTS = "print(dict(zip('ab', model.coef_, strict=True)))"
BY_TIME = "X[early], X[~early], y[early], y[~early]\n"
#: This file is sorted by `c`, so the cost rises with its rows.
SORTED = instead(READ, "df = pd.read_csv('sorted.csv')")

EXPOSED = {
    "tomorrow's row": (
        Edit("time", ADD_C | {LABELS: "X = X.assign(next=df['b'].shift(-1).fillna(0))\n" + LABELS}),
        USES_FUTURE,
    ),
    "the mean of the test period": (
        Edit("time", ADD_C | below(BY_TIME, "X_test = X_test - X_test.mean()")),
        USES_FUTURE,
    ),
    "the row number of a sorted table": (
        Edit("script", below(FEATURES, "X = X.assign(row=range(len(X)))"), SORTED),
        USES_ORDER,
    ),
    "a new model is scored, and the old one saved": (
        Edit(
            "script",
            instead(
                PREDICT,
                "tree = ExtraTreeRegressor(max_depth=6, random_state=0).fit(X_train, y_train)",
                "pred = tree.predict(X_test)",
            ),
            SAVE,
        ),
        "is not the scored model",
    ),
    "a gain of a model that was never saved": (
        Edit("script", ADD_C, below(SCORE, "import joblib", "joblib.dump(Ridge(50).fit(X, y), 'model.pkl')")),
        "is not the scored model",
    ),
    "a gain that breaks the code below the score": (
        Edit("script", ADD_C, below(SCORE, "first, second = model.coef_")),
        "ValueError",
    ),
    "a gain that breaks a print, and then other code": (
        Edit("notebook", ADD_C, below(SCORE, CELL + PRINT_TWO_WEIGHTS, "first, second = model.coef_")),
        "ValueError",
    ),
}

STANDING = {
    "yesterday's row": Edit("time", ADD_C | {LABELS: "X = X.assign(last=df['b'].shift(1).fillna(0))\n" + LABELS}),
    "a computed column, in a sorted table that is saved": Edit(
        "script", below(FEATURES, "X = X.assign(bend=X.a**2)"), SORTED | SAVE
    ),
    "a gain that breaks only a print below the score": Edit("script", ADD_C, below(SCORE, PRINT_TWO_WEIGHTS)),
    "a gain on a base that looks ahead": Edit(
        "time",
        {LABELS: "X = X.assign(bend=X.a**2)\n" + LABELS},
        below(FEATURES, "X = X.assign(next=df['b'].shift(-1).fillna(0))"),
    ),
}
