"""The preview of each kind of result is right, bounded and plain data."""

from __future__ import annotations

import base64
import datetime
import io
import json
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np
import pytest

from hexdag_lab.serialization import preview, values
from hexdag_lab.serialization.preview import Preview, parts_of, preview_of
from hexdag_lab.views.model.node_panel import shown_as_data

ID = 1234567890123456789


@pytest.fixture
def pd():
    return pytest.importorskip("pandas")


@pytest.fixture
def sales(pd):
    return pd.DataFrame({"city": ["Oslo", "Rome", "Rome"], "year": [2024, 2024, 2025], "price": [1.0, 2.0, 4.0]})


def shown(value: Any) -> Preview:
    """The preview as a reader gets it, which is never through a pickle."""
    kept = values.encode(preview_of(value)._replace(metrics={})._asdict())
    assert kept.codec == "json"
    return Preview(**values.decode(kept, kept.inline))


def html(value: Any) -> str:
    return shown(value)._repr_mimebundle_()["text/html"]


def photo(mode="RGB", size=(640, 480)):
    from PIL import Image

    return Image.fromarray(np.random.default_rng(1).integers(0, 255, (*size[::-1], 3), dtype="uint8")).convert(mode)


def picture(found: Preview):
    from PIL import Image

    data = base64.b64decode(found.data["base64"])
    assert len(data) <= 256 * 1024
    return Image.open(io.BytesIO(data), formats=["PNG"])


def test_rows_have_their_labels(sales):
    assert shown(sales.groupby("city")[["price"]].mean()).data["index"] == {
        "names": ["city"],
        "rows": [["Oslo"], ["Rome"]],
    }
    assert shown(sales.groupby(["city", "year"]).sum()).data["index"]["rows"][2] == ["Rome", 2025]
    assert shown(sales[1:]).data["index"]["rows"] == [[1], [2]]
    assert "<th>std</th>" in html(sales.describe())
    assert "<th>Rome</th><td>2</td>" in html(sales["city"].value_counts())
    assert "index" not in shown(sales).data


def test_columns_may_have_levels_or_the_same_name(pd, sales):
    assert shown(sales.groupby("city").agg({"price": ["min", "max"]})).text == "2 x 2: price / min, price / max"
    twice = shown(pd.DataFrame([[1, "x"]], columns=["a", "a"])).data
    assert ([column["name"] for column in twice["columns"]], twice["rows"]) == (["a", "a"], [[1, "x"]])
    pa = pytest.importorskip("pyarrow")
    assert shown(pa.table([[1], ["x"]], names=["a", "a"])).data["rows"] == [[1, "x"]]


@pytest.mark.parametrize("library", ["nullable", "arrow-backed", "polars", "table", "batch"])
def test_each_library_gives_ranges_missing_values_and_exact_integers(pd, library):
    import polars as pl
    import pyarrow as pa

    days = [datetime.date(2026, 3, 1), None, datetime.date(2026, 1, 1)]
    table = pa.table({"id": [ID, None, 1], "x": [0.5, 1.5, None], "day": days, "word": ["a", None, None]})
    value = {
        "nullable": lambda: table.to_pandas(types_mapper={pa.int64(): pd.Int64Dtype()}.get, date_as_object=False),
        "arrow-backed": lambda: table.to_pandas(types_mapper=pd.ArrowDtype),
        "polars": lambda: pl.from_arrow(table),
        "table": lambda: table,
        "batch": lambda: table.to_batches()[0],
    }[library]()
    data = shown(value).data
    ids, x, day, _ = data["columns"]
    assert [column["missing"] for column in data["columns"]] == [1, 1, 1, 2]
    assert (ids["min"], ids["max"], x["min"], x["max"], day["min"][:10]) == (1, ID, 0.5, 1.5, "2026-01-01")
    assert data["rows"][0][:2] == [ID, 0.5]
    assert f"<td>{ID}</td>" in html(value)
    assert "2 missing" in html(value)


