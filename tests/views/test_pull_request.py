"""A proposal as a pull request: its checks, its Markdown, its last screen in a terminal, and a colleague's review."""

import re
from dataclasses import replace

import pytest
from markdown_it import MarkdownIt

import hexdag_lab as hx
from hexdag_lab.core.evidence import text as evidence_text
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.machine.explain.markdown import as_text, with_code
from hexdag_lab.core.studies.subject import TEST_ROWS
from hexdag_lab.views.model.review import review_data
from hexdag_lab.views.render.terminal import rows_of
from hexdag_lab.views.session.review_links import served_with
from hexdag_lab.views.session.user_session import Identity, Success, UserSession, outcome_of
from tests.lab.study.conftest import DAG, improved, slope
from tests.runtime.kit import until
from tests.views.screens import Screen

OF_A_FILE = Evidence(
    "hotel~s1", "e2", "mean_absolute_error", "min", 15.1, 10.2, 7,
    holdout=TEST_ROWS, holdout_before=14.2641, holdout_after=9.1132, holdout_uses=2, interval=(-5.9, -4.4),
    verdict="better", isolated=True, rows=1980, control="faithful",
)  # fmt: skip
HOSTILE = "<img src=x onerror=alert(1)> ``` </details> [a](http://b) **c** _d_ &lt; $e$ | f\\"
render = MarkdownIt("commonmark").enable(["table", "strikethrough"]).parse


def proposed(lab, reason="steeper", **change):
    run = lab.start(DAG, run_id="fit")
    run.wait(30)
    study = improved(run, sandbox=False)
    study.submit(**slope(3.0), **change, reason=reason).wait(30)
    return study.propose()


def test_the_headline_is_the_test_score_with_the_digits_of_the_plan():
    assert evidence_text.verdict_line(OF_A_FILE) == "Verdict: better. Test score 14.264 → 9.113 (-36 %)"
    assert evidence_text.score_line(OF_A_FILE) == "mean_absolute_error on 1,980 test rows; lower is better"
    assert evidence_text.validation_line(OF_A_FILE).startswith("Validation score (mean_absolute_error): 15.1 → 10.2")


def test_the_checks_of_a_file_need_none_of_our_words():
    evidence = replace(OF_A_FILE, looks=2, holdout_uses=4, control="changed")
    for one in (OF_A_FILE, evidence):
        text = " ".join((*map(str, one.findings), str(one)))
        assert not re.search("holdout|objective|control|isolated|baseline", text, re.IGNORECASE)
    assert ("isolation", "passed") in [(finding.check, finding.state) for finding in OF_A_FILE.findings]


@pytest.mark.parametrize("flaw", [{"verdict": "unchecked"}, {"confined": False}, {"isolated": False}])
def test_the_labels_are_not_called_unseen_if_that_is_not_known(flaw):
    assert not [finding for finding in replace(OF_A_FILE, **flaw).findings if finding.check == "isolation"]


def test_outdated_evidence_is_the_first_check():
    first = replace(OF_A_FILE, outdated="data.csv has changed", why="Too few rows.").findings[0]
    assert (first.check, first.state) == ("outdated", "warned")


@pytest.mark.parametrize(
    "text", [HOSTILE, "1. one", "- a", "# b", "> c", "===", "~~d~~", "max_depth __init__", "![](x)"]
)
def test_any_text_stays_text_in_markdown(text):
    opening, inline, _ = render(as_text(text))
    assert (opening.type, {child.type for child in inline.children}) == ("paragraph_open", {"text"})
    assert "".join(child.content for child in inline.children) == text


def test_code_in_a_finding_is_code_and_all_else_stays_text():
    _, inline, _ = render(with_code(f"⚠ `df['<b>'] = 1` is {HOSTILE} `"))
    assert {child.type for child in inline.children} == {"text", "code_inline"}
    assert inline.children[1].content == "df['<b>'] = 1"


