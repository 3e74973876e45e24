"""The tuner on a sparse matrix of words, and the settings of the user's vectorizer."""

import pytest

from hexdag_lab.core.studies.plan_parts import ModelInput
from hexdag_lab.judge.built_in_agents.tuner.lineup import SearchFacts
from hexdag_lab.judge.built_in_agents.tuner.search import next_candidate
from hexdag_lab.judge.built_in_agents.tuner.space import WORDS, Attempted, SearchSpace, TunedCode
from hexdag_lab.judge.built_in_agents.tuner.sparsity import MatrixTry, has_sparse_words, is_turn_of_sparse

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
COMPRESSED = """from sklearn.decomposition import TruncatedSVD
vectorizer = make_pipeline(TfidfVectorizer(min_df=2), TruncatedSVD(40, random_state=0))
encoder = make_column_transformer((vectorizer, "title"), (vectorizer, "maker"), remainder="passthrough")
model = make_pipeline(encoder, HistGradientBoostingRegressor())
"""
SPARSE = ModelInput(is_sparse=True, suits_lightgbm=False)


def space_of(text, data=SPARSE, **code):
    return SearchSpace(TunedCode({1: text}, rows=4000, **code), data)


def test_the_original_linear_model_comes_first_with_weighted_pairs_of_words():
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
        ('make_pipeline(CountVectorizer())["countvectorizer"]', {}, {"ngram_range", "min_df"}),
    ],
)
def test_what_the_user_has_decided_stays(call, options, settings):
    space = space_of(REVIEWS.replace(REVIEWS.splitlines()[0], f"words = {call}"), **options)
    assert {name for where, name in space.knobs(space.own) if where == WORDS} == settings


def test_a_vectorizer_after_a_pasted_prompt_is_left_alone():
    texts = {1: ">>> words = CountVectorizer(max_features=9)", 2: REVIEWS.partition("\n")[2]}
    space = SearchSpace(TunedCode(texts, rows=4000), SPARSE)
    assert space.texts_for(space.starts(space.own)[0]).keys() == {2}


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


def test_compressed_words_become_sparse_and_lose_their_import():
    texts = space_of(COMPRESSED, ModelInput()).made_sparse().texts
    assert texts[1].splitlines() == ["vectorizer = TfidfVectorizer(min_df=2)", *COMPRESSED.splitlines()[2:]]
    assert has_sparse_words(texts)
    assert not has_sparse_words({1: COMPRESSED})


def test_a_step_that_is_no_longer_compressed_shares_a_line_with_its_column():
    long_step = 'make_pipeline(TfidfVectorizer(), TruncatedSVD(40)),\n     "title"'
    text = DENSE.replace('TfidfVectorizer(max_features=300), "title"', long_step)
    assert '    (TfidfVectorizer(), "title"),\n' in space_of(text, ModelInput()).made_sparse().texts[1]


def test_compressed_numbers_stay_as_they_are():
    text = COMPRESSED.replace("TfidfVectorizer(min_df=2)", "StandardScaler()")
    assert space_of(text, ModelInput()).made_sparse() is None


def test_only_the_model_that_needs_it_is_tuned_on_the_dense_matrix():
    space = SearchSpace(TunedCode({1: COMPRESSED}, rows=4000), ModelInput(), SearchFacts(was_kept_dense=True))
    assert space.models() == ["HistGradientBoostingRegressor"]
    candidate, _ = next_candidate(space, [Attempted(space.unchanged(), 0.0)], 0)
    text = space.texts_for(candidate)[1]
    assert "max_features=0.3" in text
    assert text.splitlines()[:3] == COMPRESSED.splitlines()[:3]


@pytest.mark.parametrize(
    ("sparse_gains", "dense_gains", "is_sparse"),
    [
        ([], [], True),
        ([-3.0], [], True),
        ([2.0, None], [], False),
        ([9.0, None], [], True),
        ([2.0, None], [1.0], True),
        ([2.0, None], [3.0], False),
        ([-1.0, -2.0], [None], False),
    ],
)
def test_both_matrices_get_a_try_unless_one_is_far_ahead(sparse_gains, dense_gains, is_sparse):
    tries = [MatrixTry(True, gain, 1.0) for gain in sparse_gains]
    tries += [MatrixTry(False, gain, 1.0) for gain in dense_gains]
    assert is_turn_of_sparse(tries, quick_models=2) == is_sparse


@pytest.mark.slow
def test_optuna_gives_a_lower_rate_more_trees():
    text = "model = GradientBoostingRegressor(learning_rate=0.1, n_estimators=100, max_features=0.5)"
    space = space_of(text, ModelInput(), keeps_model=True)
    history = [Attempted(space.unchanged(), 0.0)]
    for _ in range(40):
        history.append(Attempted(next_candidate(space, history, 0)[0], -1.0))
    for past in history[-8:]:
        assert past.candidate.values[0, "learning_rate"] * past.candidate.values[0, "n_estimators"] == pytest.approx(
            10, rel=0.06
        )
