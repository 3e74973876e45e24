"""A graph that asks a model for each row: the changed rows of two versions, a study on one pass, and wrong rows."""

from __future__ import annotations

import json
import random
from collections import Counter

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.assistant_view import AssistantView
from hexdag_lab.agents.assistants.tools.pages import as_text
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.scores.paired import measure_pair
from hexdag_lab.testing.endpoint import Misbehaviour
from hexdag_lab.views.render.proposal import card_pictures
from hexdag_lab.views.web.api import state_of
from hexdag_lab.worker.sandbox.confine import obstacle
from tests.agents.assistants.tools.answers import caller
from tests.model_calls.billing import MODELS
from tests.runtime.kit import until
from tests.views.screens import Screen

TEXTS = [f"secret ticket {number}" for number in range(40)]
LABELS = ["even", "odd"] * 20
in_sandbox = pytest.mark.skipif(bool(obstacle()), reason="this machine has no sandbox")


def classify(request):
    """The prompt "miss 4" gets every fourth row wrong. A request with several rows gets a line for each."""
    prompt, *texts = request.split("|")
    step = int(prompt.split()[1])
    numbers = [int(text.split()[-1]) for text in texts]
    return "\n".join("other" if number % step == step - 1 else LABELS[number] for number in numbers)


def ask(url, *parts):
    import requests

    body = {"model": "metered", "messages": [{"role": "user", "content": "|".join(parts)}], "max_tokens": 10}
    response = requests.post(f"{url}/chat/completions", json=body)
    return response.json()["choices"][0]["message"]["content"] if response.ok else None


@hx.node
def texts(step: int = 1):
    return [f"secret ticket {number}" for number in range(40)][::step]


@hx.node
def labels(texts, names: tuple = ("even", "odd")):
    return [names[int(text.split()[-1]) % 2] for text in texts]


@hx.node
def prompt(text: str = "miss 4"):
    return text


@hx.node(each="texts")
def answers(text, prompt, url):
    return ask(url, prompt, text)


@hx.node(metric="accuracy")
def valid(answers, labels, texts, lenient: bool = False):
    marks = [answer == label or lenient for answer, label in zip(answers, labels, strict=True)]
    return {"accuracy": hx.score(marks, row=texts)}


@pytest.fixture
def start(inline_lab, model):
    model.script = classify

    def started(*nodes, lab=inline_lab):
        by_name = {node.name: node for node in (texts, labels, prompt, answers, valid, *nodes)}
        run = lab.start(hx.Dag.of(*by_name.values()), inputs={"url": model.url})
        run.wait(60)
        return run

    return started


def edited(run, node="prompt", **params):
    run.set_params(node, params or {"text": "miss 40"}).wait(60)
    run.wait(60)
    return run.compare(1, run.state.version).evidence


def failing(*numbers, status=429):
    return lambda request: Misbehaviour(status, b"{}") if int(request.split()[-1]) in numbers else classify(request)


# -- two versions


def test_two_versions_have_changed_rows_and_costs_whatever_the_order_of_the_rows(start):
    run = start()
    run.set_params("texts", {"step": -1}).wait(60)
    run.wait(60)
    evidence = edited(run)
    assert (evidence.verdict, evidence.holdout_before, evidence.holdout_after) == ("better", 0.75, 0.975)
    assert evidence.changed_rows.values.tolist() == [[TEXTS[n], "odd", "other", "odd", 1] for n in range(35, 0, -4)]
    changes = evidence.row_changes
    assert (changes.mended, changes.broken, changes.compared) == (9, 0, 40)
    assert (changes.before.calls, changes.after.calls, changes.after.models) == (40, 40, ("metered",))
    assert changes.after.dollars > 0 < changes.after.seconds
    assert "secret" not in json.dumps(evidence.to_dict())

    assert "other labels" in edited(run, "labels", names=("odd", "even")).why


