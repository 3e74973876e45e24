"""After `delete` and `gc`, a search of the lab's files finds nothing of a queue's cases."""

from __future__ import annotations

import base64
import binascii
import re
import sqlite3
import zlib
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.cli import main
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.compaction import Compaction
from hexdag_lab.runtime.leader import archiving
from hexdag_lab.runtime.stores import sqlite
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.model_calls.billing import MODELS, ask
from tests.queues.walking import ME, PATIENCE, request_of
from tests.runtime.remote_handles import apart

MARKER = re.compile(rb"planted-([a-z]+)-here")
CONSTANT = "planted-constant-here"
PARTS = {
    *("key", "group", "value", "large", "pickled", "polled", "edited", "message", "late", "failing", "error"),
    *("prompt", "answer", "print", "log", "argument", "correction", "reason", "tool", "result"),
    *("note", "expect", "verdict", "dry", "constant"),
}


def marker(part: str) -> str:
    return f"planted-{part}-here"


def decoded(data: bytes, depth: int = 4) -> Iterator[bytes]:
    """Yield some bytes, and all that they have in base64 or compressed, wherever that starts."""
    yield data
    if not depth:
        return
    for text in set(re.findall(rb"[A-Za-z0-9+/]{24,}", data)):
        for start in range(4):  # a page of SQLite may begin in the middle of a row
            with suppress(binascii.Error):
                yield from decoded(base64.b64decode(text[start:] + b"=="), depth - 1)
    for header in re.finditer(rb"\x78[\x01\x5e\x9c\xda]", data):
        with suppress(zlib.error):
            yield from decoded(zlib.decompressobj().decompress(data[header.start() :]), depth - 1)


def markers_in(home: Path) -> dict[str, str]:
    """Return a file for each marker below a folder. The store is read as rows, and as bytes with its free pages."""
    with closing(sqlite3.connect(home / "lab.db")) as db:
        texts = [("a row", data) for (data,) in db.execute("SELECT data FROM log UNION ALL SELECT data FROM kv")]
    texts += [(path.name, path.read_bytes()) for path in home.rglob("*") if path.is_file() and path.name[-4:] != "-shm"]
    found = ((name, part) for name, data in texts for text in decoded(data) for part in MARKER.findall(text))
    return {part.decode(): name for name, part in found}


@hx.tool(approve=lambda amount: amount > 100, edited=lambda result, arguments: result)
def refund(amount: int, why: str) -> str:
    return marker("tool")


@hx.node
def mails(folder):
    text = Path(folder, "polled").read_text()
    return {"polled": {"ticket": "polled", "text": text}}


@hx.node(each="mails")
def solve(mail, url, rule="old"):
    ctx = hx.context()
    print(marker("print"), CONSTANT[:0])
    ctx.log(marker("log"))
    if mail["text"] == marker("failing"):
        raise ValueError(marker("error"))
    if mail.get("listens"):
        ctx.receive(0)
    ask(url, f"{marker('prompt')} {rule}")
    refund(mail.get("amount", 1), marker("argument"))
    return marker("result" if rule == "old" else "dry")


def is_polite(mails):
    return False, marker("verdict")


def handle_cases(lab: hx.Lab, remote: hx.Lab, url: str, folder: Path) -> hx.Queue:
    (folder / "polled").write_text(marker("polled"))
    inputs = {"url": url, "folder": str(folder)}
    desk = lab.queue("desk", hx.Dag.of(mails, solve), inputs=inputs, group="ticket", tests=[is_polite])
    theirs, key = remote.queue("desk"), marker("key")
    theirs.add({
        key: {"ticket": marker("group"), "text": marker("value"), "amount": 500, "listens": True},
        "message": {"ticket": marker("group"), "text": marker("message")},
        "large": {"ticket": None, "text": marker("large") + " " * 70_000},
        "pickled": {"ticket": None, "text": marker("pickled").encode()},
        "failing": {"ticket": None, "text": marker("failing")},
    }, by=ME)  # fmt: skip
    desk.wait_for_inbox(PATIENCE)
    request = theirs.proposals[wait_for_request(desk, theirs, key)]
    request.vote(ME, "approve", marker("reason"), arguments={"why": marker("correction")})
    desk.wait(PATIENCE)
    theirs.rate(key, "bad", note=marker("note"), expect={"solve": marker("expect")}, by=ME)
    lab.add_agent(hx.Agent("coach", role="executor"))
    desk.set_params("solve", {"rule": "new"}, by="coach").test().wait(PATIENCE)
    desk.pause()
    desk.add({"edited": {"ticket": None, "text": marker("edited")}})
    desk.add({"edited": {"ticket": None, "text": "other"}})
    theirs.add({"late": {"ticket": None, "text": marker("late")}}, by=ME)
    return desk


