"""Turns the cells and modules of an experiment into a change of the study's baseline. Their text is only read."""

from __future__ import annotations

import ast
import posixpath
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from difflib import SequenceMatcher
from textwrap import dedent, indent

from hexdag_lab.core.base.encoding import text_of
from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.base.limits import MOST_SOURCE, limited_nesting
from hexdag_lab.core.dag.cells import CELLS, cells_in, files_in, is_notebook, place, statements_of
from hexdag_lab.core.dag.changeset import Changeset, NodeChange
from hexdag_lab.core.dag.code.proposed_text.parsing import unfenced
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import parsed
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.regions import RegionKey, region_name, regions_in, tidying_in, with_regions, with_tidying
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import is_built_in, study_of
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.prompt_literals import is_code
from hexdag_lab.judge.file_changes.tidying.tidy import tidy

from .fixed_code import after_fixed
from .looks import mark_look
from .prompt_rules import check_prompt_change


@limited_nesting()
def cell_change(
    state: RunState,
    plan: FilePlan,
    parent: str,
    cells: Mapping[int, str],
    files: Mapping[str, str],
    look: str = "",
    *,
    by: str = "",
    like: NodeSpec | None = None,
) -> Changeset:
    """Return the change from the baseline to `parent` with other regions. Raises `SchemaError` or `Refused`.

    `look` is a cell that runs in their place, for the `Study.inspect` of `by`. `like` is the node from which the
    change is taken, if that is not its parent's: what built-in agents have done there is tidied here too."""
    study = study_of(state)
    baseline = state.dag.nodes[CELLS]
    base = state.dag.apply(study.experiments[parent].change).nodes[CELLS]
    regions = regions_in(base) | _checked_regions(plan, baseline, cells, files)
    if look:
        look = mark_look(_with_call(_cleaned("the cell", look)), is_owners=by == state.owner)
    new = with_regions(baseline, regions, look)
    if not look:
        is_ours = is_built_in(state, by)
        earlier = tidying_in(like or base)
        with suppress(RecursionError):  # the user's expression is too deep to follow, which is no reason to refuse
            tidying = tidy(plan, regions_in(baseline), regions_in(base), regions, earlier, is_built_in=is_ours)
            new = with_tidying(new, tidying)
    return _change_to(state, new)


@limited_nesting()
def prompt_change(
    state: RunState,
    plan: FilePlan,
    parent: str,
    cells: Mapping[int, str],
    files: Mapping[str, str],
    inputs: Sequence[str],
) -> Changeset:
    """Like `cell_change`, for a file of which only the prompt may change. `inputs` are those of all its rows."""
    assert plan.prompt is not None
    baseline = state.dag.nodes[CELLS]
    old = regions_in(baseline)
    new = _checked_regions(plan, baseline, cells, files)
    for key, text in new.items():
        check_prompt_change(region_name(plan.file, key), key, old[key], text, plan.prompt.texts, inputs)
    base = state.dag.apply(study_of(state).experiments[parent].change).nodes[CELLS]
    return _change_to(state, with_regions(baseline, regions_in(base) | new))


def question_change(state: RunState, question: str, by: str) -> Changeset:
    """Return the look in which a built-in agent asks a model. Nobody's code may run beside the hidden rows."""
    if not is_built_in(state, by):
        fix = "read the wrong rows of the open half instead: study.wrong_rows(), or the tool `experiments`"
        raise Refused("the study of a prompt runs no other code, so it has nothing to inspect", rule="inspect", fix=fix)
    baseline = state.dag.nodes[CELLS]
    return _change_to(state, with_regions(baseline, regions_in(baseline), question))


def _change_to(state: RunState, new: NodeSpec) -> Changeset:
    baseline = state.dag.nodes[CELLS]
    nodes = {} if new.digest == baseline.digest else {CELLS: NodeChange(baseline.digest, new)}
    return Changeset(state.dag.digest, nodes)


def _checked_regions(
    plan: FilePlan, baseline: NodeSpec, cells: Mapping[int, str], files: Mapping[str, str]
) -> dict[RegionKey, str]:
    """The submitted cells and modules by region. It refuses those that the study may not change."""
    old_cells = cells_in(baseline)
    old_files = files_in(baseline)
    regions: dict[RegionKey, str] = {}
    for key, text in cells.items():
        number = int(key) if str(key).isdecimal() else None
        if number not in old_cells:
            raise _not_changeable(plan, baseline, key)
        regions[number] = _checked(plan, number, text, old_cells[number], is_first=number == min(old_cells))
    for name, text in files.items():
        path = posixpath.normpath(str(name))
        if path not in old_files:
            raise _not_changeable(plan, baseline, name)
        regions[path] = _checked_module(path, text, old_files[path])
    return regions


