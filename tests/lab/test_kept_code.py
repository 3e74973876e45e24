"""A change of parameters keeps a node's stored code and globals, however it is made."""

import importlib
import sys
import warnings
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import DagError
from hexdag_lab.views.session.user_session import edited
from tests.lab.conftest import until

HERE = sys.modules[__name__]
DISCOUNT = 5
LIMIT = 7
NAMES_RELOAD = r"without your edit of DISCOUNT; reload\(offer\)"


def wording() -> str:
    return "off"


@hx.node
def offer(name: Any = "Ann") -> str:
    return f"{name}: {DISCOUNT} % {wording()}"


@hx.node
def formula(text: str = "1") -> int:
    return int(eval(text)) + DISCOUNT


@hx.node
def share(total: int = 1) -> float:
    return total / (DISCOUNT - 5)


@dataclass(frozen=True)
class Customer:
    name: str


def for_bo(dag: hx.Dag) -> hx.NodeSpec:
    return dag.nodes["offer"].but(params={"name": "Bo"})


def replacing(dag: hx.Dag) -> hx.Changeset:
    return hx.Changeset.on(dag).replace_node("offer", for_bo(dag), finished="rerun")


def finished(lab: hx.Lab, *nodes: Any) -> hx.Run:
    run = lab.start(hx.Dag.of(*nodes))
    run.wait()
    return run


WAYS: dict[str, Callable[[hx.Run], Any]] = {
    "set_params": lambda run: run.set_params("offer", {"name": "Bo"}),
    "edit": lambda run: run.edit(params={"offer": {"name": "Bo"}}),
    "replace_node": lambda run: run.propose(replacing(run.dag)),
}


@pytest.mark.parametrize("way", WAYS)
def test_new_parameters_leave_a_draft_out_and_warn(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch, way: str) -> None:
    run = finished(lab, offer)
    stored = run.dag.nodes["offer"]
    monkeypatch.setattr(HERE, "DISCOUNT", 95)
    with pytest.warns(UserWarning, match=NAMES_RELOAD):
        WAYS[way](run).wait()
    assert run.wait()["offer"] == "Bo: 5 % off"
    assert (run.dag.nodes["offer"].code, run.dag.nodes["offer"].blob) == (stored.code, stored.blob)

    run.reload(offer, rerun=True).wait()
    assert run.wait()["offer"] == "Bo: 95 % off"


def test_nothing_is_said_if_the_code_is_as_it_was(lab: hx.Lab) -> None:
    run = finished(lab, offer)
    with warnings.catch_warnings(action="error"):
        run.set_params("offer", {"name": "Bo"}).wait()
    assert run.wait()["offer"] == "Bo: 5 % off"


