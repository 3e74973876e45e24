"""A queue in a terminal, also while no process works on it."""

import subprocess
import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.case_files import read_cases
from hexdag_lab.cli.main import main
from tests.queues.queue_desk import graph
from tests.tools.conftest import book as book
from tests.tools.conftest import restartable as restartable
from tests.tools.desk import ME, PATIENCE

CSV = "id,text\n007,Zoë\n17.0,b\n"


@pytest.fixture
def command(tmp_path, capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.chdir(tmp_path)

    def run(line, code=0):
        assert main(["--store", f"sqlite:///{tmp_path}/lab.db", *line.split()]) == code
        return "".join(capsys.readouterr())

    return run


@pytest.mark.parametrize(
    "data",
    [
        CSV.replace("\n", "\r\n").encode("utf-8-sig"),
        CSV.replace(",", "\t").encode("utf-16"),
        f"\ufeff{CSV}".encode("utf-16-be"),
        f"\ufeff{CSV}\x1a".encode("utf-8-sig"),
        'sep=;\nTickets;;\n\n ID ;text;\n"007";Zoë;\n;;\n17.0;b;'.encode(),
        '{"id": "007", "text": "Zoë"}\n\n{"id": "17.0", "text": "b"}'.encode(),
    ],
)
def test_a_file_gives_the_same_cases_however_it_was_saved(tmp_path, data):
    (tmp_path / "cases").write_bytes(data)
    wanted = {"007": {"id": "007", "text": "Zoë"}, "17.0": {"id": "17.0", "text": "b"}}
    assert read_cases(tmp_path / "cases", ["id"]) == wanted


@pytest.mark.parametrize("encoding", ["cp1252", "cp850", "utf-16-le", "utf-32"])
def test_a_file_in_another_encoding_is_refused_until_that_is_named(tmp_path, encoding):
    (tmp_path / "cases").write_bytes(CSV.encode(encoding))
    with pytest.raises(hx.SchemaError, match="--encoding"):
        read_cases(tmp_path / "cases", ["id"])
    assert read_cases(tmp_path / "cases", ["id"], encoding)["007"]["text"] == "Zoë"


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (CSV.encode("cp1252"), "line 2: byte 0xeb is not UTF-8.*--encoding cp1252"),
        (b"\xef\xbb\xbfid\n1\n\xeb", "line 3: byte 0xeb is not UTF-8"),
        (CSV.encode("utf-16")[:-1], "is not UTF-16"),
        (b"id,text\n1,a\n,b\n", "line 3: its key is empty"),
        (b"id,text\n1,a\n1,b\n", "line 2 and line 3"),
        (b'id,text\n1,"a\n2,b\n', "line 2 has a misplaced quote"),
        (b"id,text\n1,a,b\n", "line 2 has 3 cells"),
        (b"id,text\n1,a\n(1 row)\n", "line 3 has only one cell"),
        (b"number,text\n1,a\n", "no header has 'id'"),
        (b'{"id": 17}\n{"id": 17.0}\n', "same key"),
        (b'{"id": 1}\n{"id": \n', "line 2"),
        (b"PK\x03\x04", "save it as CSV"),
    ],
)
def test_a_bad_file_is_refused_with_its_line(tmp_path, data, problem):
    (tmp_path / "cases").write_bytes(data)
    with pytest.raises(hx.SchemaError, match=problem):
        read_cases(tmp_path / "cases", ["id"])


def test_cases_that_are_added_without_a_leader_wait_for_one(restartable, command, tmp_path):
    desk = restartable.lab.queue("desk", graph())
    restartable.lab.close()
    add = f"add desk cases.csv --key id --by {ME}"
    (tmp_path / "cases.csv").write_text(CSV, "utf-8")
    assert "2 cases added" in command(add)
    assert "2 known already" in command(add)
    (tmp_path / "cases.csv").write_text("id,text\n7,a\n")
    assert "looks like 007" in command(add, code=2)
    assert "3 waiting" in command(f"{add} --exact-keys")
    assert list(restartable.restart(desk).wait(PATIENCE)["reply"]) == ["007", "17.0", "7"]


