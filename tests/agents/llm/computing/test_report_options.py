"""The report shows the answers that are named, with their assumptions, and no rows of a table that only feeds them."""

import gzip
import json
import re
from base64 import b64decode

import pytest

import hexdag_lab as hx
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, add_analyst, add_reviewer, python

pytestmark = COMPUTES
CLEAN = """def clean(raw, trials: Annotated[Literal["kept", "dropped"], "Do trials count?"] = "kept"):
    print(raw.tail(1))
    table = raw.set_index("mail")
    return {"customers": table if trials == "kept" else table.replace({7: 70}), "removed": 4321}
"""
COUNT = "def count(clean):\n    return len(clean['customers'])\n"
LOOK = "print(raw.to_csv())"


def customers(count):
    import pandas as pd

    return pd.DataFrame({"mail": [f"customer{row}@example.org" for row in range(count)], "spent": range(count)})


def start(lab, serve, rows, *later_replies):
    add_analyst(lab, serve, python(LOOK), python(CLEAN), "It is clean.", python(COUNT), "That many.", *later_replies)
    add_reviewer(lab, serve, python(LOOK), APPROVE, verifies=True)
    clean = hx.task("analyst", "Clean it.", name="clean").after("raw")
    count = hx.task("analyst", "How many are there?", name="count").after("clean")
    run = lab.start(hx.Dag.of(clean, count), inputs={"raw": customers(rows)})
    run.wait(60)
    return run


def whole(run, **options):
    """Return all that the file has, also in its compressed frames."""
    page = run.report("report.html", **options).read_text()
    if "answers" in options:
        return page
    data = json.loads(re.search(r'id="data">(.*?)</script>', page)[1])
    return page + gzip.decompress(b64decode(data["history"])).decode()


def reading(run, **options):
    return re.search(r"(?s)<article.*</article>", whole(run, **options))[0]


@pytest.fixture(autouse=True)
def in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_a_long_table_that_feeds_an_answer_is_nowhere_in_the_file_unless_it_is_named(lab, serve):
    run = start(lab, serve, 21, "Still clean.", "Now that many.")
    assert re.findall(r".{0,80}customer\d+@", whole(run)) == []
    assert "4,321" in reading(run)
    assert "another result" in reading(run)
    assert "customer20@" in reading(run, answers=["clean"])
    assert "Do trials count?" in reading(run, answers="count")

    text = reading(run, title="For <b>Ann</b>", answers=["count", "clean"])
    assert text.index("For &lt;b&gt;Ann") < text.index("How many are there?") < text.index("Clean it.")
    assert not re.search("Clean it|It is clean|4,?321|<script", whole(run, answers=["count"]))
    for options, error in [
        ({"answers": ["cuont"]}, hx.UnknownNode),
        ({"answers": []}, ValueError),
        ({"title": 3}, TypeError),
    ]:
        with pytest.raises(error):
            run.report("report.html", **options)

    run.decide("trials", "dropped").wait(60)
    run.wait(60)
    assert re.findall(r".{0,80}customer\d+@", whole(run)) == []

    run = run.fork(inputs={"raw": customers(30)})
    run.wait(60)
    assert re.findall(r".{0,80}customer\d+@", whole(run)) == []
    assert "Old words" in reading(run)
    text = reading(run, fresh=True)
    assert "Old words" not in text
    assert "Now that many." in text
    assert "sent a note" not in text


def test_a_short_table_is_shown(lab, serve):
    assert "customer19@" in reading(start(lab, serve, 20))
