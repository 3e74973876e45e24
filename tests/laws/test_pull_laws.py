"""Whatever was approved, the pulled file gives the run's results in a fresh process, or the pull is refused."""

import json
import runpy
import subprocess
import sys
import tempfile
from contextlib import contextmanager, suppress
from datetime import date
from pathlib import Path

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

import hexdag_lab as hx
from tests.depth import either, examples
from tests.lab.pull.conftest import notebook_of, sources_in

PIPELINE = """\
import hexdag_lab as hx

SCALE = 3  # größer


def scaled(x):
    return SCALE * x


@hx.node
def load(n=2):
    return pow(n, 2, 7) + 1


@hx.node
def typed(a=0, b=0, n=0):
    return len(repr((a, b))) + n


@hx.node(retries=1, params={"n": 4})
def fit(load, n=1):
    return scaled(load) + n


def report(fit, n=0):
    return abs(fit - 50) - n + isinstance(n > 0, bool)


deep = fit.as_node("deep", n=9)
fits = fit.sweep(n=[5, 6])
dag = hx.Dag.of(
    load,
    fit,  # the model
    report,
    typed,
    deep,
    *fits,
)
"""
MAIN = """
import json, runpy, sys
import hexdag_lab as hx
with hx.Lab(pool="inline", store="memory://") as lab:
    print(json.dumps(lab.start(runpy.run_path(sys.argv[1])["dag"]).wait(60)))
"""
#: what stands above a function, and an expression that uses it; {i} is the number of the step
BODIES = [
    ("", "n + {i}"),
    ("", "scaled(n) - SCALE"),
    ("import math\n", "math.gcd(n, 12)"),
    ("from operator import mul as times\nK{i} = 2 * {i}\n", "times(n, K{i})"),
    ("def help{i}(x):\n\t# a tab\n\treturn scaled(x) + {i}\n", "help{i}(n)"),
    ("class Box{i}:\n    size = {i}\n", 'Box{i}.size + len("""a\n  b""")'),
    ("A{i}, B{i} = 1, {i}\n", "n + B{i}"),
    ("T{i} = [{i}]\nfor k{i} in range(3):\n    T{i}.append(k{i})\n", "sum(T{i})"),
    ("if __name__ == '__main__':\n    raise SystemExit\n", "n"),
]
#: what means something else in the file than in a text of its own
HOSTILE = [
    ("def abs(x):\n    return max(x, 0)\n", "abs(n - 9)"),
    ("from math import pow\n", "int(pow(n, 2))"),
    ("from math import *\n", "gcd(n, 12)"),
    ("K = 1\nJ{i} = K\nK = {i}\n", "J{i} + K"),
    ("def twice{i}():\n    return 1\nfirst{i} = twice{i}\ndef twice{i}():\n    return 2\n", "first{i}() - twice{i}()"),
    ("from math import floor as cut\nLOW{i} = cut(1.5)\nfrom math import ceil as cut\n", "LOW{i} + cut(1.5)"),
    ("SHARED = [1]\nSHARED.append({i})\n", "sum(SHARED)"),
    ("SCALE = 5 + {i}\n", "SCALE"),
]
LAYOUTS = [str, lambda text: text.replace("\n", "\r\n"), lambda text: text.replace("    ", "\t"), "\ufeff{}".format]
KINDS = ["rewrite", "add", "params", "option", "remove", "revert", "pull", "typed"]


def steps(kinds, bodies, most):
    return st.lists(
        st.tuples(st.sampled_from(kinds), st.integers(0, 99), st.sampled_from(bodies)), min_size=2, max_size=most
    )


def typed_values():
    import numpy as np

    return [Path("a"), Path("b/c"), date(2020, 1, 1), [date(2021, 1, 1)], np.True_, np.float32(0.5), np.int64(3)]


def rewrite(run, name, text, by):
    """Two steps may draw the same text for a node, which is rightly refused."""
    try:
        return run.rewrite(name, text, by=by)
    except hx.DagError as error:
        if str(error) != "this change has no effect":
            raise
        return None


