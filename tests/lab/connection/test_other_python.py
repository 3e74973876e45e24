"""Bytecode of another minor version of Python cannot run here. It is packed again if its function is unchanged."""

import sys
from contextlib import contextmanager

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.dag.code.identity import content_digest
from hexdag_lab.pickling import older_python, ship
from hexdag_lab.worker.steps import tool_code
from tests.tools.desk import until

SAID = rf"packed by Python 3\.10, and this is Python 3\.{sys.version_info[1]}.*function of {{}} as it was.*stays"
PIPELINE = """
import os, time
import hexdag_lab as hx

def first():
    return 1

def second(first, gate):
    while not os.path.exists(gate):
        time.sleep(0.01)
    return first + 1

@hx.node(each="numbers")
def doubled(number):
    return 2 * number
"""


@pytest.fixture
def define(tmp_path, monkeypatch):
    """Imports the user's module with this text, as a new process would."""

    def define(text):
        folder = tmp_path / f"project{len(list(tmp_path.glob('project*')))}"
        folder.mkdir()
        (folder / "weekly.py").write_text(text)
        monkeypatch.syspath_prepend(folder)
        sys.modules.pop("weekly", None)
        return __import__("weekly")

    yield define
    sys.modules.pop("weekly", None)


@contextmanager
def old_lab(url):
    with pytest.MonkeyPatch.context() as then:
        then.setattr(ship, "_PYTHON", "3.10")
        with hx.Lab(pool="inline", store=url, owner="dana") as lab:
            yield lab
    ship.load._found.clear()  # a new process has loaded nothing


@pytest.fixture
def begun(url, define, tmp_path):
    """A run that was begun under Python 3.10, whose second node has not ended."""
    weekly = define(PIPELINE)
    with old_lab(url) as lab:
        second = hx.NodeSpec("second", weekly.second, params={"gate": str(tmp_path / "gate")})
        run = lab.start(hx.Dag.of(weekly.first, second), run_id="weekly")
        until(lambda: run.nodes["second"].state == "RUNNING")
    (tmp_path / "gate").touch()


@pytest.mark.parametrize("text", ["", PIPELINE.replace("first + 1", "first + 2")], ids=["missing", "edited"])
def test_it_is_refused_by_name_until_its_function_is_defined_as_it_was(begun, url, define, text):
    define(text)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        for _ in range(2):
            with pytest.raises(hx.Refused, match=SAID.format("second")):
                lab.attach("weekly")
        (row,) = lab.runs()
        assert row.status == "RUNNING"
        define(PIPELINE)
        run = lab.attach("weekly")
        assert run.wait(20) == {"first": 1, "second": 2}
        assert not run.proposals


def test_one_that_has_ended_is_read_and_needs_its_functions_to_run_again(begun, url, define):
    with old_lab(url) as lab:
        lab.attach("weekly").wait(20)
    define("")
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach("weekly")
        assert run.results() == {"first": 1, "second": 2}
        assert run.fork().wait(20) == run.results(), "nothing of it has to run"
        with pytest.raises(hx.Refused, match=SAID.format("(first|second)")):
            run.fork(at=1)
        define(PIPELINE)
        assert run.fork(at=1).wait(20) == run.results()
        run.rerun("first")
        assert run.wait(20) == {"first": 1, "second": 2}


def test_a_function_without_a_global_name_is_packed_again_by_a_reload(url):
    def local():
        return 7

    with old_lab(url) as lab:
        lab.start(hx.Dag.of(local), run_id="weekly").wait(20)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach("weekly")
        run.rerun("local")
        with pytest.raises(hx.RunFailed, match=r"packed by Python 3\.10.*run\.reload"):
            run.wait(20)
        run.reload(local, rerun=True)
        assert run.wait(20) == {"local": 7}


def test_a_queue_goes_on_with_its_cases(url, define):
    graph = hx.Dag.of(define(PIPELINE).doubled)
    with old_lab(url) as lab:
        desk = lab.queue("desk", graph)
        desk.add({"T1": 1})
        desk.wait(20)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        desk = lab.queue("desk", hx.Dag.of(define(PIPELINE).doubled))
        desk.add({"T1": 1, "T2": 5})
        desk.wait(20)
        assert {key: case.results["doubled"] for key, case in desk.cases.items()} == {"T1": 2, "T2": 10}
        assert not desk.inbox()


