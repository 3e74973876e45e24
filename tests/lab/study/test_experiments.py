"""What an experiment is, what it may change, and how it fails."""

import pytest

import hexdag_lab as hx
from tests.lab.study.conftest import DAG, FOREVER, improved, slope


@pytest.mark.slow
def test_an_experiment_has_a_score_and_leaves_the_run_alone(lab, run, study):
    seq = run.seq
    e = study.submit(**slope(2.0), reason="steeper", by="claude").wait(30)
    assert (e.state, e.by, e.parent, e.error) == ("SUCCEEDED", "claude", study.baseline, None)
    assert e.score == pytest.approx(study.baseline.score / 2)
    assert e.gain == pytest.approx(e.score)
    assert "slope" in e.diff
    assert study.best == e
    assert (run.seq, run.status, run.version(1).dag) == (seq, "SUCCEEDED", run.dag)
    assert [row.id for row in lab.runs()] == ["fit"]
    assert lab.start(DAG).id == "run-2"
    assert run.studies == [study]


@pytest.mark.slow
def test_an_experiment_builds_on_the_best_the_baseline_or_another_one(study):
    twice = study.submit(code={"features": "def features(rows):\n    return doubled(rows)\n"}).wait(30)
    on_best = study.submit(**slope(1.5)).wait(30)
    on_baseline = study.submit(**slope(1.5), base="baseline").wait(30)
    on_other = study.submit(**slope(3.0), base=twice.id).wait(30)
    assert [one.parent for one in (on_best, on_baseline, on_other)] == [twice, "baseline", twice]
    assert on_best.score == 0
    assert on_baseline.score == pytest.approx(0.75 * study.baseline.score)
    assert on_other.score == pytest.approx(1.5 * study.baseline.score)
    assert "doubled" not in on_best.diff
    table = study.table()
    assert list(table.index) == ["e1", "e2", "e3", "e4"]
    assert list(table["predict.slope"].dropna()) == [1.5, 1.5, 3.0]


@pytest.mark.slow
def test_equal_code_on_equal_inputs_is_answered_from_the_record(study):
    study.control.wait(30)
    control = set(study.state.evaluations)
    code = {"features": "def features(rows):\n    print('once')\n    return doubled(rows)\n"}
    first = study.submit(code=code).wait(30)
    again = study.submit(code=code)
    assert (again.state, again.score, again.seconds, again.output) == ("SUCCEEDED", first.score, 0, "once\n")
    study.submit(code={"features": "def features(rows):\n    return [x + x for x in rows]\n"}).wait(30)
    evaluated = [evaluation.node for key, evaluation in study.state.evaluations.items() if key not in control]
    assert sorted(evaluated) == ["features", "features", "loss", "predict"]


@pytest.mark.slow
def test_new_nodes_go_between_the_changeable_ones_and_leave_when_nothing_takes_them(study):
    code = {"scaled": "def scaled(features):\n    return doubled(features)\n"}
    code["predict"] = "def predict(scaled):\n    return scaled\n"
    study.submit(**slope(2.0)).wait(30)  # the new code has no such parameter any more
    with_node = study.submit(code=code).wait(30)
    assert with_node.score == pytest.approx(study.baseline.score / 2)
    without = study.submit(code={"predict": "def predict(features):\n    return features\n"}, base=with_node)
    assert "scaled" not in without.wait(30).dag


