"""Whatever was approved, the pulled file gives the run's results in a fresh process."""

import json
import runpy
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import hexdag_lab as hx
from tests.depth import either, examples

PIPELINE = """\
import hexdag_lab as hx

SCALE = 3  # größer


def scaled(x):
    return SCALE * x


@hx.node
def load(n=2):
    return n + 1


@hx.node(retries=1, params={"n": 4})
def fit(load, n=1):
    return scaled(load) + n


def report(fit, n=0):
    return fit - n


deep = fit.as_node("deep", n=9)
fits = fit.sweep(n=[5, 6])
dag = hx.Dag.of(
    load,
    fit,  # the model
    report,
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
]
LAYOUTS = [str, lambda text: text.replace("\n", "\r\n"), lambda text: text.replace("    ", "\t"), "\ufeff{}".format]
KINDS = ["rewrite", "add", "params", "option", "remove", "revert", "pull"]
steps = st.lists(st.tuples(st.sampled_from(KINDS), st.integers(0, 99), st.sampled_from(BODIES)), min_size=2, max_size=9)


def change(run, kind, number, body, step):
    names = sorted(run.dag)
    node = names[number % len(names)]
    if kind in ("rewrite", "add"):
        name, ups = (f"new{step}", [node]) if kind == "add" else (node, sorted(run.dag.dependencies(node)))
        above, expression = (part.format(i=step) for part in body)
        text = f"{above}def {name}({', '.join([*ups, 'n=7'])}):\n    return {' + '.join([*ups, expression])}\n"
        return run.rewrite(name, text, by="claude")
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


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.timeout(either(120, 3000))
@settings(examples(300), max_examples=either(6, 300))
@given(steps, st.sampled_from(LAYOUTS))
def test_a_pulled_file_gives_the_results_of_the_run(steps, layout):
    with tempfile.TemporaryDirectory() as home, hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        file = Path(home) / "pipeline.py"
        file.write_bytes(layout(PIPELINE).encode())
        lab.add_agent(hx.Agent("claude"))
        run = lab.start(runpy.run_path(str(file), run_name="pipeline")["dag"])
        for step, (kind, number, body) in enumerate(steps):
            run.wait(60)
            if kind == "pull":
                run.pull(file)
            elif (proposal := change(run, kind, number, body, step)) is not None:
                if proposal.state == "OPEN":
                    proposal.vote(lab.owner, "approve")
                assert proposal.wait(60) == "APPLIED"
        results = run.wait(60)
        run.pull(file)
        assert run.pull(file) == ""
        fresh = subprocess.run([sys.executable, "-c", MAIN, file], capture_output=True, text=True, check=False)
        assert json.loads(fresh.stdout or "null") == results, file.read_text() + fresh.stderr
