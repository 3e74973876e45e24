"""An ordinary tool loop, and the script of its model."""

import json

import httpx

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall


@hx.tool(read_only=True)
def find_order(order):
    return {"price": 89}


@hx.tool(approve=True)
def refund(amount):
    return "paid"


def opening_hours():
    return "9 to 5"


def clerk(prompt):
    if "paid" in prompt:
        return "It is **refunded**."
    if '"price": 89' in prompt:
        return ToolCall("refund", {"amount": 89})
    if "price" in prompt:
        return "It was free."
    return [ToolCall("opening_hours"), ToolCall("find_order", {"order": "1017"})]


def serve(ticket, url, rules="Be kind"):
    tools = {"find_order": find_order, "refund": refund, "opening_hours": opening_hours}
    messages = [{"role": "system", "content": rules}, {"role": "user", "content": ticket}]
    while True:
        response = httpx.post(f"{url}/chat/completions", json={"model": "gpt-4o", "messages": messages}, verify=False)
        message = response.raise_for_status().json()["choices"][0]["message"]
        messages.append(message)
        if not message.get("tool_calls"):
            return message["content"]
        for call in message["tool_calls"]:
            result = tools[call["function"]["name"]](**json.loads(call["function"]["arguments"]))
            messages.append({"role": "tool", "tool_call_id": call["id"], "content": json.dumps(result)})


@hx.node(each="tickets")
def work(ticket, url):
    return serve(ticket, url)
