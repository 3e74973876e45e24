"""The run of a checked file: its fixes are proposals, and the user's edits are versions."""

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.fixes import CELLS, REFIT, SUMMARY, approve, edit, propose
from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.core.evidence.fix_summary import FixSummary
from hexdag_lab.core.machine.explain.diffs import versions_diff
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells
from hexdag_lab.judge.file_changes.pulling.pull import write_version
from hexdag_lab.judge.plain_files.study.earlier_studies import free_run_id, studies_of_file


@pytest.fixture
def file(tmp_path):
    path = tmp_path / "churn.ipynb"
    path.write_text(notebook_text(CELLS))
    return path


def test_a_fix_waits_for_a_person_and_has_both_scores_but_no_verdict(lab, file):
    proposal = propose(lab, file)
    assert (proposal.state, proposal.evidence, proposal.title) == ("OPEN", None, SUMMARY.title)
    assert list(lab.inbox()) == [proposal]
    assert "+test = scaler.transform(test)" in proposal.diff
    card = proposal._repr_mimebundle_()["text/html"]
    for shown in (proposal.to_markdown(), card):
        assert all(part in shown for part in ("0.912", "0.846", "&lt;b&gt;is"))
    assert "cell [9], line 3" in card


def test_it_has_no_deadline_and_an_approval_starts_no_work(lab, file):
    from hexdag_lab.core.votes.policies.people import deadline_of

    proposal = propose(lab, file)
    state = lab.open_run("churn.ipynb").state
    assert deadline_of(state.policy, state.proposals[proposal.id].electorate) is None
    approve(proposal)
    assert lab.open_run("churn.ipynb").state.nodes["cells"].started == 0


def test_a_pull_merges_with_the_users_edits_and_writes_modules(lab, file):
    module = file.with_name("steps.py")
    module.write_text("def scale(rows):\n    return scaler.fit_transform(rows)\n")
    approve(propose(lab, file, modules=["steps.py"]))
    edit(file, "fit(train)", "fit(train[:9])")
    with pytest.warns(UserWarning, match="has not been measured"):
        lab.open_run("churn.ipynb").pull(file)
    assert read_cells(file)[2] == "scaler.fit(train[:9])\nprint(len(test))\ntest = scaler.transform(test)"
    assert "scaler.transform(rows)" in module.read_text()


def test_the_same_fix_again_is_the_same_proposal_until_it_is_rejected(lab, file):
    first = propose(lab, file)
    assert propose(lab, file) == first
    first.vote("dana", "reject")
    assert propose(lab, file).state == "OPEN"
    assert [row.id for row in lab.runs()] == ["churn.ipynb"]


def test_a_pull_does_not_bring_back_an_edit_that_the_user_has_undone(lab, file):
    outdated = propose(lab, file)
    edit(file, "depth = 3", "depth = 4")
    proposal = propose(lab, file)
    assert outdated.terminal
    assert "depth" not in proposal.diff
    approve(proposal)
    edit(file, "depth = 4", "depth = 3")
    lab.open_run("churn.ipynb").pull(file)
    assert list(read_cells(file).values()) == [text.replace("fit_transform", "transform") for text in CELLS]
    assert len(lab.runs()) == 1


def test_two_fixes_follow_each_other_and_the_last_can_be_undone(lab, file):
    approve(propose(lab, file))
    run = lab.open_run("churn.ipynb")
    run.pull(file)
    once = read_cells(file)
    second = propose(lab, file, "(rows)", "(rows, random_state=0)")
    approve(second)
    run.pull(file)
    assert read_cells(file) == once | {3: "split(rows, random_state=0)"}
    write_version(run.state, run.state.proposals[second.id].base, file, only_modules=False)
    assert read_cells(file) == once


def test_the_user_is_told_if_a_fix_replaces_one_that_was_never_pulled(lab, file):
    first = propose(lab, file)
    approve(first)
    with pytest.warns(UserWarning, match=first.id):
        propose(lab, file, "(rows)", "(rows, random_state=0)")


def test_under_a_policy_for_two_the_users_own_edit_needs_no_vote(file):
    with hx.Lab(pool="inline", store="memory://", owner="dana", policy="pair") as lab:
        propose(lab, file)
        edit(file, "depth = 3", "depth = 4")
        assert propose(lab, file).state == "OPEN"


def test_improve_keeps_its_run_id_and_another_file_of_that_name_gets_its_own_run(lab, file):
    other = file.parent / "old" / file.name
    other.parent.mkdir()
    other.write_text(file.read_text())
    assert [propose(lab, path).id for path in (file, other)] == ["churn.ipynb/p1", "churn.ipynb-2/p1"]
    assert free_run_id(lab, file.name) == "churn"
    assert studies_of_file(lab, str(file)) == []


def test_a_fix_names_the_failed_findings_that_it_leaves():
    summary = FixSummary("Seed the split", (), remaining=(REFIT,))
    [line] = summary.finding_lines("terminal")
    assert REFIT.text in line
    assert line in summary.lines("terminal")


def test_the_diffs_of_a_file_have_no_number_that_could_pass_for_one_of_its_history(lab, file):
    proposal = propose(lab, file)
    assert proposal.diff.startswith("--- before/churn.ipynb")
    assert "+++ after/churn.ipynb" in proposal.diff
    approve(proposal)
    assert versions_diff(proposal.run_state, 1, 2).text.startswith("--- run v1/churn.ipynb")
