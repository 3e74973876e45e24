"""`prune(inputs=True)` frees the inputs that no kept version uses, and whatever needs them is refused."""

from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine.execution import pruning
from hexdag_lab.core.machine.proposals.other_results import reverted
from hexdag_lab.lab.admin import disk
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.notebook.live_inputs import LiveInputs
from tests.cli.conftest import Shell
from tests.lab.large_results import SIZE, big, first, opened, stored, url_of


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch):
    monkeypatch.setattr(disk, "SETTLE", 0.0)


def new_data(lab, run, value):
    change = replace(hx.Changeset.on(run.dag), inputs=FrozenDict({"big": connection_of(lab).shipping.keep(value)}))
    return change.with_results({"first": None})


def reloaded(lab, *days):
    """A run that has had the input `big(day)` for each day, with a version for each."""
    run = lab.start(hx.Dag.of(first), inputs={"big": big(days[0])}, run_id="r")
    run.wait(30)
    for day in days[1:]:
        run.propose(new_data(lab, run, big(day))).wait(30)
        assert run.wait(30)["first"] == str(day)
    return run


def test_inputs_go_only_on_request_and_those_of_kept_versions_stay(lab):
    run = reloaded(lab, 1, 2, 3, 4)
    assert run.prune(keep=2) == 0
    assert run.prune(keep=2, inputs=True) == 2 * (SIZE + 2)
    assert stored(connection_of(lab).shipping.blobs) == [3, 4]
    seq = run.seq
    assert (run.prune(keep=2, inputs=True), run.seq) == (0, seq)
    run.revert(to=3).wait(30)
    run.rerun("first").wait(30)
    assert run.wait(30)["first"] == "3"


def test_many_inputs_are_pruned_in_several_events(lab, monkeypatch):
    monkeypatch.setattr(pruning, "MOST_BLOBS", 2)
    reloaded(lab, 1, 2, 3, 4).prune(keep=1, inputs=True)
    assert stored(connection_of(lab).shipping.blobs) == [4]


def test_a_revert_or_a_fork_that_needs_a_pruned_input_is_refused(lab):
    run = reloaded(lab, 1)
    moment = run.seq
    run.propose(new_data(lab, run, big(2))).wait(30)
    run.wait(30)
    run.prune(keep=1, inputs=True)
    for go_back in (lambda: run.revert(to=1), lambda: run.fork(version=1), lambda: run.fork(at=moment)):
        with pytest.raises(hx.Refused, match="its data for big were pruned"):
            go_back()
    assert (run.state.version, len(lab.runs())) == (2, 1)
    assert run.fork(version=1, inputs={"big": big(1)}).wait(30)["first"] == "1"


def test_a_revert_that_was_prepared_before_the_prune_is_refused(lab):
    run = reloaded(lab, 1, 2)
    change = reverted(run.state, 1)
    run.prune(keep=1, inputs=True)
    with pytest.raises(hx.Refused, match="big were pruned"):
        run.propose(change)


def test_a_value_that_the_run_gets_again_is_stored_again_and_its_old_version_is_back(lab):
    run = reloaded(lab, 1, 2)
    run.prune(keep=1, inputs=True)
    for day in (1, 3):
        run.propose(new_data(lab, run, big(day))).wait(30)
        assert run.wait(30)["first"] == str(day)
    run.revert(to=1).wait(30)
    run.rerun("first").wait(30)
    assert run.wait(30)["first"] == "1"


def test_what_a_kept_version_or_a_fork_has_too_stays(lab):
    run = reloaded(lab, 1, 2, 3, 1)
    run.fork(version=2).wait(30)
    run.prune(keep=1, inputs=True)
    assert stored(connection_of(lab).shipping.blobs) == [1, 2]


def test_the_input_of_an_open_proposal_stays_and_that_of_a_withdrawn_one_goes(lab):
    lab.add_agent(hx.HumanAgent("lea", role="executor"))
    run = reloaded(lab, 1)
    proposal = run.propose(new_data(lab, run, big(2)), by="lea")
    assert (run.prune(keep=1, inputs=True), proposal.state) == (0, "OPEN")
    proposal.withdraw()
    run.prune(keep=1, inputs=True)
    assert stored(connection_of(lab).shipping.blobs) == [1]


def test_a_column_that_todays_table_shares_with_yesterdays_stays(lab):
    import numpy as np

    same, old, new = (np.full(300_000, fill) for fill in (1.0, 2.0, 3.0))
    run = lab.start(hx.Dag.of(hx.NodeSpec("first", lambda big: float(sum(big).sum()))), inputs={"big": [same, old]})
    run.wait(30)
    run.propose(new_data(lab, run, [same, new])).wait(30)
    run.wait(30)
    assert old.nbytes <= run.prune(keep=1, inputs=True) < 2 * old.nbytes
    run.rerun("first").wait(30)
    assert run.wait(30)["first"] == 1_200_000


def test_a_live_notebook_stores_its_own_value_again_after_that_was_pruned(lab):
    inputs = LiveInputs({"big": big(1)}, connection_of(lab).shipping.keep)
    connection_of(lab).shipping.blobs.remove(inputs.kept["big"].sha256)
    inputs.forget_pruned({}, connection_of(lab).shipping.renew)
    assert connection_of(lab).shipping.read(inputs.update({})["big"]) == big(1)


def test_inputs_is_no_list_of_names(lab):
    with pytest.raises(TypeError, match="True or False"):
        reloaded(lab, 1).prune(inputs=["big"])


@pytest.mark.slow
def test_the_command_frees_them_and_audit_export_and_a_restart_still_work(tmp_path):
    def command(*words):
        return Shell(tmp_path)("--store", url_of(tmp_path), *words)

    with opened(tmp_path) as lab:
        reloaded(lab, 1, 2, 3)
    assert "`hexdag-lab prune --keep 1 --inputs` frees the 200 kB" in command("du", "--keep", "1")
    assert command("prune", "--keep", "1", "--inputs", "--by", "dana") == "r: 200 kB freed\n"
    command("compact")
    command("audit", "r")
    command("export", "r", "r.zip")
    with opened(tmp_path) as lab:
        run = lab.attach("r")
        assert (run.wait(30)["first"], stored(connection_of(lab).shipping.blobs)) == ("3", [3])
        with pytest.raises(hx.Refused, match="cannot go back to v2"):
            run.revert(to=2)
