"""Drafts that several people edit together.

Begin with `draft`, the class that users hold. `core.replica` merges the edits.
"""
