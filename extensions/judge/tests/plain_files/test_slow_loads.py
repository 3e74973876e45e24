"""A slow load is recorded if nothing is lost by that, and false labels still reach the code below it."""

import ast
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import write_rows
from hexdag_lab.judge.plain_files.judging.first_stage import check_file, prepare_folds
from hexdag_lab.judge.plain_files.running.first_run import load_watch
from hexdag_lab.judge.plain_files.running.first_run.statement_facts import StatementFacts
from hexdag_lab.judge.plain_files.running.tracing.loads import code_digest, loads_within
from hexdag_lab.judge.plain_files.running.tracing.trace import Trace
from hexdag_lab.judge.plain_files.source.reading import file_request

HEAD = """\
import functools, os, sqlite3
import numpy as np, pandas as pd
SETTINGS = {"rows": 30}
seen = []
def rows(): return pd.DataFrame({"a": range(SETTINGS["rows"])})
"""
CONNECT = "db = sqlite3.connect(':memory:')\n"
QUERY = "db.execute('select 1').fetchall() * 30"


def last_as_load(text):
    """Run some code, and return its statements and what is recorded of the last."""
    nodes = ast.parse(HEAD + text).body
    names = {"__name__": "__main__"}
    exec(compile(ast.Module(nodes[:-1], []), "job.py", "exec"), names)
    watch = load_watch.LoadWatch.start(nodes[-1], names, Trace(clocks=[0]))
    exec(compile(ast.Module(nodes[-1:], []), "job.py", "exec"), names)
    load = watch and watch.load(StatementFacts())
    if "db" in names:
        names["db"].close()
    return load and load._replace(code=code_digest(nodes, ()))


@pytest.fixture
def all_are_slow(monkeypatch):
    monkeypatch.setattr(load_watch, "MIN_LOAD_SECONDS", 0)
    monkeypatch.setenv("MODE", "old")


@pytest.mark.usefixtures("all_are_slow")
@pytest.mark.parametrize(
    ("text", "is_recorded"),
    [
        ("df = rows()", True),
        ("X, y = rows(), rows().a", True),
        (f"{CONNECT}df = {QUERY}", True),
        ("class Source:\n    def get(self): return rows()\nsource = Source()\ndf = source.get()", True),
        ("count = len(rows())", False),
        ("raw = rows()\ndf = raw.copy()", False),
        ("raw = rows()\ndef get(): return raw.copy()\ndf = get()", False),
        ("def get(log): return log.append(1) or rows()\ndf = get(seen)", False),
        ("def get(): return SETTINGS.update(rows=40) or rows()\ndf = get()", False),
        ("def get(calls=[]): return calls.append(1) or rows()\ndf = get()", False),
        ("def get(): return seen.append(1) or rows()\ndf = functools.cache(get)()", False),
        ("@functools.cache\ndef get(): return seen.append(1) or rows()\ndf = get()", False),
        ("class S:\n    def get(self): self.n = 1; return rows()\nsource = S()\ndf = source.get()", False),
        ("def get(): os.environ['MODE'] = 'new'; return rows()\ndf = get()", False),
        ("df = rows().sample(frac=1)", False),
        ("empty = pd.DataFrame()\ndef get(): empty['a'] = range(30); return rows()\ndf = get()", False),
        (f"{CONNECT}df = db.execute('create temp table t (a)') and rows()", False),
    ],
)
def test_a_statement_is_recorded_only_if_it_does_nothing_but_give_a_table(text, is_recorded):
    assert bool(last_as_load(text)) == is_recorded


def test_a_quick_statement_is_not_recorded(monkeypatch):
    monkeypatch.setattr(load_watch, "MIN_LOAD_SECONDS", 3600)
    assert last_as_load("df = rows()") is None


@pytest.mark.usefixtures("all_are_slow")
@pytest.mark.parametrize(
    ("recorded", "later", "is_replayed"),
    [
        ("df = rows()", "df = rows()\nmodel = 1", True),
        ("df = rows()", "from sklearn.svm import SVC\ndf = rows()\nmodel = SVC()", True),
        ("df = rows()", "import polars as pd\ndf = rows()", False),
        ("df = rows()", "import patches\ndf = rows()", False),
        ("df = rows()", "SETTINGS['rows'] = 50\ndf = rows()", False),
        ("def get(): return rows()\ndf = get()", "def get(): return rows() + 1\ndf = get()", False),
        (f"{CONNECT}df = {QUERY}", f"{CONNECT}df = {QUERY}\ndb.close()", True),
        (f"{CONNECT}df = {QUERY}", f"{CONNECT}df = {QUERY}\nmore = db.execute('select 2')", False),
        (
            "db, df = sqlite3.connect(':memory:'), rows()",
            "db, df = sqlite3.connect(':memory:'), rows()\ndb.close()",
            False,
        ),
    ],
)
def test_a_record_stands_in_only_for_the_same_code_whose_objects_are_not_used_again(recorded, later, is_replayed):
    found = loads_within(ast.parse(HEAD + later).body, [last_as_load(recorded)], ["patches"])
    assert bool(found) == is_replayed


