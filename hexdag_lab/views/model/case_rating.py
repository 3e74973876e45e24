"""The rating of an opened case: its `expect` as struck and corrected actions and results, and back again."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Any, NamedTuple

from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.runs.action_diff import is_prose
from hexdag_lab.core.runs.ratings import Rating
from hexdag_lab.runtime.publish.cases import Case
from hexdag_lab.runtime.publish.item_cells import CellPath, is_number, leaves, shown_text
from hexdag_lab.runtime.publish.shown_cases import shown_results
from hexdag_lab.worker.queues.finished import calls_in
from hexdag_lab.worker.steps.arguments import describe

from .item_data import CaseRatingData, RatedField, RatedPartData
from .item_fields import MAX_FIELDS, field_name

MAX_EDITED = 10_000  #: characters of a field

FieldValues = dict[CellPath, Any]


class RatedPart(NamedTuple):
    """A call of the tool `name`, or the result of that stage.

    Attributes:
        stage: Empty for a call that the rating speaks of, but that has not run.
        number: Among the calls of its tool; None for a result.
        expected: The corrected fields; None if the call is struck out.
    """

    stage: str
    name: str
    number: int | None
    found: FieldValues
    expected: FieldValues | None

    @property
    def id(self) -> str:
        return self.name if self.number is None else f"{self.name} {self.number}"


def rating_data(case: Case) -> CaseRatingData:
    rating = _present_rating(case)
    note = case.review_cells().get("note", "") if case.rating else shown_text(rating.note)
    places = {stage: place for place, stage in enumerate(case.stages)}
    parts = sorted(_parts(case, rating), key=lambda part: places.get(part.stage, -1))
    return {
        "value": case.rating.value if case.rating else None,
        "note": safe(note),
        "by": safe_line(rating.by),
        "is_offered": case.offered_rating is not None,
        "parts": list(map(_part_data, parts)),
    }


def _present_rating(case: Case) -> Rating:
    return case.rating or case.offered_rating or Rating("bad")


def kept_note(case: Case, value: str | None) -> str:
    """Why a case was bad says nothing once it is good."""
    rating = _present_rating(case)
    return rating.note if rating.value == value else ""


def _parts(case: Case, rating: Rating) -> Iterator[RatedPart]:
    """The case's actions and results, each beside what the rating expects of it."""
    expect = rating.expect
    steps = case.run_state.steps.entries
    calls = [call for call in calls_in(steps[id_] for id_ in case.row.steps) if call.is_action]
    by_tool = {name: wanted for name, wanted in expect.items() if name not in rating.stages}
    for tool in dict.fromkeys([*(call.name for call in calls), *by_tool]):
        own = [call for call in calls if call.name == tool]
        parts = [RatedPart(call.node, tool, number, _flat(call.arguments), {}) for number, call in enumerate(own)]
        yield from _pair_calls(tool, parts, by_tool[tool]) if tool in by_tool else parts
    for stage, result in shown_results(case, exact=True).items():
        expected = _flat(expect[stage]) if stage in rating.stages else {}
        if result is not None or expected or not calls:
            yield RatedPart(stage, stage, None, _flat(describe(result, is_strict=False)), expected)


def _pair_calls(tool: str, calls: list[RatedPart], wanted: Any) -> list[RatedPart]:
    """Give each expected call to the closest real one. A list names all calls, so the others are struck out."""
    is_partial = isinstance(wanted, dict)
    unpaired = list(map(_flat, [wanted] if is_partial else wanted or []))
    absent = range(len(calls), max(1, len(unpaired)))
    free = calls + [RatedPart("", tool, number, {}, {}) for number in absent]
    parts = {call.id: call if is_partial else call._replace(expected=None) for call in free}
    while unpaired:
        pairs = ((call, fields) for fields in unpaired for call in free)
        call, fields = min(pairs, key=lambda pair: len(_differing(*pair)))
        free.remove(call)
        unpaired.remove(fields)
        parts[call.id] = call._replace(expected=fields if is_partial else _differing(call, fields))
    return list(parts.values())


