"""What people type on a command line or a screen becomes the value that they mean."""

import pytest

from hexdag_lab.support.typed_values import json_or_text, parse_value


@pytest.mark.parametrize(
    ("text", "value"),
    [("True", True), ("true", True), (" 3\n", 3), ("(1, 'a')", (1, "a")), ('{"a": null}', {"a": None}), ("'7'", "7")],
)
def test_a_screen_reads_json_and_python_alike(text, value):
    assert repr(parse_value(text)) == repr(value)


@pytest.mark.parametrize("text", ["", "eu", "7 +", "{[]: 1}", "print(1)", pytest.param("[" * 100_000, id="deep")])
def test_what_is_no_value_is_an_error_or_stays_text(text):
    with pytest.raises(ValueError, match="neither JSON nor"):
        parse_value(text)
    assert json_or_text(text) == text


def test_a_command_line_reads_only_json():
    assert [json_or_text(text) for text in ("3", "[true]", "1,2", "007")] == [3, [True], "1,2", "007"]
