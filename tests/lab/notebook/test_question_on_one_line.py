"""A question that stands on the line of `%%ask` gets an error that says where it goes."""

import pytest
from IPython.core.error import UsageError


@pytest.mark.parametrize("cell", ["%%ask total(sales) How many are there?", "%%ask total(sales)"])
def test_a_cell_of_one_line_is_told_that_the_question_goes_below(notebook, cell):
    notebook.cell("%load_ext hexdag_lab")
    with pytest.raises(UsageError, match="below"):
        notebook.cell(cell)
