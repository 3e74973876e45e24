"""Which run is a notebook's own, who holds a run, and which leaders a notebook replaces."""

import shutil
from pathlib import Path
from types import SimpleNamespace

import nbformat
import pytest

import hexdag_lab as hx
from hexdag_lab.lab.connection.succession import Succession
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.notebook import headless
from hexdag_lab.lab.notebook.follower import NotebookClaim
from hexdag_lab.lab.notebook.own_run import own_run
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.leader.leader_lease import LeaderLease
from hexdag_lab.runtime.process_ids import owner_id
from hexdag_lab.runtime.stores import open_store


def written(path, *sources):
    path.parent.mkdir(parents=True, exist_ok=True)
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(s) for s in sources or ("a", "b")]), path)
    return path


def run_of(notebook, folder=None):
    with hx.Lab(pool="inline", store=f"sqlite:///{folder or notebook.parent}/.hexdag/lab.db") as lab:
        return own_run(connection_of(lab), SimpleNamespace(user_ns={"__vsc_ipynb_file__": str(notebook)}))


def test_notebooks_with_like_names_have_runs_of_their_own(tmp_path):
    books = [written(tmp_path / name) for name in ("2024/my report.ipynb", "2025/my report.ipynb", "my-report.ipynb")]
    for _ in range(2):
        assert [run_of(book, tmp_path) for book in books] == ["my-report", "my-report-2", "my-report-3"]


def test_a_renamed_notebook_keeps_its_run_and_a_new_one_with_its_old_name_gets_another(tmp_path):
    first = written(tmp_path / "Untitled.ipynb")
    assert run_of(first) == "Untitled"
    renamed = first.rename(tmp_path / "sales.ipynb")
    assert run_of(first) == "Untitled", "its kernel still has the old name"
    assert run_of(written(first)) == "Untitled-2"
    assert (run_of(renamed), run_of(first)) == ("Untitled", "Untitled-2")


def test_a_copy_of_a_notebook_gets_its_own_run_and_a_notebook_that_is_written_anew_keeps_it(tmp_path):
    assert run_of(book := written(tmp_path / "sales.ipynb")) == "sales"
    assert run_of(written(book)) == "sales"
    assert run_of(Path(shutil.copy(book, tmp_path / "sales-Copy1.ipynb"))) == "sales-Copy1"


def test_a_notebook_keeps_its_run_in_a_renamed_or_copied_folder(tmp_path):
    assert run_of(written(tmp_path / "old/sales.ipynb")) == "sales"
    shutil.copytree(tmp_path / "old", tmp_path / "copy")
    (tmp_path / "old").rename(tmp_path / "new")
    assert [run_of(tmp_path / folder / "sales.ipynb") for folder in ("new", "copy")] == ["sales", "sales"]


@pytest.mark.parametrize(
    ("command", "found"),
    [
        ("python bin/jupyter-nbconvert --execute a.ipynb --output b.ipynb", "a.ipynb"),
        ("python -m nbconvert --execute --to html b", "b.ipynb"),
        ("python bin/jupyter-execute other.ipynb a.ipynb", "a.ipynb"),
        ("python bin/papermill b.ipynb a.ipynb -p x 1", "b.ipynb"),
        ("python bin/jupyter-nbconvert --execute *.ipynb", ""),
        ("python build.py", ""),
    ],
)
def test_the_executed_notebook_is_known_only_if_it_can_be_told_from_others(command, found, tmp_path, monkeypatch):
    for name, first in (("a", "lab.live()"), ("b", "lab.live()"), ("other", "print()")):
        written(tmp_path / f"{name}.ipynb", first, name)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(headless, "_command", lambda: (command.split(), [str(tmp_path)]))
    shell = SimpleNamespace(history_manager=SimpleNamespace(input_hist_raw=["", "# Parameters\nx = 1", "lab.live()"]))
    assert Path(headless.executed_notebook.__wrapped__(shell)).name == found


@pytest.fixture
def connection():
    with hx.Lab(pool="inline", store="memory://") as lab:
        yield connection_of(lab)


@pytest.mark.parametrize("name", [b"/home/dana/old.ipynb", b"123"])
def test_the_record_of_an_earlier_release_holds_nothing(connection, name):
    connection.in_store(lambda store: store.commit(puts={store_schema.follower("r"): name}))
    assert NotebookClaim(connection, "r", "new.ipynb", take_over=False).lost_to() == ""


def test_a_claim_is_refused_taken_over_and_free_again_after_its_release(connection):
    one = NotebookClaim(connection, "r", "one.ipynb", take_over=False)
    with pytest.raises(hx.Refused, match=r"the notebook one\.ipynb already follows run r"):
        NotebookClaim(connection, "r", "two.ipynb", take_over=False)
    two = NotebookClaim(connection, "r", "two.ipynb", take_over=True)
    assert (one.lost_to(), two.lost_to()) == ("two.ipynb", "")
    two.release(), two.release()
    assert one.lost_to() == ""


@pytest.mark.parametrize(
    ("owner", "closes", "replaced"),
    [
        (owner_id(), True, True),
        (f"{owner_id()}:1:brief", True, True),
        (f"{owner_id()}:1:service:brief", True, False),
        (owner_id(), False, False),
        ("far:1:1:1", False, True),
        ("far:1:1:1" + store_schema.SERVICE, True, False),
    ],
    ids=[
        "closed",
        "brief",
        "brief after a service",
        "alive here and late with its lease",
        "silent on another host",
        "a service",
    ],
)
def test_a_notebook_replaces_only_a_leader_that_has_left_for_good(connection, owner, closes, replaced):
    taken = []

    async def take_lead():
        taken.append(True)

    async def scenario():
        async with open_store("memory://") as store:
            lead = LeaderLease(store, owner)
            assert await lead.take()
            await (lead.give_back() if closes else store.release(lead.lease))
            await Succession(store, "dana", client=lambda: connection.client, take_lead=take_lead).check()

    connection.run(scenario())
    assert bool(taken) == replaced
