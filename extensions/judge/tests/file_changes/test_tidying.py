"""After a built-in agent has replaced a model, nothing calls the new one by the old name. These only read text."""

from types import SimpleNamespace

import pytest

from extensions.judge.tests.file_changes.tidying import FOREST, listed, tidied
from hexdag_lab.core.dag.tidying import Tidying
from hexdag_lab.core.evidence.finding import findings_in
from hexdag_lab.core.studies.plan_parts import CodeContext
from hexdag_lab.judge.file_changes.tidying.tidy import tidy
from hexdag_lab.judge.file_changes.tidying.whole_file import read_whole_file

LOGISTIC = "‹LogisticRegression()→SVC()›"
COUNTS = "‹CountVectorizer()→TfidfVectorizer()›"
WRAP = "make_pipeline(make_column_transformer((TfidfVectorizer(), 'text'), remainder='passthrough'), "


RENAMES = {
    "variables and results, also below the score": (
        f"«rf→lgbm» = {FOREST}.fit(X, y)\n«y_pred_rf→y_pred_lgbm» = «rf→lgbm».predict(T)",
        "«rfAcc→lgbmAcc» = score(«y_pred_rf→y_pred_lgbm»)",
        "print(f'«Random Forest→LightGBM»: {«rfAcc→lgbmAcc»:.2f}')\nplt.title('«RANDOM FOREST→LIGHTGBM» errors')",
    ),
    "neutral names": (f"model = clf = {FOREST}\nperformance = model.score(T)",),
    "a function": (
        f"def train_«random_forest→lightgbm»(X):\n    «forest→lgbm» = {FOREST}\n    return «forest→lgbm».fit(X)",
        "def show(«rf→lightgbm»):\n    «rf→lightgbm».score(T)\nshow(«rf→lightgbm»=train_«random_forest→lightgbm»(X))",
    ),
    "a parameter that gets two models": (
        f"def show(rf):\n    print(rf.score(T))\nshow({FOREST})\nshow(RandomForestClassifier(3))",
    ),
    "steps": (
        f"pipe = Pipeline([('scale', StandardScaler()), ('«rf→lgbm»', {FOREST})])\npipe.score(T)",
        "pipe.named_steps['«rf→lgbm»'], pipe.named_steps.«rf→lgbm», pipe.get_params()['«rf→lgbm»__max_depth']",
    ),
    "a learning rate": (
        f"def fit(lr):\n    return lr * 2\n«lr→svm» = {LOGISTIC}\n«lr_acc→svm_acc» = «lr→svm».score(T)",
        "for lr_step in (1, 2):\n    print('lr', fit(lr=lr_step))",
    ),
    "a column": (f"«rf→lgbm» = {FOREST}.fit(df[['rf']], df['rf'])\n«rf→lgbm».score(df.rf)",),
    "a name that is used for two models": (
        f"«rf→lgbm» = {FOREST}\nprint('«Random Forest→LightGBM»', «rf→lgbm».score(T))",
        "rf = RandomForestClassifier(9)\nprint('Random Forest', rf.predict(T))",
    ),
    "a name that is taken": (f"lgbm = 1\n«rf→lightgbm» = {FOREST}\n«rf→lightgbm».score(T)",),
    "another model's label": (
        f"«lr→svm» = {LOGISTIC}\nknn = load('knn.pkl')\nresults = {{}}",
        "results['«Logistic Regression→SVM»'] = «lr→svm».score(T)\nresults['KNN'] = knn.score(T)",
        "print(results['«Logistic Regression→SVM»'])",
    ),
    "names beside scores": (
        f"a = {FOREST}.score(T)\nb = load('svm.pkl').score(T)",
        "pd.DataFrame({'model': ['«RF→LGBM»', 'SVM'], 'value': [a, b]})",
    ),
    "comments": (
        f"# Fit a «random forest→LightGBM»\nm = {FOREST}  # «RF→LightGBM»\n# m = RandomForestClassifier(3)\nm.score(T)",
    ),
    "magics": (f"%%time\n«rf→lgbm» = {FOREST}", "%time «rf→lgbm».score(T)"),
    "a magic with options": (f"«rf→lgbm» = {FOREST}", "%timeit -n 3 «rf→lgbm».score(T)"),
    "a pasted prompt": (f"«rf→lgbm» = {FOREST}", ">>> «rf→lgbm».score(T)"),
    "a timed assignment": (f"«rf→lgbm» = %time {FOREST}.fit(X, y)\n«rf→lgbm».score(T)",),
    "a logarithm": (f"m = {LOGISTIC}\nlog_loss_value = m.score(T)\nprint('Log loss', log_loss_value)",),
    "a real forest": (
        f"m = {FOREST}\nT = read('Random Forest.csv')\nforest_fire = m.score(T)\nprint('Forest area', forest_fire)",
    ),
    "a list that is only read by position": (f"models = [{FOREST}, SVC()]\nmodels[0].score(T), models[1].score(T)",),
    "a list that is sliced": (f"models = [{FOREST}, SVC()]\n[m.score(T) for m in models]\nmodels[:1]",),
    "scores that are sorted": (f"models = [{FOREST}, SVC()]\nall = [m.score(T) for m in models]\nall.sort()\nall[0]",),
    "an alias": (
        "import numpy as np«\nfrom sklearn.ensemble import RandomForestClassifier as RFC→»",
        "«rf→lgbm» = ‹RFC()→LGBMClassifier()›\nprint('«Random Forest→LightGBM»', «rf→lgbm».score(T))",
    ),
    "a namesake under an alias": (
        "from sklearn.ensemble import RandomForestClassifier as RFC",
        "rf = RFC(9)\nprint('Random Forest', rf.predict(T))",
        f"«rf2→lgbm2» = {FOREST}\n«rf2→lgbm2».score(T)",
    ),
    "an attribute": (
        f"class Churn:\n    def fit(self):\n        self.«rf→lgbm» = {FOREST}\n"
        "    def score(self):\n        «rf_score→lgbm_score» = self.«rf→lgbm».score(T)",
        "churn = Churn()\nprint(f'{churn.«rf→lgbm».n_features_in_}')",
    ),
    "her way to write a label": (
        "print('«Decision tree→Gradient boosting»:', ‹DecisionTree→HistGradientBoosting›Regressor())",
    ),
    "a second boosting": (
        "a = ‹Ridge→HistGradientBoostingRegressor›()\nprint('«Ridge Regression→Hist Gradient Boosting»', a.score(T))",
        "b = GradientBoostingRegressor()",
    ),
    "the start of a name": (
        "«dec_reg→ridge_reg» = ‹DecisionTreeRegressor→Ridge›()\n«dec_rmse→ridge_rmse» = score(«dec_reg→ridge_reg»)",
        "decision = «dec_reg→ridge_reg».predict(T) > 0\nprint('Decision:', decision)\ndec_sales = decision.sum()",
    ),
    "capitals": (f"«Forest_Clf→LGBM_Clf» = {FOREST}\n«bestForest→bestLgbm» = «Forest_Clf→LGBM_Clf».score(T)",),
    "a wrapped model": (f"rf = ‹→{WRAP}›RandomForestClassifier()‹→)›\nprint('Random Forest', rf.score(T))",),
    "a new model in a wrap": (f"«rf→lgbm» = ‹→{WRAP}›{FOREST}‹→)›\nprint('«RF→LightGBM»', «rf→lgbm».score(T))",),
    "a vectorizer": (
        f"# «Bag of words→TF-IDF»\n«cv→tfidf» = {COUNTS}\n«X_bow→X_tfidf» = «cv→tfidf».fit_transform(texts)",
        f"«rf→lgbm» = {FOREST}\ncv_scores = cross_val_score(«rf→lgbm», «X_bow→X_tfidf», cv=5)",
        "cv = cv_scores.mean()\nprint('CV', {'cv': cv})",
    ),
    "a vectorizer's step": (
        f"«count_vect→tfidf_vect» = {COUNTS}",
        "pipe = Pipeline([('«bow→tfidf»', «count_vect→tfidf_vect»), ('nb', NB())])\n"
        "pipe.score(T), pipe.named_steps['«bow→tfidf»']",
    ),
    "a dict of scores": (f"all = {{'«RF→LGBM»': score({FOREST}), 'SVM': score(SVC())}}\nprint(all)",),
    "a title in a variable": (
        f"m = {FOREST}\ntitle = 'Errors of «Random Forest→LightGBM»: {{}}'.format(m.score(T))\nplt.title(title)",
    ),
    "an article": ("# Fit a «decision tree→gradient boosting model»\n‹DecisionTree→HistGradientBoosting›Regressor()",),
    "other strings": (f"if __name__ == '__main__':\n    show('', {FOREST}.score(T))",),
    "a kernel": ("print('«SVM (RBF)→Ridge»:', ‹SVR(kernel='linear')→Ridge()›.score(T))",),
    "an ensemble": (f"vote = VotingClassifier([('«rf→lgbm»', {FOREST}), ('svm', SVC())])\nvote.score(T)",),
}
LOOP = "for name, model in models.items():\n    print(name, model.score(T))"
COMPARISONS = {
    "a dict": (
        "models = {\n    'Random Forest': «" + FOREST + "→RandomForestClassifier()»,\n"
        "    'SVM': SVC()«→,»  # slow«→\n    'LightGBM': LGBMClassifier()»\n}",
        LOOP,
        "best = models['«Random Forest→LightGBM»']",
    ),
    "a label that she has": (
        "models = {'RF': «"
        + FOREST
        + "→RandomForestClassifier()», 'LGBM': LGBMClassifier(3)«→, 'LightGBM': LGBMClassifier()»}",
        LOOP,
    ),
    "parallel lists": (
        "models = [«" + FOREST + "→RandomForestClassifier()», SVC()«→, LGBMClassifier()»]\n"
        "names = ['Random Forest', 'SVM'«→, 'LightGBM'»]\ncolors = ['r', 'g'«→, 'r'»]",
        "for name, model, color in zip(names, models, colors):\n    print(name, model.score(T))",
    ),
    "appends": (
        "models = []\nmodels.append(('RF', «" + FOREST + "→RandomForestClassifier()»))\nmodels.append(('SVM', SVC()))"
        "«→\nmodels.append(('LGBM', LGBMClassifier()))»",
        "for name, model in models:\n    print(name, model.score(T))",
    ),
    "variables": (
        "rf = «" + FOREST + "→RandomForestClassifier()\nlgbm = LGBMClassifier()»\nsvm = SVC()\n"
        "models = {'Random Forest': rf, 'SVM': svm«→, 'LightGBM': lgbm»}",
        LOOP,
    ),
    "a table with as many columns as models": (
        "models = {'RF': «" + FOREST + "→RandomForestClassifier()», 'SVM': SVC()«→, 'LGBM': LGBMClassifier()»}",
        LOOP,
        "table = {'name': ['RF', 'SVM'«→, 'LGBM'»], 'more': [model.score(N) for model in models.values()]}",
    ),
    "positions": (
        "models = [«" + FOREST + "→RandomForestClassifier()», SVC()«→, LGBMClassifier()»]\nscores = []\n"
        "for model in models:\n    scores.append(model.score(T))",
        "best = models[«0→2»]\nprint(f'{scores[«0→2»]} {scores[1]}', scores[«-1→-2»], scores[«-2→-1»])",
        "pd.DataFrame({'model': ['RF', 'SVM'«→, 'LGBM'»], 'value': [scores[0], scores[1]«→, scores[2]»]})",
    ),
    "a wrap, which would make a long line": (
        f"models = {{'RF': «‹→{WRAP}›{FOREST}‹→)›→RandomForestClassifier()», 'SVM': SVC()"
        f"«→,\n          'LGBM': {WRAP}LGBMClassifier())»}}",
        LOOP,
    ),
}
IMPORT = "«‹→from lightgbm import LGBMClassifier\n\n›→»"


