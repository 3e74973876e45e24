"""The lab's own Dask cluster on this machine.

It is the default pool's cluster. Begin with `cluster`; `processes` starts and ends its processes.
"""
