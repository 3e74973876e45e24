"""The workbench without a browser: what it shows, what its actions do and in whose name, and what a page that may do
nothing says."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.ports import StoreAway
from hexdag_lab.runtime.publish.node_output import Line
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.views.model.models import seconds_left
from hexdag_lab.views.session import run_screen
from hexdag_lab.views.session.run_screen import RunScreen
from hexdag_lab.views.session.user_session import Identity
from hexdag_lab.views.session.workbench import PageAddress, Workbench
from tests.lab import gates
from tests.lab.conftest import fit, held, load, report, until
from tests.views.screens import Screen


@pytest.fixture
def lab_agents() -> list[hx.Agent]:
    return [hx.Agent("critic")]


@pytest.fixture
def lab_teardown():
    def teardown(lab):
        gates.reset()

    return teardown


@pytest.fixture
def run(lab: hx.Lab) -> hx.Run:
    made = lab.start(hx.Dag.of(load, fit.after("load"), held.after("load")))
    until(lambda: (made.nodes["fit"].state, made.nodes["held"].state) == ("SUCCEEDED", "RUNNING"))
    return made


@pytest.fixture
def screen(lab: hx.Lab, run: hx.Run) -> Iterator[Screen]:
    made = Screen(lab, run=run.id, page="Run")
    until(lambda: "pane" in made.parts)
    yield made
    made.bench.stop()


def asked(run: hx.Run, name: str = "deep", depth: int = 5) -> hx.ProposalHandle:
    spec = fit.as_node(name, depth=depth).after("load")
    return run.propose(hx.Changeset.on(run.dag).add_node(spec), by="critic", reason="one more look")


def test_a_card_says_what_would_be_done_what_it_costs_and_how_it_is_undone(screen: Screen, run: hx.Run) -> None:
    p = asked(run)
    until(lambda: p.id in screen.cards())
    card = screen.cards()[p.id]
    assert (card["heading"], card["by"], card["reason"], card["risk"]) == ("Add deep", "critic", "one more look", "low")
    assert {fact["label"]: fact["text"] for fact in card["facts"]}["Can be undone"] == "yes, back to v1"
    assert card["added"]["rows"] == [{"node": "deep", "sign": "+", "params": {"depth": "5"}}]
    assert (card["lost"], card["needs_you"], card["may_vote"]) == (None, True, True)
    spec = fit.as_node("fit", depth=9)
    risky = run.propose(hx.Changeset.on(run.dag).replace_node("fit", spec, finished="rerun"), by="critic")
    until(lambda: risky.id in screen.cards())
    assert screen.cards()[risky.id]["lost"]["nodes"] == ["fit"]


def test_work_of_running_nodes_that_would_be_lost_grows(screen: Screen, run: hx.Run) -> None:
    risky = run.propose(hx.Changeset.on(run.dag).remove_node("held", running="restart"), by="critic")
    until(lambda: risky.id in screen.cards())
    assert screen.cards()[risky.id]["lost"]["since"] == [run.feed.state.nodes["held"].began]


def test_a_ballot_says_who_cast_it_and_how_she_was_known(screen: Screen, run: hx.Run) -> None:
    def slow() -> None:
        time.sleep(0.1)  # enough work for a receipt

    p = run.propose(hx.Changeset.on(run.dag).add_node(slow), by="critic")
    until(lambda: p.id in screen.cards())
    seen = screen.cards()[p.id]["seen"]
    assert screen.act("vote", proposal=p.id, choice="approve", reason="fine", seen=seen) == ""
    assert p.state == "APPLIED"
    (ballot,) = run.view.state.proposals[p.id].ballots
    assert (ballot.voter, ballot.via, ballot.reason) == ("dana", "token", "fine")
    until(lambda: screen.cards()[p.id]["state"] == "APPLIED")
    until(lambda: "s of work" in screen.cards()[p.id]["receipt"])


def test_a_node_that_reports_its_progress_says_when_the_run_ends(run: hx.Run) -> None:
    state = run.feed.state
    began = state.nodes["held"].began
    half = Line(1, began + 5, "held", 1, "", fraction=0.5)
    quarter = Line(2, began + 10, "held", 1, "", fraction=0.25)
    assert seconds_left(state, [half, quarter]) == pytest.approx(30), "three quarters are left"
    earlier = Line(1, began - 5, "held", 1, "", fraction=0.5)
    assert seconds_left(state, [earlier]) == seconds_left(state), "that was another attempt"


def parts(messages: list[dict[str, Any]]) -> set[str]:
    """The parts of the screen that were sent."""
    return {part for message in messages for part in message.get("parts", {})}


def test_a_page_that_has_its_first_messages_gets_only_what_has_changed_since(lab: hx.Lab, run: hx.Run) -> None:
    sent: list[dict[str, Any]] = []
    bench = Workbench(lab, Identity("dana", "token"), sent.append, PageAddress(run=run.id, page="Run"))
    first = bench.first()
    assert {"graph", "show"} <= {message["t"] for message in first["messages"]}
    assert sent == [], "nobody is connected yet"
    gates.open_gate("held")
    run.wait(10)
    heard = threading.Event()
    bench.updates.do(heard.set)
    until(lambda: heard.is_set() and not bench.updates._changed)  # no change is left that would make it draw
    bench.receive({"t": "hello", "known": first["key"]})
    until(lambda: {"delta", "show"} <= {message["t"] for message in sent})
    assert "graph" not in {message["t"] for message in sent}
    assert "me" not in parts(sent)
    bench.receive({"t": "hello", "known": "another session's"})
    until(lambda: "me" in parts(sent))
    bench.stop()


def test_the_buttons_of_a_cell_act_on_its_run(lab: hx.Lab, run: hx.Run) -> None:
    cell = Screen(lab, only=run)
    until(lambda: "run" in cell.parts)
    assert cell.act("rerun", node="fit") == ""
    assert len(run.proposals) == 1
    cell.bench.stop()


def test_an_action_on_a_run_says_so_if_no_run_is_open(lab: hx.Lab) -> None:
    empty = Screen(lab)
    assert empty.act("steer", verb="pause").startswith("no run is open")
    empty.bench.stop()


def test_a_cell_that_has_run_again_costs_nothing_more(lab: hx.Lab, run: hx.Run) -> None:
    first, second = Screen(lab, only=run), Screen(lab, only=run)
    until(lambda: first.graph and second.graph)
    first.bench.receive({"t": "bye"})
    until(lambda: first.graph[-1] == {"t": "there"})
    observers = run.feed._observers  # not their threads, which end a moment later
    assert len(observers) == 1
    first.parts.clear()
    gates.open_gate("held")
    until(lambda: second.parts["run"]["done"] > 0 and run.status == "SUCCEEDED")
    assert first.parts == {}, "nobody sees it"
    first.bench.receive({"t": "hello"})  # another view of the same output
    first.bench.receive({"t": "graph"})
    until(lambda: first.parts.get("run", {}).get("done") and first.graph[-1]["t"] in ("graph", "labels"))
    assert len(observers) == 2
    for screen in (first, second):
        screen.bench.stop()


@pytest.mark.parametrize("kept", ["memory://", "sqlite:///{}/lab.db"])
def test_a_cell_shows_its_run_after_its_lab_was_closed(tmp_path: Path, kept: str) -> None:
    with hx.Lab(pool="inline", store=kept.format(tmp_path), owner="dana") as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)))
        run.wait(10)
    cell = Screen(lab, only=run)
    until(lambda: cell.graph and "closed" in cell.parts.get("notice", ""))
    assert cell.parts["run"]["done"] == 1
    cell.bench.stop()


@pytest.mark.slow
def test_a_cell_shows_its_run_when_the_store_is_back(lab: hx.Lab, run: hx.Run, monkeypatch: pytest.MonkeyPatch) -> None:
    opened, tries = lab.open_run, []

    def away(run_id: str) -> hx.Run:
        tries.append(run_id)
        if len(tries) < 3:
            raise StoreAway("the store redis://here does not answer")
        return opened(run_id)

    monkeypatch.setattr(lab, "open_run", away)
    cell = Screen(lab, only=run)
    until(lambda: "This page resumes when it is back" in cell.parts.get("notice", ""))
    until(lambda: cell.parts["notice"] == "" and "run" in cell.parts and cell.graph)
    assert cell.graph[0]["t"] == "graph"
    cell.bench.stop()


def test_the_graph_of_a_large_run_is_sent_when_its_page_asks_for_it(
    lab: hx.Lab, run: hx.Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(run_screen, "LARGE", 2)
    sent: list[dict[str, Any]] = []
    bench = Workbench(lab, Identity("dana", "token"), sent.append, PageAddress(run=run.id, page="Run"))
    first = bench.first()
    assert {message["t"] for message in first["messages"]} == {"show"}
    assert "run" in parts(first["messages"]), "its header is there"
    bench.receive({"t": "hello", "known": first["key"]})
    bench.receive({"t": "graph"})
    until(lambda: "graph" in {message["t"] for message in sent})
    bench.stop()


def test_metrics_that_could_not_be_read_are_read_again(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = lab.start(hx.Dag.of(hx.NodeSpec("score", lambda: 0.96)))
    run.wait(10)
    sent: list[dict[str, Any]] = []
    screen = RunScreen(run, "dana", sent.append)

    def unreachable(*_: Any) -> None:
        raise hx.StoreUnavailable("the store does not answer")

    with monkeypatch.context() as patch:
        patch.setattr(RunView, "result_preview", unreachable)
        with pytest.raises(hx.StoreUnavailable):
            screen.parts()
    screen.parts()
    assert sent[-1]["labels"] == {"score": "0.96"}


@pytest.mark.parametrize("page", ["Compare", "Agents"])
def test_a_page_about_a_run_says_that_there_is_none_yet(lab: hx.Lab, page: str) -> None:
    screen = Screen(lab, page=page)
    until(lambda: screen.parts.get(page.lower()) == {"none": True})
    screen.bench.stop()


def test_one_press_opens_another_run_on_its_page(lab: hx.Lab, run: hx.Run) -> None:
    other = lab.start(hx.Dag.of(load), run_id="other")
    screen = Screen(lab, run=run.id, page="Runs")
    until(lambda: "runs" in screen.parts)
    screen.go(run=other.id, page="Run")
    until(lambda: screen.parts["place"] == PageAddress(run="other", page="Run")._asdict())
    screen.bench.stop()


def test_a_stale_node_can_be_found_in_the_graph_and_run_again(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(load, fit.after("load").but(effects=True)))
    run.wait(10)
    screen = Screen(lab, run=run.id, page="Run")
    until(lambda: "pane" in screen.parts)
    run.set_result("load", "other.csv", reason="the file of last year")

    def marked() -> list[str]:  # a whole graph has no marks yet
        return next((m.get("stale", []) for m in reversed(screen.graph) if m["t"] != "delta"), [])

    until(lambda: marked() == ["fit"])
    until(lambda: {"text": "1 stale", "search": "state:stale", "tone": "stale"} in screen.parts["run"]["chips"])
    assert screen.act("stale") == ""
    until(lambda: marked() == [] and screen.parts["run"]["stale"] == 0)
    assert run.result("fit") == "other.csv@3"
    screen.bench.stop()


def test_who_proposes_again_by_a_press_is_the_proposer(screen: Screen, run: hx.Run) -> None:
    p = asked(run)
    until(lambda: p.id in screen.cards())
    assert screen.act("vote", proposal=p.id, choice="reject", seen=screen.cards()[p.id]["seen"]) == ""
    assert screen.act("again", proposal=p.id) == "It needed no further vote, and is applied."
    again = list(run.proposals.values())[-1]
    assert (again.by, again.summary, again.id != p.id) == ("dana", p.summary, True)
    until(lambda: run.nodes["deep"].state == "SUCCEEDED")


def test_nobody_can_do_anything_and_is_told_what_to_do(lab: hx.Lab, run: hx.Run) -> None:
    nobody, p = Screen(lab, None, run=run.id, page="Run"), asked(run)
    until(lambda: "run" in nobody.parts)
    for act, more in (
        ("vote", {"proposal": p.id, "choice": "approve"}), ("steer", {"verb": "cancel"}), ("rerun", {"node": "fit"}),
        ("drain", {"worker": "inline"}), ("set", {"node": "fit", "value": "1"}),
    ):  # fmt: skip
        assert "Open the address that `hexdag-lab serve` printed, or log in" in nobody.act(act, **more)
    assert (p.state, run.status) == ("OPEN", "RUNNING")
    until(lambda: "me" in nobody.parts)
    assert nobody.parts["me"]["who"] == "Not signed in (read-only)"
    nobody.bench.stop()


@pytest.mark.parametrize(
    ("message", "told"),
    [
        ({"act": "explode"}, "there is no action 'explode'"),
        ({"act": "steer", "verb": "__class__"}, "cannot be told to __class__"),
        ({"act": "vote"}, "proposal"),
        ({"act": "set", "node": "fit", "value": "7 +"}, "the result must be a Python literal"),
        ({"act": "retry", "node": "nowhere"}, "there is no node 'nowhere'"),
        ({"act": "change", "node": "fit", "params": {}}, "nothing has changed"),
    ],
)
def test_what_makes_no_sense_is_refused_in_a_sentence(screen: Screen, message: dict[str, Any], told: str) -> None:
    assert told in screen.act(**message)


@pytest.mark.parametrize(
    ("text", "told"),
    [("7 +", "deep: depth must be a Python literal"), ("__import__('os')", "depth must be a Python literal")],
)
def test_an_edit_that_is_no_value_is_refused(screen: Screen, run: hx.Run, text: str, told: str) -> None:
    p = asked(run)
    assert told in screen.act("edit", proposal=p.id, kept=["deep"], values=[["deep", "depth", text]])
    assert screen.act("edit", proposal=p.id, kept=[], values=[]).startswith("the edit leaves nothing to propose")
    assert p.state == "OPEN"


def test_a_node_shows_its_result_and_can_be_run_again_set_and_gone_back_from(screen: Screen, run: hx.Run) -> None:
    screen.go(node="fit")
    until(lambda: screen.parts.get("node"))
    node = screen.parts["node"]
    assert (node["node"], node["state"], node["result"]["kind"]) == ("fit", "SUCCEEDED", "text")
    assert [up["node"] for up in node["inputs"]] == ["load"]
    screen.go(tab="Code")
    until(lambda: "def fit(" in screen.parts["more"].get("code", ""))
    screen.go(tab="Story")
    until(lambda: any("fit succeeded" in line for line in screen.parts["more"].get("story", ())))
    assert screen.act("set", node="fit", value="99", reason="by hand") == ""
    until(lambda: screen.parts["node"]["result"]["data"] == 99)
    assert screen.parts["node"]["set_by"] == "dana"
    assert screen.act("revert", to=1) == "It needed no further vote, and is applied."
    until(lambda: screen.parts["node"]["set_by"] == "")
    assert screen.act("rerun", node="fit") == ""
    until(lambda: run.feed.state.nodes["fit"].started == 2)


def test_the_panes_below_the_graph(screen: Screen, run: hx.Run) -> None:
    spans = {span[0]: span[5] for span in screen.parts["pane"]["spans"]}
    assert spans == {"load": "done", "fit": "done", "held": "running"}
    screen.go(pane="Results")
    until(lambda: screen.parts["pane"]["name"] == "Results")
    assert {row[0] for row in screen.parts["pane"]["rows"]} == {"load", "fit", "held"}
    screen.go(search="fi")
    until(lambda: [row[0] for row in screen.parts["pane"]["rows"]] == ["fit"])
    screen.go(search="state:running score>0.9 +load he")  # the graph answers all but the last word
    until(lambda: [row[0] for row in screen.parts["pane"]["rows"]] == ["held"])
    screen.go(pane="History", search="")
    until(lambda: screen.parts["pane"].get("versions"))
    assert screen.parts["pane"]["versions"][0]["number"] == 1
    p = asked(run)
    p.vote("dana", "approve")
    until(lambda: screen.parts["pane"]["versions"][0]["change"] == "Add deep")
    assert any("fit succeeded" in event["text"] for event in screen.parts["pane"]["events"])


def test_decide_has_all_runs_and_additions_from_the_catalog_are_approved_together(lab: hx.Lab) -> None:
    lab.catalog = hx.Catalog(fit)
    run, other = (lab.start(hx.Dag.of(load, fit.after("load"), held.after("load"))) for _ in range(2))
    until(lambda: run.nodes["fit"].state == "SUCCEEDED")
    found = [asked(run, "one"), asked(run, "two"), asked(other, "three")]
    spec = fit.as_node("fit", depth=9)
    risky = run.propose(hx.Changeset.on(run.dag).replace_node("fit", spec, finished="rerun"), by="critic")
    lab.add_agent(hx.Agent("skeptic"))
    opposed = asked(run, "four")
    opposed.vote("skeptic", "reject", "we have enough of them")
    screen = Screen(lab)
    until(lambda: "decide" in screen.parts)
    assert screen.parts["place"]["page"] == "Decide", "something waits"
    data = screen.parts["decide"]
    assert {card["id"] for card in data["cards"]} == {p.id for p in (*found, risky, opposed)}
    assert set(data["alike"]) == {p.id for p in found}, "what is risky or opposed is looked at one by one"
    seen = [[card["id"], card["seen"]] for card in data["cards"] if card["id"] in data["alike"]]
    assert screen.act("vote_all", proposals=seen) == ""
    assert [p.state for p in found] == ["APPLIED"] * 3
    assert risky.state == "OPEN"
    until(lambda: len(screen.parts["decide"]["decided"]) == 3)
    screen.bench.stop()


def test_a_run_is_steered_in_the_users_name(screen: Screen, run: hx.Run) -> None:
    for verb, status in (("pause", "PAUSED"), ("resume", "RUNNING"), ("cancel", "CANCELLED")):
        assert screen.act("steer", verb=verb) == ""
        until(lambda status=status: run.status == status)
    assert [e.by for e in run.events() if e.kind in ("RunPaused", "RunFinished")] == ["dana", "dana"]
    until(lambda: screen.parts["run"]["word"] == "Cancelled")


def test_looking_back_shows_the_moment_and_nothing_of_it_can_be_decided(screen: Screen, run: hx.Run) -> None:
    p = asked(run)
    opened = run.events()[-1].at
    p.vote("dana", "approve")
    until(lambda: p.state == "APPLIED")
    screen.go(past=opened)
    until(lambda: screen.parts["run"]["past"] is not None and screen.parts["run"]["version"] == 1)
    assert (screen.cards()[p.id]["state"], screen.cards()[p.id]["live"]) == ("OPEN", False)
    screen.go(past=None)
    until(lambda: screen.parts["run"]["version"] == 2)
    assert screen.cards()[p.id]["state"] == "APPLIED"


@pytest.mark.slow
def test_a_page_that_was_opened_before_there_was_a_run_shows_the_first_one(lab: hx.Lab) -> None:
    early = Screen(lab)
    until(lambda: "nav" in early.parts)
    assert "run" not in early.parts
    made = lab.start(hx.Dag.of(load))
    until(lambda: early.parts.get("run", {}).get("run") == made.id)
    assert early.parts["me"]["survives"] == lab.durability.words
    early.bench.stop()


@pytest.mark.parametrize("page", ["Runs", "Compare", "Agents", "Workers", "Drafts"])
def test_the_other_pages_have_something_to_show(lab: hx.Lab, run: hx.Run, page: str) -> None:
    run.propose(hx.Changeset.on(run.dag).add_node(report.after("fit")), by="dana")
    screen = Screen(lab, run=run.id, page=page)
    until(lambda: screen.parts.get(page.lower()))
    if page == "Compare":
        assert any("report" in line for line in screen.parts["compare"]["graph"])
        screen.go(sides=["fit", "load"])
        until(lambda: screen.parts["compare"]["names"] == ["fit", "load"])
    screen.bench.stop()


def test_versions_runs_and_nodes_of_the_same_name_can_be_compared(lab: hx.Lab, run: hx.Run) -> None:
    """A run may be called "v1" or "fit", and so may a node."""
    for name in ("v1", "fit"):
        lab.start(hx.Dag.of(load), run_id=name)
    run.propose(hx.Changeset.on(run.dag).add_node(fit.as_node("v1").after("load")), by="dana")
    screen = Screen(lab, run=run.id, page="Compare")
    for sides, names in (
        (["run:v1", "run:fit"], ["v1", "fit"]),
        (["node:v1", "node:fit"], ["v1", "fit"]),
        (["v1", "v2"], ["v1", "v2"]),
    ):
        screen.go(sides=sides)
        until(lambda sides=sides: screen.parts.get("compare", {}).get("one") == sides[0])
        assert (screen.parts["compare"].get("names"), screen.parts["compare"]["error"]) == (names, "")
    for side, told in (
        ("v9", "versions 1 to 2, but not 9"),
        ("run:gone", "no run 'gone'"),
        ("node:gone", "no node 'gone'"),
    ):
        screen.go(sides=[side, side])
        until(lambda side=side: screen.parts["compare"]["one"] == side)
        assert told in screen.parts["compare"]["error"]
    screen.bench.stop()


def test_an_address_with_an_unknown_page_opens_the_run(lab: hx.Lab, run: hx.Run) -> None:
    screen = Screen(lab, run=run.id, page="Proposals")
    until(lambda: "place" in screen.parts)
    assert screen.parts["place"]["page"] == "Run"
    screen.bench.stop()


class Draining:
    """A worker of a lab, which notes that it was asked to leave."""

    def __init__(self, lab: hx.Lab, monkeypatch: pytest.MonkeyPatch, outcome: Exception | None = None) -> None:
        self.asked: list[str] = []
        self._outcome = outcome
        monkeypatch.setattr(lab, "drain", self._drain)

    def _drain(self, worker: str, timeout: float | None = None) -> None:
        self.asked.append(worker)
        if self._outcome is not None:
            raise self._outcome


@pytest.mark.parametrize(
    ("outcome", "said"),
    [
        (None, "inline has stopped."),
        (TimeoutError(), "stops when its running nodes have finished"),
        (hx.Refused("it is the last one", rule="last-worker", fix="start another"), "it is the last one"),
    ],
)
def test_a_worker_is_drained(
    lab: hx.Lab, screen: Screen, monkeypatch: pytest.MonkeyPatch, outcome: Exception | None, said: str
) -> None:
    draining = Draining(lab, monkeypatch, outcome)
    assert said in screen.act("drain", worker="inline")
    assert draining.asked == ["inline"]


def test_a_screen_that_nobody_looks_at_ends(screen: Screen) -> None:
    screen.bench.stop()
    until(lambda: not screen.bench.updates._thread.is_alive())


def test_the_same_is_not_sent_twice(screen: Screen, run: hx.Run) -> None:
    sent: list[str] = []
    take = screen._take
    screen.bench._send = screen.bench._run._send = lambda message: (sent.append(message["t"]), take(message))
    time.sleep(0.5)
    assert sent == [], "nothing has changed"


def test_a_proposal_is_tried_and_approved_up_to_a_ceiling(screen: Screen, run: hx.Run) -> None:
    p = asked(run)
    until(lambda: p.id in screen.cards())
    assert screen.act("try", proposal=p.id, seen=screen.cards()[p.id]["seen"]) == ""
    until(lambda: any("tried by dana: deep worked" in note for note in screen.cards()[p.id]["standing"]))
    spec = fit.as_node("fit", depth=9)
    risky = run.propose(hx.Changeset.on(run.dag).replace_node("fit", spec, finished="rerun"), by="critic")
    until(lambda: risky.id in screen.cards())
    seen = screen.cards()[risky.id]["seen"]
    assert screen.act("vote", proposal=risky.id, choice="approve", seen=seen, most_lost="60") == ""
    (ballot,) = run.feed.state.proposals[risky.id].ballots
    assert (ballot.voter, ballot.most_lost) == ("dana", 60)


def test_the_numbers_stay_on_the_graph_when_a_proposal_opens(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(hx.NodeSpec("score", lambda: 0.96)))
    run.wait(10)
    sent: list[dict[str, Any]] = []
    screen = RunScreen(run, "dana", sent.append)
    screen.greet()
    screen.parts()
    assert sent[-1]["labels"] == {"score": "0.96"}
    run.propose(run.dag.add_node(hx.NodeSpec("more", lambda score: score)), by="critic")
    screen.draw(run.feed.state)  # the graph is sent anew, with the proposed node
    assert [message["t"] for message in sent[-2:]] == ["graph", "labels"]
    assert sent[-1]["labels"] == {"score": "0.96"}


def test_the_page_agents_tells_this_run_from_all_runs_and_lists_nobody_whom_she_has_not_added(lab: hx.Lab) -> None:
    earlier = lab.start(hx.Dag.of(load, fit.after("load")))
    proposal = asked(earlier)
    proposal.vote("dana", "approve")
    proposal.wait()
    earlier.wait()
    screen = Screen(lab, run=lab.start(hx.Dag.of(load)).id, page="Agents")
    until(lambda: "agents" in screen.parts)
    table = screen.parts["agents"]["agents"]
    screen.bench.stop()
    rows = {row[0]["text"]: dict(zip(table["heads"], row, strict=True)) for row in table["rows"]}
    assert list(rows) == ["critic", "dana"]
    assert rows["dana"]["ballots"]["text"] == "none in this run"
    assert rows["dana"]["earned trust"]["text"].endswith("from 1 ballot in all runs")
