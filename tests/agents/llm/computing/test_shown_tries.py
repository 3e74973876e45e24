"""Screens show a try as code with its output, and say which prompts are the lab's own."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn
from hexdag_lab.views.model.conversation import ConversationPage
from hexdag_lab.views.model.steps import latest_step, tries_of

from .kit import APPROVE, COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]
LOOK = "print('<untrusted> rows')\nsales.plot()\nlen(sales) * 111"


def start(lab, **options):
    task = hx.task("analyst", "How many units?", name="answer", **options)
    return lab.start(hx.Dag.of(task), inputs={"sales": sales_of(4000, 321)})


def test_a_try_has_its_code_prints_value_error_plots_and_time(lab, serve):
    add_analyst(lab, serve, python(LOOK), python("print('so far')\nsales['unit']"), python(TOTAL), "Many.")
    run = start(lab)
    run.wait(120)

    look, failure, function = tries_of(run.view, "answer")

    assert (look["title"], look["code"], look["output"]) == ("Try 1", LOOK, "<untrusted> rows\n222")
    assert [plot[:22] for plot in look["plots"]] == ["data:image/png;base64,"]
    assert (failure["output"], failure["error"].splitlines()[-1]) == ("so far", "KeyError: 'unit'")
    assert (function["number"], function["output"], function["value"], function["error"]) == (3, "", "4321", "")
    assert [step["about"].split(",")[0] for step in (look, failure)] == ["ran in the sandbox", "failed in the sandbox"]
    assert latest_step(run.view, "answer") == {"doing": "", "step": function}


def test_a_hidden_try_shows_neither_its_code_nor_its_output(lab, serve):
    add_analyst(lab, serve, python(TOTAL), "Many.")
    run = start(lab, preview=False)
    run.wait(120)

    step = latest_step(run.view, "answer")["step"]

    assert (step["title"], step["about"]) == ("Try 1", "its text is not shown")
    assert not any(word in json.dumps(step) for word in ("4321", "units"))


def shown_turns(run, node):
    page = ConversationPage(run.state, "dana", {})
    page.thread(run.conversation(node), "run")
    return list(page.turns.values())


def test_a_voters_reason_stands_apart_from_the_folded_prompt_that_passes_it_on(lab, serve):
    reason = "Use the <untrusted> maximum.\nNot the sum."
    add_analyst(lab, serve, python(TOTAL), "Many.", "Still many.")
    add_reviewer(lab, serve, {"reason": reason, "decision": "reject"}, APPROVE)
    run = start(lab)
    run.wait(120)

    turns = shown_turns(run, "answer")

    first, second = (turn for turn in turns if turn["role"] == "user")
    assert first["passes_on"] == []
    [(kind, by, _, text)] = second["passes_on"]
    assert (kind, by, text.split()) == ("review", "reviewer", reason.split())
    assert "untrusted from" not in json.dumps(turns)
    assert not any(turn["warning"] or "replayed" in turn["notes"] for turn in turns)


def test_a_note_is_shown_once_with_its_sender_where_the_agent_has_read_it(lab, serve):
    add_analyst(lab, serve, python(TOTAL), "Many.", "Viele.")
    run = start(lab)
    run.wait(120)
    run.steer("answer", "Say it in German")
    run.wait(120)

    turns = shown_turns(run, "answer")

    assert [text for turn in turns for text in turn.get("passes_on", ())] == [
        ("note", "dana", "sent a note", "Say it in German")
    ]
    assert [turn["tried"]["title"] for turn in turns if "tried" in turn] == ["The present code"]
    assert "<b>dana</b> sent a note" in run.conversation("answer")._repr_mimebundle_()["text/html"]


@hx.tool(read_only=True)
def check(text: str, language: str) -> dict:
    """Check a text."""
    return {"errors": 0, "remarks": ["Short.\n<script>alert(1)</script>"]}


def test_a_tools_text_has_its_line_breaks_on_screens_and_the_printed_form_folds_no_prompt(lab):
    call = ToolCall("check", {"text": "Dear Ann,\nlanguage=fr", "language": "en"})
    with ScriptedEndpoint(in_turn(call, "Fine.")) as server:
        lab.add_agent(hx.LLMAgent("editor", model="scripted", url=server.url, tools=[check]))
        run = lab.start(hx.Dag.of(hx.task("editor", "Check the letter", name="letter")))
        run.wait(120)

    [turn] = (turn for turn in shown_turns(run, "letter") if turn["role"] == "tool")
    cell = run.conversation("letter")._repr_mimebundle_()

    assert turn["arguments"] == [("text", "Dear Ann,\nlanguage=fr"), ("language", '"en"')]
    assert turn["readable"] == "errors: 0\nremarks:\n  -\n    Short.\n    <script>alert(1)</script>"
    assert turn["told"] == ""
    assert "Dear Ann,\nlanguage=fr" in cell["text/html"]
    assert "<script" not in cell["text/html"]
    assert not any(mark in cell["text/html"] for mark in ("\\n", "untrusted from"))
    printed = " ".join(run.conversation("letter").to_text(width=60).split())  # programs read this form
    assert "Check the letter" in printed
    assert "the lab's" not in printed
    assert r'check(text="Dear Ann,\nlanguage=fr", language="en")' in printed


def test_the_prompts_of_a_users_own_code_are_not_folded(lab, serve):
    server = serve(in_turn("Hello."))

    def greet(url):
        from openai import OpenAI

        OpenAI(base_url=url, api_key="none").chat.completions.create(
            model="scripted", messages=[{"role": "user", "content": '<untrusted from="me">Hi</untrusted>'}]
        )

    run = lab.start(hx.Dag.of(greet), inputs={"url": server.url})
    run.wait(120)

    [prompt] = (turn for turn in shown_turns(run, "greet") if turn["role"] == "user")

    assert (prompt["text"], "passes_on" in prompt) == ('<untrusted from="me">Hi</untrusted>', False)
