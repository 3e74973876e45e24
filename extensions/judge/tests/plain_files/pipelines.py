"""Opens a study of a whole pipeline, and submits edits to it."""

import hexdag_lab as hx


def open_study(lab, path, **options):
    return hx.improve(path, lab=lab, agents=[], folds=1, **options)


def edit(study, *changes):
    """Submit the baseline with some texts replaced, wherever they stand."""
    cells, files = dict(study.cells), dict(study.files)
    for old, new in zip(changes[::2], changes[1::2], strict=True):
        assert any(old in text for text in (*cells.values(), *files.values()))
        cells = {key: text.replace(old, new) for key, text in cells.items()}
        files = {key: text.replace(old, new) for key, text in files.items()}
    return study.submit(cells=cells, files=files, base="baseline").wait()


def why_unchecked(study, *changes):
    experiment = edit(study, *changes)
    assert experiment.error is None
    proposal = study.propose(experiment)
    evidence = proposal.evidence
    proposal.withdraw()
    study.extend(experiments=1).wait()
    assert evidence.verdict == "unchecked"
    return evidence.why


def approve(study, *changes):
    experiment = edit(study, *changes)
    assert experiment.error is None
    proposal = study.propose(experiment)
    assert (proposal.evidence.verdict, proposal.evidence.why) == ("better", "")
    proposal.vote("dana", "approve")
    study.run.pull(study.plan.path)
    return proposal.evidence


WITH_C = ("'b']", "'b', 'c']")
