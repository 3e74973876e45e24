"""What `held_out` says of a score that is not the one of the report."""

import pytest

from extensions.judge.tests.plain_files.scored_files import AMOUNTS, HERE, check_script, found_by, marked_lines

pytestmark = [pytest.mark.process, pytest.mark.slow]

TEXT = f"""from sklearn.dummy import DummyRegressor
from sklearn.tree import DecisionTreeRegressor
{AMOUNTS}dummy = DummyRegressor().fit(X_train, y_train)
mean_squared_error(y_train, dummy.predict(X_train))
tree = DecisionTreeRegressor(random_state=0).fit(X_train, y_train)
mean_squared_error(y_train, tree.predict(X_train))  {HERE}
mean_squared_error(y, model.predict(X))  {HERE}
mean_squared_error(y_test, model.predict(X_test))
"""


def test_a_dummy_may_be_scored_on_its_training_rows_and_other_such_scores_are_told_from_the_main_one(tmp_path):
    findings = found_by(check_script(tmp_path, TEXT), "held_out")
    assert sorted(finding.line for finding in findings) == marked_lines(TEXT)
    assert all(finding.text.startswith("Another score") for finding in findings)
