"""Merges the helpers, classes, constants and imports that nodes use."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Callable, Container, Iterable
from functools import partial
from itertools import takewhile
from pathlib import PurePath
from typing import NamedTuple

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.code.proposed_text.statements import BUILTINS, statement_of, statements_in
from hexdag_lab.core.dag.code.source.pieces import Piece, is_plain_value
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code.syntax import Function, assigned, bound_by, global_names, parsed, tree_bytes

from . import syntax
from .agents import merge_agent
from .cells import Position
from .definitions import check_order, overwritten
from .held_globals import merge_held_globals
from .history import NodeHistory
from .project import MergeConflict, Project, Unwritable, only
from .prompts import merge_agent_prompts
from .workspace import Workspace, has_change


class Use(NamedTuple):
    """A definition as a node has used it since a version. `owners`: it came from the owner's file."""

    node: str
    version: int
    piece: Piece
    owners: bool


class Helpers:
    """Knows each definition that a name of the project has had in the run. `home` returns the file of a node."""

    def __init__(self, space: Workspace, home: Callable[[str], str]) -> None:
        self._space, self._home = space, home
        self._first: dict[tuple[str, str], dict[bytes, Use]] = {}  # the first use of each definition
        self._wanted: dict[tuple[str, str], dict[bytes, str]] = {}  # a node of the latest version that uses it
        states = [(history, state) for history in space.nodes.values() for state in history.states]
        for history, state in sorted(states, key=lambda pair: pair[1].version.number):
            for piece in state.code.pieces:
                owners = not piece.proposed and (state.own_code or is_text(state.spec))
                key, use = self._key(history.name, piece), Use(history.name, state.version.number, piece, owners)
                self._first.setdefault(key, {}).setdefault(piece.identity, use)
                if state is history.last and history.removed is None:
                    self._wanted.setdefault(key, {}).setdefault(piece.identity, history.name)

    def _file(self, node: str, piece: Piece) -> str:
        return self._space.before.project.file_of(piece.module) or "" if piece.module else self._home(node)

    def _key(self, node: str, piece: Piece) -> tuple[str, str]:
        file = self._file(node, piece)
        found = [] if piece.kind == "import" else self._space.before.project.defined(file, piece.name)
        return found[-1].cell.file if found else file or piece.module, piece.name

    def caller(self, function: Position, identities: set[bytes]) -> str:
        """Return a node that calls a function as a helper, and needs it as it is; "" if there is none."""
        wanted = self._wanted.get((function.cell.file, bound_by(function.node)[0]), {})
        return next((node for identity, node in wanted.items() if identity in identities), "")

    def merge(self, history: NodeHistory, needed: Iterable[str], imports: Iterable[Piece] = ()) -> None:
        """Bring the names that a node uses up to date, and add the `needed` ones that the file lacks."""
        names, pieces, todo = set(needed), [*dict.fromkeys(imports), *history.last.code.pieces], dict[Piece, None]()
        merged = merge_agent_prompts(self._space, history, partial(self._file, history.name))
        pieces = [piece for piece in pieces if piece not in merged]
        for piece in (*reversed(pieces), *reversed(pieces)):  # twice, for helpers that call each other
            if piece not in todo and self._is_behind(history.name, piece, self._is_needed(history, piece, names)):
                todo[piece] = None
                names |= global_names(piece.text)
        future = [one for one in pieces if needed and one.text.startswith("from __future__")]
        for piece in (*future, *filter(todo.__contains__, pieces)):
            if piece not in future or self._is_behind(history.name, piece, is_needed=True):
                self._write(history, piece)
        for piece in history.last.code.pieces:
            if piece.lacks and (file := self._file(history.name, piece)):
                merge_agent(self._space, history, piece.name, file)
        merge_held_globals(self._space, history, self._home(history.name))

    def _is_needed(self, history: NodeHistory, piece: Piece, names: set[str]) -> bool:
        """Return whether the file must get a piece that it lacks, if the code that is written reads some names."""
        if piece.kind == "statement" or _acts(piece) or _is_imported_for_effect(piece, history):
            return bool(names) or (piece.proposed and history.name not in self._space.kept)
        bound = bound_by(parsed(piece.text).body[0]) if piece.kind == "constant" else [piece.name.partition(".")[0]]
        return not names.isdisjoint(bound) or bool(piece.module and (names or piece.name))

    def reloaded(self, node: str, piece: Piece) -> set[bytes]:
        """Return the owner's other definitions of a name that has been given to a node of the run after this one."""
        key = self._key(node, piece)
        first = self._first.get(key, {})
        since = first[piece.identity].version if piece.identity in first else 0
        uses = (first[identity] for identity in self._wanted.get(key, {}))
        return {use.piece.identity for use in uses if use.owners and use.version > since}

    def _found(self, file: str, piece: Piece) -> list[Position]:
        project = self._space.project
        if piece.kind == "statement":
            cells = project.files.get(file, [])
            return [cell.place(one) for cell in cells for one in cell.tree.body if tree_bytes(one) == piece.identity]
        return project.bound(file, piece.name) if piece.kind == "import" else project.defined(file, piece.name)

    def _is_behind(self, node: str, piece: Piece, is_needed: bool) -> bool:
        """Whether a piece has to be written. Raises `MergeConflict`, `Unwritable`."""
        space, file, key = self._space, self._file(node, piece), self._key(node, piece)
        first = self._first.get(key, {})
        theirs = first.get(piece.identity, Use(node, 0, piece, owners=False))
        if piece.kind == "module" or not file:
            if theirs.owners or (file and (len(first) == 1 or piece.text in space.project.files[file][0].text)):
                return False
            if piece.kind != "module" and self._is_provided(node, piece):
                return False
            raise Unwritable(f"it uses the module {piece.module} from its proposer; get that file, and pull its folder")
        found = self._found(file, piece)
        if not found:
            root = piece.name.partition(".")[0]
            return is_needed and not (theirs.owners and space.before.project.reads(file, root))
        if piece.kind == "statement" or piece.origin:
            return False
        mine = space.project.identities(found[-1], piece.name)
        if piece.identity in mine:
            return False
        known = next((first[identity] for identity in mine if identity in first), None)
        if known is None:
            return self._replaces_unknown(theirs, found[-1], first.values())
        user = self._wanted.get(key, {}).get(known.piece.identity)
        if user is not None and theirs.owners:
            return known.owners and known.version < theirs.version
        if user is not None and not (known.owners and known.version > theirs.version):
            raise _shared(piece.name, node, user, found[-1])
        return user is None

    def _is_provided(self, node: str, piece: Piece) -> bool:
        """Whether the node's file has a name of its own for what the proposer imported from elsewhere."""
        imports = [one for one in self._space.nodes[node].last.code.pieces if one.origin == piece.module]
        found = [self._space.project.defined(self._home(node), one.name) for one in imports]
        identities = [self._space.project.identities(places[-1], piece.name) for places in found if places]
        return any(piece.identity in one for one in identities)

    def _replaces_unknown(self, theirs: Use, mine: Position, uses: Iterable[Use]) -> bool:
        """Whether the run's definition replaces one that the run has never seen."""
        piece, earlier = theirs.piece, [use for use in uses if use.version < theirs.version]
        is_plain = all(map(is_plain_value, self._space.project.identities(mine, piece.name)))
        computed = piece.by_value and not is_plain
        if theirs.owners:
            self._space.kept += [] if computed else [piece.name]
            return False
        if computed and any(use.owners for use in earlier) and assigned(mine.node):
            return True  # the expression gave the value that the run had before
        if computed:
            self._space.notes.append(f"{piece.name} stays as it is in {mine.where}; the run may have a different value")
            return False
        if has_change(mine.text, earlier[-1].piece.text if earlier else "", piece.text):
            self._space.kept.append(piece.name)
            return False
        text = (
            f"{piece.name}, which {theirs.node} uses, is different in {mine.where} and in the run (v{theirs.version})"
        )
        raise MergeConflict(f"{text}; undo the edit in the file, or rename {piece.name} there")

    def _write(self, history: NodeHistory, piece: Piece) -> None:
        """Put the run's definition of a helper in place of the file's, or add it if the file has none."""
        space, file = self._space, self._file(history.name, piece)
        if piece.lacks:
            raise Unwritable(f"the run has no source for {piece.name} ({piece.lacks}); define {piece.name} in {file}")
        if piece.origin and space.project.file_of(piece.origin) == file:
            raise Unwritable(f"it imports {piece.origin}, which is the file itself; copy it by hand")
        if found := self._found(file, piece):
            place = only(found, piece.name)
            if len(bound_by(place.node)) > 1 or isinstance(place.node, ast.Import | ast.ImportFrom):
                raise MergeConflict(f"the run has a different {piece.name} from {place.where}; remove it there")
            space.project = overwritten(space.project, place, piece.text)
            lost = sorted(global_names(place.text) - global_names(piece.text))
            if lost and piece.by_value and history.last.spec.code.has_new_prompt:
                space.notes.append(f"{piece.name} becomes plain text, and no longer uses {listed(lost)}.")
        else:
            is_unread = _is_imported_for_effect(piece, history)
            self._add(history.name, piece._replace(text=f"{piece.text}  # noqa: F401") if is_unread else piece, file)
        check_order(space.project, self._found(file, piece)[-1])
        use = self._first.get(self._key(history.name, piece), {}).get(piece.identity)
        space.taken |= {use.version} if use and found else set()

    def _add(self, node: str, piece: Piece, file: str) -> None:
        """Define a name above the node's function, and above all else that reads it."""
        space, project = self._space, self._space.project
        cells, anchor = project.files[file], self._space.anchor(node)
        readers = [anchor] if anchor.cell.file == file else []
        for cell in cells if piece.name and not project.executed else ():
            tops = (cell.place(top) for top in cell.tree.body if isinstance(top, Function | ast.ClassDef))
            readers += [place for place in tops if piece.name in place.text and piece.name in global_names(place.text)]
        if not readers:
            readers = [cells[-1].place(top) for top in cells[-1].tree.body if isinstance(top, Function)][:1]
        if not readers:
            space.project = project.appended(cells[-1], piece.text)
            return
        first = min(readers, key=lambda place: (cells.index(place.cell), place.top.lineno))
        body = first.cell.tree.body
        above = body[body.index(first.top) - 1] if body.index(first.top) else None
        if piece.kind == "import":
            space.project = project.with_import(first, piece.text)
        elif piece.kind == "constant" and above is not None and assigned(above):
            space.project = project.inserted_below(first.cell.place(above), piece.text)
        elif last_constant := _last_constant(first, piece):
            space.project = project.inserted_below(last_constant, piece.text)
        else:
            space.project = project.inserted(first, piece.text)

    def drop_unused(self) -> None:
        """Remove imports, and what an earlier pull has brought, if neither the run nor the file uses them any more."""
        space = self._space
        self._drop_outdated_statements()
        for (file, name), first in reversed(self._first.items()):
            found = space.project.bound(file, name) if name and (file, name) not in self._wanted else []
            if len(found) != 1 or isinstance(found[0].node, ast.Import | ast.ImportFrom):
                continue
            uses = [first[identity] for identity in space.project.identities(found[0], name) if identity in first]
            was_used = any(any(space.before.project.uses(one)) for one in space.before.project.bound(file, name))
            was_used = was_used or any(_acts(use.piece) for use in uses)
            if uses and uses[0].piece.proposed and was_used and not any(space.project.uses(found[0])):
                space.project = space.project.without(found[0])
        for file, name in sorted(self._first.keys() - self._wanted.keys()):
            if name in BUILTINS:
                self._uncover_builtin(file, name)
        space.project = without_unused_imports(space.before.project, space.project, self._wanted)

    def _uncover_builtin(self, file: str, name: str) -> None:
        """Remove an earlier text's `pow`, if all code that reads the name has just been written, and means Python's."""
        space = self._space
        found = space.project.bound(file, name)
        proposed = {identity for identity, use in self._first[file, name].items() if use.piece.proposed}
        if len(found) != 1 or proposed.isdisjoint(space.project.identities(found[0], name)):
            return
        old = {statement.text for _, statement in space.before.project.statements(file)}
        readers = {one.text for _, one in space.project.statements(file) if name in one.reads - one.binds}
        if not readers or readers & old:
            return
        if isinstance(found[0].node, ast.Import | ast.ImportFrom):
            space.project = without_import(space.project, found[0], name)
        else:
            space.project = space.project.without(found[0])

    def _drop_outdated_statements(self) -> None:
        """Remove what an earlier text did to its own names, such as `TABLE["a"] = 1`, if the run no longer does it."""
        space = self._space
        for (file, name), first in self._first.items():
            outdated = [
                use.piece for use in first.values() if use.piece.identity not in self._wanted.get((file, ""), {})
            ]
            for piece in (piece for piece in outdated if not name and piece.kind == "statement" and piece.proposed):
                statement = statement_of(piece.text)
                if any(self._is_proposed(file, written) for written in statement.binds | statement.changes):
                    for _ in self._found(file, piece):
                        space.project = space.project.without(self._found(file, piece)[-1])

    def _is_proposed(self, file: str, name: str) -> bool:
        """Return whether only proposed texts define a name in the latest version."""
        pieces = [self._first[file, name][identity].piece for identity in self._wanted.get((file, name), {})]
        return bool(pieces) and all(piece.proposed and piece.kind != "import" for piece in pieces)


