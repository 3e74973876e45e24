"""An answered node stays the task that it was, and only a note or a new question asks its agent again."""

import threading
import time
import warnings

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.prompts.context import node_line
from hexdag_lab.core.dag.code_change import same_graph
from hexdag_lab.core.dag.tasks import task_of, tasks_for
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.lab.lab import connection_of
from tests.cli.conftest import Shell
from tests.runtime.kit import until

from .answered import LARGEST, WORDS, answered, explained, question
from .kit import APPROVE, COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]


def is_wanted():
    return True


def fall_back(error):
    return -1


def kinds_of_steps(run):
    return [step.kind for step in run.steps("answer")]


def test_it_keeps_its_question_options_and_conversation_also_in_a_fork_and_after_a_rerun(pool, serve):
    options = {"preview": False, "retries": 2, "timeout": 90, "when": is_wanted, "on_error": fall_back}
    with hx.Lab(pool=pool, store="memory://") as lab:
        run, server = answered(lab, serve, nodes=[question(optional=True, **options)])
        fork = run.fork()
        for one in (run, fork):
            assert kinds_of_steps(one) == ["model", "tool", "model"]
            one.rerun("answer")
            assert one.wait(120)["answer"] == 6
            assert one.dag.nodes["answer"].with_answer(None).digest == run.version(1).dag.nodes["answer"].digest
            assert one.dag.nodes["answer"].hides_result
            assert task_of(one.dag.nodes["answer"]) == ("analyst", "Units sold", "How many units were sold?")
            assert (one.source("answer"), explained(one)) == (TOTAL, (WORDS, ""))
            assert kinds_of_steps(one) == ["model", "tool", "model"]
        assert len(run.calls) == len(server.asked) == 2


def test_a_fork_has_the_conversation_from_before_its_parent_was_asked_again(lab, serve):
    run, _ = answered(lab, serve, "Six.")
    fork = run.fork()
    run.steer("answer", "Say it shorter")
    run.wait(120)
    assert "Say it shorter" in str(run.conversation("answer"))
    assert "Say it shorter" not in str(fork.conversation("answer"))
    assert WORDS in str(fork.conversation("answer"))
    lab.delete(run.id)
    assert fork.steps("answer") == []


def test_it_outlives_its_agent_a_restart_gc_and_an_export(serve, tmp_path):
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/.hexdag/lab.db") as lab:
        _, server = answered(lab, serve, run_id="r")
    shell, first, second = Shell(tmp_path), f"sqlite:///{tmp_path}/.hexdag/lab.db", f"sqlite:///{tmp_path}/other/lab.db"
    shell("--store", first, "gc", "--older-than", "0")
    shell("--store", first, "export", "r", "r.hexdag")
    (tmp_path / "other").mkdir()
    (tmp_path / "other/key").write_bytes((tmp_path / ".hexdag/key").read_bytes())
    shell("--store", second, "import", "r.hexdag")
    for store in (first, second):
        with hx.Lab(pool="inline", store=store) as lab:
            run = lab.attach("r")
            assert explained(run) == (WORDS, "")
            assert WORDS in str(run.conversation("answer"))
            assert run.fork(inputs={"sales": sales_of(4, 5)}).wait(120)["answer"] == 9
    assert len(server.asked) == 2


def test_its_code_runs_and_can_be_edited_although_its_agent_has_left(lab, serve):
    run, _ = answered(lab, serve)
    connection_of(lab).command(run.id, ms.Leave(time.time(), "analyst", "dana"))
    run.rerun("answer")
    assert run.wait(120)["answer"] == 6
    run.edit(code={"answer": LARGEST})
    assert run.wait(120)["answer"] == 3


def test_a_script_that_starts_its_run_again_keeps_the_answer(lab, serve):
    run, _ = answered(lab, serve)
    assert same_graph(run.dag, hx.Dag.of(question()))


def test_the_explanation_of_an_answer_in_words_alone_is_its_result(lab, serve):
    add_analyst(lab, serve, "I cannot tell.")
    run = lab.start(goal="Why?", inputs={"sales": sales_of(1)})
    assert run.wait(120)["answer"] == run.explanation("answer") == "I cannot tell."


def test_a_node_that_no_agent_has_answered_has_no_explanation(lab):
    run = lab.start(hx.Dag.of(is_wanted))
    run.wait(120)
    with pytest.raises(hx.Refused, match="no agent has answered is_wanted"):
        run.explanation("is_wanted")
    with pytest.raises(hx.UnknownNode, match="is_wanted"):
        run.explanation("wanted")


