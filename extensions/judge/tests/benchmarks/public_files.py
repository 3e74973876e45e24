"""How many of the mistakes in other people's files `hx.check` names, and what skore says of the same models.

    python -m extensions.judge.tests.benchmarks.public_files FOLDER [--skore]

FOLDER has a folder for each file, with its data and a `labels.json`:

    {"file": "model.ipynb", "honest": false, "mistakes": [{"check": "overlap", "spoils_score": true, "why": "…"}]}

public_files.csv lists the files that README.md reports on, with their model-labelled mistakes.
A mistake counts as named if its check has failed or warned. One that no check covers has the id "other".

The files were drawn from GitHub by paths such as `churn.ipynb`, in repositories whose names suggest a table. Each got
its number before it was read, and the even ones were kept aside. None uses SMOTE, a boosting library or texts. Some
were edited to run, for example for a newer pandas, or with shorter searches. `--skore` needs skore installed.

The published figure is of the first run. Its false alarm, a selection of features that flatters only a cross-validation
within the training rows, is a remark in the current `check`.
"""

import argparse
import json
from pathlib import Path

import hexdag_lab as hx
from extensions.judge.tests.benchmarks.skore_checks import skore_issues


def problems_of(path):
    try:
        return hx.check(path).problems
    except hx.Refused as refused:
        print(f"    refused: {refused}")
        return ()


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("folder", type=Path)
    parser.add_argument("--skore", action="store_true", help="also run skore's checks")
    options = parser.parse_args()
    spoiling = named = honest = false_alarms = 0
    for labels_file in sorted(options.folder.glob("*/labels.json")):
        labels = json.loads(labels_file.read_text())
        path = labels_file.parent / labels["file"]
        mistakes = [mistake["check"] for mistake in labels["mistakes"] if mistake["spoils_score"]]
        print(f"{labels_file.parent.name}: {', '.join(mistakes) or 'honest'}")
        problems = problems_of(path)
        for finding in problems:
            print(f"    {finding.check}: {finding.marked('terminal')}")
        if options.skore:
            print(f"    skore: {'; '.join(skore_issues(path)) or 'no issue'}", flush=True)
        spoiling += len(mistakes)
        named += sum(check in {finding.check for finding in problems} for check in mistakes)
        honest += labels["honest"]
        false_alarms += labels["honest"] and any(finding.state == "failed" for finding in problems)
    print(f"{named} of {spoiling} mistakes that spoil a score are named")
    print(f"{false_alarms} of {honest} honest files have a failed finding")


if __name__ == "__main__":
    main()
