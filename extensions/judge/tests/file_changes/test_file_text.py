"""What an agent is told about the study of a file."""

from dataclasses import replace

from hexdag_lab.core.studies.file_plan import TableColumn
from hexdag_lab.judge.file_changes.experiments.file_text import file_inputs
from tests.lab.study.script_graph import PLAN


def test_agents_get_a_wide_table_in_few_words_with_its_rare_columns():
    columns = [TableColumn(f"x{number}", "float64", "unused") for number in range(2000)]
    columns += [TableColumn("day", "datetime64", "unused"), TableColumn("tax", "int64", "hidden")]
    text = file_inputs(replace(PLAN, table="read()", columns=tuple(columns)))
    assert all(words in text for words in ("day (datetime64)", "tell the label: tax", "1,901 more"))
    assert len(text) < 1000
