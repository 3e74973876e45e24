"""Turns the cells of an experiment into a change of the study's baseline. Their text is only read."""

from __future__ import annotations

import ast
import re
from collections.abc import Mapping
from textwrap import dedent, indent

from ...core.base.encoding import text_of
from ...core.base.errors import Refused, SchemaError
from ...core.base.limits import MOST_SOURCE, limited_nesting
from ...core.dag.cells import CELLS, after_fixed, cells_in, is_notebook, place, statements_of
from ...core.dag.changeset import Changeset, NodeChange
from ...core.dag.code.proposed_text.parsing import unfenced
from ...core.machine.state import RunState
from ...core.machine.studies.evolve_studies import study_of
from ...core.votes.file_plan import FilePlan


@limited_nesting()
def cell_change(state: RunState, parent: str, cells: Mapping[int, str], look: str = "") -> Changeset:
    """Return the change from the baseline to `parent` with other cells. Raises `SchemaError` or `Refused`.

    `look` is a cell that runs in their place, for `Study.inspect`."""
    study = study_of(state)
    plan, baseline = study.terms.plan, state.dag.nodes[CELLS]
    assert plan is not None
    texts = cells_in(state.dag.apply(study.experiments[parent].change).nodes[CELLS])
    for key, text in cells.items():
        number = int(key) if str(key).isdecimal() else None
        if number not in texts:
            fix = f"give cells={{{', '.join(f'{known}: …' for known in texts)}}}"
            raise Refused(f"this study may change only {plan.changeable}, not {key!r}", rule="may-change", fix=fix)
        texts[number] = _checked(plan, number, text, cells_in(baseline)[number], is_first=number == min(texts))
    if look:
        _statements("the cell", look := _cleaned("the cell", look))
    params = {**baseline.params, "texts": {str(number): text for number, text in texts.items()}, "look": look}
    new = baseline.but(params=params)
    nodes = {} if new.digest == baseline.digest else {CELLS: NodeChange(baseline.digest, new)}
    return Changeset(state.dag.digest, nodes)


def _checked(plan: FilePlan, number: int, given: object, old: str, *, is_first: bool) -> str:
    where = place(plan.file, number)
    if given == old:
        return old
    text = _cleaned(where, given)
    if not is_notebook(plan.file):
        text = _indented_like(old, text)
    statements = _statements(where, text)
    if is_first:
        after_fixed(statements, statements_of(plan.fixed))
    return text


def _cleaned(where: str, given: object) -> str:
    if not isinstance(given, str):
        raise SchemaError(f"{where} must be text, not {type(given).__name__}")
    text = re.sub(r"\r\n?", "\n", text_of(given))
    if len(text) > 5 * MOST_SOURCE:
        raise SchemaError(f"{where} has {len(text):,} characters, and the limit is {5 * MOST_SOURCE:,}")
    return unfenced(text)


def _statements(where: str, text: str) -> list[ast.stmt]:
    try:
        return statements_of(text)
    except SyntaxError as error:
        raise SchemaError(f"{where} is not valid Python: {error.msg}, in line {error.lineno} of its text") from None


def _indented_like(old: str, text: str) -> str:
    """Return lines of a script with the indentation of those that they replace, so that they fit into its block."""
    margin, own = _margin(old), _margin(text)
    if not text.strip():
        text = f"{margin}pass"
    elif own != margin:
        text = indent(dedent(text), margin)
    if any("get_ipython" in ast.dump(statement) for statement in _statements("the text", text)):
        raise SchemaError("a script cannot have magics or shell lines")
    return text.strip("\n") + "\n" * old.endswith("\n")


def _margin(text: str) -> str:
    first = re.search(r"^([ \t]*)[^\s#]", text, re.MULTILINE)
    return first[1] if first else ""
