"""After *Run all*, each class of a cell is a new object, and still fits the results of the old one."""

from __future__ import annotations

import re
from contextlib import closing

import pytest

IMPORTS = "import dataclasses, enum, typing, pydantic\nimport hexdag_lab as hx"
MODEL = "class T(pydantic.BaseModel):\n    value: int = 1"
ENUM = "class T(enum.Enum):\n    A = 1"
#: the cell of the class, what one node returns and its type, the type that the next takes, and how it gets a `T`
EDGES = {
    "model": (MODEL, "T()", "T", "T", "a"),
    "dataclass": ("@dataclasses.dataclass\nclass T:\n    value: int = 1", "T()", "T", "T | None", "a"),
    "named tuple": ("class T(typing.NamedTuple):\n    value: int = 1", "T()", "T", "T", "a"),
    "enum": (ENUM, "T.A", "T", "T", "a"),
    "literal": (ENUM, "T.A", "typing.Literal[T.A]", "typing.Literal[T.A]", "a"),
    "list": (MODEL, "[T()]", "list[T]", "list[T]", "a[0]"),
    "subclass": (MODEL + "\nclass U(T):\n    pass", "U()", "U", "T", "a"),
}


def cells_of(edge: str, factor: int) -> list[str]:
    classes, value, gives, takes, item = EDGES[edge]
    return [
        classes,
        f"@hx.node\ndef a() -> {gives}:\n    return {value}",
        f"@hx.node\ndef b(a: {takes}):\n    return isinstance({item}, T) and {item}.value * {factor}",
        "run.wait(60)",
    ]


@pytest.mark.parametrize("edge", EDGES)
def test_a_typed_node_can_be_edited(notebook, edge):
    notebook.cells(IMPORTS, "lab = hx.Lab(pool='inline', store='memory://')\nrun = lab.live()")
    notebook.cells(*cells_of(edge, 1), *cells_of(edge, 10))
    assert notebook.get("run.wait(60)['b']") == 10
    assert notebook.attempts() == {"a": 1, "b": 2}


@pytest.mark.slow
@pytest.mark.kernel
@pytest.mark.dask
def test_so_it_can_in_a_kernel_with_the_default_pool(tmp_path):
    from tests.notebooks.kernels import Kernel

    with closing(Kernel(tmp_path, notebook="work.ipynb")) as kernel:
        kernel.run(IMPORTS + "\nlab = hx.Lab(workers=1)\nrun = lab.live()")
        for number, edge in enumerate(EDGES):
            for cell in (*cells_of(edge, 1), *cells_of(edge, 10)):
                kernel.run(re.sub(r"\b([abTU])\b", rf"\g<1>{number}", cell))
            kernel.run(f"assert run.wait(60)['b{number}'] == 10")
        kernel.run("lab.close()")
