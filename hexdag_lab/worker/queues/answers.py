"""Reads what a test function has returned, in the forms that libraries for evaluations have made common."""

from __future__ import annotations

import inspect
import re
from collections.abc import Mapping, Sized
from dataclasses import is_dataclass
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.runs.ratings import CaseCheck

_VERDICT_FIELDS = ("pass", "passed", "pass_")  #: `pass` is a keyword, so classes spell it in the other ways
_REASON_FIELDS = ("reason", "why", "comment", "message", "explanation")
#: "No late refund" is no verdict, so the everyday words count only if they stand alone.
_FAILING_TEXT = re.compile(
    r"[\s*\"'`#]*(?:fail(?:ed|s|ure)?(?![\w-])|(?:false|no|incorrect|wrong|not ok)(?=[*\"'`]*\s*(?:$|[:,.!\n]|[-—]\s)))"
    r"[\s*\"'`:,.!—-]*(?P<reason>.*)",
    re.IGNORECASE | re.DOTALL,
)


def read_answer(answer: Any) -> CaseCheck:
    """Return whether a case has passed, and otherwise the test's reason. Raises `SchemaError` without a verdict.

    `(False, "late")`, `{"pass": False, "reason": "late"}` and `"FAIL: late"` all say the same.
    """
    verdict, reason = split_answer(answer)
    why = "" if reason is None else str(reason)
    if verdict is None or inspect.isgenerator(verdict) or inspect.ismethod(verdict):
        text = "the test has returned no truth value; let it return True or False"
        raise SchemaError(f"{text}. Its reason: {why}" if why else text)
    if isinstance(verdict, str) and (failing := _FAILING_TEXT.match(verdict)):
        return CaseCheck(False, why or failing["reason"].strip())
    if _is_record(verdict) and verdict:  # Python calls {"ok": False} true
        raise SchemaError("it has returned a dict or an object without `pass` or `passed`; let it return (ok, reason)")
    if verdict:
        return CaseCheck(True)  # without its reason, which a queue would keep in memory for each of its cases
    return CaseCheck(False, why)


def split_answer(answer: Any) -> tuple[Any, Any]:
    """Return the verdict and the reason in an answer. Any other value is its own verdict."""
    if isinstance(answer, Mapping):
        fields = answer
    else:
        fields = {name: getattr(answer, name) for name in (*_VERDICT_FIELDS, *_REASON_FIELDS) if hasattr(answer, name)}
    for name in _VERDICT_FIELDS:
        if name in fields:
            reasons = (fields[field] for field in _REASON_FIELDS if field in fields)
            return fields[name], next(reasons, None)
    if _is_pair(answer):
        return answer[0], answer[1]
    return answer, None


def _is_record(verdict: Any) -> bool:
    """Whether it has fields, and is true whatever they say. A list, or the match of a pattern, is meant to be true."""
    if hasattr(type(verdict), "__bool__"):
        return False
    if isinstance(verdict, Mapping) or hasattr(verdict, "_fields"):
        return True
    return not isinstance(verdict, Sized) and (is_dataclass(verdict) or hasattr(verdict, "__dict__"))


def _is_pair(answer: Any) -> bool:
    """Whether `answer` is a verdict with its reason, and not, say, a list of two actions."""
    if not isinstance(answer, tuple | list) or len(answer) != 2:
        return False
    verdict, reason = answer
    if verdict is None or is_bool(verdict):
        return True
    return isinstance(answer, tuple) and isinstance(reason, str)


def is_bool(value: Any) -> bool:
    return type(value).__name__ in ("bool", "bool_")  # also numpy's
