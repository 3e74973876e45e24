"""A tool that returns long pages, and a server that refuses a long prompt."""

import json

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import Misbehaviour, ToolCall, in_turn

TOO_LONG = Misbehaviour(status=400, body=json.dumps({"error": {"message": "over the context length"}}).encode())


def page(size):
    return f"The first words of {size}. ".ljust(size - 16, "x") + " The last words."


@hx.tool(read_only=True)
def fetch(size: int) -> str:
    """Return a page."""
    return page(size)


def fetching(*sizes):
    return [ToolCall("fetch", {"size": size}) for size in sizes]


def with_window(characters, *answers):
    script = in_turn(*answers)
    return lambda prompt: TOO_LONG if len(prompt) > characters else script(prompt)
