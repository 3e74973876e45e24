"""The recipes of docs/frameworks.md as programs. The tests run the page's own text, so the two stay equal."""

import re
from pathlib import Path

PAGE = (Path(__file__).parents[2] / "docs" / "frameworks.md").read_text("utf-8")
START = re.findall(r"(?s)```python shown: the start of each recipe\n(.*?)```", PAGE)[0]
#: The code below each heading.
RECIPES = dict(re.findall(r"(?ms)^### ([^\n]+).*?^```python shown: a recipe\n(.*?)^```", PAGE))
MEMORY = re.findall(r"(?s)```python shown: memory on disk\n(.*?)```", PAGE)[0]

#: What the page leaves to its reader.
USER_CODE = """\
import secrets

from tests.tools.desk import note

TOOLS = [{"type": "function", "function": {"name": "refund", "parameters": {"type": "object"}}}]


def pay_back(order, amount):
    note(order, amount)
    return f"receipt {secrets.token_hex(4)}"
"""

#: The page's own loop calls its tools one after the other. This one calls them side by side.
CONCURRENT_LOOP = """\
import asyncio
import inspect
import json

from openai import AsyncOpenAI


async def call(wanted):
    value = refund(**json.loads(wanted.function.arguments))
    text = await value if inspect.isawaitable(value) else value
    return {"role": "tool", "tool_call_id": wanted.id, "content": text}


@hx.node(each="tickets")
async def solve(ticket):
    messages = [{"role": "user", "content": ticket}]
    async with AsyncOpenAI() as client:
        while True:
            message = (await client.chat.completions.create(model="gpt-4o", messages=messages)).choices[0].message
            if not message.tool_calls:
                return message.content
            messages += [message.model_dump(exclude_none=True), *await asyncio.gather(*map(call, message.tool_calls))]
"""

RULE = "approve=lambda amount: amount > 50"
LANGCHAIN_TOOLS = """\
from langchain_core.tools import BaseTool, tool


class Refund(BaseTool):
    name: str = "refund"
    description: str = "Pay money back."
    response_format: str = "content_and_artifact"

    def _run(self, order: str, amount: int, run_manager=None) -> tuple:
        return pay_back(order, amount), amount


"""
HOOK = f"""\
def dispatch(name, arguments):
    return hx.tool(lambda **given: refund(**given), name=name, {RULE})(**arguments)


"""
#: Recipes in which the function itself has no mark.
MARKED_LATER = {
    "a tool of LangChain": LANGCHAIN_TOOLS
    + RECIPES["LangChain"].replace("[refund]", f"[hx.tool(tool(refund), {RULE})]"),
    "a toolkit of LangChain": LANGCHAIN_TOOLS
    + RECIPES["LangChain"].replace("[refund]", f"hx.tool([Refund()], {RULE})"),
    "a tool of the Agents SDK": RECIPES["OpenAI Agents SDK"].replace(
        "function_tool(refund)", f"hx.tool(function_tool(refund), {RULE})"
    ),
    "a tool of pydantic-ai": "from pydantic_ai import Tool\n"
    + RECIPES["pydantic-ai"].replace("[refund]", f"[hx.tool(Tool(refund), {RULE})]"),
    "a toolset of pydantic-ai": "from pydantic_ai import FunctionToolset\n"
    + RECIPES["pydantic-ai"].replace("tools=[refund]", f"toolsets=[hx.tool(FunctionToolset([refund]), {RULE})]"),
    "a hook": HOOK + RECIPES["Your own loop"].replace("refund(**", "dispatch(call.function.name, "),
}
#: The manual of 0.7 marked an MCP client's method.
MARKED_METHOD = re.sub(
    r"server = hx.tool\([^)]*\)",
    'server.call_tool = hx.tool(server.call_tool, read_only=lambda name: name == "find_order", '
    'approve=lambda tool_args: tool_args["amount"] > 50)',
    RECIPES["MCP with pydantic-ai"],
)
VARIANTS = {"a concurrent loop": CONCURRENT_LOOP, "MCP with a marked method": MARKED_METHOD, **MARKED_LATER}


def program(name, kind):
    """Return the script of a reader who has pasted a recipe, with a "sync" or an "async" tool. It calls `start`."""
    tool = START.replace("def refund", "async def refund") if kind == "async" else START
    if name in MARKED_LATER:
        tool = re.sub(r"@hx.tool.*\n", "", tool)
    recipe = {**RECIPES, **VARIANTS, "memory on disk": MEMORY}[name]
    return "\n\n".join([USER_CODE, tool, recipe, "run = start(solve)\n"])
