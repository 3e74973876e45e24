"""Studies from the command line, and in the tools that maintain a store."""

import json
import shutil
import signal
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.runs.sandbox import UNCONFINED
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.lab.pull.pull import commit_message
from hexdag_lab.ports import Row
from hexdag_lab.runtime.journal.blob_collection import names_in_journal
from hexdag_lab.runtime.journal.journal import Journal
from hexdag_lab.runtime.journal.missing_blobs import missing_blobs
from hexdag_lab.runtime.notices.notices import as_message, notices
from tests.lab.study.conftest import DAG, improved, slope

IMPROVE = ("improve", "fit", "loss", "--may-change", "features,predict", "--holdout", "final", "--pool", "inline")
#: its result is large enough for a blob
LARGE = "def predict(features):\n    return [x + 1 / 7 for x in features] * 500\n"
BROKEN = "def predict(features):\n    print('\\x1b[2Jhello')\n    raise ValueError('no luck')\n"


def store_in(home: Path) -> str:
    return f"sqlite:///{home}/.hexdag/lab.db"


@pytest.fixture(scope="module")
def stores(tmp_path_factory):
    """Copies of one lab: before its study, while that is open, and with its proposal."""
    home = tmp_path_factory.mktemp("studies")

    def lab():
        return hx.Lab(pool="inline", store=store_in(home / "proposed"))

    with lab() as first:
        first.start(DAG, run_id="fit").wait(30)
    shutil.copytree(home / "proposed", home / "rested")
    with lab() as second:
        study = improved(second.attach("fit"), agents=["claude"], experiments=4)
        study.submit(code={"predict": LARGE}, base="baseline", by="claude").wait(30)
        study.submit(code={"predict": BROKEN}, reason="[red]\x1b[31mbold idea", by="claude").wait(30)
        study.submit(**slope(2.0), base="baseline", reason="steeper", by="claude").wait(30)
    shutil.copytree(home / "proposed", home / "open")
    with lab() as third:
        third.attach("fit").studies[0].propose()
    return home


@pytest.fixture
def at(stores, shell):
    def copied(name):
        shutil.copytree(stores / name / ".hexdag", shell.home / ".hexdag")
        return shell

    return copied


@pytest.mark.slow
def test_the_ledger_needs_no_leader_and_shows_agents_text_as_text(at):
    shell = at("open")
    text = shell("experiments", "fit")
    assert "e3 *" in text
    assert "open, but paused; continue with hexdag-lab attach fit" in text
    detail = shell("experiments", "fit", "e2", "--study", "s1")
    assert all(part in detail for part in ("[red]", "+    raise ValueError", "│ predict: ValueError", "hello"))
    assert "\x1b" not in text + detail
    data = json.loads(shell("experiments", "fit", "--json"))
    assert (data["best"], data["experiments"][2]["params"]) == ("e3", {"predict": {"slope": 2.0}})
    assert "study fit~s1 is open, but paused: hexdag-lab attach fit" in shell("runs")


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (("experiments", "fit", "e9"), 'up to "e3"'),
        (("experiments", "fit", "--study", "s7"), "use one of fit~s1"),
        (("experiments", "fit~s1"), "run.studies"),
        (("attach", "fit~s1", "--pool", "inline"), "run.studies"),
        (("audit", "fit~s1"), "audit fit"),
        (("export", "fit~s1", "x.zip"), "export fit"),
        (("submit", "fit", "--param", "slope=3"), "NODE.NAME=VALUE"),
        (("submit", "fit"), "give --code"),
        ((*IMPROVE, "--no-sandbox", "--network"), "leave one of them out"),
        ((*IMPROVE, "--memory", "much"), "4GB"),
    ],
)
def test_bad_input_is_refused_with_the_fix(at, words, said):
    assert said in at("open")(*words, code=2)


@pytest.mark.slow
def test_improve_has_a_flag_for_each_term_and_stays_only_because_it_leads(at):
    flags = "--best min --agents a,b --goal steeper --experiments 7 --seconds 0.2 --timeout 9 --read data --env SEED"
    done = at("rested").run(*IMPROVE, *flags.split(), "--network", "--gpu", "--memory", "1GB", "--json")
    data = json.loads(done.stdout)
    assert data["status"] == "ended: its 0.2 s are over"
    assert data["terms"][:3] == [
        "a and b may run code in place of features and predict without a vote, to lower mean of loss (now 7.667).",
        "Limits: 7 experiments, 0.2 s in all, 9 s for each.",
        "The code runs in a sandbox: reads data; sees the variable SEED; uses the network; uses the GPU; "
        "1 GB of memory.",
    ]


