"""Code reaches a node's answer only as its own agent's answer, or through a person. The journal proves each vote."""

import signal
import subprocess
import sys
import time
from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals.answers import is_answer
from hexdag_lab.core.runs.run import NodeState, Tried
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.testing.endpoint import in_turn
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, add_analyst
from tests.agents.llm.computing.voters import PATIENCE, answers_of, ask, results_of, total_times, voter, waiting_for

pytestmark = [*COMPUTES, pytest.mark.slow]
OTHER_CODE = "def answer(sales):\n    return -1\n"
TRIED = Tried(NodeState.SUCCEEDED, 0)


@pytest.fixture
def answered(lab, serve):
    """A run whose task has its answer, beside an agent that approves everything."""
    add_analyst(lab, serve, *total_times(1))
    lab.add_agent(voter("lenient", True))
    lab.add_agent(hx.Agent("scout", "executor"))
    run = ask(lab)
    results_of(run)
    return run


def with_answer(run, **changes):
    spec = run.dag.nodes["answer"]
    spec = spec.but(answer=replace(spec.answer, **changes))
    return hx.Changeset.on(run.dag).replace_node("answer", spec, finished="rerun")


@pytest.mark.parametrize("lab_options", [{"policy": hx.Majority()}])
def test_no_ordinary_change_of_an_agent_brings_another_answer_or_sandbox(answered):
    copy = hx.Changeset.on(answered.dag).add_node(answered.dag.nodes["answer"].but(name="copy"))
    changes = [
        with_answer(answered, source=OTHER_CODE, sandbox=None),
        with_answer(answered, sandbox=None),
        with_answer(answered, sandbox=FrozenDict({"network": True})),
        copy,
    ]
    for by in ("scout", "analyst"):
        for change in changes:
            proposal = answered.propose(change, by=by)
            assert proposal.state == "REJECTED"
            assert "answer" in [check.rule for check in proposal.checks if not check.ok]
    assert answered.state.version == 2


@pytest.mark.parametrize("lab_options", [{"policy": hx.Majority()}])
def test_an_agents_edit_of_the_code_waits_for_a_person(answered):
    proposal = answered.propose(with_answer(answered, source=OTHER_CODE), by="scout")
    assert [waiting.id for waiting in answered.wait_for_inbox(120)] == [proposal.id]
    assert (answered.state.proposals[proposal.id].electorate.risky, answered.state.version) == (("answer",), 2)


def test_a_command_cannot_pass_for_the_answer_of_a_worker(lab, answered):
    """Functions, MCP and HTTP all reach the leader as commands."""
    change = with_answer(answered, source=OTHER_CODE)
    message = ms.Propose(time.time(), f"{answered.id}/own", change, "analyst", node="answer", tried=TRIED)
    assert is_answer(answered.state, message)
    lab._connection.command(answered.id, message)
    proposal = answered.proposal(message.id)
    assert (proposal.state, proposal.proposed_answer) == ("REJECTED", None)


def test_a_worker_proposes_only_its_agents_own_answer_in_that_agents_sandbox(answered):
    own = with_answer(answered, source=OTHER_CODE)
    spec = own.new_specs["answer"]
    with_option = hx.Changeset.on(answered.dag).replace_node("answer", spec.but(retries=9), finished="rerun")
    cases = [(own, "scout"), (with_answer(answered, sandbox=None), "analyst"), (with_option, "analyst")]
    for change, by in cases:
        assert not is_answer(answered.state, ms.Propose(0.0, "p", change, by, node="answer", tried=TRIED))


def test_an_open_answer_cannot_be_edited_nor_given_another_result(lab, serve):
    add_analyst(lab, serve, *total_times(1))
    lab.add_agent(voter("critic", False))
    run = ask(lab)
    proposal = waiting_for(run, "dana")
    edit = ms.Propose(time.time(), f"{run.id}/mine", proposal.changeset, "dana", edits=proposal.id)
    with pytest.raises(hx.Refused, match="ask for changes"):
        lab._connection.command(run.id, edit)
    with pytest.raises(hx.Refused, match="has run already"):
        proposal.try_out()


def test_the_audit_finds_nothing_in_a_run_with_answers_and_a_note_of_the_check(serve, tmp_path):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store) as lab:
        add_analyst(lab, serve, *total_times(3), *total_times(2), *total_times(1))
        lab.add_agent(voter("critic", hx.Ballot("reject", "look again"), True))
        run = ask(lab, done_when=lambda result: result == 6)
        assert results_of(run)["answer"] == 6
    assert audit(store, run.id).findings == ()


KILLED_LEADER = """
import os, signal, sys
import hexdag_lab as hx
from tests.agents.llm.computing.voters import ask, waiting_for

store, analyst, reviewer = sys.argv[1:]
lab = hx.Lab(pool="inline", store=store, owner="dana", policy=hx.Majority() & hx.HumanApproval())
lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=analyst, python=True))
lab.add_agent(hx.LLMAgent("reviewer", model="scripted", url=reviewer))
waiting_for(ask(lab, run_id="sales"), "dana")
os.kill(os.getpid(), signal.SIGKILL)
"""


def test_nothing_is_paid_again_after_the_leader_was_killed_during_the_vote(serve, tmp_path, pytestconfig):
    store = f"sqlite:///{tmp_path}/lab.db"
    analyst, reviewer = serve(in_turn(*total_times(2), *total_times(1))), serve(in_turn(APPROVE))
    command = [sys.executable, "-c", KILLED_LEADER, store, analyst.url, reviewer.url]
    assert subprocess.run(command, cwd=pytestconfig.rootpath, timeout=PATIENCE).returncode == -signal.SIGKILL
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        run = lab.attach("sales")
        (first,) = answers_of(run)
        assert first.proposed_answer.result == 12
        first.vote("dana", "request_changes", "no factor")
        waiting_for(run, "dana", 2).vote("dana", "approve")
        assert results_of(run)["answer"] == 6
    assert (len(analyst.asked), len(reviewer.asked)) == (4, 2)
