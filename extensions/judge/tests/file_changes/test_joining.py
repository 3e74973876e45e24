"""A new model joins those that are compared in separate variables, and the original stays. These only read text."""

from types import SimpleNamespace

import pytest

from extensions.judge.tests.file_changes.tidying import FOREST, change_of, listed, tidied
from hexdag_lab.core.studies.plan_parts import CodeContext, WholeFile
from hexdag_lab.judge.file_changes.pulling.region_merge import merge_blocks
from hexdag_lab.judge.file_changes.tidying.tidy import loses_member

HERS = f"«{FOREST}→RandomForestClassifier()»"
SVM = "svm = SVC()\nsvm_acc = svm.score(T)"
BLOCK = f"rf = {HERS}\nrf_acc = rf.score(T)«→\n\nlgbm = LGBMClassifier()\nlgbm_acc = lgbm.score(T)»"
JOINED = {
    "a block with its comments and labels": (
        SVM,
        f"# Random Forest\nrf = {HERS}\n# fit it\nrf.fit(X)  # took 3 s\nprint('Random Forest')\nprint(rf.score(T))"
        "«→\n\n# LightGBM\nlgbm = LGBMClassifier()\n# fit it\nlgbm.fit(X)\nprint('LightGBM')\nprint(lgbm.score(T))»",
    ),
    "one step for all models in each cell": (
        f"rf = {HERS}«→\nlgbm = LGBMClassifier()»\nsvm = SVC()",
        "rf.fit(X)«→\nlgbm.fit(X)»\nsvm.fit(X)  # for the score",
        "a_rf = rf.score(T)«→\na_lgbm = lgbm.score(T)»\na_svm = svm.score(T)",
    ),
    "tables": (
        SVM,
        BLOCK,
        "pd.DataFrame({'name': ['SVM', 'RF'«→, 'LGBM'»], 'value': [svm_acc, rf_acc«→, lgbm_acc»]})",
        "all = {\n    'RF': rf_acc,  # slow«→\n    'LGBM': lgbm_acc,»\n    'SVM': svm_acc,\n}",
        "rows = [('SVM', svm, svm_acc), ('RF', rf, rf_acc)«→, ('LGBM', lgbm, lgbm_acc)»]",
        "print('SVM', svm_acc, 'RF', rf_acc«→, 'LightGBM', lgbm_acc»)",
    ),
    "her choice of the best": (
        SVM,
        BLOCK,
        "top = max(svm_acc, rf_acc«→, lgbm_acc»)\nif top == rf_acc:\n    name = 'Random Forest'"
        "«→\nelif top == lgbm_acc:\n    name = 'LightGBM'»\nelse:\n    name = 'SVM'",
    ),
    "one name for all, and a list of results": (
        "all = []\nm = SVC()\nall.append(m.score(T))",
        f"m = {HERS}\nall.append(m.score(T))«→\n\nm = LGBMClassifier()\nall.append(m.score(T))»",
        "plt.bar(['SVM', 'Random Forest'«→, 'LightGBM'»], all)",
    ),
    "numbered names, and a value that the cell shows": (
        "model1 = SVC()\nmodel1.score(T)",
        f"model2 = {HERS}\n«model2.score(T)→print(model2.score(T))\n\n"
        'model3 = LGBMClassifier()\nprint("LightGBM")\nprint(model3.score(T))»',
    ),
    "a name that a later plot of her model needs": (
        "m = SVC()\na = m.score(T)",
        f"m = {HERS}\nb = m.score(T)«→\n\nm_lgbm = LGBMClassifier()\nb_lgbm = m_lgbm.score(T)»",
        "plt.barh(m.feature_importances_)\nplt.title('Random Forest')",
    ),
    "what she ships": (
        SVM,
        BLOCK,
        "plt.barh(rf.feature_importances_)",
        "# Save the «random forest→LightGBM»\njoblib.dump(«rf→lgbm», 'model.pkl')",
        "out['y'] = «rf→lgbm».predict(N)\nout.to_csv('out.csv')",
    ),
    "a function for each model": (
        f"def fit_rf():\n    return {HERS}.fit(X)«→\n\n\ndef fit_lgbm():\n    return LGBMClassifier().fit(X)»",
        "for T in parts:\n    print(SVC().score(T))\n    print('RF', fit_rf().score(T))"
        "«→\n    print('LightGBM', fit_lgbm().score(T))»",
    ),
    "a loop that scores them": (
        f"svm = SVC()\nrf = {HERS}«→\nlgbm = LGBMClassifier()»",
        "svm.fit(X)  # for the score\nrf.fit(X)«→\nlgbm.fit(X)»",
        "for name, m in [('SVM', svm), ('RF', rf)«→, ('LGBM', lgbm)»]:\n    print(name, m.score(T))",
    ),
    "her search": (
        SVM,
        f"rf = {HERS}\nrf_grid = «‹GridSearchCV(rf, grid)→rf›→GridSearchCV(rf, grid)»\nrf_acc = rf_grid.score(T)"
        "«→\n\n# LightGBM\nlgbm = LGBMClassifier()\nlgbm_grid = lgbm\nlgbm_acc = lgbm_grid.score(T)»",
    ),
}
NO_ROOM = {
    "a difference": "print(rf_acc - svm_acc)",
    "a branch for each of two": "if rf_acc > svm_acc:\n    print('RF')\nelse:\n    print('SVM')",
    "the last branch": "top = max(rf_acc, svm_acc)\nif top == svm_acc:\n    print('SVM')\nelse:\n    print('RF')",
    "a column of numbers": "pd.DataFrame({'value': [svm_acc, rf_acc], 'seconds': [3, 4]})",
    "a key that does not name it": "all = {'first': svm_acc, 'second': rf_acc}",
    "positions": "all = [rf_acc, svm_acc]\nprint(all[1])",
    "panels": "for ax, m in zip(axes, [svm, rf]):\n    ax.plot(m.predict(T))",
    "an ensemble": "vote = VotingClassifier([('rf', rf), ('svm', svm)])",
    "a helper that reads it": "def guess(row):\n    return rf.predict(row)",
}


