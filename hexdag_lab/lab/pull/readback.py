"""Reads the merged files back, and compares what each node would reach there with the run's latest version.

It does not rely on how the merge went about it: only on the statements that write each name, before and after.
"""

from __future__ import annotations

import ast
import builtins
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress

from hexdag_lab.core.dag.code.proposed_text.pullable import shared_effect
from hexdag_lab.core.dag.code.proposed_text.statements import (
    BUILTINS,
    Effects,
    Statement,
    names_pulled,
    names_used,
    reached,
    statement_of,
    statements_in,
)
from hexdag_lab.core.dag.code.source.pieces import Piece, is_plain_value
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.code.syntax import Function, bound_by, global_names
from hexdag_lab.core.dag.node import SOURCE

from .agents import changed_statements
from .cells import Position
from .functions import functions_in_file, latest_function
from .helpers import Helpers
from .history import NodeHistory, NodeRevision
from .project import Project
from .prompts import replaced_strings
from .workspace import Workspace

_RENAME = "rename it in the file, or in the run with run.rewrite(…)"


def differences(space: Workspace, helpers: Helpers, nodes: Collection[str]) -> Iterator[str]:
    """Yield a sentence for each reason why the files would compute something else than some nodes of the run.

    A difference that is the owner's own edit is added to `space.kept` instead."""
    before, after = space.before.project, space.project
    histories = [space.nodes[name] for name in sorted(nodes) if space.nodes[name].removed is None]
    sources = {
        state.spec.params.get(SOURCE): state
        for one in space.nodes.values()
        for state in one.states
        if is_text(state.spec)
    }
    all_texts = [_proposed(state) for state in sources.values()]
    for history in histories:
        yield from _NodeCheck(space, helpers, history, all_texts).differences()
    texts = [_proposed(history.last) for history in histories]
    for file in (file for file in after.files if after.files[file] != before.files.get(file)):
        yield from _hidden_names(before, after, file)
        if not after.executed:
            yield from _wrong_order(before, after, file, texts)


