"""After a server has refused a conversation as too long, the model's copy of what it has read is cut."""

import socket
from itertools import groupby, pairwise

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall, in_turn
from hexdag_lab.views.model.finding import finding_line, finding_of
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.long_pages import TOO_LONG, fetch, fetching, page, with_window
from tests.agents.llm.working.tool_users import TASK, researcher, started

pytestmark = [NEEDS_MODELS, pytest.mark.filterwarnings("ignore:.*gets only a part of it")]


@hx.tool
def export(size: int) -> str:
    """Export the orders."""
    return page(size)


@hx.tool(read_only=lambda statement: statement == "select")
def query(statement: str, size: int) -> str:
    """Run a statement."""
    return page(size)


@hx.tool(approve=True)
def publish() -> str:
    """Publish the report."""
    return "published"


def lengths(endpoint):
    """Return those of the prompts. A refused one is sent again with less room for its answer, which does not count."""
    return [length for length, _ in groupby(len(request.prompt) for request in endpoint.asked)]


def results(request):
    return [message["content"] for message in request.body["messages"] if message["role"] == "tool"]


def test_a_long_page_is_sent_whole_while_the_server_takes_it(lab, serve):
    endpoint = serve(in_turn(*fetching(2_000_000), "Done."))
    started(lab, researcher(endpoint, [fetch])).wait(60)
    assert page(2_000_000) in endpoint.asked[-1].prompt


@pytest.mark.slow
def test_each_try_halves_the_request_until_a_page_of_5_mb_fits(serve, pool):
    endpoint = serve(with_window(512_000, *fetching(5_000_000), "Done."))
    with hx.Lab(pool=pool, store="memory://") as lab:
        run = started(lab, researcher(endpoint, [fetch], calls=2))
        assert run.wait(120)["order"] == "Done."
        (step,) = (step for step in run.steps("order") if step.name == "fetch")
        assert run.state.steps.entries[step.id].outcome.value.size > 5_000_000
    tries = lengths(endpoint)[1:]
    assert [after / before for before, after in pairwise(tries)] == pytest.approx([0.5] * 4, abs=0.01)
    (result,) = results(endpoint.asked[-1])
    page_text, note = result.split("</untrusted>")
    assert page_text.startswith('fetch: <untrusted from="fetch">The first words')
    assert page_text.endswith("The last words.")
    assert "This result was shortened" in note


def test_the_longest_results_are_cut_first_and_later_calls_keep_the_cuts(lab, serve):
    endpoint = serve(with_window(100_000, fetching(5000, 80_000, 60_000), *fetching(3000), "Done."))
    with pytest.warns(UserWarning, match="a result of fetch is too long for the model's context"):
        started(lab, researcher(endpoint, [fetch])).wait(60)
    cut, later = map(results, endpoint.asked[-2:])
    assert page(5000) in cut[0]
    assert len(cut[1]) == pytest.approx(len(cut[2]), abs=10)
    assert later[:3] == cut
    assert page(3000) in later[3]
    assert sum(length > 100_000 for length in lengths(endpoint)) == 1


@pytest.mark.parametrize(
    ("action", "read"),
    [
        (ToolCall("export", {"size": 60_000}), ToolCall("fetch", {"size": 50_000})),
        (
            ToolCall("query", {"statement": "delete", "size": 60_000}),
            ToolCall("query", {"statement": "select", "size": 50_000}),
        ),
    ],
    ids=["two tools", "one tool with a rule"],
)
def test_the_result_of_an_action_is_never_cut(lab, serve, action, read):
    endpoint = serve(with_window(100_000, action, read, "Done."))
    started(lab, researcher(endpoint, [fetch, export, query])).wait(60)
    of_action, of_read = results(endpoint.asked[-1])
    assert page(60_000) in of_action
    assert 5000 < len(of_read) < 40_000


def test_if_only_an_action_is_long_the_task_fails_at_once_and_names_it(lab, serve):
    endpoint = serve(with_window(100_000, ToolCall("export", {"size": 200_000}), "Done."))
    with pytest.raises(hx.RunFailed, match=r"the action export \(200,\d+ characters\); let the tools return less"):
        started(lab, researcher(endpoint, [export])).wait(60)
    assert len(lengths(endpoint)) == 2


@pytest.mark.slow
def test_after_four_cuts_the_task_fails_and_a_longer_context_mends_it(lab, serve):
    endpoint = serve(with_window(16_000, *fetching(1_000_000)))
    run = started(lab, researcher(endpoint, [fetch]))
    with pytest.raises(hx.RunFailed, match="after 4 cuts") as failure:
        run.wait(60)
    assert len(lengths(endpoint)) == 1 + 5
    error = run.state.nodes["order"].failure.message
    assert "fetch (1,000,0" in error
    assert "a longer context" in error
    assert "context_tokens" not in str(failure.value)
    lab.add_agent(researcher(serve(with_window(100_000, "Done.")), [fetch]))
    run.retry("order")
    assert run.wait(60)["order"] == "Done."


@pytest.mark.parametrize("does", ["", "Writes"], ids=["one question", "conversation"])
def test_a_short_prompt_that_is_refused_gets_no_advice_that_changes_nothing(lab, serve, does):
    def report():
        """Write the report."""

    agent = hx.LLMAgent("writer", model="scripted", url=serve(TOO_LONG).url, does=does, votes=False)
    with pytest.raises(hx.RunFailed, match="a longer context") as failure:
        started(lab, agent, hx.Dag.of(hx.NodeSpec("report", report, agent="writer"))).wait(60)
    assert "context_tokens" not in str(failure.value)


