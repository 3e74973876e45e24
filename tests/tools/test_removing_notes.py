"""`run.remove_notes` takes notes back. It repeats no action, and forgets none in silence."""

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import in_turn
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.finding import finding_of
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.conftest import serve as serve
from tests.agents.llm.working.clerks import LOG, MAIL, NOTED, PAY, Desk, clerk, refund, requests, told


def work():
    return hx.context().notes()


def below(work):
    return len(work)


def with_notes(lab, *texts, **options):
    run = lab.start(hx.Dag.of(work, below), **options)
    for text in texts:
        run.steer("work", text).wait(30)
    run.wait(30)
    return run


@pytest.fixture
def desk(tmp_path):
    return Desk(tmp_path)


def test_the_node_runs_again_without_its_notes_and_the_nodes_below_follow(lab):
    run = with_notes(lab, "A", "B")
    removal = run.remove_notes("work")
    assert (removal.wait(30), removal.effect.rerun) == ("APPLIED", ("below", "work"))
    assert dict(run.wait(30)) == {"work": [], "below": 0}


def test_one_note_can_be_removed_and_a_revert_puts_it_back_in_its_place(lab):
    run = with_notes(lab, "A", "B", "C")
    version = run.state.version
    run.remove_notes("work", text="A").wait(30)
    assert run.wait(30)["work"] == ["B", "C"]
    run.revert(version).wait(30)
    assert run.wait(30)["work"] == list(run.state.nodes["work"].notes.texts) == ["A", "B", "C"]


def test_a_fork_computes_again_what_it_has_taken_over_with_the_note(lab):
    run = with_notes(lab, "A")
    fork = run.fork()
    fork.wait(30)
    fork.remove_notes("work").wait(30)
    assert (fork.wait(30)["work"], run.result("work")) == ([], ["A"])


def test_a_result_that_was_set_by_hand_stays(lab):
    run = with_notes(lab, "A")
    run.set_result("work", ["mine"]).wait(30)
    run.remove_notes("work").wait(30)
    assert (run.result("work"), run.state.nodes["work"].notes.given) == (["mine"], ())


def test_only_a_person_removes_a_note_and_only_one_that_is_there(lab):
    run = with_notes(lab, "A")
    lab.add_agent(hx.Agent("bot", role="orchestrator"))
    with pytest.raises(hx.NotAllowed, match="only a person"):
        run.remove_notes("work", by="bot")
    with pytest.raises(hx.Refused, match='no such note, only "A"'):
        run.remove_notes("work", text="B")
    with pytest.raises(hx.Refused, match="below has no notes"):
        run.remove_notes("below")
    with pytest.raises(hx.UnknownNode):
        run.remove_notes("wrok")


def test_the_policy_decides_a_removal_and_its_card_has_the_note(lab):
    lab.add_agent(hx.HumanAgent("omar"))
    run = lab.start(hx.Dag.of(work, below), policy=hx.HumanApproval())
    run.steer("work", "In euros").vote("omar", "approve")
    run.wait(30)
    removal = run.remove_notes("work")
    card = decision(run.state, run.state.proposals[removal.id], 0, "omar", with_texts=True)
    assert (card["needs_you"], "In euros" in str(card), "work runs again" in str(card)) == (True, True, True)
    removal.vote("omar", "reject")
    assert run.wait(30)["work"] == ["In euros"]


@hx.tool
def mail():
    return "sent"


def test_own_code_that_ends_without_the_action_of_a_removed_note_is_named(lab):
    run = lab.start(hx.Dag.of(hx.NodeSpec("work", lambda: mail() if hx.context().notes() else "nothing")))
    run.steer("work", "Mail it").wait(30)
    assert run.wait(30)["work"] == "sent"
    run.remove_notes("work").wait(30)
    with pytest.warns(UserWarning, match=r"work has ended without mail\("):
        assert run.wait(30)["work"] == "nothing"


@NEEDS_MODELS
def test_an_agent_is_asked_again_and_told_of_its_actions_which_are_not_repeated(lab, serve, desk):
    endpoint = serve(in_turn(PAY, "Paid.", LOG, "Paid and logged.", PAY, "All is done.", "Done.", "Still done."))
    run = refund(lab, endpoint, desk.tools())
    run.wait(120)
    run.steer("refund", "Log it too").wait(120)
    assert run.wait(120)["refund"] == "Paid and logged."

    run.remove_notes("refund")
    assert run.wait(120)["refund"] == "All is done."
    prompt = endpoint.asked[-1].prompt
    assert (NOTED in prompt, "pay()\nlog()" in prompt) == (False, True)
    assert (told(endpoint), desk.begun) == (["PAY"], ["pay", "log"])

    run.steer("refund", "Be brief").wait(120)
    assert run.wait(120)["refund"] == "Done."
    run.remove_notes("refund")
    assert run.wait(120)["refund"] == "All is done.", "that conversation replays"
    assert desk.begun == ["pay", "log"]


@NEEDS_MODELS
def test_a_removal_withdraws_the_request_that_the_note_has_led_to_and_the_screen_keeps_the_answer(lab, serve, desk):
    endpoint = serve(in_turn(PAY, "Paid.", MAIL, "Nothing is left to do."))
    run = refund(lab, endpoint, desk.tools())
    run.wait(120)
    run.steer("refund", "Mail her too").wait(120)
    request = requests(run)["mail"]
    assert finding_of(run.view, "refund")["earlier"]["finding"]["result"][0]["text"] == "Paid."
    run.remove_notes("refund")
    assert run.wait(120)["refund"] == "Nothing is left to do."
    assert (request.state, desk.begun) == ("WITHDRAWN", ["pay"])


@NEEDS_MODELS
@pytest.mark.parametrize("kind", ["map", "fork"])
@pytest.mark.filterwarnings("error:.*has ended without")
def test_an_agent_in_a_map_or_a_fork_is_told_of_its_actions_after_each_note(lab, serve, desk, kind):
    def model(prompt):
        if NOTED not in prompt:
            return "Paid." if "PAY" in prompt else PAY
        return f"Told {prompt.count('pay() returned PAY')} time." if "LOG" in prompt else LOG

    @hx.node(each="tickets", agent="clerk", name="refund")
    def for_each(ticket) -> str:
        """Refund the ticket."""

    endpoint = serve(model)
    if kind == "map":
        lab.add_agent(clerk(endpoint, desk.tools()))
        run = lab.start(hx.Dag.of(for_each), inputs={"tickets": {"T1": "a", "T2": "b"}})
    else:
        run = refund(lab, endpoint, desk.tools())
    run.wait(120)
    run = run if kind == "map" else run.fork()
    for text in ("Log it too", "Be brief"):
        run.steer("refund", text).wait(120)
        results = run.wait(120)["refund"]
        answers = list(results.values()) if kind == "map" else [results]
        assert set(answers) == {"Told 1 time."}
    assert sorted(desk.begun) == sorted(["log", "pay"] * len(answers))
