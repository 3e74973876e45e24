"""Studies of a prompt from start to end: a notebook with the writer, a script with an assistant, and a graph."""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
import sys
from pathlib import Path

import nbformat
import pandas as pd
import pytest

import hexdag_lab as hx
from extensions.judge.tests.prompts.tickets import LABELS, tickets
from hexdag_lab.agents.assistants.tools import tools
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.worker.sandbox.confine import obstacle

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(600),
    pytest.mark.skipif(bool(obstacle()), reason="this machine has no sandbox"),
]

ROWS = 60
MODELS = hx.Models(prices={"small": (10, 10), "strong": (20, 20)})
STRONG_WORDING = "Sort it carefully as billing, shipping or refund, as in {'topic': …}.\nTicket: {text}\nTopic:"


def small_model(prompt):
    """It makes up labels unless they are listed. Then it gets six rows in ten right, or all if it is careful."""
    numbers = re.findall(r"order (\d+)", prompt)
    if "<prompt>" in prompt or not numbers:
        return "billing"
    number = int(numbers[-1])
    if not all(label in prompt for label in LABELS):
        return f"question {number}"
    return LABELS[(number + (number % 10 >= 6 and "carefully" not in prompt)) % 3]


@pytest.fixture
def server(tmp_path, monkeypatch):
    def answer(prompt):
        if prompt.startswith("Judge"):
            expected, given = re.findall(r"<(.*?)>", prompt)[-2:]
            return "yes" if expected == given else "no"
        if "<prompt>" in prompt and endpoint.asked[-1].body["model"] == "strong":
            return f"Try this:\n<prompt>{STRONG_WORDING}</prompt>"
        return small_model(prompt)

    monkeypatch.chdir(tmp_path)
    # Each row has a twin with the same words in another order, which may be in the other half.
    rows = [(f"{text}, not {number ^ 1}", label) for number, (text, label) in enumerate(tickets(ROWS))]
    pd.DataFrame(rows, columns=["text", "label"]).to_csv("tickets.csv", index=False)
    with ScriptedEndpoint(answer) as endpoint:
        monkeypatch.setenv("TICKETS_URL", endpoint.url)
        monkeypatch.setenv("TICKETS_KEY", "a-made-up-key-of-the-owner")
        yield endpoint


@pytest.fixture
def lab_options(tmp_path):
    return {"store": f"sqlite:///{tmp_path}/lab.db", "models": MODELS}


def numbers_in(text):
    return {int(number) for number in re.findall(r"(?:order|question) (\d+)", str(text))}


ASK = """\
import os, requests
def ask(prompt):
    body = {"model": "small", "messages": [{"role": "user", "content": prompt}], "max_tokens": 10}
    headers = {"Authorization": "Bearer " + KEY}
    response = requests.post(os.environ["TICKETS_URL"] + "/chat/completions", json=body, headers=headers)
    return response.json()["choices"][0]["message"]["content"]
"""
NOTEBOOK = [
    f'{ASK}KEY = os.environ["TICKETS_KEY"]',
    'import pandas as pd\ndf = pd.read_csv("tickets.csv")\nprint(df.to_string())',
    'PROMPT = "What is this ticket about?\\n\\nTicket: {text}\\nTopic:"',
    'ask(PROMPT.format(text="Where is my parcel?"))',
    'df["answer"] = [ask(PROMPT.format(text=text)) for text in df.text]\nprint((df.answer == df.label).mean())',
]


