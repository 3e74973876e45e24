"""A study that changes several blocks of a script and its module. A small graph stands for the file's runs."""

from dataclasses import replace

import pytest

from hexdag_lab.core.base.codec import decode, encode
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.regions import failing_place
from hexdag_lab.core.evidence.finding import failed
from hexdag_lab.core.machine.studies.repeats import only_seeds
from hexdag_lab.core.studies.plan_parts import CodeContext, ModelFacts
from tests.lab.study.script_graph import PLAN, graph


def test_an_error_is_placed_in_her_module_and_not_in_a_library_of_that_name():
    trace = 'File "/p/shop/base.py", line 3, in f\nFile "/env/site-packages/sklearn/base.py", line 9, in fit'
    assert failing_place("a.py", trace, ["base.py", "../shop/base.py"]) == "../shop/base.py, line 3"
    assert failing_place("a.py", 'File "/p/database.py", line 3', ["base.py"]) == ""


@pytest.mark.parametrize(("text", "is_only_seeds"), [("Tree(random_state=2)", True), ("Tree(max_depth=2)", False)])
def test_the_rule_for_seeds_reads_modules(text, is_only_seeds):
    old = graph("Tree()")
    assert only_seeds(old, Changeset.between(old, graph(text))) is is_only_seeds


def test_a_secret_is_masked_in_an_indented_block_and_can_keep_its_lines():
    block = "    token = '''made-up\nfor-this-test'''\n    x = 1"
    assert masked_code(block) == '    token = "<hidden>"\n    x = 1'
    assert masked_code(block, keep_lines=True) == '    token = "<hidden>"\n\n    x = 1'


def test_a_plan_wraps_at_words_but_not_within_a_place():
    for count in range(10, 16):
        plan = replace(PLAN, found=(failed("label_leak", "word " * count + "cell 5, line 3 needs the labels"),))
        assert max(map(len, str(plan).splitlines())) <= 80
        assert "cell 5, line 3" in str(plan)
        assert plan.doubts[0] in " ".join(str(plan).split())


def test_the_sentences_of_a_stored_plan_are_read_and_written_as_they_were():
    stored = encode(PLAN) | {"notes": ["a note"], "doubts": ["A doubt."]}
    plan = decode(stored)
    assert (plan.notes, plan.to_dict()["doubts"], encode(plan)) == (("a note",), ("A doubt.",), stored)


def test_a_plan_in_parts_is_stored_flat():
    plan = replace(PLAN, seconds=2.0, context=CodeContext(above="x = 1"), model=ModelFacts(class_name="Ridge"))
    assert list(encode(plan))[-4:] == ["above", "seconds", "files", "model_class"]
    assert decode(encode(plan)) == plan
    assert (plan.context.above, plan.model.class_name, plan.to_dict()["model_class"], plan.first_run.sources) == (
        "x = 1",
        "Ridge",
        "Ridge",
        None,
    )
