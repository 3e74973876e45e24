"""The tools with which an agent reads and changes a lab. The MCP server and `LLMAgent` are both built on them."""
