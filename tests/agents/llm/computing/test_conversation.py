"""How the conversation of an agent that computes leads to an answer."""

import json
import os
import threading

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ToolCall, in_turn
from hexdag_lab.worker.sandbox.scratch import SandboxFault, Scratch
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of
from tests.agents.llm.computing.talks import ask, images_in, latest
from tests.runtime.kit import until

pytestmark = [*COMPUTES, pytest.mark.filterwarnings("error::UserWarning")]
DOUBLE = "def answer(sales):\n    return 2 * int(sales['units'].sum())\n"
BROKEN = "def answer(sales):\n    return sales['gone']\n"
CONSTANT = "def answer(sales):\n    return 6\n"
SEND_BACK = {"reason": "it counts each unit twice", "decision": "request_changes"}


def answer_of(run):
    return run.dag.nodes["answer"].answer


@pytest.fixture
def sandbox_runs(monkeypatch):
    """The texts that have run as tries, on threads."""
    texts = []
    run_cell = Scratch.run_cell
    monkeypatch.setattr(Scratch, "run_cell", lambda self, source: texts.append(source) or run_cell(self, source))
    return texts


# -- the function


def test_the_model_sees_plain_text_and_its_chart_once(lab, serve):
    code = """import matplotlib.pyplot as plt
def answer(sales):
    figure, axes = plt.subplots()
    axes.plot(sales.units)
    return {"chart": figure}
print('say "a"\\nb')
answer(sales)
plt.show()"""
    analyst = add_analyst(lab, serve, python(code), "A chart.")
    assert isinstance(ask(lab).wait(60)["answer"]["chart"], hx.Picture)
    assert latest(analyst.asked[1], "tool").startswith('<untrusted from="run_python">\nsay "a"\nb\n')
    assert images_in(analyst.asked[1]) == 1


@pytest.mark.parametrize(
    ("code", "told"),
    [
        ("clean = sales.dropna()\ndef answer(sales):\n    return len(clean)", "only as its parameters"),
        ("def answer(df):\n    return len(df)", "df is no input"),
        ("def answer(sales):\n    return 1\n1 / 0", "ZeroDivisionError"),
    ],
)
def test_a_function_that_does_not_work_alone_is_no_answer(lab, serve, code, told):
    with_default = "def answer(sales, factor=2):\n    return factor * len(sales)"
    analyst = add_analyst(lab, serve, python(code), "Done.", python(with_default), "Six.")
    assert ask(lab).wait(60)["answer"] == 6
    assert told in latest(analyst.asked[1], "tool")
    assert "no working function" in latest(analyst.asked[2], "user")


# -- the answer


def test_the_last_function_that_worked_is_the_answer(lab, serve):
    analyst = add_analyst(lab, serve, python(BROKEN), [python(DOUBLE), python(TOTAL)], python("1 / 0"), "Six.")
    run = ask(lab)
    assert run.wait(60)["answer"] == 6
    assert (run.source("answer"), run.explanation("answer"), len(analyst.asked)) == (TOTAL, "Six.", 4)


@pytest.mark.parametrize("failure", [BROKEN, "def answer(sales:", DOUBLE + "1 / 0"])
def test_after_a_later_failure_the_model_is_told_which_function_stands(lab, serve, failure):
    analyst = add_analyst(lab, serve, python(TOTAL), python(failure), "Twelve.", "Six.")
    run = ask(lab)
    assert run.wait(60)["answer"] == 6
    assert run.explanation("answer") == "Six."
    assert TOTAL in latest(analyst.asked[3], "user")


def test_the_last_call_has_no_tools_and_says_which_function_stands(lab, serve):
    analyst = add_analyst(lab, serve, python(TOTAL), python(BROKEN), "Six.", calls=3)
    assert ask(lab).wait(60)["answer"] == 6
    assert ["tools" in request.body for request in analyst.asked] == [True, True, False]
    assert TOTAL in latest(analyst.asked[2], "user")


