"""Finds the nodes that a notebook defines now: in variables, in lists and dicts, and in loops that keep none."""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import islice
from types import FrameType, FunctionType
from typing import TYPE_CHECKING, Any, NamedTuple
from weakref import WeakKeyDictionary, WeakSet

from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.dag.code.own_code import is_module_level
from hexdag_lab.core.dag.code.references import plain_function
from hexdag_lab.core.dag.code.syntax import Function, body_of, global_statements, root_of
from hexdag_lab.core.dag.node import Node, NodeSpec, as_defined, variant

if TYPE_CHECKING:
    from IPython.core.interactiveshell import ExecutionInfo, InteractiveShell

AnyNode = Node[..., Any] | NodeSpec

_DEPTH = 3  #: levels of lists and dicts that are searched
_SAMPLE = 50  #: a container is only searched if one of its first items is a node, because most hold data
_PROPOSES = re.compile(r"\b(add_node|add_subgraph|replace_node)\(")
_BUILDS = re.compile(r"\b(Dag\.of|fork|reload)\(")
_COMPREHENSIONS = frozenset({"<listcomp>", "<dictcomp>", "<setcomp>", "<genexpr>"})


class DefinedNode(NamedTuple):
    """A node of the notebook.

    Attributes:
        spec: The node, with the function that its name has now. Its digest may be older than its helpers.
        origin: The objects that it was made from. They are new each time that their cell runs.
        by_hand: Whether a cell proposes this spec itself, so that it is not the notebook's to add.
        problem: Why it cannot follow the edit of its function.
    """

    spec: NodeSpec
    origin: tuple[object, object]
    by_hand: bool = False
    problem: str = ""

    def is_from(self, other: DefinedNode | None) -> bool:
        """Whether no cell has made the node again since `other` was found."""
        return other is not None and all(a is b for a, b in zip(self.origin, other.origin, strict=True))

    def has_cell_of(self, other: DefinedNode | None) -> bool:
        """Whether the same execution of a cell has made both, though their function may have been edited since."""
        return other is not None and self.origin[0] is other.origin[0]


@dataclass
class _Cell:
    """What the latest execution of a cell has defined.

    `proposed`: its words, if it edits a graph by hand. `wirings`: see `_wirings`."""

    functions: list[str]
    proposed: frozenset[str]
    collects: bool
    wirings: dict[str, str]
    made: list[AnyNode] = field(default_factory=list)

    @property
    def is_blank(self) -> bool:
        return not (self.functions or self.proposed or self.wirings or self.made)

    @property
    def names(self) -> set[str]:
        return {*self.functions, *(node.name for node in self.made)}


