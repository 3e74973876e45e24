"""Global toolsets of the server in `mcp_shop_server.py`, and a node that uses one by itself. Slow to import."""

import asyncio
import sys
import time
from pathlib import Path

from fastmcp.client.transports import StdioTransport
from pydantic_ai.mcp import MCPToolset

import hexdag_lab as hx
from tests.agents.llm.working.mcp_shop_server import server

SERVER = str(Path(__file__).with_name("mcp_shop_server.py"))

shop = hx.tool(MCPToolset(StdioTransport(sys.executable, [SERVER]), init_timeout=90), read_only=True)
guarded_shop = hx.tool(MCPToolset(StdioTransport(sys.executable, [SERVER]), init_timeout=90), approve=True)
shop_in_process = hx.tool(MCPToolset(server), read_only=True)
plain_shop = MCPToolset(StdioTransport(sys.executable, [SERVER]), init_timeout=90)


def block(folder):
    while not Path(folder, "unblocked").exists():
        time.sleep(0.02)


async def ask_price(item, folder, blocks=False):
    async with plain_shop:
        answer = await plain_shop.direct_call_tool("price", {"item": item, "folder": folder})
        if blocks:
            block(folder)
        return answer


async def ask_twice(folder):
    for item in ("Aero", "Terra"):
        await ask_price(item, folder)
        await asyncio.sleep(0)


async def ask_own_server(item, folder):
    async with MCPToolset(StdioTransport(sys.executable, [SERVER]), init_timeout=90) as own:
        return await own.direct_call_tool("price", {"item": item, "folder": folder})