@pytest.mark.parametrize("cells", RENAMES.values(), ids=RENAMES)
def test_only_what_means_the_new_model_is_renamed(tmp_path, cells):
    assert listed(tidied(tmp_path, *cells)) == []


@pytest.mark.parametrize("cells", COMPARISONS.values(), ids=COMPARISONS)
def test_the_new_model_joins_those_that_the_user_compares(tmp_path, cells):
    assert tuple(tidied(tmp_path, *cells).moved) == (0, 2)


def test_the_import_joins_the_others_and_the_unused_one_goes(tmp_path):
    top = "import pandas as pd\n«→from lightgbm import LGBMClassifier\n»"
    top += "from sklearn.ensemble import «RandomForestClassifier, →»VotingClassifier"
    tidied(tmp_path, top, "df = pd.read_csv('a.csv')", f"{IMPORT}{FOREST}.score(T)")


OLD_IMPORT = "from sklearn.ensemble import RandomForestClassifier"


@pytest.mark.parametrize("comment", ["", "# The model\n"])
def test_the_new_import_takes_the_place_of_one_that_is_alone_in_its_cell(tmp_path, comment):
    alone = f"{comment}«{OLD_IMPORT}→from lightgbm import LGBMClassifier»"
    tidied(tmp_path, "import pandas as pd", alone, f"{IMPORT}{FOREST}.score(T)")


