"""What a path costs as an input: with many rows, with many files, and when its cell runs again.

    python -m tests.benchmarks.given_paths [PERCENT] [--write]

PERCENT scales the large sizes down, for a quick try. Times are medians on the default pool, once its sandbox is warm.
The folder is in the system's cache, which favours the read.
"""

from __future__ import annotations

import contextlib
import io
import os
import statistics
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from IPython.core.interactiveshell import InteractiveShell

import hexdag_lab as hx
from hexdag_lab.core.base.wording import size
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn

from .analyst_tokens import CHARACTERS_PER_TOKEN, make_sales
from .page import command, machine

FEW_ROWS, MANY_ROWS, ROW_GROUP = 5000, 50_000_000, 1_000_000
FEW_FILES, MANY_FILES = 50, 5000
FOLDER_BYTES, FOLDER_FILES = 2 * 10**9, 200
ROUNDS = 5
PATIENCE = 600
COUNT = "def answer(exports):\n    return len(list(exports.iterdir()))\n"


def write_parquet(path: Path, rows: int) -> Path:
    import pyarrow as pa
    from pyarrow.parquet import ParquetWriter

    table = pa.Table.from_pandas(make_sales(min(rows, ROW_GROUP)))
    with ParquetWriter(path, table.schema) as writer:
        for start in range(0, rows, ROW_GROUP):
            writer.write_table(table.slice(0, rows - start))
    return path


def write_folder(folder: Path, files: int, content: Callable[[], bytes], suffix: str) -> Path:
    folder.mkdir()
    for number in range(files):
        (folder / f"sales_{number}{suffix}").write_bytes(content())
    return folder


def first_request(lab: hx.Lab, path: Path) -> tuple[float, int]:
    """Return the seconds from the start of a run to its first request, and the tokens of that."""
    arrivals = []

    def reply(prompt: str) -> str:
        arrivals.append(time.perf_counter())
        return "No code is needed."

    with ScriptedEndpoint(reply) as endpoint:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=endpoint.url, python=True))
        for file in [path] if path.is_file() else []:
            file.touch()  # so that no round gains from what an earlier one knows of it
        began = time.perf_counter()
        lab.start(goal="What is in there?", inputs={"exports": path}).wait(PATIENCE)
        assert "discount" in endpoint.asked[0].prompt
        return arrivals[0] - began, len(endpoint.asked[0].prompt) // CHARACTERS_PER_TOKEN


def median_seconds(work: Callable[[], object]) -> float:
    seconds = []
    for _ in range(ROUNDS):
        began = time.perf_counter()
        work()
        seconds.append(time.perf_counter() - began)
    return statistics.median(seconds)


def seconds_of_cell(lab: hx.Lab, folder: Path) -> float:
    """Return how long an answered cell takes to run again, and to give its result."""
    shell = InteractiveShell.instance(user_ns={"lab": lab, "exports": folder})

    def ask() -> None:
        for cell in ("%%ask answer(exports)\nHow many files?", f"assert answer.result({PATIENCE}) == {FOLDER_FILES}"):
            shell.run_cell(cell, store_history=True, cell_id=cell).raise_error()

    script = in_turn(ToolCall("run_python", {"code": COUNT}), "That many.")
    with ScriptedEndpoint(script) as endpoint, contextlib.redirect_stdout(io.StringIO()):
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=endpoint.url, python=True))
        shell.run_cell("%load_ext hexdag_lab").raise_error()
        ask()
        seconds = median_seconds(ask)
        assert len(endpoint.asked) == 2
    return seconds


def table(percent: int) -> str:
    load = os.getloadavg()[0]
    rows, files, total = (count * percent // 100 for count in (MANY_ROWS, MANY_FILES, FOLDER_BYTES))
    export = make_sales(100).to_csv(index=False).encode()
    with tempfile.TemporaryDirectory() as project, contextlib.chdir(project), hx.Lab() as lab:
        tables = [write_parquet(Path("few.parquet"), FEW_ROWS), write_parquet(Path("many.parquet"), rows)]
        first_request(lab, tables[0])
        rounds = [[first_request(lab, path)[0] for path in tables] for _ in range(ROUNDS)]
        short, long = map(statistics.median, zip(*rounds, strict=True))

        counts = {"few": FEW_FILES, "many": files}
        folders = [write_folder(Path(name), count, lambda: export, ".csv") for name, count in counts.items()]
        few, many = (first_request(lab, folder)[1] for folder in folders)

        large = write_folder(Path("large"), FOLDER_FILES, lambda: os.urandom(total // FOLDER_FILES), ".bin")
        cell = seconds_of_cell(lab, large)
        read = median_seconds(lambda: sum(len(file.read_bytes()) for file in large.iterdir()))
    lines = [
        f"| time to the first request | {rows:,} rows of Parquet: {long:.2f} s | {FEW_ROWS:,} rows: {short:.2f} s "
        f"| {long / short:.2f}x | at most 1.5x |",
        f"| tokens of the first request | {files:,} files: {many:,} | {FEW_FILES} files: {few:,} "
        f"| {many / few:.2f}x | at most 1.2x |",
        f"| an unchanged folder of {size(total)} | its cell runs again: {cell:.2f} s | one read: {read:.2f} s "
        f"| {cell / read:.2f}x | none |",
    ]
    return "\n".join([f"{machine(load)}.", "", "| figure | case | beside | ratio | goal |", "| --- " * 5 + "|", *lines])


if __name__ == "__main__":
    command("given_paths", __doc__ or "", table, 100, what="percent")
