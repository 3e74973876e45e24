"""Advice on a study's proposal: the built-in rules, other reviewers, and the study's agents."""

from __future__ import annotations

from dataclasses import replace

import pytest

from hexdag_lab.core.dag.code_review import CodeChange
from hexdag_lab.core.evidence.evidence import Evidence, SimplerExperiment
from hexdag_lab.core.evidence.finding import doubt, not_run
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.decide import unasked
from hexdag_lab.core.studies.reviewers import BUILT_IN, auditor, engineer, statistician
from hexdag_lab.core.votes.advice import Reviewer
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.views.model.card_model import standing
from tests.core.machine.diary import Diary, spec
from tests.core.machine.review import FIRST, Review
from tests.core.machine.study_diary import DAG

GOOD = replace(
    Evidence("run-1~s1", "e1", "accuracy", "max", before=0.8, after=0.9, tried=1),
    verdict="better", interval=(0.07, 0.13), rows=899, control="faithful", isolated=True, seconds=(1.0, 1.5),
)  # fmt: skip


def rejecting(evidence: Evidence) -> set[str]:
    return {
        rule.__name__ for rule in (statistician, auditor, engineer) if rule(evidence, CodeChange()).choice == "reject"
    }


def test_all_approve_good_evidence_and_quote_it() -> None:
    assert rejecting(GOOD) == set()
    assert statistician(GOOD, CodeChange()).reason == "899 test rows confirm the gain: +0.07 to +0.13"


@pytest.mark.parametrize(
    ("before", "after", "objection"),
    [
        ("", "df['n'] = np.arange(len(df))", "np.arange(len(df))"),
        ("", "%%time\nX = X.assign(n=X.index.values / 7)", "X.index"),
        ("", "    X = np.c_[X, range(X.shape[0])]", "order of rows"),
        ("", "df['last'] = df.groupby('shop').x.shift().fillna(0)", "order of rows"),
        ("fit(args.depth)", "fit(3)\nprint(args.depth)", "no longer reads args.depth"),
        ("fit(config['C'], config['n'])", "fit(config['n'])", "no longer reads config['C']"),
        ("DEPTH = 3\nfit(DEPTH)", "DEPTH = 3\nfit(9)", "no longer reads DEPTH"),
        ("DEPTH = 3\nfit(DEPTH)", "fit(9)", ""),
        ("fit(random_state=args.seed)", "fit()", ""),
        ("df['n'] = df.index", "df['n'] = df.index\nfit()", ""),
        ("", "df['month'] = df.index.month", ""),
        ("", "X['a'] = df.loc[X.index, 'a'] + pd.Series(b, index=X.index)", ""),
        ("", "df['bin'] = pd.cut(df.a, np.arange(len(names)))", ""),
    ],
)
def test_the_auditor_reads_the_change(before, after, objection):
    ballot = auditor(GOOD, CodeChange((before,), (after,)))
    assert ballot.choice == ("reject" if objection else "approve")
    assert objection in ballot.reason


def test_the_auditor_allows_lags_in_a_forecast_and_names_new_columns():
    forecast = replace(GOOD, is_ordered=True, new_columns=("rain",))
    ballot = auditor(forecast, CodeChange((), ("df['wet'] = df.rain.shift()",)))
    assert ballot.choice == "approve"
    assert "rain" in ballot.reason


@pytest.mark.parametrize(
    ("best", "before", "modest", "suspect"),
    [("max", 0.68, 0.8, 0.9), ("max", 68, 80, 90), ("max", -14, -9, -2), ("max", -0.2, 0.3, 0.9), ("min", 14, 9, 2)],
)
def test_new_columns_that_halve_the_error_are_a_possible_leak(best, before, modest, suspect):
    evidence = replace(GOOD, best=best, before=before, after=suspect, new_columns=("arrived",))
    first = evidence.findings[0]
    assert (first.check, first.state, first.columns) == ("new_columns", "warned", ("arrived",))
    assert auditor(evidence, CodeChange()).reason.startswith("Only you can rule out a leak")
    for harmless in (replace(evidence, after=modest), replace(evidence, new_columns=())):
        assert "new_columns" not in [finding.check for finding in harmless.findings]


def test_the_auditor_rejects_a_nearly_perfect_score_only_if_it_needs_new_columns():
    perfect = replace(GOOD, before=0.677, after=0.997)
    assert rejecting(perfect) == set()
    assert rejecting(replace(perfect, new_columns=("departed", "flown"))) == {"auditor"}


