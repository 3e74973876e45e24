"""A reviewer with `verifies=True`: what its code gets, where it runs, when it ends, and what follows from it."""

import platform
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.llm import answer_vote
from hexdag_lab.core.machine.proposals.vote_checks import HIDDEN_ERROR, checks_of, has_checked
from hexdag_lab.core.machine.trials.checks import checkers_of
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.testing.endpoint import Misbehaviour, ToolCall
from hexdag_lab.worker.sandbox import confine
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of
from tests.agents.llm.computing.voters import PATIENCE, answers_of, ask, results_of, waiting_for
from tests.runtime.kit import alive, until

pytestmark = [*COMPUTES, pytest.mark.slow]
OBJECT = {"reason": "It counts twice.", "decision": "request_changes"}
ANSWER = python(TOTAL), "That is all."
COMPARE = python("print('off by', result - sales.units.sum())")


def checks_in(run, number=1):
    return checks_of(run.state, run.state.proposals[answers_of(run)[number - 1].id], "reviewer")


def sleeper(witness):
    """A try that says who it is, which needs `sandbox=False`, and does not end while its witness is the first."""
    path = repr(str(witness))
    return python(
        f"import os, time\nif not os.path.islink({path}):\n os.symlink(str(os.getpid()), {path}); time.sleep(600)"
    )


def test_a_check_finds_a_mistake_and_goes_to_the_analyst(pool, serve, tmp_path):
    options = {"workers": 1} if pool == "inline" else {}
    with hx.Lab(pool=pool, store=(store := f"sqlite:///{tmp_path}/lab.db"), **options) as lab:
        analyst = add_analyst(lab, serve, python(TOTAL.replace("int(", "2 * int(")), "So many.", *ANSWER)
        reviewer = add_reviewer(lab, serve, COMPARE, OBJECT, COMPARE, APPROVE, verifies=True)
        run = ask(lab)

        assert results_of(run) == {"answer": 6}
        assert [check.printed for number in (1, 2) for check in checks_in(run, number)] == ["off by 6", "off by 0"]
        assert "off by 6" in reviewer.asked[1].prompt
        assert all(part in analyst.asked[-1].prompt for part in ("It counts twice.", "result - sales", "off by 6"))
        assert checkers_of(run.state, "answer") == ("reviewer",)
        assert audit(store, run.id).findings == ()
        assert "request_changes and reject" in reviewer.asked[0].prompt

        fork = run.fork(inputs={"sales": sales_of(3, 3)})
        fork.wait(PATIENCE)
        for conversation in (run.conversation("answer"), fork.conversation("answer")):
            checks = [turn for turn in conversation.turns if turn.role == "tool" and turn.speaker == "reviewer"]
            assert [turn.result for turn in checks] == ["off by 6", "off by 0"]
            assert all(turn.arguments == COMPARE.arguments and not turn.try_number for turn in checks)
        run.edit(code={"answer": TOTAL.replace("sum", "max")})
        run.wait(PATIENCE)
        assert checkers_of(fork.state, "answer") == checkers_of(run.state, "answer") == ()


SUM_OF_FILE = python("def answer(data):\n    return int(pd.read_csv(data).x.sum())"), "That is the sum."
COMPARE_WITH_FILE = python("print('off by', result - pd.read_csv(data).x.sum())")


def test_no_check_runs_on_files_that_have_changed_since_the_answer(lab, serve, tmp_path):
    (data := tmp_path / "sales.csv").write_text("x\n1\n")

    def review(prompt):
        if "Nothing has run" in prompt:
            return APPROVE
        data.write_text("x\n1\n50\n")
        return COMPARE_WITH_FILE

    add_analyst(lab, serve, *SUM_OF_FILE)
    reviewer = serve(review)
    lab.add_agent(hx.LLMAgent("reviewer", model="other", url=reviewer.url, verifies=True))
    run = lab.start(goal="Sum?", inputs={"data": data})
    with pytest.warns(hx.StaleWarning):
        assert results_of(run) == {"answer": 1}

    assert "sales.csv changed" in reviewer.asked[-1].prompt
    assert [(check.printed, check.has_worked) for check in checks_in(run)] == [("", False)]
    assert checkers_of(run.state, "answer") == ()


def test_a_check_counts_only_for_the_files_that_it_has_read(lab, serve, tmp_path):
    (data := tmp_path / "sales.csv").write_text("x\n1\n")
    add_analyst(lab, serve, *SUM_OF_FILE)
    add_reviewer(lab, serve, COMPARE_WITH_FILE, APPROVE, verifies=True)
    run = lab.start(goal="Sum?", inputs={"data": data})
    results_of(run)
    assert checkers_of(run.state, "answer") == ("reviewer",)

    data.write_text("x\n3\n-2\n")
    assert (list(run.stale), checkers_of(run.view.state, "answer")) == (["answer"], ())
    run.rerun("answer")
    assert (results_of(run), checkers_of(run.state, "answer")) == ({"answer": 1}, ())