def _last_constant(reader: Position, piece: Piece) -> Position | None:
    """Return the last of the constants at the top of a reader's cell, if a piece is one more of their kind."""
    if piece.kind != "constant" or not piece.name.isupper() or global_names(piece.text):
        return None
    head = takewhile(
        lambda top: not isinstance(top, Function | ast.ClassDef) and top is not reader.top, reader.cell.tree.body
    )
    constants = [top for top in head if assigned(top) and bound_by(top)[0].isupper()]
    return reader.cell.place(constants[-1]) if constants else None


def _acts(piece: Piece) -> bool:
    """Return whether a proposed definition runs a call or a decorator, and so counts even if nothing names it."""
    return piece.proposed and piece.kind != "import" and any(one.acts for one in statements_in(piece.text))


def _is_imported_for_effect(piece: Piece, history: NodeHistory) -> bool:
    """Return whether a text imports what it never reads, as `hvplot.pandas` or scikit-learn's `enable_…`."""
    if not piece.proposed or piece.kind != "import":
        return False
    package, code = piece.name.partition(".")[0], history.last.code
    is_plain = piece.text == f"import {piece.name}" and package not in sys.stdlib_module_names
    is_read = any(package in global_names(one.text) for one in (code.function, *code.pieces))
    return not is_read and (is_plain or piece.name.startswith("enable_"))


