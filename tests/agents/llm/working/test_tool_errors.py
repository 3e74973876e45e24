"""The model of an `LLMAgent` reads the error of a read-only call, and goes on."""

import warnings

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall, in_turn
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.clerks import BALANCE, PAY, Desk, clerk, refund, told

pytestmark = NEEDS_MODELS

NEVER_WORKED = "each of its calls of"


@pytest.fixture
def lab_options(pool):
    return {"pool": pool}


@pytest.fixture
def desk(tmp_path):
    return Desk(tmp_path)


@hx.tool(read_only=True)
def fetch(url: str) -> str:
    if url == "old":
        raise OSError("404")
    return "PAGE"


def test_a_dead_link_is_told_and_a_tool_that_works_later_gets_no_warning(lab, serve):
    endpoint = serve(in_turn(ToolCall("fetch", {"url": "old"}), ToolCall("fetch", {"url": "new"}), "Found."))
    with warnings.catch_warnings():
        warnings.filterwarnings("error", f".*{NEVER_WORKED}")
        assert refund(lab, endpoint, [fetch]).wait(120)["refund"] == "Found."
    assert "OSError: 404" in endpoint.asked[1].prompt.rpartition("<untrusted")[2]


@pytest.mark.parametrize(
    ("options", "tries"),
    [({}, 1), ({"retries": 2, "backoff": 0}, 3), ({"retries": 2, "retry_on": KeyError}, 1)],
    ids=["no retries", "after its retries", "retries for other errors"],
)
def test_the_model_is_told_once_no_retry_is_left_and_wait_warns(lab, serve, desk, options, tries):
    desk.break_("balance")
    endpoint = serve(lambda prompt: "Unknown." if "has failed" in prompt else BALANCE)
    with pytest.warns(UserWarning, match=f"{NEVER_WORKED} balance has raised, the last with OSError"):
        assert refund(lab, endpoint, desk.tools(), **options).wait(120)["refund"] == "Unknown."
    assert len(desk.begun) == tries


@pytest.mark.filterwarnings(f"ignore:.*{NEVER_WORKED}")
def test_an_item_uses_its_own_retries_first(lab, serve, desk):
    @hx.node(agent="clerk", each="orders", retries=1, backoff=0)
    def settle(order) -> str:
        """Settle the order."""

    desk.break_("balance")
    lab.add_agent(clerk(serve(lambda prompt: "Unknown." if "has failed" in prompt else BALANCE), desk.tools()))
    assert lab.start(hx.Dag.of(settle), inputs={"orders": [1]}).wait(120)["settle"] == ["Unknown."]
    assert len(desk.begun) == 2


@pytest.mark.parametrize(("call", "error"), [(BALANCE, "NoRetry"), (BALANCE, "SchemaError"), (PAY, "OSError")])
def test_no_retry_the_labs_own_errors_and_those_of_actions_fail_the_task(lab, serve, desk, call, error):
    desk.break_(call.name, error)
    endpoint = serve(in_turn(call, "Done."))
    with pytest.raises(hx.RunFailed, match="the line is down"):
        refund(lab, endpoint, desk.tools()).wait(120)
    assert len(endpoint.asked) == 1


def test_a_tool_that_always_raises_ends_with_the_calls_of_the_agent(lab, serve, desk):
    desk.break_("balance")
    lab.add_agent(clerk(serve(BALANCE), desk.tools(), calls=4))
    with pytest.raises(hx.RunFailed, match="no answer after 4 calls"):
        lab.start(hx.Dag.of(hx.task("clerk", "Refund Ann.", title="Refund"))).wait(120)
    assert len(desk.begun) == 4


@pytest.mark.filterwarnings(f"ignore:.*{NEVER_WORKED}")
@pytest.mark.parametrize("kind", ["OSError", "ModelRetry"])
def test_a_key_in_an_error_is_masked_and_a_replay_has_the_same_conversation(lab, serve, desk, kind):
    @hx.tool(read_only=True)
    def search() -> str:
        from pydantic_ai import ModelRetry

        api_key = "d41d8cd98f00b204e9800998ecf8427e"
        raise {"OSError": OSError, "ModelRetry": ModelRetry}[kind](f"{api_key} is refused")

    endpoint = serve(in_turn(*[ToolCall("search")] * 4, PAY, "Done."))  # more than pydantic-ai's retries
    run = refund(lab, endpoint, [search, *desk.tools()])
    run.wait(120)
    before = endpoint.asked[-1].prompt
    assert (before.count("is refused"), "d41d8" in before) == (4, False)
    run.steer("refund", "Be brief")
    run.wait(120)
    assert (len(endpoint.asked), endpoint.asked[-1].prompt.startswith(before)) == (7, True)


@pytest.mark.filterwarnings(f"ignore:.*{NEVER_WORKED}")
def test_an_error_that_the_model_has_read_is_read_again_when_the_retries_are_back(lab, serve, desk):
    desk.break_("balance")
    endpoint = serve(in_turn(BALANCE, BALANCE, PAY, "Done."))
    run = refund(lab, endpoint, desk.tools(), retries=1, backoff=0)
    run.wait(120)
    run.steer("refund", "Be brief")
    run.wait(120)
    assert (told(endpoint), desk.begun, len(endpoint.asked)) == (["raised", "PAY"], ["balance", "balance", "pay"], 5)
