"""`SharedDraft`: a graph that people and agents write together, before anybody votes on it.

Each notebook holds a replica. Edits go into a stream of the store, and are kept here while there is none; what others
wrote is read whenever the draft is looked at. Nothing is decided here: `submit` makes an ordinary proposal.
"""

from __future__ import annotations

import logging
import secrets
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from os import PathLike
from pathlib import Path
from threading import RLock
from typing import Any, NamedTuple

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base import screens
from hexdag_lab.core.base.errors import DagError, HexdagError, Refused, SchemaError, StoreUnavailable
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.changeset import Changeset, Finished, Handling, Running
from hexdag_lab.core.dag.code_change import with_current_code
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.replica import draft as edits
from hexdag_lab.core.replica.clock import Dot
from hexdag_lab.core.replica.conflicts import DraftIntent, Resolution, choices, chosen, intents, said
from hexdag_lab.core.replica.copies import Copy, CopyStatus, copies
from hexdag_lab.core.replica.replica import Replica, Write
from hexdag_lab.core.replica.view import EMPTY, Held, View, moved
from hexdag_lab.core.runs.run import PASSED, STARTED
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.proposal import ProposalHandle
from hexdag_lab.lab.run import Run

from .draft_link import DraftLink, taken_in, written

_log = logging.getLogger(__name__)


class Edit(NamedTuple):
    """One write of a draft: its author, its content, and when (unix seconds)."""

    by: str
    at: float
    text: str


class OpenChoices(NamedTuple):
    """Choices that are put to the vote with a proposal: they are made once it is applied."""

    proposal: ProposalHandle
    choices: tuple[Resolution, ...]
    by: str


