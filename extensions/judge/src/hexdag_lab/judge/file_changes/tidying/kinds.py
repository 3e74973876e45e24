"""What people call each kind of model, in a variable, a key or a sentence."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

_ROLE = re.compile(r"(Classifier|Regressor)?(CV)?$")
#: What may stand beside a name without a separator, as in `rfmodel` and `bestrf`.
_GLUED_AFTER = re.compile(r"(model|clf|reg|classifier|regressor|pred|predictions?|score|acc|pipe|fit)?(?![a-z])")
_GLUED_BEFORE = re.compile(r"(?<![A-Za-z])(model|best|my|clf|pred|ypred|acc|pipe)?$")
_ACRONYMS = ("rf", "et", "gb", "hgb", "lgbm", "svm")
_VECTORIZER_ENDING = re.compile(r"(?i)[ _]?vect?(?:ori[sz]er)?$")
#: What only the old model had, as in "SVM (RBF)".
VARIANT = r" \((rbf|linear|poly|l1|l2|gini|entropy|k ?= ?\d+)( kernel)?\)"
_PLAIN_WORDS = (
    "tree", "forest", "linear", "lin", "log", "lm", "lg", "net", "nn", "ridge", "cat", "boosting", "bayes", "dec",
    "rand", "grad",
)  # fmt: skip
#: After a plain word, any other word gives it another meaning, as in `forest_fire`, `tree_height` and `log_loss`.
_ABOUT_MODEL = re.compile(
    r"(?i)model|clf|class|reg|pred|proba\b|score|acc|auc|roc|f1|r2|mse|rmse|mae|err|cm|conf|report|result|metric|prec|recall"
    r"|pipe|fit|train|test|val|cv|grid|search|param|best|final|tuned|base|feat|imp|poly|est|[xy]$|[ft]pr"
)


class ModelKind(NamedTuple):
    """A kind of model.

    Attributes:
        label: What a printed line calls it.
        classes: The names of its classes, without "Classifier" or "Regressor".
        phrases: Patterns that mean it wherever they stand. A space is any separator, or none.
        short: Words that may mean it, such as "lr". The first is the one that we write.
    """

    label: str
    classes: str
    phrases: str
    short: str

    @property
    def abbreviation(self) -> str:
        """What a variable calls it."""
        return self.short.split()[0]


KINDS = (
    ModelKind("Random Forest", "RandomForest", "random forests?|rand forest|rnd forest",
              "rf rfc rfr rfm forest rforest ranfor rnd rand"),
    ModelKind("Extra Trees", "ExtraTrees", "extra trees?", "et etc etr"),
    ModelKind("Decision Tree", "DecisionTree", "decision trees?|dec tree|d tree", "dt dtc dtr tree cart dec"),
    ModelKind("Gradient Boosting", "GradientBoosting", "gradient boost(ing|ed)?|grad boost",
              "gb gbc gbr gbm gbt gbdt gboost grad"),
    ModelKind("Hist Gradient Boosting", "HistGradientBoosting", "hist(ogram)? gradient boosting", "hgb hgbc hgbr"),
    ModelKind("LightGBM", "LGBM", "light gbm|lgbm", "lgbm lgb"),
    ModelKind("XGBoost", "XGB", "xg boost|xgb", "xgb xgbc xgbr xg"),
    ModelKind("CatBoost", "CatBoost", "cat boost", "catboost cb cbc cbr cat"),
    ModelKind("AdaBoost", "AdaBoost", "ada boost", "ada adb abc"),
    ModelKind("Logistic Regression", "LogisticRegression", "logistic regression|log reg(ression)?|logistic reg",
              "logreg lr lrc logistic logit logr log lg lm"),
    ModelKind("Linear Regression", "LinearRegression",
              "(multiple )?linear regression|lin(ear)? reg|poly(nomial)? reg(ression)?",
              "linreg lr lm mlr ols linear lin"),
    ModelKind("Ridge", "Ridge", "ridge regression", "ridge"),
    ModelKind("Lasso", "Lasso", "lasso( regression)?", "lasso"),
    ModelKind("Elastic Net", "ElasticNet", "elastic net", "enet elastic"),
    ModelKind("SGD", "SGD", "stochastic gradient descent", "sgd"),
    ModelKind("Perceptron", "Perceptron", "perceptron", "perceptron ppn"),
    ModelKind("SVM", "SVC SVR LinearSVC LinearSVR", "support vector( machines?)?|(linear )?sv(m[cr]?|[cr])", "svm"),
    ModelKind("KNN", "KNeighbors", "(k )?nearest neighbou?rs?|k neighbou?rs?|k nn[cr]?", "knn kn knc neigh"),
    ModelKind("Naive Bayes", "GaussianNB MultinomialNB BernoulliNB ComplementNB",
              "((gaussian|multinomial|bernoulli) )?na[iï]ve bayes|(gaussian|multinomial|bernoulli|complement) nb",
              "nb gnb mnb bnb bayes"),
    ModelKind("LDA", "LinearDiscriminantAnalysis", "(linear )?discriminant analysis", "lda"),
    ModelKind("Neural Network", "MLP", "neural net(work)?s?|multi layer perceptron|mlp", "mlp nn ann net"),
)  # fmt: skip
#: They are renamed like models, in a pass of their own.
VECTORIZERS = (
    ModelKind("Bag of Words", "CountVectorizer", "count vect?(ori[sz]er)?|bag of words|bow|^cv$", "bow"),
    ModelKind("TF-IDF", "TfidfVectorizer", "tf idf", "tfidf"),
)
ALL_KINDS = (*KINDS, *VECTORIZERS)
_BY_STEM = {stem: kind for kind in ALL_KINDS for stem in kind.classes.split()}


def kind_of(class_name: str) -> ModelKind | None:
    """Return the kind of a class; None if it is no model or vectorizer that we know."""
    return _BY_STEM.get(_ROLE.sub("", class_name, count=1))


class Mention(NamedTuple):
    """Some characters of a text that name a kind. `is_certain`: they have no other meaning, as "lr" has."""

    start: int
    end: int
    text: str
    is_certain: bool

    @property
    def ending(self) -> str:
        """What a new name keeps of it, such as "_vect" of "count_vect"."""
        match = _VECTORIZER_ENDING.search(self.text)
        return match[0] if match else ""

    @property
    def is_clear_in_prose(self) -> bool:
        """Whether it also names the model in a sentence, as "RF" does and "tree" does not."""
        return self.is_certain or (self.text.isupper() and self.text.lower() not in _PLAIN_WORDS)


@lru_cache(maxsize=1)
def _pattern() -> re.Pattern[str]:
    """One pattern for all kinds, so that "linear SVM" and "Hist Gradient Boosting" are each one name."""
    groups = [f"(?P<phrase{index}>{kind.phrases.replace(' ', '[ _-]?')})" for index, kind in enumerate(ALL_KINDS)]
    words = sorted({word for kind in ALL_KINDS for word in kind.short.split()}, key=lambda word: (-len(word), word))
    return re.compile(f"(?=(?P<all>{'|'.join([*groups, *words])}))", re.IGNORECASE)


def mentions(text: str, kinds: Sequence[ModelKind]) -> Iterator[Mention]:
    """Yield the places at which a name or a text may name one of some kinds."""
    done = 0
    for match in _pattern().finditer(text):
        start, end = match.span("all")
        if start < done or not _stands_alone(text, start, end):
            continue
        done = end
        word = match["all"]
        if any(match[f"phrase{ALL_KINDS.index(kind)}"] for kind in kinds):
            yield Mention(start, end, word, is_certain=True)
        elif any(word.lower() in kind.short.split() for kind in kinds) and not _has_other_meaning(word, text[end:]):
            yield Mention(start, end, word, is_certain=False)


def _has_other_meaning(word: str, rest: str) -> bool:
    following = re.match(r"[ _-]?([A-Za-z][a-z0-9]*)", rest)
    return word.lower() in _PLAIN_WORDS and following is not None and not _ABOUT_MODEL.match(following[1])


def _stands_alone(text: str, start: int, end: int) -> bool:
    """Whether a match is a word of its own, also within a name such as `bestLasso`."""
    before = text[:start]
    word = text[start:end]
    after = text[end:]
    follows_escape = before[-2:] in ("\\n", "\\t")
    is_hump = word[0].isupper() and before[-1:].islower()
    begins = follows_escape or is_hump or _GLUED_BEFORE.search(before[-8:])
    continues_capitals = word.isupper() and re.match(r"[A-Z](?![a-z])", after)
    return bool(begins and _GLUED_AFTER.match(after) and not continues_capitals)


class Renaming(NamedTuple):
    """The kinds that a model has had, and the class that it has now."""

    old: tuple[ModelKind, ...]
    new: ModelKind
    new_class: str

    def mentions(self, text: str) -> list[Mention]:
        """Return where a name or a text may name an old kind."""
        return list(mentions(text, self.old))

    def names_for(self, name: str) -> Iterator[str]:
        """Yield what a variable or a key could be called now, the best first."""
        label = self.new.label.replace("-", "")
        spelled_out = label.lower().replace(" ", "_")
        is_spelled_out = any(len(mention.text) > len("logistic") for mention in self.mentions(name))
        if is_spelled_out and not name.islower():
            yield self._replace_mentions(name, label.replace(" ", "_" if "_" in name else ""))
        short = self.new.abbreviation
        words = [spelled_out, short] if is_spelled_out else [short, spelled_out]
        for word in (*words, f"{short}_model", *(f"{short}{number}" for number in range(2, 100))):
            yield self._replace_mentions(name, word)

    def _replace_mentions(self, name: str, word: str) -> str:
        """Replace each mention of the old model in an identifier by `word`, in the same style of case."""
        for mention in reversed(self.mentions(name)):
            # `Lasso_Reg` becomes `HGB_Reg`, and `bestLasso` `bestHgb`.
            is_acronym = word in _ACRONYMS and mention.text[0].isupper() and name[mention.end :][:1] in ("", "_")
            is_acronym &= name[: mention.start][-1:] in ("", "_")
            written = word.upper() if mention.text.isupper() or is_acronym else word
            written += mention.ending
            if mention.text[0].isupper():
                written = written[0].upper() + written[1:]
            name = name[: mention.start] + written + name[mention.end :]
        return name

    def reword(self, text: str, places: Sequence[Mention]) -> str:
        """Return a label or a comment with the new model's name at some places."""
        for mention in reversed(places):
            rest = text[mention.end :]
            if role := re.match(r"Classifier|Regressor", rest):
                written = self.new_class
                rest = rest[role.end() :]
            elif mention.text == "CountVectorizer":
                written = self.new_class
            else:
                written = self._label_like(mention, text)
            if re.search(r"(?i)\b(an?|the) $", text[: mention.start]) and re.match(r"\s*([.,:!'\"]|$)", rest):
                written += " model" * written.lower().endswith("boosting")  # "a forest" is one, "a boosting" is not
            if written.lower().endswith("regression"):
                rest = re.sub(r"(?i)^ regression", "", rest)
            text = text[: mention.start] + written + re.sub(rf"(?i)^{VARIANT}", "", rest)
        return text

    def _label_like(self, mention: Mention, text: str) -> str:
        """Return the new model's label in the style of the mention that it replaces."""
        label = self.new.label
        if "_" in (text[: mention.start][-1:], text[mention.end :][:1]):  # it quotes a variable
            return self._replace_mentions(mention.text, self.new.abbreviation)
        label += mention.ending
        if mention.text.isupper() and len(mention.text) > len("LGBM"):
            return label.upper()
        if mention.text.islower() and label.istitle():
            return label.lower()
        if " " in mention.text and mention.text == mention.text.capitalize() and label.istitle():
            return label.capitalize()
        return label
