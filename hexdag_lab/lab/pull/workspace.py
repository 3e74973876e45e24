"""`Workspace`: a project while a merge edits it, with the run's history and what the merge has to say."""

from __future__ import annotations

from collections.abc import Mapping

from hexdag_lab.core.dag.code.syntax import Function

from .cells import Position
from .history import NodeHistory
from .project import PACKAGE, Project, Unwritable
from .sites import NodeSites


class Workspace:
    """The files as they were, and as they are now. An edit makes all earlier places invalid, so look them up again.

    Attributes:
        before: The nodes of the files as they were read.
        sites: The nodes of the files as they are now.
        notes: What the owner should know about what was written.
        unapproved: For each node that keeps a decorator which the run lacks, a sentence that says so.
        kept: The definitions and settings in which the owner's edit differs from the run.
        taken: The numbers of the versions whose changes were written.
        behind: The nodes whose change was written only in part.
    """

    def __init__(self, project: Project, nodes: Mapping[str, NodeHistory]) -> None:
        self.nodes = nodes
        self._modules = {name: history.states[0].module for name, history in nodes.items()}
        self.before = self.sites = NodeSites(project, self._modules)
        self.notes: list[str] = []
        self.unapproved: dict[str, str] = {}
        self.kept: list[str] = []
        self.taken: set[int] = set()
        self.behind: set[str] = set()

    def leave_unwritten(self, node: str, note: str) -> None:
        """Note that the file keeps its own value of a global that a node uses."""
        self.notes.append(note)
        self.behind.add(node)

    @property
    def project(self) -> Project:
        return self.sites.project

    @project.setter
    def project(self, project: Project) -> None:
        self.sites = NodeSites(project, self._modules)

    def functions(self, name: str, sites: NodeSites) -> list[Position]:
        """Return the definitions of a node's function, also if a loop makes the node."""
        if found := sites.all(name):
            return [place for site in found for place in site.functions]
        history = self.nodes[name]
        if history.restored and not history.removed and not sites.has_computed_names:
            return []
        own = [state for state in history.states if state.in_file and state.code.function.name]
        if not own or own[-1].code.function.name == name:
            return []
        project, function = sites.project, own[-1].code.function.name
        file = project.file_of(own[-1].module)
        places = [place for one in ([file] if file else project.files) for place in project.bound(one, function)]
        return [place for place in places if isinstance(place.node, Function)]

    def anchor(self, name: str) -> Position:
        """Return the statement above which the names that a node uses are defined."""
        return next(iter(self.functions(name, self.sites)), None) or self.sites.one(name).place

    def spelled(self, member: str, file: str) -> str:
        """Return how a file refers to a member of this package, which is imported if need be."""
        if (found := self.project.spelling(file, member)) is not None:
            return found
        if self.project.bound(file, "hx"):
            raise Unwritable(f"{file} does not import {PACKAGE}, and uses the name hx; import it")
        cell = next(cell for cell in self.project.files[file] if cell.tree.body)
        uses = (one for one in cell.tree.body if isinstance(one, Function) or "Dag" in cell.place(one).text)
        self.project = self.project.with_import(cell.place(next(uses, cell.tree.body[-1])), f"import {PACKAGE} as hx")
        return f"hx.{member}"


def has_change(mine: str, old: str, new: str) -> bool:
    """Whether a text has all lines that a change has added, and none that it removed: it was edited after a pull."""
    mine_lines, old_lines, new_lines = ({line.strip() for line in text.split("\n")} for text in (mine, old, new))
    added, removed = new_lines - old_lines - {""}, old_lines - new_lines - {""}
    return bool(added) and added <= mine_lines and removed.isdisjoint(mine_lines)
