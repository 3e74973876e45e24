"""Reads what a run's `done_when` has returned. Python calls `[False, False]` and a score of 0.1 true, but a goal is not
met by them."""

from __future__ import annotations

import dis
import inspect
from collections.abc import Callable, Iterator, Set, ValuesView
from decimal import Decimal
from functools import partial
from itertools import pairwise
from numbers import Real
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.runs.failure import Failure
from hexdag_lab.core.runs.ratings import CaseCheck
from hexdag_lab.worker.failures import failure_of, last_own_line, with_sources

from .answers import is_bool, read_answer, split_answer


class OnlyAScore(SchemaError):
    """The check has worked, but has returned a number that is neither a yes nor a no."""


class GoalCall:
    """One call of `done_when`. It keeps the error, so that `wait()` can raise it."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function
        self.failure: Failure | None = None
        self.is_score = False

    def ask(self, call: Callable[[], Any]) -> CaseCheck:
        try:
            answer = call()
            if answer is None and _only_asserts(self._function):
                return CaseCheck(True)
            return read_goal_answer(answer)
        except AssertionError as error:
            failure = failure_of(error)
            # A bare `assert` has no message, but its line tells a planner what is missing.
            return CaseCheck(False, failure.message or last_own_line(with_sources(failure.trace)))
        except OnlyAScore as error:
            self.is_score = True
            return CaseCheck(None, str(error))
        except Exception as error:  # the user's code
            self.failure = failure_of(error)
            raise


def _only_asserts(function: Callable[..., Any]) -> bool:
    """Whether a check is written like a test of pytest, which asserts and returns nothing.

    The None of any other check is a forgotten `return`, and must not meet the goal."""
    while isinstance(function, partial):
        function = function.func
    function = inspect.unwrap(function)
    if not inspect.isroutine(function):
        return False
    steps = list(dis.get_instructions(function))
    has_assert = any(step.argval in (AssertionError, "AssertionError") for step in steps)
    returns = [(before, step) for before, step in pairwise(steps) if step.opname == "RETURN_VALUE"]
    # A jump brings another value, as in `return is_good or None`.
    return has_assert and all(before.argrepr == "None" and not step.is_jump_target for before, step in returns)


def read_goal_answer(answer: Any) -> CaseCheck:
    """Return whether a goal is met, as `read_answer` does. Raises `SchemaError` for an answer without a verdict.

    Several answers in a list must all say yes. A count, or a list of things that were found, is still a yes.
    """
    if _is_list(answer) and all(map(is_bool, answer)):  # or two of them would be read as a verdict and its reason
        return _read_all(list(answer))
    verdict, reason = split_answer(answer)
    if isinstance(verdict, Iterator):
        raise SchemaError("it has returned an iterator, which is no truth value; let it return all(…) or any(…)")
    if _is_score(verdict):
        raise OnlyAScore("it has returned a score; let it compare that with a threshold, as in `score >= 0.8`")
    if not _is_list(verdict):
        return read_answer(answer)
    check = _read_all(list(verdict))
    if check.passed or reason is None:
        return check
    return CaseCheck(False, str(reason))


def _read_all(items: list[Any]) -> CaseCheck:
    if not items:
        return CaseCheck(False)
    first, *rest = items
    if is_bool(first) and rest and all(isinstance(item, str | None) for item in rest):  # (False, "no price", "no date")
        return read_answer((first, "; ".join(filter(None, rest))))
    # Other lists hold what the check has found, and are true if they are not empty.
    are_answers = any(map(_is_verdict, items)) or all(map(_is_share, items)) or all(map(_is_no, items))
    if not are_answers:
        return CaseCheck(True)
    checks = [CaseCheck(False) if item is None else read_goal_answer(item) for item in items]
    failures = [check for check in checks if not check.passed]
    if not failures:
        return CaseCheck(True)
    reasons = "; ".join(check.why for check in failures if check.why)
    return CaseCheck(False, reasons or f"it says no to {len(failures)} of {len(checks)} points")


def _is_list(value: Any) -> bool:
    return isinstance(value, list | tuple | Set | ValuesView) and not hasattr(value, "_fields")


def _is_verdict(item: Any) -> bool:
    """Whether an item of a list says yes or no, as `False`, `(False, "late")` and `{"pass": False}` do.

    None is a search that has found nothing."""
    return item is None or is_bool(split_answer(item)[0])


def _is_no(item: Any) -> bool:
    if isinstance(item, str):
        return not read_answer(item).passed
    return _is_list(item) and not read_goal_answer(item).passed


def _is_share(value: Any) -> bool:
    return isinstance(value, Real | Decimal) and 0 <= float(value) <= 1


def _is_score(value: Any) -> bool:
    """Whether a number is neither 0, which says no, nor at least 1, as a count is. NaN is such a number too."""
    return isinstance(value, Real | Decimal) and value != 0 and not float(value) >= 1
