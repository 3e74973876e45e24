"""Cells do what they do in Jupyter."""

import ast
import json
import os
import subprocess
import sys

import pytest
from IPython.core.inputtransformer2 import TransformerManager

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import notebook_text
from extensions.judge.tests.plain_files.visits import HEAD, MODEL, SPLIT, XY, write_script
from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells

RUNNER = """
import json, sys
from hexdag_lab.judge.plain_files.running.execution.running import attempt, enter, passed_over
from hexdag_lab.judge.plain_files.source.cells import cell_statements
errors, checked = [], []
for is_first, cells in json.load(sys.stdin):
    names = {}
    enter(names, check_output=checked.append if is_first else None)
    for number, cell in enumerate(cells, 1):
        errors += [attempt(statement, names) for statement in cell_statements("a.ipynb", number, cell)]
errors = [f"{type(error).__name__}: {error}" for error in errors if error]
print("\\n" + json.dumps([errors, checked, passed_over(), "IPython" in sys.modules]))
"""


def run(folder, first, later):
    """Return the errors, the checked outputs, the notes, and whether IPython was imported."""
    home = folder / "home"
    home.mkdir()
    variables = {**os.environ, "HOME": str(home), "TMPDIR": str(folder), "MPLBACKEND": "agg"}
    runs = json.dumps([[True, first], [False, later]])
    output = subprocess.check_output([sys.executable, "-c", RUNNER], input=runs, text=True, cwd=folder, env=variables)
    assert not list(home.rglob("*ipython*"))
    return json.loads(output.splitlines()[-1])


def python_of(cell):
    return "\n".join(map(ast.unparse, statements_of(cell)))


@pytest.mark.parametrize(
    "cell",
    ["!ls  -l", "!!ls", "a.b = !ls", "x = %pwd", "if a:\n  !cp a \\\n b", "\n%%bash -e\nls\n", "%%writefile a\n b\n\n"],
)
def test_magics_become_what_ipython_makes_of_them(cell):
    assert python_of(cell) == ast.unparse(ast.parse(TransformerManager().transform_cell(cell)))


@pytest.mark.parametrize("cell", ["pwd", "ls -l", "cd /content", "cd ..", "pip install x", "run a.py"])
def test_a_magic_alone_in_its_cell_needs_no_percent_sign(cell):
    assert python_of(cell) == python_of("%" + cell)


@pytest.mark.parametrize("cell", ["ls = 1", "time", "rm - 1", "cat in pets", "ls -= 1", "ll /= 2", "ls = 1\nls"])
def test_variables_may_have_the_names_of_magics(cell):
    assert python_of(cell) == cell


@pytest.mark.parametrize(
    ("cell", "python"),
    [
        ("%%time\nx = 1\nif x:\n    %time f(x)", "x = 1\nif x:\n    f(x)"),
        ("%%capture\n%%time\n!ls", "get_ipython().system('ls')"),
        ("x = %time f(1)", "x = f(1)"),
        ("%timeit -n 3 -r1 f(1)", "f(1)"),
    ],
)
def test_timed_code_is_plain_code_also_in_an_exported_script(cell, python):
    script = "\n\n" + TransformerManager().transform_cell(cell)
    assert python_of(cell) == python_of(script) == python
    code = compile(ast.Module(statements_of(script), []), "a.py", "exec")
    assert {line for _, _, line in code.co_lines() if line} == {3}


def test_cells_that_nbclient_skips_are_not_read(tmp_path):
    notebook = json.loads(notebook_text(["a", "1 / 0", "b"]))
    notebook["cells"][1]["metadata"]["tags"] = ["skip-execution"]
    (tmp_path / "a.ipynb").write_text(json.dumps(notebook))
    assert read_cells(tmp_path / "a.ipynb") == {1: "a", 3: "b"}


