"""The tuner on a sparse matrix of words, and the settings of her vectorizer."""

import pytest

from hexdag_lab.core.votes.plan_parts import ModelInput
from hexdag_lab.tuner.lineup import SearchFacts
from hexdag_lab.tuner.search import next_candidate
from hexdag_lab.tuner.space import WORDS, Attempted, SearchSpace, TunedCode

IMPORT = "from sklearn.feature_extraction.text import CountVectorizer\n"
REVIEWS = """words = CountVectorizer(stop_words="english", max_features=2000)
X_train, X_test = words.fit_transform(X_train), words.transform(X_test)
model = LogisticRegression(max_iter=1000).fit(X_train, y_train)
roc_auc_score(y_test, model.predict_proba(X_test))"""
DENSE = """encoder = make_column_transformer(
    (TfidfVectorizer(max_features=300), "title"),
    remainder="passthrough",
    sparse_threshold=0,
)
model = make_pipeline(encoder, HistGradientBoostingRegressor())
"""
SPARSE = ModelInput(is_sparse=True, suits_lightgbm=False)


def space_of(text, data=SPARSE, **code):
    return SearchSpace(TunedCode({1: text}, rows=4000, **code), data)


def test_her_own_linear_model_comes_first_with_weighted_pairs_of_words():
    space = space_of(IMPORT + REVIEWS)
    candidate, _ = next_candidate(space, [Attempted(space.unchanged(), 0.0)], 0)
    assert space.texts_for(candidate)[1].splitlines()[:4] == [
        "from sklearn.feature_extraction.text import TfidfVectorizer",
        "words = TfidfVectorizer(ngram_range=(1, 2), min_df=2, sublinear_tf=True)",
        REVIEWS.splitlines()[1],
        "model = LogisticRegression(max_iter=1000, C=10.0).fit(X_train, y_train)",
    ]


@pytest.mark.parametrize(
    "call", ["CountVectorizer(max_features=20)", "TfidfVectorizer(ngram_range=(1, 3), min_df=0.01)"]
)
def test_each_setting_reads_back_as_itself_and_is_valid(call):
    from sklearn.feature_extraction import text as module

    space = space_of(REVIEWS.replace(REVIEWS.splitlines()[0], f"words = {call}"))
    knobs = {key: knob for key, knob in space.knobs(space.own).items() if key[0] == WORDS}
    assert len(knobs) >= 3
    for key, knob in knobs.items():
        for choice in knob.choices:
            candidate = space.completed(space.own, {key: choice})
            for text in space.texts_for(candidate).values():
                assert space.candidate_in({1: text}, {}) == candidate
                [line] = (line for line in text.splitlines() if line.startswith("words"))
                assert eval(line.partition(" = ")[2], vars(module)).fit_transform(["good tea", "good cake"]).nnz


@pytest.mark.parametrize(
    ("call", "options", "settings"),
    [
        ("CountVectorizer(vocabulary=known)", {}, set()),
        ("CountVectorizer(analyzer=clean, max_features=N)", {}, {"vectorizer", "min_df"}),
        ("CountVectorizer(max_features=9)", {"data": ModelInput()}, {"vectorizer"}),
        ("CountVectorizer()", {"keeps_inputs": True}, set()),
        ("make_pipeline(CountVectorizer(), TfidfTransformer())", {}, {"ngram_range", "min_df"}),
    ],
)
def test_what_she_has_decided_stays(call, options, settings):
    space = space_of(REVIEWS.replace(REVIEWS.splitlines()[0], f"words = {call}"), **options)
    assert {name for where, name in space.knobs(space.own) if where == WORDS} == settings


def test_a_vectorizer_for_a_plot_is_left_alone():
    text = "cloud = CountVectorizer(max_features=50).fit(texts)\n" + REVIEWS
    space = space_of(text, score=REVIEWS.splitlines()[-1])
    assert "cloud = CountVectorizer(max_features=50)" in space.texts_for(space.starts(space.own)[0])[1]


def test_a_matrix_that_is_dense_only_for_its_model_becomes_sparse_for_the_others():
    code = space_of(DENSE, ModelInput()).made_sparse()
    space = SearchSpace(code, SPARSE, SearchFacts(was_made_sparse=True))
    assert space.models()[0] == "GradientBoostingRegressor"
    assert "HistGradientBoostingRegressor" not in space.models()
    text = space.texts_for(space.starts(space.models()[0])[0])[1]
    assert '(TfidfVectorizer(ngram_range=(1, 2), min_df=2), "title"),\n    remainder="passthrough",\n)' in text
    assert space_of(DENSE + "other = make_pipeline(encoder, GaussianNB())", ModelInput()).made_sparse() is None
