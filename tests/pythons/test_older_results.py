"""Results that older Pythons have pickled with the user's classes. Each file has `Order(3)` of a script."""

from dataclasses import asdict, dataclass
from pathlib import Path

import pytest

from hexdag_lab.pickling.pickler import dumps, loads
from tests.core.processes import output_of

RESULTS = sorted(Path(__file__).with_name("results").glob("*.pickle"))
READ = """
import dataclasses, pathlib
from hexdag_lab.pickling.pickler import loads
{classes}
order = loads(pathlib.Path({path!r}).read_bytes())
print(order.units, order.kind.name, [field.name for field in dataclasses.fields(order)])
try:
    print(order.doubled())
except RuntimeError as error:
    print(error)
"""
CLASSES = """
@dataclasses.dataclass
class Order:
    units: int
    kind: object
    notes: list
    def doubled(self):
        return self.units * 2
"""


@pytest.mark.parametrize("path", RESULTS, ids=lambda path: path.stem)
def test_its_data_is_read_and_its_methods_work_once_the_class_is_defined_again(path):
    data, method = output_of(READ.format(classes="", path=str(path))).splitlines()
    assert data == "3 SMALL ['units', 'kind', 'notes']"
    assert "define its class again" in method
    assert output_of(READ.format(classes=CLASSES, path=str(path))).splitlines() == [data, "6"]


def test_each_kind_of_code_of_this_python_still_runs():
    step = 2

    @dataclass
    class Order:
        units: int

        def counts(self):
            yield from (step * unit for unit in range(self.units))

        async def later(self):
            return self.units

    order = loads(dumps(Order(2)))
    assert (asdict(order), list(order.counts())) == ({"units": 2}, [0, 2])
    with pytest.raises(StopIteration, match="2"):
        order.later().send(None)
