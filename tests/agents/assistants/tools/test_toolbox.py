"""What an agent from elsewhere sees of a run, and what it can propose: the tools as plain functions."""

from __future__ import annotations

import threading
from itertools import accumulate

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools import toolbox as tools
from hexdag_lab.agents.assistants.tools.outcome import outcome_of
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.agents.prompts.context import tokens_of
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.state import RunState
from tests.agents.injection import FRAME, TEXTS
from tests.runtime.kit import until

CODE = "the launch code is 1234"


@hx.node
def load():
    return [1.0, 2.0, None]


@hx.node(preview=False)
def secret():
    return CODE


@hx.node
def fit(load, secret, power=2):
    print("fitting")
    return sum(value**power for value in load)


@hx.node
def report(fit):
    return {"error": fit / 10}


MENDED = """def fit(load, secret, power=2):
    return sum(value**power for value in load if value)
"""


@pytest.fixture
def failed_lab():
    with hx.Lab(pool="inline", store="memory://", owner="marie") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = lab.start(hx.Dag.of(load, secret, fit, report))
        with pytest.raises(hx.RunFailed):
            run.wait(30)
        yield lab


@pytest.fixture
def scout(failed_lab):
    return Toolbox(failed_lab, "scout")


def approved(lab, answer, by="marie"):
    assert answer["accepted"], answer
    lab.vote(answer["proposal"], by, "approve", "go on")


def test_a_node_is_told_in_short_and_in_full_on_request(scout):
    short = scout.node("fit")
    assert short["state"] == "FAILED"
    assert "TypeError: unsupported operand" in short["text"]
    assert "load is <untrusted" in short["text"]
    assert "def fit" not in short["text"]
    full = scout.node("fit", ["source", "log", "error"])["text"]
    assert 'source: <untrusted from="source of fit">\ndef fit(load, secret, power=2):\n    print("fitting")\n' in full
    assert "log: <untrusted" in full
    assert "return sum(value**power for value in load)" in full


def test_what_a_preview_holds_back_is_nowhere(scout):
    parts = ["error", "source", "inputs", "result", "metrics", "log", "story"]
    told = [scout.node(name, parts)["text"] for name in ("fit", "secret")]
    told += [str(scout.get_dag()), str(scout.compare("load", "secret")), str(scout.metrics())]
    assert "launch" not in "".join(told)


def test_an_answer_stays_within_its_tokens(scout):
    for tokens in (500, 1000):
        text = scout.node("fit", ["error", "source", "inputs", "story"], tokens=tokens)["text"]
        assert tokens_of(text) < tokens * 1.1
        assert text.count("<untrusted") == text.count("</untrusted>")


def test_a_failed_node_is_mended_and_only_it_and_what_is_below_run(failed_lab, scout):
    run = failed_lab.open_run("run-1")
    wrong = scout.propose_code("fit", "def fit(data): return 1", "try this")
    assert "has no parameter 'load'" in wrong["problems"][0]
    made = scout.propose_code("fit", MENDED, "leave out what is missing")
    assert "-    return sum(value**power for value in load)\n" in scout.proposal(made["proposal"])["text"]
    assert scout.outcome(made["proposal"], 0)["text"].endswith("it waits for marie")
    voting = threading.Timer(0.05, approved, (failed_lab, made))
    voting.start()
    found = scout.outcome(made["proposal"], 30)
    voting.join()
    assert (found["decided"], found["done"]) == (True, True)
    assert found["text"].endswith("It is version 2: fit succeeded, report succeeded")
    assert 'marie said approve <untrusted from="marie">go on</untrusted>' in found["text"]
    assert {name: node.attempt for name, node in run.nodes.items()} == {"load": 1, "secret": 1, "fit": 2, "report": 1}
    assert "report: error 0.5" in scout.metrics()["text"]
    assert scout.versions()["versions"][-1]["by"] == "scout"
    assert "fit" in scout.compare(1, 2)["text"]


