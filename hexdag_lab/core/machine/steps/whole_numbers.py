"""Takes `pay(3.0)` for an item's earlier `pay(3)`. One new row can turn a table's whole column into floats."""

from __future__ import annotations

import json
from dataclasses import replace

from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.runs.steps import StepIntent

from .passes import ScopePass


def match_whole_numbers(current: ScopePass, intent: StepIntent) -> StepIntent:
    """Return an intent with the key of an earlier call that differs only in that way; else the intent itself."""
    if intent.kind != "action" or not intent.place.root or not (current.scope.expected or current.scope.requests):
        return intent
    if current.tool(intent.key) or current.request(intent.key):
        return intent
    for entry in (*current.left_out(), *current.requests()):
        old = entry.intent
        is_free = not current.owns(entry) or entry.id == intent.id
        if is_free and differ_only_in_types(old, intent):
            return replace(intent, key=old.key, digest=old.digest, identity=old.identity or intent.identity)
    return intent


def differ_only_in_types(old: StepIntent, new: StepIntent) -> bool:
    """Whether two calls differ only as 3 does from 3.0. Of cut or masked arguments, nobody can tell."""
    is_readable = old.arguments and new.arguments and not new.is_cut and HIDDEN not in new.arguments
    if not is_readable or old.name != new.name or old.digest == new.digest:
        return False
    return _without_types(old.arguments) == _without_types(new.arguments)


def _without_types(arguments: str) -> str:
    def read_float(text: str) -> float:
        number = float(text)
        return int(number) if number.is_integer() else number

    return json.dumps(json.loads(arguments, parse_float=read_float), sort_keys=True)
