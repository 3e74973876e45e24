"""`Vectorizers`: the settings of the calls that turn texts into a sparse matrix. All of them get the same."""

from __future__ import annotations

import ast
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from . import writing
from .families import Knob, KnobValue, Verbatim
from .locating import reaching_score
from .reading import TextKey, called_name, is_inside_magic, literal, nodes_in

MODULE = "sklearn.feature_extraction.text"
COUNTS = Verbatim("CountVectorizer")
TFIDF = Verbatim("TfidfVectorizer")
WORD_PAIRS = Verbatim("(1, 2)")
CHARACTERS = Verbatim("(2, 5)")  #: within words, which forgives misspellings and endings
_CHARACTER_ANALYZER = "char_wb"
#: By argument, its default, and the values to try, in that order.
_SETTINGS = {
    "ngram_range": ("(1, 1)", (CHARACTERS, WORD_PAIRS, "(1, 1)")),
    "min_df": ("1", ("1", "2")),
    "stop_words": ("None", ("None",)),
    "max_features": ("None", ("None",)),
    "sublinear_tf": ("False", ("True", "False")),
}
_OWN_TOKENS = frozenset({"analyzer", "tokenizer", "token_pattern"})
#: What usually does best. Counts and a short vocabulary lose much.
FIRST_SETTINGS: Mapping[str, KnobValue] = {
    "vectorizer": TFIDF,
    "ngram_range": WORD_PAIRS,
    "min_df": Verbatim("2"),
    "stop_words": Verbatim("None"),
    "max_features": Verbatim("None"),
}


class VectorizerCall(NamedTuple):
    """A call that constructs a vectorizer."""

    place: TextKey
    node: ast.Call

    @property
    def arguments(self) -> dict[str, ast.expr]:
        """The call's keyword arguments, by name."""
        return {str(keyword.arg): keyword.value for keyword in self.node.keywords}

    def setting(self, name: str) -> Verbatim | None:
        """Return the code of a setting; None if it is computed, or means something else in this call."""
        arguments = self.arguments
        if name == "vectorizer":
            return Verbatim(called_name(self.node))
        if name in arguments and literal(arguments[name]) is ...:
            return None
        code = Verbatim(ast.unparse(arguments[name]) if name in arguments else _SETTINGS[name][0])
        if name == "sublinear_tf" and called_name(self.node) != TFIDF:
            return None
        if name != "ngram_range":
            return code
        if literal(arguments.get("analyzer")) == _CHARACTER_ANALYZER:
            return code if code == CHARACTERS else None
        return code if _OWN_TOKENS.isdisjoint(arguments) and code != CHARACTERS else None


class Vectorizers:
    """The vectorizers in some texts that lead to the score."""

    def __init__(self, texts: Mapping[TextKey, str], score: str) -> None:
        self._texts = texts
        calls = [
            VectorizerCall(place, node)
            for place, text in texts.items()
            for node in nodes_in(text)
            if isinstance(node, ast.Call) and called_name(node) in (COUNTS, TFIDF)
        ]
        self.calls = reaching_score(calls, texts, score) if calls else []

    def knobs(self, *, stays_sparse: bool) -> dict[str, Knob]:
        """Return the settings that can change. In a dense matrix, more terms would not fit into memory."""
        if not self.calls or not all(map(self._is_plain, self.calls)):
            return {}
        has_own_weights = any("TfidfTransformer" in text for text in self._texts.values())
        # `make_pipeline` names a step after its class, and the user's grid or `named_steps` may use that name.
        uses_step_name = any(COUNTS.lower() in text for text in self._texts.values())
        choices: dict[str, Sequence[str]] = {"vectorizer": () if has_own_weights or uses_step_name else (TFIDF,)}
        choices |= {name: values for name, (_, values) in _SETTINGS.items() if stays_sparse or name == "sublinear_tf"}
        knobs = {}
        for name, values in choices.items():
            present = self.value_of(name)
            if present is not None and set(values) - {present}:
                knobs[name] = Knob(0, 0, present, choices=tuple(map(Verbatim, dict.fromkeys((*values, present)))))
        return knobs

    def value_of(self, name: str) -> Verbatim | None:
        """Return a setting, if all calls have the same."""
        values = {call.setting(name) for call in self.calls}
        return values.pop() if len(values) == 1 else None

    def _is_plain(self, call: VectorizerCall) -> bool:
        """Whether it can be rewritten. A comment among the arguments would be lost."""
        text = self._texts[call.place]
        if is_inside_magic(call.node, text):
            return False
        has_comment = "#" in text[slice(*writing.span(text, call.node))]
        is_readable = not call.node.args and all(keyword.arg for keyword in call.node.keywords)
        return is_readable and not has_comment and "vocabulary" not in call.arguments

    def edits(self, place: TextKey, values: Mapping[str, KnobValue]) -> list[writing.TextEdit]:
        """Return the edits that give the calls in one text some settings."""
        changed = self._new_settings(values)
        return [self._rewrite(call, changed) for call in self.calls if call.place == place and changed]

    def describe(self, values: Mapping[str, KnobValue]) -> str:
        """Return a call with those of some settings that are new; "" if none is."""
        changed = self._new_settings(values)
        if not changed:
            return ""
        function = changed.pop("vectorizer", called_name(self.calls[0].node))
        if changed.get("ngram_range") == CHARACTERS:
            changed = {"analyzer": f'"{_CHARACTER_ANALYZER}"', **changed}
        arguments = ", ".join(f"{name}={code}" for name, code in changed.items())
        return f"{function}({arguments})"

    def _new_settings(self, values: Mapping[str, KnobValue]) -> dict[str, str]:
        return {name: str(value) for name, value in values.items() if value != self.value_of(name)}

    def _rewrite(self, call: VectorizerCall, changed: Mapping[str, str]) -> writing.TextEdit:
        """Return the edit that gives a vectorizer's call the changed settings."""
        text = self._texts[call.place]
        arguments = {name: text[slice(*writing.span(text, value))] for name, value in call.arguments.items()}
        if "ngram_range" in changed:
            arguments.pop("analyzer", None)
        if changed.get("ngram_range") == CHARACTERS:
            arguments = {"analyzer": f'"{_CHARACTER_ANALYZER}"', **arguments}
        for name in filter(changed.__contains__, _SETTINGS):
            arguments[name] = changed[name]
            default, _ = _SETTINGS[name]
            if changed[name] == default:
                del arguments[name]
        function = ast.unparse(call.node.func)
        if "vectorizer" in changed:
            function = changed["vectorizer"]
            arguments["sublinear_tf"] = "True"
            arguments.pop("dtype", None)  # weights are not whole numbers
        return writing.with_call(text, call.node, function, arguments)