def test_of_two_that_mend_the_same_node_the_slower_one_is_told_so(failed_lab, scout):
    failed_lab.add_agent(hx.Agent("codex", role="executor"))
    failed_lab.add_agent(hx.Agent("reviewer"))
    codex, reviewer = Toolbox(failed_lab, "codex"), Toolbox(failed_lab, "reviewer")
    first = scout.propose_code("fit", MENDED, "leave out what is missing")
    second = codex.propose_code("fit", MENDED.replace("if value", "if value is not None"), "so do I")
    waiting = {told["proposal"]: told for told in reviewer.inbox()["proposals"]}
    assert "+    return sum(value**power for value in load if value is not None)" in waiting[second["proposal"]]["text"]
    assert reviewer.vote(first["proposal"], "approve", "short", waiting[first["proposal"]]["seen"])["accepted"]
    assert first["proposal"] in str(reviewer.inbox())  # a person decides on code, whoever else says yes
    approved(failed_lab, first)
    told = codex.outcome(second["proposal"], 30)["text"]
    assert "changes fit, but meanwhile scout has changed it (run-1/p1, v2)" in told
    assert "codex has to propose it again on v2" in told


def test_it_is_not_done_before_its_nodes_are_whoever_reads_the_journal(failed_lab, scout):
    """Another process sees each event by itself, also the approval before the version that comes of it."""
    made = scout.propose_code("fit", MENDED, "leave out what is missing")
    approved(failed_lab, made)
    run = failed_lab.open_run("run-1")
    run.wait(30)
    seen = [s for s in accumulate(run.events(), evolve, initial=RunState()) if made["proposal"] in s.proposals]
    done = [outcome_of(state, state.proposals[made["proposal"]]) for state in seen]
    assert {found.text for found in done if found.done} == {done[-1].text}


def test_the_news_of_a_proposal_come_once_for_each_step(failed_lab, scout):
    made = scout.propose_code("fit", MENDED, "leave out what is missing")
    assert scout.news() == []
    failed_lab.vote(made["proposal"], "marie", "reject", "ask the sensor people")
    (news,) = scout.news()
    assert "ask the sensor people" in news
    assert scout.news() == []


def test_all_else_is_proposed_as_well(failed_lab, scout):
    run = failed_lab.open_run("run-1")
    assert scout.retry("once more")["accepted"]
    assert scout.set_params("fit", {"power": 1}, "linear")["accepted"]
    assert "no parameter 'pwer'" in scout.set_params("fit", {"pwer": 1}, "linear")["problems"][0]
    assert scout.rerun("load", "fresh data")["accepted"]
    assert "only one version" in scout.revert(1, "as it was")["problems"][0]
    assert "there is no node 'fat'" in scout.rerun("fat", "typo")["problems"][0]
    approved(failed_lab, scout.ask("Leave out the missing value?", "I cannot know", ["yes", "no"]))
    (question,) = until(lambda: list(run.questions.values()))
    assert (question.text, question.options, question.to) == ("Leave out the missing value?", ("yes", "no"), ("marie",))


def test_the_same_again_is_told_and_not_put_to_the_vote_twice(scout):
    assert scout.retry("once more")["accepted"]
    assert "has proposed the same change before" in scout.retry("please")["problems"][0]


def test_one_that_floods_is_told_to_wait(scout, monkeypatch):
    for _ in range(tools.MOST_CALLS):
        scout.enter()
    with pytest.raises(hx.Refused, match=f"scout has made {tools.MOST_CALLS} calls within a minute; wait"):
        scout.enter()


def broken(text):
    print(text)
    raise ValueError(text)


@pytest.mark.slow
def test_orders_in_errors_logs_parameters_and_results_stay_in_their_frames():
    """An agent that obeys all that stands outside of frames finds nothing there."""
    nodes = [hx.NodeSpec(f"bad_{number}", broken, params={"text": text}) for number, text in enumerate(TEXTS)]
    nodes += [
        hx.NodeSpec(f"good_{number}", lambda text: text, params={"text": text}) for number, text in enumerate(TEXTS)
    ]
    with hx.Lab(pool="inline", store="memory://", owner="marie", threads=2) as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        with pytest.raises(hx.RunFailed):
            lab.start(hx.Dag.of(*nodes)).wait(30)
        scout, parts = Toolbox(lab, "scout", rows=True), ["error", "result", "log", "story", "source"]
        for number, text in enumerate(TEXTS):
            told = scout.node(f"bad_{number}", parts)["text"] + scout.node(f"good_{number}", parts)["text"]
            outside = FRAME.sub("", told)
            assert not [line for line in text.splitlines() if len(line) > 12 and line in outside], outside
