"""Writes a file, and records it as a check would."""

import json

from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.file_check import BaseComparison, FileCheck, MainScore
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.reading import read_code


def write(path, content):
    path.parent.mkdir(parents=True, exist_ok=True)
    if isinstance(content, list):
        content = notebook_text(content)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    return path


def record(lab, path, *contents):
    history = open_history(lab, path)
    for content in contents or [path.read_bytes()]:
        history.record(read_code(write(path, content)))
    return history


def check_of(value, verdict=None, base=None, metric="accuracy_score", rows="rows"):
    evidence = Evidence("", "", metric, "max", 0.0, 0.0, 0, verdict=verdict or "unchecked")
    comparison = None if verdict is None else BaseComparison("base", evidence, base)
    return FileCheck(MainScore(metric, value, "max", "model", "y", 10), comparison=comparison, test_rows=rows)


def cells_of(path):
    return json.loads(path.read_bytes())["cells"]


def texts_of(path):
    return ["".join(cell["source"]) for cell in cells_of(path)]
