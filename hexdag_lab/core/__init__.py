"""The pure core: all the rules of a lab, without I/O, clocks, randomness, threads or logging.

Begin with `machine`, which decides what happens to a run. It builds on `proposals` and `votes`, on `runs` (the data of
attempts), on `dag` (the graph) and on `base`. Imports only go in that direction.
"""
