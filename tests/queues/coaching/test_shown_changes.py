"""What a person reads of a change to a queue's agent."""

import hexdag_lab as hx
from hexdag_lab.views.model.discussion import Thread
from hexdag_lab.views.model.shown_diff import review
from tests.queues.coaching.desks import ask_for_fix, graph_in
from tests.queues.walking import ME


def test_a_new_prompt_is_posted_without_a_picture_of_the_graph(lab, desk):
    def reply(turn, context):
        return context.set_prompts({"PROMPT": "Refund within 30 days."}).because("a limit")

    lab.add_agent(hx.Agent("coach", reply=reply))
    ask_for_fix(desk)
    post = Thread(ME).data(desk.state)["posts"][-1]
    assert (post["text"], post["revision"]) == ("a limit", None)


def test_another_model_is_shown_as_code_and_not_as_a_comment(lab, desk, file):
    file.write_text(file.read_text("utf-8").replace("gpt-4o", "gpt-4o-mini"), "utf-8")
    (change,) = lab.queue("refunds", graph_in(file)).inbox()
    lines = review(desk.state, desk.state.proposals[change.id]).diff.lines
    assert any(line.startswith("+model = OpenAIChatModel('gpt-4o-mini'") for line in lines), lines
