"""No cell or file has an agent's answer, so a node that replaces an answered one takes that answer along."""

from __future__ import annotations

import ast
from dataclasses import replace

from .answer import text_digest
from .code.source.capture import source_of_node
from .code.syntax import Function, tree_or_none
from .node import NodeSpec
from .tasks import is_task


def with_answer_of(new: NodeSpec, old: NodeSpec) -> NodeSpec:
    """Return a spec with the answer of the one that it replaces, if it is for the same agent and brings no other."""
    answer = old.answer
    if answer is None or new.agent != old.agent or new.answer not in (None, answer):
        return new
    if has_other_docstring(new, old):
        # No digest of code covers a docstring, so the answer itself has to say that it is for another question.
        answer = replace(answer, question=text_digest(f"{answer.question} was replaced by {_docstring_of(new)}"))
    return new.with_answer(answer)


def has_other_docstring(new: NodeSpec, old: NodeSpec) -> bool:
    """Whether two functions with `agent=` ask different questions."""
    if is_task(new) or is_task(old) or (new.fn is old.fn and new.source is old.source):
        return False
    if new.fn is not None and old.fn is not None:
        return bool(new.fn.__doc__ != old.fn.__doc__)
    return _docstring_of(new) != _docstring_of(old)


def _docstring_of(spec: NodeSpec) -> str:
    """Read it from the function's text, which is all that a spec from the journal has."""
    source = spec.source if spec.fn is None else source_of_node(spec)
    if source is None:
        return ""
    texts = [definition.text for definition in source.definitions if definition.name == source.call]
    tree = tree_or_none(texts[-1]) if texts else None
    if tree is None or not isinstance(tree.body[-1], Function):
        return ""
    return ast.get_docstring(tree.body[-1]) or ""
