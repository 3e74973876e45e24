"""What the screens say about a study's proposal, before and after its approval."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.studies.terms import PAUSES
from hexdag_lab.views.model import board, run_panel
from hexdag_lab.views.model.decision import decision
from tests.lab.study.conftest import DAG, improved, slope


@pytest.mark.slow
def test_a_better_result_is_no_loss_and_its_scores_are_compared() -> None:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(DAG, run_id="fit")
        run.wait(30)
        study = improved(run, sandbox=False)
        assert PAUSES in str(board.head(run.feed.state, study.feed.state, study.id)["terms"]["findings"])
        study.submit(**slope(2.5), reason="steeper").wait(30)
        p = study.propose()
        assert PAUSES not in str(board.head(run.feed.state, study.feed.state, study.id)["terms"]["findings"])

        state = run.feed.state
        card, strangers = (decision(state, state.proposals[p.id], state.at, name) for name in ("dana", "bob"))
        assert (card["risk"], card["lost"]["nodes"], card["barred"]) == ("middle", ["report"], "")
        assert "bob is not a member of run fit" in strangers["barred"]
        assert "not signed in" in decision(state, state.proposals[p.id], state.at)["barred"]
        assert run_panel.header(state, {})["word"] == "Waits for a vote"

        p.vote("dana", "approve")
        run.wait(30)
        assert p.receipt.seconds == run.feed.state.nodes["report"].seconds
        evidence = p.evidence
        assert ("loss", "mean", evidence.before, evidence.after) in run.compare(1, 2).metrics
        assert ("final", "mean", evidence.holdout_after, evidence.holdout_before) in run.compare(2, 1).metrics
