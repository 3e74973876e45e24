"""The card of a tested change has whole advice, and sums that read as money."""

from __future__ import annotations

import socket
from urllib.request import urlopen

import pytest

import hexdag_lab as hx
from hexdag_lab.core.evidence.vote_changes import VotedCall, describe_sums
from tests.queues.walking import ME, PATIENCE


@pytest.mark.parametrize(
    ("amount", "text"), [(480.1, "480.10"), (1331.26, "1,331.26"), (8202.0, "8,202"), (0.125, "0.125"), (5, "5")]
)
def test_a_sum_never_has_just_one_decimal(amount, text):
    call = VotedCall(**dict.fromkeys(VotedCall._fields) | {"amounts": {"amount": amount}})
    assert describe_sums([call]) == f"amount {text}"


@hx.node(each="claims")
def handle(claim: int, url: str = "") -> int:
    if url:
        urlopen(url, data=b"paid", timeout=PATIENCE).close()
    return claim


@pytest.mark.slow
def test_a_refusal_keeps_its_advice():
    with socket.socket() as own, hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        own.bind(("127.0.0.1", 0))
        desk = lab.queue("desk", hx.Dag.of(handle))
        desk.add({"A": 1})
        desk.wait(PATIENCE)
        change = desk.set_params("handle", {"url": f"http://127.0.0.1:{own.getsockname()[1]}/api/chat.postMessage"})
        test = change.test()
        assert test.not_checked == ["A"]
        assert "allow=" in test.why("A")
        assert test.why("A") in str(test)