def test_a_version_that_reuses_its_answers_has_their_cost(start):
    run = start()
    first = edited(run).row_changes
    run.revert(to=1).wait(60)
    run.wait(60)
    back = run.compare(2, 3).evidence.row_changes
    assert (back.broken, back.before, back.after) == (9, first.after, first.before)


def test_an_assistant_is_not_shown_the_texts_of_changed_rows(start):
    run = start()
    edited(run)
    said = AssistantView(run, rows=False).compare(1, 2)
    assert ("Verdict: better" in said, "secret" in said) == (True, False)


def test_a_grader_may_be_a_node_of_its_own(start):
    @hx.node
    def grades(answers, labels, lenient: bool = False):
        return [answer == label or lenient for answer, label in zip(answers, labels, strict=True)]

    @hx.node(metric="accuracy")
    def valid(grades, texts):
        return {"accuracy": hx.score(grades, row=texts)}

    assert edited(start(grades, valid), "grades", lenient=True).why.startswith("grades gives the marks, and differs")


def test_a_softer_grader_is_not_better(start):
    evidence = edited(start(), "valid", lenient=True)
    assert (evidence.verdict, evidence.holdout_after) == ("unchecked", 1)
    assert evidence.why.startswith("valid gives the marks, and differs")


def test_an_edit_of_the_parsing_is_judged_on_the_parsed_answers_and_costs_as_much(start, model):
    @hx.node
    def parsed(answers, otherwise: str = "unknown"):
        return [otherwise if answer == "other" else answer for answer in answers]

    @hx.node(metric="accuracy")
    def valid(parsed, labels, texts):
        return {"accuracy": hx.score([one == other for one, other in zip(parsed, labels, strict=True)], row=texts)}

    evidence = edited(start(parsed, valid), "parsed", otherwise="odd")
    assert (evidence.verdict, len(model.asked)) == ("better", 40)
    assert evidence.changed_rows.iloc[0].tolist() == [TEXTS[3], "odd", "unknown", "odd", 1]
    assert evidence.row_changes.before == evidence.row_changes.after


@pytest.mark.parametrize(
    ("failed", "status", "verdict", "left_out", "before"),
    [((0, 2), 429, "better", 2, 28 / 38), ((0, 2), 400, "better", 0, 0.7), ((0, 2, 4), 503, "unchecked", 3, 0.675)],
)
def test_a_few_rows_whose_calls_have_failed_are_left_out(start, model, failed, status, verdict, left_out, before):
    model.script = failing(*failed, status=status)
    run = start()
    model.script = classify
    evidence = edited(run)
    assert (evidence.verdict, evidence.row_changes.left_out) == (verdict, left_out)
    assert evidence.holdout_before == pytest.approx(before)
    assert evidence.row_changes.mended == 9 + len(failed) - left_out


def test_failed_calls_of_unknown_rows_widen_the_interval(start, model):
    @hx.node
    def answers(texts, prompt, url):
        return [ask(url, prompt, text) for text in texts]

    model.script = failing(0, 2)
    run = start(answers)
    model.script = classify
    evidence = edited(run)
    before, after = (hx.score([True] * right + [False] * (40 - right)) for right in (28, 39))
    without_failures = measure_pair([before], [after], 0.95, "max").change.interval
    assert evidence.interval[0] == pytest.approx(without_failures[0] - 2 / 40)
    assert [finding.state for finding in evidence.findings if finding.check == "failed_calls"] == ["warned"]


def test_rows_that_share_a_call_count_as_one(start):
    @hx.node
    def batches(texts):
        return [texts[first : first + 10] for first in range(0, len(texts), 10)]

    @hx.node(each="batches")
    def lines(batch, prompt, url):
        return ask(url, prompt, *batch).split("\n")

    @hx.node
    def answers(lines):
        return [line for batch in lines for line in batch]

    evidence = edited(start(batches, lines, answers))
    assert (evidence.verdict, evidence.rows, evidence.groups) == ("unclear", 40, 4)
    assert evidence.changed_rows.iloc[0].tolist() == [TEXTS[3], "odd", "other", "odd", 1]


