"""`CaseList`: the cases of a queue as people, agents and screens read them. Values are loaded when they are used."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property, partial
from itertools import chain, islice
from math import nan
from typing import Any, NamedTuple, get_args
from warnings import warn

from hexdag_lab.core.base.errors import HexdagError, NotFinished, SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, size
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.explain.stage_progress import case_counts, describe_counts
from hexdag_lab.core.machine.queues.archive import with_only
from hexdag_lab.core.machine.queues.groups import case_ahead
from hexdag_lab.core.machine.queues.listing import INT_LISTING, copy_of, listed_keys
from hexdag_lab.core.machine.queues.table import graph_of, queue_of
from hexdag_lab.core.machine.queues.troubles import FLAG_ADVICE, describe_unhandled_messages
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.record import receives_in
from hexdag_lab.core.runs.cases import CaseRecord as CaseRow
from hexdag_lab.core.runs.cases import CaseState
from hexdag_lab.core.runs.ratings import FAILED, CaseCheck, Rating
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef
from hexdag_lab.serialization.case_keys import case_key
from hexdag_lab.serialization.changed_classes import with_new_defaults
from hexdag_lab.serialization.shown_fields import read_fields

from .item_cells import shown_text
from .item_frames import field_columns, frame_of, import_pandas
from .offered_rating import offer_rating
from .past_cases import whole_case, whole_row
from .step_list import RecordedStep
from .step_reader import StepReader

STATES: tuple[CaseState, ...] = get_args(CaseState)
REVIEW_FILTERS = ("good", "bad", "rated", "unrated", "fails_test")
MAX_SHOWN = 200_000  #: bytes of a value that screens read
_WORD = re.compile(rb"[a-z0-9]+")


class CaseReader(NamedTuple):
    """Reads the stored values and the steps of cases, as one viewer may see them."""

    read: Callable[[str, int, ValueRef], Any]
    viewer: str | None
    steps: Callable[[RunState], StepReader]


class Case:
    """One case of a queue, as it was when `Queue.cases` was read.

    Attributes:
        key: Its key, which is a text.
        state: "waiting", "running", "asking", "listening", "done", "failed" or "cancelled".
        version: The version that it runs on; None until it has begun.
        stage: Where it is, has failed or was cancelled; empty before its start and once it is done.
        cost: The dollars that it has cost, in all passes.
        is_estimate: Whether `cost` is an upper bound, because an answer was lost, or has had no usage so far.
        is_flagged: Whether its key came again with another value, which was not handled; or whether it has ended
            without reading one of its messages again.
        added_at: When it arrived, in unix seconds.
        group: The group that it belongs to; None if it stands alone.
        behind: The key of the case whose turn it is, while this one waits for that; else None.
        received_by: The key of the case that has taken it as a message; else None.

    Notes:
        When the class of a case's value changes:

        - A class from a notebook counts only if the stage names it.
        - If stages name it only in annotations, its edit is no change by itself, and comes along with the next edit of
          a stage.
        - Old values, results and messages get the default of a new field, also in nested records. That holds for
          dataclasses, pydantic models, attrs and named tuples. A factory runs at each reading.
        - In a named tuple, or a frozen dataclass with slots, put a new field last, because these are stored by
          position.
        - Old values lack a new field without a default, and a stage that reads it fails. Give it a default, apply that
          change, and retry.
        - If the class has moved to another module, its open cases fail, and the error says how to keep the old name.
          Meanwhile screens and `to_pandas()` show the stored fields, and `case.value` raises.

        On screens:

        - The lab stores a value's fields beside its pickle, so a reader needs none of your classes. Secrets are masked,
          and fields with `repr=False` are left out. If the fields take more than 8 kB compressed, long texts and lists
          are cut for the terminal and the coach.
    """

    def __init__(self, state: RunState, row: CaseRow, reader: CaseReader) -> None:
        self._run = state
        self._reader = reader
        self._row = row
        self._read_stored = partial(reader.read, f"case {row.key}", 0)
        self.key = row.key
        self.state = row.state
        self.version = row.version or None
        self.stage = row.stage
        self.cost = float(row.cost)
        self.is_estimate = row.estimated > 0
        self.is_flagged = row.has_changed
        self.added_at = row.added_at
        self.group = row.group or None
        self.received_by = row.received_by or None
        ahead = case_ahead(queue_of(state), row)
        self.behind = None if ahead is None else ahead.key

    @cached_property
    def run_state(self) -> RunState:
        """The run with this case's whole row, steps and calls.

        :meta private:"""
        if self._row.page is None:
            return self._run
        return with_only(self._run, whole_case(self._run, self.key, self._read_stored))

    @cached_property
    def row(self) -> CaseRow:
        """:meta private:"""
        return whole_row(self._row, self._read_stored)

    @property
    def stages(self) -> tuple[str, ...]:
        """The stages of its version, in order."""
        return graph_of(self._run, self.version or 0).stages

    @property
    def finished(self) -> tuple[str, ...]:
        """The stages that it has passed or skipped."""
        return tuple(stage for stage in self.stages if stage in self.row.results)

    @property
    def error(self) -> str | None:
        """Why it has failed; None if it has not."""
        failure = self.row.failure
        return None if failure is None else str(failure)

    @property
    def trace(self) -> str:
        """The traceback of its error."""
        failure = self.row.failure
        return "" if failure is None else failure.trace

    @property
    def value(self) -> Any:
        """What it was added with."""
        return self._read(self.row.value)

    @cached_property
    def results(self) -> dict[str, Any]:
        """Its own result of each stage that has made one."""
        return {stage: self._read(kept) for stage, kept in self._kept_results().items()}

    @property
    def actions(self) -> list[RecordedStep]:
        """Its actions that have really run, in all passes."""
        return self._reader.steps(self.run_state).actions(self.row.steps)

    @property
    def rating(self) -> Rating | None:
        """What a person has said about it with `Queue.rate`."""
        return queue_of(self._run).ratings.get(self.key)

    @property
    def offered_rating(self) -> Rating | None:
        """If it is not rated, the bad rating that follows from its corrected and rejected calls."""
        if self.rating is not None:
            return None
        state = self.run_state
        entries = (state.steps.entries[id_] for id_ in self.row.steps)
        actions = (entry for entry in entries if entry.intent.kind == "action" and not entry.is_replay)
        return offer_rating(state, list(map(self._reader.steps(state)._tool, actions)))

    @property
    def tests(self) -> dict[str, bool | None]:
        """Whether it passes each test that has run on it; None if it is not checked."""
        return {name: check.passed for name, check in self.checks.items()}

    @property
    def checks(self) -> dict[str, CaseCheck]:
        """Its `tests` in full: each has `passed`, `is_judge`, and `why` it has failed or is not checked."""
        columns = () if self.received_by else queue_of(self._run).tests  # a message is tested with its receiver
        return {column.test.name: check for column in columns if (check := column.check_of(self._row.number))}

    @property
    def status(self) -> str:
        """Its state in words, such as "listening in solve" or "waiting behind T1/1".

        :meta private:"""
        if self.received_by:
            return f"received by {self.received_by}"
        if self.behind:
            return f"{self.state} behind {self.behind}"
        return f"{self.state} in {self.stage}" if self.stage else self.state

    @property
    def warnings(self) -> list[str]:
        """Why it is flagged, which messages it leaves unhandled, and whether it holds its group.

        :meta private:"""
        warnings = []
        if unhandled := describe_unhandled_messages(self.row):
            warnings.append(unhandled)
        if self.is_flagged and not (unhandled and self.state == "done"):
            warnings.append(f"This key came again with another value, which was not handled. {FLAG_ADVICE}")
        if self.state == "failed" and self.group:
            warnings.append("It holds its group until it is retried or cancelled.")
        return warnings

    def review_cells(self) -> dict[str, str]:
        """Its rating and its tests as text, by column, without secrets.

        :meta private:"""
        cells = {}
        if (rating := self.rating) is not None:
            cells = {"rating": rating.value, "rated_by": rating.by}
            if not any(map(self._is_private, self.stages)):  # they may quote it
                cells |= {"note": shown_text(rating.note), "expect": shown_text(rating.expect or "")}
        labels = CaseList(self._run, self._reader).test_labels
        for name, check in self.checks.items():
            cells[f"test {labels[name]}"] = f"{check}: {check.why}" if check.why else str(check)
        return cells

    @property
    def value_text(self) -> str:
        """Its value for a screen: without secrets, and without reading a pickle.

        :meta private:"""
        source = queue_of(self._run).terms.source
        # An input has no `preview` option, so that of the first stage stands for it.
        return "" if self._is_private(source) or self._is_private(self.stages[0]) else self._text(self.row.value)

    @property
    def result_texts(self) -> dict[str, str]:
        """Its results for a screen.

        :meta private:"""
        return {stage: self._text(kept) for stage, kept in self._kept_results().items() if not self._is_private(stage)}

    def received_texts(self, stage: str) -> list[str]:
        """What the calls of `receive` in a stage have got, for a screen. A silence is an empty text.

        :meta private:"""
        steps = receives_in(self.run_state.steps.entries[id_] for id_ in self.row.steps)
        is_hidden = self._is_private(queue_of(self._run).terms.source) or self._is_private(self.stages[0])
        own = (step for step in steps if step.node == stage and not is_hidden)
        return [self._text(step.outcome.value) if step.outcome and step.intent.message else "" for step in own]

    def _kept_results(self) -> dict[str, ValueRef]:
        results = self.row.results
        return {stage: kept for stage in self.finished if (kept := results[stage].value) is not None}

    def _read(self, ref: ValueRef | None) -> Any:
        if ref is None:
            return None
        value = self._read_stored(ref)
        return with_new_defaults(value) if ref.codec == "pickle" else value

    def _read_for_table(self, ref: ValueRef | None) -> Any:
        """Return a value for a table. If its class is gone, the fields that were stored beside it stand in."""
        try:
            return self._read(ref)
        except SchemaError as error:
            fields = None if ref is None else read_fields(ref)
            return f"<{error}>" if fields is None else fields.data

    def _is_private(self, node: str) -> bool:
        if node in self.row.results and self.row.results[node].is_private:
            return True
        dag = self._run.versions[(self.version or 0) - 1].dag
        return node in dag and _has_preview_option(dag.nodes[node])

    def _text(self, ref: ValueRef | None) -> str:
        if ref is None:
            return ""
        if (fields := read_fields(ref)) is not None:
            return shown_text(fields.data)
        if ref.codec not in DATA_CODECS or ref.size > MAX_SHOWN:
            return f"<a value of {size(ref.size)}>"
        try:
            return shown_text(self._read(ref))
        except (HexdagError, OSError) as error:
            return f"<{error}>"

    def _matches(self, search: str) -> bool:
        """Whether the case contains `search`. Only shown text counts, so a search cannot spell out a secret."""
        if any(search in text.casefold() for text in (self.key, shown_text(self.group or ""), self.error or "")):
            return True
        row = self.row
        if not any(_may_contain(kept, search) for kept in (row.value, *(end.value for end in row.results.values()))):
            return False
        return any(search in text.casefold() for text in (self.value_text, *self.result_texts.values()))

    def __repr__(self) -> str:
        version = f", v{self.version}" if self.version else ""
        error = f": {self.error}" if self.state == "failed" else ""
        return safe_line(f"<Case {self.key}: {self.status}{version}{error}>")


def _may_contain(ref: ValueRef | None, search: str) -> bool:
    """Rule out most values by their bytes, since masking the secrets of each would take most of a search."""
    if ref is None:
        return False
    if ref.codec != "json" or ref.inline is None or not search.isascii() or "ss" in search:  # "ß" folds to that
        return True
    stored = ref.inline.lower()
    return all(word in stored for word in _WORD.findall(search.encode()))


def _has_preview_option(spec: NodeSpec) -> bool:
    """Whether a node sets `preview=`. A spec from the journal has that option only in its source."""
    return spec.preview not in (None, True) or (spec.source is not None and "preview" in dict(spec.source.options))


def _history_frame(cases: Sequence[Case]) -> Any:
    """Return the columns of `CaseList.to_pandas` that say when and how each case was handled."""
    rows = [case._row for case in cases]
    # Each case would otherwise keep all its steps in memory, which it has read from the archive.
    actions = [Case(case._run, case._row, case._reader).actions for case in cases]
    # No lists and no time zone: with those, `to_sql`, `drop_duplicates` and `to_excel` refuse the whole table.
    columns: dict[str, list[Any]] = {
        "seconds": [row.facts.seconds for row in rows],
        "waited": [row.facts.waited for row in rows],
        "first_version": [row.facts.version or None for row in rows],
        "has_failed": [row.facts.has_failed for row in rows],
        "overruled": [row.facts.is_overruled for row in rows],
        "automatic": [row.is_automatic for row in rows],
        "actions": [", ".join(action.name for action in own) for own in actions],
        "approvers": [", ".join(sorted({name for action in own for name in action.approved_by})) for own in actions],
    }
    frame = frame_of([row.key for row in rows], columns)
    for place, name in enumerate(("added_at", "began_at", "ended_at")):
        times = [getattr(row, name) or nan for row in rows]
        frame.insert(place, name, import_pandas().to_datetime(times, unit="s"))
    return frame


class CasePage(NamedTuple):
    """Some cases, and how many match in all."""

    cases: list[Case]
    total: int


class CaseList(Mapping[str, Case]):
    """The cases of a queue by key, in the order of their arrival. It is a snapshot, and 17 finds "17"."""

    def __init__(self, state: RunState, reader: CaseReader) -> None:
        self._run = state
        self._reader = reader
        self._queue = queue_of(state)

    def __len__(self) -> int:
        return self._queue.total

    def __iter__(self) -> Iterator[str]:
        return chain.from_iterable(self._queue.arrivals)

    def __getitem__(self, key: object) -> Case:
        try:
            row = self._queue.case(case_key(key))
        except SchemaError:
            row = None
        if row is None:
            raise KeyError(key)
        return Case(self._run, row, self._reader)

    def find(self, key: object) -> Case:
        """Return the case that a user has named. Raises `SchemaError`.

        :meta private:"""
        try:
            return self[key]
        except KeyError:
            known = f"its newest is {self._queue.key_at(len(self) - 1)!r}" if self else "it has none yet"
            raise SchemaError(f"queue {self._run.run} has no case {brief(key)}; {known}") from None

    @property
    def counts(self) -> dict[str, int]:
        """The number of cases in each state that has any."""
        return case_counts(self._run)

    @property
    def test_labels(self) -> dict[str, str]:
        """The head of each test's column, by its name.

        :meta private:"""
        return {column.test.name: column.label for column in self._queue.tests}

    @property
    def review_counts(self) -> dict[str, int]:
        """How many cases are "good", "bad" or "rated", are done but "unrated", and how many "fails_test" finds."""
        rated = [self[key] for key in self._queue.ratings]
        good = sum(rating.value == "good" for rating in self._queue.ratings.values())
        unrated = self._queue.count("done") - self._queue.received - sum(case.state == "done" for case in rated)
        counts = {"good": good, "bad": len(rated) - good, "rated": len(rated), "unrated": unrated}
        return counts | {"fails_test": len(self._failing())}

    def _failing(self) -> set[int]:
        return {number for column in self._queue.tests for number in column.numbers_with(FAILED)}

    def page(self, *, only: str = "", search: str = "", start: int = 0, size: int = 50) -> CasePage:
        """Return some `cases`, the newest first, and the `total` of those that match.

        Args:
            only: A state, "flagged", "good", "bad", "rated", "unrated" or "fails_test".
            search: A text in the key, the group, the value, a result or the error, in upper or lower case.
            start: How many of them to skip.
            size: The most that are returned.
        """
        totals = {"": len(self), "flagged": self._queue.changed} | dict.fromkeys(STATES, 0) | self.counts
        if only in REVIEW_FILTERS:
            totals |= self.review_counts
        if only not in totals:
            raise ValueError(f"only must be one of {', '.join(STATES + REVIEW_FILTERS)} and flagged, not {only!r}")
        # The count ends the scan at the last match.
        keys: Iterable[str] = islice(self._newest_keys(only), totals[only])
        total = totals[only]
        if search := search.strip().casefold():
            matching = [key for key in keys if self[key]._matches(search)]
            keys = matching
            total = len(matching)
        return CasePage([self[key] for key in islice(keys, start, start + size)], total)

    def _newest_keys(self, only: str) -> Iterable[str]:
        """The keys of the cases that match the filter `only`, newest first; all keys if it is empty."""
        queue = self._queue
        if only in ("running", "asking", "listening", "failed"):  # these are never archived, and may be very old
            rows = [row for row in queue.cases.values() if row.state == only]
            return [row.key for row in sorted(rows, key=lambda row: -row.number)]
        keys = map(queue.key_at, reversed(range(queue.total)))
        if only == "fails_test":
            return map(queue.key_at, sorted(self._failing(), reverse=True))
        if only in ("good", "bad", "rated"):
            rated = {key for key, rating in queue.ratings.items() if only in (rating.value, "rated")}
            return (key for key in keys if key in rated)
        if only == "unrated":
            unrated = (self[key] for key in keys if key not in queue.ratings)
            return (case.key for case in unrated if case.state == "done" and not case.received_by)
        if only == "flagged":
            return (key for key in keys if self[key].is_flagged)
        return (key for key in keys if not only or self[key].state == only)

    def results_of(self, stage: str) -> dict[str, Any]:
        """Return the results of one stage by key.

        :meta private:"""
        kept_results = ((case, case._kept_results().get(stage)) for case in self.values())
        return {case.key: case._read(kept) for case, kept in kept_results if kept is not None}

    def listed_in(self, listing: ValueRef) -> dict[Any, Any]:
        """Return the values of the cases that a poll has listed, by key. Raises `NotFinished` if they were too many.

        :meta private:"""
        keys = listed_keys(self._queue, listing)
        if keys is None:
            raise NotFinished(f"{self._queue.terms.source} has listed too many cases to keep; read cases[key].value")
        if copy_of(listing):
            problem = f"this result of {self._queue.terms.source} is no longer stored, so it is rebuilt from its cases"
            warn(f"{problem}, whose keys and values may differ. The next poll stores it again", stacklevel=2)
        key_type = int if listing.codec == INT_LISTING else str
        return {key_type(key): self[key].value for key in keys}

    def to_pandas(self) -> Any:
        """Return a DataFrame by key: state, stage, version, cost, error, flagged, value, and each stage's result.

        The fields of values and results also get columns of their own, such as "triage.category". So does each test,
        and once a case is rated, there are rating, note, expect and rated_by. If a cost is only an upper bound, the
        column is_estimate marks it. A queue with groups also has group and received_by.

        For charts, there are added_at, began_at and ended_at in UTC; the seconds of work, and those that it has waited
        for people; first_version, has_failed, overruled and automatic, as `Queue.health` counts them; and the names
        of its actions and their approvers, with commas. If a stage or a test has that name, the column gets " (case)".
        """
        cases = list(self.values())
        columns = {name: [getattr(case, name) for case in cases] for name in ("state", "stage", "version", "cost")}
        if any(case.is_estimate for case in cases):
            columns["is_estimate"] = [case.is_estimate for case in cases]
        if self._queue.terms.group:
            columns["group"] = [case.group for case in cases]
            columns["received_by"] = [case.received_by for case in cases]
        columns["error"] = [case.error for case in cases]
        columns["flagged"] = [case.is_flagged for case in cases]
        columns["value"] = [case._read_for_table(case.row.value) for case in cases]
        columns |= field_columns("value", columns["value"])
        if self._queue.ratings:
            for name, field in {"rating": "value", "note": "note", "expect": "expect", "rated_by": "by"}.items():
                columns[name] = [getattr(case.rating, field, None) for case in cases]
        stages = chain(graph_of(self._run).stages, *(case.stages for case in cases))
        for stage in dict.fromkeys(stages):
            name = f"{stage} (stage)" if stage in columns else stage
            columns[name] = [case._read_for_table(case._kept_results().get(stage)) for case in cases]
            columns |= field_columns(name, columns[name])
        for name, label in self.test_labels.items():
            columns[f"{name} (test)" if label in columns else label] = [case.tests.get(name) for case in cases]
        frame = frame_of(list(self), columns).rename_axis("key")
        history = _history_frame(cases)
        for name in history:
            frame[f"{name} (case)" if name in columns else name] = history[name].array
        return frame

    def __str__(self) -> str:
        states = describe_counts(self._run)
        return f"{counted(len(self), 'case')}: {states}" if self else "no cases"

    def __repr__(self) -> str:
        return f"<CaseList of {self._run.run}, {self}>"