class Definitions:
    """The nodes of one notebook. Use `definitions_in`."""

    def __init__(self, shell: InteractiveShell) -> None:
        self._names, self._hidden = shell.user_ns, shell.user_ns_hidden
        self._cells: dict[str, _Cell] = {}  # in the order in which they last ran
        self._running: _Cell | None = None
        self._replaced: dict[str, _Cell] = {}  # the last execution of the running cell
        self._seen: set[str] = set()
        self._decorated: WeakKeyDictionary[FunctionType, Mapping[str, Any]] = WeakKeyDictionary()
        self._ideas: WeakSet[Callable[..., Any]] = WeakSet()
        # for each node, what each cell made of it, the latest last
        self._by_cell: dict[str, dict[str, DefinedNode]] = {}
        self._latest_cell = ""
        self._texts: dict[str, set[str]] = {}  # all that each cell has run
        self._with_ideas: set[str] = set()  # the cells that have defined one

    def cell_begins(self, info: ExecutionInfo, deleted: Iterable[str]) -> None:
        """Forget what a cell defined before, and what deleted cells defined."""
        text = str(info.raw_cell)
        key = getattr(info, "cell_id", None) or text
        self._replaced = {key: self._cells[key]} if key in self._cells else {}
        for gone in (key, *deleted):
            self._cells.pop(gone, None)
        proposed = frozenset(re.findall(r"\w+", text) if _PROPOSES.search(text) else ())
        collects = not proposed and not _BUILDS.search(text)
        self._running = _Cell(functions_in(text), proposed, collects, dict(_wirings(text)))
        self._cells[key] = self._running
        self._latest_cell = key
        self._texts.setdefault(key, set()).add(text.strip())
        self._seen.update(self._running.functions)

    def cell_ended(self, *, ran: bool) -> None:
        """Collect no more nodes until the next cell. A cell with a syntax error still defines what it did."""
        if not ran:
            self._cells |= self._replaced
        if self._running is not None and self._running.is_blank:  # each scan reads all the others
            self._cells = {key: cell for key, cell in self._cells.items() if cell is not self._running}
        self._running = None

    def node_made(self, node: object, caller: FrameType) -> None:
        """Keep a node that the running cell makes itself, since a loop may leave it in no variable."""
        is_top_level = is_module_level(caller.f_code.co_name) or caller.f_code.co_name in _COMPREHENSIONS
        cell, own = self._running, caller.f_globals is self._names and is_top_level
        if cell and cell.collects and own and isinstance(node, Node | NodeSpec) and node.name not in cell.functions:
            cell.made.append(node)
            self._seen.add(node.name)

    def scan(self, without: type | None = None) -> dict[str, DefinedNode]:
        """Return the notebook's nodes by name, `without` one class, and without what its cell no longer defines."""
        cells = list(self._cells.values())
        gone = self._seen.difference(*(cell.names for cell in cells))
        proposed = frozenset[str]().union(*(cell.proposed for cell in cells))
        names = [(name, value) for name, value in self._names.copy().items() if type(value) not in (str, without)]
        variables = [(name, value) for name, value in names if self._is_users(name, value)]
        held = [
            (name, node) for name, value in variables for node in _nodes_in(value, _DEPTH) if type(node) is not without
        ]
        # Later ones win: a `@node` in a variable over a spec of its name, and what a cell made last over both.
        held.sort(key=lambda pair: isinstance(self._names.get(pair[0]), Node))
        found: dict[str, DefinedNode] = {}
        for variable, node in (*held, *(("", node) for cell in cells for node in cell.made)):
            defined = self._current(node)
            if node.name in gone or _function_name(defined.spec) in gone:
                continue
            if (other := found.get(node.name)) and other.spec.deps and other.spec.fn is defined.spec.fn:
                defined = defined._replace(spec=defined.spec.after(other.spec.deps))  # as in `load >> fit`
            by_hand = variable in proposed or (other is not None and other.by_hand)
            found[node.name] = defined._replace(by_hand=by_hand and isinstance(node, NodeSpec))
        return self._without_ideas(found)

    def set_aside(self, idea: Callable[..., Any], baseline: Container[str]) -> None:
        """Treat a function as an idea for a study, and no longer as a node. `baseline` has the study's nodes.

        It stays a node of the baseline if no other cell has defined that, as after an edit of the node's cell."""
        for name, by_cell in self._by_cell.items():
            if name in baseline and all(defined.spec.fn is idea for defined in by_cell.values()):
                return
        self._ideas.add(idea)
        defining = [key for key, cell in self._cells.items() if idea.__name__ in cell.functions]
        self._with_ideas.update(defining[-1:])

    def without_idea_cells(self, texts: Iterable[str]) -> list[str]:
        """Return the texts of cells, without those of cells that define ideas and no node."""
        definitions = (pair for by_cell in self._by_cell.values() for pair in by_cell.items())
        with_nodes = {key for key, defined in definitions if not self._is_idea(defined.spec.fn)}
        ideas = {text for key in self._with_ideas - with_nodes for text in self._texts[key]}
        return [text for text in texts if text.strip() not in ideas]

    def _without_ideas(self, found: Mapping[str, DefinedNode]) -> dict[str, DefinedNode]:
        """Return the nodes that are no ideas. Where an idea has taken a node's name, the earlier node counts."""
        nodes = {name: defined for name, defined in found.items() if not self._is_idea(defined.spec.fn)}
        for name, defined in nodes.items():
            by_cell = self._by_cell.setdefault(name, {})
            if not any(defined.is_from(earlier) for earlier in by_cell.values()):
                by_cell.pop(self._latest_cell, None)
                by_cell[self._latest_cell] = defined
        if not self._ideas:
            return nodes
        for name, by_cell in self._by_cell.items():
            is_covered = name in found or self._is_idea(plain_function(self._names.get(name)))
            earlier = [defined for defined in by_cell.values() if not self._is_idea(defined.spec.fn)]
            if is_covered and earlier:
                nodes.setdefault(name, earlier[-1])
        taken = {param for defined in nodes.values() for param in (*defined.spec.wiring.names, *defined.spec.deps)}
        return {name: defined for name, defined in found.items() if name in taken} | nodes  # the nodes need these

    def _is_idea(self, value: object) -> bool:
        return any(value is idea for idea in self._ideas)

    def dropped(self) -> tuple[str, ...]:
        """Return the statements that wire a node without keeping the new spec, and so have no effect."""
        wirings = (pair for cell in self._cells.values() for pair in cell.wirings.items())
        return tuple(text for text, variable in wirings if _nodes_in(self._names.get(variable), _DEPTH))

    def _is_users(self, name: str, value: object) -> bool:
        return not name.startswith("_") and self._hidden.get(name) is not value

    def _current(self, node: AnyNode) -> DefinedNode:
        """Return a node with the function that the notebook has under the name of its function now."""
        spec = as_defined(node) if isinstance(node, Node) else node
        if isinstance(node, Node) and isinstance(spec.fn, FunctionType):
            self._decorated[spec.fn] = spec.params
        now = self._names.get(_function_name(spec))
        fn = now.__hexdag_fn__ if isinstance(now, Node) else now
        same_definition = not isinstance(fn, FunctionType) or fn.__code__ is spec.fn.__code__
        if same_definition or fn.__name__ != spec.fn.__name__:
            return DefinedNode(spec, (node, None))
        if isinstance(node, Node) and isinstance(now, Node) and node.name != now.name:
            return DefinedNode(spec, (node, None))  # two functions of one name, each with its own `name=`
        try:
            if not isinstance(now, Node):
                return DefinedNode(spec.but(fn=fn), (node, fn))
            inherited = self._decorated.get(spec.fn, {})
            own = {key: value for key, value in spec.params.items() if key not in inherited or inherited[key] != value}
            return DefinedNode(
                variant(as_defined(now), spec.name, own).with_inputs_of(spec).after(spec.deps), (node, fn)
            )
        except DagError as error:
            return DefinedNode(spec, (node, fn), problem=str(error))


