"""`Sandbox`: what the code of a study may reach. `Confined`: how one attempt of such code runs."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import asdict, replace
from typing import Any, Literal, NamedTuple, Protocol

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief, builtin
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import first_few, size

from .early_stop import FirstFoldRule
from .metrics import Direction
from .planners import PlannerPast
from .value import ValueRef

MB, GB = 10**6, 10**9
LEAST_MEMORY = 50 * MB  #: Python itself needs that much
MIN_DIFFERENCES = 6  #: for a verdict: five rows that all fall one way still have a chance of 1 in 16
UNCONFINED = "No sandbox: the code runs with the owner's permissions, and can read their files, secrets and keys."
_NONE: FrozenDict[Any] = FrozenDict()


class _PathLike(Protocol):
    def __fspath__(self) -> str: ...


@record
class Sandbox:
    """The permissions of experiments. They can always read the Python installation, and write to a private stand-in
    for the working directory.

    scikit-learn, LightGBM, XGBoost, CatBoost, numba and process pools that fork need nothing more. Other libraries do:

    - torch's `DataLoader` with workers, `SharedMemory`, `Value` and the start method "spawn" need shared memory.
      Docker's default profile and Ubuntu 24.04 forbid a private one, so they need `shared_memory=True` there.
    - git needs `read=[".git"]`, which opens every file that was ever committed, labels too.
    - A Hugging Face model needs `read=["~/.cache/huggingface"]`, and `env=["HF_HOME"]` if you set that. Allow only
      `hub` in that folder to keep your token out.
    - The modules of an editable package can be imported. Its other files need `read`, and so do modules that are loaded
      by name. These are read as they are on disk, with any code of the holdout.
    - Compiled libraries find only the folders that the code, its parameters or its small inputs name. They can
      overwrite only the 32 newest allowed files, up to 32 MB.

    Links below an allowed folder are followed, and writing to an absolute path in the project fails. A node that wrote
    files other than caches runs again after you approve it, so that its files exist. The lab cannot name a denial that
    compiled code or another program ignores, or a variable that your code looks up in a copy of the environment.

    In a call of a model, an experiment may change the content, the sampling options, the form of the answer and the
    function tools. Other fields must have values that your run has sent. The broker passes on only the headers
    `anthropic-*`, `openai-*` and `x-goog-user-project`. It follows the worker's variables for proxies and certificates,
    but not the options of your client, so set `SSL_CERT_FILE` in place of `verify=`. It refuses a token that changes,
    as that of `azure_ad_token_provider` does, and the provider's search among tools.

    Args:
        read: Files and folders that it may read, relative to the working directory. The lab's own files stay
            unreadable.
        env: The names of environment variables that it gets.
        network: Whether it may use the network. It can then send whatever it reads anywhere, and reach the servers on
            this machine.
        gpu: Whether it may use the machine's GPUs. This is not tested.
        memory: The memory of one attempt with all its processes, in bytes or as text such as "4GB". Defaults to half
            of the machine's.
        shared_memory: Whether it may use the machine's shared memory, where the kernel cannot give it a private one.
            It can then read and change what your other programs keep there.

    Raises:
        SchemaError: If an argument is not valid.

    Example:
        >>> hx.Sandbox(read="data", memory="4GB").allows()
        ('reads data', 'no network', '4 GB of memory')
    """

    read: tuple[str, ...] = ()
    env: tuple[str, ...] = ()
    network: bool = False
    gpu: bool = False
    memory: int | None = None
    shared_memory: bool = False

    def __init__(
        self,
        *,
        read: str | _PathLike | Iterable[str | _PathLike] = (),
        env: str | Iterable[str] = (),
        network: bool = False,
        gpu: bool = False,
        memory: int | str | None = None,
        shared_memory: bool = False,
    ) -> None:
        object.__setattr__(self, "read", _texts(read, 'read takes paths, as in read=["data"]', r"[^\0\n]+"))
        object.__setattr__(self, "env", _texts(env, 'env takes names of variables, as in env=["SEED"]', r"[^\0\s=]+"))
        object.__setattr__(self, "network", _switch(network, "network"))
        object.__setattr__(self, "gpu", _switch(gpu, "gpu"))
        object.__setattr__(self, "memory", None if memory is None else _size(memory))
        object.__setattr__(self, "shared_memory", _switch(shared_memory, "shared_memory"))

    def allows(self) -> tuple[str, ...]:
        """Return short phrases that say what the code may do."""
        phrases = (
            f"reads {', '.join(self.read) or 'no files of the project'}",
            f"sees the variable{'s' * (len(self.env) > 1)} {', '.join(self.env)}" if self.env else "",
            "uses the network" if self.network else "no network",
            "uses the GPU" if self.gpu else "",
            "uses the shared memory of other programs" if self.shared_memory else "",
            f"{size(self.memory)} of memory" if self.memory else "half of the machine's memory",
        )
        return tuple(filter(None, phrases))


def arguments_of(sandbox: Sandbox | None) -> FrozenDict[Any] | None:
    """Return a sandbox as plain data, which is how a `CodeAnswer` keeps it."""
    return None if sandbox is None else FrozenDict(asdict(sandbox))


@record
class Denial:
    """Something that an attempt asked for, and that the sandbox denied or withheld.

    kind  what a `Sandbox` can allow: "file", "variable", "network", "device", "shared_memory"; and what none can:
          "write" (outside the stand-in), "socket" (of Unix), "lab" (its own files), "output" (of another node)
    name  the path, the variable's name or the host; empty if it is not known
    """

    kind: str
    name: str = ""


MOST_NAMED = 5  #: denials of one kind that a sentence lists
#: for each kind: what was denied, with names and without
_DENIED = {
    "file": ("reading {}", "reading a file"),
    "variable": ("the variable {}", "a variable"),
    "network": ("the network ({})", "the network"),
    "device": ("the GPU ({})", "the GPU"),
    "shared_memory": ("shared memory ({})", "shared memory"),
    "write": ("writing {}", "writing a file"),
    "socket": ("a Unix socket ({})", "a Unix socket"),
    "lab": ("reading {}", "reading the lab's files"),
    "output": ("reading {}", "reading a file of another node"),
}
_WITHOUT_OPTION = {
    "write": "write to a relative path or to tempfile.gettempdir(), as hx.Sandbox(read=…) allows only reading",
    "socket": "no sandbox allows Unix sockets, so use that service in a node that the study does not run",
    "lab": "the lab's own files stay unreadable in every sandbox, as do kernel specs and activation scripts",
    "output": "a node above has written that, and the nodes of an experiment share no files, so return its content",
}


def explain_denials(denials: Collection[Denial], sandbox: Sandbox | None) -> str:
    """Say what was denied, and which sandbox and flags allow it, in lower case and without a full stop.

    Returns "" if nothing was denied."""
    if not denials:
        return ""
    fix = fix_for_denials(denials, sandbox, allow="the owner can allow")
    return "; ".join(filter(None, [describe_denials(denials), fix]))


def describe_denials(denials: Iterable[Denial]) -> str:
    """Say what was denied."""
    names = _names_by_kind(denials)
    return f"the sandbox denied {' and '.join(_denied(kind, names[kind]) for kind in names)}"


def _names_by_kind(denials: Iterable[Denial]) -> dict[str, list[str]]:
    names: dict[str, list[str]] = {}
    for denial in dict.fromkeys(denials):
        names.setdefault(denial.kind, []).extend([denial.name] if denial.name else [])
    return names


def fix_for_denials(denials: Iterable[Denial], sandbox: Sandbox | None, *, allow: str = "allow") -> str:
    """Say how to extend the present `sandbox`, or what to do instead. `allow` begins that advice."""
    names = _names_by_kind(denials)
    parts = []
    if (wider := _widened(sandbox, names)) is not None:
        arguments, flags = zip(*_options(wider), strict=True)
        parts.append(f"{allow} that with hx.Sandbox({', '.join(arguments)}), or {' '.join(flags)}")
    parts += [_WITHOUT_OPTION[kind] for kind in names if kind in _WITHOUT_OPTION]
    return "; ".join(parts)


def sandbox_that_allows(denials: Iterable[Denial], sandbox: Sandbox | None) -> str:
    """Return the code of a sandbox that also allows what this one has denied; empty if none can."""
    wider = _widened(sandbox, _names_by_kind(denials))
    return "" if wider is None else with_reading(wider, ())


def _widened(sandbox: Sandbox | None, names: dict[str, list[str]]) -> Sandbox | None:
    present = sandbox or Sandbox()
    wider = Sandbox(
        read=(*present.read, *names.get("file", ())),
        env=(*present.env, *names.get("variable", ())),
        network=present.network or "network" in names,
        gpu=present.gpu or "device" in names,
        memory=present.memory,
        shared_memory=present.shared_memory or "shared_memory" in names,
    )
    return None if wider == present else wider


def with_reading(sandbox: Sandbox, paths: Iterable[str]) -> str:
    """Return the code of a sandbox that allows what this one does, and further paths."""
    wider = replace(sandbox, read=(*sandbox.read, *paths))
    return f"hx.Sandbox({', '.join(argument for argument, _ in _options(wider))})"


def _denied(kind: str, names: list[str]) -> str:
    with_names, without = _DENIED.get(kind, ("{}", kind))
    if not names:
        return without
    if kind == "variable" and len(names) > 1:
        with_names = "the variables {}"
    return with_names.format(first_few(names, MOST_NAMED))


def _options(sandbox: Sandbox) -> Iterator[tuple[str, str]]:
    """Yield each option that is set, as an argument in Python and as flags of the command line."""
    if sandbox.read:
        flags = [f"--read {shlex.quote(path)}" for path in sandbox.read]
        yield f"read={json.dumps(sandbox.read, ensure_ascii=False)}", " ".join(flags)
    if sandbox.env:
        yield f"env={json.dumps(sandbox.env, ensure_ascii=False)}", f"--env {shlex.quote(','.join(sandbox.env))}"
    for name in ("network", "gpu", "shared_memory"):
        if getattr(sandbox, name):
            yield f"{name}=True", f"--{name.replace('_', '-')}"
    if sandbox.memory:
        memory = size(sandbox.memory).replace(" ", "")
        if _size(memory) != sandbox.memory:
            memory = str(sandbox.memory)
        yield f'memory="{memory}"', f"--memory {memory}"


def _texts(given: object, rule: str, pattern: str) -> tuple[str, ...]:
    found = []
    for item in given if isinstance(given, Iterable) and not isinstance(given, str | bytes | dict) else [given]:
        text = item.__fspath__() if hasattr(item, "__fspath__") else item
        if not isinstance(text, str) or not re.fullmatch(pattern, text):
            shown = "a dict" if isinstance(item, dict) else re.sub("=.*", "=…", brief(item))  # values may be secrets
            raise SchemaError(f"Sandbox: {rule}, not {shown}")
        found.append(str(text))
    return tuple(dict.fromkeys(sorted(found) if isinstance(given, set | frozenset) else found))


def _switch(given: object, name: str) -> bool:
    if not isinstance(value := builtin(given), bool):
        raise SchemaError(f"Sandbox: {name} must be True or False, not {brief(given)}")
    return value


def _size(given: object) -> int:
    count = builtin(given)
    if isinstance(count, str):
        from pydantic import ByteSize, TypeAdapter  # slow to load

        with suppress(ValueError, OverflowError):  # the text is refused below
            count = int(TypeAdapter(ByteSize).validate_python(count))
    if type(count) not in (int, float) or not LEAST_MEMORY <= count < 2**63:
        text = f'memory must be at least {size(LEAST_MEMORY)}, in bytes or as text such as "4GB"'
        raise SchemaError(f"Sandbox: {text}, not {brief(given)}")
    return int(count)


@record
class Measure:
    """The score that a node's result gives, or the outcome of a `ScoreComparison`.

    mean       the number, or the mean of a sequence
    count      the length of the sequence; None for a number
    index      a digest of the sequence's index, or of the rows of an `hx.score`; empty if there is none
    values     the sequence or the `hx.score` as plain data, if it was asked for
    rows, groups, best   those of an `hx.score`;  why  the reason that it has no interval
    metrics    the result's other numbers;  directions  of those that are an `hx.score`
    noise      the standard error of the change from the earlier values whose SHA-256 is `against`
    interval   of a comparison's change;  differing  the number of its rows or groups that differ
    varied     a comparison of a short sequence, such as folds, in which all values differ, and not all by the same
    gains      the position and the gain of each row that a comparison `by_row` has found changed, among its `rows`
    """

    mean: float
    count: int | None = None
    index: str = ""
    values: ValueRef | None = None
    interval: tuple[float, float] | None = None
    differing: int = 0
    rows: int | None = None
    groups: int | None = None
    best: Direction | None = None
    why: str = ""
    metrics: FrozenDict[float] = _NONE
    directions: FrozenDict[Direction] = _NONE
    noise: float | None = None
    against: str = ""
    varied: bool = False
    gains: tuple[tuple[int, float], ...] = ()

    @property
    def units(self) -> int:
        """The number of groups, rows or values that count as independent; 1 for a plain number."""
        return self.groups or self.rows or self.count or 1

    @property
    def unit(self) -> str:
        """What `units` counts."""
        if self.groups:
            return "groups"
        return "rows" if self.rows else "values"


class ScoreComparison(NamedTuple):
    """The stored scores of some fits of the baseline and of a change, their interval's level, and their direction.

    by_row      also list the rows that differ between the first fits
    unanswered  how many calls of each side have failed, for which the interval must allow
    """

    before: tuple[ValueRef, ...]
    after: tuple[ValueRef, ...]
    confidence: float
    best: Direction | None = None
    by_row: bool = False
    unanswered: tuple[int, int] = (0, 0)


AgentCode = Literal["try", "answer"]


class Confined(NamedTuple):
    """How an attempt of a study runs: in a process of its own, from which only bytes come back.

    study      makes the blobs of its results unique, so that they can be deleted with the study
    sandbox    None: the process is not confined
    directory  the working directory, to which the sandbox's paths are relative
    files      further files that this node alone may read
    preload    installed modules that the owner's code imports
    modules    the owner's own modules as JSON: relative path -> text
    plain      the attempt fails unless its result is plain data;  try_plain  it is plain data if it can be
    metric     measure the result: "" the value itself, or else this key or attribute of it; None: do not
    paired     keep the measured values;  against  earlier ones, for `Measure.noise`
    compare    run no code, and only compare these scores
    look       only the preview and the output are wanted, not the result
    outputs    the files that the nodes above have written in this experiment; the project has other versions of them
    fit        the name of the fresh fit that it belongs to; "" in the search
    first_fold  when a file's predictions leave out the other folds
    planned    the graph that its node saw in the run, and the decisions that it got there
    is_silent  nothing that it prints or draws is kept, because it has the rows of the holdout
    agent_code  what it runs for an agent that computes; None in a study
    given      the absolute paths that a person has given to its task;  closed  what these do not open
    """

    study: str
    sandbox: Sandbox | None
    directory: str = ""
    files: tuple[str, ...] = ()
    preload: tuple[str, ...] = ()
    modules: ValueRef | None = None
    plain: bool = False
    metric: str | None = None
    paired: bool = False
    against: ValueRef | None = None
    look: bool = False
    try_plain: bool = False
    outputs: tuple[str, ...] = ()
    compare: ScoreComparison | None = None
    fit: str = ""
    first_fold: FirstFoldRule | None = None
    planned: PlannerPast | None = None
    is_silent: bool = False
    agent_code: AgentCode | None = None
    given: tuple[str, ...] = ()
    closed: tuple[str, ...] = ()
