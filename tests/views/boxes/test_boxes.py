"""What is in each box of a picture."""

from collections import Counter
from functools import partial
from xml.etree import ElementTree

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.boxes.data import ChangeMark
from hexdag_lab.views.model.boxes.grouping import nodes_in
from hexdag_lab.views.model.boxes.pictures import (
    dag_picture,
    diff_picture,
    proposal_picture,
    run_picture,
    versions_picture,
)
from hexdag_lab.views.model.letters import letter_of
from hexdag_lab.views.render.svg import dag_svg, run_svg
from tests.runtime.kit import until

from . import graphs
from .graphs import apply, node, with_services


@pytest.fixture
def run():
    with graphs.proposing_lab() as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("alert", graphs.forever)))
        run.pause()
        yield run
        run.cancel()


def on(run):
    return hx.Changeset.on(run.dag)


def contents(picture):
    """The names in each box, by its title or its only chip."""
    boxes = {}
    for box in picture["boxes"]:
        names = sorted(picture["names"][number] for number in nodes_in(box))
        title = box["head"]["title"] if "head" in box else box["chips"][0].get("label") if box["chips"] else "table"
        boxes[title or names[0]] = names
    return boxes


def marks(picture):
    return {name: ChangeMark(mark) for name, mark in zip(picture["names"], picture["marks"], strict=True) if mark}


def test_the_nodes_of_one_version_are_a_box_with_its_author_and_title(run):
    apply(run, on(run).add_node(node("logs", "alert")).add_node(node("read", "logs")), title="Read the logs")
    apply(
        run, on(run).add_node(node("a", "alert")).add_node(node("b", "a")), by="dba", reason="Is it slow? It was once."
    )
    heads = [box.get("head") for box in run_picture(run.feed.state)["boxes"]]
    assert heads == [
        None,
        {"title": "Read the logs", "by": "sre", "version": 2},
        {"title": "Is it slow?", "by": "dba", "version": 3},
    ]


def set_value(run, name, by, **params):
    spec = run.dag.nodes[name]
    apply(run, on(run).replace_node(name, spec.but(params={**spec.params, **params})), by=by)


def test_a_node_names_the_others_who_have_changed_its_values(run):
    def changed():
        return run_picture(run.feed.state)["boxes"][1]["chips"][0].get("changed")

    apply(run, on(run).add_node(node("logs", "alert", params={"service": "cart"})))
    set_value(run, "logs", "sre", service="mail")
    apply(run, on(run).add_node(node("disk")).add_edge("disk", "logs"), by="dba")
    assert changed() is None
    set_value(run, "logs", "dba", service="stock")
    assert changed() == "changed by dba · v5"
    assert "changed by dba · v5" in run_svg(run.feed.state)
    set_value(run, "logs", "sre", service="cart")
    assert changed() == "changed by sre and dba · v6"


def test_a_static_picture_marks_or_counts_each_stale_node():
    def stale_texts():
        texts = [element.text or "" for element in ElementTree.fromstring(run_svg(run.feed.state)).iter()]
        return Counter(text for text in texts if "stale" in text)

    with graphs.proposing_lab() as lab:
        run = lab.start(hx.Dag.of(node("alert")))
        graphs.finished_sites(run)
        assert not stale_texts()
        graphs.edit_alert(run)
        assert stale_texts() == {"✓ stale": 24, "2 more · 6 stale": 1, "4 stale": 1, "stale": 3}


def test_the_box_of_a_table_counts_the_nodes_that_others_have_changed(run):
    apply(run, with_services(on(run), ["cart", "mail", "stock"], "alert"))
    for step in ("pull_logs", "pull_metrics", "diagnose"):
        set_value(run, f"{step}_cart", "dba", service="basket")
    assert run_picture(run.feed.state)["boxes"][1]["head"]["changed"] == "3 changed by dba · v5"


def test_a_single_new_node_has_no_box_and_still_names_its_author(run):
    apply(run, on(run).add_node(node("logs", "alert")))
    assert run_picture(run.feed.state)["boxes"][1] == {
        "key": "node logs",
        "chips": [{"nodes": [1], "byline": "sre · v2"}],
    }


