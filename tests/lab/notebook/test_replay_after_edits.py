"""An edit in a live notebook pays for no request that has been answered."""

from __future__ import annotations

from dataclasses import replace

import pytest

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.testing.endpoint import ScriptedEndpoint

CELLS = (
    "@hx.node\ndef docs():\n    return ['a', 'b']",
    "END = '.'\n@hx.node(each='docs')\ndef extract(doc):\n    return ask(URL, doc) + END",
    "@hx.node\ndef summary(extract, width):\n    return ask(URL, len(extract))[:width]",
)


@pytest.fixture
def model(notebook):
    with ScriptedEndpoint(" 42 ") as endpoint:
        notebook.cells(
            f"import hexdag_lab as hx\nfrom tests.model_calls.billing import ask\nURL = {endpoint.url!r}",
            "lab = hx.Lab(pool='inline', store='memory://')\nrun = lab.live(inputs={'width': 5})",
            *CELLS,
            "run.wait(60)",
        )
        assert len(endpoint.asked) == 3
        yield endpoint


@pytest.mark.parametrize(
    "edited",
    [
        pytest.param(CELLS[0].replace("['a', 'b']", "list('ab')"), id="a loader above"),
        pytest.param(CELLS[1].replace(" + END", ".strip()"), id="a map"),
        pytest.param(CELLS[1].replace("'.'", "'!'"), id="a constant"),
        pytest.param(CELLS[1].replace("'docs'", "'docs', retries=2"), id="an option"),
        pytest.param(CELLS[2] + ".strip()", id="a plain node"),
        pytest.param("run = lab.live(inputs={'width': 2})", id="an input"),
    ],
)
def test_an_edit_replays_equal_requests_and_a_rerun_sends_them(notebook, model, edited):
    notebook.cells(edited, "run.wait(60)")
    assert notebook.get("run.calls[-1].replayed")
    assert len(model.asked) == 3
    notebook.cells("run.rerun('summary').wait(60)", "run.wait(60)")
    assert len(model.asked) == 4


def test_in_a_journal_of_0_6_an_edit_still_begins_a_new_sample(notebook, model):
    notebook.cells(CELLS[2] + ".strip()", "run.wait(60)")
    events = list(notebook.get("run.events()"))
    earlier = [replace(e, refreshed=()) if isinstance(e, ev.VersionCommitted) else e for e in events]
    assert replayed(events).steps.of_node("summary").stamp.sample == 0
    assert replayed(earlier).steps.of_node("summary").stamp.sample == 1
