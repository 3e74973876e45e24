"""A notebook in an IPython shell of this process."""

import atexit
import warnings

import pytest
from IPython.core.interactiveshell import InteractiveShell
from traitlets.config import Config

import hexdag_lab as hx
from hexdag_lab.lab.notebook import live_graph


class Notebook:
    """Cells, and what they print."""

    def __init__(self, capsys):
        self._capsys = capsys
        self.restart()

    def restart(self):
        InteractiveShell.clear_instance()
        self.shell = InteractiveShell.instance(config=Config({"HistoryManager": {"enabled": False}}))
        atexit.unregister(self.shell.atexit_operations)  # a full garbage collection for each shell
        self.cell("import hexdag_lab as hx")

    def open(self, follow="", **lab):
        given = "".join(f", {name}={value}" for name, value in lab.items())
        self.cell(f"lab = hx.Lab(pool='inline', store='memory://', owner='dana'{given})")
        self.cell(f"run = lab.start(hx.Dag.of(), run_id='r').follow({follow})")
        return self

    def live(self, arguments=""):
        """Open the lab in the working folder, which a restart finds again."""
        return self.cell(f"lab = hx.Lab(pool='inline', owner='dana')\nrun = lab.live('r', {arguments})", "first")

    def cell(self, code, cell_id=None):
        done = self.shell.run_cell(code, store_history=True, cell_id=cell_id)
        done.raise_error()
        return self._capsys.readouterr().out

    def cells(self, *cells):
        return "".join(self.cell(code) for code in cells)

    def get(self, expression):
        """A value that is not outdated."""
        value, warned = self.read(expression)
        assert warned == ""
        return value

    def read(self, expression):
        """A value, and the text of the warning that it is outdated."""
        with warnings.catch_warnings(record=True) as warned:
            warnings.simplefilter("always")
            value = self.shell.ev(expression)
        return value, "\n".join(str(one.message) for one in warned if one.category is hx.StaleWarning)

    def attempts(self):
        return {name: rec.started for name, rec in self.get("run").state.nodes.items()}

    def close(self):
        self.cell("if 'lab' in globals():\n    lab.close()")


@pytest.fixture
def notebook(capsys, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / "work.ipynb"))
    monkeypatch.setattr(live_graph, "IDLE", 60.0)  # only what a cell asks for counts
    made = Notebook(capsys)
    yield made
    made.close()
    InteractiveShell.clear_instance()
