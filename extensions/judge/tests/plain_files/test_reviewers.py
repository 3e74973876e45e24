"""The reviewers of a file's study, from `reviewers=` to the screens."""

import io

import pytest
from rich.console import Console

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import NEIGHBOURS, write_notebook
from extensions.judge.tests.plain_files.visits import MODEL, READ, SPLIT, XY, visits, write_script
from hexdag_lab.judge.views.render.terminal_verdict import QUESTION_ROWS, print_verdict
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.views.model.decision import decision
from tests.agents.conftest import NEEDS_MODELS
from tests.worker.sandbox.confined import MARKS

pytestmark = MARKS


@pytest.mark.parametrize("reviewers", [["auditr"], [hx.Agent("mute")], ["auditor", "auditor"], [3], False])
def test_who_cannot_review_is_refused_before_the_file_is_read(reviewers):
    with pytest.raises((ValueError, TypeError), match=r"^reviewers"):
        hx.improve("absent.py", reviewers=reviewers)


@NEEDS_MODELS
@pytest.mark.slow
def test_rules_a_model_and_another_agent_advise_on_every_screen_and_the_owner_decides(tmp_path):
    store = f"sqlite:///{tmp_path}/.hexdag/lab.db"
    with (
        ScriptedEndpoint({"decision": "reject", "reason": "<b>slow</b> " * 20}) as endpoint,
        hx.Lab(pool="inline", store=store, owner="dana") as lab,
    ):
        model = hx.LLMAgent("critic", model="scripted", url=endpoint.url, trust=0.6)
        reviewers = ["auditor", model, hx.Agent("broken", vote=lambda context: 1 / 0)]
        agents = [hx.Agent(name, "executor") for name in ("ann", "auditor")]
        study = hx.improve(write_notebook(tmp_path), lab=lab, agents=agents, reviewers=reviewers)
        study.submit(cells={6: NEIGHBOURS}, by="ann").wait()
        proposal = study.propose()
        choices = {advice.by: advice.choice for advice in proposal.advice}
        assert choices == {"auditor": "reject", "critic": "reject", "broken": "absent"}
        assert "(cell [7], line" in proposal.advice[0].reason
        assert "KNeighbors" in endpoint.asked[0].prompt
        proposal.vote("auditor", "reject", "too simple")
        with pytest.raises(hx.NotAllowed, match="made this proposal"):
            proposal.vote("ann", "approve")

        assert "**critic** rejects (advice, trust 0.6): &lt;b&gt;slow" in proposal.to_markdown()
        state = proposal.run_state
        card = decision(state, state.proposals[proposal.id], state.at, "dana")
        assert {row["voter"] for row in card["advice"]} == {*choices, "auditor (team)"}
        assert (card["ballots"], "critic" in state.seats) == ([], False)
        console = Console(file=io.StringIO(), width=80, height=25, force_terminal=True, color_system=None)
        print_verdict(console, state, state.proposals[proposal.id])
        screen = "\n".join(console.file.getvalue().splitlines()[QUESTION_ROWS - 25 :])
        assert all(text in screen for text in ("Verdict: better", "✕ auditor 0.7", "✕ critic 0.6"))

        proposal.vote("dana", "approve")
        assert proposal.wait(30) == "APPLIED"
    assert audit(store, study.run.id).findings == ()


@pytest.mark.slow
def test_the_auditor_tells_a_true_gain_from_memorised_duplicates(tmp_path):
    table = visits().iloc[[*range(300), *range(300)]]
    path = write_script(tmp_path, READ + XY.replace("FEATURES", "['b']") + SPLIT + MODEL, table)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(path, lab=lab, agents=[], folds=1, reviewers=["auditor"])
        for old, new in (("Ridge()", "Tree(random_state=0)"), ("['b']", "['b', 'c']")):
            cells = {number: text.replace(old, new) for number, text in study.baseline.cells.items()}
            study.submit(cells=cells, base="baseline").wait()
        for experiment, choice in (("e1", "reject"), ("e2", "approve")):
            proposal = study.propose(experiment)
            (advice,) = proposal.advice
            assert (proposal.evidence.verdict, advice.choice) == ("better", choice)
            assert "duplicate" in advice.reason
            proposal.vote("dana", "reject")
