"""A correction takes whatever pydantic reads from JSON, and the tool gets it in its declared type."""

from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum, IntEnum
from pathlib import Path
from typing import Annotated
from uuid import UUID

import pytest
from pydantic import BaseModel, Field, field_validator

import hexdag_lab as hx
from tests.tools.desk import ME, lines, note, request, result, start


class Speed(Enum):
    SLOW = "slow"
    FAST = "fast"


class Level(IntEnum):
    LOW = 1
    HIGH = 2


@dataclass
class Line:
    price: Decimal


class Address(BaseModel):
    zip: str

    @field_validator("zip")
    @classmethod
    def has_five_digits(cls, text):
        if len(text) != 5:
            raise ValueError("a zip code has five digits")
        return text


def taking(annotation, proposed):
    def pay(book, value):
        note(book, repr(value))

    if annotation is not None:
        pay.__annotations__["value"] = annotation
    tool = hx.tool(pay, approve=True, edited=lambda result, arguments: repr(arguments["value"]))
    return hx.NodeSpec("work", lambda book: tool(book, proposed))


#: The annotation, the proposed value, the corrected one, and what a person types for that.
TYPES = [
    (Decimal, Decimal("900.0"), Decimal("450.10"), "450.10"),
    ("Decimal | None", None, Decimal(450), "450"),
    (None, Decimal(900), Decimal("0.10"), "0.10"),
    (date, date(2027, 3, 1), date(2027, 3, 5), "2027-03-05"),
    (datetime, datetime(2027, 3, 1, tzinfo=UTC), datetime.fromisoformat("2027-03-05 14:30"), "2027-03-05 14:30"),
    (time, time(9), time(14, 30), "14:30"),
    (timedelta, timedelta(days=1), timedelta(days=3), "P3D"),
    (UUID, UUID(int=1), UUID(int=2), str(UUID(int=2))),
    (Path, Path("a"), Path("b"), "b"),
    (Speed, Speed.SLOW, Speed.FAST, "fast"),
    (Level, Level.LOW, Level.HIGH, "2"),
    (tuple[int, date], (1, date(2027, 3, 1)), (2, date(2027, 3, 5)), '[2, "2027-03-05"]'),
    (set[str], {"a"}, {"b"}, '["b"]'),
    (list[Line], [Line(Decimal(9))], [Line(Decimal("4.50"))], '[{"price": "4.50"}]'),
    (Address, Address(zip="10115"), Address(zip="80331"), '{"zip": "80331"}'),
]


@pytest.mark.parametrize("is_typed", [False, True])
@pytest.mark.parametrize(("annotation", "proposed", "corrected", "text"), TYPES, ids=[row[3] for row in TYPES])
def test_a_tool_gets_a_correction_in_its_own_type(lab, book, annotation, proposed, corrected, text, is_typed):
    run = start(lab, taking(annotation, proposed), book=book)
    call = request(lab)
    call.vote(ME, "approve", arguments=call.typed_arguments({"value": text}) if is_typed else {"value": corrected})
    assert (result(run), lines(book)) == (repr(corrected), [repr(corrected)])


@pytest.mark.parametrize(
    ("annotation", "proposed", "text", "fault"),
    [
        (Decimal, Decimal(900), "12,50", "'12,50' is not a number like 1250.50"),
        (Decimal | None, Decimal(900), "12,50", "'12,50' is not a number like 1250.50"),
        (list[Line], [], '[{"price": "12,50"}]', "0.price: '12,50' is not a number"),
        (Decimal, Decimal(900), "NaN", "finite"),
        (Annotated[Decimal, Field(le=Decimal(1000))], Decimal(900), "5000", "less than or equal to 1000"),
        (Annotated[Decimal, Field(decimal_places=2)], Decimal(900), "1.005", "2 decimal places"),
        (date, date(2027, 3, 1), "5.3.2027", "is not a date like"),
        (Speed, Speed.SLOW, "warp", "is not one of"),
        (dict, {"price": Decimal(9)}, '{"price": "4"}', "cannot be edited"),
    ],
)
def test_a_value_that_does_not_fit_is_refused_and_nothing_acts(lab, book, annotation, proposed, text, fault):
    start(lab, taking(annotation, proposed), book=book)
    call = request(lab)
    with pytest.raises(hx.Refused, match=fault):
        call.vote(ME, "approve", arguments=call.typed_arguments({"value": text}))
    assert (call.state, lines(book)) == ("OPEN", [])


@pytest.mark.filterwarnings("ignore:.*is requested again")
def test_a_value_that_a_validator_refuses_is_requested_again_with_the_reason(lab, book):
    run = start(lab, taking(Address, Address(zip="10115")), book=book)
    request(lab).vote(ME, "approve", arguments={"value": {"zip": "1"}})
    again = request(lab)
    assert "five digits" in again.run_state.proposals[again.id].call.needs_person
    assert lines(book) == []
    again.vote(ME, "approve", arguments={"value": {"zip": "80331"}})
    assert (result(run), len(run.actions)) == ("Address(zip='80331')", 1)
