"""A pull writes several blocks of a script, each in its own place."""

import pytest

import hexdag_lab as hx
from hexdag_lab.judge.file_changes.pulling.changed_cells import merged_cells
from hexdag_lab.lab.pull.documents import document_of


def merged(text, history):
    return merged_cells(document_of("a.py", text.encode()), history)[0].decode()


@pytest.mark.parametrize(
    ("before", "history", "after"),
    [
        ("a\ngap\na\n", {1: ["a\n", "a\nb\nc\n"], 3: ["a\n", "d\n"]}, "a\nb\nc\ngap\nd\n"),
        ("new\na\nb\nif x:\n  c", {1: ["a\nb\n", "b\n"], 4: ["  c", "  c\n  d"]}, "new\nb\nif x:\n  c\n  d"),
        ("a\nb\nc\n", {1: ["a\n", "a\nb\n"], 2: ["b\nc\n", "d\n"]}, "a\nb\nd\n"),
        ("a\r\nb\nc\r\n", {1: ["a\nb\nc\n", "a\nb\nd\nc\n"]}, "a\r\nb\nd\r\nc\r\n"),
    ],
)
def test_each_block_is_written_once_although_those_above_change_their_length(before, history, after):
    assert merged(before, history) == after
    assert merged(after, history) == after


def test_a_pull_takes_no_twin_for_an_edited_block_and_changes_no_encoding():
    with pytest.raises(hx.Refused, match="line 1 was edited"):
        merged("own\ngap\na\n", {1: ["a\n", "b\n"], 3: ["a\n", "a\n"]})
    with pytest.raises(hx.Refused, match="coding comment"):
        merged("a\n", {1: ["a\n", "# coding: latin-1\n'é'\n"]})
