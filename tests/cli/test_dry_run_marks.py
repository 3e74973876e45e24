"""Each screen and export of a dry run says that it is one, and none of an ordinary run does."""

import json
import re
import socket
import zipfile
from contextlib import suppress

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.prompts.context import brief
from hexdag_lab.runtime.notices.notices import notices
from hexdag_lab.runtime.publish.shown_items import ShownItems
from hexdag_lab.views.model import run_panel
from hexdag_lab.views.model.item_table import ItemTable
from hexdag_lab.views.render import terminal
from hexdag_lab.views.render.svg import run_svg
from hexdag_lab.views.web.api import state_of

COMMANDS = (
    "runs",
    "items desk solve",
    "items desk solve --show T1",
    "steps desk",
    "conversation desk solve --item T1",
    "story desk solve",
    "compare desk 1 1",
    "compare desk 1 1 --json",
    "audit desk",
    "audit desk --json",
    "export desk desk.zip",
    "items desk solve --export items.csv",
    "import desk.zip --store sqlite:///other/lab.db",
)


@hx.tool
def refund(amount: int) -> str:
    return "paid"


@hx.node(each="tickets")
def solve(amount, url=""):
    if url and amount > 100:
        with suppress(hx.NotAllowed):
            httpx.post(url)
    return refund(amount)


def desk(lab, *, dry_run, **inputs):
    inputs["tickets"] = {"T1": 40, "T2": 900}
    run = lab.start(hx.Dag.of(solve), run_id="desk", inputs=inputs, dry_run=dry_run)
    run.wait(60)
    return run


@pytest.mark.parametrize("dry_run", [True, False])
def test_screens_and_exports_tell_the_two_kinds_apart(shell, monkeypatch, dry_run):
    monkeypatch.chdir(shell.home)
    with hx.Lab(pool="inline", owner="dana") as lab:
        run = desk(lab, dry_run=dry_run)
        shown = {
            "repr": run,
            "list": lab.runs(),
            "picture": run_svg(run.state),
            "header": run_panel.header(run.state, {})["dry_run"],
            "terminal": terminal.header(run.state),
            "frame": run.items("solve").to_pandas().to_csv(),
            "HTTP": state_of(lab, "dana"),
            "agents": brief(run.state),
            "notice": list(notices(run.state, 0, since=0)),
            "report": re.findall("<title>.*?</title>", run.report("desk.html").read_text())[0],
        }
    shown |= {command: shell(*command.split()) for command in COMMANDS}
    shown["CSV"] = (shell.home / "items.csv").read_text()
    shell("calls", "desk", "--export", "calls.csv")
    shown["calls"] = (shell.home / "calls.csv").read_text()
    assert shown["calls"].splitlines()[0].endswith(",speaker")  # after the columns that it has always had
    with zipfile.ZipFile("desk.zip") as archive:
        shown["archive"] = json.loads(archive.read("manifest.json"))
    assert [name for name, text in shown.items() if bool(re.search("(?i)dry[ _]run", str(text))) != dry_run] == []


def test_an_item_shows_a_refused_request_that_its_code_has_caught():
    with socket.create_server(("127.0.0.1", 0)) as server, hx.Lab(pool="inline", store="memory://") as lab:
        address = f"127.0.0.1:{server.getsockname()[1]}/ledger"
        run = desk(lab, dry_run=True, url=f"http://{address}")
        table = ItemTable(ShownItems(run.view, "solve"), {"node": "solve", "only": "refused", "opened": 1})
        page = table.page(table.matching())
        (row,) = page["rows"]
        assert (row["key"], row["state"], row["cells"]["refused"]) == ("T2", "done", f"POST {address}")
        for text in (page["dry_run"], table.opened()["warnings"][0], run.conversation("solve", "T2").to_text()):
            assert address in text