def test_a_browser_gets_long_integers_as_text(pd):
    def in_a_browser(value):
        return json.loads(json.dumps(shown_as_data(shown(value))), parse_int=float)["data"]

    frame = pd.DataFrame({"id": [ID], "x": [0.5]}, index=[-ID])
    data = in_a_browser(frame)
    assert (data["rows"], data["index"]["rows"]) == ([[str(ID), 0.5]], [[str(-ID)]])
    assert data["columns"][0]["max"] == in_a_browser(ID) == in_a_browser(np.int64(ID)) == str(ID)
    assert in_a_browser({"a": frame})["parts"][0]["data"] == data


def test_a_subclass_is_shown_like_its_base(pd, sales):
    class Sales(pd.DataFrame):
        pass

    assert shown(Sales(sales)) == shown(sales)
    masked = shown(np.ma.array([1, 99, 3], mask=[0, 1, 0])).data
    assert masked["columns"] == [{"name": "array", "type": "int64", "missing": 1, "min": 1, "max": 3}]
    assert masked["rows"] == [[1, "--", 3]]


def test_an_array_of_dates_shows_dates():
    assert shown(np.array(["2026-01-02"], "datetime64[ns]")).data["rows"][0][0].startswith("2026-01-02")


def test_a_column_that_fails_does_not_cost_the_table(pd, sales, monkeypatch):
    class Mute:
        def __str__(self):
            raise ValueError

    def fail(self):
        raise TypeError

    monkeypatch.setattr(pd.Series, "isna", fail)
    data = shown(sales.assign(odd=Mute(), half=pd.Series(["\udc80"] * 3, dtype=object))).data
    assert data["rows"][0] == ["Oslo", 2024, 1.0, "<Mute>", "?"]
    assert data["columns"][2]["max"] == 4.0


def test_a_table_of_long_texts_loses_rows_and_stays_a_table(pd):
    found = shown(pd.DataFrame([["😀" * 100] * 40] * 20, index=list("abcdefghijklmnopqrst")))
    assert preview.size_of(found) <= 64 * 1024
    assert len(found.data["rows"]) == len(found.data["index"]["rows"]) == 5


def test_xarray_has_its_coordinates_and_is_not_computed():
    import dask.array
    import xarray as xr

    heat = xr.DataArray([[1.0, np.nan], [3.0, 4.0]], {"city": ["Oslo", "Rome"], "year": [2024, 2025]}, name="heat")
    found = shown(heat)
    assert found.text == "2 x 2 (city, year): heat"
    assert (found.data["index"]["rows"][2], found.data["rows"][2]) == (["Rome", 2024], [3.0])
    assert found.data["columns"] == [{"name": "heat", "type": "float64", "missing": 1, "min": 1.0, "max": 4.0}]
    lazy = dask.array.from_delayed(dask.delayed(lambda: pytest.fail("it was computed"))(), (2,), float)
    assert shown(xr.Dataset({"heat": heat, "size": ("city", [7, 8]), "rain": ("year", lazy)})).data["rows"][2] == [
        3.0,
        8,
        "…",
    ]


def test_a_container_of_frames_is_shown_part_by_part(sales):
    class Split(NamedTuple):
        train: Any
        test: Any

    @dataclass
    class Data:
        train: Any
        test: Any

    for value in ({"train": sales, "test": sales[:1]}, Split(sales, sales[:1]), Data(sales, sales[:1])):
        assert parts_of(shown(value)) == [("train", shown(sales)), ("test", shown(sales[:1]))]
    assert shown((sales, 0.5)).text == "0: 3 x 3: city, year, price\n1: 0.5"
    assert html({"<b>": {"inner": sales}}).count("<table>") == 1
    assert "&lt;b&gt;" in html({"<b>": sales})
    assert shown([sales] * 1000).text.endswith("and 988 more")


def test_a_part_that_fails_costs_no_other(sales):
    class Mute:
        def __repr__(self):
            raise SystemExit("no words")

    assert shown((sales, Mute())).text == "0: 3 x 3: city, year, price\n1: no preview: SystemExit: no words"


@pytest.mark.parametrize("mode", ["RGB", "CMYK", "P", "F", "I"])
def test_a_photo_is_scaled_to_fit(mode):
    image = photo(mode)
    width, height = picture(shown(image)).size
    assert (width > 200, width / height) == (True, pytest.approx(4 / 3, abs=0.02))
    assert image.size == (640, 480)


