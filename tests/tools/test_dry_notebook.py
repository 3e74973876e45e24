"""A day of edits in a live dry run: nothing is written, and nobody decides anything."""

import pytest

import hexdag_lab as hx
from hexdag_lab.lab import proposal as proposal_api
from tests.lab import gates
from tests.lab.notebook.conftest import notebook as notebook
from tests.tools.desk import lines

TOOLS = """
from tests.tools.desk import chat, note

@hx.tool(approve=lambda amount: amount > 50)
def refund(amount: int, reason: str) -> str:
    '''Pay money back.'''
    note('book', amount)
    return 'paid'

@hx.tool
def send_mail(body: str) -> None:
    note('book', body)
"""
SOLVE = """
@hx.node(each='tickets')
def solve(price, url):
    reason = chat(url, f'Decide on {price}')
    return {'answer': chat(url, reason + refund(price, reason)), 'outcome': 'REFUNDED'}
"""
REPLY = """
@hx.node(each='solve')
def reply(case, url):
    body = chat(url, f"Write about {case['answer']}")
    send_mail(body)
    return body
"""
#: What is replaced, by what, and how many model calls that costs.
EDITS = [
    ("'REFUNDED'", "'refunded'", 0),
    ("Decide on", "Judge", 6),
    ("Write about", "Explain", 2),
    ("return body", "return body.strip()", 0),
    ("return 'paid'", "return 'sent'", 0),
    ("refund(price,", "refund(price // 2,", 0),
    ("amount > 50", "amount > 10", 0),
]


def test_a_day_of_edits_has_no_write_and_no_decision(notebook, model):
    inputs = {"tickets": {"T1": 40, "T2": 900}, "url": model.url}
    options = f"dry_run=True, inputs={inputs}"
    cells = [TOOLS, SOLVE, REPLY]

    def paid_calls():
        before = len(model.asked)
        notebook.cells(*cells)
        assert notebook.get("run.wait_for_inbox(60)") == []
        assert notebook.get("[step.name for step in run.planned_actions]") == ["refund"] * 2 + ["send_mail"] * 2
        return len(model.asked) - before

    notebook.live(options)
    assert paid_calls() == 6
    for old, new, calls in EDITS:
        cells = [cell.replace(old, new) for cell in cells]
        assert paid_calls() == calls, new
    notebook.close()
    notebook.restart()
    notebook.live(options)
    assert paid_calls() == 0
    assert notebook.get("[step.arguments['amount'] for step in run.planned_actions if step.needs_vote]") == [20, 450]
    assert (notebook.get("run.actions"), lines("book")) == ([], [])


@pytest.mark.parametrize(("options", "stale"), [("dry_run=True", []), ("", ["limit"])])
def test_an_edit_in_another_cell_runs_at_once_only_in_a_dry_run(notebook, options, stale):
    notebook.live(options)
    notebook.cells("LIMIT = 1", "@hx.node\ndef limit():\n    return LIMIT", "run.wait(60)", "LIMIT = 2")
    assert list(notebook.get("run.stale")) == stale
    assert stale or notebook.get("run.wait(60)")["limit"] == 2


CHAIN = """
import sys  # an import of the gates would make their state a part of the code
FIRST = SECOND = THIRD = 1

@hx.node
def first():
    return FIRST

@hx.node
def second(first):
    sys.modules['tests.lab.gates'].pass_through('second')
    return first * SECOND

@hx.node
def third(second):
    sys.modules['tests.lab.gates'].pass_through('third')
    return second * THIRD
"""


@pytest.mark.parametrize("constant", ["FIRST", "SECOND", "THIRD"])
@pytest.mark.parametrize("third_is", ["RUNNING", "SUCCEEDED"])
def test_an_edit_leaves_nothing_outdated_if_nodes_move_on_while_it_is_proposed(
    notebook, monkeypatch, request, constant, third_is
):
    gates.reset()
    request.addfinalizer(gates.reset)
    notebook.live("dry_run=True")
    notebook.cells(CHAIN, "run.follow(repeat=600)", "run.result('first')")
    feed = notebook.get("run").feed
    feed.wait(lambda state: state.nodes["second"].state == "RUNNING", 60)
    submit = proposal_api.submit

    def submit_late(*arguments, **options):
        monkeypatch.setattr(proposal_api, "submit", submit)
        gates.open_gate("second")
        if third_is == "SUCCEEDED":
            gates.open_gate("third")
        feed.wait(lambda state: state.nodes["third"].state == third_is, 60)
        return submit(*arguments, **options)

    monkeypatch.setattr(proposal_api, "submit", submit_late)
    printed = notebook.cell(f"{constant} = 2")
    gates.open_gate("third")
    assert "run_stale" not in printed
    assert notebook.get("run.wait(60)")["third"] == 2


def test_a_node_that_changes_its_module_does_not_start_itself_again(notebook, request):
    request.addfinalizer(gates.reset)
    notebook.live("dry_run=True")
    notebook.cell("@hx.node\ndef look():\n    from tests.lab import gates\n    gates.called('look')")
    feed = notebook.get("run.feed")
    feed.wait(lambda state: state.nodes["look"].passed, 60)
    notebook.cell("pass")
    assert notebook.read("run.wait(60)")[0] == {"look": None}
    assert notebook.attempts() == {"look": 1}


@pytest.mark.filterwarnings("ignore:send_mail has not run")
def test_an_action_in_a_plain_cell_is_refused_while_a_dry_run_follows(notebook):
    notebook.live("dry_run=True")
    notebook.cell(TOOLS)
    with pytest.raises(hx.NotAllowed, match="the dry run r follows"):
        notebook.cell("send_mail('refused')")
    notebook.cells("send_mail.__wrapped__('on purpose')", "run.unfollow()", "send_mail('later')")
    assert lines("book") == ["on purpose", "later"]


@pytest.mark.parametrize(("first", "second"), [("dry_run=True", ""), ("", "dry_run=True")])
def test_a_run_cannot_be_opened_as_another_kind(notebook, first, second):
    notebook.live(first)
    with pytest.raises(hx.Refused, match=r"unfollow\(\), and give lab.live another name"):
        notebook.live(second)
    notebook.cells("lab.attach('r').unfollow()", f"other = lab.live('other', {second})")
    assert notebook.get("run.dry_run, other.dry_run") == (bool(first), bool(second))


def test_a_dry_run_does_not_share_its_cells_with_a_real_run(notebook):
    notebook.live()
    with pytest.raises(hx.Refused, match="the real run r follows"):
        notebook.cell("lab.live('draft', dry_run=True)")