SCRIPT = """\
import csv, time
from urllib.request import urlopen
import pandas as pd
from sklearn.metrics import accuracy_score
from sklearn.model_selection import train_test_split
from sklearn.tree import DecisionTreeClassifier
def query():
    {query}
df = query()
{features}
X, y = df.drop(columns=["id", "label"]), df["label"]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.4, random_state=0)
model = DecisionTreeClassifier(max_depth={depth}, random_state=0).fit(X_train, y_train)
print(accuracy_score(y_test, model.predict(X_test)))
"""
WAIT_AND_READ = "urlopen(URL).close(); return pd.read_csv('rows.csv')"
DOWNLOAD = "return pd.DataFrame(csv.DictReader(urlopen(URL).read().decode().splitlines())).astype(float)"
LEAK = "df['mean'] = df.groupby(df.id // 3).label.transform('mean')"


@pytest.fixture
def server(tmp_path):
    """It takes over a second for each answer. The sandbox cannot reach it, so a later run needs the record."""
    write_rows(tmp_path, 900)

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            time.sleep(load_watch.MIN_LOAD_SECONDS + 0.1)
            self.send_response(200)
            self.end_headers()
            self.wfile.write((tmp_path / "rows.csv").read_bytes())

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def judge(folder, old, new):
    (folder / "old.py").write_text(old)
    (folder / "job.py").write_text(new)
    with hx.Lab(pool="inline", store="memory://") as lab:
        return hx.check(folder / "job.py", base=folder / "old.py", lab=lab)


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("query", [WAIT_AND_READ, DOWNLOAD], ids=["a reader", "a download"])
@pytest.mark.parametrize(("features", "verdict"), [("", "better"), (LEAK, "unchecked")], ids=["honest", "a leak"])
def test_both_versions_get_the_one_load_and_a_leak_below_it_is_found(tmp_path, server, query, features, verdict):
    query = query.replace("URL", repr(server))
    old = SCRIPT.format(query=query, features="", depth=1)
    report = judge(tmp_path, old, SCRIPT.format(query=query, features=features, depth=5))
    assert report.evidence.verdict == verdict
    assert report.evidence.holdout_before is not None
    assert bool(report.result.comparison.folds) == (verdict == "better")
    leaks = {finding.check for finding in report.problems} & {"label_leak", "label_in_features"}
    assert bool(leaks or "other labels" in report.evidence.why) == bool(features)


@pytest.mark.slow
@pytest.mark.process
def test_a_script_whose_function_names_its_file_is_no_input_and_its_study_replays_the_load(tmp_path):
    write_rows(tmp_path, 900)
    script = SCRIPT.format(query="time.sleep(1.1); return pd.read_csv('rows.csv')", features="", depth=1)
    (tmp_path / "job.py").write_text(script)
    with check_file(file_request(tmp_path / "job.py", None, None), hx.Sandbox()) as checked:
        assert [Path(stamp.path).name for stamp in checked.sources.stamps] == ["rows.csv"]
        [start, *_] = prepare_folds(checked.planned()).inputs["program"].starts
    assert [load.name for load in start.loads] == ["df"]


@pytest.mark.slow
@pytest.mark.process
def test_a_leak_within_a_slow_load_is_found(tmp_path):
    write_rows(tmp_path, 900)
    query = f"time.sleep(1.1); df = pd.read_csv('rows.csv'); {LEAK}; return df"
    old, new = (SCRIPT.format(query=query, features="", depth=depth) for depth in (1, 5))
    report = judge(tmp_path, old, new)
    assert report.evidence.verdict == "unchecked"
    assert "label_leak" in [finding.check for finding in report.problems]


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize(
    ("features", "verdict", "why"),
    [
        ("df = df.merge(df[['id']][8:])", "better", ""),
        ("df = df.drop(df[df.label == 1].index[:8])", "unchecked", "the labels decide"),
    ],
    ids=["a join", "a filter by the label"],
)
def test_rows_that_are_lost_below_a_slow_load_are_probed_on_its_record(tmp_path, server, features, verdict, why):
    query = WAIT_AND_READ.replace("URL", repr(server))
    old = SCRIPT.format(query=query, features="", depth=1)
    report = judge(tmp_path, old, SCRIPT.format(query=query, features=features, depth=5))
    assert report.evidence.verdict == verdict
    assert why in report.evidence.why
    if verdict == "better":
        assert report.result.comparison.folds is not None
        [remark] = report.result.comparison.remarks_on_rows
        assert "drops 8 rows" in remark.text
        assert "It lacks" in remark.text
