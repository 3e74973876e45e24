"""Stands in for a language model in the tutorial on a research workflow. Every answer is scripted."""

from __future__ import annotations

import re
import threading
from collections import Counter
from contextlib import suppress
from typing import Any
from urllib.parse import urlsplit

import psutil

from hexdag_lab.testing.endpoint import ScriptedEndpoint

UNSURE = 17  #: the paper whose relevance it gives as a word
SLOW = 30  #: the paper that it takes its time over


class ScriptedModel:
    """An OpenAI-compatible server on this machine. `readings` counts how often it was sent each paper."""

    def __init__(self) -> None:
        self.readings = Counter[int]()
        self._is_reading, self._may_answer = threading.Event(), threading.Event()
        self._may_answer.set()
        self._endpoint = ScriptedEndpoint(self._answer)
        self.url = self._endpoint.url

    def slow_down(self) -> None:
        """Keep the answer about one paper back until `go_on`, so that there is time to kill a worker."""
        self._may_answer.clear()

    def wait_until_slow(self) -> None:
        """Wait until it has been sent that paper."""
        if not self._is_reading.wait(120):
            raise TimeoutError(f"nobody has sent paper {SLOW}")

    def kill_callers(self) -> None:
        """Kill the lab's workers that are connected to this server."""
        port = urlsplit(self.url).port
        for process in psutil.Process().children(recursive=True):
            with suppress(psutil.Error):  # it has just ended
                if any(one.raddr and one.raddr.port == port for one in process.net_connections()):
                    process.kill()

    def go_on(self) -> None:
        self._may_answer.set()

    def close(self) -> None:
        self.go_on()
        self._endpoint.close()

    def _answer(self, prompt: str) -> Any:
        if "Find what the research has missed" in prompt:
            return _proposal(prompt)
        if "Keep the report sound" in prompt:
            return {"reason": "it makes the report more reliable", "decision": "approve"}
        if "Keep the cost low" in prompt:
            return _thrifty_vote(prompt)
        if paper := re.search(r"Paper (\d+)\.", prompt):
            return self._note(int(paper[1]))
        if "Plan a study" in prompt:
            return "When do weighted votes beat a plain majority?"
        if "Look deeper" in prompt:
            return "Voters who share a model err alike, and should count as one."
        return "Weights help, but the papers disagree about voters who err alike."

    def _note(self, number: int) -> str:
        self.readings[number] += 1
        if number == SLOW:
            self._is_reading.set()
            self._may_answer.wait(120)
        relevance = "high" if number == UNSURE else "0.8"
        return f"Weights help in setting {number}.\nRelevance: {relevance}"


def _proposal(prompt: str) -> dict[str, Any]:
    if "the papers disagree" not in prompt:
        return {"reason": "the findings are clear", "steps": []}
    add = {"do": "add deep_analysis", "name": "new1", "after": ["research"], "params": {"angle": "correlated voters"}}
    link = {"do": "add_edge", "up": "new1", "down": "report"}
    return {"reason": "the papers disagree about voters who err alike", "steps": [add, link]}


def _thrifty_vote(prompt: str) -> dict[str, str]:
    if "deep_analysis_1" in prompt:
        return {"reason": "it costs too much for what it adds", "decision": "reject"}
    return {"reason": "it is needed", "decision": "approve"}
