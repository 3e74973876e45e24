"""A library is configured by a call: once in each process, on import, or in an earlier node."""

import sys
from pathlib import Path

from books import outcome

import hexdag_lab as hx

LIBRARY = """
_unit = "m"
def set_unit(unit):
    global _unit
    _unit = unit
def unit():
    return _unit
"""
ROUTES = """
import functools, gauge, ruler
ruler.set_unit("inch")
@functools.cache
def prepare():
    gauge.set_unit("bar")
def units():
    prepare()
    return gauge.unit(), ruler.unit()
"""
Path("site-packages").mkdir(exist_ok=True)
for name in ("meter", "gauge", "ruler"):
    Path(f"site-packages/{name}.py").write_text(LIBRARY)
Path("routes.py").write_text(ROUTES)
sys.path += [str(Path.cwd()), str(Path("site-packages").resolve())]

import meter  # noqa: E402


@hx.node
def configure(day):
    meter.set_unit("km")
    return day


@hx.node
def measure(configure):
    import routes

    return meter.unit(), *routes.units()


if __name__ == "__main__":
    with hx.Lab(workers=1) as lab:
        for day in (1, 2):
            print(outcome(lab.start(hx.Dag.of(configure, measure), inputs={"day": day}), "measure"))
