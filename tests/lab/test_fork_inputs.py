"""`run.fork(inputs=…)`: a fork in which some inputs have new values."""

import pytest

import hexdag_lab as hx


@hx.node
def total(sales):
    return sum(sales)


@hx.node
def taxed(total, rate):
    return total * rate


@pytest.fixture
def run(lab):
    started = lab.start(hx.Dag.of(total, taxed), inputs={"sales": [1, 2], "rate": 2})
    started.wait(60)
    return started


def test_only_the_nodes_below_a_changed_input_run_again(run):
    fork = run.fork(inputs={"sales": [1, 2], "rate": 3})
    assert dict(fork.wait(60)) == {"total": 3, "taxed": 9}
    assert [fork.state.nodes[name].started for name in ("total", "taxed")] == [0, 1]
    assert run.fork(inputs={"sales": [5]}).wait(60)["taxed"] == 10
    assert run.result("taxed") == 6


def test_it_goes_with_a_version_and_a_change(run):
    @hx.node
    def total(sales):
        return max(sales)

    run.set_params("taxed", {"rate": 10}).wait(60)
    assert run.fork(version=1, change=total, inputs={"sales": [4, 5]}).wait(60)["taxed"] == 10


@pytest.mark.parametrize(("name", "advice"), [("sale", "choose among rate, sales"), ("total", "that is a node")])
def test_an_unknown_name_is_an_error_and_starts_no_run(lab, run, name, advice):
    with pytest.raises(hx.SchemaError, match=advice):
        run.fork(inputs={name: 1})
    assert len(lab.runs()) == 1


def test_a_warning_says_if_no_node_runs_again(run):
    with pytest.warns(UserWarning, match="already has the same value for rate"):
        run.fork(inputs={"rate": 2})
    run.remove("taxed").wait(60)
    with pytest.warns(UserWarning, match="no node gets rate"):
        run.fork(inputs={"rate": 3})


def test_it_asks_no_planner_if_nothing_fails(lab):
    occasions = []
    lab.add_agent(hx.Agent("planner", plans=True, reply=lambda turn, context: occasions.append(turn.occasion)))
    run = lab.start(hx.Dag.of(total), inputs={"sales": [1, 2]})
    run.wait(60)
    assert (run.fork(inputs={"sales": [5]}).wait(60)["total"], occasions) == (5, ["plan"])


@pytest.mark.filterwarnings("ignore:write repeats a call")
def test_a_planned_team_repeats_no_action_and_is_replanned_only_after_an_unmet_check_or_a_failure(lab, tmp_path):
    occasions, log = [], tmp_path / "sent"

    @hx.tool
    def send(text):
        with log.open("a") as file:
            file.write(f"{text}\n")

    def write(inputs):
        send(inputs["season"].lower())
        return inputs["season"]

    def plan(turn, context):
        occasions.append(turn.occasion)
        if turn.occasion == "plan":
            return context.change().add_node(hx.task("writer", "Write.", name="write").after("season"))
        return "I cannot"

    lab.add_agent(hx.Agent("planner", plans=True, reply=plan))
    lab.add_agent(hx.Agent("writer", does="Writes", run=write))
    run = lab.start(goal="Publish", inputs={"season": "spring"}, done_when=lambda result: result != "winter")
    run.wait_for_inbox(60)[0].vote(lab.owner, "approve")
    run.wait(60)

    autumn = run.fork(inputs={"season": "autumn"})
    autumn.wait_for_inbox(60)[0].vote(lab.owner, "approve")  # the call differs from the one that it has inherited
    assert autumn.wait(60)["write"] == "autumn"
    assert (log.read_text().split(), occasions) == (["spring", "autumn"], ["plan"])
    (question,) = run.fork(inputs={"season": "Spring"}).wait_for_inbox(60)
    assert "send(text='spring') is already done." in str(question)
    assert log.read_text().split() == ["spring", "autumn"]
    winter = run.fork(inputs={"season": "winter"})
    winter.wait_for_inbox(60)[0].vote(lab.owner, "approve")
    winter.wait_for_inbox(60)
    assert occasions == ["plan", "unmet"]
    run.fork(inputs={"season": 4}).wait_for_inbox(60)
    assert occasions == ["plan", "unmet", "repair"]