class _NodeCheck:
    """Compares one node. `texts` are all that the run has ever had."""

    def __init__(self, space: Workspace, helpers: Helpers, history: NodeHistory, texts: list[list[Statement]]) -> None:
        self._texts = texts
        self._space, self._helpers, self._history = space, helpers, history
        self._before, self._after = space.before.project, space.project
        self._name, self._code = history.name, history.last.code
        self._text = _proposed(history.last)

    def differences(self) -> Iterator[str]:
        """A message for each way in which the merged files would compute this node differently from the run."""
        space, name = self._space, self._name
        if not (space.sites.get(name) or space.functions(name, space.sites)):
            return
        place = space.anchor(name)
        old, new = (functions_in_file(space, name, sites) for sites in (space.before, space.sites))
        if new.isdisjoint({self._code.function.identity, latest_function(self._history)[1].identity}):
            if new != old and name not in space.kept:  # the user's own function may have got the run's values
                yield f"{name} would not be the run's function in {place.where}; copy it by hand"
            return
        file = place.cell.file
        present = {statement.text for _, statement in self._after.statements(file)}
        for statement in self._text:
            if not statement.is_definition and statement.text not in present:
                fix = "import the names that it needs" if statement.stars else "move that into its function"
                yield f"{name} needs `{statement.headline}`, which cannot be written to {file}; {fix} in the run"
            for twice in (one for one in bound_by(statement.node) if self._is_rebound(statement, one)):
                if statement.text not in present:
                    yield f"the text of {name} binds {twice} twice, but {file} can hold only one; {_RENAME}"
        for used in self._names():
            if any(replaced_strings(self._history, used)):  # an agent, of which only the prompt was written
                continue
            if changed_statements(self._history, used):  # an agent, which `merge_agent` has compared
                continue
            if not (self._has_approved(file, used) or self._has_owners(file, used, is_new=new != old)):
                where = _where(self._after, file, used)
                yield f"{name} would find another {used} in {where} than in the run; {_RENAME}"
        yield from self._hidden_by_scope(place)
        yield from self._shared_effects(file)
        yield from self._foreign_effects(file)
        yield from self._reordered_effects(file)
        yield from self._moved_helpers(file)

    def _shared_effects(self, file: str) -> Iterator[str]:
        """Yield what the text does to packages, modules and the owner's objects, which all nodes of a file share."""
        originals = [statement for _, statement in self._before.statements(file)] if self._text else []
        own = {name for one in self._text if not one.is_import for name in bound_by(one.node)}
        imported = {name for one in (*originals, *self._text) if one.is_import for name in one.binds} - own
        names = {piece.name for piece in self._code.pieces if not piece.proposed and not piece.module} - own
        effects, entry = Effects(self._text, originals), self._code.function.name
        for statement in self._text:
            unseen = names - statement.changes  # each node compares the direct changes of its names
            if problem := shared_effect(statement, effects, entry, imported=imported, owner_names=unseen):
                yield f"{self._name}: {problem}, with run.rewrite(…)"

    def _foreign_effects(self, file: str) -> Iterator[str]:
        """Yield the statements of other texts, also of earlier ones, that change an object of the node in the file."""
        places = {statement.text: place for place, statement in self._after.statements(file)}
        imported = {name for _, one in self._after.statements(file) if one.is_import for name in one.binds}
        names, own = set(self._names()) - imported, {statement.text for statement in self._text}
        for text in self._texts:
            for statement in (one for one in text if one.acts and one.text in places and one.text not in own):
                for name in sorted(names & Effects(text).touched(statement)):
                    where = places[statement.text].where
                    yield f"{self._name} would find another {name} than in the run, because of {where}; {_RENAME}"

    def _reordered_effects(self, file: str) -> Iterator[str]:
        """Yield the objects that the statements of the text would change in another order."""
        effects, lines = Effects(self._text), [statement.text for _, statement in self._after.statements(file)]
        acting = [statement for statement in self._text if statement.acts and statement.text in lines]
        touched = {name for statement in acting for name in effects.touched(statement)}
        for name in sorted(touched):
            approved = [one.text for one in acting if name in effects.touched(one) or name in one.needs]
            if [line for line in lines if line in approved] != approved:
                yield f"the statements that make {name} would not run in {file} as in {self._name}; {_RENAME}"

    def _moved_helpers(self, file: str) -> Iterator[str]:
        """Yield the names that mean something else in the module into which a definition of the text is written."""
        project, entry = self._after, self._code.function.name
        for statement in (one for one in self._text if not one.is_import and entry not in one.binds):
            for helper in bound_by(statement.node):
                places = project.defined(file, helper)
                if not places or places[-1].cell.file == file:
                    continue
                if statement.meaning(helper) not in project.identities(places[-1], helper):
                    continue  # the owner has edited it
                home = places[-1].cell.file
                for name in sorted(name for name in statement.reads if not _means_same(project, name, file, home)):
                    what = f"the run's {helper} uses the {name} of {file}, but would be written to {home}"
                    yield f"{what}; give {helper} another name in the run with run.rewrite(…)"

    def _is_rebound(self, statement: Statement, name: str) -> bool:
        """Return whether the text uses what a statement binds, before it gives the name another meaning."""
        later = self._text[self._text.index(statement) + 1 :]
        is_replaced = any(name in one.binds and one.meaning(name) != statement.meaning(name) for one in later)
        return is_replaced and any(one.calls or name in one.needs for one in later)

    def _names(self) -> list[str]:
        """Return the global names of its own module that the node reaches in the run."""
        pieces = [piece for piece in self._code.pieces if not piece.module and not piece.proposed]
        entry = self._code.function.name
        names = global_names(self._code.function.text).union(*(global_names(piece.text) for piece in pieces))
        return sorted(names.union(names_pulled(self._text, entry)) - {entry})

    def _has_approved(self, file: str, name: str) -> bool:
        """Return whether the statements that make a name in the file are those of the run."""
        mine, theirs = _writers(self._after, file, name), _effective(self._text, name)
        piece = self._piece(name)
        defines = piece is not None and bool(mine) and piece.identity in self._identities(file, name, piece)
        if any(name in statement.binds for statement in theirs):
            first, *rest = _meanings(theirs, name)
            return (defines or _meanings(mine, name)[:1] == [first]) and _meanings(mine, name)[1:] == rest
        if piece is None:
            return not mine
        return defines and _meanings(mine, name)[1:] == _meanings(theirs, name)

    def _has_owners(self, file: str, name: str, *, is_new: bool) -> bool:
        """Return whether a name differs from the run because the owner wants it so, or only in its spelling."""
        was, mine = (_writers(project, file, name) for project in (self._before, self._after))
        piece, theirs = self._piece(name), _effective(self._text, name)
        if piece is not None and self._identities(file, name, piece) & self._helpers.reloaded(self._name, piece):
            return True
        if _meanings(was, name) != _meanings(mine, name):
            is_import = not was and all(statement.is_import for statement in mine)
            return not theirs and name not in BUILTINS and bool(mine) and (piece is None or is_import)
        if not any(name in statement.binds for statement in theirs):
            was_read = any(name in statement.reads for _, statement in self._before.statements(file))
            proposed = _meanings((one for text in self._texts for one in text if name in one.binds), name)
            is_unintended = (is_new and not was_read) or any(one in proposed for one in _meanings(mine, name))
            is_hidden = bool(mine) and piece is None and name in BUILTINS and is_unintended
            return not is_hidden and not self._has_outdated(mine)
        if not mine:  # `import *` or a magic may define it
            statements = self._before.statements(file)
            may_define = any(place.cell.in_notebook or statement.stars for place, statement in statements)
            return may_define and self._before.reads(file, name)
        is_extended = set(_meanings(theirs, name)) <= set(_meanings(mine, name)) and not self._has_outdated(mine)
        self._space.kept += [name] if is_extended else []
        return name in self._space.kept

    def _has_outdated(self, statements: Iterable[Statement]) -> bool:
        """Return whether one of some statements is an effect that only an earlier text of the node had."""
        earlier = {one.text for state in self._history.states for one in _proposed(state) if not one.is_definition}
        earlier -= {one.text for history in self._space.nodes.values() for one in _proposed(history.last)}
        return any(statement.text in earlier for statement in statements)

    def _piece(self, name: str) -> Piece | None:
        return next((piece for piece in self._code.pieces if piece.name == name and not piece.module), None)

    def _identities(self, file: str, name: str, piece: Piece) -> set[bytes]:
        project = self._after
        places = project.bound(file, name) if piece.kind == "import" else project.defined(file, name)
        mine = [statement.text for statement in _writers(project, file, name)]
        if not places or (places[-1].cell.file == file and ast.unparse(places[-1].top) not in mine[:1]):
            return set()
        return project.identities(places[-1], name)

    def _hidden_by_scope(self, place: Position) -> Iterator[str]:
        """Yield what goes wrong because the function has another name in the file, or stands inside a function."""
        entry = self._code.function.name
        if not self._text or not isinstance(place.node, Function):
            return
        helpers = [one for one in self._text if entry not in one.binds]
        used = set(names_used(self._text, entry))
        if place.node.name != entry and any(entry in one.reads and one.binds & used for one in helpers):
            yield f"a helper of {self._name} calls {entry}, which is {place.node.name} in {place.where}; {_RENAME}"
        own = used.intersection(name for one in helpers if not one.is_import for name in one.binds)
        for outer in (part for part in place.cell.around(place.node)[1:] if isinstance(part, Function)):
            variables = {name for part in outer.body for name in statement_of(ast.unparse(part)).binds}
            variables |= {part.arg for part in ast.walk(outer.args) if isinstance(part, ast.arg)}
            variables -= {part.name for part in outer.body if part in place.cell.decorated and hasattr(part, "name")}
            for name in sorted(own & variables):
                yield f"{self._name} would find the {name} of {outer.name}() in {place.cell.file}; {_RENAME}"


