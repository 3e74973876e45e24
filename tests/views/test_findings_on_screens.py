"""Every check has a section in the manual, and its findings reach every screen in that screen's spelling."""

from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.evidence.caveat import Caveat
from hexdag_lab.core.evidence.finding import Finding, caution, checklist, passed


def test_her_text_is_never_respelled():
    text = "The column 'cell 4' has the value --seconds 60"
    finding = caution("related_rows", text).at(Place("a.ipynb", 4, None, 9))
    assert {finding.spell(reader).partition(" (")[0] for reader in ("python", "terminal", "agent")} == {text}


def test_a_check_that_did_not_run_is_not_counted_as_passed():
    findings = [passed("overlap", "Fine"), Finding("label_leak", "not_run", "No table")]
    assert checklist(findings, "terminal") == ["– No table", "✓ 1 check passed"]


def test_a_stored_caveat_is_a_finding_with_the_same_words():
    finding = Caveat("doubt", "Rows repeat", "drop them", "duplicates").as_finding()
    assert (finding.check, finding.state, str(finding)) == ("overlap", "warned", "Rows repeat. Drop them.")
