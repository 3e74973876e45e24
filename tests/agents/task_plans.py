"""The plans with which a scripted model adds tasks, and the agents around it."""

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import in_turn

NOTHING = {"reason": "nothing to do", "steps": []}


def add(agent, label, title, text="Do it.", after=()):
    return {"do": f"add {agent}", "name": label, "params": {"title": title, "task": text}, "after": list(after)}


def plan(*steps):
    return {"reason": "a plan", "steps": list(steps)}


def model_agent(name, endpoint, **options):
    return hx.LLMAgent(name, model="scripted", url=endpoint.url, **{"votes": False, **options})


def add_planner(lab, serve, *answers, **options):
    """Add a planner that gives these answers in turn, and a reviewer that approves all. Returns its server."""
    endpoint = serve(in_turn(*answers, NOTHING))
    lab.add_agent(model_agent("planner", endpoint, plans=True, **options))
    lab.add_agent(hx.Agent("reviewer", vote=lambda context: True))
    return endpoint
