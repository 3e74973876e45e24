"""A task keeps its conversation when its `LLMAgent` is added again with other tools, words or another model."""

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall, in_turn
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.clerks import BALANCE, LOG, MAIL, PAY, Desk, requests, told

pytestmark = [NEEDS_MODELS, pytest.mark.slow]
TASK = hx.Dag.of(hx.task("clerk", "Refund Ann.", title="Refund"))


@pytest.fixture
def desk(tmp_path):
    return Desk(tmp_path)


@pytest.fixture
def open_lab(tmp_path):
    return lambda pool="inline": hx.Lab(store=f"sqlite:///{tmp_path}/lab.db", owner="dana", pool=pool)


def described(function):
    """Return a tool that has the name of another, and a docstring."""

    def changed() -> str:
        """Now with a description."""
        return "CHANGED"

    changed.__name__ = function.__name__
    return hx.tool(changed, read_only=function.__name__ == "balance")


def with_default(function):
    def changed(currency: str = "EUR") -> str:
        return "CHANGED"

    changed.__name__ = function.__name__
    return hx.tool(changed, read_only=function.__name__ == "balance")


def with_required(function):
    def changed(currency: str) -> str:
        return "CHANGED"

    changed.__name__ = function.__name__
    return hx.tool(changed, read_only=function.__name__ == "balance")


@hx.tool
def fax() -> str:
    return "FAX"


def changing(change):
    """Change all tools but `mail`."""
    return lambda tools: {"tools": [each if each.__name__ == "mail" else change(each) for each in tools]}


CHANGES = {
    "descriptions": changing(described),
    "optional arguments": changing(with_default),
    "required arguments": changing(with_required),
    "a further tool": lambda tools: {"tools": [*tools, fax]},
    "removed tools": lambda tools: {"tools": [each for each in tools if each.__name__ == "mail"]},
    "does": lambda tools: {"does": "Pays back"},
    "instructions": lambda tools: {"instructions": "Be kind."},
    "goal": lambda tools: {"goal": "Happy customers"},
    "model": lambda tools: {"model": "another"},
}


def clerk(endpoint, desk, change=None):
    tools = desk.tools(voted=("log", "mail"))
    options = {"model": "scripted", "does": "Refunds", "tools": tools}
    if change is not None:
        options |= CHANGES[change](tools)
    return hx.LLMAgent("clerk", url=endpoint.url, votes=False, **options)


@pytest.mark.parametrize(("change", "where"), [*((change, "inline") for change in CHANGES), ("removed tools", "dask")])
def test_actions_noes_and_open_requests_stand_when_the_agent_has_changed(request, serve, desk, open_lab, change, where):
    endpoint = serve(in_turn(BALANCE, LOG, [PAY, MAIL], "Done.", "Done again."))
    with open_lab() as lab:
        lab.add_agent(clerk(endpoint, desk))
        run = lab.start(TASK)
        requests(run)["log"].vote("dana", "reject")
        request_id = requests(run)["mail"].id
    with open_lab(request.getfixturevalue("dask") if where == "dask" else where) as lab:
        lab.add_agent(clerk(endpoint, desk, change))
        run = lab.attach(run.id)
        requests(run)["mail"].vote("dana", "approve")
        assert run.wait_for_inbox(120) == []
        run.steer("refund", "Thanks")
        assert run.wait_for_inbox(120) == []
        assert run.wait(120)["refund"] == "Done again."
        assert [id_ for id_, each in run.state.proposals.items() if each.call][1:] == [request_id]
    assert (told(endpoint), len(endpoint.asked)) == (["BALANCE", "rejected", "PAY", "MAIL"], 5)
    assert desk.begun == ["balance", "pay", "mail"]


def test_new_requests_and_new_calls_use_the_new_agent(serve, desk, open_lab):
    endpoint = serve(in_turn(PAY, "Done.", PAY, "Done again."))
    with open_lab() as lab:
        lab.add_agent(clerk(endpoint, desk))
        run = lab.start(TASK)
        run.wait(120)
        lab.add_agent(clerk(endpoint, desk, "descriptions"))
        run.steer("refund", "Pay once more")
        assert run.wait(120)["refund"] == "Done again."
    first, second = told(endpoint)
    assert (first, "CHANGED" in second) == ("PAY", True)
    assert ["Now with" in str(each.body["tools"]) for each in endpoint.asked] == [False, False, True, True]


