"""Compares new rows with the training rows, first as the model gets them, and then above each step that both pass."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cached_property
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.base.wording import counted, listed
from hexdag_lab.judge.plain_files.rows.labels import Array, are_equal, as_array, length, take
from hexdag_lab.judge.plain_files.rows.rows import frame_of
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit
from hexdag_lab.judge.plain_files.running.tracing.models import wrapped_by

from .input_mistake import (
    MAX_NAMED_COLUMNS,
    WrongInput,
    fitted_again,
    quote_columns,
    quote_text,
    spell_number,
    spell_range,
)
from .new_rows import MAX_COMPARED_ROWS, NewRows
from .plausible_values import (
    FAR_DISTANCE,
    MIN_SHIFT,
    MIN_TABLE_ROWS,
    SUSPECT_DISTANCE,
    TYPED_DISTANCE,
    are_alike,
    suits,
    typical_row,
)
from .training_table import (
    CategoryCodes,
    NumberTable,
    TrainingStep,
    TrainingTable,
    are_close,
    are_round,
    as_numbers,
    equal_columns,
    is_narrow,
    width_of,
)
from .transformer_flow import Transform, TransformerFlow, fitted_afresh
from .whole_inputs import find_refit_of_wide_rows, find_skipped_pipeline


def find_wrong_inputs(new: NewRows) -> WrongInput | None:
    """Return the first difference that is proven, or else the first that is suspected."""
    if new.bypasses_pipeline:
        return find_skipped_pipeline(new)
    if not is_narrow(new.fit.features) or not is_narrow(new.use.features):
        return find_refit_of_wide_rows(new)
    comparison = _InputComparison(new, new.tables.of(new.fit), new.use)
    found = list(comparison.refusal() if new.is_refused else comparison.differences())
    return min(found, key=lambda wrong: not wrong.is_proven, default=None)


class _InputComparison:
    """The new rows that one call gets, beside the training rows in the same place."""

    def __init__(self, new: NewRows, training: TrainingTable, call: Transform) -> None:
        self._new = new
        self._training = training
        self._call = call
        self._given = NumberTable(call.features)

    @cached_property
    def _values(self) -> Array:
        """The new rows, with each column in the place where it is used."""
        given = self._given
        if self._training.names and set(self._training.names) <= set(given.names) and self._takes_by_name:
            return as_numbers(given.frame[self._training.names])
        return given.values

    @cached_property
    def _typical(self) -> Array:
        return typical_row(self._values)

    @cached_property
    def _takes_by_name(self) -> bool:
        """Whether the call has got other columns than in training, and finds its own among them."""
        if self._given.names == self._training.names:
            return False
        if self._call is not self._new.use or set(self._given.names) != set(self._training.names):
            return True  # a transformer of scikit-learn raises an error otherwise
        with suppress(Exception):  # the user's model
            rows = take(self._training.table, self._training.rows[:MAX_COMPARED_ROWS])
            predict = getattr(self._call.estimator, self._call.method)
            return are_equal(as_array(predict(rows)), as_array(predict(rows[self._given.names])))
        return True

    def _named(self, positions: Iterable[int]) -> tuple[str, ...]:
        return tuple(filter(None, (self._training.known_names[position] for position in positions)))

    def _spell(self, position: int) -> str:
        earlier = [one.name for one in self._training.earlier_values(position) if one.name]
        return quote_columns(self._named([position]) or earlier) or f"column {position}"

    # -- a call that has raised an error

    def refusal(self) -> Iterator[WrongInput]:
        """Yield what is wrong with rows that were refused."""
        training, given = self._training, self._given
        names = training.known_names
        if given.names and all(names) and given.names != names:
            yield self._other_columns(names)
        elif given.width != training.width and np.ndim(given.table) == 2:
            text = f"have {counted(given.width, 'column')}, and the training rows have {training.width}"
            steps = [step.name for step in training.steps if step.source.width == given.width]
            if steps:
                yield WrongInput(f"skip the {steps[0]}: they {text}", f"pass them through the same {steps[0]}")
            else:
                yield WrongInput(text, "give them the columns of the training rows, in their order")
        elif given.width == training.width:
            columns = [column for _, column in given.frame.items()]
            numeric = [position for position in range(given.width) if not np.isnan(training.values[:, position]).any()]
            if texts := [position for position in numeric if _has_text(columns[position])]:
                text = f"skip the encoding of {self._spell(texts[0])}, which is still a text"
                yield WrongInput(text, "encode it with the codes of the training rows", self._named(texts))
            elif gaps := [position for position in numeric if columns[position].isna().any()]:
                yield self._gaps(gaps)

    def _other_columns(self, names: list[str]) -> WrongInput:
        """Describe how the new rows' columns differ from `names`: some are missing, extra or in another order."""
        given = self._given.names
        if missing := [name for name in names if name not in given]:
            advice = "make each column as for the training rows"
            if self._new.calls("get_dummies"):
                advice = "get_dummies knows only the categories that it sees, so use a fitted OneHotEncoder"
            return WrongInput(f"lack {quote_columns(missing)}", advice, tuple(missing))
        if extra := [name for name in given if name not in names]:
            text = f"have {quote_columns(extra)}, which the training rows do not"
            return WrongInput(text, "select the columns of the training rows", tuple(extra))
        return self._other_order(given)

    # -- a call that has taken the rows

    def differences(self) -> Iterator[WrongInput]:
        """Yield what is wrong with the rows here, or at an earlier step."""
        training = self._training
        if self._values.shape[1] != training.width:
            return
        left = list(range(training.width))
        for step in training.steps:
            calls = self._calls_like(step)
            if calls:
                left = [position for position in left if position not in step.columns]
                yield from self._compare_calls(step, calls)
        if self._call is self._new.use:
            yield from self._unfilled_gaps()
        if left:
            yield from self._order_by_names()
            yield from self._extra_steps(left)
            yield from self._missing_steps(left)
            yield from self._other_codes(left)
            yield from self._order_by_values(left)

    @cached_property
    def _transforms(self) -> list[tuple[Transform, Array]]:
        """The earlier calls that have transformed as many rows, with their output."""
        calls = self._new.tables.transforms_before(self._call.clock)
        alike = (call for call in calls if length(call.output) == length(self._call.features))
        outputs = ((call, NumberTable(call.output).values) for call in alike if is_narrow(call.output))
        # The 0 that an encoder has given to another example may equal a value of this one by chance.
        return [
            (call, output)
            for call, output in outputs
            if len(output) >= MIN_TABLE_ROWS or not are_round(output) or self._new.may_come_from(call.clock)
        ]

    def _calls_like(self, step: TrainingStep) -> list[Transform]:
        """The calls that have made the same columns of the new rows as a step has made of the training rows."""
        values = self._values[:, list(step.columns)]
        return [
            call
            for call, output in self._transforms
            if type(call.estimator) is type(step.fit.estimator)
            and output.shape[1] == width_of(step.call.output)
            and are_close(values, output[:, list(step.columns.values())])
        ]

    def _compare_calls(self, step: TrainingStep, calls: list[Transform]) -> Iterator[WrongInput]:
        # One encoder often serves several columns, and in a single row their codes may be equal.
        refits = [self._refit(step, call) for call in calls]
        if all(refits):
            yield from filter(None, refits[:1])
        elif is_narrow((call := calls[refits.index(None)]).features):
            yield from _InputComparison(self._new, step.source, call).differences()

    def _refit(self, step: TrainingStep, call: Transform) -> WrongInput | None:
        """Return a mistake if the new rows pass a step that was fitted again, and so get other values."""
        fit = self._new.tables.fit_of(call)
        if fit is None or fit is step.fit or "partial_fit" in (fit.method, step.fit.method):
            return None
        values = TransformerFlow(self._new.tables.checked.trace.flow)
        expected = _transformed_by(step.fit, call.features)
        if expected is None or not is_narrow(expected) or values.have_same_values(fit.features, step.fit.features):
            return None
        scored = (one.use.features for one in self._new.tables.checked.evaluations if one.use is not None)
        if fit.output is not None and any(values.have_same_values(fit.output, rows) for rows in scored):
            return None  # `refitted_on_test` reports that fit
        ours = list(step.columns)
        wanted = NumberTable(expected).values[:, list(step.columns.values())]
        if are_close(wanted, self._values[:, ours]):
            return None
        is_on_new_rows = values.have_same_values(fit.features, call.features)
        is_shifted = (np.abs(wanted - self._values[:, ours]) > MIN_SHIFT * self._training.spread[ours]).any()
        if not is_on_new_rows and not is_shifted:
            return None
        wrong = fitted_again(step.fit, is_on_new_rows=is_on_new_rows)
        # Another mean in a few gaps seldom matters.
        return wrong._replace(columns=self._named(ours), is_proven=not step.name.endswith("Imputer"))

    def _missing_steps(self, positions: list[int]) -> Iterator[WrongInput]:
        """Yield a mistake for each column whose new values look raw, although the training rows were transformed."""
        distance = self._training.distance(self._typical)
        far = [position for position in positions if distance[position] >= SUSPECT_DISTANCE]
        for position in sorted(far, key=lambda position: -distance[position]):
            value = self._typical[position]
            earlier = self._training.earlier_values(position)
            raw = next((one for one in earlier if suits(value, one.values)), None)
            if raw is None or self._is_output(value):
                continue
            is_typed = are_round(np.array(value))
            if not is_typed and (distance[position] < TYPED_DISTANCE or are_round(raw.values)):
                continue
            is_raw = self._which_are_raw(raw.steps, positions)
            if sum(is_raw.values()) * 2 <= len(is_raw):  # the other columns have had that step, so this is an outlier
                continue
            column = self._training.values[:, position]
            text = (
                f"skip {listed(raw.steps)}: {self._spell(position)} is {spell_number(value)}, "
                f"and {spell_range(column)} in the training rows"
            )
            is_copied = len(self._values) >= MIN_TABLE_ROWS  # a median is no outlier
            is_proven = distance[position] >= (TYPED_DISTANCE if is_typed or is_copied else FAR_DISTANCE)
            skipping = self._named(other for other in is_raw if is_raw[other])
            yield WrongInput(
                text, "pass them through the same steps, or put these into a Pipeline", skipping, is_proven
            )

    def _is_output(self, value: float) -> bool:
        """Whether a transformer has returned a number, as for one row of a table that was scaled whole."""
        outputs = (call.output for call in self._new.tables.transforms_before(self._call.clock))
        arrays = (output for output in outputs if isinstance(output, np.ndarray) and output.dtype.kind == "f")
        return not are_round(np.array(value)) and any((array == value).any() for array in arrays)

    def _which_are_raw(self, steps: tuple[str, ...], positions: list[int]) -> dict[int, bool]:
        """Of the columns with some steps, those whose value suits only the state before them, or only that after."""
        distance = self._training.distance(self._typical)
        is_raw = {}
        for position in positions:
            for earlier in self._training.earlier_values(position):
                value = self._typical[position]
                if earlier.steps != steps or np.isnan(value):
                    continue
                is_computed = are_round(earlier.values) and not are_round(np.array(value))
                if distance[position] and suits(value, earlier.values):
                    is_raw[position] = True
                elif distance[position] < FAR_DISTANCE and (is_computed or not suits(value, earlier.values)):
                    is_raw[position] = False
        return is_raw

    def _extra_steps(self, positions: list[int]) -> Iterator[WrongInput]:
        """Yield a mistake if the new rows pass a transformer that the training rows did not, or pass it twice."""
        training = self._training
        for call, output in self._transforms:
            fit = self._new.tables.fit_of(call)
            if fit is None or not is_narrow(fit.features) or width_of(call.features) != output.shape[1]:
                continue
            before = NumberTable(call.features).values
            learned = self._new.tables.of(fit)
            for ours, theirs in equal_columns(self._values, output).items():
                if ours not in positions or (output.shape[1] == training.width and ours != theirs):
                    continue
                shift = np.median(np.abs(output[:, theirs] - before[:, theirs]))
                has_same_units = are_alike(learned.values[:, theirs], training.values[:, ours])
                if has_same_units and shift > training.spread[ours] / 2:
                    name = type(call.estimator).__name__
                    text = f"pass the {name}, which the training rows did not"
                    if any(step.fit is fit for step in self._new.tables.of(self._new.fit).steps):
                        text = f"pass the {name} twice"
                    elif wrapped_by(self._new.fit.estimator) is not None:
                        text = f"pass the {name} before the pipeline, which has learned from raw values"
                    yield WrongInput(text, "leave that call out")
                    return

    def _unfilled_gaps(self) -> Iterator[WrongInput]:
        if wrapped_by(self._call.estimator) is not None:  # a pipeline may fill them
            return
        gaps = np.flatnonzero(np.isnan(self._values).any(axis=0)).tolist()
        if filled := [position for position in gaps if self._training.was_filled(position)]:
            yield self._gaps(filled)

    def _gaps(self, positions: list[int]) -> WrongInput:
        text = f"have gaps in {self._spell(positions[0])}, and the training rows have none"
        if self._training.was_filled(positions[0]):
            text = f"skip the imputation of {self._spell(positions[0])}"
        return WrongInput(text, "fill the gaps with the values of the training rows", self._named(positions))

    # -- the order of the columns

    @cached_property
    def _sources(self) -> list[pd.DataFrame]:
        """The tables that the rows were made of: those whose numbers they have."""
        sources = []
        for table in filter(is_narrow, self._new.sources):
            source = frame_of(table, self._given.rows)
            numbers = as_numbers(source)
            shared = equal_columns(numbers, self._values)
            count = np.isfinite(numbers).any(axis=0).sum()
            if len(shared) * 2 > count or (len(source) >= MIN_TABLE_ROWS and any(np.ptp(numbers[:, list(shared)], 0))):
                sources.append(source)
        return sources

    def _order_by_names(self) -> Iterator[WrongInput]:
        """Yield a mistake if the names of the new rows' columns show that they are in another order."""
        if self._training.names and self._given.names and self._takes_by_name:
            return
        orders = [self._given.names] if self._given.names else map(self._names_in, self._sources)
        for order in orders:
            if not any(order):
                continue
            names = self._training.known_names
            moved = [place for place, name in enumerate(order) if name and name in names and name != names[place]]
            if len(moved) > 1 and all(names[place] for place in moved):
                yield self._other_order(order)

    def _names_in(self, source: pd.DataFrame) -> list[str]:
        """The names that a table has for the columns of an array. Equal columns cannot be told apart."""
        numbers = as_numbers(source)
        found = equal_columns(self._values, numbers)
        ours = Counter(found.values())
        theirs = Counter(equal_columns(numbers, self._values).values())
        names = [""] * self._training.width
        for position, other in found.items():
            if ours[other] == theirs[position] == 1 and isinstance(source.columns[other], str):
                names[position] = source.columns[other]
        return names

    def _other_order(self, order: list[str]) -> WrongInput:
        names = self._training.known_names
        moved = [place for place, name in enumerate(order) if name and name in names and name != names[place]]
        misplaced = quote_columns([order[moved[0]]])
        text = f"have their columns in another order: {misplaced} stands where {self._spell(moved[0])} belongs"
        return WrongInput(text, "select the columns in the order of the training rows", self._named(moved))

    def _order_by_values(self, positions: list[int]) -> Iterator[WrongInput]:
        """Yield a mistake if values without names seem to be in another order: each suits only another column."""
        training = self._training
        distance = training.distance(self._typical)
        if self._given.names or distance[positions].max() < FAR_DISTANCE / 2:
            return
        from scipy.optimize import linear_sum_assignment  # slow to load, and seldom needed

        places = [position for position in positions if training.spread[position]]
        distances = np.array([training.distance(self._typical[position])[places] for position in places])
        # Of orders that suit equally well, the one that moves the fewest.
        rows, columns = linear_sum_assignment(distances + 1e-6 * (1 - np.eye(len(places))))
        outside = [position for position in places if distance[position] > 0]
        if len(outside) < 2 or distances[rows, columns].max() > SUSPECT_DISTANCE / 4:
            return
        worst = max(places, key=lambda position: distance[position])
        text = (
            f"have their values in another order: {self._spell(worst)} is {spell_number(self._typical[worst])}, "
            f"which looks like a value of {self._spell(places[columns[places.index(worst)]])}"
        )
        order = quote_columns(self._named(range(training.width)), most=2 * MAX_NAMED_COLUMNS)
        advice = f"keep the order of the training rows: {order}".removesuffix(": ")
        yield WrongInput(text, advice, self._named(outside), distance[worst] >= FAR_DISTANCE)

    # -- categories

    def _other_codes(self, positions: list[int]) -> Iterator[WrongInput]:
        """Yield a mistake for each column whose categories get other numbers than in the training rows."""
        for position, codes in self._training.codes.items():
            if position not in positions or self._new.overrides(codes.column, *self._named([position])):
                continue
            sources = (source[codes.column] for source in self._sources if codes.column in source)
            found = [self._miscoded(position, codes, texts) for texts in sources if _has_text(texts)]
            if found and all(found):
                yield from filter(None, found[:1])
            elif not found:
                yield from self._other_maps(position, codes)

    def _miscoded(self, position: int, codes: CategoryCodes, texts: pd.Series[Any]) -> WrongInput | None:
        """Return a mistake if a category in `texts` has another number than in the training rows."""
        pairs = {(text, number) for text, number in zip(texts, self._values[:, position], strict=True)}
        numbers = {text: number for text, number in pairs if text in codes.numbers}
        wrong = sorted(text for text, number in numbers.items() if number != codes.numbers[text])
        if not wrong or len(numbers) < sum(text in numbers for text, _ in pairs):  # the rows are in another order
            return None
        number = numbers[wrong[0]]
        is_dummy = self._new.calls("get_dummies") and set(codes.numbers.values()) == {0, 1} and number == 0
        if is_dummy and self._named([position]) != (codes.column,):
            text = f"lose a category in get_dummies: {self._spell(position)} is 0 for {quote_text(wrong[0])}"
            return WrongInput(text, "use a OneHotEncoder that is fitted on the training rows", (codes.column,))
        if len(set(numbers.values())) < len(numbers) or not float(number).is_integer():
            return None
        return _other_code(codes, wrong[0], number)

    def _other_maps(self, position: int, codes: CategoryCodes) -> Iterator[WrongInput]:
        """Yield an unproven mistake if a dict in the code gives a category another number than it was trained on.

        The dict may serve another purpose, so it proves nothing.
        """
        known = [other.numbers.items() for other in self._training.codes.values()]
        if len(set(codes.numbers.values())) < len(codes.numbers):
            return
        for numbers in self._new.maps():
            if not numbers.keys() <= codes.numbers.keys() or any(numbers.items() <= other for other in known):
                continue
            for text, number in numbers.items():
                if number != codes.numbers[text] and number in self._values[:, position]:
                    yield _other_code(codes, text, number)._replace(is_proven=False)


def _other_code(codes: CategoryCodes, text: str, number: float) -> WrongInput:
    return WrongInput(
        f"have other codes in {quote_columns([codes.column])}: {quote_text(text)} is {spell_number(number)}, "
        f"and {spell_number(codes.numbers[text])} in the training rows",
        "encode them with the encoder or the dict of the training rows",
        (codes.column,),
    )


def _transformed_by(fit: SeenFit, rows: Any) -> Any:
    with suppress(Exception):  # the rows have a new category, or the user's class cannot be cloned
        return fitted_afresh(fit, fit.features, fit.labels).transform(rows)
    return None


def _has_text(column: pd.Series[Any]) -> bool:
    if column.dtype.kind != "O":
        return False
    return bool(pd.to_numeric(column.dropna().astype(str), errors="coerce").isna().any())
