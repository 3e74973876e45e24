"""Which of a study's notes a reader gets."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from hexdag_lab.core.evidence.study_note import StudyNote
from hexdag_lab.core.runs.experiment import ExperimentRecord

from .state import StudyState

MAX_PASSED_ON = 30  #: notes in a proposal, or for the file's next study


def latest_notes(notes: Sequence[StudyNote], count: int = MAX_PASSED_ON) -> tuple[StudyNote, ...]:
    """Return the latest notes, oldest first. The authors take turns, so that a talkative one crowds out nobody."""
    seen = Counter[str]()
    turns = {}
    for index in reversed(range(len(notes))):
        seen[notes[index].by] += 1
        turns[index] = seen[notes[index].by]
    kept = sorted(turns, key=turns.__getitem__)[:count]
    return tuple(notes[index] for index in sorted(kept))


def notes_for_proposal(study: StudyState, chosen: ExperimentRecord) -> tuple[StudyNote, ...]:
    """Return the flags on a proposal's steps and on better experiments, and then the latest notes."""
    assert chosen.score is not None
    steps = {record.same_as or record.id for record in study.lineage(chosen.id)}
    flags = []
    for record in study.in_order():
        if record.id in steps:
            role = "a part of this change"
        elif record.score is not None and study.terms.gain(chosen.score, record.score) > 0:
            role = "which scored better"
        else:
            continue
        for by, reason in record.flags.items():
            text = f"flagged {record.id}, {role}: {reason}"
            flags.append(StudyNote(by, text, study.terms.id, is_objection=record.id in steps))
        for by, reason in record.overruled.items():
            flags.append(StudyNote(by, f"flagged {record.id}, but the owner overruled that: {reason}", study.terms.id))
    return latest_notes(flags) + latest_notes(study.notes)
