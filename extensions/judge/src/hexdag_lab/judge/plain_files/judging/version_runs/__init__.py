"""Runs one version of the file for a comparison: as it is, with false test labels, with other seeds, and on folds.

Begin with `process.py`, which is what the process of a version does. `rerun.py` has a single run, and `label_probe.py`
tests whether the predictions depend on the test labels.
"""
