"""Merges the function of a node that the file has."""

from __future__ import annotations

import ast
from collections.abc import Iterator

from hexdag_lab.core.dag.code.source.defaults import literal_defaults, with_defaults
from hexdag_lab.core.dag.code.source.pieces import Piece
from hexdag_lab.core.dag.code.syntax import Function, parsed, tree_bytes
from hexdag_lab.core.machine.history import ABSENT, three_way

from .cells import Position
from .defaults import untuned
from .definitions import check_order, decorated, decorators_of, overwritten, remarks_in, renamed
from .helpers import Helpers
from .history import TASK_CODE, NodeHistory, NodeRevision
from .project import MergeConflict, Unwritable, only
from .settings import editable, respecify, settings_of
from .sites import NodeSites
from .workspace import Workspace, has_change


def function_changes(history: NodeHistory) -> Iterator[tuple[NodeRevision, Piece]]:
    """Yield each state with a new function, and that function as the file gets it: with the owner's decorators."""
    decorators: list[str] = []
    for state in history.changes(lambda state: state.code.function.text):
        function = state.code.function
        own = decorators_of(function)
        decorators = own if state.own_code else decorators
        keeps = function.kind == "function" and decorators and not own
        yield state, decorated(function, decorators) if keeps else function


def _known_identities(history: NodeHistory) -> set[bytes]:
    functions = (*history.functions(), *(function for _, function in function_changes(history)))
    return {function.identity for function in functions}


def latest_function(history: NodeHistory) -> tuple[NodeRevision, Piece]:
    """Return the function that the file should have, with the state that brought it."""
    return list(function_changes(history))[-1]


def functions_in_file(space: Workspace, name: str, sites: NodeSites) -> set[bytes]:
    """Return the identities of a node's function in the files."""
    if found := space.functions(name, sites):
        return sites.project.identities(found[-1], "") | untuned(space.nodes[name], sites)
    site = sites.get(name)
    if site is not None and site.kind == "task":
        return {TASK_CODE.function.identity}
    return {tree_bytes(parsed(f"({site.given.text})"))} if site and site.given else set()


