"""What the members of a study do besides experiments: they write notes, flag experiments, and leave."""

from __future__ import annotations

from collections.abc import Collection
from fractions import Fraction

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.evidence.study_note import StudyNote
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.experiment import BASELINE, ExperimentRecord
from hexdag_lab.core.votes.agent import Role

from .ending import may_end, watch_limits
from .evolve_studies import study_of
from .experiments import barred, closed
from .ranking import excluded_with

MAX_TEXT_LENGTH = 1000  #: of a note, or of a flag's reason
MAX_NOTES = 20  #: of each member but the owner
MAX_FLAGS = 20  #: likewise
DEFAULT_TRUST = Fraction(1, 2)  #: that of an `Agent`


def write_note(step: Step, m: ms.WriteNote) -> None:
    """Record a note. One that is sent twice counts once."""
    state = step.state
    if refused := may_end(state, m.by) or _check_text(m.text, "a note"):
        return step.reply(refused)
    own = [note for note in study_of(state).notes if (note.by, note.study) == (m.by, state.run)]
    if StudyNote(m.by, m.text, state.run) in own:
        return step.reply(True)
    if len(own) >= MAX_NOTES and m.by != state.owner:
        text = f"{m.by} has reached the limit of {MAX_NOTES} notes in a study"
        return step.reply(Refused(text, rule="too-many-notes", fix="say it in the reason of an experiment"))
    step.emit(ev.NoteWritten, by=m.by, text=m.text)
    return step.reply(True)


def flag(step: Step, m: ms.FlagExperiment) -> None:
    """Record an objection, and set the experiment aside if its flags prevail."""
    state = step.state
    study = study_of(state)
    record = _flag_target(state, m.by, m.experiment)
    if isinstance(record, Refused):
        return step.reply(record)
    if refused := _check_text(m.reason, "a flag's reason"):
        return step.reply(refused)
    if record.flags.get(m.by) == m.reason:
        return step.reply(True)
    if study.flag_counts.get(m.by, 0) >= MAX_FLAGS and m.by != state.owner:
        text = f"{m.by} has reached the limit of {MAX_FLAGS} flags in a study"
        return step.reply(Refused(text, rule="too-many-flags", fix="say what is wrong in a note"))
    is_set_aside = _prevail(state, {*record.flags, m.by}, record)
    if is_set_aside and study.proposing in excluded_with(study, record.id):
        text = f"{study.proposing} is being proposed"
        return step.reply(Refused(text, rule="being-proposed", fix="wait for that proposal, and flag it then"))
    step.emit(ev.ExperimentFlagged, experiment=record.id, by=m.by, reason=m.reason, is_set_aside=is_set_aside)
    return step.reply(True)


def unflag(step: Step, m: ms.UnflagExperiment) -> None:
    """Take back a member's own flag. The owner clears the experiment, also against later flags."""
    state = step.state
    record = _flag_target(state, m.by, m.experiment)
    if isinstance(record, Refused):
        return step.reply(record)
    overrules = m.by == state.owner
    if not overrules and m.by not in record.flags:
        fix = f"only {state.owner} can overrule the flags of others, so answer them in a note"
        return step.reply(NotAllowed(f"{m.by} has not flagged {record.id}", rule="not-your-flag", fix=fix))
    is_set_aside = record.is_set_aside and not overrules and _prevail(state, record.flags.keys() - {m.by}, record)
    step.emit(ev.ExperimentUnflagged, experiment=record.id, by=m.by, overrules=overrules, is_set_aside=is_set_aside)
    return step.reply(True)


def leave(step: Step, m: ms.LeaveStudy) -> None:
    """End an agent's work. Its running experiments still get their scores."""
    study = study_of(step.state)
    if refused := barred(step.state, m.by):
        return step.reply(refused)
    if m.by not in study.terms.agents:
        fix = "name the agent that leaves, or stop the study"
        return step.reply(NotAllowed(f"only agents leave a study, and {m.by} is none", rule="stranger", fix=fix))
    if not study.ended and m.by not in study.left:
        step.emit(ev.ExperimenterLeft, agent=m.by)
        watch_limits(step)
    return step.reply(True)


def check_invitation(state: RunState, by: str) -> None:
    """Raise `Refused` unless somebody may invite an agent now. This comes before the newcomer gets a seat."""
    seat = state.seats.get(by)
    if seat is None or not seat.human or may_end(state, by):
        raise NotAllowed(f"{by} may not invite into this study", rule="person", fix=f"ask {state.owner} to do it")
    if refused := closed(state, look=False):
        raise refused


def trust_of(state: RunState, member: str) -> Fraction:
    """Return the weight of a member's flags and experiments. An agent that has no seat yet has the default."""
    seat = state.seats.get(member)
    if seat is not None:
        return seat.weight
    return Fraction(0) if member in study_of(state).gone else DEFAULT_TRUST


def _prevail(state: RunState, flaggers: Collection[str], record: ExperimentRecord) -> bool:
    if state.owner in flaggers:
        return True
    return not record.is_cleared and sum(trust_of(state, name) for name in flaggers) > trust_of(state, record.by)


def _flag_target(state: RunState, by: str, id_: str) -> ExperimentRecord | Refused:
    """A flag on a repeat goes to the original. Otherwise a copy by a weak author could bring down any experiment."""
    seat = state.seats.get(by)
    if (seat is None or seat.role is Role.OBSERVER) and (refused := barred(state, by)):
        return refused
    experiments = study_of(state).experiments
    record = experiments.get(id_)
    if record is None or record.look or BASELINE in (id_, record.same_as):
        fix = "name an experiment that changes something, or write a note"
        return Refused(f"{id_!r} cannot be flagged", rule="unknown-experiment", fix=fix)
    return experiments[record.same_as or id_]


def _check_text(text: str, what: str) -> Refused | None:
    if not text.strip():
        return Refused(f"{what} cannot be empty", rule="text", fix="say what you have found")
    if len(text) > MAX_TEXT_LENGTH:
        problem = f"{what} may have {MAX_TEXT_LENGTH:,} characters, and this one has {len(text):,}"
        return Refused(problem, rule="text", fix="shorten it")
    return None
