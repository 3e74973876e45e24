"""How often a real model's answer is right, or one option away, on KramaBench (Lai et al., 2025).

    python -m tests.benchmarks.kramabench FOLDER URL MODEL

FOLDER is a checkout of github.com/lhvu2/Kramabench, which states no licence, so it is not shipped. The questions are
those of `legal` and `environment` whose number is odd. Each gets its whole folder, and the model sees no label.
The answers are kept in the working directory's lab, so a second call pays nothing.
"""

from __future__ import annotations

import argparse
import json
import math
from collections import Counter
from pathlib import Path
from typing import Any

import hexdag_lab as hx

DOMAINS = ("legal", "environment")
PATIENCE = 7200  #: seconds, which also suffice for a model behind a relay
FORM = "Return only the value that is asked for."


def questions_in(folder: Path, domain: str) -> dict[str, dict[str, Any]]:
    questions = json.loads((folder / "workload" / f"{domain}.json").read_text("utf-8"))
    numbered = {int(question["id"].rpartition("-")[2]): question for question in questions}
    return {f"{domain}_{number}": question for number, question in numbered.items() if number % 2}


def run_of(lab: hx.Lab, folder: Path, domain: str) -> hx.Run:
    if domain in (run.id for run in lab.runs()):
        return lab.attach(domain)
    questions = questions_in(folder, domain).items()
    tasks = [hx.task("analyst", f"{question['query']}\n{FORM}", name=name) for name, question in questions]
    return lab.start(hx.Dag.of(*tasks), inputs={"files": folder / "data" / domain / "input"}, run_id=domain)


def is_right(value: Any, label: Any) -> bool:
    if isinstance(value, dict):  # models add the evidence, as in {"state": "Ohio", "reports": 2989}
        return any(is_right(part, label) for part in value.values())
    if isinstance(label, list):
        return isinstance(value, list) and sorted(map(_plain, value)) == sorted(map(_plain, label))
    if isinstance(label, str):
        return _plain(value) == _plain(label)
    return isinstance(value, int | float) and math.isclose(value, label, rel_tol=1e-6)


def _plain(value: Any) -> str:
    text = str(value).strip().lower()
    return {"false": "no", "true": "yes"}.get(text, text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("url")
    parser.add_argument("model")
    options = parser.parse_args()
    counts = Counter[str]()
    with hx.Lab(rules=None) as lab:
        lab.add_agent(hx.LLMAgent("analyst", options.model, url=options.url, python=True, seconds=PATIENCE))
        runs = {domain: run_of(lab, options.folder, domain) for domain in DOMAINS}
        for domain, run in runs.items():
            values = run.wait(PATIENCE)
            for name, question in questions_in(options.folder, domain).items():
                value, label = values[name], question["answer"]
                readings = {key: each.results for key, each in run.assumptions(name).items()}
                others = [other for results in readings.values() for other in results.values()]
                verdict = "wrong"
                if is_right(value, label):
                    verdict = "right"
                elif any(is_right(other, label) for other in others):
                    verdict = "one option away"
                counts[verdict] += 1
                counts["assumptions"] += len(readings)
                counts["changed nothing"] += sum(len(set(map(repr, each.values()))) == 1 for each in readings.values())
                print(f"{name}: {verdict}; label {label!r}, answer {value!r}, readings {readings}", flush=True)
    print(dict(counts))


if __name__ == "__main__":
    main()
