"""What the test of a proposal has found on past cases, for the card, for agents and for the vote."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import Literal, NamedTuple

from hexdag_lab.core.base.wording import counted, listed
from hexdag_lab.core.runs.action_diff import ActionChange, ChangeKind, amounts_in, diff_actions
from hexdag_lab.core.runs.case_runs import CaseRun, ComparedCase

from .case_rule import CaseStatus, CaseTally, is_right, judges_in, rule_on_cases, tally_case
from .figures import HoldoutVerdict
from .verdict_rule import Ruling
from .vote_changes import VotedCall, describe_sums, voted_calls

MIN_USES = 3  #: right cases that call a tool, so that its absence on the other side is hardly chance
SUM_DIGITS = 6  #: further ones are the noise of adding floats

ComparedKind = Literal["bad", "good", "test", "judge", "calls", "sum", "votes"]
_SHIFTS = {"loses": "losing a vote", "gains": "gaining a vote", "raises": "with an error of approve="}


class ComparedRow(NamedTuple):
    """A row of the card, with the counts of both sides' first runs.

    Attributes:
        name: That of the test or the tool, which also stands in `label`.
        keys: All cases of the row. `differing` has those whose sides differ in it.
    """

    kind: ComparedKind
    name: str
    label: str
    current: float
    proposed: float
    keys: tuple[str, ...]
    differing: tuple[str, ...]
    note: str = ""


@dataclass(frozen=True)
class CasesSummary:
    """The result of a proposal's test so far. Each case has one status in `tallies`, so none drops out unseen.

    Attributes:
        earlier_looks: The earlier tests against this version. Each halves the risk of a false "better".
        is_outdated: Whether the queue's version or the proposal has changed since.
        touched_tools: The tools whose `approve=` the proposal touches.
        edited_actions: The actions whose code it edits. No test runs that code.
    """

    cases: tuple[ComparedCase, ...]
    earlier_looks: int = 0
    is_outdated: bool = False
    touched_tools: tuple[str, ...] = ()
    edited_actions: tuple[str, ...] = ()

    @cached_property
    def tallies(self) -> Mapping[str, CaseTally]:
        """The status of each case, and which of its runs were right."""
        tallies = {}
        for case in self.cases:
            tally = tally_case(case)
            if tally.status == "fixed" and case.key in self.to_read:
                tally = tally._replace(status="same")
            elif tally.status == "fixed" and not case.is_rated and self.unused_tools:
                why = f"it passes, but the proposed version never calls {listed(self.unused_tools)}"
                tally = tally._replace(status="not_checked", why=why)
            tallies[case.key] = tally
        return tallies

    @property
    def fixed(self) -> list[str]:
        """The cases that are right only as proposed, in all runs."""
        return self._keys("fixed")

    @property
    def broken(self) -> list[str]:
        """The cases that are right only in the current version, or fail only as proposed, in all runs."""
        return self._keys("broken")

    @property
    def varies(self) -> list[str]:
        """The cases whose runs disagree on one side."""
        return self._keys("varies")

    @property
    def not_checked(self) -> list[str]:
        """The cases about which the test says nothing. `tallies[key].why` has the reason."""
        return self._keys("not_checked")

    @property
    def running(self) -> list[str]:
        """The cases that need further runs."""
        return self._keys("running")

    @cached_property
    def to_read(self) -> list[str]:
        """The bad cases without `expect`, which only a person can judge."""
        bad = (case for case in self._paired if case.role == "bad")
        return [case.key for case in bad if all(run.meets_rating is None for run in case.current + case.proposed)]

    @property
    def still_bad(self) -> list[str]:
        """The bad cases that were wrong in each run as proposed."""
        bad = [case.key for case in self.cases if case.role == "bad" and case.key not in self.to_read]
        return [key for key in bad if self.tallies[key].status == "same" and not any(self.tallies[key].proposed)]

    @property
    def other_results(self) -> list[str]:
        """The cases in which a stage's result differs in more than its wording."""
        return [case.key for case in self._paired if _result_change(case) == "changed"]

    @property
    def reworded_results(self) -> list[str]:
        """The cases whose results differ only in prose."""
        return [case.key for case in self._paired if _result_change(case) == "text"]

    @property
    def read_today(self) -> list[str]:
        """The cases with a new lookup, which may have seen what the real case did."""
        return [case.key for case in self.cases if any(run.has_read_today for run in case.current + case.proposed)]

    @cached_property
    def action_changes(self) -> Mapping[str, list[ActionChange]]:
        """How the actions of the first runs differ, for the cases in which they do."""
        changes = {case.key: diff_actions(case.current[0].actions, case.proposed[0].actions) for case in self._paired}
        return {key: of_case for key, of_case in changes.items() if of_case}

    @cached_property
    def vote_changes(self) -> list[VotedCall]:
        """The calls that lose a vote, then those on which `approve=` raises, then those that gain a vote."""
        order = ("loses", "raises", "gains")
        changed = (call for call in self._voted_calls if call.shift in order)
        return sorted(changed, key=lambda call: (order.index(call.shift), call.tool, -sum(call.amounts.values())))

    @property
    def has_caveat(self) -> bool:
        """Whether the proposal changes something that right cases do not vouch for: who votes, or how a tool acts."""
        return bool(self.touched_tools or self.vote_changes or self.edited_actions)

    @cached_property
    def unused_tools(self) -> list[str]:
        """The tools that right cases need now, and that the proposed version never calls.

        An agent that does nothing passes each test that forbids something.
        """
        right = [case.current[0] for case in self._paired if is_right(case, case.current[0])]
        uses = Counter(tool for run in right for tool in _tools_in([run]))
        called = _tools_in(run for case in self.cases for run in case.proposed)
        enough = min(MIN_USES, len(right)) if called else 1
        return sorted(tool for tool, count in uses.items() if count >= enough and tool not in called)

    @cached_property
    def _missed_tools(self) -> list[str]:
        """The tools that the proposed version never calls. Without any call, a fix looks like a broken agent."""
        if any(run.actions for case in self.cases for run in case.proposed):
            return self.unused_tools
        return sorted(_tools_in(case.current[0] for case in self._paired))

    @property
    def current_price(self) -> Fraction | None:
        """The mean price of a case in the current version; None if it is unknown."""
        return _mean_price([case.current[0] for case in self._paired])

    @property
    def proposed_price(self) -> Fraction | None:
        """The mean price of a case as proposed; None if it is unknown."""
        return _mean_price([case.proposed[0] for case in self._paired])

    @property
    def cost(self) -> Fraction:
        """What the test has cost."""
        return sum((run.paid for case in self.cases for run in case.current + case.proposed), Fraction(0))

    @property
    def is_estimate(self) -> bool:
        """Whether its cost and its prices are upper bounds, because an answer was lost or had no usage."""
        return any(run.is_estimate for case in self.cases for run in case.current + case.proposed)

    @property
    def verdict(self) -> HoldoutVerdict:
        """Whether more of the drawn cases pass all tests than chance would explain."""
        return self._ruling.verdict

    @property
    def why(self) -> str:
        """What the verdict rests on."""
        return self._ruling.why

    @property
    def headline(self) -> str:
        """The answer in a sentence or two: what the proposal fixes and breaks."""
        total = len(self.cases)
        if self.running:
            return f"Testing: {total - len(self.running)} of {counted(total, 'case')} done."
        return self.with_caveats(self._outcome)

    def with_caveats(self, text: str) -> str:
        """Return a headline with what it would otherwise hide.

        :meta private:
        """
        shifts = Counter(call.shift for call in self.vote_changes)
        if shifts["loses"]:
            text = f"{counted(shifts['loses'], 'call')} would run without a vote. {text}"
        elif shifts["raises"]:
            text = f"approve= raises on {counted(shifts['raises'], 'call')}. {text}"
        elif shifts["gains"]:
            text = f"{counted(shifts['gains'], 'more call')} would need a vote. {text}"
        elif self.touched_tools:
            text = f"Touches the approve= of {listed(self.touched_tools)}. {text}"
        if self.edited_actions:
            text += f" The new code of {listed(self.edited_actions)} was not run: a test never runs an action."
        return text

    @property
    def _outcome(self) -> str:
        """Says how many cases the proposal fixes, breaks or leaves wrong, with any warning first."""
        total = len(self.cases)
        if len(self.not_checked) == total:
            return "No case could be checked."
        text = f"Fixes {self._count(self.fixed) or 'no case'}, and breaks none."
        if self.broken:
            text = f"Breaks {self._count(self.broken)}, and fixes {self._count(self.fixed) or 'none'}."
        if self.still_bad:
            text += f" Still wrong: {counted(len(self.still_bad), 'bad case')}."
        if self.not_checked:
            text = f"{len(self.not_checked)} of {total} cases could not be checked. {text}"
        if self._missed_tools:
            text = f"Never calls {listed(self._missed_tools)}. {text}"
        if self.verdict == "worse":
            text = f"Fails the tests more often. {text}"
        return text

    @property
    def objection(self) -> str:
        """Why agents alone cannot apply the change; "" if the test does not stand in their way."""
        if self.is_outdated:
            return "its test is outdated"
        if self.running or not self.cases:
            return "its test has not ended"
        if self.broken:
            return f"it breaks {counted(len(self.broken), 'case')}"
        if self.verdict == "worse":
            return 'the verdict of its test is "worse"'
        if self._missed_tools:
            return f"it never calls {listed(self._missed_tools)}"
        if self.not_checked:
            return f"its test could not check {counted(len(self.not_checked), 'case')}"
        return ""

    @cached_property
    def rows(self) -> list[ComparedRow]:
        """The rows of the card, except the prices."""
        others = [case for case in self.cases if not case.is_rated]
        rows = [self._vote_row(tool) for tool in sorted({call.tool for call in self.vote_changes})]
        rows += [self._rated_row("bad"), self._rated_row("good")]
        tests = {name for case in self.cases for run in case.current + case.proposed for name in run.tests}
        rows += [self._test_row(name, others or self.cases) for name in sorted(tests)]
        rows += self._call_rows(others or self.cases)
        return [row for row in rows if row.keys]

    @cached_property
    def _paired(self) -> list[ComparedCase]:
        return [case for case in self.cases if _is_paired(case)]

    @cached_property
    def _voted_calls(self) -> list[VotedCall]:
        return list(voted_calls(self.cases, self.touched_tools))

    @cached_property
    def _ruling(self) -> Ruling:
        if self.running:  # an interim verdict would tempt people to stop at a lucky moment
            return Ruling("unchecked", "The test has not ended.")
        ruling = rule_on_cases(self.cases, self.earlier_looks)
        if ruling.verdict == "better" and self.unused_tools:
            return Ruling("unclear", f"It may pass only because it never calls {listed(self.unused_tools)}.")
        return ruling

    def _keys(self, status: CaseStatus) -> list[str]:
        return [key for key, tally in self.tallies.items() if tally.status == status]

    def _count(self, keys: Sequence[str]) -> str:
        rated = len({case.key for case in self.cases if case.is_rated}.intersection(keys))
        counts = {"rated case": rated, "other case" if rated else "case": len(keys) - rated}
        return " and ".join(counted(count, noun) for noun, count in counts.items() if count)

    def _vote_row(self, tool: str) -> ComparedRow:
        """The table row that compares how many calls of `tool` need a vote before and after the proposal."""
        calls = [call for call in self._voted_calls if call.tool == tool]
        notes = []
        for shift, words in _SHIFTS.items():
            if shifted := [call for call in calls if call.shift == shift]:
                notes.append(", ".join(filter(None, [f"{len(shifted):,} {words}", describe_sums(shifted)])))
        return ComparedRow(
            kind="votes",
            name=tool,
            label=f"calls of {tool} that need a vote",
            current=sum(call.before for call in calls),
            proposed=sum(call.after for call in calls),
            keys=tuple(dict.fromkeys(call.key for call in calls)),
            differing=tuple(dict.fromkeys(call.key for call in calls if call.shift != "keeps")),
            note="; ".join(notes),
        )

    def _rated_row(self, role: Literal["bad", "good"]) -> ComparedRow:
        cases = [case for case in self.cases if case.role == role and case.key not in self.to_read]
        label = f"right, of {counted(len(cases), 'case')} rated {role}"
        row = _count_row(role, "", label, cases, is_right)
        statuses = Counter(self.tallies[key].status for key in row.keys)
        return row._replace(note=_spell({"varying": statuses["varies"], "not checked": statuses["not_checked"]}))

    def _test_row(self, name: str, cases: Sequence[ComparedCase]) -> ComparedRow:
        """The table row that compares how many of `cases` pass the test function `name` in each version."""
        label = f"{name} in {self._name_group(cases)}"
        row = _count_row("test", name, label, cases, lambda _, run: bool(run.tests.get(name)))
        missing = sum(self.tallies[case.key].status == "not_checked" or _has_raised(case, name) for case in cases)
        gap = _spell({"not checked": missing})
        if name in judges_in(self.cases):
            return row._replace(
                kind="judge", note="; ".join(filter(None, ("a judge, which is not in the verdict", gap)))
            )
        if gap:
            return row._replace(note=gap)
        if row.current != row.proposed and self.verdict == "unclear":
            return row._replace(note="may be chance")
        return row

    def _call_rows(self, cases: Sequence[ComparedCase]) -> Iterator[ComparedRow]:
        in_group = _tools_in(run for case in cases for run in case.current[:1] + case.proposed[:1])
        runs = [run for case in self._paired for run in (case.current[0], case.proposed[0])]
        for tool in sorted(_tools_in(runs)):
            yield self._call_row(tool, cases if tool in in_group else self.cases)
            amounts = amounts_in([call for run in runs for call in run.actions], tool)
            sums = (self._sum_row(tool, argument) for argument in sorted(amounts))
            yield from (row for row in sums if row.current != row.proposed)

    def _sum_row(self, tool: str, argument: str) -> ComparedRow:
        label = f"total {argument} of {tool} in {counted(len(self._paired), 'case')}"
        row = _count_row("sum", tool, label, self._paired, lambda _, run: amounts_in(run.actions, tool)[argument])
        return row._replace(current=round(row.current, SUM_DIGITS), proposed=round(row.proposed, SUM_DIGITS))

    def _call_row(self, tool: str, cases: Sequence[ComparedCase]) -> ComparedRow:
        """The table row that compares how often each version calls `tool` in `cases`, and how the calls differ."""
        label = f"calls of {tool} in {self._name_group(cases)}"
        row = _count_row("calls", tool, label, cases, lambda _, run: sum(call.tool == tool for call in run.actions))
        changes = [
            (key, call.change) for key in row.keys for call in self.action_changes.get(key, ()) if call.tool == tool
        ]
        kinds: Counter[str] = Counter(kind for _, kind in changes)
        kinds["reworded"] = kinds.pop("text", 0)
        kinds["not checked"] = sum(not _is_paired(case) for case in cases)
        note = "texts differ" if changes and kinds["reworded"] == kinds.total() else _spell(kinds)
        return row._replace(differing=tuple(dict(changes)), note=note)

    def _name_group(self, cases: Sequence[ComparedCase]) -> str:
        return counted(len(cases), "other case" if len(cases) < len(self.cases) else "case")


