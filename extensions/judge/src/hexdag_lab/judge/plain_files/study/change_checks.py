"""The checks of a proposed change: the probes that an edit gets too, and those that only a study needs."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.evidence.finding import AGAIN, Finding, Option, caution, doubt, failed, not_run, passed, remark
from hexdag_lab.judge.plain_files.probes import run_probes
from hexdag_lab.judge.plain_files.probes.probed_change import Disturbance, DisturbedPredictions, agree, gain_of
from hexdag_lab.judge.plain_files.rows.labels import Array
from hexdag_lab.judge.plain_files.running.replay.inputs import LeaksInput
from hexdag_lab.judge.plain_files.running.replay.leak_checks import source_leak

from .experiment import Result

# Changed code has written some of these texts, and the findings have to fit into an event.
MAX_FAILURES = 5
MAX_TEXT_LENGTH = 200
MAX_ARGUMENTS = 25
MAX_ARGUMENT_LENGTH = 80
OTHER_DRAWS = (
    "The change sets another global seed, or draws more or fewer random numbers above the split, and a study cannot "
    "follow that. Make the change in your file yourself, and check that edit."
)
NO_OTHER_LEVEL = "A use of the mean of the test labels is not ruled out, because they could only be shuffled"


class ChangeRuns(NamedTuple):
    """What the runs of a change on the test rows have given. It is a `ProbedChange`.

    Attributes:
        code: The text of all its cells and modules that may change.
        predictions: What it predicts with the labels hidden.
        again: What `FileExperiment.predict_again` returns: the same with other hidden labels, and so on.
        whole: What `FileExperiment.run_whole` returns: the file as the user will run it.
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

    @property
    def gain(self) -> float:
        """How much better the change scores on the test rows."""
        return self.gain_between(self.known.predictions, self.predictions)

    @property
    def may_gain_by_order(self) -> bool:
        """Whether it gains, and has predicted otherwise with the test rows in another order, or has failed on them."""
        is_open = bool(self.again.get("reordered") or self.again.get("lacks_other_order"))
        return is_open and not self.known.own_leak and self.gain > 0

    @property
    def why_not_saved(self) -> str | None:
        """Why the changed file does not save the scored model; None if the user's own file does not either."""
        why_not = self.whole.get("why_not_saved")
        return None if why_not is None else str(why_not)

    @property
    def has_other_draws(self) -> bool:
        """Whether the whole file predicts otherwise, and has other random numbers than experiments get."""
        return bool(self.whole.get("has_other_draws")) and not agree(self.predictions, self.whole["predictions"])

    def gain_between(self, before: Array, after: Array, *, without: Sequence[int] = ()) -> float:
        """Return how much better some predictions score than others, `without` the test rows at some positions."""
        labels, before, after = (np.delete(rows, list(without), axis=0) for rows in (self.known.labels, before, after))
        return gain_of(self.known.scorer, labels, before, after)

    def predict(self, disturbance: Disturbance) -> list[DisturbedPredictions]:
        """Return the runs that the nodes have made with a disturbance."""
        if self.known.own_leak:  # then the user's own predictions change too
            return []
        match disturbance:
            case "false_labels":
                return self._with_false_labels()
            case "later_rows":
                return self._without_later_rows() if self.is_forecast else []
            case "row_order":
                if not self.again.get("reordered"):
                    return []
                of_base, disturbed = self.again["reordered"]
                return [DisturbedPredictions(self.predictions, disturbed, of_base)]

    def _reshuffled(self) -> DisturbedPredictions:
        return DisturbedPredictions(self.predictions, self.again["predictions"][0])

    def _with_false_labels(self) -> list[DisturbedPredictions]:
        """Pair the change's predictions with those that it makes when the test rows have other labels."""
        if any(label_sources(self)):  # that finding says more
            return []
        # A forecast that looks ahead differs in the whole run too, and the probe of the later rows names that cause.
        if not all(run.is_stable for run in self._without_later_rows()):
            return [self._reshuffled()]
        with_true_labels = [] if self.has_other_draws else self.whole["predictions"]  # `whole_file` names that cause
        with_other_labels = [*with_true_labels, *self.again.get("at_other_level", ())]
        return [self._reshuffled(), *(DisturbedPredictions(other, self.predictions) for other in with_other_labels)]

    def _without_later_rows(self) -> list[DisturbedPredictions]:
        pairs = zip(self.again["predictions"], self.known.compared, strict=True)
        if not self._reshuffled().is_stable:  # the labels are why they differ
            return []
        return [DisturbedPredictions(self.predictions[ours], other[theirs]) for other, (ours, theirs) in pairs]


