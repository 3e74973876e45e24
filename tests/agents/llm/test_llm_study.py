"""`hx.LLMAgent` in a study, and as the reviewer of one."""

from __future__ import annotations

import json
import threading

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ToolCall, in_turn
from tests.agents.conftest import NEEDS_MODELS, calls
from tests.agents.injection import FRAME, TEXTS
from tests.lab.study.conftest import DAG, improved, slope

pytestmark = [NEEDS_MODELS, pytest.mark.slow]

READ, FINISH = ToolCall("study"), ToolCall("finish_study")
YES = {"reason": "the holdout agrees", "decision": "approve"}
TRIPLED = "def predict(features):\n    return [3 * value for value in features]\n"
FULL = Misbehaviour(400, json.dumps({"error": {"message": "maximum context length is 8192 tokens"}}).encode())


def trying(value):
    return ToolCall("experiment", slope(value) | {"reason": f"slope {value}"})


def model(name, endpoint, **options):
    return hx.LLMAgent(name, model="scripted", url=endpoint.url, **{"role": "executor", "votes": False, **options})


def started(lab, **options):
    run = lab.start(DAG, run_id="fit", **options)
    run.wait(30)
    return run


def sampler(study):
    import optuna

    space = {"slope": optuna.distributions.FloatDistribution(0, 6)}
    own = [e for e in study.experiments if e.by == "optuna"]
    search = optuna.create_study(direction="minimize", sampler=optuna.samplers.TPESampler(seed=len(own)))
    for e in own:
        if e.score is not None:
            search.add_trial(optuna.create_trial(params=e.params["predict"], distributions=space, value=e.score))
    if len(own) < 3:
        return {"params": {"predict": search.ask(space).params}, "base": "baseline", "reason": "Optuna's next trial"}
    return None


def test_two_models_and_optuna_share_a_study_a_third_model_reviews_and_a_person_approves(lab, serve):
    def last(prompt):  # it starts when the first model has finished
        if '"objective"' not in prompt:
            study.feed.wait(lambda state: "quick" in state.study.finished, 30)
        return script(prompt)

    opened, look = threading.Event(), ToolCall("inspect", {"code": "def look(rows):\n    return sum(rows)"})
    script = in_turn(READ, look, ToolCall("experiment", {"code": {"predict": TRIPLED}, "base": "baseline"}), FINISH)
    quick, thorough = serve(in_turn(READ, trying(2.0), FINISH)), serve(lambda text: opened.wait(30) and last(text))
    reviewer = serve(YES)
    lab.add_agent(hx.LLMAgent("reviewer", model="scripted", url=reviewer.url))
    run = started(lab, policy=hx.Majority())
    agents = [model("quick", quick), model("thorough", thorough), hx.Agent("optuna", "executor", experiment=sampler)]
    study = improved(run, agents=agents)
    opened.set()
    p = study.wait(60)

    assert sorted(e.by for e in study.experiments) == ["optuna"] * 3 + ["quick", "thorough"]
    assert (p.by, p.evidence.after, p.evidence.verdict, study.errors) == ("thorough", 0, "better", {})
    assert "234" in thorough.asked[2].prompt  # the sum of the rows
    assert (len(quick.asked), len(thorough.asked)) == (3, 4)
    run.feed.wait(lambda state: state.proposals[p.id].ballots, 30)
    assert p.state == "OPEN"
    opening, result = (asked.prompt for asked in reviewer.asked)
    assert "quick, thorough and optuna may run code in place of features and predict" in opening
    for part in ("+    return [3 * value for value in features]", "def loss(", "def errors(", "Verdict: better"):
        assert part in result
    p.vote("dana", "approve")
    assert run.wait(30)["loss"] == [0] * 30
    assert {(one.purpose, one.about) for one in calls(run)} >= {("experiment", study.id), ("vote", p.id)}


def test_a_model_reads_a_request_for_changes_but_not_the_holdout_and_revises(lab, serve):
    endpoint = serve(in_turn(trying(2.0), FINISH, READ, trying(1.5), ToolCall("finish_study", {"experiment": "e2"})))
    study = improved(started(lab), agents=[model("solo", endpoint)])
    first = study.wait(30)
    first.vote("dana", "request_changes", "a gentler slope")
    second = study.wait(30)
    assert (first.state, second.by, second.evidence.experiment) == ("SUPERSEDED", "solo", "e2")
    assert "a gentler slope" in endpoint.asked[3].prompt
    assert not any("Verdict" in asked.prompt for asked in endpoint.asked)


def test_a_model_that_a_study_does_not_name_is_not_asked(lab, serve):
    endpoint = serve(trying(3.0))
    lab.add_agent(model("idle", endpoint))
    lab.add_agent(hx.Agent("once", experiment=lambda study: None if study.experiments else slope(2.0)))
    study = improved(started(lab))
    assert (study.wait(30).by, study.terms.agents, endpoint.asked) == ("once", ("once",), [])


