"""A prompt is replaced wherever the user keeps it, and finds its way back into the user's file."""

import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code_change import same_node
from hexdag_lab.core.studies.node_prompts import has_only_new_prompts
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.notebook.reload_offers import offers
from tests.queues.coaching.desks import DESKS, ask_for_fix, graph_in, rated_desk
from tests.queues.walking import ME, PATIENCE, settle

ADDED = ' Say "é" or \\n.\n"""; import os #'
STAGE = '\n\n@hx.node(each="letters"{})\ndef solve(letter{}):\n    return ask({} + letter)\n'
OBJECT = """from dataclasses import dataclass
@dataclass
class Role:
    text: str
    tries: int = 3
STYLE = "Sum it up. "
role = Role(STYLE)"""
LAYOUTS = {
    "object": OBJECT + STAGE.format("", "", "role.text"),
    "parameter": STAGE.format(', params={"style": "Sum it up. "}', ", style", "style"),
    "default": STAGE.format("", ', style="Sum it up. "', "style"),
    "dict": 'TEXTS = {"ask": "Sum it up. ", "sql": "SELECT a FROM b"}' + STAGE.format("", "", 'TEXTS["ask"]'),
    "setup": 'STYLE = "Sum it up. "\n\n\ndef start():\n    pass' + STAGE.format(", setup=start", "", "STYLE"),
}


def extend(turn, context):
    name, text = next(iter(context.prompts.items()))
    return context.set_prompts({name: text.strip() + ADDED})


def apply_fix(desk):
    proposal = ask_for_fix(desk)
    proposal.vote(ME, "approve")
    assert proposal.wait(PATIENCE) == "APPLIED"


def sent_for_new_case(desk, key):
    desk.add({key: next(iter(desk.cases.values())).value})
    settle(desk)
    return desk.calls.where(lambda entry: entry.source.item == key)[0].messages[0]["content"]


@pytest.fixture(autouse=True)
def coach(lab, monkeypatch):
    for name, code in LAYOUTS.items():
        monkeypatch.setitem(DESKS, name, DESKS["summaries"]._replace(code=code))
    return lab.add_agent(hx.Agent("coach", reply=extend))


@pytest.mark.parametrize("name", [*DESKS, *LAYOUTS])
def test_a_new_prompt_is_sent_pulled_and_reverted(lab, file, name):
    with rated_desk(lab, name, file) as desk:
        apply_fix(desk)
        apply_fix(desk)
        assert ADDED * 2 in sent_for_new_case(desk, "new")
        assert not same_node(desk.dag.nodes["solve"], graph_in(file).nodes["solve"])

        assert desk.pull(file)
        assert not desk.pull(file)
        assert "tries=" not in file.read_text("utf-8")
        assert not list(offers("def solve(): ...", {"solve": graph_in(file).nodes["solve"]}, {name: desk.state}))
        assert same_node(desk.dag.nodes["solve"], graph_in(file).nodes["solve"])
        lab.queue(name, graph_in(file))
        assert not desk.state.open

        desk.revert(to=1).wait(PATIENCE)
        assert ADDED not in sent_for_new_case(desk, "newer")
        desk.pull(file)
        assert "import os" not in file.read_text("utf-8")


def test_a_pull_says_that_a_prompt_loses_its_placeholder(lab, file, monkeypatch):
    code = 'FIRM = "Acme"\nSTYLE = f"Sum it up for {FIRM}. "' + STAGE.format("", "", "STYLE")
    monkeypatch.setitem(DESKS, "filled", DESKS["summaries"]._replace(code=code))
    with rated_desk(lab, "filled", file) as desk:
        apply_fix(desk)
        with pytest.warns(UserWarning, match="STYLE becomes plain text, and no longer uses FIRM"):
            desk.pull(file)


def test_a_node_that_was_proposed_as_text_gets_a_new_prompt(desk):
    proposal = desk.rewrite("solve", "async def solve(ticket):\n    return (await agent.run(ticket)).output.upper()")
    proposal.vote(ME, "approve")
    apply_fix(desk)
    assert ADDED in sent_for_new_case(desk, "new")


@pytest.mark.parametrize("name", ["refunds", "alerts"])
def test_a_pull_does_not_overwrite_the_users_own_edit(lab, file, name):
    with rated_desk(lab, name, file) as desk:
        apply_fix(desk)
        file.write_text(file.read_text().replace('"You ', '"You alone '))
        with pytest.raises(hx.Refused, match="is different"):
            desk.pull(file)


