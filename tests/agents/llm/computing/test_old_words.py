"""Words that were written for another result say so, and stand below it. Another order of rows is no other result."""

import pytest

import hexdag_lab as hx
from hexdag_lab.serialization.row_order import unordered_digest
from hexdag_lab.views.model.finding import finding_line, finding_of
from hexdag_lab.views.render.finding import finding_html, finding_text

from .answered import WORDS, answered, explained, question
from .kit import COMPUTES, add_analyst, add_reviewer, python, sales_of

pytestmark = COMPUTES
SHUFFLED = "def answer(sales):\n    return sales.sample(frac=1).reset_index(drop=True)\n"


@hx.node
def sales():
    return sales_of(1, 2, 3)


def test_fresh_words_are_waited_for_and_cost_nothing_while_they_fit(lab, serve):
    analyst = add_analyst(lab, serve, python("def answer(sales):\n    return len(sales)\n"), "Three rows.")
    run = lab.start(goal="How many rows?", inputs={"sales": sales_of(1, 2, 3)})
    assert (run.explanation("answer", fresh=True, timeout=120), len(analyst.asked)) == ("Three rows.", 2)


def test_fresh_words_never_fall_back_to_the_old_ones(lab, serve):
    from hexdag_lab.testing.endpoint import Misbehaviour

    run, _ = answered(lab, serve, Misbehaviour(status=401))
    fork = run.fork(inputs={"sales": sales_of(4, 5)})
    with pytest.raises(hx.RunFailed):
        fork.explanation("answer", fresh=True, timeout=120)


def test_screens_put_old_words_below_the_result(lab, serve):
    run, _ = answered(lab, serve)
    fork = run.fork(inputs={"sales": sales_of(400, 37)})
    fork.wait(120)
    finding = finding_of(fork.view, "answer")
    page, text = finding_html(finding), finding_text(finding)
    assert page.index("437") < page.index("<details>") < page.index(WORDS) < page.index("</details>")
    assert text.index("437") < text.index("Old words") < text.index(WORDS)
    assert finding_line(fork.view, "answer")["text"] == "437"


@pytest.mark.filterwarnings("ignore::hexdag_lab.StaleWarning")
def test_an_answer_that_stays_below_a_value_set_by_hand_has_not_run_again(lab, serve):
    add_reviewer(lab, serve)
    run, _ = answered(lab, serve, nodes=[sales, question(effects=True)])
    run.set_result("sales", sales_of(4, 5))
    assert run.wait(120)["answer"] == 6
    finding = finding_of(run.view, "answer")
    assert "".join(finding["byline"]) == "By analyst · read by reviewer · v2"
    assert finding["stale_words"]["change"] == ""
    assert finding["remarks"][0].startswith("Stale")


@pytest.mark.parametrize("rows", [50, 50_000])
def test_the_same_rows_in_another_order_keep_the_words_of_an_answer_and_its_follow_up(pool, serve, rows):
    count = hx.task("analyst", "How many rows?", name="count").after("answer")
    with hx.Lab(pool=pool, store="memory://") as lab:
        counted = python("def count(answer):\n    return len(answer)\n")
        analyst = add_analyst(lab, serve, python(SHUFFLED), WORDS, counted, "Many.")
        run = lab.start(hx.Dag.of(question(), count), inputs={"sales": sales_of(*range(rows))})
        first_order = run.wait(120)["answer"].units.tolist()
        run.rerun("answer").wait(120)
        run.rerun("count").wait(120)
        assert run.wait(120)["answer"].units.tolist() != first_order
        assert (explained(run), explained(run, "count"), len(analyst.asked)) == ((WORDS, ""), ("Many.", ""), 4)


def test_another_order_is_another_result_if_a_file_has_changed(lab, serve, tmp_path):
    ranking = tmp_path / "data" / "ranking.txt"
    ranking.parent.mkdir()
    ranking.write_text("south north")
    code = f"def answer():\n    return open({str(ranking)!r}).read().split()\n"
    add_analyst(lab, serve, python(code), "The south leads.", sandbox=hx.Sandbox(read=[str(ranking.parent)]))
    run = lab.start(goal="Who leads?")
    run.wait(120)
    ranking.write_text("north south")
    run.rerun("answer")
    assert run.wait(120)["answer"] == ["north", "south"]
    assert "an earlier result" in explained(run)[1]


def shapes(rows):
    import pandas as pd
    import polars as pl

    frame = pd.DataFrame(rows, columns=["region", "units"])
    polars_frame = pl.DataFrame(rows, schema=["region", "units"], orient="row")
    return {
        "pandas": frame,
        "series": frame.set_index("region").units,
        "polars": polars_frame,
        "in a dict": {"table": polars_frame, "rows": len(rows)},
        "records": frame.to_dict("records"),
        "columns": frame.to_dict("list"),
        "dict": dict(rows),
    }


@pytest.mark.parametrize("shape", ["pandas", "series", "polars", "in a dict", "records", "columns", "dict"])
def test_the_digest_of_rows_ignores_their_order_and_nothing_else(shape):
    def digest(*rows):
        return unordered_digest(shapes(list(rows))[shape])

    assert digest(("north", 1), ("south", 5)) == digest(("south", 5), ("north", 1))
    assert digest(("north", 1), ("south", 5)) != digest(("north", 5), ("south", 1))


def test_years_are_labels_also_in_an_index_without_a_name():
    import pandas as pd

    units = pd.Series([1, 5], index=[2023, 2024])
    assert unordered_digest(units) == unordered_digest(units.iloc[::-1])
    assert unordered_digest(units) != unordered_digest(units.set_axis([2024, 2025]))


def test_rows_with_lists_may_come_in_any_order():
    import pandas as pd

    orders = pd.DataFrame({"region": ["north", "south"], "units": [[1], [2, 3]]})
    assert unordered_digest(orders) == unordered_digest(orders.iloc[::-1].reset_index(drop=True))
    assert unordered_digest(orders) != unordered_digest(orders.assign(units=[[2, 3], [1]]))