@pytest.mark.slow
@pytest.mark.process
def test_improve_returns_in_a_pipe_if_another_process_leads_and_a_stopped_study_is_notified(at):
    shell = at("rested")
    with hx.Lab(pool="inline", store=store_in(shell.home)) as lab:
        text = shell.elsewhere(*IMPROVE, "--no-sandbox")
        assert UNCONFINED in text
        assert "hexdag-lab experiments fit --follow" in text
        (study,) = lab.attach("fit").studies
        assert list(notices(study.feed.state, 0, since=0)) == []
        study.stop()
        study.wait(30)
        (notice,) = (one for state in lab._watched() if state.study for one in notices(state, 0, since=0))
        assert as_message(notice.body)[0].endswith("study fit~s1 has ended without a proposal")


@pytest.mark.slow
def test_the_last_experiment_ends_the_study_with_a_proposal(at):
    shell = at("open")
    assert "e4 by" in shell("submit", "fit", "--param", "predict.slope=3", "--pool", "inline")
    (item,) = json.loads(shell("inbox", "--json"))
    assert (item["id"], item["evidence"]["after"], item["evidence"]["verdict"]) == ("fit/s1", 0, "better")


@pytest.mark.slow
def test_a_person_stops_a_study_and_proposes_an_experiment_later(at):
    shell = at("open")
    assert "stopped it" in shell("stop-study", "fit", "--pool", "inline")
    assert "hexdag-lab vote fit/s1" in shell("finish-study", "fit", "e3", "--pool", "inline")


def test_the_card_the_notice_and_the_commit_message_have_the_evidence(at):
    shell = at("proposed")
    shell.environment["COLUMNS"] = "200"
    card = " ".join(shell("inbox").replace("│", "").split())
    assert card.index("Verdict: better") < card.index("7.7 → 3.8") < card.index("slope=2")
    assert "takes over the study's results of predict, final and loss. report will run" in card
    with hx.Lab(pool="inline", store=store_in(shell.home)) as lab:
        run = lab.attach("fit")
        (study,) = run.studies
        (notice,) = (one for state in (run.view.state, study.feed.state) for one in notices(state, 0, since=0))
        assert (notice.body["evidence"]["verdict"], notice.body["proposal"]) == ("better", "fit/s1")
        assert "7.7 → 3.8" in as_message(json.loads(json.dumps(notice.body)))[1]
        seen = run.seq
        study.proposal.vote(lab.owner, "approve")
        run.wait(30)
        assert {e.node for e in run.events(seen) if isinstance(e, ev.NodeReused)} == {"predict", "loss", "final"}
        assert "Verdict: better" in commit_message(run.view.state, [2])
    assert audit(store_in(shell.home), "fit").findings == ()


def test_the_audit_names_the_opening_for_each_experiment_and_misses_no_dropped_blob(at):
    shell = at("proposed")
    report = json.loads(shell("audit", "fit", "--json"))
    assert [(v["proposal"], v["said"]) for v in report["votes"] if v["who"] == "claude"][-3:] == [
        ("fit/p1", f"experimented (e{number})") for number in (1, 2, 3)
    ]
    assert (report["findings"], report["notes"]) == ([], [])


def journal(home, run):
    with hx.Lab(store=store_in(home), leader=False) as lab:
        return lab._connection.run(lab._connection.journal.rows(run))


@pytest.mark.parametrize(
    ("kind", "changed", "said"),
    [
        (ev.StudyOpened, lambda e: replace(e, terms=replace(e.terms, experiments=99)), "the terms that fit/p1"),
        (ev.ExperimentEnded, lambda e: replace(e, score=e.score and e.score / 2), "the evidence or the results"),
        (ev.ExperimentSubmitted, lambda e: replace(e, experiment=replace(e.experiment, by="eve")), "outside of what"),
    ],
)
def test_the_audit_compares_a_study_with_its_run(at, monkeypatch, kind, changed, said):
    whole = Journal.whole

    async def rewritten(self, run):
        found = await whole(self, run)
        events = [loads(row.data) for row in found.rows]
        return found._replace(rows=[Row(e.seq, dumps(changed(e) if isinstance(e, kind) else e)) for e in events])

    monkeypatch.setattr(Journal, "whole", rewritten)
    assert said in at("proposed")("audit", "fit", code=1)


