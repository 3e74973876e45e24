"""Every error that hexdag_lab raises on purpose, in a tree by what you would do about it.

    HexdagError
    ├── DagError(ValueError)      change the graph
    │   ├── CycleError
    │   ├── UnknownNode
    │   ├── DuplicateNode
    │   ├── InvalidName
    │   ├── UnboundParameter
    │   ├── TypeMismatch
    │   └── SchemaError
    ├── Refused                   do something else, which `fix` names
    │   ├── NotAllowed
    │   ├── AlreadyDecided
    │   ├── StaleBase
    │   ├── FrozenNode
    │   ├── InvalidAnswer
    │   └── WouldBlock
    ├── CallRejected
    ├── NoRetry
    ├── RunFailed
    │   └── GoalNotMet
    ├── NotFinished
    ├── PoolUnavailable
    ├── StoreUnavailable
    └── LabInUse

The first paragraph of a docstring says what the error means, the second what to do; docs/errors.md has both as a table.
The core never raises `Refused`. It returns one as a value (see `core.machine`), and `Lab` and `Run` raise it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .safe_text import safe, safe_line
from .secrets import masked_text


class ErrorParts(NamedTuple):
    """What an error's text was made of, for a reader who needs another fix: see `error_with_fix`."""

    message: str
    rule: str
    fix: str


class HexdagError(Exception):
    """Base of every error that hexdag_lab raises on purpose.

    Catch it to catch them all."""

    _parts: ErrorParts | None = None

    def __str__(self) -> str:
        return masked_text(safe(super().__str__()))  # a message may quote a node, an agent or the user's code


def error_with_fix[E: HexdagError](kind: type[E], message: str, *, rule: str, fix: str) -> E:
    """Return an error that is no refusal, but keeps its rule and its fix apart as one does."""
    error = kind(f"{message}; {fix}")
    error._parts = ErrorParts(message, rule, fix)
    return error


def parts_of(error: HexdagError) -> ErrorParts | None:
    """Return what `error_with_fix` was given; None for other errors."""
    return error._parts


class DagError(HexdagError, ValueError):
    """The graph or change is invalid. Raised before anything runs.

    Change the graph."""


class CycleError(DagError):
    """The edges form a cycle.

    Remove one of the edges.

    Attributes:
        path: The nodes of the cycle. The first and the last are the same.
    """

    def __init__(self, path: Sequence[str]) -> None:
        self.path = tuple(path)
        super().__init__(f"these edges form a cycle: {' -> '.join(self.path)}; remove one of them")

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.path,)


class UnknownNode(DagError):
    """The graph has no node with this name.

    Use one of the names that the message lists."""


class DuplicateNode(DagError):
    """The node name is already taken.

    Give the second node its own name: `fit.as_node("fit_5", depth=5)`."""


class InvalidName(DagError):
    """The node name is not valid.

    Use letters, digits, `_` and `-`; for a lambda write `hx.NodeSpec("name", lambda …)`."""


class UnboundParameter(DagError):
    """A parameter or input matches nothing, or a required one has no value.

    Add an edge, `params=`, or an entry in `lab.start(dag, inputs={…})`."""


class TypeMismatch(DagError):
    """The types at the two ends of an edge do not match.

    Change one of the two annotations, or put a node between them."""


class SchemaError(DagError):
    """Data or code cannot be shipped, stored or read.

    Return plain data, arrays or frames; open connections, locks and files inside the function."""


class Refused(HexdagError):
    """A rule forbids the request. The core also returns it as a plain value.

    Do what its `fix` says.

    Attributes:
        message: What was refused, and why.
        rule: The name of the rule.
        fix: What to do instead.
    """

    def __init__(self, message: str, *, rule: str = "refused", fix: str = "") -> None:
        message = masked_text(str(message))  # users raise it too, with any object
        self.message, self.rule, self.fix = message, rule, fix
        super().__init__(f"{message}; {fix}" if fix else message)

    def __eq__(self, other: object) -> bool:
        return type(self) is type(other) and self.args == getattr(other, "args", None)

    def __hash__(self) -> int:
        return hash((type(self), self.args))

    def __reduce__(self) -> tuple[Any, ...]:
        return _rebuild_refused, (type(self), self.message, self.rule, self.fix)


