"""Runs attempts in Dask workers, and reports to the lab.

Begin with `tasks`, and then read `attempt_runner`. Only `internals` may use Dask's private interface.
"""