@pytest.mark.slow
def test_ipython_runs_the_magics_in_each_namespace(tmp_path):
    (tmp_path / "setup.ipynb").write_text(notebook_text(["%matplotlib inline\n!echo pip install x > bad", "size = 3"]))
    (tmp_path / "broken.py").write_text("1 / 0")
    first = [
        "%%writefile utils.py\nRATE = 2",
        "from utils import RATE\n%run setup.ipynb",
        "%%bash\necho pip install \\\n x > bad\nmkdir data",
        "def write(name):\n    !echo {size * RATE} > data/$name\nwrite('six')",
        "cd data",
        "lines = !cat six\nassert lines.s == '6'\n%cd ..",
        "%%capture out\nshell = get_ipython()",
        "out.show()\nimport cloudpickle\ncloudpickle.dumps({k: v for k, v in globals().items() if k[:2] != '__'})",
        "%load_ext absent\n%absent",
        "%run broken.py",
        "!echo goes on; false",
        "%%bash\necho no rows >&2; exit 3",
    ]
    later = ["%run utils.py\nassert RATE == 2 and 'size' not in dir()", "!touch bad", "%%sh\ntouch bad", "%mkdir bad"]
    errors, checked, notes, _ = run(tmp_path, first, later)
    assert errors == ["ZeroDivisionError: division by zero", "ChildProcessError: %%bash ended with code 3. no rows"]
    assert checked == ["goes on\n", "no rows\n"]
    assert [note.partition(" is passed over")[0] for note in notes] == ["%load_ext absent", "%absent"]
    assert not (tmp_path / "bad").exists()


@pytest.mark.slow
def test_settings_await_and_colab_need_no_ipython(tmp_path):
    (tmp_path / "rows.csv").write_text("a,b")
    cells = [
        "%matplotlib inline\n%load_ext autoreload\n%autoreload 2\n!pip --version\n%pip --version",
        "import asyncio\n%time x = await asyncio.sleep(0, 5)\nassert x == 5",
        "from google.colab import drive, files\ndrive.mount('/content/drive')\nuploaded = files.upload()",
        "assert uploaded['rows.csv'] == b'a,b'",
    ]
    later = [*cells, "!ls", "%%bash\nls", "from google.colab import userdata\nuserdata.get('a')"]
    errors, _, notes, has_ipython = run(tmp_path, cells, later)
    assert errors == ["AttributeError: google.colab.userdata.get works only in Colab"]
    assert [note.partition(" is passed over")[0] for note in notes] == [
        "Colab's drive.mount()",
        "Colab's files.upload()",
    ]
    assert not has_ipython


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.timeout(300)
def test_magics_also_work_in_experiments_and_in_the_last_check(tmp_path):
    write_script(tmp_path, "")
    (tmp_path / "settings.ipynb").write_text(notebook_text(["LIMIT = 3"]))
    (tmp_path / "more.py").write_text("SCALE = 2\n")
    cells = [
        "%matplotlib inline\n%load_ext autoreload\n%autoreload 2\n" + HEAD,
        "%%writefile steps.py\ndef clip(rows, limit):\n    return rows.assign(b=rows.b.clip(-limit, limit))\n",
        "%%bash\ncp visits.csv copy.csv",
        "%run settings.ipynb\n%run more.py",
        "pwd",
        "import asyncio\nfrom steps import clip\nawait asyncio.sleep(0)\ndf = pd.read_csv('copy.csv')",
        "%env MODE=fast\ndf = clip(df, LIMIT * SCALE)\n" + XY + SPLIT,
        "%%time\n" + MODEL + "display(score)",
    ]
    (tmp_path / "job.ipynb").write_text(notebook_text(cells))
    with hx.Lab(pool="inline", store="memory://") as lab:
        study = hx.improve(tmp_path / "job.ipynb", lab=lab, agents=[], folds=1)
        number = max(study.cells)
        text = study.cells[number].replace("Ridge()", "Tree(min_samples_leaf=10, random_state=0)")
        assert study.submit(cells={number: text}).wait().error is None
        assert study.plan.table == "pd.read_csv('copy.csv')"
        assert study.propose().evidence.verdict == "better"