@pytest.mark.slow
def test_a_server_with_4096_tokens_gets_through_several_pages(lab, serve):
    script = in_turn(*fetching(30_000, 30_001, 30_002, 30_003), "Done.")

    def small_model(prompt):
        fits = len(prompt) // 4 + endpoint.asked[-1].body["max_tokens"] <= 4096
        return script(prompt) if fits else TOO_LONG

    endpoint = serve(small_model)
    assert started(lab, researcher(endpoint, [fetch])).wait(60)["order"] == "Done."
    assert ["The first words" in result for result in results(endpoint.asked[-1])] == [True] * 4


def test_a_fallback_with_a_longer_context_gets_the_whole_page(lab, serve):
    first, second = serve(with_window(10_000, *fetching(50_000))), serve("Done.")
    started(lab, researcher(first, [fetch], fallback=hx.Endpoint("other", second.url))).wait(60)
    assert page(50_000) in second.asked[-1].prompt


def test_a_result_that_fits_no_model_names_its_tool(lab, serve):
    with pytest.raises(hx.RunFailed, match=r"let the tool fetch return less: .* more than 10,000,000 characters"):
        started(lab, researcher(serve(in_turn(*fetching(10_000_100))), [fetch])).wait(60)


def test_after_a_restart_the_answers_to_cut_requests_are_replayed(serve, tmp_path):
    endpoint = serve(with_window(100_000, *fetching(150_000, 1000), ToolCall("publish"), "Done."))
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": "dana"}
    with hx.Lab(**options) as lab:
        run = started(lab, researcher(endpoint, [fetch, publish]))
        run.wait_for_inbox(60)
    endpoint.asked.clear()
    with hx.Lab(**options) as lab:
        run = lab.attach(run.id)
        run.wait_for_inbox(60)[0].vote("dana", "approve")
        assert run.wait(60)["order"] == "Done."
    assert all("published" in request.prompt for request in endpoint.asked)


def test_a_recording_of_cut_requests_plays_without_a_server(serve, tmp_path):
    endpoint, tape = serve(with_window(100_000, *fetching(150_000), "Done.")), tmp_path / "tape.jsonl"
    for options in ({"record": tape}, {"rehearse": tape}):
        endpoint.asked.clear()
        with hx.Lab(pool="inline", store="memory://") as lab:
            assert started(lab, researcher(endpoint, [fetch], **options)).wait(60)["order"] == "Done."
    assert endpoint.asked == []


def test_a_page_that_exceeds_a_limit_before_any_server_sees_it_is_named(lab, serve):
    endpoint = serve(in_turn(*fetching(500_000), "Done."))
    with pytest.raises(hx.RunFailed, match=r"those of fetch \(500,\d+ characters\).*raise that limit"):
        started(lab, researcher(endpoint, [fetch], tokens=50_000)).wait(60)
    assert len(endpoint.asked) == 1


# -- a result that rests on a cut one


CUT = "order rests on a cut result"


def cautions(run, node):
    return " ".join(finding_of(run.view, node)["cautions"])


def reading_in_part(prompt):
    if len(prompt) > 100_000:
        return TOO_LONG
    return "Done." if "first words" in prompt or "Sum up" in prompt else fetching(150_000)


def test_a_result_that_rests_on_a_cut_one_says_so_on_screens_and_to_the_nodes_below(serve, pool, tmp_path):
    def length(order):
        return len(order)

    endpoint = serve(reading_in_part)
    dag = TASK.add_node(length).add_node(hx.task("researcher", "Sum up.", name="summary").after("length"))
    with hx.Lab(pool=pool, store="memory://") as lab:
        run = started(lab, researcher(endpoint, [fetch]), dag)
        run.wait(120)
        assert CUT in endpoint.asked[-1].prompt
        assert [CUT in cautions(run, node) for node in ("order", "length", "summary")] == [True] * 3
        assert finding_line(run.view, "summary")["mark"] == "rests on a cut result"
        assert "a part of what fetch returned" in run.report(tmp_path / "report.html").read_text()


def test_the_mark_outlives_a_replay_and_goes_with_a_whole_reading(lab, serve):
    endpoint = serve(in_turn(*fetching(150_000), TOO_LONG, TOO_LONG, "Done.", *fetching(500), "Done."))
    run = started(lab, researcher(endpoint, [fetch]))
    run.wait(60)
    requests = len(endpoint.asked)
    edited = hx.task("researcher", "Find the price, and order one.", "Order", timeout=60)
    run.propose(run.dag.replace_node("order", edited)).wait(60)
    run.wait(60)
    assert (len(endpoint.asked), CUT in cautions(run, "order")) == (requests, True)
    run.rerun("order").wait(60)
    run.wait(60)
    assert cautions(run, "order") == ""


def test_a_result_from_another_machine_has_the_mark_too(lab, serve, monkeypatch, tmp_path):
    saved_page = tmp_path / "page.txt"

    @hx.tool(read_only=True)
    def fetch(size: int) -> str:
        """Return a saved page."""
        return saved_page.read_text()

    saved_page.write_text(page(150_000))
    monkeypatch.setattr(socket, "gethostname", lambda: "elsewhere")
    run = started(lab, researcher(serve(reading_in_part), [fetch]))
    run.wait(60)
    assert CUT in cautions(run, "order")
    assert not run.nodes["order"].files_watched


def test_a_map_is_marked_for_the_cut_of_an_item(lab, serve):
    @hx.node(agent="researcher", each="pages")
    def order(page) -> str:
        """Read the page."""

    run = started(lab, researcher(serve(reading_in_part), [fetch]), hx.Dag.of(order), inputs={"pages": [1, 2]})
    run.wait(60)
    assert CUT in cautions(run, "order")
