"""What has to hold after each run and at the end of a soak, seen by witnesses that know nothing of the journal."""

from __future__ import annotations

import os
import re
import statistics
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil

import hexdag_lab as hx
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.testing.audit import broken_holds

from .desk import DESK, read_book, wrong_actions
from .groups import wrong_messages
from .people import Acknowledged
from .queue import wrong_cases
from .stage import MARK
from .work import AT_ONCE, BY_HAND, ITEMS, MAP, Witness

AGAIN = ("NodeStarted", "NodeRepeated", "NodeRetrying")  #: events that say why a node runs again
ENDED = ("NodeSucceeded", "NodeFailed", "NodeSkipped", "NodeSuspended")
RELEASED = 5.0  #: seconds until a slow controller has released a result that nobody needs
FLAT = 1.1  #: how much larger a process may be at the end than after its first minutes


class Checked:
    """The findings of all runs that have ended, and what they came to."""

    def __init__(self, store: str) -> None:
        self._store = store
        self.findings: list[str] = []
        self.count: Counter[str] = Counter()

    def add(self, run: hx.Run, witness: Path, known: Iterable[Acknowledged]) -> None:
        """Compare the journal of a run that is finished with what its nodes and its people have noted.

        Nothing is counted before all is read, so that it can be tried again when the store does not answer."""
        events, found = run.events(), Witness(witness)
        told = list(_lost(events, known))
        if isinstance(run, hx.Queue):
            told += wrong_cases(run, witness)
            told += wrong_messages(run, witness) if run.state.queue.terms.group else ()
        else:
            told += [*_results(run, events, found), *_unexplained(run, events, found), *_items(run, events, witness)]
        told += wrong_actions(run, witness)
        told += broken_holds(events)
        told += [f"the audit: {finding}" for finding in audit(self._store, run.id).findings]
        for text in told:
            print(f"- {run.id}: {text}", file=sys.stderr, flush=True)
            self.findings.append(f"{run.id}: {text}")
        kinds = Counter(event.kind for event in events)
        self.count["runs"] += 1
        self.count["executions"] += sum(map(len, found.made.values()))
        self.count["results"] += kinds["NodeSucceeded"]
        self.count["decisions"] += len(set(known))
        self.count["actions"] += sum(line.startswith(("greet", "refund")) for line in read_book(witness))
        self.count["cases"] += len({event.key for event in events if event.kind == "CaseEnded"})
        self.count["messages"] += sum(bool(event.message) for event in events if event.kind == "CaseReceived")
        self.count["silences"] += sum(not event.message for event in events if event.kind == "CaseReceived")
        self.count["replacements"] += kinds["RequestReplaced"]
        self.count["holds"] += kinds["HoldBegan"]
        self.count["changes"] += kinds["ProposalApplied"]


def _results(run: hx.Run, events: Iterable[Any], found: Witness) -> Iterator[str]:
    """Each result is one that an execution has made, counts once, and is the one that others were given."""
    for name, value in run.results().items():
        token = str(value).partition("|")[0]
        if name not in (MAP, DESK) and token not in found.tokens(name) and not token.startswith(BY_HAND):
            yield f"{name} has the result {token!r}, which none of its executions has made"
    for name, tokens in found.given.items():
        if name in (MAP, DESK):
            continue
        if made_up := {t for t in tokens - found.tokens(name) if not t.startswith(BY_HAND)}:
            yield f"others were given {made_up} as the result of {name}, which never had it"
    fences = Counter((event.node, event.fence) for event in events if event.kind == "NodeSucceeded")
    for (name, fence), times in fences.items():
        if times > 1:
            yield f"attempt {fence} of {name} counts {times} times"


def _items(run: hx.Run, events: Iterable[Any], witness: Path) -> Iterator[str]:
    """The map has each item's result once, and an interruption has cost it only the items that were running."""
    result = run.results().get(MAP)
    if isinstance(result, list) and result != [-item for item in range(ITEMS)]:
        yield f"{MAP} has the result {result}"
    allowed = ITEMS
    for event in events:
        if event.kind == "RunAttached" or (event.kind in AGAIN and event.node == MAP):
            allowed += AT_ONCE
        elif event.kind == "VersionCommitted" and MAP in (*event.restarted, *event.rerun, *event.changeset.nodes):
            allowed += ITEMS
    log = Path(f"{witness}.items")
    calls = len(log.read_text().split()) if log.exists() else 0
    if calls > allowed:
        yield f"{MAP} has called {calls} items, and the journal explains {allowed}"


