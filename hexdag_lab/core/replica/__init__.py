"""Drafts: graphs that several replicas edit without a coordinator. Merging them loses no edit.

Begin with `replica`, which is one copy of a draft. `view` makes a valid graph of it.
"""