def test_the_auditor_names_new_columns_also_beside_an_objection():
    ballot = auditor(replace(GOOD, cuts=("Cell 9 fails",), new_columns=("arrived",)), CodeChange())
    assert (ballot.choice, ballot.reason) == (
        "reject",
        "Cell 9 fails. Make sure that you know arrived when you predict",
    )


def test_the_auditor_objects_to_duplicate_rows_only_if_they_could_explain_the_gain():
    copies = doubt("overlap", "Rows repeat")
    assert rejecting(replace(GOOD, found=(copies,))) == {"auditor"}
    settled = replace(GOOD, found=(copies,), holds_without_duplicates=True)
    assert rejecting(settled) == set()
    assert "duplicate rows" in auditor(settled, CodeChange()).reason
    assert rejecting(replace(settled, found=(copies, doubt("whole_file", "cell 7 fails")))) == {"auditor"}


def test_the_auditor_does_not_vouch_for_a_leak_check_that_did_not_run():
    ballot = auditor(replace(GOOD, found=(not_run("label_leak", "There is no table", "make one"),)), CodeChange())
    assert (ballot.choice, ballot.reason) == ("abstain", "There is no table")


@pytest.mark.parametrize(
    ("change", "choice"),
    [
        ({"seconds": (0.38, 1.9)}, "approve"),
        ({"seconds": (2.0, 45.0)}, "approve"),
        ({"seconds": (30.0, 300.0)}, "reject"),
        ({"simpler": SimplerExperiment("e2", 0.89, (1, 2), 1.0)}, "approve"),
        ({"simpler": SimplerExperiment("e2", 0.89, (2, 12), 1.0)}, "reject"),
    ],
)
def test_the_engineer_does_not_object_to_seconds_or_to_one_line(change, choice):
    assert engineer(replace(GOOD, **change), CodeChange()).choice == choice


@pytest.mark.parametrize("verdict", ["better", "worse"])
@pytest.mark.parametrize("uses", [2, 6])
def test_no_evidence_speaks_of_both_luck_and_a_difference_beyond_chance(verdict, uses):
    text = str(replace(GOOD, holdout="final", verdict=verdict, holdout_uses=uses, control="random"))
    findings = " ".join(map(str, replace(GOOD, holdout="final", verdict=verdict, holdout_uses=uses).findings))
    assert ("luck" in text + findings) != ("too large to be chance" in findings)


def test_a_reviewer_is_asked_again_after_a_crash_answers_once_and_is_in_no_tally():
    namesake = Reviewer("critic", 9.0, Seat("outsider", votes="here"))
    review = Review(Majority(), reviewers=(*BUILT_IN, namesake))
    assert [advice.trust for advice in review[FIRST].advice] == [0.9, 0.7, 0.4]
    review.run.crash()
    assert [ask.agent for ask in unasked(review.run.state)] == ["outsider"]
    for agent, reason in (("critic", "a member"), ("outsider", "first"), ("outsider", "second")):
        review.run.send(ms.Reviewed(0.0, FIRST, agent, Choice.REJECT, reason))
    assert [advice.reason for advice in review[FIRST].advice[3:]] == ["first"]
    assert (review[FIRST].ballots, unasked(review.run.state)) == ((), [])
    assert review.vote("critic", "approve").vote("marie", "approve")[FIRST].state == "APPLIED"


def test_the_last_advice_of_a_studys_agent_stands_and_reopens_nothing():
    review = Review(Majority(), agents=("critic",)).vote("critic", "reject").ask("critic", "a leak")
    assert [(advice.by, advice.reason) for advice in review[FIRST].advice] == [("critic", "a leak")]
    assert (review[FIRST].state, review[FIRST].ballots, review.study.study.requests) == ("OPEN", (), ())


@pytest.mark.parametrize("is_added", [False, True])
def test_the_card_of_a_majority_says_if_the_owner_has_no_weight(is_added):
    run = Diary(DAG, Majority())
    run.start(
        seats=(Seat("dana", human=True, implicit=not is_added), Seat("ann"), Seat("bot")), owner="dana", by="dana"
    )
    run.propose("p", run.change().add_node(spec("more")), "ann")
    for _ in ("before the agent's no", "after it"):
        notes = " ".join(standing(run.state, run.state.proposals["p"]))
        assert ("lab.add_agent(hx.HumanAgent('dana'))" in notes) != is_added
        run.vote("p", "bot", "reject")
