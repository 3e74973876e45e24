"""The README's question runs as printed, with OpenAI's own SDK, against a server that refuses what OpenAI does."""

import pytest

from tests.agents.llm.computing.kit import APPROVE, COMPUTES
from tests.agents.strict_provider import Say, StrictProvider
from tests.agents.writers import in_order
from tests.docs.readme import ANALYSTS, QUESTION, printed_by

pytestmark = [*COMPUTES, pytest.mark.dask]
CODE = "def prices(homes):\n    return homes.groupby('ocean_proximity').size().tolist()\n"


def test_it_gets_a_reviewed_answer_which_a_restart_does_not_pay_for_again(tmp_path):
    cells = [ANALYSTS, QUESTION, "print(prices.result(), prices.explanation())", "lab.close()"]
    script = in_order(Say(calls=[("run_python", {"code": CODE})]), Say("They differ in number."), Say(APPROVE))
    with StrictProvider(script) as provider:
        sessions = [printed_by(cells, tmp_path) for _ in range(2)]
    assert all("[9136, 6551, 5, 2290, 2658] They differ in number." in printed for printed in sessions)
    assert [asked.status for asked in provider.asked] == [200] * 3
    assert list(provider.asked[0].tools) == ["run_python"]  # OpenAI refuses the name "python"
