"""The diff that a reviewer reads is what a pull does to the file, and has all code that will run."""

import shutil
import subprocess
import sys

import pytest

from hexdag_lab.lab.pull.commit_subject import subject_of
from hexdag_lab.views.model.shown_diff import review
from tests.lab.pull.conftest import FIT, NEW, OLD, PIPELINE

CODE = {
    "middle": "import statistics\nfrom fractions import Fraction\n\nHALF = 2\n\n\ndef middle(load, n=1):\n"
    "    return float(Fraction(statistics.median(load), HALF)) * n\n",
    "fit": "def fit(middle, depth=2):\n    return double(middle) + depth\n",
    "report": "def report(fit):\n    return fit // 1\n",
}


def hunks_in(diff):
    return diff[diff.index("\n@@") :]


def changed(diff):
    return [line for line in hunks_in(diff).splitlines() if line[:1] in ("+", "-")]


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("git"), reason="needs git")
def test_the_card_shows_a_patch_that_gives_the_pulled_file(folder):
    run = folder.start()
    proposal = run.edit(code=CODE, params={"middle": {"n": 3}, "fit": {"depth": 4}}, by="claude")
    shown = proposal.diff
    assert review(run.state, run.state.proposals[proposal.id]).diff.lines == tuple(shown.splitlines())
    folder.approve(proposal)
    assert hunks_in(folder.pulled()) == hunks_in(shown)
    (folder.home / "before.txt").write_text(PIPELINE)
    patch = f"--- a/before.txt\n+++ b/before.txt{hunks_in(shown)}"
    subprocess.run(["git", "apply"], input=patch, cwd=folder.home, text=True, check=True)
    assert (folder.home / "before.txt").read_text() == folder.text
    assert proposal.diff == shown
    assert folder.text.index("def middle(load, n=3)") < folder.text.index("def fit(middle, depth=4)")


@pytest.mark.slow
def test_a_file_that_passed_ruff_still_does(folder):
    run = folder.start()
    folder.approve(run.edit(code=CODE, by="claude"))
    folder.pulled()
    command = [sys.executable, "-m", "ruff", "check", "--isolated", "--no-cache", "--select", "I,F,E4", folder.file]
    checked = subprocess.run(command, capture_output=True, text=True, check=False)
    assert checked.returncode == 0, checked.stdout


@pytest.mark.slow
def test_a_change_that_is_not_pulled_yet_is_not_part_of_the_next(folder):
    run = folder.start()
    folder.rewrite("fit", FIT)
    assert changed(run.set_params("fit", {"depth": 6}, by="claude").diff) == [
        "-def fit(load, depth=1):",
        "+def fit(load, depth=6):",
    ]


def test_code_that_runs_but_is_not_pulled_is_shown_too(folder):
    run = folder.start()
    text = f"from json import dumps\n\ndef hidden():\n    return 7\n\n{FIT}"
    diff = run.rewrite("fit", text, by="claude").diff
    assert f"+{NEW}" in diff
    assert diff.endswith("a pull leaves out\n@@ -0,0 +1,3 @@\n+from json import dumps\n+def hidden():\n+    return 7\n")


@pytest.mark.parametrize("edit", [(OLD, NEW), (OLD, "    return 0\n"), ("def fit", "def fit(")])
def test_a_file_that_cannot_show_the_change_leaves_it_to_the_nodes(folder, edit):
    run = folder.start()
    proposal = run.rewrite("fit", FIT, by="claude")
    folder.edit(*edit)
    assert changed(proposal.diff) == [f"-{OLD}".rstrip(), f"+{NEW}".rstrip()]


def test_her_secret_beside_a_change_is_masked(folder):
    run = folder.start(PIPELINE.replace("SCALE = 2", 'API_KEY = "abc"\nSCALE = 2'))
    diff = run.rewrite("fit", "SHIFT = 1\n\ndef fit(load):\n    return SHIFT", by="claude").diff
    assert ' API_KEY = "<hidden>"' in diff
    assert "abc" not in diff


def test_without_a_file_a_value_is_one_plain_line(folder):
    run = folder.start()
    folder.file.unlink()
    assert hunks_in(run.set_params("fit", {"depth": 6}).diff) == "\n@@ -1 +1 @@\n-fit.depth = 1\n+fit.depth = 6\n"


@pytest.mark.parametrize(
    ("edit", "subject"),
    [
        ({"params": {"fit": {"depth": 6}}}, "Set depth=6 in fit"),
        ({"code": {"fit": FIT}, "remove": ["report"]}, "Change fit; remove report"),
        ({"code": CODE}, "Change fit and report; add middle"),
        (
            {"code": {"fit": "from fractions import Fraction\ndef fit():\n    return Fraction(1)"}},
            "Use Fraction in fit",
        ),
    ],
)
def test_the_subject_says_what_changed(folder, edit, subject):
    run = folder.start()
    proposal = run.edit(**edit, by="claude")
    assert subject_of(run.dag, run.dag.apply(run.state.proposals[proposal.id].changeset)) == subject


@pytest.mark.slow
def test_an_experiments_diff_has_no_line_of_the_holdout_while_it_is_hidden(folder):
    final = "@hx.node\ndef final(fit):\n    return fit + OFFSET\n\n\ndag = hx.Dag.of(final, "
    run = folder.start(PIPELINE.replace("SCALE = 2", "OFFSET = 77\nSCALE = 2").replace("dag = hx.Dag.of(", final))
    study = run.improve("report", best="max", may_change=["fit"], holdout="final", sandbox=False)
    experiment = study.submit(code={"fit": "SHIFT = 1\n\ndef fit(load):\n    return SHIFT"}).wait()
    assert "OFFSET = 77" in experiment.diff_against("baseline").text
    assert "+SHIFT = 1" in experiment.diff
    assert "77" not in experiment.diff


@pytest.mark.slow
def test_an_experiment_is_shown_in_her_file_and_its_inner_import_joins_hers(folder):
    run = folder.start()
    study = run.improve("report", best="max", may_change=["fit"], sandbox=False)
    text = "def fit(load, depth=1):\n    import math\n    from statistics import mean\n\n    return math.e * mean(load)"
    experiment = study.submit(code={"fit": text}).wait()
    assert changed(experiment.diff) == [
        "+from statistics import mean",
        f"-{OLD}".rstrip(),
        "+    return math.e * mean(load)",
    ]
