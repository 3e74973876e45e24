"""The table of a long map: its first page against that of 500 items, and a search and a sort against pandas.

python -m tests.benchmarks.item_table [ITEMS]

The store is SQLite. Each map is measured with one failed item, and again after a retry has succeeded. The first page
is timed in Chromium, from the click on the map to its drawn rows. A search or a sort starts with nothing loaded, and
so does pandas, which reads the same values from a file of JSON lines. Times are medians.
"""

import json
import statistics
import sys
import tempfile
import time
from contextlib import closing, suppress
from functools import partial
from itertools import pairwise
from pathlib import Path

import pandas as pd
from playwright.sync_api import sync_playwright

import hexdag_lab as hx
from hexdag_lab.views.model.item_table import PAGE
from hexdag_lab.views.session.item_pages import ItemPages
from tests.browser.conftest import CHROMIUM, QUIET, Serving

FEW, ROUNDS, FAILING = 500, 3, 300
SEARCH = "order 477."
UNTIL_DRAWN = """async (button, root) => {
  const began = performance.now();
  button.click();
  while (!root.querySelector(".item-grid tbody tr")) {
    if (performance.now() - began > 30000) throw new Error("the table was not drawn");
    await new Promise(requestAnimationFrame);
  }
  await new Promise(requestAnimationFrame);
  return (performance.now() - began) / 1000;
}"""


def ticket_of(number):
    return {"number": number, "text": f"The kettle came broken, and I want my money back. Order {number}."}


def answer_to(ticket):
    return {"total": ticket["number"] * 7919 % 100_003 / 100, "reply": f"We are sorry, customer {ticket['number']}."}


def is_repaired(folder):
    return Path(folder, "repaired").exists()


@hx.node
def tickets(count):
    return list(map(ticket_of, range(count)))


@hx.node(each="tickets")
async def solve(ticket, folder):
    if ticket["number"] == FAILING and not is_repaired(folder):
        raise ValueError("not yet")
    return answer_to(ticket)


@hx.node(each="ticks", concurrency=1)
def tick(number):
    time.sleep(0.01)
    return time.time()


def first_page(page, address, run):
    times = []
    for _ in range(ROUNDS):
        page.goto(f"{address}?token=t&page=Run&run={run.id}")
        page.get_by_role("button", name="Table").click()
        button = page.get_by_role("button", name="solve", exact=True)
        times.append(button.evaluate(UNTIL_DRAWN, page.locator(".wb").element_handle()))
    page.goto("about:blank")
    return statistics.median(times)


def in_table(run, **query):
    page = ItemPages().parts(run.view, "solve", {"node": "solve", **query})["item_table"]
    return [row["position"] for row in page["rows"]]


def in_pandas(file, search="", **_):
    frame = pd.read_json(file, lines=True)
    if not search:
        return list(frame.sort_values("total", ascending=False).index[:PAGE])
    found = frame.apply(lambda column: column.astype(str).str.contains(search, case=False, regex=False))
    return list(frame[found.any(axis=1)].index[:PAGE])


def timed(work):
    times = []
    for _ in range(ROUNDS):
        began = time.perf_counter()
        found = work()
        times.append(time.perf_counter() - began)
    return statistics.median(times), found


def longest_pause(lab, meanwhile):
    """Return the longest time between two items of another map in the same process."""
    run = lab.start(hx.Dag.of(tick), {"ticks": list(range(20))})
    while not run.view.resting:
        meanwhile()
    return max(later - earlier for earlier, later in pairwise(run.wait()["tick"]))


def measure(lab, runs, file, time_page):
    for run in runs:
        with suppress(hx.RunFailed):
            run.wait()
    print(f"{run.nodes['solve'].items}")
    few, many = map(time_page, runs)
    print(f"  first page: {many:.2f} s, {many / few:.1f}x that of {FEW} items (goal: 2x)")
    for name, query in {"search": {"search": SEARCH}, "sort": {"sort": "result.total", "descending": True}}.items():
        ours, found = timed(partial(in_table, run, **query))
        theirs, expected = timed(partial(in_pandas, file, **query))
        assert found == expected
        print(f"  {name}: {ours:.2f} s, {ours / theirs:.1f}x pandas (goal: 3x)")
    busy = longest_pause(lab, partial(in_table, run, search=SEARCH))
    idle = longest_pause(lab, partial(time.sleep, 0.05))
    print(f"  longest pause of a run: {busy:.2f} s under constant searches, {idle:.2f} s without")


def main(count=50_000):
    with (
        tempfile.TemporaryDirectory() as folder,
        hx.Lab(pool="inline", store=f"sqlite:///{folder}/lab.db", owner="dana") as lab,
        closing(Serving(lab, {"t": "dana"})) as serving,
        sync_playwright() as playwright,
    ):
        file = Path(folder, "items.jsonl")
        file.write_text("".join(f"{json.dumps(one | answer_to(one))}\n" for one in map(ticket_of, range(count))))
        page = playwright.chromium.launch(executable_path=CHROMIUM, args=QUIET).new_page()
        time_page = partial(first_page, page, serving.address)
        runs = [lab.start(hx.Dag.of(tickets, solve), {"count": size, "folder": folder}) for size in (FEW, count)]
        measure(lab, runs, file, time_page)
        Path(folder, "repaired").touch()
        for run in runs:
            run.retry().wait()
        measure(lab, runs, file, time_page)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
