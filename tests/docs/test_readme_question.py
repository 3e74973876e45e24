"""The README's question runs as printed, with OpenAI's own SDK, against a server that refuses what OpenAI does."""

import pytest

from tests.agents.llm.computing.kit import APPROVE, COMPUTES
from tests.agents.strict_provider import Say, StrictProvider
from tests.agents.writers import in_order
from tests.docs.readme import ANALYSTS, DECISION, QUESTION, printed_by

pytestmark = [*COMPUTES, pytest.mark.dask]
CODE = """\
from typing import Annotated, Literal

def prices(homes, average: Annotated[Literal["median", "mean"], "Which average?"] = "median"):
    return round(homes["median_house_value"].agg(average))
"""
CHECK = "print(result - homes['median_house_value'].median())"
NEW_WORDS = "The means differ too."


def test_it_gets_a_checked_answer_and_neither_a_decision_nor_a_restart_is_paid_for(tmp_path):
    asking = [ANALYSTS, QUESTION, "print('asked', prices.result(), prices.explanation())"]
    tries = [Say(calls=[("run_python", {"code": code})]) for code in (CODE, CHECK)]
    script = in_order(tries[0], Say("They differ."), tries[1], Say(APPROVE), Say(NEW_WORDS), Say(APPROVE))
    with StrictProvider(script) as provider:
        first = printed_by([*asking, DECISION, "lab.close()"], tmp_path)
        restarted = printed_by([*asking, "lab.close()"], tmp_path)
    assert "asked 179700 They differ." in first
    assert "206856" in first.splitlines()
    assert "asked 206856" in restarted
    assert '`average = "mean"`' in (tmp_path / "0/HEXDAG.md").read_text("utf-8")
    report = (tmp_path / "0/report.html").read_text("utf-8")
    assert ("206,856" in report, NEW_WORDS in report) == (True, True)
    assert [asked.status for asked in provider.asked] == [200] * 6  # the last two are for the report's words
    assert list(provider.asked[0].tools) == ["run_python"]  # OpenAI refuses the name "python"