class SharedDraft:
    """A graph that several people and agents edit together. `Lab.draft` returns it.

    Everybody sees each edit. Edits that do not fit together are held back as `conflicts`: `intents` says who wants
    what, `choose` or `settle` decides, and `submit` can let a vote decide. In the draft of a run, nodes that the run
    has started cannot change, nor can the edges into them.

    Each editing method returns the draft, and takes its author as `by`, by default the lab's owner.

    Two rules matter only in rare cases:

    - Once a node has started, this draft treats it as started for good, even if the run repeats it. To change it
      freely, start another draft.
    - While the store is unreachable, edits are kept and sent later. A closing lab reports those that it could not send.

    Attributes:
        name: The draft's name in the lab.
        offline: Whether the store failed to answer the last time it was read.

    Example:
        >>> draft = lab.draft("next", of=run)
        >>> draft.add_node(report, by="dana").submit()
    """

    def __init__(self, connection: Connection, name: str) -> None:
        self._connection, self.name = connection, name
        self._lock = RLock()  # a screen may look while a cell edits
        self._replica = Replica(f"{name_of(connection.owner)}-{secrets.token_hex(4)}")
        self._view, self._link = EMPTY, DraftLink(connection, name)
        self._run: Run | None = None
        self._pinned_at = 0  #: the last event of the run up to which started nodes are fixed
        self._questions: tuple[OpenChoices, ...] = ()
        self._given: Dag | None = None  # the graph that it began with here; its code may have changed since
        self._told: Mapping[str, CopyStatus] = {}
        self._takes_part = False  #: and tells others so; a screen that only looks does not
        self.offline = False

    def join(self, of: Dag | Run | None) -> SharedDraft:
        """Join the draft.

        Args:
            of: The graph or the run that a new draft starts from.

        Raises:
            Refused: If the draft already exists with a different graph.
        """
        if of is not None:
            _given(of, Dag | Run, "a graph or a run to start the draft from")
        with self._lock:
            self._takes_part = True
            self.refresh()
            if of is not None:
                self._begin(of)
            if isinstance(of, Run):
                self._run, self._pinned_at = of, 0
                self._looked()
        return self

    def _begin(self, of: Dag | Run) -> None:
        """Start an empty draft from a graph, or check that an existing draft was started from that graph."""
        known = edits.began(self._replica)
        if known is None:
            self._given = of if isinstance(of, Dag) else None
            made = _based(of.dag if isinstance(of, Run) else self._connection.shipping.dag(with_current_code(of)))
            self._take(self._replica.deliver(made.log.values()))
            self._link.send(list(made.log.values()))
            return
        graphs = [version.dag for version in of.versions] if isinstance(of, Run) else [of, with_current_code(of)]
        if of != self._given and known.id not in [edits.BASE + graph.digest.hex() for graph in graphs]:
            text = f"draft {self.name} already exists with a different graph"
            raise Refused(text, rule="other-base", fix=f"lab.draft({self.name!r}) opens it; or choose another name")

    # -- looking

    @property
    def dag(self) -> Dag:
        """The graph that the draft shows. It is always valid."""
        return self._looked().dag

    @property
    def shown(self) -> Dag:
        """The graph as of the last read, with the edits made here since. This does not read the store."""
        return self._view.dag

    @property
    def conflicts(self) -> tuple[Held, ...]:
        """The open conflicts; each prints as one sentence."""
        held = self._looked().conflicts
        return tuple(held[key] for key in sorted(held))

    def intents(self, conflict: Held) -> tuple[DraftIntent, ...]:
        """Return who wants what in one of `conflicts`, and since when (unix milliseconds)."""
        return intents(self._replica, _given(conflict, Held, "one of draft.conflicts"))

    def choices(self, conflict: Held) -> tuple[Resolution, ...]:
        """Return the ways to settle one of `conflicts`, each with a `label`. Pass one to `choose` or `submit`."""
        return choices(self._replica, _given(conflict, Held, "one of draft.conflicts"))

    @property
    def unsent(self) -> int:
        """The number of edits that have not reached the store yet."""
        return len(self._link.unsent)

    @property
    def questions(self) -> tuple[OpenChoices, ...]:
        """The choices that open proposals of this notebook will make if they are approved."""
        self._looked()
        return self._questions

    def changes(self) -> list[Edit]:
        """Return all edits with author and time, in causal order."""
        self._looked()
        writes = sorted(self._replica.log.values(), key=lambda w: w.order)
        return [Edit(w.by, w.at / 1000, said(w)) for w in writes if edits.is_edit(w.dot)]

    def copies(self) -> tuple[Copy, ...]:
        """Return all copies of the draft, the latest first.

        Each has its owner, its latest write, and how many changes it lacks since when.
        """
        self._looked()
        with suppress(StoreUnavailable):
            self._told = self._link.told()
        here = {self._replica.id: CopyStatus(name_of(self._connection.owner), self._replica.seen, _now())}
        known = copies(self._replica, {**self._told, **here})
        return known if self._takes_part else tuple(copy for copy in known if not copy.here)

    def _looked(self) -> View:
        with self._lock:
            try:
                self.refresh()
            except StoreUnavailable:  # the copy in this process is shown
                self.offline = True
            self._hear_votes()  # first, because nodes of an applied change may have started
            self._pin()
            return self._view

    def refresh(self) -> None:
        """Read the edits of others, and send unsent ones.

        Raises:
            StoreUnavailable: If the store does not answer.
        """
        with self._lock:
            fresh: list[Write] = []
            try:
                for writes in self._link.fresh():
                    fresh += writes
            finally:  # keep the rows that were read before an error; all at once, because each change computes the view
                if fresh:
                    self._take(self._replica.deliver(fresh))
            self._link.send()
            if self._takes_part:
                self._link.tell(self._replica.id, name_of(self._connection.owner), self._replica.seen)
            self.offline = False

    def _take(self, replica: Replica) -> None:
        self._view, self._replica = moved(self._view, self._replica, replica), replica

    def _pin(self) -> None:
        """Fix the nodes that the run has started in the meantime."""
        if self._run is None:
            return
        state = self._run.feed.state
        if state.resting or state.seq == self._pinned_at:
            return
        begun = [n for n, rec in state.nodes.items() if rec.state in STARTED | PASSED and n in state.dag]
        pins = edits.pins(self._replica, state.dag, begun, f"run {state.run}", _now())
        if pins:
            self._wrote(self._replica.deliver(pins))
        self._pinned_at = state.seq

    def _hear_votes(self) -> None:
        """Make the choices of proposals that were applied; of others, the conflicts stay open."""
        decided = [question for question in self._questions if question.proposal.view.terminal]
        self._questions = tuple(question for question in self._questions if question not in decided)
        for question in decided:
            if question.proposal.state is ProposalState.APPLIED:
                for choice in question.choices:
                    with suppress(DagError, Refused):  # another copy has written there since, which is a new conflict
                        self.choose(choice, question.by)

    # -- editing

    def edit(self, change: Changeset, by: Agent | str | None = None, *, wait: bool = True) -> SharedDraft:
        """Change the graph that is shown. An edit that others make at the same time can conflict with this one.

        Args:
            change: The change.
            by: The author.
            wait: If True, the store has the edit on return, unless it is unreachable (see `unsent`). If False, edits
                are sent together in the background: use this, with changes made on `shown`, for many edits a second.

        Raises:
            DagError: If the change was made on another graph and does not fit.
            FrozenNode: If it would change a node that the run has started.

        Example:
            >>> draft.edit(hx.Changeset.on(draft.dag).add_node(report), by="critic")
        """
        _given(change, Changeset, "a change, as hx.Changeset.on(draft.dag).add_node(…)")
        with self._lock:
            if change.base != self._view.dag.digest:
                rebased = change.rebase(self._looked().dag)
                change = rebased if isinstance(rebased, Changeset) else _raise(rebased)
            return self._write(edits.values(self._connection.shipping.changeset(change)), by, wait)

    def add_node(self, node: Any, by: Agent | str | None = None) -> SharedDraft:
        """Add a node, as `Dag.add_node` does.

        Args:
            node: A node, spec or function.
            by: The author.
        """
        return self._edited(lambda on: on.add_node(node), by)

    def replace_node(self, name: Any, node: Any, by: Agent | str | None = None) -> SharedDraft:
        """Replace the code or spec of a node, as `Dag.replace_node` does.

        Args:
            name: The node to replace.
            node: A node, spec or function.
            by: The author.
        """
        return self._edited(lambda on: on.replace_node(name, node), by)

    def remove_node(self, name: Any, by: Agent | str | None = None) -> SharedDraft:
        """Remove a node and its edges, as `Dag.remove_node` does.

        Args:
            name: The node.
            by: The author.
        """
        return self._edited(lambda on: on.remove_node(name), by)

    def add_edge(self, up: Any, down: Any, by: Agent | str | None = None) -> SharedDraft:
        """Add an edge, as `Dag.add_edge` does.

        Args:
            up: The upstream node.
            down: The downstream node.
            by: The author.
        """
        return self._edited(lambda on: on.add_edge(up, down), by)

    def remove_edge(self, up: Any, down: Any, by: Agent | str | None = None) -> SharedDraft:
        """Remove an edge, as `Dag.remove_edge` does.

        Args:
            up: The upstream node.
            down: The downstream node.
            by: The author.
        """
        return self._edited(lambda on: on.remove_edge(up, down), by)

    def _edited(self, change: Callable[[Changeset], Changeset], by: Agent | str | None) -> SharedDraft:
        with self._lock:
            return self.edit(change(Changeset.on(self.dag)), by)

    def choose(self, choice: Resolution, by: Agent | str | None = None) -> SharedDraft:
        """Settle a conflict by one of its choices.

        Args:
            choice: One of the results of `choices`.
            by: The author.

        Raises:
            DagError: If another copy has edited the same node or edge since.

        Example:
            >>> draft.choose(draft.choices(draft.conflicts[0])[0])
        """
        _given(choice, Resolution, "one of draft.choices(conflict)")
        with self._lock:
            self._looked()
            return self._write(chosen(self._replica, choice), by)

    def settle(self, conflict: Held, keep: Dot | None = None, by: Agent | str | None = None) -> SharedDraft:
        """Settle a conflict by keeping one write.

        Args:
            conflict: One of `conflicts`.
            keep: One of the conflict's `dots`. None keeps the version that is shown, and drops an edge that is held
                back.
            by: The author.
        """
        _given(conflict, Held, "one of draft.conflicts")
        with self._lock:
            self._looked()
            slot = self._replica.slots.get(conflict.key)
            shown = slot.shown.dot if slot is not None and conflict.shown else None
            return self._write(edits.settled(self._replica, conflict.key, keep or shown), by)

    def _write(self, values: Mapping[str, Any], by: Agent | str | None, wait: bool = True) -> SharedDraft:
        if refused := edits.frozen(self._replica, values):
            raise refused
        return self._wrote(edits.write(self._replica, values, name_of(by or self._connection.owner), _now()), wait)

    def _wrote(self, replica: Replica, wait: bool = True) -> SharedDraft:
        """Adopt the edited replica, and send its new edits to the draft's other copies."""
        fresh = replica.missing(self._replica.seen) or ()
        self._take(replica)
        try:
            if wait:
                self._link.send(fresh)
            else:
                self._link.send_apart(fresh)
        except StoreUnavailable:  # they wait here, and go with the next look
            self.offline = True
        return self

    # -- leaving

    def submit(
        self,
        run: Run | None = None,
        by: Agent | str | None = None,
        reason: str = "",
        *,
        choices: Sequence[Resolution] = (),
        running: Running = "refuse",
        finished: Finished = "refuse",
        title: str = "",
    ) -> ProposalHandle:
        """Propose all changes since the draft began to a run.

        Args:
            run: Defaults to the draft's run.
            by: The proposer. Defaults to the lab's owner.
            reason: The reason that voters read.
            choices: Choices for open conflicts, which the vote then decides. They are made in the draft once the
                proposal is applied; otherwise the conflicts stay open. Without them, conflicts must be settled first.
            running: What happens to a replaced node that is running, as in `Changeset.replace_node`.
            finished: What happens to a replaced node that has finished.
            title: The heading of its card.

        Returns:
            The proposal.

        Raises:
            Refused: If there is no run to propose to.
        """
        target = run or self._run
        if target is None:
            raise Refused(f"draft {self.name} does not belong to a run", rule="no-run", fix="draft.submit(run)")
        _given(target, Run, "a run, as returned by lab.attach(run_id)")
        for choice in choices:
            _given(choice, Resolution, "one of draft.choices(conflict)")
        change = _handled(self._change(choices, target.feed.state.dag), target, Handling(running, finished))
        proposal = target.propose(change, by=by, reason=reason or f"draft {self.name}", title=title)
        if choices:
            with self._lock:
                question = OpenChoices(proposal, tuple(choices), name_of(by or self._connection.owner))
                self._questions = (*self._questions, question)
        return proposal

    def _change(self, choices: Sequence[Resolution], head: Dag) -> Changeset:
        """The change from a run's graph to the draft, after some choices."""
        with self._lock:
            self._looked()
            values = {key: value for choice in choices for key, value in chosen(self._replica, choice).items()}
            replica = edits.write(self._replica, values)
            shown = moved(self._view, self._replica, replica)
        if shown.conflicts:
            text = f"draft {self.name} has {len(shown.conflicts)} open conflicts"
            fix = "draft.choose(draft.choices(draft.conflicts[0])[0]), or submit(choices=[…]) for a vote on them"
            raise Refused(text, rule="open-conflicts", fix=fix)
        return edits.proposed(replica, shown.dag, head)

    def save(self, path: str | PathLike[str]) -> None:
        """Write the draft and the code of its nodes into a file, to be merged elsewhere."""
        with suppress(SchemaError):  # the rows before a damaged one can be saved
            self._looked()
        written(self._replica, self._connection.shipping.blobs, Path(path))

    def merge(self, path: str | PathLike[str]) -> SharedDraft:
        """Merge a draft from a file that `save` wrote.

        Raises:
            SchemaError: If the file is not a draft.
        """
        with self._lock:
            self._looked()
            return self._wrote(self._replica.merge(taken_in(Path(path), self._connection.shipping.blobs)))

    def leave(self) -> None:
        """Send the remaining edits before the lab closes. If the store refuses them, they are lost with a warning."""
        with suppress(HexdagError):
            self._link.send()
        if self.unsent:
            text = "draft %s: the lab closed before its last changes (%d) were stored; save() writes them to a file"
            _log.warning(text, self.name, self.unsent)

    def __repr__(self) -> str:
        count = len(self.conflicts)
        held = f", {counted(count, 'conflict')}" if count else ""
        return f"<SharedDraft {self.name}: {counted(len(self._view.dag), 'node')}{held}>"

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        return screens.bundle(self, repr(self))


def _given[T](value: T, kind: Any, what: str) -> T:
    """Return `value` if it is an instance of `kind`; otherwise raise `TypeError`."""
    if not isinstance(value, kind):
        raise TypeError(f"expected {what}, not {value!r}")
    return value


def _based(dag: Dag) -> Replica:
    """A graph as the writes of a replica that is named after its digest, so that every process creates the same
    ones."""
    change = Changeset.between(Dag.of(), dag)
    return edits.write(Replica(edits.BASE + dag.digest.hex()), edits.values(change))


def _handled(change: Changeset, run: Run, handling: Handling) -> Changeset:
    """The change, with its effect on started nodes."""
    nodes = run.feed.state.nodes
    touched = [name for name in (*change.changed, *change.removed) if name in nodes and nodes[name].state in STARTED]
    if handling == Handling() or not touched:
        return change
    return replace(change, handling=FrozenDict(dict.fromkeys(touched, handling)))


def _raise(conflict: Any) -> Any:
    raise conflict.error()


def _now() -> int:
    return int(time.time() * 1000)