REFUNDS = """
import hexdag_lab as hx

@hx.tool(approve=lambda amount: amount > 50)
def refund(amount):
    return f"paid {amount}"

@hx.node
def solve():
    return [refund(40), refund(500), refund(900)]
"""


def test_only_a_call_that_still_waits_is_put_to_the_vote_again(url, define, monkeypatch):
    weekly = define(REFUNDS)
    with monkeypatch.context() as then, old_lab(url) as lab:
        then.setattr(tool_code, "_instructions_of", lambda code: ["bytecode of 3.10"])
        run = lab.start(hx.Dag.of(weekly.solve), run_id="weekly")
        run.wait_for_inbox(20)[0].vote("dana", "reject")
        (before,) = run.wait_for_inbox(20)
    define(REFUNDS)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach("weekly")
        (call,) = run.wait_for_inbox(20)
        assert call.id != before.id
        assert call.step.arguments == {"amount": 900}
        call.vote("dana", "approve")
        small, rejected, large = run.wait(20)["solve"]
        assert (small, large) == ("paid 40", "paid 900")
        assert "dana said no" in rejected
        assert [action.arguments["amount"] for action in run.actions] == [40, 900]


def test_after_a_reload_a_queue_goes_on_under_a_leader_without_its_functions(url, define):
    with old_lab(url) as lab:
        lab.queue("desk", hx.Dag.of(define(PIPELINE).doubled)).wait(20)
    doubled = define(PIPELINE).doubled
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        proposal = lab.queue("desk").reload(doubled)
        proposal.vote("dana", "approve")
        assert proposal.wait(20) == "APPLIED"
    define("")
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        desk = lab.queue("desk")
        desk.add({"T1": 4})
        assert dict(desk.wait(20)["doubled"]) == {"T1": 8}


def test_a_queue_does_not_go_back_to_code_that_cannot_run(url, define):
    def approve(proposal):
        proposal.vote("dana", "approve")
        assert proposal.wait(20) == "APPLIED"

    def result_for(key):
        desk.add({key: 1})
        return dict(desk.wait(20)["doubled"])[key]

    with old_lab(url) as lab:
        lab.queue("desk", hx.Dag.of(define(PIPELINE).doubled)).wait(20)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        define(PIPELINE)
        approve(lab.queue("desk").reload(define(PIPELINE.replace("2 * number", "3 * number")).doubled))
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        desk = lab.queue("desk")
        with pytest.raises(hx.Refused, match=r"cannot go back.*doubled.*Python 3\.10.*run\.reload") as refusal:
            desk.revert(1)
        assert (refusal.value.rule, desk.state.version, result_for("T1")) == ("other-python", 2, 3)
        lab.add_agent(hx.Agent("chief", role="orchestrator"))
        (for_an_agent,) = Toolbox(lab, "chief").revert(1, "it was right before")["problems"]
        assert for_an_agent.endswith("tell the person you work for")
        approve(desk.reload(define(PIPELINE).doubled))
        assert result_for("T2") == 2


def test_a_run_goes_back_to_old_code_whose_results_it_gets_back(begun, url, define):
    with old_lab(url) as lab:
        run = lab.attach("weekly")
        run.wait(20)
        run.reload(define(PIPELINE.replace("first + 1", "1 / 0")).second, rerun=True).wait(20)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach("weekly")
        define("")
        assert run.revert(1).wait(20) == "APPLIED"
        assert run.wait(20) == {"first": 1, "second": 2}


WITH_A_LIBRARY = """
import numpy as np
import hexdag_lab as hx

WEIGHTS = np.array([1, 2])

def scaled(number):
    return int(np.sum(WEIGHTS * number))

@hx.node(each="numbers")
def total(number):
    return scaled(number)
"""


@pytest.mark.parametrize("edit", [None, ("[1, 2]", "[1, 3]"), ("* number", "+ number")])
def test_newer_libraries_are_no_edit_but_other_data_and_helpers_are(url, define, edit):
    with pytest.MonkeyPatch.context() as then:
        then.setattr(content_digest, "_release", lambda module: f"{module}==0.1".encode())
        with old_lab(url) as lab:
            lab.queue("desk", hx.Dag.of(define(WITH_A_LIBRARY).total)).wait(20)
    graph = hx.Dag.of(define(WITH_A_LIBRARY.replace(*edit) if edit else WITH_A_LIBRARY).total)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        if edit:
            with pytest.raises(hx.Refused, match=SAID.format("total")):
                lab.queue("desk", graph)
            return
        desk = lab.queue("desk", graph)
        desk.add({"T1": 5})
        until(lambda: "T1" in desk.cases and desk.cases["T1"].results)
        assert desk.cases["T1"].results == {"total": 15}


