"""Screens and reports of a run with many versions repeat no work, and show the same."""

import hexdag_lab as hx
from hexdag_lab.views.model.boxes import origins
from hexdag_lab.views.model.changed_findings import changed_findings
from hexdag_lab.views.render import report


@hx.node
def load(size=1):
    return size


@hx.node
def double(load):
    return 2 * load


def grown(lab, count):
    run = lab.start(hx.Dag.of(load, double))
    for number in range(count):
        run.propose(run.dag.add_node(load.as_node(f"more{number}"))).wait()
    run.wait()
    return run


def test_the_boxes_of_a_version_do_not_depend_on_what_was_drawn_before(lab, monkeypatch):
    long, short = grown(lab, 3).state, grown(lab, 1).state
    asked = [(long, 2), (long, 4), (long, 1), (short, 2), (long, 3), (long, 4)]
    in_turn = [origins.sources_in(state, version) for state, version in asked]
    for (state, version), sources in zip(asked, in_turn, strict=True):
        monkeypatch.setattr(origins, "_stages", ())
        assert origins.sources_in(state, version) == sources
        assert sources.keys() == set(state.versions[version - 1].dag)


def test_only_a_changed_node_and_those_below_it_have_changed_findings(lab):
    run = grown(lab, 2)
    before = run.view
    run.set_params("load", {"size": 2}).wait()
    run.wait()
    assert changed_findings(before, run.view) == {"load", "double"}


def test_a_graph_that_has_grown_by_many_changes_gets_fewer_frames(lab, monkeypatch):
    events = list(grown(lab, 4).feed.events)
    assert report._count_frames(events) == report.MOST_FRAMES
    monkeypatch.setattr(report, "MAX_DRAWN_NODES", 20)
    assert report._count_frames(events) == report.MIN_FRAMES