def test_a_check_has_files_databases_and_an_input_called_result(lab, serve, tmp_path):
    (notes := tmp_path / "notes.csv").write_text("a\n41\n")
    add_analyst(lab, serve, python("def answer(result):\n    return [result] * 40_000"), "Many.")
    code = "print(result, len(result_), pd.read_csv(notes).a[0], db.query('select 7 as n').n[0])"
    reviewer = add_reviewer(lab, serve, python(code), APPROVE, verifies=True)
    with closing(sqlite3.connect(tmp_path / "shop.db")) as db:
        db.execute("create table t (n)")
        run = lab.start(goal="Repeat it", inputs={"result": 5, "notes": Path(notes), "db": db})
        results_of(run)

    assert [(check.printed, check.error) for check in checks_in(run)] == [("5 40000 41 7", "")]
    assert "as result_." in reviewer.asked[0].prompt


def test_a_check_of_a_typed_node_gets_its_result(lab, serve):
    from pydantic import BaseModel

    class Total(BaseModel):
        units: int

    @hx.node(agent="analyst")
    def answer(sales) -> Total:
        """Count the units."""

    add_analyst(lab, serve, python("def answer(sales):\n    return {'units': int(sales.units.sum())}"), "Three.")
    add_reviewer(lab, serve, python("print(result.units)"), APPROVE, verifies=True)
    run = lab.start(hx.Dag.of(answer), inputs={"sales": sales_of(1, 2)})
    results_of(run)

    assert [check.printed for check in checks_in(run)] == ["3"]


def test_a_check_of_a_memo_gets_the_results_above_it(lab, serve):
    add_analyst(lab, serve, *ANSWER)
    writer = serve(lambda prompt: "We sold 6.")
    lab.add_agent(hx.LLMAgent("writer", "scripted", url=writer.url, does="Writes memos"))
    add_reviewer(lab, serve, APPROVE, python("print(answer, result)"), APPROVE, verifies=True)
    tasks = hx.task("analyst", "How many?", name="answer"), hx.task("writer", "Tell it", name="memo").after("answer")
    run = lab.start(hx.Dag.of(*tasks), inputs={"sales": sales_of(1, 2, 3)})
    results_of(run)

    assert [check.printed for check in checks_in(run, 2)] == ["6 We sold 6."]
    assert (checkers_of(run.state, "answer"), checkers_of(run.state, "memo")) == ((), ("reviewer",))


@pytest.mark.parametrize(("analysts", "reviewers", "can_read"), [(False, True, False), (True, False, True)])
def test_a_check_runs_in_the_reviewers_own_sandbox(lab, serve, tmp_path, analysts, reviewers, can_read):
    (private := tmp_path / "private.txt").write_text("the salaries")
    add_analyst(lab, serve, *ANSWER, sandbox=analysts)
    add_reviewer(lab, serve, python(f"print(open({str(private)!r}).read())"), APPROVE, verifies=True, sandbox=reviewers)
    run = ask(lab)
    results_of(run)

    (check,) = checks_in(run)
    assert (check.printed == "the salaries", check.is_sandboxed) == (can_read, reviewers)
    assert bool(checkers_of(run.state, "answer")) == can_read


def test_code_that_loops_fails_or_prints_a_gigabyte_is_told_to_the_model(lab, serve):
    tries = ["while True: pass", "sales.nothing", "for _ in range(1000): print('🙂' * 250_000)\n1 / 0"]
    add_analyst(lab, serve, *ANSWER)
    reviewer = add_reviewer(lab, serve, *map(python, tries), APPROVE, verifies=True)
    task = hx.task("analyst", "How many units?", name="answer", timeout=8)
    run = lab.start(hx.Dag.of(task), inputs={"sales": sales_of(1, 2, 3)})

    assert results_of(run) == {"answer": 6}
    assert [bool(check.error) for check in checks_in(run)] == [True] * 3
    assert all(part in reviewer.asked[-1].prompt for part in ("TimeoutError", "AttributeError", "🙂"))
    assert len(reviewer.asked[-1].prompt) < 12_000
    assert checkers_of(run.state, "answer") == ()


