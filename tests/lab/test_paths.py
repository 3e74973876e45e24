"""An argument for a path or a URL takes any `PathLike`, or says what it takes."""

from pathlib import Path

import pytest

import hexdag_lab as hx


class Place:
    """A path that is no `Path`."""

    def __init__(self, text):
        self._text = text

    def __fspath__(self):
        return self._text


@pytest.fixture(params=[Path, Place])
def path(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return request.param


def test_a_path_as_the_store_is_a_sqlite_file(path, tmp_path):
    blobs = path("large")
    with hx.Lab("inline", path("here/lab.db"), blobs=blobs) as lab:
        assert lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)), run_id="r").wait(20) == {"one": 1}
        assert hx.Lab("inline", path(f"{tmp_path}/here/lab.db"), blobs=blobs) is lab
    with hx.Lab("inline", "sqlite:///here/lab.db") as lab:
        assert lab.attach("r").result("one") == 1


@pytest.mark.parametrize(
    ("call", "error", "text"),
    [
        (lambda path: hx.Lab("inline", path(".")), ValueError, "names the folder .; name a file in it"),
        (lambda path: hx.Lab("inline", path("redis://:secret@host")), ValueError, "pass the URL as a string$"),
        (lambda path: hx.Lab("inline", None), TypeError, "store= takes a URL, the path of a SQLite file or a store"),
        (lambda path: hx.Lab(path("scheduler.json"), "memory://"), ValueError, "a scheduler address"),
        (lambda path: hx.Lab(regions={"eu": path("eu.json")}, store="memory://"), ValueError, "a scheduler address"),
        (lambda path: hx.Endpoint("qwen", url=path("model")), hx.SchemaError, "url must point to"),
        (lambda path: hx.Webhook(path("hook"), secret="HOOK"), hx.SchemaError, "'https://host/path'"),
        (lambda path: hx.Dag.from_json(path("dag.json")), hx.SchemaError, r"path.read_text\(\)"),
    ],
)
def test_a_path_that_cannot_serve_is_refused_with_the_fix(path, tmp_path, call, error, text):
    with pytest.raises(error, match=text):
        call(path)
    assert list(tmp_path.iterdir()) == []
