"""A run whose code another minor version of Python has packed could only fail here: it is left as it is."""

import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.pickling import ship
from tests.lab import gates

SAID = rf"packed by Python 3\.10, and this is Python 3\.{sys.version_info[1]}.*the run stays as it is"


def first():
    return 1


def second(first):
    from tests.lab import gates

    gates.pass_through("second")
    return first + 1


@pytest.fixture
def begun(url, monkeypatch):
    """A run that was begun under Python 3.10, whose second node has not ended."""
    with monkeypatch.context() as then:
        then.setattr(ship, "_PYTHON", "3.10")
        with hx.Lab(pool="inline", store=url, owner="dana") as lab:
            run = lab.start(hx.Dag.of(first, second), run_id="weekly")
            gates.reached("second")
            seq = run.seq
    return seq


def test_it_is_refused_by_name_and_goes_on_under_its_own_python(begun, url, monkeypatch):
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        for _ in range(2):
            with pytest.raises(hx.Refused, match=SAID):
                lab.attach("weekly")
        (row,) = lab.runs()
        assert row.status == "RUNNING"
    monkeypatch.setattr(ship, "_PYTHON", "3.10")
    gates.open_gate("second")
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        assert lab.attach("weekly").wait(20) == {"first": 1, "second": 2}


def test_one_that_has_ended_is_read_and_not_forked(begun, url, monkeypatch):
    gates.open_gate("second")
    with monkeypatch.context() as then:
        then.setattr(ship, "_PYTHON", "3.10")
        with hx.Lab(pool="inline", store=url, owner="dana") as lab:
            lab.attach("weekly").wait(20)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach("weekly")
        assert run.results() == {"first": 1, "second": 2}
        assert run.fork().wait(20) == run.results(), "nothing of it has to run"
        with pytest.raises(hx.Refused, match=SAID):
            run.fork(at=1)