def test_a_send_back_renews_the_calls_and_replays_for_free(lab, serve, sandbox_runs):
    analyst = add_analyst(lab, serve, python(DOUBLE), "Twelve.", python(TOTAL), "Six.", calls=2)
    reviewer = add_reviewer(lab, serve, SEND_BACK, APPROVE)
    run = ask(lab)
    assert run.wait(60)["answer"] == 6
    assert ["tools" in request.body for request in analyst.asked] == [True, False, True, False]
    assert SEND_BACK["reason"] in latest(analyst.asked[2], "user")
    assert (sandbox_runs, len(reviewer.asked), run.state.calls["analyst"].calls) == ([DOUBLE, TOTAL], 2, 4)


@pytest.mark.slow
def test_a_send_back_below_a_large_result_replays_too(serve, pool):
    def sales():
        import pandas as pd

        return pd.DataFrame({"units": [1] * 300_000})

    with hx.Lab(pool=pool, store="memory://") as lab:
        analyst = add_analyst(lab, serve, python(DOUBLE), "Twice.", python(TOTAL), "Once.")
        reviewer = add_reviewer(lab, serve, SEND_BACK, APPROVE)
        run = lab.start(
            hx.Dag.of(hx.NodeSpec("sales", sales), hx.task("analyst", "Sum.", name="answer").after("sales"))
        )
        assert run.wait(120)["answer"] == 300_000
    assert (len(analyst.asked), len(reviewer.asked)) == (4, 2)


# -- no function


def test_without_a_function_the_words_are_the_result_after_one_reminder(lab, serve):
    analyst = add_analyst(lab, serve, python("1 / 0"), "Many.", "Really many.")
    run = ask(lab)
    assert run.wait(60)["answer"] == "Really many."
    assert (answer_of(run).source, len(analyst.asked)) == ("", 3)


def test_a_model_without_calls_left_is_not_reminded(lab, serve):
    add_analyst(lab, serve, python("1"), "Many.", calls=2)
    assert ask(lab).wait(60)["answer"] == "Many."


def test_words_have_to_fit_the_return_annotation(lab, serve):
    def count(sales) -> int:
        """Count the units."""

    add_analyst(lab, serve, "Six.", "6", "Six.")
    dag, inputs = hx.Dag.of(hx.NodeSpec("count", count, agent="analyst")), {"sales": sales_of(6)}
    assert lab.start(dag, inputs=inputs).wait(60)["count"] == 6
    with pytest.raises(hx.RunFailed, match=r"defined no function.*return type int"):
        lab.start(dag, inputs=inputs).wait(60)


def test_words_alone_change_only_the_words(lab, serve):
    analyst = add_analyst(lab, serve, python(TOTAL), "There are six units.", "Six.")
    run = ask(lab)
    run.wait(60)
    run.steer("answer", "Say it shorter")
    assert run.wait(60)["answer"] == 6
    assert (run.source("answer"), run.explanation("answer"), len(analyst.asked)) == (TOTAL, "Six.", 3)


def sales(units: int, column: str = "units"):
    return sales_of(units).rename(columns={"units": column})


def start_below_sales(lab):
    task = hx.task("analyst", "How many units?", name="answer").after("sales")
    return lab.start(hx.Dag.of(hx.NodeSpec("sales", sales, params={"units": 111}), task))


def test_asked_again_the_model_sees_the_present_value_and_no_earlier_try(lab, serve):
    analyst = add_analyst(lab, serve, python(DOUBLE), "It is 222.", python(DOUBLE), "It is 888.")
    run = start_below_sales(lab)
    run.wait(60)
    run.set_params("sales", {"units": 444})
    run.wait(60)
    run.steer("answer", "Explain the present result")
    assert run.wait(60)["answer"] == 888
    assert ">888<" in analyst.asked[2].prompt
    assert ">888<" in latest(analyst.asked[3], "tool")


