"""The other side of the actions: a server that keeps a ledger, and fails when it is told to."""

import json
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import NamedTuple


class Outage(NamedTuple):
    status: int | None  #: None closes the connection without an answer
    books: bool


OUTAGES = (Outage(503, False), Outage(504, False), Outage(504, True), Outage(None, False), Outage(None, True))


class Order(NamedTuple):
    """A request to the bank. `code` is the version of the tool that sent it. It has a receipt if it was booked."""

    key: str
    tool: str
    arguments: dict
    code: int
    receipt: str


class Bank(HTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.orders = []
        self.outages = {}  # by key and tool, so that a seed does not depend on which item comes first
        self.gates = {}  # by key: a barrier that its next order passes twice, between the booking and the answer
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        bank = self.server
        key, tool, arguments, code = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, books = bank.outages.pop((key, tool), (200, True))
        receipt = f"receipt {len(bank.orders)}" if books else ""
        bank.orders.append(Order(key, tool, arguments, code, receipt))
        if gate := bank.gates.pop(key, None):
            gate.wait()
            gate.wait()
        if status is not None:
            self.send_response(status)
            self.send_header("Content-Length", str(len(receipt)))
            self.end_headers()
            self.wfile.write(receipt.encode())

    def log_message(self, *_):
        pass
