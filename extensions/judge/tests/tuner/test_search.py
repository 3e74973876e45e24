"""The order in which the tuner tries its candidates."""

from collections import Counter
from functools import partial
from math import log
from types import SimpleNamespace

import pytest

from extensions.judge.tests.file_changes.tidying import change_of
from hexdag_lab.core.studies.plan_parts import ModelInput
from hexdag_lab.judge.built_in_agents.tuner.agent import _joins_comparison
from hexdag_lab.judge.built_in_agents.tuner.search import Attempted, next_candidate
from hexdag_lab.judge.built_in_agents.tuner.space import SearchSpace, TunedCode
from hexdag_lab.lab.study.turns import slots_for_each

TREE = SearchSpace(TunedCode({1: "model = DecisionTreeClassifier()"}), ModelInput())
BOOSTING = "HistGradientBoostingClassifier"


def searched(space, outcome, count, seed=0):
    history, reasons = [Attempted(space.unchanged(), 0.0)], []
    while len(reasons) < count and (chosen := next_candidate(space, history, seed)):
        history.append(Attempted(chosen[0], *outcome(chosen[0])))
        reasons.append(chosen[1])
    return history[1:], reasons


def boosting_wins(candidate):
    return (2 - abs(log(candidate.values[0, "max_leaf_nodes"] / 12)),) if candidate.model == BOOSTING else (0.1,)


def test_it_tries_each_strong_model_and_then_mostly_tunes_the_best(capfd):
    history, reasons = searched(TREE, boosting_wins, 40)
    assert {past.candidate.model for past in history[:6]} == set(TREE.models()) - {"DecisionTreeClassifier"}
    assert reasons[0] == "Try gradient boosting with its usual settings, in place of a decision tree"
    assert Counter(past.candidate.model for past in history)[BOOSTING] >= 20
    assert max(past.gain for past in history) > 1.85
    assert all(
        value == float(f"{value:.2g}")
        for past in history[6:]
        for value in past.candidate.values.values()
        if not isinstance(value, str)
    )
    assert capfd.readouterr() == ("", "")


@pytest.mark.parametrize(("above", "relation"), [("svm = SVC()\nsvm.score(T)", "beside"), ("T = 1", "in place of")])
def test_a_model_that_joins_the_comparison_is_not_said_to_replace_the_original(tmp_path, above, relation):
    plan, original, _ = change_of(tmp_path, above, "tree = DecisionTreeClassifier()\ntree_acc = tree.score(T)")
    plan.model = SimpleNamespace(class_name="DecisionTreeClassifier")
    space = SearchSpace(TunedCode(original, score="tree.score(T)"), ModelInput())
    _, reason = next_candidate(space, [], 0, keeps_user_model=partial(_joins_comparison, plan, original, space))
    assert reason.endswith(f", {relation} a decision tree")


def test_a_seed_decides_all():
    first, again, other = (searched(TREE, boosting_wins, 10, seed) for seed in (1, 1, 2))
    assert first == again != other


def test_it_has_new_candidates_while_all_others_still_run():
    history, _ = searched(TREE, lambda candidate: (None,), 16)
    assert len({repr(past.candidate) for past in history}) == 16


def test_a_model_that_fails_is_left_and_one_that_failed_on_the_data_gets_one_more_try():
    def outcome(candidate):
        return {BOOSTING: (None, True), "SVC": (None, True, True)}.get(candidate.model, (0.1,))

    tries = Counter(past.candidate.model for past in searched(TREE, outcome, 20)[0])
    assert (tries[BOOSTING], tries["SVC"]) == (1, 2)


def test_it_ends_when_it_has_tried_all_values():
    space = SearchSpace(TunedCode({}, {"fit": {"degree": 2}}), ModelInput())
    degrees = [past.candidate.values["fit", "degree"] for past in searched(space, lambda candidate: (0.0,), 50)[0]]
    assert 7 <= len(degrees) == len(set(degrees)) <= 9


def test_it_gets_all_slots_but_the_one_that_the_finder_needs():
    assert [slots_for_each(slots, 2, with_one_slot=1) for slots in (1, 2, 8)] == [1, 1, 7]
    assert slots_for_each(8, 2, with_one_slot=0) == 4
