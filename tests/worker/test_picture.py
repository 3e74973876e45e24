"""`hx.Picture`: made from a figure, shown, saved, and stored without a pickle."""

import pickle

import pytest

import hexdag_lab as hx
from hexdag_lab.serialization import plain, values
from hexdag_lab.serialization.preview import preview_of


def axes():
    from matplotlib.figure import Figure

    bars = Figure(figsize=(2, 1)).subplots()
    bars.bar(["a", "b"], [1, 2])
    return bars


@pytest.fixture(scope="module")
def picture():
    return hx.Picture.from_figure(axes().figure)


def test_equal_figures_and_their_axes_give_equal_pictures(picture):
    assert hx.Picture.from_figure(axes()) == picture == pickle.loads(pickle.dumps(picture))


def test_it_shows_itself_in_a_notebook_and_in_a_preview(picture):
    from IPython.core.formatters import DisplayFormatter

    bundle, _ = DisplayFormatter().format(picture)
    assert "image/png" in bundle
    assert len(bundle["text/plain"]) < 40
    assert preview_of(picture).kind == "image"
    assert [part["kind"] for part in preview_of({"chart": picture}).data["parts"]] == ["image"]


@pytest.mark.parametrize(("name", "file_format"), [("a.png", "PNG"), ("a", "PNG"), ("a.jpg", "JPEG")])
def test_it_is_saved_in_the_format_of_the_suffix(picture, tmp_path, name, file_format):
    from PIL import Image

    picture.save(tmp_path / name)
    with Image.open(tmp_path / name) as saved:
        assert saved.format == file_format


def test_it_is_stored_as_plain_data(picture):
    for value in (picture, {"charts": [picture], "title": "Sales"}):
        codec, data = values.serialize(value)
        assert (codec, values.deserialize(codec, data)) == ("plain", value)


def test_stored_bytes_that_are_no_png_file_are_refused(picture):
    with pytest.raises(hx.SchemaError, match="not valid plain data"):
        plain.loads(plain.dumps(picture).replace(b"IHDR", b"<svg"))


def test_a_node_returns_it_and_the_next_one_gets_it(picture, pool):
    def chart():
        return picture

    def size(chart):
        return len(chart.png)

    with hx.Lab(pool=pool, store="memory://") as lab:
        run = lab.start(hx.Dag.of(chart, size))
        assert dict(run.wait(120)) == {"chart": picture, "size": len(picture.png)}
        assert run.state.nodes["chart"].result.codec == "plain"


@pytest.mark.parametrize(
    ("make", "fix"),
    [
        (lambda: hx.Picture("chart.png"), "read_bytes"),
        (lambda: hx.Picture(b"GIF89a"), "as PNG"),
        (lambda: hx.Picture.from_figure([1, 2]), "plt.gcf"),
    ],
)
def test_anything_else_is_refused_with_the_fix(make, fix):
    with pytest.raises(hx.SchemaError, match=fix):
        make()
