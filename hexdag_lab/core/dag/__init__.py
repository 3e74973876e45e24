"""The graph as an immutable value: its nodes and edges, the identity of its code, and changes to it.

It knows nothing of runs, and can be used alone. Begin with `node` and `dag`, and then read `changeset`.
"""
