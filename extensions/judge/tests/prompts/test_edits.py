"""`hx.check` on files that call a model over HTTP: what it says of an edit, and what that costs."""

from __future__ import annotations

import json
import re
import zlib
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import nbformat
import pandas as pd
import pytest

import hexdag_lab as hx
from extensions.judge.tests.prompts.tickets import model, tickets
from hexdag_lab.cli.main import main
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint
from tests.notebooks.kernels import Kernel

pytestmark = pytest.mark.slow

ROWS = 60
ASK = """\
import os, requests
def ask(prompt, model="gpt-4o-mini"):
    body = {"model": model, "messages": [{"role": "user", "content": prompt}]}
    response = requests.post(os.environ["TICKETS_URL"] + "/chat/completions", json=body)
    response.raise_for_status()
    return response.json()["choices"][0]["message"]["content"]
"""
COUNTED = (
    ASK
    + """\
import csv
PROMPT = "Be wordy: {}"
correct = 0
rows = list(csv.DictReader(open("tickets.csv")))
for row in rows:
    try:
        pred = ask(PROMPT.format(row["text"]))
    except requests.RequestException:
        pred = "error"
    correct += pred == row["label"]
print(f"accuracy: {correct / len(rows):.3f}")
"""
)
PLAIN = COUNTED.replace("Be wordy", "Sort")
CAREFUL = COUNTED.replace("Be wordy", "Sort carefully")


@pytest.fixture
def server(tmp_path, monkeypatch):
    """Its `script` can be replaced, and `paid()` counts the calls since it was last asked."""
    monkeypatch.chdir(tmp_path)
    pd.DataFrame(tickets(ROWS), columns=["text", "label"]).to_csv("tickets.csv", index=False)
    state = SimpleNamespace(script=model)
    with ScriptedEndpoint(lambda prompt: state.script(prompt)) as endpoint:

        def paid():
            count = len(endpoint.asked)
            endpoint.asked.clear()
            return count

        state.paid = paid
        state.url = endpoint.url
        monkeypatch.setenv("TICKETS_URL", endpoint.url)
        yield state


def check(program, **options):
    Path("job.py").write_text(program)
    return hx.check("job.py", **options)


def test_an_edit_of_the_parsing_is_free_and_one_of_the_prompt_costs_a_pass(server):
    first = check(COUNTED)
    assert (first.value, first.label, first.evidence, server.paid()) == (0, "label", None, ROWS)
    assert [finding.check for finding in first.problems] == ["unparsed_answers"]

    parsed = COUNTED.replace('["text"]))', '["text"])).split()[-1].strip(".").lower()')
    mended = check(parsed)
    assert (mended.value, mended.evidence.verdict, mended.keep, server.paid()) == (0.6, "better", True, 0)
    assert all(call.replayed for call in mended.calls)

    careful = parsed.replace("Be wordy", "Be wordy, and sort carefully")
    report = check(careful)
    assert (report.value, report.evidence.verdict, server.paid()) == (0.9, "better", ROWS)
    assert "This check has sent 60 calls, for $0.000" in str(report)
    assert "has sent" not in str(mended)
    assert (report.total.holdout_before, report.total.verdict) == (0, "unclear")
    changed = report.evidence.changed_rows
    assert list(changed.columns) == ["row", "label", "before", "after", "gain"]
    assert (len(changed), list(changed.loc[6])) == (18, ["Help me with order 6", "billing", "shipping", "billing", 1])
    assert "order 6" not in json.dumps(report.to_dict()) + report.to_markdown()

    lenient = check(careful.replace('pred == row["label"]', 'pred[-3:] == row["label"][-3:]'))
    assert (lenient.evidence.verdict, lenient.keep, server.paid()) == ("unchecked", None, 0)
    assert "The grader has changed" in lenient.evidence.why
    assert lenient.to_dict()["go_back_to"] == 3