_definitions: WeakKeyDictionary[InteractiveShell, Definitions] = WeakKeyDictionary()


def definitions_in(shell: InteractiveShell) -> Definitions:
    """Return the definitions of a notebook, which last when `lab.live()` is called again."""
    return _definitions.setdefault(shell, Definitions(shell))


def functions_in(cell: str) -> list[str]:
    """Return the functions that a cell defines, each once, in order; none for text that is not Python."""
    return list(dict.fromkeys(one.name for one in _statements(cell) if isinstance(one, Function)))


def _wirings(cell: str) -> Iterator[tuple[str, str]]:
    """Yield the bare statements like `total.after(a)` and `a >> total`, each with its variable, here "total"."""
    for statement in _statements(cell):
        match statement:
            case ast.Expr(ast.Call(ast.Attribute(wired, "after")) | ast.BinOp(_, ast.RShift(), wired)):
                if variable := root_of(wired, through_calls=True):
                    yield ast.unparse(statement), variable


def _statements(cell: str) -> Iterator[ast.stmt]:
    """Return the statements of a cell outside of functions and classes. Magics and shell commands are left out."""
    code = "".join("\n" if line.startswith(("%", "!")) else line for line in cell.splitlines(keepends=True))
    return global_statements(body_of(code), in_loops=True)


def _function_name(spec: NodeSpec) -> str:
    """Return the name of a node's function if a cell has defined it at the top level; otherwise ""."""
    fn = spec.fn
    in_cell = isinstance(fn, FunctionType) and fn.__module__ == "__main__" and fn.__qualname__ == fn.__name__
    return str(fn.__name__) if in_cell else ""


def _nodes_in(value: object, depth: int) -> list[AnyNode]:
    """The nodes in a variable's value, up to `depth` containers deep. A large container is sampled first."""
    if isinstance(value, Node) or (isinstance(value, NodeSpec) and value.fn is not None):
        return [value]
    if not depth or not isinstance(value, dict | list | tuple | set | frozenset):
        return []
    items = dict.values(value) if isinstance(value, dict) else value
    try:
        if not any(_nodes_in(item, depth - 1) for item in islice(items, _SAMPLE)):
            return []
        return [node for item in list(items) for node in _nodes_in(item, depth - 1)]
    except RuntimeError:  # another thread changes it, so it holds data
        return []