def test_a_named_subgraph_is_a_box(run):
    sub = hx.Dag.of(node("load"), node("read", "load"))
    apply(run, on(run).add_subgraph("alert", sub, name="asia").add_subgraph("alert", sub, name="eu"))
    assert contents(run_picture(run.feed.state)) == {
        "alert": ["alert"],
        "asia": ["asia_load", "asia_read"],
        "eu": ["eu_load", "eu_read"],
    }


def test_a_node_below_a_later_box_leaves_its_own(run):
    plan = on(run).add_node(node("look", "alert")).add_node(node("triage", "look")).add_node(node("verdict", "triage"))
    apply(run, plan, title="Plan")
    apply(run, with_services(on(run), ["db"], "triage", "verdict"), title="Database")
    boxes = contents(run_picture(run.feed.state))
    assert (boxes["Plan"], boxes["verdict"]) == (["look", "triage"], ["verdict"])


def test_a_box_stays_whole_if_a_later_one_comes_before_all_of_it(run):
    apply(run, on(run).add_node(node("look", "alert")).add_node(node("triage", "look")), title="Plan")
    apply(run, with_services(on(run), ["db"], "alert", "look"), title="Database")
    assert contents(run_picture(run.feed.state))["Plan"] == ["look", "triage"]


def test_branches_that_differ_in_one_parameter_are_a_table(run):
    change = with_services(on(run), ["pod10", "pod2"], "alert").add_node(
        node("triage", "diagnose_pod2", "diagnose_pod10")
    )
    apply(run, change)
    picture = run_picture(run.feed.state)
    box = picture["boxes"][1]
    table = box["table"]
    assert (table["parameter"], table["rows"]) == ("service", ["pod2", "pod10"])
    assert (table["columns"], table["waves"]) == (["pull_logs", "pull_metrics", "diagnose"], [1, 1, 2])
    assert [picture["names"][cell] for cell in table["cells"][0]] == [
        "pull_logs_pod2",
        "pull_metrics_pod2",
        "diagnose_pod2",
    ]
    assert [picture["names"][chip["nodes"][0]] for chip in box["chips"]] == ["triage"]


def test_a_node_without_the_parameter_is_in_the_row_of_its_upstream():
    fits = [hx.NodeSpec(f"fit_{depth}", graphs.fit, params={"depth": depth}) for depth in (1, 2)]
    scores = [hx.NodeSpec(f"score_{depth}", graphs.step).after(f"fit_{depth}") for depth in (1, 2)]
    (box,) = dag_picture(hx.Dag.of(*fits, *scores))["boxes"]
    assert (box["table"]["columns"], "head" in box) == (["fit", "step"], False)


def test_an_edge_between_two_branches_is_not_hidden_in_a_table():
    dag = with_services(hx.Dag.of(node("alert")), ["a", "b"], "alert").add_edge("pull_logs_a", "diagnose_b")
    boxes = contents(dag_picture(dag))
    assert boxes["diagnose_b"] == ["diagnose_b"]


@pytest.mark.parametrize(("size", "labels"), [(4, ["fit_0", "fit_1"]), (5, ["fit × 3"]), (500, ["fit × 498"])])
def test_three_or_more_like_nodes_of_a_wave_are_a_stack(size, labels):
    assert list(contents(dag_picture(graphs.star(size)))) == ["load", *labels, "best"]


def test_tasks_keep_their_titles_and_name_their_agent():
    tasks = [hx.task("writer", "Write it", title=title) for title in ("Find prices", "Find tests", "Compare them")]
    picture = dag_picture(hx.Dag.of(*tasks))
    assert len(picture["boxes"]) == 3
    assert sorted(title for _, title in picture["titles"]) == ["Compare them", "Find prices", "Find tests"]
    assert set(picture["notes"]) == {"task for writer"}


