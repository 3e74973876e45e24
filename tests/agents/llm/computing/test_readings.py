"""The other readings of an answer and the preview of a decision run beside the run, and change nothing in it."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.invariants import violations
from hexdag_lab.core.machine.trials import readings
from hexdag_lab.lab.admin.disk import collect
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.readings import NO_LEADER, request_preview, request_readings
from hexdag_lab.runtime.pools.inline import InlinePool
from hexdag_lab.views.model.assumption_box import NEW_RUN, box_of_node
from hexdag_lab.views.model.readings import other_outcomes, preview_parts, shown_preview

from .answered import answered, question
from .kit import COMPUTES, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]

NORTH = 'north: Annotated[Literal["counts", "ignored"], "Does the north count?"] = "counts"'
UNITS = "int(sales.units[(sales.region != 'north') | (north == 'counts')].sum())"


def code_of(value=UNITS, name="answer", inputs="sales", assumes=NORTH):
    return (
        f"import time\nfrom typing import Annotated, Literal\n\ndef {name}({inputs}, {assumes}):\n    return {value}\n"
    )


NEVER_ENDS = code_of("6 if north == 'counts' else time.sleep(600)")


def count_asked(run):
    return sum(isinstance(event, ev.ReadingAsked) for event in run.feed.events)


def readings_of_north(run):
    return readings.readings_of(run.state, "answer")["north"]


def outcome(run):
    [found] = other_outcomes(run.view, "answer", readings_of_north(run)).values()
    return found


def await_quiet(run):
    run.feed.wait(lambda state: not state.readings, 120)


def test_readings_are_computed_once_when_asked_for_and_leave_the_run_as_it_is(pool, serve):
    with hx.Lab(pool=pool, store="memory://") as lab:
        run, server = answered(lab, serve, code=code_of())
        before = run.state
        assert (count_asked(run), outcome(run)["state"]) == (0, "missing")
        with ThreadPoolExecutor() as screens:
            assert list(screens.map(request_readings, [run] * 3, ["answer"] * 3)) == [""] * 3
        expected = hx.Assumption(
            "Does the north count?", "counts", ("counts", "ignored"), False, {"counts": 6, "ignored": 5}, {}
        )
        assert run.assumptions("answer", timeout=120) == {"north": expected}
        assert (outcome(run)["text"], count_asked(run), len(server.asked)) == ("6 → 5", 1, 2)
        assert {event.kind for event in run.feed.events[before.seq :]} == {"ReadingAsked", "ReadingMoved"}
        assert (run.state.nodes, run.state.begun, violations(run.state)) == (before.nodes, before.begun, [])


def test_readings_outlive_their_lab_and_gc_and_need_a_leader_only_if_they_are_missing(tmp_path, serve):
    store = f"sqlite:///{tmp_path}/lab.db"
    large = code_of("sales.sample(100_000 + len(north), replace=True, random_state=1)")
    with hx.Lab(pool="inline", store=store) as lab:
        run, _ = answered(lab, serve, code=large)
        fork = run.fork()
        fork.wait(120)
        run.assumptions("answer")
        collect(connection_of(lab), "gc")
    with hx.Lab(store=store, leader=False) as lab:
        run = lab.attach(run.id)
        assert (len(run.assumptions("answer")["north"].results["ignored"]), count_asked(run)) == (100_007, 1)
        assert outcome(run)["state"] == "changed"
        assert request_readings(lab.attach(fork.id), "answer") == NO_LEADER
        with pytest.raises(hx.Refused, match="no process leads"):
            lab.attach(fork.id).assumptions("answer")


def test_new_data_and_another_decision_outdate_the_readings(lab, serve):
    @hx.node
    def sales():
        return sales_of(1, 2, 3)

    run, _ = answered(lab, serve, nodes=[sales, question()], code=code_of())
    run.assumptions("answer")
    run.set_result("sales", sales_of(10, 20)).wait(120)
    assert run.assumptions("answer")["north"].results == {"counts": 30, "ignored": 20}
    run.decide("north", "ignored").wait(120)
    run.wait(120)
    asked = count_asked(run)
    assert (request_readings(run, "answer"), count_asked(run)) == ("", asked)
    assert readings_of_north(run).waits_for_click
    north = run.assumptions("answer")["north"]
    assert (north.option, north.decided, north.results) == ("ignored", True, {"counts": 30, "ignored": 20})


def test_a_changed_file_does_not_pass_for_the_work_of_an_option(lab, serve, tmp_path):
    path = tmp_path / "units.txt"
    path.write_text("6")
    add_analyst(lab, serve, python(code_of("int(path.read_text())", inputs="path")), "See the result.")
    run = lab.start(goal="How many units?", inputs={"path": path})
    run.wait(120)
    path.write_text("77")
    assert run.assumptions("answer")["north"].results == {"counts": 77, "ignored": 77}
    assert outcome(run)["state"] == "same"


@pytest.mark.parametrize(("later", "text", "remark"), [("77", "77 → 76", NEW_RUN), ("06", "6 → 5", "")])
def test_a_screen_says_if_the_options_are_compared_on_newer_data(lab, serve, tmp_path, later, text, remark):
    path = tmp_path / "units.txt"
    path.write_text("6")
    code = code_of("int(path.read_text()) - (north == 'ignored')", inputs="path")
    add_analyst(lab, serve, python(code), "See the result.")
    run = lab.start(goal="How many units?", inputs={"path": path})
    run.wait(120)
    path.write_text(later)
    run.assumptions("answer")
    [line] = box_of_node(run.view, "answer", is_hidden=False)["all"]
    assert (line["others"][0]["text"], line["remark"]) == (text, remark)


def test_an_answer_that_reads_the_clock_is_compared_with_a_new_run_of_the_present_option(lab, serve):
    run, _ = answered(lab, serve, code=code_of("time.time()"))
    assert run.assumptions("answer")["north"].results["counts"] > run.result("answer")


@pytest.mark.parametrize(
    ("code", "error"),
    [(code_of("6 // (north == 'counts')"), "ZeroDivisionError: division by zero"), (NEVER_ENDS, "TimeoutError")],
)
def test_a_failing_option_has_its_error_and_is_not_run_again(lab, serve, code, error):
    run, _ = answered(lab, serve, nodes=[question(timeout=4)], code=code)
    for _ in range(2):
        north = run.assumptions("answer")["north"]
        assert (north.results, north.errors["ignored"].startswith(error)) == ({"counts": 6}, True)
    assert (outcome(run)["state"], count_asked(run), run.status) == ("failed", 1, "SUCCEEDED")


def test_an_endless_reading_delays_no_wait_and_gives_its_slot_to_a_node(serve):
    @hx.node
    def doubled(answer):
        return 2 * answer

    with hx.Lab(pool=InlinePool(slots=1), store="memory://") as lab:
        run, _ = answered(lab, serve, code=NEVER_ENDS)
        with pytest.raises(TimeoutError):
            run.assumptions("answer", timeout=0.5)
        assert (run.status, dict(run.wait(5))) == ("SUCCEEDED", {"answer": 6})
        run.propose(run.dag.add_node(doubled)).wait(60)
        assert (run.wait(60)["doubled"], outcome(run)["state"]) == (12, "pending")


def test_a_reading_that_its_leader_has_left_is_cancelled_and_can_be_asked_for_again(tmp_path, serve):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store) as lab:
        run, _ = answered(lab, serve, code=code_of(f"time.sleep(2 * (north == 'ignored')) or {UNITS}"))
        request_readings(run, "answer")
    with hx.Lab(pool="inline", store=store) as lab:
        assert lab.attach(run.id).assumptions("answer", timeout=60)["north"].results["ignored"] == 5


def test_a_screen_shows_no_value_of_a_hidden_answer(lab, serve):
    run, _ = answered(lab, serve, code=code_of())
    run.assumptions("answer")
    run._connection.command(run.id, ms.HideResults(time.time(), run.state.owner, ("answer",)))
    assert (outcome(run)["state"], outcome(run)["then"], "5" in outcome(run)["text"]) == ("changed", "", False)


@pytest.mark.parametrize("only", [None, ["answer"]])
def test_each_answer_then_has_the_value_that_the_preview_has_computed(lab, serve, only):
    @hx.node
    def plain(answer):
        return answer + 1

    codes = {
        "answer": code_of(),
        "both": code_of(f"100 * answer + {UNITS}", "both", "sales, answer"),
        "below": code_of("both + 1000", "below", "both", ""),
        "last": code_of("plain * 2", "last", "plain"),
    }

    def model(prompt):
        name = next((name for name in codes if f"Give {name}." in prompt), None)
        return "See the result." if name is None else python(codes.pop(name))

    def task(name, *inputs):
        return hx.task("analyst", f"Give {name}.", name=name).after(*inputs)

    server = serve(model)
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
    tasks = task("answer", "sales"), task("both", "sales", "answer"), task("below", "both"), task("last", "plain")
    run = lab.start(hx.Dag.of(plain, *tasks), inputs={"sales": sales_of(1, 2, 3)})
    assert run.wait(120)["below"] == 1606
    calls = len(server.asked)

    options = readings.options_for(run.state, "north", "ignored", only)
    request_preview(run, options)
    await_quiet(run)
    preview = shown_preview(run.view, options)
    assert [(each["node"], each["is_answer"]) for each in preview["others"]] == [("plain", False), ("last", True)]
    assert (preview["is_over"], preview["total"], run.state.version) == (True, 4, 5)
    assert preview_parts(run.view, options, "answer")[0]["earlier"] == "6"
    previewed = {each["node"]: int(each["outcome"]["then"].replace(",", "")) for each in preview["answers"]}
    assert previewed == {"answer": 5, "both": 506 if only else 505, "below": 1506 if only else 1505}

    run.decide("north", "ignored", only=only).wait(120)
    results = run.wait(120)
    assert ({name: results[name] for name in previewed}, len(server.asked)) == (previewed, calls)


def test_a_process_that_follows_gets_readings_and_the_same_preview_for_a_click_and_for_its_card(tmp_path, serve):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store) as lab, hx.Lab(store=store, leader=False) as follower:
        run, _ = answered(lab, serve, code=code_of())
        assert follower.attach(run.id).assumptions("answer", timeout=60)["north"].results["ignored"] == 5
        lab.add_agent(hx.HumanAgent("ben"))
        proposal = run.decide("north", "ignored", by="ben")
        options = readings.options_in(run.state, run.state.proposals[proposal.id])
        assert options == readings.options_for(run.state, "north", "ignored")
        assert shown_preview(run.view, options)["answers"][0]["outcome"]["text"] == "6 → 5"
        assert audit(store, run.id).findings == ()


def test_the_readings_of_a_slow_answer_wait_for_a_click(lab, serve, monkeypatch):
    monkeypatch.setattr(readings, "MAX_UNASKED_SECONDS", 0.4)
    run, _ = answered(lab, serve, code=code_of(f"time.sleep(0.5) or {UNITS}"))
    request_readings(run, "answer")
    assert (readings_of_north(run).waits_for_click, count_asked(run)) == (True, 0)
    request_readings(run, "answer", "north")
    assert (readings_of_north(run).waits_for_click, count_asked(run)) == (False, 1)
