"""An MCP server whose calls wait for a gate."""

import asyncio
import os
from pathlib import Path

from mcp.server.mcpserver import MCPServer

server = MCPServer("shop", log_level="CRITICAL")


def has_gate(item: str, folder: str) -> bool:
    if not (called := Path(folder, f"{item}.pid")).exists():
        called.write_text(str(os.getpid()))
    return Path(folder, f"{item}.gate").exists()


@server.tool()
async def price(item: str, folder: str) -> str:
    """Return the price of an item."""
    while not has_gate(item, folder):  # noqa: ASYNC110  # another process opens it
        await asyncio.sleep(0.02)
    return f"{item} costs {len(item)}000"


if __name__ == "__main__":
    server.run()
