"""A second stage of a case comes as a dict by key. An error on that dict shows the line that mends it."""

from typing import Any

import pytest
from pydantic import BaseModel

import hexdag_lab as hx
from tests.queues.walking import settle

LINE = "extract = extract[hx.context().item]"


class Invoice(BaseModel):
    total: int


VALUES = {"model": Invoice(total=5), "dict": {"total": 5}, "number": 5, "text": "5", "list": [5]}
USES = {
    "attribute": ("model", lambda extract: extract.total),
    "key": ("dict", lambda extract: extract["total"]),
    "get": ("dict", lambda extract: extract.get("total") + 0),
    "validation": ("dict", lambda extract: Invoice.model_validate(extract).total),
    "keywords": ("dict", lambda extract: Invoice(**extract).total),
    "sum": ("number", lambda extract: extract + 0),
    "conversion": ("text", int),
    "index": ("list", lambda extract: extract[0]),
}
OTHER_ERRORS = {
    "typo": ("model", lambda extract: extract["A"].totl),
    "missing key": ("dict", lambda extract: extract["A"]["due"]),
    "own error": ("dict", lambda extract: int("five")),
}


@hx.node(each="invoices")
def extract(use: str) -> Any:
    return VALUES[(USES | OTHER_ERRORS)[use][0]]


@hx.node(each="invoices")
def match(use: str) -> str:
    return use


@hx.node(each="match")
def pay(match: str, extract: Any, is_mended: bool) -> Any:
    if is_mended:
        extract = extract[hx.context().item]
    return (USES | OTHER_ERRORS)[match][1](extract)


def handle(cases: dict[str, str], *, is_mended: bool) -> dict[str, Any]:
    with hx.Lab(pool="inline", store="memory://") as lab:
        desk = lab.queue("ap", hx.Dag.of(extract, match, pay), inputs={"is_mended": is_mended})
        desk.add(cases)
        settle(desk)
        return {key: case.error or case.results["pay"] for key, case in desk.cases.items()}


def test_each_error_on_the_dict_shows_a_line_that_works() -> None:
    cases = {f"case {use}": use for use in USES}
    errors = handle(cases, is_mended=False)
    assert [key for key in cases if not errors[key].endswith(LINE)] == []
    assert handle(cases, is_mended=True) == dict.fromkeys(cases, 5)


@pytest.mark.parametrize("use", OTHER_ERRORS)
def test_another_error_gets_no_such_advice(use: str) -> None:
    assert LINE not in handle({"A": use}, is_mended=False)["A"]
