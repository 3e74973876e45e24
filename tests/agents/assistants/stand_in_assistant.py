"""Stands in for a coding assistant: `stand_in_assistant.py LOG BEHAVIOUR CONFIG`. It speaks MCP. Not a test."""

import json
import os
import subprocess
import sys
import time
from itertools import count
from pathlib import Path


class Client:
    def __init__(self, config):
        (entry,) = json.loads(Path(config).read_text())["mcpServers"].values()
        command, pipe = [entry["command"], *entry["args"]], subprocess.PIPE
        self.server = subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, env=os.environ | entry["env"])
        self.ids, me = count(1), {"name": "stand-in", "version": "1"}
        self.ask("initialize", protocolVersion="2025-06-18", capabilities={}, clientInfo=me)
        self.send(method="notifications/initialized")

    def send(self, **message):
        print(json.dumps({"jsonrpc": "2.0", **message}), file=self.server.stdin, flush=True)

    def ask(self, method, **params):
        self.send(id=next(self.ids), method=method, params=params)
        return json.loads(self.server.stdout.readline())["result"]

    def call(self, name, **arguments):
        return json.loads(self.ask("tools/call", name=name, arguments=arguments)["content"][0]["text"])


def main(log, behaviour, config):
    start = len(log.read_text().splitlines()) + 1 if log.exists() else 1
    child = subprocess.Popen(["sleep", "600"], start_new_session=True)
    facts = {"pids": [os.getpid(), child.pid], "files": [path.name for path in Path().iterdir()]}
    if behaviour in ("works", "stays"):
        client = Client(config)
        facts["tools"] = [tool["name"] for tool in client.ask("tools/list")["tools"]]
        facts["pids"].append(client.server.pid)
    with log.open("a") as file:
        print(json.dumps(facts), file=file)
    if behaviour in ("works", "stays"):
        client.call("experiment", params={"predict": {"slope": 1.0 + start}}, reason=f"start {start}")
        if start == 2:
            client.call("finish_study")
    print("please log in", flush=True)
    while behaviour == "floods":
        print("more " * 1000)
    if behaviour in ("hangs", "stays"):
        time.sleep(600)
    return 3


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2], sys.argv[3]))