OUTSIDE_THE_TERMS = [
    ({"code": {"predict": "def predict(features:\n"}}, "line 1"),
    ({"code": {"predict": "def predict(features):\n    return missing\n"}}, "missing"),
    ({"code": {"loss": "def loss(predict, valid):\n    return 0\n"}}, "may not change loss"),
    (
        {"code": {"predict": "def predict(features):\n    return features\ndef loss(predict):\n    return 0\n"}},
        "loss",
    ),
    ({"params": {"valid": {"rows_count": 1}}}, "may not change valid"),
    ({"remove": ["final"]}, "may not change final"),
    ({"remove": ["predict"]}, "needs predict"),
    ({"code": {"predict": "def predict(features, valid):\n    return features\n"}}, "may not take valid"),
    ({"code": {"predict": "def predict(features, held_out=None):\n    return features\n"}}, "may not take"),
    ({"code": {"predict": "def predict(features, labels):\n    return features\n"}}, "nothing fills"),
    ({"code": {"extra": "def extra(rows):\n    return rows\n"}}, "takes the new node extra"),
    ({"code": {"predict": "def errors(a, b):\n    return [0]\ndef predict(features):\n    return 1\n"}}, "errors"),
    ({"params": {"predict": {"depth": 1}}}, "depth"),
    ({"code": "def predict(features): ..."}, "dict keyed by node name"),
    ({}, "changes nothing"),
    ({**slope(2.0), "base": "e9"}, "no experiment"),
    ({**slope(2.0), "by": "mallory"}, "not one of this study's agents"),
]


def test_what_is_outside_the_terms_is_refused_with_a_fix(study):
    for change, said in OUTSIDE_THE_TERMS:  # a refusal changes nothing, so one study serves all
        with pytest.raises(hx.Refused, match=said) as refused:
            study.submit(**change)
        assert refused.value.fix, change
        assert study.experiments == [], change


@pytest.mark.slow
@pytest.mark.parametrize(
    ("body", "said"),
    [
        ("return 1 / 0", "predict: ZeroDivisionError"),
        ("return [float('nan')] * 60", "NaN"),
        ("return features[:10]", "loss: IndexError"),
        ("import os; os._exit(3)", "exited"),
        ("return type('Sly', (list,), {})(features)", "Sly"),
        ("return open(__import__('os').path.expanduser('/etc/shadow')).read()", "sandbox"),
    ],
)
def test_bad_code_fails_one_experiment_and_the_study_goes_on(study, body, said):
    e = study.submit(code={"predict": f"def predict(features):\n    {body}\n"}).wait(30)
    assert (e.state, e.score) == ("FAILED", None)
    assert said in e.error
    assert study.best == study.baseline
    assert study.submit(**slope(3.0)).wait(30).score == 0


@pytest.mark.slow
def test_a_score_with_fewer_rows_fails_and_so_does_a_loop(lab):
    @hx.node
    def kept():
        return [1.0, 2.0, 9.0]

    @hx.node
    def loss(kept):
        return kept

    run = lab.start(hx.Dag.of(kept, loss))
    run.wait(30)
    study = run.improve("loss", may_change="kept", timeout=0.3)
    assert (
        "2 values, and the baseline 3" in study.submit(code={"kept": "def kept():\n    return [1, 2]"}).wait(30).error
    )
    assert "TimeoutError" in study.submit(code={"kept": "def kept():\n    while True: pass"}).wait(30).error


@pytest.mark.slow
def test_experiments_run_side_by_side_and_stop_ends_those_that_run(study):
    endless = study.submit(code={"predict": FOREVER})
    assert study.submit(**slope(3.0)).wait(30).score == 0
    assert endless.state == "RUNNING"
    study.stop()
    assert (study.open, study.wait(30), endless.state) == (False, None, "FAILED")
    with pytest.raises(hx.Refused, match="has ended"):
        study.submit(**slope(2.0))


@pytest.mark.slow
def test_a_look_shows_what_experiments_get_and_nothing_else(study):
    study.submit(code={"features": "def features(rows):\n    return doubled(rows)\n"}).wait(30)
    shown = study.inspect(
        "def look(rows, features):\n    print('rows:', len(rows))\n    return max(features)", by="claude"
    )
    assert shown.text == "rows: 60\n14"
    assert len(study.experiments) == 1
    for node in ("valid", "held_out", "final", "loss"):
        with pytest.raises(hx.Refused, match=f"may not take {node}"):
            study.inspect(f"def look({node}):\n    return {node}", by="claude")
    with pytest.raises(hx.RunFailed, match="IndexError"):
        study.inspect("def look(rows):\n    return rows[99]")


