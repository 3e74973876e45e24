"""A webhook gets its answer whether or not a service runs, and one that got 200 runs once."""

from pathlib import Path

import pytest

from tests.depth import either
from tests.queues.webhooks import site_in

pytestmark = [pytest.mark.slow, pytest.mark.process, pytest.mark.timeout(600)]


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]))  # the services import the desk
    monkeypatch.chdir(tmp_path)
    with site_in(tmp_path, "--pool", "inline") as site:
        yield site


def test_fifty_at_once_with_no_leader_and_while_one_starts(site):
    site.helpdesk.post_at_once(50)
    with site.helpdesk.streaming(at_once=50):
        site.start("up")
    assert site.faults() == []


def test_deploys_under_a_stream(site):
    with site.helpdesk.streaming(at_once=4):
        for number in range(either(2, 20)):
            site.deploy("up" if number % 2 else "standby")
    site.start("up")
    assert site.faults() == []