def _shared(name: str, node: str, other: str, place: Position) -> MergeConflict:
    text = f"{node} and {other} use different versions of {name} in the run, but {place.where} can hold only one"
    return MergeConflict(f"{text}; give both nodes the same {name}, or rewrite one with a differently named helper")


# -- Removes the imports that only the code replaced by a pull has used. In doubt, an import stays.


def without_unused_imports(before: Project, project: Project, wanted: Container[tuple[str, str]]) -> Project:
    """Return a project without the imports that were used `before`, and are not now.

    `wanted` has the names that the run still uses, each with its file. `__init__.py` keeps its imports, which are
    for others."""
    for file, cells in project.files.items():
        if cells == before.files.get(file) or PurePath(file).name == "__init__.py":
            continue
        for name in dict.fromkeys(name for cell in cells for name in cell.bindings):
            [place, *others] = project.bound(file, name)
            root = name.partition(".")[0]
            is_candidate = not others and _is_plain_import(place) and (file, name) not in wanted
            if is_candidate and before.reads(file, root) and not _is_mentioned(project, file, root):
                project = without_import(project, place, name)
    return project


def without_import(project: Project, place: Position, name: str) -> Project:
    """Return a project in which an import statement no longer binds a name."""
    assert isinstance(place.node, ast.Import | ast.ImportFrom)
    if len(place.node.names) == 1:
        return project.without(place)
    return project.replaced(place, syntax.without_import(place.text, bound_by(place.node).index(name)))


def _is_plain_import(place: Position) -> bool:
    """Whether a statement is an import on lines of its own, without a condition or a comment such as `noqa`."""
    node = place.node
    lines = "".join(place.cell.lines[node.lineno - 1 : node.end_lineno])
    return isinstance(node, ast.Import | ast.ImportFrom) and node is place.top and not re.search("[#;]", lines)


def _is_mentioned(project: Project, file: str, name: str) -> bool:
    """Whether a file reads a name, or has it in a string or a magic, or another file may take it from there."""
    module = rf"\b{re.escape(PurePath(file).stem)}\b"
    others = ("\n".join(cell.text for cell in cells) for other, cells in project.files.items() if other != file)
    texts = [project.unexecuted, *(text for text in others if re.search(module, text))]
    texts += [text for cell in project.files[file] for text in cell.unparsed]
    return project.reads(file, name) or any(re.search(rf"\b{re.escape(name)}\b", text) for text in texts)
