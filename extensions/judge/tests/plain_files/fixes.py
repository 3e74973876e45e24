"""A file with a mistake, and how its fixes are proposed and approved."""

from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.evidence.fix_summary import FixSummary
from hexdag_lab.judge.file_changes.history.code import FileCode
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells
from hexdag_lab.judge.plain_files.fixes.fix_run import propose_fix

CELLS = ["depth = 3", "scaler.fit(train)\nprint(len(test))\ntest = scaler.fit_transform(test)", "split(rows)"]
REFIT = Finding("refitted_on_test", "failed", "The scaler <b>is</b> fitted again", cell=2, line=3, prompt=9)
SUMMARY = FixSummary("Only transform the test rows", (REFIT,), "f1_score", 0.912, 0.846, ((2, 9),))


def propose(lab, file, old="fit_transform", new="transform", modules=()):
    cells = read_cells(file)
    files = {name: (file.parent / name).read_text() for name in modules}
    fixed = [{key: text.replace(old, new) for key, text in texts.items()} for texts in (cells, files)]
    return propose_fix(lab, FileCode(file, cells, files), FileCode(file, *fixed), SUMMARY)


def approve(proposal):
    proposal.vote("dana", "approve")
    assert proposal.wait(10) == "APPLIED"


def edit(file, old, new):
    file.write_text(file.read_text().replace(old, new))
