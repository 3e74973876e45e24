"""Values that arrive as JSON become what the annotations of their parameters say, or are refused."""

from __future__ import annotations

import ast
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.parameter_values import checked_values


def checked(parameter, value):
    return checked_values("fit", {"x": value}, ast.parse(f"def fit({parameter}): ...").body[0])["x"]


@pytest.mark.parametrize(
    ("parameter", "sent", "got"),
    [
        ("x: int", "5", 5),
        ("x: float", "1e-3", 0.001),
        ("*, x: bool = True", "false", False),
        ("x: 'int | None'", "5", 5),
        ("x: Optional[int]", None, None),
        ("x: int = None", None, None),
        ("x: tuple[int, ...]", ["1", 2], (1, 2)),
        ("x: dict[str, float]", {"a": "2"}, {"a": 2.0}),
        ("x: int | str", "5", "5"),
        ("x: Unknown", "5", "5"),
        ("x=2", "5", 5),
        ("x=True", "false", False),
        ("x=1.0", "sqrt", "sqrt"),
        ("x='a'", "5", "5"),
    ],
)
def test_a_value_becomes_what_its_parameter_takes(parameter, sent, got):
    assert repr(checked(parameter, sent)) == repr(got)


@pytest.mark.parametrize(
    ("parameter", "sent"),
    [("x: int", "deep"), ("x: int", 2.5), ("x: int", True), ("x: str", 5), ("x: Literal['a']", "b"), ("x: int", None)],
)
def test_a_value_that_does_not_fit_is_refused(parameter, sent):
    with pytest.raises(hx.SchemaError, match="fit: the parameter x takes"):
        checked(parameter, sent)


def test_an_annotation_in_proposed_text_is_not_run(tmp_path):
    assert checked(f"x: open({str(tmp_path / 'ran')!r}, 'w')", "5") == "5"
    assert not (tmp_path / "ran").exists()


def fit(depth: int = 2, file: Path = Path("a.csv")):
    return [depth, file.suffix]


def test_an_edit_checks_values_against_stored_and_new_code():
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(fit))
        run.wait(30)
        params = {"fit": {"depth": "5", "file": "b.txt"}, "twice": {"n": "4"}}
        run.edit(code={"twice": "def twice(n: int):\n    return 2 * n\n"}, params=params).wait(30)
        assert run.wait(30) == {"fit": [5, ".txt"], "twice": 8}
        with pytest.raises(hx.SchemaError, match="depth takes int, not 'deep'"):
            run.edit(params={"fit": {"depth": "deep"}})