def test_each_note_asks_the_agent_again_and_counts_as_read(lab, serve):
    run, server = answered(lab, serve, "Six.", python(LARGEST), "At most three.")
    with warnings.catch_warnings():
        warnings.simplefilter("error", UserWarning)
        run.steer("answer", "Say it shorter")
        assert (run.wait(120)["answer"], explained(run)) == (6, ("Six.", ""))
        assert TOTAL.strip() in server.asked[2].prompt
        run.steer("answer", "Give the largest instead")
        assert (run.wait(120)["answer"], explained(run)) == (3, ("At most three.", ""))
        run.rerun("answer")
        assert run.wait(120)["answer"] == run.fork().wait(120)["answer"] == 3
    assert len(server.asked) == 5


def test_a_note_during_the_vote_ends_the_answer_and_is_read(lab, serve):
    server = add_analyst(lab, serve, python(TOTAL), WORDS, python(LARGEST), "At most three.")
    is_noted = threading.Event()
    reviewer = serve(lambda prompt: is_noted.wait(120) and APPROVE)
    lab.add_agent(hx.LLMAgent("reviewer", model="scripted", url=reviewer.url))
    run = lab.start(hx.Dag.of(question()), inputs={"sales": sales_of(1, 2, 3)})
    until(lambda: reviewer.asked, seconds=120)
    run.steer("answer", "Give the largest instead")
    is_noted.set()
    assert (run.wait(120)["answer"], explained(run)) == (3, ("At most three.", ""))
    assert [proposal.state for proposal in run.proposals.values()] == ["SUPERSEDED", "APPLIED", "APPLIED"]
    assert len(server.asked) == 4


@pytest.mark.parametrize("way", ["set_params", "replace_node"])
def test_a_new_question_asks_the_agent_again_with_its_code(lab, serve, way):
    run, server = answered(lab, serve, python(LARGEST), "At most three.")
    if way == "set_params":
        run.set_params("answer", {"task": "And the largest sale?"})
    else:
        new_task = hx.task("analyst", "And the largest sale?")
        run.propose(hx.Changeset.on(run.dag).replace_node("answer", new_task, finished="rerun"))
    assert (run.wait(120)["answer"], explained(run)) == (3, ("At most three.", ""))
    assert TOTAL.strip() in server.asked[2].prompt


def test_a_new_title_asks_nobody(lab, serve):
    run, server = answered(lab, serve)
    run.set_params("answer", {"title": "Total"})
    assert (run.wait(120)["answer"], explained(run), len(server.asked)) == (6, (WORDS, ""), 2)


def test_a_reload_keeps_the_answer_unless_the_docstring_is_new(lab, serve):
    @hx.node(agent="analyst")
    def answer(sales) -> int:
        """How many units were sold?"""

    run, server = answered(lab, serve, python(LARGEST), "At most three.", nodes=[answer])
    run.reload(answer, rerun=True)
    assert (run.wait(120)["answer"], len(server.asked)) == (6, 2)

    @hx.node(agent="analyst")
    def answer(sales) -> int:
        """And the largest sale?"""

    run.reload(answer, rerun=True)
    assert run.wait(120)["answer"] == 3
    assert TOTAL.strip() in server.asked[2].prompt


def test_a_planner_repairs_it_with_a_new_question_and_needs_no_person(lab, serve):
    step = {"do": "set_param", "name": "answer", "param": "task", "value": "Add up the column pieces."}
    planner = serve(
        lambda prompt: {"reason": "as needed", "steps": [step] if "[failed]" in prompt else []},
    )
    lab.add_agent(hx.LLMAgent("planner", model="scripted", url=planner.url, plans=True, votes=False))
    add_reviewer(lab, serve)
    repair = python(TOTAL.replace("units", "pieces"))
    add_analyst(lab, serve, python(TOTAL), WORDS, repair, "Nine pieces.", votes=False)
    run = lab.start(hx.Dag.of(question()), inputs={"sales": sales_of(1, 2, 3)}, policy=hx.Majority())
    run.wait(120)
    fork = run.fork(inputs={"sales": sales_of(4, 5).rename(columns={"units": "pieces"})})
    assert fork.wait(120)["answer"] == 9
    assert "a rerun only runs the same code" in planner.asked[-1].prompt
    assert "a rerun only runs the same code" not in node_line(run.at(1).state, "answer")


def test_it_still_counts_among_the_tasks_of_its_agent(lab, serve):
    run, _ = answered(lab, serve)
    assert tasks_for(["analyst"], run.dag.nodes) == ["answer"]