def test_words_do_not_replace_code_that_fails(lab, serve):
    analyst = add_analyst(lab, serve, python(TOTAL), "Some.")
    run = start_below_sales(lab)
    run.wait(60)
    run.set_params("sales", {"column": "pieces"})
    with pytest.raises(hx.RunFailed):
        run.wait(60)
    run.steer("answer", "Repair it")
    with pytest.raises(hx.RunFailed, match="has not repaired it"):
        run.wait(60)
    assert "KeyError" in analyst.asked[2].prompt
    assert len(analyst.asked) == 4


def test_a_model_that_copies_its_numbers_is_told_once_and_the_answer_records_it(lab, serve):
    analyst = add_analyst(lab, serve, python(CONSTANT), python(CONSTANT + "# sure"), "Six.")
    run = ask(lab)
    run.wait(60)
    assert analyst.asked[2].prompt.count("reads none of its inputs") == 1
    assert answer_of(run).reads_no_input


# -- other tools


def test_other_tools_and_actions_are_recorded_and_carried_over(lab, serve):
    @hx.tool(read_only=True)
    def rate() -> int:
        return 2

    @hx.tool
    def mail(to: str) -> str:
        return "sent"

    calls = [ToolCall("rate"), ToolCall("mail", {"to": "ada"}), python(TOTAL)]
    analyst = add_analyst(lab, serve, calls, "Six units.", "Six.", tools=[rate, mail])
    run = ask(lab)
    run.wait(60)
    run.steer("answer", "Shorter")
    run.wait(60)
    answer = answer_of(run)
    assert (answer.words, answer.other_tools, answer.reads_no_input) == ("Six.", ("mail", "rate"), False)
    assert answer.actions == ('mail({"to":"ada"})',)
    assert answer.actions[0] in analyst.asked[2].prompt


def test_the_user_is_warned_of_an_own_tool_that_never_worked(lab, serve):
    @hx.tool(read_only=True)
    def rate() -> int:
        raise KeyError("EUR")

    add_analyst(lab, serve, ToolCall("rate"), python(TOTAL), "Six.", tools=[rate])
    with pytest.warns(UserWarning, match="each of its calls of rate has raised"):
        ask(lab).wait(60)


# -- as for any task


def test_a_fault_of_the_machine_fails_the_task_and_never_reaches_the_model(lab, serve, monkeypatch):
    def fail(self, source):
        raise SandboxFault("the disk is gone")

    analyst = add_analyst(lab, serve, python(TOTAL), python(TOTAL), "Six.")
    with monkeypatch.context() as patch:
        patch.setattr(Scratch, "run_cell", fail)
        run = ask(lab)
        with pytest.raises(hx.RunFailed, match="the disk is gone"):
            run.wait(60)
    run.steer("answer", "Go on")
    assert run.wait(60)["answer"] == 6
    assert not any("the disk" in request.prompt for request in analyst.asked)


def test_a_note_during_the_work_comes_with_the_next_request(lab, serve):
    is_asked, is_noted = threading.Event(), threading.Event()
    answers = in_turn(python(TOTAL), python(DOUBLE), "Twelve.")

    def script(prompt):
        is_asked.set()
        is_noted.wait(60)
        return answers(prompt)

    analyst = serve(script)
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=analyst.url, python=True))
    run = ask(lab)
    assert is_asked.wait(60)
    run.steer("answer", "Count twice")
    is_noted.set()
    assert run.wait(60)["answer"] == 12
    assert ["Count twice" in request.prompt for request in analyst.asked] == [False, True, True]


def test_a_note_during_the_vote_goes_to_the_same_conversation(lab, serve, sandbox_runs):
    analyst = add_analyst(lab, serve, python(TOTAL), "Six.", python(DOUBLE), "Twelve.")
    run = lab.start(goal="How many?", inputs={"sales": sales_of(6)}, policy=hx.OwnerDecides())
    run.wait_for_inbox(60)
    run.steer("answer", "Count twice")
    until(lambda: [proposal for proposal in run.inbox() if proposal.reason == "Twelve."])[0].vote("dana", "approve")
    assert run.wait(60)["answer"] == 12
    assert (sandbox_runs, len(analyst.asked)) == ([TOTAL, DOUBLE], 4)


