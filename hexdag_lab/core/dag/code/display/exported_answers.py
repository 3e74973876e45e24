"""An agent's answer as an ordinary function, for an exported module, a pulled file or a cell.

Only text is read and written here. The answer's code is never imported or run.

Its imports, helpers and constants stand above the function, as the agent has written them. If one of their names
means something else where the text goes, all of it is enclosed in one function, which binds only the node's name.

The sandbox has made plain data of the function's result, on which the code below relies. `@plain_result` does that now.
"""

from __future__ import annotations

import ast
import builtins
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from hashlib import sha256
from inspect import cleandoc
from itertools import takewhile

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.dag.answer import OFFERED_NOTES
from hexdag_lab.core.dag.code.identity.function_code import Code, Param, defaults_in
from hexdag_lab.core.dag.code.proposed_text.answer_function import python_name, python_names
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.source.capture import SECRET
from hexdag_lab.core.dag.code.source.definitions import Definition, NodeSource, needed
from hexdag_lab.core.dag.code.syntax import (
    Function,
    bindings,
    body_of,
    bound_by,
    compiled,
    first_line,
    global_names,
    last_line,
    lines_of,
    parsed,
)
from hexdag_lab.core.dag.deciding import assumptions_of
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.structure.entry import Entry
from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS, is_task, task_of
from hexdag_lab.core.dag.wiring import MANY, Wire

IsTaken = Callable[[str, str], bool]
"""Takes a name and the statement that binds it. Returns whether the name means something else in the target."""

_INDENT = "    "
_QUESTION, _AUTHOR = "# >", "# Written by the agent"  #: how the lines of a heading begin
_DRAWS = re.compile(r"plot|seaborn|\.hist\b")
_PLAIN_CALLS = frozenset({"bool", "float", "int", "len", "str"})
_UNESCAPED = {param: name for name, param in ESCAPED_INPUTS.items()}


def question_of(spec: NodeSpec) -> str:
    """Return what a node asks of its agent, without keys."""
    return masked_words(unmasked_question_of(spec))


def unmasked_question_of(spec: NodeSpec) -> str:
    """Return the text of a task, or the docstring of a function. A spec from the journal has only that one's text."""
    if (task := task_of(spec)) is not None:
        return task.text
    if spec.fn is not None:
        return cleandoc(spec.fn.__doc__ or spec.name)
    function = _asking_function(spec)
    docstring = None if function is None else ast.get_docstring(function)
    return docstring or spec.name


