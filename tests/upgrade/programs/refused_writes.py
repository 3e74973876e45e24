"""An unattended job repeats an action that was refused, also after it has fetched a token by POST."""

import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.request import ProxyHandler, build_opener

from books import note, noted, outcome

import hexdag_lab as hx

seen = set()


class Bank(BaseHTTPRequestHandler):
    def do_POST(self):
        """A path that ends in a status gets it once."""
        status = self.path.rpartition("/")[2]
        self.send_response(int(status) if status.isdigit() and self.path not in seen else 200)
        seen.add(self.path)
        self.end_headers()

    def do_GET(self):
        self.do_POST()

    def log_message(self, *args):
        pass


def send(url, data=b""):
    build_opener(ProxyHandler({})).open(url, data).close()


@hx.tool
def pay(url, lookup, payment):
    send(f"{url}/oauth/token")
    send(f"{url}/orders/{lookup}", data=None)
    send(f"{url}/payments/{payment}")
    return note("paid")


@hx.node(retries=2)
def retried(url, lookup, payment):
    return pay(url, lookup, payment)


@hx.node
def looped(url, lookup, payment):
    with suppress(OSError):
        return pay(url, lookup, payment)
    return pay(url, lookup, payment)


server = HTTPServer(("127.0.0.1", 0), Bank)
threading.Thread(target=server.serve_forever, daemon=True).start()
url = f"http://127.0.0.1:{server.server_port}"
with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
    for lookup, payment in ((200, 400), (200, 402), (200, 503), (429, 200), (500, 200)):
        run = lab.start(hx.Dag.of(looped), inputs={"url": url, "lookup": lookup, "payment": payment})
        print(lookup, payment, outcome(run, "looped"), noted())
    run = lab.start(hx.Dag.of(retried), inputs={"url": url, "lookup": 200, "payment": 429})
    print(outcome(run, "retried"), noted())
