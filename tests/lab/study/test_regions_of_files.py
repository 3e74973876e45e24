"""A study that changes several blocks of a script and its module. A small graph stands for the file's runs."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from hexdag_lab.agent_tools.file_text import file_inputs
from hexdag_lab.agent_tools.toolbox import Toolbox
from hexdag_lab.agent_tools.tools import call
from hexdag_lab.cli.main import parser
from hexdag_lab.core.base.codec import decode, encode
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.regions import failing_place
from hexdag_lab.core.evidence.finding import failed, remark
from hexdag_lab.core.machine.studies.repeats import only_seeds
from hexdag_lab.core.runs.files import Files, LabLocation
from hexdag_lab.core.studies.file_plan import TableColumn
from hexdag_lab.core.studies.plan_parts import CodeContext, FirstRunFacts, ModelFacts
from hexdag_lab.judge.cli.improve_file import _read_request
from hexdag_lab.judge.plain_files.cell_search import Search
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.source.request import with_options
from hexdag_lab.judge.plain_files.study.earlier_studies import outdated_by, take_over_from_last, unfinished_study
from hexdag_lab.judge.plain_files.study.opening import open_file_study
from hexdag_lab.judge.plain_files.study.options import StudyOptions
from hexdag_lab.judge.views.model.study_cell import study_cell
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.pull.changed_cells import merged_cells
from hexdag_lab.lab.pull.documents import document_of
from hexdag_lab.lab.pull.pull import write_version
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


def merged(text, history):
    return merged_cells(document_of("a.py", text.encode()), history)[0].decode()


@pytest.mark.parametrize(
    ("before", "history", "after"),
    [
        ("a\ngap\na\n", {1: ["a\n", "a\nb\nc\n"], 3: ["a\n", "d\n"]}, "a\nb\nc\ngap\nd\n"),
        ("new\na\nb\nif x:\n  c", {1: ["a\nb\n", "b\n"], 4: ["  c", "  c\n  d"]}, "new\nb\nif x:\n  c\n  d"),
        ("a\nb\nc\n", {1: ["a\n", "a\nb\n"], 2: ["b\nc\n", "d\n"]}, "a\nb\nd\n"),
        ("a\r\nb\nc\r\n", {1: ["a\nb\nc\n", "a\nb\nd\nc\n"]}, "a\r\nb\nd\r\nc\r\n"),
    ],
)
def test_each_block_is_written_once_although_those_above_change_their_length(before, history, after):
    assert merged(before, history) == after
    assert merged(after, history) == after


def test_a_pull_takes_no_twin_for_an_edited_block_and_changes_no_encoding():
    with pytest.raises(hx.Refused, match="line 1 was edited"):
        merged("own\ngap\na\n", {1: ["a\n", "b\n"], 3: ["a\n", "a\n"]})
    with pytest.raises(hx.Refused, match="coding comment"):
        merged("a\n", {1: ["a\n", "# coding: latin-1\n'é'\n"]})


def test_an_error_is_placed_in_her_module_and_not_in_a_library_of_that_name():
    trace = 'File "/p/shop/base.py", line 3, in f\nFile "/env/site-packages/sklearn/base.py", line 9, in fit'
    assert failing_place("a.py", trace, ["base.py", "../shop/base.py"]) == "../shop/base.py, line 3"
    assert failing_place("a.py", 'File "/p/database.py", line 3', ["base.py"]) == ""


@pytest.mark.parametrize(("text", "is_only_seeds"), [("Tree(random_state=2)", True), ("Tree(max_depth=2)", False)])
def test_the_rule_for_seeds_reads_modules(text, is_only_seeds):
    old = graph("Tree()")
    assert only_seeds(old, Changeset.between(old, graph(text))) is is_only_seeds


def test_a_secret_is_masked_in_an_indented_block_and_can_keep_its_lines():
    block = "    token = '''made-up\nfor-this-test'''\n    x = 1"
    assert masked_code(block) == '    token = "<hidden>"\n    x = 1'
    assert masked_code(block, keep_lines=True) == '    token = "<hidden>"\n\n    x = 1'


def test_agents_get_a_wide_table_in_few_words_with_its_rare_columns():
    columns = [TableColumn(f"x{number}", "float64", "unused") for number in range(2000)]
    columns += [TableColumn("day", "datetime64", "unused"), TableColumn("tax", "int64", "hidden")]
    text = file_inputs(replace(PLAN, table="read()", columns=tuple(columns)))
    assert all(words in text for words in ("day (datetime64)", "tell the label: tax", "1,901 more"))
    assert len(text) < 1000


def test_a_plan_wraps_at_words_but_not_within_a_place():
    for count in range(10, 16):
        plan = replace(PLAN, found=(failed("label_leak", "word " * count + "cell 5, line 3 needs the labels"),))
        assert max(map(len, str(plan).splitlines())) <= 80
        assert "cell 5, line 3" in str(plan)
        assert plan.doubts[0] in " ".join(str(plan).split())


def test_the_sentences_of_a_stored_plan_are_read_and_written_as_they_were():
    stored = encode(PLAN) | {"notes": ["a note"], "doubts": ["A doubt."]}
    plan = decode(stored)
    assert (plan.notes, plan.to_dict()["doubts"], encode(plan)) == (("a note",), ("A doubt.",), stored)


def test_a_plan_in_parts_is_stored_flat():
    plan = replace(PLAN, seconds=2.0, context=CodeContext(above="x = 1"), model=ModelFacts(class_name="Ridge"))
    assert list(encode(plan))[-4:] == ["above", "seconds", "files", "model_class"]
    assert decode(encode(plan)) == plan
    assert (plan.context.above, plan.model.class_name, plan.to_dict()["model_class"], plan.first_run.sources) == (
        "x = 1",
        "Ridge",
        "Ridge",
        None,
    )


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
