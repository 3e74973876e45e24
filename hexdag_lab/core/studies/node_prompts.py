"""Finds the strings in a stored node that may be prompts, and gives its source another text for one of them.

Such code has `has_new_prompt`, and is compared with the user's cell by its text.
"""

from __future__ import annotations

import ast
import dis
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import chain

from hexdag_lab.core.base.canon import canonical, digest
from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.base.secrets import HIDDEN, masked_text
from hexdag_lab.core.dag.code.display.exported_clients import is_client, runnable_text
from hexdag_lab.core.dag.code.proposed_text.changes import text_params
from hexdag_lab.core.dag.code.references import codes_in
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.source.definitions import Definition, NodeSource
from hexdag_lab.core.dag.code.source.text_nodes import full_source, is_text, own_params
from hexdag_lab.core.dag.code.syntax import body_of
from hexdag_lab.core.dag.node import REPLACED, SOURCE, NodeSpec

from .prompt_literals import StringLiteral, literals_in, with_template
from .prompt_template import MARK, PromptTemplate, is_sentence

NewTexts = Mapping[str, str]
"""The new value of some strings, by their old value."""

_PYTHON = "node.py"  #: the key under which a text is read as code


def sentences_of(spec: NodeSpec) -> dict[str, str]:
    """Return a node's strings of several words, by their places: "PROMPT", or "solve#2" for the second in `solve`."""
    by_place = {f"{spec.name}.{name}": value for name, value in own_params(spec).items() if type(value) is str}
    if (source := full_source(spec)) is None:
        return {}
    for part in source.definitions:
        name = part.name if part.module == source.module else f"{part.module}.{part.name}"
        texts = list(filter(_may_be_prompt, strings_in(runnable_text(part))))
        for number, text in enumerate(texts, 1):
            is_whole = part.kind == "constant" and len(texts) == 1
            by_place[name if is_whole else f"{name}#{number}"] = text
    return {name: text for name, text in by_place.items() if _may_be_prompt(text)}


def folded_strings(spec: NodeSpec) -> set[str]:
    """Return the strings that a node's bytecode has, but never loads: Python keeps the "a" of "a" + "b" beside "ab"."""
    source = full_source(spec)
    folded = set[str]()
    for part in () if source is None else source.definitions:
        with suppress(SyntaxError, ValueError):
            for code in codes_in(compile(runnable_text(part), _PYTHON, "exec")):
                loaded = [step.argval for step in dis.get_instructions(code) if step.opcode in dis.hasconst]
                loaded += [item for value in loaded if type(value) in (tuple, frozenset) for item in value]  # defaults
                folded |= {value for value in code.co_consts if type(value) is str and value not in loaded}
    return folded


def _may_be_prompt(text: str) -> bool:
    has_secret = HIDDEN in text or masked_text(text) != text
    return is_sentence(PromptTemplate("verbatim", text.strip())) and not has_secret


def strings_in(code: str) -> list[str]:
    """Return the strings of some code, except keys and docstrings. Each piece of an f-string counts by itself."""
    templates = [_template_of(literal) for literal in _literals(code) if not literal.is_key]
    return [piece for template in templates for piece in template.text.split(MARK)]


def replace_strings(code: str, texts: NewTexts) -> str:
    """Return code with other values for some strings. A text that is no Python stays as it is."""
    for literal in reversed(_literals(code)):
        template = _template_of(literal)
        text = MARK.join(texts.get(piece, piece) for piece in template.text.split(MARK))
        if text != template.text:
            code = with_template(_PYTHON, code, literal, template._replace(text=text))
    return code


def _literals(code: str) -> list[StringLiteral]:
    try:
        return literals_in(_PYTHON, code)
    except SyntaxError, ValueError:
        return []


def _template_of(literal: StringLiteral) -> PromptTemplate:
    if isinstance(literal.value, str):
        return PromptTemplate("verbatim", literal.value)
    return literal.value


def with_prompts(spec: NodeSpec, texts: NewTexts) -> NodeSpec:
    """Return a stored node with new texts in its source, parameters and digests. Its blob still has the old ones."""
    source = spec.source
    assert source is not None
    definitions = tuple(_with_texts(part, texts) for part in source.definitions)
    params = {name: texts.get(value, value) if type(value) is str else value for name, value in spec.params.items()}
    if is_text(spec):
        params |= text_params(replace_strings(params[SOURCE], texts), params.get(REPLACED, ""))

    # The true digests would need the user's live objects. So `same_source` compares these names by their text.
    changed = {part.name for part in definitions if part not in source.definitions}
    changed |= {part.name for part in definitions if is_client(part) and any(name in changed for _, name in part.uses)}
    reached = tuple(pair for pair in spec.code.reached if pair[0].rpartition(".")[2] not in changed)
    new_digest = digest(spec.code.digest, canonical(sorted(texts.items())))
    own = new_digest[: len(spec.code.own)] if source.call in changed else spec.code.own
    code = replace(spec.code, digest=new_digest, own=own, reached=reached, first=b"", has_new_prompt=True)
    edited = source._replace(definitions=definitions, by_statements=_statements_with(source, texts))
    return spec.but(fn=None, code=code, params=params, source=edited)


def _statements_with(source: NodeSource, texts: NewTexts) -> NodeSource | None:
    """Return `by_statements` with new texts; None if it does not spell one out, as for a prompt from a file."""
    statements = source.by_statements
    if statements is None or not (_strings_of(source) & texts.keys()) <= _strings_of(statements):
        return None
    return statements._replace(definitions=tuple(_with_texts(part, texts) for part in statements.definitions))


def _strings_of(source: NodeSource) -> set[str]:
    return {text for part in source.definitions for text in strings_in(runnable_text(part))}


def has_only_new_prompts(old: NodeSpec | None, new: NodeSpec) -> bool:
    """Return whether `new` is `old` after `with_prompts`. The mark alone proves nothing, since later edits keep it."""
    if old is None or not new.code.has_new_prompt or old.source is None or new.source is None:
        return False
    try:
        return _without_strings(old) == _without_strings(new)
    except SyntaxError, ValueError:
        return False


def _without_strings(spec: NodeSpec) -> list[str]:
    """Return the syntax trees of a node's code as text, with all its strings empty."""
    assert spec.source is not None
    texts = [runnable_text(part) for part in spec.source.definitions]
    if is_text(spec):
        texts.append(spec.params[SOURCE])
    trees = [ast.parse(text) for text in texts]
    for node in chain.from_iterable(map(ast.walk, trees)):
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            node.value = ""
    return list(map(ast.dump, trees))


def _with_texts(part: Definition, texts: NewTexts) -> Definition:
    code = replace_strings(runnable_text(part), texts)
    if code == runnable_text(part):
        return part
    if not is_client(part):
        return part._replace(text=code)
    statements = masked_code("\n".join(map(ast.unparse, body_of(code))))  # as a recipe spells them
    return part._replace(text="\n# ".join([python_lines(part.text)[0], *python_lines(statements)]))
