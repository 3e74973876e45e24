"""Compares the user's file with a base, on the same test rows. Begin with `compare.py`.

The interval includes the spread of an unseeded model's fits. For a split by groups or by time, it counts whole groups
or blocks, and for a cross-validation, the predictions of all folds are compared. Test rows with a duplicate among the
training rows are left out, as long as 20 others remain.

An edit with other rows gets a verdict only if the rows come from a reader such as `pd.read_csv`, and the split fits a
study and keeps its seed and size. A backtest gets none. If the base has other code above a slow load, other modules or
other settings, it runs that statement again, without a network.

A study's verdict can differ. It scores only the last part of a cross-validation or a backtest, keeps the data that it
started with, and does not leave out duplicated test rows. It cannot follow a new lag of the label or another global
seed.

An edit is "unchecked" if it has other test rows, scaled or clipped labels, or another metric, which includes other
options or weights, and arithmetic on the printed score. So it is if a check of the compared score fails, or if the edit
breaks code below the score. A median error has no interval, and neither has a score with fewer than six test rows of
the rarer class. A base cannot be compared if it fails on today's data, is a git revision that differs only in data, or
differs in something that a version does not keep.

The run with false labels fails if the test rows choose a seed, a threshold or a stopping round. It cannot rule out a
leak if the labels are not found in the file's tables, or if the file reads its data again with `open`.
"""