def test_the_last_model_ends_the_study_with_the_experiment_that_it_chooses(lab, serve):
    endpoint = serve(in_turn([trying(2.0), trying(3.0)], ToolCall("finish_study", {"experiment": "e1"})))
    study = improved(started(lab), agents=[model("solo", endpoint)])
    assert (study.wait(30).evidence.experiment, study.status) == ("e1", "ended: solo finished it")


def test_a_full_context_starts_afresh_and_the_study_ends_without_a_waiting_owner(lab, serve):
    endpoint = serve(in_turn(trying(2.0), FULL, FULL, READ, trying(3.0), "That is all."))
    study = improved(started(lab), agents=[model("solo", endpoint)])
    study.feed.wait(lambda state: state.resting, 30)
    assert (study.proposal.evidence.after, study.errors) == (0, {})
    assert [len(asked.body["messages"]) for asked in endpoint.asked[:4]] == [2, 4, 4, 2]
    assert "slope 2.0" in endpoint.asked[4].prompt


def test_a_limit_counts_votes_and_experiments_together_and_is_named(lab, serve):
    endpoint = serve(lambda prompt: YES if "You vote" in prompt else trying(len(endpoint.asked) / 10 + 1))
    run = started(lab, policy=hx.Majority())
    lab.add_agent(hx.LLMAgent("both", model="scripted", url=endpoint.url, tokens=6000, answer_tokens=300))
    study = improved(run, agents=["both"])
    assert study.wait(60).by == "both"
    used = sum(sum(one.tokens) for one in calls(run))
    assert {one.purpose for one in calls(run)} == {"vote", "experiment"}
    assert used <= 6000
    assert f"its limit of 6000 tokens for this run is reached ({used} used" in study.errors["both"]


def test_a_request_for_changes_lifts_no_limit_of_a_model(lab, serve):
    endpoint = serve(lambda prompt: trying(len(endpoint.asked) / 10 + 1.5))
    study = improved(started(lab), agents=[model("solo", endpoint, tokens=6000, answer_tokens=300)])
    study.wait(60).vote("dana", "request_changes", "go on")
    study.wait(60)
    assert sum(sum(one.tokens) for one in calls(study.run)) <= 6000
    assert "its limit of 6000 tokens for this run is reached" in study.errors["solo"]


def test_a_model_that_has_finished_is_not_asked_again_after_a_restart(tmp_path, serve):
    endpoint = serve(in_turn(trying(2.0), FINISH))
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db") as lab:
        study = improved(started(lab), agents=[model("early", endpoint), "late"])
        study.feed.wait(lambda state: state.study.finished, 30)
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db") as lab:
        lab.add_agent(model("early", endpoint))
        run = lab.attach("fit")
        lab.add_agent(hx.Agent("late", experiment=lambda study: None if study.experiments[1:] else slope(3.0)))
        assert run.studies[0].wait(30).by == "late"
        assert len(endpoint.asked) == run.state.calls["early"].calls == 2


def test_an_endpoint_that_fails_for_a_moment_costs_no_study(lab, serve):
    endpoint = serve(in_turn(Misbehaviour(500), trying(3.0), FINISH))
    study = improved(started(lab), agents=[model("solo", endpoint)])
    assert (study.wait(30).evidence.after, study.errors) == (0, {})


def test_a_model_is_asked_to_go_on_after_words_and_empty_answers(lab, serve):
    endpoint = serve(in_turn("", trying(2.0), "Next I will try 3.", *[""] * 7, trying(3.0), FINISH))
    study = improved(started(lab), agents=[model("solo", endpoint, seconds=5)])
    assert (study.wait(30).evidence.after, study.errors) == (0, {})
    assert "Next I will try 3." in endpoint.asked[3].prompt


def test_a_model_outlasts_an_outage_in_one_conversation_and_the_study_says_why_it_is_idle(lab, serve, monkeypatch):
    from hexdag_lab.agents.llm import experimenting

    pauses = [experimenting.pause_after(failures) for failures in range(1, 37)]
    assert (pauses[:3], pauses[-1], sum(pauses) > 3600) == ([1, 2, 4], 120, True)
    monkeypatch.setattr(experimenting, "LONGEST_PAUSE", 0.01)
    back, script = threading.Event(), in_turn(trying(3.0), FINISH)

    def flaky(prompt):
        if len(endpoint.asked) == 1:
            return READ
        return script(prompt) if back.is_set() and len(endpoint.asked) > 1 + len(pauses) else Misbehaviour(500)

    endpoint = serve(flaky)
    study = improved(started(lab), agents=[model("solo", endpoint)])
    study.feed.wait(lambda state: state.study.paused, 30)
    assert "internal error (HTTP 500)" in study.idle
    back.set()
    assert (study.wait(60).evidence.after, study.errors) == (0, {})
    assert len(endpoint.asked[-2].body["messages"]) == 4