def change(run, kind, number, body, step, by="claude"):
    names = sorted(run.dag)
    node = names[number % len(names)]
    if kind in ("rewrite", "add"):
        name, ups = (f"new{step}", [node]) if kind == "add" else (node, sorted(run.dag.dependencies(node)))
        above, expression = (part.format(i=step) for part in body)
        parameters, terms = [*ups, "n=7", "a=0", "b=0"], [*ups, expression, "len(repr((a, b)))"]
        text = f"{above}def {name}({', '.join(parameters)}):\n    return {' + '.join(terms)}\n"
        return rewrite(run, name, text, by)
    if kind == "typed":
        values = typed_values()
        given = {"a": values[number % len(values)], "b": values[step % len(values)]}
        return run.set_params("typed", given) if "typed" in names else None
    if kind == "params":
        return run.set_params(node, {"n": 100 + step}, by="claude")
    if kind == "option":
        spec = run.dag.nodes[node].but(retries=number % 3, timeout=100 + step)
        return run.propose(hx.Changeset.on(run.dag).replace_node(node, spec, finished="rerun"), by="claude")
    leaves = [name for name in names if not run.dag.dependents(name)]
    if kind == "remove":
        return run.remove(leaves[number % len(leaves)]) if len(names) > 2 else None
    version = run.versions[number % len(run.versions)]
    return None if version.digest == run.dag.digest else run.revert(version.number)


@contextmanager
def started(text):
    with tempfile.TemporaryDirectory() as home, hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        file = Path(home) / "pipeline.py"
        file.write_bytes(text.encode())
        lab.add_agent(hx.Agent("claude"))
        yield lab.start(runpy.run_path(str(file), run_name="pipeline")["dag"]), file


def approve(proposal):
    if proposal is not None:
        if proposal.state == "OPEN":
            proposal.vote("dana", "approve")
        assert proposal.wait(60) == "APPLIED"


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.timeout(either(120, 3000))
@settings(examples(300), max_examples=either(6, 300))
@given(steps(KINDS, BODIES, 9), st.sampled_from(LAYOUTS))
@example([("rewrite", 1, BODIES[0]), ("rewrite", 2, BODIES[2])], str)  # fit, and one of its sweep that needs an import
@example([("rewrite", 1, BODIES[0]), ("rewrite", 0, BODIES[4])], str)  # fit, and its variant that needs a helper
@example([("remove", 1, BODIES[0]), ("pull", 0, BODIES[0]), ("revert", 0, BODIES[0])], str)  # one of the sweep returns
def test_a_pulled_file_gives_the_results_of_the_run(steps, layout):
    with started(layout(PIPELINE)) as (run, file):
        for step, (kind, number, body) in enumerate(steps):
            run.wait(60)
            if kind == "pull":
                run.pull(file)
            else:
                approve(change(run, kind, number, body, step))
        results = run.wait(60)
        run.pull(file)
        assert run.pull(file) == ""
        fresh = subprocess.run([sys.executable, "-c", MAIN, file], capture_output=True, text=True, check=False)
        assert json.loads(fresh.stdout or "null") == results, file.read_text() + fresh.stderr


@pytest.mark.slow
@pytest.mark.timeout(either(120, 3000))
@settings(examples(300), max_examples=either(6, 300))
@given(steps(["rewrite", "add", "revert"], HOSTILE + BODIES[:3], 4), st.sampled_from(["claude", "dana"]), st.booleans())
def test_code_is_refused_or_the_pulled_file_gives_its_results(steps, by, in_a_timed_cell):
    with started(PIPELINE) as (run, file):
        if in_a_timed_cell:
            file = file.with_suffix(".ipynb")
            file.write_text(json.dumps(notebook_of(f"%%time\n{PIPELINE}")))
        for step, (kind, number, body) in enumerate(steps):
            run.wait(60)
            with suppress(hx.SchemaError):
                approve(change(run, kind, number, body, step, by))
            results, before = run.wait(60), file.read_bytes()
            try:
                run.pull(file)
            except hx.Refused:
                assert file.read_bytes() == before
                continue
            text = "\n".join(sources_in(file)).replace("%%time\n", "") if in_a_timed_cell else file.read_text()
            script = file.with_name(f"fresh{step}.py")
            script.write_text(text)
            with hx.Lab(pool="inline", store="memory://") as fresh:
                assert fresh.start(runpy.run_path(str(script))["dag"]).wait(60) == results, text
