"""The cells of questions follow a watched file while no cell runs."""

import pytest

from tests.agents.llm.computing.kit import COMPUTES, python

from .kernels import Kernel
from .question_kit import ASK_HALF, ASK_TOTAL, WORDS, Models

pytestmark = [*COMPUTES, pytest.mark.slow, pytest.mark.timeout(300)]
TOTAL = "import polars as pl\ndef total(sales):\n    return pl.read_csv(sales)['units'].sum()\n"


def test_the_cell_below_an_answer_stops_claiming_the_present_data_when_its_file_changes(tmp_path):
    (file := tmp_path / "sales.csv").write_text("units\n2\n4\n")
    kernel = Kernel(tmp_path, notebook="sales.ipynb")

    def claims():
        finding = (kernel.page("question_cell") or {}).get("finding", {})
        return " ".join([*finding.get("remarks", ()), *finding.get("byline", ())])

    with Models() as models:
        models.answers["total"] = [python(TOTAL), WORDS]
        try:
            kernel.run(models.first_cell(analyst="sandbox=hx.Sandbox(read=['sales.csv'])"))
            for cell in ("sales = 'sales.csv'", ASK_TOTAL, ASK_HALF, "half.result()"):
                kernel.run(cell)
            kernel.until(lambda: "on the present data" in claims())

            file.write_text("units\n8\n")

            kernel.until(lambda: "total is stale: sales.csv changed" in claims())
            assert "on the present data" not in claims()
        finally:
            kernel.close()
