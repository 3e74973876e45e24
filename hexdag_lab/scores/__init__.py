"""`hx.score`, and the measuring and comparing of results for a study.

Begin with `score`, which users call. `comparison` says whether one score is better than another.
"""
