"""What stops a file only below its score does not cost the report."""

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import LOAD, MODEL, SPLIT, write_notebook
from extensions.judge.tests.plain_files.scored_files import CLASSES, check_script, marked_lines

pytestmark = [pytest.mark.process, pytest.mark.slow]

SCORE = "print(accuracy_score(y_test, model.predict(X_test)))\n"
USE = "print(model.predict([[a, 0, 0]]))"
STUBBORN = """while True:  # here
    try:
        a = float(input())
        break
    except:
        print('Again')
"""
SERVER = """from socketserver import BaseServer
BaseServer(None, None).serve_forever()  # here"""
WAITS = {
    "a question": f"a = float(input('a? '))  # here\n{USE}",
    "a password": "import getpass\nword = getpass.getpass()  # here",
    "a loop that asks until it gets a number": STUBBORN + USE,
    "a loop over the standard input": "import sys\nfor line in sys.stdin:  # here\n    print(line)",
    "an empty line that fails later": f"import sys\nline = sys.stdin.readline()  # here\na = float(line)\n{USE}",
    "a server": SERVER,
    "an exit": "import sys\nsys.exit()  # here\nprint(1)",
}
ERRORS = {
    "a missing file": "new = pd.read_csv('new.csv')  # here\nlabels = model.predict(new)",
    "an exit with an error": "raise SystemExit('too low')  # here",
}


def told(result):
    assert result.failure is None
    assert result.score is not None
    return [(f.check, f.state, f.line) for f in result.findings if f.check in ("failing_code", "skipped_code")]


@pytest.mark.parametrize("text", WAITS.values(), ids=WAITS)
def test_what_waits_for_a_person_is_named_as_not_run(tmp_path, text):
    text = CLASSES + SCORE + text
    assert told(check_script(tmp_path, text)) == [("skipped_code", "not_run", *marked_lines(text))]


@pytest.mark.parametrize("text", ERRORS.values(), ids=ERRORS)
def test_an_error_is_a_warning(tmp_path, text):
    text = CLASSES + SCORE + text
    assert told(check_script(tmp_path, text)) == [("failing_code", "warned", *marked_lines(text))]


@pytest.mark.parametrize(
    ("call", "finding"), [("input", ("skipped_code", "not_run")), ("open", ("failing_code", "warned"))]
)
def test_one_call_may_score_and_then_stop(tmp_path, call, finding):
    text = f"{CLASSES}def main(text):\n    {SCORE}    a = {call}(text)\n    {USE}\nmain('a')  # here"
    assert told(check_script(tmp_path, text)) == [(*finding, *marked_lines(text))]


def test_a_file_that_fits_no_study_gets_its_findings(tmp_path):
    result = check_script(tmp_path, CLASSES + SCORE.replace("_test", "_train") + WAITS["a question"])
    assert [finding.check for finding in result.findings if finding.state == "failed"] == ["held_out"]


@pytest.mark.parametrize(
    "text",
    [
        STUBBORN + SCORE,
        SCORE.replace("_test", "_train") + f"a = input()\nmodel.set_params(C=a)\nif a: {SCORE}",
        SCORE.replace("_test", "_train") + "hits = sum(model.predict(X_tset) == y_test)",
        f"for turn in range(3):\n    {SCORE}    a = turns",
    ],
    ids=["a loop of questions", "a question", "an error", "a loop that is cut short"],
)
def test_what_stops_a_file_above_its_test_score_is_refused(tmp_path, text):
    with pytest.raises(hx.Refused, match=r"asks for input|NameError"):
        check_script(tmp_path, CLASSES + text)


def test_an_edit_has_no_verdict_only_if_it_brings_the_error(tmp_path, monkeypatch):
    def verdict(later, base):
        cells = [LOAD, "X, y = df[['a', 'b']], df.label", SPLIT, MODEL]
        write_notebook(tmp_path, [*cells, base], "old.ipynb")
        return hx.check(write_notebook(tmp_path, [*cells, later]), base="old.ipynb", lab=lab).evidence.verdict

    monkeypatch.chdir(tmp_path)
    with hx.Lab(pool="inline", store="memory://") as lab:
        assert verdict("a = model.coef\nb = 1", base="a = model.coef_") == "unchecked"
        assert verdict("a = model.coef\nb = 2", base="a = model.coef") == "unclear"
        assert verdict("a = input('a? ')", base=STUBBORN) == "unclear"