HOLDERS_OF_DATA = {
    "attribute of a function": "def helper(): pass\nhelper.k = np.array([50])\ndef limit(): return helper.k",
    "default of a helper": "def helper(k=np.array([int(os.environ['K'])])): return k\ndef limit(): return helper()",
    "alias": "def helper(k=np.array([int(os.environ['K'])])): return k\nget = helper\ndef limit(): return get()",
    "body of a class": "class Limits:\n    k = np.array([int(os.environ['K'])])\ndef limit(): return Limits.k",
}


@pytest.mark.parametrize("holder", HOLDERS_OF_DATA)
def test_data_that_the_text_does_not_show_must_be_unchanged_too(url, define, monkeypatch, holder):
    def define_with(value):
        monkeypatch.setenv("K", value)
        return define("import os\nimport numpy as np\n" + HOLDERS_OF_DATA[holder].replace("50", value)).limit

    with pytest.MonkeyPatch.context() as then:
        then.setattr(content_digest, "_release", lambda module: f"{module}==0.1".encode())
        with old_lab(url) as lab:
            lab.start(hx.Dag.of(define_with("50")), run_id="weekly").wait(20)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach("weekly")
        define_with("5000")
        with pytest.raises(hx.Refused, match=SAID.format("limit")):
            run.fork(at=1)
        define_with("50")
        assert run.fork(at=1).wait(20)["limit"].tolist() == [50]


WITH_AN_ENUM = """
import enum, os
import numpy as np

class Size(enum.Enum):
    SMALL = int(os.environ["SMALL"])

def smallest():
    return int(np.sum(Size.SMALL.value))
"""


def test_what_python_has_added_to_enums_is_no_edit_but_another_value_is(url, define, monkeypatch):
    monkeypatch.setenv("SMALL", "1")
    with pytest.MonkeyPatch.context() as then:
        then.setattr(content_digest, "_release", lambda module: f"{module}==0.1".encode())
        weekly = define(WITH_AN_ENUM)
        del weekly.Size._hashable_values_, weekly.Size._unhashable_values_map_
        with old_lab(url) as lab:
            lab.start(hx.Dag.of(weekly.smallest), run_id="weekly").wait(20)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach("weekly")
        monkeypatch.setenv("SMALL", "2")
        define(WITH_AN_ENUM)
        with pytest.raises(hx.Refused, match=SAID.format("smallest")):
            run.fork(at=1)
        monkeypatch.setenv("SMALL", "1")
        define(WITH_AN_ENUM)
        assert run.fork(at=1).wait(20) == {"smallest": 1}


WITH_A_CLASS = """
class Model:
    def predict(self):
        return 3

def fit():
    return Model()

def score(fit):
    return fit.predict()
"""


def test_a_node_that_calls_an_old_method_names_the_result_to_make_again(url, define, monkeypatch):
    weekly = define(WITH_A_CLASS)
    with old_lab(url) as lab:
        lab.start(hx.Dag.of(weekly.fit, weekly.score), run_id="weekly").wait(20)
    define(WITH_A_CLASS)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        run = lab.attach("weekly")
        old_bytecode = weekly.Model.predict.__code__.co_code
        with monkeypatch.context() as then:
            then.setattr(older_python, "_is_of_this_python", lambda bytecode: bytecode != old_bytecode)
            run.rerun("score")
            with pytest.raises(hx.RunFailed, match=r"older Python.*run\.rerun\('fit'\)"):
                run.wait(20)
        run.rerun("fit").wait(20)
        assert run.wait(20)["score"] == 3


def test_code_that_only_names_installed_functions_loads_on_any_python(url):
    with old_lab(url) as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("rounded", round, params={"number": 2.6})), run_id="weekly").wait(20)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        assert lab.attach("weekly").fork(at=1).wait(20) == {"rounded": 3}