class FunctionMerge:
    """Decides for each node whose function counts, and writes the run's."""

    def __init__(self, space: Workspace, helpers: Helpers) -> None:
        self._space, self._helpers = space, helpers
        self._users: dict[ast.AST, list[str]] = {}  # the nodes of the run that share each function of the file
        self._pulled = 0  # the latest version of which the file has a proposed text
        for name, history in space.nodes.items():
            found = space.functions(name, space.before)
            if found and history.removed is None:
                self._users.setdefault(found[-1].node, []).append(name)
            mine = self._mine(name)
            for state, function in function_changes(history):
                if function.identity in mine and not state.in_file and function.proposed:
                    earlier = {one.identity for one in history.functions()[: history.states.index(state) + 1]}
                    self._pulled = max(self._pulled, 0 if function.identity in earlier else state.version.number)

    def _mine(self, name: str) -> set[bytes]:
        """Return the identities of a node's function in the file as it was read."""
        return functions_in_file(self._space, name, self._space.before)

    def sharing(self, name: str) -> list[str]:
        """Return the other nodes that the file makes of a node's function."""
        found = self._space.functions(name, self._space.before)
        return [other for other in self._users.get(found[-1].node, ()) if other != name] if found else []

    def is_replaced(self, name: str) -> bool:
        """Whether this merge has given a node another function, perhaps while it wrote one that shared the old."""
        return functions_in_file(self._space, name, self._space.sites) != self._mine(name)

    def is_edited(self, history: NodeHistory) -> bool:
        """Whether the file has a function for a node that the run has never had."""
        return self._mine(history.name).isdisjoint(_known_identities(history))

    def _winner(self, history: NodeHistory) -> str:
        """Return whose function counts: see `three_way`."""
        changes, known = list(function_changes(history)), _known_identities(history)
        theirs = changes[-1][1].identity
        mine = self._mine(history.name)  # two identities, if it has a secret that the run has masked
        if history.last.code.function.identity in mine or theirs in mine:
            return "same"  # also without the owner's decorators
        bases = [function.identity for was, function in changes if was.own_code or was.version.number <= self._pulled]
        return three_way(min(mine & known, default=None), theirs, base=bases[-1] if bases else ABSENT, earlier=known)

    def merge(self, history: NodeHistory) -> bool:
        """Bring a node's function up to date. Returns whether the file has the run's function now."""
        space, name = self._space, history.name
        changes, mine = list(function_changes(history)), self._mine(name)
        (state, theirs), places = changes[-1], space.functions(name, space.before)
        winner = self._winner(history)
        if winner == "same":
            if len(places) > 1 and not state.own_code:
                only(places, name)
            if places and self._has_older_remarks(places[-1], changes):
                self._write(history, state, theirs)
            if history.last.code.function.identity not in mine:
                self._note_decorators(name, state, theirs)
            return True
        if winner != "theirs":
            if winner == "mine" or (places and self._was_pulled(places[-1], history)):
                space.kept += [name] if places and theirs.name else []
                return False
            where = only(places, name).where if places else space.before.one(name).place.where
            text = f"{name} was changed both in {where} and in the run (v{state.version.number})"
            raise MergeConflict(f"{text}; undo the edit in the file, or give it to the run with run.reload({name})")
        self._write(history, state, theirs)
        if places and (lost := self._own_remarks(places[-1], history)):
            space.notes.append(f"{name}: the run's function replaces your comment {lost[0]}")
        self._note_decorators(name, state, theirs)
        return True

    @staticmethod
    def _was_pulled(place: Position, history: NodeHistory) -> bool:
        """Whether an edited function has the run's last change of its text. Its defaults may have the run's values."""
        texts = [function.text for _, function in function_changes(history)]
        if len(texts) < 2 or not isinstance(place.node, Function):
            return False
        tuned = {key.name for state in history.states for key in state.settings if key.is_param}
        defaults = {name: place.cell.place(node).text for name, node in literal_defaults(place.node).items()}
        as_pulled = with_defaults(texts[-1], {name: defaults[name] for name in tuned & defaults.keys()})
        return any(has_change(place.text, texts[-2], text) for text in (texts[-1], as_pulled))

    def _note_decorators(self, name: str, state: NodeRevision, theirs: Piece) -> None:
        if theirs.text != state.code.function.text:
            kept = ", ".join(f"@{one}" for one in decorators_of(theirs))
            fix = "remove it for the run's results, or add it to the run's text"
            self._space.unapproved[name] = f"{name} keeps {kept}, which the run's function lacks; {fix}"

    @staticmethod
    def _has_older_remarks(place: Position, changes: list[tuple[NodeRevision, Piece]]) -> bool:
        """Whether only the comments differ, and the run has changed them."""
        if len(changes) < 2 or changes[-1][0].own_code or changes[-2][1].identity != changes[-1][1].identity:
            return False
        mine, old, new = (remarks_in(text) for text in (place.text, changes[-2][1].text, changes[-1][1].text))
        return mine == old != new

    @staticmethod
    def _own_remarks(place: Position, history: NodeHistory) -> list[str]:
        known = "\n".join(function.text for function in history.functions())  # with the headings of answers
        return [remark for remark in remarks_in(place.text) if remark not in known and remark.startswith("#")]

    def _write(self, history: NodeHistory, state: NodeRevision, theirs: Piece) -> None:
        """Put the run's function (`theirs`) in place of the node's, without changing others who share it."""
        space, name = self._space, history.name
        check_writable(theirs)
        space.taken.add(state.version.number)
        site, places = space.sites.get(name), space.functions(name, space.sites)
        if site is not None and site.is_call and not (places and theirs.name):
            self._give_own(name, theirs, state.version.number)
            return
        place = only(places, name)
        mine = functions_in_file(space, name, space.sites)
        if theirs.identity in mine and remarks_in(place.text) == remarks_in(theirs.text):
            return  # it was written for another node
        others = [one for one in self.sharing(name) if place in space.functions(one, space.sites)]
        others = [one for one in others if latest_function(space.nodes[one])[1].identity != theirs.identity]
        caller = "" if state.own_code else self._helpers.caller(place, mine - {theirs.identity})
        if site is not None and site.is_call and (others or caller):
            self._give_own(name, theirs, state.version.number)
            return
        if caller:
            text = (
                f"{caller} calls {name} as it is in {place.where}, but the run has a different function for that node"
            )
            raise MergeConflict(f"{text}; let {caller} call a copy of it")
        if not theirs.name:
            raise Unwritable(f"its function is now {theirs.text}, which cannot replace a def; use hx.NodeSpec for it")
        for other in [] if state.own_code else others:
            if (found := space.sites.get(other)) is None or not found.is_call:
                gone = "" if found else f", or run.remove({other!r}) if the file no longer makes it"
                raise Unwritable(
                    f"{other} shares its function, and stays as it is; give one of them its own function{gone}"
                )
            was, old = latest_function(space.nodes[other])
            self._give_own(other, old, was.version.number)
        place = only(space.functions(name, space.sites), name)
        assert isinstance(place.node, Function)
        space.project = overwritten(space.project, place, renamed(theirs.text, place.node.name))
        check_order(space.project, space.anchor(name))

    def _give_own(self, name: str, function: Piece, version: int) -> None:
        """Let the call that makes a node use another function, which is defined above it."""
        space = self._space
        check_writable(function)
        site = editable(space, name)
        settings, file, expression = settings_of(space.sites, site), site.place.cell.file, function.text
        if function.name:
            if site.functions and site.functions[-1].cell.file != file:
                raise Unwritable("it shares a function of another module; give it a function of its own")
            expression = f"{getattr(site.functions and site.functions[-1].node, 'name', function.name)}_v{version}"
            if site.kind == "task" and not space.project.bound(file, function.name):
                expression = function.name  # a task has no earlier function to tell it from
            while (found := space.project.bound(file, expression)) and (
                function.identity not in space.project.identities(found[-1], "")
            ):
                expression += "_"
            if not found:
                space.project = space.project.inserted(site.place, renamed(function.text, expression))
        respecify(space, name, expression, settings)


def check_writable(function: Piece) -> None:
    """Raise `Unwritable` if the text of a function is not all of it."""
    if function.lacks:
        raise Unwritable(f"the run's source for its function is missing {function.lacks}; copy it by hand")