def test_a_proposal_is_drawn_in_the_waves_that_it_would_have(run):
    apply(run, on(run).add_node(node("verdict", "alert")))
    run.propose(with_services(on(run), ["db"], "alert", "verdict"), by="dba", title="Database")
    picture = run_picture(run.feed.state)
    assert picture["columns"][picture["names"].index("verdict")] == 3
    assert picture["waves"] == [(1, 1), (0, 0), (0, 0), (2, 2)]
    assert picture["boxes"][-1]["head"] == {
        "title": "Database",
        "by": "dba",
        "version": 0,
        "letter": "B",
        "proposal": f"{run.id}/p2",
    }


def test_two_rivals_that_add_one_name_are_both_drawn(run):
    for by, depth in (("sre", 1), ("dba", 2)):
        run.propose(on(run).add_node(hx.NodeSpec("fix", graphs.fit, params={"depth": depth})), by=by)
    picture = run_picture(run.feed.state)
    assert (picture["names"], picture["notes"]) == (["alert", "fix", "fix"], ["", "depth 1", "depth 2"])


def test_a_proposal_that_would_turn_an_earlier_ones_edge_round_is_drawn_when_it_is_selected(run):
    apply(run, on(run).add_node(node("a")).add_node(node("b")))
    first = run.propose(on(run).add_node(node("x", "a")).add_edge("x", "b"), by="sre")
    second = run.propose(on(run).add_node(node("y", "b")).add_edge("y", "a"), by="dba")
    for selected, left_out, name in (("", second, "x"), (second.id, first, "y")):
        picture = run_picture(run.feed.state, selected)
        assert [head["proposal"] for head in picture["clashes"]] == [left_out.id]
        assert marks(picture) == {name: ChangeMark.WOULD_ADD}


def test_changed_and_removed_nodes_are_marked_with_the_letters_of_their_proposals(run):
    apply(run, on(run).add_node(hx.NodeSpec("fit", graphs.fit, params={"depth": 3})).add_node(node("old")))
    run.propose(run.dag.replace_node("fit", run.dag.nodes["fit"].but(params={"depth": 5})).remove_node("old"), by="sre")
    picture = run_picture(run.feed.state)
    assert marks(picture) == {"fit": ChangeMark.WOULD_CHANGE, "old": ChangeMark.WOULD_REMOVE}
    assert {letters for _, letters in picture["letters"]} == {"B"}
    assert picture["notes"][picture["names"].index("fit")] == "depth 3 → 5"


def test_a_box_keeps_its_place_and_key_whichever_proposal_is_applied_first(run):
    first, second = (run.propose(with_services(on(run), [name], "alert"), by="sre") for name in ("a", "b"))
    keys = [box["key"] for box in run_picture(run.feed.state)["boxes"]]
    for proposal in (second, first):
        proposal.vote("dana", "approve")
        assert [box["key"] for box in run_picture(run.feed.state)["boxes"]] == keys


def test_a_change_of_a_large_graph_shows_its_neighbours_and_counts_the_rest():
    old = graphs.chain(60)
    picture = diff_picture(old, old.add_node(node("extra", "step_40")))
    assert {title: len(names) for title, names in contents(picture).items()} == {
        "40 earlier nodes": 40,
        "step_40": 1,
        "extra": 1,
        "19 other nodes": 19,
    }
    assert picture["waves"] == [(1, 40), (41, 41), (42, 42), (42, 60)]


def test_a_diff_that_turns_an_edge_round_draws_the_new_one():
    picture = diff_picture(hx.Dag.of(node("a"), node("b", "a")), hx.Dag.of(node("b"), node("a", "b")))
    assert [(picture["names"][up], picture["names"][down]) for up, down, _ in picture["links"]] == [("b", "a")]


def test_a_revert_shows_the_boxes_that_it_removes(run):
    apply(run, with_services(on(run), ["db"], "alert"), title="Database")
    revert = run.revert(1, by="sre")
    state = run.feed.state
    picture = proposal_picture(state, state.proposals[revert.id])
    assert set(marks(picture).values()) == {ChangeMark.WOULD_REMOVE}
    assert sorted(marks(picture)) == contents(picture)["Database"]
    revert.vote("dana", "approve")
    assert set(marks(versions_picture(run.feed.state, 2, 3)).values()) == {ChangeMark.REMOVED}