def test_the_new_import_fills_the_cell_from_which_the_agent_has_taken_the_old_one(tmp_path):
    alone = f"‹{OLD_IMPORT}\n→›«→from lightgbm import LGBMClassifier»"
    tidied(tmp_path, "import pandas as pd", alone, f"{IMPORT}{FOREST}.score(T)")


def test_the_new_import_joins_the_first_ones_if_the_old_one_shares_its_cell(tmp_path):
    top = "import pandas as pd«→\nfrom lightgbm import LGBMClassifier»"
    tidied(tmp_path, top, f"«{OLD_IMPORT}\n→»n = 3", f"{IMPORT}{FOREST}.score(T)")


def test_an_import_of_all_names_stays(tmp_path):
    tidied(tmp_path, "from sklearn.metrics import *", f"{FOREST}.score(T)", "print(2 * 3)")


def test_the_imports_of_a_wrap_join_those_of_their_package_and_leave_no_gap(tmp_path):
    top = "import numpy as np\nmatplotlib.use('Agg')\n«import xgboost as xgb\n→»from sklearn.metrics import r2_score"
    top += "«→\nfrom sklearn.pipeline import make_pipeline»"
    added = "«‹→from sklearn.pipeline import make_pipeline\n\n›→»"
    tidied(tmp_path, top, f"n = 3\n{added}m = ‹xgb.XGBRegressor()→make_pipeline(Ridge())›\nm.score(T)")