@pytest.mark.parametrize("key", ["Total", "Grand Total", "SUM:", "T\xa01", "\uff17"])
def test_a_key_that_a_spreadsheet_has_made_needs_to_be_confirmed(restartable, command, tmp_path, key):
    restartable.lab.queue("desk", graph()).add({"T 1": 0, "7": 0}, done=True)
    restartable.lab.close()
    add = f"add desk cases.csv --key id --by {ME}"
    (tmp_path / "cases.csv").write_text(f"id,amount\nTotal Ltd,40\n{key},40\n", "utf-8")
    assert "Total Ltd" not in command(add, code=2)
    assert "2 cases added" in command(f"{add} --exact-keys")


def test_cases_that_were_handled_before_are_recorded_and_never_run(restartable, command, tmp_path):
    restartable.lab.queue("desk", graph())
    restartable.lab.close()
    (tmp_path / "handled.csv").write_text("id,text\nT1,late\n")
    command(f"add desk handled.csv --key id --done --by {ME}")
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner=ME) as lab:
        desk = lab.queue("desk")
        desk.add({"T1": {"id": "T1", "text": "late"}, "T2": "new"})
        assert dict(desk.wait(PATIENCE)["reply"]) == {"T2": "hi a"}


def test_a_row_that_may_be_cut_off_is_added_with_exact_rows(restartable, command, tmp_path):
    restartable.lab.queue("desk", graph())
    restartable.lab.close()
    add = f"add desk cases.csv --key id --by {ME}"
    (tmp_path / "cases.csv").write_text("id,amount,note\nT1,40,late\nT2,12")
    assert "--exact-rows" in command(f"{add} --exact-keys", code=2)
    assert "2 cases added" in command(f"{add} --exact-rows")


@pytest.mark.parametrize("depth", [600, 100_000])
def test_an_expectation_that_is_too_deep_is_refused(restartable, command, depth):
    restartable.lab.queue("desk", graph()).add({"T1": 0}, done=True)
    nested = '{"a":' * depth + "1" + "}" * depth
    assert "nested too deeply" in command(f"rate desk T1 bad --by {ME} --expect {nested}", code=2)


def test_a_stopped_queue_is_reverted_before_any_case_gets_the_bad_version(restartable, command, tmp_path):
    desk = restartable.lab.queue("desk", graph())
    restartable.lab.queue("desk", graph("b")).inbox()[0].vote(ME, "approve")
    restartable.lab.close()
    (tmp_path / "cases.csv").write_text("id\nT1\n")
    command(f"add desk cases.csv --key id --by {ME}")
    assert "APPLIED" in command(f"revert desk 1 --by {ME}")
    command("audit desk")
    assert restartable.restart(desk).wait(PATIENCE)["reply"] == {"T1": "hi a"}


def test_cases_are_listed_retried_cancelled_audited_and_exported(restartable, command, book):
    desk = restartable.lab.queue("desk", graph())
    desk.add(dict.fromkeys(range(30), "long " * 2000), done=True)
    desk.add({"big": {"book": book, "amount": 900}, "odd": "bad"})
    desk.wait_for_inbox(PATIENCE)
    restartable.lab.close()
    listed = command("cases desk").splitlines()
    assert len(listed) < 25
    assert max(map(len, listed)) <= 80
    assert "30/32 cases" in command("runs")
    assert "cannot read it" in command("cases desk --show odd")
    assert "refund" in command("steps desk --item big")
    assert "retried odd" in command(f"retry desk --by {ME}")
    assert "1 cancelled" in command(f"cases desk --cancel big --by {ME}")
    command("audit desk")
    command("export desk desk.hexdag")
    command("import desk.hexdag --store sqlite:///other/lab.db")
    assert "long long" in command("cases desk --show 3 --store sqlite:///other/lab.db")


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("is_led", [True, False])
def test_of_two_processes_with_the_same_key_only_one_adds_it(restartable, tmp_path, is_led):
    restartable.lab.queue("desk", graph())
    store = restartable.lab.address
    if not is_led:
        restartable.lab.close()
    (tmp_path / "cases.csv").write_text(CSV, "utf-8")
    add = [sys.executable, "-m", "hexdag_lab", "add", "desk", tmp_path / "cases.csv", "--key=id", f"--by={ME}"]
    children = [subprocess.Popen([*add, "--store", store], stdout=subprocess.PIPE, text=True) for _ in range(2)]
    assert sorted(child.communicate(timeout=PATIENCE)[0][:7] for child in children) == ["0 cases", "2 cases"]
