"""Several clusters, each in its own region, as one pool.

Begin with `federation`.
"""
