"""The values of a program that we have to understand: tables, labels, metrics, and how rows depend on each other.

Begin with `tables.py`, which treats frames, arrays and lists alike. `scorers.py` has the metrics, and `cv_strategy.py`
makes the folds for independent rows and for groups.
"""
