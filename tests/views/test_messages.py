"""The server keeps to the declared messages. For the page's side, see tests/test_front_end.py."""

from __future__ import annotations

from typing import Any, get_args, get_type_hints

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.messages import DoMessage, ShownParts, ToPage, ToServer
from hexdag_lab.views.session.run_screen import PANES
from hexdag_lab.views.session.user_session import ACTIONS
from hexdag_lab.views.session.workbench import PAGES
from tests.lab import gates
from tests.lab.conftest import fit, held, load, until
from tests.views.protocol import is_declared, only_declared_messages
from tests.views.screens import Screen


def test_the_server_has_a_handler_for_each_declared_action_and_no_other() -> None:
    declared = {act for message in get_args(DoMessage) for act in get_args(get_type_hints(message)["act"])}
    assert declared == set(ACTIONS)


def test_all_pages_and_panes_are_sent_as_declared_and_every_declared_part_is_sent() -> None:
    with only_declared_messages(), hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(load, fit.after("load"), held.after("load")))
        screen = Screen(lab, run=run.id, page="Run")
        try:
            until(lambda: screen.graph and run.nodes["held"].state == "RUNNING")
            for pane in PANES:
                screen.go(pane=pane, node="fit", tab="Code", group=["fit", "held"])
                until(lambda pane=pane: screen.parts.get("pane", {}).get("name") == pane)
            screen.go(findings={}, adds_step=True)
            until(lambda: "step_choices" in screen.parts)
            assert screen.act("steer", verb="cancel") == ""
            until(lambda: any(message["t"] == "delta" for message in screen.graph))
            for page in (*PAGES, "Review"):
                screen.go(page=page)
                until(lambda page=page: screen.parts["place"]["page"] == page)
                until(lambda page=page: page == "Run" or page.lower() in screen.parts)
        finally:
            screen.bench.stop()
            gates.reset()
    of_widgets = {"study_cell", "waves", "result_id", "change_svg", "conversation", "trial", "finding", "question_cell"}
    of_files = {"file_page", "file_history", "file_waves"}  # see test_file_screens.py
    of_queues = {"health"}  # see test_health_page.py
    of_servers = {"sign_out", "is_signed_out"}  # only a dashboard has sessions
    assert set(screen.parts) == set(get_type_hints(ShownParts)) - of_widgets - of_files - of_queues - of_servers


@pytest.mark.parametrize(
    ("message", "union"),
    [
        ({"t": "jump"}, ToServer),
        ({"t": "go", "nod": "fit"}, ToServer),
        ({"t": "do", "n": 1, "act": "revert"}, ToServer),
        ({"t": "do", "n": 1, "act": "revert", "to": "2"}, ToServer),
        ({"t": "show", "parts": {"weather": {}}}, ToPage),
        ({"t": "hello"}, ToPage),
    ],
)
def test_an_undeclared_message_is_noticed(message: dict[str, Any], union: Any) -> None:
    assert not is_declared(message, union)


@pytest.mark.parametrize("message", [{}, {"t": "jump"}])
def test_a_workbench_ignores_a_message_that_it_does_not_know(message: Any) -> None:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        screen = Screen(lab)
        screen.bench.receive(message)
        assert screen.act("jump") == "there is no action 'jump'"
        screen.bench.stop()
