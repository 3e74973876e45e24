"""Parses survive a finalizer that parses too. Without our guard, CPython 3.11.7 raises `SystemError`."""

from __future__ import annotations

import ast
import gc
import pickle

import pytest

from hexdag_lab.core.base.guarded_parse import guarded

TEXT = "x = [f(a + b * c) for a in range(3)]\n" * 300


class ParsesWhenCollected:
    def __init__(self) -> None:
        self.cycle = self

    def __del__(self) -> None:
        ast.parse("1 + 1")


def test_a_parse_survives_a_finalizer_that_parses() -> None:
    for _ in range(5):
        ParsesWhenCollected()
        assert len(ast.parse(TEXT).body) == 300


def test_the_collector_is_off_during_a_parse_and_afterwards_as_it_was() -> None:
    assert guarded(gc.isenabled)() is False
    with pytest.raises(SyntaxError):
        guarded(ast.parse)("(")
    assert gc.isenabled()
    gc.disable()
    try:
        guarded(ast.parse)("1")
        assert not gc.isenabled()
    finally:
        gc.enable()


def test_a_parse_that_another_thread_has_disturbed_is_repeated() -> None:
    errors = [SystemError("AST constructor recursion depth mismatch")]

    def parse() -> str:
        if errors:
            raise errors.pop()
        return "tree"

    assert guarded(parse)() == "tree"


def test_the_parser_still_travels_by_its_name() -> None:
    assert pickle.loads(pickle.dumps(ast.parse)) is ast.parse
