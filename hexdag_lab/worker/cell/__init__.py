"""Records what a node prints and displays, for its cell in a notebook.

Begin with `capture`.
"""