def _differing(part: RatedPart, fields: FieldValues) -> FieldValues:
    return {path: value for path, value in fields.items() if part.found.get(path) != value}


def _flat(value: Any) -> FieldValues:
    return {} if value == {} else dict(leaves(value))


def _nest(fields: FieldValues) -> Any:
    if () in fields:
        return fields[()]
    inner: dict[str, FieldValues] = {}
    for path, value in fields.items():
        inner.setdefault(path[0], {})[path[1:]] = value
    return {name: _nest(below) for name, below in inner.items()}


def _text(fields: FieldValues, path: CellPath) -> str:
    value = fields.get(path)
    return "" if value is None else safe(shown_text(value, field_name(path))[:MAX_EDITED])


def _part_data(part: RatedPart) -> RatedPartData:
    expected = part.expected or {}
    fields: list[RatedField] = []
    for path in islice(part.found | expected, MAX_FIELDS):
        text = _text(part.found, path)
        corrected = _text(expected, path) if path in expected else None
        is_editable = HIDDEN not in text and len(text) < MAX_EDITED
        fields.append({"name": field_name(path), "text": text, "expected": corrected, "is_editable": is_editable})
    tool = "" if part.number is None else safe_line(part.name)
    return {"id": part.id, "stage": part.stage, "tool": tool, "is_struck": part.expected is None, "fields": fields}


def edited_expect(case: Case, id_: str | None, texts: Mapping[str, str] | None) -> dict[str, Any]:
    """Return a case's `expect` with the typed `texts` for one part, or with that part struck out if they are None."""
    rating = _present_rating(case)
    expect = rating.expect
    if id_ is None:
        return expect
    parts = {part.id: part for part in _parts(case, rating)}
    if id_ not in parts:
        raise ValueError(f"case {case.key} no longer has that action or result; open it again")
    part = parts[id_]
    parts[id_] = part._replace(expected=None if texts is None else _typed_fields(part, texts))
    if not part.stage and texts == {}:
        del parts[id_]
    alike = [
        other for other in parts.values() if other.name == part.name and (other.number is None) == (part.number is None)
    ]
    expect.pop(part.name, None)
    if any(other.expected != {} for other in alike):
        expect[part.name] = _expected_of(alike)
    return expect


def _expected_of(parts: list[RatedPart]) -> Any:
    kept = [(part, part.expected) for part in parts if part.expected is not None]
    if not kept:
        return None
    if len(parts) == 1:
        return _nest(kept[0][1])
    return [_nest(_identifying(part, parts) | expected) for part, expected in kept]


def _identifying(call: RatedPart, calls: list[RatedPart]) -> FieldValues:
    """Return the arguments that tell a call from the others of its tool. No model would repeat prose word for word."""
    own = {path: value for other in calls for path, value in _differing(other, call.found).items()}
    return {path: value for path, value in own.items() if not is_prose(value) and HIDDEN not in _text(own, path)}


def _typed_fields(part: RatedPart, texts: Mapping[str, str]) -> FieldValues:
    """The expected values after the user's edit: the fields whose `texts` differ from what the case did."""
    before = part.expected or {}
    fields = {}
    for path, like in (before | part.found).items():
        text = texts.get(field_name(path))
        if path in before and text == _text(before, path):
            fields[path] = before[path]
        elif text is not None and text != _text(part.found, path):
            fields[path] = _typed(field_name(path) or part.name, text.strip(), like)
    return fields


def _typed(name: str, text: str, like: Any) -> Any:
    """Parse a field's text to the type of `like`: 450 for an amount, but "450" for an order's number; None if empty."""
    if not text or isinstance(like, str):
        return text or None
    try:
        value = json.loads(text.lower() if text in ("True", "False") else text, parse_constant=int)  # refuses NaN
    except ValueError, RecursionError:
        value = text
    if like is None or type(value) is type(like) or (is_number(value) and is_number(like)):
        return value
    kind = {bool: "True or False", list: 'a list, such as ["a", 2]', dict: "a JSON object"}.get(type(like))
    raise ValueError(f"{name} needs {kind or 'a number, such as 1250.5'}, not {brief(text)}")
