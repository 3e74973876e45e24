"""A proposer may give a title. It is one line of text, and never stands in for what the lab says of the change."""

from __future__ import annotations

import pickle
from collections.abc import Callable
from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.core.base.titles import MAX_GIVEN_TITLE
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.signatures import voted_on
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.views.model.decision import decision
from tests.lab.conftest import fit, load, report, until
from tests.runtime.hook_server import hooks

TITLE = "wrap the fit"


@pytest.fixture
def run(lab: hx.Lab, dag: hx.Dag) -> hx.Run:
    started = lab.start(dag)
    started.wait(30)
    return started


def adding_report(run: hx.Run) -> hx.Changeset:
    return hx.Changeset.on(run.dag).add_node(report.after("fit"))


WAYS: dict[str, Callable[[hx.Run], hx.ProposalHandle]] = {
    "propose": lambda run: run.propose(adding_report(run), title=TITLE),
    "because": lambda run: run.propose(adding_report(run).because("it is needed", title=TITLE)),
    "another reason": lambda run: run.propose(adding_report(run).because("", title=TITLE).because("it is needed")),
    "pickled": lambda run: run.propose(pickle.loads(pickle.dumps(adding_report(run).because("", title=TITLE)))),
    "reload": lambda run: run.reload(hx.NodeSpec("fit", lambda load: load), title=TITLE),
    "rewrite": lambda run: run.rewrite("fit", "def fit(load):\n    return load", title=TITLE),
    "edit": lambda run: run.edit(params={"fit": {"depth": 5}}, title=TITLE),
    "set_params": lambda run: run.set_params("fit", {"depth": 5}, title=TITLE),
    "remove": lambda run: run.remove("fit", title=TITLE),
    "rerun": lambda run: run.rerun("fit", title=TITLE),
    "set_result": lambda run: run.set_result("fit", "by hand", title=TITLE),
}


@pytest.mark.parametrize("way", WAYS)
def test_each_way_to_propose_takes_a_title(run: hx.Run, way: str) -> None:
    proposal = WAYS[way](run)
    assert (proposal.title, proposal.wait(30)) == (TITLE, "APPLIED")


def test_without_a_title_the_lab_says_what_changes_or_where_it_goes_back_to(run: hx.Run) -> None:
    assert run.propose(adding_report(run)).title == "Add report"
    run.wait(30)
    assert run.revert(to=1).title == "Back to v1"


def test_a_node_gives_its_proposal_a_title(lab: hx.Lab) -> None:
    def plans() -> None:
        ctx = hx.context()
        ctx.propose(hx.Changeset.on(ctx.dag).add_node(load), title="load\nthe data")

    run = lab.start(hx.Dag.of(hx.NodeSpec("plans", plans)))
    run.feed.wait(lambda state: bool(state.proposals), 30)
    assert [proposal.title for proposal in run.proposals.values()] == ["load the data"]


def test_an_agents_shortcut_and_a_second_try_keep_the_title(lab: hx.Lab, run: hx.Run) -> None:
    scout = lab.add_agent(hx.Agent("scout"))
    first = scout.propose_node_addition(fit.as_node("deep", depth=9).after("load"), title=TITLE)
    first.withdraw()
    assert (first.title, first.propose_again().title) == (TITLE, TITLE)


@pytest.mark.parametrize(
    ("given", "shown"),
    [
        ("x" * 10_000, "x" * (MAX_GIVEN_TITLE - 1) + "…"),
        (" two\r\n\tlines\u2028", "two lines"),
        ("\x1b[2Jsafe\u202e\ud800", "safe"),
        ("<b>bold</b> **too**", "<b>bold</b> **too**"),
        (" \n" * 5_000, "Add report"),
    ],
    ids=["long", "lines", "escapes", "markup", "blank"],
)
def test_any_text_becomes_one_short_line(run: hx.Run, given: str, shown: str) -> None:
    assert run.propose(adding_report(run), title=given).title == shown


def test_a_title_that_is_no_text_is_an_error(run: hx.Run) -> None:
    with pytest.raises(hx.SchemaError, match="the title must be"):
        run.propose(adding_report(run), title=["a"])  # type: ignore[arg-type]


def test_the_core_refuses_a_title_that_a_client_has_not_cleaned(run: hx.Run) -> None:
    change = hx.Changeset.on(run.dag).with_results({"fit": None})
    with pytest.raises(hx.Refused, match="one line"):
        run._connection.command(run.id, ms.Propose(0.0, f"{run.id}/p1", change, "dana", title="two\nlines"))


def misleading(lab: hx.Lab, run: hx.Run) -> hx.ProposalHandle:
    lab.add_agent(hx.Agent("scout"))
    return run.remove("fit", by="scout", title="<b>Fix</b> a [typo](http://127.0.0.1)")


def test_a_card_says_in_the_labs_words_what_changes_whatever_its_title(lab: hx.Lab, run: hx.Run) -> None:
    proposal = misleading(lab, run)
    card = decision(run.state, run.state.proposals[proposal.id], 0.0, "dana")
    assert (card["heading"], card["action"], card["changes"]) == (proposal.title, "remove fit", ("- fit",))
    heading, _, action, *_ = proposal.to_markdown().splitlines()
    assert action == "**Change:** remove fit"
    assert "<b>" not in heading
    assert "[typo](" not in heading


@pytest.mark.slow
def test_a_notice_keeps_the_labs_words(lab: hx.Lab, run: hx.Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HEXDAG_TEST_HOOK", "s3cret")
    with hooks() as server:
        notifier = lab.notify(hx.Webhook(server.url, "HEXDAG_TEST_HOOK"))
        misleading(lab, run)
        until(lambda: notifier.sent)
        assert server.told[0]["title"] == "remove fit"
        assert "typo" not in str(server.told)


def test_the_terminal_takes_a_title(url: str, dag: hx.Dag) -> None:
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        lab.start(dag).wait(30)
    main(["rerun", "run-1", "fit", "--store", url, "--pool", "inline", "--by", "dana", "--title", TITLE])
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        assert lab.proposal("run-1/p1").title == TITLE


def test_signatures_cover_the_title(url: str, dag: hx.Dag) -> None:
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.start(dag)
        run.wait(30)
        proposal = misleading(lab, run)
        proposal.vote("dana", "approve")
        record = run.state.proposals[proposal.id]
        assert record.proof.claims["title"] == proposal.title
        assert voted_on(record) != voted_on(replace(record, title="Fix another typo"))
        assert not audit(url, run.id).findings
