"""Copies of wide NamedTuples with a few fields changed: what Python's own `_replace` makes."""

from __future__ import annotations

from typing import Any, NamedTuple

import pytest
from hypothesis import given
from hypothesis import strategies as st

from hexdag_lab.core.base.speedups import wide


class Plain(NamedTuple):
    a: int = 0
    b: str = ""
    c: Any = None


@wide
class Wide(NamedTuple):
    a: int = 0
    b: str = ""
    c: Any = None


@given(st.fixed_dictionaries({}, optional={"a": st.integers(), "b": st.text(), "c": st.none() | st.binary()}))
def test_a_copy_has_the_changes_and_else_what_was_there(changes: dict[str, Any]) -> None:
    old = Wide(1, "one", b"1")
    new = old._replace(**changes)
    assert type(new) is Wide
    assert tuple(new) == tuple(Plain(1, "one", b"1")._replace(**changes))
    assert tuple(old) == (1, "one", b"1")


def test_a_field_that_there_is_not_is_an_error() -> None:
    with pytest.raises(KeyError):
        Wide(1, "one", None)._replace(d=1)
