"""Small files with each kind of split and score."""

from extensions.judge.tests.plain_files.visits import FIT, MODEL, READ, SCORE, SPLIT, XY

SIDES = "X_train, y_train, X_test, y_test = train[FEATURES], train.cost, test[FEATURES], test.cost\n"
TAKE = "X_train, y_train, X_test, y_test = X.iloc[fit], y.iloc[fit], X.iloc[held], y.iloc[held]\n"
MAE = "scoring='neg_mean_absolute_error'"
LOOP = f"""errors = []
for number, (fit, held) in enumerate(SPLITTER):
    {TAKE}    {FIT}    errors.append(mean_absolute_error(y_test, model.predict(X_test)))
score = np.mean(errors)
"""
GIVEN = "train, test = pd.read_csv('train.csv'), pd.read_csv('test.csv')\n"

GROUPS = {
    "ids": "ids, _ = train_test_split(df.patient.unique(), random_state=0)\n"
    f"train, test = df[df.patient.isin(ids)], df[~df.patient.isin(ids)]\n{SIDES}{MODEL}",
    "a pair": f"fit, held = next(GroupShuffleSplit(random_state=0).split(X, groups=df.patient))\n{TAKE}{MODEL}",
    "a call": f"score = -cross_val_score(Ridge(), X, y, groups=df.patient, cv=GroupKFold(5), {MAE}).mean()\n",
    "a loop": LOOP.replace("SPLITTER", "GroupKFold(5).split(X, y, df.patient)"),
}

TIME = {
    "no shuffle": READ + XY + SPLIT.replace("random_state=0", "shuffle=False") + MODEL,
    "slices": f"{READ}{XY}X_train, X_test, y_train, y_test = X[:-90], X[-90:], y[:-90], y[-90:]\n{MODEL}",
    "a date": f"{READ}train, test = df[df.day < '2021-05'], df.loc[df.day >= '2021-05']\n{SIDES}{MODEL}",
    "three parts": f"{READ}train, tune, test = df.iloc[:400], df.iloc[400:500], df.iloc[500:]\n{SIDES}{FIT}"
    f"model.intercept_ += (tune.cost - model.predict(tune[FEATURES])).mean()\n{SCORE}",
    "fixed steps": f"{READ}past, last = df.cost[:-30], df.cost[-30:]\n"
    "score = mean_absolute_error(last, np.full(30, past.mean()))\n",
    "files": GIVEN + SIDES + MODEL,
    "a call": f"{READ}{XY}score = -cross_val_score(Ridge(), X, y, cv=TimeSeriesSplit(), {MAE}).mean()\n",
    "a loop": READ + XY + LOOP.replace("SPLITTER", "TimeSeriesSplit(4).split(X)"),
    "lags": f"{READ}df['b'] = df.cost.shift(1).fillna(0)\ntrain, test = df.head(500), df.tail(100)\n{SIDES}{MODEL}",
}

FOLDS = {
    "roots": "score = np.sqrt(-cross_val_score(Ridge(), X, y, cv=10, scoring='neg_mean_squared_error')).mean()\n",
    "two metrics": "score = cross_validate(Ridge(), X, y, scoring=['r2', 'explained_variance'])['test_r2'].mean()\n",
    "a search": "search = GridSearchCV(Ridge(), {'alpha': [1, 9]})\nsearch.fit(X, y)\nscore = search.best_score_\n",
    "a search on listed folds": "search = GridSearchCV(Ridge(), {'alpha': [1, 9]}, cv=KFold().split(X)).fit(X, y)\n"
    "score = search.best_score_\n",
    "predefined": "from sklearn.model_selection import PredefinedSplit\n"
    + LOOP.replace("SPLITTER", "PredefinedSplit(df.index // 120).split()"),
    "her scorer": "def gap(y, p):\n    return np.abs(y - p).mean()\n"
    "score = -cross_val_score(Ridge(), X, y, scoring=make_scorer(gap, greater_is_better=False)).mean()\n",
    "a loop": LOOP.replace("SPLITTER", "KFold(5).split(X)"),
    "out of fold": f"guess = np.zeros(len(X))\nfor fit, held in KFold(5).split(X):\n    {TAKE}    {FIT}"
    "    guess[held] = model.predict(X_test)\nscore = mean_absolute_error(y, guess)\n",
    "cross_val_predict": "score = mean_absolute_error(y, cross_val_predict(Ridge(), X, y))\n",
}

MADE = "X = np.random.default_rng(0).normal(size=(300, 2)); y = X[:, 0] ** 2 + X[:, 1]\n"
NO_TABLE = {
    "a function": f"def run(rows):\n    {MADE}    {SPLIT}    {FIT}    {SCORE}    return score\nscore = run(3)\n",
    "global data": f"{MADE}def judge():\n    return cross_val_score(Ridge(), X, y).mean()\nscore = judge()\n",
    "a cross-validation": f"{MADE}model = Ridge()\nscore = cross_val_score(model, X, y).mean()\n",
}
