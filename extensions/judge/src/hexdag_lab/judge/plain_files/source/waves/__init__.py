"""The cells as a graph. It is read from the code alone, so an old version has it too, and no verdict depends on it.

Begin with `graph.py`. `blocks.py` divides the file into its nodes, and `marks.py` adds what a check has found in each.
"""