def _means_same(project: Project, name: str, file: str, other: str) -> bool:
    """Return whether a name is one definition in two files, or the same import or plain value."""
    here, there = (project.defined(one, name)[-1:] for one in (file, other))
    if here == there or not (here and there):
        return here == there
    common = project.identities(here[0], name) & project.identities(there[0], name)
    is_changed = any(len(_writers(project, one, name)) > 1 for one in (file, other))
    return any(one.startswith(b"import ") or (is_plain_value(one) and not is_changed) for one in common)


def _hidden_names(before: Project, after: Project, file: str) -> Iterator[str]:
    """Yield the names that a pull adds to a file in which other code already means something else by them."""
    old = [statement for _, statement in before.statements(file)]
    old_texts = {statement.text for statement in old}
    starred = {module.partition(".")[0] for statement in old for module in statement.stars}
    for statement in (one for _, one in after.statements(file) if one.text not in old_texts):
        for name in sorted(name for name in bound_by(statement.node) if not before.bound(file, name)):
            meaning = statement.meaning(name)
            if statement.is_import and meaning.decode().removeprefix("import ").partition(".")[0] in starred:
                continue
            others = set(_meanings(_writers(before, file, name), name)) - {meaning}
            readers = (place for place, one in after.statements(file) if one.text in old_texts and name in one.reads)
            if (name in BUILTINS or starred or others) and (reader := next(readers, None)):
                yield f"the run's {name} would replace the {name} that {reader.where} uses; {_RENAME}"


