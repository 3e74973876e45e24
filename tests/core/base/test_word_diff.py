"""The changed words of a diff, and the excerpt of a long line."""

from difflib import unified_diff

import pytest
from hypothesis import given
from hypothesis import strategies as st
from rich.cells import cell_len

from hexdag_lab.core.base.word_diff import compare_words, excerpt, marked_lines, text_of

FILLER = "Read the message with care, and think of what the customer wants. " * 30


def diff_of(old, new):
    return tuple(unified_diff(old.split("\n"), new.split("\n"), "v1/a.py", "v2/a.py", lineterm=""))


def changed(stretches):
    return [text for text, is_changed in stretches if is_changed and text]


@pytest.mark.parametrize(
    ("old", "new", "marks"),
    [
        ('P = "Answer in one word."', 'P = "Answer in two words."', [["one word"], ["two words"]]),
        (r'f"Label:\nbe {kind}"', r'f"Label:\nstay {kind}"', [["be"], ["stay"]]),
        ("rate = 0.15", "rate = 0.16", [["0.15"], ["0.16"]]),
        ("Be brief and kind.", "Be brief\nand very kind.", [[], [], ["very"]]),  # a line break is no word
        ("请给出意图", "请给出标签", [["意图"], ["标签"]]),
    ],
)
def test_only_the_words_that_differ_are_marked(old, new, marks):
    assert [changed(line.stretches) for line in marked_lines(diff_of(old, new))] == marks


def test_a_changed_line_that_looks_like_a_header_stays_a_line():
    lines = marked_lines(diff_of("a\n-- sql", "a\n++ b"))
    assert [(line.is_added, line.text, line.section) for line in lines] == [
        (False, "-- sql", "v2/a.py"),
        (True, "++ b", "v2/a.py"),
    ]


@pytest.mark.parametrize("width", [30, 50, 200])
@pytest.mark.parametrize(
    "filler", [FILLER, "漢字" * 900, "x" * 1800, FILLER * 20], ids=["words", "wide", "one", "huge"]
)
@pytest.mark.parametrize("more", ["", " and then some" * 50], ids=["short", "long"])
def test_a_long_line_is_never_cut_before_its_difference(width, filler, more):
    _, after = compare_words(f"{filler} yes {filler} end", f"{filler} maybe{more} {filler} stop")
    shown = text_of(excerpt(after, width, cell_len))
    assert "maybe" in shown
    assert cell_len(shown) <= width


@pytest.mark.parametrize("new", ["one, two", "one,  two", "one,two three"])
def test_an_excerpt_shows_the_place_of_a_change_that_only_the_other_side_has(new):
    before, _ = compare_words(f"{FILLER}one,two {FILLER}", f"{FILLER}{new} {FILLER}")
    assert "one,two" in text_of(excerpt(before, 60))


TEXTS = st.text("ab ,.\n\\", max_size=40)


@given(TEXTS, TEXTS)
def test_marks_lose_no_character(old, new):
    diff = diff_of(old, new)
    assert all(line.text == diff[line.position][1:] for line in marked_lines(diff))
    assert tuple(map(text_of, compare_words(old, new))) == (old, new)
