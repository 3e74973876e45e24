"""The tools with which an agent speaks to its team. Their docstrings are what a model reads."""

from __future__ import annotations

from typing import Any

from .toolbox import Toolbox


def note(toolbox: Toolbox, text: str, study: str = "") -> dict[str, Any]:
    """Tell the other agents and the owner a finding or a doubt. You have 20 notes."""
    toolbox.study_of(study=study).note(text, by=toolbox.agent)
    return {"accepted": True}


def flag(toolbox: Toolbox, experiment: str, reason: str = "", undo: bool = False, study: str = "") -> dict[str, Any]:
    """Object to a flawed experiment. It is set aside if its flaggers' trust exceeds its author's."""
    current = toolbox.study_of(study=study)
    flagged = current.experiment(experiment)
    if undo:
        flagged.unflag(by=toolbox.agent)
    else:
        flagged.flag(reason, by=toolbox.agent)
    return {"accepted": True, "id": flagged.id, "set_aside": flagged.set_aside, "best": current.best.id}


def leave_study(toolbox: Toolbox, note: str = "", study: str = "") -> dict[str, Any]:
    """End only your own work, with a last `note`. When all have left, the best is proposed."""
    current = toolbox.study_of(study=study)
    if note.strip():
        current.note(note, by=toolbox.agent)
    current.leave(by=toolbox.agent)
    step = "you are done, and others go on: stop" if current.open else "you are done; `finish_study` shows the outcome"
    return {"accepted": True, "study": current.id, "status": current.status, "next": step}
