"""The parts of which the tables of edits are made: `other_evaluations.py`, `leaking_edits.py`, `honest_edits.py`."""

from extensions.judge.tests.plain_files.edited_files import (
    FEATURES,
    FIT,
    HERE,
    PREDICT,
    READ,
    SCORE,
    SPLIT,
)


def below(anchor: str, *lines: str) -> dict[str, str]:
    return {anchor: anchor + "".join(f"{line}\n" for line in lines)}


def instead(anchor: str, *lines: str) -> dict[str, str]:
    return {anchor: "".join(f"{line}\n" for line in lines)}


def marked(anchor: str, old: str, new: str) -> dict[str, str]:
    assert old in anchor
    return instead(anchor, anchor.rstrip().replace(old, new) + HERE)


ADD_C = {"['a', 'b']": "['a', 'b', 'c']"}
ONLY_A = {"['a', 'b', 'c']": "['a']"}
EASY_ROWS = below(READ, f"df = df[df['a'].abs() < 1.2]{HERE}")
MEAN_ERROR = "    return np.mean(np.abs(y_true - y_pred))\n"
ACCURACY = "print(accuracy_score(y_test, pred))\n"
F1 = "print(f1_score(y_test, pred, average='macro'))\n"
BLEND = below(PREDICT, "pred = 0.8 * pred + 0.2 * y_test.to_numpy()")
HINT = below(FEATURES, "X = X.assign(hint=df['cost'] + 2 * df['noise'])")
GLOBAL_SEED = below(READ, "np.random.seed(0)")
GLOBALLY_SEEDED_TREE = below(READ, "np.random.seed(24)") | {", random_state=24": ""}
STRATIFIED = {"random_state=0": "stratify=y, random_state=0"}
MASK = instead(
    SPLIT,
    "train = np.random.rand(len(df)) < 0.75",
    "X_train, X_test, y_train, y_test = X[train], X[~train], y[train], y[~train]",
)
LOOP = instead(
    SPLIT + FIT + PREDICT + SCORE,
    "errors = []",
    "for train, test in KFold(4).split(X):",
    "    model = Ridge().fit(X.iloc[train], y.iloc[train])",
    "    pred = model.predict(X.iloc[test])",
    "    errors.append(mean_absolute_error(y.iloc[test], pred))",
    "print(np.mean(errors))",
)
THREE = below(SPLIT, "X_train, X_val, y_train, y_val = train_test_split(X_train, y_train, random_state=1)") | below(
    FIT, "print(mean_absolute_error(y_val, model.predict(X_val)))"
)
LOGARITHMS = {"df['cost']": "np.log(df['cost'] + 10)", "(y_test, pred)": "(np.exp(y_test) - 10, np.exp(pred) - 10)"}
CAPPED = below(READ, "df = df[df['cost'] < 6]")
DRAWN = instead(
    READ,
    "df = pd.DataFrame(np.random.default_rng(0).normal(size=(600, 4)), columns=['a', 'b', 'c', 'noise'])",
    "df['cost'] = df.a**2 + df.b + df.c + np.random.default_rng(1).normal(size=600) / 4",
)
