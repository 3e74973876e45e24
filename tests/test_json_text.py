"""An edit of JSON5 finds where a value ends, whatever its strings and comments hold."""

import pytest

from hexdag_lab.support import json_text

VALUES = [
    "null",
    "-1.5e+3",
    "0x1F",
    "''",
    r"'it\'s ] // no comment'",
    r"'ends in \\'",
    '"two \\\nlines"',
    "[1, /* ] ' */ [2,],]",
    """{bare: {"a}": 'b"'}, // }\n}""",
]


@pytest.mark.parametrize("value", VALUES)
@pytest.mark.parametrize("rest", ["}", ", b: 'x'}", "/* c */}", "// c\n}"])
def test_a_value_is_read_and_replaced_without_touching_what_follows(value, rest):
    text = f"{{'a': {value}{rest}"
    members, _ = json_text.members_at(text, 0)
    assert members[0].parsed == json_text.loads(text)["a"]
    assert json_text.put(text, ["a"], 7) == f"{{'a': 7{rest}"


@pytest.mark.parametrize("text", ["{a: 'open}", "{a: [1, 2", "{a: }", "{a: word}"])
def test_a_damaged_value_is_an_error(text):
    with pytest.raises(ValueError, match="Unexpected"):
        json_text.members_at(text, 0)
