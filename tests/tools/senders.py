"""A server that notes what it gets, and one write for each library that the lab sees."""

import asyncio
import http.client
import json
import smtplib
import socketserver
import threading
import urllib.request
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from importlib import import_module
from urllib.parse import urlsplit

ANSWER = {"id": "resp_1", "object": "response", "model": "gpt-4o", "status": "completed", "output": []}
ANSWER["usage"] = {"input_tokens": 1, "output_tokens": 1}


class _Http(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        self.server.seen.append(f"{self.command} {self.path}")
        body = json.dumps(ANSWER).encode()
        self.send_response(self.server.statuses.pop(0) if self.server.statuses else 200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_PATCH = do_DELETE = do_POST

    def log_message(self, *args):
        pass


class _Smtp(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"220 hello\r\n")
        for line in self.rfile:
            if line.upper().startswith(b"DATA"):
                self.wfile.write(b"354 go on\r\n")
                list(iter(self.rfile.readline, b".\r\n"))
                self.server.seen.append("MAIL")
            self.wfile.write(b"221 bye\r\n" if line.upper().startswith(b"QUIT") else b"250 ok\r\n")


@contextmanager
def serving(library=""):
    """It answers with its `statuses`, and then with 200."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _Smtp if library == "smtplib" else _Http) as server:
        server.seen, server.statuses = [], []
        server.host = f"127.0.0.1:{server.server_port}"
        server.url = f"http://{server.host}"
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield server
        finally:
            server.shutdown()


HTTP_LIBRARIES = ["httpx", "httpx2", "requests", "urllib", "urllib3", "http.client", "aiohttp"]
LIBRARIES = [*HTTP_LIBRARIES, "smtplib"]


def send(library, url, method="POST", body=None, headers=None):
    """Return the status of the answer."""
    data, headers, parts = json.dumps(body or {}).encode(), headers or {}, urlsplit(url)
    headers = {"Content-Type": "application/json", **headers}
    match library:
        case "httpx" | "httpx2":
            return import_module(library).request(method, url, content=data, headers=headers, verify=False).status_code
        case "requests":
            return import_module(library).request(method, url, data=data, headers=headers).status_code
        case "urllib3":
            with import_module(library).PoolManager() as pool:
                return pool.request(method, url, body=data, headers=headers, retries=False).status
        case "urllib":
            opener = urllib.request.OpenerDirector()  # it raises for no status, and loads no certificates
            opener.add_handler(urllib.request.HTTPHandler())
            with opener.open(urllib.request.Request(url, data, headers, method=method)) as response:
                return response.status
        case "http.client":
            with closing(http.client.HTTPConnection(parts.netloc)) as connection:
                connection.request(method, parts.path, data, headers)
                return connection.getresponse().status
        case "aiohttp":
            return asyncio.run(_with_aiohttp(parts, method, body or {}, headers))
    with smtplib.SMTP(parts.hostname, parts.port, local_hostname="desk") as server:
        server.sendmail("desk@example.com", "ann@example.com", "Hello")
        return 250


async def _with_aiohttp(parts, method, body, headers):
    async with (
        import_module("aiohttp").ClientSession(f"http://{parts.netloc}", headers=headers) as session,
        session.request(method, parts.path, json=body) as response,
    ):
        return response.status


MCP_TOOL = {"type": "mcp", "server_label": "shop", "server_url": "https://shop.test/mcp", "require_approval": "never"}
#: The paths and bodies of model calls that make the provider act.
ACTING_CALLS = {
    "openai": ("/v1/responses", {"model": "gpt-4o", "input": "Refund it", "tools": [MCP_TOOL]}),
    "anthropic": (
        "/v1/messages",
        {"model": "gpt-4o", "messages": [], "mcp_servers": [{"name": "shop", "url": "https://shop.test/mcp"}]},
    ),
    "conversation": ("/v1/responses", {"model": "gpt-4o", "input": "Hello", "conversation": "conv_ann"}),
}
