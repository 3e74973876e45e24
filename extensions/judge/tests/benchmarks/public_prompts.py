"""In how many of other people's evaluations of a language model `check` finds the score.

    python -m extensions.judge.tests.benchmarks.public_prompts FOLDER [NUMBER ...] [--plain] [--write]

public_prompts.csv lists the files that README.md reports on. FOLDER has a checkout for each, which is named by
its number, with what the column `patched` says. Each file takes its server from OPENAI_BASE_URL or ANTHROPIC_BASE_URL.
That server answers from NUMBER.answers.json, which has a list of {"when": [texts], "right": text, "wrong": text}.

The rule of the draw:

1. Take the repositories that an index of public code has for some usual names of such a file, as `prompt_eval.py`,
   `evaluate_llm.py` or `llm_classification.ipynb`.
   Skip names that suggest images, speech, robots, training or a paper.
2. Keep the files that mention a client, labels and a score, and import neither torch, transformers nor Streamlit.
   Number them. The odd ones are for development, and the even ones are kept aside.
3. Each half takes its first ten that ask a model for a text over HTTP, on at least three labelled rows, print a score,
   and run with at most three modules of their repository and no other service. How they count plays no part.

A search by meaning came first, and was dropped because it named hardly any evaluation. Names were added until there
were enough files, the last two being known tutorials. Repositories that could not be had, and two files that need torch
or DSPy to run, were passed over. The scores in `printed` are model-labelled, from a plain run. One is found if `check`
reports it by default, with the right direction and number of rows, and has followed these rows.

The server gets every third row wrong. Three of the files are notebooks. The published figures for the half kept aside
are of its first run, before which one fault of a development file was fixed. The current `check` also gets the wrong
score, the rows of one file and two causes of missing labels right. One file still has the wrong rows: it changes each
sentence before it asks, so a shorter field that several rows share is taken for the input.
"""

import argparse
import csv
import json
import os
import shlex
import subprocess
import sys
from contextlib import chdir, contextmanager
from math import isclose
from pathlib import Path
from shutil import copytree, ignore_patterns
from tempfile import TemporaryDirectory
from unittest.mock import patch

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ScriptedEndpoint

CASES = Path(__file__).with_suffix(".csv")
KEYS = ("OPENAI_API_KEY", "ANTHROPIC_API_KEY", "GROQ_API_KEY", "CHATGPT_API_KEY")
HALVES = ("development", "kept aside")
ROUNDING = 0.005  #: relative to a score of 1, or of 100 in percent


def script_for(answers_file):
    """Return a model that gets every third row wrong, or only every ninth if it is asked to work "carefully"."""
    answers = json.loads(answers_file.read_text(encoding="utf-8"))

    def script(prompt):
        period = 9 if "carefully" in prompt else 3
        for number, answer in enumerate(answers, start=1):
            if all(text in prompt for text in answer["when"]):
                return answer["right" if number % period else "wrong"]
        return "I do not know."

    return script


class Server(ScriptedEndpoint):
    """It also has Ollama's paths /api/chat and /api/generate."""

    def _answer(self, handler, body):
        if "/api/" not in handler.path:
            super()._answer(handler, body)
            return
        messages = body.get("messages") or [{"content": body["prompt"]}]
        text = self._script("\n".join(message["content"] for message in messages))
        answer = {"response": text} if "prompt" in body else {"message": {"role": "assistant", "content": text}}
        data = json.dumps({"model": body["model"], "done": True, **answer}).encode()
        handler.send_response(200)
        handler.send_header("Content-Type", "application/json")
        handler.send_header("Content-Length", str(len(data)))
        handler.end_headers()
        handler.wfile.write(data)


@contextmanager
def serving(checkout):
    """Work in a copy of a checkout, which has no history, with its server."""
    script = script_for(checkout.with_suffix(".answers.json"))
    with Server(script) as endpoint, TemporaryDirectory() as folder:
        copytree(checkout, folder, ignore=ignore_patterns(".hexdag"), dirs_exist_ok=True)
        settings = dict.fromkeys(KEYS, "local")
        settings["OPENAI_BASE_URL"] = endpoint.url
        settings["ANTHROPIC_BASE_URL"] = endpoint.url.removesuffix("/v1")
        with patch.dict(os.environ, settings), chdir(folder):
            yield


def run_plain(case):
    """Return the end of what a file prints."""
    command = [sys.executable, case["path"], *shlex.split(case["arguments"])]
    if case["path"].endswith(".ipynb"):
        command = [sys.executable, "-m", "IPython", "-c", f"%run {case['path']}"]
    finished = subprocess.run(command, capture_output=True, text=True, check=False)
    return finished.stdout[-900:] + finished.stderr[-400:]


def find_score(case):
    """Check a file, and return "found", "other score" or "no score", with what the report says."""
    try:
        report = hx.check(case["path"], args=shlex.split(case["arguments"]))
    except hx.Refused as refused:
        return "no score", str(refused)
    is_followed = any(finding.check == "rows_in_prompt" for finding in report.findings)
    if not is_followed:
        return "no score", str(report)
    is_found = is_printed(report.score, case["printed"]) and report.score.best == "max"
    return "found" if is_found else "other score", str(report)


def is_printed(score, printed):
    """`printed` has each main score of a file with its rows, as in "0.667 of 30; 4.5 of 12"."""
    for entry in printed.split("; "):
        value, rows = entry.split(" of ")
        is_same = any(isclose(score.value / scale, float(value), abs_tol=ROUNDING) for scale in (1, 100))
        if is_same and score.rows == int(rows):
            return True
    return False


def read_cases():
    with CASES.open(newline="", encoding="utf-8") as file:
        return list(csv.DictReader(file))


def write_cases(cases):
    with CASES.open("w", newline="", encoding="utf-8") as file:
        writer = csv.DictWriter(file, cases[0], lineterminator="\n")
        writer.writeheader()
        writer.writerows(cases)


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("folder", type=Path)
    parser.add_argument("numbers", nargs="*", help="run only these files; the others count with their stored answer")
    parser.add_argument("--plain", action="store_true", help="run the files without `check`, and show what they print")
    parser.add_argument("--write", action="store_true", help="store the answers in public_prompts.csv")
    options = parser.parse_args()
    cases = read_cases()
    for case in cases:
        if options.numbers and case["number"] not in options.numbers:
            continue
        with serving(options.folder.resolve() / case["number"]):
            if options.plain:
                print(f"{case['number']}: {run_plain(case)}", flush=True)
                continue
            case["answer"], said = find_score(case)
        print(f"{case['number']}: {case['answer']}. {said}", flush=True)
    if options.write:
        write_cases(cases)
    for half in HALVES:
        answers = [case["answer"] for case in cases if case["half"] == half]
        print(f"{half}: the score is found in {answers.count('found')} of {len(answers)} files")


if __name__ == "__main__":
    main()
