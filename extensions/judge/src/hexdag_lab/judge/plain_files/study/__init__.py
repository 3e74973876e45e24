"""The study of a file: its small graph, its experiments, and the way to it.

Begin with `driver.py`, which leads from a file to its open study. `graph.py` has the nodes, and `experiment.py` runs
changed code in them.
"""