def _with_call(look: str) -> str:
    """Append a call of `look` to a cell that ends by defining it, as for the study of a graph, to get its result."""
    match _statements("the cell", look):
        case [*_, ast.FunctionDef(name="look", args=arguments)]:
            names = [argument.arg for argument in (*arguments.posonlyargs, *arguments.args)]
            required = names[: len(names) - len(arguments.defaults)]
            return f"{dedent(look)}\nlook({', '.join(required)})"
    return look


def how_to_submit(baseline: NodeSpec) -> str:
    """Return the arguments that name each region: "cells={6: …} or files={'features.py': …}"."""
    arguments = []
    for name, keys in (("cells", cells_in(baseline)), ("files", files_in(baseline))):
        if items := ", ".join(f"{key!r}: …" for key in keys):
            arguments.append(f"{name}={{{items}}}")
    return " or ".join(arguments)


def _not_changeable(plan: FilePlan, baseline: NodeSpec, key: object) -> Refused:
    text = f"this study may change only {plan.changeable}, not {key!r}"
    return Refused(text, rule="may-change", fix=f"give {how_to_submit(baseline)}")


def _checked_module(path: str, given: object, old: str) -> str:
    if given == old:
        return old
    text = _with_secrets(old, _cleaned(path, given, is_python=is_code(path)))
    try:
        parsed(text if is_code(path) else "")
    except SyntaxError as error:
        raise _not_python(path, error) from None
    return text.rstrip("\n") + old[len(old.rstrip("\n")) :]


def _with_secrets(old: str, text: str) -> str:
    """Return `text` with the secrets of `old` in place of their masks."""
    # An agent sends back the masks that it was shown. No diff would show that they replace real secrets.
    masked = masked_code(old).split("\n")
    lines = old.split("\n")
    pairs: list[tuple[str, str]] = []
    for tag, start, stop, old_start, old_stop in SequenceMatcher(None, masked, lines).get_opcodes():
        if tag == "replace" and stop - start == old_stop - old_start:
            pairs += zip(masked[start:stop], lines[old_start:old_stop], strict=True)
        elif tag == "replace":  # a secret of several lines
            pairs.append(("\n".join(masked[start:stop]), "\n".join(lines[old_start:old_stop])))
    for shown, original in pairs:
        text = f"\n{text}\n".replace(f"\n{shown}\n", f"\n{original}\n", 1)[1:-1]
    return text


def _checked(plan: FilePlan, number: int, given: object, old: str, *, is_first: bool) -> str:
    """A submitted cell's text, checked, indented like the old one, and with its masked secrets restored."""
    where = place(plan.file, number)
    if given == old:
        return old
    text = _cleaned(where, given)
    if not is_notebook(plan.file):
        text = _indented_like(old, text)
    text = _with_secrets(old, text)
    statements = _statements(where, text)
    if is_first:
        after_fixed(statements, statements_of(plan.context.fixed))
    return text


def _cleaned(where: str, given: object, *, is_python: bool = True) -> str:
    if not isinstance(given, str):
        raise SchemaError(f"{where} must be text, not {type(given).__name__}")
    text = re.sub(r"\r\n?", "\n", text_of(given))
    if len(text) > 5 * MOST_SOURCE:
        raise SchemaError(f"{where} has {len(text):,} characters, and the limit is {5 * MOST_SOURCE:,}")
    return unfenced(text) if is_python else text


def _statements(where: str, text: str) -> list[ast.stmt]:
    try:
        return statements_of(text)
    except SyntaxError as error:
        raise _not_python(where, error) from None


def _not_python(where: str, error: SyntaxError) -> SchemaError:
    return SchemaError(f"{where} is not valid Python: {error.msg}, in line {error.lineno} of its text")


def _indented_like(old: str, text: str) -> str:
    """Return lines of a script with the indentation of those that they replace, so that they fit into its block."""
    margin, own = _margin(old), _margin(text)
    if not text.strip():
        text = f"{margin}pass"
    elif own != margin:
        text = indent(dedent(text), margin)
    code = "".join(map(ast.unparse, _statements("the text", text)))
    allowed_calls = text.count("get_ipython") if "get_ipython" in old else 0  # nbconvert writes them out
    if code.count("get_ipython") > allowed_calls:
        raise SchemaError("a script cannot have magics or shell lines")
    # The empty lines around a block part it from the next one.
    above = old[: len(old) - len(old.lstrip("\n"))]
    below = old[len(old.rstrip("\n")) :]
    return above + text.strip("\n") + below


def _margin(text: str) -> str:
    first = re.search(r"^([ \t]*)[^\s#]", text, re.MULTILINE)
    return first[1] if first else ""
