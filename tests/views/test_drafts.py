"""Drafts and regions on screens, without a browser: text, cards, and what their buttons do in whose name."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.replica.copies import Copy
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.views.model import drafts
from hexdag_lab.views.notebook.widget import DraftWidget
from tests.lab.conftest import load
from tests.runtime.kit import until
from tests.views.drafts import draft as draft
from tests.views.drafts import step
from tests.views.screens import Screen

pytestmark = pytest.mark.filterwarnings("ignore::PendingDeprecationWarning")  # Panel's, about its own widgets


def test_a_draft_as_text_names_the_copies_and_both_sides_of_a_conflict(draft: Any) -> None:
    said = repr_of(draft)["text/plain"]
    assert "draft next: 2 nodes, 1 open conflict" in said
    assert "dana (here): up to date" in said
    assert re.search(r"<lea>: 1 change behind for \d", said)
    assert "dana writes fit (step: depth=3)" in said
    assert "<lea> writes fit (step: depth=5)" in said
    assert said.count("(shown)") == 1


def repr_of(draft: Any) -> dict[str, Any]:
    found: dict[str, Any] = draft._repr_mimebundle_()
    return found


def test_a_draft_shows_itself_as_a_picture_where_no_widget_can(draft: Any) -> None:
    assert repr_of(draft)["image/svg+xml"].startswith("<svg")


def test_a_conflict_card_has_both_intents(draft: Any) -> None:
    (held,) = draft.conflicts
    card = drafts.conflict(draft, held, 1_700_000_100)
    sides = {side["by"]: side for side in card["sides"]}
    assert card["kind"] == "changed by several"
    assert "depth=3" in sides["dana"]["text"]
    assert "depth=5" in sides["<lea>"]["text"]
    assert sides["<lea>"]["ago"] == "2 min ago"


def test_what_is_known_of_a_copy_is_said_in_words() -> None:
    now = 1_700_000_100.0
    known = Copy("lea-1", "lea", False, 1_700_000_000_000, 4, "writes fit", 3, 1_700_000_040_000)
    assert drafts.behind(known, now) == "3 changes behind for 1 min"
    assert drafts.behind(known._replace(behind=1, since=None), now) == "1 change behind"
    assert drafts.behind(known._replace(behind=0), now) == "up to date"
    assert (drafts.ago(known.at, now), drafts.ago(0, now)) == ("2 min ago", "")


def labels(conflict: dict[str, Any]) -> list[str]:
    return [choice["label"] for choice in conflict["choices"]]


def press(widget: DraftWidget, label: str) -> None:
    (conflict,) = widget.shown["conflicts"]
    choice = {"draft": "next", "conflict": conflict["id"], "choice": labels(conflict).index(label)}
    widget._handle_custom_msg({"t": "do", "n": 0, "act": "choose", **choice}, [])


def test_the_buttons_of_a_cell_settle_a_conflict(draft: Any) -> None:
    widget = DraftWidget(draft)
    assert set(labels(widget.shown["conflicts"][0])) == {"Keep dana's", "Keep <lea>'s"}
    press(widget, "Keep <lea>'s")
    assert draft.dag.nodes["fit"].params == {"depth": 5}
    assert (widget.shown["conflicts"], widget.problem) == ([], "")
    assert draft.changes()[-1].by == "dana"


def test_a_button_that_comes_too_late_says_so_and_changes_nothing(draft: Any) -> None:
    widget = DraftWidget(draft)
    draft.replace_node("fit", hx.NodeSpec("fit", step, params={"depth": 7}))
    press(widget, "Keep dana's")
    assert "has changed since" in widget.problem
    assert draft.dag.nodes["fit"].params == {"depth": 7}


def drafts_of(screen: Screen) -> dict[str, Any]:
    return {draft["name"]: draft for draft in screen.parts.get("drafts", {}).get("drafts", ())}


@pytest.fixture
def look(lab: hx.Lab) -> Iterator[Any]:
    """Open the page of drafts as somebody."""
    opened: list[Screen] = []

    def looked(agent: str | None) -> Screen:
        opened.append(Screen(lab, agent, page="Drafts"))
        until(lambda: "drafts" in opened[-1].parts)
        return opened[-1]

    yield looked
    for screen in opened:
        screen.bench.stop()


def keep(screen: Screen, label: str) -> str:
    (conflict,) = drafts_of(screen)["next"]["conflicts"]
    return screen.act("choose", draft="next", conflict=conflict["id"], choice=labels(conflict).index(label))


def test_the_page_settles_in_the_name_of_who_looks(lab: hx.Lab, look: Any, draft: Any) -> None:
    lab.add_agent(hx.HumanAgent("marie"))
    screen = look("marie")
    assert keep(screen, "Keep dana's") == ""
    assert (draft.changes()[-1].by, draft.dag.nodes["fit"].params) == ("marie", {"depth": 3})
    until(lambda: drafts_of(screen)["next"]["conflicts"] == [])


def test_nobody_settles_nothing(look: Any, draft: Any) -> None:
    assert "cannot settle a conflict" in keep(look(None), "Keep dana's")
    assert len(draft.conflicts) == 1


@pytest.mark.slow
def test_a_new_draft_appears_on_the_page(lab: hx.Lab, look: Any) -> None:
    screen = look("dana")
    assert drafts_of(screen) == {}
    lab.draft("first", of=hx.Dag.of(load))
    until(lambda: list(drafts_of(screen)) == ["first"])


def test_a_draft_that_cannot_be_read_says_so_and_the_others_are_shown(lab: hx.Lab, look: Any, draft: Any) -> None:
    lab.draft("other", of=hx.Dag.of(load))
    screen = look("marie")
    connection_of(lab).in_store(lambda store: store.commit(append={store_schema.draft("next"): [b"nonsense"]}))
    until(lambda: "not a message of a draft" in drafts_of(screen)["next"].get("error", ""))
    assert "other" in drafts_of(screen)
