"""A change ships what it names: a node that it takes from a run's graph keeps its stored code and globals.

In the process that has started the run, such a node still has its live function, which sees each draft in the cells.
This module compares the two, so that the owner is told what the change leaves out.
"""

from __future__ import annotations

import inspect
import sys
from typing import Any

from hexdag_lab.core.base.errors import DagError

from .code.identity.function_code import class_digest, code_of
from .code.signature.params import objects_in
from .code.source.text_nodes import is_text
from .code_change import same_node
from .node import NodeSpec, current


def edits_since(stored: NodeSpec) -> list[str]:
    """Return the names of a node's function, helpers and constants that differ in this process from the stored ones."""
    code = stored.code
    if is_text(stored) or code.has_new_prompt:  # the cell lacks an approved change, and a reload would undo that
        return []
    function = _function_now(stored)
    try:
        live = current(stored if function is stored.fn else stored.but(fn=function))
    except DagError:  # the function has lost a parameter
        return [code.name]
    if same_node(stored, live):
        return []
    digests_now = dict(live.code.reached)
    names = [name for name, digest in code.reached if digests_now.get(name, digest) != digest]
    if code.own != live.code.own:
        return [code.name, *names]
    if live.code.looks_up:  # its digest also changes with the parameters
        return names
    return names or [code.name]


def edited_classes(stored: NodeSpec) -> list[str]:
    """Return the names of the classes in a node's parameters that differ in this process from the stored ones."""
    objects = (value for value in objects_in(stored.data) if value.cls is not None)
    return sorted({value.name for value in objects if class_digest(value.cls).hex() != value.code})


def _function_now(spec: NodeSpec) -> Any:
    """Return the function that has the node's name now, since its cell may have run again. Defaults to its own."""
    found = getattr(sys.modules.get(spec.code.module), spec.code.name, None)
    found = inspect.getattr_static(found, "__hexdag_fn__", found)
    if not inspect.isfunction(found) or inspect.unwrap(found) is inspect.unwrap(spec.fn):
        return spec.fn
    return found


def with_present_globals(stored: NodeSpec) -> NodeSpec:
    """Return a node with the present values of its globals. If its function was edited, it stays as it is."""
    if stored.fn is None or is_text(stored) or stored.code.has_new_prompt:
        return stored
    if code_of(_function_now(stored)).own != code_of(stored.fn).own:
        return stored
    return current(stored).but(blob=None)


def needs_packing(spec: NodeSpec) -> bool:
    """Return whether a node's parameters may need globals or classes that its live function can bring along."""
    if spec.fn is None or spec.version is not None:  # behind a version, an edit cannot be seen
        return False
    return spec.code.looks_up or any(objects_in(spec.data))


def newly_named_globals(spec: NodeSpec) -> list[str]:
    """Return the globals that only a node's new parameters name, as "age > @LIMIT" does. Its stored code lacks them."""
    if spec.fn is None or not (spec.code.looks_up or spec.version is not None):
        return []
    needed = dict(code_of(spec.fn, given=spec.data).reached)
    always_needed = dict(code_of(spec.fn).reached)
    return sorted(needed.keys() - always_needed.keys() - dict(spec.code.reached).keys())
