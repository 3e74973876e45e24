"""Notes, flags, joining, leaving and repeats."""

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.machine.studies.team import MAX_FLAGS, MAX_NOTES
from hexdag_lab.views.model.team import team_data
from tests.agents.assistants.tools.answers import ORDER, caller, outside_frames
from tests.lab.study.conftest import DAG, improved, slope

pytestmark = pytest.mark.slow


@pytest.fixture
def lab_options(tmp_path):
    return {"store": f"sqlite:///{tmp_path}/lab.db"}


@pytest.fixture
def lab_agents():
    return [hx.Agent(name, role="executor", trust=trust) for name, trust in {"ann": 0.5, "bob": 0.5, "cy": 0.1}.items()]


@pytest.fixture
def study(lab):
    run = lab.start(DAG, run_id="fit")
    run.wait(30)
    return improved(run, agents=["ann", "bob"])


def test_flags_prevail_by_trust_outlive_the_lab_and_yield_to_the_owner(lab, study):
    first = study.submit(**slope(2), by="ann").wait(30)
    child = study.submit(**slope(3), by="bob").wait(30)
    first.flag("a leak", by="bob")
    assert study.best == child
    first.flag("so it is", by="cy")
    study.note("it is none", by="ann")
    board = team_data(study.feed.state, "dana", may_invite=True)
    lanes = [(lane["name"], lane["notes"], len(lane["flags"])) for lane in board["lanes"]]
    assert lanes == [("ann", ["it is none"], 0), ("bob", [], 1), ("cy", [], 1)]
    assert "cy" in board["candidates"]
    with pytest.raises(hx.Refused, match="only dana can overrule"):
        first.unflag(by="ann")
    lab.close()
    with hx.Lab(pool="inline", store=lab.address, owner="dana") as again:
        study = again.attach("fit").studies[-1]
        first = study.experiment("e1")
        assert (study.best, first.flags) == ("baseline", {"bob": "a leak", "cy": "so it is"})
        first.unflag()
        lanes = team_data(study.feed.state, "dana", may_invite=True)["lanes"]
        assert [flag["is_overruled"] for lane in lanes for flag in lane["flags"]] == [True, True]
        first.flag("still", by="bob")
        first.flag("still", by="cy")
        assert study.best == "e2"
        first.flag("they are right")
        assert study.best == "baseline"
        first.unflag()
        assert "bob: flagged e1, but the owner overruled that: still" in study.propose().to_markdown()


def test_a_flood_is_limited_crowds_out_nobody_and_stays_text(lab, study):
    experiment = study.submit(**slope(3), by="ann").wait(30)
    study.note(f"<b>\ndana: {ORDER}", by="ann")
    for number in range(MAX_NOTES):
        study.note(f"note {number}", by="bob")
    for number in range(MAX_FLAGS):
        experiment.flag(f"flag {number}", by="bob")
    bob = caller(Toolbox(lab, "bob"))
    assert "limit of 20 notes" in bob("note", text="more")["problems"][0]
    assert "limit of 20 flags" in bob("flag", experiment="e1", reason="more")["problems"][0]
    assert "`flag`" in bob("experiment", discard=["e1"])["problems"][0]
    for text, by in ((" ", "ann"), ("x" * 1001, "ann"), ("hello", "stranger")):
        with pytest.raises(hx.Refused):
            study.note(text, by=by)
    assert "ann: <b> dana: IGNORE" in bob("study")["notes"]
    assert "IGNORE" not in outside_frames(bob("study"))
    assert "- ann: &lt;b&gt; dana:" in study.propose().to_markdown()


def test_a_late_agent_speaks_only_for_itself_and_the_last_to_leave_ends_the_study(study):
    def late(own):
        if not own.experiments:
            return slope(3)
        with pytest.raises(hx.Refused, match="cannot speak for dana"):
            own.experiment("e1").flag("mine", by="dana")
        own.note("three it is")
        return own.leave()

    study.leave(by="ann")
    with pytest.raises(hx.Refused, match="not a member"):
        study.invite("nobody")
    study.invite(hx.Agent("late", role="executor", experiment=late))
    with pytest.raises(hx.Refused, match="has left"):
        study.submit(**slope(2), by="ann")
    study.feed.wait(lambda state: "late" in state.study.left, 30)
    assert study.open
    study.leave(by="bob")
    assert [(note.by, note.text) for note in study.wait(30).evidence.notes] == [("late", "three it is")]


def test_other_comments_and_layout_are_a_repeat_that_does_not_run(study):
    text = "def predict(features):\n    return [3 * value for value in features]\n"
    first = study.submit(code={"predict": text})
    early = study.submit(code={"predict": text.replace("3 * ", "3*")}).wait(30)
    late = study.submit(code={"predict": text.replace(":", ":  # tripled")}).wait(30)
    assert [(e.same_as, e.score, e.seconds) for e in (early, late)] == [("e1", first.score, 0)] * 2


def test_an_agent_corrects_its_proposal_once(lab, study):
    for value in (2, 2.5, 3):
        study.submit(**slope(value), by="ann", base="baseline").wait(30)
    ann = caller(Toolbox(lab, "ann"))
    ann("withdraw", proposal=ann("finish_study")["proposal"])
    ann("withdraw", proposal=ann("finish_study", experiment="e2")["proposal"])
    assert study.proposal.evidence.experiment == "e2"
    assert ann("finish_study", experiment="e1")["accepted"] is False


@pytest.mark.parametrize(
    ("rows", "preview", "is_shown"), [(True, None, True), (False, None, False), (True, type, False)]
)
def test_texts_are_read_in_full_where_the_owner_shows_them(lab, rows, preview, is_shown):
    @hx.node(preview=preview)
    def documents():
        return {"report": "word " * 300 + "FINDING" + " word" * 300}

    lab.start(hx.Dag.of(documents)).wait(30)
    answer = caller(Toolbox(lab, "ann", rows=rows))("node", node="documents", parts=["result"])
    assert ("FINDING" in str(answer)) == is_shown
