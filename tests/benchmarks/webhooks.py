"""Deploys under a stream of webhooks: each has to get 200 and to run once, and the audit must find nothing.

python -m tests.benchmarks.webhooks [--deploys N] [--pool inline]

Two `hexdag-lab serve` on SQLite get four webhooks at a time. The service has two workers, and is stopped with SIGTERM.
It is started as `standby`, as in the manual, and every second time as `up`.
"""

import argparse
import contextlib
import os
import tempfile
import time
from pathlib import Path

from tests.queues.webhooks import site_in

PAUSE = 0.5  #: seconds from the answers to four webhooks to the next four


def measure(folder, deploys, pool):
    began = time.monotonic()
    with site_in(folder, "--pool", pool, "--workers", "2") as site:
        with site.helpdesk.streaming(at_once=4, pause=PAUSE):
            for number in range(deploys):
                site.deploy("up" if number % 2 else "standby")
        site.start("standby")
        faults = site.faults()
    answers = list(site.helpdesk.answers.values())
    print(f"{deploys} deploys in {time.monotonic() - began:.0f} s met {len(answers)} webhooks")
    print(f"answered with 200: {answers.count(200)}; faults: {len(faults)}", *faults, sep="\n")
    return faults


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--deploys", type=int, default=20)
    parser.add_argument("--pool", default="dask", choices=("dask", "inline"))
    options = parser.parse_args()
    os.environ["PYTHONPATH"] = str(Path(__file__).parents[2])  # the services import the desk
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        faults = measure(Path(folder), options.deploys, options.pool)
    raise SystemExit(bool(faults))


if __name__ == "__main__":
    main()