def test_a_recording_is_rehearsed_without_the_model(lab, serve, tmp_path):
    tape = tmp_path / "tape.jsonl"
    add_analyst(lab, serve, python(TOTAL), "Six.", record=tape)
    ask(lab).wait(60)
    with hx.Lab(pool="inline", store="memory://") as other_lab:
        unused = add_analyst(other_lab, serve, "Never.", rehearse=tape)
        run = ask(other_lab)
        assert (run.wait(60)["answer"], run.explanation("answer"), unused.asked) == (6, "Six.", [])


@pytest.mark.parametrize("limit", [{"tokens": 50}, {"cost": 0.001, "price": (1000, 1000)}])
def test_the_agents_limits_hold(lab, serve, limit):
    analyst = add_analyst(lab, serve, python(TOTAL), "Six.", **limit)
    with pytest.raises(hx.RunFailed, match=next(iter(limit))):
        ask(lab).wait(60)
    assert not analyst.asked


def test_in_a_full_context_the_prints_are_cut(lab, serve):
    refusal = {
        "error": {"message": "This model's maximum context length is 1000 tokens", "code": "context_length_exceeded"}
    }
    too_long = Misbehaviour(status=400, body=json.dumps(refusal).encode())
    answers = in_turn(python("print('x' * 10**6)\n" + TOTAL), "Six.")
    analyst = serve(lambda prompt: too_long if len(prompt) > 4000 else answers(prompt))
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=analyst.url, python=True))
    with pytest.warns(UserWarning, match="too long for the model's context"):
        assert ask(lab).wait(60)["answer"] == 6
    assert "characters are cut" in analyst.asked[1].prompt
    assert "This result was shortened" in analyst.asked[-1].prompt


@pytest.mark.slow
@pytest.mark.dask
def test_after_a_kill_no_try_runs_again_and_no_call_is_paid_again(serve, tmp_path):
    witness, crashed = tmp_path / "witness", tmp_path / "crashed"

    @hx.tool(read_only=True)
    def crash() -> str:
        if not crashed.exists():
            crashed.touch()
            os._exit(9)
        return "back"

    mark = f"open({str(witness)!r}, 'a').write('try ')\n"
    with hx.Lab(store=f"sqlite:///{tmp_path}/lab.db", workers=1) as lab:
        answers = python(mark), python(mark + TOTAL), ToolCall("crash"), "Six."
        analyst = add_analyst(lab, serve, *answers, tools=[crash], sandbox=False)  # so that a try can leave a mark
        run = ask(lab)
        assert run.wait(200)["answer"] == 6
        assert run.state.calls["analyst"].calls == 4
    assert (crashed.exists(), witness.read_text(), len(analyst.asked)) == (True, "try try ", 4)


@pytest.mark.slow
def test_after_a_restart_of_the_lab_a_send_back_replays_for_free(serve, tmp_path, sandbox_runs):
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": "dana"}
    with hx.Lab(**options) as lab:
        analyst = add_analyst(lab, serve, python(DOUBLE), "Twelve.", python(TOTAL), "Six.")
        run = lab.start(goal="How many?", inputs={"sales": sales_of(6)}, policy=hx.OwnerDecides())
        run.wait_for_inbox(60)
    with hx.Lab(**options) as lab:
        run = lab.attach(run.id)
        run.wait_for_inbox(60)[0].vote("dana", "request_changes", "count once")
        run.wait_for_inbox(60)[0].vote("dana", "approve")
        assert run.wait(60)["answer"] == 6
    assert (sandbox_runs, len(analyst.asked)) == ([DOUBLE, TOTAL], 4)