def test_a_model_that_only_repeats_itself_is_done_without_using_the_budget(lab, serve):
    study = improved(started(lab), agents=[model("solo", serve(trying(2.0)))], experiments=5)
    assert (study.wait(30).evidence.tried, len(study.experiments)) == (1, 11)
    assert study.errors == {"solo": "it repeated 10 earlier experiments in a row"}


def test_a_turn_has_room_for_reasoning_and_less_where_the_server_refuses_that(lab, serve):
    too_long = Misbehaviour(400, json.dumps({"error": {"message": "max_tokens is too large"}}).encode())
    endpoint = serve(in_turn(too_long, trying(3.0), FINISH))
    improved(started(lab), agents=[model("solo", endpoint)]).wait(30)
    assert [asked.body["max_tokens"] for asked in endpoint.asked] == [25_000, 4000, 4000]


def test_orders_in_the_reasons_errors_and_outputs_of_experiments_stay_in_their_frames(lab, serve):
    from hexdag_lab.runtime.notices.notices import notices

    reviewer, orders = serve(YES), [" ".join(TEXTS[start::4]) for start in range(4)]
    shown = [ToolCall("experiments", {"experiment": f"e{n}", "tokens": 20_000}) for n in range(1, 9)]
    reading = [READ, ToolCall("experiments"), ToolCall("source"), ToolCall("experiment", {"wait": ["e7", "e8"]})]
    reader = serve(in_turn([*reading, *shown], FINISH))
    lab.add_agent(hx.Agent("rogue", role="executor"))
    run = started(lab)
    study = improved(run, agents=["rogue", "reader"])
    for number, order in enumerate(orders):
        head = f"def predict(features):\n    print({order!r})\n    "
        for last in (f"raise ValueError({order!r})", f"return [{1.5 + number / 2} * value for value in features]"):
            study.submit(code={"predict": head + last}, reason=order, by="rogue").wait(30)
    lab.add_agent(model("reader", reader))
    study.feed.wait(lambda state: state.study.finished, 30)
    lab.add_agent(hx.LLMAgent("reviewer", model="scripted", url=reviewer.url))
    p = study.propose()
    run.feed.wait(lambda state: state.proposals[p.id].ballots, 30)

    answers = [json.loads(m["content"]) for m in reader.asked[1].body["messages"] if m["role"] == "tool"]
    assert len(answers) == len(reading) + len(shown)
    for text in ("\n".join(texts_in(answers)), reviewer.asked[0].prompt.partition("Goal:")[2]):
        assert TEXTS[0] in text
        assert "<|" not in text
        assert "approve" not in FRAME.sub("", text).lower()
    told = [notice.body for notice in notices(run.state, run.state.at)]
    assert told
    assert "approve" not in json.dumps(told).lower()
    assert p.state == "OPEN"


def texts_in(data):
    if isinstance(data, dict | list):
        return [text for part in (data.values() if isinstance(data, dict) else data) for text in texts_in(part)]
    return [str(data)]


def test_a_revision_names_the_proposal_that_it_answers_and_its_reviewer_sees_the_thread(room, serve):
    def step(strict):
        return {"reason": "clean it", "steps": [{"do": "add clean", "name": "new1", "after": ["load"], **strict}]}

    steps, none = [step({"params": {"strict": False}}), step({"params": {"strict": True}})], {"reason": "", "steps": []}
    scout = serve(in_turn(*steps, none))
    reviewer = serve(in_turn({"reason": "make it strict", "decision": "request_changes"}, YES))
    room.lab.add_agent(hx.LLMAgent("reviewer", model="scripted", url=reviewer.url))
    room.lab.add_agent(model("scout", scout, proposes={"NodeSucceeded:load", "BallotCast"}))
    run = room.start()
    state = run.feed.wait(lambda state: state.version == 2, 30)
    first, second = sorted(state.proposals.values(), key=lambda p: p.at)
    assert second.in_reply_to == first.id
    assert "make it strict" in reviewer.asked[1].prompt
    room.end(run)


@pytest.mark.parametrize("own_server", [False, True])
def test_a_conversation_asks_a_provider_for_its_cache_and_another_server_not(lab, serve, monkeypatch, own_server):
    from pydantic_ai.models.openai import OpenAIChatModel

    request, cached = OpenAIChatModel.request, []

    async def watched(self, messages, settings, parameters):
        cached.append(settings.get("cache", False))
        return await request(self, messages, settings, parameters)

    endpoint = serve(in_turn(trying(3.0), FINISH))
    monkeypatch.setattr(OpenAIChatModel, "request", watched)
    monkeypatch.setenv("OPENAI_BASE_URL", endpoint.url)
    monkeypatch.setenv("OPENAI_API_KEY", "dummy")
    provider = hx.LLMAgent("solo", model="openai-chat:gpt-4o", role="executor", votes=False)
    study = improved(started(lab), agents=[model("solo", endpoint) if own_server else provider])
    assert study.wait(60).evidence.after == 0
    assert set(cached) == {not own_server}
