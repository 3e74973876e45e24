"""A renamed class keeps its former name, which programs may import and pickles may contain."""

from __future__ import annotations

from importlib import import_module

import pytest

from hexdag_lab.core.base.codec import encode
from hexdag_lab.core.runs.value import ValueRef

RENAMED = [
    ("core.runs.value", "Kept", "ValueRef"),
    ("worker.context", "Say", "SendMessage"),
    ("worker.safepoint", "Displaced", "AttemptMoved"),
    ("worker.steps.scope", "Suspend", "AttemptSuspended"),
    ("step_tickets", "Ticket", "AnyStepHandle"),
    ("step_tickets", "StepTicket", "StepHandle"),
    ("step_tickets", "Activity", "StepTracker"),
    ("model_calls.recorder", "CallTicket", "CallHandle"),
    ("model_calls.pacing.pacer", "PaceableTicket", "PaceableHandle"),
    ("worker.reporter.attempt_calls", "AttemptTicket", "AttemptCallHandle"),
    ("judge.plain_files.prompts.recorders", "AnsweredTicket", "AnsweredHandle"),
    ("serialization.original", "Handle", "UncopiedValue"),
    ("core.base.persistent.overlay", "Overlay", "LayeredMap"),
    ("runtime.leader.inbox", "Item", "InboxItem"),
    ("worker.services", "Services", "WorkerServices"),
    ("pickling.ship", "Loaded", "LoadedCode"),
    ("pickling.settings.effects", "Chain", "VariablePath"),
    ("core.runs.files", "Site", "LabLocation"),
    ("agents.agent", "Bench", "AgentCallbacks"),
    ("views.session.updates", "Bench", "OpenScreen"),
    ("worker.sandbox.access", "Readable", "ReadablePaths"),
    ("core.dag.code.display.hidden", "Hidden", "HiddenCode"),
    ("core.base.word_diff", "Stretch", "LineSegment"),
    ("testing.simpool", "Broken", "SimulationFailure"),
    ("runtime.agents.agent_runner", "Functions", "AgentFunctions"),
    ("views.session.updates", "Gone", "PageClosed"),
    ("core.runs.items", "Each", "MapInstructions"),
    ("core.replica.copies", "Told", "CopyStatus"),
    ("lab.notebook.definitions", "Defined", "DefinedNode"),
    ("runtime.journal.journal", "Past", "EventHistory"),
    ("runtime.leader.leader_lease", "Lead", "LeaderLease"),
    ("lab.connection.connection", "Waits", "BallotSaved"),
]


@pytest.mark.parametrize(("module", "former", "name"), RENAMED)
def test_a_former_name_is_the_same_class(module: str, former: str, name: str) -> None:
    found = import_module(f"hexdag_lab.{module}")
    assert getattr(found, former) is getattr(found, name)


def test_a_renamed_class_is_stored_under_its_released_tag() -> None:
    assert encode(ValueRef("json", 1, "ab"))["!"] == "Kept"
