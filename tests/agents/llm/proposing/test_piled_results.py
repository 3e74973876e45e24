"""A model that watches many nodes gets, in one call, all the results that have come meanwhile."""

from __future__ import annotations

import re
import threading
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.prompts.forms import fills_form
from hexdag_lab.testing.endpoint import Misbehaviour
from tests.agents.conftest import NEEDS_MODELS, Serve
from tests.runtime.kit import PATIENCE, open_gate, pass_gate, until

pytestmark = NEEDS_MODELS
NOTHING = {"reason": "nothing to add", "steps": []}


def probe(gate: str = "") -> str:
    if gate:
        pass_gate(gate)
    return "odd"


def inspect(subject: str) -> str:
    """Look closer."""
    return subject


def report(**parts: str) -> list[str]:
    return sorted(set(parts.values()) - {"odd"})


def happened(prompt: str) -> list[str]:
    return sorted(set(re.findall(r"probe_\d+", prompt.partition("What has just happened")[2])))


def inspecting(names: list[str]) -> dict[str, Any]:
    steps = []
    for number, name in enumerate(names, 1):
        steps.append({"do": "add inspect", "name": f"new{number}", "params": {"subject": name}})
        steps.append({"do": "add_edge", "up": f"new{number}", "down": "report"})
    return {"reason": "they are odd", "steps": steps}


@pytest.fixture
def watch(serve: Serve, tmp_path: Any) -> Any:
    """`watch(count, script)`: `count` probes end during the model's first call. Returns the run and later prompts."""
    with hx.Lab(pool="inline", store="memory://", catalog=hx.Catalog(inspect), policy=hx.Majority()) as lab:
        lab.add_agent(hx.Agent("critic", vote=lambda context: True))

        def watch(count: int, script: Any, **options: Any) -> tuple[hx.Run, list[str]]:
            have_ended = threading.Event()

            def answer(prompt: str) -> Any:
                if happened(prompt) != ["probe_0"]:
                    return script(prompt)
                open_gate(tmp_path / "gate")
                have_ended.wait(PATIENCE)
                return NOTHING

            endpoint = serve(answer)
            lab.add_agent(hx.LLMAgent("scout", model="m", url=endpoint.url, votes=False, watches="probe_*", **options))
            gated = {"gate": str(tmp_path / "gate")}
            probes = [hx.NodeSpec(f"probe_{n}", probe, params=gated if n else {}) for n in range(count + 1)]
            run = lab.start(hx.Dag.of(*probes, hx.NodeSpec("report", report).after(*(one.name for one in probes))))
            until(lambda: len(run.state.holds) == count + 1)
            have_ended.set()
            for question in run.wait_for_inbox(3 * PATIENCE):  # after a failure
                question.answer(lab.owner, "go on")
            run.wait(PATIENCE)
            return run, [request.prompt for request in endpoint.asked[1:]]

        yield watch


def test_one_call_gets_them_all_and_its_proposal_answers_all_their_holds(watch: Any) -> None:
    run, prompts = watch(3, lambda prompt: inspecting(happened(prompt)))
    probes = ["probe_1", "probe_2", "probe_3"]
    assert list(map(happened, prompts)) == [probes]
    assert sorted(event.node for event in run.events() if event.kind == "HoldAnswered") == probes
    assert run.result("report") == probes


@pytest.mark.slow
def test_many_results_do_not_push_the_node_that_they_feed_out_of_the_prompt(watch: Any) -> None:
    _, (prompt,) = watch(8, lambda prompt: NOTHING, context_tokens=400)
    assert "more nodes" in prompt
    assert "\n- report [" in prompt


@pytest.mark.slow
def test_an_answer_that_fills_the_form_is_followed_by_another_call(watch: Any) -> None:
    def script(prompt: str) -> Any:
        return inspecting([name for name in happened(prompt) if f"subject='{name}'" not in prompt][:6])

    run, prompts = watch(8, script)
    assert (len(prompts), len(run.result("report"))) == (2, 8)


