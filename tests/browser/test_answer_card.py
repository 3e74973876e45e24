"""The card of an answer, and the conversation of an agent at work."""

import threading
from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, in_turn
from tests.agents.llm.computing.kit import COMPUTES, TOTAL, python, sales_of
from tests.browser.accessibility import axe, faults, settled  # noqa: F401  # a fixture
from tests.runtime.kit import until

from .conftest import PHONE, Serving
from .keyboard import press

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.timeout(300)]
LONG = TOTAL.replace("    return", "".join(f"    step_{number} = {number}\n" for number in range(90)) + "    return")
WORDS = "**Many.** <img src=x onerror=alert()> ![a](http://example.invalid/a.png)"


def start(lab, server, **options):
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
    task = hx.task("analyst", "How many units?", name="answer")
    return lab.start(hx.Dag.of(task), inputs={"sales": sales_of(600, 21)}, **options)


@pytest.fixture
def dashboard(lab):
    with closing(Serving(lab, {"t": "dana"})) as serving:
        yield f"{serving.address}?token=t"


@pytest.mark.parametrize("device", [{}, {**PHONE, "color_scheme": "dark"}], ids=["light desktop", "dark phone"])
def test_an_answer_is_sent_back_and_the_next_is_approved_by_keyboard(lab, dashboard, pages, device, axe):  # noqa: F811
    with ScriptedEndpoint(in_turn(python(LONG), WORDS, python(LONG.replace("sum", "max")), "The most.")) as server:
        run = start(lab, server, policy="pair")
        page = pages.open(f"{dashboard}&page=Decide", **device)
        card = page.locator(".answer-card")
        expect(card.locator("strong")).to_have_text("Many.", timeout=120_000)
        expect(card.locator("footer > button")).to_have_text(["Ask for changes", "Reject and end the task", "Approve"])
        expect(card.get_by_role("button", name="Read the rest of the code")).to_be_in_viewport()
        press(card.get_by_role("button", name="Ask for changes"))
        expect(card.get_by_role("status")).to_have_text("Say in the text field what should change.")
        card.get_by_label("Reason").fill("Give the most")
        press(card.get_by_role("button", name="Ask for changes"))

        expect(card.locator("header")).to_contain_text("Answer 2 of at most 3, by analyst")
        expect(card.locator(".diff-line")).to_have_count(len(LONG.splitlines()) + 1)
        expect(card.locator(".diff-line.added mark")).to_have_count(0)  # it is highlighted when it comes into sight
        expect(card.get_by_role("region", name="Reviews")).to_contain_text("Give the most")
        expect(page.locator(".decided")).to_contain_text("Sent back by dana")
        card.get_by_role("button", name="Read the rest of the code").press("Enter")
        card.get_by_role("button", name="2 tries").press("Enter")
        expect(card.locator("[data-role=review]")).to_contain_text("Give the most")
        expect(card.locator(".diff-line.added mark")).to_have_text("max")
        assert len(lab.inbox()) == 1
        assert card.evaluate("(card) => card.scrollWidth <= Math.min(card.clientWidth, innerWidth)")
        page.evaluate(axe)
        assert settled(lambda: faults(page)) == []
        press(card.get_by_role("button", name="Approve"))

        expect(page.locator(".decided").first).to_contain_text("Approved by dana")
        assert run.result("answer") == 600
    assert (pages.errors, pages.foreign()) == ([], [])


def test_a_rejection_ends_the_task_and_sends_nothing_back(lab, dashboard, pages):
    with ScriptedEndpoint(in_turn(python(TOTAL), "Many.")) as server:
        run = start(lab, server, policy="pair")
        [proposal] = run.wait_for_inbox(120)
        page = pages.open(f"{dashboard}&page=Review&proposal={proposal.id}")
        page.get_by_label("Reason").fill("Not needed")
        press(page.get_by_role("button", name="Reject"))

        expect(page.get_by_role("status").filter(has_text="Rejected by dana, which ended the task")).to_be_visible()
        until(lambda: "Not needed" in str(run.state.nodes["answer"].failure), "the end of the task")
        assert len(run.state.proposals) == 1


def test_in_the_width_of_a_side_bar_no_button_breaks_a_word(lab, dashboard, pages):
    with ScriptedEndpoint(in_turn(python(TOTAL), "Many.")) as server:
        start(lab, server, policy="pair").wait_for_inbox(120)
        card = pages.open(f"{dashboard}&page=Decide").locator(".answer-card")
        card.evaluate("(card) => Object.assign(card.style, {width: '230px', overflowWrap: 'anywhere'})")

        count_lines = """(button) => {
            const text = new Range();
            text.selectNode(button.firstChild);
            return text.getClientRects().length;
        }"""
        assert card.get_by_role("button", name="Approve").evaluate(count_lines) == 1


def test_the_latest_try_stays_in_sight_until_the_reader_scrolls_up(lab, dashboard, pages):
    turns = threading.Semaphore(0)
    script = in_turn(*(python(f"print('row\\n' * 15, 'end of {number}')") for number in range(1, 6)), "Many.")

    def answer_when_allowed(*request):
        assert turns.acquire(timeout=120)
        return script(*request)

    with ScriptedEndpoint(answer_when_allowed) as server:
        start(lab, server)
        turns.release(2)
        page = pages.open(f"{dashboard}&page=Run&node=answer", viewport={"width": 1280, "height": 720})
        talk = page.locator(".talk")

        def output_of(number):
            return talk.get_by_role("group", name=f"Try {number}").get_by_role("group", name="Output")

        expect(output_of(2)).to_be_in_viewport(timeout=120_000)
        turns.release()
        expect(output_of(3)).to_be_in_viewport()
        expect(talk).not_to_contain_text("untrusted")
        expect(talk.locator(".python .py-built_in").first).to_have_text("print")

        output_of(1).scroll_into_view_if_needed()
        top = output_of(1).bounding_box()["y"]
        turns.release()
        expect(output_of(4)).to_contain_text("end of 4")
        expect(output_of(4)).not_to_be_in_viewport()
        assert output_of(1).bounding_box()["y"] == top
        turns.release(10)