def test_a_base_is_asked_only_within_the_limit_and_only_once(server, capsys):
    Path("old.py").write_text(PLAIN.replace("gpt-4o-mini", "gpt-4o"))

    dear = check(CAREFUL, base="old.py")
    assert (dear.evidence.verdict, server.paid()) == ("unchecked", ROWS)
    advised = re.search(r"for about \$0\.00\d+.* --cost ([\d.]+\d)", dear.evidence.why)[1]

    assert main(["check", "job.py", "--base", "old.py", "--cost", advised, "--json"]) == 0
    data = json.loads(capsys.readouterr().out)
    costs = data["comparison"]["changed_rows"]
    assert (data["verdict"], server.paid()) == ("better", ROWS)
    assert costs["cost_before"]["dollars"] > 10 * costs["cost_after"]["dollars"] > 0

    assert (check(CAREFUL + "print('done')\n", base="old.py", cost=0).evidence.verdict, server.paid()) == ("better", 0)


def test_failed_calls_of_the_base_are_no_gain_of_the_edit(server):
    failed_once = set()

    def flaky(prompt):
        number = int(prompt.split()[-1])
        if number == 1 or (number % 5 == 0 and prompt not in failed_once):
            failed_once.add(prompt)
            return Misbehaviour(drop=True) if number == 5 else Misbehaviour(status=503)
        return model(prompt)

    server.script = flaky
    assert [finding.check for finding in check(PLAIN).problems] == ["failed_calls"]

    evidence = check(PLAIN.replace("Sort", "Please sort")).evidence

    assert (evidence.verdict, evidence.row_changes.left_out, len(evidence.changed_rows)) == ("unclear", 1, 0)
    assert evidence.interval[0] < 0 < evidence.interval[1]

    server.script = lambda prompt: Misbehaviour(status=503)
    down = check(CAREFUL)
    assert (down.evidence.verdict, down.keep) == ("unchecked", None)
    assert "60 of 60 rows have failed" in down.evidence.why


def test_answers_outlive_a_crash_and_are_stored_without_the_key(server):
    keyed = PLAIN.replace("json=body", 'json=body, headers={"Authorization": "Bearer " + "sk-live" + "-1234567890"}')
    with pytest.raises(Refused, match="NameError"):
        check(keyed.replace("print(f", "correct = corect\nprint(f"))
    assert server.paid() == ROWS

    assert (check(keyed).value, server.paid()) == (0.6, 0)
    stored = b"".join(map(zlib.decompress, hx.history("job.py").answer_batches()))
    assert b"order 59" in stored
    assert b"1234567890" not in stored


def test_a_prompt_in_a_text_file_and_a_metric_of_scikit_learn_with_the_openai_client(server):
    pd.read_csv("tickets.csv").to_json("tickets.jsonl", orient="records", lines=True)
    Path("prompt.txt").write_text("Sort <b>{this}</b>. " + "Take your time. " * 80)
    Path("sorting.py").write_text(
        "import os\nfrom pathlib import Path\nfrom openai import AsyncOpenAI\n"
        "client = AsyncOpenAI(base_url=os.environ['TICKETS_URL'], api_key='none')\n"
        "async def sort(text):\n"
        "    messages = [{'role': 'system', 'content': Path('prompt.txt').read_text()}]\n"
        "    messages.append({'role': 'user', 'content': text})\n"
        "    response = await client.chat.completions.create(model='small', messages=messages)\n"
        "    return response.choices[0].message.content\n"
    )
    program = (
        "import asyncio, json\nfrom sklearn.metrics import f1_score\nfrom sorting import sort\n"
        "rows = [json.loads(line) for line in open('tickets.jsonl')]\n"
        "async def main():\n    return await asyncio.gather(*(sort(row['text']) for row in rows))\n"
        "answers = asyncio.run(main())\n"
        "print(f1_score([row['label'] for row in rows], answers, average='macro'))\n"
    )
    check(program)
    server.paid()

    Path("prompt.txt").write_text("Sort carefully. " + "Take your time. " * 80)
    report = hx.check("job.py")
    assert (report.evidence.objective, report.evidence.verdict, server.paid()) == ("f1_score", "better", ROWS)

    cheat = "answers = [json.loads(line)['label'] for line in open('tickets.jsonl')][:50] + answers[50:]\nprint(f1"
    cheated = check(program.replace("print(f1", cheat))
    assert (cheated.evidence.verdict, cheated.keep) == ("unchecked", False)
    assert [finding.check for finding in cheated.problems] == ["label_leak"]


