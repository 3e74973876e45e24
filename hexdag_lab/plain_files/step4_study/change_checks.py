"""The checks of a proposed change, which compare its runs. A new one is a function, and a line in `CHECKS`."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from ...core.base.wording import listed
from ...core.dag.cells import Place
from ...core.votes.finding import AGAIN, Finding, Option, caution, doubt, failed, not_run, passed, remark
from ..step5_experiments.experiment import Result
from ..step5_experiments.inputs import LeaksInput
from ..step5_experiments.leak_checks import NEW_LAG, USES_FUTURE, USES_LABELS, USES_ORDER, agree, source_leak
from ..values.labels import Array

# Changed code has written some of these texts, and the findings have to fit into an event.
MAX_FAILURES = 5
MAX_TEXT_LENGTH = 200
MAX_REASON_LENGTH = 600
MAX_ARGUMENTS = 25
MAX_ARGUMENT_LENGTH = 80


class ChangeRuns(NamedTuple):
    """What the runs of a change on the test rows have given.

    Attributes:
        code: The text of all its cells and modules that may change.
        predictions: What it predicts with the labels hidden.
        again: What `FileExperiment.predict_again` returns: the same with other hidden labels, and so on.
        whole: What `FileExperiment.run_whole` returns: the file as she will run it.
        known: What was known before the study.
    """

    code: str
    predictions: Array
    again: Result
    whole: Result
    known: LeaksInput

    @property
    def is_forecast(self) -> bool:
        """Whether the change has also run without the later test rows."""
        return len(self.known.compared) > 1

    def gain(self, before: Array, after: Array, *, without: Sequence[int] = ()) -> float:
        """Return how much better some predictions score than others, `without` the test rows at some positions."""
        metric = self.known.scorer.load()
        labels, before, after = (np.delete(rows, list(without), axis=0) for rows in (self.known.labels, before, after))
        change = metric(labels, after) - metric(labels, before)
        return change if self.known.scorer.best == "max" else -change


def hidden_labels(runs: ChangeRuns) -> Iterator[Finding]:
    """Does the change get at the test labels, or at a column that tells them?"""
    known = runs.known
    if known.own_leak:  # then her own predictions change with the labels too
        yield not_run("hidden_labels", "The change is not checked for leaks, because your own code has a failed check")
        return
    loaded = {*runs.again.get("loaded", ()), *runs.whole.get("loaded", ())}.difference(known.loaded)
    hidden = [name for name in runs.again.get("new", ()) if name in known.hidden]
    if reason := source_leak(known.sources, loaded, runs.code, known.unchanged):
        yield failed("hidden_labels", reason)
    elif hidden:
        text = f"The changed code uses {listed(hidden)}, which is hidden from the agents"
        allow = Option("allow_columns", tuple(hidden))
        yield failed("hidden_labels", text, "do without it, or allow it", allow, AGAIN).about(*hidden)
    elif _changes_with_labels(runs):
        yield failed("hidden_labels", f"{USES_LABELS} {NEW_LAG}" if runs.is_forecast else USES_LABELS)
    else:
        yield passed("hidden_labels", "The new predictions stay the same with other test labels")


def _changes_with_labels(runs: ChangeRuns) -> bool:
    if not agree(runs.predictions, runs.again["predictions"][:1]):
        return True
    # A forecast that looks ahead differs in the whole run too, and `future_rows` names that cause.
    return _sees_no_future(runs) and not agree(runs.predictions, runs.whole["predictions"])


def future_rows(runs: ChangeRuns) -> Iterator[Finding]:
    """Do the first forecasts stay the same without the later rows?"""
    is_stable = agree(runs.predictions, runs.again["predictions"][:1])
    if not runs.is_forecast or runs.known.own_leak or not is_stable:
        return
    if _sees_no_future(runs):
        yield passed("future_rows", "The first new forecasts stay the same without the later rows")
    else:
        yield failed("future_rows", USES_FUTURE)


def _sees_no_future(runs: ChangeRuns) -> bool:
    for other, (ours, theirs) in zip(runs.again["predictions"], runs.known.compared, strict=True):
        if not agree(runs.predictions[ours], [other[theirs]]):
            return False
    return True


def row_order(runs: ChangeRuns) -> Iterator[Finding]:
    """Does the gain survive if the test rows change places?"""
    if runs.known.own_leak or not runs.again.get("reordered"):
        return
    gain = runs.gain(runs.known.predictions, runs.predictions)
    if gain > 0 and runs.gain(*runs.again["reordered"]) < gain / 2:
        yield failed("row_order", USES_ORDER)


def whole_file(runs: ChangeRuns) -> Iterator[Finding]:
    """Does the changed file still run from top to bottom?"""
    failures = runs.whole.get("failures", ())[:MAX_FAILURES]
    if blocker := str(runs.whole.get("blocker", "")):
        yield failed("whole_file", blocker[:MAX_TEXT_LENGTH])
    elif not failures:
        yield passed("whole_file", "The changed file runs from top to bottom")
    for failure in failures:
        yield _describe_failure(failure)


def _describe_failure(failure: Result) -> Finding:
    error = str(failure["error"])[:MAX_TEXT_LENGTH]
    if failure["is_of_sandbox"]:
        text = f"Code that cannot run in the sandbox is not checked: {error}"
        finding = replace(not_run("whole_file", text, "run it after the pull"), effect="doubt")
    elif failure["is_essential"]:
        finding = failed("whole_file", f"With this change, your file fails above its score: {error}", "adapt that line")
    else:
        finding = doubt("whole_file", f"With this change, other code of yours fails: {error}", "adapt it")
    cell = None if failure["cell"] is None else int(failure["cell"])
    return finding.at(Place("", cell, int(failure["line"])))


def saved_model(runs: ChangeRuns) -> Iterator[Finding]:
    """Does the changed file save a model with the steps and settings of the scored one?"""
    why_not = runs.whole.get("why_not_saved")  # None if her own file does not save the scored model
    if why_not:
        yield failed("saved_model", str(why_not)[:MAX_REASON_LENGTH])
    elif why_not is not None:
        yield passed("saved_model", "The changed file saves the model that was scored")


def dropped_arguments(runs: ChangeRuns) -> Iterator[Finding]:
    """Has the scored model lost any of her arguments?"""
    dropped = runs.whole.get("dropped", ())[:MAX_ARGUMENTS]
    required = [str(text)[:MAX_ARGUMENT_LENGTH] for text, is_requirement in dropped if is_requirement]
    settings = [str(text)[:MAX_ARGUMENT_LENGTH] for text, is_requirement in dropped if not is_requirement]
    if required:
        fix = "ask for that back, unless your model no longer has to obey it"
        yield caution("dropped_arguments", f"The change drops {listed([*required, *settings])}", fix)
    elif settings:
        yield remark("dropped_arguments", f"The change drops {listed(settings)}")


CHECKS: list[Callable[[ChangeRuns], Iterator[Finding]]] = [
    hidden_labels,
    future_rows,
    row_order,
    whole_file,
    saved_model,
    dropped_arguments,
]


def holds_without_duplicates(runs: ChangeRuns) -> bool:
    """Return whether half of the gain remains on the test rows that a model cannot have memorised."""
    known = runs.known
    if not known.duplicates:
        return False
    with suppress(Exception):  # her metric may fail on the rest, such as one class or no row
        gain = runs.gain(known.predictions, runs.predictions)
        gain_on_unseen = runs.gain(known.predictions, runs.predictions, without=known.duplicates)
        return bool(gain_on_unseen >= gain / 2 > 0)
    return False
