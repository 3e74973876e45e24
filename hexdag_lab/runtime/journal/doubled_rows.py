"""Works out the repair of a journal in which 0.8 or 0.9 has doubled event numbers. It reads and writes nothing.

Two threads of those releases could both hold the lead. Each decided on the same state and appended its commit, so
the commits form a tree instead of a line. One *line* of it is kept as it is: the one in which work was done, since
its events refer to each other by number. The commands of the other, *stray* commits are decided again at its end.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.decide import apply
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.explain.story import sentence
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Sign

from . import hash_chain
from .hash_chain import Link
from .journal import Whole

#: events that are all that their command does, or its beginning, and that can be decided again
COMMANDS = (ev.CasesAdded, ev.CaseRetried, ev.RunPaused, ev.RunResumed)
#: what people have signed for one state, so that only they can repeat it
SIGNED = (ev.ProposalMade, ev.BallotCast, ev.QuestionAnswered, ev.CaseRated)
#: events that prove that a node or a case has run, or may have
WORK = (
    ev.AttemptsSubmitted, ev.NodeStarted, ev.NodeSucceeded, ev.NodeFailed, ev.ItemsReported, ev.CasesLeased,
    ev.StageEnded, ev.StepReached, ev.StepEnded, ev.CallsReserved, ev.ModelCalled,
)  # fmt: skip


@dataclass(frozen=True, eq=False)
class Commit:
    """The rows of one link of the hash chain. `follows` is the commit from whose hash its own was made."""

    link: Link
    rows: list[bytes]
    events: list[ev.AnyEvent]
    follows: Commit | None

    def has(self, kinds: tuple[type, ...]) -> bool:
        return any(isinstance(event, kinds) for event in self.events)


class RepairPlan(NamedTuple):
    """A sound journal: the commits to keep, the events after them, and the state at the end.

    `left_out` has a sentence for each stray command that these events do not carry over."""

    line: list[Commit]
    events: list[ev.AnyEvent]
    state: RunState
    left_out: list[str]


def plan_repair(run: str, whole: Whole, sign: Sign) -> RepairPlan:
    """Raises `SchemaError`, with the reason, if doubled rows do not explain the damage."""
    commits = _read_commits(run, whole)
    sound = _sound_beginning(commits)
    if len(sound) == len(commits):
        raise SchemaError("no row is doubled")
    line = _choose_line(commits, sound)
    state = RunState()
    for event in (event for commit in line for event in commit.events):
        try:
            state = evolve(state, event)
        except Exception as error:  # damaged events can cause any error
            raise SchemaError(f"event {event.seq} contradicts those before it ({error!r})") from error
    events: list[ev.AnyEvent] = []
    left_out = []
    kept_commits = set(line)
    for stray in (commit for commit in commits if commit not in kept_commits):
        is_outdated = any(commit.has(WORK) for commit in line if commit.link.after >= stray.link.after)
        for event in _commands_in(stray):
            if isinstance(outcome := _decide_again(state, event, sign, is_outdated=is_outdated), str):
                left_out.append(f"{sentence(event) or type(event).__name__}; {outcome}")
                continue
            state, new_events = outcome
            events += new_events
    return RepairPlan(line, events, state, left_out)


def _read_commits(run: str, whole: Whole) -> list[Commit]:
    """Split the rows into commits, and check that each is as it was written."""
    for position, row in enumerate(whole.rows, 1):
        if row.seq != position:
            raise SchemaError(f"row {position} is missing")
    links = [hash_chain.unpack(data) for data in whole.links]
    start = hash_chain.begin(run, links[0].after if links else len(whole.rows))
    rows = [row.data for row in whole.rows]
    commits = [_commit(start, rows[: start.seq], None)]  # empty, unless a release without chains began the run
    position = start.seq
    for link in links:
        end = position + link.seq - link.after
        if end > len(rows):
            raise SchemaError(f"the rows after {len(rows)} are missing")
        own_rows = rows[position:end]
        parents = (one for one in reversed(commits) if hash_chain.linked(one.link, own_rows).hash == link.hash)
        if (parent := next(parents, None)) is None:
            raise SchemaError(f"the commit that begins at row {position + 1} was changed")
        commits.append(_commit(link, own_rows, parent))
        position = end
    if position < len(rows):
        raise SchemaError(f"no leader has written the rows after {position}")
    return commits


def _commit(link: Link, rows: list[bytes], follows: Commit | None) -> Commit:
    return Commit(link, rows, [loads(row) for row in rows], follows)


def _sound_beginning(commits: list[Commit]) -> list[Commit]:
    """Return the commits before the first doubled row. No writer can have loaded a later one."""
    for position in range(1, len(commits)):
        if commits[position].link.after != commits[position - 1].link.seq:
            return commits[:position]
    return commits


def _choose_line(commits: list[Commit], sound: list[Commit]) -> list[Commit]:
    """Return a line with all commits that did work, and of those the one that leaves out the least."""
    work = {commit for commit in commits if commit.has(WORK)}
    later = commits[len(sound) :]
    last_work = max((position for position, commit in enumerate(later) if commit in work), default=0)
    ends = [commit for commit in later[last_work:] if _count_others(commit)]
    lines = [line for line in (sound, *(_line_to(end, sound) for end in ends)) if work.issubset(line)]
    if not lines:
        raise SchemaError("two leaders have both run nodes or cases, and dropping either could repeat an action")
    return max(lines, key=lambda line: (sum(commit.has(SIGNED) for commit in line), sum(map(_count_others, line))))


def _count_others(commit: Commit) -> int:
    return sum(not isinstance(event, COMMANDS) for event in commit.events)


def _line_to(end: Commit, sound: list[Commit]) -> list[Commit]:
    """Return the commits whose events the writer of `end` had seen, and `end` itself; none if that is unknown."""
    branch = [end]
    sound_commits = set(sound)
    # A writer's first commit is hashed after whichever came last, so there the event numbers have to decide.
    while not branch[-1].has((ev.RunAttached,)):
        parent = branch[-1].follows
        if parent is None or parent in sound_commits or parent.link.seq != branch[-1].link.after:
            break
        branch.append(parent)
    trunk = [commit for commit in sound if commit.link.seq <= branch[-1].link.after]
    if not trunk or trunk[-1].link.seq != branch[-1].link.after:
        return []
    return trunk + branch[::-1]


def _commands_in(commit: Commit) -> list[ev.AnyEvent]:
    """Return the events that somebody has asked for, or else the first one. The others follow from these."""
    commands = []
    for event in commit.events:
        is_cancel = isinstance(event, ev.CaseEnded) and event.state == "cancelled"
        if is_cancel or isinstance(event, COMMANDS + SIGNED):
            commands.append(event)
    return commands or commit.events[:1]


def _decide_again(
    state: RunState, event: ev.AnyEvent, sign: Sign, *, is_outdated: bool
) -> tuple[RunState, list[ev.AnyEvent]] | str:
    """Return the new state and events, or why not. `is_outdated`: the run has worked on since the event."""
    command: ms.Message
    match event:
        case ev.CasesAdded():
            command = ms.AddCases(event.at, event.by, event.cases, event.done, queue_of(state).terms.group)
        case ev.CaseEnded(state="cancelled"):
            command = ms.CancelCases(event.at, event.by, (event.key,))
        case ev.RunPaused():
            command = ms.Pause(event.at, event.by)
        case ev.CaseRetried() if not is_outdated:
            command = ms.RetryCases(event.at, event.by, (event.key,))
        case ev.RunResumed() if not is_outdated:
            command = ms.Resume(event.at, event.by)
        case _:
            return "repeat it if it is still wanted"
    state, events, effects = apply(state, command, sign=sign)
    for effect in effects:
        if isinstance(effect, ef.Reply) and isinstance(effect.value, Refused):
            return effect.value.message
    if isinstance(event, ev.CasesAdded) and (flagged := tuple(filter(queue_of(state).case, event.changed))):
        # The values that set these flags were never stored, so no command can set them again.
        events.append(ev.CasesAdded(state.seq + 1, state.at, (), event.by, flagged))
        state = evolve(state, events[-1])
    return state, events
