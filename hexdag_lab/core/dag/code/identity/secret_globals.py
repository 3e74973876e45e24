"""`SecretGlobals`: the secrets in a module's variables, known by where they come from or go to.

After `k = getpass()`, neither the name nor the value says that `k` is a secret. The statement does.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from functools import lru_cache
from inspect import getattr_static
from typing import Any, NamedTuple

from hexdag_lab.core.base.secrets import HIDDEN, MIN_KNOWN_LENGTH, is_named_secret, is_secret_variable, secrets_among
from hexdag_lab.core.dag.code.syntax import attribute_chain, run_at_once

from .clients.history import PastStatement, StatementHistory

_SECRET_READERS = frozenset({"getpass", "get_password", "get_secret", "get_secret_value"})
_LOOKUPS = frozenset({"environ", "get_key", "getenv", "secrets", "userdata"})  #: these take a setting's name
_ENVIRONMENT = frozenset({"environ", "getenv"})
_WORD = re.compile(r"[A-Za-z]{,15}")  #: a password such as "postgres" is in other texts by chance
_FILE = "dotenv_values"  #: returns a whole file of secrets
_CERTAIN = "secret"  #: the label of what is a secret whatever it looks like


class SecretGlobals:
    """The secrets among the globals `names`."""

    def __init__(self, names: dict[str, Any]) -> None:
        self._variables: dict[str, Any] = {}  # those that are hidden whole
        self._texts: list[str] = []
        history = StatementHistory(names)
        for index, statement in enumerate(history.statements):
            for hint in _hints_in(statement):
                if _is_current(history, hint.variable, index):
                    self._add(hint, names.get(hint.variable))

    def _add(self, hint: _Hint, value: Any) -> None:
        """Records the value of a hinted variable as a secret, if it is one."""
        if hint.field:
            value = (
                value.get(hint.field) if type(value) in (dict, frozendict) else getattr_static(value, hint.field, None)
            )
        is_secret = is_secret_variable if hint.is_from_environment else is_named_secret
        if type(value) is str and value and is_secret(hint.label, value):
            if len(value) >= MIN_KNOWN_LENGTH and not _WORD.fullmatch(value):
                self._texts.append(value)
            elif not hint.is_use:
                self._variables[hint.variable] = value
        elif isinstance(value, dict | frozendict) and hint.label == _FILE:
            self._variables[hint.variable] = value
            self._texts += secrets_among({str(name): text for name, text in value.items() if type(text) is str})

    def hides(self, name: str, value: Any) -> bool:
        """Return whether a variable is a secret as a whole."""
        return name in self._variables and self._variables[name] is value

    def masked(self, text: str) -> str:
        """Return the text of a value without these secrets, as in "Bearer <hidden>"."""
        for secret in sorted(self._texts, key=len, reverse=True):
            text = text.replace(secret, HIDDEN)
        return text


def _is_current(history: StatementHistory, name: str, index: int) -> bool:
    """Return whether a variable may still have the value from a statement, or one made of it, as by `k = k.strip()`."""
    while (index := history.next_binding(name, index + 1)) < history.end:
        later = history.statements[index]
        if later.always_binds and name not in later.reads:
            return False
    return True


class _Hint(NamedTuple):
    """A variable whose value also goes by another name, such as "OPENAI_API_KEY". `is_use`: it is passed on as that."""

    variable: str
    label: str
    field: str = ""  # if only this item or attribute has the value
    is_use: bool = False
    is_from_environment: bool = False


@lru_cache(maxsize=4096)
def _hints_in(statement: PastStatement) -> tuple[_Hint, ...]:
    """Finds the variables of a statement that may hold a secret, each with a name that may suggest so."""
    hints = []
    for node in run_at_once(statement.tree):
        match node:
            case ast.Assign([ast.Tuple(targets)], ast.Tuple(values)):
                pairs = list(zip(targets, values, strict=False))
            case ast.Assign(targets, value):
                pairs = [(target, value) for target in targets]
            case ast.AnnAssign(annotated, value=ast.expr() as value):
                pairs = [(annotated, value)]
            case _:
                continue
        for target, value in pairs:
            if isinstance(target, ast.Name):
                hints.append(_Hint(target.id, target.id))
                for field, part in [("", value), *_fields_of(value)]:
                    hints += _hints_from(part, target.id, field)
    for node in ast.walk(statement.tree):
        match node:
            case ast.keyword(str(label), ast.Name(variable)) if label.endswith(("api_key", "password")):
                hints.append(_Hint(variable, label, is_use=True))
    return tuple(hints)


def _fields_of(value: ast.expr) -> list[tuple[str, ast.expr]]:
    """Return the named parts of a dict or of a constructor's call."""
    if isinstance(value, ast.Dict):
        items = zip(value.keys, value.values, strict=True)
        return [(str(key.value), item) for key, item in items if isinstance(key, ast.Constant)]
    return [(keyword.arg, keyword.value) for keyword in getattr(value, "keywords", ()) if keyword.arg]


def _hints_from(value: ast.expr, variable: str, field: str) -> Iterator[_Hint]:
    """Yield a hint for each setting that the value of a variable, or of its field, is read from."""
    for node in ast.walk(value):
        match node:
            case ast.Call(called) if attribute_chain(called)[-1:] == (_FILE,):
                yield _Hint(variable, _FILE, field)
            case ast.Call(called) if not _SECRET_READERS.isdisjoint(attribute_chain(called)[-1:]):
                yield _Hint(variable, _CERTAIN, field)
            case ast.Call(owner, [ast.Constant(str(label)), *_]) | ast.Subscript(owner, ast.Constant(str(label))):
                chain = attribute_chain(owner)
                if label.isupper() or not _LOOKUPS.isdisjoint(chain):
                    yield _Hint(variable, label, field, is_from_environment=not _ENVIRONMENT.isdisjoint(chain))
