"""What the page of a queue's health costs with 500 done cases, and with 50,000.

python -m tests.benchmarks.health [--few N] [--many N]

The cases really run, on the default pool and SQLite, and the leader archives them as usual. The figure is the CPU time
in which a new screen makes all its parts, with the header, and writes them as JSON. It is the median of 200 screens.
"""

import argparse
import json
import statistics
import time

import hexdag_lab as hx
from hexdag_lab.views.session.run_screen import RunScreen
from tests.benchmarks.queue_speed import PATIENCE, in_new_process, new_tickets

MAX_RATIO = 1.5
SCREENS = 200
BATCH = 2000


@hx.node(each="tickets")
def solve(ticket):
    return ticket["amount"]


def fill(desk, count):
    while (missing := count - len(desk.cases)) > 0:
        desk.add(new_tickets(min(missing, BATCH)))
        desk.wait(PATIENCE)


def page_cost(desk):
    """Return the seconds and the bytes of a page."""
    seconds = []
    for _ in range(SCREENS):
        began = time.thread_time()
        screen = RunScreen(desk, "", lambda message: None)
        screen.health = "figures"
        parts = screen.parts()
        text = json.dumps(parts)
        seconds.append(time.thread_time() - began)
    assert parts["health"]["versions"][0]["counts"]["cases"] == len(desk.cases)
    return statistics.median(seconds), len(text)


def measure(sizes):
    costs = []
    with hx.Lab() as lab:
        desk = lab.queue("desk", hx.Dag.of(solve), concurrency=16)
        for size in sizes:
            fill(desk, size)
            costs.append(page_cost(desk))
    return costs


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--few", type=int, default=500)
    parser.add_argument("--many", type=int, default=50_000)
    options = parser.parse_args()
    sizes = options.few, options.many
    costs = in_new_process(measure, sizes)
    print("| done cases | CPU time of the page | its size |\n| --- | --- | --- |")
    for size, (seconds, length) in zip(sizes, costs, strict=True):
        print(f"| {size:,} | {1000 * seconds:.2f} ms | {length / 1000:.1f} kB |")
    ratio = costs[1][0] / costs[0][0]
    print(f"\n{ratio:.2f} times the cost; the goal of {MAX_RATIO} is {'met' if ratio <= MAX_RATIO else 'missed'}")


if __name__ == "__main__":
    main()
