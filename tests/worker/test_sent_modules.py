"""The user's modules reach a worker that has none of their files."""

from __future__ import annotations

import importlib
import inspect
import shutil
import sys
from collections.abc import Callable, Iterator
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.pickling import module_files, pickler
from hexdag_lab.pickling.sent_modules import sent_modules
from hexdag_lab.pickling.ship import LoadedCode, modules_in, pack, source_in, unpack

LOCKED = """
from __future__ import annotations
import dataclasses, threading
from .util import double
LOCK = threading.Lock()
@dataclasses.dataclass
class Model:
    n: int
    def predict(self):
        with LOCK:
            return double(self.n)
"""
FILES = {
    "mylib/__init__.py": "",
    "mylib/util.py": "calls = []\ndef double(n):\n    return 2 * n\n",
    "mylib/locked.py": LOCKED,
    "mylib/ping.py": "from . import pong\nWORD = 'ping'\n",
    "mylib/pong.py": "from . import ping\ndef word():\n    return ping.WORD\n",
    "mylib/unused.py": "PASSWORD = 'x'\n",
    "folder/helper.py": "def half(n):\n    return n // 2\n",
}
Pack = Callable[..., bytes]


@pytest.fixture
def packed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Pack]:
    """Packs the function `step` of a project, and then removes the project, as if this were another machine."""
    monkeypatch.syspath_prepend(tmp_path / "project")
    monkeypatch.setattr(sys, "dont_write_bytecode", True)

    def forget() -> None:
        shutil.rmtree(tmp_path / "project", ignore_errors=True)
        for name in [name for name in sys.modules if name.partition(".")[0] in ("mylib", "folder", "steps")]:
            del sys.modules[name]
        importlib.invalidate_caches()

    def make(text: str, files: dict[str, str] | None = None) -> bytes:
        for name, content in {**FILES, "steps.py": text, **(files or {})}.items():
            (file := tmp_path / "project" / name).parent.mkdir(parents=True, exist_ok=True)
            file.write_text(content)
        importlib.invalidate_caches()
        data = pack(hx.NodeSpec("n", importlib.import_module("steps").step))
        forget()
        return data

    yield make
    forget()


def loaded(data: bytes, run: str = "run") -> Callable[..., Any]:
    with sent_modules(run, modules_in(data)):
        return LoadedCode(*unpack(data, sha256(data).hexdigest())).fn


@pytest.mark.parametrize(
    "text",
    [
        "import mylib.util\ndef step(): return mylib.util.double(2)",
        "import mylib.util, mylib.locked\ndef step(): return mylib.util.double(2)",
        "import folder.helper\ndef step(): return folder.helper.half(8)",
        "from mylib import locked\ndef step(): return locked.Model(2).predict()",
        "from mylib.locked import Model\ndef step(): return Model(2).predict()",
        "def step():\n    from mylib.util import double\n    return double(2)",
        "def step():\n    import mylib.util as u, json\n    return u.double(json.loads('2'))",
        "def step():\n    from folder import helper\n    return helper.half(8)",
        "def step():\n    from mylib import ping\n    return len(ping.pong.word())",
        "def step():\n    def inner():\n        import mylib.locked\n        return mylib.locked.Model(2)\n"
        "    return inner().predict()",
        "class A:\n    def get(self):\n        from mylib import util\n        return util.double(2)\n"
        "def step(): return A().get()",
    ],
)
def test_each_way_to_import_works_without_the_files(packed: Pack, text: str) -> None:
    assert loaded(packed(text))() == 4
    assert not {"mylib", "folder"} & sys.modules.keys()


def test_only_imported_files_are_sent_and_the_text_of_the_function_is_still_found(packed: Pack) -> None:
    text = "def step():\n    import numpy, mylib.locked\n"
    data = packed(text)
    assert list(module_files.loads(modules_in(data))) == ["mylib", "mylib.locked", "mylib.util"]
    assert source_in(data) == text
    assert modules_in(packed("from mylib.util import double\ndef step(): return double(2)")) == b""


def test_a_package_with_a_compiled_module_is_not_sent(packed: Pack) -> None:
    assert modules_in(packed("def step():\n    import mylib.util, mylib.fast", {"mylib/fast.so": ""})) == b""


def test_two_versions_of_a_module_run_side_by_side(packed: Pack) -> None:
    text = "def step():\n    from mylib.util import double\n    return double(2)"
    old, new = loaded(packed(text)), loaded(packed(text, {"mylib/util.py": "def double(n): return 'edited'"}))
    assert [old(), new(), old()] == [4, "edited", 4]


def test_each_run_has_its_own_globals(packed: Pack) -> None:
    data = packed("def step():\n    from mylib.util import calls\n    calls.append(1)\n    return len(calls)")
    first, same_run, other = loaded(data, "a"), loaded(data, "a"), loaded(data, "b")
    assert [first(), same_run(), other()] == [1, 2, 1]


def test_an_object_of_a_sent_class_can_be_read_by_any_node(packed: Pack) -> None:
    result = pickler.dumps(loaded(packed("def step():\n    from mylib.locked import Model\n    return Model(2)"))())
    with sent_modules("run", b""):
        assert pickler.loads(result).predict() == 4
    reader = packed("def step(model):\n    from mylib import locked, ping\n    return type(model) is locked.Model")
    with sent_modules("run", modules_in(reader)):
        assert loaded(reader)(pickler.loads(result))
    assert pickler.loads(result).predict() == 4


def test_a_traceback_has_the_line_of_a_sent_module(packed: Pack) -> None:
    step = loaded(packed("def step():\n    from mylib.util import double\n    return double(None)"))
    with pytest.raises(TypeError) as raised:
        step()
    assert inspect.getinnerframes(raised.tb)[-1].code_context == ["    return 2 * n\n"]
