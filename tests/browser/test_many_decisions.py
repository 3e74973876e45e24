"""Many decisions at once: a list of which one is open, and a click that can only approve what its reader saw."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

import hexdag_lab as hx
from tests.tools.desk import ME, requests, start, until

from .conftest import PHONE, Serving, run_cell
from .jupyter_pages import SHOW
from .jupyter_pages import jupyterlab as jupyterlab
from .jupyter_pages import open_notebook as open_notebook
from .keyboard import press, tab_to

pytestmark = pytest.mark.timeout(240)
LAPTOP = {"viewport": {"width": 1280, "height": 720}}
LANGUAGES = ("Dutch", "French", "German")


@hx.tool(approve=True, edited=lambda result, arguments: result)
def publish(site, language, text):
    return "published"


def edit(language, is_long):
    text = f"# {language}\n\n" + "A rope for long days. " * 10 if is_long else language.lower()
    return str(publish("shop", language, text))


def edition(language, *, is_long=True):
    return hx.NodeSpec(language.lower(), edit, params={"language": language, "is_long": is_long})


def count(n=0):
    return n


@pytest.fixture
def address(lab):
    lab.add_agent(hx.Agent("legal", role="executor"))
    lab.add_agent(hx.Agent("writer", does="Writes", run=lambda inputs: inputs["task"]))
    lab.add_agent(hx.Agent("treasurer"))
    with closing(Serving(lab, {"t": ME})) as serving:
        yield f"{serving.address}?token=t&page=Run"


def button(scope, name):
    return scope.get_by_role("button", name=name, exact=True)


def lines(page):
    return page.locator(".decision-lines").get_by_role("button")


def propose(run, n):
    change = run.dag.add_node(hx.NodeSpec(f"count_{n}", count, params={"n": n}))
    return run.propose(change, by="legal", title=f"Count {n}")


def start_with_proposals(lab, number):
    run = lab.start(hx.Dag.of(count), policy=hx.OwnerDecides())
    run.wait(60)
    return run, [propose(run, n) for n in range(1, number + 1)]


def states(calls):
    return {call.step.node: call.state for call in calls}


@pytest.mark.parametrize("screen", [LAPTOP, PHONE], ids=["laptop", "phone"])
def test_each_decision_has_a_line_in_sight_and_the_open_one_its_buttons(lab, address, pages, screen):
    run = lab.start(hx.Dag.of(count, *map(edition, LANGUAGES)), policy=hx.OwnerDecides())
    requests(lab, 3)
    propose(run, 1).vote("treasurer", "reject", "Too dear")
    propose(run, 2)
    page = pages.open(address, **screen)
    expect(button(page, "Approve all 3")).to_be_in_viewport(ratio=1, timeout=90_000)
    expect(lines(page)).to_contain_text(["Count 1 by legal", "Count 2"])
    expect(lines(page).first).to_contain_text("treasurer objects")
    expect(lines(page).first).to_contain_text("needs you")
    expect(lines(page).last).to_be_in_viewport(ratio=1)

    page.get_by_label("Reason").fill("half a reas")
    lines(page).first.press("Enter")
    expect(page.get_by_role("article", name="Count 1")).to_be_focused()
    expect(page.locator(".dock").get_by_role("article")).to_have_count(1)
    expect(button(page, "Reject")).to_be_in_viewport(ratio=1)
    lines(page).first.click()
    expect(page.get_by_label("Reason")).to_have_value("half a reas")
    assert pages.errors == []


@pytest.mark.parametrize("is_long", [True, False], ids=["texts", "table"])
def test_one_call_is_rejected_and_approve_all_leaves_out_one_that_came_later(lab, address, pages, is_long):
    run = start(lab, *(edition(language, is_long=is_long) for language in LANGUAGES))
    calls = list(requests(lab, 3))
    page = pages.open(address, **LAPTOP)
    expect(page.get_by_role("group", name="Equal arguments")).to_have_text("site shop", timeout=90_000)
    expect(page.locator(".card").get_by_text("shop")).to_have_count(1)
    if is_long:
        page.get_by_role("group", name="Listed calls").get_by_role("button", name="dutch").click()
        assert page.locator("[data-head=text]").inner_text().startswith("# Dutch\n\nA rope")
    button(page.locator("[data-call]", has_text="Dutch"), "Answer this one").click()
    page.get_by_label("Reason").fill("Old prices")
    button(page, "Reject").click()
    if is_long:
        expect(button(page, "Approve all 2")).to_be_disabled()
        button(page, "Read the long arguments before you approve").click()
        expect(page.locator("[data-head=text]")).to_have_count(2)
    button(page, "Approve all 2").hover()
    place = button(page, "Approve all 2").bounding_box()

    run.propose(run.dag.add_node(edition("Polish", is_long=is_long))).wait(30)
    button(page, "Show 1 more").wait_for()
    assert button(page, "Approve all 2").bounding_box() == place
    button(page, "Approve all 2").click()
    (late,) = until(lambda: len(lab.inbox()) == 1 and lab.inbox())
    assert states([*calls, late]) == {"dutch": "REJECTED", "french": "APPLIED", "german": "APPLIED", "polish": "OPEN"}
    assert pages.errors == []


def test_a_long_text_leaves_the_buttons_of_its_call_in_sight(lab, address, pages):
    start(lab, hx.NodeSpec("work", lambda: publish("shop", "Dutch", "A line\n" * 11)))
    page = pages.open(address, viewport={"width": 1280, "height": 500})
    expect(button(page, "Approve")).to_be_in_viewport(ratio=1, timeout=90_000)
    expect(page.locator(".reminder")).to_contain_text("language: Dutch")


def test_the_buttons_for_one_call_do_not_turn_to_all_when_a_colleague_decides_it(lab, address, pages):
    start(lab, *map(edition, LANGUAGES))
    requests(lab, 3)
    page = pages.open(address, **LAPTOP)
    button(page, "Answer this one").click(timeout=90_000)
    lab.proposal(page.locator("[data-call]").get_attribute("data-call")).vote(ME, "reject")
    page.get_by_text("That call is decided").wait_for()
    expect(button(page, "Approve")).to_be_disabled()
    button(page, "Back to all").click()
    button(page, "Read the long arguments before you approve").click()
    expect(button(page, "Approve all 2")).to_be_enabled()


def test_the_owners_cancel_comes_first_and_the_card_of_the_calls_names_it_once(lab, address, pages):
    lab.add_agent(hx.HumanAgent("marie"))
    run = lab.start(hx.Dag.of(*map(edition, LANGUAGES)), policy=hx.Unanimous())
    requests(lab, 3)
    run.cancel()
    page = pages.open(address, **LAPTOP)
    expect(page.locator(".dock").get_by_role("article")).to_contain_text("The run ends", timeout=90_000)
    lines(page).click()
    expect(page.locator(".tool-calls").get_by_text("wants to cancel this run")).to_have_count(1)


def test_under_the_pointer_no_arrival_moves_the_buttons_and_no_card_takes_a_decided_ones_place(lab, address, pages):
    run, (first, *_) = start_with_proposals(lab, 2)
    page = pages.open(address, **LAPTOP)
    button(page, "Reject").hover(timeout=90_000)
    place = button(page, "Reject").bounding_box()
    propose(run, 3)
    expect(lines(page)).to_have_count(2)
    assert button(page, "Reject").bounding_box() == place

    first.withdraw()
    page.locator(".outcome").get_by_text("– Withdrawn by legal").wait_for()
    expect(button(page, "Reject")).to_have_count(0)
    page.mouse.move(0, 0)
    button(page.get_by_role("article", name="Count 2"), "Reject").click()
    expect(page.get_by_role("article", name="Count 3")).to_be_visible()  # it follows the viewer's own decision
    assert pages.errors == []


def test_nothing_covers_the_buttons_while_the_page_connects_but_a_failure_is_shown(lab, address, pages):
    start_with_proposals(lab, 1)
    page = pages.open("about:blank", **LAPTOP)
    sockets = []
    page.route_web_socket("**", lambda socket: sockets.append(socket))  # it never answers
    page.goto(address)
    page.wait_for_function("document.getElementById('loader')?.style.display === 'flex'", timeout=90_000)
    button(page, "Reject").hover(timeout=10_000)

    until(lambda: page.wait_for_timeout(50) or sockets)  # Playwright only hears of the socket while it waits
    sockets[0].close(code=1011)
    expect(page.get_by_text("Connection with the server could not be established")).to_be_visible()


def test_the_rest_of_a_reason_is_no_shortcut_for_the_next_decision(lab, address, pages):
    run = lab.start(hx.Dag.of(count, edition("Dutch")), policy=hx.OwnerDecides())
    (call,) = requests(lab, 1)
    proposal = propose(run, 1)
    page = pages.open(address, **LAPTOP)
    page.get_by_label("Reason").fill("The prices ", timeout=90_000)
    call.vote(ME, "reject")
    expect(page.get_by_role("alert")).to_contain_text("The prices")
    page.keyboard.type("are wrong, and no joke at all")
    button(page, "Open the next decision").click()
    page.get_by_role("article", name="Count 1").wait_for()
    assert (proposal.state, proposal.tally.ballots) == ("OPEN", ())


def test_below_a_long_tab_a_dispute_shows_its_objection_and_is_rejected_with_a_reason(lab, address, pages):
    tasks = [hx.task("writer", "A long finding. " * 60, title=f"{letter}-list") for letter in "ABCDEFGHIJKLMNOP"]
    run = lab.start(hx.Dag.of(*tasks), policy=hx.OwnerDecides())
    run.wait(60)
    first, _ = propose(run, 1), propose(run, 2)
    first.vote("treasurer", "reject", "Too dear")
    page = pages.open(address, viewport={"width": 1280, "height": 550})
    page.get_by_role("tab", name="Findings").click(timeout=90_000)
    expect(page.locator(".brief").get_by_text("Too dear")).to_be_in_viewport(ratio=1)
    assert page.locator(".told").evaluate("box => box.scrollHeight - box.clientHeight") <= 1

    page.get_by_label("Why").fill("Not this season")
    press(button(page, "Reject"))
    expect(page.get_by_role("article", name="Count 2")).to_be_focused()
    assert "Not this season" in [ballot.reason for ballot in first.tally.ballots]
    press(button(page, "Reject"))
    expect(page.get_by_role("tab", name="Findings")).to_be_focused()


def test_what_a_colleague_decides_no_longer_needs_the_viewer_and_leaves_the_page(lab, address, pages):
    _, (first, second) = start_with_proposals(lab, 2)
    page = pages.open(address, **LAPTOP)
    button(page, "Reject").hover(timeout=90_000)
    second.vote(ME, "approve")
    expect(lines(page).get_by_text("no longer waits")).to_be_visible()
    expect(lines(page).get_by_text("needs you")).to_be_hidden()
    first.vote(ME, "reject")
    expect(page.get_by_role("region", name="Open decisions")).to_have_count(0, timeout=30_000)


def test_after_an_edit_the_card_shows_its_heading_and_its_buttons_rest(lab, address, pages):
    start(lab, *map(edition, LANGUAGES))
    requests(lab, 3)
    page = pages.open(address, viewport={"width": 1280, "height": 500})
    button(page, "Edit").click(timeout=90_000)
    page.get_by_label("text", exact=True).fill("A line\n" * 30)
    decisions = page.locator(".decision-list").element_handle()
    button(page, "Approve with changes").click()
    page.wait_for_function(  # it looks at each frame, and `expect` may not look within a rest
        "list => list.querySelector('.call-choices > [aria-disabled]:enabled')", arg=decisions
    )
    expect(page.get_by_role("heading", name="to call publish")).to_be_in_viewport(ratio=1)
    expect(button(page, "Reject all 2")).to_be_enabled()


def test_the_warning_of_a_repeated_call_stands_above_its_long_text(lab, address, pages):
    def work(word):
        return hx.NodeSpec("work", lambda word: publish("shop", "Dutch", f"{word}\n" * 30), params={"word": word})

    run = start(lab, work("Spring"))
    requests(lab, 1)[0].vote(ME, "approve")
    run.wait(60)
    run.reload(work("Autumn"), rerun=True)
    page = pages.open(address, **LAPTOP)
    expect(page.get_by_text("This call differs from what was done")).to_be_in_viewport(ratio=1, timeout=90_000)
    expect(button(page, "It was done")).to_be_in_viewport(ratio=1)


def test_on_the_page_decide_three_decisions_are_a_list_but_no_card_in_use_turns_into_a_line(lab, address, pages):
    run, (first, _) = start_with_proposals(lab, 2)
    page = pages.open(address.replace("page=Run", "page=Decide"), **LAPTOP)
    button(page.get_by_role("article", name="Count 2"), "Approve").hover(timeout=90_000)
    propose(run, 3)
    expect(page.get_by_role("article")).to_have_count(3)

    page.mouse.move(0, 0)
    page.reload()
    expect(lines(page)).to_contain_text(["Count 2 by legal", "Count 3"], timeout=90_000)
    button(page, "Approve").hover()
    place = button(page, "Approve").bounding_box()
    propose(run, 4)
    expect(lines(page)).to_have_count(3)
    assert button(page, "Approve").bounding_box() == place
    button(page, "Approve").click()
    expect(page.get_by_role("article", name="Count 2")).to_be_visible()
    assert first.state == "APPLIED"
    lines(page).first.click()
    expect(page.locator(".slot:visible")).to_have_count(1)
    assert pages.errors == []


def test_the_graph_takes_the_room_that_a_call_leaves_and_its_edge_is_dragged(lab, address, pages):
    start(lab, edition("Dutch", is_long=False), *(hx.NodeSpec(f"n{n}", count, params={"n": n}) for n in range(20)))
    page = pages.open(address, **LAPTOP)
    button(page, "Approve").wait_for(timeout=90_000)
    graph, grip = page.get_by_role("region", name="Graph"), page.get_by_role("separator")
    height = graph.bounding_box()["height"]
    assert height > 350
    grip.hover()
    page.mouse.down()
    page.mouse.move(600, grip.bounding_box()["y"] - 100)
    page.mouse.up()
    until(lambda: graph.bounding_box()["height"] == pytest.approx(height - 100, abs=8))
    grip.press("ArrowDown")
    until(lambda: graph.bounding_box()["height"] == pytest.approx(height - 60, abs=8))
    grip.press("Enter")
    until(lambda: graph.bounding_box()["height"] == height)


def test_folded_boxes_stand_side_by_side_before_the_graph_scrolls(lab, address, pages):
    run = start(lab, count)
    for batch in range(24):
        change = hx.Changeset.on(run.dag)
        for n in range(2):
            change = change.add_node(hx.NodeSpec(f"n{batch}_{n}", count, params={"n": 2 * batch + n}).after("count"))
        run.propose(change, title=f"Batch {batch}").wait(30)
    run.wait(60)
    page = pages.open(address, **LAPTOP)
    boxes = page.get_by_role("group", name="Batch")
    expect(boxes).to_have_count(24, timeout=90_000)
    expect(boxes.last).to_be_in_viewport(ratio=1)
    assert len({(place["x"], place["y"]) for place in (box.bounding_box() for box in boxes.all())}) == 24


def test_a_plan_has_its_objections_first_and_its_like_tasks_in_a_group_that_opens(lab, address, pages):
    run, _ = start_with_proposals(lab, 0)
    change = hx.Changeset.on(run.dag).add_node(hx.task("writer", "Sum it up.", title="Write report"))
    for language in LANGUAGES:
        change = change.add_node(hx.task("writer", f"Use {language} terms.", title=f"Translate into {language}"))
    run.propose(change, by="legal").vote("treasurer", "reject", "One task would do")
    page = pages.open(address, **LAPTOP)
    button(page, "Review").click(timeout=90_000)
    group = page.locator(".review").get_by_text("Translate into × 3")
    objection = page.locator(".review").get_by_text("One task would do")
    assert objection.bounding_box()["y"] < group.bounding_box()["y"]
    expect(page.locator("[data-step]:visible")).to_have_count(1)
    group.click()
    expect(page.locator("[data-step]:visible")).to_have_count(4)
    expect(page.locator("blockquote", has_text="Use German terms.")).to_be_visible()


def test_in_a_notebook_keys_open_the_next_card_and_add_no_cell(open_notebook):
    second = 'run.propose(run.dag.add_node(hx.NodeSpec("more", work)), by="critic", title="More")\nrun'
    page = open_notebook(SHOW.removesuffix("run\n") + second)
    run_cell(page, 0)
    lines(page).click(timeout=120_000)
    page.keyboard.type("ajk")
    expect(page.get_by_role("article", name="More")).to_be_focused()
    tab_to(button(page, "Reject"))
    page.keyboard.press("Enter")
    page.get_by_text("Rejected by").wait_for()
    expect(page.locator(".brief")).to_be_focused()
    expect(page.locator(".jp-Cell")).to_have_count(2)  # running the cell has added one


def test_a_call_that_arrives_after_a_decision_by_key_leaves_the_keyboard_to_the_search(lab, address, pages):
    run = start(lab, edition("Dutch", is_long=False))
    page = pages.open(address, **LAPTOP)
    button(page, "Approve").wait_for(timeout=90_000)
    press(button(page, "Approve"))
    expect(page.get_by_role("region", name="Open decisions")).to_have_count(0)
    page.locator(".picture").get_by_role("group", name="Nodes by wave").press("/")
    run.propose(run.dag.add_node(edition("Polish", is_long=False))).wait(30)
    button(page, "Approve").wait_for()
    page.keyboard.type("banana")
    expect(page.locator("input:focus")).to_have_value("banana")
    assert [call.state for call in lab.inbox()] == ["OPEN"]


def test_a_word_for_the_search_decides_nothing_after_a_slash_outside_the_graph_or_after_escape(lab, address, pages):
    start(lab, edition("Dutch", is_long=False))
    page = pages.open(address, **LAPTOP)
    button(page, "Approve").wait_for(timeout=90_000)
    button(page, "Search nodes").wait_for()
    page.keyboard.type("/banana")
    expect(page.locator("input:focus")).to_have_value("banana")
    page.keyboard.press("Escape")
    page.keyboard.type("carrot")
    expect(page.locator(".boxes :focus")).to_have_count(1)
    assert [call.state for call in lab.inbox()] == ["OPEN"]


def test_a_slash_on_the_tab_findings_leads_to_its_search(lab, address, pages):
    tasks = [hx.task("writer", f"Use {language}.", title=language) for language in ("Czech", "Polish")]
    start(lab, edition("Dutch", is_long=False), *tasks)
    page = pages.open(address, **LAPTOP)
    page.get_by_role("tab", name="Findings").click(timeout=90_000)
    page.get_by_label("Search the results").wait_for()
    page.keyboard.type("/Calora")
    expect(page.get_by_label("Search the results")).to_have_value("Calora")
    assert [call.state for call in lab.inbox()] == ["OPEN"]


def test_letters_on_a_decided_card_raise_no_error(lab, address, pages):
    _, (proposal,) = start_with_proposals(lab, 1)
    page = pages.open(address, **LAPTOP)
    button(page, "Reject").focus(timeout=90_000)
    proposal.withdraw()
    expect(page.locator(".outcome")).to_be_focused()
    page.keyboard.type("no joke")
    assert pages.errors == []


def test_each_button_of_a_list_of_calls_names_those_that_it_decides(lab, address, pages):
    start(lab, *map(edition, LANGUAGES))
    calls = list(requests(lab, 3))
    page = pages.open(address, **LAPTOP)
    buttons = page.locator(".call-choices > button")
    expect(buttons).to_have_text(["Approve all 3", "Reject all 3", "Ask for changes to all 3"], timeout=90_000)
    page.get_by_role("group", name="Listed calls").get_by_role("button", name="french").click()
    page.get_by_label("Reason").fill("Shorter, please")
    button(page, "Ask for changes to french").click()
    button(page, "Approve all 2").wait_for()
    assert states(calls) == {"dutch": "OPEN", "french": "REJECTED", "german": "OPEN"}


def test_on_the_page_decide_a_reason_is_no_shortcut_for_another_card_or_another_vote(lab, address, pages):
    _, (first, second) = start_with_proposals(lab, 2)
    page = pages.open(address.replace("page=Run", "page=Decide"), **LAPTOP)
    card = page.get_by_role("article", name="Count 1")
    card.get_by_label("Why").press_sequentially("Fine\n", timeout=90_000)
    page.keyboard.type(", but")
    first.vote(ME, "approve")
    card.wait_for(state="detached")
    page.keyboard.type(" a bad name")
    expect(page.get_by_role("article", name="Count 2").get_by_label("Why")).to_have_value("")
    button(page, "Reject").click()
    assert (first.wait(30), second.wait(30)) == ("APPLIED", "REJECTED")
