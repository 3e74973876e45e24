"""Every version has its source: diffs of proposals and versions, and a version as a module."""

import datetime
import importlib
import json
import random
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.prompts.context import proposal_text
from hexdag_lab.core.machine.explain.diffs import proposal_diff

PIPELINE = '''
import dataclasses, datetime, enum, functools, math, re
from fractions import Fraction
from pathlib import Path

import hexdag_lab as hx
import tools_of_text
from tools_of_text import shift as moved

RATE = 3
API_KEY = "s3cr3t-value"
LIMITS = {"low": 1.5, "high": math.inf}
SQL = """select a
from b"""
SINCE, FOLDER, WORD = datetime.date(2026, 5, 1), Path("data") / "raw", re.compile(r"\\w+")
UNUSED = 40


class Mode(enum.Enum):
    FAST = 1
    SLOW = 2


@dataclasses.dataclass(frozen=True)
class Config:
    depth: int = 2


class Scaler:
    def __init__(self, by):
        self.by = by

    def __call__(self, value):
        return value * self.by


SCALER = Scaler(Fraction(5, 2))


def twice(fn):
    def wrapper(load):
        return 2 * fn(load)

    return wrapper


def adder(step):
    return lambda value: value + step


ONE_MORE, TEN_MORE = adder(1), adder(10)


def spare(value):
    return tools_of_text.shift(value) + UNUSED


def scaled(value):
    return value * RATE  # per hour


@hx.node
def load():
    return [1, 2, 3]


@hx.node(retries=2, when=lambda load: len(load) > LIMITS["low"])
def fit(load, depth=1, config=Config(), mode=Mode.FAST):
    return scaled(sum(load)) + depth + config.depth + mode.value


@hx.node(name="doubled")
@twice
def doubled(load):
    return moved(load[0]) + tools_of_text.BASE


@hx.node
def mixed():
    from tools_of_text import late

    return [TEN_MORE(ONE_MORE(0)), float(SCALER(2)), SINCE.isoformat(), FOLDER.name, WORD.findall(SQL), late()]


@hx.node(outputs=("left", "right"))
def split(load):
    return load[:1], load[1:]


STEPS = {}


def step(fn):
    STEPS[fn.__name__] = fn
    return fn


@step
def first(load):
    return load[0]


first_twice = twice(first)


@hx.node
def stepped(load):
    return STEPS["first"](load) + first_twice(load)


def power(load, exponent):
    return load[-1] ** exponent


dag = hx.Dag.of(
    load, fit, doubled, mixed, split, stepped,
    fit.as_node("other", config=Config(7), mode=Mode.SLOW),
    hx.NodeSpec("cube", functools.partial(power, exponent=3)),
    hx.NodeSpec("day", lambda when: when.year + RATE, params={"when": datetime.date(2020, 1, 2)}),
    *[hx.NodeSpec(f"loop_{i}", lambda i=i: i * RATE) for i in range(3)],
)
'''
WHEN = 'fit: when=lambda load: len(load) > LIMITS["low"]'
TOOLS = """
BASE = 100


def shift(value):
    return value + BASE


def late():
    return "late"
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Imports the pipeline, after some replacements in its text."""
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    (tmp_path / "tools_of_text.py").write_text(TOOLS)
    (tmp_path / "unused_of_text.py").write_text("")

    def imported(*edits):
        text = PIPELINE
        for old, new in edits:
            assert old in text
            text = text.replace(old, new)
        (tmp_path / "pipeline_of_text.py").write_text(text)
        sys.modules.pop("pipeline_of_text", None)
        importlib.invalidate_caches()
        return importlib.import_module("pipeline_of_text")

    yield imported
    for name in ("pipeline_of_text", "tools_of_text"):
        sys.modules.pop(name, None)


@pytest.fixture
def lab_agents():
    return [hx.Agent("claude", role="executor")]


@pytest.fixture
def run(lab, project):
    run = lab.start(project().dag)
    run.wait(30)
    return run


