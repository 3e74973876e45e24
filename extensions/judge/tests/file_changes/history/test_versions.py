"""What makes a version of a file, and what its title and its diff say."""

from pathlib import Path

import pytest

from extensions.judge.tests.file_changes.history.files import write
from hexdag_lab.judge.file_changes.history.code import FileCode, is_same_version
from hexdag_lab.judge.file_changes.history.diffs import unified_diff
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.file_changes.history.titles import MAX_LENGTH, title_of_edit
from hexdag_lab.judge.plain_files.source.edits import changed_cells

LOAD, FIT, SCORE = "df = load('a.csv')\nX = df[['age']]", "model = Tree(max_depth=1).fit(X, y)", "print(f1(y, p))"
CELLS = [LOAD, FIT, SCORE]


def notebook(cells, modules=None):
    return FileCode(Path("churn.ipynb"), dict(enumerate(cells, 1)), modules or {})


def script(text):
    return FileCode(Path("job.py"), {1: text}, {})


@pytest.mark.parametrize(
    "cells",
    [
        [LOAD, "", f"# a tree\n{FIT}  # shallow", SCORE],
        [f"{LOAD}\n{FIT}", SCORE],
        [LOAD, "model = Tree(\n    max_depth=1,\n).fit(X, y)", f'"""Her prose."""\n{SCORE}'],
        [f"import hexdag_lab as hx\n{LOAD}", FIT, SCORE, "hx.check()", "hx.history()"],
        [*CELLS, "import hexdag_lab as lab\nreport = lab.check(); print(report)", "p = report.propose()\np.wait()"],
        [*CELLS, "from hexdag_lab import improve\nstudy = improve()", "for e in study.experiments:\n    print(e)"],
        [*CELLS, "with hx.Lab() as lab:\n    lab.runs()", "history = hx.history()\nhistory.restore(1)"],
        ["%pip install -q hexdag-lab", "%load_ext hexdag_lab", *CELLS, "!hexdag-lab history churn.ipynb"],
    ],
)
def test_prose_layout_and_our_own_calls_make_no_version(cells):
    assert is_same_version(notebook(CELLS), notebook(cells))
    assert changed_cells(notebook(CELLS), notebook(cells)) == ()


@pytest.mark.parametrize(
    "cells",
    [
        [LOAD, FIT.replace("1", "1.0"), SCORE],
        [FIT, LOAD, SCORE],
        [LOAD, FIT],
        [*CELLS, "report = hx.check()", "report = classification_report(y, p)"],
        [*CELLS, "lab = hx.Lab()", "y = [lab.lower() for lab in labels]"],
        [*CELLS, "model.history()"],
        [*CELLS, "import os, hexdag_lab"],
        [*CELLS, "%pip install hexdag-lab xgboost"],
        [*CELLS, "not python ("],
    ],
)
def test_user_code_makes_a_version(cells):
    assert not is_same_version(notebook(CELLS), notebook(cells))


def test_a_decorator_makes_a_version_and_a_docstring_none():
    plain = script("def f():\n    return 1\n")
    assert not is_same_version(plain, script("@cache\ndef f():\n    return 1\n"))
    assert is_same_version(plain, script('def f():\n    """One."""\n    return 1\n'))


def test_our_calls_below_the_entry_point_of_a_script_make_no_version():
    text = 'def main():\n    fit()\n{}\nif __name__ == "__main__":\n    main()\n{}'
    assert is_same_version(script(text.format("", "")), script(text.format("    hx.check()", "    hx.history()")))


