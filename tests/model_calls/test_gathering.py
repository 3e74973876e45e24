"""A crowd of calls is reported less often while its process is busy, on a clock that only sleeps move."""

import pytest

from hexdag_lab.worker.reporter import gathering


class Clock:
    def __init__(self, busy_until):
        self.now, self.busy_until = 0.0, busy_until

    def monotonic(self):
        return self.now

    def process_time(self):
        return min(self.now, self.busy_until)

    def sleep(self, seconds):
        self.now += seconds


@pytest.mark.parametrize(
    ("call_seconds", "busy_until", "due"),
    [(5, 0, 0.02), (0.1, 0, 0.005), (5, 60, 0.08), (0.1, 60, 0.025), (5, 0.05, 0.05), (0, 60, 0)],
    ids=["idle", "idle with quick calls", "busy", "busy with quick calls", "the work runs out", "no call has ended"],
)
def test_the_next_report_waits_while_there_is_work_but_only_for_a_share_of_a_call(
    monkeypatch, call_seconds, busy_until, due
):
    clock = Clock(busy_until)
    monkeypatch.setattr(gathering, "time", clock)
    gathering.let_news_gather(0.0, call_seconds)
    assert due - 1e-9 <= clock.now <= due + gathering.SAMPLE + 1e-9
