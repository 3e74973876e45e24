"""The widgets' parameters, voters and lifetime, with the test in the place of the browser."""

from __future__ import annotations

import io
import sys
import threading
from functools import partial
from types import ModuleType, SimpleNamespace
from typing import Any

import pytest

import hexdag_lab as hx
from tests.runtime.kit import until
from tests.widgets.widgets_kit import Page, fit
from tests.widgets.widgets_kit import lab_agents as lab_agents
from tests.widgets.widgets_kit import run as run
from tests.widgets.widgets_kit import show as show
from tests.widgets.widgets_kit import widgets as widgets

pytestmark = pytest.mark.slow  # Panel takes seconds to load


def test_a_selection_reaches_python_other_pages_and_references(widgets: Any, run: hx.Run, show: Any) -> None:
    waves = widgets.Waves(run)
    one, other, result = show(waves), show(waves), show(widgets.NodeResult(run, waves.param.selected))
    one.say(t="go", node="fit")
    assert waves.selected == "fit"
    until(lambda: other.parts.get("place") == {"node": "fit"} and result.parts.get("node"))
    result.say(t="go", node="load")
    assert result.widget.node == "load"
    waves.selected = "fti"
    until(lambda: "has no node 'fti'. It has fit, load, score." in result.parts["notice"])


def test_items_shows_the_first_map_and_says_why_another_node_has_none(widgets: Any, run: hx.Run, show: Any) -> None:
    @hx.node(each="words")
    def shout(word: str) -> str:
        return word.upper()

    page = show(widgets.Items(run))
    until(lambda: "This run has no items" in page.parts.get("notice", ""))
    run.propose(hx.Changeset.on(run.dag).add_node(shout.spec.but(params={"words": ["yes", "no"]}))).wait(30)
    run.wait(30)
    page.say(t="go", items={"node": "shout", "opened": 1})
    until(lambda: (page.parts["opened_item"] or {}).get("result") == [{"name": "", "text": "NO", "before": None}])
    page.widget.node = "fit"
    until(lambda: "fit has no items" in page.parts["notice"])


def test_result_id_changes_with_the_result_of_the_selected_node(widgets: Any, run: hx.Run, show: Any) -> None:
    pages = show(widgets.Waves(run, selected="score")), show(widgets.NodeResult(run, "score"))
    until(lambda: all(page.parts.get("result_id") for page in pages))
    first = pages[0].parts["result_id"]
    run.set_params("fit", {"depth": 5}).wait(30)
    for page in pages:
        until(lambda page=page: page.parts["result_id"] not in ("", first))
        page.say(t="go", result_id=page.parts["result_id"])
        assert page.widget.result_id == page.parts["result_id"]
        with pytest.raises(TypeError, match="result_id"):
            page.widget.result_id = "mine"


def test_the_selection_of_a_board_follows_the_best_until_one_is_chosen(widgets: Any, run: hx.Run, show: Any) -> None:
    page = show(widgets.StudyBoard(run.improve("score", may_change=["fit"])))
    for best in ("baseline", "e1"):
        page.say(t="go", best=best)
        assert (page.widget.selected, page.widget._asked()["experiment"]) == (best, "")
    page.say(t="go", experiment="e1")
    page.say(t="go", best="e2")
    assert page.widget.selected == "e1"


def test_a_diff_appears_when_its_version_does(widgets: Any, run: hx.Run, show: Any) -> None:
    page = show(widgets.VersionDiff(run, 1, 2))
    until(lambda: page.parts.get("compare", {}).get("error"))
    run.set_params("fit", {"depth": 5}).wait(30)
    until(lambda: page.parts["compare"].get("params"))
    page.say(t="go", sides=["v2", "v1"])
    assert (page.widget.old, page.widget.new) == (2, 1)


def test_approvals_vote_only_with_a_name_and_do_nothing_else(widgets: Any, lab: hx.Lab, run: hx.Run, show: Any) -> None:
    proposal = run.set_params("fit", {"depth": 5}, by="sam")
    vote = {"act": "vote", "proposal": proposal.id, "choice": "approve"}
    assert "not signed in" in show(widgets.Approvals(lab)).act(**vote)
    assert "only shows" in show(widgets.Waves(run)).act(**vote)
    assert proposal.state == "OPEN"
    page = show(widgets.Approvals(lab, by="dana"))
    assert "cannot do that" in page.act(act="steer", verb="cancel")
    assert page.act(**vote) == ""
    assert proposal.wait(30) == "APPLIED"


@pytest.mark.parametrize(
    ("config", "user", "logins", "expected"),
    [
        ({}, None, None, ("dana", "app")),
        ({"basic_auth": {"lea": "secret"}}, "lea", None, ("lea", "login")),
        ({"basic_auth": {"lea": "not what was typed"}}, "lea", None, None),
        ({"basic_auth": {"lea": "secret"}}, "guest", None, None),
        ({"basic_auth": "one password for all names"}, "lea", None, None),
        ({"oauth_provider": "github"}, "lea", None, None),
        ({"oauth_provider": "github"}, "lea@example.org", {"lea@example.org": "lea"}, ("lea", "login")),
    ],
)
def test_on_a_server_with_logins_by_does_not_count(
    monkeypatch: pytest.MonkeyPatch, config: dict[str, Any], user: str | None, logins: Any, expected: Any
) -> None:
    from hexdag_lab.views.web import sign_in
    from hexdag_lab.widgets.deciding import WidgetVoter

    settings = SimpleNamespace(**{"basic_auth": None, "oauth_provider": None, "cookie_secret": "s", **config})
    panel = SimpleNamespace(config=settings, state=SimpleNamespace(user=user, curdoc=None))
    monkeypatch.setattr(sign_in, "pn", panel)
    panel.state.cookies = {sign_in.PROOF_COOKIE: sign_in._proof(user, "secret")}
    assert WidgetVoter("dana", logins).identity(served=True, owner="dana") == expected


