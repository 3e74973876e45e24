"""The tools with which an agent reads and changes a lab.

They stand below `mcp` and `llm`, so both can use them."""
