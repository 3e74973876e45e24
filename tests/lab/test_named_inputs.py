"""`NodeSpec(inputs=…)` names the node or the run's input that fills a parameter."""

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.codec import decode, encode


def join(left, right):
    return f"{left} {right}"


@hx.node(each="words")
def shout(word):
    return word.upper()


LOUD = hx.NodeSpec("loud", shout, inputs={"words": "makers"})
BOTH = hx.NodeSpec("both", join, inputs={"left": "topic", "right": "loud"})
DAG = hx.Dag.of(LOUD, BOTH, hx.NodeSpec("left", lambda: "not this"))


def test_parameters_get_what_they_name_also_in_a_fork_and_in_the_exported_module():
    assert DAG.inputs == ("makers", "topic")
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(DAG, inputs={"makers": ["a"], "topic": "pumps"})
        assert run.wait(30)["both"] == "pumps ['A']"
        assert run.fork().wait(30)["both"] == "pumps ['A']"
        assert 'hx.NodeSpec("both", join, inputs={"left": "topic", "right": "loud"})' in run.code()
        with pytest.raises(hx.UnboundParameter, match="input 'makers' is missing"):
            lab.start(DAG, inputs={"topic": "pumps"})


def test_they_are_stored_and_count_for_the_digest():
    assert decode(encode(BOTH)).digest == BOTH.digest != BOTH.but(inputs={}).digest


@pytest.mark.parametrize("wrap", [lambda fn: fn, hx.node(name="both")])
def test_new_code_keeps_those_whose_parameters_it_has(wrap):
    assert DAG.replace_node("both", wrap(lambda left: left)).nodes["both"].inputs == {"left": "topic"}


@pytest.mark.parametrize("inputs", [["loud"], {"left": 1}, {"middle": "loud"}, {"left": "loud", "right": "loud"}])
def test_wrong_ones_are_refused(inputs):
    with pytest.raises(hx.DagError, match="both: "):
        hx.Dag.of(LOUD, hx.NodeSpec("both", join, inputs=inputs))


def test_they_outlast_each_way_to_change_a_map():
    @hx.node(name="loud", each="words")
    def repeat(word, times=2):
        return word * times

    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(DAG, inputs={"makers": ["a"], "topic": "pumps"})
        run.wait(30)
        assert run.try_out(repeat).wait(30)["loud"] == ["aa"]
        run.reload(repeat, rerun=True).wait(30)
        assert run.wait(30)["both"] == "pumps ['aa']"
        run.set_params("loud", {"times": 3}).wait(30)
        assert run.wait(30)["both"] == "pumps ['aaa']"
        run.rewrite("loud", "def repeat(word, times):\n    return times", rerun=True).wait(30)
        assert run.wait(30)["both"] == "pumps [3]"