def as_function(
    entry: Entry,
    run_inputs: Mapping[str, str],
    *,
    graph_names: Collection[str],
    is_taken: IsTaken,
    module: str,
    keeps_figures: bool,
) -> Entry:
    """Return an answered node as one that needs no agent. It has only the text of its code, so it cannot run.

    That text is the last of `spec.source.definitions`: the function, with its question and its author above it.

    Args:
        entry: The answered node.
        run_inputs: The run's inputs that it gets, by parameter.
        graph_names: The nodes and inputs of the run. A parameter with such a name would be filled.
        is_taken: Tells which names the text must not bind.
        module: Where the function goes, unless it needs definitions of the asking function's module.
        keeps_figures: Whether code that draws returns its figures as they are, and not as `hx.Picture`.
    """
    spec = entry.spec
    assert spec.answer is not None
    code = masked_code(spec.answer.source).rstrip() + "\n"
    name = python_name(spec.name)
    parameters = _parameters(code, name)
    needs_plain_result = not keeps_figures if _DRAWS.search(code) else not _returns_scalar(code, name)
    if needs_plain_result:
        code = _with_plain_result(code, name)
    upstreams = {wire.up if wire.param == MANY else wire.param: wire.up for wire in entry.wires if wire.param}
    all_sources = {_UNESCAPED.get(param, param): source for param, source in {**run_inputs, **upstreams}.items()}
    variables = python_names(all_sources)
    input_names = set(parameters) - assumptions_of(spec.answer, spec.name).keys()
    sources = {variables[param]: source for param, source in all_sources.items() if variables[param] in input_names}
    values = _values(spec, [param for param in parameters if param not in sources])
    filled = [param for param in parameters if param in sources or param in values]

    result_type, owners = _owners_definitions(spec)
    would_be_filled = any(param in graph_names for param in parameters if param not in filled)
    if (result_type or would_be_filled or not _can_stand_alone(code, name, is_taken)) and (
        enclosed := _enclose(code, name, filled, result_type)
    ):
        code, parameters = enclosed, filled

    module = spec.source.module if owners and spec.source else module
    lacks = "" if masked_code(spec.answer.source) == spec.answer.source else SECRET
    uses = tuple(part.place for part in owners)
    function = Definition(module, name, "proposed", _with_heading(code, spec), uses, lacks)
    options = spec.source.options if spec.source else ()
    params_of_code = tuple(Param(param, required=param in filled) for param in parameters)

    params_by_source = {source: param for param, source in sources.items()}
    wires = tuple(Wire(wire.up, params_by_source.get(wire.up) if wire.param else None) for wire in entry.wires)
    # An upstream that only sets the order would fill the one parameter that is left for an input of the run.
    has_unread_upstream = any(wire.param is None for wire in wires)
    inputs = {
        param: source
        for param, source in sources.items()
        if source not in (param, f"{spec.name}.{param}") or (has_unread_upstream and source in run_inputs.values())
    }
    plain = spec.but(params=values, inputs={}, code=_code(function, params_of_code), agent=None, answer=None)
    plain = replace(plain, inputs=inputs, version=None if is_task(spec) else spec.version)
    source = NodeSource(module, name, (*owners, function), options, uses)
    return Entry(replace(plain, source=source), wires)


def _code(function: Definition, params: tuple[Param, ...]) -> Code:
    return Code(function.name, function.module, sha256(function.text.encode(errors="replace")).digest(), params)


def _function_in(code: str, name: str) -> Function | None:
    functions = (part for part in reversed(body_of(code)) if isinstance(part, Function))
    return next((function for function in functions if function.name == name), None)


def _parameters(code: str, name: str) -> list[str]:
    function = _function_in(code, name)
    return [] if function is None else [arg.arg for arg in (*function.args.args, *function.args.kwonlyargs)]


def _returns_scalar(code: str, name: str) -> bool:
    """Whether the text alone shows that a function returns a plain number, text or truth value."""
    function = _function_in(code, name)
    if function is None or function.decorator_list:
        return False
    return all(_is_scalar(node.value) for node in ast.walk(function) if isinstance(node, ast.Return))


def _is_scalar(value: ast.expr | None) -> bool:
    if isinstance(value, ast.Call):
        return isinstance(value.func, ast.Name) and value.func.id in _PLAIN_CALLS
    return value is None or isinstance(value, ast.Constant | ast.JoinedStr)


def _with_plain_result(code: str, name: str) -> str:
    function = _function_in(code, name)
    lines = lines_of(code)
    if function is None:
        return code
    lines.insert(first_line(function) - 1, "@plain_result\n")
    futures = [part for part in body_of(code) if isinstance(part, ast.ImportFrom) and part.module == "__future__"]
    top = last_line(futures[-1], lines) if futures else 0  # no import may stand above those
    gap = "\n\n" if lines[top].startswith(("@", "def ", "class ")) else ""
    lines.insert(top, f"from hexdag_lab import plain_result\n{gap}")
    return "".join(lines)


def _asking_function(spec: NodeSpec) -> Function | None:
    """Return the owner's function of a node with `agent=`."""
    if spec.source is None or is_task(spec):
        return None
    place = spec.source.module, spec.source.call
    texts = (part.text for part in spec.source.definitions if part.place == place)
    return _function_in(next(texts, ""), spec.source.call)


