"""A dry run lists its actions, and nobody is asked about them."""

import json
import os
import secrets
from contextlib import suppress
from typing import Annotated, Any

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.core.machine.proposals.outcomes import lessons
from hexdag_lab.worker.execute import _Stopwatch
from hexdag_lab.worker.maps.progress import ItemProgress
from tests.tools.desk import ME, PATIENCE, chat, error_of, lines, note, pay, refund, request, result, send, start
from tests.tools.planned_refunds import amounts_of, draft


@hx.node(each="amounts")
def work(amount, book):
    return refund(book, amount)


def test_actions_are_listed_and_nobody_votes(any_lab, book):
    async def mail(work, book):
        return await send(book, "hello")

    run = draft(any_lab, work, mail, amounts={"a": 10, "b": 900}, book=book)
    assert run.wait(PATIENCE) == {"work": {"a": "Done.", "b": "Done."}, "mail": "Done."}
    planned = [(step.item, step.name, step.needs_vote) for step in run.planned_actions]
    assert planned == [("a", "refund", False), ("b", "refund", True), (None, "send", True)]
    assert (run.dry_run, run.actions, len(run.proposals), lines(book)) == (True, [], 0, [])


def test_only_the_latest_passes_are_listed(lab, book):
    run = draft(lab, work, amounts={"a": 10, "b": 900}, book=book)
    result(run)

    @hx.node(each="amounts", name="work")
    def edited(amount, book):
        return amount > 50 and refund(book, amount // 2)

    run.reload(edited, rerun=True)
    assert (run.wait_for_inbox(PATIENCE), amounts_of(run)) == ([], [450])
    run.revert(1)
    assert (run.wait_for_inbox(PATIENCE), amounts_of(run)) == ([], [10, 900])


@pytest.mark.parametrize("change", ["new code", "all items", "one item"])
def test_a_pass_with_the_same_result_and_duration_has_its_own_actions(lab, book, monkeypatch, change):
    end = ItemProgress.end
    monkeypatch.setattr(ItemProgress, "end", lambda self, position, outcome, _: end(self, position, outcome, 0.0))

    @hx.node(each="amounts", name="work")
    def by_file(amount, book):
        return refund(book, amount // 2 if lines(book) else amount)

    @hx.node(each="amounts", name="work")
    def edited(amount, book):
        return refund(book, amount // 2)

    run = draft(lab, by_file, amounts={"b": 900}, book=book)
    result(run)
    note(book, "half")
    if change == "new code":
        run.reload(edited, rerun=True)
    else:
        run.rerun("work", items=["b"] if change == "one item" else None)
    assert (run.wait_for_inbox(PATIENCE), amounts_of(run)) == ([], [450])


@pytest.mark.parametrize("each", [None, "amounts"])
def test_a_pass_that_equals_an_undone_one_has_its_own_actions(lab, book, monkeypatch, each):
    end = ItemProgress.end
    monkeypatch.setattr(ItemProgress, "end", lambda self, position, outcome, _: end(self, position, outcome, 0.0))
    monkeypatch.setattr(_Stopwatch, "seconds", lambda self: 0.0)

    @hx.node(each=each)
    def work(amounts, book):
        amount = int(os.environ["AMOUNT"])
        pay(book, amount)
        return amount > 1

    def rerun(amount):
        monkeypatch.setenv("AMOUNT", str(amount))
        run.rerun("work", items=each and ["a"])
        result(run)
        assert amounts_of(run) == [amount]

    monkeypatch.setenv("AMOUNT", "1")
    run = draft(lab, work, amounts={"a": 0}, book=book)
    result(run)
    rerun(2)
    run.revert(1)
    assert (run.wait_for_inbox(PATIENCE), amounts_of(run)) == ([], [1])
    rerun(3)
    run.revert(3)
    assert (run.wait_for_inbox(PATIENCE), amounts_of(run)) == ([], [1])
    run.revert(2)
    assert (run.wait_for_inbox(PATIENCE), amounts_of(run)) == ([], [2])


@pytest.mark.parametrize("each", [None, "owed"])
def test_a_revert_above_a_node_brings_back_its_actions_although_its_result_is_the_same(lab, book, each):
    def owed(amount=900):
        return {"a": amount}

    @hx.node(each=each)
    def work(owed, book):
        return pay(book, owed if each else owed["a"])

    run = draft(lab, owed, work, book=book)
    result(run)
    run.set_params("owed", {"amount": 450})
    assert (run.wait_for_inbox(PATIENCE), amounts_of(run)) == ([], [450])
    run.revert(1)
    assert (run.wait_for_inbox(PATIENCE), amounts_of(run)) == ([], [900])


@pytest.mark.parametrize("each", [None, "amounts"])
@pytest.mark.parametrize("ending", ["skips", "fails", "is empty"])
def test_a_node_that_no_longer_runs_plans_nothing(lab, book, each, ending):
    def amounts(how="works"):
        if how == "skips":
            raise hx.Skip("nothing to do")
        return {"works": [1], "is empty": []}[how]

    @hx.node(each=each)
    def work(amounts, book):
        return amounts and pay(book, 1)

    run = draft(lab, amounts, work, book=book)
    result(run)
    run.reload(hx.node(amounts, params={"how": ending}), rerun=True)
    with suppress(hx.RunFailed):
        run.wait(PATIENCE)
    assert run.planned_actions == []


def test_it_stays_dry_after_a_restart_and_in_a_fork(restartable, book):
    run = draft(restartable.lab, work, amounts=[10], book=book)
    result(run)
    run = restartable.restart(run)
    fork = run.fork()
    result(fork)
    for each in (run, fork):
        each.rerun("work", actions=True)
        assert (result(each), each.dry_run, amounts_of(each)) == (["Done."], True, [10])
    assert lines(book) == []


def test_an_undone_edit_of_a_fork_plans_nothing(lab, book):
    run = draft(lab, work, amounts=[10], book=book)
    result(run)
    fork = run.fork()
    fork.set_params("work", {"amounts": [20]})
    assert (result(fork), amounts_of(fork)) == (["Done."], [20])
    fork.revert(1)
    assert (result(fork), amounts_of(fork)) == (["Done."], [])


# -- results


def declaring(returns):
    def act():
        raise AssertionError

    act.__annotations__["return"] = returns
    tool = hx.tool(act)

    def work():
        with suppress(Exception):  # as a framework does
            return tool()

    return work


@pytest.mark.parametrize("returns", [str, "str", Any, "Optional[str]", dict | str, Annotated[str, "id"], None, "None"])
def test_without_a_stand_in_the_result_is_a_text_or_none(lab, returns):
    assert result(draft(lab, declaring(returns))) == (None if str(returns) == "None" else "Done.")


@pytest.mark.parametrize("returns", [dict, int, "list[str]", "Receipt", dict | None])
def test_another_declared_type_needs_a_stand_in(lab, returns):
    run = draft(lab, declaring(returns))
    assert "dry_run=" in error_of(run)
    assert [step.name for step in run.planned_actions] == ["act"]


@pytest.mark.parametrize("each", [None, "amounts"])
@pytest.mark.parametrize("where", ["paid", "read"])
def test_code_that_fails_on_the_text_is_told_of_stand_ins(lab, book, each, where):
    @hx.node(each=each)
    def paid(amounts, book):
        receipt = pay(book, 1)
        return receipt["id"] if where == "paid" else {"receipt": receipt}

    @hx.node(each=each and "paid")
    def read(paid):
        return json.loads(paid["receipt"])

    assert "dry_run=" in error_of(draft(lab, paid, read, amounts=[1], book=book))


def test_a_stand_in_that_raises_is_named_and_leaves_no_doubt(lab, book):
    def broken():
        raise TimeoutError("oops")

    @hx.tool(dry_run=broken)
    def charge(book):
        note(book, "charged")

    @hx.node(retries=1, backoff=0)
    def work(book):
        return charge(book)

    run = draft(lab, work, book=book)
    assert "oops (raised by the dry_run= of charge)" in error_of(run)
    assert ([step.state for step in run.planned_actions], lines(book)) == (["raised"], [])


def test_a_made_up_id_stays_until_its_stand_in_is_edited(lab, model):
    def version(prefix, suffix):
        @hx.tool(dry_run=lambda: prefix + secrets.token_hex(4))
        def charge(amount):
            raise AssertionError

        def work(url):
            return chat(url, charge(1)) + suffix

        return work

    run = draft(lab, version("a", ""), url=model.url)
    result(run)
    run.reload(version("a", "!"), rerun=True)
    assert result(run) == "draft 1!"
    run.reload(version("b", "!"), rerun=True)
    assert result(run) == "draft 2!"


@pytest.mark.parametrize(
    ("stand_in", "planned"), [(None, [("settle", 0)]), (lambda book: refund(book, 900), [("settle", 0), ("refund", 1)])]
)
def test_a_tool_in_a_tool_does_not_run(lab, book, stand_in, planned):
    @hx.tool(dry_run=stand_in)
    def settle(book):
        return refund(book, 900)

    def work(book):
        return settle(book)

    run = draft(lab, work, book=book)
    assert (result(run), lines(book)) == ("Done.", [])
    assert [(step.name, step.depth) for step in run.planned_actions] == planned


def test_a_function_of_the_arguments_tells_lookups_from_actions(lab, book):
    @hx.tool(read_only=lambda name: {"find": True, "pay": False}[name], approve=True)
    def call(book, name):
        note(book, name)
        return name

    def work(book):
        return [call(book, name) for name in ("find", "pay", "unknown")]

    assert (result(draft(lab, work, book=book)), lines(book)) == (["find", "Done.", "Done."], ["find"])
    start(lab, work, book=book)
    assert request(lab).step.arguments["name"] == "pay"
    with pytest.raises(hx.SchemaError, match="read_only= takes 'nmae'"):
        hx.tool(call.__wrapped__, read_only=lambda nmae: True)


# -- people, and other runs


@pytest.mark.parametrize("each", [None, "cases"])
@pytest.mark.parametrize("acts", [False, True])
def test_an_equal_question_keeps_its_answer_after_an_edit(lab, model, book, each, acts):
    def version(prompt, question):
        @hx.node(each=each)
        def work(cases, url, book):
            text = chat(url, prompt)
            if acts:
                pay(book, text)
            return hx.context().question(question, ["yes", "no"])

        return work

    run = draft(lab, version("one", "Send?"), cases={"a": 1}, url=model.url, book=book)
    for prompt, question, answer in [("two", "Send?", "yes"), ("three", "Really?", "no")]:
        request(lab).answer(ME, answer)
        result(run)
        run.reload(version(prompt, question), rerun=True)
        assert run.wait_for_inbox(PATIENCE) == []
        assert result(run) in (answer, {"a": answer})
        run.reload(version(prompt, "Really?" if answer == "yes" else "Send?"), rerun=True)
    assert run.wait_for_inbox(PATIENCE) == []
    assert result(run) in ("yes", {"a": "yes"})


def test_a_question_node_keeps_its_answer(lab):
    def load(rows=1):
        return rows

    run = draft(lab, load, hx.question("go", "Go on?", ["yes", "no"]).after("load"))
    request(lab).answer(ME, "yes")
    run.wait(PATIENCE)
    run.reload(hx.node(load, params={"rows": 2}), rerun=True)
    assert run.wait_for_inbox(PATIENCE) == []


@pytest.mark.parametrize("each", [None, "amounts"])
def test_a_node_with_effects_is_skipped(any_lab, book, each):
    @hx.node(effects=True, each=each, workers=each and 2)
    def upload(amounts, book):
        note(book, "uploaded")

    run = draft(any_lab, upload, amounts=[1], book=book)
    run.wait(PATIENCE)
    assert (run.nodes["upload"].state, lines(book)) == ("SKIPPED", [])


def test_a_real_run_finds_no_trace_of_it(lab, book):
    @hx.node(cache=True)
    def work(book):
        return refund(book, 900)

    result(draft(lab, work, book=book))
    real = start(lab, work, book=book)
    assert not request(lab).earlier_run
    request(lab).vote(ME, "approve")
    assert (result(real), real.planned_actions) == ("receipt 1", [])


def test_a_change_can_be_tried_and_its_votes_earn_no_trust(lab, book):
    @hx.node(each="amounts", name="work")
    def halved(amount, book):
        return refund(book, amount // 2)

    lab.add_agent(hx.Agent("bo"))
    run = draft(lab, work, amounts=[900], book=book)
    result(run)
    proposal = run.reload(halved, by="bo", rerun=True)
    assert proposal.try_out().wait(PATIENCE)["work"] == ["Done."]
    assert amounts_of(run) == [900]
    proposal.vote(ME, "approve")
    result(run)
    assert (amounts_of(run), lines(book)) == ([450], [])
    assert lessons(run.state._replace(dry_run=None))
    assert not lessons(run.state)


@pytest.mark.slow
@pytest.mark.process
def test_its_study_needs_no_stand_in_either(lab, book):
    def work(book, amount=1):
        pay(book, amount)
        return amount

    def total(work):
        return work

    run = draft(lab, work, total, book=book)
    result(run)
    study = run.improve("total", may_change=["work"], best="max", sandbox=False, repeats=1)
    assert study.submit(params={"work": {"amount": 2}}).wait(PATIENCE).score == 2
    study.propose().vote(ME, "approve")
    assert (result(run), amounts_of(run), lines(book)) == (2, [2], [])


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"dry_run": "no"}, "True or False"),
        ({"allow": ["shop.test"]}, "add dry_run=True"),
        ({"dry_run": True, "allow": "shop.test"}, "a list of hosts"),
        ({"dry_run": True, "allow": ["shop.test/search?q=1"]}, "one with a path"),
        ({"dry_run": True, "allow": [8000]}, "a whole host"),
    ],
)
def test_bad_options_start_nothing(lab, options, advice):
    with pytest.raises(hx.SchemaError, match=advice):
        lab.start(hx.Dag.of(), **options)
    assert not lab.runs()