@pytest.mark.slow
def test_later_edits_of_the_run_do_not_reach_the_study(run, study, monkeypatch):
    monkeypatch.setattr("tests.lab.study.conftest.doubled", lambda values: [])
    run.set_params("valid", {"rows_count": 5}).wait(30)
    run.wait(30)
    e = study.submit(code={"features": "def features(rows):\n    return doubled(rows)\n"}).wait(30)
    assert e.score == pytest.approx(study.baseline.score / 2)
    assert "valid was changed" in study.propose().evidence.outdated


def test_an_unchanged_node_reads_its_own_file_and_changed_code_does_not(lab, tmp_path):
    labels = tmp_path / "labels.txt"
    labels.write_text("5")
    path = str(labels)

    @hx.node
    def guess(value: float = 1.0):
        return value

    @hx.node
    def loss(guess):
        with open(path) as file:  # noqa: PTH123
            return abs(guess - float(file.read()))

    run = lab.start(hx.Dag.of(guess, loss))
    run.wait(30)
    study = run.improve("loss", may_change=["guess"])
    assert study.submit(params={"guess": {"value": 4}}).wait(30).score == 1
    cheat = study.submit(code={"guess": f"def guess():\n    return float(open({path!r}).read())"})
    assert "sandbox" in cheat.wait(30).error


@pytest.mark.slow
def test_a_study_works_on_every_pool(pool, tmp_path):
    with hx.Lab(pool=pool, store=f"sqlite:///{tmp_path}/lab.db") as lab:
        run = lab.start(DAG)
        run.wait(60)
        study = improved(run, experiments=2)
        for value in (2.0, 3.0):
            study.submit(**slope(value))
        assert study.wait(60).evidence.verdict == "better"


@pytest.mark.slow
def test_new_code_keeps_a_parameter_s_value_unless_it_has_a_new_default(study):
    text = "def predict(features, slope: float = {}):\n    return [x * slope for x in features]\n"
    tuned = study.submit(**slope(2.0))
    same = study.submit(code={"predict": text.format(1.0)}, base=tuned)
    other = study.submit(code={"predict": text.format(3.0)}, base=same)
    assert (same.params, other.params) == ({"predict": {"slope": 2.0}}, {})
    assert other.wait(30).score == 0


def test_code_that_is_too_deep_and_a_reason_that_is_no_text_are_refused(run, study):
    chain = "def predict(features):\n    return features" + ".copy()" * 400
    with pytest.raises(hx.Refused, match="nested too deeply; split"):
        study.submit(code={"predict": chain})
    with pytest.raises(hx.Refused, match="nested too deeply; split"):
        study.inspect(chain.replace("predict", "look"))
    for reason in (None, 3, ["why"]):
        with pytest.raises(hx.Refused, match="the reason must be text"):
            study.submit(**slope(2.0), reason=reason)
    assert not study.experiments


@pytest.mark.slow
def test_code_that_was_read_with_its_byte_order_mark_is_accepted(study):
    code = "\ufeffdef predict(features):\n    return [3 * value for value in features]\n"
    assert study.submit(code={"predict": code}).wait(30).score == 0


@pytest.mark.slow
def test_waiting_ends_a_study_without_agents_after_its_submissions_although_one_is_a_repeat(run):
    study = improved(run, experiments=3, sandbox=False)
    for value in (2.0, 3.0):
        study.submit(**slope(value), base="baseline").wait(30)
    with pytest.raises(TimeoutError):
        study.wait(0)
    study.submit(**slope(2.0), base="baseline")
    assert study.wait(30).evidence.experiment == "e2"


@pytest.mark.slow
def test_only_the_owner_may_seed_a_generator_above_her_function(study):
    code = {"predict": "import random\n\nrandom.seed(0)\n\n\ndef predict(features):\n    return features\n"}
    with pytest.raises(hx.Refused, match="move it into predict"):
        study.submit(code=code, by="claude")
    assert study.submit(code=code).wait(30).score == study.baseline.score
