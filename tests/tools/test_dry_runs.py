"""Trials, studies and checks run no action."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.card_model import standing
from tests.tools.desk import ME, lines, note, pay, result, start


@hx.tool(dry_run=lambda amount: amount)
def wire(book, amount):
    note(book, amount)
    return 100 + amount


def test_a_trial_replays_or_uses_the_stand_in_and_then_the_run_acts(any_lab, book):
    @hx.node(each="amounts", concurrency=1)
    def work(amount, book, tips=()):
        return [wire(book, each) for each in (amount, *tips)]

    any_lab.add_agent(hx.Agent("clerk"))
    result(run := start(any_lab, work, amounts=[1, 2], book=book))
    change = run.set_params(work, {"tips": [5]}, by="clerk")
    trial = change.try_out()
    assert (trial.wait(60)["work"], lines(book)) == ([[101, 5], [102, 5]], ["1", "2"])
    assert (trial.nodes["work"].used_dry_run, trial.nodes["work"].sampled) == (True, False)
    assert "with a dry run" in " ".join(standing(run.state, run.state.proposals[change.id]))
    change.vote(ME, "approve")
    assert (result(run), lines(book)) == ([[101, 105], [102, 105]], ["1", "2", "5", "5"])


def test_without_a_stand_in_a_trial_fails_even_if_the_code_swallows_that(lab, book):
    def work(book, amount=1):
        with suppress(Exception):
            pay(book, amount)

    lab.add_agent(hx.Agent("clerk"))
    result(run := start(lab, work, book=book))
    with pytest.raises(hx.RunFailed, match=r"would call pay\(.*amount=2"):
        run.set_params(work, {"amount": 2}, by="clerk").try_out().wait(60)
    assert lines(book) == ["1"]


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("each", [None, "amounts"])
def test_a_study_replays_or_uses_the_stand_in_and_then_the_run_acts(lab, book, each):
    @hx.node(each=each)
    def work(amounts, book, tips=(), pays=False):
        if pays:
            pay(book, 9)
        with ThreadPoolExecutor(1) as threads:
            return sum(threads.map(lambda amount: wire(book, amount), (1, *tips)))

    def total(work):
        return work[0] if isinstance(work, list) else work

    result(run := start(lab, work, total, amounts=[1], book=book))
    study = run.improve(
        "total", may_change=["work"], best="max", sandbox=False, repeats=1
    )  # so it could write the book
    assert study.submit(params={"work": {"tips": [1]}}).wait(60).score == 102
    assert "would call pay" in str(study.submit(params={"work": {"pays": True}}).wait(60).error)
    proposal = study.propose()
    assert lines(book) == ["1"]
    proposal.vote(ME, "approve")
    assert (result(run, "total"), lines(book)) == (202, ["1", "1"])
