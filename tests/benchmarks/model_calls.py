"""The lab's bill against a server's, a budget under load, and how much later a stream's first word comes.

python -m tests.benchmarks.model_calls

All runs use the default pool with two workers, the OpenAI SDK, and gpt-4o's public price. The server is local.

`since` measures what nodes without calls pay. In a profile, getting each attempt ready for calls takes 4 % of the time.
"""

from __future__ import annotations

import contextlib
import json
import os
import random
import statistics
import sys
import tempfile
import threading
import time
from fractions import Fraction
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import hexdag_lab as hx

PRICE_IN, PRICE_OUT = Fraction(25, 10**7), Fraction(10, 10**6)  # of a token
MIN_USED, MAX_DELAY, STREAMS = 0.85, 0.02, 100


class Server(ThreadingHTTPServer):
    """A prompt is JSON that says how to answer: with how many tokens, how late, and whom to kill."""

    daemon_threads, request_queue_size = True, 256

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/v1"
        self.lock, self.random = threading.Lock(), random.Random(0)
        self.reset()

    def reset(self, failing=0.0):
        self.bill, self.calls, self.failing, self.has_killed = Fraction(0), 0, failing, False

    def handle_error(self, request, client_address):
        """Clients are killed."""


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        wish, server = json.loads(body["messages"][0]["content"]), self.server
        usage = {"prompt_tokens": 10, "completion_tokens": wish.get("tokens", 100)}
        with server.lock:
            if server.random.random() < server.failing:
                return self.respond(429, "application/json", "{}")
            server.calls += 1
            server.bill += usage["prompt_tokens"] * PRICE_IN + usage["completion_tokens"] * PRICE_OUT
            if "kill" in wish and not server.has_killed:
                server.has_killed = True
                os.kill(wish["kill"], 9)
        time.sleep(wish.get("seconds", 0))
        if not body.get("stream"):
            answer = {"choices": [{"index": 0, "message": {"role": "assistant", "content": "yes"}}], "usage": usage}
            return self.respond(200, "application/json", json.dumps(answer))
        events = [{"choices": [{"index": 0, "delta": {"content": "yes"}}]}, {"choices": [], "usage": usage}]
        first, last = (f"data: {json.dumps(event)}\n\n" for event in events)
        return self.respond(200, "text/event-stream", first, f"{last}data: [DONE]\n\n")

    def respond(self, status, content_type, *parts):
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(sum(map(len, parts))))
        self.end_headers()
        for number, part in enumerate(parts):
            time.sleep(0.05 * number)
            self.wfile.write(part.encode())

    def log_message(self, *_):
        pass


def clients():
    """Return a namespace of this worker's, in which a client outlives an item."""
    return vars(sys.modules["openai"]).setdefault("benchmark_clients", {})


@hx.node(each="wishes", concurrency=25, retries=3, backoff=0.01)
async def ask(wish: dict, url: str):
    import openai

    if "async" not in clients():
        clients()["async"] = openai.AsyncOpenAI(base_url=url, api_key="none")
    wish = {**wish, "kill": os.getpid()} if wish.get("kill") else wish
    messages = [{"role": "user", "content": json.dumps(wish)}]
    await clients()["async"].chat.completions.create(model="gpt-4o", messages=messages)


@hx.node
def first_words(url: str):
    """Return the seconds until the first word, in turns with the lab and without it."""
    import openai

    from hexdag_lab.model_calls.recorder import recording

    client, seconds = openai.OpenAI(base_url=url, api_key="none"), {True: [], False: []}
    for number in range(2 * STREAMS):
        is_seen = number % 2 == 0
        with contextlib.nullcontext() if is_seen else recording(None):
            began = time.perf_counter()
            stream = client.chat.completions.create(
                model="gpt-4o", messages=[{"role": "user", "content": "{}"}], stream=True
            )
            next(stream)
            seconds[is_seen].append(time.perf_counter() - began)
            list(stream)
    return statistics.median(seconds[True]), statistics.median(seconds[False])


def after_a_kill(lab, server):
    server.reset(failing=0.05)
    wishes = [{"number": number, "seconds": 0.1, **({"kill": True} if number == 600 else {})} for number in range(1000)]
    run = lab.start(hx.Dag.of(ask), inputs={"wishes": wishes, "url": server.url})
    run.wait(600)
    lost = [call for call in run.calls if call.is_estimate]
    exact = sum(call.cost for call in run.calls if not call.is_estimate)
    answered = 1000 * (10 * PRICE_IN + 100 * PRICE_OUT)
    print(
        f"1,000 items, 25 at once, one call in twenty refused, killed in item 600: {server.calls:,} calls were billed"
    )
    print(f"the server: ${float(server.bill):.4f}; the lab: ${exact:.4f}, and {len(lost)} lost answers, marked,")
    print(f"for at most ${float(run.spent) - exact:.4f}")
    return abs(exact - answered) < 1e-9 and run.spent >= server.bill and server.calls - 1000 <= len(lost) <= 25


def within_a_budget(lab, server):
    server.reset()
    tokens = [400] * 30 + [4000] * 200
    wishes = [{"number": number, "tokens": count, "seconds": 0.2} for number, count in enumerate(tokens)]
    dag = hx.Dag.of(ask.as_node("first"), ask.as_node("second"))
    run = lab.start(dag, inputs={"wishes": wishes, "url": server.url}, budget=1)
    run.feed.wait(lambda state: state.status == "PAUSED" and not state.outstanding, 600)
    workers = {node.worker for node in run.nodes.values()}
    print(f"$1, 50 calls at once on {len(workers)} workers:")
    print(f"the server ${float(server.bill):.4f}, the lab ${float(run.spent):.4f}")
    run.cancel()
    return MIN_USED <= server.bill == run.spent <= 1


def first_word(lab, server):
    server.reset()
    seen, unseen = lab.start(hx.Dag.of(first_words), inputs={"url": server.url}, budget=10).wait(600)["first_words"]
    print(f"a stream's first word: after {1000 * seen:.1f} ms, and {1000 * unseen:.1f} ms without the lab")
    return seen - unseen <= MAX_DELAY


def main():
    with Server() as server, tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        with hx.Lab(workers=2) as lab:
            met = [measure(lab, server) for measure in (first_word, within_a_budget, after_a_kill)]
    return int(not all(met))


if __name__ == "__main__":
    sys.exit(main())