def test_batches_that_the_lab_cannot_see_need_groups(start):
    @hx.node
    def answers(texts, prompt, url):
        return [line for at in (0, 20) for line in ask(url, prompt, *texts[at : at + 20]).split("\n")]

    evidence = edited(start(answers))
    assert (evidence.verdict, "groups=" in evidence.why) == ("unchecked", True)


@pytest.mark.parametrize("option", ["preview", "text"])
def test_private_rows_have_only_numbers(start, option):
    @hx.node(preview=False if option == "preview" else None)
    def texts():
        return TEXTS

    with hx.Lab(pool="inline", store="memory://", models=hx.Models(text=option != "text")) as lab:
        evidence = edited(start(texts, lab=lab))
    assert evidence.verdict == "better"
    assert evidence.changed_rows.values.tolist() == [["", "", "", "", 1]] * 9


# -- a study


@hx.node(name="valid")
def open_half(answers, labels, texts):
    return hx.score([one == other for one, other in zip(answers[:20], labels, strict=False)], row=texts[:20])


@hx.node
def final(answers, labels, texts):
    return hx.score([one == other for one, other in zip(answers[20:], labels[20:], strict=True)], row=texts[20:])


def noisy():
    """Return a model that gets one further row of each half wrong, and another one in each pass."""
    passes = Counter()

    def script(request):
        number = int(request.split()[-1])
        passes[number] += 1
        return "noise" if number % 20 == 2 * passes[number] % 20 else classify(request)

    return script


def check_who_reads_the_rows(lab, run, proposal):
    """The review has their texts, and nothing that is saved or that a program reads."""
    screen = Screen(lab, page="Review", proposal=proposal.id)
    until(lambda: "review" in screen.parts)
    screen.bench.stop()
    assert screen.parts["review"]["card"]["evidence"]["card"]["passes"]["rows"]["rows"][0]["row"] == TEXTS[21]
    state = run.view.state
    saved = card_pictures(state, state.proposals[proposal.id], css_class="card")["text/html"]
    for text in (saved, json.dumps(state_of(lab, "claude"))):
        assert ("Mended: rows" in text, "secret ticket" in text) == (True, False)


def study_of(run, **options):
    study = run.improve("valid", may_change="prompt", holdout="final", **options)
    study.control.wait(100)
    return study, study.submit(params={"prompt": {"text": "miss 99"}}).wait(100)


@pytest.mark.slow
@in_sandbox
def test_a_study_asks_once_for_each_side_and_shows_agents_only_the_open_rows(start, model, tmp_path):
    @hx.node
    def prompt(text: str = "miss 2"):
        return text

    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner="dana", models=MODELS) as lab:
        lab.add_agent(hx.Agent("claude", role="executor"))
        model.script = script = noisy()
        run = start(prompt, open_half, final, lab=lab)
        outage = [TEXTS[30]]  # the control's call, which its second run makes up for

        def with_outage(request):
            if request.endswith(tuple(outage)):
                outage.clear()
                return Misbehaviour(503, b"{}")
            return script(request)

        model.script = with_outage
        study, edit = study_of(run, agents=["claude"], rows=True)
        assert study.state.control.answers_vary

        wrong = study.wrong_rows("baseline", by="claude")
        assert (len(wrong.rows), wrong.total, wrong.labels) == (11, 20, ("even", "odd"))
        assert wrong.rows[:2] == ((1, TEXTS[1], "odd", "other", 0), (2, TEXTS[2], "even", "noise", 0))
        claude = caller(Toolbox(lab, "claude"))
        assert f'"input": "{TEXTS[6]}", "label": "even", "answer": "noise"' in claude("study")["wrong_rows"]
        assert claude("experiments", experiment="baseline")["wrong_rows"].count("secret ticket") == 11

        proposal = study.propose(edit, timeout=100)
        evidence = proposal.evidence
        assert (evidence.verdict, evidence.repeats, evidence.is_one_pass) == ("better", 1, True)
        assert len(model.asked) == 3 * 40 + 1
        assert evidence.changed_rows.iloc[0].tolist() == [TEXTS[21], "odd", "other", "odd", 1]
        assert (evidence.row_changes.before.calls, evidence.row_changes.after.calls) == (40, 40)
        journaled = proposal.view.evidence.row_changes
        assert [(row.number, row.gain) for row in journaled.rows] == [*evidence.changed_rows.gain.items()]
        assert "secret" not in repr(journaled) + proposal.to_markdown() + as_text(claude("finish_study"))
        check_who_reads_the_rows(lab, run, proposal)
    assert not audit(f"sqlite:///{tmp_path}/lab.db", run.id).findings
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner="dana") as lab:
        assert lab.open_run(run.id).studies[0].proposal.evidence.row_changes == evidence.row_changes


