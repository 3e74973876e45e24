"""What the journal keeps of the attributes of an error."""

import pytest

from hexdag_lab.worker.failures import failure_of

QUOTED = "Zq81mVx04TgLp7Rw2"


@pytest.mark.parametrize("body", [{"error": {"message": f"unknown: {QUOTED}"}}, [(401, QUOTED)], {QUOTED: 1}])
def test_a_key_is_hidden_at_any_depth(monkeypatch, body):
    monkeypatch.setenv("SERVICE_API_KEY", QUOTED)
    error = ValueError("refused")
    error.body = body
    assert dict(failure_of(error).attributes)["body"] == repr(body).replace(QUOTED, "<hidden>")
