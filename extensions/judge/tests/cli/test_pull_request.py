"""The proposal of a file's study leaves the lab: to a colleague, into a pull request, a report and an audit."""

import json
import re
import subprocess
import sys
from urllib.request import Request, urlopen

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import NEIGHBOURS, write_notebook
from hexdag_lab.views.session.user_session import Identity, UserSession, outcome_of

pytestmark = pytest.mark.slow
OUR_NODES = re.compile("reshuffled|test_labels|whole_file|test_predictions|plain_files|~1 node")


def ask(address, path, **body):
    root, token = re.match(r"(.*)/\?token=([^&]*)", address).groups()
    request = Request(root + path, json.dumps(body).encode() if body else None, {"Authorization": f"Bearer {token}"})
    with urlopen(request) as answer:
        return json.load(answer)


def test_colleagues_review_a_notebooks_change_and_it_goes_into_a_pull_request(shell):
    path, store = write_notebook(shell.home), f"sqlite:///{shell.home}/.hexdag/lab.db"
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        study = hx.improve(path, lab=lab, agents=[], folds=1, sandbox=False)
        study.submit(cells={6: NEIGHBOURS}, reason="use <b>neighbours</b>").wait(120)
        proposal = study.propose()
        message = {"t": "do", "n": 1, "act": "request_review", "proposal": proposal.id, "name": "marie"}
        address = outcome_of(UserSession(lab, Identity("dana", "notebook")), None, message)
        voted = ask(address, "/api/vote", proposal=proposal.id, choice="approve", reason="round indeed")
        assert (voted["state"], voted["answer"].endswith("waits for dana")) == ("OPEN", True)
        report = study.run.report(shell.home / "report.html").read_text()
    with pytest.raises(OSError, match="refused"):  # her dashboard ends with the lab
        ask(address, "/api/state")

    places = [report.index(part) for part in ("<h1>Use &lt;b&gt;", "Verdict: better", "+model = KN", "<h3>cell [6]")]
    assert (places, OUR_NODES.findall(report), "<script" in report) == (sorted(places), [], False)

    command = [sys.executable, "-m", "hexdag_lab", "serve", "--store", store, "--json", "--port", "0", "--agent", "lea"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:  # no leader
        (card,) = ask(json.loads(server.stdout.readline())["lea"], "/api/state")["inbox"]
        assert (card["may_vote"], card["barred"], card["waits"]) == (True, "", "Waits for dana")

    assert "Waits for dana" in shell("--store", store, "pull", "circle", "--markdown")
    shell("--store", store, "vote", "circle/s1", "approve", "--by", "dana")
    markdown = shell.run("--store", store, "pull", "circle", "circle.ipynb", "--markdown").stdout
    assert markdown.startswith("## Use &lt;b&gt;neighbours&lt;/b&gt;\n\n**Verdict: better. Test score ")
    assert ("**marie** approves: round indeed" in markdown, "KNeighbors" in path.read_text()) == (True, True)
    assert shell.run("--store", store, "pull", "circle", "circle.ipynb", "--markdown").stdout == markdown

    audit = shell("--store", store, "audit", "circle")
    assert audit.startswith("Use <b>neighbours</b>\nVerdict: better. Test score ")
    assert (OUR_NODES.findall(audit), "+model = KNeighborsClassifier()" in audit) == ([], True)
