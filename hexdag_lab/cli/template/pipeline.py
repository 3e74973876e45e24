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


@hx.node
def load(path: str = "measurements.csv") -> list[float]:
    """The column `value` of a CSV file. With semicolons between columns, numbers have a decimal comma."""
    lines = Path(path).read_text("utf-8-sig", errors="replace").splitlines() or [""]
    delimiter = max(",;\t", key=lines[0].count)
    header, *rows = csv.reader(lines, delimiter=delimiter)
    names = [name.strip().lower() for name in header]
    if "value" not in names:
        raise ValueError(f"{path} has no column 'value' in its first line; name it so, and save the file as CSV UTF-8")
    decimal, values = "," if delimiter == ";" else ".", []
    for number, row in enumerate(rows, start=2):
        if not "".join(row).strip():
            continue
        text = row[names.index("value")].strip() if len(row) == len(names) else ""
        if not re.fullmatch(rf"[-+]?\d*[{decimal}]?\d+([eE][-+]?\d+)?", text):
            raise ValueError(f"{path}, line {number}: {row} needs {len(names)} cells and a value like 19{decimal}74")
        values.append(float(text.replace(",", ".")))
    return values


@hx.node
def clean(load: list[float], spread: float = 3.0) -> list[float]:
    """Without what lies more than `spread` standard deviations from the median."""
    middle, deviation = statistics.median(load), statistics.stdev(load)
    return [value for value in load if abs(value - middle) <= spread * deviation]


@hx.node
def summary(clean: list[float]) -> dict[str, float]:
    """What a reader wants to know first."""
    return {"count": len(clean), "mean": round(statistics.mean(clean), 3), "largest": max(clean)}


dag = hx.Dag.of(load, clean, summary)
