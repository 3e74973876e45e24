"""A script reads an export whose fields only look like secrets, and a comparison of a map that acts."""

import csv
import io
from contextlib import redirect_stdout
from pathlib import Path

from books import WAIT, note, outcome

import hexdag_lab as hx
from hexdag_lab.cli.main import main

ROW = {
    "token": "USDC",
    "tokens": ["un", "believ", "able"],
    "key": "PROJ-1234",
    "issue_key": "BILLING-20417",
    "s3_key": "invoices/2026/03/a17.pdf",
    "author": "Zoë Müller",
    "commit": "9fceb02d0ae598e95dc970b74767f19372d61af8",
    "session": "3f2b8c1e-7a4d-4e9b-b1c2-5d6e7f8a9b0c",
    "subject": "Forgot my password: please reset it",
    "pass": "yes",
    "has_secret": False,
}
send = hx.tool(note)


@hx.node(each="names")
def label(name, mails=False):
    if mails:
        send(name)
    return {"outcome": "mailed" if mails else "skipped", **ROW}


with hx.Lab(pool="inline", owner="dana") as lab:
    run = lab.start(hx.Dag.of(label), inputs={"names": ["ann"]})
    outcome(run, "label")
    run.set_params("label", {"mails": True}).wait(WAIT)
    outcome(run, "label")
    print([line.strip() for line in str(run.compare(1, 2)).splitlines() if "skipped" in line])

with redirect_stdout(io.StringIO()):
    main(["items", "run-1", "label", "--export", "labels.csv"])
with Path("labels.csv").open(encoding="utf-8-sig") as file:
    for row in csv.DictReader(file):
        print(*(ascii(cell) for cell in row.items() if cell[0] != "seconds"), sep="\n")
