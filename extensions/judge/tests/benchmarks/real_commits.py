"""What `check` answers on commits from public repositories, and whether it is right.

    python -m extensions.judge.tests.benchmarks.real_commits FOLDER [NUMBER ...] [--write]

real_commits.csv lists the commits that README.md reports on. FOLDER has a git repository for each, which is
named by its number. Its last two commits are the parent and the commit, both with what the column `patched` says.
Each report is saved beside its repository, as NUMBER.json.

The rule of the draw:

1. Take the first 100 repositories, by their owners' names, that have `train_model.py`; then those with
   `.github/workflows/cml.yaml`, and then `cml.yml`. Skip names that suggest images or speech.
2. That script, or one that the workflow runs, must fit a model of scikit-learn's kind, and score it. Its data must be
   in the repository in files under 4 MB, or come with scikit-learn. Of the copies of a tutorial, the first counts.
3. Take its two newest commits, on any branch, that edit more than comments, and where both versions run.
4. A repository goes to the half that has fewer commits, so the halves share no file. Stop at ten each.

The list for `cml.yml` took the place of other names of scripts, after `train_model.py` had given only one commit.
The labels are model-made, from the diff and from plain runs. `WRONG_ANSWERS` says what each of them rules out.

Both halves have since served for fixes, so they count as development. Numbers 21 to 30 are kept aside: they continue
the list for `cml.yml`, and then those for `params.yaml` and `dvc.yaml`. That draw also skipped names that suggest
texts, deep learning or templates. Their stored answers are the first ones.

One commit "predicts the same" for its scored model, although a search below the score picks another one.
"""

import argparse
import csv
import json
import subprocess
import sys
from pathlib import Path

CASES = Path(__file__).with_suffix(".csv")
# `python -m` would import a checked `code.py` in place of the standard module.
COMMAND = Path(sys.executable).with_name("hexdag-lab")
HALVES = ("development", "kept aside")

#: An answer is the `keep_reason` of the comparison, or else "unchecked" or "refused".
KEEPS = {"same", "better", "gain"}
TAKES_BACK = {"worse", "no_gain", "few_rows", "only_seed", "unprobed", "failed_check"}
WRONG_ANSWERS = {
    "same predictions": {"better", "gain"} | TAKES_BACK,
    "clear gain": {"same"} | TAKES_BACK,
    "within chance": {"same", "better", "worse", "only_seed", "failed_check"},
    "side models": {"better", "failed_check"},  # of several models, the main one stays as it is
    "other evaluation": KEEPS | TAKES_BACK,
}


def answer_to(checkout, file):
    """Check the last commit against its parent, and return the answer with its reason."""
    command = [COMMAND, "check", file, "--base", "HEAD~1", "--json"]
    finished = subprocess.run(command, cwd=checkout, capture_output=True, text=True, check=False)
    (checkout.parent / f"{checkout.name}.json").write_text(finished.stdout)
    if finished.returncode == 2:
        return "refused", finished.stderr.strip()
    comparison = json.loads(finished.stdout)["comparison"]
    if comparison is None:
        return "unchecked", "nothing was compared"
    return comparison["keep_reason"] or "unchecked", comparison["why"]


def read_cases():
    with CASES.open(newline="", encoding="utf-8") as file:
        return list(csv.DictReader(file))


def store_answer(number, answer):
    cases = read_cases()
    for case in cases:
        if case["number"] == number:
            case["answer"] = answer
    with CASES.open("w", newline="", encoding="utf-8") as file:
        writer = csv.DictWriter(file, cases[0], lineterminator="\n")
        writer.writeheader()
        writer.writerows(cases)


def summary_of(cases):
    # Each file runs and scores a model, so a refusal is wrong too.
    wrong = [case for case in cases if case["answer"] in {"refused", *WRONG_ANSWERS[case["label"]]}]
    comparable = [case for case in cases if case["label"] != "other evaluation"]
    decided = [case for case in comparable if case["answer"] in KEEPS | TAKES_BACK]
    return (
        f"{len(wrong)} of {len(cases)} answers are wrong; "
        f"{len(decided)} of {len(comparable)} commits with the same evaluation get `keep` True or False"
    )


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("folder", type=Path)
    parser.add_argument("numbers", nargs="*", help="run only these commits; the others count with their stored answer")
    parser.add_argument("--write", action="store_true", help="store the answers in real_commits.csv")
    options = parser.parse_args()
    cases = read_cases()
    for case in cases:
        number = case["number"]
        if options.numbers and number not in options.numbers:
            continue
        case["answer"], why = answer_to(options.folder / number, case["file"])
        print(f"{number}, {case['label']}: {case['answer']}. {why}", flush=True)
        if options.write:
            store_answer(number, case["answer"])
    for half in HALVES:
        print(f"{half}: {summary_of([case for case in cases if case['half'] == half])}")


if __name__ == "__main__":
    main()