@pytest.mark.slow
def test_one_result_may_need_several_answers(watch: Any) -> None:
    sites = [f"site{number}" for number in range(8)]
    run, prompts = watch(1, lambda prompt: inspecting([site for site in sites if f"'{site}'" not in prompt][:6]))
    assert (len(prompts), run.result("report")) == (2, sites)


@pytest.mark.slow
def test_one_result_gets_one_call_if_its_answer_has_room_left(watch: Any) -> None:
    _, prompts = watch(1, lambda prompt: inspecting([f"site{number}" for number in range(5)]))
    assert len(prompts) == 1


@pytest.mark.slow
@pytest.mark.parametrize(("results", "calls"), [(1, 3), (4, 4)])
def test_a_model_that_always_fills_the_form_comes_to_rest(watch: Any, results: int, calls: int) -> None:
    names = iter(range(100))
    with pytest.warns(UserWarning, match=f"scout has filled {calls} answers in a row and was not asked again"):
        run, prompts = watch(results, lambda prompt: inspecting([f"n{next(names)}" for _ in range(6)]))
    assert (len(prompts), len(run.result("report"))) == (calls, 6 * calls)
    run.tell("scout", "Propose what is still missing").wait(PATIENCE)
    assert len(run.wait(PATIENCE)["report"]) == 6 * (calls + 1)


@pytest.mark.slow
def test_a_model_that_repeats_its_full_answer_adds_the_work_once(watch: Any) -> None:
    run, _ = watch(1, lambda prompt: inspecting([f"site{number}" for number in range(6)]))
    assert len(run.dag) == len(["probe_0", "probe_1", "report"]) + 6


def test_a_failure_of_that_call_is_one_failure(watch: Any) -> None:
    with pytest.warns(UserWarning, match="scout failed to propose"):
        run, prompts = watch(4, lambda prompt: Misbehaviour(status=401))
    assert (len(prompts), len(run.questions), run.state.suspended) == (1, 1, {})


def test_a_failure_is_no_longer_shown_after_a_valid_answer_without_steps(serve: Serve) -> None:
    endpoint = serve(lambda prompt: Misbehaviour(status=401) if happened(prompt) == ["probe_0"] else NOTHING)
    with hx.Lab(pool="inline", store="memory://", catalog=hx.Catalog(inspect)) as lab:
        lab.add_agent(hx.LLMAgent("scout", model="m", url=endpoint.url, votes=False, watches="probe_*"))
        run = lab.start(hx.Dag.of(hx.NodeSpec("probe_0", probe), hx.NodeSpec("probe_1", probe).after("probe_0")))
        (question,) = run.wait_for_inbox(PATIENCE)
        question.answer(lab.owner, "go on")
        run.wait(PATIENCE)
        assert [happened(request.prompt) for request in endpoint.asked] == [["probe_0"], ["probe_1"]]
        assert not run.state.discussion.failures


@pytest.mark.slow
def test_nothing_piles_up_in_a_recording(watch: Any, tmp_path: Any) -> None:
    _, prompts = watch(3, lambda prompt: NOTHING, record=tmp_path / "answers.jsonl")
    assert sorted(map(happened, prompts)) == [["probe_1"], ["probe_2"], ["probe_3"]]


@pytest.mark.parametrize(
    ("branches", "length", "is_full"), [(1, 1, False), (7, 1, False), (8, 1, True), (1, 3, False), (2, 3, True)]
)
def test_a_form_is_full_if_another_such_branch_would_not_fit(branches: int, length: int, is_full: bool) -> None:
    change = hx.Changeset.on(hx.Dag.of())
    for branch in range(branches):
        for step in range(length):
            above = [f"n{branch}_{step - 1}"] if step else []
            change = change.add_node(hx.NodeSpec(f"n{branch}_{step}", lambda **parts: 1).after(*above))
    assert fills_form(change, most_steps=12, most_new=8) == is_full
