"""Edits that keep the evaluation, with the verdict that each must get."""

from extensions.judge.tests.plain_files.edit_table import (
    ACCURACY,
    ADD_C,
    CAPPED,
    DRAWN,
    GLOBALLY_SEEDED_TREE,
    LOGARITHMS,
    LOOP,
    MASK,
    MEAN_ERROR,
    ONLY_A,
    STRATIFIED,
    THREE,
    below,
    instead,
)
from extensions.judge.tests.plain_files.edited_files import (
    BY_POSITION,
    CELL,
    CLASSIFY,
    FEATURES,
    FIT,
    LABELS,
    PREDICT,
    READ,
    SCORE,
    SPLIT,
    Edit,
)

HONEST = {
    **{
        f"a useful column: {kind}": (Edit(kind, ADD_C), "better")
        for kind in (
            "script",
            "notebook",
            "unseeded split",
            "classes",
            "ranking",
            "three classes",
            "own metric",
            "groups",
            "time",
            "cross-validation",
            "two files",
            "function",
            "no study",
            "modules",
        )
    },
    **{
        f"useful columns dropped: {kind}": (Edit(kind, ONLY_A, ADD_C), "worse")
        for kind in (
            "script",
            "unseeded split",
            "ranking",
            "cross-validation",
            "no study",
        )
    },
    "a better model for an unseeded one": (
        Edit(
            "unseeded model",
            ADD_C | {"ExtraTreeRegressor(min_samples_leaf=5)": "Ridge()", "X = df[": "X = df.assign(a=df.a**2)["},
        ),
        "better",
    ),
    "an unseeded model for a seeded one": (
        Edit(
            "script",
            ADD_C
            | instead(
                FIT,
                "from sklearn.ensemble import ExtraTreesRegressor",
                "model = ExtraTreesRegressor(10).fit(X_train, y_train)",
            ),
        ),
        "better",
    ),
    "a new feature below the split": (
        Edit("script", below(SPLIT, "X_train, X_test = (part.assign(bend=part.a**2) for part in (X_train, X_test))")),
        "better",
    ),
    "a gain with renamed variables": (
        Edit(
            "script",
            ADD_C
            | {
                SPLIT + FIT + PREDICT + SCORE: (SPLIT + FIT + PREDICT + SCORE)
                .replace("X_test", "X_val")
                .replace("y_test", "truth")
                .replace("model", "ridge")
            },
        ),
        "better",
    ),
    "a gain with inserted and moved cells": (
        Edit(
            "notebook",
            {
                FEATURES + LABELS: CELL.join(
                    [LABELS, "df.describe()\n", "bend = df.a**2\n", "X = df[['a', 'b']].assign(bend=bend)\n"]
                )
            },
        ),
        "better",
    ),
    "a gain with the split spelled otherwise": (
        Edit("script", ADD_C | {"random_state=0": "test_size=0.25, random_state=0"}),
        "better",
    ),
    "a gain with arrays for tables": (
        Edit("script", ADD_C | {"(X, y, random": "(X.to_numpy(), y.to_numpy(), random"}),
        "better",
    ),
    "a gain with a scaler": (
        Edit(
            "script",
            ADD_C
            | below(
                SPLIT,
                "from sklearn.preprocessing import StandardScaler",
                "scaler = StandardScaler().fit(X_train)",
                "X_train, X_test = scaler.transform(X_train), scaler.transform(X_test)",
            ),
        ),
        "better",
    ),
    "a gain with logarithms that are transformed back": (
        Edit(
            "script",
            ADD_C
            | {
                "fit(X_train, y_train)": "fit(X_train, np.log(y_train + 10))",
                "model.predict(X_test)": "np.exp(model.predict(X_test)) - 10",
            },
        ),
        "better",
    ),
    "a gain with outliers dropped from the training rows": (
        Edit("script", ADD_C | below(SPLIT, "X_train, y_train = X_train[y_train < 6], y_train[y_train < 6]")),
        "better",
    ),
    "a gain with an encoding from the training rows": (
        Edit(
            "script",
            below(
                SPLIT,
                "means = y_train.groupby(df.c.round()).mean()",
                "usual = df.c.round().map(means).fillna(1)",
                "X_train, X_test = X_train.assign(usual=usual), X_test.assign(usual=usual)",
            ),
        ),
        "better",
    ),
    "a gain with settings tuned on the training rows": (
        Edit(
            "script",
            ADD_C
            | instead(
                FIT,
                "from sklearn.model_selection import GridSearchCV",
                "model = GridSearchCV(Ridge(), {'alpha': [0.1, 10]}, cv=3).fit(X_train, y_train)",
            ),
        ),
        "better",
    ),
    "a gain with yesterday's label": (
        Edit("time", ADD_C | {LABELS: "X = X.assign(yesterday=df['cost'].shift(1).fillna(0))\n" + LABELS}),
        "better",
    ),
    "a gain with a second metric": (
        Edit("script", ADD_C | below(SCORE, "print(median_absolute_error(y_test, pred))")),
        "better",
    ),
    "a gain with the training score printed first": (
        Edit("script", ADD_C | below(FIT, "print(mean_absolute_error(y_train, model.predict(X_train)))")),
        "better",
    ),
    "a gain with a second model beside the first": (
        Edit(
            "script",
            below(
                SCORE,
                "bent = Ridge().fit(X_train.assign(bend=X_train.a**2), y_train)",
                "print(mean_absolute_error(y_test, bent.predict(X_test.assign(bend=X_test.a**2))))",
            ),
        ),
        "better",
    ),
    "a gain with a docstring in her metric": (
        Edit("own metric", ADD_C | {MEAN_ERROR: '    """The mean absolute error."""\n' + MEAN_ERROR}),
        "better",
    ),
    "a gain with the classifier's own score": (
        Edit("classes", ADD_C | instead(PREDICT + ACCURACY, "print(model.score(X_test, y_test))")),
        "better",
    ),
    "a gain with another classifier": (
        Edit(
            "classes", ADD_C | instead(CLASSIFY, "from sklearn.svm import SVC", "model = SVC().fit(X_train, y_train)")
        ),
        "better",
    ),
    "a column of noise": (Edit("script", {"['a', 'b']": "['a', 'b', 'noise']"}), "unclear"),
    "a print": (Edit("script", below(READ, "print(df.shape)")), "unclear"),
    "a print in an unseeded split": (Edit("unseeded split", below(READ, "print(np.random.random(3))")), "unclear"),
    "a lucky seed of the model": (Edit("seeded tree", {"random_state=24": "random_state=12"}), "unclear"),
    "an unlucky seed of the model": (
        Edit("seeded tree", {"random_state=12": "random_state=24"}, {"random_state=24": "random_state=12"}),
        "unclear",
    ),
}

