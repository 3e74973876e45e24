"""A colleague asks for changes that the tuner cannot read."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.browser.conftest import PHONE, Pages, Serving
from tests.lab.study.conftest import DAG, improved
from tests.runtime.kit import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(180)]


@pytest.fixture
def served() -> Iterator[tuple[hx.Run, hx.Lab, str]]:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab, closing(Serving(lab, {"t": "dana"})) as serving:
        run = lab.start(DAG, run_id="fit")
        run.wait(30)
        yield run, lab, f"{serving.address}?token=t"


def button(page: Any, name: str) -> Any:
    return page.get_by_role("button", name=name, exact=True).first


def test_a_request_that_only_the_tuner_would_get_offers_more_time(served: Any, pages: Pages) -> None:
    run, _, address = served
    study = improved(run, sandbox=False, agents=[hx.Tuner()], experiments=4)
    study.wait(60)
    proposal = study.proposal or study.propose("e1")
    phone = pages.open(f"{address}&page=Review&proposal={proposal.id}", **PHONE)
    phone.get_by_label("Reason").fill("drop the scaler", timeout=60_000)
    button(phone, "Ask for changes").tap()
    expect(phone.get_by_text("tuner cannot read")).to_be_in_viewport(ratio=1)
    expect(phone.get_by_label("Reason")).to_have_value("")
    assert (proposal.requests, study.open) == ((), False)
    button(phone, "Give it more time").tap()
    until(lambda: len(study.experiments) > 4, 60)
    assert pages.errors == []
