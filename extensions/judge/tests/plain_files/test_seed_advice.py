"""The advice for a missing seed names the seed that its fix writes."""

import pytest

from extensions.judge.tests.plain_files.scored_files import AMOUNTS, HEAD, check_script
from hexdag_lab.judge.plain_files.checks.repeatable import user_seed
from hexdag_lab.judge.plain_files.fixes.fixed_file import write_fixes
from hexdag_lab.judge.plain_files.source.cells import PlainFile


@pytest.mark.parametrize(
    ("texts", "seed"),
    [
        (["split(X, random_state=None)"], 42),
        (["split(X)", "%time Tree(random_state=0)", "Tree(random_state=1)"], 0),
        (["def broken(:", "Tree(random_state=7)"], 7),
    ],
)
def test_the_seed_is_the_first_that_the_user_uses(texts, seed):
    assert user_seed(texts) == seed


@pytest.mark.slow
@pytest.mark.process
def test_the_advice_and_the_fix_agree_on_a_seed_from_a_module(tmp_path):
    (tmp_path / "helpers.py").write_text("OPTIONS = dict(random_state=7)\n")
    text = f"import helpers\n{AMOUNTS}model.score(X_test, y_test)\n".replace(", random_state=0", "")
    result = check_script(tmp_path, text)
    [hint] = result.hints

    fixed = write_fixes(PlainFile("job.py", {1: HEAD + text}), result.inputs.modules, [hint])

    assert hint.finding.advice == "pass random_state=7"
    assert "train_test_split(X, y, random_state=7)" in fixed.cells[1].new
