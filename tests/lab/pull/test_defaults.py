"""A tuned value stands in the file once, and editing it there counts."""

import pytest

from tests.lab.pull.conftest import FIT, NEW, OLD, PIPELINE

AS_0_2_PULLED = PIPELINE.replace("retries=2", 'retries=2, params={"depth": 6}')


@pytest.fixture
def tuned(folder):
    run = folder.start()
    folder.approve(run.set_params("fit", {"depth": 6}))
    return folder


@pytest.mark.slow
def test_a_later_value_and_later_code_replace_the_pulled_ones(tuned):
    tuned.pulled()
    tuned.approve(tuned.run.set_params("fit", {"depth": 7}))
    tuned.pulled()
    assert tuned.text == PIPELINE.replace("depth=1", "depth=7")
    tuned.rewrite("fit", FIT.replace("depth=1", "depth=2"))
    tuned.pulled()
    assert tuned.text == PIPELINE.replace("depth=1", "depth=7").replace(OLD, NEW)


@pytest.mark.slow
def test_a_value_reaches_a_function_that_she_has_edited(tuned):
    tuned.edit(OLD, NEW)
    tuned.run.pull(tuned.file)
    assert tuned.text == PIPELINE.replace("depth=1", "depth=6").replace(OLD, NEW)
    assert tuned.run.pull(tuned.file) == ""


def test_her_own_edit_of_the_tuned_default_is_a_conflict(tuned):
    tuned.edit("depth=1", "depth=2")
    assert "depth of fit is 2 in the file and 6 in the run" in tuned.refusal()


@pytest.mark.slow
def test_a_reload_runs_nothing_after_the_pull_and_follows_an_edit_of_the_default(tuned):
    run = tuned.run
    tuned.pulled()
    before = run.dag.digest
    run.reload(tuned.module().fit).wait(30)
    assert run.dag.digest == before
    tuned.edit("depth=6", "depth=100")
    tuned.approve(run.reload(tuned.module().fit, rerun=True))
    assert run.result("fit") == 112


@pytest.mark.slow
def test_a_file_that_0_2_pulled_stays_until_its_value_changes(tuned):
    tuned.file.write_text(AS_0_2_PULLED)
    assert tuned.pulled() == ""
    tuned.approve(tuned.run.set_params("fit", {"depth": 7}))
    tuned.pulled()
    assert tuned.text == PIPELINE.replace("depth=1", "depth=7")


def test_an_edit_of_an_overridden_default_gets_a_word(folder):
    run = folder.start(AS_0_2_PULLED)
    folder.edit("depth=1", "depth=100")
    with pytest.warns(UserWarning, match="fit: the new default of depth has no effect"):
        run.pull(folder.file)
    with pytest.warns(UserWarning, match="fit: the new default of depth has no effect"):
        run.reload(folder.module().fit).wait(30)
    folder.edit("depth=100", "depth=200")
    with pytest.warns(UserWarning, match="fit: the new default of depth has no effect"):
        folder.lab.start(folder.module().dag).wait(30)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("fit, report)", 'fit, report, fit.as_node("other"))'),
        ("math.floor(fit)", "math.floor(fit)\n\n\n@hx.node\ndef again():\n    return fit([1])"),
        ("retries=2", "when=lambda depth: depth > 0"),
        (OLD, "    return fit([]) + 1 if load else depth\n"),
        ("depth=1", "depth=SCALE"),
    ],
    ids=["shared", "called", "callback", "recursive", "no literal"],
)
def test_a_default_that_others_rely_on_stays(folder, old, new):
    text = PIPELINE.replace(old, new)
    run = folder.start(text.replace("fit, report)", "fit, report, again)") if "again" in text else text)
    folder.approve(run.set_params("fit", {"depth": 6}))
    folder.pulled()
    assert 'params={"depth": 6}' in folder.text
    assert "depth=6" not in folder.text


@pytest.mark.slow
def test_a_function_that_becomes_shared_gets_its_default_back(tuned):
    original = tuned.module().fit
    other = original.as_node("other")
    tuned.approve(tuned.run.propose(tuned.run.dag.add_node(other)))
    tuned.edit("depth=1", "depth=6")
    tuned.pulled()
    assert 'params={"depth": 6})\ndef fit(load, depth=1):' in tuned.text
