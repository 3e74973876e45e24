"""The law: while cards come and go, sentences and repeated clicks decide only the card that was there first.

The page's clock stands still unless a test moves it, so that a busy machine cannot put a pause between two clicks.
"""

import random
import time
from contextlib import closing, suppress
from typing import Any, NamedTuple

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.depth import either
from tests.tools.desk import ME, until

from .conftest import JupyterLab, Serving, run_cell
from .jupyter_pages import notebook, side_bar, with_side_bar
from .keyboard import press, tab_to

pytestmark = [pytest.mark.slow, pytest.mark.timeout(480)]
SCREENS = pytest.mark.parametrize("screen", ["Run", "Decide", "cell", "side bar"], indirect=True)
SEEDS = pytest.mark.parametrize("seed", range(either(1, 8)))
KINDS = ("change", "call", "question")
WORDS = ("a ", "car ", "are ", "correct", " ", "\n", "no joke\n", "approve ", "reject\n", "/carrot ", "keep ")
FOCUSED = "[data-decides]:focus"
NOTEBOOK = ".jp-Notebook, .jp-Notebook :not(.hexdag-workbench)"
RESTING = "[data-decides][aria-disabled=true]"


@hx.tool(approve=True)
def send(to):
    return "sent"


def call(n):
    with suppress(Exception):  # a rejection
        send(f"customer {n}")


def question(n):
    return hx.context().question(f"Is {n} right?", options=["Approve", "Reject"])


def change(n):
    return n


class Desk:
    """A run in which decisions come, and a colleague ends them."""

    def __init__(self, lab):
        self.lab = lab
        self.run = lab.start(hx.Dag.of(hx.NodeSpec("first", change, params={"n": 0})), policy=hx.OwnerDecides())
        self.run.wait(60)
        self.waiting = []
        self.count = 0

    def add(self, kind):
        self.count += 1
        function = {"change": change, "call": call, "question": question}[kind]
        node = hx.NodeSpec(f"{kind}_{self.count}", function, params={"n": self.count})
        known = {handle.id for handle in self.run.inbox()}
        proposal = self.run.propose(self.run.dag.add_node(node), by="legal" if kind == "change" else ME)
        if kind != "change":
            known.add(proposal.id)
        (handle,) = until(lambda: [handle for handle in self.run.inbox() if handle.id not in known])
        self.waiting.append(handle)
        return handle

    def end(self, handle):
        self.waiting.remove(handle)
        if handle.kind == "question":
            handle.answer(ME, "Reject")
        elif handle.step:
            handle.vote("marie", "reject")
        else:
            handle.withdraw()

    def turn_over(self, kind, rng):
        """The oldest decision goes, and one or two others come, before that or after it."""
        oldest = self.waiting[0]
        moves = [lambda: self.end(oldest), *[lambda: self.add(kind)] * rng.choice([1, 1, 2])]
        rng.shuffle(moves)
        return moves

    def decided(self):
        """The decisions that somebody at the screen has made."""
        is_open = {handle.id for handle in self.run.inbox()}
        return [handle.id for handle in self.waiting if handle.id not in is_open]

    def clear(self):
        for handle in list(self.waiting):
            self.end(handle)


class Screen(NamedTuple):
    page: Any
    view: Any

    def button(self, name):
        return self.view.get_by_role("button", name=name, exact=True).locator("visible=true").first

    def type(self, text):
        """Type, unless a click has given the keyboard to the notebook, whose own shortcuts would remove the view."""
        if not self.page.evaluate("notebook => document.activeElement.matches(notebook)", NOTEBOOK):
            self.page.keyboard.type(text)

    def stop_clock(self):
        self.page.clock.pause_at(self.page.evaluate("Date.now()") / 1000 + 5)

    def pass_time(self, milliseconds):
        time.sleep(0.03)  # for the lab's news, which come in real time
        self.page.clock.run_for(milliseconds)

    def pass_time_until(self, condition):
        until(lambda: self.pass_time(5) or condition())

    def wait_until_empty(self):
        expect(self.view.locator("[data-decides], .decision-list")).to_have_count(0)


@pytest.fixture(scope="module")
def home(tmp_path_factory):
    return tmp_path_factory.mktemp("jupyter")


@pytest.fixture(scope="module")
def server(home, tmp_path_factory):
    with with_side_bar(home, tmp_path_factory.getbasetemp()) as jupyterlab:
        yield jupyterlab


@pytest.fixture
def lab_options(home, tmp_path, monkeypatch):
    monkeypatch.setenv("JUPYTER_RUNTIME_DIR", JupyterLab.variables(home)["JUPYTER_RUNTIME_DIR"])
    return {"store": f"sqlite:///{tmp_path}/lab.db", "tool_policy": hx.HumanApproval(), "workers": 8}


@pytest.fixture
def lab_agents():
    return [hx.Agent("legal", role="executor"), hx.HumanAgent("marie")]


@pytest.fixture
def desk(lab):
    return Desk(lab)