def test_a_dropped_blob_is_collected_and_is_needed_again_once_it_is_made_again(at, stores):
    shell = at("proposed")
    rows = journal(shell.home, "fit~s1")
    (dropped,) = (e.blobs for e in map(loads, (row.data for row in rows)) if isinstance(e, ev.EvaluationsDropped))
    blobs, earlier = FileBlobs(str(shell.home / ".hexdag/blobs")), FileBlobs(str(stores / "open/.hexdag/blobs"))
    assert dropped
    assert missing_blobs(rows, blobs) == []
    again = [*rows, next(row for row in rows if dropped[0].encode() in row.data)]
    assert dropped[0] in [one.sha256 for one in missing_blobs(again, blobs)]
    assert dropped[0] in names_in_journal(row.data for row in again)
    blobs.put(earlier.get(dropped[0]))  # as a crash leaves it
    assert dropped[0] not in names_in_journal(row.data for row in rows)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["open", "proposed"])
def test_export_and_import_carry_the_studies(at, name):
    shell = at(name)
    shell("export", "fit", "fit.zip")
    other = ("--store", f"sqlite:///{shell.home}/.hexdag/other.db")
    shell("import", "fit.zip", *other)
    for command in ("experiments", "audit"):
        assert shell(command, "fit", "--json", *other) == shell(command, "fit", "--json")


def test_a_run_that_is_imported_without_its_study_still_works(at, monkeypatch):
    shell = at("proposed")
    with monkeypatch.context() as patch:
        patch.setattr("hexdag_lab.runtime.journal.export_import.is_study", lambda id_: False)
        shell("export", "fit", "fit.zip")
    other = f"sqlite:///{shell.home}/.hexdag/other.db"
    shell("import", "fit.zip", "--store", other)
    assert "study fit~s1 is not in this store" in shell("audit", "fit", "--store", other)
    with hx.Lab(pool="inline", store=other) as lab:
        run = lab.attach("fit")
        lab.add_agent(hx.Agent("late"))
        lab.vote("fit/s1", lab.owner, "approve")
        assert (run.wait(30)["report"], run.studies) == ("3.83", [])
        assert improved(run).id == "fit~s2"


@pytest.mark.slow
def test_a_compacted_study_goes_on_from_its_snapshot(at):
    from hexdag_lab.runtime.journal.compaction import Compaction

    shell = at("open")
    with hx.Lab(store=store_in(shell.home), leader=False) as lab:
        c = lab._connection
        done = c.run(Compaction(c.store, c.shipping.blobs, c.shipping.key, least=1).compact("fit~s1", keep=0))
        assert done.rows == done.saved > 0
    assert json.loads(shell("finish-study", "fit", "--pool", "inline", "--json"))["evidence"]["experiment"] == "e3"
    shell("audit", "fit")


@pytest.mark.slow
@pytest.mark.process
def test_ctrl_c_pauses_a_study_and_attach_leads_it_to_its_end(at):
    shell = at("rested")
    terminal = shell.on_terminal(*IMPROVE, "--experiments", "2")
    terminal.wait_for("0/2")
    shell("submit", "fit", "--param", "predict.slope=2")
    terminal.wait_for("1/2")
    terminal.child.send_signal(signal.SIGINT)
    assert terminal.end() == 130
    assert "study fit~s1 is paused" in terminal.shown
    assert "hexdag-lab attach fit" in terminal.shown
    assert "no process leads study fit~s1" in shell("experiments", "fit", "--follow", code=2)
    leader = shell.start("attach", "fit", "--pool", "inline")
    assert any("this one stays with study fit~s1" in line for line in leader.stdout)
    shell("submit", "fit", "--param", "predict.slope=3")
    text = leader.stdout.read()
    assert leader.wait(30) == 0
    assert "e2 by" in text
    assert "hexdag-lab vote fit/s1" in text


@pytest.mark.slow
def test_where_nothing_can_confine_the_terminal_asks_before_an_agent_runs_unconfined(at, shell, monkeypatch):
    at("rested")
    monkeypatch.setattr(
        "hexdag_lab.runtime.pools.inline.confine", SimpleNamespace(obstacle=lambda: "no Landlock; pass sandbox=False")
    )
    improve = (*IMPROVE, "--agents", "claude", "--no-wait")
    assert "pass --no-sandbox" in shell.run(*improve).stderr
    monkeypatch.setattr("hexdag_lab.cli.commands.studies._has_terminal", lambda: True)
    monkeypatch.setattr("builtins.input", lambda question: "")
    assert shell.run(*improve).returncode == 2
    monkeypatch.setattr("builtins.input", lambda question: "y")
    assert shell.run(*improve).returncode == 0
    with hx.Lab(pool="inline", store=store_in(shell.home)) as lab:
        assert [study.terms.sandbox for study in lab.attach("fit").studies] == [None]