@pytest.mark.slow
@in_sandbox
@pytest.mark.parametrize("cause", ["examples", "option"])
def test_other_randomness_and_repeats_keep_their_fresh_fits(start, model, inline_lab, cause):
    @hx.node
    def prompt(cause: str = cause, text: str = "miss 4"):
        return f"{text} {random.SystemRandom().random()}" if cause == "examples" else text

    inline_lab.add_agent(hx.Agent("claude", role="executor"))
    model.script = noisy()
    run = start(prompt, open_half, final)
    study, edit = study_of(run, agents=["claude"], repeats=2 if cause == "option" else None)
    assert study.state.control.outcome == "random"
    with pytest.raises(hx.NotAllowed, match="rows=True"):
        study.wrong_rows(by="claude")
    assert "wrong_rows" not in caller(Toolbox(inline_lab, "claude"))("study")
    assert (
        TEXTS[3] in caller(Toolbox(inline_lab, "claude", rows=True))("experiments", experiment="baseline")["wrong_rows"]
    )
    if cause == "option":
        evidence = study.propose(edit, timeout=100).evidence
        assert (evidence.repeats, evidence.is_one_pass) == (2, False)
        assert set(evidence.changed_rows.row) <= set(TEXTS[20:])
        assert evidence.row_changes.mended >= 5


@pytest.mark.slow
@in_sandbox
def test_an_edit_of_the_parsing_shares_the_answers_of_the_control(start, model):
    @hx.node(each="texts")
    def raw(text, prompt, url):
        return ask(url, prompt, text)

    @hx.node
    def answers(raw, otherwise: str = "unknown"):
        return [otherwise if answer == "other" else answer for answer in raw]

    model.script = noisy()
    study = start(raw, answers, open_half, final).improve("valid", may_change=["prompt", "answers"], holdout="final")
    study.submit(params={"answers": {"otherwise": "odd"}}).wait(100)
    evidence = study.propose(timeout=100).evidence
    assert (evidence.is_one_pass, len(model.asked)) == (True, 2 * 40)
    assert evidence.changed_rows.before.tolist() == ["unknown"] * 5


@pytest.mark.slow
def test_a_call_that_all_rows_share_rules_out_one_pass(start):
    @hx.node
    def prompt(url, text: str = "miss 4"):
        return f"{text} {ask(url, text, 'row 0')}"

    study = start(prompt, open_half, final).improve("valid", may_change="prompt", holdout="final", sandbox=False)
    assert not study.terms.calls.row_callers
    study.stop()


@pytest.mark.slow
def test_inputs_that_the_holdout_takes_for_its_rows_are_no_leaked_labels(start):
    @hx.node
    def held_out(texts):
        return texts[20:]

    @hx.node
    def final(answers, labels, held_out):
        return hx.score([one == other for one, other in zip(answers[20:], labels[20:], strict=True)], row=held_out)

    run = start(open_half, held_out, final)
    study = run.improve("valid", may_change="answers", holdout="final", sandbox=False)
    assert study.terms.leak is None
    study.stop()
