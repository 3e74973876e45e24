"""Fixes and measurements that really run: in the sandbox, on the recorded reads."""

import threading
from http.server import HTTPServer, SimpleHTTPRequestHandler

import numpy as np
import pandas as pd
import pytest

from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.judging import first_stage, reruns
from hexdag_lab.judge.plain_files.judging.first_stage import check_file
from hexdag_lab.judge.plain_files.source.reading import file_request

pytestmark = [pytest.mark.process, pytest.mark.slow]

IMPORTS = """import numpy as np, pandas as pd
from sklearn.ensemble import RandomForestRegressor
from sklearn.linear_model import Ridge
from sklearn.metrics import mean_absolute_error
from sklearn.model_selection import train_test_split
from sklearn.preprocessing import MinMaxScaler, StandardScaler"""
READ = "df = pd.read_csv('rows.csv')\nX, y = df[['a', 'b']], df['y']"
SPLIT = "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)"
REFIT = "scaler = MinMaxScaler()\nX_train = scaler.fit_transform(X_train)\nX_test = scaler.fit_transform(X_test)"
FIT = "model = Ridge().fit(X_train, y_train)"
SCORE = "score = mean_absolute_error(y_test, model.predict(X_test))"


@pytest.fixture
def check(tmp_path):
    random = np.random.default_rng(0)
    table = pd.DataFrame(random.normal(size=(200, 2)), columns=["a", "b"])
    table.assign(y=3 * table.a + 2 * table.b + random.normal(size=200)).to_csv(tmp_path / "rows.csv", index=False)

    def check(*cells, **options):
        path = tmp_path / "model.ipynb"
        path.write_text(notebook_text([IMPORTS, READ, *cells]))
        with check_file(file_request(path, None, None), Sandbox(), **options) as checked:
            return checked

    return check


@pytest.fixture
def variants(monkeypatch):
    """The variants that were asked for."""
    asked = []
    run = reruns.Reruns.run
    monkeypatch.setattr(reruns.Reruns, "run", lambda self, variant: asked.append(variant) or run(self, variant))
    return asked


def of_check(checked, check):
    return [finding for finding in checked.findings if finding.check == check]


def plain_score(folder, monkeypatch, *cells):
    monkeypatch.chdir(folder)
    names = {}
    exec("\n".join([IMPORTS, READ, *cells]), names)
    return names["score"]


def test_a_refit_is_measured_and_fixed_by_one_run(check, variants, tmp_path, monkeypatch):
    seen = []
    checked = check(SPLIT, REFIT, FIT, SCORE, measures=True, on_result=lambda result: seen.append(len(variants)))
    [finding] = checked.fixable
    fixed = checked.fix()

    honest = REFIT.replace("fit_transform(X_test)", "transform(X_test)")
    assert (finding.check, finding.state, finding.cell, finding.line) == ("refitted_on_test", "failed", 4, 3)
    assert (fixed.cells, fixed.findings) == ({4: (REFIT, honest)}, (finding,))
    assert fixed.before.value == pytest.approx(plain_score(tmp_path, monkeypatch, SPLIT, REFIT, FIT, SCORE))
    assert fixed.after.value == finding.honest_value
    assert fixed.after.value == pytest.approx(plain_score(tmp_path, monkeypatch, SPLIT, honest, FIT, SCORE))
    assert (seen, len(variants)) == ([0], 1)


def test_an_honest_seeded_file_needs_no_further_run(check, variants):
    checked = check(SPLIT, FIT, SCORE, measures=True)
    assert (variants, checked.fixable, checked.fix(), checked.reruns) == ([], (), None, None)


def test_fixes_combine_across_cells_and_modules_without_the_data_or_a_write(check, tmp_path):
    steps = "def scale(scaler, train, test):\n    return scaler.fit_transform(train), scaler.fit_transform(test)\n"
    (tmp_path / "steps.py").write_text(steps)
    checked = check(
        SPLIT.replace(", random_state=0", ""),
        "from steps import scale\nX_train, X_test = scale(MinMaxScaler(), X_train, X_test)",
        "%time model = RandomForestRegressor(5).fit(X_train, y_train)",
        f"{SCORE}\ndf.to_csv('copy.csv')\n!touch touched",
        measures=True,
    )
    (tmp_path / "rows.csv").unlink()
    fixed = checked.fix()

    places = [(finding.check, finding.file, finding.cell) for finding in fixed.findings]
    assert places == [("refitted_on_test", "steps.py", None), *(("repeatable", "model.ipynb", cell) for cell in (3, 5))]
    assert fixed.modules == {"steps.py": (steps, steps.replace("fit_transform(test)", "transform(test)"))}
    assert fixed.cells[5].new == "%time model = RandomForestRegressor(5, random_state=42).fit(X_train, y_train)"
    assert sorted(path.name for path in tmp_path.iterdir()) == ["model.ipynb", "steps.py"]