@pytest.mark.parametrize("cells", JOINED.values(), ids=JOINED)
def test_the_original_block_is_repeated_for_the_new_model(tmp_path, cells):
    tidying = tidied(tmp_path, *cells)
    assert (tidying.keeps_user_model, listed(tidying)) == (True, [])
    assert not loses_member(*change_of(tmp_path, *cells))


@pytest.mark.parametrize("later", NO_ROOM.values(), ids=NO_ROOM)
def test_a_comparison_without_room_for_a_further_model_would_lose_the_original(tmp_path, later):
    assert loses_member(*change_of(tmp_path, SVM, BLOCK, later))


@pytest.mark.parametrize(
    "above", ["", "picker = SelectFromModel(Lasso())", "for m in (SVC(), RandomForestClassifier()):\n    m.score(T)"]
)
def test_a_model_that_is_no_member_of_a_comparison_is_replaced(tmp_path, above):
    cells = above, f"«rf→lgbm» = {FOREST}\n«rf→lgbm».score(T)"
    assert not tidied(tmp_path, *cells).keeps_user_model
    assert not loses_member(*change_of(tmp_path, *cells))


def test_the_lines_of_the_original_block_and_of_the_copy_are_recorded(tmp_path):
    assert tidied(tmp_path, SVM, BLOCK).repeated == ([2, 2, 2, 2, 5, 5], [2, 1, 1, 2, 4, 4])


def test_the_heading_is_still_true_and_the_conclusion_is_listed(tmp_path):
    cells = SVM, "md ## Random forest", BLOCK, "md The random forest wins."
    assert listed(tidied(tmp_path, *cells)) == [("stale_text", 4)]


@pytest.mark.parametrize("top", ["", "# My job\n"], ids=["as it was", "edited"])
def test_a_repeated_block_is_pulled_and_taken_back_although_the_next_block_is_much_like_it(top):
    original, new, rival = (f"m = {name}()\nm.fit(X)\nprint(m.score(T))\n" for name in ("SVR", "Ridge", "Lasso"))
    before, after = f"X = read()\n{original}\n{rival}", f"X = read()\n{original}\n{new}\n{rival}"
    plan = SimpleNamespace(context=CodeContext(whole=WholeFile(((1, before),))))
    history = [original, f"{original}\n{new}"]
    assert merge_blocks("a.py", top + before, {2: history}, plan) == top + after
    assert merge_blocks("a.py", top + after, {2: history}, plan) == top + after
    assert merge_blocks("a.py", top + after, {2: [*history, original]}, plan) == top + before


def test_a_label_that_the_app_uses_gets_a_further_one(tmp_path):
    (tmp_path / "app.py").write_text("all = joblib.load('all.pkl')\nall['Random Forest']")
    table = "all = {'SVM': svm_acc, 'Random Forest': rf_acc«→, 'LightGBM': lgbm_acc»}\ndump(all, 'all.pkl')"
    assert tidied(tmp_path, SVM, BLOCK, table).keeps_user_model
