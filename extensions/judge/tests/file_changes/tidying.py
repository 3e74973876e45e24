"""A file in which a model is replaced, before and after it is tidied."""

import re
from types import SimpleNamespace

import nbformat

from hexdag_lab.core.dag.tidying import Tidying
from hexdag_lab.core.evidence.finding import findings_in
from hexdag_lab.core.studies.plan_parts import CodeContext
from hexdag_lab.judge.file_changes.tidying.tidy import tidy
from hexdag_lab.judge.file_changes.tidying.whole_file import read_whole_file

#: `«old→new»` is what tidying changes, and `‹old→new›` what the agent does.
TIDIED, EDITED = re.compile(r"«(.*?)→(.*?)»", re.DOTALL), re.compile(r"‹(.*?)→(.*?)›", re.DOTALL)
FOREST = "‹RandomForestClassifier()→LGBMClassifier()›"


def side(text, *, edited, tidied):
    text = EDITED.sub(r"\2" if edited else r"\1", text)
    return TIDIED.sub(r"\2" if tidied else r"\1", text)


def change_of(folder, *cells, modules=None, is_limited=False, not_run=()):
    """Return the plan, the original open cells and the agent's. A cell that begins with "md " is Markdown."""
    marked = {number: text for number, text in enumerate(cells, 1) if not text.startswith("md ")} | (modules or {})
    original = {key: side(text, edited=False, tidied=False) for key, text in marked.items()}
    v4 = nbformat.v4
    saved = [
        v4.new_code_cell(original[n]) if n in original else v4.new_markdown_cell(t[3:]) for n, t in enumerate(cells, 1)
    ]
    nbformat.write(v4.new_notebook(cells=[*saved, *map(v4.new_code_cell, not_run)]), folder / "a.ipynb")
    open_keys = [key for key, text in marked.items() if "‹" in text or "score" in text or isinstance(key, str)]
    old = {key: original[key] for key in open_keys}
    new = {key: side(marked[key], edited=True, tidied=False) for key in open_keys}
    own = {key: text for key, text in original.items() if isinstance(key, int)}
    whole = read_whole_file(
        folder / "a.ipynb", own, {key: original[key] for key in modules or ()}, is_limited=is_limited
    )
    columns = [SimpleNamespace(name="rf")] * any("df['rf']" in text for text in cells)
    plan = SimpleNamespace(file="a.ipynb", context=CodeContext(whole=whole), columns=columns, metric="accuracy_score")
    return plan, old, new


def tidied(folder, *cells, modules=None, is_built_in=True, earlier=None, **options):
    """Check that some cells are tidied as their marks say."""
    plan, old, new = change_of(folder, *cells, modules=modules, **options)
    tidying = tidy(plan, old, old, new, earlier or Tidying(), is_built_in=is_built_in)
    marked = {number: text for number, text in enumerate(cells, 1) if not text.startswith("md ")} | (modules or {})
    original = {key: side(text, edited=False, tidied=False) for key, text in marked.items()}
    result = original | new | {key: text for key, (_, text) in tidying.edits.items()}
    assert result == {key: side(text, edited=True, tidied=True) for key, text in marked.items()}
    return tidying


def listed(tidying):
    return [(finding.check, finding.cell) for finding in findings_in(tidying.findings)]