@pytest.mark.parametrize("later", ["getattr(job, 'rf')", "load().rf"])
def test_an_attribute_stays_if_we_cannot_follow_each_use(tmp_path, later):
    model = f"class Job:\n    def score(self):\n        self.rf = {FOREST}"
    assert ("stale_text", 1) in listed(tidied(tmp_path, model, later))


def test_a_change_on_top_of_an_undone_tidying_keeps_the_old_names_and_lists_them(tmp_path):
    earlier = Tidying(model="LGBMClassifier", is_undone=True)
    assert listed(tidied(tmp_path, f"rf = {FOREST}\nrf.score(T)", earlier=earlier)) == [("stale_text", 1)]


def test_a_comment_just_above_the_lines_that_may_change_is_rewritten(tmp_path):
    old, new = "m = RandomForestClassifier()\n", "from lightgbm import LGBMClassifier\n\nm = LGBMClassifier()\n"
    script = f"import numpy as np\n\n# Fit a random forest\n{old}"
    (tmp_path / "a.py").write_text(script)
    whole = read_whole_file(tmp_path / "a.py", {1: script}, {}, is_limited=False)
    plan = SimpleNamespace(file="a.py", context=CodeContext(whole=whole), columns=[], metric="accuracy_score")
    edits = tidy(plan, {4: old}, {4: old}, {4: new}, Tidying(), is_built_in=True).edits
    assert (edits[3][1], edits[4][1]) == ("# Fit a LightGBM\n", "m = LGBMClassifier()\n")


def test_an_import_joins_the_group_of_its_package(tmp_path):
    top = "import numpy as np\n\n# scikit-learn\n«→from sklearn.linear_model import Ridge\n»"
    model = "«‹→from sklearn.linear_model import Ridge\n\n›→»‹SVR→Ridge›().score(T)"
    tidied(tmp_path, f"{top}from sklearn.metrics import r2_score", model)
    tidied(tmp_path, f"{top}from sklearn.metrics import r2_score\nimport joblib", model)


