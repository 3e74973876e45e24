"""The three-way merge of a project's files, the version of the run that they have, and the run's latest version.

The version is found for each function, helper and setting by itself, by the digest of its syntax tree. What the file
has from an earlier version is replaced. What the run has never had is the owner's edit: it stays, and is a conflict if
the run has changed the same thing.

No byte outside the merged changes may change.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.code.syntax import bound_by, global_names

from . import membership
from .defaults import TunedDefaults
from .functions import FunctionMerge, function_changes, latest_function
from .helpers import Helpers
from .history import NodeHistory
from .project import MergeConflict, Project, Unwritable
from .readback import differences
from .settings import NodeSettings, changes_of, merge_edges, merged_settings, settings_of, write_settings
from .workspace import Workspace


class Merged(NamedTuple):
    """The result of a merge.

    Attributes:
        project: The files with the run's changes.
        versions: The numbers of the versions whose changes were written.
        left_out: For each node whose change cannot be written, why.
        notes: What the owner should know about what was written.
        kept: The definitions and settings in which the owner's edit differs from the run.
        unapproved: A sentence for each node that keeps a decorator which the run lacks.
        behind: The nodes whose change was written only in part, as `notes` says.
    """

    project: Project
    versions: tuple[int, ...]
    left_out: Mapping[str, str]
    notes: tuple[str, ...]
    kept: tuple[str, ...]
    unapproved: tuple[str, ...]
    behind: frozenset[str]


def merge(
    project: Project, nodes: Mapping[str, NodeHistory], *, only: Collection[str] | None = None, other_way: str = ""
) -> Merged:
    """Merge the changes of all nodes, or of some, into a project.

    Raises:
        Refused: For conflicts, which it names all, if the result would not compute what the run does, and if the
            project has none of the nodes. The fix for that ends with `other_way`.
    """
    return _Merge(Workspace(project, nodes)).run(nodes.keys() if only is None else only, other_way)


class _Merge:
    def __init__(self, space: Workspace) -> None:
        self._space = space
        found = {name: space.functions(name, space.before) for name in space.nodes}
        self._homes = {name: site.place.cell.file for name in found if (site := space.before.get(name))}
        self._homes |= {name: places[-1].cell.file for name, places in found.items() if places}
        self._present = set(self._homes)
        self._helpers = Helpers(space, self._home)
        self._functions = FunctionMerge(space, self._helpers)

    def _home(self, name: str) -> str:
        """Return the file that has a node's function, or that a new one belongs in."""
        if name not in self._homes:
            last, before = self._space.nodes[name].last, self._space.before
            counts = Counter(self._homes[one] for one in self._present)
            file = before.project.file_of(last.module) if last.code.pieces else None
            usual = next(iter(counts or before.project.files), "") if before.graph is None else before.graph.cell.file
            self._homes[name] = file if file and file in counts else usual
        return self._homes[name]

    def run(self, names: Collection[str], other_way: str) -> Merged:
        space, conflicts, left_out = self._space, list[str](), dict[str, str]()
        began_empty = not any(state.in_file for history in space.nodes.values() for state in history.states)
        has_code = any(cell.tree.body for cell in space.project.cells)
        if space.nodes and not self._present and not (began_empty and has_code):
            known = ", ".join(sorted(space.nodes)[:5])
            text = f"it defines none of the run's nodes ({known})"
            fix = self._magic_fix() or f"name the file or the folder that does{other_way}"
            raise Refused(text, rule="pull-file", fix=fix)
        for history in sorted((space.nodes[name] for name in names), key=self._order):
            saved = space.sites, list(space.notes), set(space.taken)
            try:
                self._merge(history)
            except (MergeConflict, Unwritable) as problem:
                space.sites, space.notes, space.taken = saved
                if isinstance(problem, MergeConflict):
                    conflicts.append(str(problem))
                else:
                    left_out[history.name] = str(problem)
        conflicts += [f"{name} cannot be written: {why}" for name, why in left_out.items() if self._is_needed(name)]
        conflicts += self._clashes()
        if not conflicts:
            self._helpers.drop_unused()
            space.project = space.project.spaced_like(space.before.project)
            conflicts += differences(space, self._helpers, set(names) - left_out.keys())
        if conflicts:
            raise Refused("\n".join(dict.fromkeys(conflicts)), rule="pull-conflict")
        notes, kept = (tuple(dict.fromkeys(lines)) for lines in (space.notes, space.kept))
        unapproved = tuple(text for name, text in space.unapproved.items() if name not in left_out)
        versions = tuple(sorted(space.taken))
        return Merged(space.project, versions, left_out, notes, kept, unapproved, frozenset(space.behind))

    def _clashes(self) -> Iterator[str]:
        """The names that the merge has given to two nodes, so that the file would not load."""
        space = self._space
        for name, whole in space.sites.clashes.items():
            sites = filter(None, (whole, space.sites.get(name)))
            if name not in space.before.clashes and all(membership.is_listed(space, site) for site in sites):
                text = f"{name} would be both a node and one of the outputs of {whole.name}"
                yield f"{text}; give one of the two another name, or undo that change with run.revert(…)"

    def _order(self, history: NodeHistory) -> tuple[bool, bool, bool, int, str]:
        """The sort key for merging nodes."""
        # A decorator comes before the calls that inherit from it, and a node is removed after those that need it.
        site, removed = self._space.before.get(history.name), history.removed is not None
        level = history.last.version.dag.level(history.name)
        is_call = site is not None and site.is_call
        return (
            removed,
            history.name not in self._present,
            is_call != removed,
            -level if removed else level,
            history.name,
        )

    def _is_needed(self, name: str) -> bool:
        """Whether the file would have no valid graph without a node's change."""
        nodes = self._space.nodes
        if nodes[name].removed is not None:
            return False
        if name not in self._present:
            below = (one for one in nodes.values() if one.removed is None and one.name in self._present | self._added)
            return any(name in one.upstreams for one in below)
        ups = {up for state in nodes[name].states for up in state.version.dag.dependencies(name)}
        return any(up in nodes and nodes[up].removed and up in self._present for up in ups)

    @property
    def _added(self) -> set[str]:
        return {name for name in self._space.nodes.keys() - self._present if self._space.sites.get(name)}

    def _merge(self, history: NodeHistory) -> None:
        if history.removed is not None:
            self._remove(history, history.removed.number)
        elif history.name in self._present:
            self._update(history)
        elif history.restored or not history.given:
            self._add(history)
        elif self._is_changed(history):
            raise MergeConflict(self._missing(history))

    def _is_changed(self, history: NodeHistory) -> bool:
        """Whether the run has another function or other settings for a node than the file has last given it."""
        changes = list(function_changes(history))
        own = [function for state, function in changes if state.own_code]
        return not own or own[-1].identity != changes[-1][1].identity or self._has_other_settings(history)

    @staticmethod
    def _has_other_settings(history: NodeHistory) -> bool:
        for key in {key for state in history.states for key in state.settings}:
            _, base = changes_of(history, key)
            if base is None or base.settings.get(key) != history.last.settings.get(key):
                return True
        return history.last.deps != next(one for one in reversed(history.states) if one.in_file).deps

    def _missing(self, history: NodeHistory) -> str:
        name, text = history.name, f"{history.name} was changed in the run (v{history.last.version.number})"
        if (place := membership.renamed_to(self._space, history.functions())) is not None:
            return f"{text}, but is called {bound_by(place.node)[0]} in {place.where}; call it {name} for the pull"
        fix = self._magic_fix() or "if it has moved, pull into the folder that has its module"
        return f"{text}, but is not defined here; {fix}"

    def _magic_fix(self) -> str:
        """Return the fix if a notebook defines nodes by the cell magic, whose cells a pull does not edit."""
        has_magic = any(cell.text.lstrip().startswith("%%node") for cell in self._space.project.cells)
        return "a pull does not read %%node cells, so define their nodes with @hx.node" if has_magic else ""

    def _update(self, history: NodeHistory) -> None:
        """Merge the function, helpers, settings and edges of a node that the file already has."""
        space, name = self._space, history.name
        before, site = space.project, space.before.get(name)
        agrees = self._functions.merge(history)
        is_written = space.project is not before or self._functions.is_replaced(name)
        needed = set(global_names(latest_function(history)[1].text)) if agrees and is_written else set()
        if site is None:
            if history.restored:
                space.notes.append(f"{name} is back in the run; if the file no longer computes it, add it by hand")
            if self._has_other_settings(history):
                raise Unwritable("the file computes its name or its parameters; change them by hand")
            self._helpers.merge(history, needed)
            return
        defaults = TunedDefaults(space, history, is_shared=self._is_shared(history))
        mine = defaults.settings | settings_of(space.before, site)
        wanted = merged_settings(space, history, mine)
        if not site.is_call:
            self._check_inherited(history, mine, wanted)
        new = {key: one for key, one in wanted.items() if mine.get(key) != one}
        self._write(history, new, defaults.write(wanted), needed)
        merge_edges(space, history, is_new=False)
        is_new = not any(state.in_file for state in history.states)
        if (is_new or history.restored) and membership.enlist(space, name):
            space.taken.add((history.restored or history.states[0].version).number)

    def _is_shared(self, history: NodeHistory) -> bool:
        """Whether other nodes of the run have a node's function, or call it."""
        function = history.last.code.function
        for other in self._space.nodes.values():
            if other is history or other.removed is not None:
                continue
            theirs = other.last.code.function
            is_same = (theirs.name, theirs.identity) == (function.name, function.identity) and not theirs.proposed
            if is_same or any(piece.identity == function.identity for piece in other.last.code.pieces):
                return True
        return False

    def _check_inherited(self, history: NodeHistory, mine: NodeSettings, wanted: NodeSettings) -> None:
        """Raise `Unwritable` if a change of a decorator would also change a node that cannot be given its own value."""
        for other in self._functions.sharing(history.name):
            theirs = self._space.nodes[other].last.settings
            for key in () if self._space.before.get(other) else mine | wanted:
                old, new, own = (one[key].identity if key in one else None for one in (mine, wanted, theirs))
                if old != new and own == old:
                    raise Unwritable(f"{other} would get its {key.name}, too; change that by hand")

    def _add(self, history: NodeHistory) -> None:
        """Write a node that the file lacks, with its settings and edges, and add it to the graph."""
        space, name = self._space, history.name
        membership.define(space, history, self._home(name))
        wanted = merged_settings(space, history, None)
        others = TunedDefaults(space, history, is_shared=self._is_shared(history)).write(wanted)
        self._write(history, wanted, others, set(global_names(history.last.code.function.text)))
        merge_edges(space, history, is_new=True)
        membership.enlist(space, name)
        since = history.restored or history.states[0].version
        space.taken |= {state.version.number for state in history.states if state.version.number >= since.number}
        if space.sites.graph is None and not space.anchor(name).cell.in_notebook:
            space.notes.append(f"{name} is defined in {self._home(name)} now; add it to the graph there")

    def _write(self, history: NodeHistory, new: NodeSettings, wanted: NodeSettings, needed: set[str]) -> None:
        write_settings(self._space, history.name, wanted)
        needed = needed.union(*(global_names(value.text) for value in new.values()))
        self._helpers.merge(history, needed, [piece for value in new.values() for piece in value.imports])

    def _remove(self, history: NodeHistory, version: int) -> None:
        """Delete a node that the run has removed in `version`, unless the user has edited it in the file."""
        space, name = self._space, history.name
        site = space.sites.get(name)
        if site is None and name in self._present and any(state.in_file for state in history.states):
            space.notes.append(f"{name} was removed from the run; if the file still computes it, remove it by hand")
        if site is None or not membership.is_listed(space, site):
            return
        if not site.is_call and self._functions.is_edited(history) and not self._functions.sharing(name):
            text = f"{name} was removed from the run (v{version}), but was edited in {site.place.where}"
            raise MergeConflict(f"{text}; delete it there, or add it to the run again")
        before = space.project
        membership.remove(space, name)
        space.taken |= {version} if space.project is not before else set()
