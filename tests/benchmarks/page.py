"""Tables that a benchmark writes itself, into the manual or the README here: each between two marks with its name."""

from __future__ import annotations

import argparse
import os
import platform
import re
import statistics
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import psutil

PAGE = Path(__file__).parents[2] / "docs" / "benchmarks.md"
DETAILS = Path(__file__).with_name("README.md")
JUDGE_PAGE = Path(__file__).parents[2] / "extensions" / "judge" / "docs" / "benchmarks.md"


def publish(name: str, text: str, page: Path | None = None) -> None:
    """Put a text between the marks of that name, without its goals; ValueError if the page has no such marks."""
    begin, end = f"<!-- {name}:begin -->", f"<!-- {name}:end -->"
    if page is None:
        page = next((details for details in (DETAILS, JUDGE_PAGE) if begin in details.read_text("utf-8")), PAGE)
    before, mark, rest = page.read_text("utf-8").partition(begin)
    _, closing, after = rest.partition(end)
    if not mark or not closing:
        raise ValueError(f"{page} has no marks {begin} and {end}, between which the table would stand")
    page.write_text(f"{before}{begin}\n\n{without_goals(text)}\n\n{end}{after}", "utf-8")


def without_goals(text: str) -> str:
    """Drop the last column of each table that ends with its goals. They are for developers, who see them printed."""
    tables = re.compile(r"(?m)^\|.*\| (?:goal|target) \|(?:\n\|.*)*")
    return tables.sub(lambda table: re.sub(r"(?m)[^|\n]*\|$", "", table[0]), text)


def machine(load: float) -> str:
    """What a figure was measured on: processor, cores, memory, disk, Python, and the load, which was `load` before."""
    info = Path("/proc/cpuinfo")
    found = re.search(r"model name\s*: (.+)", info.read_text("utf-8")) if info.exists() else None
    processor = found[1] if found else platform.processor() or platform.machine()
    return (
        f"{processor}, {os.cpu_count()} cores, "
        f"{psutil.virtual_memory().total / 2**30:.0f} GiB of memory, a synced write in {synced_write() * 1e3:.1f} ms, "
        f"CPython {platform.python_version()}, load {load:.1f} to {os.getloadavg()[0]:.1f}"
    )


def synced_write() -> float:
    """The median seconds in which the disk of this folder takes 4 KiB for good."""
    took = []
    with tempfile.TemporaryFile(dir=".") as file:
        for _ in range(21):
            began = time.perf_counter()
            file.write(bytes(4096))
            file.flush()
            os.fsync(file.fileno())
            took.append(time.perf_counter() - began)
    return statistics.median(took)


def published(name: str, page: Path = PAGE) -> list[str]:
    """The lines of the table between the marks of that name, without those of its head."""
    text = page.read_text("utf-8").partition(f"<!-- {name}:begin -->")[2].partition(f"<!-- {name}:end -->")[0]
    return [line for line in text.splitlines() if line.startswith("| ")][2:]


def command(name: str | None, about: str, table: Callable[[int], str], rounds: int, *, what: str = "rounds") -> None:
    """Measure and print a table. If it has a name in the page, `--write` publishes it."""
    parser = argparse.ArgumentParser(description=about.splitlines()[0])
    parser.add_argument(what, type=int, nargs="?", default=rounds, help="default: %(default)s")
    if name is not None:
        parser.add_argument("--write", action="store_true", help="put the table into its page")
    options = parser.parse_args()
    text = table(getattr(options, what))
    print(text)
    if name is not None and options.write:
        publish(name, text)