# -- in a terminal

SCRIPT = """
import hexdag_lab as hx
from tests.tools.desk import pay

def work():
    return pay("book", 10)

dag = hx.Dag.of(work)
"""


@pytest.fixture
def command(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)

    def run(*flags, more=""):
        (tmp_path / "drafted.py").write_text(SCRIPT + more)
        code = main(["run", "drafted.py", "--pool", "inline", "--store", f"sqlite:///{tmp_path}/lab.db", *flags])
        return code, "".join(capsys.readouterr())

    return run


def test_the_command_lists_the_actions_and_keeps_the_kind_of_a_run(command):
    code, said = command("--run-id", "draft", "--dry-run", "--allow", "shop.test")
    assert (code, "pay(book='book', amount=10)" in said) == (0, True)
    assert "(dry run) has already" in command("--run-id", "draft", "--dry-run", "--allow", "shop.test")[1]
    assert "cannot become a real one" in command("--run-id", "draft")[1]
    assert "allows shop.test" in command("--run-id", "draft", "--dry-run")[1]
    assert "add --dry-run" in command("--allow", "shop.test")[1]
    assert lines("book") == []
    assert command("--run-id", "real")[0] == 0
    assert "cannot become a dry run" in command("--run-id", "real", "--dry-run")[1]


@pytest.mark.filterwarnings("ignore:pay has not run")
@pytest.mark.parametrize("line", ["work()", "with hx.Lab(pool='inline', store='memory://') as lab: lab.start(dag)"])
def test_the_top_level_of_the_file_cannot_act(command, line):
    code, said = command("--dry-run", more=line)
    assert (bool(code), "loaded for a dry run" in said, lines("book")) == (True, True, [])