def test_a_rejected_proposal_is_drawn_on_the_version_that_it_was_made_for(run):
    proposal = run.propose(on(run).add_node(node("logs", "alert")), by="sre")
    proposal.vote("dana", "reject")
    apply(run, on(run).add_node(node("later", "alert")))
    state = run.feed.state
    assert proposal_picture(state, state.proposals[proposal.id])["names"] == ["alert", "logs"]


@pytest.mark.parametrize(("number", "letter"), [(1, "A"), (26, "Z"), (27, "A2"), (80, "B4")])
def test_letters_go_round_the_alphabet(run, number, letter):
    assert letter_of(run.feed.state._replace(arrived=number - 1), "next") == letter


def test_agents_that_answer_one_event_get_different_letters():
    def watch(name, event, context):
        if event.kind == "NodeSucceeded" and event.node == "alert":
            return context.change().add_node(node(f"look_{name}", "alert"))
        return None

    with hx.Lab(pool="inline", store="memory://", owner="dana", policy=hx.OwnerDecides()) as lab:
        for name in ("sre", "dba", "net"):
            lab.add_agent(hx.Agent(name, role="executor", on_event=partial(watch, name)))
        run = lab.start(hx.Dag.of(hx.NodeSpec("alert", lambda: 1)))
        until(lambda: len(run.inbox()) == 3)
        boxes = run_picture(run.feed.state)["boxes"]
        assert [box["head"]["letter"] for box in boxes[1:]] == ["A", "B", "C"]


def test_a_changed_node_shows_its_new_value_and_not_who_once_added_it(run):
    def plan(days=2):
        return days

    apply(run, on(run).add_node(hx.NodeSpec("plan", plan, params={"days": 1})))
    apply(run, on(run).replace_node("plan", hx.NodeSpec("plan", plan)), by="dba")
    picture = versions_picture(run.feed.state, 2, 3)
    assert picture["notes"][picture["names"].index("plan")] == "days 1 → default"
    assert not any("byline" in chip for box in picture["boxes"] for chip in box["chips"])


def in_svg(svg):
    """How many nodes a static picture names or counts, and its smallest font."""
    elements = list(ElementTree.fromstring(svg).iter())
    count = sum(int(each.get("data-count", "data-node" in each.attrib)) for each in elements)
    return count, min(int(each.get("font-size", 99)) for each in elements)


@pytest.mark.parametrize(
    "dag", [graphs.unlike(40), graphs.chain(60), graphs.chain(400), graphs.star(500), graphs.long_names()], ids=repr
)
def test_a_static_picture_names_or_counts_each_node(dag):
    assert in_svg(dag_svg(dag)) == (len(dag), 11)


def test_a_static_picture_has_the_boxes_and_the_proposals_as_text(run):
    apply(run, with_services(on(run), [f"pod{number}" for number in range(12)], "alert"), title="<b>Pods</b> & more")
    run.propose(with_services(on(run), ["db"], "alert"), by="dba", title="Database")
    svg = run_svg(run.feed.state)
    texts = set(ElementTree.fromstring(svg).itertext())
    assert {"<b>Pods</b> & more", "sre · v2", "4 more", "B Database", "dba"} <= texts
    assert in_svg(svg) == (1 + 36 + 3, 11)


def test_a_node_that_would_get_a_note_is_marked(run):
    proposal = run.steer("alert", "Only since noon", by="marie")
    assert proposal.state == "OPEN"
    picture = run_picture(run.feed.state)
    assert marks(picture) == {"alert": ChangeMark.WOULD_CHANGE}
    assert picture["letters"] == [(0, "A")]


def test_more_unlike_nodes_than_anybody_reads_are_one_stack():
    assert len(contents(dag_picture(graphs.unlike(101)))) == 101
    assert list(contents(dag_picture(graphs.unlike(102)))) == ["load", "101 nodes"]