def test_a_closed_page_leaves_no_thread_and_no_screen(widgets: Any, lab: hx.Lab, run: hx.Run) -> None:
    import panel as pn

    before = set(threading.enumerate())
    pages = [Page(each) for each in (widgets.Waves(run), widgets.Approvals(lab), pn.panel(run))]
    until(lambda: all("run" in page.parts for page in pages))
    benches = [page.widget._renderings[page.model.id].bench for page in pages]
    for page in pages:
        page.close()
    until(
        lambda: not any(each.name in ("hexdag-view", "hexdag-observer") for each in set(threading.enumerate()) - before)
    )
    assert (benches[0]._screen, benches[1]._run, benches[2]._run) == (None, None, None)


def test_a_board_shows_the_selected_experiment_and_only_a_name_can_stop_its_study(
    widgets: Any, run: hx.Run, show: Any
) -> None:
    import panel as pn

    study = run.improve("score", may_change=["fit"])
    assert isinstance(pn.panel(study), widgets.StudyBoard)
    page = show(widgets.StudyBoard(study, selected="baseline"))
    until(lambda: page.parts.get("place") == {"experiment": "baseline"})
    page.say(t="go", experiment="e1")
    assert page.widget.selected == "e1"
    assert "not signed in" in page.act(act="stop_study", study=study.id)
    assert show(widgets.StudyBoard(study, by="dana")).act(act="stop_study", study=study.id) == ""
    assert not study.open


def test_a_widget_stretches_unless_it_has_a_width(widgets: Any, run: hx.Run) -> None:
    assert widgets.Waves(run, height=300).sizing_mode == "stretch_width"
    assert widgets.Waves(run, width=300).sizing_mode is None


def test_a_saved_cell_names_its_widget(widgets: Any, lab: hx.Lab) -> None:
    shown, _ = widgets.Approvals(lab)._repr_mimebundle_()
    assert shown["text/plain"] == "<Approvals: run this cell to see the live widget>"


def test_a_widget_says_what_it_takes(widgets: Any, lab: hx.Lab, run: hx.Run) -> None:
    with pytest.raises(TypeError, match="Waves shows a Run, not Lab"):
        widgets.Waves(lab)
    with pytest.raises(TypeError, match="Approvals shows a Lab, not Run"):
        widgets.Approvals(run)
    assert widgets.NodeResult(run, fit).node == "fit"


def test_a_saved_layout_has_a_picture_of_the_run_and_says_what_needs_a_server(
    widgets: Any, lab: hx.Lab, run: hx.Run
) -> None:
    import panel as pn

    for widget, pictured in ((widgets.Waves(run), True), (pn.panel(run), True), (widgets.Approvals(lab), False)):
        page = io.StringIO()
        pn.Column(widget).save(page)
        assert "needs a server" in page.getvalue()
        assert ("score: SUCCEEDED" in page.getvalue()) is pictured


APP = """
import hexdag_lab as hx
import panel as pn

MOST = 3

def limit():
    return MOST

def start():
    lab = hx.Lab(pool="inline", store="memory://")
    lab.add_agent(hx.Agent("checker", vote=lambda context: limit()))
    return lab

pn.state.as_cached("lab", start)
"""


def test_the_agents_of_a_cached_lab_outlive_the_session_that_made_them() -> None:
    import panel as pn
    from bokeh.document import Document
    from panel.io.document import _destroy_document
    from panel.io.state import set_curdoc

    document, module = Document(), ModuleType("bokeh_app_of_a_visitor")
    context = SimpleNamespace(request=None)
    document._session_context = lambda: context  # type: ignore[assignment,return-value]
    document.destroy = partial(_destroy_document, document)  # type: ignore[method-assign]  # as Panel's server does
    document.modules.add(module)
    with set_curdoc(document):
        exec(APP, vars(module))
    with pn.state.as_cached("lab", lambda: None) as lab:
        pn.state.clear_caches()
        for callback in document.session_destroyed_callbacks:
            callback(context)  # type: ignore[arg-type]
        document.destroy(None)
        assert module.__name__ not in sys.modules
        assert lab.agents["checker"].vote(None) == 3


def test_health_shows_a_queue_and_refuses_another_run(widgets: Any, lab: hx.Lab, run: hx.Run, show: Any) -> None:
    desk = lab.queue("desk", hx.Dag.of(hx.NodeSpec("double", lambda ticket: 2 * ticket, each="tickets")))
    page = show(widgets.Health(desk))
    desk.add({"T1": 1})
    until(lambda: "health" in page.parts and page.parts["health"]["versions"][0]["counts"].get("cases") == 1)
    assert "item_table" not in page.parts
    page.say(t="go", health="cases", items={"node": "", "only": "automatic:v1"})
    until(lambda: [row["key"] for row in page.parts.get("item_table", {}).get("rows", ())] == ["T1"])
    with pytest.raises(TypeError, match="Health shows a Queue, not Run"):
        widgets.Health(run)
