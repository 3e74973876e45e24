"""A walker hears of a cancel only with its next news, so the lab itself holds back the case's model calls."""

import httpx

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.queues.walking import ME, PATIENCE, open_desk, wait_for_line, write


def test_a_cancelled_case_calls_a_model_only_to_finish_its_action(tmp_path):
    def ask(prompt):
        body = {"model": "gpt-4o", "messages": [{"role": "user", "content": prompt}]}
        httpx.post(f"{url}/chat/completions", json=body, verify=False)

    @hx.tool
    def slow(book):
        write(book, "begun")
        wait_for_line(book, "go")
        ask("inside")

    @hx.node(each="tickets")
    def solve(ticket, book):
        try:
            slow(book)
            ask("after")
        finally:
            write(book, "left")

    book = str(tmp_path / "book")
    with ScriptedEndpoint(lambda prompt: "ok") as model, hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        url = model.url
        desk = open_desk(lab, book, solve)
        desk.add({"A": 1})
        wait_for_line(book, "begun")
        desk.cancel(items=["A"])
        write(book, "go")
        wait_for_line(book, "left")
        desk.feed.wait(lambda state: not state.steps.running, PATIENCE)
        assert [action.state for action in desk.cases["A"].actions] == ["done"]
        assert len(model.asked) == 1
