"""`ProposalTest`: the live result of `ProposalHandle.test`."""

from __future__ import annotations

from collections.abc import Generator
from fractions import Fraction
from numbers import Integral
from typing import Any, Self

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.evidence.case_summary import CasesSummary
from hexdag_lab.core.evidence.figures import HoldoutVerdict
from hexdag_lab.core.machine.case_tests.results import summary_of, test_of
from hexdag_lab.core.machine.explain.case_report import case_report, report_lines
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.runtime.publish.tested_cases import CasesResult

from .connection.connection import Connection
from .results import warn_user
from .waiting import awaited, wait

MAX_NAMED = 5  #: cases in a warning


def check_cases(state: RunState, cases: object) -> int:
    """Return the number of cases to draw, or raise if a test cannot draw them."""
    if state.queue is None:
        text = f"{state.run} is not a queue, so it has no past cases"
        raise Refused(text, rule="queue", fix="use try_out(), or hexdag-lab try in a terminal")
    if isinstance(cases, bool) or not isinstance(cases, Integral):
        raise TypeError(f"cases must be a whole number, not {cases!r}; to have a certain case tested, rate it")
    if int(cases) < 0:
        raise ValueError(f"cases must be 0 or more, not {cases}; 0 tests only the rated cases")
    return int(cases)


