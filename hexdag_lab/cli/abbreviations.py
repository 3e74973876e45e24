"""Shortened flags keep their meaning: `--ch` stays `--check`, although a later release has added `--change-inputs`.

`released_flags.json` has, for each command, the flags that each release has added, the oldest first.
"""

from __future__ import annotations

import argparse
import json
from importlib.resources import files
from typing import Any


class StableParser(argparse.ArgumentParser):
    """A parser in which a prefix of several flags means the oldest of them."""

    def _get_option_tuples(self, option_string: str) -> list[Any]:
        matches = super()._get_option_tuples(option_string)  # the second item of each is the flag
        if len(matches) < 2:
            return matches
        for added in _released_flags().get(self.prog, ()):
            oldest = [match for match in matches if match[1] in added]
            if oldest:
                return oldest if len(oldest) == 1 else matches
        return matches


def _released_flags() -> dict[str, list[list[str]]]:
    text = files("hexdag_lab.cli").joinpath("released_flags.json").read_text("utf-8")
    flags: dict[str, list[list[str]]] = json.loads(text)
    return flags
