"""The files that later runs may open, because they hold settings or code and no labels."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from hexdag_lab.core.base.secrets import masked_settings
from hexdag_lab.core.dag.code.secrets import is_secret, masked_code
from hexdag_lab.judge.plain_files.running.confinement.private_copy import PrivateCopy
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenResult
from hexdag_lab.worker.files.watch import FileRead

MAX_SETTINGS_BYTES = 64_000
_SETTINGS = (".cfg", ".conf", ".ini", ".py", ".sql", ".toml", ".yaml", ".yml")
_MAYBE_DATA = (".json", ".txt")


def settings_in(
    reads: Iterable[FileRead], results: Iterable[SeenResult], copy: PrivateCopy, test_rows: int
) -> dict[str, bytes]:
    """Return the content of such files among those that were read, without secrets, by path.

    A stand-in for the user's repository comes with them, so that the code finds its root and its commit."""
    replayed = {Path(result.source).name for result in results if result.is_opened or "read" in result.key.function}
    contents = dict(copy.git_files)
    for path, kind in reads:
        file = Path(copy.twin(path))
        file = file if file.exists() else Path(path)
        if kind == "file" and file.name not in replayed:
            with suppress(OSError, ValueError, LookupError):
                if text := _text_of(file, test_rows):
                    contents[path] = text.encode(errors="surrogateescape")
    return contents


def _text_of(file: Path, test_rows: int) -> str:
    """Return a file's text with its secrets masked, or "" if it may have data and later runs must not see it."""
    if file.suffix == ".ipynb":  # for `%run`. Its outputs may show labels
        notebook = json.loads(file.read_bytes())
        for cell in (cell for cell in notebook["cells"] if cell["cell_type"] == "code"):
            cell.update(outputs=[], source=masked_code("".join(cell["source"])))
        return json.dumps(notebook)
    if file.suffix not in (*_SETTINGS, *_MAYBE_DATA) or file.stat().st_size > MAX_SETTINGS_BYTES:
        return ""
    text = file.read_bytes().decode(errors="surrogateescape")
    if file.suffix == ".py":
        return masked_code(text)
    words = len(re.findall(r"\w+", text))
    if file.suffix in _MAYBE_DATA and (words >= test_rows or is_secret(file.stem, text.strip())):
        return ""
    return masked_settings(text)
