"""The commands `steps` and `conversation`: the model calls, tool calls and questions of a node or an item."""

from __future__ import annotations

import argparse
import json
from itertools import groupby
from typing import Any

from hexdag_lab.cli.parser import Commands, watched
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.machine.explain.dry_runs import dry_run_note
from hexdag_lab.runtime.publish.run_view import RunView, actions_in, steps_in
from hexdag_lab.runtime.publish.step_list import RecordedStep

MAX_RESULT = 200  #: characters
FIGURES = ("node", "item", "kind", "state", "replayed", "recorded", "is_action", "depth", "seconds", "cost")


def add(commands: Commands) -> None:
    """Add them to the parser."""
    steps = commands.add("steps", _steps, "list the model calls, tool calls and questions of a node or an item")
    steps.add_argument("run", help="the id of a run, such as run-1")
    steps.add_argument("node", nargs="?", help="only the steps of this node")
    steps.add_argument("--node", dest="named", metavar="NODE", help="the same, as `calls` takes it")
    steps.add_argument("--item", help="only those of this item of a map: its position, or its key")
    steps.add_argument("--actions", action="store_true", help="list the actions that have really run, in all passes")
    steps.add_argument("--json", action="store_true", help="print the figures as JSON, without any text")
    talk = commands.add("conversation", _conversation, "print what a node or an item has said and done")
    talk.add_argument("run", help="the id of a run, such as run-1")
    talk.add_argument("node", help="the name of a node")
    talk.add_argument("--item", help="in a map, the position of an item, or its key")
    talk.add_argument("--full", action="store_true", help="print all of the system prompts, thinking and long texts")


def _conversation(options: argparse.Namespace) -> None:
    with watched(options.store) as lab:
        run = lab.open_run(options.run)
        spec = run.view.dag.nodes.get(options.node)
        if options.item is None and spec is not None and spec.each is not None and run.state.queue is None:
            raise ValueError(f"each item of {options.node} has its own conversation; choose one, as in --item 0")
        conversation = run.conversation(options.node, options.item)
    text = conversation.to_text(full=options.full)
    print(text)
    if not options.full and text != conversation.to_text(full=True):
        print("Some texts are shortened. --full prints all.")


def _steps(options: argparse.Namespace) -> None:
    node = options.node or options.named
    with watched(options.store) as lab:
        view = lab.open_run(options.run).view
        steps = _find(view, node, options)
    note = dry_run_note(view.state, node or "")
    if note and not options.json:
        print(note)
    if options.json:
        print(json.dumps([_figures(step, is_dry_run=bool(note)) for step in steps]))
    elif not steps:
        print("no actions" if options.actions else "no steps")
    else:
        _print(steps)


def _find(view: RunView, node: str | None, options: argparse.Namespace) -> list[RecordedStep]:
    nodes = [name for wave in view.dag.waves for name in wave] if node is None else [view.node(node).name]
    if options.item is not None and node is None:
        if view.state.queue is None:
            raise ValueError(f"--item needs a map, as in `hexdag-lab steps {options.run} NODE --item {options.item}`")
        nodes = list(view.cases.find(options.item).stages)
    if not options.actions:
        return [step for name in nodes for step in steps_in(view, name, options.item, previews=True)]
    actions = actions_in(view, previews=True)
    return [step for step in actions if node in (None, step.node) and options.item in (None, str(step.item))]


def _figures(step: RecordedStep, *, is_dry_run: bool) -> dict[str, Any]:
    name = step.request if step.kind == "question" else step.name
    fields: tuple[str, ...] = (*FIGURES, "is_planned", "is_refused", "needs_vote") if is_dry_run else FIGURES
    if step.is_estimate:
        fields = (*fields, "is_estimate")
    return {field: getattr(step, field) for field in fields} | {"name": name, "approved_by": step.approved_by}


def _print(steps: list[RecordedStep]) -> None:
    for caller, own in groupby(steps, lambda step: step.caller):
        print(safe_line(caller))
        for index, step in enumerate(own):
            margin = "  " * step.depth
            money = "" if step.call is None or step.replayed else f" · {step.call.money}"
            print(f"{index:>3}  {margin}{step}{money}")
            if outcome := step.error or ("" if step.result is None else str(step.result)):
                print(f"       {margin}-> {safe_line(shortened(outcome, MAX_RESULT))}")
    for why in sorted({step.why_no_text for step in steps} - {""}):
        print(safe_line(f"Some text is not shown: {why}"))