def test_comments_that_explain_the_old_class_or_a_dropped_argument_are_listed(tmp_path):
    comments = "# DecisionTreeRegressor → one tree\n# max_depth=4 → against overfitting\n# random_state: to repeat it"
    model = f"{comments}\nm = ‹DecisionTreeRegressor(max_depth=4, →Ridge(›random_state=1)\nm.score(T)"
    assert [finding.line for finding in findings_in(tidied(tmp_path, model).findings)] == [1, 2]


def test_nothing_changes_outside_the_cells_that_the_user_has_named(tmp_path):
    model = f"‹→from lightgbm import LGBMClassifier\n\n›rf = {FOREST}\n«rf_acc→lgbm_acc» = rf.score(T)"
    cells = "from sklearn.ensemble import RandomForestClassifier", model, "print('Random Forest', rf)"
    assert listed(tidied(tmp_path, *cells, is_limited=True)) == [("stale_text", 2), ("stale_text", 3)]


@pytest.mark.parametrize(
    "later", ["%timeit -n1 print(rf", "!echo {rf}", "token = 'ghp_' 'abcdefgh12345678'\nrf.save(token)"]
)
def test_a_name_stays_if_one_use_cannot_change(tmp_path, later):
    assert listed(tidied(tmp_path, f"rf = {FOREST}\nrf.score(T)", later)) == [("stale_text", 1)]


def test_a_name_stays_if_a_cell_below_our_call_uses_it(tmp_path):
    assert listed(tidied(tmp_path, f"rf = {FOREST}\nrf.score(T)", not_run=["rf.predict(N)"])) == [("stale_text", 1)]


def test_an_import_stays_if_a_cell_below_our_call_uses_it(tmp_path):
    model = "m = ‹GridSearchCV(SVC(), {'C': [1]})→LGBMClassifier()›\nm.score(T)"
    tidied(tmp_path, "from sklearn.model_selection import GridSearchCV", model, not_run=["GridSearchCV(m, {})"])


def test_a_key_stays_if_the_saved_file_is_named_after_it(tmp_path):
    loop = f"for name, best in [('forest', {FOREST})]:\n    dump(best, f'{{name}}.pkl')"
    assert listed(tidied(tmp_path, loop)) == [("stale_text", 1)]


def test_what_other_files_use_stays(tmp_path):
    (tmp_path / "predict.py").write_text("rf = joblib.load('rf.pkl')\nrf.named_steps['forest']")
    module = f"def train_forest(X):\n    «rf→lgbm» = Pipeline([('forest', {FOREST})])\n    return «rf→lgbm».fit(X)\n"
    cells = (
        "from shop import train_forest",
        "«rf→lgbm» = train_forest(X)\n«rf→lgbm».score(T)",
        "dump(«rf→lgbm», 'rf.pkl')",
    )
    findings = findings_in(tidied(tmp_path, *cells, modules={"shop.py": module}).findings)
    assert [(finding.file, finding.line) for finding in findings] == [("a.ipynb", 1), ("shop.py", 1), ("shop.py", 2)]


def test_prose_and_a_pointless_search_are_listed_and_stay(tmp_path):
    cells = (
        "md ## Random forest against SVM",
        "grid = {'max_depth': [2, 3]}\nGridSearchCV(RandomForestClassifier(), grid).fit(X, y)",
        "md # The final RF",
        f"# A random forest is robust, because it averages\nm = {FOREST}\nm.score(T)",
        "md SVM is slow",
    )
    assert listed(tidied(tmp_path, *cells)) == [("pointless_search", 2), ("stale_text", 3), ("stale_text", 4)]
    assert listed(tidied(tmp_path, cells[0], cells[3])) == [("stale_text", 1), ("stale_text", 2)]


def test_another_agent_is_only_told_what_is_stale(tmp_path):
    model = f"‹→from lightgbm import LGBMClassifier\n›rf = {FOREST}\nrf.score(T)"
    tidying = tidied(tmp_path, "from sklearn.ensemble import RandomForestClassifier", model, is_built_in=False)
    assert listed(tidying) == [("stale_text", 2)]


def test_the_tidying_stays_with_the_model_when_another_agent_builds_on_it(tmp_path):
    earlier = Tidying(model="LGBMClassifier")
    tidied(tmp_path, f"«rf→lgbm» = {FOREST}\n«rf→lgbm».score(T)", is_built_in=False, earlier=earlier)
    tidied(tmp_path, f"lr = {LOGISTIC}\nlr.score(T)", is_built_in=False, earlier=earlier)


