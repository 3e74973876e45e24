"""Choices that were made by the test score, and the honest ways to make them, which the advice names."""

import pytest

from extensions.judge.tests.plain_files.scored_files import (
    CLASS_ROWS,
    CLASSES,
    SPLIT,
    check_script,
    found_by,
    marked_lines,
    problem_lines,
)

pytestmark = [pytest.mark.process, pytest.mark.slow]

VALIDATION = "X_fit, X_val, y_fit, y_val = train_test_split(X_train, y_train, random_state=0)\n"
LOOP = """scores = {}
for k in range(1, 9):
    scores[k] = KNeighborsClassifier(k).fit(X_train, y_train).score(X_test, y_test)  # here
"""
BEST = "KNeighborsClassifier(max(scores, key=scores.get)).fit(X_train, y_train).score(X_test, y_test)\n"
THRESHOLDS = """proba = model.predict_proba(X_test)[:, 1]
roc_auc_score(y_test, proba)
best = 0
for cut in np.arange(0.1, 0.9, 0.1):
    f1 = f1_score(y_test, proba > cut)  # here
    if f1 > best:
        best, best_cut = f1, cut
"""
CURVE = """proba = model.predict_proba(X_test)[:, 1]
fpr, tpr, cuts = roc_curve(y_test, proba)
cut = cuts[np.argmax(tpr - fpr)]
"""
CUT = "f1_score(y_test, model.predict_proba(X_test)[:, 1] >= cut)"
BOOST = "model = HistGradientBoostingClassifier(early_stopping=True, max_iter=20)\n"
STOP = "model.fit(X_train, y_train, X_val=X_test, y_val=y_test)  # here\n"
SCORE = "model.score(X_test, y_test)\n"
EPOCHS = f"""{CLASS_ROWS}model, scores = GaussianNB(), []
for epoch in range(9):
    model.partial_fit(X_train[epoch::9], y_train[epoch::9], [0, 1])
    scores.append(accuracy_score(y_test, model.predict_proba(X_test).argmax(axis=1)))"""
SEEDS = """y = df.band
def score(seed):
    X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=seed)
    return GaussianNB().fit(X_train, y_train).score(X_test, y_test)  # here
scores = [score(seed) for seed in range(14)]
"""
KERAS = f"""{CLASS_ROWS}from types import SimpleNamespace as ModelCheckpoint
class EarlyStopping: monitor = 'val_loss'
class Network(GaussianNB):
    def fit(self, x, y, batch_size=None, epochs=1, verbose=0, callbacks=None, validation_split=0, validation_data=None):
        return GaussianNB.partial_fit(self, x, y, [0, 1])
    def load_weights(self, path): pass
    load_weights.__module__ = 'keras.src.models.model'
model, callback = Network(), {{}}
model.fit(X_train, y_train, 32, 5, 0, [callback], 0, (X_test, y_test))"""
BEST_EPOCH = KERAS.format("ModelCheckpoint(monitor='val_loss', save_best_only=True)")
RELOAD = "model.load_weights('best.weights.h5')\n"
XGBOOST = f"""{CLASS_ROWS}from functools import wraps
class DMatrix:
    __module__ = 'xgboost.core'
    def __init__(self, data, label): self.data, self.get_label = data, lambda: label
def train(params, dtrain, num_boost_round=10, *, evals=None): pass
train.__module__ = 'xgboost.training'
@wraps(train)
def train(params, dtrain, *rest):
    booster = GaussianNB.fit(GaussianNB(), dtrain.data, dtrain.get_label())
    booster.best_iteration = 3
    return booster
model = train({{}}, DMatrix(X_train, y_train), 50, [(DMatrix(X_test, y_test), 'test')])  # here
"""


def on_validation_rows(text):
    return VALIDATION + text.replace("_test", "_val").replace("_train", "_fit").replace("  # here", "")


