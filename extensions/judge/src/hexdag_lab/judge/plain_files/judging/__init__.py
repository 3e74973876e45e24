"""Takes a file through its runs, checks and probes, to its findings and its verdict.

Begin with `first_stage.py`, which runs the file once and checks it. `versions.py` then records it, and gives it a
verdict against its base. `folds` prepares the folds, and `comparison` compares two versions.
"""
