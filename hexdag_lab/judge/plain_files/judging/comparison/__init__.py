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
"""