#: Prints the variables after each cell, once as we run it and once as IPython does.
COMPARER = """
import json, sys
from IPython.core.interactiveshell import InteractiveShell
from hexdag_lab.judge.plain_files.running.execution.running import attempt, enter
from hexdag_lab.judge.plain_files.source.cells import cell_statements
START = "x = 0; name = 'hers'; seen = set()"
def variables(names):
    return {key: repr(value) for key, value in names.items() if key in ("x", "y", "name", "seen", "line", "self")}
cells = json.load(sys.stdin)
theirs, ours = {}, {}
shell = InteractiveShell.instance()
for cell in cells:
    shell.reset()
    shell.run_cell(START)
    shell.run_cell(cell).raise_error()
    theirs[cell] = variables(shell.user_ns)
for cell in cells:
    names = {}
    enter(names)
    for statement in (*cell_statements("a.ipynb", 1, START), *cell_statements("a.ipynb", 2, cell)):
        if error := attempt(statement, names):
            raise error
    ours[cell] = variables(names)
print("\\n" + json.dumps([ours, theirs]))
"""
TIMED_CELLS = [
    "%%timeit -n1 -r1\nx = 1\nseen.add(x)",
    "%%timeit -n 1 -r 1 y = 2\nseen.add(y)",
    "%%timeit -q -n1 -r1 seen.add(1)\nseen.add(2)",
    "%%timeit -n1 -r1\nglobal y\nx = y = 3",
    "%%timeit -n1 -r1\nfor x in (1, 2):\n    seen.update([x + y for y in (1, 2)])",
    "%%capture\n%%timeit -n1 -r1\nimport os as x",
    "%timeit -n1 -r1 x = 1; seen.add(name)",
    "%timeit -n1 -r1 seen.add(x := 5)",
    "%time x = 1",
    "%%time\nx = 1",
    "%%capture\nx = 1",
    "%prun -q x = 1",
    "%%prun -q -s cumulative y = 2\nx = y",
]
PASTED_CELLS = [
    ">>> x = 1\n>>> if x:\n...     y = 2\n...",
    "# from the manual\n  >>> x = 1",
    "y = 2\n>>> x = [y,\n... 3]",
    "In [1]: x = 1\n\nIn [2]: for y in (1, 2):\n   ...:     seen.add(y)",
    "In [7]: %%time\n   ...: x = 1",
]


@pytest.mark.slow
def test_timed_and_pasted_cells_leave_the_variables_that_ipython_leaves(tmp_path):
    variables = {**os.environ, "IPYTHONDIR": str(tmp_path), "TMPDIR": str(tmp_path)}
    cells = json.dumps([*TIMED_CELLS, *PASTED_CELLS])
    output = subprocess.check_output([sys.executable, "-c", COMPARER], input=cells, text=True, env=variables)
    ours, theirs = json.loads(output.splitlines()[-1])
    assert ours == theirs


@pytest.mark.parametrize("cell", TIMED_CELLS)
def test_an_exported_script_has_the_statements_of_its_timed_cells(cell):
    script = TransformerManager().transform_cell(cell)
    assert python_of(script) == python_of(cell)
    compile(ast.Module(statements_of(script), []), "a.py", "exec")


def test_the_prompts_of_a_docstring_stay():
    [docstring] = statements_of('"""\n>>> x = 1\n"""')
    assert docstring.value.value == "\n>>> x = 1\n"


@pytest.mark.slow
def test_timeit_saves_its_result_where_it_is_asked_to(tmp_path):
    errors, *_ = run(tmp_path, ["%%timeit -v took\nx = 1", "assert took.loops == 1 and 'x' not in dir()"], [])
    assert errors == []