@pytest.fixture
def screen(request, desk, pages, lab_options, tmp_path):
    page = pages.open("about:blank")
    page.set_default_timeout(90_000)
    page.clock.install()
    if request.param in ("Run", "Decide"):
        with closing(Serving(desk.lab, {"t": ME})) as serving:
            page.goto(f"{serving.address}?token=t&page={request.param}")
            page.get_by_text("Nothing waits").wait_for()
            yield Screen(page, page.locator(".wb"))
        assert pages.errors == []
        return
    server = request.getfixturevalue("server")
    if request.param == "side bar":
        page.goto(f"{server.address}/lab?reset&token=tok")
        view = side_bar(page)
        view.get_by_text(desk.run.id).wait_for()
    else:
        opening = f"hx.Lab(store={lab_options['store']!r}, owner={ME!r}, leader=False)"
        notebook(tmp_path / "run.ipynb", f"import hexdag_lab as hx\nlab = {opening}\nlab.open_run({desk.run.id!r})")
        page.goto(f"{server.address}/lab/tree/{tmp_path.name}/run.ipynb?reset&token=tok")
        page.get_by_text("| Idle").first.wait_for()
        run_cell(page, 0)
        view = page.locator(".hexdag-workbench")
        view.get_by_text("Nothing waits").wait_for()
    yield Screen(page, view)
    server.end_kernels()


def centre(button):
    button.hover()
    expect(button).to_be_enabled()
    box = button.bounding_box()
    return box["x"] + box["width"] / 2, box["y"] + box["height"] / 2


def is_under(screen, spot):
    """Whether a resting button lies at a spot."""
    covers = """(buttons, [x, y]) => buttons.map(button => button.getBoundingClientRect())
        .some(box => box.left < x && x < box.right && box.top < y && y < box.bottom)"""
    return screen.view.locator(RESTING).evaluate_all(covers, list(spot))


@SCREENS
@SEEDS
def test_sentences_and_repeated_clicks_decide_only_the_card_that_was_there_first(screen, desk, seed):
    rng = random.Random(seed)
    page = screen.page
    near_misses = 0
    for kind in KINDS:
        first = desk.add(kind)
        spot = centre(screen.button("Reject"))
        screen.stop_clock()
        page.mouse.click(*spot)
        screen.pass_time_until(desk.decided)
        assert desk.decided() == [first.id]
        desk.waiting.remove(first)
        desk.add(kind)
        for _ in range(2):
            for move in desk.turn_over(kind, rng):
                move()
                for _ in range(5):
                    near_misses += is_under(screen, spot)
                    page.mouse.click(*spot)
                    screen.type(rng.choice(WORDS))
                    screen.pass_time(rng.randrange(100, 500))
                    assert desk.decided() == []
        page.clock.resume()
        page.mouse.move(0, 0)
        desk.clear()
        screen.wait_until_empty()
    assert near_misses > 0, "no later button has come under the pointer, so the clicks have shown nothing"


@SCREENS
@SEEDS
def test_a_reason_decides_nothing_and_the_keyboard_alone_decides_everything(screen, desk, seed):
    rng = random.Random(seed)
    page = screen.page
    desk.add("call")
    screen.view.locator("input.reason").click()
    screen.stop_clock()
    for _ in range(3):
        for move in desk.turn_over("call", rng):
            for _ in range(4):
                page.keyboard.type("".join(rng.choices(WORDS[:-2], k=3)))
                screen.pass_time(rng.randrange(100, 2000))
            assert desk.decided() == []
            move()
    page.clock.resume()
    page.mouse.move(0, 0)
    desk.clear()
    screen.wait_until_empty()

    handles = []
    for kind, name, key in zip(KINDS, ("Reject", "Approve", "Approve"), ("Enter", "Space", "Enter"), strict=True):
        handles.append(desk.add(kind))
        tab_to(screen.button(name))
        page.keyboard.press(key)
        assert screen.view.locator(FOCUSED).count() == 0
        screen.wait_until_empty()
    rejected, approved, answered = handles
    assert (rejected.state, approved.state, answered.wait(60)) == ("REJECTED", "APPLIED", "Approve")


@pytest.mark.parametrize("screen", ["Decide", "side bar"], indirect=True)
def test_a_card_that_slides_up_rests_until_it_has_had_no_click_for_a_moment(screen, desk):
    first, second = desk.add("question"), desk.add("question")
    buttons = screen.view.get_by_role("button", name="Approve")
    expect(buttons).to_have_count(2)
    expect(screen.view.locator(RESTING)).to_have_count(0)
    spot = centre(buttons.first)
    screen.stop_clock()
    desk.end(first)
    screen.pass_time_until(lambda: buttons.count() == 1 and buttons.is_disabled())
    assert float(buttons.evaluate("button => getComputedStyle(button).opacity")) < 1
    for _ in range(3):
        assert is_under(screen, spot)
        screen.page.mouse.click(*spot)
        screen.pass_time(690)
    screen.pass_time(20)
    assert desk.decided() == []
    screen.page.mouse.click(*spot)
    screen.page.clock.resume()
    assert second.wait(60) == "Approve"


