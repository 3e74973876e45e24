"""The user's parameters have names to which later releases give a meaning."""

from books import WAIT, note, noted, outcome

import hexdag_lab as hx


@hx.tool(approve=lambda tool_name: tool_name == "saw")
def lend(tool_name, tool_context, dry_run=False):
    return note(f"{tool_name} for {tool_context}")


@hx.node
def setup(dry_run):
    return {"token": "USDC", "password": "open sesame", "dry_run": dry_run}


@hx.node
def actions(setup, rooms=("attic", "shed")):
    return [lend("drill", room, setup["dry_run"]) for room in rooms]


with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
    run = lab.start(hx.Dag.of(setup, actions), inputs={"dry_run": True})
    print(outcome(run, "setup"), outcome(run, "actions"), noted())
    print([step.arguments for step in run.actions])
    run.set_params("actions", {"rooms": ("shed", "attic")}).wait(WAIT)
    print(outcome(run, "actions"), noted())
