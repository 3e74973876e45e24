"""A reviewer's code queries the server of the answer, and changes nothing there."""

import pytest

from tests.agents.llm.computing.kit import APPROVE, COMPUTES, add_reviewer, python

from .kit import MORE, PATIENCE, SHOP, SUM, ask, attempts_at, engine_for

pytestmark = [*COMPUTES, pytest.mark.server, pytest.mark.slow]


def test_a_check_reads_a_server_and_cannot_write(lab, serve, postgres):
    shop = postgres.new_database(SHOP)
    tries = python(attempts_at([MORE])), python(f"print(result, {SUM})")
    add_reviewer(lab, serve, *tries, APPROVE, verifies=True)
    run, _ = ask(lab, serve, engine_for(postgres.url(shop)))

    assert run.wait(PATIENCE) == {"answer": 3}
    checks = [turn for turn in run.conversation("answer").turns if turn.role == "tool" and turn.speaker == "reviewer"]
    assert [turn.result for turn in checks] == ["These have passed: []", "3 3"]
