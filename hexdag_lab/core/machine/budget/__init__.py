"""The budget of a run, and requests to raise it.

Begin with `limits`, which says whether more may be spent. `budget_requests` pauses a run that has reached its limit.
"""