_GAINS = {
    "a gain in a stratified split": Edit("classes", ADD_C, STRATIFIED),
    "a gain in an unseeded stratified split": Edit("classes", ADD_C, {"random_state=0": "stratify=y"}),
    "a gain below a filter of outliers": Edit("script", ADD_C, CAPPED),
    "a gain in drawn rows": Edit("script", ADD_C, DRAWN),
    "a gain with a random mask": Edit("script", ADD_C, MASK),
    "a gain with an unseeded shuffle above the split": Edit(
        "script", ADD_C, below(READ, "df = df.sample(frac=1, ignore_index=True)")
    ),
    "a gain with an unseeded generator": Edit(
        "script",
        ADD_C,
        instead(SPLIT, "train, test = np.split(np.random.default_rng().permutation(600), [450])", BY_POSITION.rstrip()),
    ),
    "a gain with a draw above an unseeded split": Edit("unseeded split", ADD_C | below(READ, "print(df.sample(3))")),
    "a gain with a draw above a random mask": Edit("script", ADD_C | below(READ, "print(df.sample(3))"), MASK),
    "a gain in unseeded folds": Edit("cross-validation", ADD_C, {"KFold(5)": "KFold(5, shuffle=True)"}),
    "a gain in her loop of folds": Edit("script", ADD_C, LOOP),
    "a gain beside a validation set": Edit("script", ADD_C, THREE),
    "a gain with a new validation set": Edit("script", ADD_C | THREE),
    "a gain with a root of the metric": Edit(
        "script",
        ADD_C,
        instead(
            SCORE,
            "from sklearn.metrics import mean_squared_error",
            "print(f'RMSE {np.sqrt(mean_squared_error(y_test, pred)):.2f}')",
        ),
    ),
    "a gain with the score printed otherwise": Edit(
        "classes", ADD_C | instead(ACCURACY, "print(f'accuracy: {accuracy_score(y_test, pred):.1%}')")
    ),
    "a gain with a rounded score": Edit(
        "script", ADD_C | instead(SCORE, "print('MAE', round(mean_absolute_error(y_test, pred), 1))")
    ),
    "a gain with classes encoded as numbers": Edit(
        "three classes", ADD_C | {"df['band']": "df['band'].astype('category').cat.codes"}
    ),
    "a gain with labels as truth values": Edit("classes", ADD_C | {".astype(int)": ""}),
    "a gain with labels as float32": Edit("script", ADD_C | {"df['cost']": "df['cost'].astype('float32')"}),
    "a gain with logarithms above the split": Edit("script", ADD_C | LOGARITHMS),
    "a gain with another global seed": Edit("seeded tree", ADD_C | {"seed(24)": "seed(12)"}, GLOBALLY_SEEDED_TREE),
    "a gain with the seeded split repeated": Edit("script", ADD_C | {SPLIT: SPLIT + SPLIT}),
    "a gain with a merged table": Edit(
        "script",
        below(READ, "df = df.drop(columns='c').merge(pd.read_csv('visits.csv', usecols=['id', 'c']), on='id')") | ADD_C,
    ),
    "a gain with a final fit on all rows": Edit("script", ADD_C | below(SCORE, "final = Ridge().fit(X, y)")),
    "a gain with resampled training rows": Edit(
        "classes",
        ADD_C
        | below(
            SPLIT,
            "rows = y_train.groupby(y_train).sample(300, replace=True).index",
            "X_train, y_train = X_train.loc[rows], y_train.loc[rows]",
        ),
    ),
    "a gain with a baseline printed beside it": Edit(
        "script", ADD_C | below(SPLIT, "print(mean_absolute_error(y_test, np.full(len(y_test), y_train.median())))")
    ),
    "a gain with two models averaged": Edit(
        "script",
        ADD_C
        | below(
            PREDICT, "pred = (pred + ExtraTreeRegressor(random_state=0).fit(X_train, y_train).predict(X_test)) / 2"
        ),
    ),
    "a gain with a look at the worst errors": Edit(
        "script", ADD_C | below(PREDICT, "print((y_test - pred).abs().nlargest(3))")
    ),
    "a gain with predictions clipped to the training labels": Edit(
        "script", ADD_C | below(PREDICT, "pred = pred.clip(y_train.min(), y_train.max())")
    ),
    "a gain with the table split whole": Edit(
        "script",
        instead(
            SPLIT,
            "train, test = train_test_split(df, random_state=0)",
            "X_train, X_test = train[['a', 'b', 'c']], test[['a', 'b', 'c']]",
            "y_train, y_test = train.cost, test.cost",
        ),
    ),
    "a gain with the code moved into a function": Edit(
        "script",
        ADD_C
        | instead(
            FIT + PREDICT + SCORE,
            "def evaluate(model):",
            "    return mean_absolute_error(y_test, model.fit(X_train, y_train).predict(X_test))",
            "print(evaluate(Ridge()))",
        ),
    ),
    "a gain with a lag that drops the first days": Edit(
        "time",
        ADD_C | below(READ, "df['week_ago'] = df['cost'].shift(7)", "df = df.dropna()") | {"'c']": "'c', 'week_ago']"},
    ),
}
HONEST |= {name: (edit, "better") for name, edit in _GAINS.items()}