def _wrong_order(before: Project, after: Project, file: str, texts: Iterable[Sequence[Statement]]) -> Iterator[str]:
    """Yield the names that a new statement needs at once, and that do not have the run's value at that line."""
    old = [statement for _, statement in before.statements(file)]
    places, new = zip(*after.statements(file), strict=True) if after.statements(file) else ((), ())
    old_texts, new_texts = ({statement.text for statement in side} for side in (old, new))
    as_before = {name for one in old if one.text not in new_texts for name in _needed(one, old)}
    approved = {
        (one.text, later.text) for text in texts for index, one in enumerate(text) for later in text[index + 1 :]
    }
    has_stars = any(statement.stars for statement in new)
    for index, statement in enumerate(new):
        for name in sorted(_needed(statement, new) - as_before) if statement.text not in old_texts else ():
            above = [one for one in new[:index] if one.writes(name)]
            below = [one for one in new[index + 1 :] if one.writes(name) and (statement.text, one.text) not in approved]
            needs = f"the run's code for {places[index].where} needs {name}"
            if set(_meanings(below, name)) - set(_meanings(above, name)[-1:]):
                yield f"{needs}, which is only complete in {_where(after, file, name)}; move {name} up"
            elif not (above or has_stars or name in statement.binds or _is_given(name) or before.reads(file, name)):
                yield f"{needs}, which the file does not define; define or import {name} above that line"


def _is_given(name: str) -> bool:
    return hasattr(builtins, name) or name.startswith("__") or name == "display"


def _needed(statement: Statement, statements: Sequence[Statement]) -> set[str]:
    """Return the names that a statement reads at once, also through the functions that it calls."""

    def functions(name: str) -> Iterator[Statement]:
        return (one for one in statements if name in one.binds and isinstance(one.node, Function))

    return {*statement.needs, *reached(statement.calls, functions)}


def _proposed(state: NodeRevision) -> list[Statement]:
    with suppress(SyntaxError):  # the text of a catalog's `python_source` is not checked before it runs
        return statements_in(str(state.spec.params.get(SOURCE, ""))) if is_text(state.spec) else []
    return []


def _writers(project: Project, file: str, name: str) -> list[Statement]:
    return _effective([statement for _, statement in project.statements(file)], name)


def _effective(statements: Iterable[Statement], name: str) -> list[Statement]:
    """Return the statements that decide what a name means in the end: its last definition, and what changes that."""
    writers: list[Statement] = []
    for statement in statements:
        if name in bound_by(statement.node) and name not in statement.needs:
            writers = [statement]
        elif statement.writes(name) and (name in statement.binds or not (writers and writers[0].is_import)):
            writers.append(statement)  # a package's settings, such as `plt.rcParams[…] = …`, do not count
    return writers


def _meanings(statements: Iterable[Statement], name: str) -> list[bytes]:
    return list(dict.fromkeys(statement.meaning(name) for statement in statements))


def _where(project: Project, file: str, name: str) -> str:
    return next((place.where for place, one in reversed(project.statements(file)) if one.writes(name)), file)
