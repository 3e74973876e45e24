"""Which of the features that a search has found the finder submits, once the model has changed."""

from types import SimpleNamespace

import pytest

from extensions.judge.tests.feature_finder.scripts import BY_LIST, Script, orders, weekend
from hexdag_lab.judge.built_in_agents.feature_finder import agent


@pytest.mark.parametrize(
    ("leader", "has_square"),
    [("Ridge(alpha=3)", True), ("HistGradientBoostingRegressor()", False), ("Ridge(), RandomForestRegressor()", False)],
)
def test_a_square_that_helped_a_linear_model_is_not_offered_to_trees(monkeypatch, leader, has_square):
    recipe = Script(BY_LIST, orders(lambda table: table.b**2 + weekend(table))).search()
    assert "b_squared" in [feature.name for feature in recipe.features]
    monkeypatch.setattr(agent, "_regions", lambda model: {1: model})
    search = SimpleNamespace(output=recipe.to_json(), parent="Ridge()")

    offered, base = next(agent._options(SimpleNamespace(best=leader), search, []))

    names = [feature.name for feature in offered.features]
    assert (base, "b_squared" in names) == (leader, has_square)
    assert len(names) == len(recipe.features) - (not has_square) > 0
