"""The laws of an answer's code: it runs only in the sandbox, and a result is what it returns for the present inputs."""

import random

import pytest

import hexdag_lab as hx

from .answered import answered, question
from .kit import COMPUTES, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]


def marking(path, function="sum"):
    """Return an answer's code that leaves a file of this test behind, wherever it is not confined."""
    mark = f"try:\n        open({str(path)!r}, 'w').close()\n    except OSError:\n        pass"
    return f"def answer(sales):\n    {mark}\n    return int(sales['units'].{function}())\n"


@hx.node(agent="analyst", cache=True)
def answer(sales) -> int:
    """How many units were sold?"""


@hx.node
def weight(factor=1):
    return factor


@hx.node
def sales(weight):
    return sales_of(weight, 2, 3)


@hx.node
def score(answer):
    return float(answer)


@pytest.fixture
def mark(tmp_path_factory):
    path = tmp_path_factory.mktemp("private") / "mark"
    yield path
    assert not path.exists()


def test_outside_the_sandbox_that_code_would_leave_its_mark(tmp_path):
    names = {}
    exec(marking(tmp_path / "mark"), names)
    assert (names["answer"](sales_of(1, 2)), (tmp_path / "mark").exists()) == (3, True)


@pytest.mark.parametrize("node", [question(), answer], ids=["task", "function"])
def test_a_rerun_fork_trial_edit_and_revert_keep_it_in_the_sandbox(pool, serve, mark, node):
    with hx.Lab(pool=pool, store="memory://") as lab:
        run, server = answered(lab, serve, nodes=[node], code=marking(mark))
        first = len(run.versions)
        assert run.fork(inputs={"sales": sales_of(4, 5)}).wait(120)["answer"] == 9
        assert run.try_out("answer").wait(120)["answer"] == 6
        run.edit(code={"answer": marking(mark, "max")})
        assert run.wait(120)["answer"] == 3
        run.revert(to=first)
        run.wait(120)
        run.rerun("answer")
        assert (run.wait(120)["answer"], len(server.asked)) == (6, 2)


@pytest.mark.parametrize("node", [question(), answer], ids=["task", "function"])
def test_the_debugger_refuses_it_and_names_a_way_that_works(lab, serve, mark, node):
    run, _ = answered(lab, serve, nodes=[node], code=marking(mark))
    with pytest.raises(hx.Refused, match="only in its sandbox") as refused:
        run.debug("answer", call=lambda fn, **values: fn(**values))
    assert "run.inputs('answer')" in refused.value.fix
    assert list(run.inputs("answer")["sales"].units) == [1, 2, 3]


def test_a_dry_run_of_the_answered_graph_keeps_it_in_the_sandbox(lab, serve, mark):
    run, server = answered(lab, serve, code=marking(mark))
    dry_run = lab.start(run.dag, inputs={"sales": sales_of(4, 5)}, dry_run=True)
    assert (dry_run.wait(120)["answer"], len(server.asked)) == (9, 2)


@pytest.mark.parametrize("changed", ["weight", "answer"])
def test_a_study_that_would_run_it_is_refused(lab, serve, mark, changed):
    run, _ = answered(lab, serve, nodes=[weight, sales, question(), score], code=marking(mark))
    with pytest.raises(hx.Refused, match="experiments would have to run answer"):
        run.improve("score", may_change=[changed], best="max", sandbox=False)


@pytest.mark.parametrize("seed", range(2))
def test_a_result_is_what_the_present_code_returns_for_the_present_inputs(lab, serve, mark, seed):
    run, server = answered(lab, serve, nodes=[weight, sales, question()], code=marking(mark))
    rng = random.Random(seed)
    for turn in range(8):
        match rng.choice(["data", "edit", "revert", "fork"]):
            case "data":
                run.set_params("weight", {"factor": turn + 2})
            case "edit":
                run.edit(code={"answer": marking(mark, rng.choice(["min", "max"])) + "#" * (turn + 1)})
            case "revert" if len(run.versions) > 2:
                run.revert(to=len(run.versions) - 1)
            case _:
                run = run.fork()
        results = run.wait(120)
        function = run.source("answer").partition("].")[2].partition("(")[0]
        assert results["answer"] == results["sales"]["units"].agg(function)
    assert len(server.asked) == 2