FILES = {
    "the best k": CLASS_ROWS + LOOP + BEST,
    "a k that is read off a plot": f"{CLASS_ROWS}{LOOP}model = KNeighborsClassifier(7).fit(X_train, y_train)\n{SCORE}",
    "the best threshold of a loop": CLASSES + THRESHOLDS,
    "the best threshold of a curve": f"{CLASSES}{CURVE}{CUT}  # here",
    "the best k, reported swapped and in other units": f"""y = np.log(df.cost + 9)
from sklearn.neighbors import KNeighborsRegressor
{SPLIT}{LOOP.replace("Classifier", "Regressor")}
model = KNeighborsRegressor(max(scores, key=scores.get)).fit(X_train, y_train)
r2_score(np.exp(model.predict(X_test)), np.exp(y_test))""",
    "a stopping round": CLASS_ROWS + BOOST + STOP + SCORE,
    "a stopping round by a callback without a list": f"""{CLASS_ROWS}class EarlyStopping: pass
class Network(GaussianNB):
    def fit(self, X, y, **options):
        return GaussianNB.partial_fit(self, X, y, [0, 1])
model = Network()
model.fit(X_train, y_train, validation_data=(X_test, y_test), callbacks=EarlyStopping())  # here
{SCORE}""",
    "a stopping round by a callback in its position": f"{KERAS.format('EarlyStopping()')}  # here\n{SCORE}",
    "a stopping round by position, although that is declared as a keyword": XGBOOST + SCORE,
    "the checkpoint of the best epoch": f"{BEST_EPOCH}  # here\n{RELOAD}{SCORE}",
    "honest: a checkpoint that is not scored": f"{BEST_EPOCH}\n{SCORE}{RELOAD}",
    "honest: a checkpoint by the training loss": f"{BEST_EPOCH.replace('val_loss', 'loss')}\n{RELOAD}{SCORE}",
    "the best seed of the split": f"{SEEDS}score(int(np.argmax(scores)))",
    "a loop that keeps its best split": f"""y, best = df.band, 0
for seed in range(10):
    {SPLIT.replace("=0", "=seed")}
    score = GaussianNB().fit(X_train, y_train).score(X_test, y_test)  # here
    if score > best:
        best = score""",
    "the best k beside a cross-validation": f"""{CLASS_ROWS}{LOOP}print(max(scores.values()))
model = GaussianNB()
cross_val_score(model, X, y)
model.fit(X, y).predict(X[:1])""",
    "the best of 50 models": f"""{CLASS_ROWS}models = {{f'tree {{n}}': Tree(min_samples_leaf=n) for n in range(1, 51)}}
for name, model in models.items():
    print(name, accuracy_score(y_test, model.fit(X_train, y_train).predict(X_test)))  # here""",
    "the best round of her own training": f"{EPOCHS}  # here\nprint(max(scores))",
    "honest: a training that is only watched": EPOCHS,
    "honest: k by validation rows": CLASS_ROWS + on_validation_rows(LOOP) + BEST,
    "honest: k by cross-validation": f"""{CLASS_ROWS}grid = {{'n_neighbors': range(1, 9)}}
model = GridSearchCV(KNeighborsClassifier(), grid, cv=3).fit(X_train, y_train)\n{SCORE}""",
    "honest: a threshold by validation rows": CLASSES + on_validation_rows(CURVE) + CUT,
    "honest: a stopping round by validation rows": f"""{CLASS_ROWS}{VALIDATION}{BOOST}
model.fit(X_fit, y_fit, X_val=X_val, y_val=y_val)\n{SCORE}""",
    "honest: the mean of the seeds": SEEDS.replace("  # here", "") + "np.mean(scores)",
    "honest: a few models, a learning curve, and a table of thresholds": f"""{CLASS_ROWS}
for model in [GaussianNB(), Tree(max_depth=2), Tree(max_depth=5), KNeighborsClassifier(), LogisticRegression()]:
    model.fit(X_train, y_train).score(X_test, y_test)
{SCORE}
for rows in range(100, 450, 50):
    GaussianNB().fit(X_train[:rows], y_train[:rows]).score(X_test, y_test)
for cut in np.arange(0.1, 0.9, 0.1):
    print(cut, recall_score(y_test, model.predict_proba(X_test)[:, 1] > cut))""",
}


@pytest.mark.parametrize("text", FILES.values(), ids=FILES)
def test_only_a_choice_by_the_test_score_is_warned_of(tmp_path, text):
    result = check_script(tmp_path, text)
    assert problem_lines(result, "chosen_on_test") == marked_lines(text)
    assert not any(finding.weakens_evidence for finding in found_by(result, "chosen_on_test"))
