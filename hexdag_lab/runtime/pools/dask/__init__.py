"""The pool that runs attempts on a Dask cluster.

Begin with `pool`. `worker.dask` is the workers' side.
"""