def test_the_present_value_is_no_change(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = finished(lab, offer.as_node("offer", name="Bo"))
    monkeypatch.setattr(HERE, "DISCOUNT", 95)
    with pytest.raises(DagError, match="no effect"):
        run.set_params("offer", {"name": "Bo"})


def test_a_copy_of_a_node_has_its_stored_helpers(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = finished(lab, offer)
    monkeypatch.setattr(HERE, "wording", lambda: "more")
    with pytest.warns(UserWarning, match="edit of wording"):
        run.propose(run.dag.add_node(for_bo(run.dag).but(name="second"))).wait()
    assert run.wait()["second"] == "Bo: 5 % off"


def test_a_fork_with_new_parameters_has_the_stored_code(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = finished(lab, offer)
    monkeypatch.setattr(HERE, "DISCOUNT", 95)
    with pytest.warns(UserWarning, match=NAMES_RELOAD):
        fork = run.fork(change=replacing(run.dag))
    assert fork.wait()["offer"] == "Bo: 5 % off"


def test_code_behind_a_version_is_kept_too(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = finished(lab, offer.spec.but(version="1"))
    monkeypatch.setattr(HERE, "DISCOUNT", 95)
    run.set_params("offer", {"name": "Bo"}).wait()
    assert run.wait()["offer"] == "Bo: 5 % off"


def test_a_new_class_in_a_parameter_comes_without_the_draft(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = finished(lab, offer)
    monkeypatch.setattr(HERE, "DISCOUNT", 95)
    with pytest.warns(UserWarning, match=NAMES_RELOAD):
        run.set_params("offer", {"name": Customer("Bo")}).wait()
    assert run.wait()["offer"] == "Customer(name='Bo'): 5 % off"


@pytest.mark.parametrize("version", [None, "1"])
def test_a_global_that_a_new_parameter_names_comes_along(lab: hx.Lab, version: str | None) -> None:
    run = finished(lab, formula.spec.but(version=version))
    run.set_params("formula", {"text": "LIMIT"}).wait()
    assert run.wait()["formula"] == 12


@pytest.mark.parametrize("version", [None, "1"])
@pytest.mark.filterwarnings("ignore:this change keeps the stored code of formula")
def test_such_a_global_brings_no_draft(
    pool: str, url: str, monkeypatch: pytest.MonkeyPatch, version: str | None
) -> None:
    with hx.Lab(pool=pool, store=url) as lab:
        run = finished(lab, formula.spec.but(version=version))
        monkeypatch.setattr(HERE, "DISCOUNT", 95)

        run.set_params("formula", {"text": "LIMIT"}).wait()

        assert run.wait()["formula"] == 12
        assert "LIMIT = 7" in run.code()
        assert "DISCOUNT = 5" in run.code()


def test_a_global_that_was_added_counts_as_stored_from_then_on(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = finished(lab, formula)
    monkeypatch.setattr(HERE, "DISCOUNT", 95)
    with pytest.warns(UserWarning, match="without your edit of DISCOUNT;"):
        run.set_params("formula", {"text": "LIMIT"}).wait()
    monkeypatch.setattr(HERE, "LIMIT", 100)

    with pytest.warns(UserWarning, match="without your edit of DISCOUNT, LIMIT;"):
        run.set_params("formula", {"text": "2 * LIMIT"}).wait()

    assert run.wait()["formula"] == 19


def failed(lab: hx.Lab, version: str | None = None) -> hx.Run:
    run = lab.start(hx.Dag.of(share.spec.but(version=version)))
    with pytest.raises(hx.RunFailed):
        run.wait()
    return run


@pytest.mark.parametrize("version", [None, "1"])
def test_the_owners_parameters_for_a_failed_node_take_a_mended_global_along(
    lab: hx.Lab, monkeypatch: pytest.MonkeyPatch, version: str | None
) -> None:
    run = failed(lab, version)
    monkeypatch.setattr(HERE, "DISCOUNT", 7)

    with warnings.catch_warnings(action="error"):
        run.set_params("share", {"total": 10}).wait()

    assert run.wait()["share"] == 5


def test_an_agents_parameters_for_a_failed_node_do_not(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    lab.add_agent(hx.Agent("coach"))
    run = failed(lab)
    monkeypatch.setattr(HERE, "DISCOUNT", 7)

    with pytest.warns(UserWarning, match="without your edit of DISCOUNT"):
        proposal = run.set_params("share", {"total": 10}, by="coach")

    assert proposal.changeset.nodes["share"].new.blob == run.dag.nodes["share"].blob


def test_nor_do_they_bring_an_edited_function(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = failed(lab)
    stored = run.dag.nodes["share"]
    monkeypatch.setattr(HERE, "share", lambda total=1: 0)

    with pytest.warns(UserWarning, match="without your edit of share"):
        run.set_params("share", {"total": 10}).wait()

    assert run.dag.nodes["share"].blob == stored.blob


def test_a_node_of_another_lab_is_stored_again(lab: hx.Lab, tmp_path: Path) -> None:
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/other.db") as other:
        spec = for_bo(finished(other, offer).dag)
    run = finished(lab, formula)
    run.propose(run.dag.add_node(spec)).wait()
    assert run.wait()["offer"] == "Bo: 5 % off"


def test_an_edited_proposal_has_the_code_that_was_proposed(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = finished(lab, offer)
    lab.add_agent(hx.Agent("coach"))
    proposal = run.set_params("offer", {"name": "Bo"}, by="coach")
    monkeypatch.setattr(HERE, "DISCOUNT", 95)
    change = edited(proposal.changeset, run.dag, {"offer"}, {("offer", "name"): "'Cy'"})
    with pytest.warns(UserWarning, match=NAMES_RELOAD):
        run.propose(change).wait()
    assert run.dag.nodes["offer"].blob == proposal.changeset.nodes["offer"].new.blob


def test_a_nodes_proposal_leaves_a_draft_out(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    @hx.node
    def coach() -> None:
        ctx = hx.context()
        spec = ctx.dag.nodes["offer"].but(params={"name": "Bo"})
        ctx.propose(hx.Changeset.on(ctx.dag).replace_node("offer", spec, finished="rerun"))

    run = finished(lab, offer)
    monkeypatch.setattr(HERE, "DISCOUNT", 95)
    run.propose(run.dag.add_node(coach)).wait()
    until(run.inbox)
    (proposal,) = run.inbox()
    assert proposal.changeset.nodes["offer"].new.code == run.versions[0].dag.nodes["offer"].code


def test_an_agents_change_of_a_stage_leaves_a_reloaded_module_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, recwarn: pytest.WarningsRecorder
) -> None:
    file = tmp_path / "kept_prices.py"
    file.write_text("def percent():\n    return 5\n")
    monkeypatch.syspath_prepend(tmp_path)
    prices = importlib.import_module("kept_prices")
    monkeypatch.setitem(sys.modules, "kept_prices", sys.modules.pop("kept_prices"))

    @hx.node(each="customers")
    def greet(name: str, word: str = "Hi") -> str:
        return f"{word} {name}: {prices.percent()} % off"

    def improve(event: Any, context: Any) -> hx.Changeset | None:
        if event.kind != "CaseEnded" or context.dag.nodes["greet"].params:
            return None
        return context.change().replace_node("greet", context.dag.nodes["greet"].but(params={"word": "Dear"}))

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("coach", on_event=improve))
        desk = lab.queue("desk", hx.Dag.of(greet))
        file.write_text("def percent():\n    return 90 + 5\n")
        importlib.reload(prices)
        desk.add({"T1": "Ann"})
        until(desk.inbox)
        assert any("reload" in str(warning.message) for warning in recwarn)
        (change,) = desk.inbox()
        change.vote("dana", "approve")
        change.wait()
        desk.add({"T2": "Bo"})
        assert desk.wait()["greet"]["T2"] == "Dear Bo: 5 % off"


@dataclass
class Terms:
    level: int = 1

    def discount(self) -> int:
        return DISCOUNT * self.level


def test_an_object_in_another_parameter_keeps_its_stored_class(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = finished(lab, hx.NodeSpec("offer", lambda terms, name="Ann": terms.discount(), params={"terms": Terms()}))
    monkeypatch.setattr(HERE, "DISCOUNT", 95)
    with pytest.warns(UserWarning, match="without your edit of Terms; .* a new object"):
        run.set_params("offer", {"name": "Bo"}).wait()
    assert run.wait()["offer"] == 5

    run.set_params("offer", {"terms": Terms()}).wait()
    assert run.wait()["offer"] == 95


def test_an_object_that_was_changed_in_place_is_a_new_value(lab: hx.Lab) -> None:
    run = finished(lab, hx.NodeSpec("offer", lambda terms: terms.discount(), params={"terms": Terms()}))
    terms = run.dag.nodes["offer"].params["terms"]
    terms.level = 2
    run.set_params("offer", {"terms": terms}).wait()
    assert run.wait()["offer"] == 10


def test_a_node_that_parses_text_has_read_no_file(lab):
    def is_python():
        import ast

        try:
            return bool(ast.parse("not Python at all"))
        except SyntaxError:
            return False

    run = lab.start(hx.Dag.of(is_python))
    run.wait(60)
    assert "It reads" not in run.code()
