"""`ModelClasses`: which calls in the user's code construct a model, under whatever name its class is imported."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Sequence

from .code import ParsedCode, called_name
from .kinds import KINDS, ModelKind, kind_of


class ModelClasses:
    """Recognises the classes of some `kinds`: those of models, or those of vectorizers."""

    def __init__(self, code: Sequence[ParsedCode], kinds: Sequence[ModelKind] = KINDS) -> None:
        self.kinds = kinds
        aliases = (node for text in code for node in text.nodes if isinstance(node, ast.alias))
        self._by_alias = {alias.asname: alias.name for alias in aliases if alias.asname and kind_of(alias.name)}

    def name_of(self, call: ast.Call) -> str:
        """Return the true name of what is called: "SVC" for `S()` after `from sklearn.svm import SVC as S`."""
        name = called_name(call)
        return self._by_alias.get(name, name) if isinstance(call.func, ast.Name) else name

    def kind_of(self, call: ast.Call) -> ModelKind | None:
        """Return the kind of what a call constructs; None if it is of no kind of these."""
        kind = kind_of(self.name_of(call))
        return kind if kind in self.kinds else None

    def calls(self, nodes: Iterable[ast.AST]) -> list[ast.Call]:
        """Return the calls among some nodes that construct a model, from the top."""
        calls = [node for node in nodes if isinstance(node, ast.Call) and self.kind_of(node)]
        return sorted(calls, key=lambda call: (call.lineno, call.col_offset))
