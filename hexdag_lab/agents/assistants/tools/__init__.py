"""The tools with which an agent reads and changes a lab: list runs, read a node, propose, vote, experiment.

The MCP server (`hexdag_lab.mcp`) and `LLMAgent` both offer them. They are not the tools that users mark with
`@hx.tool`, which are in `worker.steps`. Begin with `toolbox`, which has the functions, and `tools`, which lists and
calls them.
"""