def test_a_model_that_never_votes_has_five_tries_and_then_the_owner_decides(lab, serve):
    add_analyst(lab, serve, *ANSWER)
    add_reviewer(lab, serve, [COMPARE] * 2, verifies=True)
    run = ask(lab)
    before = run.state.begun

    assert waiting_for(run, "dana").proposed_answer.review.why_owner == "no_review"
    assert len(checks_in(run)) == 5 <= run.state.begun - before


def test_a_ballot_rests_only_on_the_checks_of_its_own_conversation(lab, serve):
    add_analyst(lab, serve, *ANSWER)
    add_reviewer(lab, serve, COMPARE, Misbehaviour(401), APPROVE, verifies=True)
    run = ask(lab)

    waiting_for(run, "dana").ask_again()

    results_of(run)
    proposal = run.state.proposals[answers_of(run)[0].id]
    assert (checks_in(run), has_checked(run.state, proposal, proposal.cast()["reviewer"])) == ((), False)


@pytest.mark.parametrize("end", ["vote", "note", "cancel"])
def test_a_try_ends_with_its_vote(pool, serve, tmp_path, end):
    with hx.Lab(pool=pool, store="memory://", owner="dana") as lab:
        add_analyst(lab, serve, *ANSWER)
        reviewer = add_reviewer(lab, serve, sleeper(witness := tmp_path / "pid"), APPROVE, verifies=True, sandbox=False)
        run = ask(lab)
        until(witness.is_symlink, "the check runs", PATIENCE)
        (proposal,) = answers_of(run)

        ends = {"vote": lambda: proposal.vote("dana", "approve"), "note": lambda: run.steer("answer", "Again")}
        ends.get(end, run.cancel)()

        until(lambda: not alive(int(str(witness.readlink()))), "the check is killed", 30)
        assert "reviewer" not in run.state.proposals[proposal.id].cast()
        assert not checks_in(run)[0].has_worked
        assert end == "note" or len(reviewer.asked) == 1


def test_a_try_leaves_time_for_the_ballot(lab, serve, monkeypatch):
    monkeypatch.setattr(answer_vote, "CHECKING_SECONDS", 12)
    add_analyst(lab, serve, *ANSWER)
    add_reviewer(lab, serve, python("while True: pass"), APPROVE, verifies=True, seconds=4)
    run = ask(lab)

    assert results_of(run) == {"answer": 6}
    assert answers_of(run)[0].proposed_answer.review.approvers == ("reviewer",)
    assert checkers_of(run.state, "answer") == ()


def test_a_new_leader_asks_again(serve, tmp_path):
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db"}
    with hx.Lab(**options) as lab:
        add_analyst(lab, serve, *ANSWER)
        add_reviewer(lab, serve, sleeper(witness := tmp_path / "pid"), COMPARE, APPROVE, verifies=True, sandbox=False)
        run_id = ask(lab).id
        until(witness.is_symlink, "the check runs", PATIENCE)

    with hx.Lab(**options) as lab:
        run = lab.attach(run_id)
        assert results_of(run) == {"answer": 6}
        assert [check.printed for check in checks_in(run)] == ["off by 0"]


def test_without_a_sandbox_the_review_fails_with_the_fix(lab, serve, monkeypatch):
    monkeypatch.setattr(confine, "obstacle", lambda: "the sandbox needs Linux; use workers on Linux")
    add_analyst(lab, serve, *ANSWER, sandbox=False)
    add_reviewer(lab, serve, COMPARE, APPROVE, verifies=True)

    (ballot,) = waiting_for(ask(lab), "dana").tally.ballots

    assert "add reviewer with sandbox=False" in ballot.reason


@pytest.mark.dask
def test_only_the_workers_need_a_sandbox(serve, monkeypatch):
    monkeypatch.setattr(confine, "obstacle", lambda: "the sandbox needs Linux")
    monkeypatch.setattr(platform, "system", lambda: "Darwin")
    with hx.Lab(store="memory://", workers=1) as lab:
        add_analyst(lab, serve, *ANSWER)
        add_reviewer(lab, serve, COMPARE, APPROVE, verifies=True)
        run = ask(lab)

        assert results_of(run) == {"answer": 6}
        assert [(check.printed, check.is_sandboxed) for check in checks_in(run)] == [("off by 0", True)]


def test_without_room_in_the_budget_it_votes_on_what_it_has_seen(lab, serve):
    add_analyst(lab, serve, *ANSWER)
    add_reviewer(lab, serve, [COMPARE] * 5, APPROVE, verifies=True)
    run = ask(lab, budget=hx.Budget(nodes=3))

    assert results_of(run) == {"answer": 6}
    assert 0 < len(checks_in(run)) < 3


