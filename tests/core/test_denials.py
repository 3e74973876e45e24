"""The sentence about what a sandbox has denied."""

from __future__ import annotations

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.sandbox import Denial, explain_denials


def test_the_advice_extends_the_present_sandbox() -> None:
    denials = [Denial("variable", "DEGREE"), Denial("file", "my data.csv"), Denial("network"), Denial("network")]
    assert explain_denials(denials, hx.Sandbox(read="data", memory="4GB")) == (
        "the sandbox denied the variable DEGREE and reading my data.csv and the network; the owner can allow that with "
        'hx.Sandbox(read=["data", "my data.csv"], env=["DEGREE"], network=True, memory="4GB"), '
        "or --read data --read 'my data.csv' --env DEGREE --network --memory 4GB"
    )


def test_devices_and_shared_memory_have_their_switches() -> None:
    said = explain_denials([Denial("device"), Denial("shared_memory")], hx.Sandbox(memory="1GiB"))
    assert 'hx.Sandbox(gpu=True, shared_memory=True, memory="1073741824"), or --gpu --shared-memory' in said


def test_what_no_sandbox_allows_gets_no_such_advice() -> None:
    for kind in ("write", "socket", "lab", "output"):
        said = explain_denials([Denial(kind, "a/b")], hx.Sandbox())
        assert "a/b" in said
        assert "can allow" not in said


def test_nothing_denied_needs_no_sentence() -> None:
    assert explain_denials((), hx.Sandbox()) == ""


@pytest.mark.parametrize(
    ("memory", "count"),
    [("4GB", 4 * 10**9), (" 1.5 gb ", 15 * 10**8), ("512m", 512 * 10**6), ("2GiB", 2**31), ("1073741824", 2**30)],
)
def test_a_limit_on_memory_may_be_text(memory, count):
    assert hx.Sandbox(memory=memory).memory == count


@pytest.mark.parametrize("memory", ["much", "", "4", "4,5GB", "-4GB", "4 apples", pytest.param("9" * 400, id="huge")])
def test_a_text_that_is_no_limit_on_memory_is_refused(memory):
    with pytest.raises(hx.SchemaError, match='such as "4GB"'):
        hx.Sandbox(memory=memory)
