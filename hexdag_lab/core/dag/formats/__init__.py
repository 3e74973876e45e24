"""Graphs and changes in file formats: JSON, YAML and DOT, and values whose type a format leaves open.

Begin with `dag_text`, which reads and writes a whole graph.
"""
