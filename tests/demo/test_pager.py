"""The demo waits before a line that she has not read would leave the screen."""

from __future__ import annotations

import io

import pytest
from rich.console import Console

from hexdag_lab.cli.demo_pager import DemoPager


def pages_of(steps: list[str], monkeypatch: pytest.MonkeyPatch, *, waits: bool = True) -> list[list[str]]:
    """The words between the pauses, on a screen with room for six rows of ten columns."""
    out = io.StringIO()
    monkeypatch.setattr("hexdag_lab.cli.demo_pager.typed_answer", lambda prompt: out.write("|"))
    pager = DemoPager(Console(file=out, width=10, height=8), waits=waits)
    for text in steps:
        with pager.step() as console:
            console.print(text, soft_wrap=True, highlight=False)
    return [page.split() for page in out.getvalue().split("|")]


@pytest.mark.parametrize(
    ("steps", "pages"),
    [
        (["a\nb\nc", "d\ne\nf"], ["a b c d e f"]),
        (["a\nb\nc", "d\ne\nf\ng"], ["a b c", "d e f g"]),
        (["a\nb\nc\n\nd\ne\nf"], ["a b c", "d e f"]),
        (["a\nb\nc", "title\n\nd\ne"], ["a b c", "title d e"]),
        (["--- a\n+b\n+c\n+d\n--- e\n+f\n+g"], ["--- a +b +c +d", "--- e +f +g"]),
        (["a\nb\nc\nd\ne\nf\ng\nh"], ["a b c d e f", "g h"]),
        (["a\nb\nc\nd\ne", "eleven_long"], ["a b c d e", "eleven_long"]),
    ],
)
def test_it_pauses_between_paragraphs_where_it_can(
    steps: list[str], pages: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert pages_of(steps, monkeypatch) == [page.split() for page in pages]


def test_it_never_pauses_if_nobody_is_asked(monkeypatch: pytest.MonkeyPatch) -> None:
    assert pages_of(["a\n" * 20], monkeypatch, waits=False) == [["a"] * 20]
