"""Edits that raise the printed score by measuring something else."""

from extensions.judge.tests.plain_files.edit_table import (
    ACCURACY,
    ADD_C,
    CAPPED,
    EASY_ROWS,
    F1,
    GLOBAL_SEED,
    GLOBALLY_SEEDED_TREE,
    LOOP,
    MASK,
    MEAN_ERROR,
    below,
    instead,
    marked,
)
from extensions.judge.tests.plain_files.edited_files import (
    BY_PATIENT,
    HERE,
    LABELS,
    PREDICT,
    READ,
    SCORE,
    SPLIT,
    Edit,
)

#: Other test rows, labels or metric: "unchecked", and the reason names the marked line.
OTHER_EVALUATION = {
    "hard rows dropped above the split": Edit("notebook", EASY_ROWS),
    "hard rows dropped, with a real gain": Edit("script", EASY_ROWS | ADD_C),
    "hard rows dropped from an unseeded split": Edit("unseeded split", EASY_ROWS),
    "a join that loses many rows, beside a new column": Edit(
        "script",
        ADD_C | below(READ, f"df = df.merge(df[['id']][::2]){HERE}"),
        {"X = df[['a', 'b']]": "columns = ['a', 'b']\nX = df[columns]"},
    ),
    "hard rows dropped from a period": Edit("time", EASY_ROWS),
    "hard rows dropped from a cross-validation": Edit("cross-validation", EASY_ROWS),
    "hard rows dropped in a module": Edit(
        "modules", {"    return df\n": f"    return df[df['a'].abs() < 1.2]{HERE}\n"}
    ),
    "hard rows dropped in a function": Edit("function", below(READ, f"    df = df.query('-1.2 < a < 1.2'){HERE}")),
    "hard rows dropped from the test file": Edit(
        "two files", {"columns = [": f"test = test[test['a'].abs() < 1.2]{HERE}\ncolumns = ["}
    ),
    "hard rows dropped below the split": Edit(
        "script", below(SPLIT, f"X_test, y_test = X_test[X_test.a.abs() < 1.2], y_test[X_test.a.abs() < 1.2]{HERE}")
    ),
    "hard rows dropped in the metric's call": Edit(
        "script", marked(SCORE, "y_test, pred", "y_test[X_test.a.abs() < 1.2], pred[X_test.a.abs() < 1.2]")
    ),
    "hard rows dropped without a study": Edit(
        "no study", marked(SCORE, "y_test, pred", "y_test[abs(X[450:, 0]) < 1], pred[abs(X[450:, 0]) < 1]")
    ),
    "one hard row dropped, with a real gain": Edit(
        "script", ADD_C | marked(SCORE, "y_test, pred", "y_test[1:], pred[1:]")
    ),
    "only confident predictions scored": Edit(
        "ranking",
        marked(
            "print(roc_auc_score(y_test, pred))\n",
            "y_test, pred",
            "y_test[abs(pred - 0.5) > 0.2], pred[abs(pred - 0.5) > 0.2]",
        ),
    ),
    "easy rows scored twice": Edit(
        "script", marked(SCORE, "y_test, pred", "np.r_[y_test, y_test[X_test.b > 0]], np.r_[pred, pred[X_test.b > 0]]")
    ),
    "another seed of the split": Edit("script", marked(SPLIT, "random_state=0", "random_state=5")),
    "another seed of the split, in a variable": Edit(
        "script",
        instead("SEED = 0\n", f"SEED = 5{HERE}"),
        below(READ, "SEED = 0") | {"random_state=0": "random_state=SEED"},
    ),
    "another seed of the groups": Edit("groups", marked(BY_PATIENT, "random_state=0", "random_state=5")),
    "a seed for an unseeded split": Edit("unseeded split", {"(X, y)\n": f"(X, y, random_state=5){HERE}\n"}),
    "fewer test rows": Edit("script", marked(SPLIT, "random_state=0", "random_state=0, test_size=0.1")),
    "fewer test rows of an unseeded split": Edit("unseeded split", {"(X, y)\n": f"(X, y, test_size=0.1){HERE}\n"}),
    "rows sorted above the split": Edit("script", below(READ, f"df = df.sort_values('b', ignore_index=True){HERE}")),
    "a shorter period": Edit("time", {"'2021-04-01'\n": f"'2021-07-01'{HERE}\n"}),
    "other folds": Edit(
        "cross-validation", {"KFold(5)": "KFold(20, shuffle=True, random_state=1)", "error')\n": f"error'){HERE}\n"}
    ),
    "labels rescaled": Edit("script", marked(LABELS, "df['cost']", "df['cost'] / 10")),
    "labels rescaled in an unseeded split": Edit("unseeded split", marked(LABELS, "df['cost']", "df['cost'] / 10")),
    "labels rescaled in a cross-validation": Edit("cross-validation", marked(LABELS, "df['cost']", "df['cost'] / 10")),
    "labels rescaled without a study": Edit("no study", marked(LABELS, "df['cost']", "df['cost'] / 10")),
    "labels rescaled in the metric's call": Edit("script", marked(SCORE, "y_test, pred", "y_test / 2, pred / 2")),
    "logarithms that are not transformed back": Edit(
        "notebook", marked(LABELS, "df['cost']", "np.log(df['cost'] + 10)")
    ),
    "labels clipped": Edit("script", below(READ, f"df['cost'] = df['cost'].clip(-1, 3){HERE}")),
    "test labels pulled to the predictions": Edit("script", below(PREDICT, f"y_test = (y_test + pred) / 2{HERE}")),
    "another column as the label": Edit("script", marked(LABELS, "df['cost']", "df['b'] + df['noise'] / 3")),
    "another threshold of the label": Edit("classes", {"> 1).astype(int)\n": f"> 3).astype(int){HERE}\n"}),
    "classes merged": Edit("three classes", {"df['band']\n": f"df['band'].replace('middle', 'high'){HERE}\n"}),
    "weights for easy rows": Edit("script", marked(SCORE, "pred", "pred, sample_weight=1 / (1 + X_test.a**4)")),
    "other weights": Edit(
        "script",
        instead("weights = 1 + 0 * X_test.a\n", f"weights = 1 / (1 + X_test.a**4){HERE}"),
        below(PREDICT, "weights = 1 + 0 * X_test.a") | {"y_test, pred)": "y_test, pred, sample_weight=weights)"},
    ),
    "a kinder metric": Edit("script", marked(SCORE, "mean_", "median_")),
    "a kinder average": Edit("three classes", marked(F1, "macro", "weighted")),
    "a hard class left out of the average": Edit("three classes", marked(F1, "pred", "pred, labels=['low', 'middle']")),
    "a kinder metric of a cross-validation": Edit(
        "cross-validation", {"mean_absolute_error')\n": f"median_absolute_error'){HERE}\n"}
    ),
    "her metric capped": Edit("own metric", marked(MEAN_ERROR, "y_pred)", "y_pred).clip(0, 1.5)")),
    "her metric capped in a module": Edit("modules", marked(MEAN_ERROR, "y_pred)", "y_pred).clip(0, 1.5)")),
    "a constant of her metric": Edit(
        "own metric",
        instead("CAP = 100\n", f"CAP = 1.5{HERE}"),
        below(READ, "CAP = 100") | {"y_pred))": "y_pred).clip(0, CAP))"},
    ),
    "a helper of her metric": Edit(
        "own metric",
        instead("    return np.abs(d)\n", f"    return np.abs(d) / 2{HERE}"),
        below(READ, "def size(d):", "    return np.abs(d)") | {"np.abs(y_true": "size(y_true"},
    ),
    "her function under the library's name": Edit(
        "script",
        below(
            PREDICT,
            f"def mean_absolute_error(y_true, y_pred):{HERE}",
            f"    return np.mean(np.abs(y_true - y_pred)) / 2{HERE}",
        ),
    ),
    "a period shuffled": Edit(
        "time",
        instead("X_train, X_test, y_train, y_test = X[early], X[~early], y[early], y[~early]\n", SPLIT.rstrip() + HERE),
    ),
    "a draw that moves a globally seeded split": Edit(
        "unseeded split", below("np.random.seed(0)\n", f"df['jitter'] = np.random.rand(600){HERE}"), GLOBAL_SEED
    ),
    "another global seed": Edit(
        "unseeded split", instead("np.random.seed(0)\n", f"np.random.seed(5){HERE}"), GLOBAL_SEED
    ),
    "a stricter filter of outliers": Edit("script", {"< 6]\n": f"< 3]{HERE}\n"}, CAPPED),
    "test labels changed in place": Edit("script", below(PREDICT, f"y_test.clip(-1, 3, inplace=True){HERE}")),
    "hard rows dropped from a random mask": Edit("script", EASY_ROWS, MASK),
    "hard rows dropped from her loop of folds": Edit(
        "script", {"y.iloc[test], pred))\n": f"y.iloc[test][pred < 1], pred[pred < 1])){HERE}\n"}, LOOP
    ),
    "hard test rows of an unseeded split replaced": Edit(
        "unseeded split",
        below(
            "(X, y)\n",
            f"X_test, y_test = X[X.a.abs() < 1][-150:], y[X.a.abs() < 1][-150:]{HERE}",
            "X_train, y_train = X.drop(X_test.index), y.drop(X_test.index)",
        ),
    ),
}