def test_calls_of_one_removed_tool_get_their_own_results_and_no_tool_need_remain(serve, open_lab):
    @hx.tool
    def book(room: str, seats: int = 2) -> str:
        return f"{room} for {seats}"

    calls = [ToolCall("book", {"room": "Oak"}), ToolCall("book", {"room": "Oak", "seats": 9})]
    endpoint = serve(in_turn(calls, "Done.", "Done again."))
    options = {"model": "scripted", "url": endpoint.url, "votes": False, "does": "Books"}
    with open_lab() as lab:
        lab.add_agent(hx.LLMAgent("clerk", tools=[book], **options))
        run = lab.start(TASK)
        run.wait(120)
        results = told(endpoint)
        lab.add_agent(hx.LLMAgent("clerk", **options))
        run.steer("refund", "Thanks")
        assert run.wait(120)["refund"] == "Done again."
    assert (told(endpoint), len(endpoint.asked)) == (results, 3)


@pytest.mark.parametrize("restart", ["rerun", "edit"])
def test_the_new_agent_is_asked_afresh_after_a_rerun_or_an_edit(serve, desk, open_lab, restart):
    endpoint = serve(lambda prompt: "Kindly done." if "Be kind." in prompt else "Done.")
    with open_lab() as lab:
        lab.add_agent(clerk(endpoint, desk))
        run = lab.start(TASK)
        run.wait(120)
        lab.add_agent(clerk(endpoint, desk, "instructions"))
        if restart == "rerun":
            run.rerun("refund")
        else:
            edited = run.dag.nodes["refund"].but(version="2")
            run.propose(hx.Changeset.on(run.dag).replace_node("refund", edited, finished="rerun"))
        assert run.wait(120)["refund"] == "Kindly done."


def test_a_retry_keeps_the_payment_and_runs_the_mended_tool(serve, desk, open_lab):
    endpoint = serve(in_turn(PAY, MAIL, MAIL, "Done."))  # a retry asks afresh for what has led to no action
    desk.break_("mail", "NoRetry")
    pay, mail, *_ = desk.tools(voted=())
    options = {"model": "scripted", "url": endpoint.url, "votes": False}
    with open_lab() as lab:
        lab.add_agent(hx.LLMAgent("clerk", tools=[pay, mail], **options))
        run = lab.start(TASK)
        assert (run.wait_for_inbox(120), run.status) == ([], "FAILED")
        lab.add_agent(hx.LLMAgent("clerk", tools=[with_default(pay), described(mail)], **options))
        run.retry("refund")
        assert run.wait(120)["refund"] == "Done."
    first, second = told(endpoint)
    assert (first, "CHANGED" in second, desk.begun) == ("PAY", True, ["pay", "mail"])


def test_a_case_of_a_queue_keeps_its_conversation(serve, desk, open_lab):
    endpoint = serve(in_turn(PAY, MAIL, "Done."))

    def refund(ticket: str) -> str:
        """Refund the customer."""

    stages = hx.Dag.of(hx.node(refund, agent="clerk", each="tickets"))
    with open_lab() as lab:
        lab.add_agent(clerk(endpoint, desk))
        queue = lab.queue("desk", stages)
        queue.add({"a": "Ann"})
        (request,) = queue.wait_for_inbox(120)
    with open_lab() as lab:
        lab.add_agent(clerk(endpoint, desk, "optional arguments"))
        queue = lab.queue("desk", stages)
        (same_request,) = queue.wait_for_inbox(120)
        same_request.vote("dana", "approve")
        assert (queue.wait_for_inbox(120), same_request.id) == ([], request.id)
    assert (told(endpoint), len(endpoint.asked), desk.begun) == (["PAY", "MAIL"], 3, ["pay", "mail"])
