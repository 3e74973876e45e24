"""The code of nodes as a model needs it to change them: with the helpers, constants and imports that they can use."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ..agents.prompt_context import framed_lines
from ..core.dag.code.secrets import masked_code
from ..core.dag.code_text import is_text, undecorated
from ..core.dag.source.definitions import Definition, GlobalName, file_text, needed
from ..lab import Run
from .pages import WHOLE

MOST_OTHERS = 60  #: names of unused helpers that are listed


def function_text(run: Run, name: str) -> str:
    """Return the text of a node's function, without its decorator and without the owner's secrets."""
    text, spec = undecorated(run.source(name)), run.dag.nodes.get(name)
    return text if spec is not None and is_text(spec) else masked_code(text)


def source_text(run: Run, name: str, offered: Mapping[GlobalName, Definition], *, rows: bool) -> str:
    """Return the code of a node, of one of the owner's `offered` names, or of all nodes. Raises `UnknownNode`.

    A notebook's variables may hold data. So without `rows`, a constant has its value only if a node uses it."""
    dag = run.dag
    if name and name not in dag:
        known = {part.place: part for spec in dag.nodes.values() if spec.source for part in spec.source.definitions}
        known = {place: part if rows else _without_value(part) for place, part in offered.items()} | known
        if helpers := needed([place for place in known if place[1] == name], known):
            return framed_lines(_modules(helpers), f"source of {name}", WHOLE)
        run.node(name)  # raises unless an earlier version has it
        return f"{name} is not in the graph any more; `diff` shows the code that was removed"
    names = [name] if name else sorted(dag, key=lambda node: (dag.level(node), node))
    used: dict[GlobalName, Definition] = {}
    functions: dict[str, list[str]] = {}
    for node in names:
        spec = dag.nodes[node]
        own = None if spec.source is None or is_text(spec) else (spec.source.module, spec.source.call)
        used |= {part.place: part for part in (spec.source.definitions if spec.source else ()) if part.place != own}
        functions.setdefault(function_text(run, node).rstrip() or "# its source is not known", []).append(node)
    blocks = [_modules(used.values()), *(f"# node {', '.join(nodes)}\n{text}" for text, nodes in functions.items())]
    others = sorted({place[1] for place in offered.keys() - used.keys()} - {""})
    if others:
        listed = ", ".join(others[:MOST_OTHERS]) + ", …" * (len(others) > MOST_OTHERS)
        blocks.append(f"# Your code can also use: {listed}")
    return framed_lines("\n\n".join(filter(None, blocks)), f"source of {name or run.id}", WHOLE)


def _without_value(part: Definition) -> Definition:
    hidden = f"{part.name} = ...  # its value is not shown, but your code can use it"
    return part._replace(text=hidden) if part.kind == "constant" else part


def _modules(definitions: Iterable[Definition]) -> str:
    modules: dict[str, list[Definition]] = {}
    for part in definitions:
        modules.setdefault(part.module, []).append(part)
    titled = len(modules) > 1
    texts = (f"# module {module}\n" * titled + file_text(parts) for module, parts in modules.items())
    return "\n\n".join(texts)