@pytest.mark.slow
def test_the_markdown_has_title_verdict_checks_one_diff_block_and_votes(lab):
    code = 'def features(rows):\n    """\n```\n````\n<script>\n    """\n    return rows\n'
    proposal = proposed(lab, HOSTILE, code={"features": code})
    lab.add_agent(hx.HumanAgent("marie"))
    proposal.vote("marie", "approve", f"fine\n\n# {HOSTILE}")
    text = proposal.to_markdown()
    tokens = render(text)
    assert [(token.info, token.content) for token in tokens if token.type == "fence"] == [("diff", proposal.diff)]
    assert [token.content.strip() for token in tokens if token.type == "html_block"] == [
        "<details><summary>✓ 4 checks passed</summary>",
        "</details>",
        "<details><summary>How it was measured</summary>",
        "</details>",
    ]
    lines = [token.children for token in tokens if token.type == "inline"]
    assert {child.type for line in lines for child in line} == {"text", "strong_open", "strong_close"}
    title, verdict, *rest = ("".join(child.content for child in line) for line in lines)
    assert (title, verdict.partition(".")[0]) == (proposal.title, "Verdict: better")
    assert {"✓ The gain is too large to be chance", f"marie approves: fine # {HOSTILE}", "Waits for dana"} < {*rest}

    state = proposal.run_state
    page = review_data(state, state.proposals[proposal.id], state.at, "dana")
    assert "\n".join(page["card"]["source"]).join(page["markdown"]) == text


@pytest.mark.slow
def test_a_proposal_without_a_study_has_markdown_too(lab):
    run = lab.start(DAG)
    run.wait(30)
    proposal = run.set_params("predict", {"slope": 2.0}, reason="steeper")
    assert proposal.to_markdown().startswith("## Change predict\n\n> steeper\n\n- ✓ ")


def test_a_line_breaks_neither_in_a_word_nor_in_a_number():
    sentence = "About 2,600 well-chosen test rows would settle -36 % in 2.5 min, or 1e-12."
    for width in range(14, 80):
        rows = rows_of(sentence, width)
        assert " ".join(row.strip() for row in rows) == sentence
        assert max(map(len, rows)) <= width
        assert not [row for row in rows if row.strip().startswith(("%", "min"))]


@pytest.mark.slow
def test_a_vote_that_cannot_decide_says_whom_the_proposal_waits_for(lab):
    proposal = proposed(lab)
    lab.add_agent(hx.HumanAgent("marie"))
    assert str(proposal.vote("marie", "approve")).endswith("fit/s1 waits for dana")
    assert proposal.vote("dana", "approve") is None


def requested(lab, name, by="dana", via="token"):
    message = {"t": "do", "n": 1, "act": "request_review", "proposal": "fit/s1", "name": name}
    return outcome_of(UserSession(lab, Identity(by, via)), None, message)


@pytest.mark.slow
def test_a_requested_reviewer_gets_one_token_and_a_vote(lab):
    proposal, tokens = proposed(lab), {}
    served_with(lab, tokens)
    address = requested(lab, " marie ")
    ((token, name),) = tokens.items()
    assert (type(address), address, name) == (Success, f"?token={token}&page=Review&proposal=fit%2Fs1", "marie")
    assert requested(lab, "marie") == address
    assert UserSession(lab, Identity("marie", "token")).vote(proposal.id, "approve", "", "") == ""
    screen = Screen(lab, "marie")  # an address without a page
    assert until(lambda: screen.parts.get("place"))["proposal"] == proposal.id
    screen.bench.stop()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "by", "error"),
    [
        ("", "dana", "1 to 40 printable characters"),
        ("a\nb", "dana", "1 to 40 printable characters"),
        ("dana", "dana", "your own name"),
        ("executor", "dana", "is an agent"),
        ("otto", "dana", "is an observer"),
        ("dana", "lea", "ask dana"),
    ],
)
def test_no_address_is_given_for_a_name_that_cannot_review_or_to_anybody_but_the_owner(lab, name, by, error):
    lab.add_agent(hx.HumanAgent("otto", role="observer"))
    lab.add_agent(hx.HumanAgent("lea"))
    proposed(lab)
    served_with(lab, tokens := {})
    answer = requested(lab, name, by)
    assert (error in answer, type(answer), tokens) == (True, str, {})


@pytest.mark.slow
def test_a_lab_in_memory_says_why_a_notebook_cannot_give_an_address(lab):
    proposal = proposed(lab)
    assert "hx.Lab(store=" in requested(lab, "marie", via="notebook")
    assert "marie" not in proposal.run_state.seats
