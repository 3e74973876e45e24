"""Takes `pay(3.0)` for an item's earlier `pay(3)`. One new row can turn a table's whole column into floats."""

from __future__ import annotations

import json
from dataclasses import replace

from ...base.secrets import HIDDEN
from ...runs.steps import StepIntent
from .passes import ScopePass


def match_whole_numbers(current: ScopePass, intent: StepIntent) -> StepIntent:
    """Return an intent with the key of an earlier call that differs only in that way; else the intent itself."""
    if intent.kind != "action" or not intent.place.root or not (current.scope.expected or current.scope.requests):
        return intent
    is_readable = intent.arguments and not intent.is_cut and HIDDEN not in intent.arguments
    if not is_readable or current.tool(intent.key) or current.request(intent.key):
        return intent
    for entry in (*current.left_out(), *current.requests()):
        old = entry.intent
        is_free = not current.owns(entry) or entry.id == intent.id
        is_comparable = is_free and old.arguments and old.name == intent.name and old.digest != intent.digest
        if is_comparable and _without_types(old.arguments) == _without_types(intent.arguments):
            return replace(intent, key=old.key, digest=old.digest, identity=old.identity or intent.identity)
    return intent


def _without_types(arguments: str) -> str:
    def read_float(text: str) -> float:
        number = float(text)
        return int(number) if number.is_integer() else number

    return json.dumps(json.loads(arguments, parse_float=read_float), sort_keys=True)