def _lost(events: Iterable[Any], known: Iterable[Acknowledged]) -> Iterator[str]:
    """What was acknowledged and is not in the journal."""
    there = set[Acknowledged]()
    for event in events:
        if event.kind == "ProposalMade":
            there.add(Acknowledged("proposed", event.proposal.id))
        elif event.kind == "ProposalApplied":
            there.add(Acknowledged("applied", event.proposal))
        elif event.kind == "BallotCast":
            there.add(Acknowledged("vote", event.proposal, event.ballot.voter, str(event.ballot.choice)))
    for one in set(known) - there:
        yield f"lost: {' '.join(one)}"


def _unexplained(run: hx.Run, events: Iterable[Any], found: Witness) -> Iterator[str]:
    """Executions of a node beyond the first that the journal has no reason for.

    When a controller goes, its cluster works on for a moment, and nobody can be told: what was submitted may begin, and
    results may be made again that this needs, or that the controller had no time to release; once more for each worker
    that goes meanwhile."""
    reasons, submitted, released, at = Counter[str](), set[str](), dict[str, float](), 0.0
    unwatched = set[str]()
    graphs = {version.number: version.dag for version in run.versions}
    dag = graphs[1]
    known = set(dag.nodes)
    for event in events:
        if event.kind == "AttemptsSubmitted":
            submitted.update(name for name, _ in event.nodes)
        elif event.kind in ENDED:
            submitted.discard(event.node)
            released[event.node] = event.at + RELEASED
        elif event.kind == "RunAttached":
            held = submitted | {name for name, by in released.items() if by > at}
            alone = {*held, *dag.above(*(name for name in held if name in dag))}
            reasons.update({*alone, *event.again})
            unwatched |= alone
        if event.kind in AGAIN and event.why:
            reasons[event.node] += 1
        elif event.kind == "AttemptsWithdrawn":
            reasons.update(event.nodes)
        elif event.kind == "WorkerChanged":
            reasons.update(set(re.findall(r"\w+", event.why)))
        elif event.kind == "VersionCommitted":  # a change says which results it gives up, and which nodes are back
            before, dag = dag, graphs[event.version]
            new = {name for name in dag.nodes if name not in before}
            reasons.update({*event.restarted, *event.rerun, *(new & known)})
            known |= new
        elif event.kind == "ResultsLost":
            reasons.update(name for name, _ in event.nodes)
        if event.kind != "PoolOffered":  # with this, the next controller begins
            at = event.at
    for name, made in found.made.items():
        explained = reasons[name] + (found.repeated(name) if name in unwatched else 0)
        if len(made) - 1 > explained:
            yield f"{name} ran {len(made)} times, and there are {explained} reasons to repeat it"


# -- at the end


def left_behind(mark: str, temporary: Path) -> list[str]:
    """Processes and temporary files of a soak that is over."""
    found = []
    for process in psutil.process_iter(["pid", "cmdline"]):
        with suppress(psutil.Error, OSError):
            ours = f"{MARK}={mark}".encode() in Path(f"/proc/{process.pid}/environ").read_bytes().split(b"\0")
            if ours and process.pid != os.getpid() and process.status() != psutil.STATUS_ZOMBIE:
                found.append(f"process {process.pid} is left: {' '.join(process.info['cmdline'])[:200]}")
    return found + [f"{path.name} is left in the temporary directory" for path in sorted(temporary.iterdir())]


def grown(memory: Mapping[str, list[int]]) -> dict[str, float]:
    """How much larger each process is in the last fifth of its samples than in the first."""
    found = {}
    for name, samples in memory.items():
        if (fifth := len(samples) // 5) >= 3:
            found[name] = statistics.median(samples[-fifth:]) / statistics.median(samples[:fifth])
    return found
