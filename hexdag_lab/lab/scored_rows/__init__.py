"""The rows behind an `hx.score`. A score has only marks and hashes, so their texts are found in other results.

Begin with `tracing`, which does that search. `changes` lists the rows in which two scores differ.
"""
