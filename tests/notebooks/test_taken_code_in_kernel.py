"""*Take the code* in a real kernel, on the default pool: the charts show, and the follow-up goes on as it was."""

import pytest

from tests.agents.llm.computing.kit import COMPUTES, python
from tests.notebooks.kernels import Kernel
from tests.notebooks.question_kit import ASK_HALF, ASK_TOTAL, DATA, Models

pytestmark = [*COMPUTES, pytest.mark.kernel, pytest.mark.slow]

TOTAL = """import collections
import matplotlib.pyplot as plt
import pandas as pd
def total(sales):
    sales.plot.bar()
    plt.show()
    figure, axes = plt.subplots(figsize=(4, 2))
    axes.plot(sales["units"])
    plt.close(figure)
    sums = collections.namedtuple("Sums", "units")(sales["units"].sum())
    rows = pd.concat([sales] * COPIES).assign(share=0.5, rank=1)
    return {"sums": sums, "rows": rows, "chart": figure}
"""
HALF = "def half(total):\n    return total['sums']['units'] / 2\n"
TAKE = """from hexdag_lab.lab.notebook.taken_answers import take_answer
print(take_answer(lab.live().state, "total", [], globals()).cell)"""
COUNT = """displays = []
get_ipython().display_pub.register_hook(lambda sent: displays.append(sent["content"].get("data", {})) or sent)"""
STALE = """from hexdag_lab.core.machine.answers import why_words_are_stale
print(half.result(), repr(why_words_are_stale(lab.live().state, "half")))"""


@pytest.mark.parametrize("copies", [1, 5000])
def test_taken_code_shows_its_charts_and_keeps_the_words_of_a_follow_up_fresh(tmp_path, copies):
    kernel = Kernel(tmp_path, notebook="sales.ipynb")
    try:
        with Models() as models:
            models.answers["total"][0] = python(TOTAL.replace("COPIES", str(copies)))
            models.answers["half"][0] = python(HALF)
            for text in (models.first_cell(), DATA, ASK_TOTAL, ASK_HALF, "half.result()"):
                kernel.run(text)
            calls = len(models.analyst.asked)
            taken = kernel.run(TAKE).text

            kernel.run(COUNT)
            kernel.run(taken)
            charts = kernel.run("print(sum('image/png' in data for data in displays))").text
            kernel.run(ASK_HALF)

            assert charts.endswith("2\n")
            assert kernel.run(STALE).text.endswith("172.5 ''\n")
            for text in ("sales['units'] += 1", taken, ASK_HALF):
                kernel.run(text)
            assert kernel.run(STALE).text.endswith("173.5 'earlier data'\n")
            assert len(models.analyst.asked) == calls
            kernel.run("lab.close()")
    finally:
        kernel.close()
