"""The variables of a notebook: edits are noticed, mere use is no edit, and what a node does to them is undone."""

import warnings

import pytest


@pytest.mark.dask
@pytest.mark.slow
def test_each_attempt_begins_with_the_variables_of_the_notebook_and_a_change_is_said_once(notebook):
    notebook.cell("lab = hx.Lab(workers=1, store='memory://')\nrun = lab.start(hx.Dag.of(), run_id='r').follow()")
    notebook.cell("""
import functools, os
import pandas as pd
from types import SimpleNamespace

frame, count, settings = pd.DataFrame({"price": [100]}), 100, SimpleNamespace(price=100)

class Shop:
    price = 100

def scaled(rate, seen=[100]):
    seen[0] *= rate
    return seen[0]

@functools.cache
def model():
    return os.urandom(8).hex()

@hx.node
def in_place(rate):
    frame["price"] *= rate
    return int(frame.price.sum())

@hx.node
def rebound(rate):
    global count
    count *= rate
    return count

@hx.node
def in_a_class(rate):
    Shop.price *= rate
    return Shop.price

@hx.node
def same_class(rate, in_a_class):
    return Shop.price * rate

@hx.node
def in_a_default(rate):
    return scaled(rate)

@hx.node
def in_an_object(rate):
    settings.price *= rate
    return settings.price

@hx.node
def after_a_failure(rate):
    frame["price"] *= rate
    assert rate != 3
    return int(frame.price.sum())

@hx.node
def reads(rate):
    return model(), int(frame.price.max())
""")
    changing = ("in_place", "rebound", "in_a_class", "same_class", "in_a_default", "in_an_object", "after_a_failure")
    read = set()
    with warnings.catch_warnings(record=True, action="always") as caught:
        for rate in (2, 3, 4):
            notebook.cell(f"@hx.node\ndef rate():\n    return {rate}")
            names = changing[:-1] if rate == 3 else changing
            assert {name: notebook.shell.ev(f"{name}.result(60)") for name in names} == dict.fromkeys(names, 100 * rate)
            read.add(notebook.shell.ev("reads.result(60)"))
            if rate == 3:
                with pytest.raises(Exception, match="after_a_failure failed"):
                    notebook.shell.ev("after_a_failure.result(60)")
        notebook.shell.ev("run.wait(60)")
    assert len(read) == 1  # code that changes nothing stays loaded, with its caches
    assert sorted(str(one.message).partition("`. ")[0] for one in caught if one.category is UserWarning) == [
        "node 'after_a_failure' changes the variable `frame",
        "node 'in_a_class' changes the variable `Shop.price",
        "node 'in_a_default' changes the variable `seen",
        "node 'in_place' changes the variable `frame",
        "node 'rebound' changes the variable `count",
    ]


def test_a_helper_that_dispatches_by_type_is_outdated_by_a_new_implementation_and_not_by_a_call(notebook):
    notebook.open().cells(
        "import functools\n@functools.singledispatch\ndef kind(value):\n    return 'other'",
        "@hx.node\ndef found():\n    return kind(1)",
    )
    assert notebook.get("found.result()") == "other"
    notebook.cell("kind(1)")
    assert notebook.get("run.stale") == {}
    notebook.cell("@kind.register\ndef _(value: int):\n    return 'int'")
    assert "kind" in notebook.get("run.stale")["found"]
    assert notebook.get("found.result()") == "int"


@pytest.mark.parametrize(
    ("definition", "use"),
    [
        ("import types\nRATES = types.MappingProxyType({'a': 100})", "RATES['a']"),
        ("RATES = {100: 'a'}.keys()", "max(RATES)"),
        ("RATES = {'a': 100}.values()", "max(RATES)"),
        ("RATES = {'a': 100}.items()", "dict(RATES)['a']"),
        ("def tool():\n    '100'", "int(tool.__doc__)"),
        (
            "from dataclasses import *\n@dataclass\nclass Row:\n    a: int = field(metadata={'weight': 100})",
            "fields(Row)[0].metadata['weight']",
        ),
    ],
)
def test_an_edit_of_a_view_a_docstring_or_metadata_that_a_node_reads_is_noticed(notebook, definition, use):
    notebook.open().cells(definition, f"@hx.node\ndef found():\n    return {use}")
    assert notebook.get("found.result()") == 100
    notebook.cell(definition.replace("100", "200"))
    assert list(notebook.get("run.stale")) == ["found"]
    assert notebook.get("found.result()") == 200


@pytest.mark.parametrize(
    ("definition", "use"),
    [
        ("from dataclasses import dataclass\n@dataclass\nclass Options:\n    a: int = 1", "copy.copy(Options())"),
        ("import enum\nclass Options(enum.Flag):\n    A = 1\n    B = 2", "Options.A | Options.B"),
    ],
)
def test_using_a_class_does_not_make_its_nodes_stale(notebook, definition, use):
    notebook.open().cells("import copy", definition, "@hx.node\ndef found():\n    return Options.__name__")
    assert notebook.get("found.result()") == "Options"
    notebook.cell(use)
    assert notebook.get("run.stale") == {}
