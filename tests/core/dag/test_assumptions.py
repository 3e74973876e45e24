"""Assumptions are read from an answer's text, and their options are set there."""

import pytest

from hexdag_lab.core.dag.assumptions import WrittenAssumption, assumptions_in, faults_in, with_options

KIND = 'Annotated[Literal["a", "ü"], "Which?"]'


def source_of(parameters, above=""):
    return f"{above}\ndef f(sales, {parameters}):\n    return 1\n"


@pytest.mark.parametrize(
    ("parameters", "above"),
    [
        (f"x: {KIND} = 'a'", ""),
        (f"*, x: {KIND} = (\n'a')", "raise SystemExit"),
        (f"x: {KIND!r} = 'a'", ""),
        ("x: t.Annotated[t.Literal['a', 'ü'], 'Which?'] = 'a'", "import typing as t"),
        ("x: X = 'a'", f"X = int\nY: TypeAlias = {KIND}\nX = Y"),
        ("x: Annotated[X, ASK] = FIRST", "X = Literal['a', 'ü']\nASK = 'Which?'\nFIRST = 'a'"),
    ],
)
def test_an_assumption_is_read_and_set_in_each_of_its_forms(parameters, above):
    source = source_of(parameters, above)
    assert assumptions_in(source, "f") == {"x": WrittenAssumption("x", "Which?", ("a", "ü"), "a")}
    assert faults_in(source, "f") == []
    assert assumptions_in(with_options(source, "f", {"x": "ü"}), "f")["x"].option == "ü"
    assert with_options(source, "f", {"x": "unlisted", "sales": "a"}) == source


@pytest.mark.parametrize(
    "parameter",
    [
        f"x: {KIND}",
        f"x: {KIND} = 'c'",
        "x: Literal['a', 'b'] = 'a'",
        "x: Annotated[bool, 'Which?'] = True",
        "x: Annotated[Literal['a', 2], 'Which?'] = 'a'",
        "x: Annotated[Literal['a'], 'Which?'] = 'a'",
        "x: Annotated[Literal['a', 'a'], 'Which?'] = 'a'",
        "x: Annotated[Literal['a', 'b', 'c', 'd', 'e'], 'Which?'] = 'a'",
        "x: Annotated[Literal['a', 'b\"'], 'Which?'] = 'a'",
        *(
            f"x: Annotated[Literal['a', 'b'], {question!r}] = 'a'"
            for question in ["", "A?\n- B", "A?\u2028B", "<b>A</b>?", "[A](b)?", '`y = "b"`?', "A" * 201]
        ),
    ],
)
def test_a_malformed_one_is_no_assumption_and_has_one_fault(parameter):
    source = source_of(parameter)
    assert (assumptions_in(source, "f"), len(faults_in(source, "f"))) == ({}, 1)
    assert with_options(source, "f", {"x": "b"}) == source


def test_only_undecided_assumptions_count_for_the_limit():
    source = source_of(", ".join(f"{name}: {KIND} = 'a'" for name in "vwxyz"))
    assert len(faults_in(source, "f")) == 1
    assert faults_in(source, "f", decided=["v"]) == []