def changed(diff):
    return [line for line in diff.split("\n") if line[:1] in ("+", "-") and line[:3] not in ("+++", "---")]


def approved(proposal):
    proposal.vote("dana", "approve")
    assert proposal.wait(30) == "APPLIED", proposal.why
    return proposal


def unseen(run, proposal):
    return proposal_diff(run.state, run.state.proposals[proposal.id]).unseen


def results_of(code, folder):
    folder.mkdir()
    (folder / "given.py").write_text(code)
    program = """
        import json, given, hexdag_lab as hx
        with hx.Lab(pool="inline", store="memory://") as lab:
            print(json.dumps(lab.start(given.dag, inputs=getattr(given, "inputs", {})).wait(30)))
    """
    done = subprocess.run([sys.executable, "-c", textwrap.dedent(program)], cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr + code
    return json.loads(done.stdout)


class TestDiffs:
    @pytest.mark.slow
    @pytest.mark.parametrize(
        ("node", "old", "new", "lines"),
        [
            ("fit", "RATE = 3", "RATE = 4", ["-RATE = 3", "+RATE = 4"]),
            (
                "fit",
                "value * RATE",
                "value / RATE",
                ["-    return value * RATE  # per hour", "+    return value / RATE  # per hour"],
            ),
            ("fit", "depth: int = 2", "depth: int = 5", ["-    depth: int = 2", "+    depth: int = 5"]),
            ("fit", "retries=2", "retries=4", ["-fit: retries=2", "+fit: retries=4"]),
            ("fit", "len(load) >", "len(load) <", [f"-{WHEN}", f"+{WHEN.replace('>', '<')}"]),
            ("doubled", "2 * fn", "9 * fn", ["-        return 2 * fn(load)", "+        return 9 * fn(load)"]),
            ("stepped", "2 * fn", "9 * fn", ["-    return 2 * fn(load)", "+    return 9 * fn(load)"]),
            ("mixed", "from b", "from c", ['-from b"""', '+from c"""']),
            ("mixed", "adder(10)", "adder(11)", ["-step = 10", "+step = 11"]),
            (
                "mixed",
                "Fraction(5, 2)",
                "Fraction(7, 2)",
                ["-SCALER = restored(Scaler, by=Fraction(5, 2))", "+SCALER = restored(Scaler, by=Fraction(7, 2))"],
            ),
        ],
    )
    def test_an_edit_shows_as_its_lines(self, run, project, node, old, new, lines):
        spec = getattr(project((old, new)), node).spec
        proposal = run.propose(hx.Changeset.on(run.dag).replace_node(node, spec, finished="rerun"), by="claude")
        assert changed(proposal.diff) == lines
        assert not unseen(run, proposal)
        assert changed(run.diff(1, approved(proposal).version).text) == lines

    @pytest.mark.slow
    def test_a_helper_that_several_nodes_share_is_shown_once(self, run, project):
        assert changed(run.reload(project(("RATE = 3", "RATE = 4")).fit).diff).count("+RATE = 4") == 1

    @pytest.mark.slow
    def test_a_helper_in_another_module_has_its_own_section(self, run, project, monkeypatch):
        monkeypatch.setattr(sys.modules["tools_of_text"], "BASE", 7)
        diff = run.reload(project().doubled).diff
        assert "+++ p1/tools_of_text.py" in diff
        assert changed(diff) == ["-BASE = 100", "+BASE = 7"]

    @pytest.mark.slow
    def test_parameters_and_values_are_whole(self, run):
        path = "/srv/" + "x" * 500 + "/PRODUCTION.csv"
        assert path in run.set_params("fit", {"depth": path}, by="claude").diff
        assert changed(run.set_result("fit", [987654, "y" * 300]).diff)[-2] == f'+    "{"y" * 300}",'
        assert "987654" in run.diff(1, 2).text
        assert 'date.fromisoformat("2026-01-02")' in run.set_result("fit", datetime.date(2026, 1, 2)).diff

    @pytest.mark.slow
    def test_a_table_that_is_set_by_hand_is_shown_and_an_object_is_not(self, run):
        pd = pytest.importorskip("pandas")
        assert "+199,31337" in run.set_result("load", pd.DataFrame({"a": [0] * 199 + [31337]})).diff
        assert unseen(run, run.set_result("fit", random.Random(1))) == (
            "the value that dana sets for fit cannot be shown",
        )

    @pytest.mark.slow
    def test_a_decided_proposal_keeps_its_diff(self, run, project):
        proposal = run.set_params("fit", {"depth": 6}, by="claude")
        before = proposal.diff
        approved(proposal)
        run.reload(project(("RATE = 3", "RATE = 4")).fit, rerun=True).wait(30)
        assert changed(proposal.diff) == changed(before)
        assert changed(run.view.proposals[proposal.id].diff) == ["-fit.depth = 1", "+fit.depth = 6"]

    @pytest.mark.slow
    def test_code_without_source_says_so(self, run):
        space = {}
        exec("def hidden(load):\n    return 1", space)
        proposal = run.propose(run.dag.add_node(space["hidden"]), by="claude")
        assert unseen(run, proposal) == ("hidden runs code without source: hidden",)
        assert "+hidden = ...  # hidden has no source" in proposal.diff

    @pytest.mark.slow
    def test_data_is_shown_by_type_and_size(self, run, project):
        def with_data(size):
            return project(("RATE = 3", f"RATE = 3\nROWS = list(range({size}))"), ("sum(load)", "sum(ROWS)")).fit

        assert "+ROWS = ...  # list, 50,000 items" in run.reload(with_data(50_000)).diff
        edited = with_data(50_000)
        edited.__hexdag_fn__.__globals__["ROWS"][0] = 7
        assert changed(run.reload(edited).diff)[-1] == "+ROWS = ...  # list, 50,000 items  # changed"

    @pytest.mark.slow
    def test_a_helper_of_5000_lines_is_whole(self, run, project):
        body = "".join(f"    value += {number}\n" for number in range(5000))
        diff = run.reload(project(("    return value * RATE", f"{body}    return value * RATE")).fit).diff
        assert len(changed(diff)) == 5000

    @pytest.mark.slow
    def test_invisible_characters_are_written_out(self, run, project):
        diff = run.reload(project(("* RATE  # per hour", "+ RATE  # a\u200b\u2028 b")).fit).diff
        assert changed(diff)[-1] == "+    return value + RATE  # a⟨U+200B⟩⟨U+2028⟩ b"


class TestSecrets:
    USED = ("sum(load))", 'sum(load)) + len(API_KEY + dict(password="inner-pw")["password"])')

    @pytest.mark.slow
    def test_the_owners_are_masked_and_a_change_is_said(self, run, project):
        first = run.reload(project(self.USED).fit)
        second = run.reload(project(self.USED, ("s3cr3t-value", "an0ther-value")).fit)
        assert '+API_KEY = "<hidden>"' in first.diff
        assert changed(second.diff) == ['-API_KEY = "<hidden>"', '+API_KEY = "<hidden>"  # changed']
        shown = first.diff + second.diff + run.code() + repr(run.events())
        assert not [word for word in ("s3cr3t", "an0ther", "inner-pw") if word in shown]
        assert "- API_KEY: a secret" in run.code()

    @pytest.mark.slow
    def test_nothing_that_an_agent_wrote_is_masked(self, run):
        text = 'def sign(api_key="", token="t0ken"):\n    return api_key\n'
        proposal = run.rewrite("sign", text, by="claude", params={"api_key": "from-claude"})
        assert 'token="t0ken"' in proposal.diff
        assert "from-claude" in proposal.diff
        approved(proposal)
        assert "from-dana" not in run.set_params("sign", {"api_key": "from-dana"}).diff

    @pytest.mark.slow
    def test_one_in_a_colleagues_function_is_named_as_unseen(self, run, project):
        proposal = run.reload(project(("sum(load))", 'eval(dict(token="0")["token"]))')).fit, by="claude")
        assert unseen(run, proposal) == ("fit uses a secret that is not shown, in fit",)

    @pytest.mark.slow
    def test_proposed_code_cannot_take_one_that_its_node_does_not_use(self, run):
        with pytest.raises(hx.SchemaError, match=r"needs API_KEY, .*a secret"):
            run.rewrite("load", "def load():\n    return API_KEY\n", by="claude")


class TestProposedText:
    @pytest.mark.slow
    def test_it_uses_names_that_no_node_uses(self, run):
        text = "def load():\n    return [spare(1), UNUSED, tools_of_text.late(), math.floor(2.5)]\n"
        proposal = run.rewrite("extra", text.replace("load", "extra"), by="claude")
        assert "+def spare(value):" in run.view.proposals[proposal.id].diff
        approved(proposal)
        assert run.wait(30)["extra"] == [141, 40, "late", 2]

    @pytest.mark.slow
    def test_another_process_has_these_names_too(self, project, labs):
        lab, other = labs
        lab.add_agent(hx.Agent("claude", role="executor"))
        run = lab.start(project().dag, run_id="r")
        run.wait(30)
        there = other.open_run("r")
        assert there.code() == run.code()
        with pytest.raises(hx.Refused, match="no worker has the package no_such_package"):
            there.rewrite("fit", "def fit(load):\n    import no_such_package\n", by="claude")
        proposal = there.rewrite("fit", "def fit(load):\n    return spare(scaled(1))\n", by="claude")
        assert proposal.diff == run.proposal(proposal.id).diff
        run.proposal(proposal.id).vote(lab.owner, "approve")
        assert run.wait(30)["fit"] == 143

    @pytest.mark.slow
    @pytest.mark.parametrize(
        ("text", "said"),
        [
            ("def fit(load):\n    return RAET", "the name RAET is not defined; did you mean RATE"),
            ("def fit(load):\n    return [x for _ in load]", "the name x is not defined"),
            ("def fit(load):\n    return tools_of_text.nothing()", "tools_of_text.nothing is not defined"),
            ("def fit(load):\n    return doubled + 1", "doubled is a node; add a parameter"),
            ("RATE = 9\ndef fit(load):\n    return RATE", "gives RATE a new meaning"),
            ("def scaled(v): return 0\ndef fit(load):\n    return scaled(1)", "gives scaled a new meaning"),
            ("import cmath as math\ndef fit(load):\n    return math.pi", "gives math a new meaning"),
            ("tools_of_text.BASE = 0\ndef fit(load):\n    return 1", "gives tools_of_text.BASE a new meaning"),
            ("LIMITS.update(low=0)\ndef fit(load):\n    return 1", "gives LIMITS a new meaning"),
            ("LIMITS['low'] = 0\ndef fit(load):\n    return 1", r"gives LIMITS\['low'\] a new meaning"),
            ("from tools_of_text import lat\ndef fit(load):\n    return 1", "did you mean tools_of_text.late"),
            ("from fractions import Fractio\ndef fit(load):\n    return 1", "did you mean Fraction"),
            ("import unused_of_text\ndef fit(load):\n    return 1", "module unused_of_text, whose code no diff shows"),
            ("def fit(load):\n    global RATE\n    RATE = 0", "gives RATE a new meaning"),
            ("def fit(load):\n    # a\u2028    return 1\n    return 2", "line 2 has the invisible character U\\+2028"),
            ("def fit(load):\n    from no_such_package.a import b", "no worker has the package no_such_package"),
        ],
    )
    def test_it_is_refused_before_the_vote(self, run, text, said):
        with pytest.raises(hx.HexdagError, match=said):
            run.rewrite("fit", text, by="claude")
        assert not run.proposals

    @pytest.mark.slow
    @pytest.mark.parametrize(
        "text",
        [
            "from tools_of_text import late\ndef extra():\n    return late()",
            "def extra():\n    import tools_of_text as tools\n    return tools.late()",
        ],
    )
    def test_what_it_imports_from_her_modules_is_shown_and_stays_as_shown(self, run, text, monkeypatch):
        proposal = run.rewrite("extra", text, by="claude")
        assert '+    return "late"' in changed(run.view.proposals[proposal.id].diff)
        monkeypatch.setattr(sys.modules["tools_of_text"], "late", lambda: "edited")
        approved(proposal)
        assert run.wait(30)["extra"] == "late"

    @pytest.mark.slow
    def test_a_helper_that_other_nodes_use_is_not_shown_as_removed(self, run):
        assert "-RATE = 3" not in run.rewrite("fit", "def fit(load):\n    return 1\n", by="claude").diff

    def test_a_function_may_be_called_top(self, run):
        approved(run.rewrite("top", "def top(load):\n    return max(load)\n", by="claude"))
        assert run.wait(30)["top"] == 3

    def test_it_may_repeat_her_definitions_and_add_its_own(self, run):
        text = textwrap.dedent("""
            import math
            from dataclasses import dataclass
            RATE = 3
            @dataclass
            class Pair:
                left: int
            def fit(load):
                try:
                    import no_such_package
                except ImportError:
                    return Pair(RATE).left
        """)
        approved(run.rewrite("fit", text, by="claude"))
        assert run.wait(30)["fit"] == 3

    def test_one_proposal_changes_adds_and_removes_nodes(self, run):
        code = {
            "doubled": "def doubled(more, by=1):\n    return more * by\n",
            "more": "def more(load):\n    return len(load)\n",
        }
        approved(run.edit(code=code, params={"doubled": {"by": 5}, "fit": {"depth": 0}}, remove=["cube"], by="claude"))
        results = run.wait(30)
        assert (results["doubled"], results["fit"], "cube" in results) == (15, 21, False)
        assert run.dag.dependencies("doubled") == {"more"}

    def test_a_text_with_the_functions_of_two_nodes_changes_both(self, run):
        approved(
            run.rewrite(
                "load", "def load():\n    return [5, 6]\n\ndef doubled(load):\n    return load[1]\n", by="claude"
            )
        )
        assert run.wait(30)["doubled"] == 6
        assert run.source("load") == "def load():\n    return [5, 6]\n"

    def test_its_source_names_the_tuned_values(self, run):
        approved(run.rewrite("load", "def load(n=3):\n    return [1] * n\n", by="claude"))
        run.wait(30)
        approved(run.set_params("load", {"n": 25}, by="claude"))
        run.wait(30)
        assert run.inputs("load") == {"n": 25}
        assert run.debug("load", call=lambda fn, **values: fn(**values)) == [1] * 25
        assert [change.name for change in run.compare(1, 3).params] == ["n"]
        assert run.source("load").endswith('# The node has params={"n": 25}\n')
        assert changed(run.diff(2, 3).text) == [
            "-load.n = 3",
            "+load.n = 25",
        ]


def test_the_workers_are_asked_for_a_package(pool, project):
    with hx.Lab(pool=pool, store="memory://") as lab:
        run = lab.start(hx.Dag.of(project().load))
        run.wait(60)
        with pytest.raises(hx.Refused, match="no worker has the package no_such_package"):
            run.rewrite("load", "import no_such_package, graphviz\ndef load():\n    return 1")
        run.rewrite("load", "import graphviz\ndef load():\n    return spare(2)").wait(60)
        assert run.wait(60) == {"load": 142}


class TestARunOfAnEarlierRelease:
    @pytest.fixture
    def run(self, lab, project, monkeypatch):
        with monkeypatch.context() as patch:
            patch.setattr("hexdag_lab.runtime.artifacts.shipping.source_of_node", lambda spec: None)
            pipeline = project()
            one = hx.NodeSpec("one", lambda: 1)
            stored = lab._connection.shipping.dag(hx.Dag.of(pipeline.load, pipeline.fit, one))
        run = lab.start(hx.Dag.from_json(stored.to_json()))
        run.wait(30)
        return run

    def test_its_code_has_the_functions_and_says_what_it_lacks(self, run):
        assert "    return scaled(sum(load))" in run.code()
        assert "- the helpers, constants and imports of load, one, fit, which an earlier release" in run.code()
        assert "= lambda: 1\n" in run.code()

    def test_a_diff_starts_from_the_stored_function(self, run):
        proposal = run.rewrite("fit", "def fit(load):\n    return scaled(1)\n", by="claude")
        assert "-    return scaled(sum(load)) + depth + config.depth + mode.value" in changed(proposal.diff)
        assert proposal.diff == run.view.proposals[proposal.id].diff
        approved(proposal)
        assert run.wait(30)["fit"] == 3
        assert "- scaled: its text, which an earlier release did not store" in run.code()


class TestAVersionAsAModule:
    @pytest.mark.slow
    def test_it_gives_the_results_without_the_store_and_the_project(self, run, project, tmp_path):
        run.reload(project(("RATE = 3", "RATE = 4")).fit, rerun=True).wait(30)  # other nodes keep the old constant
        run.wait(30)
        text = "from tools_of_text import BASE\n\ndef half(value):\n    return value / BASE\n\n"
        text += "def load(n=1):\n    return [half(spare(n)), RATE, 3]\n"
        approved(run.rewrite("load", text, by="claude", params={"n": 9}))
        results = json.loads(json.dumps(run.wait(30)))
        assert "It lacks" not in run.code()
        assert results_of(run.code(), tmp_path / "elsewhere") == results

    def test_its_head_lists_what_it_lacks(self, lab):
        def total(rows, factor):
            return sum(rows) * factor

        run = lab.start(hx.Dag.of(total), inputs={"rows": {1, 2}, "factor": 2})
        run.wait(30)
        run.set_result("total", 1).wait(30)
        head = run.code().split('"""')[1]
        assert "- the input rows" in head
        assert "- the result that dana has set for total" in head
        assert "has set" not in run.code(1)
        assert '"factor": 2' in run.code()
        with pytest.raises(hx.UnknownNode, match="versions 1 to 2"):
            run.code(3)

    @pytest.mark.slow
    def test_an_imported_run_has_its_code_without_the_key(self, project, tmp_path):
        from hexdag_lab.cli.main import main

        stores = [f"sqlite:///{tmp_path}/{name}/lab.db" for name in ("one", "two")]
        for name in ("one", "two"):
            Path(tmp_path, name).mkdir()
        with hx.Lab(pool="inline", store=stores[0]) as lab:
            run = lab.start(project().dag, run_id="r")
            run.wait(30)
            code = run.code()
        assert main(["export", "r", str(tmp_path / "r.zip"), "--store", stores[0]]) == 0
        assert main(["import", str(tmp_path / "r.zip"), "--store", stores[1]]) == 0
        with hx.Lab(pool="inline", store=stores[1]) as lab:
            assert lab.open_run("r").code() == code


@pytest.mark.filterwarnings("ignore::hexdag_lab.StaleWarning")
def test_voters_and_the_diff_are_told_of_results_that_a_revert_replaces_without_a_change_of_code(lab):
    run = lab.start(hx.Dag.of(hx.NodeSpec("assess", lambda: "patched")))
    run.wait(30)
    run.reload(hx.NodeSpec("assess", lambda: "exposed")).wait(30)
    run.run_stale().wait(30)
    run.wait(30)
    of_result = run.revert(to=2)
    line = "assess gets back its result of v2"
    assert line in of_result.diff
    assert line in proposal_text(run.state.proposals[of_result.id], run.state, whole=True)
    of_result.wait(30)
    assert "gets back" not in run.revert(to=1).diff, "the change of its code explains it"