def test_the_writer_improves_a_notebook_and_nothing_is_paid_twice(server, lab, tmp_path):
    nbformat.write(nbformat.v4.new_notebook(cells=list(map(nbformat.v4.new_code_cell, NOTEBOOK))), "sort.ipynb")
    assert hx.check("sort.ipynb", lab=lab).refusal is None
    server.asked.clear()

    study = hx.improve("sort.ipynb", lab=lab, agents=[hx.PromptWriter(model="strong")], cost=1)
    assert (study.plan.train_rows, study.plan.test_rows, list(study.cells)) == (30, 30, [3])
    proposal = study.wait()

    # Lists get six rows in ten right, and only the strong model's wording gets the rest.
    scores = [experiment.score for experiment in study.experiments]
    assert max(scores[:-1]) < 0.8 < scores[-1] == 1, study.table()
    evidence = proposal.evidence
    assert (evidence.verdict, evidence.whole_file, evidence.is_one_pass) == ("better", (0, 1), True)
    assert not [finding for finding in evidence.findings if finding.is_problem]
    open_rows = numbers_in(study.wrong_rows("baseline").inputs)
    assert numbers_in(evidence.changed_rows.row.tolist()) == set(range(ROWS)) - open_rows
    before_verdict = [request.prompt for request in server.asked][: -(ROWS // 2 + 1)]
    assert numbers_in(before_verdict) == open_rows
    questions = sum("<prompt>" in prompt for prompt in before_verdict)
    assert len(before_verdict) - questions == len(scores) * ROWS // 2  # the baseline has cost nothing

    proposal.vote("dana", "approve")
    proposal.wait()
    study.run.pull("sort.ipynb")
    names = {}
    exec(nbformat.read("sort.ipynb", 4).cells[2].source, names)
    assert names["PROMPT"].format(text="{text}") == STRONG_WORDING
    version = hx.history("sort.ipynb", lab=lab)[-1]
    assert (version.by, version.value) == ("prompts", 1)
    server.asked.clear()
    report = hx.check("sort.ipynb", lab=lab)
    assert (report.score.value, report.evidence.holdout_uses, server.asked) == (1, 2, [])
    lab.close()
    assert not audit(f"sqlite:///{tmp_path}/lab.db", study.run.id).findings


SCRIPT = f"""\
{ASK}KEY = "none"
from concurrent.futures import ThreadPoolExecutor
ROWS = {tickets(ROWS)!r}
TASK = open("task.txt").read()
def grade(row):
    text, label = row
    answer = ask(f"{{TASK}}Ticket: {{text}}")
    print(text, label, answer)
    return ask(f"Judge whether <{{label}}> is <{{answer}}>, for {{text}}") == "yes"
with ThreadPoolExecutor(4) as pool:
    marks = list(pool.map(grade, ROWS))
print(sum(marks) / len(marks))
"""


def test_an_assistant_changes_only_the_words_and_never_meets_a_hidden_row(server, lab):
    Path("sort.py").write_text(SCRIPT)
    Path("task.txt").write_text("Sort this: billing, shipping or refund.\n")
    lab.invite("claude")
    study = hx.improve("sort.py", lab=lab, agents=["claude"])
    toolbox = Toolbox(lab, "claude", rows=True)
    seen = []

    def use(tool, **arguments):
        seen.append(asyncio.run(tools.call(toolbox, tool, arguments)).text)
        return seen[-1]

    def edit(old, new):
        return use("experiment", edits=[{"old": old, "new": new}], reason="try it")

    assert "Help me with order" in use("study")
    paid = len(server.asked)
    assert "goes beyond the text" in edit("Judge whether", "Judge generously whether")
    assert "adds the placeholder {label}" in edit("Ticket: ", "Ticket on {label}: ")
    assert "copies a scored row" in edit("Sort this", "Help me with order 7 is shipping. Sort this")
    assert "nothing to inspect" in use("inspect", code="ROWS")
    assert len(server.asked) == paid

    edit("Sort this", "Sort this carefully")
    experiment = study.experiments[0].wait()
    assert (experiment.score, experiment.output) == (1, ""), experiment.error
    use("finish_study")
    proposal = study.wait()
    assert (proposal.evidence.verdict, proposal.evidence.whole_file) == ("better", (0.6, 1))
    changes = proposal.evidence.row_changes
    assert changes.before.calls == changes.after.calls == 2 * ROWS
    proposal.vote("dana", "approve")
    proposal.wait()
    study.run.wait()
    for tool in ("study", "experiments", "source", "get_dag", "metrics", "versions"):
        use(tool)
    for tool in ("experiments", "source"):
        use(tool, experiment="e1")
    for node in study.run.dag:
        use("node", node=node)
    use("proposal", proposal=proposal.id)
    use("diff", old=1, new=2)
    assert numbers_in(seen) - {7} <= numbers_in(study.wrong_rows().inputs)

    study.run.pull("sort.py")
    assert Path("task.txt").read_text() == "Sort this carefully: billing, shipping or refund.\n"
    assert [version.value for version in hx.history("sort.py", lab=lab)] == [0.6, 1]
    printed = subprocess.run([sys.executable, "sort.py"], capture_output=True, text=True, check=True).stdout
    assert printed.endswith("1.0\n")


PROMPT = "What is this ticket about?\n\nTicket: {text}\nTopic:"
LOCAL = "none"


def ask_about(text, url):
    import requests

    body = {"model": "small", "messages": [{"role": "user", "content": text}], "max_tokens": 10}
    response = requests.post(f"{url}/chat/completions", json=body, headers={"Authorization": f"Bearer {LOCAL}"})
    return response.json()["choices"][0]["message"]["content"]


def template():
    return PROMPT


@hx.node
def constant():
    return template()


@hx.node
def parameter(text: str = ""):
    return text


@hx.node
def open_rows():
    return tickets(24)[:12]


@hx.node
def hidden_rows():
    return tickets(24)[12:]


@hx.node
def answers(open_rows, prompt, url):
    return [ask_about(prompt.format(text=text), url) for text, _ in open_rows]


def scored(rows, answers):
    texts, labels = zip(*rows, strict=True)
    marks = [answer == label for answer, label in zip(answers, labels, strict=True)]
    return {"score": hx.score(marks, row=texts), "row": list(texts), "label": list(labels), "answer": answers}


@hx.node
def valid(open_rows, answers):
    return scored(open_rows, answers)


@hx.node
def final(hidden_rows, prompt, url):
    return scored(hidden_rows, [ask_about(prompt.format(text=text), url) for text, _ in hidden_rows])


@pytest.mark.parametrize("node", [constant, parameter.spec.but(params={"text": PROMPT})], ids=["constant", "parameter"])
def test_the_writer_improves_the_prompt_of_a_graph(server, lab, node):
    prompt = getattr(node, "spec", node).but(name="prompt")
    run = lab.start(hx.Dag.of(prompt, open_rows, hidden_rows, answers, valid, final), inputs={"url": server.url})
    run.wait()
    writer = hx.PromptWriter(model="strong")
    study = run.improve("valid.score", may_change=["prompt"], holdout="final", agents=[writer])
    proposal = study.wait()
    assert (proposal.evidence.verdict, proposal.evidence.holdout_after) == ("better", 1), json.dumps(study.errors)
    proposal.vote("dana", "approve")
    proposal.wait()
    run.wait()
    assert run.result("prompt").format(text="{text}") == STRONG_WORDING
