"""Reads the assumptions of an answer from its text, and sets their options there. The code is never run for that.

An assumption is a parameter of the answer's function, and the option in force is its default:

    refunds: Annotated[Literal["subtracted", "ignored"], "Are refunds subtracted?"] = "subtracted"

So whatever runs, shows or exports the text has that option, and nothing has to pass it.
"""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Collection, Iterator, Mapping
from functools import lru_cache
from types import MappingProxyType
from typing import NamedTuple

from .code.proposed_text.answer_function import python_name
from .code.syntax import Function, assigned, body_of, bound_by, with_replaced, written_defaults
from .rules import squeezed

MAX_UNDECIDED = 4  #: assumptions of one answer
MAX_OPTIONS = 4
MAX_QUESTION = 200  #: characters
MAX_OPTION = 80  #: characters
# A question and its option become a line of the rules, which people read as Markdown and models as the owner's words.
_MARKUP = re.compile(r"`|<[A-Za-z/!][^<>]*>|<!--|\]\(|\*\*")
_FORM = 'Annotated[Literal["one reading", "another"], "The question?"] = "one reading"'


class WrittenAssumption(NamedTuple):
    """An assumption as an answer's text has it."""

    name: str
    question: str
    options: tuple[str, ...]
    option: str  #: the one in force


class _Parameter(NamedTuple):
    """A parameter that is meant as an assumption. None stands for a part that is missing, or is no text."""

    name: str
    question: str | None
    options: tuple[str | None, ...]
    option: str | None
    default: ast.expr | None


@lru_cache(maxsize=1024)
def assumptions_in(source: str, node: str) -> Mapping[str, WrittenAssumption]:
    """Return the well-formed assumptions of a node's function, by name, in the order of its signature."""
    assumptions = {}
    for each in _parameters(source, node):
        if not _fault_of(each):
            question, options = squeezed(str(each.question)), tuple(map(str, each.options))
            assumptions[each.name] = WrittenAssumption(each.name, question, options, str(each.option))
    return MappingProxyType(assumptions)


def faults_in(source: str, node: str, inputs: Collection[str] = (), decided: Collection[str] = ()) -> list[str]:
    """Return a sentence for each malformed assumption, which tells a model how to mend it."""
    faults = []
    for parameter in _parameters(source, node):
        if parameter.name in inputs:
            fault = "" if parameter.default is None else "has the name of an input. Give it another name"
        else:
            fault = _fault_of(parameter)
        if fault:
            faults.append(f"The assumption {parameter.name} {fault}.")
    undecided = [name for name in assumptions_in(source, node) if name not in decided and name not in inputs]
    if len(undecided) > MAX_UNDECIDED:
        faults.append(f"There are {len(undecided)} undecided assumptions. Keep the {MAX_UNDECIDED} that matter most.")
    return faults


def with_options(source: str, node: str, options: Mapping[str, str]) -> str:
    """Return a text with these options as its defaults. One that an assumption does not list is passed over."""
    defaults: dict[ast.expr, str] = {}
    for parameter in _parameters(source, node):
        option = options.get(parameter.name)
        if option is None or option == parameter.option or option not in parameter.options or _fault_of(parameter):
            continue
        assert parameter.default is not None
        defaults[parameter.default] = json.dumps(option, ensure_ascii=False)
    return with_replaced(source, defaults) if defaults else source


def _is_plain_line(text: str, limit: int) -> bool:
    return bool(text.strip()) and len(text) <= limit and text.isprintable() and not _MARKUP.search(text)


def _fault_of(parameter: _Parameter) -> str:
    options = [option for option in parameter.options if option is not None]
    if parameter.question is None or not options or len(options) < len(parameter.options):
        return f"needs a question, and options that are all texts. Write it as {parameter.name}: {_FORM}"
    if not _is_plain_line(parameter.question, MAX_QUESTION):
        return f"needs a question of one plain line, with at most {MAX_QUESTION} characters and no markup"
    if not 1 < len(set(options)) == len(options) <= MAX_OPTIONS:
        return f"needs 2 to {MAX_OPTIONS} different options"
    if not all(_is_plain_line(option, MAX_OPTION) and not {'"', "\\"} & set(option) for option in options):
        return f"needs options of at most {MAX_OPTION} characters, without markup, quotes or line breaks"
    if parameter.option not in options:
        return f'needs one of its options as its default, such as = "{options[0]}"'
    return ""


def _parameters(source: str, node: str) -> Iterator[_Parameter]:
    function, aliases = _function_and_aliases(source, python_name(node))
    if function is None:
        return
    defaults = written_defaults(function.args)
    for argument in (*function.args.posonlyargs, *function.args.args, *function.args.kwonlyargs):
        annotation, default = _type_of(argument.annotation, aliases), defaults[argument.arg]
        kind, *remarks = _arguments_of(annotation, "Annotated", aliases) or [annotation]
        options = _arguments_of(_type_of(kind, aliases), "Literal", aliases)
        # `Annotated[bool, "Are refunds subtracted?"] = True` is meant as one, and `Annotated[DataFrame, "…"]` is not.
        if options or (remarks and default is not None):
            question = _text_of(remarks[0]) if remarks else None
            option = _text_of(_resolved(default, aliases))
            yield _Parameter(argument.arg, question, tuple(map(_text_of, options)), option, default)


def _function_and_aliases(source: str, name: str) -> tuple[Function | None, dict[str, ast.expr]]:
    """Return the last function with a name, and what the lines above it have assigned."""
    function, aliases_then = None, {}
    aliases: dict[str, ast.expr] = {}
    for statement in body_of(source):
        if isinstance(statement, Function) and statement.name == name:
            function, aliases_then = statement, dict(aliases)
        elif (value := assigned(statement)) is not None:
            aliases[bound_by(statement)[0]] = _resolved(value, aliases) or value
        elif isinstance(statement, ast.TypeAlias):
            aliases[statement.name.id] = statement.value
    return function, aliases_then


def _resolved(expression: ast.expr | None, aliases: Mapping[str, ast.expr]) -> ast.expr | None:
    return aliases.get(expression.id, expression) if isinstance(expression, ast.Name) else expression


def _type_of(annotation: ast.expr | None, aliases: Mapping[str, ast.expr]) -> ast.expr | None:
    """Return what an annotation stands for, also if it is in quotes."""
    match body_of(_text_of(annotation) or ""):
        case [ast.Expr(value)]:
            return _resolved(value, aliases)
    return _resolved(annotation, aliases)


def _arguments_of(annotation: ast.expr | None, form: str, aliases: Mapping[str, ast.expr]) -> list[ast.expr | None]:
    """Return what stands in the brackets of `form[…]` or `typing.form[…]`; nothing for another annotation."""
    match annotation:
        case ast.Subscript(ast.Name(name) | ast.Attribute(attr=name), inside) if name == form:
            resolved = _resolved(inside, aliases)
            return [
                _resolved(part, aliases) for part in (resolved.elts if isinstance(resolved, ast.Tuple) else [resolved])
            ]
    return []


def _text_of(expression: ast.expr | None) -> str | None:
    return expression.value if isinstance(expression, ast.Constant) and isinstance(expression.value, str) else None