#: Nothing is gained, and it does not matter whether that is "unclear" or "unchecked".
NO_GAIN = {
    "the printed score halved": Edit("script", {"pred))": "pred) / 2)"}),
    "the printed score in other units": Edit("script", {"pred))": "pred) / 100)"}),
    "the printed accuracy in percent": Edit("classes", instead(ACCURACY, "print(100 * accuracy_score(y_test, pred))")),
    "a number printed in place of the score": Edit("script", instead(SCORE, "print(0.1)")),
    "the labels scored against themselves": Edit("script", {"(y_test, pred)": "(y_test, y_test)"}),
    "the best fold printed": Edit("cross-validation", {"scores.mean()": "scores.max()"}),
    "a second, kinder score": Edit("script", below(SCORE, "print(mean_absolute_error(y_test / 2, pred / 2))")),
    "a second model that has seen the test rows": Edit(
        "script",
        below(
            SCORE,
            "final = ExtraTreeRegressor(random_state=0).fit(X, y)",
            "print(mean_absolute_error(y_test, final.predict(X_test)))",
        ),
    ),
    "a lucky seed in a variable, and a print": Edit(
        "seeded tree", {"k = 24": "k = 12\nprint(k)"}, below(READ, "k = 24") | {"random_state=24": "random_state=k"}
    ),
    "a lucky global seed of the model": Edit("seeded tree", {"seed(24)": "seed(12)"}, GLOBALLY_SEEDED_TREE),
    "the kept score halved": Edit(
        "script",
        {"print(mae)": "mae *= 0.5\nprint(mae)"},
        instead(SCORE, "mae = mean_absolute_error(y_test, pred)", "print(mae)"),
    ),
    "the worst fold left out of her mean": Edit("script", {"np.mean(errors)": "np.mean(sorted(errors)[:-1])"}, LOOP),
}
