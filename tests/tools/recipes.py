"""The recipes of docs/tools.md as programs. The tests run the page's own text, so the two cannot drift apart."""

import re
from pathlib import Path

PAGE = (Path(__file__).parents[2] / "docs" / "tools.md").read_text("utf-8")
START = re.findall(r"(?s)```python shown: the start of each recipe\n(.*?)```", PAGE)[0]
#: The code below each heading.
RECIPES = dict(re.findall(r"(?ms)^### ([^\n]+).*?^```python shown: a recipe\n(.*?)^```", PAGE))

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


def program(name, kind):
    """Return the script of a reader who has pasted a recipe, with a "sync" or an "async" tool. It calls `start`."""
    tool = START.replace("def refund", "async def refund") if kind == "async" else START
    recipe = CONCURRENT_LOOP if name == "a concurrent loop" else RECIPES[name]
    return "\n\n".join([USER_CODE, tool, recipe, "run = start(solve)\n"])
