"""All forms of a proposal's card are drawn from one outline."""

import io

import pytest
from rich.console import Console

import hexdag_lab as hx
from hexdag_lab.agents.prompts.context import proposal_text
from hexdag_lab.core.machine.explain import outline
from hexdag_lab.core.machine.explain.alert import Alert
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.render import terminal
from hexdag_lab.views.render.proposal import card_pictures

ALERT = Alert(kind="example", tone="warn", headline="Mind the gap", details=["It is <b>wide</b>"])


def desk_that_says(greeting):
    @hx.node(each="tickets")
    def reply(ticket):
        return f"{greeting}, {ticket}"

    return hx.Dag.of(reply)


@pytest.fixture
def change(monkeypatch):
    monkeypatch.setattr(outline, "ALERTS", (lambda state, proposal: None, lambda state, proposal: ALERT))
    with hx.Lab(pool="inline", store="memory://") as lab:
        lab.queue("desk", desk_that_says("Hi"))
        (proposal,) = lab.queue("desk", desk_that_says("Hello")).inbox()
        yield proposal


def in_terminal(state, proposal):
    console = Console(file=io.StringIO(), width=80)
    console.print(terminal.card(state, proposal, state.at, 80))
    return console.file.getvalue()


def test_every_card_has_an_alert_above_the_test_and_the_diff(change):
    state = change.run_state
    proposal = state.proposals[change.id]
    assert decision(state, proposal, state.at)["alerts"] == (ALERT,)
    saved = card_pictures(state, proposal, css_class="card")["text/html"]
    for text in (change.to_markdown(), in_terminal(state, proposal), saved):
        assert text.index("Mind the gap") < text.index("wide") < text.index("Not tested") < text.index("+greeting")
    prompt = proposal_text(proposal, state)
    assert prompt.index("Mind the gap") < prompt.index("wide") < prompt.index(f"Proposal {change.id}")


def test_an_alert_stays_text(change):
    state = change.run_state
    saved = card_pictures(state, state.proposals[change.id], css_class="card")["text/html"]
    assert "&lt;b&gt;wide" in saved
    assert "&lt;b&gt;wide" in change.to_markdown()
