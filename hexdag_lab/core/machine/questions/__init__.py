"""Questions that nodes ask people and agents, and their answers.

It is all in `questions`. `core.runs.question` has the records.
"""
