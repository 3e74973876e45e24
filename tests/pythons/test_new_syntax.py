"""What Python 3.15 has added works in the code of nodes."""

import itertools
from dataclasses import dataclass
from functools import wraps

import pytest

from hexdag_lab.pickling import pickler
from hexdag_lab.serialization.preview import preview_of
from hexdag_lab.worker.code_inputs import secret_in

from .programs import printed_by

PROGRAM = """
{lazy}import json
{lazy}from statistics import mean
import hexdag_lab as hx

RATES = frozendict(vat={vat})

def total():
    return json.dumps([mean([*row for row in [[1], [2, 6]]]), RATES["vat"], t"{{1 + 1}}".values])

dag = hx.Dag.of(total)
with hx.Lab(pool="inline", store="memory://") as lab:
    print(dag.nodes["total"].digest.hex(), lab.start(dag).wait(20)["total"], sep="|")
"""


def digest_and_result(tmp_path, **parts):
    return printed_by(tmp_path, PROGRAM.format(**parts))[0].split("|")


def test_a_lazy_import_counts_and_travels_like_any_other_and_a_frozendict_counts_by_content(tmp_path):
    digest, result = digest_and_result(tmp_path, lazy="lazy ", vat=19)
    assert result == "[3, 19, [2]]"
    assert digest_and_result(tmp_path, lazy="", vat=19)[0] == digest
    assert digest_and_result(tmp_path, lazy="lazy ", vat=7)[0] != digest


TYPES = """
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, TypedDict, get_type_hints
from pydantic import Field, TypeAdapter, ValidationError
import hexdag_lab as hx

if TYPE_CHECKING:
    from decimal import Decimal

type Age = Annotated[int, Field(ge=18)]
type Tree = int | list[Tree]
type Pair[T] = tuple[T, T]
MISSING = sentinel("MISSING")

class Order(TypedDict):
    amount: int

class Schema:
    region: str

@dataclass
class Link:
    rest: Link | None = None

def is_valid(kind, value):
    try:
        return bool(TypeAdapter(kind).validate_python(value))
    except ValidationError:
        return False

def order(): return TypeAdapter(Order).validate_python({"amount": "5"})
def columns(): return list(get_type_hints(Schema))
def link(): return repr(Link(Link()))
def checked(price: Decimal = 1): return price
def ages(): return [is_valid(Age, 5), is_valid(Age, 20)]
def trees(): return [is_valid(Tree, [1, [2]]), is_valid(Tree, [["x"]])]
def pairs(): return [is_valid(Pair[int], (1, 2)), is_valid(Pair[int], (1, "x"))]
def missing(): return MISSING
def is_missing(missing): return missing is MISSING

if __name__ == "__main__":
    plain = [order, columns, link, checked, ages, trees, pairs, missing]
    with hx.Lab(workers=1, store="memory://") as lab:
        results = lab.start(hx.Dag.of(*plain, is_missing)).wait(100)
        print([fn.__name__ for fn in plain if results[fn.__name__] != fn()], results["is_missing"])
"""


@pytest.mark.slow
@pytest.mark.dask
def test_lazy_annotations_aliases_and_sentinels_mean_the_same_on_a_worker(tmp_path):
    assert printed_by(tmp_path, TYPES) == ["[] True"]


EDITS = """
from typing import Annotated
from pydantic import Field, TypeAdapter
import hexdag_lab as hx

type Age = Annotated[int, Field(ge={age})]
RATE = {rate}
LIMITS = frozendict(most=3)

class Box[T]:
    def get(self):
        return 10 * RATE

def facts():
    return [TypeAdapter(Age).json_schema()["minimum"], Box().get(), LIMITS["most"]]

dag = hx.Dag.of(facts)
with hx.Lab(pool="inline", store="memory://") as lab:
    run = lab.start(dag)
    exported = {{"__name__": "exported"}}
    exec(run.code(), exported)
    print(dag.nodes["facts"].digest.hex(), run.wait(20)["facts"], exported["facts"](), sep="\\n")
"""


@pytest.mark.slow
def test_an_alias_and_the_globals_of_a_generic_class_are_part_of_the_code(tmp_path):
    digest, result, exported_result = printed_by(tmp_path, EDITS.format(age=18, rate=2))
    assert result == exported_result == "[18, 20, 3]"
    assert printed_by(tmp_path, EDITS.format(age=1, rate=2))[0] != digest
    assert printed_by(tmp_path, EDITS.format(age=18, rate=1))[0] != digest


WHOLE_MODULE = """
import sys
sys.dont_write_bytecode = True
sys.path.insert(0, {folder!r})
import steps
import hexdag_lab as hx

def cleaned(step="clean"):
    return getattr(steps, step)()

print(hx.Dag.of(cleaned).nodes["cleaned"].digest.hex())
"""


def test_a_lazy_import_counts_in_a_module_that_is_used_as_a_whole(tmp_path):
    (tmp_path / "steps.py").write_text("lazy from cleaning import clean\n")
    digests = []
    for value in (1, 22):
        (tmp_path / "cleaning.py").write_text(f"def clean():\n    return {value}\n")
        digests += printed_by(tmp_path, WHOLE_MODULE.format(folder=str(tmp_path)))
    assert len(set(digests)) == 2


def table_with(cell):
    import pandas as pd

    return pd.DataFrame({"settings": [cell]})


@pytest.mark.parametrize("holder", [lambda login: login, lambda login: [login], table_with])
def test_a_password_in_a_frozendict_is_a_secret(holder):
    password = "Zq7" + "hunter2Xw9k"
    assert secret_in("settings", holder(frozendict(user="ada", password=password))) is not None
    assert secret_in("settings", holder(frozendict(user="ada"))) is None
    assert password not in repr(preview_of(holder(frozendict(password=password))))


@pytest.mark.parametrize("arguments", [(), (5,), (0.5, -2)])
def test_a_counter_goes_on_where_it_was_pickled(arguments):
    counter = itertools.count(*arguments)
    next(counter)
    copy = pickler.loads(pickler.dumps(counter))
    assert [next(copy), next(copy)] == [next(counter), next(counter)]


def test_a_dataclass_has_the_same_pickle_before_and_after_its_docstring_is_read():
    @dataclass
    class Totals:
        units: int

    before = pickler.dumps(Totals(3))
    assert Totals.__doc__ == "Totals(units: int)"
    assert pickler.dumps(Totals(3)) == before


WRAPPED = """
from annotationlib import Format, get_annotations
from functools import wraps
from typing import get_type_hints
import hexdag_lab as hx

def refund(order: str, amount: int) -> bool: ...

def hints():
    wrapper = wraps(refund)(lambda *args: refund(*args))
    return get_type_hints(wrapper), get_annotations(wrapper, format=Format.STRING), get_type_hints(hx.tool(refund))

with hx.Lab(pool="inline", store="memory://") as lab:
    print(lab.start(hx.Dag.of(hints)).wait(20)["hints"], hints(), sep="\\n")
"""


def test_a_decorator_in_a_node_keeps_the_annotations_of_a_global_function(tmp_path):
    in_node, outside = printed_by(tmp_path, WRAPPED)
    assert in_node == outside
    assert in_node.count("'amount'") == 3


def test_a_function_that_is_a_result_keeps_its_annotations_under_a_decorator():
    def refund(amount: int): ...

    copy = pickler.loads(pickler.dumps(refund))
    assert wraps(copy)(lambda: None).__annotations__ == {"amount": int}
