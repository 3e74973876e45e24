"""What the commands that export a table share: `--excel`, and how the file is written."""

from __future__ import annotations

import argparse
from collections.abc import Iterable
from pathlib import Path

from hexdag_lab.core.base.spreadsheet import write_csv


def add_excel_flag(command: argparse.ArgumentParser) -> None:
    command.add_argument("--excel", action="store_true", help="start the .csv file with a byte order mark, for Excel")


def check_excel_flag(options: argparse.Namespace) -> None:
    if options.excel and Path(options.export or "").suffix != ".csv":
        raise ValueError("--excel is only for a CSV file; use it with --export FILE.csv")


def export_csv(path: Path, rows: Iterable[Iterable[object]], *, for_excel: bool) -> int:
    """Write a new file. Return how many cells have got an apostrophe."""
    # A model's text may have half of a character.
    with path.open("x", encoding="utf-8", errors="backslashreplace", newline="") as file:
        escaped = write_csv(file, rows, for_excel=for_excel)
    with path.open("rb") as written:
        if not for_excel and not all(line.isascii() for line in written):
            print("Excel may misread some characters of this file, unless you add --excel")
    return escaped