def test_a_vote_that_runs_out_of_money_pauses_the_run(lab, serve):
    add_analyst(lab, serve, *ANSWER)
    options = {"verifies": True, "price": (0, 100), "answer_tokens": 100}
    add_reviewer(lab, serve, python("pass\n" * 1000), APPROVE, **options)
    run = ask(lab, budget=hx.Budget(cost=0.05))
    until(lambda: run.state.status == "PAUSED", "the run pauses", PATIENCE)
    assert not answers_of(run)[0].proposed_answer.review.approvers

    run.raise_budget(cost=5)

    assert results_of(run) == {"answer": 6}


def test_hidden_data_is_not_checked(lab, serve):
    add_analyst(lab, serve, *ANSWER)
    reviewer = add_reviewer(lab, serve, COMPARE, APPROVE, verifies=True)
    task = hx.task("analyst", "How many units?", name="answer", preview=False)
    run = lab.start(hx.Dag.of(task), inputs={"sales": sales_of(1, 2)})

    waiting_for(run, "dana")

    assert (reviewer.asked, checks_in(run)) == ([], ())


@pytest.mark.parametrize("lab_options", [{"previews": False}])
def test_screens_get_no_output_of_a_private_lab(lab, serve):
    add_analyst(lab, serve, *ANSWER)
    add_reviewer(lab, serve, python("print(sales)\nraise ValueError(sales.region[0])"), APPROVE, verifies=True)
    run = ask(lab)
    results_of(run)

    assert [(check.printed, check.error) for check in checks_in(run)] == [("", HIDDEN_ERROR)]
    assert "north" not in run.conversation("answer").to_text(full=True)


@pytest.mark.parametrize("lab_options", [{"policy": "committee"}])
def test_a_named_policy_waits_longer_for_it(lab, serve, tmp_path):
    add_analyst(lab, serve, *ANSWER)
    add_reviewer(lab, serve, sleeper(witness := tmp_path / "pid"), verifies=True, sandbox=False)
    run = ask(lab)
    until(witness.is_symlink, "the check runs", PATIENCE)

    (proposal,) = answers_of(run)
    assert proposal.deadline - proposal.at == pytest.approx(1200)
    assert not run.state.seats["reviewer"].does


def test_a_rehearsal_replays_the_model_and_runs_its_code_again(lab, serve, tmp_path):
    tape = tmp_path / "votes.jsonl"
    for option in ("record", "rehearse"):
        add_analyst(lab, serve, *ANSWER)
        old_name = ToolCall("python", COMPARE.arguments)
        reviewer = add_reviewer(lab, serve, old_name, APPROVE, verifies=True, **{option: tape})
        run = lab.start(goal="How many units?", inputs={"sales": sales_of(1, len(option))})
        results_of(run)
        assert checkers_of(run.state, "answer") == ("reviewer",)
    assert reviewer.asked == []


@pytest.mark.parametrize("verifies", [False, True])
@pytest.mark.parametrize("takes_images", [False, True])
def test_a_voter_says_if_it_could_not_see_the_pictures(lab, serve, verifies, takes_images):
    add_analyst(lab, serve, python("def answer(sales):\n    return sales.plot().figure"), "It rises.")
    server = serve(lambda prompt: APPROVE if takes_images or "Attached" not in prompt else Misbehaviour(400))
    lab.add_agent(hx.LLMAgent("reviewer", "scripted", url=server.url, verifies=verifies))
    run = ask(lab)
    results_of(run)

    assert answers_of(run)[0].tally.ballots[0].missed_pictures != takes_images


def test_a_voter_gets_the_assumptions_and_the_numbers_that_were_not_found(lab, serve):
    code = """from typing import Annotated, Literal
def answer(sales, north: Annotated[Literal["in", "out"], "Does the north count?"] = "in"):
    return int(sales.units.sum())
"""
    add_analyst(lab, serve, python(code), "It is 4711.")
    reviewer = add_reviewer(lab, serve)
    results_of(ask(lab))

    prompt = reviewer.asked[0].prompt
    assert "Does the north count? north = 'in'" in prompt
    assert "4711" in prompt.partition(answer_vote.UNSUPPORTED)[2]


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"verifies": "yes"}, "True or False"),
        ({"verifies": True, "votes": False}, "votes=False"),
        ({"verifies": True, "vote": lambda context: True}, "with vote,"),
        ({"verifies": True, "role": "observer"}, "observer"),
        ({"sandbox": False}, "verifies=True"),
    ],
)
def test_options_that_cannot_work_are_refused(options, advice):
    with pytest.raises(hx.SchemaError, match=advice):
        hx.LLMAgent("reviewer", "scripted", url="http://127.0.0.1:9/v1", **options)
