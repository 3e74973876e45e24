"""Finds where the test labels can be hidden and what may change, and makes the folds.

A *hiding point* is a place at which the true labels can be replaced by false ones, such as the table that `read_csv`
returns. Begin with `preparation.py`, which makes a study's inputs. `point_search.py` finds the earliest hiding point at
which the unchanged code still predicts as before.
"""
