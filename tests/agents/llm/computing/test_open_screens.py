"""A screen that stays open says "on the present data" only while the files are as they were."""

from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.views.session import updates
from tests.runtime.kit import until
from tests.views.screens import Screen

from .kit import COMPUTES, add_analyst, python

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.filterwarnings("ignore:nodes run in the working directory")]
CODE = "import polars as pl\ndef answer(least):\n    return pl.read_csv({!r})['units'].sum() - least\n"
PRESENT = "on the present data"


@pytest.fixture(autouse=True)
def units(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(updates, "FILES_INTERVAL", 0.05)
    (file := tmp_path / "units.csv").write_text("units\n1\n2\n")
    return file


def answered(lab, serve):
    file = str(Path("units.csv").absolute())  # the suite's workers have another working directory
    add_analyst(lab, serve, python(CODE.format(file)), "Three.", sandbox=hx.Sandbox(read=[file]))
    run = lab.start(goal="How many units?", inputs={"least": 0}, run_id="r")
    assert run.wait(120)["answer"] == 3
    return run


def claims_of(screen):
    finding = until(lambda: screen.parts.get("open_findings")) and screen.parts["open_findings"]["answer"]
    return " ".join([*finding["remarks"], "".join(finding["byline"])])


def check_that_it_follows(lab, units):
    screen = Screen(lab, run="r", page="Run")
    try:
        assert PRESENT in claims_of(screen)
        units.write_text("units\n7\n")
        until(lambda: "units.csv changed" in claims_of(screen))
        assert PRESENT not in claims_of(screen)
        until(lambda: any(message.get("stale") == ["answer"] for message in screen.graph))

        units.write_text("units\n1\n2\n")
        until(lambda: PRESENT in claims_of(screen))
    finally:
        screen.bench.stop()


def test_findings_follow_a_file_and_write_nothing_to_the_journal(pool, serve, units):
    with hx.Lab(pool=pool, store="memory://", owner="dana") as lab:
        run = answered(lab, serve)

        check_that_it_follows(lab, units)

        assert "FilesMarked" not in [type(event).__name__ for event in run.feed.events[:]]


def test_a_dashboard_follows_a_file_of_a_run_without_a_leader(serve, units):
    with hx.Lab(pool="inline", owner="dana") as lab:
        answered(lab, serve)

    with hx.Lab(pool="inline", owner="dana") as lab:
        check_that_it_follows(lab, units)


def test_the_report_of_a_finished_run_knows_that_a_file_has_changed(lab, serve, units):
    run = answered(lab, serve)
    run.finish()
    units.write_text("units\n7\n")

    assert "Stale: units.csv changed" in run.report("report.html").read_text()