@pytest.mark.parametrize(
    ("plot", "grows"),
    [
        ("sns.pairplot(df[features + ['price']], hue='price')", True),
        ("corr = X.corr()\nsns.heatmap(corr)", True),
        ("df.hist()", True),
        ("for name in features:\n    df[name].plot()", True),
        ("sns.pairplot(df[['a', 'b']])", False),
        ("sns.boxplot(data=df, x='a')\ndf['a'].hist()", False),
        ("pd.Series(model.coef_, index=features).plot()", False),
        ("df.hist('a')\ndf.boxplot(['a', 'b'])", False),
        ("X_train, X_test, y_train, y_test = train_test_split(X, y)\nX_test.hist()", True),
        ("X_train, X_test, y_train, y_test = train_test_split(X, y)\nplt.plot(y_test)", False),
    ],
)
def test_a_plot_that_shares_the_columns_is_named_until_it_has_its_own_list(tmp_path, plot, grows):
    change = "‹→df['c'] = df['a'] * df['b']\n›features = ['a', 'b'‹→, 'c'›]\nX = df[features]\nmodel.score(X)"
    assert listed(tidied(tmp_path, "df.hist()", change, plot)) == [("grown_plot", 3)] * grows


DEPTH = "m = DecisionTreeClassifier(max_depth=‹4→6›, random_state=4)"


@pytest.mark.parametrize(
    ("cell", "stale"),
    [
        (f"# max_depth=«4→6» → against overfitting\n# Step 4\n{DEPTH}", 0),
        (f"# A tree of depth «4→6», with 4 columns\n{DEPTH}  # «4→6» levels", 0),
        ("m = RandomForestClassifier(\n    n_estimators=‹100→300›,  # «100→300» trees\n)", 0),
        ("m = KNeighborsClassifier(n_neighbors=‹5→9›)\nprint(f'KNN (k=«5→9»): {m.score(T):.5f}')", 0),
        ("v = TfidfVectorizer(max_features=‹500→None›)  # top 5000", 0),
        ("v = TfidfVectorizer(max_features=‹500→900›)  # top «500→900»", 0),
        ("m = RandomForestClassifier(max_features=‹10→0.5›)\nplt.title('Top 10 features')", 0),
        (f"# max_depth=4 gave the best score\n{DEPTH}", 1),
        (f"{DEPTH}  # 4 will do", 1),
        (f"# m = DecisionTreeClassifier(max_depth=4)\n{DEPTH}", 0),
    ],
)
def test_a_quoted_setting_gets_its_new_value_or_is_listed(tmp_path, cell, stale):
    assert listed(tidied(tmp_path, cell)) == [("stale_text", 1)] * stale


def test_another_agent_is_told_of_a_quoted_setting(tmp_path):
    assert listed(tidied(tmp_path, f"# max_depth=4\n{DEPTH}", is_built_in=False)) == [("stale_text", 1)]


RIDGE = "‹Ridge()→LGBMRegressor()›"
SEARCHES = {
    "her dict": (
        "grid = {\n    «'alpha': [1, 2]→'min_child_samples': [10, 20]»,\n}\n"
        f"m = GridSearchCV({RIDGE}, «‹grid→{{}}›→grid»)\nm.score(T)"
    ),
    "a step": (
        f"pipe = Pipeline([('«ridge→lgbm»', {RIDGE})])\n"
        "m = GridSearchCV(pipe, «‹{'ridge__alpha': [1]}→{}›→{'lgbm__min_child_samples': [10, 20]}»)\nm.score(T)"
    ),
    "an argument that is tuned": (
        "m = GridSearchCV(make_pipeline(‹Ridge()→LGBMRegressor(min_child_samples=5)›), "
        """param_grid=«‹{"ridge__alpha": [1]}→{}›→{"lgbmregressor__reg_lambda": [0.0, 1.0]}»)\nm.score(T)"""
    ),
}


@pytest.mark.parametrize("cell", SEARCHES.values(), ids=SEARCHES)
def test_the_search_gets_a_grid_for_the_new_model(tmp_path, cell):
    tidying = tidied(tmp_path, cell)
    assert listed(tidying) == []
    assert ("pointless_search", 1) in listed(tidying.undo())
