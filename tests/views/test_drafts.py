"""Drafts and regions on screens, without a browser: text, cards, and what their buttons do in whose name."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.replica.copies import Copy
from hexdag_lab.core.replica.replica import Replica
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.views.notebook.draft_widget import DraftWidget
from hexdag_lab.views.render import drafts
from tests.lab.conftest import load
from tests.runtime.kit import until
from tests.views.screens import Screen

pytestmark = pytest.mark.filterwarnings("ignore::PendingDeprecationWarning")  # Panel's, about its own widgets


def step(**inputs: Any) -> int:
    return len(inputs)


@pytest.fixture
def lab() -> Iterator[hx.Lab]:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as made:
        yield made


@pytest.fixture
def draft(lab: hx.Lab) -> Any:
    """A draft in which dana and <lea> have changed `fit` without knowing of each other."""
    made = lab.draft("next", of=hx.Dag.of(load, hx.NodeSpec("fit", step).after("load")))
    before = made._replica
    made.replace_node("fit", hx.NodeSpec("fit", step, params={"depth": 3}))
    spec = made.dag.nodes["fit"].but(params={"depth": 5})
    hers = Replica("lea-1").merge(before).write({"fit": spec}, "<lea>", 1_700_000_000_000)
    made._wrote(made._replica.merge(hers))
    return made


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


def test_a_conflict_card_has_both_intents_and_no_markup_of_theirs(draft: Any) -> None:
    (held,) = draft.conflicts
    card = drafts.conflict(held, draft.intents(held), 1_700_000_100)
    assert "&lt;lea&gt;" in card
    assert "<lea>" not in card
    assert "changed by several" in card
    assert "depth=3" in card
    assert "depth=5" in card
    assert "2 min ago" in card


def test_what_is_known_of_a_copy_is_said_in_words() -> None:
    now = 1_700_000_100.0
    known = Copy("lea-1", "lea", False, 1_700_000_000_000, 4, "writes fit", 3, 1_700_000_040_000)
    assert drafts.behind(known, now) == "3 changes behind for 1 min"
    assert drafts.behind(known._replace(behind=1, since=None), now) == "1 change behind"
    assert drafts.behind(known._replace(behind=0), now) == "up to date"
    assert (drafts.ago(known.at, now), drafts.ago(0, now)) == ("2 min ago", "")


def test_the_buttons_of_a_cell_settle_a_conflict(draft: Any) -> None:
    widget = DraftWidget(draft)
    (card,) = widget.cards.children
    buttons = {button.description: button for button in card.children[1].children}
    assert set(buttons) == {"Keep dana's", "Keep <lea>'s"}
    buttons["Keep <lea>'s"].click()
    assert draft.dag.nodes["fit"].params == {"depth": 5}
    assert widget.cards.children == ()
    assert draft.changes()[-1].by == "dana"


def test_a_button_that_comes_too_late_says_so_and_the_card_is_the_new_one(draft: Any) -> None:
    widget = DraftWidget(draft)
    late = widget.cards.children[0].children[1].children[0]
    draft.replace_node("fit", hx.NodeSpec("fit", step, params={"depth": 7}))
    late.click()
    assert "has changed since this choice was offered" in widget._message.value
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
    return screen.act("choose", draft="next", conflict=conflict["id"], choice=conflict["choices"].index(label))


def test_the_page_settles_in_the_name_of_who_looks(lab: hx.Lab, look: Any, draft: Any) -> None:
    lab.add_agent(hx.HumanAgent("marie"))
    screen = look("marie")
    assert keep(screen, "Keep dana's") == ""
    assert (draft.changes()[-1].by, draft.dag.nodes["fit"].params) == ("marie", {"depth": 3})
    until(lambda: drafts_of(screen)["next"]["conflicts"] == [])


def test_nobody_settles_nothing(look: Any, draft: Any) -> None:
    assert "cannot settle a conflict" in keep(look(None), "Keep dana's")
    assert len(draft.conflicts) == 1


def test_a_lab_without_drafts_says_how_to_begin_one(lab: hx.Lab, look: Any) -> None:
    screen = look("dana")
    assert "lab.draft(name, of=run)" in screen.parts["drafts"]["none"]
    lab.draft("first", of=hx.Dag.of(load))
    until(lambda: list(drafts_of(screen)) == ["first"])


def test_a_draft_that_cannot_be_read_says_so_and_the_others_are_shown(lab: hx.Lab, look: Any, draft: Any) -> None:
    lab.draft("other", of=hx.Dag.of(load))
    screen = look("marie")
    lab.in_store(lambda store: store.commit(append={store_schema.draft("next"): [b"nonsense"]}))
    until(lambda: "not a message of a draft" in drafts_of(screen)["next"]["head"])
    assert "other" in drafts_of(screen)