def test_a_fix_that_breaks_a_later_line_is_not_offered(check):
    checked = check(SPLIT, REFIT, FIT, SCORE, "assert X_test.min() == 0")
    assert checked.fixable
    assert (checked.fix(), checked.fixable) == (None, ())


def test_a_scaler_above_the_split_is_measured(check, tmp_path, monkeypatch):
    checked = check("X = StandardScaler().fit_transform(X)", SPLIT, FIT, SCORE, measures=True)
    [finding] = of_check(checked, "fitted_before_split")
    scale = "scaler = StandardScaler().fit(X_train)\nX_train, X_test = map(scaler.transform, [X_train, X_test])"
    assert (finding.state, finding.cell) == ("passed", 3)
    assert finding.honest_value == pytest.approx(plain_score(tmp_path, monkeypatch, SPLIT, scale, FIT, SCORE))


def test_a_scaler_that_gains_from_the_test_rows_is_warned_of_until_it_is_fitted_on_the_others(check):
    rise = "X, y = X.loc[y.sort_values().index].assign(b=y.sort_values().rank()), y.sort_values()"
    split = SPLIT.replace("random_state=0", "shuffle=False")
    early = check(rise, "X = MinMaxScaler(clip=True).fit_transform(X.assign(a=0))", split, FIT, SCORE, measures=True)
    [finding] = of_check(early, "fitted_before_split")
    assert (finding.state, finding.cell) == ("warned", 4)
    assert finding.honest_value > early.result.score.value

    scale = "scaler = MinMaxScaler().fit(X_train)\nX_train, X_test = map(scaler.transform, [X_train, X_test])"
    assert all(finding.is_routine for finding in of_check(check(rise, split, scale, FIT, SCORE), "fitted_before_split"))


def test_a_fix_neither_downloads_nor_uploads_again(check, tmp_path):
    asked = []

    class Handler(SimpleHTTPRequestHandler):
        def do_GET(self):
            asked.append(self.path)
            self.directory = str(tmp_path)
            super().do_GET()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}/"
        upload = f"from urllib.request import urlopen\nanswer = urlopen('{url}?score')\nanswer.status"
        fixed = check(READ.replace("rows.csv", url + "rows.csv"), SPLIT, REFIT, FIT, SCORE, upload).fix()
        server.shutdown()

    assert (list(fixed.cells), asked) == ([5], ["/rows.csv", "/?score"])


def test_a_variant_of_a_file_that_fits_no_study_gets_other_seeds_and_texts(check):
    cells = ["X_train = X_test = X.sample(50)\ny_train = y_test = y[X_test.index]", FIT, SCORE]
    checked = check(*cells, will_rerun=True)
    texts = checked.request.file.texts
    original = checked.result.score.value

    assert isinstance(checked.study, Refused)
    assert checked.reruns.run(Variant()).score.value == original
    assert checked.reruns.run(Variant(seed=1, purpose="score")).score.value != original
    with pytest.raises(Refused, match="ZeroDivisionError"):
        checked.reruns.run(Variant({**texts, 4: "1 / 0"}))


def test_without_a_sandbox_nothing_runs_again_until_the_user_agrees(check, monkeypatch):
    for module in (reruns, first_stage):
        monkeypatch.setattr(module, "obstacle", lambda: "this is no Linux; use Linux")
    checked = check(SPLIT, REFIT, "model = RandomForestRegressor(5).fit(X_train, y_train)", SCORE, measures=True)

    assert [finding.state for finding in of_check(checked, "repeatable")] == ["not_run"]
    assert [finding.honest_value for finding in checked.fixable] == [None]
    with pytest.raises(Refused) as refused:
        checked.fix()
    assert refused.value.rule == "sandbox"
    checked.allow_unconfined()
    checked.measure()
    assert [finding.state for finding in of_check(checked, "repeatable")] == ["warned"]
    assert of_check(checked, "refitted_on_test")[0].honest_value is not None


def test_a_silenced_leak_is_counted_and_still_reaches_the_study(check, variants):
    checked = check(SPLIT, REFIT + "  # hexdag: ignore[overlap, refitted_on_test]", FIT, SCORE, measures=True)
    assert (of_check(checked, "refitted_on_test"), checked.ignored, checked.fixable, variants) == ([], 1, (), [])
    assert "refitted_on_test" in [
        finding.check for finding in checked.planned().plan.findings if finding.effect == "leak"
    ]
