"""A shortened flag that a release took keeps its meaning.

After a release, add it to `RELEASES`, and write the table with `python -m tests.cli.test_abbreviations`.
"""

import argparse
import json
from pathlib import Path

import pytest

from hexdag_lab.cli import abbreviations
from hexdag_lab.cli.main import parser

RELEASED = Path(__file__).parents[1] / "released"
TABLE = Path(abbreviations.__file__).with_name("released_flags.json")
RELEASES = (
    "078832d",
    "17acb25",
    "c290a134",
    "2a0f4551",
    "b266439c",
    "76faa2cc",
    "16c143a2",
    "50d34565",
    "003adf1c",
    "6edfa1b6",
)
SURFACES = [  # the oldest first; each has the commands that are new or have changed
    RELEASED / "078832d" / "surface-c121443.json",
    *(RELEASED / name / "surface.json" for name in RELEASES),
]


def released_commands():
    """Yield each command with its long flags, once for each release that has changed it."""
    for surface in SURFACES:
        for line, command in json.loads(surface.read_text("utf-8"))["commands"].items():
            yield line, [flag for flag in command["flags"] if flag.startswith("--")]


def added_flags():
    table = {}
    for line, flags in released_commands():
        earlier = table.setdefault(line, [])
        if added := [flag for flag in flags if not any(flag in group for group in earlier)]:
            earlier.append(added)
    return table


def parsers_below(line, command):
    if complete := getattr(command, "complete", None):
        command.complete = None
        complete(command)
    yield line, command
    for action in command._actions:
        if isinstance(action, argparse._SubParsersAction):
            for word, below in action.choices.items():
                yield from parsers_below(f"{line} {word}", below)


def meanings(command, prefix):
    if prefix in command._option_string_actions:
        return [prefix]
    return [match[1] for match in command._get_option_tuples(prefix)]


def test_the_table_has_the_flags_of_every_release():
    assert set(SURFACES) == set(RELEASED.glob("*/surface*.json"))
    assert json.loads(TABLE.read_text("utf-8")) == added_flags()


def test_every_prefix_of_a_released_flag_means_what_it_meant():
    commands = dict(parsers_below("hexdag-lab", parser()))
    changed = set()
    for line, flags in released_commands():
        for flag in flags:
            for prefix in (flag[:length] for length in range(3, len(flag))):
                was_unique = sum(other.startswith(prefix) for other in flags) == 1
                if was_unique and meanings(commands[line], prefix) != [flag]:
                    changed.add((line, prefix, flag))
    assert changed == set()


def test_a_flag_that_is_not_released_yet_takes_no_prefix_away():
    improve = dict(parsers_below("hexdag-lab", parser()))["hexdag-lab improve"]
    improve.add_argument("--cheap", action="store_true")
    options = improve.parse_args(["job.py", "--che", "--cha"])
    assert (options.check, options.change_inputs, options.cheap) == (True, True, False)
    assert improve.parse_args(["job.py", "--chea"]).cheap


def test_a_prefix_that_was_always_ambiguous_is_refused(capsys):
    with pytest.raises(SystemExit):
        parser().parse_args(["check", "job.py", "--s", "1"])
    assert "ambiguous option" in capsys.readouterr().err


if __name__ == "__main__":
    rows = (f"  {json.dumps(line)}: {json.dumps(groups)}" for line, groups in added_flags().items())
    TABLE.write_text("{\n" + ",\n".join(rows) + "\n}\n", "utf-8")
