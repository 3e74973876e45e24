"""The last screen of a file's proposal in a terminal."""

import io
from dataclasses import replace

import pytest
from rich.console import Console

from hexdag_lab.core.evidence import text as evidence_text
from hexdag_lab.core.evidence.finding import doubt
from hexdag_lab.judge.views.render.terminal_verdict import print_verdict
from tests.lab.study.conftest import DAG, improved, slope


def proposed(lab, reason="steeper", **change):
    run = lab.start(DAG, run_id="fit")
    run.wait(30)
    study = improved(run, sandbox=False)
    study.submit(**slope(3.0), **change, reason=reason).wait(30)
    return study.propose()


@pytest.mark.slow
@pytest.mark.parametrize("warnings", [0, 12])
def test_title_and_verdict_are_on_the_last_screen_below_any_diff(lab, warnings):
    code = "def features(rows):\n" + "".join(f"    x{n} = {n}\n" for n in range(40)) + "    return rows\n"
    handle = proposed(lab, code={"features": code})
    proposal = handle.run_state.proposals[handle.id]
    found = tuple(doubt("overlap", f"Warning {number}: {'a long story ' * 12}") for number in range(warnings))
    proposal = replace(proposal, evidence=replace(proposal.evidence, found=found))
    console = Console(file=io.StringIO(), force_terminal=True, color_system=None, width=80, height=25)
    print_verdict(console, handle.run_state, proposal)
    rows = console.file.getvalue().splitlines()
    assert max(map(len, rows)) <= 80
    assert {"Steeper", evidence_text.verdict_line(proposal.evidence)} < {*rows[-23:]}  # the question has two
    assert sum("Warning" in row for row in rows) == warnings
