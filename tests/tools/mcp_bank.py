"""An MCP server whose tools act, and then fail at their first call. With the argument "http", it prints its port."""

import socket
import sys
from pathlib import Path

from mcp.server.mcpserver import MCPServer
from mcp.types import ToolAnnotations

server = MCPServer("bank", log_level="CRITICAL")


def refund(book: str) -> str:
    with Path(book).open("a") as file:
        file.write("sent\n")
    if Path(book).read_text() == "sent\n":
        raise OSError("HTTP 504")
    return "paid"


server.tool()(refund)
server.tool(name="set_limit", annotations=ToolAnnotations(idempotent_hint=True))(refund)
server.tool(name="balance", annotations=ToolAnnotations(read_only_hint=True))(refund)

if sys.argv[1:] == ["http"]:
    import uvicorn

    listener = socket.create_server(("127.0.0.1", 0))
    print(listener.getsockname()[1], flush=True)
    uvicorn.Server(uvicorn.Config(server.streamable_http_app(), log_level="critical")).run([listener])
else:
    server.run()