def label_sources(runs: ChangeRuns) -> Iterator[Finding]:
    """Does the change open something that has the test labels, or use a column that tells them?"""
    known = runs.known
    if known.own_leak:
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


def other_level(runs: ChangeRuns) -> Iterator[Finding]:
    """Report it if the change has not run on test labels with another mean. A shuffle keeps their mean."""
    if not runs.known.own_leak and (runs.known.lacks_other_level or runs.again.get("lacks_other_level")):
        yield not_run("hidden_labels", NO_OTHER_LEVEL, "look in the diff for a use of the test labels")


def whole_file(runs: ChangeRuns) -> Iterator[Finding]:
    """Does the changed file still run from top to bottom, and evaluate as before?"""
    failures = runs.whole.get("failures", ())[:MAX_FAILURES]
    if blocker := str(runs.whole.get("blocker") or runs.whole.get("other_evaluation", "")):
        yield failed("whole_file", blocker[:MAX_TEXT_LENGTH])
    elif runs.has_other_draws:
        yield failed("whole_file", OTHER_DRAWS)
    elif not failures:
        yield passed("whole_file", "The changed file runs from top to bottom")
    for failure in failures:
        yield _describe_failure(failure)


def _describe_failure(failure: Result) -> Finding:
    """Convert a failure in the run of the whole changed file into a finding at its line."""
    error = str(failure["error"])[:MAX_TEXT_LENGTH]
    if failure["is_of_sandbox"]:
        text = f"Code that cannot run in the sandbox is not checked: {error}"
        finding = replace(not_run("whole_file", text, "run it after the pull"), effect="doubt")
    elif failure["is_essential"]:
        finding = failed("whole_file", f"With this change, your file fails above its score: {error}", "adapt that line")
    elif failure.get("only_shows", True):  # a study of 0.5 has not noted that
        finding = doubt("whole_file", f"With this change, other code of yours fails: {error}", "adapt it")
    else:  # as for an edit: a change that breaks the file must not be kept for its score
        fix = "keep what that code uses, or adapt it after the pull and check the file"
        finding = failed("whole_file", f"With this change, other code of yours fails: {error}", fix)
    cell = None if failure["cell"] is None else int(failure["cell"])
    return finding.at(Place("", cell, int(failure["line"])))


def dropped_arguments(runs: ChangeRuns) -> Iterator[Finding]:
    """Has the scored model lost any of the user's arguments?"""
    dropped = runs.whole.get("dropped", ())[:MAX_ARGUMENTS]
    required = [str(text)[:MAX_ARGUMENT_LENGTH] for text, is_requirement in dropped if is_requirement]
    settings = [str(text)[:MAX_ARGUMENT_LENGTH] for text, is_requirement in dropped if not is_requirement]
    if required:
        fix = "ask for that back, unless your model no longer has to obey it"
        yield caution("dropped_arguments", f"The change drops {listed([*required, *settings])}", fix)
    elif settings:
        yield remark("dropped_arguments", f"The change drops {listed(settings)}")


CHECKS: list[Callable[[ChangeRuns], Iterator[Finding]]] = [
    label_sources,
    run_probes,
    other_level,
    whole_file,
    dropped_arguments,
]


def check_change(runs: ChangeRuns) -> list[Finding]:
    """Return all findings. The first failed one is the reason of the verdict, and a file that fails saves nothing."""
    findings = (finding for check in CHECKS for finding in check(runs))
    return sorted(findings, key=lambda finding: finding.check in ("saved_model", "dropped_arguments"))


def holds_without_duplicates(runs: ChangeRuns) -> bool:
    """Return whether half of the gain remains on the test rows that a model cannot have memorised."""
    known = runs.known
    if not known.duplicates:
        return False
    with suppress(Exception):  # the user's metric may fail on the rest, such as one class or no row
        gain_on_unseen = runs.gain_between(known.predictions, runs.predictions, without=known.duplicates)
        return bool(gain_on_unseen >= runs.gain / 2 > 0)
    return False
