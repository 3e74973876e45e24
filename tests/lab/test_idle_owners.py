"""An `Owners` policy that matches no node protects nothing, and says so."""

from __future__ import annotations

import warnings

import pytest

import hexdag_lab as hx


@hx.tool
def payout(amount: int) -> str:
    return "paid"


@hx.node(each="claims")
def handle(claim: int) -> str:
    return payout(claim)


def warnings_of(start, **options):
    with hx.Lab(pool="inline", store="memory://", **options) as lab, warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        start(lab)
    return [str(each.message) for each in caught if "Owners" in str(each.message)]


def queue(lab):
    lab.queue("claims", hx.Dag.of(handle))


def run(lab):
    lab.start(hx.Dag.of(handle), inputs={"claims": []})


def owned(*patterns):
    return hx.Owners(dict.fromkeys(patterns, "owner"))


@pytest.mark.parametrize("start", [queue, run])
@pytest.mark.parametrize("option", ["policy", "tool_policy"])
def test_the_name_of_a_tool_gets_that_of_its_node(start, option):
    (text,) = warnings_of(start, **{option: owned("payout")})
    assert f" {option}=" in text
    assert "name handle instead" in text


@pytest.mark.parametrize(
    ("options", "count"),
    [
        ({"policy": hx.Majority() & owned("hndle")}, 1),
        ({"policy": owned("handle", "payout")}, 1),
        ({"policy": owned("payout"), "catalog": hx.Catalog(handle)}, 1),
        ({"policy": owned("han*", "gpu_*")}, 0),
        ({"policy": owned("gpu_*"), "catalog": hx.Catalog(handle)}, 0),
    ],
)
def test_only_a_likely_mistake_gets_a_warning(options, count):
    assert len(warnings_of(run, **options)) == count


def test_a_run_with_a_goal_gets_its_nodes_later():
    assert warnings_of(lambda lab: lab.start(goal="pay the claims"), policy=owned("gpu_*")) == []