class ProposalTest:
    """The test of a queue's proposal on past cases. A cell shows it live, and its results wait for its end.

    Example:
        >>> test = p.test(cases=30)
        >>> test.fixed, test.broken, test.verdict

    Notes:
        What the cases see:

        - A lookup whose code the proposal changes runs on both sides. One that only has other data, such as an edited
          dict, gets its recorded result.
        - The agent gets a recorded correction or rejection again, if the call still needs a vote. Unless the case is
          rated as good, the test goes by what the agent asked for.
        - A case gets its `ctx.earlier`, and its recorded messages and silences at once, in their order. One that calls
          `receive` more often than it did is not checked. No real group changes.
        - Each side runs its own version of a tool, with its own `dry_run=`. So approve a new stand-in first, and then
          test the change that needs it.
        - An `approve=` may also read a file or the clock, which no proposal shows. So each test also compares its calls
          with the real ones, unless an approved change has touched a rule since their case ran.

        What it costs:

        - You can fund a test if your `desk.raise_budget` of that amount would need nobody else's vote, as for the owner
          under the default policy. Otherwise `budget=` can only lower the test's limit, so ask with
          `desk.raise_budget(cost=50)` first.
        - If the money may not be enough, you get a warning that names a budget. The rated cases run first, and the next
          test runs only those that were not checked.
        - Without `budget=`, a test is also limited to eight times what its cases have cost, and at least $5. Without a
          queue's budget, that counts only models with a known price.
        - An edit that changes no request, such as one of the parsing, is free on the cases that the current prompts and
          models have handled. An older case has no recorded answers to today's requests, so both sides ask the model,
          and pay for it.
        - After a restart, only the runs that were under way start over. A queue keeps its last ten tests, and those of
          open proposals.

        After the test:

        - A test is `outdated` once another change gives the queue a new version. If only a rating or a test function
          has changed, the card says so, and `p.test()` runs the affected cases again.
        - An `LLMAgent` gets the counts in its prompt, or is told that there is no test. With a stage in `reads=`, it
          also sees the broken cases on both sides.

        The guard against writing requests follows a case into its threads, tasks and thread pools, and through a
        `queue.Queue` into a library's background thread.
    """

    def __init__(self, connection: Connection, run_id: str, id_: str, card: object) -> None:
        self._connection = connection
        self._feed = connection.feed(run_id)
        self._id = id_
        self._card = card

    @property
    def fixed(self) -> list[str]:
        """The keys of the cases that are right only as proposed, in all four runs of each side."""
        return self._result().fixed

    @property
    def broken(self) -> list[str]:
        """The keys of the cases that are wrong, or fail, only as proposed, in all four runs of each side."""
        return self._result().broken

    @property
    def varies(self) -> list[str]:
        """The keys of the cases whose sides differed at first, but not in all further runs."""
        return self._result().varies

    @property
    def not_checked(self) -> list[str]:
        """The keys of the cases about which the test says nothing. `why(key)` has the reason."""
        return self._result().not_checked

    @property
    def to_read(self) -> list[str]:
        """The keys of the bad cases without `expect`, which only a person can judge."""
        return list(self._result().to_read)

    @property
    def read_today(self) -> list[str]:
        """The keys of the cases that have made a new lookup, and so have seen today's data."""
        return self._result().read_today

    @property
    def verdict(self) -> HoldoutVerdict:
        """Whether the drawn cases pass all tests more often: "better", "worse", "unclear" or "unchecked"."""
        return self._result().verdict

    @property
    def current_price(self) -> float | None:
        """The mean price of a case in the current version, in dollars; None if it is unknown."""
        return _as_float(self._result().current_price)

    @property
    def proposed_price(self) -> float | None:
        """The mean price of a case as proposed, in dollars; None if it is unknown."""
        return _as_float(self._result().proposed_price)

    @property
    def cost(self) -> float:
        """What the test has cost, in dollars."""
        return float(self._result().cost)

    @property
    def is_estimate(self) -> bool:
        """Whether `cost` and the prices are upper bounds, because an answer was lost or had no usage."""
        return self._result().is_estimate

    @property
    def outdated(self) -> bool:
        """Whether the queue's version has changed since. This does not wait."""
        return self._summary(self._feed.state).is_outdated

    def why(self, key: str | int | None = None) -> str:
        """Return what the verdict rests on; with a key, that case's tally or why it is not checked.

        Raises:
            KeyError: If the case is not in the test.
        """
        summary = self._result()
        if key is None:
            return summary.why
        if str(key) not in summary.tallies:
            raise KeyError(f"the case {key!r} is not in this test; rate it, and test again")
        tally = summary.tallies[str(key)]
        if tally.status == "not_checked":
            return tally.why
        return f"{tally.text}: {tally.why}" if tally.why else tally.text

    def changed_actions(self) -> Any:
        """Return how the actions of the two sides' first runs differ, and warn if some cases are not checked.

        The DataFrame has the columns of `Comparison.changed_actions`: item, tool, change, before and after.
        """
        summary = self._result()
        if summary.not_checked:  # a case without rows would look unchanged
            warn_user(safe_line(f"not checked: {first_few(summary.not_checked, MAX_NAMED)}"), UserWarning)
        return CasesResult.of(summary).changed_actions()

    def wait(self, timeout: float | None = None) -> Self:
        """Wait for the end of the test, and return it. `await test` does the same.

        Raises:
            TimeoutError: After `timeout` seconds. The test goes on.
        """
        self._result(timeout)
        return self

    def __await__(self) -> Generator[Any, None, Self]:
        self._check_led()
        yield from awaited(self._feed, self._has_ended, _nobody).__await__()
        return self

    def _result(self, timeout: float | None = None) -> CasesSummary:
        self._check_led()
        return self._summary(wait(self._feed, self._has_ended, timeout, _nobody, mentions_rejections=False))

    def _check_led(self) -> None:
        """Raise if the test has not ended and no process leads its run, because a wait would never end."""
        state = self._feed.state
        if not self._has_ended(state) and not self._connection.has_leader(state.run):
            text = f"the test of {self._id} has not ended, and no process works on it"
            raise Refused(text, rule="no-leader", fix=f"lab.attach({state.run!r}), or: hexdag-lab up")

    def _has_ended(self, state: RunState) -> bool:
        test = test_of(state, self._id)
        return test is None or not test.is_running

    def _summary(self, state: RunState) -> CasesSummary:
        summary = summary_of(state, self._id)
        if summary is None:
            text = f"the test of {self._id} is no longer kept"
            raise Refused(text, rule="decided", fix="propose the change again, and test that")
        return summary

    def __repr__(self) -> str:
        # Unlike the results, this does not wait, because debuggers and notebooks call it unasked.
        state = self._feed.state
        report = case_report(state, state.proposals[self._id])
        if report is None:
            return f"The test of {self._id} is no longer kept."
        return "\n".join(report_lines(report))

    def _ipython_display_(self) -> None:
        from IPython.display import display

        display(self._card)


def _nobody(state: RunState) -> str:
    """Return "" as the reason to wait for a person, because a test never does."""
    return ""


def _as_float(price: Fraction | None) -> float | None:
    return None if price is None else float(price)
