"""An MCP server over stdio with a lookup and an action."""

from pathlib import Path

from mcp.server.mcpserver import MCPServer

server = MCPServer("shop")


@server.tool()
def refund(order: str, amount: int) -> str:
    """Pay money back."""
    with Path(order).open("a") as file:
        file.write(f"{amount}\n")
    return "receipt"


@server.tool()
def find_order(order: str) -> str:
    """Look an order up."""
    return "delivered"


server.run()