@pytest.mark.parametrize(
    ("imports", "found"),
    [
        ("import steps, os", {"steps.py", "pkg/__init__.py", "pkg/deep.py", "pkg/deeper.py"}),
        ("def f():\n    from pkg import deeper", {"pkg/__init__.py", "pkg/deeper.py"}),
        ("import sys\nsys.path.append('../src')\nimport shared", {"../src/shared.py"}),
        ("import sys\nsys.path.insert(0, str(Path(__file__).parents[1] / 'src'))\nimport shared", {"../src/shared.py"}),
        ("import shared", set()),
    ],
)
def test_user_modules_are_found_by_their_imports(tmp_path, imports, found):
    texts = {"steps.py": "import pkg.deep", "pkg/deep.py": "from . import deeper\nimport steps", "unused.py": ""}
    for name in ("pkg/__init__.py", "pkg/deeper.py", "../src/shared.py", *texts):
        write(tmp_path / "project" / name, texts.get(name, ""))
    assert read_code(write(tmp_path / "project/job.py", imports)).modules.keys() == found


@pytest.mark.parametrize(
    ("old", "new", "title"),
    [
        ("max_depth=1", "max_depth=6", "max_depth=6 instead of 1"),
        ("max_depth=1", "max_depth=1, seed=0", "seed=0 in Tree"),
        ("max_depth=1", "", "Tree without max_depth"),
        ("model = Tree(max_depth=1)", "from a import Forest\nmodel = Forest()", "Forest instead of Tree"),
        ("'age'", "'age', 'rain'", "Add 'rain' to df"),
        ("X = ", "df['b'] = df.a * 2\nX = ", "Add df['b'] = df.a * 2"),
        ("X = df[['age']]", "", "Remove X = df[['age']]"),
        ("f1(y, p)", "auc(y, p)", "auc instead of f1"),
        ("Tree(max_depth=1)", "Tree(max_depth=2, seed=0)", "max_depth=2 instead of 1, and 1 more"),
    ],
)
def test_a_title_names_what_the_user_has_changed(old, new, title):
    assert title_of_edit(notebook(CELLS), notebook([cell.replace(old, new) for cell in CELLS])) == title


@pytest.mark.parametrize("form", ['P = "{}"', 'P = f"{} {{text}}"', 'P = "{} " + text', 'P = """{}""".strip()'])
def test_the_title_of_a_prompt_has_the_words_that_differ(form):
    old, new = (notebook([form.format("Sort this message into a queue. " * 5 + end)]) for end in ("", "Be brief"))
    assert title_of_edit(old, new).endswith("Add “Be brief”")


def test_the_title_of_a_long_line_has_its_difference():
    line = "found = [(await client.chat.completions.create(model={!r}, messages=m)).choices[0].text for m in rows]"
    old, new = (notebook([line.format(model)]) for model in ("large", "small"))
    assert title_of_edit(old, new) == "model='small' instead of 'large'"


def test_a_title_names_the_module_and_stays_one_short_line():
    old, new = (notebook(CELLS, {"steps.py": f"def f():\n    return scale(x, by={by})"}) for by in (1, 2))
    assert title_of_edit(old, new) == "steps.py: by=2 instead of 1"
    long = title_of_edit(old, notebook([*CELLS, "text = '''" + "\x1b[31m\n" * 50 + "'''"], old.modules))
    assert len(long) <= MAX_LENGTH
    assert long.isprintable()


def changes(old, new):
    lines = unified_diff(notebook(old), notebook(new)).splitlines()
    return [line for line in lines if line[0] in "+-" and not line.startswith(("+++", "---"))]


def test_an_inserted_cell_is_all_that_the_diff_has():
    new = ["seed(0)", "", LOAD, FIT.replace("1", "6"), SCORE, "hx.check()"]
    assert changes(CELLS, new) == ["+seed(0)", f"-{FIT}", f"+{new[3]}"]
    assert changed_cells(notebook(CELLS), notebook(new)) == (1, 4)


def test_a_moved_cell_leaves_one_place_and_comes_to_another():
    old, new = [*CELLS, "seed(0)"], ["seed(0)", *CELLS]
    assert changes(old, new) == ["+seed(0)", "-seed(0)"]
    assert title_of_edit(notebook(old), notebook(new)) == "Move seed(0)"


def test_the_changed_blocks_of_a_script_are_named_by_their_first_lines():
    old = "\n".join(CELLS)
    assert changed_cells(script(old), script("# a comment\n" + old.replace("depth=1", "depth=6"))) == (4,)
