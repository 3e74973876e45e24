"""Is the label among the features, in any form?

`rolling`, `ewm`, `diff` and `pct_change` of the label include the row's own label, unless it is shifted first. If a
suspicious column comes with the data, the check may only ask about it. In a large table, 5,000 rows are searched.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from typing import Any, NamedTuple

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.evidence.finding import Finding, caution, failed, not_run, passed
from hexdag_lab.judge.plain_files.facts import label_forms, windows
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.facts.merging import distinct
from hexdag_lab.judge.plain_files.facts.model_columns import MAX_SAMPLE_ROWS, ModelColumns
from hexdag_lab.judge.plain_files.facts.origins import Assignment, Origins
from hexdag_lab.judge.plain_files.facts.run_rows import rows_of
from hexdag_lab.judge.plain_files.facts.sides import Sides
from hexdag_lab.judge.plain_files.rows.labels import Array, are_alike, codes_of, determines
from hexdag_lab.judge.plain_files.rows.rows import frame_of, numbers_of, spread_rows
from hexdag_lab.judge.plain_files.rows.tables import column_names

MAX_MODELS = 6
MAX_NAMED = 5
MAX_WINDOW_COLUMNS = 80
MAX_FRAMES = 2
_COMPUTED = "Your code computes {label} from {features}, which the model gets too"
_QUESTION = "Will you have that for new rows whose label you do not know?"


class _Twin(NamedTuple):
    """Features that give the label away. `{features}` and `{label}` in the text stand for their names."""

    keys: list[Any]
    text: str
    made_at: Assignment | None = None
    is_in_data: bool = False
    advice: str = ""
    is_proven: bool = True


def check(checked: CheckedRun) -> Iterator[Finding]:
    """Fail a feature that is one-to-one with the label, is computed from it, or that the label is computed from."""
    rows = rows_of(checked).of_models
    if not rows.sides:
        yield rows.missing("label_in_features", "for the label among the features")
        return
    by_rows = {sides.train.hashes.tobytes(): sides for sides in reversed(rows.sides)}
    tables = [sides for sides in rows.sides if sides in by_rows.values()]
    searches = [_FeatureSearch(checked, sides) for sides in tables[:MAX_MODELS]]
    findings = {finding.columns: finding for search in reversed(searches) for finding in search.findings()}
    if findings:
        yield from distinct(list(reversed(findings.values())))
    elif not searches[0].can_tell:
        text = "Not checked for the label among the features, because so few rows can match by chance"
        yield not_run("label_in_features", text, "use more rows of each class")
    else:
        count = len(searches[0].columns.rows)
        total = len(rows.sides[0].train)
        sample = f", in a sample of {count:,} of the {total:,} training rows" if count < total else ""
        yield passed("label_in_features", f"No feature was found to be the label in another form{sample}")


class _FeatureSearch:
    """Looks at the features of one model."""

    def __init__(self, checked: CheckedRun, sides: Sides) -> None:
        self._checked = checked
        self._sides = sides
        self._origins = Origins(checked)
        self._forms: dict[str, set[str]] = {}
        self.columns = ModelColumns(sides)
        self._labels = [numbers_of(column) for _, column in frame_of(sides.train.labels).items()]
        self.can_tell = any(label_forms.can_tell(labels[self.columns.rows]) for labels in self._labels)
        division = sides.train.division
        self._call = sides.fit_site if division is None or division.kind == "splitter" else division.moment.site

    def findings(self) -> Iterator[Finding]:
        names = self._sides.train.label_names
        for position, labels in enumerate(self._labels):
            name = names[position] if len(names) == len(self._labels) else ""
            if not label_forms.can_tell(labels[self.columns.rows]):
                continue
            twins = (twin for twin in self._twins(labels, name) if twin.keys and self.columns.reach_model(twin.keys))
            if (twin := next(twins, None)) is not None:
                yield self._finding(twin, name)

    def _twins(self, all_labels: Array, name: str) -> Iterator[_Twin]:
        """Yield the sets of features that may be the label in another form, one way of finding them after another."""
        columns = self.columns
        labels = all_labels[columns.rows]
        keys = [key for key, values in columns.values.items() if label_forms.is_one_to_one(values, labels)]
        if keys and self._holds_everywhere(keys[0], all_labels):
            assignments = [assignment for key in keys for assignment in self._made_of_label(key, name)]
            is_itself = [columns.describe(key) for key in keys] == [name]
            text = "{label} is among the features" if is_itself else "The features have {label} as {features}"
            # Two measures may also rise together without exception, as the weight and the size of a fruit.
            is_proven = is_itself or any(self._is_made_alike(key, name, labels) for key in keys)
            text = text if is_proven else "{features} rises or falls with {label} in every row. " + _QUESTION
            yield _Twin(keys, text, assignments[0] if assignments else None, is_proven=is_proven)
        yield _Twin(label_forms.dummies_of(columns.values, labels), "{features} and {label} are made of one column")
        made_of = {key: causes[0] for key in columns.names if (causes := self._made_of_label(key, name))}
        if made_of and self._is_label_of_row(name) and not self._are_features_lags():
            yield _Twin(list(made_of), "Your code computes {features} from {label}", next(iter(made_of.values())))
        yield self._windows(name)
        # A file that invents its rows has to compute their labels.
        if any(result.source for result in self._checked.trace.results):
            yield self._rule(labels, name)
            pair = label_forms.formula_of(columns.unscaled_values(), labels)
            yield _Twin(pair, "{label} follows exactly from {features}", is_in_data=True)
            yield self._sum(labels, name)
            yield from self._ranges(labels)
            yield self._formula(name)

    def _is_made_alike(self, key: Any, label: str, labels: Array) -> bool:
        feature = self.columns.describe(key)
        if self._origins.of_column(feature) or feature in self._columns_behind_label(label):
            return True
        return label_forms.is_same_measure(self.columns.values[key], labels)

    def _holds_everywhere(self, key: Any, labels: Array) -> bool:
        """Whether a feature matches the label beyond the sample too, unlike a very strong predictor."""
        train, test = self._sides.train, self._sides.test
        if len(labels) > len(self.columns.rows):
            values = frame_of(train.features).get(key)
            return values is None or are_alike(numbers_of(values), labels)
        values = frame_of(test.features).get(key) if test.labels.ndim == 1 else None
        return values is None or are_alike(numbers_of(values), numbers_of(test.labels))

    def _made_of_label(self, key: Any, label: str) -> list[Assignment]:
        """Return a feature's last assignment, which may replace earlier ones, if it is computed from the label."""
        name = self.columns.names.get(key, label)
        assignments = self._origins.of_column(name)[-1:] if name != label else []
        if not assignments:
            return []
        mapped = [assignment for assignment in assignments if self._origins.maps_column(assignment.value, label)]
        values = self.columns.values[key]
        if mapped and values.std() and determines(self._labels[0][self.columns.rows], values):
            return mapped
        forms = self._forms_of_label(label) - {name}
        reads_label = any(self._origins.reads_own_row(assignments[0].value, form) for form in forms)
        return assignments if reads_label else []

    def _forms_of_label(self, label: str) -> set[str]:
        """The label, the column of which it is the logarithm, and what the code makes of these row by row."""
        if label not in self._forms:
            table = self._sides.train.columns.take(self.columns.rows)
            labels = self._labels[0][self.columns.rows]
            behind = self._columns_behind_label(label) & set(table.columns)
            sources = [name for name in behind if label_forms.is_one_to_one(numbers_of(table[name]), labels)]
            self._forms[label] = {form for name in (label, *sources) for form in self._origins.forms_of(name)}
        return self._forms[label]

    def _windows(self, label: str) -> _Twin:
        """Find the features that are rolling windows of the label without a shift, by their code and values."""
        calls = self._origins.calls_of(windows.METHODS)
        read = {name for table in rows_of(self._checked).sources for name in column_names(table)}
        own = [key for key, name in self.columns.names.items() if name not in read or self._origins.of_column(name)]
        suspects = [key for key in own if calls and self.columns.names[key] != label][:MAX_WINDOW_COLUMNS]
        keys = [key for key in suspects if self._is_window(self.columns.names[key])]
        assignments = [last for key in keys for last in self._origins.of_column(self.columns.names[key])[-1:]]
        text = "The window of {features} includes {label} of the same row"
        return _Twin(keys, text, next(iter(assignments or calls), None), advice="call shift(1) on the label first")

    def _is_window(self, name: str) -> bool:
        groupings = self._origins.groupings()
        frames = islice(self._sides.train.whole_frames(name), MAX_FRAMES)
        return any(windows.has_own_label(frame, name, label, groupings) for frame, label in frames)

    def _sum(self, labels: Array, name: str) -> _Twin:
        """Find features that add up to the label. If the code has not made that sum, it may be a law of the data."""
        keys = label_forms.terms_of(self.columns.unscaled_values(), labels)
        if keys and {self.columns.describe(key) for key in keys} <= self._columns_behind_label(name):
            return _Twin(keys, _COMPUTED)
        return _Twin(keys, "{label} follows exactly from {features}. " + _QUESTION, is_proven=False)

    def _formula(self, label: str) -> _Twin:
        """Find the features from which alone the code computes the label, such as a class of the body mass index."""
        assignments = self._origins.of_column(label)
        operands: set[str] = set()
        if len(assignments) == 1:
            operands = self._origins.operands_of(assignments[0].value) or set()
        keys = [key for key, name in self.columns.names.items() if name in operands]
        is_complete = 0 < len(keys) == len(operands) and self._sides.train.has_column_of_labels(label)
        return _Twin(keys if is_complete else [], f"{_COMPUTED}. {_QUESTION}", is_proven=False)

    def _ranges(self, labels: Array) -> Iterator[_Twin]:
        """Yield each feature whose ranges are the classes: a measure that they were cut from, or a row number."""
        test = self._sides.test
        held_out = frame_of(test.features, spread_rows(len(test), MAX_SAMPLE_ROWS))
        if test.labels.ndim > 1 or codes_of(labels).max() >= label_forms.MAX_CLASSES:
            return
        scored = test.labels[spread_rows(len(test), MAX_SAMPLE_ROWS)]
        for key, values in self.columns.values.items():
            if not label_forms.is_cut_from(values, labels) or key not in held_out:
                continue
            if label_forms.is_rule_of({key: numbers_of(held_out[key])}, scored, min_leaf_rows=1):
                yield _Twin([key], "Each class of {label} is one range of {features}. " + _QUESTION, is_proven=False)

    def _is_label_of_row(self, name: str) -> bool:
        """Whether the column `name` is each row's own label, and not today's price where tomorrow's is predicted.

        The two may have the same name, and features are rightly made from today's price.
        """
        for assignment in self._origins.of_column(name):
            value = assignment.value
            if name in self._origins.columns_behind(value) and not self._origins.reads_own_row(value, name):
                return False
        return bool(name) and self._sides.train.has_column_of_labels(name)

    def _are_features_lags(self) -> bool:
        """Whether the file shifts the whole table of features, and leaves the labels in place."""
        features = self._argument(0)
        labels = self._argument(1)
        if features is None or labels is None:
            return False
        return self._origins.is_shifted(features.value) and not self._origins.is_shifted(labels.value)

    def _rule(self, labels: Array, name: str) -> _Twin:
        """Find the features out of which the code has cut the classes."""
        behind = self._columns_behind_label(name)
        parents = {key: self.columns.values[key] for key, column in self.columns.names.items() if column in behind}
        keys = list(parents) if label_forms.is_rule_of(parents, labels) else []
        return _Twin(keys or self._terms_of_score(behind, parents, labels), _COMPUTED)

    def _terms_of_score(self, behind: set[str], parents: dict[Any, Array], labels: Array) -> list[Any]:
        """Return the features whose sum the file cuts into the classes, if it then drops only the sum."""
        if len(parents) < 2:
            return []
        table = self._sides.train.columns.take(self.columns.rows)
        terms = {key: values for key, values in self.columns.unscaled_values().items() if key in parents}
        sums = (numbers_of(table[name]) for name in sorted(behind) if name in table and self._origins.of_column(name))
        sources = (values for values in sums if label_forms.is_rule_of({"sum": values}, labels))
        return next(filter(None, (label_forms.terms_of(terms, values) for values in sources)), [])

    def _columns_behind_label(self, name: str) -> set[str]:
        assignments = self._origins.of_column(name) or filter(None, [self._argument(1)])
        return {column for assignment in assignments for column in self._origins.columns_behind(assignment.value)}

    def _finding(self, twin: _Twin, name: str) -> Finding:
        """Return the finding for features that give the label away, with the score without them."""
        features = [self.columns.describe(key) for key in twin.keys]
        label = f"the label `{safe_line(name)}`" if name else "the label"
        quoted = listed([f"`{safe_line(feature)}`" for feature in features], most=MAX_NAMED)
        text = twin.text.format(features=quoted, label=label)
        if twin.is_proven:
            fix = twin.advice or f"drop {quoted} from the features, and check that you predict the right column"
        else:
            fix = f"if not, drop {quoted} from the features"
        report = failed if twin.is_proven else caution
        finding = report("label_in_features", text[0].upper() + text[1:], fix).at(self._place(twin))
        finding = finding.about(*dict.fromkeys(filter(None, [name, *features])))
        finding = replace(finding, honest_value=self.columns.score_without(twin.keys))
        # Only the user knows whether both columns are there at prediction time, so a study may still judge a change.
        return self._sides.weigh(replace(finding, effect="note") if twin.is_in_data else finding)

    def _argument(self, position: int) -> Assignment | None:
        sides = self._sides
        return self._origins.of_argument(self._call, position, after_model=sides.fit is None and not sides.is_search)

    def _place(self, twin: _Twin) -> Place:
        assignment = twin.made_at or self._argument(0)
        if assignment is None:
            return self._checked.locate(self._call)
        if twin.made_at is None:
            assignment = self._origins.of_list(assignment, self.columns.describe(twin.keys[0]))
        return self._origins.locate(assignment)