def _rebuild_refused(kind: type[Refused], message: str, rule: str, fix: str) -> Refused:
    return kind(message, rule=rule, fix=fix)


def _in_one_line(refused: Refused) -> str:
    """The text of a refusal that names agents, whose names must not begin a line."""
    return safe_line(Refused.__str__(refused))


class NotAllowed(Refused):
    """The agent is unknown, an observer or the proposer, or its signature is invalid.

    Call `lab.add_agent(…)`, ask an orchestrator, or use the right key."""

    __str__ = _in_one_line


class AlreadyDecided(Refused):
    """The proposal or the run has ended, or a resting run has nothing to pause, move or cancel.

    Propose the change again; `run.fork()` continues a finished run as a new one."""

    __str__ = _in_one_line


class StaleBase(Refused):
    """The change is not based on a version of this run.

    Start it with `hx.Changeset.on(run.dag)`."""


class FrozenNode(Refused):
    """The change touches a running or finished node.

    Choose what happens to its work with `running=` or `finished=`."""


class InvalidAnswer(Refused, SchemaError):
    """The answer does not fit its question.

    Answer again; the message says what is wrong."""


class WouldBlock(Refused):
    """The wait would block the notebook's kernel until a person has decided.

    End the cell and use `await`, or vote in code."""

    __str__ = _in_one_line


class RunFailed(HexdagError):
    """A node failed after its last attempt, or the run was cancelled.

    See `run.why(node)`, then continue with `run.reload(fn)` or `run.retry()`.

    Attributes:
        results: The result of each finished node.
    """

    def __init__(self, message: str, results: Mapping[str, Any]) -> None:
        self.results = dict(results)
        super().__init__(message)

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.args[0], self.results)


class GoalNotMet(RunFailed):
    """All nodes have finished, but `done_when` has said no to their results, and no repair is open.

    `run.goal_check` has the reason. Change the graph, or `run.tell` a planner what to do."""


class StaleWarning(UserWarning):
    """A value that was read is older than its code, its inputs or its files. The message names the cause.

    `run.run_stale()` reruns the outdated nodes. In a followed notebook, so does running a node's cell.
    Only a filter that names this class or its text hides it; `warnings.filterwarnings("ignore")` does not."""


class CallRejected(HexdagError):
    """The call of a tool was rejected, and the calling statement ignores its result. No retry follows.

    Catch it, or keep the result and check for `hx.Rejected`."""


class NoRetry(HexdagError):
    """A node raises `hx.NoRetry(error)`, with an exception or a message, to fail without retries.

    Fix the error that it names."""

    def __init__(self, error: BaseException | str) -> None:
        self.error = error if isinstance(error, BaseException) else None
        super().__init__(error)


class NotFinished(HexdagError):
    """The result is not ready, or was lost before it was saved.

    Call `run.wait()`, which recomputes lost results. `@hx.node(durable=True)` prevents the loss."""


class PoolUnavailable(HexdagError):
    """There are no workers to run nodes.

    Check that the scheduler runs at that address; `hx.Lab()` starts workers of its own."""


class StoreUnavailable(HexdagError):
    """The store does not answer or refuses access, or no process leads the lab.

    Do what the message says; `lab.attach(run_id)` leads a run again."""


class LabInUse(HexdagError):
    """Another live process leads this lab.

    Use `hx.Lab(leader=False)`, which can watch, propose and vote, or end the other process."""


REFUSALS: Mapping[str, type[Refused]] = {
    kind.__name__: kind
    for kind in (Refused, NotAllowed, AlreadyDecided, StaleBase, FrozenNode, InvalidAnswer, WouldBlock)
}
