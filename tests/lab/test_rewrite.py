"""Code as text for a node: the card has the diff, a person votes, and it runs in the place of the old function."""

from __future__ import annotations

import re
import statistics

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.lab.lab import lab_of
from hexdag_lab.views.model import card_model

FACTOR = 10


def scaled(value):
    return value * FACTOR


@hx.node
def load():
    return [1, 2, None]


@hx.node(timeout=60, preview=False)
def fit(load, shift=1):
    return scaled(statistics.fmean(load)) + shift


@hx.node
def report(fit):
    return f"{fit:g}"


MENDED = """def fit(load, shift=1):
    known = [value for value in load if value is not None]
    return scaled(statistics.fmean(known)) + shift
"""


@pytest.fixture
def run():
    with hx.Lab(pool="inline", store="memory://", owner="marie") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = lab.start(hx.Dag.of(load, fit, report))
        with pytest.raises(hx.RunFailed):
            run.wait(30)
        yield run


def approved(proposal, by="marie"):
    proposal.vote(by, "approve")
    assert proposal.wait(30) == "APPLIED", proposal.why
    return proposal


def test_a_failed_node_is_mended_with_the_names_that_its_function_used(run):
    proposal = run.rewrite("fit", MENDED, by="scout", reason="one value is missing")
    assert (proposal.state, proposal.tally.needs) == ("OPEN", ("marie",))
    source = card_model.card(run.view.state, run.view.state.proposals[proposal.id], 0.0)["source"]
    assert "\n".join(source) + "\n" == proposal.diff
    assert [line for line in source if line.startswith(("+    ", "-    ")) and "FACTOR" not in line] == [
        "-    return scaled(statistics.fmean(load)) + shift",
        "+    known = [value for value in load if value is not None]",
        "+    return scaled(statistics.fmean(known)) + shift",
    ]
    approved(proposal)
    assert run.wait(30)["report"] == "16"
    assert {name: node.attempt for name, node in run.nodes.items()} == {"load": 1, "fit": 2, "report": 1}
    assert run.source("fit") == MENDED


def test_the_node_keeps_its_options_and_what_is_hidden_stays_hidden(run):
    approved(run.rewrite("fit", MENDED, by="scout"))
    run.wait(30)
    assert run.dag.nodes["fit"].timeout == 60
    assert run.result_preview("fit").kind == "none"


def test_it_can_be_mended_again_and_then_by_a_function(run):
    approved(run.rewrite("fit", MENDED, by="scout"))
    run.wait(30)
    approved(run.rewrite("fit", MENDED.replace("fmean", "median"), by="scout"))
    assert run.wait(30)["report"] == "16"

    def fit(load, shift=1):
        return 7

    run.reload(fit, rerun=True)
    assert run.wait(30)["report"] == "7"


def test_a_new_node_comes_after_those_that_its_parameters_name(run):
    approved(run.rewrite("known", "def known(load):\n    yield from load\n", by="scout"))
    with pytest.raises(hx.RunFailed):
        run.wait(30)
    assert run.result("known") == [1, 2, None]


def test_a_person_votes_on_it_under_every_policy(run):
    waits = hx.question("ok", "Go on?")  # so that the run does not rest, which needs a person as well
    free = lab_of(run).start(hx.Dag.of(load, waits), policy=hx.Deadline(600, "approve"))
    assert free.rewrite("more", "def more(load): return 1", by="scout").state == "OPEN"
    assert (
        free.propose(Changeset.on(free.dag).add_node(hx.NodeSpec("plain", len).after("load")), by="scout").state
        != "OPEN"
    )


REFUSED = [
    ("def fit(:", "invalid Python"),
    ("(" * 5000, "invalid Python"),
    ("return 1", "invalid Python"),
    ("x = 1", r"must define the function fit\(…\), but it defines no function"),
    ("def fot(load): return 1", "it defines only fot"),
    ("@hx.node(retries=3)\ndef fit(load, shift=1): return 1", r"leave out the decorator @hx.node\(retries=3\)"),
    ("def fit(load, source): return 1", "cannot be called source"),
    ("def fit(lod): return 1", "has no parameter 'load'"),
    ("def fit(load, more): return 1", "nothing fills its parameter 'more'"),
    ("#" * 30_000, "the limit is 20000"),
]


def test_a_text_that_cannot_be_the_function_is_refused_with_what_to_do(run):
    for source, sentence in REFUSED:
        try:
            said = str(run.rewrite("fit", source, by="scout").checks)
        except hx.DagError as error:
            said = str(error)
        assert re.search(sentence, said), said


def test_a_text_without_a_parameter_that_has_a_value_is_refused_with_its_name(run):
    run.set_params("fit", {"shift": 2}, by="marie")
    with pytest.raises(hx.UnboundParameter, match=r"fit\(\) without the parameter 'shift', .*; add the parameter"):
        run.rewrite("fit", "def fit(load): return 1", by="scout")
