"""The key of a check: all that its result depends on, apart from the files that the user's code reads."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.judge.file_changes.history.code import FileCode
from hexdag_lab.judge.plain_files.source.conditions import conditions_of
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.judge.plain_files.source.run_all import digest_of
from hexdag_lab.judge.plain_files.source.saved_outputs import output_without_score


def check_key(
    request: FileRequest,
    code: FileCode,
    base: Sequence[object],
    accepted: Sequence[int],
    saved_score: MainScore | None,
) -> str:
    """Return the key. It is of exact texts, since findings have lines, and a comment can silence one.

    `base` identifies the code that the file is compared with.

    *Run all* changes execution counts and outputs, so they are left out. The exception is `saved_score`, the score
    that a check has looked for in the saved notebook: an output that lacks it may be the cause of a warning."""
    file = request.file
    text = "\n".join([file.text(), *code.modules.values()])
    without_counts = request._replace(file=file._replace(prompts=(), outdated_outputs=()))
    parts: list[object] = [without_counts, code.modules, base, list(accepted), conditions_of(text)]
    if saved_score is not None and saved_score.cell is not None:
        parts.append(output_without_score(Path(request.path), file, saved_score.cell, saved_score.value))
    return digest_of(*parts)