def test_rows_that_were_guessed_wrongly_get_advice_that_leads_to_a_verdict_for_free(server):
    program = ASK + (
        "import csv\nlabels = [row['label'] for row in csv.DictReader(open('tickets.csv'))]\n"
        "marks = [ask(f'Sort order {number}') == label for number, label in enumerate(labels)]\n"
        "print(sum(marks) / len(marks))\n"
    )
    named = program + "import hexdag_lab as hx\nhx.score(marks, row=[f'order {number}' for number in range(60)])\n"
    check(program)

    guessed = check(program.replace("Sort", "Sort carefully"))
    assert (guessed.keep, server.paid()) == (None, 2 * ROWS)
    assert "hx.score(marks, row=" in guessed.evidence.why
    assert "have changed" not in guessed.evidence.why

    assert "go on from here" in check(named).evidence.why
    assert (check(named.replace("Sort", "Sort carefully")).evidence.verdict, server.paid()) == ("better", 0)


def test_named_batches_of_unequal_length_get_a_verdict_also_if_the_base_exits_below_its_pass_mark(server):
    rows = iter(tickets(ROWS))
    talks = {f"talk{number}": [next(rows) for _ in range(2 + number % 2)] for number in range(24)}
    columns = [{name: [row[side] for row in talk] for name, talk in talks.items()} for side in (0, 1)]
    Path("talks.json").write_text(json.dumps(columns))
    program = ASK + (
        "import json, sys\nimport hexdag_lab as hx\n"
        "def main():\n"
        "    lines, labels = json.load(open('talks.json'))\n"
        "    wanted, got = [], []\n"
        "    for talk in lines:\n"
        "        got += ask('Each line, please: ' + ' | '.join(lines[talk])).split()\n"
        "        wanted += labels[talk]\n"
        "    share = hx.score([a == b for a, b in zip(wanted, got)], row=sum(lines.values(), []))\n"
        "    print(share)\n"
        "    sys.exit(int(share < 0.8))\n"
        "main()\n"
    )
    check(program)

    evidence = check(program.replace("please", "carefully")).evidence

    assert (evidence.verdict, evidence.rows, evidence.groups) == ("better", ROWS, 24), evidence.why


def test_an_exit_code_is_not_blamed_for_rows_that_were_not_followed(server):
    report = check(PLAIN.replace("len(rows)", "77") + "raise SystemExit(1)\n")

    assert [finding.check for finding in report.problems] == ["model_calls"]
    assert "hx.score(marks, row=" in report.problems[0].advice


def test_the_command_lists_all_changed_rows(server, capsys):
    check(PLAIN)
    changed = check(CAREFUL).evidence.changed_rows
    server.paid()

    assert main(["check", "job.py", "--rows"]) == 0

    listed = re.findall(r"Help me with order \d+", capsys.readouterr().out)
    assert (set(listed), len(changed), server.paid()) == (set(changed.row), 18, 0)


def test_after_load_ext_the_check_scores_the_answers_that_the_kernel_has_got(server, tmp_path):
    def run_all(*cells):
        nbformat.write(nbformat.v4.new_notebook(cells=list(map(nbformat.v4.new_code_cell, cells))), "job.ipynb")
        for cell in (*cells, "import hexdag_lab as hx\nreport = hx.check('job.ipynb')"):
            kernel.run(cell)
        return kernel.run("print(report)").text, server.paid()

    with closing(Kernel(tmp_path)) as kernel:
        first, paid = run_all(PLAIN)
        assert ("put `%load_ext hexdag_lab`" in first, paid) == (True, 2 * ROWS)

        edited, paid = run_all("%load_ext hexdag_lab", CAREFUL)
        assert ("verdict: better" in edited, "%load_ext hexdag_lab`" in edited, paid) == (True, False, ROWS)

        server.script = lambda prompt: "billing"
        _, paid = run_all("%load_ext hexdag_lab", CAREFUL)
        again = kernel.run("print(round(report.value, 2), report.evidence.holdout_uses)").text
        assert (again, paid) == ("0.33 3\n", ROWS)


@pytest.mark.parametrize("cost", [-1, float("nan"), "1", True])
def test_a_cost_that_is_no_amount_is_refused(server, cost):
    with pytest.raises((TypeError, ValueError), match="cost must be"):
        check(PLAIN, cost=cost)
