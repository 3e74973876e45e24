"""Who decides a note, and what is said of one that never reaches its node."""

import warnings

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.turns import troubles
from tests.tools.desk import ME, PATIENCE, result

POLICIES = {
    **{name: name for name in ("solo", "pair", "owners", "committee", "autopilot")},
    "majority": hx.Majority(),
    "unanimous": hx.Unanimous(),
    "log odds": hx.LogOdds(),
    "log odds or a person": hx.LogOdds() | hx.HumanApproval(),
    "a quorum of five": hx.Majority() & hx.Quorum(5),
    "an owner who is no member": hx.Owners({"work": "marie"}),
    "a delegate": hx.Delegate(hx.LogOdds(), {"lena": ME}),
}


def work(limit=100):
    return hx.context().notes()


def lab_under(policy):
    return hx.Lab(pool="inline", store="memory://", owner=ME, policy=policy)


def run_of_agent(lab):
    lab.add_agent(hx.Agent("worker", run=lambda inputs: hx.context().notes(), vote=lambda context: False))
    run = lab.start(hx.Dag.of(hx.NodeSpec("work", work, agent="worker")))
    result(run)
    return run


def warnings_of(run):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        run.wait(PATIENCE)
    return [str(warning.message) for warning in caught]


@pytest.fixture
def lab_options():
    return {"owner": ME, "policy": hx.Majority()}


@pytest.fixture
def lab_agents():
    return [hx.HumanAgent("sam")]


@pytest.fixture
def run(lab):
    started = lab.start(hx.Dag.of(work))
    result(started)
    return started


@pytest.mark.parametrize("sender", [ME, "intern"])
@pytest.mark.parametrize("policy", POLICIES)
def test_among_colleagues_a_note_fares_like_an_edit_of_its_sender(policy, sender):
    with lab_under(POLICIES[policy]) as lab:
        for name in (ME, "lena", "intern"):
            lab.add_agent(hx.HumanAgent(name))
        run = lab.start(hx.Dag.of(work))
        result(run)
        assert run.steer("work", "A", by=sender).state == run.set_params("work", {"limit": 1}, by=sender).state


@pytest.mark.parametrize("policy", POLICIES)
def test_a_note_passes_if_only_its_reader_could_have_voted(policy):
    with lab_under(POLICIES[policy]) as lab:
        run = run_of_agent(lab)
        run.steer("work", "A")
        assert result(run) == ["A"]


@pytest.mark.parametrize("policy", ["pair", "autopilot"])
def test_the_only_person_can_send_a_note_under_a_policy_that_counts_only_people(policy):
    with lab_under(policy) as lab:
        lab.add_agent(hx.Agent("critic", vote=lambda context: False))
        assert run_of_agent(lab).steer("work", "A").state == "APPLIED"


@pytest.mark.parametrize(
    ("policy", "state"),
    [
        (hx.Majority() & hx.Quorum(2), "OPEN"),
        (hx.Owners({"work": "worker"}) & hx.HumanApproval(), "OPEN"),
        (hx.Owners({"work": "worker"}), "REJECTED"),
    ],
)
def test_a_policy_that_needs_the_reader_asks_the_others_and_never_passes_unasked(policy, state):
    with lab_under(policy) as lab:
        lab.add_agent(hx.HumanAgent("lena"))
        assert run_of_agent(lab).steer("work", "A").state == state


def test_a_rejected_note_is_warned_of_once_and_stays_in_the_header_until_its_node_gets_another(run):
    note = run.steer("work", "In euros")
    note.vote("sam", "reject", reason="We sell in Bern")
    (warning,) = warnings_of(run)
    assert all(part in warning for part in ("In euros", "work", "sam", "We sell in Bern", note.id))
    assert warnings_of(run) == []

    second_note = run.steer("work", "In francs")
    assert troubles(run.state) == [warning.removeprefix(f"run {run.id}: ")]
    second_note.vote("sam", "approve")
    assert (result(run), troubles(run.state)) == (["In francs"], [])


@pytest.mark.parametrize(("second_text", "count"), [("In euros", 0), ("Be brief", 1)])
def test_only_the_same_words_make_up_for_a_note_before_its_warning(run, second_text, count):
    run.steer("work", "In euros").vote("sam", "reject")
    run.steer("work", second_text).vote("sam", "approve")
    assert len(warnings_of(run)) == count


def test_a_note_that_was_applied_earlier_does_not_hide_a_lost_one(run):
    first_note = run.steer("work", "In euros")
    run.steer("work", "Be brief").vote("sam", "approve")
    first_note.vote("sam", "reject")
    assert len(troubles(run.state)) == 1


def test_a_withdrawn_note_is_not_lost(run):
    run.steer("work", "In euros").withdraw()
    assert (warnings_of(run), troubles(run.state)) == ([], [])


def test_an_expired_note_is_warned_of():
    with lab_under(hx.Majority() & hx.Deadline(0.05)) as lab:
        lab.add_agent(hx.HumanAgent("sam"))
        run = lab.start(hx.Dag.of(work))
        run.steer("work", "In euros").wait(PATIENCE)
        (warning,) = warnings_of(run)
        assert "has expired" in warning
        assert len(troubles(run.state)) == 1


@pytest.mark.parametrize("changed_node", ["limit", "work"])
def test_a_fork_with_a_change_keeps_the_notes(any_lab, changed_node):
    functions = {"limit": lambda: 2, "work": lambda limit: hx.context().notes()}
    run = any_lab.start(hx.Dag.of(hx.NodeSpec("limit", lambda: 1), work))
    result(run)
    run.steer("work", "In euros")
    result(run)
    fork = run.fork(change=run.dag.replace_node(changed_node, hx.NodeSpec(changed_node, functions[changed_node])))
    assert (result(fork), fork.state.nodes["work"].started) == (["In euros"], 1)


def test_a_result_that_a_revert_restores_from_before_a_note_is_stale_and_a_rerun_reads_the_note(run):
    run.set_params("work", {"limit": 1}).vote("sam", "approve")
    result(run)
    revert = run.revert(to=1)
    run.steer("work", "In euros").vote("sam", "approve")
    run.wait_for_inbox(PATIENCE)
    revert.vote("sam", "approve")
    assert any("run.rerun('work')" in warning and "revert" in warning for warning in warnings_of(run))
    assert list(run.stale) == ["work"]

    run.rerun("work").vote("sam", "approve")
    assert (result(run), warnings_of(run)) == (["In euros"], [])