@pytest.mark.parametrize("screen", ["Run"], indirect=True)
def test_the_buttons_of_one_call_rest_when_they_turn_to_all_others(screen, desk):
    first, *others = (desk.add("call") for _ in range(3))
    screen.page.reload()
    screen.button("Answer this one").click()
    screen.view.get_by_label("Reason").fill("Not this one")
    tab_to(screen.button("Reject"))
    screen.stop_clock()
    screen.page.keyboard.press("Enter")
    screen.pass_time_until(screen.button("Reject all 2").count)
    assert screen.button("Reject all 2").is_disabled()
    screen.pass_time(1000)
    screen.page.keyboard.type("\nthese two are fine\n")
    screen.page.clock.resume()
    screen.button("Approve all 2").click()
    assert [handle.wait(60) for handle in (first, *others)] == ["REJECTED", "APPLIED", "APPLIED"]


def expect_focus_nearby(screen):
    expect(screen.view.locator(":focus")).not_to_have_count(0)
    assert screen.view.locator(FOCUSED).count() == 0


@pytest.mark.parametrize("screen", ["Run"], indirect=True)
def test_a_reason_stays_with_the_call_for_which_it_was_typed(screen, desk):
    first, *others = (desk.add("call") for _ in range(3))
    screen.page.reload()
    reason = screen.view.get_by_label("Reason")
    screen.button("Answer this one").click()
    reason.fill("The first is wrong")
    screen.button("Back to all").click()
    expect(reason).to_have_value("")
    screen.button("Answer this one").click()
    expect(reason).to_have_value("The first is wrong")
    desk.end(first)
    screen.view.get_by_text("That call is decided").wait_for()
    screen.button("Back to all").press("Enter")
    expect(reason).to_have_value("")
    expect_focus_nearby(screen)
    screen.button("Approve all 2").click()
    assert [handle.wait(60) for handle in others] == ["APPLIED", "APPLIED"]
    assert "The first is wrong" not in repr(list(desk.run.events()))


@pytest.mark.parametrize("screen", ["Decide", "cell"], indirect=True)
def test_a_reason_follows_its_card_to_the_review(screen, desk):
    handle = desk.add("change")
    screen.view.get_by_label("Why", exact=True).fill("Too early")
    screen.button("Review").press("Enter")
    expect(screen.view.locator(".review input.reason")).to_have_value("Too early")
    expect_focus_nearby(screen)
    press(screen.view.locator(".review [data-act=reject]"))
    assert handle.wait(60) == "REJECTED"
    assert "Too early" in repr(list(desk.run.events()))
    if screen.view.get_by_role("navigation", name="Pages").count():
        screen.button("Back to Decide").press("Enter")
        expect(screen.view.get_by_role("heading", name="Nothing waits")).to_be_focused()


@pytest.mark.parametrize("screen", ["cell", "side bar"], indirect=True)
def test_the_rest_of_a_sentence_does_nothing_when_a_colleague_decides_its_card(screen, desk):
    page = screen.page
    page.evaluate("""() => {
        window.effects = [];
        document.addEventListener("keydown", (event) => effects.push(event.key));
        document.addEventListener("scroll", () => effects.push("scroll"), true);
    }""")
    for kind, has_successor in (("change", False), ("call", True)):
        handle = desk.add(kind)
        field = screen.view.locator("input.reason").element_handle()
        field.click()
        page.keyboard.type("This is wrong\n")
        if has_successor:
            desk.add(kind)
        desk.end(handle)
        until(lambda field=field: not field.is_visible())
        page.evaluate("effects.length = 0")
        page.keyboard.type(" and odd, as I said\n" * 4, delay=30)
        assert page.evaluate("effects") == []
        expect_focus_nearby(screen)
        if has_successor:
            expect(screen.view.locator("input.reason")).to_have_value("")
        page.mouse.move(0, 0)
        desk.clear()
        screen.wait_until_empty()
    desk.add("question")
    press(screen.button("Approve"))
    screen.wait_until_empty()
    expect_focus_nearby(screen)


def says_no(first):
    return False


def breaks(first):
    raise ConnectionError("the judge is down")


@pytest.mark.parametrize("screen", ["Decide", "side bar"], indirect=True)
def test_a_run_whose_goal_is_not_met_or_not_checked_has_no_tick(screen, lab):
    is_dashboard = screen.view.get_by_role("navigation", name="Pages").count()
    if is_dashboard:
        screen.button("Runs").click()
    for check, words in ((says_no, "goal not met"), (breaks, "goal not checked")):
        lab.start(hx.Dag.of(hx.NodeSpec("first", change, params={"n": 0})), done_when=check)
        status = screen.view.locator(".chip" if is_dashboard else ".hexdag-runs li").filter(has_text=words)
        status.wait_for()
        assert "✓" not in status.inner_text()
        assert status.locator(".lucide-check").count() == 0