def wait_for_request(desk: hx.Queue, theirs: hx.Queue, key: str) -> str:
    id_ = request_of(desk, key).id
    theirs.feed.wait(lambda state: id_ in state.proposals, PATIENCE)
    return id_


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:queue desk has")
@pytest.mark.parametrize("is_led", [True, False])
def test_nothing_of_a_case_is_left(tmp_path, monkeypatch, is_led):
    monkeypatch.setattr(archiving, "KEEP", 0)
    monkeypatch.setattr(archiving, "PAGE", 2)
    home = tmp_path / "lab"
    store = f"sqlite:///{home}/lab.db"
    with (
        ScriptedEndpoint(lambda _: marker("answer")) as model,
        hx.Lab(pool="inline", store=store, owner=ME, models=MODELS) as lab,
        apart(store) as remote,
    ):
        desk = handle_cases(lab, remote, model.url, tmp_path)
        desk.feed.wait(lambda state: state.queue.archived_count, PATIENCE)
        connection = lab._connection
        compaction = Compaction(
            connection.store, connection_of(lab).shipping.blobs, connection_of(lab).shipping.key, least=1
        )
        connection.run(compaction.compact("desk", desk.state, keep=40))
        desk.cancel()
        desk.feed.wait(lambda state: state.resting, PATIENCE)
        connection.run(compaction.compact("desk", desk.state, keep=20))
        planted = set(markers_in(home))
        if is_led:
            remote.delete("desk", by=ME)
            check_erased(home, store)
    if not is_led:
        assert main(["delete", "desk", "--by", ME, "--store", store]) == 0
        check_erased(home, store)
    assert planted == PARTS


def check_erased(home: Path, store: str) -> None:
    assert main(["gc", "--store", store]) == 0
    assert markers_in(home).keys() <= {"constant"}  # code stays for a day, because a process may be about to use it
    assert main(["gc", "--older-than", "0", "--store", store]) == 0
    assert markers_in(home) == {}


def test_gc_says_if_a_reader_keeps_old_pages_alive(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(sqlite, "SCRUB_TRIES", 1)
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store, owner=ME) as lab, closing(sqlite3.connect(tmp_path / "lab.db")) as reader:
        lab.start(hx.Dag.of(hx.NodeSpec("value", marker, params={"part": "value"})), run_id="run").wait(PATIENCE)
        reader.execute("BEGIN")
        reader.execute("SELECT * FROM kv WHERE key = ?", [store_schema.LAB]).fetchall()
        lab.delete("run")
        assert main(["gc", "--store", store]) == 0
        assert "run gc again" in capsys.readouterr().err
        reader.rollback()
        assert main(["gc", "--store", store]) == 0
        assert (capsys.readouterr().err, markers_in(tmp_path)) == ("", {})


def test_the_refusal_to_delete_a_running_queue_says_how_to_end_it():
    @hx.node(each="tickets")
    def solve(ticket):
        return ticket

    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        lab.queue("desk", hx.Dag.of(solve))
        with pytest.raises(hx.Refused, match=r"end the queue first: lab.queue\('desk'\).cancel\(\)"):
            lab.delete("desk")
        lab.queue("desk").cancel()
        lab.delete("desk")
        with pytest.raises(hx.Refused, match="there is no run 'desk'"):
            lab.open_run("desk")
