"""A workbench's other side, without a browser."""

from __future__ import annotations

from typing import Any

import hexdag_lab as hx
from hexdag_lab.views.session.updates import KEYED_PARTS
from hexdag_lab.views.session.user_session import Identity
from hexdag_lab.views.session.workbench import PageAddress, Workbench
from tests.runtime.kit import until


class OpenConversation:
    """What a page has of one conversation."""

    def __init__(self) -> None:
        self.shown: Any = None
        self.error = ""
        self.by_id: dict[str, Any] = {}
        self.messages: list[dict[str, Any]] = []

    def take(self, message: dict[str, Any]) -> None:
        self.by_id |= message["turns"]
        self.shown, self.error = message["shown"], message["error"]
        self.messages.append(message)

    def turns(self, thread: Any = None) -> list[Any]:
        thread = thread or self.shown["thread"]
        return [self.by_id[id_] for id_ in thread["first"] + thread["last"]]

    def texts(self, role: str) -> list[str]:
        return [turn["text"] for turn in self.turns() if turn["role"] == role]


class Screen:
    """A browser's side: it keeps what it is sent."""

    def __init__(self, lab: hx.Lab, agent: str | None = "dana", only: hx.Run | None = None, **place: str) -> None:
        self.parts: dict[str, Any] = {}
        self.graph: list[dict[str, Any]] = []
        self.answers: dict[int, Any] = {}
        self._conversations: dict[str, OpenConversation] = {}
        identity = Identity(agent, "token") if agent else None
        self.bench = Workbench(lab, identity, self._take, PageAddress(**place), only=only)
        self.bench.receive({"t": "hello"})
        self.bench.receive({"t": "graph"})

    def _take(self, message: dict[str, Any]) -> None:
        if message["t"] == "show":
            keyed = {
                name: {key: entry for key, entry in (self.parts.get(name, {}) | entries).items() if entry is not None}
                for name, entries in message["parts"].items()
                if name in KEYED_PARTS
            }
            self.parts |= message["parts"] | keyed
        elif message["t"] == "conversation":
            self._conversations[message["key"]].take(message)
        elif message["t"] == "done":
            self.answers[message["n"]] = message.get("answer", message["text"])
        else:
            self.graph.append(message)

    def go(self, **change: Any) -> None:
        self.bench.receive({"t": "go", **change})

    def act(self, act: str, **more: Any) -> str:
        """Do something, and what the user is told of it."""
        n = len(self.answers) + 1
        self.bench.receive({"t": "do", "n": n, "act": act, **more})
        until(lambda: n in self.answers)
        return self.answers[n]

    def ask(self, ask: str, file: str, number: int, **more: Any) -> Any:
        """Ask the history of a file. The answer is a text if that is refused."""
        n = len(self.answers) + 1
        self.bench.receive({"t": "history", "n": n, "ask": ask, "file": file, "version": number, **more})
        until(lambda: n in self.answers)
        return self.answers[n]

    def conversation(self, **asked: Any) -> OpenConversation:
        key = str(len(self._conversations))
        opened = self._conversations[key] = OpenConversation()
        self.bench.receive({"t": "conversation", "key": key, "asked": asked})
        until(lambda: opened.messages)
        return opened

    def cards(self) -> dict[str, Any]:
        return {card["id"]: card for card in self.parts.get("decisions", ())}
