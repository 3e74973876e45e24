"""What a run has shown: the values and helpers from which the checks reason.

Begin with `checked_run.py`, which has all that a check gets. `sides.py` has the training and test rows behind a score,
and `result.py` what the checks send back.
"""
