"""The graph: plain functions. A parameter named like another node gets that node's result.

    hexdag-lab run pipeline.py:dag

runs it; `notebook.ipynb` runs it and changes it while it runs.
"""

from __future__ import annotations

import csv
import re
import statistics
from pathlib import Path

import hexdag_lab as hx

NUMBER = re.compile(r"[-+]?\d*[.,]?\d+([eE][-+]?\d+)?")


@hx.node
def load(path: str = "measurements.csv") -> list[float]:
    """The column `value` of a CSV file. Semicolons and decimal commas are fine."""
    lines = Path(path).read_text("utf-8-sig", errors="replace").splitlines() or [""]
    delimiter = max(",;\t", key=lines[0].count)
    header, *rows = csv.reader(lines, delimiter=delimiter)
    names = [name.strip().lower() for name in header]
    if "value" not in names:
        raise ValueError(
            f"{path} has no column 'value' in its first line; rename the column, and save the file as CSV UTF-8"
        )
    thousands = re.compile(r"\d\.\d{3}$" if delimiter == ";" else r"\d,\d{3}$")  # could be 1974 or 1.974
    values = []
    for number, row in enumerate(rows, start=2):
        if not "".join(row).strip():
            continue
        text = row[names.index("value")].strip() if len(row) == len(names) else ""
        if not NUMBER.fullmatch(text) or thousands.search(text):
            wanted = f"{len(names)} cells, and a value that is not empty: a number without thousands separators"
            raise ValueError(f"{path}, line {number}: {row} must have {wanted}")
        values.append(float(text.replace(",", ".")))
    if not values:
        raise ValueError(f"{path} has no rows below its first line")
    return values


@hx.node
def clean(load: list[float], spread: float = 3.0) -> list[float]:
    """Drop values more than `spread` standard deviations from the median."""
    middle, deviation = statistics.median(load), statistics.stdev(load)
    return [value for value in load if abs(value - middle) <= spread * deviation]


@hx.node
def summary(clean: list[float]) -> dict[str, float]:
    """Count the values, and report their mean and maximum."""
    return {"count": len(clean), "mean": round(statistics.mean(clean), 3), "largest": max(clean)}


dag = hx.Dag.of(load, clean, summary)
