"""A study that changes several blocks of a script and its module."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.agents.assistants.tools.tools import call
from hexdag_lab.cli.main import parser
from hexdag_lab.core.evidence.finding import failed, remark
from hexdag_lab.core.runs.files import Files, LabLocation
from hexdag_lab.core.studies.plan_parts import CodeContext, FirstRunFacts
from hexdag_lab.judge.cli.improve_file import _read_request
from hexdag_lab.judge.file_changes.pulling.pull import write_version
from hexdag_lab.judge.plain_files.cell_search import Search
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.source.request import with_options
from hexdag_lab.judge.plain_files.study.earlier_studies import outdated_by, take_over_from_last, unfinished_study
from hexdag_lab.judge.plain_files.study.opening import open_file_study
from hexdag_lab.judge.plain_files.study.options import StudyOptions
from hexdag_lab.judge.views.model.study_cell import study_cell
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.study.experimenters import agents_held_back
from hexdag_lab.views.model.evidence import evidence_data
from hexdag_lab.views.render.file_report import file_report
from hexdag_lab.worker.files.stamps import Disk
from tests.lab.study.script_graph import BLOCKS, MODULE, PATH, PLAN, graph

SCRIPT = f"import math\n{BLOCKS[2]}if math.pi:\n{BLOCKS[4]}print(guess)\n"
BETTER = MODULE.replace("bonus = 1", "bonus = 5")


def saved(text):
    return text.replace("\n", "\r\n").encode("latin-1")


@pytest.fixture
def script(tmp_path):
    for name, text in (("jobs/train.py", SCRIPT), ("shop/features.py", MODULE)):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_bytes(saved(text))
    return tmp_path / "jobs/train.py"


def open_study(lab, script, *, run_id="train", unclear="", agents=(), **fields):
    request = file_request(script, None, None)
    module = str((script.parent / PATH).resolve())
    folder = str(script.parent)
    sources = Files((Disk(LabLocation()).stamp(module, "file", name=module),), folder, connection_of(lab).site.host)
    above = request.file.above(2).text()
    context = CodeContext(above=above, kept_calls=fields.pop("kept_calls", ()))
    parts = {"context": context, "first_run": FirstRunFacts(sources=sources)}
    plan = replace(PLAN, path=str(script), directory=folder, **parts, **fields)
    run = lab.start(graph(), {"unclear": unclear}, run_id)
    run.wait()
    options = StudyOptions(agents=tuple(agents), experiments=10, seconds=600, timeout=60, sandbox=False)
    return open_file_study(lab, run, request, SimpleNamespace(plan=plan, texts=BLOCKS, files={PATH: MODULE}), options)


@pytest.mark.slow
def test_blocks_and_a_module_are_changed_reviewed_and_pulled_together(lab, script):
    fields = {"is_ordered": True, "is_cross_validated": True, "kept_calls": ("split(rows)",)}
    study = open_study(lab, script, agents=[hx.Agent("ada", role="executor")], **fields)
    assert (study.cells, study.files) == (BLOCKS, {PATH: MODULE})

    def tool(name, **arguments):
        return asyncio.run(call(Toolbox(lab, "ada"), name, arguments)).data

    code = tool("study")["code"]
    assert "must stay:\n\nsplit(rows)" in code
    assert "made-up" not in code
    assert "in 2 places" in json.dumps(tool("experiment", edits=[{"old": "bonus", "new": "b"}]))
    assert "is not in the code" in json.dumps(tool("experiment", edits=[{"old": "math", "new": "b"}]))
    for files, said in (({"x.py": ""}, "only lines 2-4 and ../shop"), ({PATH: "!ls"}, "features.py is not valid")):
        with pytest.raises(hx.Refused, match=said):
            study.submit(files=files)
    assert study.submit(files={PATH: MODULE + "1 / 0"}).wait().error.startswith(f"{PATH}, line 5: ZeroDivisionError")

    masked = code.partition(f"# file {PATH}\n")[2].partition("\n\n")[0]
    cells = {"2": "rate = 1\nrate += 1", "4": "guess = rate * bonus"}
    tool("experiment", cells=cells, files={PATH: masked}, edits=[{"old": "bonus = 1", "new": "bonus = 5"}])
    best = study.experiment("e2").wait()
    assert (best.files, best.changed) == ({PATH: BETTER}, ("line 2", "line 4", PATH))
    proposal = study.propose()
    assert proposal.evidence.new_columns == ("tax",)
    pages = [proposal.to_markdown(), file_report(study.run.view.state, [], "")]
    for text in (*pages, str(proposal.evidence), evidence_data(proposal.evidence)["card"]["caption"]):
        assert all(words in text for words in ("newly used: tax", "in this period", "not the mean"))
    assert all("+bonus = 5" in text and "+rate += 1" in text and "made-up" not in text for text in pages)

    proposal.vote("dana", "approve")
    study.run.wait()
    module = script.parent / PATH
    request = file_request(script, None, None)
    assert unfinished_study(lab, request, StudyOptions(agents=())) == study
    with pytest.raises(hx.Refused, match="with other arguments"):
        unfinished_study(lab, request._replace(args=("--fast",)), StudyOptions(agents=()))
    module.write_bytes(saved(MODULE.replace("bonus = 1", "bonus = 2")))
    assert outdated_by(study, request).startswith(f"{PATH} changed")
    with pytest.raises(hx.Refused, match=r"features\.py: it was edited"):
        study.run.pull(script)
    assert script.read_bytes() == saved(SCRIPT)

    module.write_bytes(saved(MODULE))
    assert "+bonus = 5" in study.run.pull(script)
    pulled = SCRIPT.replace("= 1\n", "= 1\nrate += 1\n").replace("rate + bonus", "rate * bonus")
    assert (script.read_bytes(), module.read_bytes()) == (saved(pulled), saved(BETTER))
    assert (study.run.pull(script), outdated_by(study, request)) == ("", "")
    assert unfinished_study(lab, file_request(script, None, None), StudyOptions(agents=())) is None
    write_version(study.run.view.state, 1, script, only_modules=False)  # Undo
    assert (script.read_bytes(), module.read_bytes()) == (saved(SCRIPT), saved(MODULE))
    module.write_bytes(saved(MODULE + "own = 1\n"))
    script.write_bytes(saved(SCRIPT.replace("    guess", "    # mine\n    guess")))
    with pytest.warns(UserWarning, match="outdated|not been measured") as notes:
        study.run.pull(script)
    assert any("features.py; the merged file has not been measured" in str(note.message) for note in notes)
    assert module.read_bytes() == saved(BETTER + "own = 1\n")
    assert script.read_bytes() == saved(pulled.replace("    guess", "    # mine\n    guess"))
    module.write_bytes(saved(MODULE))
    script.write_text(pulled.replace("if math", "rate = 0\nif math"))
    assert "was edited" in outdated_by(study, request)


@pytest.mark.slow
def test_a_leak_or_a_check_withholds_the_verdict_and_a_module_is_measured_again(lab, script):
    found = (
        failed("label_leak", "Line 2 needs the labels", "move it below the split"),
        remark("metric", "it is small"),
    )
    agent = hx.Agent("ada", experiment=lambda study: None if study.experiments else {"files": {PATH: BETTER}})
    first = open_study(lab, script, found=found, agents=[agent])
    evidence = first.wait().evidence
    assert (evidence.verdict, evidence.why) == ("unchecked", "Line 2 needs the labels. Move it below the split.")
    assert (evidence.subject, evidence.why in evidence.cuts) == ("file", False)
    assert (first.warnings.count(evidence.why), first.plan.notes) == (1, ("it is small",))

    with agents_held_back(connection_of(lab)):
        unclear = "The holdout is shorter than a season."
        second = open_study(lab, script, run_id="train-2", unclear=unclear, agents=[agent])
        assert take_over_from_last(lab, second) == ""
    assert second.experiment("e1").by == "dana"
    assert second.experiment("e1").wait().files == {PATH: BETTER}
    evidence = second.propose().evidence
    assert (evidence.verdict, evidence.why) == ("unclear", "The holdout is shorter than a season.")

    assert study_cell(Search.of(second))["modules"] == []  # only approved code can be taken
    second.proposal.vote("dana", "approve")
    second.run.wait()
    cell = study_cell(Search.of(second))
    assert (cell["modules"], cell["are_files_written"]) == ([{"name": PATH, "old": MODULE, "new": BETTER}], False)
    before = (script.parent / PATH).read_bytes()
    write_version(second.run.view.state, 2, script, only_modules=False)
    assert study_cell(Search.of(second))["are_files_written"]
    write_version(second.run.view.state, 1, script, only_modules=False)
    assert (script.parent / PATH).read_bytes() == before


def test_options_reach_the_request_with_paths_from_the_folder_of_the_file(script, monkeypatch):
    monkeypatch.chdir(script.parent.parent)
    words = "improve jobs/train.py --may-change shop/features.py,train.py --allow-column a,b -- --yes -- x"
    options = parser().parse_args(words.split())
    request = file_request(options.run, None, None)
    request = with_options(request, options.script_args, options.may_change, options.allow_column)
    assert (request.args, options.yes) == (("--yes", "--", "x"), False)
    assert (request.may_change, request.allow_columns) == ((PATH, "train.py"), ("a,b",))


@pytest.mark.parametrize(
    ("options", "error", "said"),
    [
        ({"args": "--rows 3"}, TypeError, "one text for each word"),
        ({"args": ["--rows", 3]}, TypeError, "3 is none"),
        ({"may_change": []}, ValueError, "names no file"),
        ({"may_change": ["no.py"]}, hx.Refused, "no such file"),
        ({"may_change": Path("../shop")}, hx.Refused, "no Python file"),
    ],
)
def test_a_bad_option_is_refused_before_the_file_runs(script, options, error, said):
    with pytest.raises(error, match=said):
        hx.improve(script, **options)


def test_the_flags_choose_the_lines_to_change_and_the_columns_to_hide(script):
    options = parser().parse_args(["improve", str(script), "--cells", "2-3", "--hide-column", "crew"])
    request = _read_request(options)
    assert (request.cells, request.hide_columns) == ((2, 3), ("crew",))