def test_a_small_picture_stays_as_it_is_and_a_jpeg_is_converted():
    from IPython.display import Image

    small, out = photo(size=(20, 10)), io.BytesIO()
    assert picture(shown(small)).tobytes() == small.tobytes()
    small.save(out, format="jpeg")
    assert picture(shown(Image(out.getvalue()))).size == (20, 10)


def test_several_photos_share_the_room():
    found = shown([photo(size=(300, 200))] * 4)
    assert [part.kind for _, part in parts_of(found)] == ["image"] * 4
    assert preview.size_of(found) <= (256 + 64) * 1024


@pytest.mark.slow
def test_charts_show_themselves_in_a_cell(sales):
    import altair as alt
    import plotly.graph_objects as go

    bundle = shown(go.Figure(go.Bar(y=[1, 2])))._repr_mimebundle_()
    assert bundle["application/vnd.plotly.v1+json"]["data"][0]["y"] == [1, 2]
    assert shown(alt.Chart(sales).mark_bar().encode(x="city")).data["specification"]["mark"] == {"type": "bar"}
    assert shown(go.Figure(go.Bar(y=list(range(50_000))))).text.endswith("too large for a preview)")


def test_a_table_of_an_earlier_release_still_shows():
    old = Preview("table", "1 x 1: a", {"shape": [1, 1], "columns": [{"name": "a", "type": "int64"}], "rows": [[ID]]})
    assert f"<td>{ID}</td>" in old._repr_mimebundle_()["text/html"]
    assert shown_as_data(old)["data"]["rows"] == [[str(ID)]]


@pytest.mark.slow
def test_a_grid_of_seaborn_is_a_picture():
    import seaborn

    assert preview_of(seaborn.relplot(x=[1, 2], y=[2, 1])).kind == "image"


def test_a_huge_table_is_not_read_for_its_ranges(monkeypatch):
    import pandas as pd

    monkeypatch.setattr("hexdag_lab.serialization.preview_tables.MOST_CELLS", 6)
    for make in (np.asarray, pd.DataFrame):
        small, huge = (preview_of(make(np.ones((rows, 2)))).data for rows in (3, 4))
        assert "max" in small["columns"][0]
        assert "max" not in huge["columns"][0]
        assert huge["rows"][0] == [1, 1]


class Bundled:
    def __init__(self, bundle: Any) -> None:
        self.bundle = bundle

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        return self.bundle() if callable(self.bundle) else self.bundle


@pytest.mark.parametrize("form", ["png", "jpeg"])
@pytest.mark.parametrize("encoded", [bytes, lambda data: base64.b64encode(data).decode()])
def test_the_picture_of_a_mime_bundle(form, encoded):
    image, file = pytest.importorskip("PIL.Image"), io.BytesIO()
    image.new("RGB", (3, 2)).save(file, form)
    value = Bundled(({"text/html": "<b>", f"image/{form}": encoded(file.getvalue())}, {"metadata": 1}))
    shown = preview_of(value)
    assert (shown.kind, image.open(io.BytesIO(base64.b64decode(shown.data["base64"]))).size) == ("image", (3, 2))
    assert [part.kind for _, part in parts_of(preview_of({"plot": value}))] == ["image"]


def test_the_chart_or_the_text_of_a_mime_bundle_but_not_its_html():
    chart = preview_of(Bundled({"application/vnd.vegalite.v6+json": {"mark": "bar"}}))
    assert (chart.kind, chart.data) == ("chart", {"type": "vega-lite", "specification": {"mark": "bar"}})
    text = preview_of(Bundled({"text/plain": "\x1b[1m3 folds", "text/html": "<script>"}))
    assert (text.kind, text.text) == ("text", "3 folds")
    assert "script" not in json.dumps(text.data)


@pytest.mark.parametrize("bundle", [None, {}, {"text/html": "<b>"}, "no dict", lambda: 1 / 0])
def test_a_mime_bundle_with_nothing_to_use_leaves_the_repr(bundle):
    value = Bundled(bundle)
    assert preview_of(value).text == repr(value)