def _values(spec: NodeSpec, parameters: Collection[str]) -> dict[str, object]:
    """Return the values that a node with `agent=` gives to these parameters of its answer."""
    if is_task(spec):
        return {}
    values = {**defaults_in(spec.code.defaults), **spec.params}
    return {param: values[param] for param in parameters if param in values}


def _owners_definitions(spec: NodeSpec) -> tuple[str, list[Definition]]:
    """Return a node's return annotation if it names a class of the owner's, and what that and its options use.

    The lab makes such an object of the answer's plain data, so the function has to do that from now on."""
    if spec.source is None:
        return "", []
    known = {part.place: part for part in spec.source.definitions}
    function = _asking_function(spec)
    annotation = ast.unparse(function.returns) if function and function.returns else ""
    places = [(spec.source.module, name) for name in sorted(global_names(annotation))]
    if any(part.kind in ("class", "unknown") for part in needed(places, known)):
        return annotation, needed([*spec.source.uses, *places], known)
    return "", needed(spec.source.uses, known)


def _can_stand_alone(code: str, name: str, is_taken: IsTaken) -> bool:
    """Whether each statement defines names of its own, which no other code reads with another meaning."""
    names = [bound_by(statement) for statement in body_of(code)]
    all_names = [bound for group in names for bound in group]
    if not all(names) or len(set(all_names)) < len(all_names):
        return False
    helpers = {helper: text for helper, text in bindings(code).items() if helper != name}
    return not any(hasattr(builtins, helper) or is_taken(helper, text) for helper, text in helpers.items())


def _enclose(code: str, name: str, parameters: list[str], result_type: str) -> str:
    """Return one function that holds all of the code, and calls it; empty if it would then do something else."""
    nodes = list(ast.walk(parsed(code)))
    if any(isinstance(node, ast.Global) for node in nodes) or bindings(code).keys() & set(parameters):
        return ""
    strings = (node for node in nodes if isinstance(node, ast.Constant | ast.JoinedStr))
    inside_strings = {number for node in strings for number in range(node.lineno + 1, (node.end_lineno or 0) + 1)}
    lines = [f"def {name}({', '.join(parameters)}):\n"]
    for number, line in enumerate(lines_of(code), 1):
        lines.append(line if number in inside_strings or not line.strip() else _INDENT + line)
    value = f"{name}({', '.join(f'{param}={param}' for param in parameters)})"
    if result_type:
        lines.append(f"\n{_INDENT}import pydantic\n")
        value = f"pydantic.TypeAdapter({result_type}).validate_python({value})"
    text = "".join([*lines, f"\n{_INDENT}return {value}\n"])
    body = body_of(text)
    return text if body and compiled(ast.Module(body, [])) else ""


def heading_length(lines_above: Sequence[str]) -> int:
    """Return how many of the lines above a function are the question and the author of an answer."""
    if not lines_above or not lines_above[-1].startswith(_AUTHOR):
        return 0
    question = takewhile(lambda line: line.startswith(_QUESTION), reversed(lines_above[:-1]))
    return len(list(question)) + 1


def _with_heading(code: str, spec: NodeSpec) -> str:
    """Put the question, its notes and the author above the function, as comments."""
    assert spec.answer is not None
    notes = [f"Note: {masked_words(note).strip()}" for note in spec.answer.note_texts if note not in OFFERED_NOTES]
    request = "\n".join([question_of(spec).strip(), *notes])
    # The mark keeps a line such as "%%" from beginning a cell of a script.
    heading = [f"{_QUESTION} {safe_line(line)}".rstrip() for line in request.splitlines()]
    edit = ", and edited since" if spec.answer.is_edited else ""
    heading.append(f"{_AUTHOR} {safe_line(spec.agent or '')}{edit}.")
    function, lines = _function_in(code, python_name(spec.name)), lines_of(code)
    start = 0 if function is None else first_line(function) - 1
    return "".join([*lines[:start], *(f"{line}\n" for line in heading), *lines[start:]]).rstrip()
