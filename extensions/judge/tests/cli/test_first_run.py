"""`hexdag-lab improve` while the file first runs: its progress, a second command, and kill -9."""

import psutil

from extensions.judge.tests.plain_files.samples import write_notebook
from tests.cli.conftest import until
from tests.worker.sandbox.confined import MARKS, is_gone

pytestmark = MARKS

WAITS = "import signal\nsignal.pause()"
ERASE_LINE = b"\r\x1b[2K"


def test_progress_redraws_one_line_and_her_escape_codes_do_nothing(shell):
    path = write_notebook(shell.home, ["print('\\x1b[2J')", WAITS], name="a\x1b[2J.ipynb")
    shell.environment["COLUMNS"] = "80"
    terminal = shell.on_terminal("improve", path.name, "--check", lines=25)
    terminal.wait_for("cell [2]")
    assert terminal.raw.count(ERASE_LINE) > 1
    assert "\n" not in terminal.shown
    assert max(len(frame) for frame in terminal.shown.split("\r")) <= 80
    assert "Running a.ipynb: cell [2]" in terminal.shown
    assert b"\x1b[2J" not in terminal.raw


def test_a_second_command_is_refused_at_once_and_a_killed_one_leaves_nothing(shell, tmp_path_factory, monkeypatch):
    temporary = tmp_path_factory.mktemp("temporary")
    shell.environment["TMPDIR"] = str(temporary)
    monkeypatch.setattr("tempfile.tempdir", str(temporary))
    write_notebook(shell.home, ["import shutil\nshutil.move('rows.csv', 'moved.csv')", WAITS])
    (shell.home / "other.py").write_text("raise ValueError('it has run')\n")
    before = set(shell.home.iterdir())
    first = shell.start("improve", "circle.ipynb", "--yes")
    until(lambda: any(temporary.rglob("moved.csv")), 100, every=0.2)

    assert "another `hexdag-lab improve` is running" in shell("improve", "other.py", "--yes", code=2)

    children = psutil.Process(first.pid).children(recursive=True)
    first.kill()
    first.wait()
    until(lambda: all(is_gone(child.pid) for child in children))
    assert "it has run" in shell("improve", "other.py", "--yes", code=2)
    assert list(temporary.iterdir()) == []
    assert set(shell.home.iterdir()) == before
