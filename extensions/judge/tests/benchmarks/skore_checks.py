"""Runs skore's checks on the model behind a file's main score, with the rows that the file has given it."""

import os
import tempfile
from functools import partial
from pathlib import Path

import numpy as np

from hexdag_lab.core.evidence.finding import caution, not_run
from hexdag_lab.judge.plain_files.running.confinement.child import cell_process
from hexdag_lab.judge.plain_files.running.confinement.private_copy import enter_private_copy, project_folders
from hexdag_lab.judge.plain_files.source.reading import file_request


def check_with_skore(checked):
    os.environ["SKB_DATA_DIRECTORY"] = tempfile.gettempdir()  # the private copy has no writable home
    import skore
    from sklearn.base import clone

    main = checked.main
    if main is None or main.fit is None or main.use is None:
        yield not_run("skore", "no fitted model with test rows")
        return
    labels = np.asarray(main.fit.labels).ravel()  # skore cannot join named training labels with unnamed test labels
    rows = {"X_train": main.fit.features, "y_train": labels, "X_test": main.use.features}
    report = skore.EstimatorReport(clone(main.fit.estimator), y_test=main.labels, **rows)
    for title in report.checks.summarize().frame("issue")["title"]:
        yield caution("skore", title)


def run_with_skore(send, copy, request):
    from hexdag_lab.judge.plain_files import checks
    from hexdag_lab.judge.plain_files.judging.first_process import run_first

    checks.CHECKS.clear()
    checks.CHECKS["skore"] = check_with_skore
    run_first(send, copy, request, False, lambda checked, modules: None, True, {})


def skore_issues(path):
    """Return the titles of what skore calls issues, or why it does not apply."""
    request = file_request(path, None, None)
    folders = project_folders(Path(request.path), Path(request.directory), request.file.text())
    with cell_process(partial(enter_private_copy, folders, request.directory), run_with_skore, request) as process:
        findings = [finding for finding in process.receive().findings if finding.check == "skore"]
    return [f"({finding.text})" if finding.state == "not_run" else finding.text for finding in findings]
