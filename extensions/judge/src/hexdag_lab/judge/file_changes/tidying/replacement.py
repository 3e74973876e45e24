"""`ReplacedModel`: the model that a change has put in the place of the user's, and what in the code is about it."""

from __future__ import annotations

import ast
import re
from collections.abc import Sequence
from difflib import SequenceMatcher
from functools import cached_property
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import ImportStatement
from hexdag_lab.core.studies.plan_parts import WholeFile

from .classes import ModelClasses
from .code import ParsedCode, PlacedEdits, apply_edits
from .flow import ModelFlow, ModelSet
from .kinds import KINDS, VECTORIZERS, ModelKind, Renaming, kind_of, mentions

MAX_DISTANCE = 6  #: statements between a label or a comment and the model that it is about


class ModelSite(NamedTuple):
    """The call that constructs a model, the text that has it, and the true name of its class."""

    text: ParsedCode
    call: ast.Call
    class_name: str


def sites_in(code: Sequence[ParsedCode], kinds: Sequence[ModelKind]) -> list[ModelSite]:
    """Return the models of some kinds, from the top."""
    classes = ModelClasses(code, kinds)
    return [ModelSite(text, call, classes.name_of(call)) for text in code for call in classes.calls(text.nodes)]


def find_replacement(
    before: Sequence[ParsedCode], after: Sequence[ParsedCode], kinds: Sequence[ModelKind] = KINDS
) -> tuple[ModelSite, ModelSite] | None:
    """Return the original model and the one of another class that stands in its place; None if there is none."""
    old = sites_in(before, kinds)
    new = sites_in(after, kinds)
    if len(old) == len(new):
        pairs = list(zip(old, new, strict=True))
    else:
        old_names, new_names = ([site.class_name for site in sites] for sites in (old, new))
        steps = SequenceMatcher(None, old_names, new_names, autojunk=False).get_opcodes()
        pairs = [(old[end - 1], new[new_end - 1]) for tag, _, end, _, new_end in steps if tag == "replace"]
    return next(
        ((original, other) for original, other in reversed(pairs) if original.class_name != other.class_name), None
    )


def _with_plain_label(kind: ModelKind, old: Sequence[ModelKind], code: Sequence[ParsedCode]) -> ModelKind:
    """Drop "Hist" from a model's label, unless that is needed to tell it from another gradient boosting."""
    classic = kind_of("GradientBoosting")
    assert classic is not None
    if kind != kind_of("HistGradientBoosting") or classic in old:
        return kind
    is_taken = any(mention.is_certain for text in code for mention in mentions(text.text, [classic]))
    return kind if is_taken else kind._replace(label=classic.label)


class ReplacedModel:
    """The new model in the user's code. `classes` are those that it has had, whose names the code may still use."""

    def __init__(self, code: Sequence[ParsedCode], new: ModelSite, classes: Sequence[str], whole: WholeFile) -> None:
        self.code = code
        self.new = new
        self.whole = whole
        self._classes = classes
        kind = kind_of(new.class_name)
        assert kind is not None
        self.flow = ModelFlow(code, VECTORIZERS if kind in VECTORIZERS else KINDS)
        old = tuple(other for other in map(kind_of, classes) if other not in (None, kind) and other is not None)
        self.renaming = Renaming(old, _with_plain_label(kind, old, code), new.class_name)
        calls = (call for text in code for call in self.flow.classes.calls(text.nodes))
        #: the file's other models of the old kind, which have a right to its name
        self.namesakes = frozenset(call for call in calls if self.flow.classes.kind_of(call) in old)

    def after(self, edits: PlacedEdits) -> ReplacedModel:
        """Return it in the code with some edits, which add or remove no model."""
        code = apply_edits(self.code, edits)
        index = sites_in(self.code, self.flow.classes.kinds).index(self.new)
        return ReplacedModel(code, sites_in(code, self.flow.classes.kinds)[index], self._classes, self.whole)

    def is_about_new(self, models: ModelSet) -> bool:
        """Return whether the old name can only mean the new model, in code that uses some models."""
        return self.new.call in models and models.isdisjoint(self.namesakes)

    def models_near(self, text: ParsedCode, statement: ast.stmt, *, looks_up: bool = False) -> ModelSet:
        """Return the models of a statement, or else those of the nearest one below or above that has any."""
        statements = [node for node in text.nodes if isinstance(node, ast.stmt)]
        statements = [node for node in statements if node is statement or not isinstance(node, ImportStatement)]
        statements.sort(key=lambda node: (node.lineno, node.col_offset))
        index = statements.index(statement)
        below = statements[index + 1 :][:MAX_DISTANCE]
        above = statements[:index][::-1][:MAX_DISTANCE]
        nearest = [statement, *above, *below] if looks_up else [statement, *below, *above]
        return next(filter(None, map(self.flow.models_at, nearest)), frozenset())

    @cached_property
    def words(self) -> set[str]:
        """All the names in the user's code, which a new one must differ from."""
        words = set(self.whole.shared_names)
        for text in self.code:
            words.update(re.findall(r"\w+", text.text) if not text.statements else ())
            for node in text.nodes:
                names = (getattr(node, field, None) for field in ("id", "arg", "name", "asname"))
                words.update(name.partition(".")[0] for name in names if isinstance(name, str))
        return words | {variable.name for variable in self.flow.variables}
