"""A Python file or a notebook as cells of text, and back as bytes. A Python file has one cell."""

from __future__ import annotations

import codecs
import io
import json
import tokenize
import warnings
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.limits import check_file
from hexdag_lab.core.dag.cells import is_notebook

from .cells import SourceCell
from .notebook_json import source_of, with_cells


class Document(NamedTuple):
    """A file as it was read."""

    name: str
    data: bytes
    encoding: str
    cells: tuple[SourceCell, ...]

    def with_cells(self, cells: Sequence[SourceCell]) -> bytes:
        """Return the bytes of the file with other cells. Raises `Refused` if its encoding lacks a character."""
        if self.cells[0].in_notebook:
            old = self.data.decode(self.encoding)
            text = with_cells(old, [(cell.index, cell.text) for cell in cells])
            if problem := "" if _invalid(old) else _invalid(text):
                raise _unreadable(f"{self.name} would not be a valid notebook: {problem}", "copy the change by hand")
        else:
            text = cells[0].text
        try:
            return text.encode(self.encoding)
        except UnicodeEncodeError as error:
            what = f"{self.name} is saved as {self.encoding}, which cannot encode {error.object[error.start]!r}"
            raise _unreadable(what, "save it as UTF-8, without its coding comment") from None


def document_of(name: str, data: bytes) -> Document:
    """Read a file. Raises `Refused` for one that Python or Jupyter could not read."""
    if name.lower().endswith(".ipynb"):
        return _notebook(name, data)
    try:
        encoding, _ = tokenize.detect_encoding(io.BytesIO(data).readline)
        text = data.decode(encoding)
    except SyntaxError, UnicodeError:
        what = f"{name} is neither UTF-8 nor in an encoding that it declares"
        raise _unreadable(what, "save it as UTF-8, or begin it with a line such as # coding: latin-1") from None
    return Document(name, data, encoding, (SourceCell(name, 0, text),))


def _read_utf_8(name: str, data: bytes) -> tuple[str, str]:
    """Return a file's text, and the encoding that writes the same bytes again. Raises `Refused`."""
    # Not `webencodings.decode`: it does not tell whether it has dropped a mark, which a pull must write back.
    encoding = "utf-8-sig" if data.startswith(codecs.BOM_UTF8) else "utf-8"
    try:
        return data.decode(encoding), encoding
    except UnicodeError:
        raise _unreadable(f"{name} is not UTF-8", "save it as UTF-8") from None


def _notebook(name: str, data: bytes) -> Document:
    text, encoding = _read_utf_8(name, data)
    try:
        notebook = json.loads(text)
        if notebook["nbformat"] != 4 or not isinstance(notebook["nbformat_minor"], int):
            raise ValueError(f"it has format {notebook['nbformat']!r}.{notebook['nbformat_minor']!r}, not 4")
        for number, cell in enumerate(notebook["cells"], 1):
            if not isinstance(cell["cell_type"], str):
                raise TypeError(f"cell {number} has no type")
        code = [(index, cell) for index, cell in enumerate(notebook["cells"]) if cell["cell_type"] == "code"]
        cells = tuple(SourceCell(name, index, source_of(cell), in_notebook=True) for index, cell in code)
    except (ValueError, LookupError, TypeError, RecursionError) as error:
        why = f"it lacks {error}" if isinstance(error, KeyError) else str(error)
        raise _unreadable(f"{name} is not a notebook: {why}", "repair it, or save it again in Jupyter") from None
    return Document(name, data, encoding, cells)


def _invalid(text: str) -> str:
    """Return why a text is no valid notebook; "" if it is one."""
    import nbformat

    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            nbformat.validate(json.loads(text))
    except nbformat.ValidationError as error:
        return str(error.message)
    except (TypeError, LookupError) as error:  # nbformat reads some fields before it has checked them
        return f"{type(error).__name__}: {error}"
    return ""


def _unreadable(what: str, fix: str) -> Refused:
    return Refused(what, rule="pull-file", fix=fix)


def text_document(name: str, data: bytes) -> Document:
    """Read a file that has a prompt. Raises `Refused`."""
    text, encoding = _read_utf_8(name, data)
    return Document(name, data, encoding, (SourceCell(name, 0, text),))


def read_document(path: Path) -> Document:
    """Read a notebook or a script in Python. Raises `Refused`."""
    if path.suffix.lower() not in (".py", ".ipynb") or not path.is_file():
        why = f"{path} is neither a notebook nor a Python script" if path.exists() else f"there is no file {path}"
        raise Refused(why, rule="no-file", fix="name a .ipynb or .py file")
    check_file(str(path), path.stat().st_size)
    document = document_of(str(path), path.read_bytes())
    if is_notebook(path.name):
        notebook = json.loads(document.data.decode(document.encoding))
        for number, cell in enumerate(notebook["cells"], 1):
            if cell["cell_type"] not in ("code", "markdown", "raw"):
                text = f"cell {number} of {path} has the unknown type {cell['cell_type']!r}"
                raise Refused(text, rule="pull-file", fix="repair it, or save it again in Jupyter")
        metadata = notebook.get("metadata")
        for part, key in (("kernelspec", "language"), ("language_info", "name")):
            named = metadata.get(part) if isinstance(metadata, dict) else None
            language = str(named.get(key) or "python") if isinstance(named, dict) else "python"
            if "python" not in language.lower():
                raise Refused(f"{path} is a notebook in {language}", rule="language", fix="a study needs one in Python")
    return document
