"""The tools as a client of another make sees them: the protocol's own SDK for JavaScript, which npm fetches."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import hexdag_lab as hx
from tests.runtime.kit import until

SCRIPT = Path(__file__).parent / "other_client.mjs"
pytestmark = [pytest.mark.slow, pytest.mark.process, pytest.mark.timeout(240)]


@hx.node
def load():
    return 3


@hx.node
def fit(load, power=1):
    return load**power / 0


@pytest.fixture
def client(tmp_path):
    npm = shutil.which("npm")
    if npm is None:
        pytest.skip("no npm here, by which the SDK is fetched")
    words = [npm, "install", "--silent", "--no-audit", "--no-fund", "--ignore-scripts", "@modelcontextprotocol/sdk@1"]
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False)
    if done.returncode:
        pytest.skip(f"npm could not fetch the SDK: {(done.stderr or done.stdout).strip()[-200:]}")
    return shutil.copy(SCRIPT, tmp_path)


class Colleague:
    """An invited agent behind that client, and the lab of Marie, who decides."""

    def __init__(self, script, home):
        self.lab = hx.Lab(pool="inline", store=f"sqlite:///{home}/.hexdag/lab.db", owner="marie")
        command = ["node", script, *self.lab.invite("copilot", None).command]
        self._child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.run = self.lab.start(hx.Dag.of(load, fit))
        with pytest.raises(hx.RunFailed):
            self.run.wait(30)

    def use(self, name, **arguments):
        """The answer of a tool."""
        print(json.dumps({"name": name, "arguments": arguments}), file=self._child.stdin, flush=True)
        return json.loads(json.loads(self._child.stdout.readline()))

    def gets(self, name, **arguments):
        """What comes of a proposal that Marie approves."""
        made = self.use(name, reason="it helps", **arguments)
        assert made["accepted"], made
        self.lab.vote(made["proposal"], "marie", "approve")
        return self.use("outcome", proposal=made["proposal"])["text"]

    def close(self):
        self._child.stdin.close()
        self._child.wait(30)
        self._child.stdout.close()
        self.lab.close()


@pytest.fixture
def colleague(client, tmp_path):
    made = Colleague(client, tmp_path)
    yield made
    made.close()


def test_a_client_in_javascript_sees_and_does_what_a_colleague_would(colleague):
    use, gets = colleague.use, colleague.gets
    assert [row["status"] for row in use("runs")["runs"]] == ["FAILED"]
    assert "fit [failed]" in use("get_dag")["text"]
    seen = use("node", node="fit", parts=["error", "source"])["text"]
    assert "ZeroDivisionError" in seen
    assert "failed" in json.dumps(use("why", node="fit"))

    source = re.search(r"source: <untrusted[^>]*>\n(.*?)\n</untrusted>", seen, re.S)[1]
    refused = use("propose_code", node="fit", source="def fit(load", reason="half of it")
    assert refused["accepted"] is False
    assert refused["problems"]
    assert gets("propose_code", node="fit", source=source.replace("/ 0", "/ 1")).endswith("version 2: fit succeeded")
    assert colleague.run.result("fit") == 3

    assert gets("set_params", node="fit", params={"power": 2}).endswith("fit succeeded")
    assert colleague.run.result("fit") == 9
    assert "9" in use("metrics")["text"]
    assert "power" in use("compare", a=2, b=3)["text"]
    assert use("diff", old=2, new=3)["changed"] == ["fit"]
    assert "fit succeeded" in gets("rerun", node="load")
    assert "version" in gets("revert", to=2)
    assert colleague.run.result("fit") == 3
    assert len(use("versions")["versions"]) == len(colleague.run.versions) == 5

    asked = use("ask", question="Which year?", reason="two fit", options=["2025", "2026"])
    colleague.lab.vote(asked["proposal"], "marie", "approve")
    question = until(lambda: [each for each in colleague.lab.inbox() if each.kind == "question"])[0]
    until(lambda: "Which year?" in json.dumps(use("inbox")), "its process has read of it")
    question.answer("marie", "2026")
    until(lambda: "2026" in use("outcome", proposal=asked["proposal"])["text"] + use("node", node="question_1")["text"])
