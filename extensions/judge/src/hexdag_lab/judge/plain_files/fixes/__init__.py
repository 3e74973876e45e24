"""The automatic fixes of the mistakes that checks find. A new one is a file, and a line here.

A fix only writes code, and a run of that code decides whether it is offered. Begin with `random_state.py` as an
example. `code.py` has what the fixes share, and `fixed_file.py` combines them.
"""

from __future__ import annotations

from . import predict_proba, random_state, resample_below_split, swap_arguments, transform
from .code import CodeFix

FIXES: dict[str, CodeFix] = {
    "transform": CodeFix("Transform the test rows without fitting again", transform.write),
    "resample_below_split": CodeFix("Resample only the training rows", resample_below_split.write),
    "swap_arguments": CodeFix("Give the metric the labels first", swap_arguments.write),
    "predict_proba": CodeFix("Score probabilities instead of classes", predict_proba.write_for_two_classes),
    "class_probabilities": CodeFix("Score probabilities instead of classes", predict_proba.write_for_all_classes),
    "random_state": CodeFix("Set random_state", random_state.write),
}
