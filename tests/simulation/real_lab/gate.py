"""A server at which the test of a proposal waits, so that the user can do something while it runs."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.tools.desk import PATIENCE


class Gate(ThreadingHTTPServer):
    """Only a request for the latest `lock()` waits. Code with an older URL may have become a real version."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.locks = 0
        self.reached, self.opened = threading.Event(), threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def lock(self):
        """Return a URL whose answer waits for `opened`."""
        self.locks += 1
        self.reached, self.opened = threading.Event(), threading.Event()
        return f"http://127.0.0.1:{self.server_port}/{self.locks}"

    def close(self):
        self.opened.set()
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        gate = self.server
        if self.path == f"/{gate.locks}":
            gate.reached.set()
            gate.opened.wait(2 * PATIENCE)  # longer than the user waits for anything else
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass
