"""The kits of the lab's own tests: a lab without Dask and files, and a run that a gate keeps going."""

from tests.agents.conftest import serve
from tests.lab.conftest import _gates, dag, running, slow_dag

__all__ = ["_gates", "dag", "running", "serve", "slow_dag"]
