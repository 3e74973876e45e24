"""What a function takes and returns: its annotations, its models and the values of its parameters.

A graph uses this to refuse an edge whose types do not match. Begin with `annotations`.
"""
