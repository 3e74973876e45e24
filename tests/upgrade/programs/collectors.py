"""Items that run at once share a collector, a cache and a counter."""

import asyncio
from collections import Counter

from books import outcome

import hexdag_lab as hx


class Stats:
    def __init__(self):
        self.seen = []
        self.lengths = {}
        self.counts = Counter()


stats = Stats()


@hx.node(each="words", concurrency=4)
async def measure(word):
    stats.seen.append(word)
    stats.lengths[word] = len(word)
    stats.counts["words"] += 1
    while stats.counts["words"] < 4:  # noqa: ASYNC110 - an event could not be copied
        await asyncio.sleep(0.01)
    return len(stats.seen)


with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
    run = lab.start(hx.Dag.of(measure), inputs={"words": ["a", "bb", "ccc", "dddd"]})
    print(outcome(run, "measure"))