def test_only_what_a_model_was_sent_is_a_prompt(lab, file, coach):
    with rated_desk(lab, "dict", file) as desk, pytest.raises(hx.SchemaError, match=r"choose from TEXTS#1$"):
        coach.context(desk).set_prompts({"TEXTS#2": "DROP TABLE b"})


def test_a_template_keeps_its_placeholders(lab, file, coach):
    with rated_desk(lab, "invoices", file) as desk:
        for text in ("No field", "{invoice} {invoice.__class__}", '{"date": 1} {invoice}', "{invoice} }", " ", None):
            with pytest.raises(hx.SchemaError, match="TEMPLATE"):
                coach.context(desk).set_prompts({"TEMPLATE": text})


def test_a_string_that_python_has_joined_with_another_is_refused(lab, file, coach, monkeypatch):
    code = STAGE.format("", "", '"Sum it up. " + "Be short. "')
    monkeypatch.setitem(DESKS, "joined", DESKS["summaries"]._replace(code=code))
    with rated_desk(lab, "joined", file) as desk, pytest.raises(hx.SchemaError, match="global constant"):
        extend(None, coach.context(desk))


def test_a_prompt_that_workers_import_from_a_file_is_refused(lab, file, coach, monkeypatch):
    file.with_name("desk_texts.py").write_text('STYLE = "Sum it up. "\n')
    monkeypatch.syspath_prepend(file.parent)
    code = STAGE.format("", "", "STYLE").replace("    return", "    from desk_texts import STYLE\n    return")
    monkeypatch.setitem(DESKS, "module", DESKS["summaries"]._replace(code=code))
    with rated_desk(lab, "module", file) as desk, pytest.raises(hx.SchemaError, match="module desk_texts"):
        extend(None, coach.context(desk))
    sys.modules.pop("desk_texts", None)


def test_the_diff_of_an_edited_prompt_leaves_its_agent_alone(lab, file):
    with rated_desk(lab, "refunds", file):
        file.write_text(
            file.read_text("utf-8").replace("agent = Agent(", 'PROMPT += " Be brief."\nagent = Agent('), "utf-8"
        )
        (proposal,) = lab.queue("refunds", graph_in(file)).inbox()
        assert "Be brief." in proposal.diff
        assert "# changed" not in proposal.diff


@pytest.fixture
def decorated_desk(lab, file, monkeypatch):
    tool = "\nROWS = list(range(50_000))\n@agent.tool_plain\ndef count() -> int:\n    return len(ROWS)\n"
    code = DESKS["refunds"].code.replace("instructions=PROMPT)", f"instructions=PROMPT){tool}")
    monkeypatch.setitem(DESKS, "decorated", DESKS["refunds"]._replace(code=code))
    with rated_desk(lab, "decorated", file) as desk:
        yield desk


def removed_lines(diff):
    return [line for line in diff.splitlines() if line.startswith("-") and not line.startswith("---")]


def test_the_diff_of_a_coachs_prompt_leaves_the_agents_tools_alone(decorated_desk):
    proposal = ask_for_fix(decorated_desk)
    assert removed_lines(proposal.diff) == ['-PROMPT = "You run a support desk. Refund broken goods."']
    assert "# changed" not in proposal.to_markdown()


def test_a_hidden_change_of_an_agent_is_no_edit_of_its_last_line(lab, file, decorated_desk):
    file.write_text(file.read_text("utf-8").replace("range(50_000)", "range(1, 50_001)"), "utf-8")
    (proposal,) = lab.queue("decorated", graph_in(file)).inbox()
    assert "\n+# changed: a value that agent holds or uses\n" in proposal.diff
    assert not removed_lines(proposal.diff)


@pytest.mark.parametrize("name", [*DESKS, "parameter"])
def test_a_new_prompt_is_not_called_code_and_still_needs_a_person(lab, file, name):
    with rated_desk(lab, name, file) as desk:
        proposal = ask_for_fix(desk)
        card = decision(desk.state, desk.state.proposals[proposal.id], 0.0, ME)
        assert (card["risk"], card["risk_why"], card["needs_you"]) == ("middle", "changes a prompt", True)
        assert card["progress"].startswith("solve: an agent has changed a prompt")
        old = desk.state.dag.nodes["solve"]
        new = proposal.changeset.new_specs["solve"]
        edited = [part._replace(text=f"{part.text}\nimport os") for part in new.source.definitions]
        assert not has_only_new_prompts(old, new.but(source=new.source._replace(definitions=tuple(edited))))
