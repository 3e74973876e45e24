"""Where an answer meets files, new inputs during its vote, hidden data and other agents."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.answers import answer_notes
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.testing.endpoint import ToolCall, in_turn
from hexdag_lab.worker.steps.scope import AttemptSteps

from .answered import answered, question
from .kit import COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of
from .voters import ask, results_of, total_times, voter, waiting_for

pytestmark = [*COMPUTES, pytest.mark.slow]


@hx.node(params={"first": 1})
def sales(first):
    return sales_of(first, 2, 3)


def test_the_files_of_the_sandbox_are_not_among_those_of_a_result(lab, serve):
    run, _ = answered(lab, serve)
    run.rerun("answer")
    results_of(run)
    assert run.state.nodes["answer"].files.paths == ()
    assert not run.stale


def test_a_result_is_outdated_if_a_file_that_its_code_has_read_changes(serve, tmp_path, pool):
    rate = tmp_path / "data" / "rate.txt"
    rate.parent.mkdir()
    rate.write_text("1")
    code = f"def answer(sales):\n    return len(sales) * int(open({str(rate)!r}).read())\n"
    with hx.Lab(pool=pool, store="memory://") as lab:
        server = add_analyst(lab, serve, python(code), "Three.", sandbox=hx.Sandbox(read=[str(rate.parent)]))
        run = ask(lab)
        values = [results_of(run)["answer"]]
        for text in ("20", "300"):  # the first result is that of a try, and the second is the node's own
            assert not run.stale
            rate.write_text(text)
            assert list(run.stale) == ["answer"]
            run.rerun("answer")
            values.append(results_of(run)["answer"])
    assert (values, len(server.asked)) == ([3, 60, 900], 2)


def test_a_try_does_not_read_and_hash_the_inputs_again(lab, serve, monkeypatch):
    hashed, read_ids = [], AttemptSteps.input_ids.func
    monkeypatch.setattr(AttemptSteps, "input_ids", property(lambda steps: hashed.append(steps) or read_ids(steps)))
    run, _ = answered(lab, serve)
    assert (run.result("answer"), hashed) == (6, [])


def test_the_reasons_reach_the_agent_although_its_node_has_new_inputs(lab, serve):
    server = add_analyst(lab, serve, *total_times(1), *total_times(2), *total_times(3))
    lab.add_agent(voter("silent", False))
    run = lab.start(hx.Dag.of(sales, question()))
    first = waiting_for(run, "dana")
    run.set_params("sales", {"first": 5})

    first.vote("dana", "request_changes", "leave out the returns")
    waiting_for(run, "dana", 2).vote("dana", "request_changes", "count them thrice")
    waiting_for(run, "dana", 3).vote("dana", "approve")

    assert (results_of(run)["answer"], len(server.asked)) == (30, 6)
    assert server.asked[2].prompt.count("leave out the returns") == 1
    assert server.asked[4].prompt.count("count them thrice") == 1


def test_the_owner_is_told_where_to_read_a_hidden_answer(lab, serve):
    add_analyst(lab, serve, *total_times(7))
    add_reviewer(lab, serve)
    run = lab.start(hx.Dag.of(sales, question(preview=False)))
    waiting_for(run, "dana")
    [proposal] = run.state.open_proposals()

    [advice] = [note for note in answer_notes(run.state, proposal, "dana") if "run." in note]

    answer = eval(advice[advice.index("run.") :], {"run": run})
    assert (answer.words, answer.result) == ("Scaled x7.", 42)
    assert advice not in answer_notes(run.state, proposal, "reviewer")


def test_the_card_warns_of_the_agents_other_tools(lab, serve):
    @hx.tool(read_only=True)
    def rate() -> int:
        """Return the rate of exchange."""
        return 3

    add_analyst(lab, serve, ToolCall("rate", {}), python(TOTAL), "Six.", tools=[rate])
    run = ask(lab)
    results_of(run)
    [proposal] = run.state.proposals.values()
    [alert] = CardOutline(run.state, proposal, names_cases=False).alerts
    assert "used rate, which new data will not call again" in alert["headline"]


def test_an_agent_that_watches_an_answered_task_reads_its_result_once(lab, serve):
    add_analyst(lab, serve, *total_times(7001))
    watcher = serve(in_turn({"reason": "nothing to add", "steps": []}))
    lab.add_agent(hx.LLMAgent("watcher", model="scripted", url=watcher.url, watches=["answer"], votes=False))
    results_of(lab.start(hx.Dag.of(sales, question())))
    assert ["42006" in request.prompt for request in watcher.asked] == [True]
