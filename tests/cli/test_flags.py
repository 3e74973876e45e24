"""Flags of the commands that try, vote and list calls, and the rule that no flag can be shortened."""

import json

import httpx2
import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint

PATIENCE = 60


@pytest.fixture
def lab_in_folder(shell):
    (shell.home / ".hexdag").mkdir()
    with hx.Lab(pool="inline", store=f"sqlite:///{shell.home}/.hexdag/lab.db", owner="dana") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        yield lab


@pytest.fixture
def proposal(lab_in_folder):
    run = lab_in_folder.start(hx.Dag.of(hx.NodeSpec("rows", lambda: [1, 2, 3])))
    run.wait(PATIENCE)
    total = hx.NodeSpec("total", lambda rows: sum(rows), cost=3, sample=lambda rows: rows[:1])
    return run.propose(run.dag.add_node(total), by="scout")


@pytest.mark.parametrize("words", [["--vers", "runs"], ["calls", "run-1", "--fail"]])
def test_a_shortened_flag_is_refused(shell, words):
    assert "unrecognized arguments" in shell(*words, code=2)


@pytest.mark.parametrize(("flags", "total"), [([], 1), (["--no-sample"], 6)])
def test_a_trial_takes_the_sample_or_all_data(shell, proposal, flags, total):
    shell("try", proposal.id, "--by", "dana", *flags)
    assert proposal.trial["total"] == total


def test_a_yes_has_the_ceilings_that_its_flags_give(shell, proposal):
    shell("vote", proposal.id, "approve", "--by", "dana", "--most-cost", "5", "--most-lost", "60")
    proposal.wait(PATIENCE)
    (ballot,) = proposal.tally.ballots
    assert (proposal.state, ballot.most_cost, ballot.most_lost) == ("APPLIED", 5, 60)


def test_only_the_failed_calls_are_listed(shell, lab_in_folder):
    def answer(prompt):
        return Misbehaviour(status=400, body=b"{}") if prompt == "storm" else "aye"

    def say(word, url):
        request = {"model": "scripted", "messages": [{"role": "user", "content": word}]}
        return httpx2.post(f"{url}/chat/completions", json=request).status_code

    with ScriptedEndpoint(answer) as model:
        nodes = [hx.NodeSpec(word, say, params={"word": word, "url": model.url}) for word in ("calm", "storm")]
        run = lab_in_folder.start(hx.Dag.of(*nodes))
        run.wait(PATIENCE)
    assert len(run.calls) == 2
    assert [call["node"] for call in json.loads(shell("calls", run.id, "--failed", "--json"))] == ["storm"]