def _count_row(
    kind: ComparedKind,
    name: str,
    label: str,
    cases: Sequence[ComparedCase],
    count: Callable[[ComparedCase, CaseRun], float],
) -> ComparedRow:
    paired = [case for case in cases if _is_paired(case)]
    current = {case.key: count(case, case.current[0]) for case in paired}
    proposed = {case.key: count(case, case.proposed[0]) for case in paired}
    differing = tuple(key for key in current if current[key] != proposed[key])
    keys = tuple(case.key for case in cases)
    return ComparedRow(kind, name, label, sum(current.values()), sum(proposed.values()), keys, differing)


def _is_paired(case: ComparedCase) -> bool:
    """Whether both versions have a checked run. One cut short would seem to drop actions, and to save money."""
    return all(runs and runs[0].outcome != "not_checked" for runs in (case.current, case.proposed))


def _result_change(case: ComparedCase) -> ChangeKind | None:
    old = case.current[0]
    new = case.proposed[0]
    if old.messages != new.messages:  # an unread one would start a case of its own
        return "changed"
    if old.results == new.results:
        return None
    if old.result_facts and old.result_facts == new.result_facts:
        return "text"
    return "changed"


def _has_raised(case: ComparedCase, test: str) -> bool:
    return any(run.outcome == "done" and run.tests.get(test) is None for run in case.current[:1] + case.proposed[:1])


def _tools_in(runs: Iterable[CaseRun]) -> set[str]:
    return {call.tool for run in runs for call in run.actions}


def _mean_price(runs: Sequence[CaseRun]) -> Fraction | None:
    prices = [run.price for run in runs if run.outcome == "done"]
    if not prices or None in prices:
        return None
    return sum(filter(None, prices), Fraction(0)) / len(prices)


def _spell(counts: Mapping[str, int]) -> str:
    return ", ".join(f"{count} {what}" for what, count in counts.items() if count)
