"""The journal of a run in a store: reading, auditing, compaction, export and import.

Begin with `journal`. `store_schema` names every key and stream, and has the store's format.
"""
