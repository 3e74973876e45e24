"""A study in a terminal: its ledger, its experiments and its outcome. Text by agents is cleaned here."""

from __future__ import annotations

from rich.console import Group
from rich.table import Table
from rich.text import Text

from ...core.base.safe_text import safe, safe_line
from ...core.machine.studies.control import describe_control
from ...core.machine.studies.state import StudyState
from ...core.votes.study import UNCONFINED, number
from ...lab import Experiment, Study
from ..model import wording
from .terminal import diff

LONGEST = 200  #: characters of a reason or an error in a list


def ledger(study: Study) -> Table:
    """A row for the baseline and for each experiment. A star marks the best."""
    table, best = Table(box=None, pad_edge=False), study.best.id
    for head in ("id", "by", "from", "score", "gain", "time", "changed", "reason or error"):
        table.add_column(head, overflow="fold")
    for one in (study.baseline, *study.experiments):
        gain = "" if one.gain is None else number(one.gain, signed=True)
        cells = (
            one.id + " *" * (one.id == best),
            wording.clean(one.by, 40),
            one.record.parent,
            _score(one),
            gain,
            wording.seconds(one.seconds) if one.seconds else "",
            wording.clean(", ".join(one.changed), 60),
            wording.clean(one.error or one.reason, LONGEST),
        )
        table.add_row(*map(Text, cells), style="red" if one.error else "bold" if one.id == best else "")
    return table


def _score(one: Experiment) -> str:
    return one.state.value.lower() if one.score is None else number(one.score)


def line(one: Experiment) -> Text:
    """An experiment in one line, for logs."""
    text = f"{one.id} by {wording.clean(one.by, 40)}: {_score(one)}"
    if one.gain is not None:
        text += f", {'gains' if one.gain >= 0 else 'loses'} {number(abs(one.gain))} against {one.record.parent}"
    text += f", {wording.clean(one.error, LONGEST)}" if one.error else ""
    text += f'  "{wording.clean(one.reason, LONGEST)}"' if one.reason else ""
    return Text(text, "red" if one.error else "")


def experiment(one: Experiment, *, with_diff: bool = True) -> Group:
    """An experiment with the whole of its reason, diff, error and output."""
    parts = [line(one)]
    if len(one.reason) > LONGEST:
        parts += _quoted("reason", one.reason)
    if with_diff and (text := one.diff):
        parts.append(diff(safe(text).splitlines(), None))
    parts += _quoted("error", "\n".join(filter(None, (one.error, one.traceback))))
    return Group(*parts, *_quoted("output", one.output))


def _quoted(title: str, text: str) -> list[Text]:
    """Text with a mark before each line, so that it cannot pass for the command's own."""
    lines = [Text(f"│ {row}") for row in safe(text).splitlines()]
    return [Text(f"{title}:", "bold"), *lines] if lines else []


def control(study: StudyState) -> Text:
    """What the control has found."""
    is_doubtful = study.control is not None and study.control.outcome != "faithful"
    return Text(safe_line(describe_control(study)), "yellow" if is_doubtful else "")


def scores(study: Study) -> str:
    """The baseline's score and the best one so far."""
    terms, state = study.terms, study.state
    text = f"{terms.label} {number(terms.baseline.mean)}"
    if state is not None and (best := study.best) != study.baseline:
        text += f" -> {_score(best)} ({best.id}, best of {state.tried})"
    return safe_line(text)


def summary(study: Study, status: str) -> Group:
    """Where a study stands, the errors of its agents, and its proposal with the evidence."""
    state, proposal = study.state, study.proposal
    count = f"{0 if state is None else state.tried} of {study.terms.experiments} experiments"
    lines = [f"study {study.id}: {status}", f"{count}, {scores(study)}"]
    lines += [f"{agent} has failed: {wording.clean(why, LONGEST)}" for agent, why in study.errors.items()]
    if proposal is not None and proposal.evidence is not None:
        lines += [f"proposal {proposal.id} is {proposal.state}", *proposal.evidence.lines(steps=False)]
    elif study.terms.sandbox is None:
        lines.append(UNCONFINED)
    return Group(*(Text(safe_line(text)) for text in lines))
