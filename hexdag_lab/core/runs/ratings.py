"""What a queue's cases are measured against: people's ratings, and the user's test functions."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.field_types import check_nested
from hexdag_lab.core.base.persistent.overlay import LayeredMap

ACTIONS = "actions"  #: the parameter of a test that gets the actions of a case
MESSAGES = "messages"  #: the one that gets the messages which it has received
UNTESTED, PASSED, FAILED, NOT_CHECKED, POSTPONED = b" +-?~"


@record
class Rating:
    """A person's opinion of a case.

    Attributes:
        value: "good" or "bad".
        note: Why, in that person's words.
        expect_json: `expect`, as it was signed.
        stages: The names in `expect` that are stages. The others are tools.
        by: Who has rated it.
        at: When, in unix seconds.
    """

    value: Literal["good", "bad"]
    note: str = ""
    expect_json: str = ""
    stages: tuple[str, ...] = ()
    by: str = ""
    at: float = 0.0

    @property
    def expect(self) -> dict[str, Any]:
        """What should have happened in a bad case, by tool or stage."""
        return dict(json.loads(self.expect_json or "{}"))


@record
class CheckFunction:
    """A test function. `code` refers to its pickle, and `digest` changes when it is edited."""

    name: str
    code: str
    digest: str


@record
class CaseCheck:
    """What a test or a rating says about one run of a case.

    Attributes:
        passed: None if it is not checked.
        is_judge: Whether the test has called a model.
        is_postponed: Whether the reason may pass, as a lack of money does.
        lacks_verdict: Whether a release up to 0.11 has passed it, although the test's answer had no verdict.

    Notes:
        The rules of a test function:

        - The reason of a failure is in the table of cases, and on the card of a change that breaks the case. Secrets in
          it are masked, and it is cut to 200 characters. It is not kept for a case that passes, or for one with a stage
          that has `preview=False`.
        - In a queue with `group=`, `messages` lists the values that the case has received. Such a message is not tested
          by itself, and counts as neither unrated nor not checked.
        - A stage that has skipped the case, as after a filter, gives `None`.
        - `actions` and `expect` include the actions inside other tools. A dry run takes these from the recording, so
          they are not checked if the outer call has new arguments.
        - After a test has run out of time on three cases in a row, the others are not checked until the next try, at
          most ten minutes later.
    """

    passed: bool | None
    why: str = ""
    is_judge: bool = False
    is_postponed: bool = False
    lacks_verdict: bool = False

    def __str__(self) -> str:
        if self.passed is None:
            return "not checked"
        return "passed" if self.passed else "failed"


class CheckColumn(NamedTuple):
    """The results of one test on real cases.

    Attributes:
        marks: One byte for each case, by its number, because a queue keeps them all in memory.
        reasons: Why cases fail or are not checked, by their numbers as text.
        done_before: How many cases were done when the test was added.
    """

    test: CheckFunction
    marks: bytes = b""
    reasons: LayeredMap[str] = LayeredMap({})
    is_judge: bool = False
    done_before: int = 0

    @property
    def label(self) -> str:
        return f"{self.test.name} (judge)" if self.is_judge else self.test.name

    @property
    def tested(self) -> int:
        return len(self.marks) - self.marks.count(UNTESTED)

    def mark_of(self, number: int) -> int:
        return self.marks[number] if number < len(self.marks) else UNTESTED

    def numbers_with(self, mark: int) -> Iterator[int]:
        number = -1
        while (number := self.marks.find(mark, number + 1)) >= 0:
            yield number

    def check_of(self, number: int) -> CaseCheck | None:
        mark = self.mark_of(number)
        if mark == UNTESTED:
            return None
        passed = {PASSED: True, FAILED: False}.get(mark)
        return CaseCheck(passed, self.reasons.get(str(number), ""), self.is_judge, mark == POSTPONED)

    def with_checks(self, checks: Mapping[int, CaseCheck]) -> CheckColumn:
        """Return the column with this test's results for some cases, which are given by their numbers."""
        # One byte for each case, at the case's number. Cases in between that have no result yet are untested.
        marks = bytearray(self.marks).ljust(max(checks) + 1, bytes([UNTESTED]))
        for number, check in checks.items():
            mark = {True: PASSED, False: FAILED, None: NOT_CHECKED}[check.passed]
            marks[number] = POSTPONED if check.is_postponed else mark
        # None removes the reason of an earlier result.
        reasons = self.reasons.update({str(number): check.why or None for number, check in checks.items()})
        is_judge = self.is_judge or any(check.is_judge for check in checks.values())
        return self._replace(marks=bytes(marks), reasons=reasons, is_judge=is_judge)


check_nested(CaseCheck, CheckFunction, Rating)
